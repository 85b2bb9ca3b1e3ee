"""Commands for a whole environment."""
import re
from pathlib import Path

from action import Action
from disk_actions import ROOT_IMAGE
from model import AWAY, DOMAINS, HOME, Bytes, Disk, Guest, require
from observe import rule_key
from stage import call

DEFAULTS = {"protect": "no", "chosen": False, "priority": 50, "shares": 100, "limit": 0, "min-memory": 0,
            "max-pause": 0, "allowed": False}
SIZES = 1, 2, 3
SSH_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43


def recipe(lane):
    machine = {"type": "hvm", "cdrom": "disc"} if lane.has_discs else {"kernel": "vmlinuz"}
    return {"memory": 64, "max-memory": 128, "copy": "root:1M", "disk": "1M", **machine}


def resize(state, env, size, removes=True):
    may_leave = state.settings.get("allowed") and not state.protected
    for number in SIZES:
        name = f"{env}-{number}"
        if number > size and name in state.guests and removes:
            state.remove(name)
        elif number <= size and name not in state.guests:
            state.guests[name] = Guest(host=HOME + AWAY if may_leave else HOME)
            for device, data in ("xvda", ROOT_IMAGE), ("xvdb", Bytes()):
                state.disks[f"new {name}-{device}"] = Disk(user=name, data=data, owned=True)


def resize_or_remake(state, env, size, has_succeeded):
    """Returns the other outcomes: nodes that may have been lost with their host are made anew, and a command that fails
    may have made guests before it could remove any."""
    remade, grown = state.copy(), state.copy()
    lost = [name for name in state.made() if state.guests[name].optional]
    for name in lost:
        remade.remove(name)

    for outcome in state, remade, grown:
        resize(outcome, env, size, removes=outcome is not grown)
    return [remade] * bool(lost) + [grown] * (not has_succeeded)


class Create(Action):
    kind, weight = "env create", 0  # Each environment begins with it.

    @property
    def piecemeal(self):
        """Once all guests are made, it isn't undone."""
        return "`violin env resize` makes missing guests" in self.command.error

    def choose(self, state):
        self.size, self.allowed = self.pick([1, 2]), self.pick([False, False, True])
        options = " ".join(f"--{key} {value}" for key, value in recipe(self.lane).items())
        return f"env create {self.env} --guests {self.size} {options}" + " --allow away" * self.allowed

    def apply(self, state):
        state.settings = dict(DEFAULTS, allowed=self.allowed)
        resize(state, self.env, self.size)


class Resize(Action):
    kind, job, weight, piecemeal = "env resize", "guest.remove", 1.5, True

    def choose(self, state):
        self.size = self.pick(SIZES)
        return f"env resize {self.env} {self.size} --yes"

    def apply(self, state):
        require(state.settings)
        return resize_or_remake(state, self.env, self.size, self.has_effect())


class Apply(Resize):
    kind, weight = "env apply", 1

    def choose(self, state):
        self.size, self.priority = self.pick(SIZES), self.pick(range(101))
        keys = {"name": self.env, "guests": self.size, "priority": self.priority, **recipe(self.lane)}
        path = Path(self.lane.folder, self.lane.new_name(f"of{self.size}-") + ".env")
        path.write_text("".join(f'{key} = "{value}"\n' for key, value in keys.items()))
        return f"env apply {path} --force"

    def has_effect(self):
        return self.command.ok or "differ from the file" in self.command.error

    def apply(self, state):
        state.settings = state.settings or dict(DEFAULTS)
        state.change_setting("priority", self.priority)
        return resize_or_remake(state, self.env, self.size, self.has_effect())


class Remove(Action):
    kind, job, weight, piecemeal, works_abroad = "env remove", "guest.remove", 0.3, True, True

    def choose(self, state):
        require(len(state.made()) == len(state.guests))  # It would wait two minutes for the others.
        return f"env remove {self.env} --force"

    def apply(self, state):
        state.settings = {}
        for name in state.made():
            state.remove(name)


class Start(Action):
    kind, job, weight, piecemeal, works_abroad = "env start", "guest.start", 1.5, True, True

    def choose(self, state):
        self.mostly(state.made())
        numbers = [node[1] for name in state.made() if (node := re.fullmatch(rf"{self.env}-(\d+)", name))]
        numbers = self.dice.sample(numbers, self.dice.randint(0, len(numbers)) if self.dice.random() < 0.5 else 0)
        self.listed = [f"{self.env}-{number}" for number in numbers]
        return f"{self.kind} {self.env}" + (f" {self.env}-[{','.join(numbers)}]" if numbers else "")

    def nodes(self, state):
        return [name for name in state.made() if name in self.listed or not self.listed]

    def apply(self, state):
        for name in self.nodes(state):
            state.change_guest(name, runs=True)


class Stop(Start):
    kind, job = "env stop", "guest.stop"

    def apply(self, state):
        for name in self.nodes(state):
            state.stop(name)


EDIT_WAITS = "has an edit that waits for its next start"


