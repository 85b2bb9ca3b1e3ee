#!/usr/bin/env python3
"""A guest with 16 disks, which is offered in parts and has up to 49 streams: out and back while it writes to all of
them, started again by a host that was rebooted, and taken over by its standby."""
from harness import main, test
from lab import Lab, call, wait_for
from mortal import kill

DISKS = [f"a-disk-with-a-rather-long-name-{i}" for i in range(16)]
lab = Lab(hosts=3, settings={"mode": "observe", "protect-tenure": 8, "settle-time": 0})
h1, h2, h3 = lab.hosts


def kinds(host):
    return [d["kind"] for d in host.json("disk", "list")["disks"]]


def written(host):
    """How many blocks the guest has written. None of them may be wrong."""
    words = dict(w.split("=", 1) for w in host.sim("verify g").split())
    assert words["bad"] == "0" and words["errors"] == "0", words
    return int(words["blocks"])


def ready(host):
    wait_for("it is listed", lambda: [g for g in host.json("guests") if g["name"] == "g" and g["movable"]])
    wait_for("load is known", lambda: all("memory_free_mib" in m for m in host.json("members")))
    wait_for("nothing is under way", lambda: not any(h.status()["handovers"]["active"] for h in lab.hosts))


def move(source, target):
    ready(source)
    source.violin("migrate", "g", target.name, timeout=240)
    assert lab.where("g") == [target]
    wait_for("its disks are there", lambda: kinds(target) == ["true"] * 16 and kinds(source) == ["old"] * 16)
    before = written(target)
    wait_for("it writes on", lambda: written(target) > before)


@test
def begins():
    """the other host can be asked about it"""
    lab.form()
    bridge = h1.json("env", "create", "e")["bridge"]
    wait_for("host2 knows it", lambda: h2.json("env", "list"))
    for name in DISKS:
        h1.violin("disk", "create", name, "4M")
    disks = " disk=".join(f"{name}:d{1000000 + i}p255" for i, name in enumerate(DISKS))
    lab.guest(h1, "g", bridge=bridge, disk=disks, writes=48, memory=32, maxmem=32, used=16)
    wait_for("it writes", lambda: written(h1) > 48)
    ready(h1)
    assert "there" in h1.json("explain", "g", "--on", h2.name)


@test
def out_and_back():
    """on the way back each disk has a third stream, for the hashes of its old copy"""
    move(h1, h2)
    move(h2, h1)


@test
def after_a_reboot():
    """its record has all disks"""
    ready(h1)
    h1.sim("reboot-host")
    h1.stop()
    h1.start()
    wait_for("it runs again", lambda: lab.where("g") == [h1])
    h1.sim("load g writes=48")
    move(h1, h2)


@test
def protected():
    """all disks get a standby copy"""
    def holds():
        return any(g["holds"] for g in call(h2.socket, "protection", {"name": "e"})["guests"])

    h2.violin("env", "protect", "e", "--disks")
    wait_for("it is protected", lambda: holds() and ["standby"] * 16 in (kinds(h1), kinds(h3)), 180)
    standby = h1 if "standby" in kinds(h1) else h3
    kill(h2)
    wait_for("the standby runs it", lambda: standby.sim_guest("g") and kinds(standby) == ["true"] * 16, 180)


with lab:
    main()
