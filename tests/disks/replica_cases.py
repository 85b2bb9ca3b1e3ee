"""Replicas in real pools, for `make check-disk-replicas`. They are played as action_cases.py is.

KILLS says how often the agents are killed, and SEED when."""
import concurrent.futures
import glob
import json
import os
import random
import subprocess
import sys
import tarfile
import time

import action_cases
import drives
from action_cases import KIB, agents, ask, content, group, main, on_file, put, refused, sh, test, wait_for
from history_cases import full_disk, reads, reboot
from points import points, replicate, round_line
from pool_cases import MIB, discard, mapped_kib, pool, room

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "guest"))
from freezing import DATA, Agent, Bank, bank_is_whole, needs_replay  # noqa: E402

CHUNK = 65536


def bases(host):
    return glob.glob(f"/dev/{'ab'[host]}/violin.base-*")


def bytes_of(made):
    return content(points()[made.number].volume)


def pool_kib(group="b"):
    status = subprocess.check_output(f"dmsetup status {group}-the--pool-tpool".split(), text=True)
    return int(status.split()[5].split("/")[0]) * CHUNK // 1024


def assert_use_is_real():
    assert sum(p.used_kib for p in points().values()) == pool_kib(), (points(), pool_kib())


@test
def a_round_reads_and_stores_only_changes():
    """also after a reboot, a discard and a growth; and points reserve what they use"""
    was = content(device := full_disk())
    first = replicate()
    assert first.way == "first" and room(1) == 32

    put(device, "october", at=128, kib=4)
    discard(device, at=4096, kib=2048)
    reboot()
    put(device := ask(f"grow 0 {10 * MIB}", "start 0"), "october", at=KIB + 64, kib=64)
    second = replicate()
    assert second.way == "changes" and second.compared == 2 * MIB + 2 * CHUNK and second.sent < 2 * CHUNK, second
    assert bytes_of(first) == was and bytes_of(second)[:10 * MIB] == content(device)
    assert mapped_kib(points()[second.number].volume) == KIB - 2048 + 64 and len(bases(0)) == 1
    assert not sh(f"dd if=/dev/zero of={points()[first.number].volume} count=1 conv=fsync", check=False)
    assert_use_is_real()

    assert reads(round_line()) < 0.5
    ask(f"point 1 remove,{first.number}")
    assert_use_is_real()


@test
def a_busy_database_is_frozen():
    """its point needs no journal replay, has every commit, and passes SQLite's check"""
    device = full_disk(overcommit=400)
    sh(f"set -e; mkdir /dev/pts /dev/xen '{DATA}'; mount -t devpts pts /dev/pts;"
       f"mkfs.ext4 -q {device}; mount {device} '{DATA}'")
    bank = Bank(daemon=True)
    bank.start()
    bank.goes_on()
    unfrozen = replicate()
    assert needs_replay(points()[unfrozen.number].volume)

    # As the daemon does, this thaws the guest once the source has its snapshot.
    committed, before = bank.commits, set(bases(0))
    with Agent() as agent, concurrent.futures.ThreadPoolExecutor() as beside:
        agent.ask("freeze", "frozen")
        frozen = beside.submit(replicate)
        wait_for("the snapshot is taken", lambda: set(bases(0)) - before or frozen.done())
        agent.ask("thaw", "held")
        bank.goes_on()
    bank.ends = True
    bank.join()

    volume = points()[frozen.result().number].volume
    assert frozen.result().way == "changes" and not needs_replay(volume)
    sh(f"set -e; e2fsck -fn {volume}; cp {volume} /media/point; mount -o loop /media/point /media/mnt")
    assert bank_is_whole("/media/mnt", committed)


@test
def a_base_travels_and_a_recovery_returns():
    """the trial copies nothing, and the way back reads only changes"""
    device = full_disk(overcommit=100)
    made, was, used = replicate(), content(device), pool_kib()
    ask(f"point 1 try,{made.number}")
    assert pool_kib() == used and content("/dev/mapper/violin-trial") == was
    put("/dev/mapper/violin-trial", "trials!", kib=64)
    ask("point 1 untry")

    put(device, "october", kib=64)
    put(device := ask("migrate 0"), "october", at=1024, kib=64)
    made = replicate(1, 1)
    assert (made.way, made.compared) == ("changes", 2 * CHUNK) and bytes_of(made) == content(device), made

    put(ask("migrate 1"), "is lost", at=2048, kib=64)
    put(device := ask("disk 1 remove", f"point 1 recover,{made.number}", "start 1"), "further", at=4096, kib=64)
    was = content(device)
    assert reads("step 0 retire", "migrate 1") < 2 and content(ask("start 0")) == was
    made = replicate()
    assert made.way == "changes" and bytes_of(made) == was, made


