#!/usr/bin/env python3
"""Protected guests that are off, crash, or have a standby that ails. Each warning's advice is followed."""
import glob
import os
import re
import threading
from pathlib import Path

from harness import main, part, test
from lab import Lab, call, run, wait_for
from mortal import events, guests_of, kill, running_on, stays

TENURE = 8

lab = Lab(hosts=3, settings={"protect-tenure": TENURE, "settle-time": 0})
lab.form()
h1 = lab.hosts[0]


def living():
    return [h for h in lab.hosts if h.proc]


def warnings(h):
    return "; ".join(h.status()["warnings"])


def where(name="shop-1"):
    return [h for h in lab.hosts if name in running_on(h)]


def roles(env="shop"):
    """The guest's host, its standby and the third host, once it is protected and nobody warns."""
    def holds():
        (g,) = living()[0].json("env", "protection", env)["guests"] or [None]
        return g and g["holds"] and not any(map(warnings, living())) and g
    g = wait_for("it is protected, and no host warns", holds, 180)
    return sorted(lab.hosts, key=lambda h: (h.name != g["host"], h.name not in g["standbys"]))


def advice(h, about):
    """The words of the command that a warning names."""
    said = wait_for(f"{h.name} warns: {about}", lambda: [w for w in h.status()["warnings"] if about in w], 120)[0]
    assert h.violin("status", "--check", check=False).returncode in (1, 2)
    return re.search(r"`violin ([^`]+)`", said).group(1).split()


def power_cut(h):
    kill(h)
    for pattern in ("guests/*", "boot*", "watchdog", "disks/*.held"):
        for path in glob.glob(os.path.join(h.dir, "sim", pattern)):
            os.unlink(path)


def bytes_of(h):
    (path,) = glob.glob(os.path.join(h.dir, "sim", "disks", "*.img"))
    with open(path, "rb") as f:
        return f.read()


def writes_a_while(owner):
    before = bytes_of(owner)
    owner.sim("load shop-1 writes=50")
    wait_for("the guest has written", lambda: bytes_of(owner) != before)


def create(env, *options):
    h1.violin("env", "create", env, "--guests", "1", "--kernel", "vmlinuz", "--memory", "64", *options, timeout=180)


@test
def protect():
    """a guest with a disk is made and protected"""
    with open(kernel := os.path.join(lab.dir, "vmlinuz"), "w") as f:
        f.write("a kernel")
    h1.violin("image", "add", kernel)
    wait_for("load is known", lambda: all("memory_free_mib" in m for m in h1.json("members")), 60)
    create("shop", "--disk", "4M")
    h1.violin("env", "protect", "shop", "--disks", "--wait", timeout=180)


@test
def its_host_dies_while_it_is_off():
    """it keeps its standby, stays off, and is started there with all its writes; the former host gives way"""
    owner, standby, third = roles()
    writes_a_while(owner)
    h1.violin("env", "stop", "shop", timeout=180)
    wait_for("its host needs no watchdog for it", lambda: not os.path.exists(f"{owner.dir}/sim/watchdog"), 120)
    assert roles() == [owner, standby, third]
    assert "belongs to" in standby.violin("-H", standby.name, "guest", "start", "shop-1", check=False).stderr

    power_cut(owner)
    words = advice(standby, "shop-1 is off")
    assert advice(third, "a protected guest of shop") == ["env", "start", "shop"]
    assert not where() and bytes_of(standby) == bytes_of(owner)
    standby.violin(*words, timeout=180)
    assert where() == [standby]

    owner.start()
    assert roles()[0] is standby and where() == [standby]


@test
def crashes():
    """it is started again, and named once that repeats; the advice ends it"""
    owner = roles()[0]
    for _ in range(3):
        domid = guests_of(owner)["shop-1"]["domid"]
        owner.sim("crash shop-1")
        wait_for("it runs again",
                 lambda: where() == [owner] and guests_of(owner).get("shop-1", {}).get("domid", domid) != domid, 120)
    owner.violin(*advice(owner, "shop-1 has crashed 3 times in a row"), timeout=180)
    roles()
    h1.violin("env", "start", "shop", timeout=180)


@test
def the_operator_chose_otherwise():
    """with `--on-crash destroy` it stays down, also after a migration, until the advice is followed"""
    create("once", "--on-crash", "destroy")
    (source,) = where("once-1")
    home = next(h for h in lab.hosts if h is not source)
    home.violin("image", "fetch", "vmlinuz", timeout=120)
    source.violin("migrate", "once-1", home.name, timeout=120)
    h1.violin("env", "protect", "once", "--wait", timeout=180)
    home.sim("crash once-1")
    words = advice(home, "once-1 has crashed, and is down")
    stays("it stays down", lambda: not where("once-1"), 4)
    home.violin(*words, timeout=180)
    roles("once")


