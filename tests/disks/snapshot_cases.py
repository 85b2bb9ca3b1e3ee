"""The operator's snapshots on real LVM, for `make check-disk-snapshots`. They are played as action_cases.py."""
import contextlib
import glob
import itertools
import mmap
import os
import signal
import subprocess
import threading
import time

import action_cases
from action_cases import (KIB, MNT, agents, ask, content, copy_on, kib_of, lose_standby, main, put, refused, sh,
                          standby_equals, test, wait_for)
from pool_cases import MIB, flushes_for_20_writes, in_pool, pool, room, volumes, writing


def is_frozen(device):
    return content(f"/sys/block/{os.path.basename(os.path.realpath(device))}/dm/suspended") == b"1\n"


def number_in(path):
    return int.from_bytes(content(path)[:8], "big")


@contextlib.contextmanager
def counting(devices):
    """Each number is written to the next disk when the one before is done."""
    fds, ends = [os.open(d, os.O_RDWR | os.O_DIRECT) for d in devices], threading.Event()

    def count():
        block = mmap.mmap(-1, 4096)
        for number, fd in enumerate(itertools.cycle(fds), 1):
            block[:8] = number.to_bytes(8, "big")
            os.pwrite(fd, block, 0)
            if ends.wait(0.005):
                return

    guest = threading.Thread(target=count, daemon=True)
    guest.start()
    wait_for("it counts", lambda: number_in(devices[-1]))
    yield
    assert guest.is_alive(), "a write has failed"
    ends.set()
    guest.join()
    for fd in fds:
        os.close(fd)


@test
def two_hosts_at_one_instant():
    agents()
    pool(0)
    pool(1)
    devices = [ask("create 0 one,4"), ask("create 1 two,4"), ask("create 0 three,4")]
    with counting(devices):
        ask(*[f"snap {host} {step},x" for step in ("prepare", "freeze", "take", "commit") for host in (0, 1)])
        taken = sorted(map(number_in, volumes(0, "snap-*") + volumes(1, "snap-*")))
        wait_for("it goes on", lambda: number_in(devices[0]) > taken[-1])
    assert taken == [taken[0], taken[0] + 1, taken[0] + 2], taken
    ask("close 0", "open 0", "snap 0 rollback,x", "snap 1 rollback,x")
    assert sorted(map(number_in, devices)) == taken and len(volumes(0)) == 4


@test
def clones_are_of_one_instant():
    """and share their origins' chunks, but not their later writes"""
    def used():
        return int(subprocess.getoutput("dmsetup status --target thin-pool").split()[6].partition("/")[0])

    agents()
    pool(0)
    devices = [ask("create 0 one,4"), ask("create 0 two,4")]
    sh(f"dd if=/dev/urandom of={devices[0]} bs=1M seek=1 count=3 oflag=direct")
    with counting(devices):
        before = used()
        ask("clone 0 twin")
        taken = sorted(map(number_in, clones := volumes(0, "twin*")))
        wait_for("it goes on", lambda: number_in(devices[0]) > taken[-1])

    assert sorted(map(number_in, clones)) == [taken[0], taken[0] + 1] and used() <= before + 2
    assert content(devices[0])[MIB:] in [content(clone)[MIB:] for clone in clones]


@test
def guests_go_on_without_their_agent():
    """whether the snapshot is undone, or the agent ends, hangs or is killed"""
    device = in_pool(0)

    def thaws(how, cause):
        ask(f"snap 0 prepare,{how}", f"snap 0 freeze,{how}")
        assert is_frozen(device)
        began = time.monotonic()
        cause()
        wait_for("it goes on", lambda: not is_frozen(device))
        print(f"ok    {how}: after {time.monotonic() - began:.1f} s")

    with writing(device):
        thaws("undone", lambda: ask("snap 0 undo,undone"))
        thaws("ended", lambda: ask("close 0", "open 0"))
        thaws("hung", lambda: action_cases.probe.send_signal(signal.SIGSTOP))
        action_cases.probe.send_signal(signal.SIGCONT)
        action_cases.answer_to("snap 0 take,hung")
        assert "had to go on" in refused("snap 0 commit,hung") and not volumes(0, "snap-*")
        thaws("killed", action_cases.probe.kill)


