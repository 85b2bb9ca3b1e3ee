"""The tests of `make check-disk-pool`. They are played as those of action_cases.py."""
import contextlib
import fcntl
import glob
import hashlib
import json
import mmap
import os
import random
import re
import struct
import subprocess
import threading

import action_cases
from action_cases import (FILE, KIB, MNT, VOLUME, agents, answer_to, ask, content, copy_on, group,
                          kib_of, lose_standby, main, on_file, on_qcow2, on_volume, put, refused, sh, standby_equals,
                          test, wait_for)

MIB = 1 << 20
IMAGES = "/media/images"
MANUAL = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../deploy/doc/disks.md")


def pool(host, overcommit=0):
    """It has 48 MiB, of which 40 can be reserved."""
    name = "ab"[host]
    if not os.path.exists(f"/media/{name}.pv"):
        group(name)
    sh(f"lvcreate -T {name}/the-pool -L 48M --poolmetadataspare n")
    ask(f"pool {host} {name}/the-pool,{overcommit}")


def in_pool(*hosts, overcommit=0):
    agents()
    for host in hosts:
        pool(host, overcommit)
    device = ask("create 0 web,8")
    put(device, "january", kib=2048)
    return device


def volumes(host, label="*"):
    """Violin's own snapshots only with the label `base-*`, or if nothing else is left."""
    found = glob.glob(f"/dev/{'ab'[host]}/violin.{label}.*.disk")
    return [path for path in found if "violin.base-" not in path] or found


def mapped_kib(volume):
    return int(subprocess.check_output(["dmsetup", "status", volume]).split()[3]) // 2


def dm_message(device, text):
    """DM_TARGET_MSG of linux/dm-ioctl.h. dmsetup would take too long for hundreds."""
    with open("/dev/mapper/control") as control:
        request = struct.pack("5I28x272s192s", 4, 0, 0, 512, 312, device.encode(), text.encode())
        fcntl.ioctl(control, 0xc138fd0e, request)


def room(host):
    return int(ask(f"space {host}").split()[0])


def discard(device, at=0, kib=1024):
    return sh(f"blkdiscard -f -o {at}k -l {kib}k {device}", check=False)


def image(form="qcow2"):
    """Returns its hash, and the disk in it."""
    os.makedirs(IMAGES, exist_ok=True)
    put("/media/raw", "debian!", KIB - 1024, 1024)
    with open("/media/raw", "r+b") as f:
        os.pwrite(f.fileno(), b"\x55\xaa", 510)
    sh(f"qemu-img convert -O {form} /media/raw {IMAGES}/{form}")
    return hashlib.blake2b(content(f"{IMAGES}/{form}"), digest_size=32).hexdigest(), content("/media/raw")


