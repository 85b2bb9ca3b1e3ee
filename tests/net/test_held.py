#!/usr/bin/env python3
"""Frames for a suspended guest are held, and reach it in order wherever it runs again.

The destination's agent is stopped while the guest is suspended, so the pause lasts as long as a test needs."""
import contextlib
import os
import signal
import subprocess

from harness import main, test
from lab import Lab, run, wait_for
from lans import reaches
from guest_traffic import Datagrams, guest_ns

lab = Lab(hosts=3, settings={"mode": "observe", "settle-time": 0, "cooldown": 0})
h1, h2, h3 = lab.hosts
MOVER, SENDERS, NUMBERS = "10.7.0.9", ["g1", "g2", "g3"], 300


def counter(h, name):
    return h.json("env", "show", "job")["datapath"]["counters"].get(name, 0)


def begin(h, *words):
    return lab.spawn(h.ns, h.program, "-c", h.conf, *words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def sysctl(guest, *settings):
    run("ip", "netns", "exec", guest_ns(lab, guest), "sysctl", "-qwe", *settings)


def is_suspended(h):
    return any(x["guest"] == "mover" and x["state"] == "suspended" for x in h.json("handover", "list"))


@contextlib.contextmanager
def suspended(source, target):
    wait_for("it can migrate", lambda: not any(h.status()["handovers"]["active"] for h in lab.hosts)
             and any(g["name"] == "mover" for g in source.json("guests")))
    target.sim("late-domains 2000")
    migration = begin(source, "migrate", "mover", target.name, "--max-pause", "0")
    wait_for("it is suspended", lambda: is_suspended(source), every=0.02)
    os.kill(agent := target.pid_of("agent"), signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(agent, signal.SIGCONT)
    migration.wait(120)


def all_arrive(source, target, runs_on, meanwhile=lambda: None):
    """One sender is on the source, one on the destination, and one on a third host."""
    with contextlib.ExitStack() as stack:
        talks = {g: stack.enter_context(Datagrams(lab, "mover", MOVER, 7000 + n)) for n, g in enumerate(SENDERS)}
        with suspended(source, target):
            before = counter(source, "held")
            for guest, talk in talks.items():
                talk.send(guest, NUMBERS, size=1000, every=0.0002)
            wait_for("all are held", lambda: counter(source, "held") >= before + len(talks) * NUMBERS)
            assert not any(talk.came() for talk in talks.values())
            meanwhile()

        wait_for(f"it runs on {runs_on.name}", lambda: lab.where("mover") == [runs_on])
        for guest, talk in talks.items():
            wait_for(f"the last of {guest} has come", lambda: NUMBERS - 1 in talk.came())
            assert talk.came() == list(range(NUMBERS)), (guest, talk.came())

    # No bridge may look for a sender behind its TAP now, because the sender's frames came from there.
    for n, h in enumerate(lab.hosts, 1):
        entries = run("bridge", "-n", h.ns, "fdb", "show").stdout.splitlines()
        assert not [e for e in entries if e.startswith(macs[f"g{n}"]) and " dev vt-" in e], entries
        wait_for(f"g{n} reaches it", lambda: reaches(guest_ns(lab, f"g{n}"), MOVER))


@test
def they_follow_it():
    """datagrams from the source, the destination and a third host reach a migrated guest once and in order"""
    global macs
    lab.form()
    bridge = h1.json("env", "create", "job")["bridge"]
    macs = {g: lab.guest(h, g, f"10.7.0.{h.n}", bridge, memory=64, used=32)["mac"] for g, h in zip(SENDERS, lab.hosts)}
    macs["mover"] = lab.guest(h1, "mover", MOVER, bridge, memory=64, maxmem=64, used=32)["mac"]
    # The guest says nothing by itself, so only Violin can tell when it runs again.
    sysctl("mover", "net.ipv6.conf.all.disable_ipv6=1")
    for g in SENDERS:
        wait_for(f"{g} reaches it", lambda: reaches(guest_ns(lab, g), MOVER))
        run("ip", "-n", guest_ns(lab, g), *f"neigh replace {MOVER} lladdr {macs['mover']} nud perm dev eth0".split())

    all_arrive(h1, h2, runs_on=h2)
    assert not any(counter(h, "held_lost") for h in lab.hosts)


@test
def they_wait_for_an_abort():
    """the same if its migration is cancelled, and it resumes where it was"""
    def cancel():
        begin(h2, "handover", "cancel", "mover")
        wait_for("it is given up", lambda: not is_suspended(h2))
    all_arrive(h2, h3, runs_on=h2, meanwhile=cancel)


@test
def a_flood_is_bounded():
    """a flood beyond the bound loses frames, and leaves room for the others and for a question by ARP"""
    run("ip", "-n", guest_ns(lab, "g3"), "neigh", "del", MOVER, "dev", "eth0")
    sysctl("g3", "net.ipv4.neigh.eth0.mcast_solicit=1", "net.ipv4.neigh.eth0.retrans_time_ms=600000")
    with Datagrams(lab, "mover", MOVER, 7000) as flood, Datagrams(lab, "mover", MOVER, 7001) as talk, \
            Datagrams(lab, "mover", MOVER, 7002) as asker:
        with suspended(h2, h1):
            wait_for("some are lost", lambda: flood.send("g2", 2000, size=1400) or counter(h2, "held_lost"))
            before = counter(h2, "held")
            for _ in range(4):
                talk.send("g1", 1, flows=4)
            asker.send("g3", 1)
            wait_for("they are held", lambda: counter(h2, "held") > before + 16)
        wait_for("the conversation's have come", lambda: sum(len(talk.came(flow)) for flow in range(4)) == 16)
        wait_for("the only question was answered", lambda: asker.came() == [0])
        assert 0 < len(flood.came()) * 1400 < 4 << 20


with lab:
    main()
