#!/usr/bin/env python3
"""A recovery takes only what is lost: what a returning home starts, and what a receiver may stop or adopt."""
from pathlib import Path

import lost_site
from harness import main, part, test
from lab import Lab, wait_for
from lost_site import GUESTS, fails, held_on, is_joined, power_off, warns
from mortal import running_on, stays

lab = Lab(hosts=2, settings={"settle-time": 0, "evaluation-period": 1, "mode": "observe"})
home, receiver = lab.hosts


def order(host, words):
    return host.order(*words.split())


def two_sites():
    lost_site.start(home, "earth")
    lost_site.create_shop(home)
    lost_site.federate(receiver, "venus")
    lost_site.replicate_abroad(home, receiver, "venus")


def reboot(host):
    power_off(host)
    host.start()


part("first", two_sites)


@test
def guests_that_were_not_recovered_start():
    """whether the receiver says so, or stays silent"""
    reboot(home)
    wait_for("they run", lambda: running_on(home) == GUESTS, 120)
    receiver.stop()
    reboot(home)
    wait_for("they run all the same", lambda: running_on(home) == GUESTS, 120)
    receiver.start()


@test
def only_a_recovered_guests_original_waits():
    power_off(home)
    wait_for("it is recovered", lambda: order(receiver, "env recover shop --only shop-1"), 120)
    home.start()
    wait_for("the other one runs", lambda: running_on(home) == {"shop-2"} and held_on(home) == {"shop-1"}, 120)
    fails(home, "guest start shop-1", "would run twice")
    fails(home, "env start shop", "an original stays off")
    assert running_on(home) == {"shop-2"}


@test
def silence_does_not_end_the_wait():
    """nor does a reboot, but the choice does"""
    receiver.stop()
    reboot(home)
    wait_for("the other one runs", lambda: running_on(home) == {"shop-2"}, 120)
    stays("it is held", lambda: held_on(home) == {"shop-1"} and warns(home, "recovery"), 3)

    order(home, "env recover shop --choose original")
    wait_for("it starts", lambda: running_on(home) == GUESTS)
    receiver.start()
    wait_for("the recovered guest yields", lambda: "has yielded" in str(receiver.json("events")), 120)
    reboot(home)
    wait_for("they run", lambda: running_on(home) == GUESTS, 120)


part("undone", two_sites)


@test
def a_guest_that_has_come_home_starts():
    lost_site.lose_and_recover(home, receiver)
    home.start()
    wait_for("they are held", lambda: held_on(home) == GUESTS and home.status()["recoveries"], 120)
    order(home, "env recover shop --choose recovered")
    wait_for("they have yielded", lambda: is_joined(receiver), 120)
    wait_for("they are at home", lambda: order(home, "env move shop earth"), 120)
    reboot(home)
    wait_for("they run", lambda: running_on(home) == GUESTS, 120)


part("alive", two_sites)


@test
def a_living_home_keeps_its_environment():
    """also from a receiver that has recovered a guest, or has only just started"""
    order(receiver, "env recover shop --only shop-1 --force")
    fails(receiver, "env recover shop --adopt --yes", "whose home is lost")
    for host in lab.hosts:
        host.stop()
    receiver.start()
    fails(receiver, "env recover shop --adopt --yes", "whose home is lost")
    home.start()
    home.federated("venus")


@test
def no_original_is_restored_before_the_choice():
    """it would pass for a recovered guest"""
    order(home, f"guest backup shop-2 {lab.dir}/shop-2.tar")
    order(home, "guest stop shop-2")
    order(home, "guest remove shop-2 --disks --yes")
    wait_for("the home knows", lambda: "kept apart" in str(home.status()["warnings"]), 120)
    fails(home, f"guest restore {lab.dir}/shop-2.tar", "nobody has chosen yet")


part("unknown", two_sites)


@test
def a_host_without_its_hypervisor_may_run_originals():
    home.stop()
    conf = Path(home.conf)
    conf.write_text(conf.read_text().replace('"simulated"', '"libxl"', 1))
    home.start()
    wait_for("it is refused", lambda: "can't reach its hypervisor, where originals may run" in receiver.order(
        "env", "recover", "shop", "--check", check=False).stderr, 120)
    fails(receiver, "env recover shop", "`--force`")
    assert not running_on(receiver)


part("named", two_sites)


@test
def a_choice_stops_no_guest_that_was_never_replicated():
    """the receiver has a backup of it, and restores that among the recovered guests"""
    order(home, "env create office")
    order(home, "guest create payroll --env office --kernel vmlinuz --memory 64 --disk 1M")
    order(home, f"guest backup payroll {lab.dir}/payroll.tar")
    power_off(home)
    order(receiver, "env recover shop")
    receiver.stop()
    receiver.start()
    wait_for("it is restored", lambda: order(receiver, f"guest restore {lab.dir}/payroll.tar --env shop@earth"), 120, 2)

    home.start()
    wait_for("the home knows", lambda: held_on(home) == GUESTS and home.status()["recoveries"], 120)
    order(home, "env recover shop --choose recovered")
    wait_for("the originals yield", lambda: str(home.json("events")).count("has yielded") >= len(GUESTS), 120)
    wait_for("it names the twin", lambda: "remove one copy" in str(receiver.status()["warnings"]), 120)
    assert running_on(home) == {"payroll"}


if __name__ == "__main__":
    main()