@contextlib.contextmanager
def writing(device):
    """A guest writes all the time, and finds each of its writes afterwards."""
    model, ends, errors = bytearray(content(device)), threading.Event(), []
    fd = os.open(device, os.O_RDWR | os.O_DIRECT)

    def write():
        rng, block = random.Random(1), mmap.mmap(-1, 4096)
        while not ends.wait(0.01):
            at = rng.randrange(len(model) // 4096 // 2) * 4096
            model[at:at + 4096] = block[:] = rng.randbytes(4096)
            try:
                os.pwrite(fd, block, at)
            except OSError as e:
                errors.append(e)

    guest = threading.Thread(target=write, daemon=True)
    guest.start()
    yield
    ends.set()
    guest.join()
    os.close(fd)
    assert not errors and content(device) == model, errors


# ---- space

@test
def the_worst_case_is_reserved():
    """also of the operator's snapshots, and against a volume that wishes for a home there"""
    agents("/dev/a", "/dev/b")
    pool(0)
    web = ask("create 0 web,8")
    sh(f"lvcreate -s -n mine {copy_on(0)}")
    assert room(0) == 24 and "no room" in refused("create 0 db,25")
    db = ask("create 0 db,20")
    assert "no room" in refused(f"grow 0 {25 * MIB}")
    ask(f"grow 0 {24 * MIB}")
    put(web, "ordered")
    put(db, "ordered", kib=24 * 1024)
    assert ask("space 0") == "0 ok"

    group("b")
    sh("lvcreate -T b/pool -L 8M -V 8M -n thin")
    assert ask("xl 1 /dev/b/thin", "start 1", "migrate 1", "properties 0") == ""
    ask("choose 0 web", "disk 0 remove")
    assert room(0) == 8 and not volumes(0, "web") and sh("lvs a/mine")
    assert content(ask("create 0 next,8")) == bytes(8 * MIB)


@test
def only_spare_copies_give_way():
    in_pool(0)
    ask("migrate 0", "close 0", "open 0")
    assert room(0) == 32 and refused("create 0 large,40")
    ask("migrate 1", "migrate 0")
    with open(copy_on(0)):
        refused("create 0 large,40")
    ask("create 0 large,40")
    assert not volumes(0, "web")


@test
def an_overcommitted_pool_keeps_its_last_space_for_guests():
    key, _ = image()
    in_pool(1, overcommit=200)
    guest = ask(f"create 1 db,60,{key}")
    put(guest, "payroll", kib=40 * 1024)
    assert "lvextend -L" in ask("space 1") and volumes(1, "image")

    put(ask("choose 0 web", "start 0"), "ordered")
    refused("migrate 0")
    assert not volumes(1, "host-b")
    put(guest, "payroll", 40 * 1024, 6 * 1024)
    warning = ask("space 1")
    assert warning.startswith("0 full") and not volumes(1, "image") and "full" in refused("create 1 more,1")
    sh(warning.split("`")[3])
    ask("migrate 0")
    assert kib_of("payroll", guest) == 46 * 1024


@test
def metadata_fill_up():
    agents()
    group("a", "-s 1m")
    sh("lvcreate -T a/pool -L 48M --poolmetadatasize 2M")
    device = ask("pool 0 a/pool", "create 0 web,8")
    for number in range(100, 600):  # each empty volume takes a block
        dm_message("a-pool-tpool", f"create_thin {number}")
        if number % 4 == 0 and number > 450 and (warning := ask("space 0")).startswith("0 full"):
            break
    assert "metadata" in refused("create 0 more,1")
    put(device, "ordered")
    sh(warning.split("`")[3])
    ask("create 0 more,1")


@test
def a_pool_that_does_not_zero_is_not_used():
    in_pool(0)
    ask("migrate 0")
    sh("lvchange -Zn a/the-pool")
    assert "lvchange -Zy" in refused("create 0 db,8") and "lvchange -Zy" in refused("migrate 1")
    assert kib_of("january", copy_on(0)) == 2048
    sh("lvchange -Zy a/the-pool")
    ask("migrate 1")


# ---- what goes to the pool

@test
def copies_stay_thin():
    """through a migration, its return with a new size, a failover and a restore"""
    was = content(in_pool(0, 1)) + bytes(4 * MIB)
    first = copy_on(0)
    assert content(ask("migrate 0", f"grow 1 {12 * MIB}", "migrate 1")) == was and copy_on(0) == first
    ask("disk 1 remove", "protect 0", "step 1 promote", "step 0 release", "step 0 retire")
    assert content(ask("start 1")) == was and mapped_kib(*volumes(1)) == 2048
    ask("backup 1 /media/backup", "disk 0 remove", "restore 0 /media/backup")
    assert content(ask("start 0")) == was and mapped_kib(*volumes(0)) == mapped_kib(*volumes(1)) == 2048

    assert b"restore" in content(ask("rollback 0"))
    ask("close 0", "open 0", "list 0")
    assert sorted(kib_of("january", path) for path in volumes(0)) == [0, 2048]


@test
def large_sectors_are_kept():
    put("/media/drive", "january")
    sh("losetup -b 4096 /dev/loop5 /media/drive")
    agents("/dev/loop5")
    pool(0)
    pool(1)
    ask("xl 0 /dev/loop5", "start 0", "move 0")
    with writing(device := ask("migrate 0", "start 1")):
        ask("close 1", "open 1", f"grow 1 {8 * MIB}", "protect 1")
    assert sh(f"test $(blockdev --getss {device}) = 4096")
    assert content(ask("step 0 promote", "start 0")) == content(device)
    ask("step 1 release", f"grow 1 {12 * MIB}", "disk 1 remove")
    assert not volumes(1)


def flushes_for_20_writes(device, drive):
    def flushes():
        return int(content(f"/sys/block/{drive}/stat").split()[15])

    before = flushes()
    sh(f"dd if=/dev/urandom of={device} bs=64k count=20 oflag=direct")
    return flushes() - before


@test
def a_guest_that_never_flushes():
    """each write is flushed, after a move and after a migration, until the guest boots"""
    sh("modprobe -d /run/kernel brd")
    agents("/dev/ram0")
    pool(0)
    pool(1)
    with writing(device := ask("xl 0 /dev/ram0", "start 0")):
        ask("move 0")
    assert flushes_for_20_writes(device, "loop6") >= 20
    was = content(device)

    device = ask("migrate 0")
    assert ask("close 1", "open 1", "properties 1") == "write-through" and content(*volumes(1)) == was
    assert flushes_for_20_writes(device, "loop7") >= 20 and "anew" in refused(f"grow 1 {32 * MIB}")
    assert flushes_for_20_writes(ask("start 1"), "loop7") < 20 and not glob.glob("/sys/block/nbd*/pid")


@test
def namesakes_and_mounted_volumes_are_left_alone():
    sh(f"mke2fs -F -t ext4 {in_pool(0)}")
    ask("migrate 0")
    path = copy_on(0)
    sh(f"mount {path} {MNT}")
    assert "in use" in refused("migrate 1") and "in use" in refused("disk 0 remove")
    sh(f"umount {MNT}; lvchange -an {path}")
    assert "isn't active" in refused("migrate 1")

    sh(f"lvremove -f {path}; lvcreate -T a/the-pool -V 8M -n {path}")
    put(path, "payroll")
    refused("disk 0 revive")
    ask("migrate 1", "disk 0 remove")
    assert volumes(0) == [path] and kib_of("payroll", path) == KIB and not os.listdir("/media/0")


@test
def a_snapshot_outside_the_pool_keeps_its_origin():
    in_pool(0)
    sh(f"lvcreate -s -L 4M -n mine {copy_on(0)}")
    answer_to("disk 0 remove")
    assert kib_of("january", "/dev/a/mine") == 2048


@test
def lvm_reads_every_device():
    """as it does by default; a suspended disk holds up no other, in a pool or outside"""
    group("b")
    on_volume(second="/dev/b")
    frozen = ask("create 0 db,8")
    sh("sed -i 's/r|.\\*|/a|.*|/' /run/lvm.d/lvm.conf")
    pool(0)
    pool(1)
    sh(f"dmsetup suspend {frozen}")
    assert content(VOLUME) == content(ask("choose 0 web", "migrate 0")) == content("/dev/b/web")
    ask("move 1", "disk 0 remove", "protect 1", "snap 1 all,x")


@test
def a_thick_volume_grows_by_zeros():
    """to whole extents, while its guest has it open"""
    device = on_volume("adopt")
    sh("lvcreate -n secret -L 8M a")
    put("/dev/a/secret", "secrets")
    sh("lvremove -f a/secret")
    with open(device):
        ask(f"grow 0 {13 * MIB}")
        assert "lvcreate" in refused(f"grow 0 {1024 * MIB}")
    assert content(device) == b"january\n" * MIB + bytes(8 * MIB)


@test
def a_thin_volume_grows_within_the_reservations():
    agents("/dev/a")
    pool(0)
    sh("lvcreate -T a/the-pool -V 8M -n web")
    device = ask(f"adopt 0 {VOLUME}", f"grow 0 {16 * MIB}", "start 0")
    assert len(content(device)) == 16 * MIB and mapped_kib(VOLUME) == 0 and room(0) == 24
    assert "no room" in refused(f"grow 0 {44 * MIB}")


# ---- clones and discards

@test
def an_image_is_converted_once():
    key, disk = image()
    raw_key, _ = image("raw")
    agents()
    pool(0)
    first = ask(f"create 0 web,12,{key},2")
    template, = volumes(0, "image")
    assert room(0) == 16
    put(first, "ordered", KIB - 64, 128)
    assert content("/dev/mapper/violin-web1") == disk + bytes(4 * MIB)
    assert content(ask("close 0", "open 0", f"create 0 db,8,{key}")) == disk and volumes(0, "image") == [template]
    sh("lvs -S 'data_percent<4' a/the-pool | grep pool")

    sh(f"lvchange -prw {template}")
    put(template, "spoiled")
    assert content(ask("disk 0 remove", f"create 0 db,8,{key}")) == disk
    assert content(ask(f"create 0 last,8,{raw_key}")) == disk and not volumes(0, "image")
    assert content("/dev/mapper/violin-db") == disk


@test
def discards_never_pass_a_mirror():
    device = in_pool(0, 1)
    ask("protect 0")
    assert not discard(device) and kib_of("january", device) == 2048
    lose_standby()
    assert discard(device) and mapped_kib(copy_on(0)) == 1024
    assert ask("protect 0") == "no hashes"
    standby_equals(device)


def ignores_discards(device):
    """Xen's back end gets the same answer as blkdiscard, and would tell its guest of a refusal."""
    return discard(device) and kib_of("january", device) == KIB


@test
def a_copy_ignores_discards():
    put(device := in_pool(0), "january")
    print("protect 0 gated", file=action_cases.probe.stdin)
    wait_for("the copy has begun", lambda: os.path.exists("/run/gate"))
    assert ignores_discards(device)
    put(device, "ordered", 4096, 64)
    os.remove("/run/gate")
    assert action_cases.probe.stdout.readline().startswith("ok") and not sh("dmsetup ls | grep +gate", check=False)

    lose_standby()
    standby_equals(device)
    assert discard(device) and mapped_kib(copy_on(0)) == KIB - 1024


@test
def a_backup_ignores_discards():
    """if it has no space for a thin snapshot"""
    put(device := in_pool(0), "january")
    sh("lvcreate -T a/the-pool -V 32M -n other; mkfifo /run/backup")
    print("backup 0 /run/backup", file=action_cases.probe.stdin)
    with open("/run/backup", "rb") as backup:
        begun = backup.read(64 << 10)
        assert ignores_discards(device)
        put(device, "ordered")
        assert b"ordered" not in begun + backup.read()
    assert action_cases.probe.stdout.readline().startswith("ok")
    assert discard(device) and mapped_kib(copy_on(0)) == KIB - 1024


# ---- moves

@test
def a_running_guests_disk_moves():
    device = on_volume()
    assert "disk-pool" in refused("move 0")
    pool(0)
    ask("protect 0")
    assert "standby" in refused("move 0")
    lose_standby()
    with writing(device):
        ask("move 0")
    assert content(*volumes(0)) == content(device) and "already" in refused("move 0")
    assert not os.path.exists(VOLUME) and kib_of("january", *glob.glob("/dev/a/violin.*.copy")) >= KIB // 2
    ask("protect 0")
    standby_equals(device)


@test
def a_move_keeps_encryption():
    sh("modprobe -d /run/kernel -a ecb cbc dm-crypt; truncate -s 8M /media/drive; losetup /dev/loop5 /media/drive")
    sh(f"dmsetup create secret --table '0 16384 crypt aes-ecb {'5e' * 16} 0 /dev/loop5 0'")
    agents("/dev/mapper")
    pool(0)
    ask("adopt 0 /dev/mapper/secret")
    assert "encrypted" in refused("move 0") and not volumes(0)
    ask("force 0", "move 0")


def die_in_move(moment, name):
    answer_to("move 0 " + moment)
    action_cases.probe.wait()
    agents()
    ask("pool 0 a/the-pool", "choose 0 " + name, "list 0")


@test
def the_agent_dies_in_a_move():
    adopted = on_file("adopt")
    device = ask("create 0 web,8")
    pool(0)
    with writing(device):
        die_in_move("before", "web")
        assert copy_on(0) == "folder" and not volumes(0)
        die_in_move("after", "web")
    assert content(*volumes(0)) == content(device) and len(glob.glob("/media/0/*.img")) == 1
    assert len(glob.glob("/sys/block/loop*/loop")) == 2

    with writing(adopted):
        ask("choose 0 host-a")
        die_in_move("after", "host-a")
    assert copy_on(0) == FILE and content(FILE) == content(adopted) and len(volumes(0)) == 1


@test
def a_move_that_dies_leaves_no_loop_device_or_server():
    sh("modprobe -d /run/kernel brd")
    agents("/dev/ram0")
    device = ask("create 0 web,8")
    pool(0)
    with writing(ask("xl 0 /dev/ram0", "start 0")):
        die_in_move("before", "web")
    assert not volumes(0) and not glob.glob("/sys/block/nbd*/pid")
    with writing(device):
        die_in_move("later", "web")
    assert content(*volumes(0)) == content(device) and len(glob.glob("/sys/block/loop*/loop")) == 1


@test
def a_move_is_cancelled():
    agents()
    sh(f"truncate -s 4G {FILE}")
    device = ask(f"adopt 0 {FILE}", "start 0")
    pool(0, 10000)
    sh("lvextend -L 64M a/the-pool")
    refused("move 0 cancel")
    put(device, "ordered", kib=64)
    assert copy_on(0) == FILE and not volumes(0) and sh(f"head -1 {FILE} | grep ordered")


# ---- the manual's table of storage

def holds_row(kind, device, host=0, direct=False):
    """Tries each column on the disk."""
    with open(MANUAL) as f:
        head, _, *rows = re.search(r"^\| storage \|.*?(?=\n\n)", f.read(), re.M | re.S)[0].splitlines()
    assert len(rows) == 6, "each row needs a test"
    row, = [r for r in rows if r.startswith(f"| {kind} |")]
    said = {column.strip(): cell.strip() == "yes" for column, cell in zip(head.split("|")[2:-1], row.split("|")[2:])}

    def works(line):
        return answer_to(line)[0] == "ok"

    found = {"discards": discard(device) if direct else works(f"discards {host}") and discard(device)}
    with open(device):
        found["snapshots"] = works(f"snap {host} all,x") and works(f"snap {host} remove,x")
        found["live backup"] = works(f"backup {host} /media/backup")
        found["standby copy"] = works(f"protect {host}")
        ask(f"step {host} release")
        found["`disk grow`"] = works(f"grow {host} {12 * MIB}")
        was = content(device)
        pool(1)
        ask(f"pool {host} b/the-pool")
        found["`disk move`"] = works(f"move {host}")
    assert found == said and content(device) == was, found
    assert direct or content(*volumes(0), *volumes(1)) == was


@test
def the_row_of_the_pool():
    holds_row("`disk-pool`", in_pool(0))


@test
def the_row_of_the_directory():
    holds_row("`disk-folder`", in_pool())


@test
def the_row_of_raw_files():
    holds_row("your raw file", on_file())


@test
def the_row_of_qcow2_files():
    holds_row("your qcow2 file", on_qcow2(), host=1)


@test
def the_row_of_volumes():
    holds_row("your volume", on_volume())


@test
def the_row_of_volumes_holds_for_a_guest_of_xl():
    group("a")
    sh(f"lvcreate -n web -L {KIB}k a")
    agents("/dev/a")
    holds_row("your volume", ask(f"xl 0 {VOLUME}", "rebind 0"))


@test
def the_row_of_direct_use():
    group("a")
    sh(f"lvcreate -n web -L {KIB}k a")
    agents("/dev/a")
    ask(f"xl 0 {VOLUME}")
    assert "QEMU" in refused("rebind 0 qemu")
    holds_row("any that the guest's QEMU has opened", VOLUME, direct=True)


# ---- the program

@test
def the_commands():
    """doctor's line makes the pool, and a disk is moved there, shown, grown and removed"""
    program = [os.path.dirname(os.environ["PROBE"]) + "/../faults/violin", "-c", "/media/conf"]

    def violin(words, check=True):
        r = subprocess.run(program + words.split(), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        assert not (check and r.returncode), r.stdout
        return r.stdout

    def configure(settings):
        with open("/media/conf", "a") as f:
            f.writelines(f'{name} = "{value}"\n' for name, value in settings.items())

    sh("ip link set lo up; mkdir /media/sim; echo cpus=2 memory=1024 dom0=256 >/media/sim/host.conf")
    configure({"state-dir": "/media/state", "run-dir": "/media/run", "socket": "/media/run/sock", "user": "nobody",
               "group": "nogroup", "hypervisor": "simulated", "simulated-dir": "/media/sim", "agent-dir": "/media/0"})
    violin("init --domain lab.example.org --host one")
    subprocess.Popen(program + ["peer"], env={**os.environ, "VIOLIN_DEVICES": "1"})
    wait_for("the peer answers", lambda: "room for more" in violin("disk list", False))
    violin("disk create web 8M")
    put("/dev/mapper/violin-web", "january", kib=1024)
    assert "set `disk-pool`" in violin("disk move web", False)

    group("a", "-s 1m")
    configure({"disk-pool": "a/violin"})
    violin("config reload")
    wait_for("it warns", lambda: "lvcreate" in violin("status", False))
    sh(re.search("`(lvcreate.*?)`", violin("doctor --json", False))[1])
    wait_for("the warning ends", lambda: "lvcreate" not in violin("status", False))

    assert "is in the pool" in violin("disk move web") and "is in the pool" in violin("disk move web")
    violin("disk grow web 16M")
    assert "`disk-pool` has room" in violin("disk grow web 1G", False) and "reserved: 16" in violin("disk list")
    disk, = json.loads(violin("disk list --json"))["disks"]
    assert disk["used"] == MIB and kib_of("january", disk["volume"]) == 1024
    assert "--yes" in violin("disk remove web", False)
    violin("disk remove web --force")
    assert not volumes(0)


if __name__ == "__main__":
    main()
