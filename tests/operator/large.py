"""The large profile: 200 guests on one host, 40 environments that move between the domains, and bursts of commands.

Meanwhile a `state-dir` fills up, or a host loses its power. One host of each domain dies for good while a guest is on
its way there. A burst has no order that a model could predict, so these are the rules:

- Every command ends, and no guest runs twice.
- A guest that wasn't given away stands still for DOWNTIME_MOST at most.
- After a burst, each guest is there once, unless a command may have removed it or its host is lost.
- At the end nothing waits, all environments can be removed, and no disk is left that no command has named.
"""
import collections
import contextlib
import random
import re
from pathlib import Path

import checks
import disaster
from burst_cases import reboot
from command import Command
from mishaps import lose_power
from observe import domains_on
from scripts import SMALL, must
from size_cases import confine_state, full_state
from stage import UNREACHABLE, call, clock, wait_for
from undecided import give_back
from world import await_start, knows_all

CROWDS, CROWD = 4, 50  # environments on the first host, and the guests of each
TRAVELLERS = 40  # environments of one guest
BURST = 100  # commands at once
DOWNTIME_MOST = 45  # seconds; a dead destination is noticed in half of that
UNDECIDED = "go", "destroying"
MAY_HAVE_LEFT_DISKS = "disks may be left by a restart or an outage|a stale copy stays"


