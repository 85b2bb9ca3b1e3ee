#!/usr/bin/env python3
"""migrate_systems.py CASE SYSTEM FOLDER CUT_MB [GUEST]: one run of bench_migrate.py, in a lab of its own.

FOLDER has the samples, and is on a disk. The connections break after CUT_MB, unless that is 0. With the system `line`,
it measures the case's line instead. With GUEST, only that one of the case moves. It prints the figures
as JSON."""
import contextlib
import dataclasses
import json
import os
import shlex
import shutil
import sys
import tempfile
import threading
import time
import uuid

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "net"))
from lab import Lab, run, wait_for  # noqa: E402
from line import TOOLS, Line  # noqa: E402
from migrate_cases import CASES  # noqa: E402
from real_memory import MIB, PAGE, RealGuest, first_difference, give_dumps  # noqa: E402
from ssh_server import Sshd  # noqa: E402

XL_STREAM = os.path.join(TOOLS, "xl_stream")
LONGEST = 3600  # seconds, for any command
LOOK_EVERY = 0.005  # seconds
DISK_WRITES = 5  # blocks per second
WRITTEN = b"idniloiv"  # a block that a simulated guest has written begins so (xen/simulated/disk.c)


@contextlib.contextmanager
def meanwhile(look):
    """Calls it every few milliseconds, until it returns True or the block ends."""
    over = threading.Event()

    def keep_looking():
        while not look() and not over.wait(LOOK_EVERY):
            pass

    thread = threading.Thread(target=keep_looking, daemon=True)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()


def cpu_seconds():
    """All that isn't idle, also what a hypervisor has kept from this machine."""
    with open("/proc/stat") as f:
        user, nice, system, _, _, irq, softirq, steal = map(int, f.readline().split()[1:9])
    return (user + nice + system + irq + softirq + steal) / os.sysconf("SC_CLK_TCK")


def copy_into(source, target):
    """The target keeps its inode, and is written to the disk before anything is measured."""
    run("dd", f"if={source}", f"of={target}", "bs=64k", "conv=sparse,notrunc,fsync")


def compare_disks(sample, arrived):
    """They may differ in blocks that the guest has written, which the simulated hypervisor verifies."""
    assert os.path.getsize(sample) == os.path.getsize(arrived), f"{arrived} has another size than {sample}"
    with open(sample, "rb") as a, open(arrived, "rb") as b:
        while one := a.read(MIB):
            other = b.read(MIB)
            for at in range(0, len(one), PAGE) if one != other else ():
                same = one[at:at + PAGE] == other[at:at + PAGE]
                assert same or other.startswith(WRITTEN, at), f"{arrived} differs at byte {a.tell() - len(one) + at}"


class System:
    """Moves a case's guests from the first host of a lab to the second, one after the other."""

    def __init__(self, lab, case, samples, cut_mb):
        self.lab, self.case, self.samples, self.cut_mb = lab, case, samples, cut_mb
        self.source, self.destination = lab.hosts
        self.line = Line(lab, case.line)
        self.figures = {"whole_s": 0.0, "pause_s": 0.0, "sent_mb": 0.0, "orders": 0}

    def sample(self, name):
        return os.path.join(self.samples, name)

    def mib(self, guest):
        return os.path.getsize(self.sample(guest.dumps[0])) // MIB

    def after(self, mb, action):
        """A context in which that is done once the line has carried so much more."""
        limit = self.line.carried() + mb * 1e6

        def look():
            if self.line.carried() >= limit:
                action()
                return True

        return meanwhile(look)

    def order(self, attempt):
        """Counts the bytes of a migration. After a cut, an operator orders it again if it has failed."""
        before = self.line.carried()
        cuts = []
        with self.after(self.cut_mb, lambda: cuts.append(self.line.cut())) if self.cut_mb else contextlib.nullcontext():
            failure = attempt()
        assert cuts or not self.cut_mb, f"the migration ended before its connection was broken: {failure}"

        self.figures["orders"] += 1
        if failure and cuts:
            self.figures["orders"] += 1
            failure = attempt()
        assert not failure, failure
        self.figures["sent_mb"] += (self.line.carried() - before) / 1e6

    def paused(self, seconds):
        self.figures["pause_s"] = max(self.figures["pause_s"], seconds)


