"""What happens to the hosts while the lanes work, and what that may do to an environment."""
import contextlib
import glob
import math
import os
import random

from aftermath import moves_on
from command import Command
from model import AWAY, HOME, allows
from observe import domains_on
from plan import PLAN
from stage import IS_VIRTUAL, UNREACHABLE, call, clock, wait_for
from world import await_start, knows_all

SETTLES_WITHIN = 300  # seconds
FAILOVER = 1.85 * PLAN.tenure
BAD_LOSS = 0.25
BUSY, CALM = "cpu=200 used=60", "cpu=5 used=32"  # a guest's load
BUSY_PCT = 50  # of a CPU; a guest's demand falls only gradually


def is_invited(world, host):
    return any(lane.invited == host.name for lane in world.lanes)


def lose_power(world, host):
    """Returns the names of the guests that it had."""
    world.lab.cut_power(host)
    victims = [domain["name"] for domain in domains_on(host)]
    for pattern in "guests/*", "boot*", "watchdog", "disks/*.held":
        for path in glob.glob(f"{host.dir}/sim/{pattern}"):
            os.unlink(path)
    return victims


class Mishap:
    name = None
    resembles = ()  # the names of others, all of whose effects it may have
    is_outage = False

    def __init__(self, world, dice, host):
        self.world, self.dice, self.host = world, dice, host
        self.domain = world.home if host in world.home else world.away
        self.began, self.over = clock.monotonic(), clock.Event()
        self.ended = math.inf  # when the hosts show nothing of it any more

    def happen(self):
        self.world.mishaps.append(self)
        self.world.note(self.name)
        self.world.log("hosts", f"{self} begins")
        try:
            self.play()
        finally:
            self.over_at = clock.monotonic()
            self.over.set()
            self.world.log("hosts", f"{self} is over")
            clock.begin(self.settle)

    def settle(self):
        try:
            wait_for(f"nothing is left of the {self}", self.has_settled, SETTLES_WITHIN, 0.5)
        except AssertionError as why:
            self.world.fail("hosts", str(why))
        self.ended = clock.monotonic()
        self.world.log("hosts", f"nothing is left of the {self}")

    def has_settled(self):
        """During a further outage the hosts can't know each other, and that one explains as much."""
        return self.world.outage() or self.is_known_to_be_over()

    def is_known_to_be_over(self):
        raise NotImplementedError

    def is_a(self, *names):
        return any(name in names for name in (self.name, *self.resembles))

    def consequences(self, state):
        """Changes the state into the worst that may follow. Each guest may also be spared."""

    def __str__(self):
        return f"{self.name} of {self.host.name}"


class Outage(Mishap):
    is_outage = True

    def __init__(self, world, dice, host):
        super().__init__(world, dice, host)
        self.is_long = dice.random() < 0.3 or is_invited(world, host)

    def last(self):
        """Either nobody notices, or there is time for a failover and for commands after it."""
        self.world.ending.wait(FAILOVER + 8 if self.is_long else self.dice.uniform(1, 4))

    def await_return(self):
        """Another outage may keep the hosts from knowing each other, and then that one waits for it."""
        def is_back():
            others = [m for m in self.world.mishaps_since(self.began) if m.is_outage and m is not self]
            is_followed = any(other.domain is self.domain and not other.over.is_set() for other in others)
            return is_followed or all(knows_all(host, self.domain) for host in self.domain)

        await_start(self.host)
        wait_for(f"{self.host.name} is back", is_back, 120)

    def is_known_to_be_over(self):
        return all(knows_all(host, self.domain) for host in self.domain) and not any(
            entry["why"] != "has hosts that can't be asked"
            for host in self.world.home for entry in call(host.socket, "guests.all", {})["missing"])

    def fail_over(self, state):
        for name, guest in state.guests.items():
            may_be_there = guest.host == self.host.name or isinstance(guest.host, tuple)
            if state.protected and may_be_there and not guest.abroad:
                state.move(name, HOME)
                (state.doubt_last_snapshot if self.world.has_pools else state.drop_snapshots)(name)


class Restart(Outage):
    name = "restart"

    def play(self):
        self.host.stop(seconds=90)
        self.host.start()
        self.await_return()


class PowerCut(Outage):
    name = "power cut"
    victims = ()

    def cut_power(self):
        self.victims = lose_power(self.world, self.host)

    def play(self):
        self.cut_power()
        self.last()
        self.host.start()
        self.await_return()

    def consequences(self, state):
        self.fail_over(state)
        for name, guest in state.guests.items():
            if name in self.victims and guest.kept is not True:
                state.stop(name)


class CutLink(Outage):
    name = "cut link"

    def play(self):
        self.host.link(False)
        self.last()
        self.host.link(True)
        self.await_return()

    def consequences(self, state):
        self.fail_over(state)


# ---- only on virtual time

class Crash(CutLink):
    """The daemon is killed. Its agent and its guests go on."""
    name, resembles = "crash", ("restart", "cut link")

    def play(self):
        self.host.kill_daemon()
        clock.sleep(self.dice.uniform(0.1, 3))
        self.host.start()
        self.await_return()


class Stall(CutLink):
    name, resembles = "stall", ("cut link",)

    def play(self):
        self.host.stall(seconds := self.dice.uniform(0.1, 6))
        clock.sleep(seconds)
        self.await_return()


class Deafness(CutLink):
    """The host doesn't hear one other."""
    name, resembles = "deafness", ("cut link",)

    def play(self):
        pairs = [(self.host, self.dice.choice([host for host in self.world.lab.hosts if host is not self.host]))]
        self.world.lab.cut(pairs, True)
        clock.sleep(self.dice.uniform(0.1, 6))
        self.world.lab.cut(pairs, False)
        self.await_return()


