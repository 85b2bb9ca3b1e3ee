"""line.py: the line between the two hosts of a lab, with a rate, a delay and a queue."""
import dataclasses
import os
import re
import subprocess
import time

from lab import ROOT, run, wait_for

TOOLS = os.path.join(os.path.dirname(os.environ.get("VIOLIN") or os.path.join(ROOT, "build", "violin")), "tests")
RELAY = os.path.join(TOOLS, "line_relay")
# The hosts get the TCP of Debian 12, whatever this machine has.
BUFFERS = {"net.ipv4.tcp_rmem": "4096 131072 6291456", "net.ipv4.tcp_wmem": "4096 16384 4194304"}
CONGESTION = "cubic"


@dataclasses.dataclass(frozen=True)
class Shape:
    name: str
    mbit_s: int = 0  # 0: no limit
    round_trip_ms: int = 0
    queue_ms: int = 0  # what would wait longer is dropped


WAN = Shape("100 Mbit/s, 40 ms", 100, 40, queue_ms=40)
FAR = Shape("1 Gbit/s, 100 ms", 1000, 100, queue_ms=100)
LAN = Shape("1 Gbit/s", 1000, queue_ms=5)
FAST = Shape("no limit")


class Line:
    """A line without a delay is the kernel's tbf. One with a delay is line_relay.c: not every kernel has netem."""

    def __init__(self, lab, shape):
        self.lab = lab
        self.ports = [f"p{h.n}" for h in lab.hosts]
        self.counters = f"/proc/{lab.spawn(lab.under, 'sleep', 'infinity').pid}/net/dev"
        for h, other in zip(lab.hosts, reversed(lab.hosts)):
            run("ip", "netns", "exec", h.ns, "sysctl", *(f"{k}={v}" for k, v in BUFFERS.items()))
            run("ip", "-n", h.ns, "route", "add", other.ip, "dev", "eth0", "congctl", CONGESTION)

        if shape.round_trip_ms:
            self.add_relay(shape)
        elif shape.mbit_s:
            for port in self.ports:
                run("tc", "-n", lab.under, "qdisc", "add", "dev", port, "root", "tbf", "rate", f"{shape.mbit_s}mbit",
                    "burst", "256k", "latency", f"{shape.queue_ms}ms")
        wait_for("the line carries a ping", self.round_trip_ms)

    def link(self, *words):
        return run("ip", "-n", self.lab.under, "link", *words)

    def add_relay(self, shape):
        """The second host moves to a bridge of its own. No other process keeps the relay waiting."""
        self.lab.spawn(self.lab.under, "chrt", "--fifo", 1, RELAY, "near", "far", shape.mbit_s,
                       shape.round_trip_ms * 500, shape.queue_ms * 1000)
        wait_for("the relay has its devices", lambda: self.link("show", "far"))
        self.link("add", "name", "br1", "up", "type", "bridge", "forward_delay", "0")
        for port, bridge in (("near", "br0"), ("far", "br1"), (self.ports[1], "br1")):
            self.link("set", port, "master", bridge, "up")

    def carried(self):
        """Bytes that have reached either host. A superframe's headers count once."""
        with open(self.counters) as f:
            devices = dict(line.strip().split(":") for line in f if ":" in line)
        return sum(int(devices[port].split()[8]) for port in self.ports)

    def cut(self):
        """Breaks every TCP connection between the hosts, at both ends. What was on its way is lost."""
        for h, other in zip(self.lab.hosts, reversed(self.lab.hosts)):
            run("ip", "netns", "exec", h.ns, "ss", "--kill", "--tcp", "state", "established", "dst", other.ip)

    def round_trip_ms(self):
        near, far = self.lab.hosts
        said = run("ip", "netns", "exec", near.ns, "ping", "-q", "-c", 3, "-i", 0.05, "-W", 2, far.ip).stdout
        return float(re.search(r"= ([\d.]+)/", said)[1])

    def plain_tcp_mb_s(self, seconds=2):
        """The rate of one TCP stream, after it has run for as long already. The lab's end stops it."""
        near, far = self.lab.hosts
        socat = ("socat", "-u", "-b", 1 << 20)
        self.lab.spawn(far.ns, *socat, f"TCP-LISTEN:5001,bind={far.ip}", "/dev/null", stderr=subprocess.DEVNULL)
        self.lab.spawn(near.ns, *socat, "/dev/zero", f"TCP:{far.ip}:5001,retry=50,interval=0.1",
                       stderr=subprocess.DEVNULL)
        time.sleep(seconds)

        began, before = time.monotonic(), self.carried()
        time.sleep(seconds)
        return (self.carried() - before) / (time.monotonic() - began) / 1e6
