"""`violin-report --freeze` in a real kernel, beside a busy SQLite database on ext4. check_agent.py runs this. The test
is the host: it asks as xen/quiesce.h says, and its snapshot is a copy of the disk while that is suspended."""
import fcntl
import os
import signal
import socket
import struct
import subprocess
from pathlib import Path

from freezing import (ANSWER, CALLS, DATA, REQUEST, XS_WATCH_EVENT, Agent, Bank, agent_command, bank_is_whole,
                      needs_replay)
from guest_disk import Disk
from guest_kernel import LOG, sh, state_of, wait_for
from harness import main, test

FIFREEZE, FITHAW = 0xc0045877, 0xc0045878
HOOKS = Path("/etc/violin-freeze.d")
EVERYBODY = "agent", "guard", "keepers"
# What may happen to a mount.
CHANGES = {
    "unmounted": "umount {path}",
    "lazily unmounted": "exec 3<{path} && umount --lazy {path}",
    "moved": "mkdir {home}/new && mount --move {path} {home}/new",
    "covered": "mount -t tmpfs cover {path}",
    "renamed": "mv {home}/parent {home}/new",
    "deleted": "unshare --mount sh -c 'umount {path} && rmdir {path}'",
}


def control(request):
    directory = os.open(DATA, os.O_RDONLY)
    try:
        fcntl.ioctl(directory, request)
    finally:
        os.close(directory)


def is_thawed():
    """A write waits for as long as the file system is frozen."""
    subprocess.run(["touch", f"{DATA}/sign"], check=True, timeout=60)
    wait_for("the hooks have run", lambda: CALLS.read_text().endswith("2-second thaw\n1-first thaw\n"))


def snapshot_needs_replay():
    sh("dmsetup suspend --nolockfs xvda; cp /run/disk /run/point; dmsetup resume xvda")
    return needs_replay("/run/point")


def change(disk, how):
    sh(CHANGES[how].format(path=disk.path, home=disk.home))


def is_thawed_anywhere(disk):
    """Afterwards it is mounted at its first place again."""
    is_thawed()
    assert not disk.is_frozen(), LOG.read_text()
    disk.unmount_all()
    disk.mount()
    disk.takes_writes()


def thaw_by_command(refused=None):
    return subprocess.run(agent_command("--thaw", refused), stderr=subprocess.PIPE, text=True)


def hook(name, rest=""):
    (HOOKS / name).write_text(f'#!/bin/sh\necho {name} "$1" >>{CALLS}\n{rest}\n')
    (HOOKS / name).chmod(0o755)


def prepare():
    """The disk is mounted twice, and has a file system in a file."""
    sh(f"""set -e; truncate -s 24M /run/disk; mkfs.ext4 -q /run/disk; mkdir '{DATA}' /run/again /run/inner /run/restored
       dmsetup create xvda --table "0 49152 linear $(losetup --find --show /run/disk) 0"; dmsetup mknodes
       mount /dev/mapper/xvda '{DATA}'; mount --bind '{DATA}' /run/again
       truncate -s 3M /run/again/inner; mkfs.ext4 -q /run/again/inner; mount -o loop /run/again/inner /run/inner
       mount -t tmpfs etc /etc; mkdir {HOOKS}; ln -s /proc/mounts /etc/mtab""")
    for name in "1-first", "2-second", "2-second~":
        hook(name)


@test
def busy_database():
    """a snapshot needs no journal replay, has every commit and an unsynced file, and passes SQLite's check"""
    bank = Bank(daemon=True)
    bank.start()
    bank.goes_on()
    assert snapshot_needs_replay(), "without a freeze"
    with Agent() as agent:
        for turn in "one", "two", "three":
            Path(DATA, "unsynced").write_text(turn)
            committed = bank.commits
            agent.ask("freeze", "frozen")
            assert not snapshot_needs_replay()
            agent.ask("thaw", "held")
            bank.goes_on()

            sh("e2fsck -fn /run/point 2>&1 && mount -o loop /run/point /run/restored")
            assert Path("/run/restored/unsynced").read_text() == turn
            assert bank_is_whole("/run/restored", committed)
            sh("umount /run/restored")
        is_thawed()
    bank.ends = True
    bank.join()
    assert CALLS.read_text() == "1-first freeze\n2-second freeze\n2-second thaw\n1-first thaw\n" * 3
    assert "froze 1 file system(s)" in LOG.read_text()


@test
def silent_host():
    """the guest thaws by itself, and says that it hasn't held"""
    with Agent() as agent:
        agent.ask("freeze", "frozen")
        is_thawed()
        agent.ask("thaw", "failed")


