"""What commands and mishaps leave behind, and whether the hosts still have it.

News takes time, so some refusals are true after their cause has ended. Each such condition begins with its cause, and
ends when the hosts are seen without it. No time ends it."""
import math

from stage import UNREACHABLE, call, clock

LOOK_EVERY = 1  # seconds
IN_DOUBT = (*UNREACHABLE, KeyError)


def shown(host, env):
    """{} if the host doesn't know the environment."""
    try:
        return call(host.socket, "env.show", {"name": env})
    except RuntimeError as error:
        if "no environment" not in str(error):
            raise
        return {}


def moves_on(hosts):
    return [move for host in hosts for move in call(host.socket, "env.moves", {}) if not move.get("over")]


class Condition:
    """Its subject is a lane or the world."""

    def __init__(self, subject):
        self.subject, self.looked_at, self.until = subject, clock.monotonic(), -math.inf

    def has_cause(self):
        """Has it had one since the last look? No host is asked for that."""
        raise NotImplementedError

    def remains(self):
        raise NotImplementedError

    def look(self):
        now = clock.monotonic()
        try:
            holds = self.has_cause() or self.until == math.inf and (self.remains() or self.has_cause())
        except IN_DOUBT:
            holds = True
        self.looked_at, self.until = now, math.inf if holds else min(self.until, clock.monotonic())

    def held_during(self, command):
        return self.until >= command.began or self.has_cause()


# ---- of one environment

class OfLane(Condition):
    def __init__(self, lane):
        super().__init__(lane)
        self.lane, self.world, self.env = lane, lane.world, lane.env

    def follows(self, *kinds):
        return any(action.kind.startswith(kinds) and action.command.began + action.command.took >= self.looked_at
                   for action in self.lane.history)

    def is_allowed_abroad(self):
        return self.lane.state.settings.get("allowed") or self.follows("env allow", "env create")


class Protection(OfLane):
    """A guest still has witnesses, a mirror or a standby copy."""

    def has_cause(self):
        return self.lane.state.protected or self.follows("env protect")

    def remains(self):
        return any(shown(host, self.env).get("protect", "no") != "no" or self.has_mirror(host)
                   for host in self.world.home) or self.has_witnesses()

    def has_mirror(self, host):
        return any(copy["kind"] == "standby" or "mirror" in copy["state"]
                   for copy in call(host.socket, "disk.list", {})["disks"] if self.lane.is_own(copy["name"]))

    def has_witnesses(self):
        asked = self.world.home[0]
        return shown(asked, self.env) and call(asked.socket, "protection", {"name": self.env})["guests"]


class Abroad(OfLane):
    """A host of the other domain takes part, or some host still thinks so."""

    def has_cause(self):
        policy_may_move = any(mishap.is_a("overload") for mishap in self.world.mishaps_since(self.looked_at))
        may_be_placed = policy_may_move or self.follows("env create", "env resize", "env apply")
        return (self.follows("env move") or may_be_placed and self.is_allowed_abroad()
                or any(guest.abroad for guest in self.lane.state.guests.values()))

    def remains(self):
        return any(self.participants_abroad()) or any(
            move.get("environment") == self.env for move in moves_on(self.world.lab.hosts))

    def participants_abroad(self):
        """As each host sees them."""
        away = {host.name for host in self.world.away}
        return [{name.partition(".")[0] for name in shown(host, self.env).get("hosts", ())} & away
                for host in self.world.lab.hosts]


class Disagreement(Abroad):
    """The hosts don't agree which of the other domain's take part."""

    def has_cause(self):
        return self.follows("env move") or self.is_allowed_abroad() and any(
            not mishap.is_outage for mishap in self.world.mishaps_since(self.looked_at))

    def remains(self):
        first, *others = self.participants_abroad()
        return any(other != first for other in others)


class Unknown(OfLane):
    """A host of the other domain hasn't heard that the environment may be there, or is just hearing the opposite."""

    def has_cause(self):
        return self.follows("env allow", "env create", "env deny") or self.is_allowed_abroad() and self.follows(
            "env remove")

    def remains(self):
        return any("away" in shown(host, self.env).get("allowed", ()) for host in self.world.home) and not all(
            "away" in shown(host, self.env).get("allowed", ()) for host in self.world.away)


class LockedAbroad(OfLane):
    """A host of the other domain has the lock, or may still get it."""

    def has_cause(self):
        return self.follows("env lock") or self.lane.is_locking

    def remains(self):
        return any(shown(host, self.env).get("locked") for host in self.world.away)


# ---- of the whole lab

class Moves(Condition):
    """Some host has its part in the move of an environment, such as the room for one that has failed."""

    def has_cause(self):
        world = self.subject
        return (any(move.began + move.took >= self.looked_at for move in world.moves)
                or any(mishap.is_a("overload") for mishap in world.mishaps_since(self.looked_at)))

    def remains(self):
        return moves_on(self.subject.lab.hosts)


class OutOfTouch(Condition):
    """A host doesn't know who represents the other domain now, or doesn't hear that domain."""

    def has_cause(self):
        return any(mishap.is_outage for mishap in self.subject.mishaps_since(self.looked_at))

    def remains(self):
        world = self.subject
        views = {host: call(host.socket, "domains", {}) for host in world.lab.hosts}

        def is_known(domain, others):
            speakers = [host.name for host in domain if views[host]["represents"]]
            return len(speakers) == 1 and all(
                (other["state"], other["representative"]) == ("federated", *speakers)
                for host in others for other in views[host]["domains"])

        return not is_known(world.home, world.away) or not is_known(world.away, world.home)


def conditions_of(subject, *kinds):
    return {kind: kind(subject) for kind in kinds}


def watch(world, is_wanted):
    while is_wanted():
        for subject in world, *world.lanes:
            for condition in list(subject.conditions.values()):
                condition.look()
        clock.sleep(LOOK_EVERY)


OF_LANE, OF_WORLD = (Protection, Abroad, Disagreement, Unknown, LockedAbroad), (Moves, OutOfTouch)
