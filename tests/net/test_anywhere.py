#!/usr/bin/env python3
"""Any command on any host: guests and disks are found, every member may look, and changes need a right."""
import json
import os
import signal
import socket
import subprocess

import msgpack

from advice import configure
from harness import main, part, test
from lab import Lab, call, run, wait_for
from mortal import events

lab = Lab(hosts=4, settings={"settle-time": 0})
h1, h2, h3, late = lab.hosts
MEMBERS = lab.hosts[:3]


def fails(h, *words):
    r = h.violin(*words, check=False, timeout=120)
    assert r.returncode == 1, r
    return r.stderr


def everywhere(h):
    return {g["name"]: g for g in h.json("guests", "--all")["guests"]}


def join(h, *options):
    h.violin("join", "--host", h.name, h1.json("invite", *options)["token"])
    h.start()


def form():
    """host3 was invited with the right to operate, host2 without"""
    global bridge
    h1.violin("init", "--domain", "lab", "--host", h1.name)
    h1.start()
    join(h2)
    join(h3, "--operate")
    lab.wait_members(3, MEMBERS)
    bridge = h1.json("env", "create", "shop")["bridge"]
    lab.guest(h2, "web", "10.5.0.2", bridge, memory=64, used=32)
    lab.guest(h1, "db", "10.5.0.1", bridge, memory=64, used=32)
    for h in MEMBERS:
        wait_for("load and rights are known", lambda h=h: all(
            "mode" in m and (m["name"] == h2.name or m.get("capabilities")) for m in h.json("members")))
    wait_for("both guests are seen", lambda: len(everywhere(h3)) == 2)


part("first", form)


@test
def every_member_may_look():
    """at all guests with their addresses, and at another host as if it were there"""
    def addresses():
        run("ip", "netns", "exec", f"{lab.prefix}g-web", "ping", "-c1", "-W1", "10.5.0.1", check=False)
        return "10.5.0.1" in everywhere(h2)["db"].get("addresses", [])
    wait_for("an address is known", addresses)
    assert [(g["host"], g["state"], g["environment"]) for g in everywhere(h2).values()] == [
        ("host1", "running", "shop"), ("host2", "running", "shop")]
    for words in ("guests", "--all"), ("guest", "show", "db"), ("top", "--times", "1"):
        assert "10.5.0.1" in h2.violin(*words).stdout, words

    assert h2.json("-H", "host1", "status")["host"] == "host1" and h2.json("-H", "host2", "status")["host"] == "host2"
    assert h2.violin("-H", "host1", "status", "--check").stdout.startswith("VIOLIN OK - host1")
    assert h2.json("explain", "db")["guest"] == "db"
    assert "no living member" in fails(h2, "-H", "nobody", "status")
    assert "no guest" in fails(h2, "migrate", "nothing")
    assert h2.violin("-H", "host1", "doctor", check=False).returncode == 2


@test
def a_long_answer_arrives_whole():
    """in many pieces, and a roster in many pages"""
    for n in range(40):
        lab.guest(h3, f"many-{n}", bridge=bridge, memory=16, maxmem=16, used=8, cpu=0)
    wait_for("all are listed", lambda: len(everywhere(h2)) == 42)
    assert len(json.dumps(there := h2.json("-H", "host3", "guests"))) > 5000
    assert [g["uuid"] for g in there] == [g["uuid"] for g in h3.json("guests")]
    for n in range(40):
        h3.sim(f"destroy many-{n}")


@test
def changes_need_the_right():
    """a refusal says how to get it, and nothing lends out another host's keys"""
    assert not h2.json("cert")["may_operate"] and h1.json("cert")["may_operate"] and h3.json("cert")["may_operate"]
    for line in "migrate db host3", "guest file db", "-H host1 pause", "mode --domain auto":
        assert "`violin delegate host2 operate`" in fails(h2, *line.split()), line
    assert lab.where("db") == [h1]
    for words in ("invite",), ("delegate", "host3", "admit"), ("authority", "rollover"), ("env", "create", "x"):
        assert "only for a command that is used on it" in fails(h3, "-H", "host1", *words), words

    h1.violin("delegate", "host2", "operate")
    for h in h2, h3:
        h.learns(h2, "operate")
    h2.violin("-H", "host3", "resume")
    h1.violin("delegate", "host2", "none")
    h3.learns(h2, "operate", has=False)
    fails(h2, "-H", "host3", "resume")


