"""guest_traffic.py: guests' TCP streams and numbered datagrams, and what has arrived of them."""
import json
import os
import sys
from typing import Any

from lab import Lab, run, wait_for

# Each of these programs keeps its figures in a file.
KEEP = """
import json, os, select, socket, struct, sys, time
kept = 0
def keep(figures):
    global kept
    if time.monotonic() > kept + 0.05:
        with open(sys.argv[1] + ".new", "w") as f:
            json.dump(figures, f)
        os.rename(sys.argv[1] + ".new", sys.argv[1])
        kept = time.monotonic()
"""
SINK = KEEP + """
listener, got, buffer = socket.create_server(("", int(sys.argv[2])), backlog=64), {}, bytearray(1 << 18)
while True:
    for s in select.select([listener, *got], [], [], 0.1)[0]:
        if s is listener:
            got[s.accept()[0]] = 0
        else:
            got[s] += s.recv_into(buffer)
    keep(list(got.values()))
"""
POUR = """
import select, socket, sys
streams = [socket.create_connection((sys.argv[1], int(sys.argv[2]))) for _ in range(int(sys.argv[3]))]
block = bytes(1 << 18)
for s in streams:
    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"reno")
while True:
    for s in select.select([], streams, [])[1]:
        s.send(block, socket.MSG_DONTWAIT)
"""
COUNT = KEEP + """
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.setsockopt(socket.SOL_SOCKET, 33, 8 << 20)  # SO_RCVBUFFORCE
s.bind(("", int(sys.argv[2])))
got = {}
while True:
    if select.select([s], [], [], 0.1)[0]:
        flow, number = struct.unpack_from("II", s.recv(2048))
        got.setdefault(flow, []).append(number)
    keep(got)
"""
NUMBER = KEEP + """
ip, port, flows, numbers, size, every = sys.argv[2], *map(int, sys.argv[3:7]), float(sys.argv[7])
sockets = [socket.socket(socket.AF_INET, socket.SOCK_DGRAM) for _ in range(flows)]
for number in range(numbers):
    for flow, s in enumerate(sockets):
        s.sendto(struct.pack("II", flow, number).ljust(size), (ip, port))
    time.sleep(every)
"""


def guest_ns(lab: Lab, name: str) -> str:
    return f"{lab.prefix}g-{name}"


class Traffic:
    """A receiver in one guest, and its senders. All end with the `with`."""

    def __init__(self, lab: Lab, script: str, guest: str, ip: str, port: int) -> None:
        self.lab, self.ip, self.port = lab, ip, port
        self.path = os.path.join(lab.dir, f"traffic-{guest}-{port}")
        self.procs = [lab.in_guest(guest, sys.executable, "-S", "-c", script, self.path, str(port))]
        wait_for(f"{guest} listens", lambda: self.figures() is not None)

    def figures(self) -> Any:
        with open(self.path) as f:
            return json.load(f)

    def start(self, guest: str, script: str, *words: object) -> None:
        self.procs.append(self.lab.in_guest(guest, sys.executable, "-S", "-c", script, *map(str, words)))

    def __enter__(self) -> Any:
        return self

    def __exit__(self, *_: object) -> None:
        for p in reversed(self.procs):
            p.kill()
            p.wait()
        os.unlink(self.path)


class Streams(Traffic):
    """So many TCP streams, as fast as they go."""

    def __init__(self, lab: Lab, sender: str, receiver: str, ip: str, n: int, port: int = 5100) -> None:
        super().__init__(lab, SINK, receiver, ip, port)
        self.start(sender, POUR, ip, port, n)
        wait_for("all streams have begun", lambda: len(self.figures()) == n)

    def arrived(self) -> int:
        return sum(self.figures())

    def all_go_on(self) -> None:
        """Each gets more than the buffers on its way hold."""
        before = self.figures()
        wait_for("each stream goes on", lambda: all(b > a + (256 << 10) for a, b in zip(before, self.figures())), 120)


class Datagrams(Traffic):
    def __init__(self, lab: Lab, receiver: str, ip: str, port: int) -> None:
        super().__init__(lab, COUNT, receiver, ip, port)

    def send(self, guest: str, numbers: int, flows: int = 1, size: int = 64, every: float = 0) -> None:
        """Returns when all have been sent."""
        run("ip", "netns", "exec", guest_ns(self.lab, guest), sys.executable, "-S", "-c", NUMBER, "",
            self.ip, self.port, flows, numbers, size, every)

    def came(self, flow: int = 0) -> list[int]:
        return self.figures().get(str(flow), [])
