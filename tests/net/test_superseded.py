#!/usr/bin/env python3
"""A migration that was given up ends only when its destination answers, and the next one may be under way by then."""
import os
import signal
import subprocess

from harness import main, test
from lab import Lab, wait_for

lab = Lab(hosts=3, settings={"mode": "observe", "migration-bandwidth": 1})
source, stalled, other = lab.hosts


def begin(*words):
    lab.spawn(source.ns, source.program, "-c", source.conf, *words,
              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def reaches(host, state):
    def has_reached():
        with open(os.path.join(source.dir, "log")) as log:
            return f"g to {host.name}: {state}" in log.read()
    wait_for(f"the handover to {host.name} is {state}", has_reached, 60)


def cancel():
    def only_one():
        running = [o for o in source.json("operation", "list") if o["kind"] == "migrate" and o["state"] == "running"]
        return len(running) == 1 and running[0]
    begin("operation", "cancel", wait_for("one migration's operation runs", only_one, 30)["id"])


def failures():
    return [d["text"] for d in source.json("explain", "g")["decisions"] if d["kind"] == "failed"]


@test
def late_end_is_not_the_next_ones():
    """the policy and moves of environments hear only of the result that they wait for"""
    lab.form()
    bridge = source.json("env", "create", "e")["bridge"]
    for host in stalled, other:
        wait_for("it knows the environment", lambda host=host: host.json("env", "list"), 30)
    lab.guest(source, "g", bridge=bridge, memory=512)
    wait_for("the guest may migrate", lambda: [g["movable"] for g in source.json("guests")] == [True], 30)
    wait_for("the policy has evaluated it", lambda: "demand_pct" in source.json("guests")[0], 60)
    wait_for("loads are known", lambda: all("memory_free_mib" in m for m in source.json("members")), 30)

    begin("migrate", "g", stalled.name)
    reaches(stalled, "streaming")
    peer = stalled.pid_of("peer-child")
    os.kill(peer, signal.SIGSTOP)
    try:
        cancel()
        reaches(stalled, "aborted")
        begin("migrate", "g", other.name)
        reaches(other, "streaming")
    finally:
        os.kill(peer, signal.SIGCONT)

    wait_for("the first one has ended", lambda: source.json("history", "--kind", "failed"), 90)
    assert not failures(), failures()
    cancel()
    wait_for("the second one's failure counts", failures, 60)


with lab:
    main()
