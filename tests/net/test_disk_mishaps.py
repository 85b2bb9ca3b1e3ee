#!/usr/bin/env python3
"""Real peers keep a disk's data while its operator works on it, and when its host dies.

tests/disks/action_cases.py has volumes and qcow2."""
from pathlib import Path

from harness import main, part, test
from lab import Lab, wait_for
from mortal import kill

lab = Lab(hosts=3, settings={"mode": "observe", "settle-time": 0},
          conf=lambda n: {"hypervisor": "none"} if n == 3 else {})
h1, h2, witness = lab.hosts
PLACE = Path(h1.dir, "xen")
PLACE.mkdir()
with open(h1.conf, "a") as f:
    f.write(f'disk-adopt = {{"{PLACE}"}}\n')
SMALL = dict(memory=32, maxmem=32, used=16)


def disks(host):
    return {k["name"]: k for k in host.json("disk", "list")["disks"]}


def refused(host, *words):
    r = host.violin(*words, check=False)
    assert r.returncode, (words, r.stdout)
    return r.stderr


def migrate(guest, source, to):
    if lab.where(guest):
        wait_for("it may migrate", lambda: any(g["name"] == guest and g["movable"] for g in source.json("guests")))
    source.violin("migrate", guest, to.name, timeout=200)
    wait_for("that is over", lambda: not any(h.status()["handovers"]["active"] for h in (source, to)))


def host2_is_dead():
    return {m["name"]: m["state"] for m in h1.json("members")} == {"host1": "alive", "host2": "dead", "host3": "alive"}


def environment(name):
    bridge = h1.json("env", "create", name)["bridge"]
    wait_for("all know it", lambda: all(h.json("env", "show", name) for h in lab.hosts))
    return bridge


@test
def the_last_copy_stays_and_is_revived():
    """an old copy gives way only while the true one is known to exist"""
    bridge = environment("e")
    for name in ("web", "db"):
        h1.violin("disk", "create", name, "2M")
        with open(disks(h1)[name]["device"], "r+b") as f:
            f.write(b"ordered")
        lab.guest(h1, name, bridge=bridge, disk=name, **SMALL)
        migrate(name, h1, h2)
    h1.stop()
    h1.start()
    wait_for("host2 confirms both", lambda: disks(h1)["web"].get("spare") and disks(h1)["db"].get("spare"), 120)
    assert "host2 has its primary copy" in refused(h1, "disk", "revive", "web", "--yes", "--force")
    file = Path(disks(h2)["db"]["device"])
    file.rename(lab.dir + "/away")
    wait_for("host2 misses its file", lambda: disks(h2)["db"].get("missing"))
    assert "last copy" in refused(h1, "disk", "remove", "db", "--yes")
    Path(lab.dir, "away").rename(file)
    wait_for("it is back", lambda: not disks(h2)["db"].get("missing"))
    h1.violin("disk", "remove", "db", "--yes")

    kill(h2)
    early = refused(h1, "disk", "revive", "web")
    assert "host2 doesn't answer" in early or host2_is_dead(), early
    wait_for("it counts as dead", host2_is_dead, 120)
    wait_for("it no longer gives way", lambda: not disks(h1)["web"].get("spare"), 120)
    assert "last copy" in refused(h1, "disk", "remove", "web", "--yes")
    advice = refused(h1, "disk", "create", "web", "2M")
    assert "disk revive web" in advice and "remove" not in advice, advice
    assert "min ago" in refused(h1, "disk", "revive", "web") and disks(h1)["web"]["kind"] == "old"

    revived = h1.json("disk", "revive", "web", "--yes")
    assert revived["kind"] == "true" and Path(revived["device"]).read_bytes().startswith(b"ordered"), revived
    lab.guest(h1, "web", bridge=bridge, disk="web", **SMALL)
    wait_for("its guest runs", lambda: disks(h1)["web"].get("guest") == "web")


part("detached")


