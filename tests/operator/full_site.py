"""Jobs and other guests want all CPUs of the home, while one of its hosts shuts down or is drained.

- No guest loses power, or holds up a drain, if another host has the memory for it and no rule keeps it.
- A guest that stays in a shutdown is saved, since its host has the time and the space for that.
- No guest comes to that host meanwhile.
- In mode `auto`, jobs that aren't parked soon stop sharing CPUs."""
import collections
import random

import checks
from command import Command
from observe import domains_on
from plan import PLAN
from shift import start
from site_loss import await_end
from stage import call, clock, wait_for
from turns import cpus_of, nodes_on
from world import await_start, knows_all

WHO = "full site"
SMALL_MIB = 64
SPARE_MIB = 768  # of a host: dom0, the reserve, and what a guest needs beside its own memory
NOTICED = 20  # seconds in which the hosts have seen a new load, and told each other
SORTED_WITHIN = 120


class Guest:
    """The only one of its environment."""

    def __init__(self, env, vcpus, mib=SMALL_MIB, is_job=False, is_pinned=False):
        self.env, self.name, self.vcpus, self.mib = env, f"{env}-1", vcpus, mib
        self.is_job, self.is_pinned = is_job, is_pinned


def free_mib(host):
    return PLAN.sizes[host.n][1] - SPARE_MIB - sum(int(float(domain["memory"])) for domain in domains_on(host))


class FullSite:
    def __init__(self, world):
        self.world, self.dice = world, random.Random(f"{world.seed} {WHO}")
        self.guests, self.removed = [], set()

    # ---- commands

    def give(self, words, host=None):
        command = Command(host or self.world.home[0], words).end()
        self.world.log(WHO, command)
        self.world.note("commands for a full site")
        return command

    def must(self, words, host=None):
        wait_for(words, lambda: self.give(words, host).ok, 120, 5)

    def places(self):
        return {node.name: host for host in self.world.home for node in nodes_on(host)}

    # ---- the guests

    def draw_guests(self, host):
        """The first one wants all CPUs. A second one may be pinned, large, or both."""
        env = f"full{len(self.removed) + len(self.guests)}"
        first = Guest(env, cpus_of(host), is_job=self.dice.random() < 0.6)
        large_mib = min(free_mib(host) * 2 // 3, 4096)
        pinned = Guest(f"{env}p", 1, mib=self.dice.choice([SMALL_MIB, large_mib]), is_pinned=True)
        seconds = [[], [Guest(f"{env}s", 1)], [pinned], [Guest(f"{env}l", 1, mib=large_mib)]]
        return [first, *self.dice.choice(seconds)]

    def create(self, guest, host):
        self.guests.append(guest)
        self.must(f"env create {guest.env} --guests 1 --vcpus {guest.vcpus} --kernel vmlinuz --memory {guest.mib}")
        wait_for(f"{guest.name} is on {host.name}", lambda: self.places()[guest.name] is host
                 or self.give(f"migrate {guest.name} {host.name} --force").ok, 120, 5)
        if guest.is_pinned:
            self.must(f"env rule {guest.env} pin {guest.name} {host.name}")
        if guest.is_job:
            self.must(f"env priority {guest.env} --run-time {self.dice.randint(1, 48)}h")

    def fill(self):
        for host in self.world.home:
            for guest in self.draw_guests(host):
                self.create(guest, host)

        places = self.places()
        for guest in self.guests:
            places[guest.name].sim(f"load {guest.name} cpu={100 * guest.vcpus}")
        clock.sleep(NOTICED)

    def remove_guests(self):
        for guest in self.guests:
            self.must(f"env remove {guest.env} --force --yes")
            self.removed.add(guest.env)
        self.guests = []
        checks.check_leftovers(self.world, self.removed)

    # ---- the rules

    def check_left(self, host, what):
        """Memory that is free afterwards was free before, too."""
        places = self.places()
        most_mib = max(free_mib(other) for other in self.world.home if other is not host)
        for guest in self.guests:
            has_left = places.get(guest.name, host) is not host
            may_stay = guest.is_pinned or guest.mib > most_mib
            assert has_left or may_stay, f"{guest.name} hasn't left {host.name} in its {what}"
            self.world.note(f"a guest {'leaves' if has_left else 'stays'} in a {what} of a full site")

    def check_saved(self, host):
        places = self.places()
        stayed = [guest for guest in self.guests if guest.name not in places]
        for guest in stayed:
            status = call(host.socket, "guest.show", {"guest": guest.name})["status"]
            assert status["reason"] == "saved", f"{guest.name} has lost power in the shutdown of {host.name}: {status}"
            size = "small" if guest.mib == SMALL_MIB else "large"
            self.world.note(f"a {size} guest is saved in a shutdown of a full site")

    def take_turns(self, but):
        vcpus = {guest.name: guest.vcpus for guest in self.guests if guest.is_job}
        users = collections.defaultdict(list)
        for host in self.world.home:
            users[host] = [vcpus[node.name] for node in nodes_on(host) if node.name in vcpus and not node.is_parked]
        return all(len(users[host]) <= 1 or sum(users[host]) <= cpus_of(host) for host in users if host is not but)

    def check_afterwards(self, host, is_automatic):
        stayed = {node.name for node in nodes_on(host)}
        clock.sleep(NOTICED)
        if is_automatic:
            wait_for("the jobs take turns", lambda: self.take_turns(but=host), SORTED_WITHIN, 3)
        assert {node.name for node in nodes_on(host)} <= stayed, f"a guest has come to {host.name}"

    # ---- maintenance

    def shut_down(self, host, is_automatic):
        self.must(f"clear --within {self.dice.choice([2, 5])}m", host)
        self.check_left(host, "shutdown")
        self.check_saved(host)
        self.check_afterwards(host, is_automatic)

        host.stop(seconds=90)
        host.start()
        await_start(host)
        wait_for(f"{host.name} is back", lambda: all(knows_all(h, self.world.home) for h in self.world.home), 120)

    def drain(self, host, is_automatic):
        self.give(f"drain {host.name} --wait")
        self.check_left(host, "drain")
        self.check_afterwards(host, is_automatic)
        self.must(f"undrain {host.name}")

    def choose_host(self):
        """Prefers the hosts of pinned guests, which can only be saved."""
        places = self.places()
        return self.dice.choice(self.world.home + 3 * [places[guest.name] for guest in self.guests if guest.is_pinned])

    def play(self, times):
        for turn in range(times):
            self.fill()
            if is_automatic := self.dice.random() < 0.7:
                self.must("mode --domain auto")
                clock.sleep(NOTICED)

            (self.drain if turn % 2 else self.shut_down)(self.choose_host(), is_automatic)
            self.must("mode --domain observe")
            self.remove_guests()


def play(world, times):
    """Shutdowns and drains alternate, so many in all."""
    if not world.failures and len(world.home) > 1:
        await_end([start(world, FullSite(world).play, times)])
