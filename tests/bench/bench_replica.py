#!/usr/bin/env python3
"""A replica's rounds beside rsync and borg, in user-mode Linux with real LVM. Each host is an agent with its own pool.

MIB is the size of the disk. With arguments, this is that kernel's side."""
import json
import os
import random
import re
import subprocess
import sys
import tempfile
import time

from report import ROOT, Report

sys.path.insert(0, ROOT + "/tests/disks")
import uml  # noqa: E402
from action_cases import agents, ask, content, sh  # noqa: E402
from check_actions import PACKAGES, SCRIPT  # noqa: E402
from points import points, replicate  # noqa: E402

WORK, FILES, PIPE = "/media/work", "/media/mnt", "/run/backup"
COPY, REPOSITORY = FILES + "/copy", FILES + "/repository"
DATA, BOOT_SECONDS = "data", 3600
DRIVES = "loop5", "loop6", "loop7"
VERIFY_PARTS = 672  # of `--every 15m`
METRICS = {"read_mb": "MB", "sent_mb": "MB", "seconds": "s"}
AIMS = {"round": (0.03, 1.2), "moved": (0.03, 1.2), "scattered": (0.25, 1.2)}  # of what rsync reads and sends
DEFINITIONS = {
    "round": "The disk has random data, of which 1 % is overwritten in random pieces of 64 KiB.",
    "scattered": "The same with pieces of 4 KiB.",
    "moved": "As `round`, but the disk migrates to a third host after the change, with a reboot before and after that.",
    "trial": "From the newest copy to a disk that a guest can start from, while that copy stays as it is.",
    "verification": f"A round without changes that verifies one of {VERIFY_PARTS} parts. The others verify 64 KiB.",
    "violin": "A round, and the removal of the point before it.",
    "rsync": "`rsync --inplace -B 4096` from the guest's device to a file.",
    "borg": "`borg create` with its defaults, fed with the agent's stream for `violin guest backup`.",
    "read_mb": "read from the drives of both hosts, with LVM's and the pools' metadata",
    "sent_mb": "both ways; for borg, the growth of its repository; for a trial, the data that are copied"}


# ---- in the kernel

def start_hosts(mib, first, second):
    """Each has a directory on one file system, and a volume group of its name."""
    if not os.path.exists(WORK + "/fs"):
        sh(f"truncate -s {7 * mib + 256}M {WORK}/fs && mke2fs -t ext4 -b 4096 -N 4096 {WORK}/fs")
    sh(f"losetup /dev/loop5 {WORK}/fs && mount -o noinit_itable /dev/loop5 {FILES}")
    for host, name in enumerate((first, second)):
        is_new, drive = not os.path.exists(f"{WORK}/{name}"), f"/dev/loop{6 + host}"
        sh(f"set -e; truncate -s {6 * mib + 256}M {WORK}/{name}; losetup {drive} {WORK}/{name};"
           f"mkdir -p {FILES}/{name}; mount --bind {FILES}/{name} /media/{host}")
        sh(f"vgcreate {name} {drive} && lvcreate -T -Zy -c 64k -l 95%FREE {name}/pool" if is_new else
           f"vgchange -ay {name}")
    agents()
    ask(f"patience 0 {BOOT_SECONDS}", f"pool 0 {first}/pool", f"pool 1 {second}/pool", "recall 0", "list 1")


def measure(work):
    """`work` returns the bytes that it has sent."""
    def read():
        return sum(int(content(f"/sys/block/{drive}/stat").split()[2]) for drive in DRIVES) * 512

    sh("sync; echo 1 >/proc/sys/vm/drop_caches")
    before, began = read(), time.monotonic()
    sent = work()
    sh("sync")
    return (read() - before) / 1e6, sent / 1e6, time.monotonic() - began


def output(command):
    return subprocess.check_output(command, shell=True, text=True)


def size_of(path):
    return int(output("du -sb " + path).split()[0])


def by_violin(**options):
    made = replicate(**options)
    for number in list(points())[1:]:
        ask(f"point 1 remove,{number}")
    return made.sent


def by_rsync():
    text = output(f"rsync -IL --copy-devices --inplace --no-whole-file -B 4096 --stats --no-h {ask('start 0')} {COPY}")
    return sum(map(int, re.search(r"sent (\d+) bytes +received (\d+)", text).groups()))


def by_borg():
    before = size_of(REPOSITORY)
    os.mkfifo(PIPE)
    with subprocess.Popen(f"borg create {REPOSITORY}::{time.time()} - <{PIPE}", shell=True) as borg:
        ask("backup 0 " + PIPE)
    os.unlink(PIPE)
    assert not borg.returncode
    return size_of(REPOSITORY) - before


