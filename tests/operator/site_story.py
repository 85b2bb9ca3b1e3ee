"""One environment through the loss of its site: what is typed at both sites, and what must hold.

- If no host warns of the environment, its recovery works, and brings back every guest with its bytes.
- A recovery that skips a guest names it, and doesn't exit with 0.
- A home that has lost its power starts no original of a recovered guest, until those are chosen.
- Until somebody chooses, and after an adoption, no command changes the other site's guests or disks.
- A choice deletes no disk, leaves the chosen guests running, and stops the others."""
import collections
import contextlib
import random
import re
import uuid

from command import Command
from guest_actions import XlCommand
from observe import domains_on, env_of, full_name, read_disk
from shift import FOR_SITES
from stage import UNREACHABLE, call, clock, wait_for

SMALL = "--kernel vmlinuz --memory 64 --copy root:1M"
FEDERATED_MIB = 16000  # as world.py grants
ECHO = 45  # seconds in which a command's late effects would show

Guest = collections.namedtuple("Guest", "host domid memory typed")  # domid is None if it is off
Disk = collections.namedtuple("Disk", "name size data")
Holdings = collections.namedtuple("Holdings", "guests disks")


class Broken(Exception):
    pass


def demand(condition, otherwise):
    if not condition:
        raise Broken(otherwise)


def holdings(hosts, env):
    """A site's guests by name, and the primary copies of its disks by host and id.

    None: a peer has only just started, and lists no guests yet."""
    guests, disks = {}, {}
    for host in hosts:
        if call(host.socket, "status", {})["hypervisor"]["state"] != "there":
            return None

        domids = {domain["name"]: domain["domid"] for domain in domains_on(host)}
        for guest in call(host.socket, "guests", {"off": 1, "unmanaged": 1}):
            if env_of(name := guest["name"]) == env:
                memory = call(host.socket, "guest.show", {"guest": guest["uuid"]}).get("boot_mib")
                guests[name] = Guest(host.name, domids.get(name), memory, full_name(guest))
        for copy in call(host.socket, "disk.list", {})["disks"]:
            if env_of(copy["name"]) == env and copy["kind"] == "true":
                disks[host.name, copy["id"]] = Disk(copy["name"], copy["size"], read_disk(copy["device"]))
    return Holdings(guests, disks)


def contents(held):
    return collections.Counter((disk.size, disk.data) for disk in held.disks.values())


def copies(held):
    """Ids with their bytes, on whichever host."""
    return {(key, disk.size, disk.data) for (_, key), disk in held.disks.items()}


def running(held):
    return {name for name, guest in held.guests.items() if guest.domid}


def without(held, guests):
    return Holdings({name: guest for name, guest in held.guests.items() if name not in guests},
                    {key: disk for key, disk in held.disks.items() if disk.name.rpartition("-")[0] not in guests})


def difference(before, after):
    """In words; nothing if they are alike. Violin may begin to keep a guest of xl at any time."""
    changes = [f"{name} was {was}, and is {now}" for name, was in before.guests.items()
               if (now := after.guests.get(name)) != was and not (now and was.memory is None and now[:2] == was[:2])]
    changes += [f"the disk {was.name} is {'changed' if key in after.disks else 'gone'}"
                for key, was in before.disks.items() if after.disks.get(key) != was]
    return "; ".join(changes)


