"""Protection and replicas that cover only chosen guests."""
import collections
import contextlib

import replica_actions
from action import Action
from model import require
from observe import insist
from refusals import explains, outage
from stage import UNREACHABLE, call

# `left_out` and `covered` have UUIDs, so they follow renames. Later guests are in neither.
Choice = collections.namedtuple("Choice", "left_out covered")


def choose_guests(action, state):
    """Returns the option, and the names of the guests that it leaves out."""
    action.alone()
    require(state.guests and not any(guest.abroad for guest in state.guests.values()))
    names = sorted(state.guests)
    named = set(action.dice.sample(names, action.dice.randint(1, len(names))))
    action.named = sorted(named)
    if action.dice.random() < 0.5:
        return "--only " + ",".join(action.named), set(names) - named
    return "--without " + ",".join(action.named), named


def uuids_of(lane):
    found = call(lane.world.home[0].socket, "guests.all", {"env": lane.env})["guests"]
    return {guest["name"]: guest["uuid"] for guest in found}


class ProtectSome(Action):
    kind, weight = "env protect --only", 2

    def choose(self, state):
        option, self.left_out = choose_guests(self, state)
        self.guests = set(state.guests)
        return f"env protect {self.env} --disks {option}"

    def begin(self, host):
        self.lane.choice = None
        return super().begin(host)

    def has_effect(self):
        if self.command.ok and not self.lane.mishaps() and not self.lane.pending:
            with contextlib.suppress(*UNREACHABLE):  # A mishap may begin just now.
                uuids = uuids_of(self.lane)
                self.lane.choice = Choice(*({uuids.get(name) for name in names}
                                            for names in (self.left_out, self.guests - self.left_out)))
        return self.command.ok

    def apply(self, state):
        require(state.settings)
        state.change_setting("protect", "disks")
        state.change_setting("chosen", True)


class ProtectAll(Action):
    kind, weight = "env protect --all", 1

    def choose(self, state):
        self.alone()
        self.mostly(state.settings.get("chosen"))
        return f"env protect {self.env} --disks --all"

    def apply(self, state):
        require(state.settings)
        state.change_setting("protect", "disks")
        state.change_setting("chosen", False)


def check_choice(lane, seen):
    """At rest, the running guests that are left out are those that the latest choice has meant."""
    if not seen.settings.get("chosen"):
        lane.choice = None
    if not lane.choice or lane.world.lost:
        return

    answer = call(lane.world.home[0].socket, "protection", {"name": lane.env})
    left_out = answer["environments"][0].get("left_out", [])
    protected = {guest["uuid"] for guest in answer["guests"] if guest["running"]}
    insist(not protected & lane.choice.left_out, f"guests that are left out are protected: {answer['guests']}")

    for name, uuid in uuids_of(lane).items():
        if name in seen.guests and seen.guests[name].runs and uuid in lane.choice.left_out | lane.choice.covered:
            insist((name in left_out) == (uuid in lane.choice.left_out), f"{name} has changed sides: {left_out}")


class RoundOfSome(replica_actions.Round):
    kind, weight = "env replicate --now --only", 2

    def choose(self, state):
        option, self.left_out = choose_guests(self, state)
        return super().choose(state).replace(" --all", "") + " " + option

    def check_points(self):
        receiver = replica_actions.receiver_of(self.lane)
        (shown,) = call(receiver.socket, "env.replicas", {"env": self.env})["environments"]
        left_out = {guest["name"] for guest in shown["guests"] if guest["state"] == "left-out"}
        lacking = [name for name in set(self.guests) - self.left_out
                   if max(replica_actions.points_of(self.lane, name).values(), default=0) < self.began]
        is_wrong = lacking or left_out & set(self.guests) != self.left_out
        if is_wrong and not self.lane.mishaps():  # one may have begun during these questions
            self.lane.world.fail(self.env, f"leaves out {left_out}, and {lacking} lack a point: {self.command}")

    def has_effect(self):
        if self.command.ok and not self.lane.mishaps():
            with contextlib.suppress(OSError):  # the receiver goes down just now
                self.check_points()
        return self.command.ok


# ---- refusals

@explains("has no guest `[^`]*`, unless it is on")
def a_chosen_guest_is_out_of_reach(case):
    return outage(case)


@explains("leaves its guest out", "has no standby copy to compare", "is no longer protected")
def its_guest_may_be_left_out(case):
    """Or it has been, and has no standby copy yet."""
    was_chosen = any(action.kind == "env protect --all" for action in case.action.lane.history)
    has_standby = any(copy["id"] == case.action.disk and copy["kind"] == "standby"
                      for _, copy in case.action.lane.copies)
    has_choice = case.state(lambda state: state.settings.get("chosen"))
    return case.is_a("disk verify") and (has_choice or was_chosen and not has_standby)
