#!/usr/bin/env python3
"""Until somebody chooses, a home that returns has no power over the guests that were recovered in its absence."""
from pathlib import Path

import lost_site
from harness import main, needs, part, test
from lab import Lab, wait_for
from lost_site import GUESTS, contents, fails, is_joined
from mortal import running_on, stays

SPARED = "stay as they are until somebody chooses"
REFUSED = "may not change its recovered guests until somebody chooses"
lab = Lab(hosts=2, settings={"settle-time": 0, "evaluation-period": 1, "mode": "observe"})
home, receiver = lab.hosts
written, domains = {}, {}


def order(host, words):
    return host.order(*words.split())


def recover():
    written.update(lost_site.lose_and_recover(home, receiver))
    domains.update({guest: receiver.sim_guest(guest)["domid"] for guest in GUESTS})


def are_untouched():
    return {guest: receiver.sim_guest(guest)["domid"] for guest in GUESTS} == domains and contents(receiver) == written


def disks_of(host):
    return [d["name"] for d in host.json("disk", "list")["disks"]]


def restart(host):
    host.stop()
    host.start()


def clear_the_originals():
    """Whatever is repeated, or typed next, reaches no recovered guest."""
    assert SPARED in order(home, "env stop shop").stderr
    fails(home, "env start shop", "an original stays off")
    assert not running_on(home)
    for guest in GUESTS:
        order(home, f"guest start {guest} --yes")
    assert running_on(home) == GUESTS

    fails(home, "env resize shop 1 --yes", "the originals are removed")
    fails(home, "env resize shop 1 --yes", "no original is left")
    assert running_on(home) == {"shop-1"}
    fails(home, "env remove shop --force --yes", "the originals are removed")
    assert not running_on(home) and not disks_of(home)

    for words in "env remove shop --force --yes", "env stop shop --force", "env start shop":
        fails(home, words, SPARED)
    Path(lab.dir, "shop.env").write_text("name = shop\nguests = 1\nkernel = vmlinuz\nmemory = 64\ncopy = root:4M\n")
    fails(home, f"env apply {lab.dir}/shop.env --force", "nobody has chosen yet")
    for verb in "stop", "stop --force", "reboot", "remove --yes", "lock", "console":
        fails(home, f"guest {verb} shop-1", REFUSED)
    assert are_untouched()


def choose_and_remove():
    order(home, "env recover shop --choose recovered")
    wait_for("they are joined", lambda: is_joined(receiver))
    order(home, "guest stop shop-1")
    assert running_on(receiver) == {"shop-2"}
    order(home, "env remove shop --force --yes")
    assert not running_on(receiver) and not disks_of(receiver)


def two_domains():
    lost_site.start(home, "earth")
    lost_site.create_shop(home)
    lost_site.federate(receiver, "venus")
    lost_site.replicate_abroad(home, receiver, "venus")
    recover()
    lost_site.come_back(home, receiver)


part("first", two_domains)


@test
def the_home_clears_only_its_originals():
    """a lock on a recovered guest isn't in the way of that"""
    order(receiver, "guest lock shop-2@earth")
    clear_the_originals()
    order(receiver, "guest unlock shop-2@earth")
    fails(home, "env move shop earth", REFUSED)
    assert "running" in order(home, "guest show shop-1").stdout


@test
@needs(the_home_clears_only_its_originals)
def a_guest_that_is_off_keeps_its_disk():
    """also across a restart of the receiver, whose own commands work"""
    order(receiver, "guest stop shop-1@earth")
    restart(receiver)
    wait_for("the home reaches it", lambda: "off" in order(home, "guest show shop-1").stdout, 120)
    for verb in "remove --yes", "start":
        fails(home, f"guest {verb} shop-1", REFUSED)
    fails(home, "env remove shop --force --yes", SPARED)
    assert contents(receiver) == written
    order(receiver, "guest start shop-1@earth")


@test
@needs(the_home_clears_only_its_originals)
def the_choice_gives_the_home_its_rights():
    choose_and_remove()


part("records", two_domains)


def least_memory(host):
    return host.json("explain", "shop-1@earth")["numbers"].get("min_mib")


