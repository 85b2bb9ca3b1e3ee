#!/usr/bin/env python3
"""A protected guest writes to two disks, on real peers, while its host, its standby or a disk fails.

The simulated hypervisor notes which writes the guest was told are done. The tests look for those in the copies' files.
LONG=1 adds the slower cases."""
import concurrent.futures, contextlib, glob, os, re, signal, struct, threading

from harness import main, test
from lab import Lab, call, wait_for
from mortal import events, guests_of, kill, running_on, stays

MIB, BLOCK, LEASE = 16, 4096, 15
long_test = test if os.environ.get("LONG") else lambda f: f

lab = Lab(hosts=3, memory=4096, settings={"protect-tenure": 8, "settle-time": 0, "mode": "observe"})
h1 = lab.hosts[0]
GUEST = "db-1"


def living():
    return [h for h in lab.hosts if h.proc]


def owner():
    hosts = [h for h in lab.hosts if GUEST in running_on(h)]
    assert len(hosts) <= 1, "the guest runs twice"
    return hosts[0] if hosts else None


def disks(h):
    return h.json("disk", "list")["disks"]


def kinds(h):
    return {d["kind"] for d in disks(h)}


def standby_of(h):
    states = {d["state"] for d in disks(h)}
    return next((o for o in living() if states == {f"true copy, mirrored to {o.name}"}), None)


def is_protected(h):
    return any(g["name"] == GUEST and g["holds"] for g in call(h.socket, "protection", {"name": "db"})["guests"])


def protected(writes=100):
    """Waits until all is well, and the guest writes. Returns its host, its standby and the third host."""
    def roles():
        """All at once, since a standby that was drained a moment ago may still be replaced."""
        if not (h := owner()) or not (standby := standby_of(h)) or not is_protected(h):
            return None
        (third,) = set(lab.hosts) - {h, standby}
        return kinds(standby) == {"standby"} and kinds(third) <= {"old"} and (h, standby, third)

    h, standby, third = wait_for("it is protected, with one standby copy", roles, 300)
    h.sim(f"load {GUEST} writes={writes}")
    Writes(h).go_on()
    return h, standby, third


class Writes:
    """What the guest on this host was told is done. The tables stay readable when the guest is destroyed."""

    def __init__(self, h):
        self.host = h
        self.tables = {p.split(".")[-2]: open(p, "rb") for p in glob.glob(f"{h.dir}/sim/guests/*.writes")}

    def done(self):
        return {(disk, block): number for disk, f in self.tables.items()
                for block, (number, _) in enumerate(struct.iter_unpack("II", os.pread(f.fileno(), 1 << 20, 0))) if number}

    def go_on(self):
        for _ in range(2):  # the first may have waited from before
            before = self.done().items()
            wait_for("it writes to each disk", lambda: {disk for (disk, _), _ in self.done().items() - before} == set(self.tables), 120)
        assert "bad=0 errors=0" in self.host.sim(f"verify {GUEST}")

    def missing_on(self, h):
        """A block has the number of its write, and numbers begin anew with each start of the guest. So only the number that is
        done, or one that was begun since, counts."""
        done, missing = self.done(), 0
        assert done
        for disk, table in self.tables.items():
            (path,) = glob.glob(f"{h.dir}/**/{disk}.img", recursive=True)
            with open(path, "rb") as f:
                for block in (b for d, b in done if d == disk):
                    _, place, number = struct.unpack("QQQ", os.pread(f.fileno(), 24, block * BLOCK))
                    (begun,) = struct.unpack("I", os.pread(table.fileno(), 4, block * 8 + 4))
                    missing += place != block or not done[disk, block] <= number <= begun
        return missing


def taken_over(writes, standby):
    wait_for("the standby runs it", lambda: owner() is standby, 180)
    assert not writes.missing_on(standby)
    print(f"      all {len(writes.done())} acknowledged blocks are on {standby.name}")


def sent_differences(h):
    kib = sum(map(int, re.findall(r"is in sync on \w+, after (\d+) KiB", "\n".join(events(h)))[-2:]))
    print(f"      {kib} KiB were sent for {2 * MIB} MiB")
    assert kib < MIB << 10


def refused(h, text, *command):
    r = h.violin(*command, check=False)
    assert r.returncode and text in r.stderr, r.stderr


