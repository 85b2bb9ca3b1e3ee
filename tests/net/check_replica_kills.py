#!/usr/bin/env python3
"""Kills the source, the receiver or both at random moments of rounds. KILLS says how often, and SEED when."""
import collections
import contextlib
import os
import random
import signal
import sqlite3
import time

from harness import main, test
from lab import Lab, call, wait_for
from mortal import kill, signal_each
from replicas import MIB, archived, begin_site, content, files, join, points, replica, round_now, violin, write

STORE_POINT = 111
CHANGES = 14  # about so many files come or go in a round
KILLS = int(os.environ.get("KILLS") or 100)
rng = random.Random(int(os.environ.get("SEED") or 1))
lab = Lab(hosts=2, settings={"settle-time": 0, "mode": "observe"})
home, vault = lab.hosts


def change():
    """Returns the disk's new bytes."""
    write(home, "shop-1", rng.randrange(3 * MIB), rng.choice([rng.randbytes, rng.randbytes, bytes])(MIB))
    return content(home)


def is_busy():
    return call(vault.socket, "env.replicas", {})["environments"][0]["busy"]


def begin_round():
    def has_begun():
        if not is_busy():
            call(vault.socket, "env.replicate", {"env": "shop", "now": 1})
        return replica(vault)["state"] == "copying"

    wait_for("a round begins", has_begun, every=0.01)


def await_changes(n):
    """Most of a round's time passes in waiting. So it is measured by what happens to the hosts' files."""
    def listed():
        return {*files(home, "*"), *files(vault, "*")}

    before, asked = listed(), time.monotonic()
    while n > 0:
        time.sleep(0.001)
        n -= len(before ^ (before := listed()))
        if time.monotonic() > asked + 1:
            asked = time.monotonic()
            if not is_busy():
                return


def rest():
    """No round runs while the disk changes, so each point has one right content."""
    wait_for("rounds stop", lambda: call(vault.socket, "env.replicate.stop", {"env": "shop"}))
    wait_for("it rests", lambda: replica(vault)["state"] == "stopped" and not is_busy())


def descriptions():
    with contextlib.closing(sqlite3.connect(f"file:{vault.dir}/state/violin.db?mode=ro", uri=True)) as db:
        return db.execute("SELECT count(*) FROM records WHERE kind = ?", [STORE_POINT]).fetchone()[0]


@test
def every_listed_point_is_right():
    begin_site(home, "lab")
    join(vault, home, "--operate")
    for _ in range(2):
        round_now(vault, "--every 1d --keep 2")
    wanted, now, left = {}, content(home), collections.Counter()

    for n in range(KILLS):
        wanted.update({p["id"]: now for p in points(vault) if p["id"] not in wanted})
        now = change()
        victims = rng.choice([[home], [vault], [vault], [vault, home]])
        pids = [pid for host in victims for pid in host.pids()]

        begin_round()
        await_changes(rng.randrange(CHANGES))
        signal_each(pids, signal.SIGSTOP)
        kill(*victims)
        left[len(files(vault, "*.point")), len(files(home, "*.frozen")), len(files(home, "*.img"))] += 1
        for host in victims:
            host.start()
        rest()

        listed = points(vault)
        assert len(listed) == 2 and {p["state"] for p in listed} == {"whole"}, (n, listed)
        for p in listed:
            assert archived(vault, p["name"])["xvda.img"] == wanted.get(p["id"], now), (n, p)
    print("      points, bases and disks with drafts that the kills left:", dict(left))


@test
def nothing_has_leaked():
    assert wait_for("a last round", lambda: round_now(vault))["round"] == "changes"
    assert len(files(vault, "catalog.*")) == 1
    assert len(files(vault, "*")) == 2 * 2 + 1 and descriptions() == 2, (files(vault, "*"), descriptions())
    wait_for("one base is left", lambda: len(files(home, "*.frozen")) == len(files(home, "*.img")) == 1)

    violin(vault, "env replicate shop --delete --yes")
    assert not files(vault, "*") and not descriptions()
    wait_for("no base is left", lambda: not files(home, "*.frozen"))


with lab:
    main()