class Move(Action):
    kind, job, weight, works_abroad = "env move", "env.move", 5, True

    @property
    def piecemeal(self):
        """An edit refuses it before any guest has left, and so does what a migration to the other domain would meet."""
        is_unfit = self.to == "away" and "can't move there: " in self.command.error
        return EDIT_WAITS not in self.command.error and not is_unfit

    def choose(self, state):
        self.to = "home" if any(guest.abroad for guest in state.guests.values()) else "away"
        may_leave = state.settings.get("allowed") and not state.protected and not state.snapshots_of(*state.guests)
        self.mostly(self.to == "home" or may_leave and any(guest.runs for guest in state.guests.values()))
        return f"env move {self.env} {self.to}"

    def begin(self, host):
        command = super().begin(host)
        self.lane.world.moves.append(command)
        return command

    def apply(self, state):
        for name, guest in state.guests.items():
            may_stay = state.snapshots_of(name) or state.rules
            if self.to == "away" and may_stay:
                state.move(name, HOME + DOMAINS["away"])
            elif (guest.runs or self.to == "home") and guest.host not in DOMAINS[self.to]:
                state.move(name, DOMAINS[self.to])


class Rehearse(Action):
    kind, weight, piecemeal = "env rehearse", 2, True

    def choose(self, state):
        self.alone()
        guest = state.guest(self.lane.focus)
        require(state.protected and guest.runs and not state.settings["chosen"])
        self.on = guest.host
        return f"env rehearse {self.env} {self.on} --yes"

    def apply(self, state):
        for name, guest in state.guests.items():
            if guest.runs and guest.host == self.on:
                state.move(name, tuple(host for host in HOME if host != self.on))
                (state.doubt_unpooled_snapshots if self.lane.world.has_pools else state.drop_snapshots)(name)


# ---- settings

class Setting(Action):
    weight, works_abroad = 1, True
    key, values, arguments = None, (), "{}"

    def choose(self, state):
        self.value = self.pick(self.values)
        self.mostly(state.settings.get(self.key) != self.value)
        return f"{self.kind} {self.env} {self.arguments.format(self.value)}"

    def apply(self, state):
        require(state.settings)
        state.change_setting(self.key, self.value)


class Priority(Setting):
    kind, key, values = "env priority", "priority", range(101)


class Shares(Setting):
    kind, key, values, arguments = "env priority --shares", "shares", range(50, 200), "--shares {}"

    def choose(self, state):
        return super().choose(state).replace(" --shares", "", 1)


class Limit(Setting):
    kind, key, values = "env limit", "limit", range(100)


class Memory(Setting):
    kind, key, values, arguments = "env memory", "min-memory", range(32, 65), "--min-memory {}"


class Migration(Setting):
    kind, key, values, arguments = "env migration", "max-pause", range(30, 60), "--max-pause {}"


class Protect(Setting):
    kind, key, values, arguments = "env protect", "protect", ["disks"], "--disks"
    weight, works_abroad = 2, False


class ProtectFromTheStart(Protect):
    arguments = "--disks --wait"


class Unprotect(Setting):
    kind, key, values, arguments, weight = "env unprotect", "protect", ["no"], "", 2

    def apply(self, state):
        super().apply(state)
        state.change_setting("chosen", False)


class Allow(Setting):
    kind, key, values, arguments = "env allow", "allowed", [True], "away"


class Deny(Setting):
    kind, key, values, arguments = "env deny", "allowed", [False], "away"
    weight = 4  # its conditions seldom hold

    def choose(self, state):
        """Guests that are abroad would be out of reach afterwards."""
        self.alone()
        require(not any(guest.abroad for guest in state.guests.values()) and not self.lane.mishaps())
        return super().choose(state)


class Grant(Setting):
    kind, key, values, arguments, weight = "env grant", "owner", ["ann", "bob"], "--owner {}", 0.5

    def choose(self, state):
        self.lane.orders_on_owners[self.env] += 1
        path = Path(self.lane.folder, "key.pub")
        if not path.exists():
            path.write_text(SSH_KEY + "\n")
        return f"{super().choose(state)} --ssh-key {path} --max-guests 16 --max-memory 0 --max-vcpus 0 --max-disk 0"


class Ungrant(Setting):
    kind, key, values, arguments = "env ungrant", "owner", [None], ""

    def choose(self, state):
        self.lane.orders_on_owners[self.env] += 1
        return super().choose(state)


class Rule(Setting):
    kind, value = "env rule", True

    def choose(self, state):
        require(len(state.rules) < 2)
        kind, host = self.pick([("spread", ""), ("never", HOME[1])])
        self.key = rule_key({"kind": kind, "host": host})
        self.named = [f"{self.env}-{number}" for number in ((1,) if host else (1, 2))]
        self.mostly(not any(state.guest(name).abroad for name in self.named))
        return f"env rule {self.env} {kind} {' '.join(self.named)} {host}"


class RemoveRule(Setting):
    kind, weight = "env rule --remove", 3

    def choose(self, state):
        self.alone()
        require(state.rules)
        self.on = self.pick(HOME)
        rules = call(self.lane.world.hosts[self.on].socket, "env.rules", {"name": self.env})["rules"]
        rule = self.pick(rules)
        self.key = rule_key(rule)
        self.has_twin = sum(rule_key(other) == self.key for other in rules) > 1  # for a node that was made again
        return f"env rule {self.env} --remove {rule['number']}"

    def apply(self, state):
        if not self.has_twin:
            state.settings.pop(self.key, None)
            state.rivals.pop(self.key, None)
