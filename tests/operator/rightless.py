"""A host loses `operate`, and then gives commands for an environment whose guests run on the other hosts.

- Each is refused for lack of a right, and changes nothing.
- With `env`, it can still make and remove an environment of its own."""
import random
import re

from command import Command
from observe import domains_on, env_of
from scripts import SMALL
from stage import call, clock, wait_for

ENV = "theirs"
NAMES = [f"{ENV}-1", f"{ENV}-2"]
KIND = "commands of a host without rights"
LACKS_RIGHT = re.compile("operate|may not change environments")
SETTINGS = "id priority locked protect allowed bandwidth_mib_s min_mib max_pause_ms".split()


class Rightless:
    def __init__(self, world):
        self.world, self.dice = world, random.Random(f"{world.seed} {ENV}")
        self.founder, self.host = world.home[0], self.dice.choice(world.home[1:])
        self.others = [host for host in world.home if host is not self.host]

    def give(self, host, words):
        command = Command(host, words).end()
        self.world.log(ENV, command)
        assert not command.hung, f"it hangs: {command}"
        return command

    def must(self, host, words):
        """A change of rights takes a while, so it may be refused at first."""
        wait_for(words, lambda: self.give(host, words).ok, 300, 10)

    def delegate(self, rights):
        self.must(self.founder, f"delegate {self.host.name} {rights}")
        clock.sleep(30)

    def facts(self):
        for host in self.others:
            shown = call(host.socket, "env.show", {"name": ENV})
            yield host.name, [shown.get(key) for key in SETTINGS], call(host.socket, "env.rules", {"name": ENV})
            yield [(guest["name"], guest["domid"]) for guest in domains_on(host) if env_of(guest["name"]) == ENV]
            yield [(disk["name"], disk["id"], disk["size"], disk.get("guest"), disk.get("snapshots"))
                   for disk in call(host.socket, "disk.list", {})["disks"] if env_of(disk["name"]) == ENV]
            yield [call(host.socket, "guest.show", {"guest": guest["uuid"]}).get("lock")
                   for guest in call(host.socket, "guests", {"off": 1}) if env_of(guest["name"]) == ENV]

    def at_rest(self):
        def stays():
            before = list(self.facts())
            clock.sleep(2)
            return list(self.facts()) == before and before

        return wait_for(f"{ENV} comes to rest", stays, 240)

    def any_command(self):
        guest = self.dice.choice(NAMES)
        (other,) = [host.name for host in self.others for listed in call(host.socket, "guests", {"off": 1})
                    if listed["name"] == guest]
        return self.dice.choice([
            f"guest stop {guest} --force", f"guest reboot {guest}", f"guest remove {guest} --disks --yes",
            f"guest set {guest} --memory 48", f"guest lock {guest}", f"guest rollback {guest} kept --yes",
            f"guest snapshot {guest} --remove kept --yes", f"guest backup {guest} {self.world.lab.dir}/{ENV}.tar",
            f"--host {other} disk remove {guest}-xvda --yes", f"disk detach {guest}-xvda", f"disk grow {guest}-xvda 2M",
            f"migrate {guest} {self.host.name}", f"drain {other}", f"--host {other} mode auto",
            f"env stop {ENV} --force", f"env remove {ENV} --force --yes", f"env resize {ENV} 0 --force --yes",
            f"env rollback {ENV} kept --yes", f"env snapshot {ENV} --remove kept --yes", f"env move {ENV} away",
            f"env allow {ENV} away", f"env protect {ENV} --disks", f"env priority {ENV} 1", f"env lock {ENV}",
            f"env limit {ENV} 1", f"env rule {ENV} never {guest} {other}"])

    def prepare(self):
        self.must(self.founder, f"env create {ENV} --guests {len(NAMES)} {SMALL}")
        for guest in domains_on(self.host):
            if guest["name"] in NAMES:
                self.must(self.founder, f"migrate {guest['name']} {self.dice.choice(self.others).name}")
        self.must(self.founder, f"env snapshot {ENV} kept")
        self.must(self.founder, f"guest stop {NAMES[1]} --force")

    def play(self, commands):
        self.prepare()
        for rights in "none", "env":
            self.delegate(rights)
            before = self.at_rest()
            assert all(f"{guest}-xvda" in str(before) for guest in NAMES), f"a disk isn't watched: {before}"
            for _ in range(commands // 2):
                command = self.give(self.host, self.any_command())
                self.world.note(KIND)
                assert command.status == 1 and LACKS_RIGHT.search(command.output), f"no right is missed: {command}"
            after = self.at_rest()
            assert after == before, f"{ENV} was {before}, and is {after}"

        self.must(self.host, "env create own")
        self.must(self.host, "env remove own")
        self.delegate("operate,env,federate")
        self.must(self.host, f"env remove {ENV} --force --yes")


def play(world, commands):
    try:
        Rightless(world).play(commands)
    except AssertionError as why:
        world.fail(ENV, str(why))
