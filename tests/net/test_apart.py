#!/usr/bin/env python3
"""Hosts that were apart for long: a guest that was started on both sides, and a host that knows none of today's members."""
import time

from harness import main, part, test
from lab import Lab, run, wait_for

lab = Lab(hosts=3, settings={"mode": "observe"})
h1, h2, h3 = lab.hosts
lab.hosts.pop()  # it joins later
lab.form()


def state(h, name):
    return [g["state"] for g in h.json("guests") if g["name"] == name]


def id_of(h):
    return next(m["id"] for m in h.json("members") if m["name"] == h.name)


def warns(h, *words):
    return [w for w in h.status()["warnings"] if all(word in w for word in words)]


@test
def started_on_both_sides():
    """a guest is started again beyond a cut link, and both run for long: the later one is paused, though its daemon has restarted"""
    bridge = h1.json("env", "create", "shop")["bridge"]
    wait_for("both know it", lambda: h2.json("env", "list"), 30)
    first, later = sorted(lab.hosts, key=id_of, reverse=True)  # in a draw, the greater id would give way
    db = lab.guest(first, "db", "10.9.0.1", bridge, memory=64, maxmem=64, used=32)
    wait_for("it runs", lambda: state(first, "db") == ["running"], 30)
    h2.link(False)
    for h in lab.hosts:
        wait_for("it holds the other for dead", lambda h=h: "dead" in [m["state"] for m in h.json("members")], 120)
    time.sleep(10)  # it is clearly the later one
    ns = f"{lab.prefix}g-again"
    run("ip", "netns", "add", ns)
    lab.namespaces.append(ns)
    later.sim("create " + " ".join(f"{k}={v}" for k, v in {**db, "netns": ns}.items()))
    wait_for("it runs there, too", lambda: state(later, "db") == ["running"], 30)
    time.sleep(61)  # until it is no new guest any more
    later.stop()
    later.start()
    h2.link(True)
    wait_for("the later one is paused", lambda: state(later, "db") == ["paused"], 180)
    wait_for("both hosts say so", lambda: all(warns(h, "db", "host1", "host2", "destroy") for h in lab.hosts), 30)
    assert state(first, "db") == ["running"]
    later.sim("destroy db")


part("clock")


@test
def clock_was_ahead():
    """another host still has what this one said with a clock that was ahead: its new guest is reached all the same"""
    bridge = h1.json("env", "create", "bank")["bridge"]
    lab.guest(h1, "first", "10.8.0.1", bridge, memory=64, maxmem=64, used=32)
    h2.stop()
    h2.start({"VIOLIN_CLOCK": "3000"})
    h1.json("env", "create", "later")
    wait_for("they have exchanged their records", lambda: len(h2.json("env", "list")) == len(h1.json("env", "list")))
    time.sleep(3)  # nothing shows that host2's empty list has come
    h2.link(False)
    h2.stop()
    h2.start()
    wait_for("the bridge is there", lambda: run("ip", "-n", h2.ns, "link", "show", bridge))
    lab.guest(h2, "second", "10.8.0.2", bridge, memory=64, maxmem=64, used=32)
    wait_for("it runs", lambda: state(h2, "second") == ["running"], 30)
    h2.link(True)
    wait_for("it is reached", lambda: run("ip", "netns", "exec", f"{lab.prefix}g-first", "ping", "-c1", "-W1", "10.8.0.2"), 120)
    h1.sim("destroy first")
    h2.sim("destroy second")


part("members")


@test
def all_were_replaced():
    """while a host is off, the only one that it knows is replaced by another: it says so, and a token is enough"""
    was = id_of(h2)
    h2.stop()
    lab.hosts.append(h3)
    h3.violin("join", "--host", h3.name, h1.json("invite")["token"])
    h3.start()
    lab.wait_members(2, (h1, h3))
    h1.violin("delegate", h3.name, "admit")
    wait_for("host3 may invite", lambda: h3.json("cert")["capabilities"] == "admit")
    token = h3.json("invite")["token"]
    h1.stop()
    h2.start()
    wait_for("it says what to do", lambda: warns(h2, "finds no other", "violin join TOKEN"), 180)
    assert "already in domain" in h2.violin("join", token).stdout
    lab.wait_members(2, (h2, h3))
    assert id_of(h2) == was
    wait_for("the warning goes", lambda: not warns(h2, "finds no other"), 30)


with lab:
    main()
