"""The demo's parallel jobs: it orders them on one site, measures them, and draws who has run where.

A job goes at the pace of its slowest guest. That pace is read from the simulated hypervisors' CPU counters,
so no figure comes from Violin itself."""
import collections
import dataclasses
import time
from typing import Optional

from lab import Host

VCPUS = 4  # of each guest
TICK = 0.25  # seconds between two readings
ALONE, IDLE = 0.8, 0.1  # parts of a host's used CPU time, and of a guest's CPUs
SHARED_CELL, IDLE_CELL = "░", "·"


@dataclasses.dataclass
class Job:
    name: str
    guests: int
    work_s: float  # on CPUs of its own
    run_time: str  # its owner's estimate
    ordered_s: float  # after the start of the demo
    memory_mib: int = 256  # of each node
    node: int = 0  # if it is only this node of a cluster that exists

    @property
    def label(self) -> str:
        return f"{self.name}[{self.node}]" if self.node else self.name

    def nodes(self) -> list[str]:
        return [f"{self.name}-{n}" for n in ([self.node] if self.node else range(1, self.guests + 1))]


def listed(host: Host) -> list[dict[str, str]]:
    return [dict(word.split("=", 1) for word in item.split()) for item in host.sim("list").split(";") if item.strip()]


class Site:
    """The hosts on which the jobs may run. Commands are given on the first."""

    def __init__(self, hosts: list[Host], takes_turns: bool) -> None:
        self.hosts, self.takes_turns = hosts, takes_turns
        self.began = 0.0
        self.is_over = False  # so the jobs give up
        self.counters: dict[tuple[Host, str], float] = {}
        self.done_s: dict[str, float] = {}  # of the jobs that have begun
        self.took_s: dict[str, float] = {}  # from their order to their end
        # For each host and second, the CPU seconds of each job.
        self.used: dict[tuple[Host, int], collections.Counter] = collections.defaultdict(collections.Counter)

    def now(self) -> float:
        return time.monotonic() - self.began

    def load(self, guest: str, words: str) -> None:
        for host in self.hosts:
            if any(g["name"] == guest and g["state"] == "running" for g in listed(host)):
                host.sim(f"load {guest} {words}")

    def start(self, job: Job) -> None:
        """Without turns, an order that lacks memory is refused, so it is repeated."""
        words = ["start", job.name, job.node] if job.node else [
            "create", job.name, "--guests", job.guests, "--vcpus", VCPUS, "--memory", job.memory_mib,
            "--kernel", "vmlinuz"]
        words += ["--run-time", job.run_time] * self.takes_turns
        while self.hosts[0].order("env", *words, check=self.takes_turns).returncode and not self.is_over:
            time.sleep(1)

    def stop(self, job: Job) -> None:
        self.hosts[0].order("env", "stop", job.name, *([job.node] if job.node else []))

    def run(self, job: Job) -> None:
        """Returns when its work is done."""
        for node in job.nodes():
            self.load(node, f"cpu={100 * VCPUS}")
        self.done_s[job.label] = 0
        while self.done_s[job.label] < job.work_s and not self.is_over:
            time.sleep(TICK / 4)

        self.took_s[job.label] = self.now() - job.ordered_s
        for node in job.nodes():
            self.load(node, "cpu=1")

    def measure(self, jobs: list[Job]) -> None:
        got: collections.Counter = collections.Counter()
        for host in self.hosts:
            for g in listed(host):
                counter = float(g["cpu_ms"]) / 1000
                seconds = counter - self.counters.get((host, g["domid"]), counter)
                self.counters[host, g["domid"]] = counter
                got[g["name"]] += seconds
                self.used[host, int(self.now())][g["name"].split("-")[0]] += seconds

        for job in jobs:
            if job.label in self.done_s:
                self.done_s[job.label] += min(got[node] for node in job.nodes()) / VCPUS

    def cell(self, host: Host, second: int) -> str:
        used = self.used[host, second]
        total = sum(used.values())
        first: Optional[str] = max(used, key=used.__getitem__, default=None)
        if not first or total < IDLE * VCPUS:
            return IDLE_CELL
        return first[0] if used[first] >= ALONE * total else SHARED_CELL

    def row(self, host: Host, seconds: int) -> str:
        return "".join(self.cell(host, second) for second in range(seconds))
