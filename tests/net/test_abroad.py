#!/usr/bin/env python3
"""An environment's home controls its guests in another domain, and nothing else there."""
import os
import re
import signal
import socket
import subprocess
import tarfile

import msgpack

from harness import main, needs, test
from lab import ROOT, Lab, call, wait_for
from mortal import events, running_on, stays
from sshd import make_key

lab = Lab(hosts=4, settings={"settle-time": 0, "evaluation-period": 1, "mode": "observe"})
earth, clerk, venus, second = lab.hosts  # the clerk joins earth when the guests have left
MADE = {"job-1", "job-2"}
ALL = MADE | {"plain"}


def fails(host, *words):
    r = host.violin(*words, check=False, timeout=200, input="")
    assert r.returncode == 1, r
    return " ".join(r.stderr.split())


def listed(host=earth):
    return {g["name"]: g for g in host.json("guests", "--all")["guests"]}


def missing(host=earth):
    return {m["host"] for m in host.json("guests", "--all")["missing"]}


def running(*hosts):
    return {name for h in hosts for name in running_on(h)}


def limit(guests=3, memory=4096):
    venus.violin("federate", earth.json("federate", "--card")["card"], "--guests", str(guests),
                 "--memory", str(memory), "--cpu", "800")
    if second.proc:
        wait_for("both hosts have the limits", lambda: [(guests, memory)] == [
            (d.get("limit_guests", 0), d.get("limit_memory_mib", 0)) for d in second.json("domains")["domains"]])


def lodge(name):
    """A guest of venus in earth's environment. It has migrated, so Violin keeps it."""
    lab.guest(second, name, bridge=venus.json("env", "show", "job")["bridge"], memory=64, used=32)
    wait_for("it may migrate", lambda: any(g["name"] == name and g["movable"] for g in second.json("guests")))
    second.violin("migrate", name, venus.name)


def join(host, founder):
    host.violin("join", "--host", host.name, founder.json("invite")["token"])
    host.start()
    lab.wait_members(2, [founder, host])


def errors_at(host, calls):
    """Earth makes these calls on a host of venus."""
    with socket.socket(socket.AF_UNIX) as s:
        s.settimeout(60)
        s.connect(earth.socket)
        answers = msgpack.Unpacker(s.makefile("rb", buffering=0), raw=False)
        errors = []
        for method, params in [("host.use", {"host": host.name + ".venus"}), *calls]:
            s.sendall(msgpack.packb([0, 1, method, [params]]))
            errors.append((next(answers)[2] or {}).get("message", ""))
    assert not errors[0], errors[0]
    return errors[1:]


def stop_nodes():
    r = earth.violin("env", "stop", "job", check=False, timeout=200)
    assert r.returncode == (4 if "plain" in running(*lab.hosts) else 0), r


@test
def they_are_listed():
    """on each host of their home, also after a migration there; an edit that waits keeps all of them at home"""
    with open(kernel := os.path.join(lab.dir, "vmlinuz"), "w") as f:
        f.write("a kernel")
    for h, domain in (earth, "earth"), (venus, "venus"):
        h.violin("init", "--domain", domain, "--host", h.name)
        h.start()
        h.violin("image", "add", kernel)
    earth.violin("env", "create", "job", "--guests", "2", "--kernel", "vmlinuz", "--memory", "64", "--disk", "4M")
    earth.violin("env", "allow", "job", "venus")
    earth.violin("disk", "create", "data", "4M")
    lab.guest(earth, "plain", bridge=earth.json("env", "show", "job")["bridge"], memory=64, maxmem=128, disk="data",
              writes=0)
    limit()
    earth.violin("federate", venus.json("federate", "--card")["card"])
    for h in earth, venus:
        wait_for("federated", lambda: [d["state"] for d in h.json("domains")["domains"]] == ["federated"], 90)
    edited = earth.violin("guest", "edit", "job-2", "--print").stdout + "localtime = 1\n"
    earth.violin("guest", "edit", "job-2", input=edited)
    assert "job-2 has an edit that waits" in fails(earth, "env", "move", "job", "venus") and running(earth) == ALL
    for verb in "stop", "start":
        earth.violin("guest", verb, "job-2")
    earth.violin("env", "move", "job", "venus", timeout=200)
    join(clerk, earth)
    join(second, venus)
    wait_for("it knows the environment", lambda: second.json("env", "list"))
    venus.violin("migrate", "job-2@earth", second.name)
    wait_for("their domain knows its new host", lambda: second.name in str(venus.json("env", "show", "job")["hosts"]))
    stop_nodes()  # Its home may not have heard of that host yet.
    assert running(venus, second) == {"plain"}
    earth.violin("env", "start", "job", timeout=200)

    wanted = {"job-1": "host3.venus", "job-2": "host4.venus", "plain": "host3.venus"}
    for h in earth, clerk:
        wait_for("all are listed", lambda: {n: g["host"] for n, g in listed(h).items()} == wanted and not missing(h))
    assert {(g["domain"], g["environment"], g["state"]) for g in listed().values()} == {("venus", "job", "running")}
    assert "host4.venus" in clerk.violin("guest", "show", "job-2").stdout


