#!/usr/bin/env python3
"""What many jobs cost while nothing changes, and how soon the queue has a burst of them. Real peers, default settings.

CASES chooses among `waiting`, `running` and `burst`. SECONDS is the time of each measurement."""
import contextlib
import json
import os
import sys
import time
from collections.abc import Iterator
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "net"))
from lab import Host, Lab, call, run, wait_for  # noqa: E402
from report import Report  # noqa: E402

CASES = os.environ.get("CASES", "waiting running burst").split()
SECONDS = int(os.environ.get("SECONDS", 60))
SETTLES_S = 80  # until the switch has ended its quick repetitions, and new nodes no longer count as booting


@contextlib.contextmanager
def domain(cpus: int) -> Iterator[Lab]:
    with Lab(hosts=3, cpus=cpus, memory=65536, settings={"mode": "auto"}) as lab:
        lab.form()
        Path(lab.dir, "vmlinuz").write_text("a kernel")
        for host in lab.hosts:
            host.order("image", "add", f"{lab.dir}/vmlinuz")
            wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in host.json("members")))
        yield lab


def queue(lab: Lab) -> list[dict]:
    answer = lab.hosts[0].violin("queue", "--json", check=False)
    return json.loads(answer.stdout)["jobs"] if answer.returncode == 0 else []


def submit(host: Host, name: str, guests: int, vcpus: int, hours: int) -> None:
    """Returns once the host has accepted the command. It refuses one while it is busy with eight others."""
    params = {"name": name, "kernel": "vmlinuz", "guests": guests, "vcpus": vcpus, "memory_mib": 64,
              "run_time_s": 3600 * hours}
    wait_for(f"{name} is accepted", lambda: call(host.socket, "env.make", params), 600, 0.05)


def compute(lab: Lab, name: str, guests: int, vcpus: int) -> None:
    for node in (f"{name}-{n + 1}" for n in range(guests)):
        wait_for(f"{node} runs", lambda: lab.where(node), 600)[0].sim(f"load {node} cpu={100 * vcpus}")


def fill(lab: Lab, vcpus: int) -> None:
    """A short job takes all CPUs, so that the longer ones wait."""
    submit(lab.hosts[0], "first", len(lab.hosts), vcpus, 1)
    compute(lab, "first", len(lab.hosts), vcpus)


def cpu_seconds(host: Host) -> float:
    threads = Path(f"/proc/{host.pid_of('peer-child')}/task").glob("*/schedstat")
    return sum(int(stat.read_text().split()[0]) for stat in threads) / 1e9


def packets(host: Host) -> int:
    lines = run("ip", "netns", "exec", host.ns, "cat", "/proc/net/snmp").stdout.splitlines()
    names, values = (line.split() for line in lines if line.startswith("Udp:"))
    return int(values[names.index("OutDatagrams")])


def measure(report: Report, lab: Lab, state: str, jobs: int) -> tuple[float, float]:
    """Returns the CPU time of the busiest daemon, and the packets of all, each for one second."""
    wait_for(f"{jobs} jobs are {state}", lambda: sum(job["state"] == state for job in queue(lab)) == jobs, 600, 1)
    time.sleep(SETTLES_S)

    before = [(cpu_seconds(host), packets(host)) for host in lab.hosts]
    time.sleep(SECONDS)
    cpu = max(cpu_seconds(host) - had for host, (had, _) in zip(lab.hosts, before)) / SECONDS
    sent = sum(packets(host) - had for host, (_, had) in zip(lab.hosts, before)) / SECONDS

    report.add(f"{state}={jobs}", "violin", "cpu", "% of a core", [100 * cpu])
    report.add(f"{state}={jobs}", "violin", "packets", "1/s", [sent])
    return cpu, sent


def compare(report: Report, state: str, few: tuple[float, float], many: tuple[float, float]) -> None:
    for metric, of_few, of_many in zip(("cpu", "packets"), few, many):
        report.add(state, "violin", metric, "many ÷ few", [of_many / of_few])


def waiting(report: Report) -> None:
    figures = []
    with domain(cpus=8) as lab:
        fill(lab, 8)
        for had, jobs in (0, 40), (40, 400):
            for n in range(had, jobs):
                submit(lab.hosts[1], f"job{n}", 2, 8, 100)
            figures.append(measure(report, lab, "waiting", jobs))
    compare(report, "waiting", *figures)


def running(report: Report) -> None:
    figures = []
    with domain(cpus=128) as lab:
        for had, jobs in (0, 30), (30, 300):
            for n in range(had, jobs):
                submit(lab.hosts[n % 3], f"job{n}", 1, 1, 100)
            for n in range(had, jobs):
                compute(lab, f"job{n}", 1, 1)
            figures.append(measure(report, lab, "running", jobs))
    compare(report, "running", *figures)


def burst(report: Report) -> None:
    with domain(cpus=8) as lab:
        fill(lab, 8)
        began = time.monotonic()
        for n in range(500):
            submit(lab.hosts[1], f"job{n}", 2, 8, 100)
        accepted = time.monotonic() - began
        wait_for("the queue has all", lambda: len(queue(lab)) == 501, 600, 0.1)
        listed = time.monotonic() - began

    report.add("burst=500", "violin", "accepted", "s", [accepted])
    report.add("burst=500", "violin", "listed", "s", [listed])
    report.add("burst", "violin", "listed", "÷ accepted", [listed / accepted])


def main() -> None:
    report = Report("queue")
    for case in waiting, running, burst:
        if case.__name__ in CASES:
            case(report)
    report.write()


if __name__ == "__main__":
    main()
