"""`guest apply`, with files that have neither a UUID nor MAC addresses."""
import re
from pathlib import Path

import edit_actions
from action import Action
from aftermath import Disagreement, Moves, OutOfTouch, Unknown
from command import Command
from guest_actions import GUESTS_MOST
from model import HOME, Guest, require
from refusals import explains, outage, policy
from stage import call


def write_file(action, text):
    path = Path(action.lane.folder, action.lane.new_name("file") + ".cfg")
    path.write_text(text)
    return path


class ApplyNew(Action):
    kind, weight = "guest apply --off", 1

    def choose(self, state):
        self.alone()
        require(len(state.guests) < GUESTS_MOST and state.settings)
        self.guest, self.on = self.lane.new_name("single"), self.pick(HOME)
        text = (f"name = '{self.guest}'\ntype = 'pvh'\nkernel = 'vmlinuz'\nmemory = 64\nmaxmem = 128\n"
                f"vif = ['bridge={self.env}']\n")
        return f"guest apply {write_file(self, text)} --off"

    def apply(self, state):
        state.guests[self.guest] = Guest(self.on, runs=False, origin="copy")


class Apply(edit_actions.Edit):
    """The file is what the guest is now, perhaps with other memory. It would undo any command beside it."""
    kind, weight = "guest apply", 3

    def choose(self, state):
        self.alone()
        guest = self.take_guest(state)
        require(guest.kept is True and guest.host in HOME)
        text = call(self.lane.world.hosts[guest.host].socket, "guest.config", {"guest": self.guest})["text"]
        text = re.sub(r"uuid = .*\n|mac=[0-9a-f:]+,", "", text)

        self.present = int(re.search(r"^memory = (\d+)", text, re.M)[1])
        self.memory = self.pick([self.present, self.pick(range(66, 128, 4))])
        return "guest apply " + str(write_file(self, re.sub(r"(?m)^memory = .*", f"memory = {self.memory}", text)))

    def begin(self, host):
        return Command(host, self.words)

    def has_effect(self):
        """Violin notices an interface of xl after some seconds, so the file may lack one."""
        has_further_vif = any(action.kind == "xl network-attach" for action in self.lane.history)
        is_undisturbed = self.command.ok and not self.lane.mishaps() and not has_further_vif
        if is_undisturbed and ("is as its file says" in self.command.said) != (self.memory == self.present):
            self.lane.world.fail(self.env, f"is wrong about what has changed: {self.command}")
        return self.command.ok

    def apply(self, state):
        if self.memory != self.present:
            super().apply(state)


# ---- refusals

@explains("isn't created, since it may be on")
def a_host_that_may_have_it_is_away(case):
    """A host abroad counts as having guests as soon as it has reserved room for some."""
    is_unsettled_abroad = (case.meets(Moves) or case.meets(OutOfTouch) or case.meets_in_any_lane(Unknown)
                           or case.meets_in_any_lane(Disagreement))
    return case.is_a("guest apply") and (outage(case) or is_unsettled_abroad and "away" in case.command.error)


@explains("no guest `[0-9a-f-]{36}`")
def it_has_migrated_between_two_calls(case):
    return case.is_a("guest apply") and (policy(case) or outage(case))
