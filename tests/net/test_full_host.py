#!/usr/bin/env python3
"""A host with 1,024 guests."""
from harness import main, test
from lab import Lab, call, wait_for

MOST, EACH = 1024, 256

lab = Lab(hosts=2, cpus=64, memory=65536, settings={"settle-time": 0})
full, other = lab.hosts
SMALL = {"memory": 16, "maxmem": 16, "used": 8, "cpu": 0}


def refused(*words):
    r = other.order(*words, check=False)
    assert r.returncode == 1, r
    return r.stderr


def on_the_page():
    return sum(len(h["guests"]) for h in call(other.socket, "domain.guests", {})["hosts"])


@test
def all_are_known():
    """here, and to another host; also after a restart"""
    global bridges
    lab.form()
    bridges = [full.json("env", "create", f"e{n}")["bridge"] for n in range(MOST // EACH + 1)]
    for n in range(MOST - 1):
        lab.guest(full, f"g{n}", bridge=bridges[n // EACH], **SMALL)
    full.stop()
    full.start()

    wait_for("it lists them", lambda: len(full.json("guests")) == MOST - 1, 180)
    wait_for("the other host does", lambda: len(other.json("guests", "--all")["guests"]) == MOST - 1, 180)
    wait_for("the page has them", lambda: on_the_page() == MOST - 1, 180)
    assert not [w for w in full.status()["warnings"] if "store" in w or "record" in w], full.status()["warnings"]


@test
def the_last_one_comes_and_leaves():
    """each limit is named with its value"""
    for name, bridge in ("crowded", bridges[0]), ("last", bridges[-1]), ("surplus", bridges[-1]):
        lab.guest(other, name, bridge=bridge, **SMALL)
    wait_for("they are listed", lambda: sum(g["movable"] for g in other.json("guests")) == 3)
    assert f"{EACH} guests of e0" in refused("migrate", "crowded", full.name)
    other.order("migrate", "last", full.name)
    wait_for("the host is full", lambda: len(full.json("guests")) == MOST, 180)
    assert f"{MOST} guests" in refused("migrate", "surplus", full.name)
    assert lab.where("last") == [full]
    full.violin("migrate", "last", other.name)


with lab:
    main()
