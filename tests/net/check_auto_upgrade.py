#!/usr/bin/env python3
"""Guests that a release (RELEASED=PROGRAM) has shrunk and reweighted get back what their operator gave them."""
import os
import sys

from harness import main, test
from lab import Lab, wait_for

if "RELEASED" not in os.environ:
    sys.exit("RELEASED=PROGRAM is missing: `make check-upgrade` builds it")
lab = Lab(hosts=2, memory=8192, settings={"mode": "auto", "evaluation-period": 1, "shrink-window": 10})
new, old = lab.hosts
old.program = os.environ["RELEASED"]
lab.form()
bridge = new.json("env", "create", "e")["bridge"]
wait_for("both know the environment", lambda: old.json("env", "list"))


def has(host, name, memory, weight):
    wait_for(f"{name} has {memory} MiB and weight {weight}",
             lambda: [int(host.sim_guest(name)[k]) for k in ("memory", "weight")] == [memory, weight], 180)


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
    if "max-pause" in old.violin("config", "print").stdout:  # the first release tells no configured memory
        has(new, "moves", 256, 256)


@test
def the_upgrade():
    """memory and weight are back, and the operator's next weight outlasts a restart"""
    old.stop()
    old.program = lab.program
    old.start()
    has(old, "stays", 256, 1000)

    old.sim("weight stays 13")
    old.stop()
    old.start()
    wait_for("it is evaluated", lambda: old.json("guests")[0].get("watched_s", 0) > 3 if old.json("guests") else None)
    has(old, "stays", 256, 13)


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