@test
def killed_or_hanging():
    """the guard thaws, and the next agent doesn't serve that request again"""
    for how in signal.SIGKILL, signal.SIGSTOP:
        with Agent() as agent:
            agent.ask("freeze", "frozen")
            os.killpg(agent.process.pid, how)
            is_thawed()
    with Agent(agent.nodes) as successor:
        successor.number = agent.number
        successor.ask("freeze", "frozen")
        assert CALLS.read_text().count("1-first freeze") == 1
    is_thawed()


@test
def guard_is_killed_too():
    """--thaw, which the unit runs then, undoes the freeze"""
    with Agent() as agent:
        agent.ask("freeze", "frozen")
        agent.kill(*EVERYBODY)
        assert "thawed the file systems" in sh("$AGENT --thaw 2>&1")
    is_thawed()


@test
def disabled():
    """--thaw tells the host not to wait for an agent, but only if that has ended"""
    with Agent() as agent:
        sh("$AGENT --thaw")
        assert agent.nodes[ANSWER] == "ready 0"
        agent.process.terminate()
        agent.process.wait()
        sh("$AGENT --thaw")
        agent.answers("none")


@test
def others_interfere():
    """a failing hook, and somebody else's thaw or freeze, make the request fail; that freeze stays"""
    with Agent() as agent:
        hook("2-second", "exit 1")
        agent.ask("freeze", "failed")
        is_thawed()
        hook("2-second")

        agent.ask("freeze", "frozen")
        control(FITHAW)
        agent.ask("thaw", "failed")

        control(FIFREEZE)
        agent.ask("freeze", "failed")
        control(FITHAW)


@test
def mounts_change():
    """a disk is thawed although it was unmounted, moved or covered, or its mount point was renamed or deleted"""
    with Disk("xvdb") as disk, Agent() as agent:
        for how in CHANGES:
            agent.ask("freeze", "frozen")
            change(disk, how)
            assert disk.is_frozen(), how
            agent.ask("thaw", "held")
            assert disk.is_in_use() == (how in ("moved", "covered", "renamed")), how
            is_thawed_anywhere(disk)


@test
def killed_after_a_change():
    """whoever is left thaws a disk that its path no longer leads to: a keeper, the agent, or the guard"""
    with Disk("xvdb") as disk:
        for killed in ["agent"], ["guard", "keepers"], ["agent", "keepers"]:
            for how in "unmounted", "covered":
                with Agent() as agent:
                    agent.ask("freeze", "frozen")
                    change(disk, how)
                    agent.kill(*killed)
                    if "agent" not in killed:
                        agent.ask("thaw", "held")
                    is_thawed_anywhere(disk)


@test
def all_killed_after_a_change():
    """--thaw and the next agent find such a disk, too, even if it is read-only"""
    with Disk("xvdb") as disk:
        for how in CHANGES:
            with Agent() as agent:
                agent.ask("freeze", "frozen")
                change(disk, how)
                agent.kill(*EVERYBODY)
                assert disk.is_frozen(), how
                assert thaw_by_command().returncode == 0, how
            is_thawed_anywhere(disk)

        sh(f"mount -o remount,ro {disk.path}")
        with Agent() as agent:
            agent.ask("freeze", "frozen")
            change(disk, "unmounted")
            agent.kill(*EVERYBODY)
        assert disk.is_in_use()
        with Agent():
            assert not disk.is_in_use()


@test
def stuck_thaw():
    """a disk whose thaw is stuck holds up no other, whoever thaws them"""
    with Disk("xvdb") as first, Disk("xvdc") as second:
        for killed in [], ["agent"], ["keepers"], ["agent", "keepers"], EVERYBODY:
            with Agent() as agent:
                agent.ask("freeze", "frozen")
                with first.stalled():
                    agent.kill(*killed)
                    agent.tell("thaw")
                    command = subprocess.Popen(agent_command("--thaw")) if killed == EVERYBODY else None
                    second.takes_writes()
                    assert first.is_frozen()
                assert not command or command.wait() == 0
                first.takes_writes()
                is_thawed()


@test
def stuck_freeze():
    """a freeze that outlasts the limit, or all processes, holds up no other disk, and is undone when it ends"""
    def second_keeper_waits():
        return [state_of(pid) for pid in agent.children()] == ["S", "S", "D"]

    with Disk("xvdb") as first, Disk("xvdc") as second:
        for killed in [], EVERYBODY:
            with Agent() as agent:
                with first.in_endless_write():
                    agent.tell("freeze")
                    wait_for("the second disk is frozen", second.is_frozen)
                    wait_for("the first disk's freeze waits", second_keeper_waits)
                    agent.kill(*killed)
                    command = subprocess.Popen(agent_command("--thaw")) if killed else None
                    second.takes_writes()
                if command:
                    assert command.wait() == 0
                else:
                    agent.answers("failed")
                first.takes_writes()
                is_thawed()


