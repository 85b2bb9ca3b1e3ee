#!/usr/bin/env python3
"""`violin disk verify` and the periodic pass, with copies that are damaged below Violin."""
import glob
import json
import os
import re
import subprocess
from pathlib import Path

from harness import main, test
from jobs import frozen
from lab import Lab, call, wait_for

BLOCK, MIB = 4096, 1 << 20
lab = Lab(hosts=3, settings={"protect-tenure": 60, "settle-time": 0, "mode": "observe"})
owner = lab.hosts[0]
lab.form()
files = {}  # They stay open, because Violin notices a writer when that closes its file.


def verify(*options, status=0):
    r = owner.violin("disk", "verify", "data", *options, check=False, timeout=180)
    assert r.returncode == status, (r.returncode, r.stdout, r.stderr)
    return r.stdout if "--json" in options else r.stdout + r.stderr


def blocks(ranges):
    return [(r["offset"] // BLOCK, r["length"] // BLOCK) for r in ranges]


def content(side):
    return os.pread(files[side], 3 * MIB, 0)


def damage(side, block, count=1):
    os.pwrite(files[side], os.urandom(count * BLOCK), block * BLOCK)


def warns_of(text):
    return f"disk data differs from its standby copy in bytes {text}" in str(owner.status())


@test
def mistakes_are_explained():
    bridge = re.search(r"vi-\w+", owner.violin("env", "create", "db").stdout)[0]
    owner.violin("disk", "create", "data", "3M")
    lab.guest(owner, "g", bridge=bridge, disk="data", writes=0)
    assert "has no standby copy" in verify(status=1)
    assert "`mine` is not a copy" in verify("--repair", "mine", status=2)
    assert "`9-1` is not a range" in verify("--range", "9-1", status=2)
    assert "whole blocks" in verify("--range", "1-9", status=1)
    assert "isn't inside data" in verify("--range", f"0-{4 * MIB - 1}", status=1)


@test
def writes_are_no_difference():
    owner.violin("env", "protect", "db", "--disks", "--wait", timeout=180)
    owner.sim("load g writes=1000")
    for _ in range(5):
        assert "equals its standby copy" in verify()
    owner.sim("load g writes=0")
    assert "bad=0 errors=0" in owner.sim("verify g") and owner.json("disk", "show", "data")["verified"]


@test
def only_what_the_operator_names_is_repaired():
    for h in lab.hosts:
        for path in glob.glob(f"{h.dir}/sim/disks/*.img"):
            files["primary" if h is owner else "standby"] = os.open(path, os.O_RDWR)
    verify()
    right = content("primary")
    damage("primary", 1)
    damage("standby", 250, 30)
    damaged = [content(side) for side in files]

    assert blocks(json.loads(verify("--json", status=1))["differences"]) == [(1, 1), (250, 30)]
    assert warns_of("4096-8191, 1024000-1146879") and [content(side) for side in files] == damaged
    said = verify("--repair", "primary", "--yes", "--range", "4096-8191")
    assert "bytes 4096-8191 (4 KiB) were repaired (primary)" in said
    assert warns_of("1024000-1146879") and "copy differs" in owner.violin("disk", "list").stdout
    assert blocks(json.loads(verify("--repair", "standby", "--yes", "--json"))["repairs"]) == [(250, 30)]
    assert content("primary") == right == content("standby") and not warns_of("")
    assert "the standby copy of disk data was repaired" in owner.violin("history", "--kind", "disk").stdout


@test
def it_is_a_job_that_can_be_cancelled():
    damage("standby", 3)  # so that its first piece isn't its last
    with frozen("agent", owner):
        command = lab.spawn(owner.ns, owner.program, "-c", owner.conf, "disk", "verify", "data",
                            stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        job = wait_for("it has begun", lambda: call(owner.socket, "guest.show", {"guest": "g"}).get("job"))
        assert "is busy with `disk verify` already" in verify(status=1)
        call(owner.socket, "operation.cancel", {"id": job["operation"]})
    assert b"cancelled" in command.communicate(timeout=60)[1]
    verify("--repair", "standby", "--yes")


@test
def a_drain_leaves_a_guest_whose_copies_differ():
    """because a migration to the standby would change data under it"""
    damage("standby", 5)
    verify(status=1)
    owner.violin("drain")
    wait_for("it says why", lambda: "differs from its standby copy" in owner.violin("drain").stdout)
    assert "--repair" in owner.violin("guests").stdout
    owner.violin("undrain")
    verify("--repair", "standby", "--yes")
    assert "differs" not in owner.violin("guests").stdout and lab.where("g") == [owner]


@test
def the_periodic_pass_warns():
    """and a restart forgets nothing"""
    damage("standby", 767)
    settings = Path(owner.conf).read_text()
    Path(owner.conf).write_text(settings + "verify-interval = 1\n")
    owner.violin("config", "reload")
    wait_for("it is found", lambda: warns_of("3141632-3145727"))
    assert content("primary") != content("standby")

    Path(owner.conf).write_text(settings)
    owner.stop()
    owner.start()
    wait_for("it is remembered", lambda: "former copies differed in bytes 3141632-3145727" in str(owner.status()), 120)
    owner.violin("env", "unprotect", "db")
    owner.order("disk", "verify", "data", "--accept")
    assert "differ" not in str(owner.status())


@test
def a_repair_does_not_follow_a_migration():
    with frozen("agent", lab.hosts[1]):
        migration = lab.spawn(owner.ns, owner.program, "-c", owner.conf, "migrate", "g", lab.hosts[1].name,
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wait_for("it has begun", lambda: call(owner.socket, "guest.show", {"guest": "g"}).get("job"))
        assert "may swap the roles" in verify("--repair", "standby", "--yes", status=1)
    migration.wait(180)


with lab:
    main()
