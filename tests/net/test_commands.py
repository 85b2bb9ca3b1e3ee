#!/usr/bin/env python3
"""The first day, as it is typed: the service runs before there is a domain, commands are repeated, output goes to terminals, files
and pipes, and `violin top` obeys its keys and leaves the terminal as it was."""
import fcntl, json, os, pty, re, select, signal, socket, struct, subprocess, termios

from harness import main, test
from lab import Lab, run, wait_for
from mortal import signal_each

lab = Lab(hosts=2)
a, b = lab.hosts


def start_as_systemd(h):
    """Starts the peer with a socket that stands for systemd's, and waits as systemd does. Returns what the peer has said there."""
    path = os.path.join(h.dir, "notify")
    s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    s.bind(path)
    s.settimeout(60)
    h.log = open(os.path.join(h.dir, "log"), "ab")
    h.proc = subprocess.Popen(["ip", "netns", "exec", h.ns, h.program, "-c", h.conf, "peer"], stdout=h.log, stderr=h.log,
                              stdin=subprocess.DEVNULL, env={**os.environ, "NOTIFY_SOCKET": path}, start_new_session=True)
    with s:
        return s.recv(4096).decode() + s.recv(4096).decode()


@test
def service_first():
    """systemd starts the service before there is a domain: it says what it waits for, and init, invite and join need nothing else"""
    said = start_as_systemd(a)
    assert "READY=1" in said and "violin init" in said and "violin join" in said, said
    r = a.violin("status", check=False)
    assert r.returncode == 3 and "in no domain yet" in r.stderr and "violin join TOKEN" in r.stderr, r
    r = a.violin("init", "--domain", "lab", "--host", "host1")
    assert "runs already" in r.stdout, r
    token = a.violin("invite").stdout.split()  # at once: the peer is only starting
    assert token[:2] == ["violin", "join"], token
    start_as_systemd(b)
    b.violin(*token[1:], "--host", "host2")
    assert b.status()["domain"] == "lab"
    lab.wait_members(2)
    again = b.violin(*token[1:], "--host", "host2")
    assert "already in domain lab" in again.stdout, again
    for args in (["init", "--domain", "lab"], ["init", "--domain", "lab", "--host", "host1"]):
        assert "already in domain lab" in a.violin(*args).stdout
    for args in (["init", "--domain", "other"], ["init", "--domain", "lab", "--host", "other"]):
        r = a.violin(*args, check=False)
        assert r.returncode == 1 and "already in domain lab, as host1" in r.stderr, r


@test
def again():
    """what a script makes twice is there, and other arguments are errors"""
    image, other = os.path.join(a.dir, "root.img"), os.path.join(a.dir, "other.img")
    for path in (image, other):
        with open(path, "wb") as f:
            f.write(os.urandom(300000))
    commands = [["env", "create", "cell", "--shares", "200"], ["image", "add", image], ["image", "add", "--name", "twin", image],
                ["disk", "create", "data", "10M"],
                ["env", "create", "made", "--guests", "2", "--kernel", "root.img", "--memory", "64"]]
    for args in commands:
        a.violin(*args)
        second = a.violin(*args)
        assert "already" in second.stdout + second.stderr, second
        assert json.loads(a.violin(*args, "--json").stdout), args
    for args in (["env", "create", "cell"], ["image", "add", "--name", "root.img", other], ["disk", "create", "data", "20M"],
                 ["env", "create", "made", "--guests", "3", "--kernel", "root.img", "--memory", "64"]):
        r = a.violin(*args, check=False)
        assert r.returncode == 1 and "already" in r.stderr, r
    for _ in range(2):
        a.violin("env", "rule", "made", "spread", "made-1", "made-2")
    assert len(a.json("env", "show", "made")["rules"]) == 1


@test
def output():
    """output that can't be written is a failure; a reader may end first"""
    line = f"ip netns exec {a.ns} {a.program} -c {a.conf}"
    for command in ("status", "members --json", "--help", "--version", "help env", "config print", "manual violin.8"):
        for to in (">/dev/full", ">&-"):
            r = run("sh", "-c", f"{line} {command} {to}", check=False)
            assert r.returncode == 1 and "can't be written" in r.stderr, (command, to, r)
    reader, writer = os.pipe()
    os.close(reader)
    r = subprocess.run([*line.split(), "status"], stdout=writer, stderr=subprocess.PIPE)
    os.close(writer)
    assert r.returncode == 1 and not r.stderr, r


@test
def why_it_moved():
    """both hosts tell why a guest migrated, also the one that no longer has it"""
    bridge = a.json("env", "show", "cell")["bridge"]
    lab.guest(a, "web", bridge=bridge)
    wait_for("the peer knows it", lambda: "web" in [g["name"] for g in a.json("guests")], 30)
    a.violin("migrate", "web", "host2", timeout=60)
    r = wait_for("it is found there", lambda: a.violin("explain", "web"), 30)
    assert "web is on host2" in r.stderr and "host1 → host2" in r.stdout and "ordered by an operator" in r.stdout, r
    wait_for("host2 explains it", lambda: "host1 → host2" in b.violin("explain", "web").stdout, 30)
    assert "host1 knows why it left" in b.violin("explain", "web").stdout
    [record] = a.json("history", "web", "--kind", "moved")["records"]
    assert isinstance(record["at"], float) and re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d[+-]\d\d:\d\d", record["time"]), record