@test
def a_failed_round_harms_nothing():
    """a cut one goes on, and one beyond the quota or the pool is refused"""
    was = content(device := full_disk())
    refused(round_line(cut_after=5 * MIB))
    assert [p.state for p in points().values()] == ["unfinished"] and not bases(0)
    first = replicate()
    assert first.sent < 5 * MIB and bytes_of(first) == was, first

    put(device, "october")
    assert "quota" in refused(round_line(quota_kib=KIB + 1024))
    ask("create 1 guest,28", "choose 0 web")
    assert "has no space" in refused(round_line())
    assert list(points()) == [first.number] and bytes_of(first) == was
    assert_use_is_real()
    assert "no room" in refused("create 1 another,8")
    put("/dev/mapper/violin-guest", "january", kib=28 * 1024)
    assert bytes_of(first) == was


@test
def damage_is_found_and_repaired():
    """within as many rounds as the disk has parts; a lost volume costs only its point"""
    put(device := full_disk(), "unique!", at=7000, kib=4)
    replicate()
    drives.overwrite("/media/b.pv", drives.place_of("/media/b.pv", b"unique!\n" * 512))
    rounds = [replicate(parts=2) for _ in range(2)]
    assert [r.repaired for r in rounds] == [0, 4096] and bytes_of(rounds[1]) == content(device), rounds

    sh("lvremove -f " + points()[rounds[1].number].volume)
    assert points()[rounds[1].number].state == "damaged" and "damaged" in refused(f"point 1 try,{rounds[1].number}")
    made = replicate()
    assert made.way == "no-base" and made.sent < CHUNK and bytes_of(made) == content(device), made


@test
def a_round_gives_way():
    """without a pool it compares hashes, and ends for a migration; with one it isn't in the way"""
    device = on_file("adopt")
    pool(1, overcommit=100)
    replicate()
    put(device, "october", kib=4)
    made, was = replicate(), content(device)
    assert (made.way, made.compared) == ("no-pool", KIB * 1024) and made.sent < CHUNK and bytes_of(made) == was, made

    assert content(ask("stall 0", "migrate 0")) == was and "given way" in refused("stall 0 end")
    assert content(ask("stall 1", "migrate 1")) == was and "broken off" in refused("stall 1 end")


@test
def a_base_yields_to_guests():
    full_disk()
    replicate()
    ask("create 0 large,32")
    assert not bases(0)
    ask("disk 0 remove", "choose 0 web")
    assert [replicate().way for _ in range(2)] == ["no-base", "changes"]


# ---- the program

class Peer:
    def __init__(self, name, port, settings):
        self.dir = "/media/" + name
        self.program = [os.path.dirname(os.environ["PROBE"]) + "/../faults/violin", "-c", self.dir + "/conf"]
        self.configure({"state-dir": self.dir + "/state", "run-dir": self.dir + "/run", "port": port, "user": "nobody",
                        "group": "nogroup", "socket": self.dir + "/run/sock", "agent-dir": self.dir + "/agent",
                        "advertise": f"192.0.2.1:{port}", **settings})

    def configure(self, settings):
        with open(self.dir + "/conf", "a") as f:
            f.writelines(f"{name} = {json.dumps(value)}\n" for name, value in settings.items())

    def __call__(self, words, check=True):
        r = subprocess.run(self.program + words.split(), capture_output=True, text=True)
        assert not (check and r.returncode), (words, r.stdout, r.stderr)
        return r.stderr if r.returncode else r.stdout

    def start(self):
        self.process = subprocess.Popen(self.program + ["peer"])
        wait_for("the peer answers", lambda: "alive" in self("members", False))

    def lose_system_disk(self):
        self.process.terminate()
        self.process.wait()
        sh(f"cd {self.dir}; rm -rf state agent run disks; test -z \"$(find . -name '*.point*')\"")


def home_and_vault():
    """The third is the file of the guest's disk. The vault has no pool yet."""
    sh("modprobe -d /run/kernel -a tun bridge; ip link set lo up; mkdir /media/sim; echo a kernel >/media/vmlinuz")
    sh("ip link add lan up type bridge; ip address add 192.0.2.1/24 dev lan")
    sh("echo cpus=2 memory=1024 dom0=256 >/media/sim/host.conf")
    home = Peer("one", 7411, {"hypervisor": "simulated", "simulated-dir": "/media/sim", "settle-time": 0,
                              "disk-pool": "simulated/violin"})
    vault = Peer("two", 7421, {"hypervisor": "none", "disk-folder": "/media/two/disks"})
    home("init --domain earth --host home")
    home.start()
    vault("join --host vault " + json.loads(home("invite --operate --json"))["token"])
    vault.start()
    home("image add /media/vmlinuz")
    home("env create shop --guests 1 --kernel vmlinuz --memory 64 --disk 8M")
    disk, = glob.glob("/media/sim/disks/*.img")
    put(disk, "january", kib=2048)
    return home, vault, disk


def give_pool(vault):
    group("b")
    sh("lvcreate -T b/the-pool -L 48M --poolmetadataspare n")
    vault.configure({"disk-pool": "b/the-pool"})
    vault("config reload")
    wait_for("it has a pool", lambda: "is replicated" in vault("env replicate shop --keep 1", False))


def catalog():
    volume, = glob.glob("/dev/b/violin.points.catalog.*")
    return volume


