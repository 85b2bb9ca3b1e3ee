#!/usr/bin/env python3
"""The right to change environments is shown, left out, withdrawn and given, and every host enforces it."""
import os
import sys

from harness import main, needs, part, test
from lab import ROOT, Lab, run, wait_for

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
    join(h2)
    has_right(h2, True)
    h2.violin("env", "create", "early", "--priority", "70")
    wait_for("both know both", lambda: h1.json("env", "show", "early")["priority"] == 70 and "db" in environments(h2))
    h1.violin("delegate", h2.name, "none")
    h1.violin("delegate", h2.name, "renew")
    wait_for("the later delegation", lambda: member(h2, h2)["capabilities"] == "renew")
    has_right(h2, False)
    for line in ("create new", "stop db", "start db", "remove db --force", "limit db 5", "allow db venus",
                 "move db venus", "priority db 1", "memory db --min-memory 32", "protect db"):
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
    wait_for("its withdrawal has come", lambda: NO_RIGHT in fails(late, "env", "move", "db", "venus"))

    for words, wanted in ("env", True), ("operate --no-env", False), ("operate", True):
        h1.violin("delegate", late.name, *words.split())
        has_right(late, wanted)
    late.violin("env", "create", "allowed")
    wait_for("its change counts", lambda: "allowed" in environments(h1))


@test
@needs(an_invitation_without_it)
def hosts_keep_what_they_could_do():
    """one that never had the right orders moves until that is withdrawn"""
    h1.violin("delegate", late.name, "admit")
    wait_for("it may admit", lambda: late.json("cert")["capabilities"] == "admit")
    assert "can still move" in late.violin("invite", "--no-env").stderr
    join(plain, by=late)
    has_right(plain, False)
    wait_for("it knows db", lambda: "db" in environments(plain))
    assert "not federated" in fails(plain, "env", "move", "db", "venus")

    h1.violin("delegate", plain.name, "none")
    wait_for("its withdrawal has come", lambda: NO_RIGHT in fails(plain, "env", "move", "db", "venus"))


@test
@needs()
def the_recipe_for_logging_in():
    """it reaches the guests, and they don't reach the host"""
    lab.guest(h1, "web-1", "10.9.0.11", h1.json("env", "create", "web")["bridge"], memory=64, used=32)
    lab.namespaces.append(login := lab.prefix + "login")
    run("ip", "netns", "add", login)  # from inside the host's namespace, it would end with the command
    with open(os.path.join(ROOT, "deploy/doc/cloud.md")) as f:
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


with lab:
    main()
