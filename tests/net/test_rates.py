#!/usr/bin/env python3
"""An environment's limits hold with eight threads, and the operator is told when the data path is the bottleneck."""
import subprocess
import sys
import time

from harness import main, test
from lab import Lab, run, wait_for
from lans import reaches
from guest_traffic import Datagrams, Streams, guest_ns

UNKNOWN_RATE, LIMIT = 200, 4 << 20
lab = Lab(hosts=2, settings={"mode": "observe", "overlay-threads": 8, "overlay-unknown-rate": UNKNOWN_RATE,
                             "evaluation-period": 1})
h1, h2 = lab.hosts
FAR = "10.7.0.2"

FLOOD = """
import socket, sys
s, block = socket.socket(socket.AF_INET, socket.SOCK_DGRAM), bytes(40 * 1400)
s.setsockopt(17, 103, 1400)  # UDP_SEGMENT
while True:
    s.sendto(block, (sys.argv[1], 9))
"""


def sent(name):
    return h1.json("env", "show", "job")["counters"].get(name, 0)


def rate_of(streams):
    before, began = streams.arrived(), time.monotonic()
    wait_for("two seconds' worth has come", lambda: streams.arrived() > before + 2 * LIMIT)
    return (streams.arrived() - before) / (time.monotonic() - began)


@test
def frames_of_all_threads_count_together():
    """floods of many flows get the rate once, and not once in each thread"""
    lab.form()
    bridge = h1.json("env", "create", "job")["bridge"]
    for h in lab.hosts:
        lab.guest(h, f"g{h.n}", f"10.7.0.{h.n}", bridge, sends=50)
    wait_for("they reach each other", lambda: reaches(guest_ns(lab, "g1"), FAR))

    run("ip", "-n", guest_ns(lab, "g1"), "neigh", "add", "10.7.0.77", "lladdr", "02:00:00:00:00:77", "dev", "eth0")
    with Datagrams(lab, "g2", "10.7.0.77", 7000) as nobody:
        before, began = sent("tx_frames"), time.monotonic()
        wait_for("some are dropped", lambda: nobody.send("g1", 50, flows=64) or sent("dropped_unknown") > 2000)
        assert sent("tx_frames") - before <= UNKNOWN_RATE * (2 + time.monotonic() - began) + 50


@test
def one_stream_gets_the_whole_limit():
    """and 16 streams get no more"""
    h1.violin("env", "limit", "job", str(LIMIT >> 20))
    with Streams(lab, "g1", "g2", FAR, 1) as one:
        wait_for("it is limited", lambda: sent("dropped_env_rate"))
        wait_for("it gets most of the limit", lambda: rate_of(one) > 0.7 * LIMIT)

    before, began = sent("tx_bytes"), time.monotonic()
    with Streams(lab, "g1", "g2", FAR, 16) as many:
        rate_of(many)
    assert sent("tx_bytes") - before <= LIMIT * (time.monotonic() - began + 0.5)
    h1.violin("env", "limit", "job", "0")


def explained(what):
    return " ".join(h1.violin("explain", what).stdout.split())


def warned():
    return [w for w in h1.status()["warnings"] if "the data path is the bottleneck" in w]


@test
def a_bottleneck_is_named():
    """status and explain say so while a flood is more than the data path carries, and what helps"""
    flood = lab.in_guest("g1", sys.executable, "-S", "-c", FLOOD, FAR, stderr=subprocess.DEVNULL)
    (warning,) = wait_for("status warns", warned, 120)
    assert any(remedy in warning for remedy in ("more connections", "more vCPUs", "a faster link")), warning
    for what in ("host1", "job", "g1"):
        wait_for(f"explain {what} says it", lambda: "data path is the bottleneck" in explained(what))
    flood.kill()
    wait_for("the warning ends", lambda: not warned())


with lab:
    main()
