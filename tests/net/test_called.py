#!/usr/bin/env python3
"""A user's connection to an idle node that the queue has saved asks for its turn, and housekeeping doesn't."""
import sys
from pathlib import Path

from harness import main, part, test
from lab import Lab, run, wait_for
from lans import Lan
from mortal import running_on, stays
from seeds import DEBIAN
from watch import in_ns

NODE = "10.9.0.11"
CONNECT = """import socket, sys
with socket.socket() as s:
    s.settimeout(0.3)
    s.bind(("", int(sys.argv[1])))
    s.connect_ex((sys.argv[2], int(sys.argv[3])))
"""
lab = Lab(hosts=2, cpus=4, memory=4096, settings={"settle-time": 0, "evaluation-period": 1},
          conf=lambda n: {"outside-bridge": "out0"})
first = lab.hosts[0]


def host_of(guest):
    return next((h for h in lab.hosts if guest in running_on(h)), None)


def plug(host, number):
    """Returns the namespace of a new station in the cluster's bridge on this host."""
    ns, port = f"{lab.prefix}station{number}", f"station{number}"
    run("ip", "netns", "add", ns)
    lab.namespaces.append(ns)
    run("ip", "-n", host.ns, "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", ns)
    run("ip", "-n", host.ns, "link", "set", port, "master", host.json("env", "show", "idle")["bridge"], "up")
    run("ip", "-n", ns, "address", "add", f"10.9.0.{200 + number}/24", "dev", "eth0")
    run("ip", "-n", ns, "link", "set", "eth0", "up")
    return ns


def connect(ns, port, from_port=0):
    """Returns whether the node's address is resolved."""
    in_ns(ns, sys.executable, "-c", CONNECT, from_port, NODE, port)
    return "lladdr" in run("ip", "-n", ns, "neighbour", "show", NODE).stdout


def form(options):
    """The head has the memory of one host, and the node that of the other."""
    lab.form()
    Path(lab.dir, "debian").write_bytes(DEBIAN)
    for h in lab.hosts:
        h.order("image", "add", f"{lab.dir}/debian")
        wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in h.json("members")))
    first.order(*"env create idle --guests 1 --head --cloud debian --memory 2500 --network 10.9.0.0/24".split(),
                *options.split())
    stays("the node runs until it no longer counts as booting", lambda: host_of("idle-1"), 11)
    first.order(*"env priority idle --run-time 1m".split())
    first.order(*"mode --domain auto".split())


def save_and_call(options=""):
    form(options)
    home = host_of("idle-1")
    stations = [plug(h, n) for n, h in enumerate(sorted(lab.hosts, key=lambda h: h is not home))]
    first.order(*"env create long --guests 1 --cloud debian --memory 2500 --run-time 5h".split())
    home.sim("load long-1 cpu=100")
    assert not host_of("idle-1")

    for ns in stations:
        wait_for("its host answers ARP", lambda: connect(ns, 6818))
        connect(ns, 40000, from_port=700)
    stays("the node stays saved", lambda: not host_of("idle-1"), 4)

    wait_for("the node runs", lambda: connect(stations[1], 22) and host_of("idle-1"), 120, 1)


@test
def only_a_users_connection_brings_the_node_back():
    """from a station on another host; its own host's stations get the same answers"""
    save_and_call()


part("lan")


@test
def also_on_a_declared_bridge():
    """whose frames don't pass the overlay"""
    lan = Lan(lab, "lan", "10.9.0.250")
    for h in lab.hosts:
        lan.bridge(h, "ranks")
    save_and_call("--bridge ranks")


with lab:
    main()
