#!/usr/bin/env python3
"""Guests don't grow into the memory that a failover needs, unless the operator allows it."""
import signal

from harness import main, test
from lab import Lab, wait_for

SETTINGS = {"mode": "auto", "evaluation-period": 1, "moves-per-hour": 0, "protect-tenure": 4}
lab = Lab(hosts=3, memory=4096, settings=SETTINGS)
owner, *others = lab.hosts
PROTECTED = {"plain": {}, "mirrored": {"disk": "root"}}


def hungry(host):
    return next((g for g in host.json("guests") if g["name"] == f"hungry{host.n}"), {})


def protection(name):
    return next((g for g in owner.json("env", "protection", name)["guests"] if g["holds"]), None)


@test
def growth_stops():
    """each standby keeps the memory of the guests that it stands by for, with and without a standby copy"""
    lab.form()
    owner.order("disk", "create", "root", "2M")
    for name, more in PROTECTED.items():
        lab.guest(owner, name, bridge=owner.json("env", "create", name)["bridge"], memory=1000, maxmem=1000, **more)
        owner.order("env", "protect", name, *(["--disks"] if more else []))
    bridge = owner.json("env", "create", "other")["bridge"]
    wait_for("both hosts stand by", lambda: len((protection("plain") or {}).get("standbys", [])) == 2, 120)
    wait_for("the copy is whole", lambda: protection("mirrored"), 120)

    for h in others:
        lab.guest(h, f"hungry{h.n}", bridge=bridge, memory=1500, maxmem=4000, used=4000)
    for h in others:
        wait_for("it says why", lambda: "failover" in hungry(h).get("why_no_growth", ""), 120)
    least, most = sorted(int(h.sim_guest(f"hungry{h.n}")["target"]) for h in others)
    assert 1500 < least < 1712 and 2500 < most < 2712, (least, most)


@test
def failover():
    """both guests run again after their host has died"""
    owner.link(False)
    owner.stop(signal.SIGKILL)
    for name in PROTECTED:
        wait_for(f"{name} runs", lambda: any((h.sim_guest(name) or {}).get("state") == "running" for h in others), 120)


@test
def allowed():
    """with grow-into-failover, guests get all that is free"""
    for h in others:
        with open(h.conf, "a") as f:
            f.write('grow-into-failover = "yes"\n')
        h.violin("config", "reload")
    for h in others:
        wait_for("nothing is kept", lambda: "no memory left" in hungry(h).get("why_no_growth", ""), 120)


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
