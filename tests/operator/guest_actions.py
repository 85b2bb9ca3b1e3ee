"""Commands for one guest, and what is done to guests behind Violin's back."""
import uuid
from dataclasses import replace

from action import Action
from model import ANY, HOME, Disk, Guest, require
from observe import env_of
from stage import UNREACHABLE, call, clock

GUESTS_MOST = 4


class Migrate(Action):
    kind = job = "migrate"
    weight = 8

    def choose(self, state):
        here = self.take_guest(state).host
        self.to = self.pick([host for host in HOME if host != here] * 2 + [""])
        self.drops = self.maybe("--drop-snapshots --yes", 0.8 if state.protected else 0.2)
        return f"{self.pick(['migrate', 'guest migrate'])} {self.guest} {self.to}{self.drops}"

    def apply(self, state):
        here = state.guest(self.guest).host
        state.move(self.guest, self.to or tuple(host for host in HOME if host != here))
        state.change_guest(self.guest, kept=True)
        with_snapshots = state.copy()
        if self.drops:
            state.drop_snapshots(self.guest)
        return with_snapshots if self.drops and self.may_join_another() else None

    def may_join_another(self):
        """It follows a migration to the same host that is under way, and that takes the snapshots along."""
        return (any(isinstance(other, Migrate) and not other.drops for other in self.lane.round)
                or any(not mishap.is_outage for mishap in self.lane.mishaps()))


class Start(Action):
    kind, job, weight, works_abroad = "guest start", "guest.start", 8, True

    def choose(self, state):
        guest = self.take_guest(state)
        self.mostly(guest.kept and not guest.runs)
        if self.lane.world.outage():  # Only its standby can start it without its host.
            self.on = self.lane.standby_of(self.guest)
        return f"guest start {self.guest}"

    def apply(self, state):
        guest = state.guest(self.guest)
        if state.rules and guest.runs is not True and not guest.abroad:
            state.move(self.guest, HOME)
        state.change_guest(self.guest, runs=True)


class Stop(Action):
    kind, job, weight, works_abroad = "guest stop", "guest.stop", 4, True

    def choose(self, state):
        self.mostly(self.take_guest(state).runs)
        return f"{self.kind} {self.guest}"

    def apply(self, state):
        state.stop(self.guest)


class ForcedStop(Stop):
    kind, job, weight = "guest stop --force", "guest.stop.force", 2


class Reboot(Action):
    kind, job, works_abroad = "guest reboot", "guest.reboot", True

    def choose(self, state):
        self.mostly(self.take_guest(state).runs)
        return f"guest reboot {self.guest}"

    def apply(self, state):
        require(state.guest(self.guest).runs)


class Set(Action):
    kind, job, weight = "guest set", "guest.set", 4
    VALUES = {"memory": range(64, 128, 4), "vcpus": (1, 2), "on_crash": ("restart", "destroy")}

    def choose(self, state):
        self.take_guest(state)
        self.setting = self.pick(self.VALUES)
        self.value = self.pick(self.VALUES[self.setting])
        return f"guest set {self.guest} --{self.setting.replace('_', '-')} {self.value}"

    def apply(self, state):
        state.change_guest(self.guest, kept=True, **{self.setting: self.value})


class Eject(Action):
    kind, job, weight = "guest eject", "guest.eject", 1

    def choose(self, state):
        require(self.take_guest(state).origin == "made")
        self.mostly(self.lane.has_discs)
        return f"guest eject {self.guest}"


