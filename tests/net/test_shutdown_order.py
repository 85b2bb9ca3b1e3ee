#!/usr/bin/env python3
"""A host shuts down, and has no time for its large guests: the small ones migrate all the same."""
import os
import re
from pathlib import Path
from subprocess import DEVNULL

from harness import main, test
from lab import Lab, wait_for

LARGE, SMALL = ["disk-1", "memory-1"], ["small-1", "small-2", "small-3"]
lab = Lab(hosts=2, conf=lambda n: {"settle-time": 0, "migration-bandwidth": 3 if n == 1 else 0})
h1, h2 = lab.hosts


def running(host):
    guests = (dict(w.split("=", 1) for w in g.split()) for g in host.sim("list").split(";") if g.strip())
    return sorted(g["name"] for g in guests if g["state"] == "running")


def create(env, guests, *sizes):
    h1.order("env", "create", env, "--guests", str(guests), "--kernel", "vmlinuz", *sizes)
    h1.violin("env", "migration", env, "--packing", "no", "--sharing", "no")


def populate():
    for h in lab.hosts:
        Path(h.dir, "sim", "host.conf").write_text("cpus=8 memory=8192 uplink=2900 stream=1024\n")
    lab.form()
    h2.violin("drain", h2.name)
    Path(lab.dir, "vmlinuz").write_text("a kernel")
    h1.violin("image", "add", f"{lab.dir}/vmlinuz")
    h2.violin("image", "add", f"{lab.dir}/vmlinuz")
    create("small", 3, "--memory", "32")
    create("memory", 1, "--memory", "2048")
    create("disk", 2, "--memory", "32", "--disk", "256M")
    for path in Path(h1.dir, "sim", "disks").glob("*.img"):
        with open(path, "r+b") as f:
            f.writelines(os.urandom(1 << 20) for _ in range(256))
    wait_for("they are listed as full", lambda: all(d["used"] == d["size"] for d in h1.json("disk", "list")["disks"]))
    h1.order("guest", "stop", "disk-2")
    wait_for("the others run on host1", lambda: running(h1) == LARGE + SMALL)
    h2.violin("undrain", h2.name)
    wait_for("host2 takes guests", lambda: not any(m.get("ordered") for m in h1.json("members")))


def copying():
    return [x["guest"] for x in h1.json("handover", "list") if x["state"] == "mirroring"]


@test
def small_guests_get_away():
    """although two large disks are being copied, one of a guest that is off; the history says why others stay"""
    populate()
    for name in "disk-1", "disk-2":
        lab.spawn(h1.ns, h1.program, "-c", h1.conf, "migrate", name, h2.name, stdout=DEVNULL, stderr=DEVNULL)
        wait_for(f"{name} is being copied", lambda name=name: name in copying())
    h1.violin("clear", "--within", "100", timeout=200)

    history = h1.violin("history").stdout
    assert (running(h1), running(h2)) == ([], SMALL), history
    assert "running guests go first" in history, history
    reasons = [line for line in history.splitlines() if re.search("is asked to power off|is being saved", line)]
    assert len(reasons) == len(LARGE), history
    assert all(re.search("gave way|too large|the time for migrations is over", line) for line in reasons), history


with lab:
    main()
