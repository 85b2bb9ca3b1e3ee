"""The two hosts of random_operator.py, its model, and its basic actions. Only LASTING outlives a power cut.

The model is the bytes that the guest must read, and those of the bystanders' volumes and files. Violin may refuse to
copy the disk, but only until the operator has cleared the other host."""
import contextlib
import fcntl
import glob
import hashlib
import mmap
import os
import pickle
import random
import struct
import time

from action_cases import MNT, ONE, TWO, agents, answer_to, ask, sh, wait_for
from pool_cases import IMAGES, dm_message

LASTING = "/media/lasting"
STATE, BACKUP = LASTING + "/state", LASTING + "/backup"
BLOCK, MIB = 4096, 1 << 20
POOL = bool(os.environ.get("POOL"))
BLKDISCARD = 0x1277
ACTIONS = []
# Functions of the world that other files add: the first run after each boot, and the second after each action.
AT_BOOT, CHECKS = [], []


def action(weight, when=lambda world: True):
    """Makes a function of the world an action. What it stores in the world outlives a power cut."""
    def note(function):
        ACTIONS.append((function, weight, when))
        return function
    return note


def read(path):
    with open(path, "rb") as f:
        return f.read()


def store(path, data, at=0):
    with open(os.open(path, os.O_WRONLY | os.O_CREAT), "wb", buffering=0) as f:
        os.pwrite(f.fileno(), data, at)
        os.fsync(f)


def is_volume(path):
    return path.startswith("/dev/")


def is_pooled(path):
    return path.endswith(".disk")


def is_raw(path):
    return ".qcow2" not in path


def delete(path):
    sh(f"lvremove -f {path}" if is_volume(path) else f"rm {path}; sync -f {os.path.dirname(path)}")


def compare(what, found, wanted):
    wrong = [at for at in range(0, len(wanted), BLOCK) if found[at:at + BLOCK] != wanted[at:at + BLOCK]]
    assert not wrong, f"wrong bytes: {what} differs in {len(wrong)} blocks, from byte {wrong[0]} on"


