#!/usr/bin/env python3
"""No command deletes or rolls back what is locked, on whichever host the guest is by now."""
from pathlib import Path

from harness import main, test
from lab import Lab, wait_for
from mortal import kill, running_on

lab = Lab(hosts=3, settings={"protect-tenure": 8, "settle-time": 0})
h1, h2, h3 = lab.hosts
ARCHIVE = f"{lab.dir}/shop-2.tar"
DELETIONS = ("guest remove shop-2 --yes --disks", "guest rollback shop-2 old --yes --force",
             "env rollback shop old --yes --force", f"guest restore {ARCHIVE} --replace --yes",
             "disk remove shop-2-xvda --force", "env resize shop 0 --force", "env remove shop --force")


def do(*commands):
    for words in commands:
        h1.order(*words.split())


def is_refused(words, way_out):
    said = h1.order(*words.split(), check=False)
    assert said.returncode == 1 and f"`violin {way_out}`" in said.stderr, said


def nothing_is_deleted(way_out):
    for words in DELETIONS:
        is_refused(words, way_out)
    assert sum(k["kind"] == "true" for h in lab.hosts for k in h.json("disk", "list")["disks"]) == 2


def await_env_lock(locked):
    for h in lab.hosts:
        wait_for("all hosts know it", lambda: h.json("env", "show", "shop").get("locked", False) == locked)


@test
def a_guest():
    """its lock outlasts migrations and other settings, and saves the rest of its environment from a removal"""
    lab.form()
    (kernel := Path(lab.dir, "vmlinuz")).write_text("a kernel")
    do(f"image add {kernel}", "env create shop --guests 2 --kernel vmlinuz --memory 64 --disk 1M",
       "env snapshot shop old", "guest lock shop-2", f"guest backup shop-2 {ARCHIVE}", "guest set shop-2 --memory 60")
    do(f"migrate shop-2 {'host3' if 'shop-2' in running_on(h2) else 'host2'}", "env stop shop", "migrate shop-2 host1")
    nothing_is_deleted("guest unlock shop-2")

    do(f"guest restore {ARCHIVE} --name copy", "guest remove copy --yes --disks")
    do("guest unlock shop-2", "guest rollback shop-2 old --yes")


@test
def an_environment():
    """its lock holds for each guest, after a restart and after another setting of the same record"""
    do("env lock shop", "env memory shop --min-memory 32")
    h1.stop()
    h1.start()
    lab.wait_members(3)
    await_env_lock(True)
    nothing_is_deleted("env unlock shop")

    do("env unlock shop")
    await_env_lock(False)
    do("env resize shop 1 --force")


@test
def a_failover():
    """the standby has the lock as soon as the command has ended"""
    do("env start shop")
    if "shop-1" not in running_on(h2):
        do("migrate shop-1 host2")
    do("env protect shop --disks --wait", "guest lock shop-1")
    kill(h2)
    wait_for("it runs elsewhere", lambda: running_on(h1) | running_on(h3), 120)

    do("guest stop shop-1")
    is_refused("guest remove shop-1 --yes", "guest unlock shop-1")


with lab:
    main()
