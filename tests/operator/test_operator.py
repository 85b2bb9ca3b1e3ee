#!/usr/bin/env python3
"""The operator knows every command, and its judges can say no. No lab is needed."""
import collections
import os
import re
import sys
from pathlib import Path
from types import SimpleNamespace

sys.path.append(str(Path(__file__).resolve().parents[1] / "net"))

import lane  # noqa: E402, F401; it registers all actions
import refusals  # noqa: E402
from action import ACTIONS  # noqa: E402
from checks import Sample, growth  # noqa: E402
from excused import EXCUSED  # noqa: E402
from harness import main, test  # noqa: E402
from lab import ROOT, run  # noqa: E402
from mishaps import POLICIES  # noqa: E402
from model import Bytes, Disk, Guest, State, outcomes, reconcile  # noqa: E402
from turns import NO_PROMISE, Job, Node, Promise, Scene  # noqa: E402

PROGRAM = os.environ.get("VIOLIN") or f"{ROOT}/build/violin"


def shop(**disk):
    return State({"web": Guest("host1")}, {"id": Disk("data", "host1", "web", **disk)}, {"priority": 50})


@test
def each_command_is_played_or_excused():
    completion = run(PROGRAM, "manual", "bash-completion").stdout
    commands = set(re.findall(r"^    '([a-z -]+)'\) args=", completion, re.M))
    families = {command.split()[0] for command in commands if " " in command}
    played = {re.split(r" --| \(", action.kind)[0] for action in ACTIONS if not action.kind.startswith("xl ")}
    played |= {command for mishap in POLICIES for command in mishap.commands}
    excused = {command for commands in EXCUSED.values() for command in commands}

    missing = commands - families - played - excused
    assert not missing, f"add {sorted(missing)} to tests/operator/, as actions or to excused.py"
    assert played | excused <= commands, f"these aren't commands: {(played | excused) - commands}"
    assert not played & excused, played & excused


@test
def a_detached_disk_must_outlive_its_guest():
    def detach(state):
        state.change_disk("id", user=None, owned=False, detached=True)

    def complaints(certain, uncertain):
        possible = outcomes([shop(owned=True)], [lambda s: s.remove("web"), *certain], uncertain, lambda s: [s])
        return reconcile(possible, State(settings={"priority": 50}))[1]

    assert complaints([detach], []) == ["disk data (id) is deleted, although it was detached"]
    assert not complaints([], [detach])


@test
def bytes_and_settings_must_stay():
    written, overwritten = frozenset({(3, 111)}), Bytes(frozenset({(3, 222)}))
    assert reconcile([shop(data=Bytes(written))], shop(data=overwritten))[1]
    assert not reconcile([shop(data=Bytes(written, True))], shop(data=overwritten))[1]
    assert reconcile([shop(data=Bytes(written, True))], shop())[1]

    ruled = shop()
    ruled.change_setting("rule spread", True)
    assert reconcile([ruled], shop())[1]


@test
def restored_disks_are_told_apart():
    root, data = frozenset({(0, 1), (1, 1)}), frozenset({(7, 2)})
    expected = State(disks={"new 1": Disk(data=Bytes(written_on=True)), "new 2": Disk(data=Bytes(root, True))})
    assert not reconcile([expected], State(disks={"a": Disk(data=Bytes(root)), "b": Disk(data=Bytes(data))}))[1]


@test
def a_refusal_needs_a_true_reason():
    def complaint(error, *jobs, they_began=0):
        command = SimpleNamespace(ok=False, status=1, hung=False, began=0, took=1, error=error)
        action = SimpleNamespace(kind="guest remove", job="guest.remove", guest="web", disk=None, command=command)
        others = [SimpleNamespace(kind=job, job=job, command=SimpleNamespace(began=they_began)) for job in jobs]
        return refusals.complaint(refusals.Case(action, others, [shop()], []))

    assert not complaint("web isn't off") and complaint("web is off")
    assert not complaint("web is migrating", "migrate") and complaint("web is migrating")
    assert complaint("web is migrating", "migrate", they_began=2), "a cause comes first"
    assert complaint("web is being backed up", "guest.backup"), "the table lets both run"
    assert complaint("host2 doesn't answer") and complaint("something new")


@test
def each_operation_can_reconnect():
    """The commands that do are those with `--timeout`."""
    for command in "guest migrate", *refusals.OPERATIONS:
        assert "--timeout" in run(PROGRAM, *command.split(), "--help").stdout, command


@test
def jobs_must_take_turns():
    """Each job has a node as large as a host on each that is named; `*` is a parked one.

    host2 and the job `own` are the lender's."""
    hosts = [collections.namedtuple("Host", "n name")(n, f"host{n}") for n in range(3)]
    home, away = hosts[:2], hosts[2:]

    def faults(*states, promise=NO_PROMISE, **places):
        jobs = [Job(name, away if name == "own" else home, max(1, len(place.split())), 4)
                for name, place in places.items()]
        for job in jobs:
            job.nodes = [Node(job.name, hosts[int(at[0])], "*" in at, True, "")
                         for at in places[job.name].split()]
            job.is_ordered = True
        rows = {name: {"state": state} for name, state in zip(places, states)}
        return [text for text, _ in Scene(jobs, rows, home, None, promise).faults()]

    assert not faults("running", "parked", "waiting", a="0 1", b="0* 1*", c="")
    assert faults("running", "running", a="0", b="0") == ["a and b share the CPUs of host0"]
    assert faults("running", "parked", a="0", b="1*") == ["b is parked while its CPUs are free"]
    assert faults("running", "parked", a="0", b="0* 1") == ["only a part of b is parked"]
    assert faults("running", "waiting", a="0", b="") == ["b waits while CPUs are free for it"]
    assert faults("parked", a="0") == ["a is running, but in the queue it is parked"]
    assert not faults("running", "saved", a="0 1", b="")
    assert faults("running", "saved", a="0", b="1*") == ["b is saved, but some of its nodes have domains"]
    assert faults("saved", a="") == ["a is saved, and no job needs its memory"]

    assert not faults("parked", a="2*", own="2")
    assert faults("running", a="2", own="2*") == ["own is parked for a visitor"]
    assert faults("running", a="2", own="") == ["own waits for a visitor"]
    assert not faults("running", a="2", own="2*", promise=Promise(True, 0))
    assert faults("running", a="2", own="2", promise=Promise(False, 50)) == ["a and own share the CPUs of host2"]
    assert not faults("running", a="2", own="2", promise=Promise(False, 100))


@test
def memory_must_level_off():
    cold, warm = Sample(0, 4, 30), Sample(5000, 13, 30)
    assert not growth([cold, warm]) and not growth([cold, warm, Sample(10000, 14, 31)])
    assert growth([cold, warm, Sample(10000, 20, 30)]) and growth([cold, warm, Sample(10000, 13, 60)])
    assert growth([Sample(1000, 59, 30)])


main()
