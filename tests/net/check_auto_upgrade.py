#!/usr/bin/env python3
"""Guests that a release (RELEASED=PROGRAM) has shrunk and reweighted get back what their operator gave them."""
from harness import main, test
from lab import Lab, wait_for
from releases import RELEASED, form, upgrade

lab = Lab(hosts=2, memory=8192, settings={"evaluation-period": 1, "shrink-window": 10, "moves-per-hour": 0})
old, observer = lab.hosts
old.program = observer.program = RELEASED
form(lab)
bridge = old.json("env", "create", "e")["bridge"]
wait_for("both know the environment", lambda: observer.json("env", "list"))
old.violin("mode", "auto")
# The first release tells no configured memory, keeps no guest that is off, and simulates no `xl mem-set`.
IS_FIRST = "max-pause" not in old.violin("config", "print").stdout
SET_BY_XL = {} if IS_FIRST else {"less": 192, "more": 384}


def has(host, name, memory, weight):
    wait_for(f"{name} has {memory} MiB and weight {weight}",
             lambda: [int(host.sim_guest(name)[k]) for k in ("memory", "weight")] == [memory, weight], 180)


def is_evaluated(host, name):
    wait_for("it is evaluated",
             lambda: any(g["name"] == name and g.get("watched_s", 0) > 3 for g in host.json("guests")))


@test
def the_release_leaves_its_marks():
    """in mode auto; on the host that only observes, the operator sets sizes with `xl`"""
    lab.guest(old, "stays", bridge=bridge, memory=256, maxmem=256, used=20, cpu=1, weight=1000)
    wait_for("it is shrunk",
             lambda: int(old.sim_guest("stays")["memory"]) <= 128 and old.sim_guest("stays")["weight"] == "13", 180)

    if not IS_FIRST:
        lab.guest(observer, "off", bridge=bridge, memory=128, maxmem=128, used=70, cpu=1, weight=13)
        is_evaluated(observer, "off")
        wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in observer.json("members")))
        observer.order("migrate", "off", old.name)
        is_evaluated(old, "off")
        old.order("guest", "stop", "off")

    for name, mib in SET_BY_XL.items():
        lab.guest(observer, name, bridge=bridge, memory=256, maxmem=512, used=20, cpu=1, weight=64)
        observer.sim(f"mem-set {name} {mib}")
        has(observer, name, mib, 64)


@test
def the_upgrade():
    """memory and weight are back, and the operator's next weight outlasts a restart"""
    upgrade(*lab.hosts)
    has(old, "stays", 256, 1000)
    if not IS_FIRST:
        old.order("guest", "start", "off")
        has(old, "off", 128, 256)

    for name, mib in SET_BY_XL.items():
        is_evaluated(observer, name)
        wait_for("it counts as configured", lambda pair=(name, mib): pair in
                 [(g["name"], g["configured_mib"]) for g in observer.json("guests")])
        has(observer, name, mib, 64)

    old.sim("weight stays 13")
    old.stop()
    old.start()
    is_evaluated(old, "stays")
    has(old, "stays", 256, 13)


with lab:
    main()