class World:
    def __init__(self, seed):
        self.rng = rng = random.Random(seed)
        self.kind = ("lvm", "file", "thin", "qcow2", "lvm")[seed % 5]
        self.sector = rng.choice([512, 512, 4096]) if self.kind == "lvm" else 512
        self.places = [ONE, TWO] if self.kind in ("file", "qcow2") else ["/dev/a", "/dev/b"]
        if self.sector != 512:
            self.places[1] = TWO
        self.extents = ["1m", rng.choice(["1m", "4m", "8m"])]
        self.step, self.owner, self.adopted = 0, 0, False
        self.data = self.saved = self.guest = None
        self.protected = False
        self.bystanders, self.snapshots = {}, {}
        self.pools = [] if not POOL else [1] if self.sector != 512 else rng.choice([[0], [1], [0, 1], [0, 1]])
        self.groups = [host for host in (0, 1) if is_volume(self.places[host]) or host in self.pools]
        self.before_activation = self.afterwards = None

    # ---- the hosts

    def attach_drive(self, host, new):
        """LVM skips a device that is suspended. So the drive, which may stall, lies below the one that LVM sees."""
        name, loop, medium = "ab"[host], f"/dev/loop{4 + host}", f"{LASTING}/{host}.pv"
        if new and host in self.pools:
            sh(f"truncate -s 224M {medium}")
        linear = f"0 {os.path.getsize(medium) // 512} linear"
        sh(f"set -e; losetup -b {self.sector if is_volume(self.places[host]) else 512} {loop} {medium};"
           f"dmsetup create drive{host} --table '{linear} {loop} 0';"
           f"dmsetup create pv{name} --table '{linear} /dev/mapper/drive{host} 0'")
        if new:
            sh(f"vgcreate -s {self.extents[host]} {name} /dev/mapper/pv{name}")
        if new and self.kind == "thin":
            sh(f"lvcreate -T {name}/pool -L 48M")
        if new and host in self.pools:
            sh(f"lvcreate -T {name}/violin -L 64M")

    def boot(self):
        new = self.data is None
        for host, files in enumerate((ONE, TWO)):
            medium, root = f"{LASTING}/{host}", f"/media/root{host}"
            if new:
                sh(f"truncate -s 96M {medium}.fs {medium}.pv; mke2fs -t ext4 -b 4096 {medium}.fs")
            sh(f"set -e; mkdir {root}; mount {medium}.fs {root}; mkdir -p {root}/disks {root}/files; sync -f {root};"
               f"mount --bind {root}/disks /media/{host}; mount --bind {root}/files {files}")
        for host in self.groups:
            self.attach_drive(host, new)
        if self.before_activation:
            self.before_activation(self)
        if self.groups and not new:
            sh("vgchange -ay")

        agents(*self.places)
        ask(*[f"pool {host} {'ab'[host]}/violin,400" for host in self.pools], "recall 0", "recall 1")
        if new:
            print("    with", ("no pool", "a pool on one host", "pools on both hosts")[len(self.pools)])
            self.begin()
        elif self.protected and self.rng.random() < 0.8:
            self.take_over()
        self.protected = False

        for hook in AT_BOOT:
            hook(self)
        if self.afterwards:
            self.afterwards(self)

    @property
    def other(self):
        return 1 - self.owner

    def path_on(self, host):
        """Of its copy; None if that is missing, or is a bystander's by now."""
        kind, path, *_ = ask(f"list {host}").split()
        paths = glob.glob(f"/media/{host}/*.img" if path == "folder" else path) if kind != "none" else []
        return paths[0] if paths and paths[0] not in self.bystanders else None

    def make(self, path, size):
        """A volume or file with random bytes, which are returned."""
        data = self.rng.randbytes(size)
        if is_volume(path):
            how = "--thinpool violin -V" if is_pooled(path) else "--thinpool pool -V" if self.kind == "thin" else "-L"
            sh(f"lvcreate -y -n {path} {how} {size}b {path[5]}")
            data = self.rng.randbytes(len(read(path)))
        self.overwrite(path, data)
        return bytearray(data)

    def overwrite(self, path, data):
        store(path if is_raw(path) else "/media/raw", data)
        if not is_raw(path):
            sh("qemu-img convert -O qcow2 /media/raw /media/new && rm /media/raw")
            sh(f"cp /media/new {path} && sync {path}")

    def begin(self):
        path = f"{self.places[0]}/web{self.step}" + (".qcow2" if self.kind == "qcow2" else "")
        self.owner, self.saved, self.adopted = 0, None, is_raw(path) and self.rng.random() < 0.5
        self.data = self.make(path, self.rng.choice([1, 2, 3]) * MIB)
        ask(f"{'adopt' if self.adopted else 'xl'} 0 {path}")
        self.start()

    def clear(self, host):
        path = self.path_on(host)
        if not ask(f"list {host}").startswith("none"):
            ask(f"disk {host} remove")
        self.check_bystanders()
        assert not (path and is_pooled(path) and os.path.exists(path)), "a volume of the pool is left"
        for gone in [p for p in [path, *self.bystanders] if p and p.startswith(self.places[host])]:
            self.bystanders.pop(gone, None)
            if os.path.exists(gone):
                delete(gone)

    def insist(self, line):
        verdict, text = answer_to(line)
        if verdict == "ok":
            return text
        print("    refused:", text)
        self.lose_standby()
        self.clear(self.other)
        return ask(line)

    def await_mirrors_end(self):
        wait_for("the mirror ends", lambda: "busy" not in ask(f"list {self.other}"))

    # ---- the model

    def check_bystanders(self):
        for path, data in self.bystanders.items():
            assert os.path.exists(path), f"wrong bytes: the bystander {path} is gone"
            compare("the bystander " + path, read(path), data)

    def check_snapshots(self):
        for record in glob.glob(f"/media/{self.owner}/*.snapshot"):
            name = dict(line.split(" ", 1) for line in read(record).decode().splitlines())["name"]
            if name in self.snapshots:
                compare("the snapshot " + name, read(record.replace(".snapshot", ".frozen")), self.snapshots[name])

    def check(self):
        if self.pools:
            assert ask(f"snaps {self.owner}").split() == list(self.snapshots), "wrong bytes: it has other snapshots"
        if self.guest:
            with mmap.mmap(-1, len(self.data) + BLOCK) as found:
                assert os.preadv(self.guest, [found], 0) == len(self.data), "the guest's disk has another size"
                compare("the guest's disk", found, self.data)
        if self.protected:
            compare("the standby copy", read(self.path_on(self.other)), self.data)
        self.check_bystanders()
        for check in CHECKS:
            check(self)

    def check_block(self, block):
        with mmap.mmap(-1, BLOCK) as found:
            os.preadv(self.guest, [found], block * BLOCK)
            compare(f"the guest's block {block}", found, self.data[block * BLOCK:(block + 1) * BLOCK])

    def change(self, blocks):
        at = self.rng.randrange(len(self.data) // BLOCK - blocks + 1) * BLOCK
        data = self.rng.randbytes(blocks * BLOCK) if self.rng.random() < 0.8 else bytes(blocks * BLOCK)
        self.data[at:at + len(data)] = data
        return data, at

    # ---- the guest

    def attach(self, device):
        self.guest = os.open(device, os.O_RDWR | os.O_DIRECT)
        ask(f"guest {self.owner} running")

    @action(8, lambda w: not w.guest)
    def start(self):
        self.attach(ask(f"start {self.owner}"))

    @action(2, lambda w: w.guest)
    def stop(self):
        if self.guest:
            os.fsync(self.guest)
            os.close(self.guest)
        self.guest = None
        ask(f"guest {self.owner} running", f"guest {self.owner} gone", f"list {self.owner}")

    @action(6, lambda w: w.guest)
    def write(self, most=40):
        self.write_at(*self.change(self.rng.randint(1, most)))

    def write_at(self, data, at):
        with mmap.mmap(-1, len(data)) as aligned:
            aligned.write(data)
            os.pwrite(self.guest, aligned, at)

    @action(2, lambda w: w.guest and w.protected)
    def commit_until_the_power_fails(self):
        for _ in range(80):
            self.write(most=1)
            os.fdatasync(self.guest)
        self.cut_power()

    # ---- Violin's actions

    @action(6)
    def migrate(self):
        runs = self.guest
        self.unprotect()
        if runs:
            os.close(self.guest)
        self.guest = None
        verdict, device = answer_to(f"migrate {self.owner} {self.rng.choice([0, 0, 50000])}")
        if verdict != "ok":
            if self.snapshots and (self.other not in self.pools or self.rng.random() < 0.3):
                self.snapshots = {}
            device = self.insist(f"migrate {self.owner} {'' if self.snapshots else 'drop'}")
        self.owner = self.other
        self.attach(device)
        self.check()
        self.check_snapshots()
        if not runs:
            self.stop()

    @action(10, lambda w: not w.protected)
    def protect(self):
        ask("delay 0 20")
        self.insist(f"protect {self.owner} {self.rng.choice(['', 'placed', 'placed'])}")
        self.protected = True

    @action(2, lambda w: w.protected)
    def lose_standby(self):
        ask(f"step {self.owner} release")
        self.await_mirrors_end()
        self.protected = False

    @action(2, lambda w: w.protected)
    def unprotect(self):
        self.lose_standby()
        ask(f"step {self.other} discard")

    @action(2, lambda w: w.protected)
    def take_over(self):
        self.stop()
        ask(f"step {self.other} promote", f"step {self.owner} release", f"step {self.owner} retire")
        self.owner, self.protected = self.other, False
        kept = ask(f"snaps {self.owner}").split()  # Its pool may have lacked the space for some.
        self.snapshots = {name: data for name, data in self.snapshots.items() if name in kept}
        self.check_snapshots()
        self.start()

    @action(2, lambda w: len(w.data) < 6 * MIB)
    def grow(self):
        self.lose_standby()
        path, size = self.path_on(self.owner), len(self.data) + MIB
        self.data += bytes(MIB)
        if not is_raw(path):
            self.stop()
            sh(f"qemu-img resize {path} {size}")
            return self.start()
        if is_volume(path) and not is_pooled(path) and (was := len(read(path))) < size:
            sh(f"lvextend -L {size}b {path}")
            store(path, bytes(len(read(path)) - was), was)
        ask(f"grow {self.owner} {size}")

    @action(1)
    def back_up(self):
        ask(f"backup {self.owner} {BACKUP}")
        self.saved = bytes(self.data)

    def remove(self):
        self.stop()
        self.unprotect()
        self.clear(0)
        self.clear(1)
        self.snapshots = {}
        assert not glob.glob("/dev/[ab]/violin.snap-*") + glob.glob("/dev/[ab]/violin.base-*"), "a snapshot is left"

    @action(1)
    def remove_and_restore(self):
        self.remove()
        if not self.saved:
            return self.begin()
        self.owner, self.data, self.saved = self.rng.randrange(2), bytearray(self.saved), None
        ask(f"restore {self.owner} {BACKUP}")

    @action(1, lambda w: not w.protected)
    def remove_copy(self):
        self.clear(self.other)

    @action(2)
    def restart_agent(self):
        host = self.rng.randrange(2)
        ask(f"close {host}", f"open {host}")
        self.lose_standby()

    @action(0.5)
    def cut_power(self, before_activation=None, afterwards=None):
        """The next boot calls these functions of the world."""
        self.before_activation, self.afterwards = before_activation, afterwards
        if self.guest:
            os.fsync(self.guest)
        self.guest = None
        store(STATE, pickle.dumps(self))
        print("operator: power cut")
        time.sleep(3600)

    # ---- the pool

    def is_in_pool(self):
        return self.owner in self.pools and is_pooled(self.path_on(self.owner))

    @action(6, lambda w: w.owner in w.pools and not w.is_in_pool())
    def move(self):
        self.lose_standby()
        ask(f"move {self.owner}")
        former = ask(f"other {self.owner}")
        if former and os.path.exists(former):
            delete(former)

    @action(6, lambda w: w.guest and w.is_in_pool())
    def discard(self):
        at, size = self.rng.randrange(len(self.data) >> 17) << 17, 1 << 17
        with contextlib.suppress(OSError):  # then nothing may have changed
            fcntl.ioctl(self.guest, BLKDISCARD, struct.pack("QQ", at, size))
            self.data[at:at + size] = bytes(size)

    @action(1.5, lambda w: w.pools)
    def clone(self):
        """What its sibling writes mustn't show."""
        self.remove()
        self.owner, self.saved, self.adopted = self.rng.choice(self.pools), None, False
        image, name = bytes(510) + b"\x55\xaa" + random.Random(0).randbytes(MIB - 512), "host-" + "ab"[self.owner]
        os.makedirs(IMAGES, exist_ok=True)
        store(IMAGES + "/raw", image)
        ask(f"create {self.owner} {name},2,{hashlib.blake2b(image, digest_size=32).hexdigest()},2")
        store(f"/dev/mapper/violin-{name}1", self.rng.randbytes(MIB))
        ask(f"choose {self.owner} {name}1", f"disk {self.owner} remove", f"choose {self.owner} {name}")
        self.data = bytearray(image + bytes(MIB))
        self.start()

    @contextlib.contextmanager
    def full_data(self, host):
        hog = f"/dev/{'ab'[host]}/hog"
        sh(f"lvchange --errorwhenfull y {hog[5]}/violin; lvcreate -T {hog[5]}/violin -V 64M -n hog")
        assert not sh(f"dd if=/dev/zero of={hog} bs=1M oflag=direct", check=False)
        yield
        delete(hog)

    @contextlib.contextmanager
    def full_metadata(self, host):
        """Down to the guests' reserve. Each empty volume takes a block."""
        hog, pool, numbers = f"/dev/{'ab'[host]}/hog", f"{'ab'[host]}-violin-tpool", []
        sh(f"lvcreate -T {hog[5]}/violin -V 1M -n hog")  # LVM makes that device for the first volume
        while len(numbers) % 8 or ask(f"space {host}").split()[1] != "full":
            numbers.append(10000 + len(numbers))
            dm_message(pool, f"create_thin {numbers[-1]}")
        yield
        for number in numbers:
            dm_message(pool, f"delete {number}")
        delete(hog)

    def full(self, host):
        how = self.rng.choice([self.full_data, self.full_metadata])
        print("    with", how.__name__)
        return how(host)

    @action(4, lambda w: w.other in w.pools and not w.protected)
    def fill_the_other_pool(self):
        with self.full(self.other):
            answer_to(f"protect {self.owner}")
            self.unprotect()

    @action(4, lambda w: w.is_in_pool())
    def fill_its_own_pool(self):
        """Violin may make space, or refuse."""
        with self.full(self.owner):
            answer_to(f"snap {self.owner} all,full{self.step}")
            if self.snapshots:
                self.roll_back(may_fail=True)
        ask(f"snap {self.owner} remove,full{self.step}")

    # ---- snapshots

    @action(10, lambda w: w.is_in_pool() and len(w.snapshots) < 3)
    def snapshot(self):
        ask(f"snap {self.owner} all,s{self.step}")
        self.snapshots[f"s{self.step}"] = bytes(self.data)
        if self.guest:
            self.write()

    @action(1, lambda w: w.is_in_pool())
    def cut_power_in_a_snapshot(self):
        ask(*[f"snap {self.owner} {step},cut" for step in ("prepare", "freeze", "take")])
        self.cut_power()

    @action(8, lambda w: w.snapshots)
    def roll_back(self, may_fail=False):
        name = self.rng.choice(list(self.snapshots))
        self.stop()
        self.lose_standby()
        verdict, text = answer_to(f"snap {self.owner} rollback,{name}")
        if verdict == "ok":
            self.data = bytearray(self.snapshots[name].ljust(len(self.data), b"\0"))
        else:
            print("    refused:", text)
            assert may_fail
        self.start()

    @action(6, lambda w: w.snapshots and w.other in w.pools)
    def migrate_with_snapshots(self):
        self.migrate()

    @action(2, lambda w: w.snapshots)
    def remove_snapshot(self):
        name = self.rng.choice(list(self.snapshots))
        ask(f"snap {self.owner} remove,{name}")
        del self.snapshots[name]

    # ---- what other programs do

    @action(3)
    def write_past_violin(self):
        self.stop()
        if self.rng.random() < 0.5:
            self.lose_standby()
        path = self.path_on(self.owner)
        self.change(8)
        self.overwrite(path, self.data)
        self.await_mirrors_end()
        self.lose_standby()

    @action(2)
    def replace_disk(self):
        self.stop()
        self.lose_standby()
        path = self.path_on(self.owner)
        if is_volume(path) and (self.adopted or is_pooled(path)):
            return
        if is_volume(path):
            delete(path)
            self.data = self.make(path, len(self.data))
        else:
            self.data = self.make(path + ".new", len(self.data))
            sh(f"mv {path}.new {path}; sync -f {path}")
        self.start()

    def idle_copy(self):
        self.rng.choice([self.lose_standby, self.unprotect])()
        return self.path_on(self.other)

    @action(3)
    def write_to_copy(self):
        path = self.idle_copy()
        if path and is_raw(path) and self.rng.random() < 0.5:
            sh(f"mke2fs -F -t ext2 {path} && mount -t ext4 {path} {MNT} && touch {MNT}/new && umount {MNT}")
        elif path:
            self.overwrite(path, self.rng.randbytes(len(self.data) if not is_raw(path) else 8 * BLOCK))

    @action(1)
    def enlarge_copy(self):
        path = self.idle_copy()
        if path and is_volume(path) and (was := len(read(path))) < 8 * MIB:
            sh(f"lvextend -L +1M {path}")
            store(path, bytes(len(read(path)) - was), was)

    @action(3)
    def take_copy_away(self):
        path = self.idle_copy()
        if not path:
            return
        outside = path.startswith(self.places[self.other]) and len(self.bystanders) < 2
        if outside and self.rng.random() < 0.3:
            kept = f"{self.places[self.other]}/kept{self.step}"
            sh(f"lvrename {path} {kept}" if is_volume(path) else f"mv {path} {kept}; sync -f {kept}")
            self.bystanders[kept] = read(kept)
        else:
            delete(path)
        if outside and self.rng.random() < 0.7:
            self.make(path, len(self.data))
            self.bystanders[path] = read(path)
