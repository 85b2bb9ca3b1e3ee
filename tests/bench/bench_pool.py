#!/usr/bin/env python3
"""Disks in a thin pool beside files in `disk-folder`, in user-mode Linux with real LVM.

MIB is the data in the image, RUNS the number of runs, and CASES narrows them.
With arguments, this is that kernel's side."""
import collections
import hashlib
import json
import mmap
import os
import random
import subprocess
import sys
import tempfile
import time

from report import ROOT, Report

sys.path.insert(0, ROOT + "/tests/disks")
import uml  # noqa: E402
from action_cases import agents, ask, content, copy_on, sh  # noqa: E402
from check_actions import PACKAGES, SCRIPT  # noqa: E402

GUESTS, WRITES, TURNS, WRITTEN_MIB = 8, 1000, 20, 256
WORK = "/media/work"
DRIVES = {"folder": ["loop4", "loop5"], "pool": ["loop4", "loop6", "loop7"], "lvm": ["loop6"]}
PIECES = {"return": 65536, "return-scattered": 4096}
DEFINITIONS = {
    "clones": f"The agent makes {GUESTS} disks at once from one compressed qcow2 image, each twice its size.",
    "writes": f"{WRITES} random writes of 4 KiB, each flushed, to {WRITTEN_MIB} MiB that were written before. "
              "The systems take turns. `lvm` is a bare thin volume.",
    "writes-after-snapshot": "The same after `lvcreate -s`. A file has no snapshots.",
    "return": "A full disk of the image's size migrates, and 1 % of it is overwritten in random pieces of 64 KiB. "
              "The kernel of both hosts is booted anew, and the disk returns.",
    "return-scattered": "The same with pieces of 4 KiB, each of which changes a whole chunk of the pool.",
    "read_mb": "read from the drives, also that of the image",
    "stored_mb": "by which the pool's data or the file system have grown"}


# ---- in the kernel

def figures(system):
    read = sum(int(content(f"/sys/block/{drive}/stat").split()[2]) for drive in DRIVES[system]) * 512
    if system == "folder":
        v = os.statvfs("/media/1")
        return read, (v.f_blocks - v.f_bfree) * v.f_frsize
    pools = subprocess.check_output("dmsetup status --target thin-pool".split(), text=True).splitlines()
    return read, sum(int(status.split()[6].split("/")[0]) for status in pools) * 65536


def measure(system, work):
    before, began = figures(system), time.monotonic()
    work()
    return [time.monotonic() - began] + [(now - was) / 1e6 for now, was in zip(figures(system), before)]


def clones(key, mib):
    for host, system in enumerate(["pool", "folder"]):
        answer = ask(f"create {host} small,1,{key}", expect="no")  # the agent has hashed the image now
        assert "larger" in answer, answer
        sh("sync; echo 1 >/proc/sys/vm/drop_caches")
        yield "clones", system, measure(system, lambda: ask(f"create {host} {system},{2 * int(mib)},{key},{GUESTS}"))