def change(mib, piece, seed):
    rng, pieces = random.Random(seed), (mib << 20) // piece
    with open(ask("start 0"), "r+b") as disk:
        for n in rng.sample(range(pieces), pieces // 100):
            os.pwrite(disk.fileno(), rng.randbytes(piece), n * piece)
        os.fsync(disk)


def assert_equals_copy(device):
    """cmp would read 4 KiB at a time, and each system call is slow here."""
    found, wanted = bytearray(1 << 20), bytearray(1 << 20)
    with open(device, "rb", buffering=0) as disk, open(COPY, "rb", buffering=0) as copy:
        while length := copy.readinto(wanted):
            assert disk.readinto(found) == length and found == wanted, f"{device} differs before byte {copy.tell()}"


def compare(case):
    for system, work in ("violin", by_violin), ("rsync", by_rsync), ("borg", by_borg):
        yield case, system, measure(work)
    point, = points().values()
    assert_equals_copy(point.volume)


def trial_by_violin():
    def pool_bytes():
        return int(output("dmsetup status receiver-pool-tpool").split()[5].split("/")[0]) * 65536

    before = pool_bytes()
    ask(f"point 1 try,{max(points())}")
    return pool_bytes() - before


def trial_by(command):
    output(f"{command} >{FILES}/trial")
    return size_of(FILES + "/trial")


def first_boot(mib):
    start_hosts(mib, "first", "receiver")
    device = ask(f"create 0 web,{mib}")
    sh(f"dd if={WORK}/{DATA} of={device} bs=4M oflag=direct conv=fsync && rm {WORK}/{DATA}")
    output("borg init -e none " + REPOSITORY)
    by_violin(), by_rsync(), by_borg()

    for case, piece in ("round", 65536), ("scattered", 4096):
        change(mib, piece, case)
        yield from compare(case)
    change(mib, 65536, "moved")


def second_boot(mib):
    start_hosts(mib, "first", "third")
    ask("migrate 0")
    return []


def third_boot(mib):
    start_hosts(mib, "third", "receiver")
    yield from compare("moved")
    yield "verification", "violin", measure(lambda: by_violin(parts=VERIFY_PARTS))

    archive = output("borg list --short --last 1 " + REPOSITORY).strip()
    yield "trial", "violin", measure(trial_by_violin)
    yield "trial", "rsync", measure(lambda: trial_by("cat " + COPY))
    yield "trial", "borg", measure(lambda: trial_by(f"borg extract --stdout {REPOSITORY}::{archive}"))
    assert_equals_copy("/dev/mapper/violin-trial")


BOOTS = first_boot, second_boot, third_boot


def play(boot, mib):
    os.environ.update(BORG_BASE_DIR=FILES, TMPDIR=FILES, BORG_SELFTEST="disabled")
    for row in BOOTS[int(boot)](int(mib)):
        print("row:", json.dumps(row))
    sh("sync; sync")
    print("done")


# ---- outside

def make_data(path, mib):
    """Here that is much faster than in user-mode Linux."""
    rng = random.Random(1)
    with open(path, "wb") as f:
        f.writelines(rng.randbytes(1 << 20) for _ in range(mib))


def meets_aims(results):
    met = results["trial", "violin"][1] == 0
    for case, aims in AIMS.items():
        for verb, ours, theirs, aim in zip(("reads", "sends"), results[case, "violin"], results[case, "rsync"], aims):
            print(f"{case}: {verb} {ours / theirs:.3f} times what rsync does; the aim is {aim}")
            met &= ours <= aim * theirs
    return met


def main():
    build, mib = ROOT + "/build", int(os.environ.get("MIB", 1024))
    kernel, tools = uml.unpack(build + "/uml", ["user-mode-linux"]), uml.unpack(build + "/uml", PACKAGES)
    report, results = Report("replica"), {}

    def is_last(line):
        if line.startswith("row:"):
            case, system, values = json.loads(line[4:])
            print(case, system, *(f"{value:.2f}" for value in values), file=sys.stderr)
            results[case, system] = values
        return line.startswith(("done", "failed"))

    with tempfile.TemporaryDirectory(dir=build) as work:
        make_data(f"{work}/{DATA}", mib)
        for boot in range(len(BOOTS)):
            command = (f"sh -c 'mkdir {WORK}; mount -t hostfs -o {work} none {WORK}; PROBE={build}/tests/action_probe "
                       f"{sys.executable} -uB {os.path.abspath(__file__)} {boot} {mib}; echo failed'")
            lines = uml.run(kernel, SCRIPT.format(tools=tools, case=command), BOOT_SECONDS, is_last=is_last)
            assert lines[-1].startswith("done"), "\n".join(lines[-30:])

    for (case, system), values in results.items():
        for (metric, unit), value in zip(METRICS.items(), values):
            report.add(case, system, metric, unit, [value])
    report.notes = {"definitions": DEFINITIONS, "disk_mib": mib}
    report.write()
    print("all aims are met" if meets_aims(results) else "an aim is missed")


if __name__ == "__main__":
    play(*sys.argv[1:]) if sys.argv[1:] else main()
