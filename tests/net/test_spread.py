#!/usr/bin/env python3
"""Flows leave from several source ports, share a full link by environments, and fall back by themselves."""
import contextlib
import json

from harness import main, test
from lab import Lab, run, wait_for
from lans import reaches
from guest_traffic import Datagrams, Streams, guest_ns
from watch import in_ns

lab = Lab(hosts=2, settings={"mode": "observe"})
h1, h2 = lab.hosts
ONE, MANY = "10.7.1.2", "10.7.2.2"


def ports():
    (path,) = h1.json("env", "show", "many")["paths"]
    return path["source_ports"]


@contextlib.contextmanager
def rules(h, text):
    in_ns(h.ns, "nft", "-f", "-", input=f"table inet test {{\n{text}\n}}\n")
    try:
        yield
    finally:
        in_ns(h.ns, "nft", "delete table inet test")


def at_input(rule):
    return f"chain in {{ type filter hook input priority 0; {rule}; }}"


def ports_seen():
    listed = json.loads(in_ns(h2.ns, "nft", "-j", "list set inet test seen").stdout)["nftables"]
    (found,) = [x["set"] for x in listed if "set" in x]
    return set(found.get("elem", []))


def is_reached_at_its_port():
    (seen,) = [p for p in h2.json("reachability") if p["name"] == "host1"]
    return seen["path"] == "direct" and seen["address"].endswith(":7411")


@test
def flows_take_several_ports():
    """through a firewall that opens only the one port; each flow stays in order, and the host keeps its address"""
    lab.form()
    for net, name in enumerate(("one", "many"), 1):
        bridge = h1.json("env", "create", name)["bridge"]
        for h in lab.hosts:
            lab.guest(h, f"{name}{h.n}", f"10.7.{net}.{h.n}", bridge)
        wait_for("its guests reach each other", lambda: reaches(guest_ns(lab, f"{name}1"), f"10.7.{net}.2"))

    with rules(h2, "set seen { type inet_service; flags dynamic; }\n" + at_input(
            "udp dport != 7411 drop; udp dport 7411 udp length 1043-1100 add @seen { udp sport }")), \
            Datagrams(lab, "many2", MANY, 7000) as talk:
        wait_for("all ports work", lambda: reaches(guest_ns(lab, "many1"), MANY) and ports() == 16)
        talk.send("many1", 100, flows=32, size=1000, every=0.005)
        wait_for("they have come", lambda: all(len(talk.came(flow)) > 50 for flow in range(32)))
        assert all(came == sorted(set(came)) for came in talk.figures().values())
        assert len(ports_seen() - {7411}) >= 8, ports_seen()
    assert is_reached_at_its_port()
    assert "PORTS" in h1.violin("env", "show", "many").stdout


@test
def more_flows_get_no_more_of_a_link():
    """one stream of an environment gets nearly as much of a full link as 16 streams of another

    By flows, it would get 6 %. It gets 30 to 45 %, and what keeps it below a half isn't known."""
    run("tc", "-n", h1.ns, *"qdisc add dev eth0 root tbf rate 80mbit burst 70k latency 100ms".split())
    with Streams(lab, "many1", "many2", MANY, 16) as many, Streams(lab, "one1", "one2", ONE, 1) as one:
        def part_of_one():
            a, b = one.arrived(), many.arrived()
            wait_for("20 MiB have come", lambda: one.arrived() + many.arrived() > a + b + (20 << 20))
            return (one.arrived() - a) / (one.arrived() - a + many.arrived() - b)
        (part,) = wait_for("it gets its part", lambda: [p for p in [part_of_one()] if 0.25 < p < 0.6])
    print(f"      it got {100 * part:.0f} %")


@test
def dead_paths_are_left():
    """streams go on when half of the ports' paths die, and when all do; the ports are used again when they return"""
    with Streams(lab, "many1", "many2", MANY, 16) as streams:
        with rules(h2, at_input("udp sport != 7411 udp sport & 1 == 1 drop")):
            wait_for("about half are left", lambda: 0 < ports() <= 11)
            streams.all_go_on()
        wait_for("all are back", lambda: ports() == 16)

        with rules(h2, at_input("udp sport != 7411 drop")):
            wait_for("none is left", lambda: ports() == 0)
            streams.all_go_on()
        wait_for("all are back", lambda: ports() == 16)
        before = h1.json("env", "show", "many")["datapath"]["counters"]
        streams.all_go_on()
        after = h1.json("env", "show", "many")["datapath"]["counters"]
        spread, sent = (after[name] - before[name] for name in ("tx_spread", "tx_packets"))
        assert spread > sent / 2, "the streams have stayed on the main port"


@test
def a_nat_gets_one_port():
    """ports that a NAT changes aren't used"""
    nat = """chain out { type nat hook postrouting priority 100;
                         udp dport 7411 udp sport != 7411 masquerade to :20000-20100; }"""
    with rules(h1, nat), Streams(lab, "many1", "many2", MANY, 4) as streams:
        wait_for("the used ones are given up", lambda: ports() < 16)
        wait_for("all are", lambda: streams.all_go_on() or ports() == 0)
        streams.all_go_on()
    assert is_reached_at_its_port()


with lab:
    main()
