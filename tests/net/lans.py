"""LANs for the hosts of a lab: a switch with a station in a namespace, and hosts' bridges with a cable to it."""
import json

from lab import run, wait_for


class Lan:
    def __init__(self, lab, name, station):
        self.name, self.station, self.ns = name, station, f"{lab.prefix}g-{name}"
        run("ip", "netns", "add", self.ns)
        lab.namespaces.append(self.ns)
        self.ip("link", "add", "name", "sw", "address", f"02:00:00:00:00:{station[-2:]}", "type", "bridge")
        self.ip("addr", "add", f"{station}/24", "dev", "sw")
        self.ip("link", "set", "sw", "up")

    def ip(self, *words):
        run("ip", "-n", self.ns, *words)

    def cable(self, host, name="lan0"):
        run("ip", "-n", host.ns, "link", "add", name, "up", "type", "veth", "peer", f"c{host.n}", "netns", self.ns)
        self.ip("link", "set", f"c{host.n}", "master", "sw", "up")

    def bridge(self, host, bridge):
        """The host gets a bridge on this LAN."""
        run("ip", "-n", host.ns, "link", "add", "name", bridge, "up", "type", "bridge")
        self.cable(host)
        run("ip", "-n", host.ns, "link", "set", "lan0", "master", bridge)

    def join(self, other):
        self.ip("link", "add", "patch", "type", "veth", "peer", "name", "patch", "netns", other.ns)
        for lan in (self, other):
            lan.ip("link", "set", "patch", "master", "sw", "up")

    def port_of(self, mac):
        """Where the switch has learned an address."""
        known = json.loads(run("bridge", "-n", self.ns, "-j", "fdb", "show", "br", "sw").stdout)
        return next((e["ifname"] for e in known if e["mac"] == mac), None)


def reaches(ns, ip):
    return run("ip", "netns", "exec", ns, "ping", "-n", "-c", "1", "-W", "1", ip, check=False).returncode == 0


def silence(ns):
    """It sends nothing by itself, so that only Violin can tell switches where it is."""
    run("ip", "netns", "exec", ns, "sysctl", "-qw", "net.ipv6.conf.all.disable_ipv6=1")
    run("ip", "-n", ns, "neigh", "flush", "all")


SEND = """
import socket
s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
s.bind(("%s", 0))
for i in range(%d):
    s.send(b"\\xff" * 6 + s.getsockname()[4] + b"\\x88\\xb5" + bytes([i]) * 50)
"""


class Broadcasts:
    """Counts how often test frames arrive at an interface."""

    def __init__(self, ns, interface):
        self.ns = ns
        run("ip", "netns", "exec", ns, "nft", "-f", "-", input=f"""table netdev t {{
            counter seen {{}}
            chain c {{ type filter hook ingress device {interface} priority 0; ether type 0x88b5 counter name seen; }}
        }}""")

    def seen(self):
        out = run("ip", "netns", "exec", self.ns, "nft", "-j", "list", "counter", "netdev", "t", "seen").stdout
        return json.loads(out)["nftables"][1]["counter"]["packets"]

    def arrive(self, ns, interface, settle, n=20):
        """Sends n from elsewhere, and returns how many have come when settle() has made a round trip behind them."""
        before = self.seen()
        run("ip", "netns", "exec", ns, "/usr/bin/python3", "-c", SEND % (interface, n))
        wait_for("a round trip", settle, 30)
        return self.seen() - before
