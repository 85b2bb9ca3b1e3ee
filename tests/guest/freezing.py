"""The guests' agent with a xenstore of its own, and a busy database for it to freeze."""
import contextlib
import os
import pty
import sqlite3
import signal
import struct
import subprocess
import sys
import threading
import tty
from pathlib import Path

from guest_kernel import HEAD, LOG, XS_READ, sh, wait_for

XS_WRITE, XS_WATCH_EVENT, XS_ERROR = 11, 15, 16
REQUEST, ANSWER, NOTE = "data/violin-freeze", "data/violin-frozen", "data/violin-freeze-note"
DATA, CALLS = "/run/my data", Path("/run/calls")


def agent_command(option, refused=None):
    """`refused` is one of the words of refusing.py."""
    launcher = [sys.executable, "-B", str(Path(__file__).with_name("refusing.py")), refused] if refused else []
    return [*launcher, os.environ["AGENT"], option]


class Agent:
    def __init__(self, nodes=(), refused=None):
        self.nodes, self.number = dict(nodes), 0
        self.store, self.device = pty.openpty()
        tty.setraw(self.device)
        sh(f"ln -sf {os.ttyname(self.device)} /dev/xen/xenbus")
        if not nodes:
            CALLS.write_text("")
        with LOG.open("w") as log:
            self.process = subprocess.Popen(agent_command("--freeze", refused), stderr=log, start_new_session=True)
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

    def tell(self, word):
        self.number += word != "thaw" and self.nodes.get(REQUEST) != f"prepare {self.number}"
        self.nodes[REQUEST] = f"{word} {self.number}"
        self.send(XS_WATCH_EVENT, f"{REQUEST}\0freeze\0")

    def ask(self, word, answer):
        self.tell(word)
        self.answers(answer)

    def fails(self, word, why):
        self.ask(word, "failed")
        assert self.nodes[NOTE].startswith(f"{self.number} ") and why in self.nodes[NOTE], self.nodes[NOTE]

    def successor(self):
        """It finds the host's request in xenstore."""
        self.close()
        agent = Agent({REQUEST: self.nodes[REQUEST]})
        agent.number = self.number
        return agent

    def children(self):
        """During a freeze, these are the guard and then the keepers, in the order of their start."""
        return [int(pid) for pid in sh(f"pgrep -P {self.process.pid} || true").split()]

    def kill(self, *parties):
        """Kills the `agent`, the `guard` or the `keepers`. None of them notices that another has ended."""
        guard, *keepers = self.children()
        pids = {"guard": [guard], "keepers": keepers, "agent": [self.process.pid]}
        self.process.send_signal(signal.SIGSTOP)
        for party in sorted(parties, key=list(pids).index):
            for pid in pids[party]:
                os.kill(pid, signal.SIGKILL)
        if "agent" in parties:
            self.process.wait()
        else:
            self.process.send_signal(signal.SIGCONT)

    def __enter__(self):
        return self

    def __exit__(self, *error):
        self.close()

    def close(self):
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


def bank_is_whole(directory, committed):
    """It passes SQLite's check, and has at least so many transfers, each of them whole."""
    with contextlib.closing(sqlite3.connect(f"{directory}/bank.db")) as db:
        (n,) = db.execute("select count(*) from transfers").fetchone()
        return (db.execute("pragma integrity_check").fetchall() == [("ok",)] and n >= committed
                and db.execute("select money from accounts").fetchall() == [(-n,), (n,)])


def needs_replay(image):
    return "needs_recovery" in sh(f"dumpe2fs -h {image} 2>&1")