part("own", protect)


@test
def a_failover_ends_a_migration_that_waits():
    """else that would keep the guest from coming back"""
    owner, standby, third = roles()
    call(owner.socket, "env.rehearse", {"name": "shop"})
    migration = owner.violin("migrate", "shop-1", third.name, check=False, timeout=180)
    assert "it has failed over to its standby" in migration.stderr, migration
    assert roles()[0] is standby


@test
def xen_restarts_it():
    """with `--on-crash restart`, no warning says that it is down while its next domain is awaited"""
    create("again", "--on-crash", "restart")
    (home,) = where("again-1")
    home.sim("late-lists 3000")
    home.sim("crash again-1")
    log = Path(home.dir, "log")
    wait_for("its host notices", lambda: "again-1 has crashed" in log.read_text())
    wait_for("it runs", lambda: call(home.socket, "guest.show", {"guest": "again-1"})["status"]["state"] == "running")
    home.sim("late-lists 0")
    assert "warning: again-1" not in log.read_text(), log.read_text()


@test
def an_operators_own_guest():
    """it stays protected after a poweroff, starts again on its host, and is let go when it is forgotten"""
    def protected():
        return [g["holds"] for g in h1.json("env", "protection", "own")["guests"]]

    lab.guest(h1, "mine", bridge=h1.json("env", "create", "own")["bridge"])
    wait_for("its host lists it", lambda: any(g["name"] == "mine" for g in h1.json("guests")))
    h1.violin("env", "protect", "own", "--wait", timeout=180)
    wait_for("its host has a record of it", lambda: "on_crash" in call(h1.socket, "guest.show", {"guest": "mine"}))
    for order in ("start", "forget"):
        h1.sim("shutdown mine")
        wait_for("it counts as off", lambda: any(g["state"] == "off" for g in h1.json("guests", "--off")), 120)
        stays("it is protected", lambda: protected() == [True], 3)
        h1.violin("guest", order, "mine", "--yes", timeout=180)
        wait_for("the protection follows", lambda: protected() == ([True] if order == "start" else []), 120)


part("stops", protect)


@test
def a_stop_outlasts_a_power_cut():
    """a host that reboots doesn't start the guest that it was stopping"""
    owner, standby, _ = roles()
    owner.sim("load shop-1 deaf=yes")
    call(owner.socket, "guest.stop", {"guest": "shop-1"})
    for h in standby, owner:
        power_cut(h)

    owner.start()
    wait_for("the stop holds", lambda: "unconfirmed" not in call(owner.socket, "guest.show", {"guest": "shop-1"}), 120)
    standby.start()
    assert roles()[0] is owner and not where()
    assert not any("shop-1 is started again" in line for line in events(owner))
    h1.violin("env", "start", "shop", timeout=180)


@test
def a_stop_without_the_standby_warns():
    """since that starts the guest"""
    owner, standby, _ = roles()
    owner.link(False)
    assert "a failover may start it" in owner.partly("guest", "stop", "shop-1", "--force")
    wait_for("it has", lambda: where() == [standby], 120)
    owner.link(True)

    roles()
    assert "warning" not in standby.violin("guest", "stop", "shop-1", timeout=180).stderr


part("removal", protect)


@test
def a_removal_needs_the_witnesses():
    """else it would succeed on a host that is cut off, and the standby would start the guest again"""
    owner, standby, _ = roles()
    owner.link(False)
    call(owner.socket, "guest.stop", {"guest": "shop-1", "force": 1})
    wait_for("it is off", lambda: owner not in where())
    wait_for("its removal is ordered", lambda: call(owner.socket, "guest.remove", {"guest": "shop-1"}))

    wait_for("the standby has started it", lambda: where() == [standby], 120)
    assert call(owner.socket, "guest.show", {"guest": "shop-1"})["status"]["state"] == "removing" and bytes_of(owner)
    owner.link(True)
    assert roles()[0] is standby

    standby.violin("env", "resize", "shop", "0", "--yes", timeout=180)
    assert not where()


part("migration", protect)


@test
def it_stays_off_if_its_host_dies_while_it_migrates():
    """its standbys would take it for a guest that runs"""
    create("calm")
    h1.violin("env", "protect", "calm", "--wait", timeout=180)
    h1.violin("env", "stop", "calm", timeout=180)
    owner, there, third = roles("calm")
    owner.stop(seconds=60)
    owner.start({"VIOLIN_FAULT": "handover.streaming.journalled:stop"})
    roles("calm")
    call(owner.socket, "migrate", {"guest": "calm-1", "host": there.name})
    wait_for("its host stands still", lambda: os.path.exists(f"{owner.dir}/state/fault-done"))
    power_cut(owner)

    wait_for("a standby knows that it is off",
             lambda: any("calm-1 is off" in warnings(h) for h in living()) or where("calm-1"), 120)
    assert not where("calm-1")
    owner.start()


