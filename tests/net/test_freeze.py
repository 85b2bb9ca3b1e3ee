#!/usr/bin/env python3
"""Snapshots and backups ask simulated guests to freeze, and say what came of it. tests/guest/ has the real agent."""
import json
import tarfile

from frozen_site import waits_for_hooks
from harness import main, test
from lab import Lab

lab = Lab(hosts=1, settings={"settle-time": 0, "mode": "observe"})
(h1,) = lab.hosts
lab.form()
with open(f"{h1.dir}/vmlinuz", "w") as f:
    f.write("a kernel")
h1.violin("image", "add", f.name)
h1.order(*"env create shop --guests 2 --kernel vmlinuz --memory 64 --disk 1M --disk 1M".split())


def ends_with(status, line):
    r = h1.violin(*line.split(), "--json", check=False)
    assert r.returncode == status and ("a simulated failure" in r.stderr) == (status == 4), r
    return json.loads(r.stdout)


def backup(status=0):
    said = ends_with(status, f"guest backup shop-1 {h1.dir}/backup.tar --force")["consistency"]
    with tarfile.open(f"{h1.dir}/backup.tar") as archive:
        assert json.load(archive.extractfile(archive.getmembers()[-1]))["consistency"] == said
    return said


@test
def only_a_freeze_that_has_held_counts():
    for how in "no", "fails", "briefly", "yes":
        h1.sim(f"load shop-1 freezes={how}")
        status = 4 if how in ("fails", "briefly") else 0
        assert backup(status) == ("frozen" if how == "yes" else "crash-consistent"), how
        snapshot = ends_with(status, f"guest snapshot shop-1 {how}")
        assert snapshot.get("frozen", 0) == (how == "yes"), how
        assert ("a simulated failure" in str(snapshot.get("not_frozen"))) == (how in ("fails", "briefly")), snapshot
    history = " ".join(h1.violin("history", "shop-1").stdout.split())
    assert history.count("hasn't frozen") == history.count("hasn't stayed frozen") == 2, history
    assert history.count("a simulated failure") == 4, history

    h1.sim("load shop-2 freezes=fails")
    r = h1.violin("env", "snapshot", "shop", check=False)
    assert r.returncode == 4 and "1 of 2 guest(s) had frozen" in r.stdout and "shop-2 hasn't frozen its" in r.stdout, r


@test
def none_freezes_before_all_hooks_have_ended():
    waits_for_hooks(h1, h1, h1)


@test
def a_guest_that_is_off_needs_none():
    h1.violin("guest", "stop", "shop-1")
    assert backup() == "off"


if __name__ == "__main__":
    main()
