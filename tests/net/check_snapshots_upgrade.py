#!/usr/bin/env python3
"""The snapshots and the usage that a release (RELEASED=PROGRAM) has stored stay while its domain is upgraded.
Hosts of a release that simulates no pool get one after the upgrade."""
from pathlib import Path

from harness import main, test
from lab import Lab, call, wait_for
from releases import HOST_BY_HOST, RELEASED, steps, upgrade

lab = Lab(hosts=2, settings={"settle-time": 0, "mode": "observe"})
h1, h2 = lab.hosts
h1.program = h2.program = RELEASED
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


def both_freeze():
    """Whichever host leads."""
    for guest in GUESTS:
        lab.where(guest)[0].sim(f"load {guest} freezes=yes")
    for h in lab.hosts:
        snapshot = h.json("env", "snapshot", "shop", "frozen")
        assert snapshot["frozen"] == 2 and "not_frozen" not in snapshot, snapshot
        order("env snapshot shop --remove frozen --yes", h)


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


def upgrade_with_usage(hosts):
    before = usage(hosts[0])
    upgrade(*hosts)
    lab.wait_members(2)

    after = usage(h1)
    assert all(after[key] >= before[key] > 0 for key in HOURS), (before, after)
    wait_for("it counts vCPUs", lambda: usage(h1)["vcpu_hours"] > 0)
    assert usage(h1).get("vcpu_hours_incomplete", False) == ("vcpu_hours" not in before)
    for h in hosts:
        if "pool" not in h.json("disk", "list"):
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
def the_hosts_are_upgraded():
    """snapshots migrate both ways, and each host rolls back what the other has taken"""
    first, *others = steps(lab.hosts)
    upgrade_with_usage(first)
    roll_back("old", h1)
    swap_hosts()
    take_snapshot("new", h1)
    roll_back("new", h2)
    if HOST_BY_HOST:
        both_freeze()
    for hosts in others:
        upgrade_with_usage(hosts)


@test
def the_snapshots_are_whole():
    """they can be removed, and the disks end up in the pools"""
    for name in "old", "new":
        roll_back(name, h2)
        order(f"env snapshot shop --remove {name} --yes")
    assert not h1.json("env", "snapshots", "shop")["snapshots"]

    for guest in GUESTS:
        if "volume" not in disk_of(guest)[1]:
            order(f"disk move {guest}-xvda", disk_of(guest)[0])
        wait_for("its disk is in the pool", lambda: "volume" in disk_of(guest)[1])
    assert list(map(content, GUESTS)) == saved["new"]


with lab:
    main()
