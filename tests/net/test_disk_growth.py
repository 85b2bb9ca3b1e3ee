#!/usr/bin/env python3
"""`violin disk grow` under guests that write, and what follows it: old copies, standby copies and migrations."""
import glob
import os
import re
import signal
import subprocess

from harness import main, test
from lab import NO_POOL, Lab, call, wait_for
from mortal import kill, running_on

MIB = 1 << 20
lab = Lab(hosts=3, memory=4096, settings={"protect-tenure": 8, "settle-time": 0, "mode": "observe"},
          conf=lambda n: NO_POOL if n == 2 else {})
h1, h2, h3 = lab.hosts
os.makedirs(MINE := os.path.join(h1.dir, "mine"))
with open(h1.conf, "a") as f:
    f.write(f'disk-adopt = {{ "{MINE}" }}\n')
lab.form()
BRIDGE = re.search(r"vi-\w+", h1.violin("env", "create", "db").stdout).group(0)


def disk(h, name):
    return next((d for d in h.json("disk", "list")["disks"] if d["name"] == name), {})


def bytes_of(h, name):
    d = disk(h, name)
    return d.get("adopted") or glob.glob(f"{h.dir}/**/{d['id']}.img", recursive=True)[0]


def has_all_writes(h, guest):
    words = dict(w.split("=", 1) for w in h.sim(f"verify {guest}").split() if "=" in w)
    assert int(words["blocks"]) > 0 and words["bad"] == words["errors"] == "0", words


def writes_beyond(h, name, mib):
    def written():
        with open(bytes_of(h, name), "rb") as f:
            f.seek(mib * MIB)
            return any(f.read())
    wait_for(f"the guest writes beyond {mib} MiB", written, 60)


def refused(h, *words, says, status=1):
    r = h.violin("disk", "grow", *words, check=False, timeout=90)
    assert r.returncode == status and not r.stdout and says in r.stderr, (words, r.returncode, r.stderr)


def refusal(h, name):
    """What this very host says to an order that changes nothing."""
    try:
        call(h.socket, "disk.grow", {"disk": name, "size": disk(h, name).get("size", MIB)}, follows=False)
    except RuntimeError as e:
        return str(e)
    return ""


def may_grow(h, name):
    wait_for("the migration is over", lambda: not refusal(h, name), 60)


def migrate(source, guest, to):
    wait_for("the guest is known", lambda: any(g["name"] == guest for g in source.json("guests")), 60)
    wait_for("its environment is known", lambda: any(e["name"] == "db" for e in to.json("env", "list")), 60)
    wait_for("load is known", lambda: all("memory_free_mib" in m for m in source.json("members")), 60)
    source.violin("migrate", guest, to.name, timeout=180)
    has_all_writes(to, guest)


def standby_of(owner, env, name, mib):
    """Waits until the guest is protected by a copy of that size."""
    def whole():
        there = [h for h in lab.hosts if (d := disk(h, name)).get("kind") == "standby" and d["size"] == mib * MIB]
        return ([g["holds"] for g in call(owner.socket, "protection", {"name": env})["guests"]] == [True]
                and next((h for h in there if disk(owner, name)["state"] == f"true copy, mirrored to {h.name}"), None))
    return wait_for(f"a standby has {mib} MiB", whole, 180)


@test
def while_the_guest_writes():
    """it uses the new room at once, and goes back onto the smaller copy that it has left"""
    h1.violin("disk", "create", "data", "2M")
    lab.guest(h1, "g", bridge=BRIDGE, disk="data", writes=100)
    writes_beyond(h1, "data", 0)
    migrate(h1, "g", h2)
    wait_for("an old copy stays", lambda: disk(h1, "data")["kind"] == "old", 60)
    old_copy = open(bytes_of(h1, "data"), "rb")

    may_grow(h2, "data")
    out = h1.violin("disk", "grow", "data", "4M").stdout
    assert "disk data has grown to 4" in out and "standby" not in out, out
    assert disk(h2, "data")["size"] == 4 * MIB <= os.stat(bytes_of(h2, "data")).st_blocks * 512
    assert "already" in h2.violin("disk", "grow", "data", "4M").stdout
    writes_beyond(h2, "data", 2)
    has_all_writes(h2, "g")

    wait_for("the old copy is refused", lambda: "only the primary copy" in refusal(h1, "data"), 60)
    migrate(h2, "g", h1)
    may_grow(h1, "data")
    with old_copy:
        is_now = os.fstat(old_copy.fileno())
    assert is_now.st_nlink == 1, "the old copy wasn't built on"
    assert is_now.st_size == 4 * MIB == disk(h1, "data")["size"]


