#!/usr/bin/env python3
"""Snapshots of guests and environments. The hosts have simulated pools; tests/disks/ has real ones."""
import glob
import os
import re

from harness import main, needs, test
from lab import Lab, call, wait_for
from mortal import kill

MIB = 1 << 20
lab = Lab(hosts=3, memory=4096, settings={"protect-tenure": 60, "settle-time": 0, "mode": "observe"})
h1, h2, h3 = lab.hosts
lab.form(invitation=[])
GUESTS = ["shop-1", "shop-2", "shop-3"]
homes = {}


def violin(words, host=h1):
    r = host.violin(*words.split(), timeout=180)
    return r.stdout + r.stderr


def refused(words, says, host=h1):
    r = host.violin(*words.split(), check=False, timeout=180)
    assert r.returncode == 1 and says in " ".join(r.stderr.split()), (words, r.returncode, r.stderr)


def disk(h, name):
    return next((d for d in h.json("disk", "list")["disks"] if d["name"] == name), {})


def content(guest, h=None):
    h = h or homes[guest]
    with open(*glob.glob(f"{h.dir}/**/{disk(h, guest + '-xvda')['id']}.img", recursive=True), "rb") as f:
        return f.read()


def write(guest):
    """Returns the disk's new bytes."""
    was = content(guest)
    homes[guest].sim(f"load {guest} writes=50")
    wait_for(f"{guest} writes", lambda: content(guest) != was)
    homes[guest].sim(f"load {guest} writes=0")
    return content(guest)


def names(family, subject):
    return [s["name"] for s in h1.json(family, "snapshots", subject)["snapshots"]]


def guest_on(h):
    return next(g for g in GUESTS if homes[g] is h)


@test
def an_environment_is_rolled_back():
    with open(kernel := os.path.join(h1.dir, "vmlinuz"), "w") as f:
        f.write("a kernel")
    h1.violin("image", "add", kernel)
    for h in lab.hosts:
        wait_for("load is known", lambda: all("memory_free_mib" in m for m in h.json("members")))
    violin("env create shop --guests 3 --spread --kernel vmlinuz --memory 64 --disk 1M")
    homes.update({g: lab.where(g)[0] for g in GUESTS})
    assert len(set(homes.values())) == 3, homes
    wait_for("all guests are known", lambda: len(call(h1.socket, "guests.all", {"env": "shop"})["guests"]) == 3)

    before = [write(g) for g in GUESTS]
    assert "of 3 disk(s)" in violin("env snapshot shop first")
    for g in GUESTS:
        write(g)
    assert re.search(r"first .* environment +3 +3 ", violin("env snapshots shop"))
    refused("env rollback shop first --yes", "isn't off")
    violin("env stop shop")
    refused("env rollback shop first", "add `--yes`")
    refused("env remove shop", "snapshots")
    for method, more in ("env.remove", {}), ("env.shrink", {"from": 3}):
        job = {"id": call(h1.socket, method, {"name": "shop", **more})["job"]}
        wait_for("the job is over", lambda: call(h1.socket, "env.job", job)["over"])
        assert "snapshots" in call(h1.socket, "env.job", job)["why"]
    refused("guest remove shop-1", "with its snapshots")
    violin("env rollback shop first --yes")
    assert [content(g) for g in GUESTS] == before
    violin("env start shop")
    violin("env rule shop --remove 1")
    for h in lab.hosts:
        wait_for("the rule is gone", lambda: not h.json("env", "rule", "shop")["rules"])
    wait_for("it is audited", lambda: "step=rollback" in violin("history --kind audit", h2))


@test
@needs(an_environment_is_rolled_back)
def refusals_leave_nothing():
    refused("env snapshot shop first", "already")
    refused("env snapshot shop a/b", "not a snapshot's name")
    refused("guest snapshot shop-1 --remove none --yes", "no snapshot `none`")
    refused(f"guest snapshot {guest_on(h3)}", "operate", host=h2)

    violin(f"guest snapshot {guest_on(h3)} mine")
    refused("env snapshot shop mine", "host3: ")
    assert names("env", "shop") == ["first"] and names("guest", guest_on(h3)) == ["first", "mine"]
    violin(f"guest snapshot {guest_on(h3)} --remove mine --yes")
    assert names("guest", guest_on(h3)) == ["first"]


@test
@needs(an_environment_is_rolled_back)
def disks_come_and_go():
    guest = guest_on(h1)
    violin("disk create more 1M")
    violin(f"disk attach more {guest}")
    wait_for("it has the disk", lambda: h1.json("guest", "snapshots", guest)["snapshots"][0].get("partial"))
    refused(f"guest rollback {guest} first --yes", "added since")
    before = write(guest)
    assert "of 2 disk(s)" in violin(f"guest snapshot {guest} both")
    violin("disk detach more")
    violin(f"disk grow {guest}-xvda 2M")
    write(guest)

    violin(f"guest stop {guest}")
    refused("disk remove more", "snapshots")
    refused(f"guest rollback disk:{guest}-xvda first --yes --force", f"{guest} has the disk")
    refused(f"guest rollback {guest} both --yes", "detached")
    assert "1 disk(s)" in violin(f"guest rollback {guest} both --yes --force")
    assert content(guest) == before + bytes(MIB)
    violin(f"guest snapshot {guest} --remove both --yes")
    assert "snapshots" not in disk(h1, "more")
    violin(f"guest start {guest}")


