"""What copies read, write and allocate in a pool, for `make check-disk-costs`. They are played as
action_cases.py is."""
import os

from action_cases import agents, ask, content, copy_on, main, put, sh, test
from failure_cases import output
from history_cases import full_disk
from lvm_cases import before
from pool_cases import MIB, discard, in_pool, mapped_kib, pool, room, volumes

READ, WRITTEN = 2, 6  # fields of a device's `stat`


def mib(field, *devices):
    minors = [os.minor(os.stat(device).st_rdev) for device in devices]
    return sum(int(content(f"/sys/block/dm-{minor}/stat").split()[field]) for minor in minors) / 2048


def used_mib(group):
    return int(output(f"dmsetup status {group}-the--pool-tpool").split()[5].split("/")[0]) / 16


@test
def data_are_written_once():
    was, data = content(full_disk()), "/dev/mapper/b-the--pool_tdata"
    assert content(ask("backup 0 /media/backup", "migrate 0")) == was and mib(WRITTEN, data) < 9
    assert content(ask("disk 1 remove", "restore 1 /media/backup", "start 1")) == was and mib(WRITTEN, data) < 17


@test
def trimmed_space_is_freed_in_the_other_copy():
    """and reads as zeros there, also if that pool ignores discards"""
    full_disk()
    assert discard(device := ask("migrate 0"), 1024, 4096)
    assert content(device) == content(device := ask("migrate 1")) and mapped_kib(copy_on(0)) == 4096

    sh("vgchange -an b && lvchange --discards ignore b/the-pool && vgchange -ay b")
    assert discard(device, 6144, 1024)
    assert content(device) == content(ask("migrate 0"))


@test
def a_backup_without_a_thin_snapshot_reads_what_is_mapped():
    device = in_pool(0)
    ask(f"grow 0 {32 * MIB}")
    put(device, "ordered", 30000, 4)
    was, read = content(device), mib(READ, copy_on(0))
    ask("backup 0 /media/backup")
    assert 4 <= mib(READ, copy_on(0)) - read < 8
    assert content(ask("restore 1 /media/backup", "start 1")) == was


@test
def a_restored_disk_is_as_thin_as_it_was():
    """although the backup of 2 TiB has whole MiB"""
    agents()
    pool(0, 20_000_000)
    device, places = ask(f"create 0 web,{2 << 20}"), [(n << 29) + 200 for n in range(4)]
    for kib in places:
        put(device, "january", kib, 4)
    with open(ask("backup 0 /media/backup", "disk 0 remove", "restore 0 /media/backup", "start 0")) as f:
        assert all(os.pread(f.fileno(), 7, kib * 1024) == b"january" for kib in places)
    assert mapped_kib(copy_on(0)) == 4 * 64


@test
def snapshots_stay_shared_without_thin_delta():
    """which wants half of the host's memory, and doesn't get it"""
    first = content(device := in_pool(0, 1))
    ask("snap 0 all,x")
    put(device, "ordered", 1000, 4)
    before("thin_delta", "[ $1 = -V ] || dd if=/dev/null bs=200M || { touch /run/limited; exit 1; }")
    assert content(device) == content(ask("migrate 0")) and os.path.exists("/run/limited") and used_mib("b") < 3
    assert content(ask("snap 1 rollback,x", "start 1")) == first


@test
def a_snapshot_from_before_a_growth():
    small = content(device := in_pool(0, 1, overcommit=1000))
    ask("snap 0 all,x", f"grow 0 {48 * MIB}")
    put(device, "ordered", 40000, 4)
    was, left = content(device), room(0)
    ask("migrate 0", "disk 0 remove")
    assert room(1) == left
    device = ask("migrate 1")
    assert mib(READ, *volumes(0), *volumes(1)) < 16 and content(device) == was
    assert content(ask("snap 0 rollback,x", "start 0")) == small + bytes(40 * MIB)


if __name__ == "__main__":
    main()
