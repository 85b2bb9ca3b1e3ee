"""LVM that stalls, waits or refuses, for `make check-disk-lvm`. They are played as action_cases.py is."""
import fcntl
import glob
import os
import re
import shlex
import subprocess

import action_cases
import drives
import failure_cases
from action_cases import (FILE, MNT, VOLUME, agents, answer_to, ask, content, copy_on, kib_of, main, put, refused, sh,
                          test, wait_for)
from pool_cases import MIB, in_pool, pool, volumes
from snapshot_cases import is_frozen


def configure_lvm(edit):
    sh(f"sed -i {shlex.quote(edit)} /run/lvm.d/lvm.conf")


def before(program, commands):
    sh(f"sed -i {shlex.quote('2i ' + commands)} /usr/local/sbin/{program}")


def follow_advice(text):
    sh(re.search(r"`((lv|vg|dm)\w+ .*?)`", text)[1].replace("vgreduce", "lvm vgreduce"))


def kill_agents():
    action_cases.probe.kill()
    action_cases.probe.wait()


def backup_has(was):
    """Host 1 has no pool."""
    assert content(ask("backup 0 /media/backup", "restore 1 /media/backup", "start 1")) == was
    ask("disk 1 remove")


# ---- stalls

@test
def other_guests_pass_a_stalled_command():
    """The pool's drive stalls in a commit. The command is named, also by the next agent."""
    failure_cases.start()
    put(FILE, "january")
    ask("pool 0", "pool 1", f"adopt 0 {FILE}", "start 0", "protect 0")
    put(ask("create 1 mail,4"), "payroll", kib=64)
    ask("protect 1", "pool 0 a/the-pool", "list 0")

    dmsetup = "/usr/local/sbin/dmsetup"
    before("lvcreate", f"mkdir /run/once && {dmsetup} suspend pva && touch /run/stalls && "
                       f"{dmsetup} message a-the--pool-tpool 0 create_thin 99")
    ask("meanwhile 0 db,4")
    wait_for("it stalls", lambda: os.path.exists("/run/stalls"))

    assert kib_of("payroll", ask("step 0 promote", "start 0")) == 64
    put(ask("choose 0 host-a", "step 0 release", "start 0"), "ordered", kib=64)
    # After its minute, the state would be `stalled`.
    wait_for("it is named", lambda: "ok lvcreate (process" in ask("space 0"))

    kill_agents()
    agents()
    assert ask("pool 0 a/the-pool", "space 0").startswith("0 stalled lvcreate")
    assert "has stalled on a" in refused("create 0 more,4")
    sh("dmsetup resume pva")
    wait_for("it has ended", lambda: ask("space 0").endswith("ok"))
    ask("create 0 more,4")
    assert not glob.glob("/run/violin-command.*")