@test
def where_it_went():
    """`migrate` without a host names the one that it chose"""
    for source, to in ((b, a), (a, b)):
        r = source.violin("migrate", "web")
        assert f"web is on {to.name} now" in r.stderr and lab.where("web") == [to], r


class Terminal:
    """A program on a terminal of its own."""
    def __init__(self, h, *args, columns=80, rows=24, env=None):
        self.main, self.other = pty.openpty()
        self.resize(columns, rows)
        self.before = termios.tcgetattr(self.other)
        self.text = ""
        self.p = subprocess.Popen(["ip", "netns", "exec", h.ns, h.program, "-c", h.conf, *args], stdin=self.other, stdout=self.other,
                                  stderr=self.other, env={**os.environ, "TERM": "xterm", "NO_COLOR": "1", "LANG": "C.UTF-8", **(env or {})},
                                  preexec_fn=lambda: (os.setsid(), fcntl.ioctl(0, termios.TIOCSCTTY, 0)))

    def resize(self, columns, rows):
        fcntl.ioctl(self.main, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))

    def read(self):
        while select.select([self.main], [], [], 0.02)[0]:
            self.text += os.read(self.main, 65536).decode(errors="replace")
        return self.text

    def pictures(self):
        """The lines of each picture that came whole."""
        return [re.sub(r"\x1b\[[0-9;?]*[A-Za-z]", "", re.sub(r"\x1b\[J\x1b\[\d+;1H", "", p)).replace("\r", "").split("\n")
                for p in self.read().split("\x1b[H")[1:]]

    def wait(self, what, of):
        return wait_for(what, lambda: next((p for p in reversed(self.pictures()) if of(p)), None), 30)

    def end(self):
        """Its exit status, once the terminal is as it was."""
        status = self.p.wait(30)
        self.read()
        assert termios.tcgetattr(self.other) == self.before, "the terminal's settings"
        assert self.text.endswith("\x1b[?25h\x1b[?1049l"), self.text[-80:]  # the cursor, and what was there before
        os.close(self.main)
        os.close(self.other)
        return status


def last(words):
    return lambda p: words in p[-1]


@test
def top_obeys():
    """it fits 80 columns and 24 lines, sorts, pauses, follows the terminal's size, and quits"""
    for n in range(20):
        lab.guest(b, f"many-{n:02}", bridge=a.json("env", "show", "cell")["bridge"], memory=16 + n, maxmem=64)
    wait_for("the peer knows them", lambda: len(b.json("guests")) >= 21, 60)
    t = Terminal(b, "top", "--interval", "1")
    p = t.wait("a picture", last("q quit"))
    assert len(p) <= 24 and max(map(len, p)) <= 80 and any("more" in l for l in p), p
    os.write(t.main, b"m")
    p = t.wait("sorted by memory", last("sorted by memory"))
    guests = [l.split()[0] for l in p[[l.startswith("GUEST") for l in p].index(True) + 1:] if "[" in l]
    assert guests[0] == "web" and guests.index("many-19") < guests.index("many-18"), p
    os.write(t.main, b"\x1b[A\x1b[6~\x1bOP ")  # arrows and function keys mean nothing
    t.wait("it is paused", last("paused"))
    t.resize(132, 50)
    p = t.wait("it fills the terminal", lambda p: any(len(l) > 80 for l in p))
    assert not any("more" in l for l in p), p
    os.write(t.main, b"q")
    assert t.end() == 0


@test
def top_leaves():
    """Ctrl-C, SIGTERM and Ctrl-Z restore the terminal; a peer that is restarted or hangs is asked again"""
    t = Terminal(b, "top")
    t.wait("a picture", last("q quit"))
    os.write(t.main, b"\x03")
    assert t.end() == 0
    t = Terminal(b, "top", "--interval", "1", env={"LANG": "C"})
    t.wait("a picture", last("q quit"))
    os.write(t.main, b"\x1a")
    wait_for("it has stopped", lambda: open(f"/proc/{t.p.pid}/stat").read().rsplit(")", 1)[1].split()[0] == "T", 30)
    assert termios.tcgetattr(t.other) == t.before and t.read().endswith("\x1b[?1049l"), t.text[-80:]
    n = len(t.pictures())
    t.p.send_signal(signal.SIGCONT)
    wait_for("it goes on", lambda: len(t.pictures()) > n + 1, 30)
    b.stop()
    t.wait("it says that nobody answers", last("does not answer"))
    b.start()
    wait_for("it is there again", lambda: "q quit" in t.pictures()[-1][-1])
    peer = set(b.pids()) - {t.p.pid}
    signal_each(peer, signal.SIGSTOP)
    try:
        wait_for("it says that the picture of a hung peer is old", lambda: t.pictures()[-1][0].startswith("NOT LIVE"))
    finally:
        signal_each(peer, signal.SIGCONT)
    wait_for("it is live again", lambda: "hosts alive" in t.pictures()[-1][0])
    assert t.read().isascii()
    t.p.terminate()
    assert t.end() == 0


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
