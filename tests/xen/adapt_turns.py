"""adapt_turns.py: two LAMMPS jobs take turns on two hosts of one CPU.

SHORT_STEPS and LONG_STEPS set their lengths. dom0 shares the one CPU, and an emulated migration takes a minute of it.
So the short job lasts for about the ten minutes of its `run-time`. The long one is only said to be long."""
import os
import re
import shlex
import time

import adapt_images
from adapt_images import GUEST_WORDS, MELT
from adapt_mpi import MEMORY
from facts import bridge, copies, fact, follows, found, running, state_of, wait_for
from xenlab import DOM0_MEM, JUMBO, XenHost, XenLab

STEPS = {"short": int(os.environ.get("SHORT_STEPS", 3200)), "long": int(os.environ.get("LONG_STEPS", 600))}
RUN_TIME = {"short": "10m", "long": "2h"}
AIM = 1.15
lab = first = second = None


class Host(XenHost):
    memory = DOM0_MEM + 640
    settings = {}


class Lab(XenLab):
    Host = Host


def make_lab(program):
    global lab, first, second
    lab = Lab(program, 2, "adapt-turns", calm=False, mtu=JUMBO)
    first, second = lab.hosts
    return lab


class Job:
    """One rank in that node, whose clock times it."""

    def __init__(self, host, node, steps):
        self.node, self.mark = node, f"job{time.monotonic_ns()}"
        simulate = f"orterun --allow-run-as-root -n 1 lmp -in /tmp/melt -var steps {steps} -log none -nocite"
        host.type(node, f"HOME=/ time -f '{self.mark} %x %e' {simulate} </dev/null 2>&1 | tail")

    def ended(self, host):
        return re.search(rf"^{self.mark} (\d+) ([\d.]+)", host.guest_log(self.node), re.M)

    def outcome(self, host):
        """Its result with all digits, and its seconds. Asking slows a host down, so it is done seldom."""
        end = wait_for(f"{self.node} ends its job", lambda: self.ended(host), 1800, 20)
        assert end[1] == "0", end.string[-2000:]
        return re.findall(r"^RESULT ([-+.\de ]+)", end.string, re.M)[-1], float(end[2])


def states():
    return {job["name"]: job["state"] for job in second.json("queue")["jobs"]}


def dom0_seconds(host):
    return float(host.sh("xl list 0").split()[-1])


def is_parked(host, name):
    """Xen shows a parked guest as paused, but for a moment in each second."""
    return any(state_of(host, name) == "paused" for _ in range(3))


def resumed():
    for host in lab.hosts:
        wait_for("all guests are idle, and may migrate",
                 lambda: all(g["movable"] and g.get("demand_pct", 99) < 20 for g in host.json("guests")))


@fact
@follows(None)
def jobs():
    """the nodes of two environments share a host; the other host has a node for comparison"""
    image = adapt_images.mpi_guest(lab.images)
    lab.boot(lab.hosts)
    for host in lab.hosts:
        host.configure(mode="observe")
    found(first, second)
    for env in STEPS:
        first.violin(f"env create {env}")

    nodes = ((second, "long", "long-1"), (first, "long", "long-2"), (first, "short", "short-1"))
    for n, (host, env, name) in enumerate(nodes, 1):
        wait_for("its bridge", lambda: any(x["name"] == env and "bridge" in x for x in host.json("env list")))
        host.create(name, bridge(host, env), f"00:16:3e:09:00:0{n}", MEMORY, MEMORY,
                    f"ip4=10.9.0.{n}/24 {GUEST_WORDS}", image=image)
        wait_for(f"{name} has booted", lambda: "DOMU-UP" in host.guest_log(name), 900)
        host.type(name, f"hostname {name}; printf '%s\\n' {shlex.join(MELT.splitlines())} >/tmp/melt")
    resumed()


def undisturbed():
    """The outcomes of the short and the long job."""
    short, long = Job(first, "short-1", STEPS["short"]), Job(second, "long-1", STEPS["long"])
    outcomes = short.outcome(first), long.outcome(second)
    second.sh("xl destroy long-1")
    return outcomes


def in_turns():
    """The same, and figures. The second host is only free once the long job is parked."""
    second.violin(f"drain {second.name}")
    for host in lab.hosts:
        host.violin("mode auto")
    for env, run_time in RUN_TIME.items():
        first.violin(f"env priority {env} --run-time {run_time}")
    long = Job(first, "long-2", STEPS["long"])
    wait_for("the long job has its turn", lambda: states() == {"long": "running"})

    before, began = dom0_seconds(first), time.monotonic()
    short = Job(first, "short-1", STEPS["short"])
    wait_for("the long job is parked", lambda: states() == {"short": "running", "long": "parked"})
    figures = {"parked_after_s": round(time.monotonic() - began)}
    wait_for("its node is paused", lambda: is_parked(first, "long-2"))

    second.violin(f"undrain {second.name}")
    wait_for("its copy begins", lambda: copies([second], "long-2"))
    assert is_parked(first, "long-2"), "it doesn't migrate while it is parked"
    wait_for("it runs on the other host", lambda: running([second], "long-2"), 600, 5)
    figures["resumed_after_s"] = round(time.monotonic() - began)
    assert not short.ended(first), figures

    short_outcome = short.outcome(first)
    figures["dom0_cpu_s"] = round(dom0_seconds(first) - before)
    return short_outcome, long.outcome(second), figures


@fact
@follows(jobs)
def turns():
    """a short job parks a long one, which migrates meanwhile; both end with the results of an undisturbed run"""
    (short_result, alone_s), (long_result, _) = undisturbed()
    short, long, figures = in_turns()
    figures |= {"alone_s": alone_s, "short_s": short[1], "ratio": round(short[1] / alone_s, 3)}
    assert (short[0], long[0]) == (short_result, long_result), figures
    assert figures["ratio"] <= AIM, figures
    return figures