@test
def another_program_has_the_groups_lock():
    """The waiting operation succeeds afterwards."""
    device = in_pool(0)
    ask("protect 0")
    with open("/run/lock/lvm/V_a", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        ask("meanwhile 0 db,4", "step 0 release")
        put(device, "ordered", kib=64)
        wait_for("it is named", lambda: "lvs (process" in ask("space 0"))
    assert ask("meanwhile 0", "space 0") == "28 ok"


@test
def disks_of_other_storage_come_and_go():
    """The report that holds them up is left to finish. After its minute it would have been killed."""
    in_pool(0)
    put(FILE, "january")
    with open("/run/lock/lvm/V_a", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        ask("meanwhile 0 db,4", f"adopt 0 {FILE}", "disk 0 remove")
        assert "lvs (process" in refused("meanwhile 0") and ask("space 0").startswith("0 stalled lvs")
    wait_for("the group works", lambda: answer_to("create 0 db,4")[0] == "ok")


@test
def a_failover_onto_stalled_storage_waits_alone():
    was = content(failure_cases.start())
    put(FILE, "january")
    ask("migrate 0", "protect 1", "step 1 release")
    wait_for("the mirror ends", lambda: "busy" not in ask("list 0"))
    sh("dmsetup suspend pva")
    ask("promoting 0", f"adopt 0 {FILE}", "start 0")
    sh("dmsetup resume pva")
    assert content(ask("meanwhile 0", "choose 0 web", "start 0")) == was


@test
def slow_snapshots_are_given_up():
    """Each of them is in time, but not all together."""
    agents()
    pool(0, 200)
    devices = [ask(f"create 0 disk{n},4") for n in range(7)]
    before("lvcreate", '[ "$SLOW" ] || { sleep 4 & SLOW=1 $0 "$@"; wait; exit; }')
    with open(devices[-1]):
        assert "had to go on after 25 s" in (why := refused("snap 0 all,x")), why
    assert not any(map(is_frozen, devices)) and not volumes(0, "snap-*")


# ---- refusals

def beside_old_data(options=""):
    """Makes the guest's volume, whose next extents have a removed volume's data. Returns its contents."""
    failure_cases.drive()
    sh(f"lvcreate -n web -L 8M {options} a; lvcreate -n removed -L 8M a")
    put(VOLUME, "january")
    put("/dev/a/removed", "payroll", 4096, 4)
    sh("lvremove -f a/removed")
    agents("/dev/a")
    return content(ask(f"xl 0 {VOLUME}", "start 0"))


def grow_and_die_after(program):
    before(program, f'mkdir /run/once-{program} && {{ $0 "$@"; kill -9 $PPID; exit; }}')
    answer_to(f"grow 0 {16 * MIB}")
    kill_agents()
    agents("/dev/a")
    ask("recall 0")


@test
def a_volume_never_has_old_data_while_it_grows():
    """whether the zeroing fails, or the agent dies after any of LVM's commands; nor is a volume left over"""
    was = beside_old_data()
    configure_lvm("s/^devices {/& issue_discards=1/")

    def is_untouched():
        return content(VOLUME) == was and os.listdir("/dev/a") == ["web"]

    failure_cases.payroll_goes_bad()
    assert "keeps its size" in refused(f"grow 0 {16 * MIB}") and is_untouched()
    drives.load("pva", failure_cases.SOUND)
    sh("lvcreate -n removed -L 8M a")
    put("/dev/a/removed", "payroll", 4096, 4)
    sh("lvremove --config devices/issue_discards=0 -f a/removed")

    for program in "lvcreate", "lvremove":
        grow_and_die_after(program)
        assert is_untouched(), program
    grow_and_die_after("lvextend")
    assert content(VOLUME) == was + bytes(8 * MIB)
    assert content(ask(f"grow 0 {16 * MIB}", "start 0")) == was + bytes(8 * MIB)


@test
def a_growth_in_place_that_is_cut_short_shows_no_old_data():
    """neither when the agent dies after lvextend, nor when the zeroing fails"""
    was = beside_old_data("--alloc contiguous")
    grow_and_die_after("lvextend")
    assert kib_of("payroll", VOLUME) and content(ask("start 0")) == was

    failure_cases.payroll_goes_bad()
    assert "keeps its size" in refused(f"grow 0 {16 * MIB}")
    assert content(ask("backup 0 /media/backup", "start 0")) == was
    drives.load("pva", failure_cases.SOUND)
    assert content(ask(f"grow 0 {16 * MIB}", "start 0")) == was + bytes(8 * MIB)


@test
def the_pool_is_above_lvms_threshold():
    was = content(in_pool(0, overcommit=200))
    ask("snap 0 all,x")
    sh("lvcreate -T a/the-pool -V 28M -n other; dd if=/dev/zero of=/dev/a/other bs=1M count=24 oflag=direct")
    configure_lvm("s/monitoring=0/& thin_pool_autoextend_threshold=50/")
    backup_has(was)
    assert content(ask("snap 0 rollback,x", "start 0")) == was
    assert "refusing" in (warning := ask("space 0")) and "threshold of 50 %" in refused("snap 0 all,y")
    follow_advice(warning)
    assert ask("snap 0 all,y", "space 0").endswith("ok")


@test
def a_drive_of_the_group_is_dead():
    was = content(in_pool(0))
    sh("truncate -s 16M /media/b.pv; losetup /dev/loop7 /media/b.pv; vgextend a /dev/loop7 && "
       "lvcreate -an -Zn -L 4M -n scratch a /dev/loop7 && losetup -d /dev/loop7")
    backup_has(was)
    assert "drive of the group is missing" in (warning := ask("space 0"))
    sh("lvremove -f a/scratch")
    follow_advice(warning)
    assert ask("snap 0 all,x", "space 0").endswith("ok")


@test
def etc_is_full():
    """It isn't needed. A refusal of unknown cause is quoted until LVM works again."""
    in_pool(0)
    sh(f"mount -t tmpfs -o size=4k t {MNT}; echo full >{MNT}/log")
    configure_lvm(f's|backup=0 archive=0|archive_dir="{MNT}" backup_dir="{MNT}"|')
    before("lvcreate", "mkdir /run/once && echo Not today. >&2 && exit 5")
    assert "Not today" in refused("snap 0 all,x") and "Not today" in ask("space 0")
    assert ask("snap 0 all,x", "snap 0 rollback,x", "space 0") == "24 ok"


@test
def a_rollback_in_a_full_pool():
    """Another guest's write waits for space meanwhile, and then gets it."""
    was = content(device := in_pool(0, overcommit=400))
    ask("snap 0 all,x")
    put(device, "ordered")
    other = ask("pool 1 a/the-pool,400", "create 1 other,40")
    guest = subprocess.Popen(f"dd if=/dev/zero of={other} bs=1M count=40 oflag=direct status=none".split())
    wait_for("it is full", lambda: sh("dmsetup status a-the--pool-tpool | grep out_of_data", check=False))
    assert content(ask("choose 0 web", "snap 0 rollback,x", "start 0")) == was
    assert guest.wait() == 0
    sh("lvextend -L +4M a/the-pool")


@test
def the_groups_metadata_area_fills_up():
    """The manual's commands give it a larger one."""
    sh("truncate -s 72M /media/a.pv; losetup /dev/loop6 /media/a.pv; "
       "lvm pvcreate --metadatasize 32k --dataalignment 4k /dev/loop6; vgcreate a /dev/loop6")
    was = content(in_pool(0, overcommit=1000))
    sh("vgchange a " + " ".join(f"--addtag {n}{'x' * 1000}" for n in range(11)))
    assert "the metadata area" in ask("snap 0 all,x", "space 0")
    assert any(answer_to(f"snap 0 all,s{n}")[0] == "no" for n in range(15))
    assert "refusing the metadata area" in ask("space 0")
    backup_has(was)
    had = len(volumes(0))
    ask("snap 0 remove,x")
    assert len(volumes(0)) == had - 1

    sh("truncate -s 32M /media/b.pv; losetup /dev/loop7 /media/b.pv; lvm pvcreate --metadatasize 1m /dev/loop7 && "
       "vgextend a /dev/loop7 && lvm pvchange -y -f --metadataignore y /dev/loop6")
    assert ask("snap 0 all,y", "snap 0 all,z", "space 0").endswith("ok")


# ---- what guests and operators do

@test
def guests_have_groups_of_the_same_name():
    """in the pool, in a snapshot and in the directory"""
    sh("truncate -s 8M /media/guest; losetup /dev/loop7 /media/guest; vgcreate a /dev/loop7; losetup -d /dev/loop7")
    configure_lvm("s/r|.\\*|/a|.*|/; s/^devices {/& scan_lvs=1/")
    for device in in_pool(0), ask("create 1 theirs,8"):
        sh(f"dd if=/media/guest of={device} bs=1M conv=fsync")
    assert not sh("lvs a/the-pool", check=False)
    assert ask("choose 0 web", "snap 0 all,x", f"grow 0 {12 * MIB}", "create 0 new,4", "space 0") == "16 ok"


@test
def the_group_is_renamed():
    """while its guest runs, and while its host is off"""
    was = content(device := in_pool(0))
    ask("snap 0 all,x")
    with open(device):
        sh("lvm vgrename a data")
        assert "set it to data/the-pool" in ask("space 0") and copy_on(0).startswith("/dev/data/")
        ask("pool 0 data/the-pool", "snap 0 all,y")
    put(device, "ordered", kib=64)

    kill_agents()
    sh("dmsetup remove violin-web; vgchange -an; lvm vgrename data b")
    agents()
    assert "`vgchange -ay b`" in ask("pool 0 b/the-pool", "recall 0", "space 0")
    sh("lvchange -ay b/the-pool")
    assert "3 volume(s)" in (warning := ask("space 0"))
    follow_advice(warning)
    assert content(ask("snap 0 rollback,x", "start 0")) == was


@test
def a_metadata_snapshot_is_left_over():
    put(in_pool(0), "ordered")
    sh("dmsetup message a-the--pool-tpool 0 reserve_metadata_snap")
    assert (warning := ask("disk 0 remove", "space 0")).startswith("32 ok a metadata snapshot")
    follow_advice(warning)
    assert ask("space 0") == "40 ok"


if __name__ == "__main__":
    main()
