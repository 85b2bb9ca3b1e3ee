#!/usr/bin/env python3
"""The right to change environments is shown, left out, withdrawn and given, and every host enforces it."""
import os
import sys

from harness import main, needs, part, test
from lab import ROOT, Lab, run, wait_for
from mortal import running_on

lab = Lab(hosts=4, settings={"settle-time": 0})
h1, h2, late, plain = lab.hosts
NO_RIGHT = "may not change environments"


def fails(h, *words):
    r = h.violin(*words, check=False, timeout=120)
    assert r.returncode == 1, r
    return r.stderr


def join(h, *options, by=h1):
    h.violin("join", "--host", h.name, by.json("invite", *options)["token"])
    h.start()


def member(h, seen_by=h1):
    return [m for m in seen_by.json("members") if m["name"] == h.name][0]


def has_right(h, wanted):
    for other in h, h1:
        wait_for("the right is shown", lambda: member(h, other)["may_change_environments"] == wanted)
    assert h.json("cert")["may_change_environments"] == wanted


def environments(h):
    return {e["name"] for e in h.json("env", "list")}


def form():
    """db-1 runs on host1"""
    h1.violin("init", "--domain", "lab", "--host", h1.name)
    h1.start()
    with open(kernel := lab.dir + "/vmlinuz", "w") as f:
        f.write("a kernel")
    h1.violin("image", "add", kernel)
    h1.violin("env", "create", "db", "--guests", "1", "--kernel", "vmlinuz", "--memory", "64", "--disk", "4M")


part("first", form)


@test
def a_withdrawal():
    """every change is refused, and other capabilities don't undo that"""
    join(h2, "--operate")
    h2.learns(h2, "operate")
    has_right(h2, True)
    h2.violin("env", "create", "early", "--priority", "70")
    wait_for("both know both", lambda: h1.json("env", "show", "early")["priority"] == 70 and "db" in environments(h2))
    h1.violin("delegate", h2.name, "none")
    h1.violin("delegate", h2.name, "renew")
    wait_for("the later delegation", lambda: member(h2, h2)["capabilities"] == "renew")
    has_right(h2, False)
    for line in ("create new", "stop db", "start db", "remove db --force", "limit db 5", "allow db venus",
                 "priority db 1", "memory db --min-memory 32", "protect db"):
        assert NO_RIGHT in fails(h2, "env", *line.split()), line


@test
def the_others_enforce_it():
    """against a host that ignores its withdrawal"""
    h2.stop()
    h2.start(env={"VIOLIN_IGNORES_RIGHTS": "1"})
    wait_for("host2 knows where db is", lambda: h2.json("env", "show", "db")["hosts"])
    h2.violin("env", "create", "forbidden")
    h2.violin("env", "priority", "db", "1")
    assert "refuses this host" in fails(h2, "env", "remove", "db", "--force")

    lab.guest(h2, "own", "10.5.0.2", h2.json("env", "show", "early")["bridge"], memory=64, used=32)
    wait_for("a later record of host2 has come", lambda: h1.json("env", "show", "early")["hosts"])
    assert lab.where("db-1") == [h1] and h1.json("disk", "list")["disks"]
    assert environments(h1) == {"db", "early"} and h1.json("env", "show", "db")["priority"] == 50
    h2.stop()


@test
@needs(a_withdrawal)
def an_invitation_without_it():
    """the new host learns what host2 changed while it could, and gets the right later"""
    join(late, "--no-env")
    has_right(late, False)
    wait_for("host2's environment", lambda: late.json("env", "show", "early")["priority"] == 70)
    assert NO_RIGHT in fails(late, "env", "remove", "db", "--force")

    for words, wanted in ("env", True), ("operate --no-env", False), ("operate", True):
        h1.violin("delegate", late.name, *words.split())
        has_right(late, wanted)
    late.violin("env", "create", "allowed")
    wait_for("its change counts", lambda: "allowed" in environments(h1))


@test
@needs()
def the_recipe_for_logging_in():
    """it reaches the guests, and they don't reach the host"""
    lab.guest(h1, "web-1", "10.9.0.11", h1.json("env", "create", "web")["bridge"], memory=64, used=32)
    lab.namespaces.append(login := lab.prefix + "login")
    run("ip", "netns", "add", login)  # from inside the host's namespace, it would end with the command
    with open(os.path.join(ROOT, "deploy/doc/networks.md")) as f:
        recipe = f.read().split("## Logging in")[1].split("```")[1].replace("ip netns add login && ", "")
    for line in recipe.replace("login", login).splitlines():
        if line.startswith("violin"):
            h1.violin(*line.split()[1:])
        elif "ssh" not in line:
            run("ip", "netns", "exec", h1.ns, "sh", "-c", line)
    wait_for("the guest answers", lambda: run("ip", "netns", "exec", login, "ping", "-c1", "-W1", "10.9.0.11"))

    guest = lab.prefix + "g-web-1"
    run("ip", "-n", guest, "route", "add", "default", "via", "10.9.0.200")
    for ns, address, reached in (h1.ns, h1.ip, True), (guest, h1.ip, False), (guest, "10.9.0.200", False):
        connect = f"import socket; socket.create_connection(('{address}', 7411), 2)"
        assert (run("ip", "netns", "exec", ns, sys.executable, "-c", connect, check=False).returncode == 0) == reached


part("plain", form)


@test
def a_host_without_operate_keeps_to_its_own():
    """the others refuse what it signs or orders for their guests"""
    join(plain)
    h1.violin("env", "rule", "db", "never", "db-1", plain.name)
    h1.violin("drain", h1.name)
    plain.violin("image", "add", lab.dir + "/vmlinuz")
    wait_for("it knows the drain", lambda: plain.json("explain", h1.name).get("draining"))
    h1.violin("env", "lock", "db")
    plain.order(*"env create mine --guests 2 --kernel vmlinuz --memory 64 --disk 4M".split())
    h1.violin("undrain")
    for line in "stop mine --force", "start mine", "resize mine 1 --yes", "remove mine --force":
        plain.order("env", *line.split())
    for option in "--bridge none", "--priority 90", "--allow venus":
        assert "`operate`" in fails(plain, "env", "create", "new", *option.split()), option
    wait_for("nothing of that is left",
             lambda: environments(h1) == environments(plain) and "mine" not in environments(h1))
    assert "new" not in environments(plain)

    plain.stop()
    plain.start(env={"VIOLIN_IGNORES_RIGHTS": "1"})
    wait_for("it knows db", lambda: plain.json("env", "show", "db")["hosts"])
    before = h1.json("env", "show", "db")
    for line in "unlock db", "allow db venus", "priority db 1", "limit db 1":
        plain.violin("env", *line.split())
    assert "refuses this host" in fails(plain, "env", "stop", "db", "--force")
    plain.violin("env", "create", "later")
    wait_for("a later record of it has come", lambda: "later" in environments(h1))
    after = h1.json("env", "show", "db")
    assert all(after.get(key) == before.get(key) for key in ("locked", "allowed", "priority", "bandwidth_mib_s"))
    assert after["locked"] and running_on(lab.where("db-1")[0]) == {"db-1"}
    plain.stop()


with lab:
    main()
