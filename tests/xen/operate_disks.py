"""operate_disks.py: facts of check_operate.py about `violin disk grow`, `violin guest backup` and `restore`.

The guest begins on host2. On xvda it runs blocks.c. It counts on xvdb and xvdc: each
number is written to the first and flushed, and then to the second."""
import os
import re
import shutil
import time

import facts
from blocks import begun, goes_on_writing, inside, verified, writes
from facts import bridge, fact, follows, wait_for
from images import SELDOM
from xenlab import JUMBO, OBSERVE, XenLab

LIBARCHIVE = "/usr/lib/x86_64-linux-gnu/libarchive.so.13"
WITH_LIBRARY = "export LD_LIBRARY_PATH=/mnt/libarchive" + os.path.dirname(LIBARCHIVE) + "; set -o pipefail;"
TAR = "/mnt/writer.tar"  # both hosts have that folder
DISKS = {"random": 4, "first": 6, "second": 4}  # MiB
GROWN = 8
MEMORY = 192  # MiB; with 96 a guest of three disks runs out of it
PLACES = 64  # blocks that the numbers go to in turn
COUNTS = ("(i=0; while :; do i=$((i+1)); for d in b c; do printf '%09d\\n' $i | "
          f"dd of=/dev/xvd$d bs=4096 seek=$((i % {PLACES})) conv=sync,fsync 2>/dev/null || echo COUNT-$d-FAILED; "
          "done; echo counted $i.; done) &")
lab = h1 = h2 = None


def make_lab(program):
    global lab, h1, h2
    lab = XenLab(program, 2, "operate-disks", mtu=JUMBO)
    h1, h2 = lab.hosts
    folder = os.path.join(lab.images.share, "libarchive")  # too large for dom0's initramfs
    shutil.rmtree(folder, ignore_errors=True)
    lab.images.copy_binary(folder, LIBARCHIVE)
    return lab


def resumed():
    facts.know_each_other(lab.hosts)


def counted():
    return max(map(int, re.findall(r"counted (\d+)\.", h2.guest_log("writer"))), default=0)


def images_mib():
    return sum(os.path.getsize(f"{lab.images.share}/images/{name}") for name in ("vmlinux.gz", "domu.cpio")) >> 20


def snapshots_in_use():
    return int(h2.sh("cat /sys/block/dm-*/slaves/*/dm/name 2>/dev/null | grep -c +origin; true"))


def numbers_on(host, device):
    said = inside(host, "writer", f"echo has $(dd if=/dev/{device} bs=4096 count={PLACES} 2>/dev/null | tr -d '\\0') .",
                  r"has ([\d ]+)\.")
    return sorted(map(int, said.group(1).split()))


@fact
@follows(None)
def disks_hosts():
    """two hosts are a domain, and a guest on the second has three disks"""
    lab.boot(lab.hosts)
    for h in lab.hosts:
        h.configure(**OBSERVE)
    facts.found(h1, h2)
    h1.violin("env create web")
    wait_for("both have its bridge", lambda: all(h.json("env list") and bridge(h, "web") for h in lab.hosts))

    devices = [h2.json(f"disk create {name} {mib}M")["device"] for name, mib in DISKS.items()]
    h2.sh(f"yes | head -c 4000000 | dd of={devices[1]} bs=1M seek=1 conv=fsync")  # more than a stream's buffers hold
    h2.create("writer", bridge(h2, "web"), "00:16:3e:0a:00:01", MEMORY, MEMORY,
              f"{SELDOM} writes=xvda:5", disks=devices)
    wait_for("it writes", lambda: writes(h2), 900)


@fact
@follows(disks_hosts)
def disk_grows():
    """a disk grows under a guest that writes; the guest uses the new room, and has lost nothing"""
    before = writes(h2)[-1][0]
    h1.violin(f"disk grow random {GROWN}M")
    wait_for("the guest sees it", lambda: int(
        inside(h2, "writer", "echo size $(cat /sys/block/xvda/size).", r"size (\d+)\.").group(1)) == GROWN * 2048)

    last = GROWN * 256 - 1
    write = f"dd of=/dev/xvda bs=4096 seek={last} count=1 conv=sync,fsync"
    inside(h2, "writer", f"echo new room | {write} && echo written $?", r"written 0")
    assert h2.sh(f"dd if=/dev/mapper/violin-random bs=4096 skip={last} 2>/dev/null | tr -d '\\0'").strip() == "new room"
    inside(h2, "writer", f"{write} </dev/zero && echo written $?", r"written 0")

    goes_on_writing(h2)
    return {"from_mib": DISKS["random"], "to_mib": GROWN, "blocks_verified": verified(h2),
            "writes_meanwhile": writes(h2)[-1][0] - before}


@fact
@follows(disk_grows)
def backup_restored():
    """a guest that writes to two disks is backed up, and restored on the other host with both of one instant"""
    h2.type("writer", COUNTS)
    wait_for("it counts", lambda: counted() > 3)
    began = time.monotonic()
    # The archive begins with the images, which are read at once. Then its reader waits.
    reader = f"dd bs=1M iflag=fullblock count={images_mib() + 1}; until [ -e /tmp/read ]; do sleep 2; done; cat"
    h2.sh(f": >/tmp/backup.log; setsid bash -c '{WITH_LIBRARY} violin guest backup writer - | ({reader}) >{TAR}; "
          "echo ended with $?' >/tmp/backup.log 2>&1 &")
    wait_for("the guest writes through snapshots",
             lambda: snapshots_in_use() == len(DISKS) or "ended" in h2.sh("cat /tmp/backup.log"), 600)
    waited_from = counted()
    wait_for("it counts on meanwhile", lambda: counted() > waited_from + 5)
    assert snapshots_in_use() == len(DISKS), h2.sh("cat /tmp/backup.log")
    h2.sh("touch /tmp/read")
    log = wait_for("the backup ends", lambda: "ended with" in (said := h2.sh("cat /tmp/backup.log")) and said, 600)
    assert "ended with 0" in log, log
    backup_s = time.monotonic() - began

    verified(h2)
    assert "-FAILED" not in h2.guest_log("writer").replace("$d-FAILED", "")
    assert not h2.sh("cat /sys/block/dm-*/dm/name | grep +; true").strip(), "a snapshot is left"
    assert "has the original" in h1.sh(f"{WITH_LIBRARY} violin guest restore {TAR}", check=False)

    h2.sh("xl destroy writer")
    wait_for("it is gone", lambda: not facts.guest(h2, "writer"))
    for name in DISKS:  # a primary copy on another host is an obstacle, too
        h2.violin(f"disk remove {name} --force")
    h1.sh(f"{WITH_LIBRARY} violin guest restore {TAR}", timeout=1200)
    h1.violin("guest start writer")
    known, bad, _ = wait_for("it boots from its disks", lambda: begun(h1, "writer"), 900)
    first, second = numbers_on(h1, "xvdb"), numbers_on(h1, "xvdc")
    assert known and not bad, (known, bad)
    assert first[-1] - second[-1] in (0, 1) and 3 < first[-1] <= waited_from + 2, (first, second, waited_from)
    assert all(n == list(range(max(1, n[-1] - PLACES + 1), n[-1] + 1)) for n in (first, second)), (first, second)
    return {"last_number_on_xvdb": first[-1], "last_number_on_xvdc": second[-1],
            "counted_before_they_were_read": waited_from + 5,
            "backup_s": round(backup_s, 1), "backup_mib": round(int(h1.sh(f"stat -c %s {TAR}")) / 2**20, 1)}