class Remove(Action):
    kind, job, weight, works_abroad = "guest remove", "guest.remove", 3, True

    def choose(self, state):
        self.mostly(not self.take_guest(state).runs)
        self.disks = self.maybe("--disks", 0.3)
        return f"guest remove {self.guest} --yes{self.disks}"

    def has_effect(self):
        return self.command.ok or "is removed, but" in self.command.error

    def apply(self, state):
        is_stopped_for_it = any(other.kind == "env remove" for other in self.lane.round)
        require(state.guest(self.guest).runs is not True or is_stopped_for_it)
        with_disks_left = state.copy()
        with_disks_left.remove(self.guest)
        for key in state.disks_of(self.guest).keys() & with_disks_left.disks.keys():
            with_disks_left.change_disk(key, optional=True)
        state.remove(self.guest, bool(self.disks))
        return None if self.command.ok else with_disks_left


class Forget(Action):
    kind, job, weight = "guest forget", "guest.remove", 4

    def choose(self, state):
        guest = self.take_guest(state)
        self.mostly(not guest.runs and guest.origin != "made")
        return f"guest forget {self.guest} --yes"

    def apply(self, state):
        guest = state.guest(self.guest)
        require(guest.runs is not True and guest.origin != "made")
        state.remove(self.guest)


class Release(Action):
    """The lab's hosts have no bridge of their own, so the file names their loopback interface."""
    kind, job, weight = "guest release", "guest.release", 4

    def choose(self, state):
        self.alone()
        guest = self.take_guest(state)
        require(guest.runs is False and guest.kept is True and guest.origin != "made")
        return f"guest release {self.guest} --bridge lo"

    def apply(self, state):
        state.change_guest(self.guest, kept=False, origin="xl")


# ---- backups

class Backup(Action):
    kind, job, weight, works_abroad = "guest backup", "guest.backup", 3, True

    def choose(self, state):
        self.take_guest(state)
        self.path = f"{self.lane.folder}/{self.lane.new_name('backup')}.tar"
        return f"guest backup {self.guest} {self.path}"

    def apply(self, state):
        state.archives[self.path] = self.guest, state.guest(self.guest), state.disks_of(self.guest)


class Restore(Action):
    """Brings back a guest that was removed."""
    kind, job, weight = "guest restore", "guest.restore", 20

    def choose(self, state):
        path = self.take_archive(state, lambda name: name not in state.guests)
        self.to = self.destination()
        require(not self.saved_disks.keys() & state.disks.keys())
        self.alone()
        return f"guest restore {path} {self.to}"

    def archives(self, state):
        return [path for path in state.archives if "@" not in path]  # The others are points.

    def destination(self):
        return self.pick(HOME)

    def take_archive(self, state, fits):
        path = self.pick([path for path in self.archives(state) if fits(state.archives[path][0])])
        self.guest, self.saved, self.saved_disks = state.archives[path]
        return path

    def create(self, state, host, same_ids=()):
        require(state.settings)
        state.guests[self.guest] = replace(self.saved, host=host, runs=False, kept=True, optional=False)
        for key, disk in self.saved_disks.items():
            owned = ANY if self.saved.origin == "made" else False
            restored = Disk(host=host, user=self.user_of_new_disks(self.guest), mib=disk.mib, data=disk.data,
                            owned=owned)
            if key in same_ids:
                former = state.disks[key]
                restored = replace(restored, snapshots=former.snapshots, snapshot_count=former.snapshot_count,
                                   mib=ANY if former.snapshots else disk.mib)
            state.disks[key if key in same_ids else f"new {self.guest} {key}"] = restored

    def apply(self, state):
        require(self.guest not in state.guests)
        self.set_aside(state)
        self.create(state, self.to)

    def set_aside(self, state):
        """Disks that the guest has given up since the backup may become stale copies."""
        for key in self.saved_disks.keys() & state.disks_of(None).keys():
            state.change_disk(key, optional=True)