@test
def an_interrupted_snapshot_leaves_nothing():
    device = in_pool(0)
    ask("snap 0 prepare,x", "snap 0 freeze,x")
    sh(f"dmsetup resume {device}")
    ask("snap 0 take,x")
    assert "had to go on" in refused("snap 0 commit,x")
    ask("snap 0 prepare,y", "snap 0 freeze,y", "snap 0 take,y", "list 0")
    assert volumes(0, "snap-*")
    assert not ask("close 0", "open 0", "list 0", "snaps 0") and not volumes(0, "snap-*")


@test
def snapshots_are_reserved_and_never_give_way():
    device = in_pool(0)
    put(device, "round-0")
    for number in range(1, 5):
        ask(f"snap 0 all,s{number}")
        put(device, f"round-{number}")
    assert "no room" in refused("snap 0 all,s5") and "no room" in refused("create 0 db,1")
    ask("choose 0 web", "snap 0 rollback,s2")
    assert kib_of("round-1", device) == KIB and ask("space 0") == "0 ok" and ask("snaps 0") == "s1 s2 s3 s4"
    ask("snap 0 remove,s2")
    assert room(0) == 8 and kib_of("round-1", device) == KIB
    ask("disk 0 remove")
    assert not volumes(0) and not os.listdir("/media/0")


@test
def a_protected_disk_that_has_grown():
    """its hold outlasts the snapshot, and its standby gets the rollback"""
    device = in_pool(0)
    ask("protect 0")
    with writing(device):
        ask("snap 0 all,x")
    assert "busy" in ask("list 1") and "standby" in refused("snap 0 rollback,x")
    lose_standby()
    ask(f"grow 0 {12 * MIB}", "protect 0")
    put(device, "ordered", kib=12 * 1024)
    lose_standby()
    assert ask("snap 0 rollback,x", "protect 0") == "hashes"
    assert content(device) == content(*volumes(0, "snap-*")) + bytes(4 * MIB)
    standby_equals(device)


@test
def a_standby_keeps_snapshots():
    """from before its hold, from under it while the guest writes, and from while it was away; busy, it drops none"""
    def all_on(host):
        return sorted(map(content, volumes(host, "snap-*")))

    device = in_pool(0, 1, overcommit=300)
    early = content(device)
    ask("snap 0 all,early", "protect 0")
    with counting([device]):
        ask("snap 0 all,held", "snap 0 all,gone", "snap 0 remove,gone")
        ask(*[f"snap 0 {step},undone" for step in ("prepare", "freeze", "take", "undo")])
    wait_for("the others are gone", lambda: "busy" in ask("list 1") and len(volumes(1, "snap-*")) == 2)
    assert all_on(0) == all_on(1)

    ask("snap 0 all,late")
    stall = "mkdir /run/stalls 2>/dev/null && cat /run/goes-on"
    sh(f"mkfifo /run/goes-on; sed -i '2i {stall}' /usr/local/sbin/lvcreate")
    ask("meanwhile 1 db,4")
    wait_for("it stalls", lambda: os.path.exists("/run/stalls"))
    ask("snap 0 remove,late")
    put(device, "payroll", 500, 8)
    sh("echo >/run/goes-on; sed -i 2d /usr/local/sbin/lvcreate; rm -r /run/goes-on /run/stalls")
    ask("meanwhile 1")  # it would have timed out if the write had waited for it
    ask("choose 1 db", "disk 1 remove", "choose 0 web")
    wait_for("the volume is gone", lambda: "busy" in ask("list 1") and len(volumes(1, "snap-*")) == 2)
    assert all_on(0) == all_on(1)

    lose_standby()
    put(device, "october", 1000, 8)
    ask("snap 0 all,away")
    put(device, "ordered", 2000, 8)
    ask("protect 0")
    lose_standby()
    assert ask("protect 0") == "no hashes" and all_on(0) == all_on(1)
    standby_equals(device)
    assert ask("snaps 1") == "early held away" and content(ask("snap 1 rollback,early", "start 1")) == early


@test
def a_standby_and_unsound_snapshots():
    """its doubtful one is replaced, and one that can't be sent doesn't keep it from resuming"""
    device = in_pool(0, 1, overcommit=300)
    ask("snap 0 all,early", "protect 0")
    doubtful, = volumes(1, "snap-*")
    lose_standby()
    os.remove("/media/1/storage-epoch")
    ask("protect 0")
    sound, = volumes(1, "snap-*")
    assert sound != doubtful and content(sound) == content(device)

    lose_standby()
    early = volumes(0, "snap-*")
    ask("snap 0 all,lost")
    lost, = set(volumes(0, "snap-*")) - set(early)
    sh(f"lvremove -f {lost}")
    common = set(volumes(0, "base-*"))
    ask("protect 0")
    assert volumes(1, "snap-*") == [sound], (sound, volumes(1))
    assert common and set(volumes(0, "base-*")) == common, "a copy by snapshots has taken a new common one"
    standby_equals(device)


