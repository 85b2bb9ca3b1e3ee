#!/usr/bin/env python3
"""A host goes away in the middle of a migration or a clone."""
import glob
import os
import signal
import time
from pathlib import Path

from harness import main, needs, test
from jobs import Guest, error_of, frozen, site
from lab import call, wait_for
from mortal import kill
from undecided import give_back

lab = site()


def begin_until(g, words, host, point):
    """Returns the command once the host's peer has frozen at that point."""
    host.stop()
    Path(host.dir, "state", "fault-done").unlink(missing_ok=True)
    host.start({"VIOLIN_FAULT": f"{point}:stop"})
    lab.wait_members(3)

    command, status = g.begin(words + " --json"), Path(f"/proc/{host.pid_of('peer-child')}/status")
    wait_for(f"{host.name} is at {point}", lambda: "(stopped)" in status.read_text(), 60)
    return command


def lists(host, name):
    return any(guest["name"] == name for guest in call(host.socket, "guests", {"off": 1}))


@test
@needs()
def a_late_failure_does_not_bring_a_guest_back():
    """it has left by a second migration before the first one's destination answers"""
    g = Guest(lab, runs=True)
    lab.guest(g.host, "own", bridge=g.call("env.show", name=g.env)["bridge"], disk=f"{g.name}-spare")
    wait_for("it is listed", lambda: lists(g.host, "own"))
    first = begin_until(g, "migrate own {other.name}", g.other, "handover.restored.journalled")
    kill(g.other)
    g.host.violin("handover", "cancel", "own", check=False, timeout=90)
    error_of(first)

    g.order("migrate own {third.name}")
    assert g.call("status")["handovers"]["active"] == 1
    g.other.start()
    wait_for("both have ended", lambda: not g.call("status")["handovers"]["active"], 60)
    assert not lists(g.host, "own")


@test
@needs()
def a_destination_loses_power():
    """the command doesn't claim that the guest has stayed, and the manual's steps bring it back"""
    g = Guest(lab, runs=True)
    command = begin_until(g, "migrate {name} {other.name}", g.other, "handover.owned.journalled")
    kill(g.other)
    for pattern in "guests/*", "boot*", "disks/*.held":
        for path in glob.glob(f"{g.other.dir}/sim/{pattern}"):
            os.unlink(path)
    g.other.start()

    assert "the migration is undecided" in error_of(command)["message"]
    assert give_back(lab.hosts, lambda name: True) == [g.name]
    wait_for("it runs again", lambda: g.call("guest.show", guest=g.name)["state"] == "running")
    wait_for("all is over", lambda: not any(h.status()["handovers"]["active"] for h in lab.hosts))
    assert not lists(g.other, g.name)


@test
@needs()
def a_stop_waits_for_a_clone():
    g = Guest(lab, runs=True)
    command = begin_until(g, "guest clone {name} twin", g.host, "restore.disks.made")
    with frozen("agent", g.host):
        peer = g.host.pid_of("peer-child")
        g.host.proc.terminate()
        os.kill(peer, signal.SIGCONT)
        time.sleep(3)  # longer than a peer takes to say good-bye
    g.host.proc.wait(60)
    g.host.stop()
    g.host.start()

    command.communicate(timeout=120)
    wait_for("the clone exists", lambda: lists(g.host, "twin"))


if __name__ == "__main__":
    with lab:
        main()
