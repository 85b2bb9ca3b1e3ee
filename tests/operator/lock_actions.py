"""Locks. Each action locks, tries to delete, and unlocks again, so the model must find everything as it was."""
import contextlib

from action import Action
from aftermath import LockedAbroad
from command import Command
from model import require
from refusals import explains
from stage import UNREACHABLE, call, wait_for


class Ended(Command):
    """It is over when the lane begins to wait for it."""

    def __init__(self, host, words):
        super().__init__(host, words)
        super().end()

    def end(self):
        return self


class Locking(Action):
    weight = 1

    def choose(self, state):
        self.alone()
        require(not any(guest.abroad for guest in state.guests.values()))
        guest, name = self.take_guest(state), self.guest
        require(guest.kept is True)

        self.attempts = [f"guest remove {name} --yes --disks",
                         *(f"guest rollback {name} {snapshot} --yes --force" for snapshot in state.snapshots_of(name))]

        # An outage may begin at any time, and `env remove` doesn't wait for a host that has no node.
        if self.kind == "env lock" or guest.origin == "made":
            self.attempts.append(f"env remove {self.env} --force")
        return f"{self.kind} {self.env if self.kind == 'env lock' else name}"

    def await_all_hosts(self, locked, given_on):
        """A guest's lock holds when its command ends."""

    def begin(self, host):
        self.lane.is_locking = True
        world, command = self.lane.world, Ended(host, self.words)
        if command.ok:
            self.await_all_hosts(True, host)
            if not self.lane.mishaps():
                world.log(self.env, attempt := Ended(host, self.pick(self.attempts)))
                if attempt.ok:
                    world.fail(self.env, f"a lock hasn't held: {attempt}")

        def is_unlocked():
            undo = Ended(world.home[0] if host in world.lost else host, self.words.replace(" lock ", " unlock "))
            is_lost = "no guest `" in undo.said and "It may be on" not in undo.said
            return not world.outage() and (undo.ok and "hasn't confirmed" not in undo.said or is_lost)
        wait_for("it is unlocked", is_unlocked, 600)
        if host not in world.lost:
            self.await_all_hosts(False, host)
        if host in world.lost:  # perhaps before it has told the others
            wait_for("it is unlocked", is_unlocked, 600)
            self.await_all_hosts(False, None)
        self.lane.is_locking = False
        return command


class LockGuest(Locking):
    kind, job = "guest lock", "guest.lock"


class LockEnv(Locking):
    kind = "env lock"

    def await_all_hosts(self, locked, given_on):
        """A host that is lost for good may not have told the others."""
        def knows(host):
            with contextlib.suppress(*UNREACHABLE):
                return call(host.socket, "env.show", {"name": self.env}).get("locked", False) == locked
        world = self.lane.world
        wait_for("all hosts know of the lock", lambda: given_on in world.lost or all(map(knows, world.home)), 600)


@explains("use `violin env unlock")
def the_other_domain_has_not_heard_of_the_unlocking(case):
    """Its hosts are asked, too, and representatives pass an environment's settings on every 10 s."""
    return case.is_a("env remove", "env resize", "env apply") and case.meets(LockedAbroad)