class Story:
    def __init__(self, world, env):
        self.world, self.env, self.dice = world, env, random.Random(f"{world.seed} {env}")
        self.receiver, self.is_adopted = self.dice.choice(world.away), False
        self.may_recover = self.dice.random() < 0.15  # Then the originals yield by themselves.
        self.numbers = iter(range(1, 1000))

    # ---- typing and looking

    def give(self, site, words):
        command = Command(self.dice.choice([host for host in site if host.proc] or site), words).end()
        self.world.log(self.env, command)
        self.world.note(FOR_SITES)
        demand(not command.hung, f"it hangs: {command}")
        return command

    def must(self, site, words):
        """What the sites tell each other takes a while, so it may be refused at first."""
        for _ in range(12):
            if (command := self.give(site, words)).ok:
                return command
            clock.sleep(10)
        raise Broken(f"it keeps failing: {command}")

    def look(self, site):
        return wait_for("the site answers", lambda: holdings(site, self.env), 180)

    def at_rest(self, site):
        """What a site has, once that has stayed the same for some seconds."""
        for _ in range(60):
            before = self.look(site)
            clock.sleep(4)
            if self.look(site) == before:
                return before
        raise Broken("its guests don't come to rest")

    def let_write(self, site):
        for host in site:
            for name in [domain["name"] for domain in domains_on(host) if env_of(domain["name"]) == self.env]:
                with contextlib.suppress(*UNREACHABLE):
                    host.sim(f"load {name} writes=20")
                    clock.sleep(self.dice.uniform(0.1, 0.5))
                    host.sim(f"load {name} writes=0")

    def typed(self, site, name):
        """Until they are adopted, the recovered guests and their disks are another domain's."""
        return f"{name}@home" if site[0] in self.world.away and not self.is_adopted else name

    def any_command(self, site, known):
        """Some command that would change one of these guests or disks."""
        env, host = self.env, self.dice.choice(site).name
        guest = self.typed(site, self.dice.choice(sorted(known.guests) or [f"{env}-1"]))
        disks = sorted(disk.name for disk in known.disks.values())
        disk = self.typed(site, self.dice.choice(disks or [f"{env}-1-xvda"]))
        return self.dice.choice([
            f"guest stop {guest}", f"guest stop {guest} --force", f"guest start {guest}", f"guest start {guest}",
            f"guest reboot {guest}", f"guest set {guest} --memory {self.dice.randrange(48, 64, 4)}",
            f"guest snapshot {guest} s", f"guest rollback {guest} s --yes", f"guest remove {guest} --yes --disks",
            f"migrate {guest} {host}", f"disk grow {disk} {self.dice.randint(2, 4)}M", f"disk detach {disk}",
            f"disk remove {disk} --force --yes", f"env stop {env}", f"env stop {env} --force", f"env start {env}",
            f"env resize {env} {self.dice.randint(1, 3)} --yes"])

    # ---- before the loss

    def live_at_home(self):
        env, home = self.env, self.world.home
        self.must(home, f"env create {env} --guests {self.dice.randint(1, 3)} {SMALL}")
        self.must(home, f"env allow {env} away --replicas" + " --recover" * self.may_recover)
        self.must([self.receiver], f"env replicate {env} --every 10s --keep 2")

        for _ in range(self.dice.randint(2, 6)):
            self.dice.choice([self.add_a_guest, self.add_a_guest_of_xl, self.change_something, self.change_something])()
            self.let_write(home)
            clock.sleep(self.dice.uniform(0, 12))
        if self.dice.random() < 0.25:
            self.dice.choice([self.outgrow_the_receiver, self.shut_down_with_xl, self.stop_the_rounds])()

    def add_a_guest(self):
        self.give(self.world.home, f"guest create {self.env}-single{next(self.numbers)} --env {self.env} {SMALL}"
                  + " --off" * self.dice.randint(0, 1))

    def add_a_guest_of_xl(self):
        host, name = self.dice.choice(self.world.home), f"{self.env}-xl{next(self.numbers)}"
        self.must([host], f"disk create {name}-root 1M")
        disk = next(key for (_, key), disk in self.look([host]).disks.items() if disk.name == f"{name}-root")
        bridge = wait_for("its bridge", lambda: call(host.socket, "env.show", {"name": self.env})["bridge"])
        self.world.log(self.env, XlCommand(
            host, f"create name={name} uuid={uuid.UUID(bytes=self.dice.randbytes(16))} memory=64 maxmem=128 "
                  f"vcpus=1 cpu=5 used=32 mac=00:16:3e:{self.dice.randbytes(3).hex(':')} bridge={bridge} disk={disk}"))

    def change_something(self):
        self.give(self.world.home, self.any_command(self.world.home, self.look(self.world.home)))

    def outgrow_the_receiver(self):
        mib = 2 * FEDERATED_MIB
        self.give(self.world.home, f"guest set {self.env}-1 --memory {mib} --max-memory {mib}")

    def shut_down_with_xl(self):
        for name, guest in self.look(self.world.home).guests.items():
            if "-xl" in name and guest.domid:
                self.world.log(self.env, XlCommand(self.world.hosts[guest.host], f"shutdown {name}"))

    def stop_the_rounds(self):
        self.give([self.receiver], f"env replicate {self.env} --stop")
        self.add_a_guest()

    def read_the_status(self):
        warnings = [text for host in self.world.lab.hosts for text in call(host.socket, "status", {})["warnings"]]
        self.warnings = [text for text in warnings if re.search(rf"\b{self.env}\b", text)]
        replicas = call(self.receiver.socket, "env.replicas", {"env": self.env})["environments"][0]
        self.are_rounds_stopped = replicas["state"] != "active"
        self.originals = self.look(self.world.home)
        self.world.log(self.env, f"-- the home has {sorted(self.originals.guests)}; warnings: {self.warnings}")

    # ---- while the home is away

    def recover(self, originals_run):
        """An operator who has stopped the rounds knows that they are stopped."""
        is_ok = not self.warnings and not self.are_rounds_stopped
        check = self.give([self.receiver], f"env recover {self.env} --check")
        command = self.give([self.receiver], f"env recover {self.env}")
        self.world.count("env recover (site)", command.ok)
        self.world.note("recoveries after a status that was OK" if is_ok else "recoveries after a warning")
        recovered = self.at_rest(self.world.away)
        missing = self.originals.guests.keys() - recovered.guests.keys()

        is_promised = check.ok or is_ok and self.originals.guests
        demand(command.ok or not is_promised, f"the status or the check was OK, but: {command}")
        if self.are_rounds_stopped:
            return
        demand(not (command.ok and missing), f"{sorted(missing)} are left out in silence: {command}")
        demand(all(name in command.output for name in missing), f"not all of {sorted(missing)} are named: {command}")
        if is_ok:
            self.compare_with_the_originals(recovered)

    def compare_with_the_originals(self, recovered):
        originals = self.originals
        demand(recovered.guests.keys() == originals.guests.keys(), f"it has recovered {sorted(recovered.guests)}")
        demand(running(recovered) == running(originals),
               f"{sorted(running(recovered))} run, of {sorted(running(originals))}")
        demand(copies(recovered) <= copies(originals), "a recovered disk has other bytes")

    def live_abroad(self):
        away = self.world.away
        for _ in range(self.dice.randint(0, 3)):
            self.give(away, self.any_command(away, self.look(away)))
        self.let_write(away)

    def adopt(self):
        away = self.world.away
        before = self.at_rest(away)
        if not before.guests:
            return

        words, patience = f"env recover {self.env} --adopt --yes", iter(range(1, 9))
        while "silent for a minute" in (command := self.give([self.receiver], words)).output and next(patience, 0):
            clock.sleep(10)
        self.world.count("env recover --adopt", command.ok)
        after, self.is_adopted = self.at_rest(away), True
        demand(command.ok, str(command))
        has_same_guests = after.guests.keys() == before.guests.keys() and running(after) == running(before)
        demand(after.disks == before.disks and has_same_guests,
               f"the adoption has changed more than the environment: {difference(before, after)}")

    # ---- when the home is back

    def demand_that_originals_wait(self):
        twice = running(self.at_rest(self.world.home)) & self.at_rest(self.world.away).guests.keys()
        demand(not twice, f"the originals of {sorted(twice)} have started")

    def waiting_originals(self):
        return {guest["name"] for host in self.world.home for guest in call(host.socket, "guests", {"off": 1})
                if env_of(guest["name"]) == self.env and guest["status"].get("reason") == "recovered"
                and guest["status"]["state"] == "starting"}

    def meet_again(self):
        """Each site's commands reach only its own copies, also those that name the other's host or environment."""
        if self.may_recover and not self.is_adopted:
            return

        home, away = self.world.home, self.world.away
        held = {"home": self.at_rest(home), "away": self.at_rest(away)}
        if not held["away"].guests:
            return
        visitors = set()  # After an adoption the home may put guests abroad again, and those are its own.
        for turn in range(self.dice.randint(4, 12)):
            own, other = self.dice.choice([("home", "away"), ("home", "away"), ("away", "home")])
            command = self.give(getattr(self.world, own), self.command_at(own, held[other]))
            held[own] = self.at_rest(getattr(self.world, own))
            if own == "home" and self.is_adopted:
                visitors |= self.look(away).guests.keys() - held["away"].guests.keys()
            held["away"] = without(held["away"], visitors)
            self.demand_untouched(other, held[other], command)
            if not held["away"].guests:  # The recovery is over.
                return

        clock.sleep(ECHO)
        self.demand_untouched("away", held["away"], "a while")

    def command_at(self, site, others):
        words = self.any_command(getattr(self.world, site), others)
        if site == "away":
            return words

        host = self.dice.choice(self.world.away).name
        return self.dice.choice([words] * 4 + [f"--host {host}.away {words}"] * 2 + [
            f"env remove {self.env} --force --yes", f"env move {self.env} {self.dice.choice(['home', 'away'])}"])

    def demand_untouched(self, site, before, cause):
        changes = difference(before, self.look(getattr(self.world, site)))
        demand(not changes, f"{site}: {changes}, after {cause}")

    def choose(self):
        home, away = self.world.home, self.world.away
        before = {"original": self.at_rest(home), "recovered": self.at_rest(away)}
        if self.is_adopted or not before["recovered"].guests:
            return

        chosen = "recovered" if self.may_recover else self.dice.choice(["recovered", "recovered", "original"])
        starting = self.waiting_originals() if chosen == "original" else set()
        if not self.may_recover:
            self.must(home, f"env recover {self.env} --choose {chosen}")
            self.world.count("env recover --choose", True)
        self.await_the_yield()
        wait_for("the originals wait no longer", lambda: not starting & self.waiting_originals(), 120)

        after = {"original": self.at_rest(home), "recovered": self.at_rest(away)}
        changes = difference(without(before[chosen], starting), without(after[chosen], starting))
        demand(not changes, f"the chosen guests have changed: {changes}")
        for which in before:
            demand(not contents(before[which]) - contents(after[which]), f"the choice has deleted {which} disks")
        if chosen == "recovered":
            self.come_home(after["recovered"])

    def await_the_yield(self):
        def is_joined():
            return all(recovery["state"] == "joined" for host in self.world.away
                       for recovery in call(host.socket, "status", {}).get("recoveries", [])
                       if recovery["environment"] == self.env)

        wait_for("no guest is there twice", lambda: not self.look(self.world.home).guests.keys()
                 & self.look(self.world.away).guests.keys(), 240, 2)
        wait_for("the Ethernets are joined", is_joined, 240, 2)

    def come_home(self, recovered):
        """The manual says what must go first: snapshots, and disks at home that have lost their original."""
        for name, guest in recovered.guests.items():
            if not guest.domid:
                self.settle_guest_that_is_off(name, self.world.hosts[guest.host], recovered)
        recovered = self.at_rest(self.world.away)
        if not recovered.guests:
            return

        for name, guest in recovered.guests.items():
            self.give([self.world.hosts[guest.host]], f"guest snapshot {name}@home --remove s --yes")
        abroad = {key for (_, key), disk in recovered.disks.items() if disk.name.rpartition("-")[0] in recovered.guests}
        for host, key in self.look(self.world.home).disks:
            if key in abroad:
                self.must([self.world.hosts[host]], f"disk remove {key} --force --yes")

        self.must(self.world.home, f"env move {self.env} home")
        at_home, left = self.at_rest(self.world.home), self.at_rest(self.world.away)
        demand(not left.guests, f"{sorted(left.guests)} are left abroad")
        demand(running(recovered) <= running(at_home),
               f"{sorted(running(recovered) - running(at_home))} don't run at home")
        demand(copies(recovered) <= copies(at_home) | copies(left), "a disk came home with other bytes")

    def settle_guest_that_is_off(self, name, host, held):
        """None can migrate that has lost its disk, or that waits for the memory to start."""
        self.give([host], f"guest stop {name}@home --force")
        if not any(disk.name.rpartition("-")[0] == name for disk in held.disks.values()):
            self.give([host], f"guest remove {name}@home --yes")

    # ---- the end

    def wind_up(self):
        """Whatever has happened, each site can remove all that it has."""
        for host in self.world.lab.hosts:
            for replicated in call(host.socket, "env.replicas", {})["environments"]:
                if replicated["environment"].partition("@")[0] == self.env:
                    self.must([host], f"env replicate {replicated['environment']} --delete --yes")

        sites = [site for site in (self.world.away, self.world.home) if site]
        for site in sites:
            self.remove_guests(site)
        for site in sites:
            if self.is_home(site):
                self.must(site, f"env remove {self.env} --force --yes")
        for site in sites:
            for host, key in self.at_rest(site).disks:
                self.must([self.world.hosts[host]], f"disk remove {key} --force --yes")

    def remove_guests(self, site):
        for name, guest in self.at_rest(site).guests.items():
            host = [self.world.hosts[guest.host]]
            if guest.domid:
                self.must(host, f"guest stop {guest.typed} --force")
            if name in self.at_rest(host).guests:
                self.must(host, f"guest remove {guest.typed} --yes")

    def is_home(self, site):
        domain = "home" if site is self.world.home else "away"
        return any((env["name"], env["home"]) == (self.env, domain) for env in call(site[0].socket, "env.list", {}))
