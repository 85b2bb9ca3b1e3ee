#!/usr/bin/env python3
"""bench_bulk.py: how fast a guest's memory, a disk and an image go from host to host, beside iperf3 and scp.

All send random bytes, which can't be packed; bench_migrate.py has real guests.

Two hosts in namespaces of one machine. All go the same way, one after another in each round, and nothing is on a disk: the
files are in /dev/shm. `idle` is the same with nothing sent. Of each:
  speed      of the middle 80 % of the bytes that arrive at the second host, so that no beginning or end counts
  by_iperf3  the speed divided by that of iperf3, one unencrypted TCP stream, in the same round
  cpu        CPU seconds of all processes on both hosts for each 10^9 bytes, beginning and end included; an image's every
             byte is hashed twice
  lag        how long each peer's event loop takes to answer meanwhile: the 99th percentile of the cheapest question at its
             control socket, asked every 5 ms by a process that no other keeps waiting; the worse host counts
SIZE (1500) is in MiB, ROUNDS (5); QUICK=1: 500 MiB, two rounds. ONLY=guest,disk leaves scp and the others out. iperf3 and
openssh-server are installed, but don't start on this machine; INSTALL=0 installs nothing."""
import os, signal, statistics, subprocess, sys, tempfile, time

here = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [here, os.path.join(os.path.dirname(here), "net")]
from lab import Lab, run, wait_for
from packages import install
from real_memory import RealGuest
from report import Report
from ssh_server import Sshd, install_ssh

QUICK = os.environ.get("QUICK") == "1"
MIB = 1 << 20
SIZE = int(os.environ.get("SIZE", "500" if QUICK else "1500"))
ROUNDS = int(os.environ.get("ROUNDS", "2" if QUICK else "5"))
ONLY = os.environ.get("ONLY", "scp,guest,disk,image").split(",")
WAYS = ["iperf3", *(w for w in ONLY if w and w != "iperf3")]
METRICS = {"speed": "GB/s", "by_iperf3": "", "cpu": "s/GB", "lag": "ms"}

TICK = os.sysconf("SC_CLK_TCK")

ARRIVED = """
import time
while True:
    print(time.monotonic(), open("/sys/class/net/eth0/statistics/rx_bytes").read().strip(), flush=True)
    time.sleep(0.01)
"""
ASK = """
import os, socket, sys, time
os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
s = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
s.connect(sys.argv[1])
while True:
    began = time.monotonic()
    s.sendall(b"\\x94\\x00\\x01\\xa8mode.get\\x80")
    s.recv(65536)
    print(time.monotonic() - began, flush=True)
    time.sleep(0.005)
"""


class Watch:
    """What arrives at the second host, and how long both peers take to answer, from `with` to its end."""

    def __init__(self, lab):
        self.lab, self.procs = lab, []

    def start(self, ns, *args):
        f = tempfile.TemporaryFile("w+")
        self.procs.append((self.lab.spawn(ns, sys.executable, "-c", *args, stdout=f), f))

    def __enter__(self):
        h1, h2 = self.lab.hosts
        self.start(h2.ns, ARRIVED)
        for h in (h1, h2):
            self.start(h.ns, ASK, h.socket)
        wait_for("all are at work", lambda: all(os.fstat(f.fileno()).st_size > 100 for _, f in self.procs), 30)
        self.seconds = -self.used()
        return self

    def used(self):
        """CPU seconds of all processes on both hosts, and of those that this one has started there."""
        own = {p.pid for p, _ in self.procs}
        total = sum(os.times()[2:4])
        for pid in {pid for h in self.lab.hosts for pid in h.pids()} - own:
            try:
                total += sum(map(int, open(f"/proc/{pid}/stat").read().rsplit(")", 1)[1].split()[11:15])) / TICK
            except OSError:
                pass  # it has just ended
        return total

    def __exit__(self, *_):
        self.seconds += self.used()
        texts = []
        for p, f in self.procs:
            os.killpg(p.pid, signal.SIGTERM)
            p.wait()
            f.seek(0)
            texts.append([l.split() for l in f.read().splitlines(keepends=True) if l.endswith("\n")])
        self.arrived = [(float(t), int(n)) for t, n in texts[0]]
        self.lags = [sorted(float(t) * 1000 for t, in x) for x in texts[1:]]

    def speed(self):
        """GB/s"""
        first, all_ = self.arrived[0][1], self.arrived[-1][1] - self.arrived[0][1]
        assert all_ > 0.9 * SIZE * MIB, f"only {all_ / MIB:.0f} MiB have arrived"
        middle = [(t, n) for t, n in self.arrived if 0.1 * all_ <= n - first <= 0.9 * all_]
        return (middle[-1][1] - middle[0][1]) / (middle[-1][0] - middle[0][0]) / 1e9

    def cpu(self):
        """CPU seconds for each GB"""
        return self.seconds * 1e9 / (self.arrived[-1][1] - self.arrived[0][1])

    def lag(self):
        """ms: the 99th percentile at the worse host"""
        return max(x[int(len(x) * 0.99)] for x in self.lags)


