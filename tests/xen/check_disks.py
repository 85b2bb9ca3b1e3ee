#!/usr/bin/env python3
"""check_disks.py PROBE…: a disk is copied between two hosts while a guest writes to it, by the kernel's device
mapper and nbd, as xen/disks/disk.h does it: out, back (only what differs), with a slow line, a line that is cut or lets nothing
through, and a destination that is full; then the same as two agents do it, in threads, behind xen/disks/disks.h. No Xen is needed
for that: one Debian kernel in QEMU is both hosts, the program's disk_probe and disk_host_probe the guest and the line between
them. standby_probe does the same for a standby copy, whose mirror holds writes. MIB=64: a migrating disk's size.

Facts, not speed: everything is emulated. Each scenario is a test; the last line counts them."""
import json, os, sys

from one_kernel import Machine

MIB = int(os.environ.get("MIB", "48"))
SCRIPT = r"""mkdir /small; mount -t tmpfs -o size=4m tmpfs /small
@PROBES@
left=$(ls -d /sys/block/dm-* /sys/block/loop*/loop /sys/block/nbd*/pid /dev/mapper/violin-* /tmp/disks/*/* /small/*/* /tmp/violin-disk-log* /run/violin-disk-log* 2>/dev/null)
echo '{"scenario": "nothing is left", "left": "'$left'"}'
"""


def sound(f):
    return f["bad_blocks"] == 0 and f["io_errors"] == 0


def moved(most):
    return lambda f: f["finished"] and sound(f) and f["of_disk"] <= most


def agents_moved(most):
    return lambda f: moved(most)(f) and f["served"] == 0 and not f["old_starts"] and f["left_device"] == ""


def good(f):
    return f["good"]


def stays(f):
    return not f["finished"] and sound(f)


def stays_cut(f):
    """And the other side doesn't take it for a copy that has ended in order."""
    return stays(f) and f["served"] != ""


# In the order in which the probe plays them. A way out moves all of the disk, and what was written meanwhile.
WANTED = {"disk_probe": [
    ("out", moved(1.3)),
    ("back", moved(0.5)),
    ("out with delay", moved(1.3)),
    ("back with delay", moved(0.5)),
    ("a write fails there while it is compared", stays),
    ("a device of its name was left", stays),
    ("a guest discards", stays),
    ("given up midway", stays_cut),
    ("stream cut midway", stays_cut),
    ("nothing comes through", stays_cut),
    ("destination's disk is full", stays),
    ("out", moved(1.3)),
    ("back", moved(0.5)),
], "disk_host_probe": [
    ("an agent that dies leaves a disk that goes on", good),
    ("agents: stream cut midway", stays),
    ("agents: taken down midway", stays),
    ("a quiet mirror says something", good),
    ("agents: out", agents_moved(1.3)),
    ("agents: back", agents_moved(0.5)),
    ("what is in use isn't adopted", good),
    ("nor is a name of the day", good),
    ("a device is adopted", good),
    ("a raw file is adopted in place", good),
], "standby_probe": [(name, good) for name in (
    "writes wait when the agent is killed",
    "a migration doesn't end the hold",
    "the next agent releases them",
    "it catches up by differences",
    "writes wait when the agent is restarted",
    "a cut just after the hold began loses nothing",
    "a mirror refuses discards",
    "writes, FUA and flushes wait, and reads don't",
    "a slow standby gives signs of life, and stays",
    "one that gets nothing gives none",
    "a standby whose disk fails is given up",
    "its next copy is in the folder",
    "writes wait when the own disk fails",
    "the promoted copy has every write",
    "the former owner needs only the differences",
    "without a write cache the standby syncs each write",
    "a guest that migrates to its standby finds every write",
    "nothing is written through the device that it has left",
    "its former copy isn't compared",
    "that loses its device",
    "and follows as the standby",
    "64 mirrors leave migrations their devices",
)]}


def main():
    probes = [os.path.basename(p) for p in sys.argv[1:]]
    wanted = [w for p in probes for w in WANTED[p]] + [("nothing is left", lambda f: f["left"] == "")]
    machine = Machine("disks")
    machine.build(sys.argv[1:], SCRIPT.replace("@PROBES@", "\n".join(
        f'{p} /tmp/disks {4 if p == "standby_probe" else MIB}; echo "{p} ended: $?"' for p in probes)))
    lines = machine.run(1700)  # with the plain CPU, since emulated vector instructions make hashing slow
    facts = [json.loads(l) for l in lines if l.startswith("{")]
    failed = 0
    for n, (name, good) in enumerate(wanted):
        f = facts[n] if n < len(facts) else {}
        well = f.get("scenario") == name and good(f)
        failed += not well
        print(f"  {'ok  ' if well else 'FAIL'} {name}: {json.dumps(f)}", flush=True)
    if failed:
        print("\n".join(lines))
    print(f"disks: {len(wanted) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
