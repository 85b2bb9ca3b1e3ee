#!/usr/bin/env python3
"""The decisions of deploy/examples/slurm, on virtual time and without Slurm. `make check-slurm` has the real one."""
import dataclasses
import os
import pathlib
import random
import subprocess
import sys
import tempfile
from unittest import mock

from harness import main, test
from lab import ROOT

sys.path[:0] = [os.path.join(ROOT, "deploy/examples/slurm", folder) for folder in ("", "guest")]
import create  # noqa: E402
import slurm  # noqa: E402
import turns  # noqa: E402
import violin  # noqa: E402
from violin import Guest, Refusal, Turn  # noqa: E402


class World:
    """A cluster of four saved nodes. It notes what the planner asks for, and a test makes that come true."""

    def __init__(self):
        self.cluster = violin.Cluster(4, dict.fromkeys(range(1, 5), Guest.SAVED), vcpus=4)
        self.nodes = dict.fromkeys(range(1, 5), slurm.Node(responds=True))
        self.jobs, self.commands, self.done = {}, [], []
        self.planner = turns.Planner(self, self)
        assert self.round() == []

    def __getattr__(self, name):
        """Stands for the other methods of Slurm, and for release()."""
        return lambda what, *words: self.done.append(" ".join(map(str, (name, getattr(what, "id", what), *words))))

    def give(self, verb, nodes, *options):
        self.commands.append((verb, nodes))
        self.done.append(" ".join([verb, ",".join(map(str, sorted(nodes))), *options]))

    def under_way(self, nodes):
        return {verb for verb, its in self.commands if its & nodes}

    def set_comment(self, job, text):
        self.change(job.id, comment=text)

    def extend(self, job, minutes):
        self.change(job.id, limit_min=job.limit_min + minutes)
        return True

    def set_down(self, node, why):
        self.nodes[node] = slurm.Node(responds=True, is_down=True, reason=slurm.MARK + why)
        self.done.append(f"down {node}")

    def set_reason(self, node, why):
        self.nodes[node] = dataclasses.replace(self.nodes[node], reason=slurm.MARK + why)

    def submit(self, job, nodes, limit_min, cpus=None, state="CONFIGURING"):
        self.jobs[job] = slurm.Job(job, state, frozenset(nodes), cpus or 4 * len(nodes), limit_min, "bob", "name")

    def change(self, job, **fields):
        self.jobs[job] = dataclasses.replace(self.jobs[job], **fields)

    def round(self, seconds=1):
        self.done = []
        self.planner.plan(seconds, list(self.jobs.values()), dict(self.nodes), self.cluster)
        return self.done

    def finish(self, guests=None, refusal=None):
        verb, nodes = self.commands.pop(0)
        self.cluster.guests |= dict.fromkeys(nodes, guests) if guests else {}
        self.planner.finished(verb, nodes, refusal)

    def run(self, job, nodes, limit_min, cpus=None):
        self.submit(job, nodes, limit_min, cpus)
        assert self.round()[0].startswith("start")
        self.finish(Guest.RUNNING)
        assert self.round() == [f"release {job}"]
        self.change(job, state="RUNNING")


def after(world, seconds):
    return [said for _ in range(seconds) for said in world.round()]


@test
def a_job_begins_only_in_its_own_turn():
    w = World()
    w.run(1, {1, 2}, 7 * 24 * 60)
    del w.jobs[1]
    w.submit(2, {1, 2}, 5)
    assert w.round() == ["stop 1,2 --save"] and w.round() == []
    w.finish(Guest.SAVED)
    assert w.round() == ["start 1,2 --run-time 300s"]
    w.cluster.turns[1] = Turn("waiting", why="other jobs have the CPUs")
    assert after(w, 100) == [] and w.jobs[2].comment == "Violin: waiting, since other jobs have the CPUs"
    w.finish(Guest.RUNNING)
    assert w.round() == ["release 2"] and w.jobs[2].comment == ""


@test
def a_withdrawal_that_overtakes_its_start_is_repeated():
    w = World()
    w.submit(1, {1, 2}, 5)
    w.round()
    del w.jobs[1]
    assert w.round() == ["stop 1,2 --save"]
    w.commands.reverse()
    w.finish()
    assert w.round() == ["stop 1,2 --save"]


@test
def only_a_final_refusal_fails_a_job():
    """and not while a host is away, which it may fit"""
    for reason, all_answer, fails in ("invalid", True, True), ("invalid", False, False), ("full", True, False):
        w = World()
        w.cluster.all_hosts_answer = all_answer
        w.submit(1, {1}, 5)
        w.round()
        w.finish(refusal=Refusal("no", reason))
        assert ("fail 1 no" in w.done) == fails
        assert fails or after(w, 30) == ["start 1 --run-time 300s"]

    w = World()
    w.cluster.most_run_time_s = 3600
    w.submit(1, {1}, 61)
    assert w.round() == ["fail 1 the grant allows a time limit of at most 60 minutes"]


@test
def a_sweep_keeps_its_turn():
    """its estimate is that of all its jobs, and a lone short job gets the spare nodes"""
    w = World()
    for job in range(1, 201):
        w.submit(job, {1} if job <= 4 else (), 5, 1, "CONFIGURING" if job <= 4 else "PENDING")
        w.change(job, reason="Resources")
    w.submit(300, (), 10, 1, "PENDING")
    w.change(300, reason="Priority")
    assert w.round() == ["start 1 --run-time 15000s", "set_partition 300 short"]
    w.finish(Guest.RUNNING)

    w.jobs = {job: w.jobs[job] for job in range(5, 201)}
    assert w.round() == []
    w.change(5, state="CONFIGURING", nodes=frozenset([1]))
    assert w.round() == ["release 5"]
    w.jobs.clear()
    assert after(w, 10) == ["stop 1 --save"]


