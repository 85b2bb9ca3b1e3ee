#!/usr/bin/env python3
"""A protected guest and its standby copy, made by a release that has protection (RELEASED=PROGRAM), while its domain
is upgraded."""
import glob

from harness import main, test
from lab import Lab, wait_for
from mortal import guests_of, kill, running_on
from releases import RELEASED, form, steps, upgrade

lab = Lab(hosts=3, settings={"protect-tenure": 8, "settle-time": 0})


def roles():
    """The guest's host, its standby and the third host, once it is protected."""
    def holds():
        (g,) = lab.where("shop-1")[0].json("env", "protection", "shop")["guests"] or [None]
        return g and g["holds"] and g
    g = wait_for("it is protected", holds, 240)
    return sorted(lab.hosts, key=lambda h: (h.name != g["host"], h.name not in g["standbys"]))


def bytes_of(h):
    (path,) = glob.glob(f"{h.dir}/sim/disks/*.img")
    with open(path, "rb") as f:
        return f.read()


@test
def protected_by_the_release():
    """with a disk that it writes to"""
    for h in lab.hosts:
        h.program = RELEASED
    form(lab)
    first = lab.hosts[0]
    with open(kernel := f"{lab.dir}/vmlinuz", "w") as f:
        f.write("a kernel")
    first.violin("image", "add", kernel)
    wait_for("load is known", lambda: all("mode" in m for m in first.json("members")))
    first.violin("env", "create", "shop", "--guests", "1", "--kernel", "vmlinuz", "--memory", "64", "--disk", "4M")
    first.violin("env", "protect", "shop", "--disks", "--wait", timeout=180)
    roles()[0].sim("load shop-1 writes=50")


def there_and_back():
    """To its standby and to the third host, whichever of them has the release."""
    owner, standby, third = roles()
    for a, b in ((owner, standby), (standby, owner), (owner, third), (third, owner)):
        wait_for("nothing is under way", lambda: not any(h.status()["handovers"]["active"] for h in lab.hosts))
        a.order("migrate", "shop-1", b.name)
        wait_for("it is protected there", lambda: roles()[0] is b, 180)
        assert "bad=0 errors=0" in b.sim("verify shop-1")


def relieve_standby():
    """Its successor may have the release."""
    owner, standby, third = roles()
    standby.violin("drain")
    wait_for("the third host stands by", lambda: roles() == [owner, third, standby], 180)
    standby.violin("undrain")
    assert "bad=0 errors=0" in owner.sim("verify shop-1")


@test
def it_stays_protected():
    """first its host, then its standby: it runs on, is protected again after each, migrates, and changes standby"""
    owner = roles()[0]
    for hosts in steps(roles()):
        domid = guests_of(owner)["shop-1"]["domid"]
        upgrade(*hosts)
        lab.wait_members(3)
        assert roles()[0] is owner and guests_of(owner)["shop-1"]["domid"] == domid
        owner.order("disk", "verify", "shop-1-xvda")
        there_and_back()
        relieve_standby()


@test
def it_outlives_its_host():
    """with what it has written"""
    owner, standby, _ = roles()
    owner.sim("load shop-1 writes=0")
    wait_for("both copies are the same", lambda: bytes_of(owner) == bytes_of(standby))
    assert any(written := bytes_of(owner))
    kill(owner)
    wait_for("it runs on its standby", lambda: "shop-1" in running_on(standby), 180)
    assert bytes_of(standby) == written


with lab:
    main()