@test
def protect():
    """both disks get a standby copy, which is shown, and which nobody can remove or start a guest from"""
    lab.form()
    with open(kernel := os.path.join(h1.dir, "vmlinuz"), "w") as f:
        f.write("a kernel")
    h1.violin("image", "add", kernel)
    wait_for("load is known", lambda: all("memory_free_mib" in m for m in h1.json("members")), 60)
    h1.violin("env", "create", "db", "--guests", "1", "--kernel", "vmlinuz", "--memory", "64", "--disk", f"{MIB}M", "--disk", f"{MIB}M",
              timeout=180)
    h1.violin("env", "protect", "db", "--disks")
    h, standby, _ = protected()
    name = disks(h)[0]["name"]
    assert (standby.name, "standby copy") in [(c["host"], c["state"]) for c in h.json("disk", "show", name)["copies"]]
    refused(standby, "standby copy", "disk", "remove", name, "--force")
    try:
        lab.guest(standby, "other", bridge="none", disk=name)
    except RuntimeError as e:
        assert "standby copy" in str(e), e
    else:
        raise AssertionError("a guest was started from a standby copy")


@test
def the_host_is_cut_off_and_dies():
    """the guest tries to write on, and runs elsewhere with all that was acknowledged; the host comes back with old copies"""
    h, standby, third = protected()
    writes = Writes(h)
    h.link(False)
    taken_over(writes, standby)
    kill(h)
    h.link(True)
    wait_for("the third host stands by", lambda: standby_of(standby) is third, 180)
    h.start()
    wait_for("its copies are old ones", lambda: kinds(h) == {"old"} and not guests_of(h), 120)
    assert not writes.missing_on(standby)


@test
def the_standby_dies():
    """writes go on, and the former owner stands by"""
    h, standby, third = protected(writes=4)
    kill(standby)
    wait_for("the third host stands by", lambda: standby_of(h) is third, 180)
    sent_differences(h)
    Writes(h).go_on()
    assert Writes(h).missing_on(standby) and not Writes(h).missing_on(third)
    standby.start()


@contextlib.contextmanager
def always_protected():
    """Whichever host owns the guest says all the time that its witnesses list a copy."""
    def watch():
        while not over.wait(0.02):
            for h in living():
                looks.extend(call(h.socket, "protection", {"name": "db"})["guests"])

    looks, over = [], threading.Event()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        watcher = pool.submit(watch)
        try:
            yield
        finally:
            over.set()
    watcher.result()
    assert looks and all(g["standbys"] for g in looks if g.get("witnesses")), [g for g in looks if not g["standbys"]][:3]


def migrate(h, to):
    """The source is the standby when the guest runs again, without a comparison. Returns the bytes that were sent for the disks."""
    lines = len(events(to))
    h.violin("migrate", GUEST, to.name, timeout=240)
    assert owner() is to and standby_of(to) is h and kinds(h) == {"standby"}
    assert re.findall(r"is in sync on (\w+), after (\d+) KiB", "\n".join(events(to)[lines:])) == [(h.name, "0")] * 2
    numbers = [e for e in h.json("history", GUEST)["records"] if e["kind"] == "moved"][-1]["numbers"]
    print(f"      it stood still for {numbers['pause_s']:.2f} s")
    return numbers["disk_bytes"]


@test
def migrations():
    """to the third host, which becomes the standby first, and back with no copy at all; then its new host dies at once"""
    h, _, third = protected()
    with always_protected():
        assert migrate(h, third)
    stays("its description is taken anew, and it keeps the copy", lambda: standby_of(third) is h, 3)
    protected()
    assert not migrate(third, h)
    h.sim(f"load {GUEST} writes=100")
    writes = Writes(h)
    writes.go_on()
    kill(h)
    taken_over(writes, third)
    h.start()


@test
def a_drain():
    """the guest goes to its standby, and the host is drained when the third one has the copy; then that takes over"""
    h, standby, third = protected()
    with always_protected():
        wait_for("the drain waits for the copy", lambda: "only its standby copy is here" in h.violin("drain").stdout, 180)
        h.violin("drain", "--wait", timeout=240)
        refused(standby, "being drained", "migrate", GUEST, h.name)
    assert owner() is standby and standby_of(standby) is third
    standby.sim(f"load {GUEST} writes=100")
    writes = Writes(standby)
    writes.go_on()
    third.violin("drain")
    kill(standby)
    taken_over(writes, third)
    for host in third, h:
        host.violin("undrain")
    standby.start()


def dies_in_a_migration(side, point):
    """The guest is on its way to its standby, and runs on the other one of the two afterwards."""
    h, _, third = protected()
    victim = (h, third)[side]
    victim.stop(seconds=60)
    if os.path.exists(done := os.path.join(victim.dir, "state", "fault-done")):
        os.unlink(done)
    victim.start({"VIOLIN_FAULT": f"{point}:stop"})
    if (hosts := protected())[side] is not victim:
        hosts[1].stop(seconds=60)
        wait_for("the victim stands by", lambda: standby_of(h) is victim, 180)
        hosts[1].start()
        hosts = protected()

    writes = Writes(hosts[0])
    client = lab.spawn(hosts[0].ns, hosts[0].program, "-c", hosts[0].conf, "migrate", GUEST, hosts[1].name, stdout=victim.log, stderr=victim.log)
    wait_for(f"{victim.name} reaches {point}", lambda: os.path.exists(done), 120)
    kill(victim)
    client.kill()
    taken_over(writes, hosts[1 - side])
    victim.start()


