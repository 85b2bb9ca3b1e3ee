"""Copies between pools by way of snapshots, for `make check-disk-history`. They are played as action_cases.py is."""
import os
import subprocess

import action_cases
from action_cases import (agents, answer_to, ask, content, copy_on, lose_standby, main, put, refused, sh,
                          standby_equals, test)
from pool_cases import discard, in_pool, room, volumes, writing


def full_disk(overcommit=0):
    put(device := in_pool(0, 1, overcommit=overcommit), "january")
    return device


def own(host):
    return volumes(host, "base-*")


def reads(*lines):
    """The MiB that both pools' data give for these lines."""
    def sectors():
        devices = [os.stat(f"/dev/mapper/{group}-the--pool_tdata").st_rdev for group in "ab"]
        return sum(int(content(f"/sys/block/dm-{os.minor(d)}/stat").split()[2]) for d in devices)

    before = sectors()
    ask(*lines)
    return (sectors() - before) / 2048


def reboot():
    """Nothing stays of the agents, of their notes, or of any device."""
    action_cases.probe.kill()
    action_cases.probe.wait()
    sh("rm -f /run/violin-*; dmsetup remove_all; vgchange -ay")
    agents()
    ask("pool 0 a/the-pool", "pool 1 b/the-pool", "recall 0", "recall 1")


def metadata_are_held(group="a"):
    return subprocess.check_output(f"dmsetup status {group}-the--pool-tpool".split()).split()[6] != b"-"


# ---- common snapshots

@test
def a_return_reads_only_what_has_changed():
    """after a reboot, and whoever has written or discarded at either host"""
    full_disk()
    device = ask("migrate 0")
    put(device, "ordered", 100, 8)
    assert discard(device, 8128, 64)
    reboot()
    put(copy_on(1), "foreign", 2048, 4)
    put(copy_on(0), "spoiled", 4096, 4, flush=False)
    assert discard(copy_on(0), 6144, 64)

    was = content(copy_on(1))
    assert reads("migrate 1") < 3 and content(ask("start 0")) == was
    assert reads("migrate 0") < 1 and content(ask("start 1")) == was
    assert len(own(0)) == len(own(1)) == 1


@test
def a_standby_catches_up_after_a_reboot():
    with writing(device := full_disk()):
        ask("protect 0")
    lose_standby()
    reboot()
    assert ask("protect 0") == "no hashes" and content(copy_on(1)) == content(device)

    put(device, "ordered", 1024, 64)
    lose_standby()
    put(device, "october", 5000, 4)
    reboot()
    put(copy_on(1), "spoiled", 7000, 4)
    assert reads("protect 0") < 2
    standby_equals(device)


@test
def a_changed_or_missing_snapshot_is_no_proof():
    was = content(full_disk())
    ask("migrate 0")
    common, = own(0)
    sh(f"lvchange -prw {common}")
    put(common, "spoiled", kib=64)
    put(copy_on(0), "spoiled", kib=64)
    sh(f"lvchange -pr {common}")
    assert content(ask("migrate 1")) == was

    common, = own(1)
    put(copy_on(1), "spoiled", kib=64)
    sh(f"lvremove -f {common}; lvcreate -s -kn -pr -n {common} {copy_on(1)}")
    assert content(ask("migrate 0")) == was


@test
def a_write_during_the_copy_spoils_no_snapshot():
    """The writer keeps the standby copy open until the snapshot would be taken."""
    device = full_disk()
    print("protect 0 gated", file=action_cases.probe.stdin)
    action_cases.wait_for("the copy has begun", lambda: os.path.exists("/run/gate"))
    with open(*volumes(1), "r+b", buffering=0) as other:
        action_cases.wait_for("it has the first block", lambda: os.pread(other.fileno(), 7, 0) == b"january")
        other.write(b"spoiled")
        os.remove("/run/gate")
        action_cases.probe.stdout.readline()
    lose_standby()
    ask("protect 0")
    standby_equals(device)


@test
def the_metadata_snapshot_is_shared():
    """another program's stays, and one that a crash has left is released"""
    was = content(full_disk())
    sh("dmsetup message a-the--pool-tpool 0 reserve_metadata_snap")
    assert content(ask("migrate 0")) == was and metadata_are_held()
    sh("dmsetup message a-the--pool-tpool 0 release_metadata_snap")

    sh(f"sed -i '2i [ $1 = -V ] || kill -9 {action_cases.probe.pid}' /usr/local/sbin/thin_delta")
    answer_to("migrate 1")
    assert metadata_are_held()
    reboot()
    assert not metadata_are_held()


@test
def thin_delta_hangs():
    """in a read that no signal ends; all of the disk is copied instead"""
    was = content(full_disk())
    sh("dmsetup create stuck --table '0 8 error'; dmsetup suspend stuck")
    sh("sed -i '2i [ $1 = -m ] && mkdir /run/once && exec dd if=/dev/mapper/stuck iflag=direct' "
       "/usr/local/sbin/thin_delta")
    assert content(ask("migrate 0")) == was and os.path.exists("/run/once")
    assert not metadata_are_held("a") and not metadata_are_held("b")
    assert sh("grep -q '(dd) D' /proc/[0-9]*/stat")
    sh("dmsetup resume stuck")
    action_cases.wait_for("it is reaped", lambda: not sh("grep -qx dd /proc/[0-9]*/comm", check=False))


# ---- the former copy

@test
def the_former_copy_stays_whole():
    """when the agents die in a return, and when a catch-up breaks off"""
    was = content(full_disk())
    put(ask("migrate 0"), "ordered")
    answer_to("migrate 1 gated,dies")
    assert any(b"ordered" in content(volume) for volume in volumes(0))
    reboot()
    assert "no room" in refused("create 0 large,32")
    ask("choose 0 web", "disk 0 discard")
    assert "partial" not in ask("list 0") and content(copy_on(0)) == was

    refused("protect 1 cut")
    assert "partial" in ask("list 0")
    refused("create 0 large,32")
    assert content(ask("step 0 discard", "disk 0 revive", "start 0")) == was


@test
def the_former_copy_yields_to_its_guests_snapshots():
    full_disk()
    put(device := ask("migrate 0"), "ordered", kib=64)
    was = content(device)
    sh("lvcreate -T a/the-pool -V 16M -n other")
    ask("snap 1 all,x", "snap 1 all,y")
    assert content(ask("migrate 1")) == was and ask("snaps 0") == "x y"


@test
def own_snapshots_give_way():
    """to a new disk, and to a guest's writes; a copy goes on without them"""
    was = content(full_disk())
    ask("migrate 0")
    assert room(1) == 32 and own(1)
    large = ask("create 1 large,32")
    assert not own(1) and content(ask("choose 1 host-b", "migrate 1")) == was

    put(ask("pool 1 b/the-pool,200", "migrate 0"), "ordered")
    assert own(1)
    put(large, "payroll", kib=28 * 1024)
    ask("list 1")
    assert not own(1)


# ---- backups

@test
def a_backup_reads_what_is_mapped():
    was = content(in_pool(0, 1))
    assert reads("backup 0 /media/backup") < 5 and not own(0)
    assert content(ask("restore 1 /media/backup", "start 1")) == was


if __name__ == "__main__":
    main()