class Site:
    def __init__(self, world):
        self.world, self.dice = world, random.Random(f"large {world.seed}")
        self.first = world.home[0]
        self.crowds, self.travellers = [f"crowd{n}" for n in range(CROWDS)], [f"job{n}" for n in range(TRAVELLERS)]
        self.nodes = [f"{env}-{n + 1}" for env in self.crowds for n in range(CROWD)]
        self.singles, self.stopped, self.made = [], [], 0
        self.expected = {*self.nodes, *(f"{env}-1" for env in self.travellers)}
        self.half_removed = set()
        self.suspended = {}  # since when, by host and name

    def resize(self, host, cpus):
        Path(host.dir, "sim", "host.conf").write_text(
            f"cpus={cpus} memory=262144 dom0=256 late={self.world.lab.plan.late_ms}\nstream=0\n")
        reboot(self.world, host)

    def settle(self):
        for domain in self.world.home, self.world.away:
            wait_for("all hosts are back", lambda: all(knows_all(host, domain) for host in domain), 180, 1)
        clock.sleep(20)

    def build(self):
        world = self.world
        for host in world.lab.hosts:
            confine_state(host)
            self.resize(host, 512 if host is self.first else 2 if host in world.home else 128)
        self.settle()
        for env in self.crowds:
            must(world, self.first, f"env create {env} --guests {CROWD} {SMALL}")

        for host in world.home[1:]:
            self.resize(host, 128)
        self.settle()
        card = self.first.json("federate", "--card")["card"]
        world.away[0].violin("federate", card, "--guests", 100, "--memory", 16000, "--cpu", 10000)
        must(world, self.first, "env create lan")
        for env in self.travellers:
            must(world, self.first, f"env create {env} --guests 1 {SMALL} --allow away")
        clock.sleep(20)

    # ---- bursts

    def create(self):
        self.made += 1
        self.singles.append(f"single{self.made}")
        return f"guest create {self.singles[-1]} --env lan {SMALL}"

    def remove(self):
        """Only a guest that is off can be removed."""
        if self.stopped and self.dice.random() < 0.5:
            return f"guest remove {self.stopped.pop(0)} --disks --yes"
        if not self.singles:
            return self.create()
        self.expected.discard(name := self.singles.pop(self.dice.randrange(len(self.singles))))
        self.stopped.append(name)
        return f"guest stop {name} --force"

    def words(self):
        pick = self.dice.choice
        guest, traveller = pick(self.nodes + self.singles), pick(self.travellers)
        return pick([self.create, self.remove, self.remove,
                     lambda: f"guest stop {guest}", lambda: f"guest start {guest}", lambda: f"guest start {guest}",
                     lambda: f"guest reboot {guest}", lambda: f"guest show {guest}",
                     lambda: f"migrate {guest} {pick(self.world.home).name}",
                     lambda: pick([f"env stop {traveller}", f"env start {traveller}", f"env start {traveller}"]),
                     lambda: pick([f"env move {traveller} away", f"env move {traveller} home", "guests --all"])])()

    def end(self, command):
        self.world.log("large", command.end())
        kind = " ".join(command.words.split()[:2 if command.words.startswith(("guest ", "env ")) else 1])
        self.world.count(kind, command.ok)
        if command.hung:
            self.world.fail("large", f"it doesn't end: {command}")
        if command.ok and kind == "guest create" and (name := command.words.split()[2]) in self.singles:
            self.expected.add(name)
        if kind == "guest remove" and re.search(MAY_HAVE_LEFT_DISKS, command.said):
            self.half_removed.add(command.words.split()[2])

    def burst(self, mishap):
        commands = [Command(self.dice.choice(self.world.home), self.words()) for _ in range(BURST)]
        clock.sleep(self.dice.uniform(0, 0.5))
        mishap()
        for command in commands:
            self.end(command)
        self.decide_migrations()

    # ---- mishaps

    def fill_disk(self):
        host = self.dice.choice(self.world.lab.hosts)
        self.world.note("full disk")
        self.world.log("hosts", f"the disk of {host.name} is full")
        with full_state(host):
            clock.sleep(self.dice.uniform(5, 2 * DOWNTIME_MOST))

    def cut_power(self):
        host = self.dice.choice(self.world.lab.hosts)
        self.world.note("power cut")
        self.world.log("hosts", f"{host.name} loses its power")
        lose_power(self.world, host)
        clock.sleep(self.dice.uniform(1, 30))
        host.start()
        await_start(host)
        self.settle()

    def lose_during_move(self, victim):
        """The first host of a domain stays, since it has the authority."""
        world, domain = self.world, self.world.home if victim in self.world.home else self.world.away
        words = ([f"migrate {guest} {victim.name}" for guest in self.dice.sample(self.nodes, 4)] if domain is world.home
                 else [f"env move {env} away" for env in self.dice.sample(self.travellers, 4)])
        commands = [Command(self.first, each) for each in words]
        with contextlib.suppress(AssertionError):  # The moves may all choose other hosts.
            wait_for("a guest arrives", lambda: call(victim.socket, "status", {})["handovers"]["active"], 10, 0.005)
        clock.sleep(self.dice.uniform(0, 0.1))

        world.note("lost for good")
        world.log("hosts", f"{victim.name} is lost for good")
        kept = {guest["name"] for guest in call(victim.socket, "guests", {"off": 1})}
        self.expected -= kept | set(lose_power(world, victim))
        world.lost.append(victim)
        for hosts in domain, world.lab.hosts:
            hosts.remove(victim)
        for command in commands:
            self.end(command)
        domain[0].violin("revoke", victim.name, "--yes")
        clock.sleep(60)
        self.decide_migrations()

    def decide_migrations(self):
        """The other host has lost its copy with its power."""
        disaster.decide_for_the_living(self.world, lambda guest: True)
        give_back(self.world.lab.hosts, lambda guest: True, call)

    # ---- rules

    def watch(self):
        twice = set()
        while not self.world.ending.wait(5):
            for name in checks.running_twice(self.world) - twice:
                twice.add(name)
                self.world.fail("large", f"{name} runs twice")
            with contextlib.suppress(*UNREACHABLE):
                self.watch_downtimes()

    def watch_downtimes(self):
        now = clock.monotonic()
        self.suspended = {(host, domain["name"]): self.suspended.get((host, domain["name"]), now)
                          for host in self.world.lab.hosts for domain in domains_on(host)
                          if domain["state"] == "suspended"}
        for (host, name), since in self.suspended.items():
            if DOWNTIME_MOST < now - since <= DOWNTIME_MOST + 5 and not any(
                    migration["guest"] == name and migration["state"] in UNDECIDED
                    for migration in call(host.socket, "handover.list", {})):
                self.world.fail("large", f"{name} stands still on {host.name}")

    def miscounted(self):
        counts = collections.Counter(guest["name"] for host in self.world.lab.hosts
                                     for guest in call(host.socket, "guests", {"off": 1}))
        return {name: counts[name] for name in self.expected if counts[name] != 1}

    def leftovers(self):
        for host in self.world.lab.hosts:
            if call(host.socket, "status", {})["handovers"]["active"]:
                yield f"{host.name} has a migration"
            for operation in call(host.socket, "operation.list", {}):
                if operation["state"] == "running":
                    yield f"{host.name} runs {operation['kind']} {operation.get('subject')}"
            for entry in call(host.socket, "disk.list", {})["disks"] + call(host.socket, "guests", {"off": 1}):
                yield f"{host.name} has {entry['name']} {entry.get('kind', '')}"

    def demand_none(self, what, find):
        with contextlib.suppress(AssertionError):
            wait_for(what, lambda: not find(), 300, 10)
        if found := find():
            self.world.fail("large", f"{what}: {found}")

    def insist(self, words):
        for _ in range(5):
            self.end(command := Command(self.first, words))
            if command.ok:
                return
            clock.sleep(20)
        self.world.fail("large", f"it can't be removed: {command}")

    def clear(self):
        for name in sorted({guest["name"] for host in self.world.home
                            for guest in call(host.socket, "guests", {"off": 1}) if "single" in guest["name"]}):
            self.insist(f"guest stop {name} --force")
            self.insist(f"guest remove {name} --disks --yes")
        for host in self.world.home:
            for disk in call(host.socket, "disk.list", {})["disks"]:
                if disk["name"].removesuffix("-xvda") in self.half_removed:
                    self.insist(f"--host {host.name} disk remove {disk['id']} --force")
        for env in "lan", *self.crowds, *self.travellers:
            self.insist(f"env remove {env} --force")
        self.demand_none("left over", lambda: list(self.leftovers()))


def play(world, commands):
    site = Site(world)
    site.build()
    world.ending.clear()
    clock.begin(site.watch)

    bursts = max(commands // BURST, 3)
    victims = {bursts // 3: world.away[-1], 2 * bursts // 3: world.home[-1]}
    for n in range(bursts):
        site.burst(site.dice.choice([site.fill_disk, site.fill_disk, site.cut_power] + [lambda: None] * 3))
        if n in victims and victims[n] is not world.away[0]:
            site.lose_during_move(victims[n])
        site.demand_none("these aren't there once", site.miscounted)
        if world.failures:
            break

    site.clear()
    world.ending.set()