@long_test
def a_host_dies_in_a_migration():
    """the source while the memory is copied, and the standby when the witnesses have just given it the guest"""
    dies_in_a_migration(0, "handover.streaming.journalled")
    dies_in_a_migration(1, "survive.taken")


@long_test
def the_host_dies():
    """in the middle of many writes"""
    h, standby, _ = protected(writes=2000)
    writes = Writes(h)
    kill(h)
    taken_over(writes, standby)
    h.start()


@long_test
def processes_are_killed():
    """the peer and the agent of either host: the guest stays, and the standby catches up"""
    for side in (0, 1):
        for role in ("peer-child", "agent"):
            hosts = protected(writes=4)
            h, lines = hosts[0], len(events(hosts[0]))
            os.kill(hosts[side].pid_of(role), signal.SIGKILL)
            wait_for("it is mirrored anew", lambda: any("is in sync" in line for line in events(h)[lines:]), 180)
            now, standby, _ = protected(writes=4)
            assert now is h and not Writes(h).missing_on(standby)


@long_test
def a_restart_does_not_end_the_hold():
    """the agent and the peer of a host that is cut off are started again while the tenure lasts"""
    h, standby, _ = protected()
    writes = Writes(h)
    h.link(False)
    os.kill(h.pid_of("agent"), signal.SIGKILL)
    taken_over(writes, standby)
    h.link(True)


@long_test
def a_silent_standby():
    """an idle mirror stays, until the standby's agent stands still, although its peer answers"""
    h, standby, _ = protected()
    h.sim(f"load {GUEST} writes=0")
    stays("the idle mirror is whole", lambda: standby_of(h) is standby, 12)
    agent, lines = standby.pid_of("agent"), len(events(h))
    os.kill(agent, signal.SIGSTOP)
    try:
        wait_for("the silence is noticed", lambda: any("the standby doesn't answer" in line for line in events(h)[lines:]), 50)
        wait_for("another host stands by", lambda: standby_of(h) not in (None, standby), 180)
    finally:
        os.kill(agent, signal.SIGCONT)


@long_test
def a_stale_copy_is_never_started():
    """the standby misses writes, and then the guest's host dies: the guest waits for that host"""
    h, standby, third = protected(writes=4)
    agent = third.pid_of("agent")
    os.kill(agent, signal.SIGSTOP)  # it stays a witness, but can't get a copy
    kill(standby)
    writes = Writes(h)
    writes.go_on()
    kill(h)
    os.kill(agent, signal.SIGCONT)
    standby.start()
    assert writes.missing_on(standby)
    stays("nobody starts it", lambda: not guests_of(standby) and not guests_of(third), 2 * LEASE)
    h.start()
    wait_for("its own host runs it", lambda: owner() is h, 180)
    assert not writes.missing_on(h)


@long_test
def its_own_disk_fails():
    """the standby takes over"""
    h, standby, _ = protected()
    writes = Writes(h)
    h.sim(f"fail-disks {GUEST}")
    taken_over(writes, standby)


@long_test
def planned_stops():
    """the guest reboots, and Violin is stopped on its standby and on its host: no disk is left holding"""
    h, standby, _ = protected()
    domid = guests_of(h)[GUEST]["domid"]
    h.sim(f"reboot {GUEST}")
    wait_for("it has rebooted", lambda: guests_of(h)[GUEST]["domid"] != domid, 60)
    h, standby, _ = protected()
    assert not Writes(h).missing_on(standby)
    standby.stop(seconds=60)
    Writes(h).go_on()
    standby.start()
    protected()
    assert glob.glob(f"{h.dir}/**/*.held", recursive=True)
    h.stop(seconds=60)
    held = glob.glob(f"{h.dir}/**/*.held", recursive=True)
    h.start()
    assert not held and owner() is h


@test
def unprotect():
    """the standby copies become old ones, and the guest writes on"""
    h, standby, _ = protected()
    h1.violin("env", "unprotect", "db")
    wait_for("no mirror is left", lambda: kinds(standby) == {"old"} and {d["state"] for d in disks(h)} == {"true copy"}, 120)
    Writes(h).go_on()


if __name__ == "__main__":
    with lab:
        main()