@test
@needs(they_are_listed)
def nothing_else_is_reached():
    """no other method, and no guest of the hosting domain, even in the visitors' environment"""
    lab.guest(venus, "private", bridge=venus.json("env", "create", "own")["bridge"], memory=64)
    lodge("lodger")
    wait_for("venus lists all", lambda: len(venus.json("guests", "--all")["guests"]) == len(ALL) + 2)
    wait_for("only its own are listed", lambda: set(listed()) == ALL)

    with open(os.path.join(ROOT, "peer/daemon/methods.c")) as f:
        methods = [m for m, rest in re.findall(r'\{"([a-z.]+)", (\w+,[^}]*)\}', f.read()) if "UNROUTED" not in rest]
    of_guests = {"guest." + m for m in "show start stop reboot remove console screen file backup lock unlock".split()}
    allowed = of_guests | {"explain", "handover.show", "handover.cancel", "disk.remove", "env.move.show",
                           "env.move.cancel"}
    assert len(methods) > 100
    for method, error in zip(methods, errors_at(venus, [(m, {}) for m in methods])):
        assert ("of your domain" if method in allowed else "doesn't allow another domain") in error, (method, error)

    theirs = [g[key] for n, g in listed(venus).items() if n not in ALL for key in ("name", "uuid")]
    assert len(theirs) == 4
    calls = [(m, {"guest": g}) for m in of_guests for g in theirs]
    calls += [("disk.remove", {"disk": k["id"], "force": 1}) for k in venus.json("disk", "list")["disks"]]
    calls += [("handover.show", {"id": h["id"]}) for h in venus.json("handover", "list")]
    for asked, error in zip(calls, errors_at(venus, calls)):
        assert "of your domain" in error, (asked, error)

    data = next(k["id"] for k in venus.json("disk", "list")["disks"] if k["name"] == "data")
    assert errors_at(venus, [("guest.remove", {"guest": "plain"})])[0], "it runs"
    assert "of your domain" in errors_at(venus, [("disk.remove", {"disk": data, "force": 1})])[0]
    assert "no living member" in fails(venus, "-H", earth.status()["peer"], "guest", "stop", "job-1")
    venus.violin("guest", "stop", "lodger", "--force")
    venus.violin("guest", "stop", "private", "--force")


@test
@needs(they_are_listed)
def changes_need_operate():
    """a console and a backup too, and the console ends with the right"""
    archive, shown = os.path.join(lab.dir, "job-1.tar"), os.path.join(lab.dir, "console")
    for words in ("guest", "stop", "job-1"), ("guest", "console", "job-1"), ("guest", "backup", "job-1", archive), \
                 ("env", "stop", "job"), ("env", "move", "job", "earth"):
        assert "operate" in fails(clerk, *words), words
    assert running(venus, second) == ALL
    assert "host2.earth" in venus.violin("history", "job-1").stdout

    earth.violin("delegate", clerk.name, "operate")
    wait_for("venus knows the right", lambda: "has no file" in fails(clerk, "guest", "file", "job-1"))
    earth.violin("image", "remove", "vmlinuz", "--yes")
    clerk.violin("guest", "backup", "job-1", archive)
    with tarfile.open(archive) as tar:
        assert {len("a kernel"), 4 << 20} <= {m.size for m in tar}, tar.getnames()
    assert "host3.venus" in fails(earth, "guest", "restore", archive)

    with open(shown, "w") as out, open(shown) as text:
        console = lab.spawn(clerk.ns, clerk.program, "-c", clerk.conf, "guest", "console", "job-1",
                            stdin=subprocess.PIPE, stdout=out, stderr=out)
        os.write(console.stdin.fileno(), b"hello\n")
        wait_for("it answers", lambda: text.seek(0) or "has read: hello" in text.read())
    earth.violin("delegate", clerk.name, "none")
    assert console.wait(60) == 1


@test
@needs(they_are_listed)
def they_start_within_the_limits():
    """which count the guests of all hosts there"""
    earth.violin("guest", "reboot", "job-1")
    stop_nodes()
    assert running(venus, second) == {"plain"} and listed()["job-1"]["state"] == "off"
    earth.violin("guest", "start", "job-2")
    limit(guests=2)
    assert "2 guest(s)" in fails(earth, "guest", "start", "job-1")
    limit(memory=150)
    assert "150 MiB" in fails(earth, "env", "start", "job")
    assert running(venus, second) == {"plain", "job-2"}
    limit()
    earth.violin("env", "start", "job")
    assert running(venus, second) == ALL


