#!/usr/bin/env python3
"""Commands that meet what earlier ones have left: a stale copy, a former standby, a snapshot or a drained host."""
import glob
import os
from concurrent.futures import ThreadPoolExecutor

from harness import main, part, test
from jobs import frozen
from lab import Lab, call, wait_for
from mortal import kill, running_on

SMALL = "--kernel vmlinuz --memory 64 --max-memory 128"
SETTINGS = {"settle-time": 0}


def do(h, *commands):
    for words in commands:
        h.violin(*words.split(), timeout=180)


def form(lab, domain, first, *others):
    with open(kernel := f"{lab.dir}/vmlinuz", "w") as f:
        f.write("a kernel")
    do(first, f"init --domain {domain} --host {first.name}")
    first.start()
    for h in others:
        do(h, f"join --host {h.name} {first.json('invite', '--operate')['token']}")
        h.start()
    lab.wait_members(1 + len(others), [first, *others])
    for h in first, *others:
        do(h, f"image add {kernel}")


def disks(h, kind):
    return [d["name"] for d in h.json("disk", "list")["disks"] if d["kind"] == kind]


def protected(h):
    return wait_for("it is protected", lambda: [g for g in h.json("env", "protection")["guests"] if g["holds"]], 120)[0]


def is_not_hidden_by_namesake(lab, standby, name):
    def shown():
        return call(standby.socket, "guest.show", {"guest": name})["uuid"]

    theirs = shown()
    bridge = standby.json("env", "create", "other")["bridge"]
    lab.guest(standby, name, bridge=bridge)
    wait_for("the namesake is listed", lambda: shown() != theirs)
    namesake = shown()
    do(standby, f"guest set {namesake} --memory 260", f"guest stop {namesake}")
    assert shown() == theirs
    do(standby, f"guest forget {namesake} --yes")


@test
def a_stopped_guest_stays_off():
    """one of `xl` that Violin keeps, although its host loses power at once"""
    with Lab(hosts=1, settings=SETTINGS) as lab:
        (h,) = lab.hosts
        form(lab, "lab", h)
        do(h, "env create shop")
        for name in "db", "web":
            lab.guest(h, name, bridge=h.json("env", "show", "shop")["bridge"])
            wait_for("it is listed", lambda: name in h.json("env", "show", "shop")["guests"])
            do(h, f"guest set {name} --memory 260")
        do(h, "guest stop db")

        kill(h)
        for path in glob.glob(f"{h.dir}/sim/guests/*") + glob.glob(f"{h.dir}/sim/boot*"):
            os.unlink(path)
        h.start()
        wait_for("the other one runs again", lambda: "web" in running_on(h))
        assert call(h.socket, "guest.show", {"guest": "db"})["state"] == "off"


@test
def a_remade_guest_has_its_disks_name():
    """where it is made and where it migrates to, although both hosts have stale copies of that name"""
    with Lab(hosts=3, settings=SETTINGS) as lab:
        h1, h2, h3 = lab.hosts
        form(lab, "lab", *lab.hosts)
        do(h1, f"env create shop --guests 1 {SMALL} --disk 1M")
        for h in lab.hosts:
            if lab.where("shop-1") != [h]:
                do(h1, f"migrate shop-1 {h.name}")
        do(h3, "guest stop shop-1", "guest remove shop-1 --yes", "drain")
        do(h1, "env resize shop 1")

        (first,) = lab.where("shop-1")
        for h in first, (h2 if first is h1 else h1):
            if h is not first:
                do(first, f"migrate shop-1 {h.name}")
            assert wait_for("its disk is listed", lambda: disks(h, "true")) == ["shop-1-xvda"]
            assert len(disks(h, "old")) == 1


part("protected")


@test
def a_protected_guest_and_its_former_standby():
    """`--drop-snapshots` needs no host; a standby's leftover neither takes nor hides the guest"""
    with Lab(hosts=3, settings=SETTINGS) as lab:
        h1 = lab.hosts[0]
        form(lab, "lab", *lab.hosts)
        do(h1, f"env create shop --guests 1 {SMALL} --disk 1M", "env protect shop --disks --wait",
           "guest snapshot shop-1 one")
        do(h1, "migrate shop-1 --drop-snapshots --yes", "guest stop shop-1")

        (standby,) = [h for h in lab.hosts if h.name in protected(h1)["standbys"]]
        do(standby, f"guest backup shop-1 {lab.dir}/shop.tar", f"guest restore {lab.dir}/shop.tar --replace --yes")

        def refusal_of_start():
            said = standby.violin("-H", standby.name, "guest", "start", "shop-1", check=False).stderr
            assert "belongs to" in said or "no guest" in said, said
            return said

        refusal_of_start()
        protected(h1)  # anew, though it is off
        assert "wants shop-1 started" not in standby.violin("history").stdout

        do(h1, "env unprotect shop")
        wait_for("the former standby forgets it", lambda: "no guest" in refusal_of_start(), 120)

        do(standby, "guest start shop-1", "env protect shop --disks")
        protected(h1)
        do(h1, "guest stop shop-1")
        (standby,) = [h for h in lab.hosts if h.name in protected(h1)["standbys"]]
        is_not_hidden_by_namesake(lab, standby, "shop-1")
        do(standby, "env unprotect shop", f"migrate shop-1 {standby.name}")
        assert call(standby.socket, "guest.show", {"guest": "shop-1"})["boot_mib"] == 64
        do(standby, "guest start shop-1")


part("abroad")


@test
def a_move_and_a_recall():
    """a drained host is passed over although it has the most room, and the environment grows after its return"""
    with Lab(hosts=3, settings=SETTINGS, conf=lambda n: {"memory": 8192, "cpus": 8} if n == 3 else {}) as lab:
        home, away, drained = lab.hosts
        form(lab, "home", home)
        form(lab, "away", away, drained)
        for a, b in (home, away), (away, home):
            do(a, f"federate {b.json('federate', '--card')['card']} --guests 4 --memory 1000 --cpu 200")
        do(drained, "drain --wait")
        home.federated("away")

        do(home, f"env create shop --guests 1 {SMALL}", "env allow shop away", "env move shop away")
        assert lab.where("shop-1") == [away]
        do(home, "env stop shop", "env move shop home", "env resize shop 2")

        # A forced stop doesn't wait for the guest's turn.
        do(home, "env start shop")
        with ThreadPoolExecutor() as pool, frozen("agent", away):
            move = pool.submit(do, home, "env move shop away")
            wait_for("the move has it", lambda: "job" in call(home.socket, "guest.show", {"guest": "shop-2"}))
            do(home, f"-H {home.name} guest stop shop-2 --force")
        move.result()
        assert lab.where("shop-1") == [away] and not lab.where("shop-2")


main()
