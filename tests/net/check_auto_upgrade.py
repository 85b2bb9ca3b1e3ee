#!/usr/bin/env python3
"""Guests that a release (RELEASED=PROGRAM) has shrunk and reweighted get back what their operator gave them."""
import os
import sys

from harness import main, test
from lab import Lab, wait_for

if "RELEASED" not in os.environ:
    sys.exit("RELEASED=PROGRAM is missing: `make check-upgrade` builds it")
lab = Lab(hosts=3, memory=8192, settings={"evaluation-period": 1, "shrink-window": 10, "moves-per-hour": 0})
new, old, observer = lab.hosts
old.program = observer.program = os.environ["RELEASED"]
lab.form()
bridge = new.json("env", "create", "e")["bridge"]
wait_for("all know the environment", lambda: old.json("env", "list") and observer.json("env", "list"))
for acting in (new, old):
    acting.violin("mode", "auto")
# The first release tells no configured memory, keeps no guest that is off, and simulates no `xl mem-set`.
IS_FIRST = "max-pause" not in old.violin("config", "print").stdout


def has(host, name, memory, weight):
    wait_for(f"{name} has {memory} MiB and weight {weight}",
             lambda: [int(host.sim_guest(name)[k]) for k in ("memory", "weight")] == [memory, weight], 180)


def upgrade(host):
    host.stop()
    host.program = lab.program
    host.start()


def is_evaluated(host, name):
    wait_for("it is evaluated",
             lambda: any(g["name"] == name and g.get("watched_s", 0) > 3 for g in host.json("guests")))


def migrate(name, source, to):
    is_evaluated(source, name)
    wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in source.json("members")))
    source.order("migrate", name, to.name)


@test
def the_release_leaves_its_marks():
    """it takes no harm from an environment's min-memory"""
    new.violin("env", "memory", "e", "--min-memory", "200")
    for name in ("stays", "moves"):
        lab.guest(old, name, bridge=bridge, memory=256, maxmem=256, used=20, cpu=1, weight=1000)
    for name in ("stays", "moves"):
        wait_for("it is shrunk",
                 lambda: int(old.sim_guest(name)["memory"]) <= 128 and old.sim_guest(name)["weight"] == "13", 180)


@test
def a_guest_that_comes_from_it():
    """the policy's weight doesn't pass for the operator's, which is named as lost"""
    old.violin("migrate", "moves", new.name, timeout=120)
    assert new.sim_guest("moves")["weight"] == "256"
    assert any("xl sched-credit2 -d moves" in r["text"] for r in new.json("history", "moves")["records"])
    if not IS_FIRST:
        has(new, "moves", 256, 256)


@test
def the_upgrade():
    """memory and weight are back, and the operator's next weight outlasts a restart"""
    if not IS_FIRST:
        lab.guest(observer, "off", bridge=bridge, memory=128, maxmem=128, used=70, cpu=1, weight=13)
        migrate("off", observer, old)
        is_evaluated(old, "off")
        old.order("guest", "stop", "off")
    upgrade(old)
    has(old, "stays", 256, 1000)
    if not IS_FIRST:
        old.order("guest", "start", "off")
        has(old, "off", 128, 256)

    old.sim("weight stays 13")
    old.stop()
    old.start()
    is_evaluated(old, "stays")
    has(old, "stays", 256, 13)


def sizes_set_by_xl():
    """they stay if the release only observed, over a migration and over the upgrade"""
    sizes = {"less": 192, "more": 384, "leaves": 192}
    for name, mib in sizes.items():
        lab.guest(observer, name, bridge=bridge, memory=256, maxmem=512, used=20, cpu=1, weight=64)
        observer.sim(f"mem-set {name} {mib}")
        has(observer, name, mib, 64)
    is_evaluated(observer, "leaves")
    migrate("leaves", observer, new)
    upgrade(observer)

    for name, mib in sizes.items():
        host, = lab.where(name)
        is_evaluated(host, name)
        wait_for("it counts as configured", lambda h=host, pair=(name, mib): pair in
                 [(g["name"], g["configured_mib"]) for g in h.json("guests")])
        has(host, name, mib, 64)


if not IS_FIRST:
    test(sizes_set_by_xl)

if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
