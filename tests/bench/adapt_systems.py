"""Who decides on the guests' memory in bench_adapt.py."""
import contextlib
import os
import pathlib
import signal
import threading
import time

from adapt_guest import MAX_MIB
from lab import Lab, wait_for

DOM0_MIB, RESERVE_MIB = 256, 128
WINDOW_S = 20  # instead of ten minutes; all other settings are the defaults
MIN_MIB = 256
BURST_NEEDS_MIB = 1920
SWAP_MIB = 1792


class Fixed:
    """`sizes` has each guest's configured MiB, and `host_mib` is what the host has beside dom0."""
    is_slow = False  # so its long jobs are repeated less often
    late = 0  # seconds from a job's first urgent report to its first growth, as with a busy dom0

    def __init__(self, sizes, host_mib):
        self.sizes, self.host_mib = sizes, host_mib
        for guest, mib in sizes.items():
            guest.resize(mib)
        wait_for("they have no limit", lambda: not any(guest.report["limit_kb"] for guest in sizes))

    def start(self, hosts=1):
        pass

    def settle(self):
        """Waits until the system has done what it does to guests that run as they do now."""

    def reset(self, guest, lend):
        """Brings a guest to its configured size, or lets it lend."""

    def expect(self, guest):
        """A burst begins, and its time runs."""

    @contextlib.contextmanager
    def absent(self, guest, how):
        """Meanwhile Violin is `stopped` or `killed`, or the guest is `migrating`."""
        yield

    def close(self):
        pass


class WithoutAgent(Fixed):
    def __init__(self, sizes, host_mib):
        for guest in sizes:
            guest.do("systemctl stop violin-report")
            guest.report["limit_kb"] = 0
        super().__init__(sizes, host_mib)

    def close(self):
        for guest in self.sizes:
            guest.do("systemctl start violin-report")


class Swapping(WithoutAgent):
    """A swap file is what operators give a guest for its peaks."""
    is_slow = True

    def __init__(self, sizes, host_mib):
        super().__init__(sizes, host_mib)
        for guest in sizes:
            guest.do(f"set -e; umask 077; fallocate -l {SWAP_MIB}M /swap; mkswap /swap; swapon /swap")

    def close(self):
        for guest in self.sizes:
            guest.resize(MAX_MIB)
            guest.do("swapoff /swap")
        super().close()


class Ample(WithoutAgent):
    def __init__(self, sizes, host_mib):
        super().__init__(dict.fromkeys(sizes, MAX_MIB), host_mib)


class Oracle(WithoutAgent):
    """It knows of a burst without a report, so it loses only the time that the emulated balloon takes."""

    def reset(self, guest, lend):
        guest.resize(self.sizes[guest])

    def expect(self, guest):
        guest.resize(BURST_NEEDS_MIB)


class Violin(Fixed):
    lab, is_down = None, False

    def start(self, hosts=1):
        """A migration to a second host is so slow that it outlasts a job."""
        self.lab = Lab(hosts=hosts, cpus=8, memory=self.host_mib + DOM0_MIB, program=os.environ["VIOLIN"], settings={
            "mode": "auto", "shrink-window": WINDOW_S, "min-memory": MIN_MIB, "migration-bandwidth": 1})
        self.host = self.lab.hosts[0]
        with open(f"{self.host.dir}/sim/host.conf", "a") as f:
            f.write("stream=64\n")
        self.lab.form()
        for guest, mib in self.sizes.items():
            self.bridge = self.host.json("env", "create", guest.name)["bridge"]
            self.lab.guest(self.host, guest.name, bridge=self.bridge, memory=mib, maxmem=MAX_MIB, reporter="outside")
            guest.follow(self.rule)
        wait_for("the peer knows its guests", lambda: all(map(self.knows, self.sizes)))

    def knows(self, guest):
        assert not guest.failure, repr(guest.failure)
        return guest.report["limit_kb"]

    def rule(self, guest, report):
        try:
            target, limit = map(int, self.host.sim(f"outside {guest.name} {guest.kb} {report}").split())
            if report or limit != guest.limit_kb:
                guest.expiry = self.host.sim(f"offer {guest.name}").partition(" ")[2]
        except (OSError, RuntimeError):
            if not self.is_down:
                raise
            node, = pathlib.Path(self.host.dir, "sim", "guests").glob("*.offer")  # as it stays in xenstore
            limit, _, guest.expiry = node.read_text().partition(" ")
            return guest.target_kb, int(limit)
        waits = target > guest.target_kb and time.monotonic() < (guest.urgent_at or 0) + self.late
        return guest.target_kb if waits else target, limit

    @contextlib.contextmanager
    def absent(self, guest, how):
        seq = guest.report["seq"]
        wait_for("it has an offer", lambda: guest.report["seq"] > seq and guest.report["limit_kb"] > guest.kb, 60)
        if how == "migrating":
            migration = threading.Thread(target=lambda: self.host.order("migrate", guest.name, "host2", check=False),
                                         daemon=True)
            migration.start()
            wait_for("it migrates", lambda: "streaming" in pathlib.Path(self.host.dir, "log").read_text(), 60)
            yield
            assert migration.is_alive(), "the migration ended before the job"
            return
        self.is_down = True
        if how == "killed":
            self.kill()
        self.host.stop()
        yield
        self.host.start()
        self.lab.wait_members(2)
        self.is_down = False

    def kill(self):
        """All processes at once, so that none withdraws the offer."""
        pids = self.host.pids()
        for number in signal.SIGSTOP, signal.SIGKILL:
            for pid in pids:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, number)

    def settle(self):
        time.sleep(2.5 * WINDOW_S)

    def reset(self, guest, lend):
        """It lends to a simulated neighbour, whose job has just ended."""
        mib = self.sizes[guest]
        if self.host.sim_guest("borrower"):
            self.host.sim("destroy borrower")
        wait_for("its job has ended", lambda: guest.report["total_kb"] - guest.report["available_kb"] < mib << 9)
        self.host.sim(f"mem-set {guest.name} {mib}")
        wait_for("it has its configured size", lambda: guest.kb <= mib << 10, 300)
        if lend:
            self.lend(guest, mib)

    def lend(self, guest, mib):
        rest = self.host_mib - RESERVE_MIB - mib
        self.lab.guest(self.host, "borrower", bridge=self.bridge, memory=rest, maxmem=2 * rest, used=rest * 9 // 10,
                       reporter="agent")
        wait_for("it has lent", lambda: guest.kb - 4096 <= guest.target_kb < mib * 900, 120)
        self.host.sim("load borrower used=64")

    def close(self):
        for guest in self.sizes:
            guest.follow(None)
        if self.lab:
            if os.environ.get("V"):
                print(self.host.violin("history", check=False).stdout)
            self.lab.close()
            for number in signal.SIGINT, signal.SIGTERM:  # a lab that closes ignores them
                signal.signal(number, signal.default_int_handler)


SYSTEMS = {"violin": Violin, "fixed": WithoutAgent, "fixed-swap": Swapping, "ample": Ample, "oracle": Oracle}
