#!/usr/bin/env python3
"""A domain of the latest release (RELEASED=PROGRAM) is upgraded host by host while jobs run, wait and are parked."""
import json
import subprocess
from pathlib import Path

from harness import main, test
from lab import Lab, wait_for
from mortal import running_on
from releases import RELEASED, form, upgrade

lab = Lab(hosts=2, cpus=2, memory=4096, settings={"settle-time": 0, "evaluation-period": 1})
first, second = lab.hosts
first.program = second.program = RELEASED


def creation(job, run_time):
    """The job needs all CPUs."""
    return f"env create {job} --guests 2 --vcpus 2 --memory 64 --kernel vmlinuz --run-time {run_time}".split()


def nodes(job):
    return [(host, name) for host in lab.hosts for name in running_on(host) if name.startswith(f"{job}-")]


def compute(job):
    wait_for(f"{job} has its nodes", lambda: len(nodes(job)) == 2, 120)
    for host, name in nodes(job):
        host.sim(f"load {name} cpu=200")


def states_on(host):
    answer = host.violin("queue", "--json", check=False)
    return {} if answer.returncode else {job["name"]: job["state"] for job in json.loads(answer.stdout)["jobs"]}


def await_states(**states):
    """Both hosts say so, and so do their hypervisors."""
    def is_so():
        parked = {job: [host.sim_guest(name)["parked"] != "0" for host, name in nodes(job)] for job in states}
        expected = {job: [] if state == "waiting" else [state == "parked"] * 2 for job, state in states.items()}
        return parked == expected and all(states_on(host) == states for host in lab.hosts)

    wait_for(f"the queue is {states}", is_so, 120)


def await_all_three():
    lab.wait_members(2)
    await_states(long="parked", short="running", later="waiting")


@test
def the_release_has_three_jobs():
    """one runs, one is parked, and one waits"""
    form(lab)
    first.order("mode", "--domain", "auto")
    Path(kernel := f"{lab.dir}/vmlinuz").write_text("a kernel")
    first.order("image", "add", kernel)
    for job, run_time in ("long", "10h"), ("short", "1h"):
        first.order(*creation(job, run_time))
        compute(job)
    lab.spawn(first.ns, first.program, "-c", first.conf, *creation("later", "100h"), stdout=subprocess.DEVNULL,
              stderr=subprocess.DEVNULL)
    await_all_three()


@test
def one_host_is_upgraded():
    """each of the two is the representative in turn"""
    upgrade(first)
    await_all_three()
    for host in second, first:
        other = first if host is second else second
        host.stop()
        wait_for(f"{other.name} represents the domain", lambda: other.json("domains")["represents"], 120)
        host.start()
        await_all_three()


@test
def the_jobs_take_their_turns():
    """the first beside a host of the release, and the last when both hosts are upgraded"""
    first.order("env", "stop", "short")
    await_states(long="running", later="waiting")
    first.order("env", "start", "short", "1-2", "--run-time", "30m")  # The release takes these for all of its job.
    await_all_three()
    first.order("env", "stop", "short", "1-2")
    await_states(long="running", later="waiting")
    upgrade(second)
    lab.wait_members(2)
    await_states(long="running", later="waiting")

    second.order("env", "stop", "long")
    compute("later")
    await_states(later="running")


with lab:
    main()
