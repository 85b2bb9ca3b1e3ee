#!/usr/bin/env python3
"""An owner's guests reach no host on any bridge, but they reach their LAN, and other guests still reach the host.

A simulated head has no interfaces, so veth pairs with the names that Xen gives stand for them."""
import contextlib
import itertools
import json
import os
import pathlib
import re
import signal
import socket
import sys

from harness import main, needs, part, test
from lab import Lab, run, wait_for
from lans import Lan, reaches
from sshd import make_key
from watch import EVERYBODY, Watch, in_ns, raw, udp

lab = Lab(hosts=2, settings={"settle-time": 0, "mode": "observe", "outside-bridge": "xenbr1"})
h1, h2 = lab.hosts
lan = Lan(lab, "campus", "192.0.2.99")
GRANT = f"--owner ada --ssh-key {make_key(lab, 'ada')}.pub"
GUESTS = f"{lab.prefix}g-ports"  # has the guests' ends of all interfaces that stand in
FORGED = "00:16:3e:00:00:77"
serial = itertools.count(1)

SERVICE = """
import socket
s = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
s.bind(("::", 9))
print("ready", flush=True)
while True:
    print(s.recv(99).decode(), flush=True)
"""
SEND = """
import socket, sys
s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
s.bind((sys.argv[1], 0))
for frame in sys.argv[2:]:
    s.send(bytes.fromhex(frame))
"""


def do(line):
    return h1.order(*line.split())


def ip(h, line):
    return run("ip", "-n", h.ns, *line.split()).stdout


def link(h, name):
    return json.loads(ip(h, f"-j addr show {name}"))[0]


def udp6(source_mac, to_mac, to, payload):
    addresses = socket.inet_pton(socket.AF_INET6, "fe80::77") + socket.inet_pton(socket.AF_INET6, to)
    length = (8 + len(payload)).to_bytes(2, "big")
    head = b"\0\x09\0\x09" + length
    summed = addresses + length + b"\0\x11" + head + payload + b"\0" * (len(payload) % 2)
    checksum = (0xffff - int.from_bytes(summed, "big") % 0xffff).to_bytes(2, "big")
    packet = b"\x60\0\0\0" + length + b"\x11\x40" + addresses + head + checksum + payload
    return raw(to_mac) + raw(source_mac) + b"\x86\xdd" + packet


def arp(source_mac, source, wanted):
    return (raw(EVERYBODY) + raw(source_mac) + b"\x08\x06\0\1\x08\0\6\4\0\1" + raw(source_mac)
            + socket.inet_aton(source) + bytes(6) + socket.inet_aton(wanted))


def datagrams(h, device, mac, label):
    """Returns frames for the host's service, by the ways that they take."""
    at = link(h, device)
    own, other = at["address"], link(h, "eth0")["addr_info"][0]["local"]
    link_local = next(a["local"] for a in at["addr_info"] if a["scope"] == "link")
    ways = {"ipv6": (own, link_local), "all-nodes": ("33:33:00:00:00:01", "ff02::1"), "other-interface": (own, other),
            "broadcast": (EVERYBODY, "255.255.255.255"),
            "link-local-group": ("01:80:c2:00:00:0e", other), "slow-protocols": ("01:80:c2:00:00:02", other),
            "tagged": (own, other)}
    frames = {way: udp6(mac, to_mac, to, f"{label} {way}".encode()) if ":" in to
              else udp(mac, to_mac, "192.0.2.7", to, f"{label} {way}".encode()) for way, (to_mac, to) in ways.items()}
    frames["tagged"] = frames["tagged"][:12] + b"\x81\0\0\0" + frames["tagged"][12:]
    return frames


def send(ns, interface, frames):
    in_ns(ns, sys.executable, "-c", SEND, interface, *(f.hex() for f in frames))


def heard(h):
    with open(f"{h.dir}/heard") as f:
        return f.read().splitlines()


def ways_in(h, port, mac, device="xenbr1", ns=GUESTS):
    """Returns the ways by which the port's frames reach the host. A datagram from the host itself marks the end."""
    n = next(serial)
    asker = f"192.0.2.{100 + n}"
    frames = [*datagrams(h, device, mac, n).values(), arp(mac, asker, link(h, "eth0")["addr_info"][0]["local"])]
    send(ns, port, frames)
    in_ns(h.ns, "socat", "-u", "-", "UDP6:[::1]:9", input=f"{n} end")
    wait_for("the service has read all", lambda: f"{n} end" in heard(h))
    ways = {line.split()[1] for line in heard(h) if line.startswith(f"{n} ")} - {"end"}
    return ways | ({"arp"} if ip(h, f"neigh show {asker}") else set())