def write_at_random(device, seed):
    rng, block, fd = random.Random(seed), mmap.mmap(-1, 4096), os.open(device, os.O_RDWR | os.O_DIRECT)
    for _ in range(WRITES // TURNS):
        os.pwrite(fd, block, rng.randrange(WRITTEN_MIB * 256) * 4096)
        os.fdatasync(fd)
    os.close(fd)


def in_turns(case, devices):
    parts = collections.defaultdict(list)
    for turn in range(TURNS):
        for system in sorted(devices, reverse=turn % 2):
            parts[system].append(measure(system, lambda: write_at_random(devices[system], turn)))
    return [(case, system, [sum(column) for column in zip(*parts[system])]) for system in devices]


def writes(*_):
    sh(f"lvcreate -T a/pool -V {WRITTEN_MIB}M -n bare")
    devices = {"lvm": "/dev/a/bare", "folder": ask(f"create 1 file,{WRITTEN_MIB}"),
               "pool": ask(f"create 0 thin,{WRITTEN_MIB}")}
    for device in devices.values():
        sh(f"dd if=/dev/zero of={device} bs=4M count={WRITTEN_MIB // 4} oflag=direct conv=fsync")
    yield from in_turns("writes", devices)
    sh(f"lvcreate -s a/bare && lvcreate -s {copy_on(0)}")
    del devices["folder"]
    yield from in_turns("writes-after-snapshot", devices)


def two_hosts(system, mib, new):
    """Both directories are on one file system."""
    if new:
        sh(f"cd {WORK}; rm -f fs pv pv2; truncate -s {5 * mib + 256}M fs pv pv2; mke2fs -t ext4 -T largefile fs")
    sh(f"set -e; cd {WORK}; losetup /dev/loop5 fs; losetup /dev/loop6 pv; losetup /dev/loop7 pv2; cd /media;"
       "mount /dev/loop5 mnt; mkdir -p mnt/0 mnt/1; mount --bind mnt/0 0; mount --bind mnt/1 1")
    for group, drive in [("a", 6), ("b", 7)] if system == "pool" else []:
        sh(f"vgcreate {group} /dev/loop{drive}; lvcreate -T -Zy -c 64k -l 95%FREE {group}/pool" if new else
           f"vgchange -ay {group}")
    agents()
    ask(*["pool 0 a/pool", "pool 1 b/pool"] * (system == "pool"), "recall 0")


def travel(system, mib, case, next_case):
    """One boot: the disk migrates, which is measured unless it is new, and is changed for the next case."""
    two_hosts(system, mib := int(mib), case == "new")
    rng, rows = random.Random(case), []
    if case == "new":
        with open(ask(f"create 0 web,{mib}"), "wb") as disk:
            disk.writelines(rng.randbytes(1 << 20) for _ in range(mib))
    source = int(ask("list 1").startswith("true"))
    values = measure(system, lambda: ask(f"migrate {source}"))
    if case != "new":
        sh("cmp /media/0/*.img /media/1/*.img")
        rows.append((case, system, values))

    with open(ask(f"start {1 - source}"), "r+b") as disk:
        pieces = (mib << 20) // PIECES[next_case] if next_case in PIECES else 0
        for n in rng.sample(range(pieces), pieces // 100):
            os.pwrite(disk.fileno(), rng.randbytes(PIECES[next_case]), n * PIECES[next_case])
        os.fsync(disk)
    sh("sync; sync")
    return rows


def on_one_host(case, key, mib):
    size = 20 * int(mib) + 2048
    sh(f"set -e; cd {WORK}; rm -f fs pv; truncate -s {size}M fs pv; mkdir /media/images;"
       "losetup /dev/loop4 images; losetup /dev/loop5 fs; losetup /dev/loop6 pv; mount -r /dev/loop4 /media/images;"
       "mke2fs -t ext4 -T largefile /dev/loop5; mount /dev/loop5 /media/1;"
       "vgcreate a /dev/loop6; lvcreate -T -Zy -c 64k -l 95%FREE a/pool")
    agents()
    ask("pool 0 a/pool")
    return list({"clones": clones, "writes": writes}[case](key, mib))


def play(case, *words):
    print("rows:", json.dumps(travel(*words) if case == "return" else on_one_host(case, *words)))


# ---- outside

def make_image(work, mib):
    """Its data compress to about a third, as a Debian cloud image's do. Returns its hash."""
    rng = random.Random(1)
    with open(work + "/raw", "wb") as f:
        for _ in range(mib * 256):
            f.write(rng.randbytes(1200).hex().encode().ljust(4096))
        f.seek(510)
        f.write(b"\x55\xaa")
    sh(f"set -e; cd {work}; mkdir in; qemu-img convert -c -O qcow2 raw in/cloud; rm raw; chmod 644 in/cloud;"
       f"/sbin/mke2fs -t ext4 -b 4096 -d in images {mib + 32}M")
    return hashlib.blake2b(content(work + "/in/cloud"), digest_size=32).hexdigest()


def boots(case, key, mib):
    """The words for each of its kernels."""
    if case != "return":
        return [f"{case} {key} {mib}"]
    return [f"return {system} {mib} {this} {following}" for system in ["pool", "folder"]
            for this, following in zip(["new", *PIECES], [*PIECES, "none"])]


def main():
    build, mib = ROOT + "/build", int(os.environ.get("MIB", 1024))
    kernel, tools = uml.unpack(build + "/uml", ["user-mode-linux"]), uml.unpack(build + "/uml", PACKAGES)
    report, runs = Report("pool"), collections.defaultdict(list)
    with tempfile.TemporaryDirectory(dir=build) as work:
        cases = os.environ.get("CASES", "clones,return,writes").split(",") * int(os.environ.get("RUNS", 3))
        key = make_image(work, mib if "clones" in cases else 1)
        for words in [words for case in cases for words in boots(case, key, mib)]:
            command = (f"sh -c 'mkdir {WORK}; mount -t hostfs -o {work} none {WORK}; PROBE={build}/tests/action_probe "
                       f"{sys.executable} -uB {os.path.abspath(__file__)} {words}'")
            lines = uml.run(kernel, SCRIPT.format(tools=tools, case=command), 3600, is_last=lambda s: s[:5] == "rows:")
            assert lines[-1].startswith("rows:"), "\n".join(lines)
            for name, system, values in json.loads(lines[-1][5:]):
                runs[name, system].append(values)

    for (case, system), values in runs.items():
        for metric, unit, column in zip(["seconds", "read_mb", "stored_mb"], ["s", "MB", "MB"], zip(*values)):
            report.add(case, system, metric, unit, column)
    report.notes = {"definitions": DEFINITIONS, "image_mib": mib}
    report.write()


if __name__ == "__main__":
    play(*sys.argv[1:]) if sys.argv[1:] else main()
