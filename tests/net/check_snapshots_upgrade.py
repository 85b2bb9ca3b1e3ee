#!/usr/bin/env python3
"""The snapshots and the usage that a release (RELEASED=PROGRAM) has stored stay while its domain is upgraded host by
host. Its simulated hosts have no pool, so they get one after the upgrade."""
import os
from pathlib import Path

from harness import main, test
from lab import Lab, call, wait_for

lab = Lab(hosts=2, settings={"settle-time": 0, "mode": "observe"})
h1, h2 = lab.hosts
h1.program = h2.program = os.path.abspath(os.environ["RELEASED"])
GUESTS = "shop-1", "shop-2"
HOURS = "memory_gib_hours", "disk_gib_hours", "cpu_hours"
saved = {}  # by snapshot: the bytes of both guests


def order(words, h=h1):
    h.order(*words.split())


def disk_of(guest):
    """Its host, and its primary copy."""
    (found,) = [(h, disk) for h in lab.hosts for disk in h.json("disk", "list")["disks"]
                if (disk["name"], disk["kind"]) == (f"{guest}-xvda", "true")]
    return found


def content(guest):
    h, disk = disk_of(guest)
    return Path(h.dir, "sim", "disks", disk["id"] + ".img").read_bytes()


def write():
    for guest in GUESTS:
        (h,), before = lab.where(guest), content(guest)
        h.sim(f"load {guest} writes=50 cpu=50")
        wait_for(f"{guest} writes", lambda: content(guest) != before)
        h.sim(f"load {guest} writes=0")


def settle():
    """The release refuses a command that comes too early."""
    for h in lab.hosts:
        wait_for("loads are known", lambda: all("memory_free_mib" in m for m in h.json("members")))
        wait_for("nothing migrates", lambda: not h.status()["handovers"]["active"])
        wait_for("its guests are read", lambda: all(g["movable"] for g in h.json("guests")))


def take_snapshot(name, h):
    write()
    wait_for("both guests are known", lambda: len(call(h.socket, "guests.all", {"env": "shop"})["guests"]) == 2)
    saved[name] = list(map(content, GUESTS))
    order(f"env snapshot shop {name}", h)


def roll_back(name, h):
    write()
    order("env stop shop", h)
    order(f"env rollback shop {name} --yes", h)
    assert list(map(content, GUESTS)) == saved[name]
    order("env start shop", h)


def usage(h):
    def whole():
        report = call(h.socket, "usage", {"env": "shop"})
        return not report["missing"] and report["usage"]

    return wait_for("both hosts answer", whole)[0]


def upgrade(h):
    before = usage(h)
    h.stop()
    h.program = lab.program
    h.start()
    lab.wait_members(2)

    for asker in lab.hosts:
        after = usage(asker)
        assert all(after[key] >= before[key] > 0 for key in HOURS), (before, after)
    h.set_pool(1024)
    settle()


def swap_hosts():
    for guest in GUESTS:
        (source,) = lab.where(guest)
        settle()
        order(f"migrate {guest} {(h2 if source is h1 else h1).name}", source)
    settle()


@test
def the_release_takes_a_snapshot():
    lab.form(invitation=["--operate"])
    Path(lab.dir, "vmlinuz").write_text("a kernel")
    for h in lab.hosts:
        order(f"image add {lab.dir}/vmlinuz", h)
    settle()
    order("env create shop --guests 2 --kernel vmlinuz --memory 64 --disk 1M")
    assert lab.where("shop-1") != lab.where("shop-2")

    take_snapshot("old", h1)
    wait_for("their usage is counted", lambda: usage(h1)["cpu_hours"] > 5 / 3600)


@test
def one_host_is_upgraded():
    """snapshots migrate both ways, and each release rolls back what the other has taken"""
    upgrade(h1)
    wait_for("it counts vCPUs", lambda: usage(h1)["vcpu_hours"] > 0)
    assert usage(h1)["vcpu_hours_incomplete"]
    assert "vCPU hours are incomplete" in h1.violin("usage", "--csv").stderr
    assert h1.violin("usage", "--strict", check=False).returncode == 1
    assert set(h1.json("history", "--all")) == {"host1", "host2"}
    roll_back("old", h1)
    swap_hosts()
    take_snapshot("mixed", h1)
    roll_back("mixed", h2)


@test
def both_are_upgraded():
    """the snapshots are whole and can be removed, and the disks end up in the pools"""
    upgrade(h2)
    for name in "old", "mixed":
        roll_back(name, h2)
        order(f"env snapshot shop --remove {name} --yes")
    assert not h1.json("env", "snapshots", "shop")["snapshots"]

    for guest in GUESTS:
        if "volume" not in disk_of(guest)[1]:
            order(f"disk move {guest}-xvda", disk_of(guest)[0])
        wait_for("its disk is in the pool", lambda: "volume" in disk_of(guest)[1])
    assert list(map(content, GUESTS)) == saved["mixed"]


with lab:
    main()
