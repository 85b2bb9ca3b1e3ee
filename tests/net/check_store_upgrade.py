#!/usr/bin/env python3
"""The guests in the store of a release (RELEASED=PROGRAM) are converted, also if the host fails meanwhile.
It needs the program of `make faults`."""
import contextlib
import os
import sqlite3
import subprocess
from pathlib import Path

from harness import main, test
from lab import Lab, wait_for
from mortal import guests_of, kill, running_on

KEPT, MOVED, GUEST = 30, 33, 36  # enum store_kind
lab = Lab(hosts=2, settings={"settle-time": 0})
h1, h2 = lab.hosts
h1.program = h2.program = os.path.abspath(os.environ["RELEASED"])
lab.form()


def stored():
    """The format of host1's store, and its guests' rows."""
    with contextlib.closing(sqlite3.connect(f"{h1.dir}/state/violin.db")) as db:
        rows = db.execute("SELECT kind, key, value FROM records WHERE kind IN (?, ?, ?)", (KEPT, MOVED, GUEST))
        return db.execute("PRAGMA user_version").fetchone()[0], rows.fetchall()


def make(env):
    h1.order(*f"env create {env} --guests 1 --kernel vmlinuz --memory 64 --disk 1M".split())
    if f"{env}-1" not in guests_of(h1):
        migrate(h2, f"{env}-1", h1)


def migrate(source, guest, to):
    wait_for(f"{guest} migrates", lambda: source.violin("migrate", guest, to.name, timeout=120), 120)
    wait_for("it has left", lambda: guest not in guests_of(source))


@test
def the_release_keeps_guests():
    """made ones that run and are stopped, one of `xl` that has come, and one that has left"""
    Path(lab.dir, "vmlinuz").write_text("a kernel")
    for h in lab.hosts:
        h.violin("image", "add", f"{lab.dir}/vmlinuz")
    wait_for("loads are known", lambda: all("memory_free_mib" in m for m in h1.json("members")), 60)
    make("up")
    make("down")
    h1.order("env", "stop", "down")
    for name, source, to in ("come", h2, h1), ("gone", h1, h2):
        lab.guest(source, name, bridge=h1.json("env", "show", "up")["bridge"], memory=64, used=32)
        migrate(source, name, to)


@test
def the_host_fails_during_the_conversion():
    """nothing is converted then, and all at the next start"""
    h1.stop()
    before = stored()
    h1.proc = subprocess.Popen(["ip", "netns", "exec", h1.ns, lab.program, "-c", h1.conf, "peer"],
                               stderr=subprocess.DEVNULL, start_new_session=True,
                               env={**os.environ, "VIOLIN_FAULT": "store.converting:stop"})
    wait_for("it is in the midst of it", Path(h1.dir, "state", "fault-done").exists, 60)
    kill(h1)
    for pattern in "guests/*", "boot*":
        for path in Path(h1.dir, "sim").glob(pattern):
            path.unlink()
    assert stored() == before and before[0] == 1

    h1.program = lab.program
    h1.start()
    has_migrated = any(kind == MOVED for kind, _, _ in before[1])  # the first release kept no such guests
    wait_for("they run again", lambda: running_on(h1) == ({"up-1", "come"} if has_migrated else {"up-1"}), 120)
    version, rows = stored()
    assert version == 2 and {row[:2] for row in rows} == {(GUEST, key) for _, key, _ in before[1]}


@test
def they_are_whole():
    """the stopped one starts, and still owns its disk; the release takes and gives a guest"""
    h1.order("guest", "start", "down-1")
    migrate(h1, "up-1", h2)
    migrate(h2, "up-1", h1)
    h1.order("guest", "stop", "down-1")
    h1.order("guest", "remove", "down-1", "--yes")
    wait_for("its disk is deleted", lambda: [d["name"] for d in h1.json("disk", "list")["disks"]] == ["up-1-xvda"])


@test
def the_release_is_not_told_of_remembered_guests():
    """it would take them for real ones; and its own guests are still found"""
    def listed_by(h):
        return {g["name"]: g["state"] for g in h.json("guests", "--all")["guests"]}

    if "--all" not in h2.violin("guests", "--help").stdout:
        return  # this release asks no other host

    h1.order("disk", "create", "mail", "1M")
    lab.guest(h1, "mx", bridge=h1.json("env", "show", "up")["bridge"], memory=64, used=32, disk="mail")
    wait_for("the release sees it", lambda: "mx" in listed_by(h2))
    h1.violin("guest", "file", "mx", check=False)  # that stores its record at once
    h1.sim("destroy mx")
    wait_for("it is remembered", lambda: listed_by(h1).get("mx") == "off")
    assert "gone" in listed_by(h1) and "up-1" in listed_by(h2) and "mx" not in listed_by(h2)


@test
def the_release_refuses_the_converted_store():
    """and leaves it whole, so that the upgrade can be installed again"""
    h1.stop()
    before = stored()
    said = Path(lab.dir, "refusal")
    with said.open("w") as log:
        h1.proc = subprocess.Popen(["ip", "netns", "exec", h1.ns, h2.program, "-c", h1.conf, "peer"],
                                   stderr=log, start_new_session=True)
    wait_for("it refuses", lambda: "written by a later violin" in said.read_text(), 60)
    kill(h1)  # the first release doesn't end by itself
    assert stored() == before

    h1.start()
    wait_for("it still keeps its guest", lambda: h1.violin("guest", "stop", "up-1"))


if __name__ == "__main__":
    with lab:
        main()