@test
def a_detached_disk_outlives_its_guest():
    """after a migration while it runs, one while it is off, and a restore"""
    Path(lab.dir, "vmlinuz").write_text("a kernel")
    for h in (h1, h2):
        h.violin("image", "add", lab.dir + "/vmlinuz")
    h1.violin(*"env create db --guests 1 --kernel vmlinuz --memory 64 --disk 2M --disk 2M".split(), timeout=200)
    here, there = (h1, h2) if lab.where("db-1") == [h1] else (h2, h1)
    wait_for("it has its disk", lambda: disks(here)["db-1-xvdb"].get("guest") == "db-1")
    here.violin("disk", "detach", "db-1-xvdb")
    wait_for("it is free", lambda: "guest" not in disks(here)["db-1-xvdb"])
    here.violin("disk", "attach", "db-1-xvdb", "db-1")
    wait_for("it has it again", lambda: disks(here)["db-1-xvdb"].get("guest") == "db-1")

    migrate("db-1", here, there)
    there.violin("guest", "stop", "db-1")
    migrate("db-1", there, here)
    here.violin("guest", "backup", "db-1", lab.dir + "/db.tar")
    here.violin("guest", "remove", "db-1", "--yes")
    wait_for("only the detached disk stays", lambda: list(disks(here)) == ["db-1-xvdb"])

    here.violin("guest", "restore", lab.dir + "/db.tar")
    here.violin("env", "stop", "db")
    assert "db-1-xvdb" in here.violin("guest", "remove", "db-1", "--yes").stdout.partition("stay")[2]
    wait_for("so does its restored copy", lambda: [k["kind"] for k in disks(here).values()] == ["true"] * 2)


@test
def a_shrink_takes_stale_copies_along():
    """but not that of a detached disk, nor that of a guest that is removed by itself"""
    def stale(name):
        return sorted(k for k, v in disks(h1).items() if k.startswith(name) and v["kind"] == "old")

    h1.violin(*"env create job --guests 2 --kernel vmlinuz --memory 64 --disk 2M --disk 2M".split(), timeout=200)
    for guest in "job-1", "job-2":
        if lab.where(guest) == [h2]:
            migrate(guest, h2, h1)
        migrate(guest, h1, h2)
    wait_for("it has its disk", lambda: disks(h2)["job-2-xvdb"].get("guest") == "job-2")
    h2.violin("disk", "detach", "job-2-xvdb")
    wait_for("it is free", lambda: "guest" not in disks(h2)["job-2-xvdb"])
    h1.violin("env", "resize", "job", "1", "--yes", timeout=200)
    h2.violin("disk", "remove", "job-2-xvdb", "--force")
    h2.violin("guest", "stop", "job-1")
    h2.violin("guest", "remove", "job-1", "--yes")
    wait_for("the primary copies are gone", lambda: "job-" not in str(list(disks(h2))))

    h1.stop()  # else it asks again only after a minute
    h1.start()
    wait_for("the stale copy goes", lambda: stale("job-") and not stale("job-2-xvda"), 120)
    assert stale("job-") == ["job-1-xvda", "job-1-xvdb", "job-2-xvdb"], disks(h1)


part("protected")


@test
def the_standby_follows_the_operator():
    """a protected guest's file is written to, and then replaced, while the guest is off"""
    file = PLACE / "web.img"
    file.write_bytes(b"january\n" * (1 << 18))
    h1.violin("disk", "adopt", "web", str(file))
    lab.guest(h1, "web", bridge=environment("e"), disk="web", **SMALL)
    wait_for("it is known", lambda: h1.json("guests")[0]["movable"])
    h1.violin("env", "protect", "e", "--disks", "--wait", timeout=200)
    (standby,) = Path(h2.dir).rglob(disks(h1)["web"]["id"] + ".img")

    for path, data in ((file, b"ordered\n" * (1 << 18)), (PLACE / "new", b"restore\n" * (1 << 19))):
        h1.violin("guest", "stop", "web", timeout=200)
        path.write_bytes(data)
        path.rename(file)
        h1.violin("guest", "start", "web", timeout=200)
        wait_for("the standby has it", lambda: standby.read_bytes() == data, 200)
        wait_for("it is whole", lambda: disks(h1)["web"]["state"] == "true copy, mirrored to host2", 200)
    wait_for("the operator is told", lambda: "web.img was replaced" in str(h1.json("history", "--kind", "disk")))


with lab:
    lab.form()
    for h in (h1, h2):
        wait_for("load is known", lambda: sum("memory_free_mib" in m for m in h.json("members")) >= 2)
    main()
