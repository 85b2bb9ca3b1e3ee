#!/usr/bin/env python3
"""A guest fails over to a standby copy that is known to differ, and that stays visible."""
import os
from pathlib import Path

from harness import main, test
from lab import Lab, wait_for
from lost_site import MIB, disk, power_off
from mortal import running_on
from replicas import points, refused, violin, write

RANGE = f"bytes {MIB}-{2 * MIB - 1}"
lab = Lab(hosts=3, settings={"protect-tenure": 10, "settle-time": 0, "mode": "observe"})
owner = lab.hosts[0]
known = {}


def protection(host):
    (guest,) = host.json("env", "protection", "shop")["guests"]
    return guest


def doubts(host):
    return [text for text in host.status()["warnings"] if "differ" in text]


@test
def the_protection_names_the_difference():
    lab.form()
    Path(lab.dir, "vmlinuz").write_text("a kernel")
    violin(owner, f"image add {lab.dir}/vmlinuz")
    violin(owner, "env create shop")
    owner.order(*"guest create db --env shop --kernel vmlinuz --memory 64 --disk 4M".split())
    write(owner, "db", 0, os.urandom(4 * MIB))
    violin(owner, "env protect shop --disks --wait")
    (known["standby"],) = [h for h in lab.hosts if h.name in protection(owner)["standbys"]]
    known["right"] = disk(owner, "db-xvda").read_bytes()
    violin(owner, "env replicate shop --every 1d --now")

    # It stays open, because Violin notices a writer when that closes its file.
    os.pwrite(os.open(disk(known["standby"], "db-xvda"), os.O_RDWR), os.urandom(MIB), MIB)
    refused(owner, "disk verify db-xvda", RANGE)
    refused(owner, "disk verify db-xvda --accept", "use `--repair`")
    wait_for("it isn't simply protected", lambda: "its standby copy differs" in violin(owner, "env protection shop"))
    violin(owner, "guest set db --on-crash restart")  # returns when the standby has the description


@test
def the_warning_follows_the_guest():
    heir = known["standby"]
    power_off(owner)
    wait_for("it has failed over", lambda: "db" in running_on(heir), 120)
    wait_for("its new host warns", lambda: RANGE in doubts(heir)[0])
    assert f"{RANGE} (1 MiB) may be wrong" in violin(heir, "disk show db-xvda")

    heir.stop()
    heir.start()
    wait_for("a restart forgets nothing", lambda: RANGE in doubts(heir)[0])


@test
def the_former_primary_is_kept():
    """also when its host becomes the standby"""
    heir = known["standby"]
    (third,) = set(lab.hosts) - {owner, heir}
    owner.start()
    lab.wait_members(3)
    third.order("drain", "--wait")
    wait_for("it stands by", lambda: protection(heir)["holds"] and protection(heir)["standbys"] == [owner.name], 180)

    (former,) = [d for d in owner.json("disk", "list")["disks"] if "-old-" in d["name"]]
    assert disk(owner, former["name"]).read_bytes() == known["right"]
    assert "until its room is needed" not in violin(owner, "disk list")
    wait_for("only the guest's host warns", lambda: not doubts(owner))
    assert "equals its standby copy" in violin(heir, "disk verify db-xvda") and doubts(heir)
    assert "may be wrong" in violin(heir, "env protection shop")


@test
def only_the_operator_ends_it():
    """no migration, change or edit does, and the points in between are doubtful"""
    known["standby"].order("migrate", "db", owner.name)
    wait_for("its next host warns", lambda: RANGE in doubts(owner)[0] and not doubts(known["standby"]))
    owner.order("guest", "set", "db", "--on-crash", "destroy")
    owner.violin("guest", "edit", "db", input=owner.violin("guest", "edit", "db", "--print").stdout + "vcpus = 2\n")
    owner.order("env", "replicate", "shop", "--now")
    assert doubts(owner)

    owner.order("disk", "verify", "db-xvda", "--accept")
    assert not doubts(owner)
    owner.order("env", "replicate", "shop", "--now")
    states = [p["state"] for p in points(owner, "db")]
    assert states[0] == states[-1] == "whole" and set(states[1:-1]) == {"doubtful"}, states


@test
def a_doubtful_backup_replaces_none():
    names = wait_for("it has a standby", lambda: protection(owner)["standbys"], 180)
    (standby,) = [h for h in lab.hosts if h.name in names]
    owner.order("guest", "backup", "db", archive := f"{lab.dir}/db.tar")
    before = Path(archive).read_bytes()
    os.pwrite(os.open(disk(standby, "db-xvda"), os.O_RDWR), os.urandom(MIB), MIB)
    refused(owner, "disk verify db-xvda", RANGE)
    refused(owner, f"guest backup db {archive} --force", "db.tar.doubtful")
    assert Path(archive).read_bytes() == before
    owner.order("guest", "restore", archive + ".doubtful", "--check")


@test
def doubtful_points_leave_the_last_whole_one():
    for _ in range(2):
        owner.order(*"env replicate shop --now --keep 1 --yes".split())
    assert [p["state"] for p in points(owner, "db")] == ["doubtful", "whole"]


with lab:
    main()