@test
@needs(an_environment_is_rolled_back)
def a_restore_keeps_snapshots():
    """also one of the disk after it has grown"""
    guest = guest_on(h1)
    saved = write(guest)
    violin(f"guest backup {guest} {h1.dir}/backup.tar")
    violin(f"disk grow {guest}-xvda 3M")
    later = write(guest)
    violin(f"guest snapshot {guest} later")
    violin(f"guest stop {guest}")

    refused(f"guest restore {h1.dir}/backup.tar --replace --yes --storage {h1.dir}/sim/disks", "leave out `--storage`")
    violin(f"guest restore {h1.dir}/backup.tar --replace --yes")
    assert content(guest) == saved.ljust(3 * MIB, b"\0") and names("guest", guest) == ["first", "later"]
    aside, = [d["name"] for d in h1.json("disk", "list")["disks"] if "-old-" in d["name"]]
    violin(f"disk remove {aside} --force")

    violin(f"guest rollback {guest} later --yes")
    assert content(guest) == later
    violin(f"guest snapshot {guest} --remove later --yes")
    violin(f"guest start {guest}")


@test
@needs()
def a_guest_of_xl_is_rolled_back_by_its_disks():
    """or by its name, because Violin remembers it"""
    lab.guest(h1, "own", bridge=h1.json("env", "create", "mine")["bridge"], memory=64, maxmem=64)
    wait_for("it is listed", lambda: [g for g in h1.json("guests") if g["name"] == "own"])
    homes["own"] = h1
    for name in ("own-xvda", "own-xvdb"):
        violin(f"disk create {name} 1M")
        violin(f"disk attach {name} own")
        wait_for("it has the disk", lambda: disk(h1, name).get("guest") == "own")
    before = write("own")
    violin("guest snapshot own early")
    write("own")
    refused("guest rollback disk:own-xvda early --yes --force", "own has the disk")

    violin("guest stop own")
    wait_for("nobody has the disk", lambda: "guest" not in disk(h1, "own-xvda"))
    assert names("guest", "own") == ["early"]
    refused("guest rollback disk:none early --yes", "primary copy")
    refused("guest rollback disk:own-xvda early --yes", "--force")
    refused("guest snapshot disk:own-xvda late", "only guests")
    violin("guest rollback disk:own-xvda early --yes --force")
    assert content("own") == before
    violin("guest snapshot disk:own-xvda --remove early --yes")
    assert names("guest", "disk:own-xvda") == [] and names("guest", "disk:own-xvdb") == ["early"]


def migrate(guest, to, options=""):
    violin(f"migrate {guest} {to.name} {options}")
    settles(guest, to)


def settles(guest, to):
    """The next command must find the guest there alone, and at rest."""
    env = guest.split("-")[0]
    wait_for("its handover is over", lambda: all(
        x["state"] in ("done", "aborted", "refused") for h in lab.hosts for x in h.json("handover", "list")), 120)
    wait_for("it is listed there", lambda: [
        g["host"] for g in call(h1.socket, "guests.all", {"env": env})["guests"] if g["name"] == guest] == [to.name])
    homes[guest] = to


@test
@needs(an_environment_is_rolled_back)
def snapshots_migrate():
    """with a guest that runs or is off; one that was removed elsewhere doesn't come back"""
    guest = guest_on(h1)
    before = write(guest)
    violin(f"guest snapshot {guest} home")
    later = write(guest)
    migrate(guest, h2)
    assert names("guest", guest) == ["first", "home"]
    violin(f"guest snapshot {guest} away")
    violin(f"guest stop {guest}")
    violin(f"guest rollback {guest} home --yes")
    violin(f"guest snapshot {guest} --remove home --yes")

    migrate(guest, h1)
    assert names("guest", guest) == ["first", "away"] and content(guest) == before
    violin(f"guest rollback {guest} away --yes")
    assert content(guest) == later
    violin(f"guest start {guest}")


def drain(guest):
    """Empties its host, which then takes guests again."""
    def know_of_it():
        return [any(m.get("ordered") for m in h.json("members")) for h in lab.hosts]

    former = homes[guest]
    violin(f"drain {former.name} --wait")
    settles(guest, *lab.where(guest))
    assert homes[guest] is not former
    wait_for("all know of the drain", lambda: all(know_of_it()))
    violin(f"undrain {former.name}")
    wait_for("it takes guests", lambda: not any(know_of_it()))


@test
@needs(an_environment_is_rolled_back)
def a_drain_takes_snapshots_along():
    guest = guest_on(h3)
    drain(guest)
    assert names("guest", guest) == ["first"]
    migrate(guest, h3)