@test
@needs(they_are_listed)
def a_former_representative_answers():
    """it keeps its session with its guests' home"""
    def representative():
        acting = [h for h in (venus, second) if h.json("domains")["represents"]]
        return len(acting) == 1 and acting[0]

    first = wait_for("one represents venus", representative)
    deputy = second if first is venus else venus
    os.kill(pid := first.pid_of("peer-child"), signal.SIGSTOP)
    try:
        wait_for("earth knows the deputy", lambda: any(
            f"{deputy.name} represents venus" in line for h in (earth, clerk) for line in events(h)), 120)
    finally:
        os.kill(pid, signal.SIGCONT)

    wait_for("one has stepped down", representative, 120)
    for h in earth, clerk:  # each asks twice, since a busy host may be late once
        stays("it answers", lambda: any(deputy.name + ".venus" not in missing(h) for _ in range(2)), 1)
    lab.wait_members(2)


@test
@needs(they_are_listed)
def silence_is_not_emptiness():
    """even after all hosts of their home have restarted"""
    for h in lab.hosts:
        h.stop()
    earth.start()
    assert missing() >= {"venus", "host3.venus", "host4.venus"}
    assert "venus" in fails(earth, "env", "remove", "job", "--force")
    assert "venus" in fails(earth, "env", "move", "job", "earth")
    for h in clerk, venus, second:
        h.start()
    lab.wait_members(2)
    wait_for("all answer", lambda: set(listed()) == ALL and not missing(), 120)
    for h in lab.hosts:
        wait_for("federated", lambda: [d["state"] for d in h.json("domains")["domains"]] == ["federated"], 90)


@test
@needs(they_are_listed)
def they_are_recalled():
    """one that is off too, and even if the hosting domain takes no guests any more; its own guest stays"""
    earth.violin("guest", "stop", "job-2")
    lodge("resident")
    venus.violin("migrate", "job-1@earth", second.name)
    venus.violin("delegate", second.name, "none")  # so it can't order the move
    limit(guests=0, memory=0)
    assert "all guests of job are in earth" in earth.violin("env", "move", "job", "earth", timeout=300).stdout
    assert running(earth, clerk) == ALL - {"job-2"} and running(venus, second) == {"resident"}
    assert "split" not in [m["phase"] for h in (venus, second) for m in h.json("env", "moves")]
    assert re.search("root.* on host1.earth orders `guest.recall`", second.violin("history").stdout)
    assert "is this domain" not in earth.violin("history").stdout
    venus.violin("guest", "stop", "resident", "--force")
    assert listed()["job-2"]["host"] == earth.name
    earth.violin("guest", "start", "job-2")
    assert "no guest of job is in another one" in fails(earth, "env", "move", "job", "earth")
    limit()
    earth.violin("env", "move", "job", "venus", timeout=200)
    wait_for("all are listed", lambda: [g.get("domain") for g in listed().values()] == ["venus"] * 3 and not missing())


@test
@needs(they_are_listed)
def a_grant_binds_only_visitors():
    """after its end, the hosting domain still changes and starts its own guest"""
    def end_at(until):
        call(earth.socket, "env.grant", {"name": "job", "until": until})
        for h in venus, second:
            wait_for("it knows", lambda: h.json("env", "show", "job")["grant"].get("until", 0) == until, 120)

    limit(guests=4)
    lodge("tenant")
    venus.violin("guest", "stop", "tenant", "--force")
    stop_nodes()
    earth.violin("env", "grant", "job", "--owner", "ada", "--ssh-key", make_key(lab, "ada") + ".pub",
                 "--max-memory", "128", "--include", "all")
    end_at(1)
    assert "has ended" in fails(earth, "guest", "start", "job-1")
    venus.violin("guest", "set", "tenant", "--memory", "256")
    venus.violin("guest", "start", "tenant")
    assert "tenant" in running(venus, second)

    venus.violin("guest", "stop", "tenant", "--force")
    end_at(0)
    earth.violin("env", "start", "job")


@test
@needs(they_are_listed)
def they_are_removed():
    """with their disks"""
    earth.violin("guest", "stop", "plain")
    earth.violin("guest", "remove", "plain", "--disks", "--yes")
    assert set(listed()) == MADE
    fails(clerk, "env", "remove", "job", "--force")
    assert running(venus, second) == MADE
    earth.violin("env", "remove", "job", "--force", timeout=200)
    assert not running(*lab.hosts) and not earth.json("env", "list")
    assert not [k for h in (venus, second) for k in h.json("disk", "list")["disks"] if k["kind"] == "true"]


with lab:
    main()
