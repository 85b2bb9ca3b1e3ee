#!/usr/bin/env python3
"""`violin guest set` and `guest remove` from a host that hasn't the guest, and all orders for one guest while it
migrates, while its host is away, and without the right."""
import os
import pathlib
import signal
import subprocess

from harness import main, part, test
from lab import Lab, wait_for
from mortal import kill

lab = Lab(hosts=3, settings={"settle-time": 0, "protect-tenure": 8})
h1, h2, h3 = lab.hosts
ORDERS = ("guest set {} --memory 96", "guest remove {} --yes", "guest stop {}", "guest start {}", "guest reboot {}",
          "migrate {} host1")


def fails(h, line, status=1):
    r = h.violin(*line.split(), check=False, timeout=180)
    assert r.returncode == status, r
    return r.stderr


def order(line):
    return h1.violin(*line.split(), timeout=240).stdout


def size(name):
    """Memory, maximum and CPUs, as its hypervisor has them."""
    (h,) = lab.where(name)
    (g,) = [g for g in h.json("guests") if g["name"] == name]
    return g["target_mib"], g["max_mib"], g["vcpus"]


def has_size(name, *wanted):
    wait_for(f"{name} has {wanted}", lambda: size(name) == wanted)


def is_listed(h, name, field="movable"):
    wait_for(f"{name} has `{field}`", lambda: any(g["name"] == name and g.get(field) for g in h.json("guests")))


def crashes_and_returns(name):
    (h,) = lab.where(name)
    before = h.sim_guest(name)["domid"]
    h.sim(f"crash {name}")
    wait_for("it runs again", lambda: lab.where(name) == [h] and h.sim_guest(name)["domid"] != before)


def disks(h):
    return sorted(k["name"] for k in h.json("disk", "list")["disks"] if k["kind"] == "true")


def has_stored(h, text):
    return any(text in path.read_bytes() for path in pathlib.Path(h.dir, "state").iterdir() if path.is_file())


def begin():
    """shop-1, which Violin has made, runs on host2"""
    global bridge
    lab.form(invitation=[])
    with open(kernel := f"{lab.dir}/vmlinuz", "w") as f:
        f.write("a kernel")
    for h in lab.hosts:
        h.violin("image", "add", kernel)
    order("env create shop --guests 1 --kernel vmlinuz --memory 128 --vcpus 2 --disk 4M")
    bridge = h1.json("env", "show", "shop")["bridge"]
    if lab.where("shop-1") != [h2]:
        order("migrate shop-1 host2")


part("first", begin)


@test
def at_once_and_later():
    """what holds at once outlasts a reboot; the rest goes along with the guest, and holds from its next start"""
    assert order("guest set shop-1 --memory 192M --vcpus 1 --on-crash restart") == (
        "shop-1: memory 192 MiB, at once\nshop-1: CPUs 1, at once\nshop-1: after a crash restart, at once\n")
    has_size("shop-1", 192, 256, 1)
    crashes_and_returns("shop-1")
    has_size("shop-1", 192, 256, 1)

    changes = h1.json("guest", "set", "shop-1", "--memory", "512", "--vcpus", "3")["changes"]
    assert [(c["setting"], c["value"], c["at_once"]) for c in changes] == [
        ("memory_mib", 512, False), ("max_mib", 512, False), ("vcpus", 3, False)]
    assert "maximum of 256 MiB" in changes[0]["why"] and "hotplug" in changes[1]["why"]
    order("migrate shop-1 host3")
    has_size("shop-1", 192, 256, 1)
    order("guest stop shop-1")
    order("migrate shop-1 host2")
    h2.stop()
    h2.start()
    lab.wait_members(3)
    order("guest start shop-1")
    has_size("shop-1", 512, 512, 3)
    crashes_and_returns("shop-1")

    assert "less than its memory" in fails(h1, "guest set shop-1 --max-memory 64")
    assert "not an action" in fails(h1, "guest set shop-1 --on-crash dance")
    for line in "", "--vcpus 0", "--memory 1", "--memory much":
        fails(h1, f"guest set shop-1 {line}", 2)


@test
def a_guest_that_hotplugs():
    """its maximum rises at once, and outlasts a reboot, a migration and a backup"""
    lab.guest(h3, "db", bridge=bridge, memory=64, maxmem=64, used=16, hotplug="yes")
    is_listed(h3, "db", "reporter")
    assert "96 MiB, at once" in order("guest set db --max-memory 96 --on-crash restart")
    assert order("guest set db --memory 128").startswith(
        "db: memory 128 MiB, at once\ndb: maximum memory 128 MiB, at once\n")
    has_size("db", 128, 128, 1)
    assert "at once" in order("guest set db --max-memory 512")
    crashes_and_returns("db")
    has_size("db", 128, 512, 1)
    order("migrate db host2")
    has_size("db", 128, 512, 1)

    order(f"guest backup db {lab.dir}/db.tar")
    assert "next start: a running guest's maximum can only rise" in order("guest set db --max-memory 256")
    has_size("db", 128, 512, 1)
    order(f"guest restore {lab.dir}/db.tar --name twin")
    order("guest start twin")
    has_size("twin", 128, 512, 1)