@test
def failed_thaw():
    """a failed thaw is logged, outlives the next request, and is made up for"""
    with Agent(refused="thaws") as agent:
        agent.ask("freeze", "frozen")
        agent.ask("thaw", "failed")
        wait_for("it is logged", lambda: f"{DATA} is still frozen: Input/output error" in LOG.read_text())
        agent.ask("freeze", "failed")
        assert thaw_by_command(refused="thaws").returncode == 1
        assert not snapshot_needs_replay()
        assert thaw_by_command().returncode == 0
        assert snapshot_needs_replay()
    is_thawed()


@test
def old_kernel():
    """before Linux 5.2, a frozen disk is busy; one that nobody can reach is named, and thawed once it is mounted"""
    with Disk("xvdb") as disk:
        with Agent(refused="new-mounts") as agent:
            agent.ask("freeze", "frozen")
            assert "busy" in subprocess.run(["umount", disk.path], stderr=subprocess.PIPE, text=True).stderr
            change(disk, "lazily unmounted")
            agent.ask("thaw", "held")
            is_thawed_anywhere(disk)

            agent.ask("freeze", "frozen")
            change(disk, "lazily unmounted")
            agent.kill(*EVERYBODY)
            command = thaw_by_command(refused="new-mounts")
            assert command.returncode == 1 and f"{disk.path} is still frozen" in command.stderr, command
        is_thawed()
        with Agent(refused="new-mounts"):
            assert disk.is_frozen()
            disk.mount()
            disk.takes_writes()


@test
def anothers_freeze_stays():
    """a file system that somebody else has frozen isn't thawed, not even in the place of one of ours"""
    with Disk("xvdb") as ours, Disk("xvdc") as theirs:
        for killed in ["agent"], EVERYBODY:
            theirs.unmount_all()
            with Agent() as agent:
                agent.ask("freeze", "frozen")
                sh(f"mount {theirs.node} {ours.path} && fsfreeze --freeze {ours.path}")
                agent.kill(*killed)
                assert thaw_by_command().returncode == 0
            assert theirs.is_frozen() and not ours.is_frozen()
            sh(f"fsfreeze --unfreeze {ours.path}")
            is_thawed_anywhere(ours)


@test
def odd_mounts():
    """a disk is frozen although a socket of it is bound elsewhere, only a file of it is mounted, or it is covered"""
    def is_frozen_in_snapshot():
        agent.ask("freeze", "frozen")
        assert disk.is_frozen()
        agent.ask("thaw", "held")
        assert not disk.is_frozen()

    with Disk("xvdb") as disk, Agent() as agent:
        with socket.socket(socket.AF_UNIX) as server:
            server.bind(f"{disk.path}/socket")
        sh(f"""set -e; cd {disk.home}; touch socket file {disk.path}/file; mount --bind {disk.path}/socket socket
           mkdir shm; mount -t tmpfs /dev/shm shm; mount -t tmpfs /dev/shm shm""")
        is_frozen_in_snapshot()
        sh(f"mount --bind {disk.path}/file {disk.home}/file && umount {disk.path}")
        is_frozen_in_snapshot()
        disk.unmount_all()
        disk.mount()
        change(disk, "covered")
        is_frozen_in_snapshot()
        is_thawed()


@test
def earlier_journal():
    """--thaw undoes what an agent of the first layout has left"""
    device = os.stat(DATA).st_dev
    mounts = struct.pack("I4x?QQ1024s", 1, True, device, device, DATA.encode())
    hooks = struct.pack("?256s?256s", True, b"1-first", True, b"2-second")
    Path("/run/violin-freeze.1").write_bytes(mounts.ljust(8 + 64 * 1048, b"\0") + hooks.ljust(64 * 257, b"\0"))
    CALLS.write_text("")
    control(FIFREEZE)
    assert "thawed the file systems" in thaw_by_command().stderr
    is_thawed()


@test
def migration():
    """the next host, which has neither node, is told that the guest can freeze"""
    with Agent() as agent:
        agent.nodes.clear()
        agent.send(XS_WATCH_EVENT, f"{REQUEST}\0freeze\0")
        agent.answers("ready")


if __name__ == "__main__":
    prepare()
    main()