@test
def a_receiver_needs_no_hypervisor():
    """it keeps a simulated guest's points in a real pool, and makes an archive of one"""
    home, vault, disk = home_and_vault()
    wait_for("it asks for a pool", lambda: "disk-pool" in vault("env replicate shop", False))
    give_pool(vault)
    vault("env replicate shop --now")
    put(disk, "october", kib=4)
    guest, = json.loads(vault("env replicate shop --now --json"))["guests"]
    of_points = pool_kib() - mapped_kib(catalog())
    assert (guest["compared"], guest["points"], guest["used"]) == (CHUNK, 1, 1024 * of_points), guest

    vault("guest backup shop-1@latest /media/shop.tar")
    with tarfile.open("/media/shop.tar") as tar:
        assert tar.extractfile("shop-1/xvda.img").read() == content(disk)
    assert "hypervisor" in vault("guest restore shop-1@latest --name test", False)
    assert "witness" in vault("disk create data 8M", False)
    home("guest restore /media/shop.tar --name test")
    vault("env replicate shop --delete --yes")
    assert pool_kib() == 0


@test
def points_outlive_the_system_disk():
    """a reinstalled receiver finds them in its pool, and a guest comes back from each"""
    def listed():
        return [(p["id"], p["state"], p["held"]) for p in json.loads(vault("guest points shop-1 --json"))["points"]]

    home, vault, disk = home_and_vault()
    give_pool(vault)
    vault("env replicate shop --now --hold")
    january = content(disk)
    put(disk, "october", at=512, kib=128)
    vault("env replicate shop --now")
    october, before = content(disk), listed()
    assert [held for _, _, held in before] == [False, True], before

    vault.lose_system_disk()
    sh("vgchange -an b; vgchange -ay b")
    home("revoke vault --yes")
    home("guest stop shop-1")
    home("guest remove shop-1 --disks --yes")
    vault("join --host vault2 " + json.loads(home("invite --operate --json"))["token"])
    vault.start()
    wait_for("it has found them", lambda: "were found" in vault("status"))
    assert listed() == [(point, "lacks-image", held) for point, _, held in before], listed()
    vault("image add /media/vmlinuz")
    assert listed() == before

    for (point, _, _), wanted in zip(before, (october, january)):
        vault(f"guest restore shop-1@{point} home --replace --yes")
        disk = json.loads(home("disk show shop-1-xvda --json"))["id"]
        assert content(f"/media/sim/disks/{disk}.img") == wanted
    home("guest start shop-1")

    vault(f"guest points shop-1 --release {before[1][0]}")
    vault("env replicate shop --delete --yes")
    assert pool_kib() == 0


# ---- kills

def lvm_works():
    return sh("grep -qE '^(lv|thin_)' /proc/[0-9]*/comm", check=False)


def kill_agents_in(lines, seconds):
    """A command of LVM outlives them, as it does an agent of systemd's."""
    print(*lines, sep="\n", file=action_cases.probe.stdin)
    time.sleep(seconds)
    action_cases.probe.kill()
    action_cases.probe.wait()
    wait_for("LVM is done", lambda: not lvm_works())
    agents()
    ask("pool 0 a/the-pool,100", "pool 1 b/the-pool,100", "recall 0", "recall 1")


def assert_nothing_has_leaked():
    names = subprocess.check_output("lvs --noheadings -o lv_name -S segtype=thin".split(), text=True).split()
    assert sorted(name.split(".")[1] for name in names) == ["base-web", "point-web", "web"], names
    endings = sorted(name.rpartition(".")[2] for name in os.listdir("/media/1"))
    assert endings == ["identity", "point", "point-0", "seal", "storage-epoch"], endings
    assert_use_is_real()


@test
def kills_leave_only_whole_points():
    rng, device = random.Random(int(os.environ.get("SEED") or 1)), full_disk(overcommit=100)
    first = replicate()
    began = time.monotonic()
    wanted = {replicate().number: content(device)}  # the next round builds on the newest point
    ask(f"point 1 remove,{first.number}")
    seconds, made = time.monotonic() - began, 0

    for kill in range(int(os.environ.get("KILLS") or 100)):
        put(device, f"{kill:07}", at=4 * rng.randrange(KIB // 4 - 64), kib=256)
        surplus = sorted(wanted)[:-2]
        kill_agents_in([*(f"point 1 remove,{n}" for n in surplus), round_line()], rng.uniform(0, seconds))

        listed = {n: p for n, p in points().items() if p.state != "unfinished"}
        assert set(wanted) - set(surplus) <= set(listed), (kill, listed)
        made += len(set(listed) - set(wanted))
        wanted = {n: wanted.get(n) or content(device) for n in listed}
        assert all(p.state == "whole" and content(p.volume) == wanted[n] for n, p in listed.items()), (kill, listed)

    last = replicate()
    assert last.way == "changes" and bytes_of(last) == content(device), last
    ask(*(f"point 1 remove,{n}" for n in wanted))
    assert_nothing_has_leaked()
    print(f"ok    {made} of {kill + 1} killed rounds had made their point")


if __name__ == "__main__":
    main()
