#!/usr/bin/env python3
"""Violin's overlay beside VXLAN over the kernel's WireGuard and IPsec (ESP with AES-256-GCM, and esp4_offload).

One emulated CPU runs two hosts and two guests, and takes a nanosecond for each instruction. The hosts' link has an MTU
of 1500, and carries single packets, which the receiver joins (GRO).

stream: instructions for each byte of a TCP stream.
small: instructions for a round trip of 64 bytes on an idle link.
full-link: the time of that round trip while another connection fills 100 Mbit/s under fq_codel.
full-link-ipv6: the same between hosts that have only IPv6, for Violin alone.
medium, full-link-medium: as small and full-link, with requests of 4 KiB.
bond: what 16 TCP streams get of a bond of two links of 50 Mbit/s, which is hashed by ports; for Violin alone."""
import os
import re
import signal
import sys
import time

import counting_machine
from counting_machine import sh
from packages import install
from report import ROOT, Report

sys.path.insert(0, f"{ROOT}/tests/net")
from guest_traffic import Streams  # noqa: E402
from lab import Lab, wait_for  # noqa: E402
from lans import reaches  # noqa: E402

RUNS = int(os.environ.get("RUNS") or 3)
MODULES = """vxlan wireguard gcm sha512_generic drbg seqiv xfrm_user esp4 esp4_offload sch_tbf sch_fq_codel
             bonding""".split()
OFFLOADS = "tso tx-udp-segmentation tx-udp_tnl-segmentation tx-udp_tnl-csum-segmentation tx-gso-list".split()
SERVER, BLOCK = "10.81.0.2", 128 << 10
BOND_LINK_MBIT = 50
# Violin's case, the case and the system that it is compared with, and the highest ratio that is wanted.
AIMS = [("full-link", "full-link", "wireguard", 1.2), ("full-link-ipv6", "full-link", "wireguard", 1.2),
        ("full-link-medium", "full-link-medium", "wireguard", 1),
        ("small", "small", "wireguard", 1.05), ("stream", "stream", "ipsec", 0.91)]


def ip(ns: str, *lines: str) -> None:
    sh(f"ip -n {ns} -batch - <<'END'\n" + "\n".join(lines) + "\nEND")


# ---- the systems ----

def violin(lab: Lab) -> None:
    lab.form()
    bridge = lab.hosts[0].json("env", "create", "bench")["bridge"]
    for h in lab.hosts:
        lab.guest(h, h.name, f"10.81.0.{h.n}", bridge)


def vxlan(lab: Lab, net: str, device: str, mtu: int) -> None:
    for h in lab.hosts:
        guest = f"{lab.prefix}g-{h.name}"
        sh(f"ip netns add {guest}")
        lab.namespaces.append(guest)
        ip(h.ns, "link add guests up type bridge",
           f"link add vx0 mtu {mtu} master guests up type vxlan id 7 "
           f"local {net}.{h.n} remote {net}.{3 - h.n} dstport 4789 dev {device}",
           f"link add vif mtu {mtu} master guests up type veth peer name eth0 netns {guest}")
        ip(guest, f"link set eth0 mtu {mtu} up", f"addr add 10.81.0.{h.n}/24 dev eth0")


def wireguard(lab: Lab) -> None:
    public = {h.n: sh(f"umask 77; wg genkey | tee {h.dir}/wg | wg pubkey").strip() for h in lab.hosts}
    for h in lab.hosts:
        ip(h.ns, "link add wg0 mtu 1440 up type wireguard", f"addr add 10.78.0.{h.n}/24 dev wg0")
        sh(f"ip netns exec {h.ns} wg set wg0 private-key {h.dir}/wg listen-port 51820 "
           f"peer {public[3 - h.n]} endpoint 10.77.0.{3 - h.n}:51820 allowed-ips 10.78.0.0/24")
    vxlan(lab, "10.78.0", "wg0", 1390)


def ipsec(lab: Lab) -> None:
    """Transport mode. The policies let nothing pass in the clear."""
    for sender in (1, 2):
        ends, key = f"src 10.77.0.{sender} dst 10.77.0.{3 - sender}", os.urandom(36).hex()
        for h in lab.hosts:
            ip(h.ns,
               f"xfrm state add {ends} proto esp spi 0x10{sender} replay-window 32 aead rfc4106(gcm(aes)) 0x{key} 128",
               f"xfrm policy add {ends} dir {'out' if sender == h.n else 'in'} tmpl proto esp mode transport")
    vxlan(lab, "10.77.0", "eth0", 1410)


SYSTEMS = {"violin": violin, "wireguard": wireguard, "ipsec": ipsec}


def connect(lab: Lab, system: str, address: str) -> None:
    """The link has no switch, whose work would count."""
    for h in lab.hosts:
        ip(h.ns, "link del eth0")
    ip(lab.hosts[0].ns, f"link add eth0 type veth peer name eth0 netns {lab.hosts[1].ns}")
    for h in lab.hosts:
        ip(h.ns, f"addr add dev eth0 {address.format(h.n)}", "link set eth0 up")
        sh(f"ip netns exec {h.ns} ethtool -K eth0 gro on " + " ".join(f"{name} off" for name in OFFLOADS))

    SYSTEMS[system](lab)
    for _ in range(3):  # meanwhile Violin finds the path's MTU
        wait_for("the other guest answers", lambda: reaches(f"{lab.prefix}g-host1", SERVER))
        time.sleep(1)


# ---- the cases ----

