#!/usr/bin/env python3
"""A guest's console and screen from any host: through migrations and reboots, and only with the right."""
import contextlib
import fcntl
import json
import os
import pty
import re
import signal
import struct
import subprocess
import termios
import threading

from harness import main, part, test
from lab import Lab, call, run, wait_for

lab = Lab(hosts=4, settings={"settle-time": 0, "mode": "observe"})
h1, h2, h3, stranger = lab.hosts
MEMBERS = lab.hosts[:3]
ESCAPE = "\x1d"


class Command:
    """One that goes on, with pipes or at a terminal."""

    def __init__(self, host, *words, terminal=False, inside=()):
        self.bytes = b""
        if terminal:
            self.keys, theirs = pty.openpty()
            self.before, self.terminal = termios.tcgetattr(theirs), theirs
            shown, output = self.keys, theirs
        else:
            (theirs, self.keys), (shown, output) = os.pipe(), os.pipe()
        self.process = subprocess.Popen(["ip", "netns", "exec", host.ns, *(inside or (host.program, "-c", host.conf)),
                                         *words], stdin=theirs, stdout=output, stderr=output, start_new_session=True)
        lab.procs.append(self.process)
        threading.Thread(target=self.read, args=(shown,), daemon=True).start()

    def read(self, fd):
        with contextlib.suppress(OSError):
            while data := os.read(fd, 65536):
                self.bytes += data

    @property
    def text(self):
        return self.bytes.decode("latin-1")

    def type(self, text):
        os.write(self.keys, text.encode())

    def shows(self, text):
        try:
            wait_for(repr(text), lambda: text in self.text, 120)
        except AssertionError as e:
            raise AssertionError(f"{e}: {self.text[-1000:]!r}") from None

    def answers(self, line):
        self.type(line + "\n")
        self.shows(f"has read: {line}\r\n")

    def end(self):
        self.process.terminate()
        self.process.wait(60)


def console(host, name, *options, **how):
    c = Command(host, "guest", "console", name, *options, **how)
    c.shows(f"{name}# ")
    return c


def fails(host, *words):
    r = host.violin(*words, check=False, timeout=120, input="")
    assert r.returncode == 1 and not r.stdout, r
    return r.stderr


def add(host, name, **more):
    lab.guest(host, name, **{"bridge": bridge, "memory": 64, "used": 32, **more})
    wait_for(f"{name} is found", lambda: h3.json("guest", "show", name))


def migrate(name, to):
    h3.violin("migrate", name, to.name)


def form():
    """host3 was invited with the right to operate, host2 without"""
    global bridge
    h1.violin("init", "--domain", "lab", "--host", h1.name)
    h1.start()
    for h, options in (h2, []), (h3, ["--operate"]):
        h.violin("join", "--host", h.name, h1.json("invite", *options)["token"])
        h.start()
    lab.wait_members(3, MEMBERS)
    bridge = h1.json("env", "create", "shop")["bridge"]
    for h in MEMBERS:
        wait_for("load and rights are known", lambda h=h: h.json("env", "list") and all(
            "mode" in m and (m["name"] == h2.name or m.get("capabilities")) for m in h.json("members")))
    add(h2, "web")
    add(h1, "pc", type="hvm")


part("first", form)


@test
def in_a_pipe():
    """it ends with its input, and the next one gets only the guest's output, also on the guest's host"""
    c = console(h3, "web")
    c.answers("one")
    os.close(c.keys)
    assert c.process.wait(60) == 0

    def again(h):
        r = h.violin("guest", "console", "web", input="", timeout=120)
        assert r.stderr == "[web is on host2]\n", r
        return re.fullmatch(r"web is simulated as domain \d+\nweb# one\nweb has read: one\nweb# ", r.stdout)
    for h in h3, h2:
        wait_for("its last output", lambda: again(h))
    assert any("host3 orders `guest.console`" in e["text"] for e in h2.json("events"))


@test
def much_output_arrives_whole():
    """at two hosts at once; a later one gets its end"""
    near, far = console(h2, "web"), console(h3, "web")
    far.type("seq 100000\n")
    for c in near, far:
        c.shows("".join(f"{n}\r\n" for n in range(1, 100001)))
        c.end()
    late = console(h1, "web")
    assert "\r\n99000\r\n" in late.text and "has read: one" not in late.text
    late.end()