@test
def refusals():
    """smaller, too large, unknown, and during a migration"""
    refused(h1, "data", "3M", says="never shrinks")
    refused(h1, "data", "2T", says="has room for")
    refused(h1, "data", "+8M", says="whole new size", status=2)
    refused(h1, "nosuch", "8M", says="no disk `nosuch`")

    assert disk(h1, "data")["size"] == 4 * MIB

    wait_for("the environment is known", lambda: any(e["name"] == "db" for e in h3.json("env", "list")), 60)
    wait_for("load is known", lambda: all("memory_free_mib" in m for m in h3.json("members")), 60)
    h3.violin("disk", "create", "slow", "1M")
    lab.guest(h3, "slow", bridge=BRIDGE, disk="slow")
    wait_for("the guest is known", lambda: disk(h3, "slow").get("guest") == "slow", 60)
    agent = h2.pid_of("agent")
    os.kill(agent, signal.SIGSTOP)  # so the destination doesn't answer the offer yet
    try:
        move = lab.spawn(h3.ns, lab.program, "-c", h3.conf, "migrate", "slow", h2.name, stdout=subprocess.DEVNULL,
                         stderr=subprocess.DEVNULL)
        wait_for("it migrates", lambda: "being moved" in disk(h3, "slow")["state"], 60, 0.05)
        refused(h3, "slow", "2M", says="is migrating")
    finally:
        os.kill(agent, signal.SIGCONT)
    move.wait(180)
    wait_for("it has settled", lambda: len(lab.where("slow")) == 1, 120)
    (host,) = lab.where("slow")
    may_grow(host, "slow")
    assert disk(host, "slow")["size"] == MIB
    host.sim("destroy slow")


@test
def an_adopted_file():
    """Violin enlarges it, notices that its operator has, and enlarges it as an old copy"""
    with open(path := os.path.join(MINE, "mail.img"), "wb") as f:
        f.truncate(MIB)
    h1.violin("disk", "adopt", "mail", path)
    lab.guest(h1, "mail", bridge=BRIDGE, disk="mail", writes=100)
    h1.violin("disk", "grow", "mail", "2M")
    assert os.path.getsize(path) == 2 * MIB
    os.truncate(path, 3 * MIB)
    wait_for("it is noticed", lambda: disk(h1, "mail")["size"] == 3 * MIB, 60)
    writes_beyond(h1, "mail", 2)

    migrate(h1, "mail", h2)
    may_grow(h2, "mail")
    assert disk(h2, "mail")["size"] == 3 * MIB
    h2.violin("disk", "grow", "mail", "5M")
    writes_beyond(h2, "mail", 3)
    migrate(h2, "mail", h1)
    may_grow(h1, "mail")
    assert bytes_of(h1, "mail") == path and os.path.getsize(path) == 5 * MIB
    h1.sim("destroy mail")


@test
def a_protected_guest_that_is_off():
    """its standby follows, and the environment still is what it was made as"""
    with open(kernel := os.path.join(h1.dir, "vmlinuz"), "w") as f:
        f.write("a kernel")
    h1.violin("image", "add", kernel)
    wait_for("load is known", lambda: all("memory_free_mib" in m for m in h1.json("members")), 60)
    create = "env create shop --guests 1 --kernel vmlinuz --memory 64 --disk 1M".split()
    h1.violin(*create, timeout=180)
    (owner,) = lab.where("shop-1")
    name = "shop-1-xvda"
    h1.violin("env", "protect", "shop", "--disks")
    standby_of(owner, "shop", name, 1)

    h1.violin("env", "stop", "shop", timeout=180)
    owner.violin("disk", "grow", name, "2M", timeout=90)
    standby_of(owner, "shop", name, 2)
    h1.violin("env", "start", "shop", timeout=180)
    h1.violin(*create, timeout=180)
    assert disk(owner, name)["size"] == 2 * MIB
    h1.violin("env", "remove", "shop", "--force", timeout=180)


@test
def a_protected_guest():
    """its standby copy catches up, and has the new room's writes when it takes over"""
    h1.violin("env", "protect", "db", "--disks")
    standby_of(h1, "db", "data", 4)
    out = h1.violin("disk", "grow", "data", "6M", timeout=90).stdout
    assert "has grown to 6" in out and "isn't protected until" in out, out
    standby = standby_of(h1, "db", "data", 6)
    writes_beyond(h1, "data", 4)
    has_all_writes(h1, "g")

    h1.sim("load g writes=0")
    own, other = bytes_of(h1, "data"), bytes_of(standby, "data")

    def same():
        with open(own, "rb") as a, open(other, "rb") as b:
            return a.read() == b.read()
    wait_for("both copies are equal", same, 60)
    kill(h1)
    wait_for("the standby takes over", lambda: "g" in running_on(standby), 240)
    assert (disk(standby, "data")["kind"], disk(standby, "data")["size"]) == ("true", 6 * MIB)


if __name__ == "__main__":
    with lab:
        main()