@test
def guests_and_disks_are_found():
    """a migration, a disk, and a guest that is off"""
    assert "web is on host1 now" in h3.violin("migrate", "web", "host1", timeout=120).stderr
    assert lab.where("web") == [h1]

    h3.violin("-H", "host1", "disk", "create", "data", "4M")
    h3.violin("disk", "attach", "data", "db")
    assert h3.json("disk", "show", "data")["name"] == "data"
    h3.violin("disk", "detach", "data")
    h2.violin("disk", "create", "data", "4M")
    assert "there is no guest" in fails(h2, "disk", "attach", "data", "db")  # its own `data` is meant
    h2.violin("disk", "remove", "data", "--force")
    fails(h3, "disk", "remove", "data", "--force")
    assert [k["name"] for k in h1.json("disk", "list")["disks"]] == ["data"]

    assert h3.violin("guest", "stop", "web", timeout=240).stdout == "web is off\n" and not lab.where("web")
    wait_for("it is listed as off", lambda: everywhere(h2)["web"]["state"] == "off")
    assert "violin guest start web" in fails(h3, "guest", "reboot", "web")
    h3.violin("guest", "start", "web", "--yes", timeout=120)
    assert lab.where("web") == [h1]


class Program:
    """It knows nothing but the control socket of one host."""

    def __init__(self, h):
        self.socket, self.messages, self.notified = socket.socket(socket.AF_UNIX), msgpack.Unpacker(), []
        self.socket.settimeout(120)
        self.socket.connect(h.socket)

    def ask(self, method, /, **params):
        """Returns the error or the result."""
        self.socket.sendall(msgpack.packb([0, 1, method, [params]]))
        while data := self.socket.recv(65536):
            self.messages.feed(data)
            for message in self.messages:
                if message[0] == 1:
                    return message[2] or message[3]
                self.notified.append(message[1:])
        raise ConnectionError(method)

    def finish(self, method, **params):
        operation = self.ask("operation.start", method=method, params=params)["operation"]
        while (now := self.ask("operation.wait", id=operation))["state"] == "running":
            pass
        assert now["state"] == "done", now


@test
def a_program_needs_no_search():
    """the peer leads its calls to the guest, unless it has chosen a host; errors have a reason"""
    program = Program(h3)
    for there in h2, h1:
        assert program.ask("guest.show", guest="web")["name"] == "web"
        program.finish("migrate", guest="web", host=there.name)
        assert lab.where("web") == [there]
    assert program.ask("status")["host"] == "host3" and not program.notified
    assert program.ask("guest.show", guest="nothing")["reason"] == "guest_not_here"
    assert program.ask("guest.show")["reason"] == "invalid"

    program.ask("host.use", host="host2")
    assert program.ask("guest.show", guest="web")["reason"] == "guest_not_here"

    program.socket.sendall(msgpack.packb([2, "follow", {"guest": "web"}]))
    assert program.ask("explain", guest="web")["guest"] == "web"
    assert [(method, route["host"]) for method, route in program.notified] == [("followed", "host1")]
    assert program.ask("status")["host"] == "host1"


@test
def one_guest_stops_and_starts():
    """of those that Violin made; one that `xl` made is gone then, and one in no environment is left alone"""
    with open(kernel := f"{lab.dir}/vmlinuz", "w") as f:
        f.write("a kernel")
    h1.violin("image", "add", kernel)
    h1.violin("env", "create", "made", "--guests", "2", "--kernel", "vmlinuz", "--memory", "64", timeout=180)
    for options in [], ["--force"]:
        h3.violin("guest", "stop", "made-1", *options, timeout=240)
        assert not lab.where("made-1") and lab.where("made-2")
        wait_for("it is listed as off", lambda: everywhere(h2)["made-1"]["state"] == "off")
        h3.violin("guest", "start", "made-1", timeout=240)
        assert lab.where("made-1")

    (home,) = lab.where("made-1")
    home.sim("shutdown made-1")
    wait_for("one that has powered off by itself is off, too", lambda: everywhere(h2)["made-1"]["state"] == "off", 120)
    assert call(home.socket, "guest.show", {"guest": "made-1"})["state"] == "off"
    h3.violin("guest", "start", "made-1", timeout=240)

    for name in "made-2", "db":
        before = call(lab.where(name)[0].socket, "guest.show", {"guest": name})["domid"]
        assert h3.json("guest", "reboot", name)["domid"] > before

    assert "`xl create` on its host" in h3.violin("guest", "stop", "db", timeout=240).stdout and not lab.where("db")
    lab.guest(h2, "other", bridge="xenbr0", memory=64)
    wait_for("it is listed", lambda: "other" in everywhere(h3))
    for order in "stop", "reboot":
        assert "leaves it alone" in fails(h3, "guest", order, "other") and lab.where("other")


part("trouble", form)


@test
def while_it_migrates():
    """both hosts list it, and a command goes to the one that has it"""
    h2.stop()
    h2.start({"VIOLIN_FAULT": "handover.suspended.journalled:stop"})
    wait_for("it may go", lambda: h2.json("explain", "web", "--on", h1.name)["there"] == [])
    moving = lab.spawn(h3.ns, h3.program, "-c", h3.conf, "migrate", "web", h1.name, stderr=subprocess.DEVNULL)
    wait_for("its host stands still", lambda: os.path.exists(f"{h2.dir}/state/fault-done"))
    os.kill(h2.pid_of("peer-child"), signal.SIGCONT)
    while moving.poll() is None:
        assert h3.json("guest", "show", "web")["found"]
    assert moving.returncode == 0 and lab.where("web") == [h1]


