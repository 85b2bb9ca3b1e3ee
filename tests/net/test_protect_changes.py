#!/usr/bin/env python3
"""What people do to protected guests with disks: they detach a disk, make the guest anew, remove it, or lose most hosts for good."""
import glob, os, re

from harness import main, test
from lab import Lab, call, wait_for
from mortal import kill, running_on

lab = Lab(hosts=3, memory=4096, settings={"protect-tenure": 8, "settle-time": 0})
lab.form()
h1, h2, h3 = lab.hosts
BRIDGE = re.search(r"vi-\w+", h1.violin("env", "create", "db").stdout).group(0)


def kinds(disk, hosts=lab.hosts):
    return {h: d["kind"] for h in hosts for d in h.json("disk", "list")["disks"] if d["name"] == disk}


def the_standby():
    """A former one gives its copy up a little later."""
    return wait_for("there is one standby", lambda: len(s := [h for h, kind in kinds("root").items() if kind == "standby"]) == 1 and s, 120)[0]


def held():
    return len(glob.glob(f"{lab.dir}/**/*.held", recursive=True))


def protected(h, env, disks):
    """The environment has one guest, which is protected, and no other disks than its own are held."""
    wait_for(f"the guest of {env} is protected with {disks} disk(s)",
             lambda: held() == disks and [g["holds"] for g in call(h.socket, "protection", {"name": env})["guests"]] == [True], 180)


@test
def removed():
    """`env remove` leaves no copy of a guest's disk, not even on its standby"""
    with open(kernel := os.path.join(h1.dir, "vmlinuz"), "w") as f:
        f.write("a kernel")
    h1.violin("image", "add", kernel)
    wait_for("load is known", lambda: all("memory_free_mib" in m for m in h1.json("members")), 60)
    h1.violin("env", "create", "brief", "--guests", "1", "--kernel", "vmlinuz", "--memory", "64", "--disk", "1M", timeout=180)
    h1.violin("env", "protect", "brief", "--disks")
    protected(h1, "brief", 1)
    h1.violin("env", "remove", "brief", "--force", timeout=180)
    wait_for("no disk is left", lambda: not any(h.json("disk", "list")["disks"] for h in lab.hosts), 120)


@test
def generations_only_grow():
    """also if the guest migrates to a third host, whose stale copy becomes the standby first"""
    def generations():
        return {h: d["generation"] for h in lab.hosts for d in call(h.socket, "disk.list", {})["disks"]}

    h1.violin(*"env create tour --guests 1 --kernel vmlinuz --memory 64 --disk 1M".split(), timeout=180)
    h1.violin("env", "protect", "tour", "--disks", "--wait", timeout=180)
    for migrations in 1, 2, 3:
        (owner,) = lab.where("tour-1")
        (guest,) = call(owner.socket, "protection", {"name": "tour"})["guests"]
        third = next(h for h in lab.hosts if h is not owner and h.name not in guest["standbys"])
        owner.order("migrate", "tour-1", third.name)
        protected(third, "tour", 1)
        assert generations()[third] == 1 + migrations == max(generations().values()), generations()

    h1.violin("env", "remove", "tour", "--force", timeout=180)
    wait_for("no disk is left", lambda: not generations(), 120)


@test
def detached_before_a_migration():
    """the disk that stays behind is the true copy, and doesn't hold writes back"""
    for disk in ("root", "data"):
        h1.violin("disk", "create", disk, "1M")
    lab.guest(h1, "g", bridge=BRIDGE, disk="root")
    h1.violin("env", "protect", "db", "--disks")
    protected(h1, "db", 1)
    h1.violin("disk", "attach", "data", "g")
    protected(h1, "db", 2)
    h1.violin("disk", "detach", "data")
    h1.violin("migrate", "g", h2.name, timeout=180)
    protected(h2, "db", 1)
    wait_for("its standby copy is given up", lambda: "standby" not in kinds("data").values(), 120)
    assert kinds("data")[h1] == "true"


@test
def made_anew():
    """the same disk in a guest with another UUID"""
    h2.sim("destroy g")
    lab.guest(h2, "again", bridge=BRIDGE, disk="root")
    wait_for("the former guest is forgotten", lambda: [g["name"] for g in call(h2.socket, "protection", {"name": "db"})["guests"]] == ["again"], 120)
    protected(h2, "db", 1)


@test
def a_standby_loses_its_store():
    """the copy that it knows nothing of any more doesn't keep its room for ever"""
    standby = the_standby()
    (other,) = set(lab.hosts) - {h2, standby}
    kill(standby)
    os.unlink(os.path.join(standby.dir, "state", "violin.db"))
    wait_for("the other host stands by", lambda: kinds("root", [other]) == {other: "standby"}, 120)
    standby.start()
    wait_for("its copy is an old one", lambda: kinds("root")[standby] == "old", 120)
    protected(h2, "db", 1)


@test
def only_the_standby_is_left():
    """`env unprotect --force` makes the last copy an ordinary disk, and starts nothing"""
    standby = the_standby()
    for h in sorted(set(lab.hosts) - {standby}, key=lambda h: h is not h2):
        kill(h)
    wait_for("they count as dead", lambda: sum(m["state"] == "dead" for m in standby.json("members")) == 2, 180)
    standby.violin("env", "unprotect", "db", "--force", "--yes")
    wait_for("the disk is its own", lambda: kinds("root", [standby]) == {standby: "true"}, 60)
    assert not running_on(standby)


if __name__ == "__main__":
    with lab:
        main()
