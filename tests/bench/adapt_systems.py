"""Who decides on the guests' memory in bench_adapt.py."""
import os
import signal
import time

from adapt_guest import MAX_MIB
from lab import Lab, wait_for

DOM0_MIB, RESERVE_MIB = 256, 128
WINDOW_S = 20  # instead of ten minutes; all other settings are the defaults
MIN_MIB = 256
BURST_NEEDS_MIB = 1856


class Fixed:
    """`sizes` has each guest's configured MiB, and `host_mib` is what the host has beside dom0."""

    def __init__(self, sizes, host_mib):
        self.sizes, self.host_mib = sizes, host_mib
        for guest, mib in sizes.items():
            guest.resize(mib)
        wait_for("they have no limit", lambda: not any(guest.report["limit_kb"] for guest in sizes))

    def start(self):
        pass

    def settle(self):
        """Waits until the system has done what it does to guests that run as they do now."""

    def reset(self, guest, lend):
        """Brings a guest to its configured size, or lets it lend."""

    def expect(self, guest):
        """A burst begins, and its time runs."""

    def close(self):
        pass


class Ample(Fixed):
    def __init__(self, sizes, host_mib):
        super().__init__(dict.fromkeys(sizes, MAX_MIB), host_mib)


class Oracle(Fixed):
    """It knows of a burst without a report, so it loses only the time that the emulated balloon takes."""

    def reset(self, guest, lend):
        guest.resize(self.sizes[guest])

    def expect(self, guest):
        guest.resize(BURST_NEEDS_MIB)


class Violin(Fixed):
    program, settings, twin, lab = "VIOLIN", {"min-memory": MIN_MIB}, {"reporter": "outside"}, None

    def start(self):
        self.lab = Lab(hosts=1, cpus=8, memory=self.host_mib + DOM0_MIB, program=os.environ[self.program],
                       settings={"mode": "auto", "shrink-window": WINDOW_S, **self.settings})
        self.lab.form()
        self.host = self.lab.hosts[0]
        for guest, mib in self.sizes.items():
            self.bridge = self.host.json("env", "create", guest.name)["bridge"]
            self.lab.guest(self.host, guest.name, bridge=self.bridge, memory=mib, maxmem=MAX_MIB, **self.twin)
            guest.follow(self.rule)
        wait_for("the peer knows its guests", lambda: all(map(self.knows, self.sizes)))

    def knows(self, guest):
        assert not guest.failure, repr(guest.failure)
        return guest.report["limit_kb"]

    def rule(self, guest, report):
        return map(int, self.host.sim(f"outside {guest.name} {guest.kb} {report}").split())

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


class Released(Violin):
    """Its twin reports what the shell script would, and all its guests lend."""
    program, settings, twin = "LAST_RELEASE", {}, {}

    def knows(self, guest):
        return any(g["name"] == guest.name and "used_mib" in g for g in self.host.json("guests"))

    def rule(self, guest, report):
        if report:
            self.host.sim(f"load {guest.name} used={max(1, guest.kb - guest.report['available_kb'] >> 10)}")
        return int(self.host.sim_guest(guest.name)["target"]) << 10, 0

    def lend(self, guest, mib):
        pass


SYSTEMS = {"violin": Violin, "violin-0773e67": Released, "fixed": Fixed, "ample": Ample, "oracle": Oracle}
