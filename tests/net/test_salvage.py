#!/usr/bin/env python3
"""A guest whose disk has sectors that can't be read leaves its host only by order, on real peers.

A simulated guest's disk is a file, and what is cut off its end can't be read. tests/disks/ has real bad sectors."""
import glob
import json
import os

from harness import main, test
from lab import Lab, wait_for

SIZE, BAD = 4 << 20, 8192
RANGE = f"{SIZE - BAD}-{SIZE - 1}"
CONTENTS = os.urandom(SIZE)
lab = Lab(hosts=2, settings={"mode": "observe"})
h1, h2 = lab.hosts


def file_on(host):
    path, = glob.glob(host.dir + "/**/disks/*.img", recursive=True)
    return path


def contents_on(host):
    with open(file_on(host), "rb") as f:
        return f.read()


def ready(host):
    wait_for("the guest may migrate", lambda: [g for g in host.json("guests") if g["movable"]], 60)
    wait_for("load is known", lambda: all("memory_free_mib" in m for m in host.json("members")), 60)
    wait_for("nothing is under way", lambda: not any(h.status()["handovers"]["active"] for h in lab.hosts), 60)


@test
def stays_without_an_order():
    """the refusal names the disk, the place and the order, and the true copy is untouched"""
    lab.form()
    bridge = h1.json("env", "create", "e")["bridge"]
    wait_for("host2 knows it", lambda: h2.json("env", "list"), 30)
    h1.violin("disk", "create", "root", "4M")
    lab.guest(h1, "g", bridge=bridge, disk="root", writes=0, memory=32, maxmem=32, used=16)
    with open(file_on(h1), "wb") as f:
        f.write(CONTENTS[:-BAD])

    for _ in range(2):
        ready(h1)
        said = h1.violin("migrate", "g", h2.name, check=False, timeout=240)
        assert said.returncode == 1, said
        assert f"disk root: byte {SIZE - BAD} can't be read; `violin migrate --salvage`" in said.stderr, said.stderr
    assert lab.where("g") == [h1] and contents_on(h1) == CONTENTS[:-BAD]


@test
def leaves_by_order():
    """the lost range is printed and kept in the history, and all else arrives"""
    ready(h1)
    said = h1.violin("migrate", "--salvage", "g", timeout=240)
    assert f"disk root: bytes {RANGE} could not be read, and are zeros now" in said.stdout, said
    assert lab.where("g") == [h2] and contents_on(h2) == CONTENTS[:-BAD] + bytes(BAD)
    record, = h1.json("history", "g", "--kind", "disk")["records"]
    assert RANGE in record["text"] and record["words"]["disk"] == "root", record


@test
def programs_get_the_ranges():
    """also on a return trip; a disk that has lost nothing has none"""
    os.truncate(file_on(h1), SIZE)
    os.truncate(file_on(h2), SIZE - 2 * BAD)
    ready(h2)
    said = json.loads(h2.violin("migrate", "--salvage", "--json", "g", h1.name, timeout=240).stdout)
    ranges = [{"offset": SIZE - 2 * BAD, "bytes": 2 * BAD}]
    assert said["lost"] == [{"disk": "root", "writes_lost": False, "ranges": ranges}], said
    assert contents_on(h1) == CONTENTS[:-2 * BAD] + bytes(2 * BAD)

    os.truncate(file_on(h2), SIZE)
    ready(h1)
    assert "nothing is lost" in h1.violin("migrate", "--salvage", "g", h2.name, timeout=240).stdout


with lab:
    main()