class Loss(CutLink):
    name, resembles = "loss", ("cut link",)

    def play(self):
        self.host.lose(BAD_LOSS)
        clock.sleep(self.dice.uniform(1, 15))
        self.host.lose(0)
        self.await_return()


# ---- no outages

class Policy(Mishap):
    """Violin migrates guests by itself meanwhile."""

    def order(self, words):
        """Only an outage may keep it from succeeding."""
        while True:
            if outage := self.world.outage():
                outage.over.wait()
            command = Command(self.dice.choice(self.domain), words).end()
            self.world.log("hosts", command)
            self.world.count(words.split()[0], command.ok)
            if command.ok:
                return command
            assert any(mishap.is_outage for mishap in self.world.mishaps_since(command.began)), str(command)
            clock.sleep(1)


class Drain(Policy):
    name, commands = "drain", ("drain", "undrain")
    brings_back = False
    TRIES = 3  # of a return, until one has succeeded

    def __init__(self, world, dice, host):
        self.is_overdue = not world.succeeded["undrain --bring-back"]
        super().__init__(world, dice, dice.choice(world.home) if self.is_overdue else host)
        self.destinations = [host.name for host in self.domain]  # also those that are lost later

    def play(self):
        self.order(f"drain {self.host.name} --within-domain")
        self.world.ending.wait(self.dice.uniform(3, 10))
        self.order(f"undrain {self.host.name}")
        self.brings_back = self.host in self.world.home and (self.dice.random() < 0.5 or self.is_overdue)
        if self.brings_back:
            self.bring_back()

    def is_known_to_be_over(self):
        return not any({"draining", "drained"} & set(member.get("ordered", ())) for host in self.domain
                       for member in call(host.socket, "members", {"names": [self.host.name]}))

    def bring_back(self):
        """The lanes' commands may rightly keep any guest from returning."""
        for _ in range(self.TRIES if self.is_overdue else 1):
            command = Command(self.host, "undrain --bring-back --timeout 60").end()
            self.world.log("hosts", command)
            self.world.count("undrain --bring-back", command.ok)
            assert not command.hung and command.status in (0, 1, 3), str(command)
            if command.ok:
                return

    def consequences(self, state):
        for name, guest in state.guests.items():
            was = guest.host if isinstance(guest.host, tuple) else (guest.host,)
            if allows(guest.host, self.host.name):
                state.move(name, tuple(sorted({*was, *self.destinations})))
            elif self.brings_back and not guest.abroad:
                state.move(name, tuple(sorted({*was, self.host.name})))


class Overload(Policy):
    """In mode `auto`, the guests of one host want all their CPU time, and more memory."""
    name, commands = "overload", ("mode",)

    def load(self, busy_host):
        for host in self.world.lab.hosts:
            for domain in domains_on(host):
                with contextlib.suppress(*UNREACHABLE):
                    host.sim(f"load {domain['name']} " + (BUSY if host is busy_host else CALM))

    def play(self):
        self.host = max(self.domain, key=lambda host: len(domains_on(host)))
        self.order("mode --domain auto")
        for _ in range(10):  # The policy acts after three of its evaluations.
            self.load(self.host)
            self.world.ending.wait(3)

        command = self.order("mode --domain observe")
        self.load(None)
        wait_for("all hosts observe", lambda: command.host in self.world.lost or self.all_observe(), 180)
        if command.host in self.world.lost:  # perhaps before it has told the others
            self.order("mode --domain observe")
            wait_for("all hosts observe", self.all_observe, 180)

    def all_observe(self):
        return all(call(host.socket, "mode.get", {})["mode"] == "observe" for host in self.domain)

    def is_known_to_be_over(self):
        if any(mishap.is_a("overload") and not mishap.over.is_set() for mishap in self.world.mishaps):
            return True  # That one explains as much.

        self.load(None)  # A guest that was migrating has missed it.
        is_calm = all(member.get("cpu_demand_pct", 0) < member.get("cpu_capacity_pct", 1)
                      for host in self.domain for member in call(host.socket, "members", {})) and all(
            guest.get("demand_pct", 0) < BUSY_PCT for host in self.domain for guest in call(host.socket, "guests", {}))
        return is_calm and not any(move["part"] == "lead" and move["since_s"] > clock.monotonic() - self.over_at
                                   for move in moves_on(self.world.lab.hosts))

    def consequences(self, state):
        for name in state.guests:
            state.move(name, HOME + AWAY if state.settings.get("allowed") else HOME)


OUTAGES = (Restart, PowerCut, CutLink) + (Crash, Stall, Deafness, Loss) * IS_VIRTUAL
POLICIES = Overload, Drain


def gap(world, dice):
    """Seconds until the next mishap. On virtual time the lanes give more commands a second."""
    return dice.uniform(10, 25) if IS_VIRTUAL or len(world.mishaps) < 5 else dice.uniform(25, 60)


def cause(world, kinds, turn):
    """Plays these kinds in shuffled turns, so that a short run has all of them."""
    dice = random.Random(f"{world.seed} {len(world.mishaps)} {turn}")

    while kinds:
        for kind in dice.sample(kinds, len(kinds)):
            if world.ending.wait(gap(world, dice)):
                return
            spared = [m.host for m in world.mishaps if m.is_outage and kind.is_outage and not m.over.is_set()]
            spared += world.spared if kind in (Restart, PowerCut) else []
            hosts = [host for host in world.home * 3 + world.away if host not in spared]
            invited = [host for host in hosts if kind.is_outage and is_invited(world, host)]
            kind(world, dice, dice.choice(invited or hosts)).happen()
