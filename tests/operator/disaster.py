"""At a seed's end, hosts may be lost for good. The operator does what the manual says, and all work must finish."""
import contextlib
import random
import re

from mishaps import FAILOVER, PowerCut
from model import ANY, HOSTS, allows
from plan import PLAN
from stage import call, clock, wait_for
from world import knows_all


class LossForGood(PowerCut):
    name, resembles = "loss for good", ("power cut",)
    assured = frozenset()  # the guests of which the host has said that they would outlive it

    def play(self):
        world = self.world
        if not world.outage(besides=self):
            self.assured = {guest["name"] for guest in self.protected_guests(self.host)
                            if guest["holds"] and guest["running"]}
        self.cut_power()
        for hosts in world.lab.hosts, self.domain:
            hosts.remove(self.host)
        world.lost.append(self.host)

        clock.sleep(self.dice.uniform(5, 60))
        authority = self.domain[0]
        wait_for(f"{self.host.name} is revoked", lambda: authority.violin("revoke", self.host.name, "--yes"), 180, 5)
        wait_for("the others agree", lambda: all(knows_all(host, self.domain) for host in self.domain), 180)
        wait_for("no host looks for guests there", lambda: not any(map(self.is_missed_by, world.lab.hosts)), 180)
        clock.sleep(max(0, self.began + FAILOVER + 5 - clock.monotonic()))  # No host lists a revoked one's guests.
        with contextlib.suppress(AssertionError):  # Those that were off wait for an order.
            wait_for("its protected guests have failed over", lambda: not self.protected_guests(authority), 90, 2)

    def protected_guests(self, asked):
        return [guest for guest in call(asked.socket, "protection", {})["guests"] if guest["host"] == self.host.name]

    def is_missed_by(self, host):
        missing = call(host.socket, "guests.all", {})["missing"]
        return any(entry["host"].partition(".")[0] == self.host.name for entry in missing)

    def consequences(self, state):
        was_there = [name for name, guest in state.guests.items() if allows(guest.host, self.host.name)]
        super().consequences(state)

        for name in was_there:
            outlives_it = name in self.assured and state.protected and state.guests[name].runs is True
            if not outlives_it:
                state.change_guest(name, host=HOSTS, runs=ANY, optional=True)
                for key in state.disks_of(name):
                    state.change_disk(key, host=HOSTS, user=(name, None), optional=True)
        for key, disk in state.disks.items():
            if allows(disk.host, self.host.name) and not disk.user:
                state.change_disk(key, optional=True)


def decide_for_the_living(world, is_wanted):
    """Returns the guests whose migrations it has decided, since their other host is lost."""
    living, decided = {host.name for host in world.lab.hosts}, []  # Another domain forgets a lost host's name.

    for host in world.lab.hosts if world.lost else ():
        for handover in call(host.socket, "handover.list", {}):
            ends = {handover[end].partition(".")[0] for end in ("from", "to")}
            awaits_word = handover["undecided"] or handover["state"] in ("go", "restored", "complete")
            if is_wanted(handover["guest"]) and ends - living and awaits_word and not handover.get("witnesses_decide"):
                may_lack_disks = handover["state"] == "restored"
                action = "give-up" if may_lack_disks else "keep-here"
                call(host.socket, "handover.resolve", {"id": handover["id"], "action": action})
                decided.append(handover["guest"])
    return decided


def rule_against_failover(world, env):
    """The number of a rule that keeps a standby from starting a guest of a lost host, or None."""
    for host in world.home if world.lost else ():
        for warning in call(host.socket, "status", {})["warnings"]:
            if found := re.match(rf"{env}-\S+ has lost its host .* here: rule (\d+)", warning):
                return int(found[1])


def losses(world):
    """One in each domain at most, so that the witnesses keep their quorum. The first host has the authority's key."""
    dice = random.Random(f"{world.seed} disaster")
    busy = [mishap.host for mishap in world.mishaps if not mishap.over.is_set()]
    choices = [[host for host in domain[1:] if host not in busy] for domain in (world.home, world.away)]

    return [LossForGood(world, dice, dice.choice(hosts)) for hosts in choices if hosts][:PLAN.lost_for_good]
