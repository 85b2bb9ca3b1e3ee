#!/usr/bin/env python3
"""check_operator.py BUILD: a seeded random operator (random_operator.py) in user-mode Linux.

It plays seeds from $SEED on, until $SECONDS have passed. With $FAULTS, it must find each of OLD_FAULTS instead.
Odd seeds have pools; POOL=1 gives them to all, and POOL=0 to none."""
import collections
import itertools
import os
import re
import sys
import tempfile
import time

import uml
from check_actions import PACKAGES, SCRIPT
from check_faults import POOL_SECONDS, SECONDS, SEED, Lab

OPERATOR = os.path.join(os.path.dirname(os.path.abspath(__file__)), "random_operator.py")
STORE = "xen/disks/store/"
SEEDS_TO_FIND, KINDS = 8, 5  # every fifth seed has the same kind of disk
# A name, the first seed to try (one that meets the fault early), and the changes that put the fault back.
OLD_FAULTS = [
    ("a standby lacks what was written past the device", 211,
     [(STORE + "store_review.c", "drop_shortcuts(s, r, bytes);", "(void)drop_shortcuts;")]),
    ("a standby resumes from a copy that was written to", 61,
     [(STORE + "store_hold.c", "    enum note_seal seal =",
       "if (!disk_kind_has_device(r->kind)) { return note_read(note); } enum note_seal seal =")]),
    ("a larger standby doesn't store what is flushed", 369,
     [("xen/disks/copy/serve.c", "disk_target_sectors(to, &sectors)", "disk_sectors(to->path, &sectors)"),
      ("xen/disks/kernel/nbd.c", "sector[0] ? VI_EUNSUPPORTED : 0", "0")]),
    ("a namesake is overwritten", 131,
     [(STORE + "store_identity.c", "switch (is)", "switch (is == COPY_GONE ? COPY_GONE : COPY_SAME)")]),
    ("a guest runs on a deleted file", 41,
     [(STORE + "store_review.c", "idle && is_outdated(", "false && is_outdated("),
      ("xen/disks/host/host_use.c", "!met && !needs_store(h, id)",
       "!met && (!needs_store(h, id) || seen_of(h, id)->device[0])")]),
]


def play(lab, probe, seed, pools, actions):
    """Returns the console's lines."""
    tools, lines = uml.unpack(lab.build + "/uml", PACKAGES), []
    seconds = POOL_SECONDS if pools else SECONDS
    with tempfile.TemporaryDirectory(dir=uml.in_memory_or(lab.build)) as lasting:
        case = (f"sh -c 'mkdir /media/lasting; mount -t hostfs -o {lasting} none /media/lasting;"
                f"POOL={'1' if pools else ''} DISK_ACTIONS={actions} "
                f"PROBE={probe} {sys.executable} -uB {OPERATOR} {seed}; echo operator: failed'")
        while not lines or lines[-1] == "operator: power cut":
            lines += uml.run(lab.kernel, SCRIPT.format(tools=tools, case=case), seconds, seed,
                             lambda line: line.startswith("operator: ")) or ["the kernel doesn't start"]
    return lines


def finds(lab, name, first, changes):
    """Only the model's finding counts."""
    probe = lab.with_changes("operator-fault", changes, "action")
    for seed in range(first, first + SEEDS_TO_FIND * KINDS, KINDS):
        for line in play(lab, probe, seed, pools=False, actions="operator_world"):
            if line.startswith("AssertionError: wrong bytes"):
                print(f"  ok  put back: {name}: SEED={seed}:{line.split(':')[-1]}", flush=True)
                return True
    print("FAIL  put back:", name)
    return False


def play_seeds(lab):
    end = time.monotonic() + float(os.environ.get("SECONDS", 120))
    played = collections.Counter()
    for seed in itertools.count(SEED):
        pools = int(os.environ.get("POOL") or seed % 2)
        began = time.monotonic()
        lines = play(lab, lab.probe("action"), seed, pools, os.environ.get("DISK_ACTIONS", ""))
        played.update(re.findall(r"^(?:\d+:|    with) ([\w ]+)", "\n".join(lines), re.M))
        failure = lines[-1] != "operator: good"
        if failure:
            print(f"FAIL  SEED={seed}", *[line for line in lines if line and line != "operator: failed"], "",
                  sep="\n", flush=True)
        else:
            print(f"  ok  SEED={seed}  {time.monotonic() - began:.0f} s", flush=True)
        yield not failure
        if time.monotonic() > end:
            print("  played:", ", ".join(f"{what} {times}" for what, times in sorted(played.items())))
            return


def main(build):
    lab = Lab(build)
    results = [finds(lab, *fault) for fault in OLD_FAULTS] if os.environ.get("FAULTS") else list(play_seeds(lab))
    print(f"disk-operator: {sum(results)} passed, {results.count(False)} failed")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
