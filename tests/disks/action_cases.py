"""The tests of check_actions.py. Each needs a fresh kernel; tool_action_probe.c has what the agents can be asked."""
import contextlib
import glob
import mmap
import os
import signal
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "net"))
from harness import main, test  # noqa: E402

ONE, TWO, MNT = "/media/one", "/media/two", "/media/mnt"
FILE, QCOW2, VOLUME = ONE + "/web.img", TWO + "/web.qcow2", "/dev/a/web"
KIB = 8192
probe = None


def sh(command, check=True):
    r = subprocess.run(command, shell=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert not (check and r.returncode), f"{command}: {r.stdout}"
    return r.returncode == 0


def agents(first=ONE, second=TWO):
    global probe
    probe = subprocess.Popen([os.environ["PROBE"], first, second], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                             text=True, bufsize=1)


def answer_to(line):
    for _ in range(30):
        print(line, file=probe.stdin)
        answer = probe.stdout.readline().strip()
        if not answer.endswith("busy with other disks; try again"):
            break
    return answer.partition(" ")[::2]


def ask(*lines, expect="ok"):
    for line in lines:
        verdict, text = answer_to(line)
        assert verdict == expect, f"{line}: {verdict} {text}"
    return text


def refused(line):
    return ask(line, expect="no")


def wait_for(what, state):
    end = time.monotonic() + 60
    while not state():
        assert time.monotonic() < end, "waited in vain: " + what
        time.sleep(0.1)


def group(name, options=""):
    loop = {"a": "/dev/loop6", "b": "/dev/loop7"}[name]
    sh(f"truncate -s 72M /media/{name}.pv; losetup {loop} /media/{name}.pv; vgcreate {options} {name} {loop}")


def put(path, word, at=0, kib=KIB, flush=True):
    """The word has 7 letters."""
    fd = os.open(path, os.O_WRONLY | os.O_CREAT)
    os.pwrite(fd, f"{word}\n".encode() * 128 * kib, at * 1024)
    if flush:
        os.fsync(fd)
    os.close(fd)


def content(path):
    with open(path, "rb") as f:
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return f.read()


def kib_of(word, path):
    return content(path).count(word.encode()) // 128


def on_file(how="xl"):
    put(FILE, "january")
    agents()
    return ask(f"{how} 0 {FILE}", "start 0")


def on_volume(how="xl", second=TWO):
    group("a")
    sh(f"lvcreate -n web -L {KIB}k a")
    put(VOLUME, "january")
    agents("/dev/a", second)
    return ask(f"{how} 0 {VOLUME}", "start 0")


def on_qcow2():
    sh(f"qemu-img create -f qcow2 {ONE}/web.qcow2 {KIB}k")
    agents()
    return ask(f"xl 0 {ONE}/web.qcow2", "start 0", "migrate 0")


def copy_on(host):
    return ask(f"list {host}").split()[1]


def mirror_ends():
    wait_for("the mirror ends", lambda: "busy" not in ask("list 1"))
    ask("step 0 release")


def lose_standby():
    ask("step 0 release")
    mirror_ends()


def standby_equals(path):
    assert content(ask("step 1 promote", "start 1")) == content(path)


# ---- shortcuts

@test
def an_untouched_disk_keeps_its_shortcuts():
    group("b")
    device = on_volume(second="/dev/b")
    ask("protect 0 placed", "guest 0 running", "guest 0 gone", "list 0", "start 0")
    content(VOLUME)
    put(device, "ordered", kib=64)
    assert "busy" in ask("list 1")
    lose_standby()
    put(device, "october", 4096, 64)
    ask("close 1", "open 1")
    assert ask("protect 0") == "no hashes"
    standby_equals(device)


@test
def a_guest_of_xl_ends_the_shortcuts():
    on_volume()
    ask("protect 0", f"xl 0 {VOLUME}")
    mirror_ends()
    assert ask("start 0", "protect 0") == "hashes"


@test
def a_guest_of_xl_is_rebound_only_without_a_mirror():
    on_volume()
    ask("protect 0", f"xl 0 {VOLUME}")
    assert "try again" in refused("rebind 0")
    mirror_ends()
    refused("rebind 0 fails")
    assert not sh("dmsetup ls | grep violin-", check=False)
    refused("backup 0 /media/backup")

    device = ask("rebind 0")
    assert ask("rebind 0") == device and ask("protect 0") == "hashes"
    put(device, "october", 4096, 64)
    standby_equals(device)


@test
def a_protected_volume_is_written_while_its_guest_is_off():
    device = on_volume("adopt")
    ask("protect 0")
    put(VOLUME, "ordered", kib=1024, flush=False)
    mirror_ends()
    ask("start 0", "protect 0")
    assert kib_of("ordered", device) == 1024
    standby_equals(device)


@test
def a_partition_of_a_protected_volume_is_mapped():
    device = on_volume()
    ask("protect 0")
    sh(f"dmsetup create part --table '0 4096 linear {VOLUME} 2048'")
    put("/dev/mapper/part", "ordered", kib=1024)
    sh("dmsetup remove part")
    ask("start 0")
    mirror_ends()
    ask("protect 0")
    standby_equals(device)


@test
def a_standby_file_is_read_and_attached():
    on_file()
    ask("protect 0 placed")
    lose_standby()
    sh(f"losetup -r /dev/loop5 {copy_on(1)}")
    with open(copy_on(1)):
        assert ask("protect 0") == "no hashes"
    sh(f"losetup /dev/loop4 {copy_on(1)}")
    refused("step 1 promote")
    assert ask("list 1").startswith("old")


@test
def a_qcow2_file_is_restored_while_no_agent_runs():
    device = on_qcow2()
    put(device, "october", 4096, 1024)
    put(device, "january", 0, 1024)
    was = content(device)
    ask("protect 1", "close 1")
    sh(f"qemu-img convert -f raw -O qcow2 {device} /media/backup && cp /media/backup {QCOW2}")
    assert content(ask("open 1", "step 1 release", "protect 1", "start 1")) == was


@test
def a_stale_qcow2_file_loses_its_name():
    """also if its host stands by right after the failover"""
    sh(f"qemu-img create -f qcow2 {ONE}/web.qcow2 {KIB}k")
    agents()
    ask(f"xl 0 {ONE}/web.qcow2", "start 0", "protect 0")
    ask("step 1 promote", "step 0 release", "step 0 retire", "start 1", "protect 1")
    assert not os.path.exists(f"{ONE}/web.qcow2") and glob.glob(f"{ONE}/violin.*.web.qcow2.copy")


@test
def a_file_is_written_while_no_agent_runs():
    on_file("adopt")
    ask("protect 0", "close 0")
    put(FILE, "ordered", kib=1024)
    ask("open 0", "step 0 release", "start 0", "protect 0")
    standby_equals(FILE)


@test
def an_old_copy_is_written():
    on_file()
    ask("protect 0", "step 0 release", "step 1 discard", "close 1")
    put(*glob.glob("/media/1/*.img"), "journal", kib=64)
    ask("open 1", "protect 0")
    standby_equals(FILE)


@test
def a_standby_copy_is_written_or_deleted():
    on_file()
    for spoil in (lambda path: put(path, "journal", kib=64), os.unlink):
        ask("protect 0 placed")
        spoil(copy_on(1))
        mirror_ends()
        refused("step 1 promote")
    ask("protect 0 placed")
    standby_equals(FILE)


@test
def a_standby_volume_is_mounted():
    group("b")
    device = on_volume(second="/dev/b")
    sh(f"mke2fs -t ext4 {device}")
    ask("protect 0 placed")
    assert not sh(f"mount {copy_on(1)} {MNT}", check=False)
    lose_standby()
    wait_for("it can be mounted", lambda: sh(f"mount {copy_on(1)} {MNT}", check=False))
    assert "in use" in refused("protect 0")
    sh(f"touch {MNT}/new; umount {MNT}")
    ask("protect 0")
    standby_equals(device)


@test
def a_larger_standby_stores_what_is_flushed():
    group("b", "-s 16m")
    fd = os.open(on_volume(second="/dev/b"), os.O_RDWR | os.O_DIRECT)
    ask("delay 0 20", "protect 0 placed")

    def commit(word):
        block = mmap.mmap(-1, 4096)
        block.write(word * 512)
        for i in range(20):
            os.pwrite(fd, block, 4096 * i)
            os.fdatasync(fd)
        return b"through" in content("/sys/block/nbd17/queue/write_cache")

    wait_for("the standby gets no flushes", lambda: commit(b"warming\n"))
    commit(b"ordered\n")
    assert kib_of("ordered", "/media/b.pv") == 80


# ---- namesakes

@test
def an_adopted_volume_is_returned_to():
    on_volume("adopt")
    put(ask("migrate 0"), "ordered", kib=64)
    sh("lvchange -an a/web")
    assert "isn't active" in refused("migrate 1")
    sh("lvchange -ay a/web")
    ask("close 0", "open 0", "migrate 1")
    assert copy_on(0) == VOLUME and kib_of("ordered", VOLUME) == 64


def is_left_alone(path):
    before = content(path)
    ask("protect 1")
    assert content(path) == before
    assert kib_of("ordered", ask("step 0 promote", "start 0")) == KIB


@test
def a_volume_is_made_anew_with_the_same_bytes():
    on_volume("adopt")
    put(ask("migrate 0"), "ordered")
    sh(f"lvremove -f a/web; lvcreate -n web -L {KIB}k a")
    put(VOLUME, "january")
    assert "replaced" in ask("list 0")
    is_left_alone(VOLUME)


@test
def an_old_volume_gets_another_use():
    on_volume("adopt")
    put(ask("migrate 0"), "ordered")
    sh(f"mke2fs -t ext4 {VOLUME}")
    assert "changed" in refused("disk 0 revive")
    is_left_alone(VOLUME)


@test
def an_old_file_gets_another_use():
    on_file("adopt")
    put(ask("migrate 0"), "ordered")
    put(FILE, "payroll", 6144, 4)
    is_left_alone(FILE)


def upgrade(host, meanwhile=lambda: None):
    """The agent starts with a record that has no identity."""
    ask(f"close {host}")
    os.unlink(*glob.glob(f"/media/{host}/*.identity"))
    meanwhile()
    ask(f"open {host}")


@test
def records_without_an_identity():
    put(ONE + "/older", "payroll")
    on_file("adopt")
    put(ask("migrate 0"), "ordered")
    upgrade(0)
    ask("migrate 1")
    assert copy_on(0) == FILE
    ask("migrate 0")
    upgrade(0, lambda: os.rename(ONE + "/older", FILE))
    is_left_alone(FILE)


@test
def volumes_without_an_identity():
    on_volume("adopt")
    made = int(time.time())
    wait_for("the volume is older than its next record", lambda: time.time() > made + 1.1)
    put(ask("migrate 0"), "ordered")
    upgrade(0)
    ask("migrate 1")
    assert copy_on(0) == VOLUME
    ask("migrate 0")
    upgrade(0, lambda: sh(f"lvremove -f a/web; lvcreate -n web -L {KIB}k a"))
    is_left_alone(VOLUME)


@test
def a_namesake_never_stays_as_the_standby():
    with open(on_file("adopt")):
        ask("protect 0")
        replace_file()
        assert "can't stay" in refused("stay 0")


@test
def only_its_own_unused_copy_is_deleted():
    on_file()
    ask("migrate 0", "migrate 1")
    upgrade(1)
    copy = copy_on(1)
    with open(copy):
        assert "in use" in refused("disk 1 remove") and "in use" in refused("migrate 0")
    os.unlink(copy)
    put(copy, "payroll")
    assert "no longer" in refused("disk 1 revive")
    ask("disk 1 remove")
    assert kib_of("payroll", copy) == KIB


@test
def an_inactive_volume_is_known():
    group("b")
    on_volume(second="/dev/b")
    ask("migrate 0", "migrate 1")
    copy = copy_on(1)
    sh(f"lvchange -an {copy}")
    ask("disk 1 remove")
    assert not sh(f"lvs {copy}", check=False)


@test
def a_pool_without_zeroing():
    group("a")
    sh("lvcreate -T a/pool -L 16M -c 512k -Zn --discards nopassdown; lvcreate -n other -V 16M --thinpool pool a")
    put("/dev/a/other", "secrets", kib=15000)
    sh(f"lvremove -f a/other; lvcreate -n web -V {KIB}k --thinpool pool a")
    agents("/dev/a")
    put(ask(f"xl 0 {VOLUME}", "start 0", "migrate 0"), "ordered", 1024, 4)
    device = ask("migrate 1")
    put(device, "ordered", 4096, 4)
    assert (kib_of("ordered", device), kib_of("secrets", device)) == (8, 0)


# ---- properties

def drive(number, encrypted=False):
    """Its path."""
    table = f"crypt aes-ecb {'5e' * 16} 0" if encrypted else "linear"
    sh(f"truncate -s 24M /media/pv{number}; "
       f'dmsetup create pv{number} --table "0 49152 {table} $(losetup -f --show /media/pv{number}) 0"')
    return f"/dev/mapper/pv{number}"


@test
def an_encrypted_raid_stays_one():
    sh("modprobe -d /run/kernel -a ecb cbc dm-crypt dm-raid raid1")
    sh(f"vgcreate a {drive(1, True)} {drive(2, True)} && lvcreate --type raid1 -n web -L 4M a")
    sh(f"vgcreate b {drive(3)}")
    put(VOLUME, "payroll", kib=64)
    agents("/dev/a", "/dev/b")
    ask(f"xl 0 {VOLUME}", "start 0")
    assert "it is encrypted, redundant, unlike" in refused("migrate 0")
    sh(f"vgextend b {drive(4, True)}")
    assert "it is redundant, unlike" in refused("migrate 0")

    sh(f"vgextend b {drive(5, True)}")
    assert kib_of("payroll", ask("migrate 0")) == 64 and kib_of("payroll", "/media/pv3") == 0
    assert ask("properties 1") == "encrypted, redundant"
    sh(f"lvconvert -y -m0 {copy_on(0)}")
    assert "unlike its copy there" in refused("migrate 1")
    assert ask("force 1", "migrate 1", "properties 0") == "encrypted"


@test
def a_guest_without_flushes_writes_through():
    sh("truncate -s 40M /media/fs; mke2fs -t ext4 /media/fs; mount /media/fs /media/1")
    sh("modprobe -d /run/kernel brd")
    agents("/dev/ram0")
    device = ask("xl 0 /dev/ram0", "start 0", "migrate 0")
    assert ask("close 1", "open 1", "properties 1") == "write-through"
    put(device, "ordered", kib=64, flush=False)
    assert kib_of("ordered", "/media/fs") == 64

    put(ask("start 1"), "october", kib=64, flush=False)
    assert ask("properties 1") == "" and kib_of("october", "/media/fs") == 0


@test
def the_rounded_end_of_a_volume_is_cleared():
    group("b", "-s 16m")
    put("/dev/loop7", "secrets", 1024, 2 * KIB)
    on_volume(second="/dev/b")
    ask("migrate 0")
    assert content(copy_on(1))[KIB << 10:] == bytes(KIB << 10)


@test
def no_copy_fills_a_thin_pool():
    group("a")
    group("b")
    sh("lvcreate -T a/pool -L 8M && lvcreate -T b/pool -L 56M")
    sh("lvcreate -n web -V 12M --thinpool pool a && lvcreate -n rest -l 100%FREE a")
    agents("/dev/a", "/dev/b")
    put(ask(f"xl 0 {VOLUME}", "start 0", "migrate 0"), "ordered", kib=12288)
    assert ask("properties 1") == "thin"
    refused("migrate 1")
    refused("protect 1")
    assert sh("dmsetup status a-pool-tpool | grep ' 1[012][0-9]/128 - rw '")


@test
def promised_space_is_not_given_twice():
    sh(f"mount -t tmpfs -o mode=755,size=12m t {TWO}")
    agents()
    for name, answer in ("first", "ok"), ("second", "no"):
        put(f"{ONE}/{name}", "ordered", at=KIB)
        ask(f"xl 0 {ONE}/{name}")
        said = ask("place 0", expect=answer)
    assert "no room" in said


@test
def a_disk_of_64_tib():
    size = 64 << 40
    put(FILE, "ordered", (size >> 10) - 4096, 4)
    os.truncate(FILE, size)
    agents()
    ask(f"xl 0 {FILE}", "start 0")
    assert "copy was lost" in refused("migrate 0 10000")
    ask("backup 0 /media/backup")
    assert kib_of("ordered", "/media/backup") == 4


# ---- old copies

@test
def an_old_volume_is_revived():
    on_volume()
    ask("migrate 0", "disk 0 revive")
    assert ask("list 0") == f"true {VOLUME}" and kib_of("january", ask("start 0")) == KIB


@test
def a_return_that_writes_nothing_leaves_the_old_copy():
    on_file()
    put(ask("migrate 0", "migrate 1"), "october")
    refused("migrate 0 1")
    assert "partial" not in ask("list 1")
    assert kib_of("january", ask("disk 1 revive", "start 1")) == KIB


@test
def a_broken_return_is_undone_or_leaves_a_partial_copy():
    on_file()
    put(ask("migrate 0"), "october")
    refused("migrate 1 3000000")
    assert "partial" not in ask("list 0") and kib_of("january", copy_on(0)) == KIB

    sh("mount -o remount,size=22m /media")  # too little for the undo log
    refused("migrate 1 3000000")
    assert "partial" in ask("close 0", "open 0", "list 0")
    assert ask("protect 1", "step 1 release", "step 0 discard", "list 0") == f"old {copy_on(0)}"


# ---- a guest that is off

@test
def a_qcow2_guest_that_never_flushes():
    put(on_qcow2(), "ordered", kib=1024, flush=False)
    device = ask("guest 1 running", "guest 1 rebooting", "start 1")
    ask("guest 1 rebooting", "guest 1 gone", "list 1")
    assert kib_of("ordered", device) == 1024

    with open(device):
        ask("guest 1 running")
        assert not sh(f"qemu-img resize {QCOW2} 16M", check=False)
        put(device, "october", 4096, 1024, flush=False)
    ask("guest 1 gone", "list 1")
    sh(f"qemu-img check {QCOW2} && qemu-img resize {QCOW2} 16M")
    assert kib_of("october", ask("start 1")) == 1024 and len(content(device)) == 16 << 20


@contextlib.contextmanager
def late_agents():
    probe.send_signal(signal.SIGSTOP)
    os.waitpid(probe.pid, os.WUNTRACED)
    yield
    probe.send_signal(signal.SIGCONT)


@test
def a_late_agent_knows_who_wrote_to_a_qcow2_file():
    device = on_qcow2()
    sh(f"qemu-img create -f qcow2 /media/backup {KIB}k")
    with late_agents():
        assert not sh(f"qemu-img resize {QCOW2} 16M", check=False)
        put(device, "october", kib=64, flush=False)
    device = ask("start 1")
    assert kib_of("october", device) == 64

    with late_agents():
        put(device, "january", 4096, 64, flush=False)
        sh(f"cp /media/backup {QCOW2}; sleep 1")
    ask("start 1")
    assert content(QCOW2) == content("/media/backup")


@test
def a_qcow2_file_is_restored():
    device = on_qcow2()
    put(device, "october", 4096, 1024)
    put(device, "january", 0, 1024)
    was = content(device)
    sh(f"qemu-img convert -f raw -O qcow2 {device} /media/backup && cp /media/backup {QCOW2}")
    assert content(ask("migrate 1")) == was

    sh(f"mv /media/backup {ONE}/web.qcow2")
    assert content(ask("start 0")) == was and len(glob.glob("/sys/block/nbd*/pid")) == 1


@test
def a_resized_disk_migrates_whole():
    on_qcow2()
    ask("guest 1 running", "guest 1 gone", "list 1")
    sh(f"qemu-img resize {QCOW2} 16M; rm {copy_on(0)}")
    assert "new size" in refused("migrate 1")
    assert len(content(ask("migrate 1"))) == 16 << 20


@test
def a_volume_is_free_when_its_guest_has_ended():
    device = on_volume()
    ask("guest 0 running", "list 0")
    assert os.path.exists(device)
    sh("lvcreate -s -n before -L 4M a/web")
    put(device, "october", kib=64)
    ask("guest 0 gone")
    wait_for("the device goes", lambda: not os.path.exists(device))
    sh("lvconvert --merge -i1 a/before")
    assert kib_of("january", VOLUME) == KIB
    sh("lvchange -an a/web")


@test
def a_saved_guest_finds_its_device():
    device = on_qcow2()
    with open(device):
        ask("guest 1 running", "list 1")
        put(device, "october", 4096, 1024)
        put(device, "ordered", kib=1024, flush=False)
    ask("guest 1 saved", "list 1")
    was = content(device)
    sh(f"qemu-img convert -U -O qcow2 {QCOW2} /media/backup && cp /media/backup {QCOW2}")
    for meanwhile in ["list 1"], ["close 1", "open 1", "list 1"]:
        ask(*meanwhile)
        assert content(device) == was and kib_of("ordered", device) == 1024

    ask("guest 1 running", "guest 1 gone", "list 1")
    sh(f"qemu-img resize {QCOW2} 16M")


@test
def a_saved_guest_gets_no_other_disk():
    device = on_file()
    ask("guest 0 running", "guest 0 saved", "list 0", "close 0")
    sh(f"dmsetup remove {os.path.basename(device)}; losetup -D")  # as after the host's reboot
    ask("open 0", "list 0")
    assert kib_of("january", device) == KIB

    replace_file()
    ask("list 0")
    assert not glob.glob("/sys/block/dm-*")
    ask("start 0", "guest 0 running", "guest 0 saved", "list 0", "migrate 0", "list 0")
    assert not glob.glob("/media/0/*.saved") and len(glob.glob("/sys/block/dm-*")) == 1


def replace_file(kib=KIB):
    put(ONE + "/new", "restore", kib=kib)
    os.rename(ONE + "/new", FILE)


@test
def a_file_is_replaced():
    on_file("adopt")
    for kib in (KIB // 2, KIB):
        replace_file(kib)
        assert "replaced" in refused("migrate 0")
        device = ask("start 0")
        put(device, "ordered", kib=64)
        assert content(device) == content(FILE) and kib_of("restore", FILE) == kib - 64
    assert len(glob.glob("/sys/block/loop*/loop")) == 1

    sh(f"qemu-img create -f qcow2 {ONE}/new 8M && mv {ONE}/new {FILE}")
    assert "qcow2" in refused("start 0")


@test
def a_stale_copy_keeps_its_age_until_it_has_caught_up():
    """or it would be revived in place of a newer one"""
    on_file()
    device = ask("migrate 0")
    record, = glob.glob("/media/0/*.disk")
    os.utime(record, (1000, 1000))
    for word in "ordered", "october":
        put(device, word)
        refused("protect 1 cut")
    ask("step 0 discard")
    assert os.stat(record).st_mtime == 1000

    ask("protect 1", "step 1 release", "step 0 discard")
    assert os.stat(record).st_mtime > 1000 and "partial" not in ask("list 0")


@test
def a_guest_starts_while_its_device_is_replaced():
    put(FILE, "january")
    agents(second="/dev/none")
    ask(f"adopt 0 {FILE}", "migrate 0")
    path, = glob.glob("/media/1/*.img")
    for ms in range(0, 120, 10):
        sh(f"echo {ms} >/media/new; truncate -s {KIB}k /media/new")
        os.rename("/media/new", path)
        time.sleep(ms / 1000)
        with open(ask("start 1"), "rb") as device:
            assert int(device.readline(8)) == ms


@test
def a_file_is_replaced_for_a_guest_of_xl():
    device = on_file("adopt")
    replace_file()
    wait_for("its device follows", lambda: sh(f"grep -qx {FILE} /sys/block/loop*/loop/backing_file", check=False))
    assert "replaced" in ask("list 0")
    with open(device):
        assert kib_of("restore", device) == KIB and "replaced" not in ask("list 0")


RESTORED = bytes(KIB * 512) + b"restore".ljust(KIB * 512, b"\0")


@test
def a_volume_is_rolled_back():
    """it keeps its name, shows nothing of a removed volume, and its former bytes stay"""
    device = on_volume()
    with open(device, "rb"):
        refused("rollback 0")
    assert os.listdir("/dev/a") == ["web"]
    sh(f"lvcreate -n other -L {KIB}k a")
    put("/dev/a/other", "secrets")
    sh("lvremove -f a/other")

    assert content(ask("rollback 0")) == RESTORED == content(VOLUME)
    assert [kib_of("january", path) for path in glob.glob("/dev/a/violin.*")] == [KIB]


@test
def a_thin_volume_is_restored_thin():
    group("a")
    sh(f"lvcreate -T a/pool -L 16M; lvcreate -n root -V {KIB}k --thinpool pool a")
    agents("/dev/a")
    assert content(ask("adopt 0 /dev/a/root", "rollback 0 /dev/a")) == RESTORED == content(VOLUME)
    sh("lvs -S 'pool_lv=pool && data_percent<10' a | grep -w web")


@test
def a_protected_file_is_replaced():
    on_file("adopt")
    ask("protect 0")
    replace_file()
    assert "try again" in refused("start 0")
    mirror_ends()
    ask("start 0", "protect 0")
    standby_equals(FILE)


if __name__ == "__main__":
    main()