@test
def an_order_is_carried_out_once():
    """though many answers are lost"""
    with socket.socket(socket.AF_UNIX) as s:
        def ask(method, **params):
            s.sendall(msgpack.packb([0, 1, method, [params]]))
            assert msgpack.unpackb(s.recv(65536))[2] is None

        s.connect(h3.socket)
        ask("host.use", host="host1")
        run("ip", "netns", "exec", h3.ns, "nft", "-f", "-", input=f"""table inet lossy {{
            chain in {{ type filter hook input priority 0; ip saddr {h1.ip} numgen random mod 4 == 0 drop; }}
            }}""")
        for _ in range(20):
            ask("resume")
        run("ip", "netns", "exec", h3.ns, "nft", "delete table inet lossy")
    assert len([e for e in events(h1) if "host3 orders `resume` here" in e]) == 20
    lab.wait_members(3, MEMBERS)


@test
def two_of_one_name():
    """the operator chooses"""
    for h in h1, h2:
        lab.guest(h, "twin", bridge=bridge, memory=16, maxmem=16, used=8)
    wait_for("both are found", lambda: len(call(h3.socket, "locate", {"guest": "twin"})["found"]) == 2)
    assert "each of" in fails(h3, "migrate", "twin")
    assert h3.json("-H", "host2", "explain", "twin")["guest"] == "twin"


@test
def its_host_is_away():
    """that host is named, also after a restart of the one that asks"""
    wait_for("host3 knows who takes part", lambda: h1.name in h3.json("env", "show", "shop")["hosts"])
    h1.stop()
    for _ in range(2):
        wait_for("it is absent", lambda: {"host": "host1", "why": "is absent"} in h3.json("guests", "--all")["missing"])
        assert "It may be on host1, which is absent" in fails(h3, "migrate", "db")
        assert "host1 is absent" in h3.violin("guests", "--all").stderr
        h3.stop()
        h3.start()


part("late", form)


@test
def the_next_command_finds_the_guest():
    """although lists of guests take long; and if they hang, commands are answered all the same"""
    for h in h1, h2:
        h.sim("late-lists 400")
    lab.guest(h1, "new", bridge=bridge, memory=16, maxmem=16, used=8)
    for source, to in (h1, h2), (h2, h1), (h1, h2):
        source.violin("migrate", "new", to.name, timeout=120)
        assert "new" not in [g["name"] for g in source.json("guests")]
        assert [g["state"] for g in h3.json("-H", to.name, "guests") if g["name"] == "new"] == ["running"]

    h2.sim("late-lists 500000")
    h2.sim("destroy new")
    assert "new" in [g["name"] for g in h2.json("guests")]


part("mode", form)


@test
def images_are_listed_and_removed_on_all_hosts():
    """a host that lacks the image is passed over, and one that refuses is named"""
    with open(path := f"{lab.dir}/kernel", "w") as f:
        f.write("a kernel")
    for h in h1, h2:
        h.violin("image", "add", path)

    def names():
        return {host: [i["name"] for i in images] for host, images in h2.json("image", "list", "--all").items()}
    assert names() == {"host1": ["kernel"], "host2": ["kernel"], "host3": []}
    assert "host3:\nno images" in h2.violin("image", "list", "--all").stdout

    r = h2.violin("image", "remove", "kernel", "--yes", "--all", check=False)
    assert r.returncode == 1 and r.stdout == "kernel is removed from host2\n" and "violin: host1: " in r.stderr, r
    assert h3.violin("image", "remove", "kernel", "--yes", "--all").stdout == "kernel is removed from host1\n"
    assert not any(names().values())
    assert "no host has" in h3.violin("image", "remove", "kernel", "--yes", "--all", check=False).stderr


@test
def the_mode_of_the_domain_lasts():
    """through a restart, and for hosts that were away or join later"""
    def all_are(mode, hosts):
        for h in hosts:
            wait_for(f"{h.name} is in mode {mode}", lambda h=h: h.status()["mode"] == mode, 120)
    h2.stop()
    h3.violin("mode", "--domain", "auto")
    all_are("auto", [h1, h3])
    h2.start()
    join(late)
    all_are("auto", lab.hosts)

    for h in lab.hosts:
        h.stop()
    h2.start()
    assert h2.json("mode") == {"mode": "auto", "domain_mode": "auto"}
    for mode in "auto", "observe":
        configure(h2, f"mode = {mode}")
        h2.violin("config", "reload")
    assert h2.json("mode")["mode"] == "auto"
    h1.start()
    h1.violin("mode", "--domain", "own")
    all_are("observe", [h1, h2])


with lab:
    main()
