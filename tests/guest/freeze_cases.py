"""`violin-report --freeze` in a real kernel, beside a busy SQLite database on ext4. check_agent.py runs this. The test
is the host: it asks as xen/quiesce.h says, and its snapshot is a copy of the disk while that is suspended."""
import contextlib
import fcntl
import os
import signal
import socket
import struct
import subprocess
from pathlib import Path

import freeze_random
from freezing import (ANSWER, CALLS, DATA, NOTE, REQUEST, XS_WATCH_EVENT, Agent, Bank, agent_command,
                      bank_is_whole, needs_replay)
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


def control(request, path=DATA):
    directory = os.open(path, os.O_RDONLY)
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


@contextlib.contextmanager
def special_hook(command):
    """The second hook runs this before a freeze."""
    hook("2-second", f'[ "$1" = thaw ] || {{ {command}; }}')
    try:
        yield
    finally:
        hook("2-second")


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
            assert not snapshot_needs_replay() and not needs_replay("/run/again/inner")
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
    assert "froze 2 file system(s)" in LOG.read_text()


@test
def silent_host():
    """the guest thaws by itself, and says that it hasn't held"""
    with Agent() as agent:
        agent.ask("freeze", "frozen")
        is_thawed()
        agent.fails("thaw", "within 9 s")


@test
def killed_or_hanging():
    """the guard thaws, and the next agent doesn't serve that request again"""
    for how in signal.SIGKILL, signal.SIGSTOP:
        with Agent() as agent:
            agent.ask("freeze", "frozen")
            os.killpg(agent.process.pid, how)
            is_thawed()
    CALLS.write_text("")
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
        agent.fails("freeze", "2-second freeze` has failed")
        is_thawed()
        hook("2-second")

        agent.ask("freeze", "frozen")
        control(FITHAW)
        agent.ask("thaw", "failed")

        control(FIFREEZE, "/run/inner")
        agent.fails("freeze", "somebody else has frozen /run/inner")
        is_thawed()
        control(FITHAW, "/run/inner")

        agent.ask("prepare", "prepared")
        sh("$AGENT --thaw")
        agent.ask("freeze", "frozen")
        agent.fails("thaw", "the hooks have got their `thaw` too early")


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
    """a disk whose thaw is stuck holds up no other and no hook, whoever thaws them"""
    with Disk("xvdb") as first, Disk("xvdc") as second:
        for killed in [], ["agent"], ["keepers"], ["agent", "keepers"], EVERYBODY:
            with Agent() as agent:
                agent.ask("freeze", "frozen")
                with first.stalled():
                    agent.kill(*killed)
                    agent.tell("thaw")
                    command = subprocess.Popen(agent_command("--thaw")) if killed == EVERYBODY else None
                    second.takes_writes()
                    is_thawed()
                    assert first.is_frozen()
                assert not command or command.wait() == 0
                first.takes_writes()


@test
def stuck_freeze():
    """a freeze that outlasts the limit, or all processes, holds up no other disk or hook, and is undone when it ends"""
    def second_keeper_waits():
        return [state_of(pid) for pid in agent.children()] == ["S", "S", "S", "D"]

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
                    is_thawed()
                    if not killed:
                        agent.answers("failed")
                assert not command or command.wait() == 0
                first.takes_writes()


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
def waits_for_other_guests():
    """after `prepare`, the hooks have run and nothing is frozen; they are undone if the host gives up or is silent"""
    with Agent() as agent:
        agent.ask("prepare", "prepared")
        assert CALLS.read_text() == "1-first freeze\n2-second freeze\n" and snapshot_needs_replay()
        agent.ask("freeze", "frozen")
        assert not snapshot_needs_replay()
        agent.ask("thaw", "held")
        is_thawed()
        assert CALLS.read_text().count("1-first freeze") == 1

        agent.ask("prepare", "prepared")
        agent.fails("thaw", "withdrawn")
        is_thawed()

        agent.ask("prepare", "prepared")
        is_thawed()
        agent.fails("freeze", "hasn't asked for the freeze in time")