class Bulk:
    def __init__(self, lab):
        self.lab, (self.h1, self.h2) = lab, lab.hosts
        self.file = os.path.join(lab.dir, "root.img")
        self.make_file()
        if "scp" in WAYS:
            self.sshd = Sshd(lab, self.h2, self.h1)
        self.bridge = self.h1.json("env", "create", "e")["bridge"]
        wait_for("both know it", lambda: self.h2.json("env", "list"), 30)
        lab.spawn(self.h2.ns, "iperf3", "-s", stdout=subprocess.DEVNULL)

    def make_file(self):
        with open(self.file, "wb") as f:
            for _ in range(SIZE):
                f.write(os.urandom(MIB))
        if "image" in WAYS:
            self.hash = self.h1.violin("image", "add", self.file, "--name", "root", timeout=600).stdout.strip()

    def iperf3(self):
        wait_for("iperf3 answers", lambda: self.lab.spawn(self.h1.ns, "iperf3", "-c", self.h2.ip, "-n", f"{SIZE}M",
                                                         stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL).wait() == 0, 60)

    def scp(self):
        self.sshd.push(self.file, "/dev/null")

    def prepare(self, way):
        """What would count as CPU time otherwise."""
        if way == "guest":
            guest = RealGuest(self.lab, self.h1, "g", [self.file], bridge=self.bridge)
            self.h2.sim(f"reserve uuid={guest.uuid} memory={guest.mib}")
        elif way == "disk":
            self.h1.violin("disk", "create", "root", f"{SIZE}M")
            run("dd", f"if={self.file}", f"of={self.h1.json('disk', 'show', 'root')['device']}", "bs=1M", "conv=notrunc")
            self.lab.guest(self.h1, "g", bridge=self.bridge, memory=32, maxmem=32, used=16, disk="root")

    def guest(self):
        self.move()

    def disk(self):
        self.move()
        for h in self.lab.hosts:
            h.violin("disk", "remove", "root", "--force")

    def move(self):
        wait_for("the guest is listed", lambda: [g for g in self.h1.json("guests") if g["name"] == "g" and g["movable"]], 60)
        self.h1.order("migrate", "g", self.h2.name, timeout=600)
        self.h2.sim("destroy g")
        wait_for("it is gone", lambda: not any(h.json("guests") for h in self.lab.hosts), 60)

    def image(self):
        self.h2.violin("image", "fetch", self.hash, timeout=600)
        self.h2.violin("image", "remove", self.hash, "--yes")

    def idle(self):
        time.sleep(3)


def main():
    install_ssh()
    install(["iperf3"], services=["iperf3.service"])
    tempfile.tempdir = "/dev/shm"
    got = {w: {m: [] for m in METRICS} for w in ("idle", *WAYS)}
    with Lab(hosts=2, memory=SIZE * 3, settings={"mode": "observe"}) as lab:
        lab.form()
        bulk = Bulk(lab)
        for r in range(ROUNDS):
            for way, figures in got.items():
                bulk.prepare(way)
                with Watch(lab) as w:
                    getattr(bulk, way)()
                figures["lag"].append(w.lag())
                if way != "idle":
                    figures["speed"].append(w.speed())
                    figures["by_iperf3"].append(w.speed() / got["iperf3"]["speed"][-1])
                    figures["cpu"].append(w.cpu())
            print(f"round {r + 1} of {ROUNDS}", flush=True)
    write(got)


def write(got):
    report = Report("bulk")
    print("medians   " + "".join(f"{m + ' ' + u:>16}" for m, u in METRICS.items()))
    for way, figures in got.items():
        if way != "idle":
            print(f"{way:10}" + "".join(f"{statistics.median(v):16.2f}" for v in figures.values()))
        for metric, v in figures.items():
            if v:
                report.add(f"{SIZE} MiB", way, metric, METRICS[metric], v)
    print(f"lag with nothing sent: {statistics.median(got['idle']['lag']):.2f} ms")
    report.notes = {"definitions": __doc__, "cpus": os.cpu_count()}
    report.write(show=False)


main()