class Replace(Restore):
    kind, weight = "guest restore --replace", 6

    def choose(self, state):
        self.mostly(not self.take_guest(state).runs)
        require(state.guests[self.guest].kept)
        path = self.take_archive(state, lambda name: name == self.guest)
        if self.saved_disks.keys() != state.disks_of(self.guest).keys():
            # The model can't say which disk an id will mean then, nor which one keeps whose snapshots.
            self.alone()
            require(not state.snapshots_of(self.guest, None))
        return f"guest restore {path} --replace --yes"

    def apply(self, state):
        original = state.guests.get(self.guest)
        require(not original or original.runs is not True)

        former = state.disks_of(self.guest)
        for key in former:
            state.change_disk(key, user=None, owned=ANY, optional=True)
        self.set_aside(state)

        # A disk that was detached beside this command may come back under its id, with its snapshots.
        host, taken_back = original.host if original else HOME, state.copy()
        self.create(state, host, () if self.solitary else former)
        self.create(taken_back, host, self.saved_disks.keys() & taken_back.disks_of(None).keys())
        return None if self.solitary else taken_back


class TrialCopy(Restore):
    kind, weight = "guest restore --name", 1

    def choose(self, state):
        require(len(state.guests) < GUESTS_MOST)
        path = self.take_archive(state, lambda name: True)
        self.guest, self.saved = self.lane.new_name("copy"), replace(self.saved, origin="copy")
        self.to = self.destination()
        return f"guest restore {path} {self.to} --name {self.guest} --env {self.env}"

    def apply(self, state):
        self.create(state, self.to)


# ---- cancelling

class CancelMigration(Action):
    kind, weight = "handover cancel", 8

    def choose(self, state):
        require(any(isinstance(other, Migrate) for other in self.lane.under_way))
        self.take_guest(state)
        return f"handover cancel {self.guest}"


class CancelOperation(Action):
    kind, weight, works_abroad = "operation cancel", 12, True

    def choose(self, state):
        self.target = self.pick(self.lane.under_way).command
        self.its_host = self.target.host
        operations = [operation["id"] for operation in call(self.its_host.socket, "operation.list", {})
                      if operation["state"] == "running" and operation["cancellable"]
                      and env_of(operation.get("subject", "")) == self.env]
        return f"operation cancel {self.pick(operations)}"


# ---- xl

class XlCommand:
    """Like a Command, for a line to the simulated hypervisor."""
    hung, took = False, 0

    def __init__(self, host, line):
        self.host, self.line, self.began = host, line, clock.monotonic()
        try:
            self.ok, self.said = True, host.sim(line)
        except UNREACHABLE as error:
            self.ok, self.said = False, str(error)

    def end(self):
        return self

    def __str__(self):
        return f"{self.host.name}$ xl {self.line} -> {self.said or 'ok'}"


class Xl(Action):
    def begin(self, host):
        return XlCommand(host, self.words)


class XlCreate(Xl):
    kind, weight = "xl create", 6

    def choose(self, state):
        self.alone()
        require(len(state.guests) < GUESTS_MOST and state.settings)
        self.take_disk(state, [key for key, disk in state.disks_of(None).items() if disk.host in HOME])
        self.guest, self.on = self.lane.new_name("xl"), state.disks[self.disk].host

        bridge = call(self.lane.world.hosts[self.on].socket, "env.show", {"name": self.env})["bridge"]
        return (f"create name={self.guest} uuid={uuid.UUID(bytes=self.dice.randbytes(16))} memory=64 maxmem=128 "
                f"vcpus=1 cpu=5 used=32 mac=00:16:3e:{self.dice.randbytes(3).hex(':')} bridge={bridge} "
                f"disk={self.disk}")

    def apply(self, state):
        state.guests[self.guest] = Guest(self.on, origin="xl", kept=False)
        state.change_disk(self.disk, user=self.guest)


class XlShutdown(Xl):
    kind, weight = "xl shutdown", 0.5

    def choose(self, state):
        self.alone()
        guest = self.take_guest(state)
        require(guest.runs and guest.origin != "made")  # Its host's next boot would start one that Violin made.
        self.on = guest.host
        return f"shutdown {self.guest}"

    def apply(self, state):
        state.stop(self.guest)