LINK_LOCAL_GROUPS = {"link-local-group", "slow-protocols"}  # no honest station sends IP there
ALL_WAYS = {"ipv6", "all-nodes", "other-interface", "broadcast", "tagged", "arp"} | LINK_LOCAL_GROUPS


def plug(h, name, bridge="xenbr1"):
    """Makes a port as Xen's scripts do, and returns the name of the guest's end."""
    end = f"end{next(serial)}"
    ip(h, f"link add {name} type veth peer name {end} netns {GUESTS}")
    ip(h, f"link set {name} {'master ' + bridge if bridge else ''} up")
    run("ip", "-n", GUESTS, "link", "set", end, "up")
    wait_for(f"{name} carries frames", lambda: link(h, name)["operstate"] == "UP")
    return end


def filter_of(h):
    return in_ns(h.ns, "nft", "list", "table", "bridge", "violin-owners").stdout


def domid(h, guest):
    return h.sim_guest(guest)["domid"]


@contextlib.contextmanager
def frozen(h):
    """Stops the root process, so that only the filters count that it has installed before."""
    os.kill(pid := h.pid_of("agent"), signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def is_kept_out_from_the_start(h):
    vif = f"vif{domid(h, 'physics-head')}.1"
    with frozen(h):
        for name in vif, vif + "-emu":
            port = plug(h, name)
            assert not ways_in(h, port, FORGED) | ways_in(h, port, head_mac), name


def form():
    """two hosts whose outside bridges are one LAN, and a running head"""
    global head_mac, head
    run("ip", "netns", "add", GUESTS)
    lab.namespaces.append(GUESTS)
    for h in lab.hosts:
        in_ns(h.ns, "sysctl", "-qw", "net.ipv6.conf.default.accept_dad=0", "net.ipv4.conf.all.rp_filter=0",
              "net.ipv4.conf.default.rp_filter=0")
        ip(h, "link set lo up")
        ip(h, "route add 192.0.2.0/24 dev eth0 metric 9")
        lan.bridge(h, "xenbr1")
        ip(h, f"link set xenbr1 address 02:00:00:00:01:0{h.n}")
        with open(f"{h.dir}/heard", "w") as f:
            lab.spawn(h.ns, sys.executable, "-c", SERVICE, stdout=f)
    lab.form()
    with open(kernel := f"{lab.dir}/vmlinuz", "w") as f:
        f.write("a kernel")
    do(f"image add {kernel}")
    for h in lab.hosts:
        wait_for("load is known", lambda h=h: all("mode" in m for m in h.json("members")) and heard(h))
    do("env create physics --guests 1 --head=host1 --kernel vmlinuz --memory 64")
    head_mac = re.findall(r"^((?:\w\w:){5}\w\w) ", do("guest show physics-head").stdout, re.M)[-1]
    head = plug(h1, f"vif{domid(h1, 'physics-head')}.1")


part("first", form)


@test
def a_grant_shuts_a_running_head_out():
    """of its own host and of the others, but not of its LAN; the operator's guests and the LAN still reach the host"""
    wait_for("all ways are open without a grant", lambda: ways_in(h1, head, head_mac) == ALL_WAYS)
    assert "ipv6" in ways_in(h2, head, FORGED)
    do(f"env grant physics {GRANT}")
    for h in lab.hosts:
        wait_for(f"{h.name} has the filter", lambda h=h: filter_of(h))
        assert not ways_in(h, head, head_mac) | ways_in(h, head, FORGED), h.name

    ip(h1, "addr add 192.0.2.1/24 dev xenbr1")
    ip(h1, "link add link xenbr1 name upper up address 02:00:00:00:02:01 type macvlan")
    assert not ways_in(h1, head, head_mac) | ways_in(h1, head, head_mac, "upper")
    assert ways_in(h1, plug(h1, "vif900.0"), FORGED) == ALL_WAYS - LINK_LOCAL_GROUPS
    assert reaches(lan.ns, "192.0.2.1")

    run("ip", "-n", GUESTS, "link", "set", head, "address", head_mac)
    run("ip", "-n", GUESTS, "addr", "add", "192.0.2.7/24", "dev", head)
    assert reaches(GUESTS, lan.station) and not reaches(GUESTS, "192.0.2.1")
    send(GUESTS, head, [arp(head_mac, "192.0.2.7", lan.station)])
    wait_for("the head's address is still learnt", lambda: "192.0.2.7" in do("env show physics").stdout)
    ip(h1, "addr del 192.0.2.1/24 dev xenbr1")
    ip(h1, "link del upper")


def tags_passed_up(h, mac):
    """Returns the tags with which the head's frames get from xenbr1 to the devices on top of it."""
    tags = {"none": "", "priority": "8100a000", "802.1ad priority": "88a8a000", "hidden": "8100000081000066",
            "vlan": "81000066", "802.1ad vlan": "88a80066"}
    in_ns(h.ns, "nft", "-f", "-", input="""table netdev above {
        set seen { typeof ether daddr; flags dynamic; }
        chain c { type filter hook ingress device xenbr1 priority 0; add @seen { ether daddr }; }
    }""")
    groups = {name: f"03:00:00:00:00:0{i}" for i, name in enumerate([*tags, "end"])}
    frames = [raw(groups[name]) + raw(mac) + bytes.fromhex(tag + "88b5") + bytes(50) for name, tag in tags.items()]
    send(GUESTS, head, [*frames, raw(groups["end"]) + arp(mac, "192.0.2.7", lan.station)[6:]])

    def seen():
        return in_ns(h.ns, "nft", "list", "set", "netdev", "above", "seen").stdout

    wait_for("the last frame has come", lambda: groups["end"] in seen())
    listed = seen()
    in_ns(h.ns, "nft", "delete", "table", "netdev", "above")
    return {name for name in tags if groups[name] in listed}


@test
@needs(a_grant_shuts_a_running_head_out)
def frames_from_other_hosts_reach_vlan_devices():
    """which may lead to the guests' bridge; those without a VLAN, and those of the host's own guests, don't"""
    assert tags_passed_up(h2, head_mac) == {"vlan", "802.1ad vlan"}
    assert not tags_passed_up(h1, head_mac)


@test
def the_filter_outlasts_violin():
    """and comes back after `nft flush ruleset`; what `nft list ruleset` prints can be loaded again"""
    h1.stop()
    assert not ways_in(h1, head, FORGED)
    h1.start()
    lab.wait_members(2)
    assert not ways_in(h1, head, FORGED)
    rules = filter_of(h1)
    assert f'"vif{domid(h1, "physics-head")}.1"' in rules, rules
    in_ns(h1.ns, "nft", "-c", "-f", "-", input=rules)
    in_ns(h1.ns, "nft", "flush", "ruleset")
    wait_for("the filter is back", lambda: filter_of(h1))
    assert not ways_in(h1, head, FORGED)


@contextlib.contextmanager
def agent_alone(h):
    """Starts only the root processes, as the first of the two units of systemd does."""
    h.stop()
    root = lab.spawn(h.ns, h.program, "-c", h.conf, "agent-unit")
    try:
        wait_for("the hypervisor answers", lambda: h.sim_guest("physics-head"))
        yield
    finally:
        root.terminate()
        root.wait()
        h.start()
        lab.wait_members(2)


@test
@needs(a_grant_shuts_a_running_head_out)
def a_new_agent_knows_the_owners_guests():
    """without the daemon, also by a domain id that the former agent hasn't seen"""
    before = domid(h1, "physics-head")
    wait_for("the head is filtered", lambda: f'"vif{before}.1"' in filter_of(h1))
    with agent_alone(h1):
        h1.sim("reboot physics-head")
        wait_for("it has a new domain", lambda: domid(h1, "physics-head") != before)
        os.kill(h1.pid_of("agent"), signal.SIGKILL)
        wait_for("that is filtered", lambda: f'"vif{domid(h1, "physics-head")}.1"' in filter_of(h1))
        is_kept_out_from_the_start(h1)


@test
@needs(a_grant_shuts_a_running_head_out)
def a_damaged_list_is_ignored():
    """and so is one that is too long; the daemon's next list takes its place"""
    path = pathlib.Path(h1.dir, "sim", "owners")
    for damaged in path.read_bytes()[:-1], bytes(1 << 20):
        h1.stop()
        path.write_bytes(damaged)
        h1.start()
        wait_for("a new list", lambda damaged=damaged: path.read_bytes() != damaged)
    assert pathlib.Path(h1.dir, "log").read_text().count("owners is ignored") == 2
    lab.wait_members(2)


@test
def a_new_domain_is_filtered_before_it_runs():
    """after a start, a reboot and a migration"""
    do("guest stop physics-head")
    do("guest start physics-head")
    is_kept_out_from_the_start(h1)
    do("guest reboot physics-head")
    is_kept_out_from_the_start(h1)
    do("migrate physics-head host2")
    is_kept_out_from_the_start(h2)


@test
def a_port_outside_linux_bridges():
    """is filtered, too, as those of Open vSwitch are"""
    port = plug(h2, name := f"vif{domid(h2, 'physics-head')}.0", bridge=None)
    wait_for("it has a chain", lambda: name in in_ns(h2.ns, "nft", "list", "table", "netdev", "violin-owners").stdout)
    assert not ways_in(h2, port, FORGED, name)
    assert "ipv6" in ways_in(h2, plug(h2, "vif901.0", bridge=None), FORGED, "vif901.0")


@test
def attached_and_declared_bridges():
    """keep an included guest of `xl` out, and let the operator's guest beside it in"""
    ip(h1, "link add name dmz up address 02:00:00:00:03:01 type bridge")
    do("env create dmz --bridge dmz")
    virtual = h1.json("env", "create", "inner")["bridge"]
    do("env attach inner xenbr1")
    for env, bridge, device in ("dmz", "dmz", "dmz"), ("inner", virtual, "xenbr1"):
        owners, operators = (lab.guest(h1, f"{env}-{who}", "10.5.0.1", bridge) for who in ("owners", "operators"))
        for g in owners, operators:
            wait_for("it reaches the host",
                     lambda g=g, at=device: "ipv6" in ways_in(h1, "eth0", g["mac"], at, g["netns"]))
        wait_for("it is listed", lambda env=env: f"{env}-owners" in do(f"env show {env}").stdout)
        do(f"env grant {env} {GRANT} --include {env}-owners")
        wait_for("the port is listed", lambda g=owners: g["uuid"][:8] in filter_of(h1))
        assert not ways_in(h1, "eth0", FORGED, device, owners["netns"])
        assert {"ipv6", "broadcast", "arp"} <= ways_in(h1, "eth0", operators["mac"], device, operators["netns"])


def addresses_that_pass(guest, *hosts):
    """Returns those of these last parts of addresses that the guest can claim, by ARP or as a sender."""
    with Watch(lab, {}, h1, interface="neighbour") as watch:
        for n in hosts:
            address = f"10.9.0.{n}"
            send(GUESTS, guest["port"], [arp(guest["mac"], address, "192.0.2.1"),
                                         udp(guest["mac"], EVERYBODY, address, "255.255.255.255", b"")])
        send(GUESTS, guest["port"], [udp(guest["mac"], EVERYBODY, "172.17.0.2", "255.255.255.255", b"the end")])
        wait_for("another network's address passes", lambda: watch.count(h1, b"the end"))
        return {n for n in hosts if watch.count(h1, bytes([10, 9, 0, n]))}


@test
@needs()
def nodes_keep_to_the_addresses_of_their_grant():
    """though nobody else has used the others"""
    do("drain host2")
    do("env create chem --guests 1 --head=host1 --kernel vmlinuz --memory 64 --network 10.9.0.0/24")
    do("undrain host2")
    bridge, tried = h1.json("env", "show", "chem")["bridge"], (1, 2, 10, 11, 12, 13, 254)
    plug(h1, "neighbour", bridge)
    node = {"mac": FORGED, "port": plug(h1, f"vif{domid(h1, 'chem-1')}.0", bridge)}
    assert addresses_that_pass(node, *tried) == set(tried)

    do(f"env grant chem {GRANT} --max-guests 2")
    wait_for("only the cluster's pass", lambda: addresses_that_pass(node, *tried) == {1, 11, 12})
    do("guest stop chem-head")
    wait_for("the head's is none of them", lambda: addresses_that_pass(node, *tried) == {11, 12})
    do("env ungrant chem")
    wait_for("all pass again", lambda: addresses_that_pass(node, *tried) == set(tried))


@test
@needs(attached_and_declared_bridges, a_grant_shuts_a_running_head_out)
def the_filter_ends_with_the_last_grant():
    """on every host"""
    for env in "physics", "dmz", "inner":
        do(f"env ungrant {env}")
    for h in lab.hosts:
        wait_for("no table is left", lambda h=h: "violin-owners" not in in_ns(h.ns, "nft", "list", "tables").stdout)
        assert not os.path.exists(f"{h.dir}/sim/owners")


with lab:
    main()