part("removal", begin)


@test
def one_that_xl_has_made():
    """it is kept from then on, with its settings; it is removed with its disk only if that is confirmed"""
    h3.violin("disk", "create", "data", "4M")
    lab.guest(h3, "web", bridge=bridge, memory=64, maxmem=64, used=16, disk="data")
    is_listed(h3, "web")
    assert "Its file isn't changed" in order("guest set web --max-memory 128 --vcpus 2")
    order("migrate web host2")
    assert "isn't off" in fails(h1, "guest remove web")
    order("guest stop web")
    assert "memory 96 MiB, from its next start\n" in order("guest set web --memory 96")
    order("guest start web")
    has_size("web", 96, 128, 2)

    order("guest stop web")
    assert "all data of data: add `--yes`" in fails(h1, "guest remove web --disks")
    assert order("guest remove web --disks --yes") == "web is removed, with data\n"
    assert "no host that answers has" in fails(h1, "guest show web") and disks(h2) == ["shop-1-xvda"]


@test
def a_disk_that_another_guest_has_stays():
    """also if both are off"""
    h2.violin("disk", "create", "both", "4M")
    for name in "old", "new":
        lab.guest(h2, name, bridge=bridge, memory=64, maxmem=64, used=16, disk="both")
        is_listed(h2, name, "environment")
        order(f"guest set {name} --max-memory 128")
        order(f"guest stop {name}")
    assert "both stays: new has it, too" in fails(h1, "guest remove old --disks --yes")
    assert "both" in disks(h2)
    assert order("guest remove new --disks --yes") == "new is removed, with both\n"
    wait_for("it is gone", lambda: "both" not in disks(h2))


@test
def one_that_violin_has_made_is_removed():
    """with the disk that was made with it, but not with one that was attached"""
    h2.violin("disk", "create", "extra", "4M")
    order("disk attach extra shop-1")
    order("guest stop shop-1")
    assert "add `--yes`" in fails(h1, "guest remove shop-1")
    assert order("guest remove shop-1 --yes").startswith("shop-1 is removed, with shop-1-xvda\nThese disks stay")
    wait_for("only that disk is left", lambda: disks(h2) == ["extra"])
    assert "no host that answers has" in fails(h1, "guest show shop-1")


part("trouble", begin)


@test
def without_the_right():
    """each order is refused, and says how to get it"""
    for line in ORDERS:
        assert "`violin delegate host3 operate`" in fails(h3, line.format("shop-1")), line
    has_size("shop-1", 128, 256, 2)


@test
def while_it_migrates():
    """running or off, it takes no order, and arrives as it was"""
    for source, to, runs in (h2, h3, True), (h3, h2, False):
        if not runs:
            order("guest stop shop-1")
        to.stop()
        to.start({"VIOLIN_FAULT": "handover.receiving.journalled:stop"})
        lab.wait_members(3)
        wait_for("its load is known", lambda: all("memory_free_mib" in m for m in source.json("members")))
        moving = lab.spawn(h1.ns, h1.program, "-c", h1.conf, "migrate", "shop-1", to.name, stderr=subprocess.DEVNULL)
        wait_for("its destination stands still", lambda: os.path.exists(f"{to.dir}/state/fault-done"))
        for line in ORDERS:
            said = fails(h1, f"-H {source.name} " + line.format("shop-1"))
            assert "migrating" in said or ("isn't off" if runs else "is off") in said, (line, said)
        os.kill(to.pid_of("peer-child"), signal.SIGCONT)
        assert moving.wait(180) == 0
    order("guest start shop-1")
    has_size("shop-1", 128, 256, 2)


@test
def its_host_is_away():
    """each order names that host"""
    wait_for("host1 knows who takes part", lambda: h2.name in h1.json("env", "show", "shop")["hosts"])
    h2.stop()
    wait_for("it is absent", lambda: {"host": "host2", "why": "is absent"} in h1.json("guests", "--all")["missing"])
    for line in ORDERS:
        assert "It may be on host2, which is absent" in fails(h1, line.format("shop-1")), line
    h2.start()


part("takeover", begin)


@test
def it_lasts_through_a_takeover():
    """the standby starts the guest with what waited for the next start"""
    def holds():
        (g,) = h1.json("env", "protection", "shop")["guests"]
        return g["holds"]

    order("env protect shop --disks")
    wait_for("it is protected", holds, 180)
    order("guest set shop-1 --memory 300 --vcpus 3")
    wait_for("a standby has the settings", lambda: has_stored(h1, b"~set=300,") or has_stored(h3, b"~set=300,"), 180)
    wait_for("it is protected again", holds, 180)
    kill(h2)
    wait_for("it runs elsewhere", lambda: set(lab.where("shop-1")) - {h2}, 180)
    has_size("shop-1", 300, 300, 3)


with lab:
    main()
