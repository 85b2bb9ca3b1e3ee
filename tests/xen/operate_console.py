"""operate_console.py: facts of check_operate.py about `violin guest console` and `violin guest screen`."""
import os
import re
import shutil

import facts
from facts import bridge, fact, follows, state_of, wait_for
from images import IDLE
from xenlab import OBSERVE, XenLab

# A kernel as IDLE, which answers each byte at the first serial port with the next one.
ANSWERS = (IDLE[:512] + bytes.fromhex(
    "fb f4"           # sti; hlt
    "ba fd 03 ec"     # mov dx, 0x3fd; in al, dx: the line's status
    "a8 01 74 f6"     # test al, 1; jz to the start
    "ba f8 03 ec"     # mov dx, 0x3f8; in al, dx
    "fe c0 ee eb ed"  # inc al; out dx, al; jmp to the start
)).ljust(len(IDLE), b"\0")
XENCONSOLE = "/usr/lib/xen-4.17/bin/xenconsole"
lab = h1 = h2 = None


def make_lab(program):
    global lab, h1, h2
    lab = XenLab(program, 2, "operate-console")
    h1, h2 = lab.hosts
    with open(os.path.join(lab.images.share, "images", "answers"), "wb") as f:
        f.write(ANSWERS)
    shutil.copy(lab.images.pkgs + XENCONSOLE, lab.images.share)
    return lab


def resumed():
    facts.know_each_other(lab.hosts)


class Command:
    """One that goes on in dom0. Its input stays open."""

    def __init__(self, host, name, line):
        self.host, self.file = host, f"/tmp/{name}"
        host.sh(f"rm -f {self.file}.*; mkfifo {self.file}.in; : >{self.file}.out; "
                f"setsid sh -c '{line}; echo ended with $?' <>{self.file}.in >{self.file}.out 2>&1 & "
                f"echo $! >{self.file}.pid")

    def type(self, text):
        self.host.sh(f"printf '{text}' >{self.file}.in")

    def text(self):
        return self.host.sh(f"cat {self.file}.out")

    def shows(self, text):
        try:
            wait_for(text, lambda: text in self.text())
        except AssertionError as e:
            raise AssertionError(f"{e}: {self.text()[-1500:]!r}") from None

    def calculates(self, n):
        self.type(f"echo sum $(({n} + 1))\\n")
        self.shows(f"sum {n + 1}")

    def end(self):
        self.host.sh(f"kill -- -$(cat {self.file}.pid)")


def migrate(name, to):
    """A slow machine may take a host for dead, so the order is repeated."""
    wait_for(f"{name} migrates", lambda: state_of(to, name) == "running" or
             h1.violin(f"migrate {name} {to.name} --force"))
    wait_for(f"only {to.name} has it", lambda: facts.copies(lab.hosts, name) == [to.name])


def found(name):
    wait_for(f"{name} is found", lambda: h1.json(f"guest show {name}"))


@fact
@follows(None)
def console_hosts():
    """two hosts are a domain with an environment"""
    lab.boot(lab.hosts)
    for h in lab.hosts:
        h.configure(**OBSERVE)
    facts.found(h1, h2)
    h1.violin("env create web")
    wait_for("both have its bridge", lambda: all(h.json("env list") and bridge(h, "web") for h in lab.hosts))


def greeting(port):
    """What a viewer on host1 is told: the server's version, and at the end the screen's title."""
    v = Command(h1, "viewer", f"socat - TCP:127.0.0.1:{port}")
    v.shows("RFB 003.008")
    v.type("RFB 003.003\\n\\001")
    v.shows("QEMU (pc")
    v.end()


@fact
@follows(console_hosts)
def console_of_a_pc():
    """an HVM guest's serial port and VNC screen from the other host, through a migration"""
    wait_for("host2 gets the right", lambda: h1.violin("delegate host2 operate"))
    h2.xl_create("pc", f'name = "pc"\ntype = "hvm"\nkernel = "/mnt/images/answers"\nmemory = 48\nserial = "pty"\n'
                       f'vif = [ "bridge={bridge(h2, "web")},type=vif" ]\n')
    found("pc")
    c = Command(h1, "serial", "violin guest console pc --follow")
    wait_for("it answers", lambda: c.type("HAL") or "IBM" in c.text(), 600)
    screen = Command(h1, "screen", "violin guest screen pc --port 5999")
    screen.shows("127.0.0.1:5999")
    greeting(5999)

    migrate("pc", h1)
    c.shows("[pc is on host1 now]")
    c.type("VMS")
    c.shows("WNT")
    c.end()
    greeting(5999)
    screen.shows("a viewer sees pc on host1")
    screen.end()

    # Nobody watches its answer, so only the agent's record can have it.
    def recorded():
        h1.sh("printf 012 >$(xenstore-read /local/domain/$(xl domid pc)/serial/0/tty); sleep 10")
        return "123" in h2.violin("guest console pc")
    wait_for("its last output is shown", recorded)
    assert state_of(h1, "pc") == "running"
    h1.sh("xl destroy pc")


@fact
@follows(console_hosts)
def console_migrates():
    """a PVH guest's console from the other host gives way to `xl console`, and follows a migration and a reboot"""
    h2.create("text", bridge(h2, "web"), "00:16:3e:09:00:01", 96, 96, "report=3600")
    wait_for("it has booted", lambda: "DOMU-UP" in h2.guest_log("text"), 900, every=10)
    found("text")
    c = Command(h1, "console", "violin guest console text --follow")
    c.shows("DOMU-UP")
    c.calculates(100)

    h2.sh(f"cp /mnt/xenconsole {XENCONSOLE}")
    xl = Command(h2, "xl", "xl console text")
    c.shows("`xl console` has it")
    c.shows("ended with 1")
    h2.type("text", "echo sum $((200 + 1))")  # xl reads only a terminal
    xl.shows("sum 201")
    xl.end()
    wait_for("`xl console` has ended", lambda: not h2.sh("pidof xenconsole", check=False))
    c = Command(h1, "console", "violin guest console text --follow")
    c.shows("sum 101")
    assert "sum 201" not in c.text()

    c.type("(i=0; while [ ! -e /tmp/stop ]; do i=$((i+1)); echo tick $i.; sleep 20; done) &\\n")
    c.shows("tick 1.")
    migrate("text", h1)
    c.shows("[text is on host1 now]")
    wait_for("it goes on counting", lambda: "tick" in c.text().split("host1 now")[1])
    c.type(": >/tmp/stop\\n")
    c.calculates(300)
    ticks = [int(n) for n in re.findall(r"tick (\d+)\.", c.text())]
    assert ticks == list(range(1, len(ticks) + 1)), ticks
    print(f"      the console has shown all {len(ticks)} lines", flush=True)

    c.type("reboot -f\\n")
    c.shows("[the console of text begins anew on host1]")
    wait_for("it boots again", lambda: c.text().count("DOMU-UP") == 2, 900, every=10)
    c.calculates(400)
    h1.sh("xl destroy text")
    return {"lines_through_the_migration": len(ticks)}