@test
def at_a_terminal():
    """it is raw, Ctrl-C goes to the guest, and it is as before after Ctrl-] and after a signal"""
    c = console(h3, "pc", terminal=True)
    c.answers("a\x03b")
    assert c.text.count("a\x03b") == 2 and "Ctrl-] leaves" in c.text, c.text
    c.type(ESCAPE)
    assert c.process.wait(60) == 0 and termios.tcgetattr(c.terminal) == c.before

    c = console(h3, "pc", terminal=True)
    assert termios.tcgetattr(c.terminal) != c.before
    c.end()
    assert c.process.returncode == -signal.SIGTERM and termios.tcgetattr(c.terminal) == c.before


@test
def it_follows_the_guest():
    """through migrations, also to the asking host, and through a reboot"""
    c = console(h3, "web")
    for to in h1, h3, h2:
        migrate("web", to)
        c.shows(f"[web is on {to.name} now]")
        c.answers(f"on {to.name}")
    h2.sim("reboot web")
    c.shows("[the console of web begins anew on host2]")
    c.answers("again")
    assert c.text.count("has read: on host2") == 1
    c.end()


@test
def xl_console_goes_first():
    """it ends a console that is open, and keeps others out until it ends"""
    c = console(h3, "web")
    domid = call(h2.socket, "guest.show", {"guest": "web"})["domid"]
    with open(f"{h2.dir}/sim/xenconsole.{domid}", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        c.shows("the console of web on host2 can't be opened: `xl console` has it")
        assert c.process.wait(60) == 1
        assert "`xl console` has it" in fails(h3, "guest", "console", "web")
    console(h3, "web").end()


def viewer(host, port):
    """A VNC client that has shaken hands, and has got the whole picture."""
    v = Command(host, f"exec 3<>/dev/tcp/127.0.0.1/{port}; cat <&0 >&3 & exec cat <&3", inside=["bash", "-c"])
    v.shows("RFB 003.003\n")
    v.type("RFB 003.003\n\x01")
    v.shows("\0\0\0\x02pc")
    width, height = struct.unpack(">HH", v.bytes[16:20])
    os.write(v.keys, struct.pack(">BBHHHH", 3, 0, 0, 0, width, height))
    v.shows("U" * (width * height * 4))
    return v


def screen(host):
    s = Command(host, "guest", "screen", "pc", "--json")
    s.shows("}\n")
    return s, json.loads(re.search(r"{.*}", s.text)[0])["port"]


@test
def a_screen_on_loopback():
    """for two viewers at once, and at the same port after a migration"""
    s, port = screen(h3)
    assert f" 127.0.0.1:{port} " in run("ip", "netns", "exec", h3.ns, "ss", "-ltn").stdout
    viewers = [viewer(h3, port), viewer(h3, port)]
    migrate("pc", h2)
    for v in viewers:
        v.process.wait(60)
    s.shows("connect again")
    last = viewer(h3, port)
    s.shows("a viewer sees pc on host2")

    read = f"import socket; print(socket.create_connection(('127.0.0.1', {port})).recv(3))"
    for user, gets in ("root", "b'RFB'"), ("games", "b''"):
        seen = run("ip", "netns", "exec", h3.ns, "setpriv", f"--reuid={user}", "/usr/bin/python3", "-c", read)
        assert seen.stdout.strip() == gets
    s.shows("a viewer is refused")

    assert "choose another with `--port`" in fails(h3, "guest", "screen", "pc", "--port", str(port))
    s.end()
    last.process.wait(60)
    assert "it has no screen" in fails(h3, "guest", "screen", "web")


part("refusals", form)


def refusal(host, method, /, **params):
    try:
        call(host.socket, method, params)
    except RuntimeError as e:
        return str(e)
    raise AssertionError(f"{host.name} may call {method}")


@test
def both_need_the_right():
    """a ticket is no use without it, and a console ends when it is taken away"""
    for what in "console", "screen":
        assert "`violin delegate host2 operate`" in fails(h2, "guest", what, "pc")
    ticket = call(h1.socket, "guest.console", {"guest": "pc"})["ticket"]
    assert "no stream to host1" in refusal(h2, "console.join", host="host1", ticket=ticket)
    call(h3.socket, "console.join", {"host": "host1", "ticket": ticket})
    assert "no stream to host1" in refusal(h3, "console.join", host="host1", ticket=ticket)
    assert "is used" in refusal(h1, "console.join", host="host1", ticket=ticket)
    assert "is not a ticket" in refusal(h1, "console.join", host="host1", ticket="x")

    h1.violin("delegate", "host2", "operate")
    for h in h1, h2:
        h.learns(h2, "operate")
    c = console(h2, "pc")
    h1.violin("delegate", "host2", "none")
    c.shows("`violin delegate host2 operate`")
    assert c.process.wait(60) == 1


@test
def only_root_may():
    """not a member of the peer's group, who may look"""
    for method in "guest.console", "guest.screen", "console.join":
        os.setegid(65534)
        os.seteuid(12345)
        try:
            assert "only root" in refusal(h1, method)
        finally:
            os.seteuid(0)
            os.setegid(0)


@test
def another_domain_is_refused():
    """though it is trusted, and has a guest in the same environment"""
    stranger.violin("init", "--domain", "other", "--host", stranger.name)
    stranger.start()
    for a, b in (h1, stranger), (stranger, h1):
        a.violin("federate", b.json("federate", "--card")["card"])
    h1.violin("env", "allow", "shop", "other")
    wait_for("it has the environment", lambda: stranger.json("env", "list"), 120)
    lab.guest(stranger, "visitor", bridge=bridge, memory=64, used=32)

    for what in "console", "screen":
        assert "this domain has no guest `pc`" in fails(stranger, "guest", what, "pc")
    ticket = call(h1.socket, "guest.console", {"guest": "pc"})["ticket"]
    for host in h1.name, h1.status()["peer"]:
        assert "no living member" in refusal(stranger, "host.use", host=host)
        assert "no living member" in refusal(stranger, "console.join", host=host, ticket=ticket)


@test
def one_that_is_being_built_is_waited_for():
    """after a reboot, Xen lists it for a moment without its cards"""
    add(h2, "half", unread="yes")
    assert "still being started" in refusal(h2, "guest.console", guest="half")
    assert "still being started" in refusal(h2, "migrate", guest="half")
    h2.sim("destroy half")


@test
def which_guest_is_meant():
    """not one in no environment, and of two with one name the chosen one"""
    add(h2, "other", bridge="xenbr0")
    assert "leaves it alone" in fails(h3, "guest", "console", "other")
    for h in h1, h2:
        add(h, "twin")
    wait_for("both are found", lambda: len(call(h3.socket, "locate", {"guest": "twin"})["found"]) == 2)
    assert "each of" in fails(h3, "guest", "console", "twin")
    assert "host3 has no guest `twin`" in fails(h3, "-H", "host3", "guest", "console", "twin")
    c = Command(h3, "-H", "host2", "guest", "console", "twin")
    c.shows("[twin is on host2]")
    c.end()


part("trouble", form)


@test
def while_it_migrates():
    """a console and a screen that are begun while the guest stands still come to its next host"""
    h1.stop()
    h1.start({"VIOLIN_FAULT": "handover.suspended.journalled:stop"})
    wait_for("it may go", lambda: h1.json("explain", "pc", "--on", h2.name)["there"] == [])
    s, port = screen(h3)
    moving = lab.spawn(h3.ns, h3.program, "-c", h3.conf, "migrate", "pc", h2.name, stderr=subprocess.DEVNULL)
    wait_for("its host stands still", lambda: os.path.exists(f"{h1.dir}/state/fault-done"))
    wait_for("its next host lists it", lambda: "pc" in [g["name"] for g in h2.json("guests")])
    c = Command(h3, "guest", "console", "pc")
    c.type("early\n")
    c.shows("waiting for it")
    os.kill(h1.pid_of("peer-child"), signal.SIGCONT)
    viewer(h3, port).end()
    c.shows("has read: early")
    assert "[pc is on host2]" in c.text and "a viewer sees pc on host2" in s.text and moving.wait(120) == 0
    c.end()
    s.end()


@test
def a_peer_restarts():
    """the asking one: the console goes on, with what was typed meanwhile, and repeats nothing"""
    c = console(h3, "web")
    c.answers("before")
    h3.stop()
    c.shows("this host's peer doesn't answer; waiting")
    c.type("meanwhile\n")
    h3.start()
    c.shows("has read: meanwhile")
    assert c.text.count("has read: before") == 1 and "[the console of web goes on]" in c.text, c.text
    c.end()


@test
def its_host_is_away():
    """that host is named, and an open console waits for it"""
    c = console(h3, "web", "--follow")
    h2.stop()
    c.shows("web may be on host2, which")
    for what in "console", "screen":
        wait_for("it is named", lambda: "pc may be on host2, which is absent" in fails(h3, "guest", what, "pc"))
    h2.start()
    c.answers("back")
    c.end()


@test
def it_is_off():
    """an open console waits until it is started"""
    c = console(h3, "pc", terminal=True)
    h3.violin("guest", "stop", "pc")
    c.shows("pc is off on host2")
    assert "`violin guest start pc`" in fails(h3, "guest", "console", "pc")
    h3.violin("guest", "start", "pc", timeout=240)
    c.answers("started")
    c.type(ESCAPE)
    assert c.process.wait(60) == 0


with lab:
    main()
