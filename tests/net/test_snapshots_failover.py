#!/usr/bin/env python3
"""A protected guest keeps its snapshots through a failover. The third host is only a witness."""
from pathlib import Path

from harness import main, test
from lab import Lab, wait_for
from mortal import kill, running_on

lab = Lab(hosts=3, settings={"protect-tenure": 8, "settle-time": 0, "mode": "observe"},
          conf=lambda n: {"hypervisor": "none"} if n == 3 else {})
first = lab.hosts[0]


def snapshots_on(h):
    return sorted(path.read_bytes() for path in Path(h.dir, "sim/disks").glob("*.frozen"))


@test
def a_failover_keeps_snapshots():
    """one from before the protection, one that the standby has missed, and one of a guest that writes"""
    def holds():
        return owner.json("env", "protection")["guests"][0]["holds"]

    lab.form()
    Path(first.dir, "vmlinuz").write_text("a kernel")
    first.violin("image", "add", first.dir + "/vmlinuz")
    wait_for("load is known", lambda: sum("memory_free_mib" in m for m in first.json("members")) >= 2)
    first.order(*"env create db --guests 1 --kernel vmlinuz --memory 64 --disk 1M".split())
    standby, owner = sorted(lab.hosts[:2], key=lambda h: "db-1" in running_on(h))
    owner.sim("load db-1 writes=200")

    # One that can't be read must not prevent the protection.
    owner.order("guest", "snapshot", "db-1", "unreadable")
    unreadable, = Path(owner.dir, "sim/disks").glob("*.frozen")
    unreadable.chmod(0o600)
    unreadable.write_bytes(b"x" * 4096)

    owner.order("guest", "snapshot", "db-1", "early")
    owner.order("guest", "snapshot", "db-1", "removed")
    first.order("env", "protect", "db", "--disks", "--wait")
    assert len(snapshots_on(standby)) == 2
    owner.order("guest", "snapshot", "db-1", "--remove", "unreadable", "--yes")
    standby.stop()
    wait_for("it goes on alone", lambda: owner.json("disk", "list")["disks"][0]["state"] == "true copy")
    owner.order("guest", "snapshot", "db-1", "missed")
    owner.order("guest", "snapshot", "db-1", "--remove", "removed", "--yes")
    standby.start()
    wait_for("it is protected again", holds, 180)
    assert not owner.order("guest", "snapshot", "db-1", "late").stderr

    kill(owner)
    wait_for("the standby runs it", lambda: [g for g in standby.json("guests") if g["state"] == "running"], 180)
    assert [s["name"] for s in standby.json("guest", "snapshots", "db-1")["snapshots"]] == ["early", "missed", "late"]
    assert snapshots_on(standby) == snapshots_on(owner) and len(set(snapshots_on(owner))) == 3


@test
def they_migrate_while_it_is_off():
    former, owner = sorted(lab.hosts[:2], key=lambda h: bool(h.proc))
    former.start()
    owner.order("env", "protect", "db", "--disks", "--wait")
    owner.order("guest", "stop", "db-1")
    before = snapshots_on(owner)

    owner.order("migrate", "db-1", former.name)
    assert len(former.json("guest", "snapshots", "db-1")["snapshots"]) == 3 and snapshots_on(former) == before


if __name__ == "__main__":
    with lab:
        main()