@test
def a_limit_grows_by_the_time_in_which_the_job_stood_still():
    """also while the head did, and a requeued job has its own limit again"""
    w = World()
    w.run(1, {1}, 10)
    after(w, 300)
    assert w.jobs[1].limit_min == 10
    w.cluster.turns[1] = Turn("parked")
    after(w, 170)
    assert w.jobs[1].limit_min == 13
    w.cluster.turns.clear()
    w.round(3600)
    assert w.jobs[1].limit_min == 73
    w.change(1, state="PENDING", nodes=frozenset())
    w.round()
    assert w.jobs[1].limit_min == 10


@test
def a_silent_host_costs_a_job_only_after_a_while():
    """a saved node may come back with its host, and one whose job was requeued must boot"""
    for last_seen, patience in (Guest.RUNNING, turns.SILENT_MOST_S), (Guest.SAVED, turns.REBOOT_MOST_S):
        w = World()
        w.run(1, {1}, 600)
        w.cluster.guests[1] = last_seen
        w.round()
        w.commands.clear()
        del w.cluster.guests[1], w.cluster.guests[2]
        w.cluster.all_hosts_answer = False
        assert after(w, patience - 1) == ["down 2"] and w.round() == ["down 1"]

        w.jobs.clear()
        w.cluster.guests |= {1: last_seen, 2: Guest.SAVED}
        assert w.round() == ["stop 1 --force", "set_idle 2"]


@test
def a_node_that_never_registers_is_made_anew():
    w = World()
    w.cluster.guests[3] = Guest.OFF
    assert after(w, 20) == ["down 3", "stop 3 --force"]
    w.finish()
    assert w.round() == ["start 3 --run-time 60s"]
    w.finish(Guest.RUNNING)
    assert after(w, turns.BOOT_MOST_S) == [] and w.round() == ["rebuild 3 --yes"]


@test
def a_cancelled_job_s_saved_nodes_get_a_brief_turn():
    """and slurmctld is reminded until they have ended it"""
    w = World()
    w.run(1, {1}, 600)
    w.cluster.guests[1] = Guest.SAVED
    w.change(1, state="COMPLETING")
    assert w.round() == ["stop 1 --save"]
    w.finish()
    assert w.round() == ["start 1 --run-time 60s"]
    w.finish(Guest.RUNNING)
    assert after(w, 2 * turns.PING_EVERY_S) == [f"ping {frozenset([1])}"] * 2


@test
def a_drained_node_is_left_alone():
    w = World()
    w.nodes[1] = w.nodes[2] = slurm.Node(responds=False, is_drained=True, reason="new kernel")
    w.cluster.guests[1] = Guest.RUNNING
    assert after(w, 60) == []


@test
def slurms_words_are_read():
    rng = random.Random(1)
    for _ in range(200):
        nodes = sorted(rng.sample(range(1, 65), rng.randint(2, 9)))
        assert slurm.parse_nodes(f"a-1-[{','.join(map(str, nodes))}]") == set(nodes)
    for text, nodes in {"": (), "job-7": [7], "a-1-12": [12], "job-[1-3,9]": [1, 2, 3, 9], "2-3,5": [2, 3, 5]}.items():
        assert slurm.parse_nodes(text) == set(nodes), text
    for text, minutes in {"1:00": 1, "2:30:00": 150, "1-12:00:00": 2160, "UNLIMITED": slurm.UNLIMITED_MIN}.items():
        assert slurm.parse_limit(text) == minutes, text
    assert not violin.parse_refusal("ssh: connect to host h port 22: Connection refused\n").is_final


@test
def a_command_that_hangs_doesnt_end_the_service():
    """while it makes a job fail: neither one of Slurm, nor a script that the job's user has stopped"""
    job = slurm.Job(1, "CONFIGURING", frozenset([1]), 1, 10, "root", "test")
    for shown in "", "   StdOut=/home/bob/slurm-1.out":
        def hangs(words, shown=shown, **more):
            if words[1] == "show":
                return subprocess.CompletedProcess(words, 0, shown)
            raise subprocess.TimeoutExpired(words, more["timeout"])

        with mock.patch("subprocess.run", side_effect=hangs) as run:
            slurm.Slurm("job").fail(job, "it never fits")
        assert run.call_count == 3, run.mock_calls


@test
def the_file_is_checked():
    """and the head's files fit into a seed"""
    text = pathlib.Path(ROOT, "deploy/examples/slurm/slurm.env").read_text()
    with tempfile.NamedTemporaryFile("w") as f:
        for line, refusal in {"guests = 65": "use 1 to 64", "name = A_b": "small letters", 'host = "a b"': "not a host",
                              "head = no": "needs a head", "user-data = x": "sets itself",
                              "owner =": "needs a value"}.items():
            pathlib.Path(f.name).write_text(f"{text}{line}\n")
            try:
                create.read_settings(pathlib.Path(f.name))
            except create.Failure as failure:
                assert refusal in str(failure), failure
            else:
                raise AssertionError(line)

    files = {path.name: path.read_bytes() for path in create.GUEST.glob("*.*")}
    assert len(create.user_data("head", "job", files)) < 28000


main()