def standby_of(guest):
    def whole():
        states = call(h1.socket, "protection", {"name": "shop"})["guests"]
        return len(states) == 3 and all(g["holds"] for g in states) and next(
            (h for h in lab.hosts
             if disk(homes[guest], guest + "-xvda")["state"] == f"true copy, mirrored to {h.name}"), None)
    return wait_for("the protection holds", whole, 180)


@test
@needs(an_environment_is_rolled_back)
def a_protected_guest():
    """its standby gets old and new snapshots and the rollback, and a drain keeps them"""
    guest = guest_on(h2)
    violin("env protect shop --disks")
    standby = standby_of(guest)
    before = write(guest)
    assert "a failover loses" not in violin(f"guest snapshot {guest} safe") + violin(f"guest snapshot {guest} gone")
    violin(f"guest snapshot {guest} --remove gone --yes")
    wait_for("the standby has both", lambda: disk(standby, guest + "-xvda")["snapshots"] == 2)
    write(guest)

    drain(guest)
    assert names("guest", guest) == ["first", "safe"]
    standby_of(guest)
    violin(f"guest stop {guest}")
    violin(f"guest rollback {guest} safe --yes")
    violin(f"guest start {guest}")
    standby = standby_of(guest)
    assert content(guest) == before == content(guest, standby)

    third, = set(lab.hosts) - {homes[guest], standby}
    migrate(guest, third)
    assert names("guest", guest) == ["first", "safe"]


@test
@needs(a_protected_guest)
def a_standby_without_space():
    """it still protects the guest, which leaves its snapshots only by an order"""
    guest = next(g for g in GUESTS if "safe" in names("guest", g))
    standby = standby_of(guest)
    standby.set_pool(1)
    assert "a failover loses" in violin(f"guest snapshot {guest} unsafe")
    wait_for("it is shown", lambda: f"{standby.name} lacks" in str(h1.json("env", "protection", "shop")))
    standby.set_pool(1024)

    refused(f"migrate {guest} {standby.name}", "--drop-snapshots")
    settles(guest, homes[guest])
    migrate(guest, standby, "--drop-snapshots --yes")
    assert call(standby.socket, "guest.snapshots", {"guest": guest})["snapshots"] == []
    wait_for("it is partial", lambda: "no longer have it" in violin("env snapshots shop"))
    wait_for("the next standby has none", lambda: "snapshots" not in disk(standby_of(guest), guest + "-xvda"))


@test
@needs(an_environment_is_rolled_back)
def a_host_gets_a_pool():
    """snapshots need one with space for them, on either host"""
    for h in lab.hosts:
        h.set_pool(0)
    violin("env create solo --guests 1 --kernel vmlinuz --memory 64 --disk 1M")
    home, = lab.where("solo-1")
    away = h2 if home is h1 else h1
    settles("solo-1", home)
    wait_for("the environment is known", lambda: any(e["name"] == "solo" for e in away.json("env", "list")))
    migrate("solo-1", away)

    refused("guest snapshot solo-1 one", f'On {away.name}, add `disk-pool = "simulated/violin"` to violin.conf, '
            "and use `violin config reload` and `violin disk move solo-1-xvda`")
    away.set_pool(1024)
    refused("guest snapshot solo-1 one", "disk move solo-1-xvda")
    before = write("solo-1")
    violin("disk move solo-1-xvda", away)
    assert content("solo-1") == before
    violin("guest snapshot solo-1 one")
    violin("guest snapshot solo-1 two")

    refused(f"migrate solo-1 {home.name}", "--drop-snapshots")
    settles("solo-1", away)
    home.set_pool(1)
    refused(f"migrate solo-1 {home.name}", "its disks need 3 MiB")
    settles("solo-1", away)
    migrate("solo-1", home, "--drop-snapshots --yes")  # a return to a stale file needs no space
    assert not glob.glob(f"{home.dir}/**/*.through", recursive=True)
    wait_for("it is told", lambda: "`violin disk move solo-1-xvda`" in violin("history --kind disk", home))


@test
@needs(an_environment_is_rolled_back)
def the_only_host_of_stopped_guests_keeps_their_snapshots():
    for h in lab.hosts:
        h.set_pool(1024)
    violin("env create lone --guests 1 --kernel vmlinuz --memory 64 --disk 1M")
    (host,) = lab.where("lone-1")
    violin("env stop lone")
    violin("guest snapshot lone-1 kept")

    h1.violin("delegate", h2.name, "env,operate")
    h1.violin("delegate", h3.name, "env,operate")
    wait_for("it may operate", lambda: "operate" not in host.violin("env", "priority", "lone", 50, check=False).stderr)
    refused("env remove lone", "snapshots", host)
    violin("env remove lone --force", host)
    wait_for("its disk is deleted", lambda: not disk(host, "lone-1-xvda"))


@test
@needs(an_environment_is_rolled_back)
def a_host_is_lost():
    kill(h3)
    refused("env snapshot shop late", "host3")
    assert "host3" in h1.partly("env", "snapshots", "shop") and "late" not in names("guest", guest_on(h1))


if __name__ == "__main__":
    with lab:
        main()