class Pipe(System):
    """`xl migrate` through ssh, as xl_stream.c plays it. A guest's disk goes through the same pipe first."""

    def __init__(self, *args, pack="", unpack=""):
        super().__init__(*args)
        self.pack, self.unpack = pack, unpack
        self.sshd = Sshd(self.lab, self.destination, self.source)

    def transport(self, command):
        return self.pack + shlex.join(["ssh", *self.sshd.options, f"root@{self.destination.ip}", self.unpack + command])

    def at_source(self, *command):
        """In a session of its own, as a peer is: Linux may share the CPU by sessions."""
        return run("ip", "netns", "exec", self.source.ns, *command, check=False, timeout=LONGEST,
                   start_new_session=True)

    def send_disk(self, guest):
        arrived = os.path.join(self.destination.dir, guest.disk)
        store = shlex.join(["dd", f"of={arrived}", "bs=64k", "iflag=fullblock", "conv=sparse,fsync"])

        def attempt():
            began = time.monotonic()
            done = self.at_source("sh", "-c", f"<{shlex.quote(self.sample(guest.disk))} {self.transport(store)}")
            self.figures["whole_s"] += time.monotonic() - began
            return done.returncode and f"the disk didn't arrive: {done.stderr}"

        self.order(attempt)
        assert first_difference(self.sample(guest.disk), arrived) is None, f"{guest.disk} differs"
        os.unlink(arrived)

    def send_memory(self, guest):
        name = uuid.uuid4()
        words = f"uuid={name} maxmem={self.mib(guest)} dumps={guest.name} dirty={guest.dirty}"
        here, there = (os.path.join(h.dir, "sim") for h in self.lab.hosts)
        memories = [os.path.join(folder, "guests", f"{name}.memory") for folder in (here, there)]
        receive = shlex.join([XL_STREAM, "receive", there, words])

        def attempt():
            done = self.at_source(XL_STREAM, "send", here, words, self.transport(receive))
            when = {event: float(t) for event, t in map(str.split, done.stdout.splitlines())}
            assert "begun" in when, done.stderr
            self.figures["whole_s"] += when.get("ended", time.monotonic()) - when["begun"]
            if done.returncode:
                return f"the memory didn't arrive: {done.stderr}"
            self.paused(when["arrived"] - when["suspended"])

        give_dumps(self.lab, guest.name, list(map(self.sample, guest.dumps)))
        with open(memories[1], "wb") as f:
            f.writelines([b"\xa5" * MIB] * self.mib(guest))
        self.order(attempt)
        assert first_difference(*memories) is None, f"the memory of {guest.name} differs"
        for path in memories:
            os.unlink(path)

    def move_all(self):
        for guest in self.case.guests:
            if guest.disk:
                self.send_disk(guest)
            self.send_memory(guest)


