#!/usr/bin/env python3
"""The restore points, edits, locks and recoveries that a release (RELEASED=PROGRAM) has stored stay while its hosts are
upgraded."""
import subprocess

import lost_site
from harness import main, part, test
from lab import Lab, wait_for
from lost_site import GUESTS, contents, fails, is_joined
from mortal import guests_of, running_on
from releases import HOST_BY_HOST, RELEASED, upgrade

lab = Lab(hosts=2, settings={"settle-time": 0, "mode": "observe"})
home, receiver = lab.hosts
home.program = receiver.program = RELEASED
saved = {}


def order(host, words):
    return host.order(*words.split()).stdout


def upgrade_beside_guests(*hosts):
    before = list(map(running_on, hosts))
    upgrade(*hosts)
    assert list(map(running_on, hosts)) == before


def points():
    return {guest: {p["name"] for p in receiver.json("guest", "points", guest)["points"]} for guest in GUESTS}


def make_a_round():
    before = points()
    wait_for("a round succeeds",
             lambda: not receiver.violin("env", "replicate", "shop", "--now", check=False, timeout=120).returncode, 120)
    assert all(before[guest] < after for guest, after in points().items())


def edit(guest, line):
    text = order(home, f"guest edit {guest} --print") + line + "\n"
    subprocess.run([home.program, "-c", home.conf, "guest", "edit", guest], input=text, text=True, check=True,
                   capture_output=True, timeout=300)


def two_released_sites():
    lost_site.start(home, "earth")
    lost_site.create_shop(home)
    lost_site.federate(receiver, "venus")
    lost_site.replicate_abroad(home, receiver, "venus")


part("first", two_released_sites)


@test
def the_release_edits_and_locks():
    """the edit waits for a start"""
    wait_for("it is edited", lambda: edit("shop-2", "vcpus = 2") is None)
    assert guests_of(home)["shop-2"]["vcpus"] == "1"
    order(home, "guest lock shop-1")
    order(home, "env lock shop")
    make_a_round()


@test
def the_home_is_upgraded():
    """its locks hold, its edit takes effect, and the receiver goes on"""
    before = points()
    upgrade_beside_guests(*([home] if HOST_BY_HOST else lab.hosts))
    wait_for("the points are there", lambda: points() == before)
    fails(home, "env remove shop --force --yes", "violin env unlock shop")
    order(home, "env unlock shop")
    fails(home, "env remove shop --force --yes", "violin guest unlock shop-1")
    for verb in "stop", "start":
        order(home, f"guest {verb} shop-2")
    assert guests_of(home)["shop-2"]["vcpus"] == "2"

    for guest in GUESTS:
        lost_site.write(home, guest)
    make_a_round()
    saved.update(contents(home))


@test
def the_receiver_is_upgraded():
    """it recovers the guests from the points that the release has made, with their edits and locks"""
    before = points()
    upgrade_beside_guests(receiver)
    wait_for("it has its points", lambda: points() == before)
    lost_site.power_off(home)
    order(receiver, "env recover shop")
    assert contents(receiver) == saved and guests_of(receiver)["shop-2"]["vcpus"] == "2"
    order(receiver, "guest stop shop-1@earth")
    fails(receiver, "guest remove shop-1@earth --yes", "violin guest unlock shop-1@earth")


part("undecided", two_released_sites)


@test
def a_recovery_of_the_release_is_safe_from_its_home():
    """once the receiver is upgraded; the home's choice works as before"""
    written = lost_site.lose_and_recover(home, receiver)
    upgrade_beside_guests(receiver)
    if not HOST_BY_HOST:
        home.program = lab.program
    lost_site.come_back(home, receiver)
    order(home, "env stop shop")
    order(home, "guest remove shop-1 --yes")
    fails(home, "env resize shop 1 --yes", "the originals are removed")
    fails(home, "guest stop shop-1", "until somebody chooses")
    assert not running_on(home) and running_on(receiver) == GUESTS and contents(receiver) == written

    order(home, "env recover shop --choose recovered")
    wait_for("they are joined", lambda: is_joined(receiver))
    order(home, "env move shop earth")
    assert running_on(home) == GUESTS and contents(home) == written


main()
