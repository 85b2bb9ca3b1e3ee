"""Both domains have an environment of one name, and so guests and disks of the same names, which visit each other.

- A command with bare names changes nothing of the other domain, on whichever host it is typed.
- Each guest keeps its name wherever it is, and its host names its home if that is another domain.
- A guest can always be started beside its namesake."""
import collections
import random

from command import Command
from observe import domains_on, env_of
from scripts import SMALL
from stage import call, clock, wait_for

ENV = "twin"
NAMES = [f"{ENV}-1", f"{ENV}-2"]
OTHER = {"home": "away", "away": "home"}
KIND = "commands for namesakes"

Guest = collections.namedtuple("Guest", "name host domid memory lock disks")  # domid is None if it is off


class Namesakes:
    def __init__(self, world):
        self.world, self.dice = world, random.Random(f"{world.seed} {ENV}")
        self.sites = {"home": world.home, "away": world.away}
        self.owner = {}  # by UUID

    def give(self, domain, words):
        command = Command(self.dice.choice(self.sites[domain]), words).end()
        self.world.log(ENV, command)
        self.world.note(KIND)
        assert not command.hung, f"it hangs: {command}"
        return command

    def must(self, domain, words):
        """What the domains tell each other takes a while, so it may be refused at first."""
        wait_for(words, lambda: self.give(domain, words).ok, 300, 10)

    def guests_on(self, host, domain):
        domids = {listed["uuid"]: listed["domid"] for listed in domains_on(host)}

        for listed in call(host.socket, "guests", {"off": 1}):
            if env_of(listed["name"]) != ENV:
                continue
            uuid = listed["uuid"]
            owner = self.owner.setdefault(uuid, listed.get("home_domain", domain))
            assert listed["name"] in NAMES, f"{host.name} has renamed a guest of {owner} to {listed['name']}"
            assert listed.get("home_domain", domain) == owner, f"{host.name} doesn't say whose {listed['name']} is"

            shown = call(host.socket, "guest.show", {"guest": uuid})
            disks = call(host.socket, "guest.details", {"guest": uuid})["disks"]
            yield uuid, Guest(listed["name"], host.name, domids.get(uuid), shown["boot_mib"], shown.get("lock"),
                              [(disk["vdev"], disk.get("size")) for disk in disks])

    def guests_of(self, owner):
        found = [pair for domain, site in self.sites.items() for host in site for pair in self.guests_on(host, domain)]
        return {uuid: guest for uuid, guest in found if self.owner[uuid] == owner}

    def at_rest(self, owner):
        def stays():
            before = self.guests_of(owner)
            clock.sleep(2)
            return self.guests_of(owner) == before and len(before) == len(NAMES) and before

        return wait_for(f"the guests of {owner} come to rest", stays, 240)

    def any_command(self, domain, number):
        guest, host = self.dice.choice(NAMES), self.dice.choice(self.sites[domain]).name
        return self.dice.choice([
            f"guest stop {guest} --force", f"guest start {guest}", f"guest start {guest}", f"guest reboot {guest}",
            f"guest set {guest} --memory {self.dice.randrange(48, 64)}", f"guest lock {guest}", f"guest unlock {guest}",
            f"guest add-disk {guest} 1M --name {ENV}-{domain}{number}", f"disk grow {guest}-xvda {number + 2}M",
            f"migrate {guest} {host}", f"--host {host} guest stop {guest} --force",
            f"env stop {ENV} --force", f"env start {ENV}",
            f"env move {ENV} {domain}", f"env move {ENV} {OTHER[domain]}", f"env move {ENV} {OTHER[domain]}"])

    def play(self, commands):
        for domain in self.sites:
            self.must(domain, f"env create {ENV} --guests {len(NAMES)} {SMALL}")
            self.at_rest(domain)
            self.must(domain, f"env allow {ENV} {OTHER[domain]}")
        visitor = self.dice.choice(sorted(self.sites))
        self.must(visitor, f"env move {ENV} {OTHER[visitor]}")

        for number in range(commands):
            domain = self.dice.choice(sorted(self.sites))
            before = self.at_rest(OTHER[domain])
            command = self.give(domain, self.any_command(domain, number))
            after = self.at_rest(OTHER[domain])
            assert after == before, f"the guests of {OTHER[domain]} were {before}, and are {after}, after {command}"

        for domain in self.sites:
            self.must(domain, f"env start {ENV}")
            assert all(guest.domid for guest in self.at_rest(domain).values()), f"a guest of {domain} doesn't start"
        for domain in self.sites:
            self.wind_up(domain)

    def wind_up(self, domain):
        for guest in NAMES:
            self.must(domain, f"guest unlock {guest}")
        self.must(domain, f"env remove {ENV} --force --yes")


def play(world, commands):
    try:
        Namesakes(world).play(commands)
    except AssertionError as why:
        world.fail(ENV, str(why))
