#!/usr/bin/env python3
"""bench_boot.py: what it costs a host to start all its guests after a power cut. Each guest has one disk.
The processes are real, and the hypervisor is simulated. GUESTS (a list), HOSTS and RUNS change the figures."""
import os
import sys
import time

here = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [here, os.path.join(os.path.dirname(here), "net")]
from lab import Lab, call, wait_for  # noqa: E402
from mortal import cut_power, running_on  # noqa: E402
from report import Report  # noqa: E402

SIZES = [int(n) for n in os.environ.get("GUESTS", "100 1000").split()]
HOSTS, RUNS = (int(os.environ.get(name, 3)) for name in ("HOSTS", "RUNS"))
OF_ONE_ENV = 50
SETTLE = 5  # seconds for the records of the last starts
DEFINITIONS = {"time": "from the start of Violin until all guests run",
               "cpu": f"of daemon and agent, from their start until {SETTLE} s after that",
               "memory": "the sum of their peaks of resident memory"}


def cpu(pid):
    """Seconds, with threads that have ended. /proc has only clock ticks, so this reads the process's CPU clock."""
    return time.clock_gettime(~pid << 3 | 2)


def peak_mib(pid):
    with open(f"/proc/{pid}/status") as status:
        return next(int(line.split()[1]) for line in status if line.startswith("VmHWM:")) / 1024


def make_guests(lab, host, count):
    wait_for("it has its hypervisor", lambda: call(host.socket, "status", {})["hypervisor"]["state"] == "there")
    for name, content in ("vmlinuz", b"a kernel"), ("root", bytes(range(256)) * 32):
        with open(f"{lab.dir}/{name}", "wb") as image:
            image.write(content)
        host.violin("image", "add", image.name)

    for first in range(0, count, OF_ONE_ENV):
        host.order("env", "create", f"e{first}", "--guests", str(min(OF_ONE_ENV, count - first)),
                   "--kernel", "vmlinuz", "--memory", "64", "--copy", "root:1M")


def boot(host, count):
    began = time.monotonic()
    host.start()
    wait_for("all guests run", lambda: len(running_on(host)) == count, 600, every=0.5)
    took = time.monotonic() - began

    time.sleep(SETTLE)
    pids = host.pid_of("peer-child"), host.pid_of("agent")
    return took, sum(map(cpu, pids)), sum(map(peak_mib, pids))


def main():
    report = Report("boot")
    report.notes["definitions"] = DEFINITIONS
    for count in SIZES:
        with Lab(hosts=HOSTS, cpus=64, memory=262144) as lab:
            lab.form()
            host, *others = lab.hosts
            for other in others:  # They only answer whether they have the guests.
                other.violin("drain", other.name)
            make_guests(lab, host, count)
            runs = []
            for _ in range(RUNS):
                cut_power(host)
                runs.append(boot(host, count))
        for metric, unit, values in zip(DEFINITIONS, ("s", "s", "MiB"), zip(*runs)):
            report.add(f"hosts={HOSTS} guests={count}", "violin", metric, unit, values)
    report.write()


if __name__ == "__main__":
    main()
