"""Commands that create, edit, rename and clone one guest, and the reasons for which only they fail."""
from dataclasses import replace

from action import Action
from command import Command
from disk_actions import ATTACHED_MOST, ROOT_IMAGE
from env_actions import EDIT_WAITS
from guest_actions import GUESTS_MOST
from model import ANY, HOME, Disk, Guest, require
from refusals import explains, it_is_protected, outage, policy


class Create(Action):
    kind, weight = "guest create", 1

    def choose(self, state):
        self.alone()
        require(len(state.guests) < GUESTS_MOST and state.settings)
        self.guest, self.on = self.lane.new_name("single"), self.pick(HOME)
        return f"guest create {self.guest} --env {self.env} --kernel vmlinuz --memory 64 --copy root:1M --off"

    def apply(self, state):
        """A restart may leave its disk without the guest."""
        is_unsure = not self.command.ok
        state.guests[self.guest] = Guest(self.on, runs=False, origin="copy")
        state.disks[f"new {self.guest}"] = Disk(host=self.on, user=(self.guest, None) if is_unsure else self.guest,
                                                data=ROOT_IMAGE)


class Edit(Action):
    kind, job, weight = "guest edit", "guest.edit", 3

    def choose(self, state):
        require(self.take_guest(state).kept is True)
        self.memory = self.pick(range(66, 128, 4))
        return f"guest edit {self.guest}"

    def begin(self, host):
        editor = f"sed -i 's/^memory = .*/memory = {self.memory}/'"
        return Command(host, self.words, {"VISUAL": editor, "TMPDIR": self.lane.folder})

    def apply(self, state):
        state.change_guest(self.guest, memory=self.memory)


class Undo(Action):
    """The model doesn't know when a guest has last started."""
    kind, job, weight = "guest edit --undo", "guest.edit", 1

    def choose(self, state):
        require(self.take_guest(state).kept is True)
        return f"guest edit {self.guest} --undo"

    def apply(self, state):
        state.change_guest(self.guest, memory=ANY, vcpus=ANY, on_crash=ANY)


class Rename(Action):
    """The model knows nodes by their names, so they keep them."""
    kind, job, weight = "guest rename", "guest.rename", 4

    def choose(self, state):
        self.alone()
        guest = self.take_guest(state)
        require(guest.origin != "made" and guest.kept is True)
        self.name = self.lane.new_name("renamed")
        return f"guest rename {self.guest} {self.name}"

    def apply(self, state):
        state.guests[self.name] = state.guest(self.guest)
        del state.guests[self.guest]
        state.archives = {path: archive for path, archive in state.archives.items() if archive[0] != self.guest}

        for key, disk in state.disks.items():
            snapshots = tuple(snapshot._replace(guest=self.name) if snapshot.guest == self.guest else snapshot
                              for snapshot in disk.snapshots)
            state.change_disk(key, user=self.name if disk.user == self.guest else disk.user, snapshots=snapshots)


class Clone(Action):
    kind, job, weight = "guest clone", "guest.backup", 1

    def choose(self, state):
        self.alone()
        self.take_guest(state)
        require(len(state.guests) < GUESTS_MOST and state.settings)
        self.name = self.lane.new_name("clone")
        return f"guest clone {self.guest} {self.name} --env {self.env}"

    def apply(self, state):
        original = state.guest(self.guest)
        state.guests[self.name] = replace(original, runs=False, kept=True, origin="copy")
        for key, disk in state.disks_of(self.guest).items():
            state.disks[f"new {self.name} {key}"] = Disk(host=original.host, user=self.user_of_new_disks(self.name),
                                                         mib=disk.mib, data=disk.data)


class AddDisk(Action):
    kind, job = "guest add-disk", "disk.attach"

    def choose(self, state):
        self.alone()
        self.take_guest(state)
        require(len(state.disks_of(self.guest)) < ATTACHED_MOST)
        self.name = self.lane.new_name("added")
        return f"guest add-disk {self.guest} 1M --name {self.name}"

    def has_effect(self):
        return self.command.ok or "the new disk stays" in self.command.said

    def apply(self, state):
        require(self.guest in state.guests)
        is_sure = self.command.ok and "confirmed" not in self.command.said
        state.disks[f"new {self.name}"] = Disk(self.name, user=self.guest if is_sure else (self.guest, None),
                                               optional=not is_sure)


# ---- refusals

@explains("was changed meanwhile", r"line \d+: ", "another command is creating or changing", "is being removed")
def the_guest_has_changed_under_the_editor(case):
    return case.is_a("guest edit", "guest apply") and bool(case.others or case.mishaps)


@explains(EDIT_WAITS, "differ from the file")
def a_guest_was_edited(case):
    return any(isinstance(action, Edit) for action in case.action.lane.history)


@explains("disk of the original", "can't be copied", "has broken off", "has given the restore up")
def the_original_is_busy(case):
    has_rounds = any(action.kind.startswith("env replicate") for action in case.action.lane.history)
    return case.is_a("guest clone") and (it_is_protected(case) or policy(case) or outage(case) or has_rounds)


@explains("no guest `")
def the_guest_has_left_between_two_calls(case):
    return case.is_a("guest clone") and policy(case) or case.is_a("guest clone", "guest add-disk") and outage(case)


@explains("can't list its disks", "can keep no disks", "root process (of host. )?can't be reached",
          r"host\d: closed")
def a_restart_ends_a_clone(case):
    return case.is_a("guest clone") and case.during("restart")


@explains("has lost a text", "the peer has stopped", "can't list its disks", "isn't created on", "isn't renamed",
          "couldn't start", "may be renamed")
def a_restart_ends_a_draft(case):
    return case.is_a("guest create", "guest edit", "guest apply", "guest rename") and outage(case)
