"""Pools whose storage stalls, fails or is repaired, for `make check-disk-failures`. They are played as
action_cases.py is."""
import contextlib
import glob
import os
import re
import subprocess

import action_cases
from action_cases import (agents, answer_to, ask, content, copy_on, lose_standby, main, put, refused, sh,
                          standby_equals, test, wait_for)
from history_cases import own, reads
from pool_cases import image, pool, volumes

DRIVE, SECTORS = "/media/a.pv", 72 * 2048
SOUND = f"0 {SECTORS} linear /dev/loop5 0"


def drive():
    sh(f"truncate -s {SECTORS * 512} {DRIVE}; losetup /dev/loop5 {DRIVE}; dmsetup create pva --table '{SOUND}'")
    sh("vgcreate a /dev/mapper/pva")


def start():
    """Host 0 has the disk, on a drive whose table the test can change. Returns the guest's device."""
    drive()
    agents()
    pool(0)
    pool(1)
    put(device := ask("create 0 web,8"), "january")
    put(device, "payroll", 4096, 4)
    return device


@contextlib.contextmanager
def hosts_off():
    action_cases.probe.kill()
    action_cases.probe.wait()
    sh(f"rm -f /run/violin-*; dmsetup remove_all; dmsetup create pva --table '{SOUND}'")
    yield
    sh("vgchange -ay")
    agents()
    ask("pool 0 a/the-pool", "pool 1 b/the-pool", "recall 0", "recall 1")


def payroll_sector():
    return content(DRIVE).index(b"payroll") // 512


def payroll_goes_bad():
    bad = payroll_sector()
    table = f"0 {bad} linear /dev/loop5 0\n{bad} 8 error\n{bad + 8} {SECTORS - bad - 8} linear /dev/loop5 {bad + 8}"
    sh(f"echo '{table}' | dmsetup load pva; dmsetup resume pva")


def payroll_becomes_zeros():
    """As ddrescue leaves a sector that it can't read."""
    sh(f"dd if=/dev/zero of=/dev/loop5 seek={payroll_sector()} count=8 conv=fsync")


def mappings_are_lost():
    """Each volume loses its first run of chunks. The metadata stay in their place, as after thin_restore by hand."""
    start, sectors = re.search(r"0 (\d+) linear \S+ (\d+)", output("dmsetup table a-the--pool_tmeta")).group(2, 1)
    with hosts_off():
        sh(f"dmsetup create metadata --table '0 {sectors} linear /dev/mapper/pva {start}'")
        with open("/run/metadata.xml", "w") as f:
            f.write(re.sub(r'.*_mapping origin_\w+="0".*\n', "", output("thin_dump /dev/mapper/metadata")))
        sh("thin_restore -i /run/metadata.xml -o /dev/mapper/metadata && dmsetup remove metadata")


def output(command):
    return subprocess.check_output(command.split(), text=True)


# ---- repairs

@test
def a_guest_returns_to_lost_mappings():
    """and gets its snapshot anew; the copy after that takes the shortcut again"""
    was = content(start())
    ask("snap 0 all,x", "migrate 0")
    mappings_are_lost()
    assert content(copy_on(0)) != was
    assert content(ask("migrate 1")) == was == content(*volumes(0, "snap-*"))
    assert reads("migrate 0") < 1 and content(ask("start 1")) == was


@test
def a_guest_returns_to_a_repaired_pool():
    """whose mappings are all there, but not all of its data"""
    was = content(start())
    ask("migrate 0")
    with hosts_off():
        payroll_becomes_zeros()
        sh("""lvconvert -y --repair a/the-pool --config \
           'global{thin_repair_executable="/usr/local/sbin/thin_repair" thin_dump_executable=""}'""")
    assert content(copy_on(0)) != was and content(ask("migrate 1")) == was


@test
def the_source_has_lost_mappings():
    """Its damaged snapshot and template reach no guest, and its standby has what the guest sees."""
    key, _ = image("raw")
    device = start()
    ask("pool 0 a/the-pool,100", "snap 0 all,x", "protect 0")
    lose_standby()
    clone = content(ask(f"create 0 first,8,{key}"))
    mappings_are_lost()
    assert content(*volumes(0, "image")) != clone
    assert content(ask("pool 0 a/the-pool,100", f"create 0 second,8,{key}")) == clone

    ask("disk 0 remove", "choose 0 first", "disk 0 remove", "choose 0 web")
    assert "has lost data" in refused("snap 0 rollback,x")
    ask("start 0", "protect 0")
    standby_equals(device)