@test
def a_restored_disk_keeps_its_snapshots():
    """and migrates with them, although it shares no chunk with them"""
    was = content(in_pool(0, 1, overcommit=200))
    restored = content(ask("snap 0 all,x", "rollback 0"))
    assert b"restore" in restored and content(ask("migrate 0")) == restored
    assert content(ask("snap 1 rollback,x", "start 1")) == was


@test
def a_rollback_trusts_nothing():
    sh(f"mke2fs -F -t ext4 {(device := in_pool(0))}")
    ask("snap 0 all,x")
    sh(f"mount {device} {MNT}")
    assert "uses it" in refused("snap 0 rollback,x")
    sh(f"umount {MNT}")
    was, (snapshot,) = copy_on(0), volumes(0, "snap-*")
    pool(1)
    ask("pool 0 b/the-pool")
    assert "snapshots" in refused("move 0")
    ask("pool 0 a/the-pool")

    sh(f"lvchange -prw {snapshot}")
    assert "writable" in refused("snap 0 rollback,x")
    sh(f"lvremove -f {snapshot}; lvcreate -T a/the-pool -V 8M -pr -n {snapshot}")
    assert "replaced" in refused("snap 0 rollback,x")
    ask("snap 0 remove,x")
    assert os.path.exists(snapshot) and copy_on(0) == was


@test
def a_disk_that_writes_through():
    sh("modprobe -d /run/kernel brd")
    agents("/dev/ram0")
    pool(0)
    with writing(device := ask("xl 0 /dev/ram0", "start 0")):
        ask("move 0", "snap 0 all,x")
    assert flushes_for_20_writes(device, "loop6") >= 20
    assert content(ask("snap 0 rollback,x", "start 0")) == content(*volumes(0, "snap-*"))


@test
def snapshots_migrate():
    """also one from before the disk has grown; one that was removed doesn't come back"""
    small = content(device := in_pool(0, 1, overcommit=200))
    ask("snap 0 all,small", f"grow 0 {12 * MIB}")
    put(device, "ordered", 8000, 1024)
    large = content(device)
    ask("snap 0 all,large")
    put(device, "october", 1000, 8)
    assert content(device) == content(ask("migrate 0")) and ask("snaps 1") == "small large"
    assert content(ask("snap 1 rollback,small", "start 1")) == small + bytes(4 * MIB)

    assert content(ask("snap 1 remove,small", "migrate 1")) == small + bytes(4 * MIB) and ask("snaps 0") == "large"
    assert content(ask("snap 0 rollback,large", "start 0")) == large


@test
def snapshots_replace_a_stale_file():
    """from before the hosts had pools; it stays if it may be the last copy, or if the pool lacks space"""
    in_pool()
    ask("migrate 0")
    pool(0)
    pool(1)
    was = content(ask("move 1", "snap 1 all,x", "start 1"))
    ask("close 0", "open 0", "pool 0 a/the-pool")
    assert "`violin disk remove`" in refused("migrate 1") and copy_on(0) == "folder"

    ask("migrate 1 drop", "migrate 0", "snap 1 all,y")
    sh("lvcreate -T a/the-pool -V 28M -n other")
    assert refused("migrate 1") and copy_on(0) == "folder"
    sh("lvremove -f a/other")
    assert content(ask("migrate 1")) == was == content(copy_on(0)) and ask("snaps 0") == "y"
    assert all(map(os.path.islink, glob.glob("/media/0/*.img")))


@test
def only_an_order_drops_snapshots():
    """if the other host has no pool, or no space"""
    was = content(in_pool(0))
    ask("snap 0 all,x")
    assert "need a `disk-pool`" in refused("migrate 0")
    pool(1)
    sh("lvcreate -T b/the-pool -V 28M -n other")
    assert "no space there" in refused("migrate 0") and not volumes(1) and ask("snaps 0") == "x"
    assert content(ask("migrate 0 drop")) == was and not ask("snaps 1")


if __name__ == "__main__":
    main()