@test
def slow_cache():
    """no hook and no freeze begins while a cache can't be written out; a disk that stalls later holds up no hook"""
    with Disk("xvdb") as disk, Agent() as agent:
        Path(disk.path, "dirty").write_text("data")
        with disk.stalled():
            agent.fails("freeze", f"{disk.path} takes too long to write out its cache")
            agent.ask("freeze", "busy")
            agent.fails("thaw", "withdrawn")
            wait_for("only one process waits for the disk", lambda: len(agent.children()) == 1)
            assert not CALLS.read_text() and snapshot_needs_replay()

        with special_hook(f"echo more >>{disk.path}/dirty; dmsetup suspend --nolockfs {disk.name}; touch /run/stalls"):
            agent.tell("freeze")
            wait_for("the disk stalls", Path("/run/stalls").exists)
            agent.fails("thaw", "withdrawn")
            is_thawed()
            sh(f"dmsetup resume {disk.name}")
        agent.ask("freeze", "frozen")
        agent.ask("thaw", "held")
        is_thawed()


@test
def endless_hook():
    """a hook is killed before its `thaw` if its time is up, or if its agent or all processes have ended"""
    def hook_runs():
        return sh("pgrep -r S,R,D -f '^sleep 601' || true")

    with special_hook("sleep 601"):
        for killed in [], ["agent"], ["agent", "guard"]:
            with Agent() as agent:
                agent.tell("freeze")
                wait_for("the hook runs", hook_runs)
                agent.kill(*killed)
                if "guard" in killed:
                    assert thaw_by_command().returncode == 0
                is_thawed()
                wait_for("the hook has ended", lambda: not hook_runs())
                assert killed or "2-second freeze` took too long" in agent.nodes[NOTE]


@test
def hidden_mounts():
    """a disk is frozen although only a container has it, even on an old kernel, or no process sees a mount of it"""
    def is_frozen_in_snapshot(**kernel):
        with Agent(**kernel) as agent:
            agent.ask("freeze", "frozen")
            assert disk.is_frozen()
            agent.ask("thaw", "held")
            assert disk.is_in_use() and not disk.is_frozen()
            is_thawed()

    with Disk("xvdb") as disk:
        with subprocess.Popen(["unshare", "--mount", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE) as container:
            container.stdout.readline()
            disk.unmount_all()
            is_frozen_in_snapshot()
            is_frozen_in_snapshot(refused="new-mounts")

        disk.mount()
        with open(f"{disk.path}/file", "w"):
            disk.unmount_all()
            is_frozen_in_snapshot()
            with Agent(refused="new-mounts") as agent:
                agent.fails("freeze", "can't be frozen: no mount leads to it")


@test
def mounted_during_a_freeze():
    """the snapshot isn't called frozen then, even if the disk is unmounted again before the thaw"""
    with Disk("xvdb") as disk, Agent() as agent:
        for is_brief in False, True:
            disk.unmount_all()
            agent.ask("freeze", "frozen")
            disk.mount()
            if is_brief:
                disk.unmount_all()
            agent.fails("thaw", "was mounted or written during the freeze")
            is_thawed()


@test
def others_are_named():
    """a file system that Linux can't freeze is named, and its writes and those to swap don't change the verdict"""
    sh("""set -e; cd /run; truncate -s 1M efi.img raw.img; mkfs.minix efi.img; mkdir efi; mount -o loop efi.img efi""")
    raw = sh("losetup --find --show /run/raw.img").strip()
    with Agent() as agent:
        agent.ask("freeze", "frozen")
        sh(f"echo data >/run/efi/file; sync /run/efi/file; mkswap {raw}")
        agent.ask("thaw", "held")
        wait_for("it is named", lambda: "; Linux can't freeze /run/efi (minix)\n" in LOG.read_text())
    sh(f"umount /run/efi; losetup -d {raw}")


@test
def random_freezes():
    """in 200 freezes amid random mounts, stalls and kills, nothing stays frozen or is wrongly called frozen"""
    seed = int(os.environ["SEED"])
    print(f"SEED={seed}", flush=True)
    with Disk("xvdb") as first, Disk("xvdc") as second, Disk("xvdd") as third:
        outcomes = freeze_random.play(seed, 200, [first, second, third])
    print(f"SEED={seed}: {dict(outcomes)}")
    assert outcomes["frozen"] >= 50 and outcomes["killed"] and outcomes["refused rightly"], outcomes
    subprocess.run(["touch", f"{DATA}/sign", "/run/inner/sign"], check=True, timeout=60)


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
        assert agent.nodes[NOTE] == "0 "


if __name__ == "__main__":
    prepare()
    main()