@test
def a_snapshot_without_a_seal_is_no_proof():
    """but it still migrates, and is rolled back to"""
    was = content(start())
    ask("snap 0 all,x", "migrate 0")
    with hosts_off():
        sh("rm /media/[01]/*.seal /media/[01]/storage-epoch")
        payroll_becomes_zeros()
    assert content(ask("snap 1 rollback,x", "start 1", "migrate 1")) == was
    assert content(ask("snap 0 rollback,x", "start 0")) == was


@test
def a_doubtful_snapshot_stays_so_on_the_next_host():
    """Host 0 also plays a third host, which has the snapshot as it was taken."""
    start()
    ask("snap 0 all,x")
    sector = payroll_sector()
    sh(f"dd if=/dev/loop5 of=/run/payroll skip={sector} count=8; mv /media/0/storage-epoch /run")
    payroll_becomes_zeros()
    was = content(ask("migrate 0"))
    assert b"payroll" not in was

    sh(f"dd if=/run/payroll of=/dev/loop5 seek={sector} conv=fsync; mv /run/storage-epoch /media/0")
    assert b"payroll" in content(copy_on(0)) and content(ask("migrate 1")) == was


# ---- bad sectors

@test
def a_guest_fails_over_and_returns():
    """Its host is reset before the hold has ended."""
    was = content(device := start())
    ask("protect 0")
    payroll_goes_bad()
    sh(f"dd if={device} of=/dev/null bs=4k skip=1024 count=1 iflag=direct")
    wait_for("the failure is recorded", lambda: not os.path.exists("/media/0/storage-epoch"))
    ask("step 1 promote")
    with hosts_off():
        payroll_becomes_zeros()
    ask("step 0 retire", "start 1", "protect 1")
    assert content(ask("step 0 promote", "start 0")) == was


@test
def a_backup_meets_a_bad_sector():
    """After the rescue, the standby has what the guest sees."""
    device = start()
    ask("protect 0")
    lose_standby()
    payroll_goes_bad()
    assert "can't be read" in refused("backup 0 /media/backup") and own(0)
    with hosts_off():
        payroll_becomes_zeros()
    ask("start 0", "protect 0")
    standby_equals(device)


@test
def another_disk_of_the_drive_has_failed():
    was = content(start())
    ask("migrate 0")
    of_web = payroll_sector()
    payroll_becomes_zeros()
    put(ask("create 0 db,4"), "payroll", kib=4)
    assert payroll_sector() != of_web
    payroll_goes_bad()
    assert "can't be read" in refused("migrate 0")
    assert content(ask("choose 0 web", "migrate 1")) == was


# ---- stalls

@test
def lvcreate_is_left_to_finish():
    """Meanwhile its group refuses work, and another group does it. Its late volume is removed."""
    was = content(device := start())
    # It stalls where that hurts: with the guest's volume suspended.
    volume, dmsetup = copy_on(0), "/usr/local/sbin/dmsetup"
    stall = f"{dmsetup} suspend {volume} && cat /run/storage && {dmsetup} resume {volume}"
    sh(f"mkfifo /run/storage; sed -i '2i mkdir /run/once && {stall}' /usr/local/sbin/lvcreate")
    assert "has stalled on a" in refused("snap 0 all,x")
    assert "has stalled on a" in refused("create 0 db,4") and ask("space 0").startswith("0 stalled lvcreate")
    ask("create 1 mail,4", "choose 0 web")

    sh("echo is back >/run/storage")
    assert content(device) == was
    wait_for("the group works", lambda: answer_to("snap 0 all,y")[0] == "ok")
    ask("close 0", "open 0")
    wait_for("the late volume is gone", lambda: ask("list 0") and not glob.glob("/media/0/*.trash"))
    assert ask("snaps 0") == "y" and len(volumes(0, "snap-*")) == 1


@test
def a_late_lvrename_gives_no_stale_copy_its_name():
    """It was meant for the guest's arrival, and ends when the guest has left again."""
    action_cases.group("b")
    action_cases.on_volume(second="/dev/b")
    stall = 'case "$*" in *b/web) cat /run/storage;; esac'
    sh(f"mkfifo /run/storage; sed -i '2i {stall}' /usr/local/sbin/lvrename")
    ask("migrate 0", "list 1", "migrate 1")
    sh("echo is back >/run/storage")
    wait_for("it has its name", lambda: os.path.exists("/dev/b/web") and not sh("pidof lvrename", check=False))
    wait_for("it is set aside", lambda: os.path.exists(copy_on(1)) and not os.path.exists("/dev/b/web"))


if __name__ == "__main__":
    main()
