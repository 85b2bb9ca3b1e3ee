#!/usr/bin/env python3
"""check_neighbours.py BUILD: hosts on which other software changes the network, too: Debian's docker.io, network-manager and
firewalld. An environment across them works, or `violin status` begins with the cause and a command that mends it, also after
each has started again or loaded its rules anew.

Each is installed in a fresh system with its own systemd, which shares its network namespace with a simulated host."""
import os, re, sys
from concurrent.futures import ThreadPoolExecutor

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE, os.path.join(HERE, "..", "net")]
from harness import main, test
from lab import Lab, run, wait_for
import machines

BUILD = os.path.abspath(sys.argv.pop(1))
os.environ["SYSTEMD_NSPAWN_API_VFS_WRITABLE"] = "network"  # they set sysctls of their network namespace
# firewalld needs /etc/protocols, which the smallest system doesn't have.
NEIGHBOURS = {"docker.io": "docker", "network-manager": "NetworkManager", "firewalld netbase": "firewalld"}
root = machines.base(os.path.join(BUILD, "package"), [], NEIGHBOURS)
lab = Lab(hosts=3, settings={"mode": "observe"})
network = machines.Network()
docker, manager, wall = [network.boot(root, h.ns) for h in lab.hosts]


def silent(h):
    warnings = h.status()["warnings"]
    if warnings:
        raise RuntimeError(warnings)
    return True


def all_reach_all(when):
    for a in lab.hosts:
        for b in lab.hosts:
            if a is not b:
                wait_for(f"{when}, the guest on {a.name} reaches the one on {b.name}", lambda a=a, b=b: run(
                    "ip", "netns", "exec", f"{lab.prefix}g-g{a.n}", "ping", "-n", "-c", "1", "-W", "1", f"10.6.0.{b.n}"), 60)
    for h in lab.hosts:
        wait_for(f"{when}, {h.name} warns of nothing", lambda h=h: silent(h), 180)  # one that was cut off trusts its probes slowly


@test
def neighbours_run():
    """each as its package starts it: Docker has its chains, NetworkManager the network card, and firewalld a zone"""
    def install(m, packages):
        m.sh(f"apt-get install -qy --no-install-recommends {packages}")
    with ThreadPoolExecutor() as pool:
        list(pool.map(install, network.machines, NEIGHBOURS))
    for m, service in zip(network.machines, NEIGHBOURS.values()):
        wait_for(f"{service} runs", lambda m=m, service=service: m.sh(f"systemctl is-active {service}"), 120)
    wait_for("Docker drops what it doesn't know", lambda: "-P FORWARD DROP" in docker.sh("iptables -S FORWARD").stdout, 60)
    wait_for("NetworkManager has the card", lambda: "eth0:connected" in manager.sh("nmcli -t -f device,state device").stdout, 60)
    # as an installer does it; what NetworkManager only found there, it doesn't bring back
    manager.sh(f"nmcli connection add type ethernet con-name wire ifname eth0 ipv4.method manual ipv4.addresses {lab.hosts[1].ip}/24 && "
               "nmcli connection up wire")
    wait_for("firewalld has rules", lambda: "running" in wall.sh("firewall-cmd --state").stdout, 60)


def remedy(h, word):
    """The command in the first line of `violin status`."""
    first = wait_for(f"{h.name} warns", lambda: (s := h.violin("status").stdout.splitlines()[0]).startswith("warning:") and s, 60)
    command = re.search("Run `(.*?)`", first)[1]
    assert "packet filter" in first and word in command, first
    return command


@test
def environment_works():
    """Docker and firewalld drop guests' frames: `violin status` begins with the command that lets them pass, and it does"""
    lab.form()
    bridge = lab.hosts[0].json("env", "create", "web")["bridge"]
    for h in lab.hosts:
        wait_for(f"{h.name} knows it", lambda h=h: h.json("env", "list"), 60)
        lab.guest(h, f"g{h.n}", f"10.6.0.{h.n}", bridge, memory=64, maxmem=64, used=32)
    h1, _, h3 = lab.hosts
    run("ip", "netns", "exec", h1.ns, "sh", "-c", remedy(h1, "DOCKER-USER"))
    wall.sh(remedy(h3, "firewall-cmd"))
    all_reach_all("at first")


@test
def neighbours_start_again():
    """what they do to the network then changes nothing for the guests"""
    docker.sh("systemctl restart docker")
    all_reach_all("after Docker's restart")
    manager.sh("systemctl restart NetworkManager")
    for state, said in (("off", "disabled"), ("on", "enabled")):  # just after its start, it may not answer in time
        wait_for(f"its networking is {state}", lambda state=state, said=said: said in manager.sh(
            f"nmcli networking {state}; nmcli networking").stdout, 120)
    all_reach_all("after NetworkManager's")
    wall.sh("firewall-cmd --reload && systemctl restart firewalld")
    all_reach_all("after firewalld's")


@test
def guests_migrate():
    """to and from each host, although firewalld closes Violin's port"""
    for h in lab.hosts:
        wait_for("load is known", lambda h=h: all("memory_free_mib" in m for m in h.json("members")), 60)
    at = lab.hosts[0]
    for to in (lab.hosts[2], lab.hosts[1], at):
        at.violin("migrate", "g1", to.name, timeout=120)
        wait_for(f"it is on {to.name}", lambda to=to: lab.where("g1") == [to], 60)
        at = to


with lab:
    main()