class Violin(System):
    def __init__(self, *args):
        super().__init__(*args)
        for h in self.lab.hosts:
            with open(os.path.join(h.dir, "sim", "host.conf"), "a") as f:
                f.write(f"stream={max(map(self.mib, self.case.guests))}\n")
        self.lab.form()
        self.words = {"bridge": self.source.json("env", "create", "e")["bridge"]}
        wait_for("both know the environment", lambda: self.destination.json("env", "list"))

    def add_image(self):
        """Both hosts have it, and a guest has come with it before: so their agents know its hash already."""
        for h in self.lab.hosts:
            added = h.violin("image", "add", self.sample(self.case.image), "--name", "root", timeout=LONGEST)
        self.words["image"] = added.stdout.strip()

        self.lab.guest(self.source, "earlier", memory=32, used=0, dirty=0, **self.words)
        wait_for("it has moved", lambda: self.source.violin("migrate", "earlier", self.destination.name), LONGEST)
        self.destination.sim("destroy earlier")

    def disk_file(self, host, guest):
        return host.json("disk", "show", guest.name)["device"]

    def add_disk(self, guest):
        size = f"{os.path.getsize(self.sample(guest.disk)) // MIB}M"
        self.source.violin("disk", "create", guest.name, size, timeout=LONGEST)
        copy_into(self.sample(guest.disk), self.disk_file(self.source, guest))
        return {"disk": guest.name, "writes": DISK_WRITES}

    def limit_pause(self):
        self.source.violin("env", "migration", "e", "--max-pause", f"{self.case.max_pause_ms}ms")

    def create(self, guest, words):
        """Returns its UUID, and a context for its migration."""
        real = RealGuest(self.lab, self.source, guest.name, list(map(self.sample, guest.dumps)), dirty=guest.dirty,
                         cpu=guest.cpu, **words)
        return real.uuid, real.arrives_whole(self.source, self.destination)

    def runs_on(self, host, guest_uuid):
        try:
            with open(os.path.join(host.dir, "sim", "guests", guest_uuid)) as f:
                return " state=running " in f.read()
        except FileNotFoundError:
            return False

    def migrate(self, guest, guest_uuid):
        """One attempt. Returns why it failed, or None."""
        wait_for("no handover is left", lambda: not any(h.status()["handovers"]["active"] for h in self.lab.hosts), 300)
        last_here = began = time.monotonic()
        cpu_before = cpu_seconds()

        def look():
            nonlocal last_here
            now = time.monotonic()
            if self.runs_on(self.source, guest_uuid):
                last_here = now
            elif self.runs_on(self.destination, guest_uuid):
                self.paused(time.monotonic() - last_here)
                return True

        with meanwhile(look):
            done = self.source.violin("migrate", guest.name, self.destination.name, check=False, timeout=LONGEST)
            self.figures["whole_s"] += time.monotonic() - began
            self.figures["cpu_s"] = self.figures.get("cpu_s", 0) + cpu_seconds() - cpu_before
            time.sleep(2 * LOOK_EVERY)
        if done.returncode:
            return done.stdout + done.stderr
        assert self.lab.where(guest.name) == [self.destination], done.stdout

    def move_all(self):
        if self.case.image:
            self.add_image()
        if self.case.max_pause_ms:
            self.limit_pause()
        made = [self.create(g, {**self.words, **(self.add_disk(g) if g.disk else {})}) for g in self.case.guests]
        names = {g.name for g in self.case.guests}
        wait_for("all may move", lambda: names <= {g["name"] for g in self.source.json("guests") if g["movable"]})
        wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in self.source.json("members")))

        # All are compared after the last one, so that nothing can be prepared in a time that doesn't count.
        with contextlib.ExitStack() as comparisons:
            for _, context in made:
                comparisons.enter_context(context)
            for guest, (guest_uuid, _) in zip(self.case.guests, made):
                self.order(lambda: self.migrate(guest, guest_uuid))

        for guest in (g for g in self.case.guests if g.disk):
            assert "bad=0 errors=0" in self.destination.sim(f"verify {guest.name}"), f"{guest.name} has lost writes"
            compare_disks(self.sample(guest.disk), self.disk_file(self.destination, guest))


def measure(lab, case, system, samples, cut_mb):
    if system == "line":
        line = Line(lab, case.line)
        return {"round_trip_ms": line.round_trip_ms(), "plain_tcp_mb_s": round(line.plain_tcp_mb_s(), 2)}

    kind = {"violin": Violin, "ssh": Pipe, "zstd": Pipe}[system]
    more = {"pack": "zstd -1 -q | ", "unpack": "zstd -d -q | "} if system == "zstd" else {}
    mover = kind(lab, case, samples, cut_mb, **more)
    mover.move_all()
    return mover.figures


def main():
    name, system, samples, cut_mb, *only = sys.argv[1:]
    case = dataclasses.replace(CASES[name], guests=tuple(g for g in CASES[name].guests if g.name in only or not only))
    memory = tempfile.mkdtemp(prefix="violin-memory-", dir="/dev/shm")
    try:
        with Lab(hosts=2, cpus=8, memory=8192, settings={"mode": "observe"}) as lab:
            for h in lab.hosts:  # the guests' memory is in memory, and everything else on a disk
                os.symlink(tempfile.mkdtemp(dir=memory), os.path.join(h.dir, "sim", "guests"))
            print(json.dumps(measure(lab, case, system, samples, float(cut_mb))))
    finally:
        shutil.rmtree(memory)


if __name__ == "__main__":
    main()
