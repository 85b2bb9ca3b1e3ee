#!/usr/bin/env python3
"""Plays the pairs of the conflict table with real peers, for a guest that runs or is off, protected or not.

FIRST="KIND…" and SECOND="KIND…" play only those."""
import contextlib
import os

from harness import main, test
from jobs import (COMMANDS, HELD_BY_AGENT, HOLDERS, NEEDS_SNAPSHOT, Guest, backup, error_of, play_conflicts, possible,
                  restore, sign_of, site, succeeds, without_pools)
from lab import wait_for

MOVES = "migrate", "env.move"


def chosen(variable, kinds):
    return [kind for kind in kinds if kind in os.environ.get(variable, kind).split()]


def can_be_held(first, runs, protected):
    """Otherwise nothing that a test can stop stands between its beginning and its end."""
    return {"guest.rollback": protected, "disk.detach": runs, "disk.move": not protected,
            "disk.verify": protected}.get(first, True)


def can_succeed(first, second, protected):
    """These would also fail one after the other."""
    pair = {first, second}
    needs_free_disk = second == "disk.remove"
    cannot_be_moved = second == "disk.move" and (protected or first in (*NEEDS_SNAPSHOT, "guest.snapshot"))
    restores_over_snapshot = pair & NEEDS_SNAPSHOT and pair & {"guest.restore", "guest.restore.plan"}
    snapshot_is_dropped = first in ("migrate", "guest.snapshot.remove") and second in NEEDS_SNAPSHOT
    has_no_pool_yet = first == "disk.move" and second in (*NEEDS_SNAPSHOT, "guest.snapshot")
    disk_is_gone = first == "disk.detach" and second in ("disk.detach", "guest.snapshot")
    snapshot_goes_abroad = first == "env.move" and second in (*NEEDS_SNAPSHOT, "guest.snapshot")
    return not (needs_free_disk or cannot_be_moved or restores_over_snapshot or snapshot_is_dropped or disk_is_gone
                or has_no_pool_yet or snapshot_goes_abroad or pair == {"disk.attach"})


def keeps_a_standby(first, second, protected):
    """A verification needs one until its end."""
    ends_it = {"disk.detach", "guest.restore", "guest.remove", "guest.release"}
    if first == "disk.verify":
        return second not in {"migrate", *ends_it}
    return second != "disk.verify" or (protected and first not in ends_it)


def host_for(g, first, second):
    """A round's receiver is a host that the first job leaves alone."""
    return g.third if second == "env.replicate" and first not in ("guest.rollback", "env.replicate") else g.host


def await_waiting(g, first, second, host):
    """For the kinds that play_conflicts() can't ask, because no single call begins them."""
    phrase = HOLDERS[first][1]
    if second == "env.replicate":
        wait_for("the round is put off", lambda: phrase in g.replica(host)["problem"], 15)
    elif second == "env.move":
        says = "" if first in MOVES else phrase
        wait_for("the guest's host withholds its grant, and names the job", lambda: any(
            move["environment"] == g.env and move["phase"] == "getting grants" and move["since_s"] > 2
            and says in move.get("why", "")
            for h in g.lab.hosts for move in h.json("env", "moves")), 15)
        assert g.job() == first


def play_both(g, first, second, sign):
    """Both succeed, unless the second ends the first for good. A round that is ended is repeated."""
    needs_what_is_held = first in (*HELD_BY_AGENT, "guest.rollback") or (second == "guest.remove" and sign != "E")
    ends_it = second == "guest.stop.force" and first in MOVES  # The environment's move has no other guest.
    hold = HOLDERS[first][0]
    host = host_for(g, first, second)
    options = " --json" if second == "env.move" else ""  # or it would first ask the agent, to warn of snapshots
    with hold(g, outcome=error_of) if ends_it else hold(g):
        command = g.begin(COMMANDS[second] + options, host)
        if sign == "W":
            await_waiting(g, first, second, host)
        elif not needs_what_is_held:
            command.wait(180)
            if first == "env.replicate" and second not in (*MOVES, "guest.remove", "guest.release"):
                assert (g.job() == first) == (sign == "-"), (g.job(), command.returncode)
    succeeds(command)


def guest_for(lab, kinds, runs, protected):
    with without_pools(lab) if "disk.move" in kinds else contextlib.nullcontext():
        return Guest(lab, runs, protected, snapshot=kinds & NEEDS_SNAPSHOT)


def play_all(runs, protected):
    failed = []
    for first in chosen("FIRST", possible(HOLDERS, runs, protected)):
        if not can_be_held(first, runs, protected):
            continue

        with site(federated=runs and not protected) as lab:
            play_conflicts(guest_for(lab, {first}, runs, protected), first)
            for second in chosen("SECOND", possible(COMMANDS, runs, protected)):
                sign = sign_of(first, second, protected)
                both_can = can_succeed(first, second, protected) and keeps_a_standby(first, second, protected)
                if sign == "R" or not both_can:
                    continue

                print(f"      {first} {sign} {second}", flush=True)
                try:
                    play_both(guest_for(lab, {first, second}, runs, protected), first, second, sign)
                except AssertionError as error:
                    print(f"      has failed: {error}", flush=True)
                    failed.append((first, second))
    assert not failed, failed


@test
def running():
    play_all(runs=True, protected=False)


@test
def off():
    play_all(runs=False, protected=False)


@test
def running_and_protected():
    play_all(runs=True, protected=True)


@test
def off_and_protected():
    play_all(runs=False, protected=True)


@test
def no_job_outlasts_its_work():
    """neither when its command is killed, nor when the peer restarts"""
    with site() as lab:
        g = Guest(lab, runs=False)
        for restarts in False, True:
            command = g.begin("guest backup {name} -")
            g.await_job("guest.backup")
            if restarts:
                g.host.stop()
                g.host.start()
            else:
                command.kill()
            g.await_job(None)
        with backup(g):
            g.order("guest start {name}")


@test
def an_empty_environment_is_removed():
    """the restore's host refuses that; if another host does it, the restore fails"""
    def misses_it(command):
        assert "was removed meanwhile" in error_of(command)["message"]

    with site() as lab:
        g = Guest(lab, runs=False)
        g.order("guest remove {name} --yes")
        wait_for("no host takes part", lambda: not g.other.json("env", "show", g.env)["hosts"], 120)
        with restore(g, option="", outcome=misses_it):
            assert "is being restored" in error_of(g.begin("env remove {env} --yes --json"))["message"]
            g.order("env remove {env} --yes", g.other)
            wait_for("its host knows that", lambda: not g.call("env.list"))
        wait_for("no disk is left", lambda: not g.call("disk.list")["disks"])


if __name__ == "__main__":
    main()