def load(lab: Lab, size: int, messages: int, rounds: int) -> str:
    return f"{os.environ['LOAD']} {lab.prefix}g-host1 {lab.prefix}g-host2 {SERVER} {size} {messages} {rounds}"


def measure(lab: Lab, size: int, messages: int, rounds: int) -> list[tuple[float, float]]:
    """For each run, the nanoseconds and the instructions of one message."""
    runs = [map(int, sh(load(lab, size, messages, rounds)).split()) for _ in range(RUNS)]
    return [(took / messages / rounds, (took - idle) / messages / rounds) for took, idle in runs]


def full_link(lab: Lab, report: Report, case: str, system: str) -> None:
    qdisc = f"tc -s -n {lab.hosts[0].ns} qdisc"

    def sent() -> int:
        return int(re.findall(r"Sent (\d+)", sh(f"{qdisc} show dev eth0"))[0])

    sh(f"{qdisc} add dev eth0 root handle 1: tbf rate 100mbit burst 4k latency 1s\n"
       f"{qdisc} add dev eth0 parent 1:1 fq_codel")
    stream = lab.spawn(lab.under, *load(lab, BLOCK, 100000, 1).split())
    wait_for("the stream is under way", lambda: sent() > 10e6, every=0.2)

    before, began = sent(), time.monotonic()
    report.add(case, system, "round_trip_ms", "ms", [ns / 1e6 for ns, _ in measure(lab, 64, 1, 100)])
    report.add(f"{case}-medium", system, "round_trip_ms", "ms", [ns / 1e6 for ns, _ in measure(lab, 4096, 1, 60)])
    report.add(case, system, "link_rate", "Mbit/s", [(sent() - before) * 8e-6 / (time.monotonic() - began)])
    os.killpg(stream.pid, signal.SIGKILL)


def bond(lab: Lab, report: Report) -> None:
    first, second = lab.hosts
    for h in lab.hosts:
        ip(h.ns, "link del eth0", "link add eth0 type bond mode balance-xor xmit_hash_policy layer3+4")
    for link in ("link0", "link1"):
        ip(first.ns, f"link add {link} type veth peer name {link} netns {second.ns}")
        for h in lab.hosts:
            ip(h.ns, f"link set {link} master eth0")
        sh(f"tc -n {first.ns} qdisc add dev {link} root tbf rate {BOND_LINK_MBIT}mbit burst 70k latency 50ms")
    for h in lab.hosts:
        ip(h.ns, f"addr add dev eth0 {h.ip}/24", "link set eth0 up")
    violin(lab)
    wait_for("the other guest answers", lambda: reaches(f"{lab.prefix}g-host1", SERVER))

    rates = []
    for run in range(RUNS):  # each has other flows, and so other ports
        with Streams(lab, "host1", "host2", SERVER, 16, 5100 + run) as streams:
            time.sleep(0.5)
            before, began = streams.arrived(), time.monotonic()
            time.sleep(2)
            rates.append((streams.arrived() - before) * 8e-6 / (time.monotonic() - began))
    report.add("bond", "violin", "rate", "links", [rate / BOND_LINK_MBIT for rate in rates])


def aims(report: Report) -> list[dict]:
    median = {(r["case"], r["system"]): r["median"] for r in report.rows if r["metric"] != "link_rate"}
    return [{"case": case, "beside": rival, "at_most": most,
             "ratio": round(median[case, "violin"] / median[its_case, rival], 2)}
            for case, its_case, rival, most in AIMS if (case, "violin") in median and (its_case, rival) in median]


def inside(systems: list[str]) -> None:
    report = Report("tunnels")
    for system in systems:
        print(f"measuring {system}")
        with Lab() as lab:
            connect(lab, system, "10.77.0.{}/24")
            report.add("stream", system, "instructions", "a byte", [n / BLOCK for _, n in measure(lab, BLOCK, 64, 2)])
            report.add("small", system, "instructions", "a round trip", [n for _, n in measure(lab, 64, 1, 600)])
            report.add("medium", system, "instructions", "a round trip", [n for _, n in measure(lab, 4096, 1, 200)])
            full_link(lab, report, "full-link", system)
        report.write(show=False)  # so that a later failure loses nothing

    if "violin" in systems:
        print("measuring violin over IPv6")
        with Lab(conf=lambda n: {"listen": "::", "advertise": f"[fd77::{n}]:7411"}) as lab:
            connect(lab, "violin", "fd77::{}/64 nodad")
            full_link(lab, report, "full-link-ipv6", "violin")
        print("measuring violin over a bond")
        with Lab() as lab:
            bond(lab, report)

    report.notes = {"definitions": __doc__, "kernel": os.uname().release, "aims": aims(report)}
    report.write()
    for aim in report.notes["aims"]:
        print("{case}: {ratio} times {beside}; the aim is at most {at_most}".format(**aim))


def outside() -> bool:
    systems = (os.environ.get("SYSTEMS") or ",".join(SYSTEMS)).split(",")
    if not set(systems) <= set(SYSTEMS):
        sys.exit(f"SYSTEMS must be some of {','.join(SYSTEMS)}")

    install(["ethtool", "kmod"])
    env = {"VIOLIN": os.environ["VIOLIN"], "LOAD": os.environ["LOAD"], "RUNS": str(RUNS), "QUIET": "1",
           "LAB_LOGS": f"{counting_machine.RESULTS}/tunnels-logs"}
    return counting_machine.run([os.path.abspath(__file__), *systems], env, MODULES, ["wireguard-tools"])


if __name__ == "__main__":
    if sys.argv[1:]:
        inside(sys.argv[1:])
    elif not outside():
        sys.exit(1)