@test
def the_homes_settings_neither_stop_nor_shrink_them():
    order(home, "env memory shop --min-memory 16")
    wait_for("the receiver has heard", lambda: receiver.json("env", "show", "shop").get("min_mib") == 16, 120)
    assert least_memory(home) == 16 and least_memory(receiver) is None

    order(receiver, "guest stop shop-2@earth")
    Path(lab.dir, "key.pub").write_text(f"ssh-ed25519 {'AAAAC3NzaC1lZDI1NTE5AAAAI' + 'A' * 43} alice\n")
    order(home, f"env grant shop --owner alice --ssh-key {lab.dir}/key.pub --until 2s")
    wait_for("the grant has ended", lambda: "ended" in str(receiver.status()["warnings"]), 120)
    order(receiver, "guest start shop-2@earth")
    wait_for("the originals are stopped", lambda: not running_on(home), 120)
    stays("the recovered guests run", lambda: running_on(receiver) == GUESTS, 3)


@test
@needs()
def they_outlive_the_environments_removal():
    """the home gives the receiver up, which hears of the removal all the same"""
    def knows_of_removal():
        return "its recovered guests stay" in str(receiver.status()["warnings"])

    for guest in GUESTS:
        order(receiver, f"guest stop {guest}@earth")
    order(home, "env deny shop venus --lost --yes")
    wait_for("it is removed", lambda: not home.order(*"env remove shop --force --yes".split(), check=False).returncode)
    wait_for("the receiver has heard", knows_of_removal, 120)
    stays("the disks stay", lambda: contents(receiver) == written, 3)

    restart(receiver)
    order(receiver, "guest start shop-1@earth")
    stays("the disks still stay", lambda: contents(receiver) == written, 3)

    order(receiver, "guest stop shop-1@earth")
    for guest in GUESTS:
        order(receiver, f"guest remove {guest}@earth --yes")
    wait_for("the environment goes with them", lambda: not receiver.json("env", "list"), 120)


def recovered_by_a_member():
    lost_site.start(home, "earth")
    lost_site.create_shop(home)
    order(home, f"guest backup shop-1 {lab.dir}/shop-1.tar")
    lost_site.start(receiver)
    home.learns(receiver, "operate")
    wait_for("host2 knows shop", lambda: receiver.json("env", "show", "shop")["hosts"])
    order(receiver, "env replicate shop --now")
    recover()


def one_domain():
    recovered_by_a_member()
    lost_site.come_back(home, receiver)


part("member", one_domain)


@test
def other_members_clear_only_the_originals():
    """nor do they roll back, replace or shrink a recovered guest"""
    order(receiver, "guest snapshot shop-1 before")
    for host in lab.hosts:
        fails(host, "env protect shop --disks", "nobody has chosen")
    clear_the_originals()
    for words in ("guest rollback shop-1 before --yes", "guest set shop-1 --memory 32", "disk detach shop-1-xvda",
                  f"--host host2 guest restore {lab.dir}/shop-1.tar --replace --yes"):
        fails(home, words, REFUSED)
    fails(receiver, "env remove shop --force --yes", SPARED)
    assert are_untouched()


@test
@needs(other_members_clear_only_the_originals)
def the_receiver_goes_on_waiting_for_the_choice():
    """although no original is left; its own operator stops and starts the guests meanwhile"""
    restart(receiver)
    wait_for("it warns", lambda: lost_site.warns(receiver, "recovery"))
    for verb, running in ("stop", set()), ("start", GUESTS):
        order(receiver, f"env {verb} shop")
        assert running_on(receiver) == running
    choose_and_remove()


part("unseen", recovered_by_a_member)


@test
def the_originals_go_while_the_receiver_is_down():
    """it never sees them, and still waits for the choice; test_claim.c shows that no time ends that"""
    fails(receiver, "env protect shop --disks", "nobody has chosen")
    receiver.stop()
    home.start()
    wait_for("the originals run", lambda: running_on(home) == GUESTS, 120)
    for guest in GUESTS:
        order(home, f"guest stop {guest}")
        order(home, f"guest remove {guest} --yes")

    receiver.start()
    wait_for("both warn", lambda: all(lost_site.warns(host, "recovery") for host in lab.hosts))
    assert not is_joined(receiver)
    wait_for("the home knows its hosts", lambda: len(home.json("env", "show", "shop")["hosts"]))
    fails(home, "env remove shop --force --yes", SPARED)
    assert are_untouched()
    choose_and_remove()


if __name__ == "__main__":
    main()