part("site", protect)


@test
def the_site_shuts_down():
    """all hosts shut down at once, and the guest's never returns: nothing is lost, and `env start` starts it"""
    writes_a_while(roles()[0])

    def shut_down(h):
        h.violin("clear", "--within", "120s", timeout=180)
        h.stop(seconds=60)
    threads = [threading.Thread(target=shut_down, args=(h,)) for h in lab.hosts]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    # It may have migrated to a host that got its order a moment later.
    (owner,) = [h for h in lab.hosts if "shop-1 is asked to power off" in Path(h.dir, "log").read_text()]
    for h in lab.hosts:
        power_cut(h)

    left = [h for h in lab.hosts if h is not owner]
    for h in left:
        h.start()
    (standby,) = wait_for("its standby names it", lambda: [h for h in left if "shop-1 is off" in warnings(h)], 120)
    (third,) = [h for h in left if h is not standby]
    assert not where() and bytes_of(standby) == bytes_of(owner)
    words = advice(third, "a protected guest of shop")
    third.violin(*words, timeout=180)
    assert where() == [standby]
    wait_for("nobody misses it", lambda: not any("absent" in warnings(h) for h in left), 120)


part("late", protect)


@test
def the_hypervisor_answers_late():
    """a start on the standby ends when the guest is listed as running, whatever older lists have shown"""
    def start_on_standby(*words):
        owner, standby, _ = roles()
        h1.violin("env", "stop", "shop", timeout=180)
        wait_for("its host needs no watchdog for it", lambda: not os.path.exists(f"{owner.dir}/sim/watchdog"), 120)
        roles()
        power_cut(owner)
        advice(standby, "shop-1 is off")

        standby.sim("late-lists 1000")
        standby.sim("late-domains 3000")
        standby.violin(*words, timeout=180)
        assert [g["state"] for g in standby.json("guests")] == ["running"]

        standby.sim("late-lists 0")
        standby.sim("late-domains 0")
        owner.start()

    start_on_standby("guest", "start", "shop-1")
    start_on_standby("env", "start", "shop")


part("old", protect)


@test
def only_an_older_copy_is_left():
    """its host dies while Violin is stopped there: the copy's age is said, and it is used only if that is confirmed"""
    owner, standby, third = roles()
    owner.stop(seconds=60)
    copy = bytes_of(standby)
    power_cut(owner)
    words = advice(standby, "may lack all later writes")
    assert re.search(r"is of \d{4}-\d\d-\d\d \d\d:\d\d", warnings(standby)) and words[-1] == "--yes"

    standby.stop(seconds=60)
    standby.start()
    assert advice(standby, "may lack all later writes") == words
    wait_for("the third host knows that it is absent", lambda: call(third.socket, "absent", {}))
    start = third.violin("env", "start", "shop", check=False, timeout=180)
    assert start.returncode == 1 and "shop-1 hasn't failed over" in start.stderr, start
    assert "add `--yes`" in standby.violin(*words[:-1], check=False).stderr
    assert not where() and bytes_of(standby) == copy
    standby.violin(*words, timeout=180)
    assert where() == [standby]

    owner.start()
    wait_for("the former host gives way", lambda: any("shop-1 has failed over" in line for line in events(owner)), 120)
    assert roles()[0] is standby and where() == [standby]


@test
def a_slow_standby():
    """it is named and replaced. If the next is slow, too, that stays, and is named until its link is mended."""
    def brake(h, how):
        limit = ("tbf", "rate", "500kbit", "burst", "32k", "latency", "400ms") if how == "add" else ()
        run("ip", "netns", "exec", lab.under, "tc", "qdisc", how, "dev", f"p{h.n}", "root", *limit)

    owner, standby, third = roles()
    owner.sim("load shop-1 writes=200")
    brake(standby, "add")
    wait_for("the third host stands by",
             lambda: owner.json("env", "protection")["guests"][0]["standbys"] == [third.name], 180)
    brake(standby, "del")
    assert roles() == [owner, third, standby]

    brake(third, "add")
    wait_for("it is named", lambda: f"its standby {third.name}, which is slow" in warnings(owner), 120)
    brake(third, "del")
    assert roles() == [owner, third, standby]


if __name__ == "__main__":
    with lab:
        main()
