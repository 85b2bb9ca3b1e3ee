#!/usr/bin/env python3
"""A job on a declared bridge has its head and its turns, uses that bridge at home, and the overlay abroad."""
from pathlib import Path

from harness import main, test
from lab import Lab, run, wait_for
from lans import Lan, reaches
from mortal import running_on
from seeds import DEBIAN, KEYS, disk_file, read_seed

ADDRESSES = {"physics-head": "10.9.0.1", "physics-1": "10.9.0.11", "physics-2": "10.9.0.12"}
NODES = "physics-1", "physics-2"
JOB = "--guests 2 --vcpus 2 --cloud debian --memory 128"  # it needs all CPUs at home
CREATE = f"env create physics --bridge ranks {JOB} --head --head-vcpus 1 --network 10.9.0.0/24 --run-time 5h"

lab = Lab(hosts=3, cpus=2, memory=4096, settings={"settle-time": 0, "evaluation-period": 1},
          conf=lambda n: {"outside-bridge": "out0"} if n < 3 else {"cpus": 4})
venus = lab.hosts.pop()
h1, h2 = lab.hosts
lan = Lan(lab, "lan", "10.9.0.250")


def do(words, host=h1):
    return host.order(*words.split()).stdout


def refusal(words):
    r = h1.order(*words.split(), check=False)
    assert r.returncode == 1, r
    return r.stderr


def namespace(guest):
    return f"{lab.prefix}g-{guest}"


def host_of(guest):
    return wait_for(f"{guest} runs on one host",
                    lambda: len(found := [h for h in lab.made if guest in running_on(h)]) == 1 and found[0], 120)


def bridge_of(guest):
    return host_of(guest).sim_guest(guest)["bridge"]


def compute(job):
    for node in f"{job}-1", f"{job}-2":
        host_of(node).sim(f"load {node} cpu=200")


def all_reach_each_other():
    """A guest that has booted gets its address first."""
    for guest, address in ADDRESSES.items():
        for words in f"addr replace {address}/24 dev eth0", "link set eth0 up":
            wait_for(f"{guest}: {words}", lambda g=guest, w=words: run("ip", "-n", namespace(g), *w.split()))
    for guest in ADDRESSES:
        for address in {*ADDRESSES.values(), lan.station} - {ADDRESSES[guest]}:
            wait_for(f"{guest} reaches {address}", lambda g=guest, a=address: reaches(namespace(g), a))


def all_are_on_the_lan():
    all_reach_each_other()
    for guest in ADDRESSES:
        host = host_of(guest)
        assert bridge_of(guest) == "ranks" and lan.port_of(host.sim_guest(guest)["mac"]) == f"c{host.n}", guest


def the_nodes_are_abroad():
    assert all(host_of(node) is venus and bridge_of(node).startswith("vi-") for node in NODES)
    assert bridge_of("physics-head") == "ranks"
    all_reach_each_other()


def form():
    for guest in *ADDRESSES, "short-1", "short-2":
        run("ip", "netns", "add", namespace(guest))
        lab.namespaces.append(namespace(guest))
    for h in lab.made:
        with open(f"{h.dir}/sim/host.conf", "a") as f:
            f.write(f"netns={namespace('')}\n")
    for h in lab.hosts:
        lan.bridge(h, "ranks")
        run("ip", "-n", h.ns, "link", "add", "out0", "up", "type", "bridge")

    lab.form()
    venus.violin("init", "--domain", "venus", "--host", venus.name)
    venus.start()
    cards = [h.json("federate", "--card")["card"] for h in (h1, venus)]
    h1.violin("federate", cards[1])
    venus.violin("federate", cards[0], "--guests", "4", "--memory", "2048", "--cpu", "400")
    for h in h1, venus:
        do("mode --domain auto", h)
    for h in lab.hosts:
        wait_for("the loads are known", lambda h=h: all("memory_free_mib" in m for m in h.json("members")))
    Path(lab.dir, "debian").write_bytes(DEBIAN)
    Path(lab.dir, "ada.pub").write_text(KEYS[0] + "\n")
    do(f"image add {lab.dir}/debian")


@test
def one_command_makes_the_cluster():
    """on the bridge of each host, with the cluster's service and key; an order that can't work declares nothing"""
    form()
    assert "no image" in refusal(CREATE.replace("debian", "missing")) and not h1.json("env", "list")
    do(CREATE)
    compute("physics")
    assert "exists already" in do(CREATE)
    assert {host_of(node) for node in NODES} == {h1, h2}
    all_are_on_the_lan()

    seeds = {guest: read_seed(disk_file(lab, f"{guest}-xvdb")) for guest in ADDRESSES}
    (key,) = {seed["vendor-data"].split("\nKEY=")[1].split("\n")[0] for seed in seeds.values()}
    assert key and all("violin-cluster.py" in seed["vendor-data"] for seed in seeds.values())
    assert seeds["physics-1"]["network-config"]["config"][0]["subnets"][0]["gateway"] == ADDRESSES["physics-head"]


@test
def it_is_parked_and_saved():
    """but not its head"""
    def parked():
        return {guest for guest in ADDRESSES if host_of(guest).sim_guest(guest)["parked"] != "0"}

    do(f"env create short {JOB} --run-time 20m")
    compute("short")
    wait_for("the nodes are parked", lambda: parked() == set(NODES))
    do("env stop short")
    wait_for("they run again", lambda: not parked())

    do("env stop physics 1-2 --save")
    assert not any(node in running_on(h) for node in NODES for h in lab.hosts)
    do("env start physics")
    compute("physics")
    all_are_on_the_lan()


@test
def an_owner_gets_only_a_lan_of_their_own():
    """whichever host has an address on it"""
    grant = f"env grant physics --owner ada --ssh-key {lab.dir}/ada.pub"
    run("ip", "-n", h2.ns, "addr", "add", "192.0.2.2/24", "dev", "ranks")
    assert "on the hosts' LAN" in refusal(grant)
    run("ip", "-n", h2.ns, "addr", "flush", "dev", "ranks", "scope", "global")
    do(grant)
    all_are_on_the_lan()


@test
def the_queue_sends_it_abroad():
    """while another job has the home; the nodes keep their head and their LAN, and get the bridge back at home"""
    do("env stop physics 1-2")
    do("env start short")
    compute("short")
    for h in lab.hosts:
        h.federated("venus")
    do("env allow physics venus")
    do("env start physics")
    compute("physics")
    the_nodes_are_abroad()

    do("env stop short")
    do("env move physics lab")
    all_are_on_the_lan()


@test
def it_moves_there_while_it_runs():
    do("env move physics venus")
    the_nodes_are_abroad()


with lab:
    main()
