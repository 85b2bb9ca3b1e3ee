#!/usr/bin/env python3
"""A primary copy is lost, and two hosts have stale ones. Violin leads the operator to the newer one."""
import os
import time

from harness import main, test
from lab import Lab, wait_for

DAY = 24 * 3600
lab = Lab(hosts=3, settings={"mode": "observe", "settle-time": 0, "protect-tenure": 8})
h1 = lab.hosts[0]


def copy(host):
    return next(iter(host.json("disk", "list")["disks"]), {})


def file_of(host):
    return f"{host.dir}/sim/disks/{copy(host)['id']}.img"


def refused(host, *words):
    r = host.violin(*words, check=False)
    assert r.returncode, r
    return r.stderr


@test
def the_newer_copy_of_a_generation_is_revived():
    """a former standby copy has the generation of the copy that the next migration leaves behind"""
    lab.form()
    bridge = h1.json("env", "create", "e")["bridge"]
    for h in lab.hosts:
        wait_for("it knows the environment", lambda h=h: h.json("env", "list"))
        wait_for("load is known", lambda h=h: all("memory_free_mib" in m for m in h.json("members")))
    h1.violin("disk", "create", "web", "2M")
    lab.guest(h1, "web", bridge=bridge, disk="web", memory=32, maxmem=32, used=16)
    wait_for("it may migrate", lambda: any(g["movable"] for g in h1.json("guests")))
    h1.violin("env", "protect", "e", "--disks", "--wait", timeout=200)
    other, standby = sorted(lab.hosts[1:], key=lambda h: bool(copy(h)))
    h1.violin("env", "unprotect", "e")
    wait_for("its protection has ended",
             lambda: copy(standby)["kind"] == "old" and copy(h1)["state"] == "true copy", 120)
    os.utime(file_of(standby), (time.time() - 7 * DAY,) * 2)

    h1.violin("migrate", "web", other.name, timeout=200)
    wait_for("that is over", lambda: not any(h.status()["handovers"]["active"] for h in lab.hosts))
    wait_for("it has left a stale copy", lambda: copy(h1)["kind"] == "old")
    other.violin("guest", "stop", "web", "--force", timeout=200)
    os.unlink(file_of(other))
    wait_for("the primary copy is missed", lambda: copy(other).get("missing"))

    assert copy(h1)["generation"] == copy(standby)["generation"]
    assert "host1 may have a newer copy" in refused(standby, "disk", "revive", "web", "--yes")
    assert "7 days ago" in refused(standby, "disk", "revive", "web", "--force")
    assert h1.json("disk", "revive", "web", "--yes")["kind"] == "true"


with lab:
    main()
