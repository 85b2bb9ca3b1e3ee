"""`violin-report --freeze` in a real kernel, beside a busy SQLite database on ext4. check_agent.py runs this. The test
is the host: it asks as xen/quiesce.h says, and its snapshot is a copy of the disk while that is suspended."""
import fcntl
import os
import signal
import subprocess
from pathlib import Path

from freezing import ANSWER, CALLS, DATA, REQUEST, XS_WATCH_EVENT, Agent, Bank, bank_is_whole, needs_replay
from guest_kernel import LOG, sh, wait_for
from harness import main, test

FIFREEZE, FITHAW = 0xc0045877, 0xc0045878
HOOKS = Path("/etc/violin-freeze.d")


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
        os.kill(int(sh(f"pgrep -P {agent.process.pid}")), signal.SIGKILL)
        agent.process.kill()
        agent.process.wait()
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
def migration():
    """the next host, which has neither node, is told that the guest can freeze"""
    with Agent() as agent:
        agent.nodes.clear()
        agent.send(XS_WATCH_EVENT, f"{REQUEST}\0freeze\0")
        agent.answers("ready")


if __name__ == "__main__":
    prepare()
    main()
