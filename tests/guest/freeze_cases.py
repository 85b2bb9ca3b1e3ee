"""`violin-report --freeze` in a real kernel, beside a busy SQLite database on ext4. check_agent.py runs this. The test
is the host: it asks as xen/quiesce.h says, and its snapshot is a copy of the disk while that is suspended."""
import contextlib
import fcntl
import os
import pty
import signal
import sqlite3
import struct
import subprocess
import threading
import tty
from pathlib import Path

from guest_kernel import HEAD, LOG, XS_READ, sh, wait_for
from harness import main, test

XS_WRITE, XS_WATCH_EVENT, XS_ERROR = 11, 15, 16
FIFREEZE, FITHAW = 0xc0045877, 0xc0045878
REQUEST, ANSWER = "data/violin-freeze", "data/violin-frozen"
DATA, HOOKS, CALLS = "/run/my data", Path("/etc/violin-freeze.d"), Path("/run/calls")


class Agent:
    def __init__(self, nodes=()):
        self.nodes, self.number = dict(nodes), 0
        self.store, self.device = pty.openpty()
        tty.setraw(self.device)
        sh(f"ln -sf {os.ttyname(self.device)} /dev/xen/xenbus")
        CALLS.write_text("")
        with LOG.open("w") as log:
            self.process = subprocess.Popen([os.environ["AGENT"], "--freeze"], stderr=log, start_new_session=True)
        threading.Thread(target=self.serve, daemon=True).start()
        self.answers("ready")

    def send(self, kind, text):
        os.write(self.store, HEAD.pack(kind, 0, 0, len(text)) + text.encode())

    def serve(self):
        with contextlib.suppress(OSError, struct.error), open(self.store, "rb") as store:
            while True:
                kind, _, _, length = HEAD.unpack(store.read(HEAD.size))
                node, _, value = store.read(length).decode().partition("\0")
                if kind == XS_WRITE:
                    self.nodes[node] = value
                if kind == XS_READ and node not in self.nodes:
                    self.send(XS_ERROR, "ENOENT\0")
                else:
                    self.send(kind, self.nodes[node] if kind == XS_READ else "OK\0")

    def answers(self, word):
        wait_for(f"it says {word}", lambda: self.nodes.get(ANSWER) == f"{word} {self.number}")

    def ask(self, word, answer):
        self.number += word == "freeze"
        self.nodes[REQUEST] = f"{word} {self.number}"
        self.send(XS_WATCH_EVENT, f"{REQUEST}\0freeze\0")
        self.answers(answer)

    def __enter__(self):
        return self

    def __exit__(self, *error):
        self.process.kill()
        self.process.wait()
        os.close(self.device)


class Bank(threading.Thread):
    """Moves money between two accounts, and has a row for each transfer."""
    commits, ends = 0, False

    def run(self):
        db = sqlite3.connect(f"{DATA}/bank.db")
        db.executescript("create table accounts (money); insert into accounts values (0), (0);"
                         "create table transfers (note); create index notes on transfers (note)")
        while not self.ends:
            db.executescript("begin; update accounts set money = money + 2 * rowid - 3;"
                             "insert into transfers values (randomblob(300)); commit")
            self.commits += 1

    def goes_on(self):
        enough = self.commits + 10
        wait_for("the database is written", lambda: self.commits >= enough)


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
    return "needs_recovery" in sh("dumpe2fs -h /run/point 2>&1")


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
            with contextlib.closing(sqlite3.connect("/run/restored/bank.db")) as db:
                assert db.execute("pragma integrity_check").fetchall() == [("ok",)]
                (n,) = db.execute("select count(*) from transfers").fetchone()
                assert n >= committed and db.execute("select money from accounts").fetchall() == [(-n,), (n,)]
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
