"""Commands for disks and their snapshots."""
from pathlib import Path

from action import Action
from model import ANY, HOME, Bytes, Disk, Snapshot, require
from observe import BLOCK, MIB, bytes_of
from world import IMAGES

ROOT_IMAGE = bytes_of(IMAGES["root"])
SPARE_MOST, ATTACHED_MOST, MIB_MOST, SNAPSHOTS_MOST = 2, 3, 3, 2


class Create(Action):
    kind = "disk create"

    def choose(self, state):
        self.choose_place(state)
        self.data = self.pick([Bytes(), ROOT_IMAGE])
        return f"disk create {self.name} " + ("--copy root:1M" if self.data.blocks else "1M")

    def choose_place(self, state):
        require(len(state.disks_of(None)) < SPARE_MOST)
        self.name, self.on = self.lane.new_name("disk"), state.guest(self.lane.focus).host

    def apply(self, state):
        state.disks[f"new {self.name}"] = Disk(self.name, self.on, data=self.data)


class Adopt(Create):
    kind, weight = "disk adopt", 1

    def choose(self, state):
        self.choose_place(state)
        path, content = Path(self.lane.world.hosts[self.on].dir, "own", self.name), self.name.encode().ljust(BLOCK)
        with open(path, "wb") as file:
            file.write(content)
            file.truncate(MIB)

        self.data = bytes_of(content)
        return f"disk adopt {self.name} {path}"


class Attach(Action):
    kind, job, weight = "disk attach", "disk.attach", 10

    def choose(self, state):
        guest = self.take_guest(state)
        self.mostly(guest.runs or guest.kept)
        require(len(state.disks_of(self.guest)) < ATTACHED_MOST)
        name = self.take_disk(state, [key for key, disk in state.disks_of(None).items() if disk.host == guest.host])
        # A running guest may borrow a stopped one's disk, but the model gives each disk one user.
        require(all(other.guest == self.guest for other in self.lane.round
                    if other.disk == self.disk and isinstance(other, Attach)))
        is_being_removed = any(isinstance(other, Remove) and other.disk == self.disk for other in self.lane.round)
        require(not is_being_removed or not may_strand_its_guest(self, state))
        return f"disk attach {name} {self.guest}"

    def apply(self, state):
        require(self.guest in state.guests and state.disk(self.disk).user is None)
        state.change_disk(self.disk, user=self.guest)


def may_strand_its_guest(action, state):
    """`disk remove --force` also takes the disk of a stopped guest that is no node. The model lacks that state."""
    return isinstance(action, Attach) and state.guests[action.guest].origin != "made"


class Detach(Action):
    kind, job, weight = "disk detach", "disk.detach", 10

    def choose(self, state):
        require(not self.take_guest(state).runs or self.dice.random() < 0.25)  # Guests run most of the time.
        disks = state.disks_of(self.guest)
        require(len(disks) > 1)
        return f"disk detach {self.take_disk(state, [key for key in disks if 'xvda' not in disks[key].name])}"

    def apply(self, state):
        """After a restart the command sees only that the disk is free, and not whether it was so before."""
        require(state.disk(self.disk).user or "was restarted meanwhile" in self.command.output)
        state.change_disk(self.disk, user=None, owned=False, detached=True)


class Grow(Action):
    kind, job = "disk grow", "disk.grow"

    def choose(self, state):
        name = self.take_disk(state, state.disks_of(self.lane.focus, None))
        self.guest, self.mib = state.disks[self.disk].user, state.disks[self.disk].mib + 1
        require(self.mib <= MIB_MOST)
        return f"disk grow {name} {self.mib}M"

    def apply(self, state):
        state.change_disk(self.disk, mib=self.mib)


class Move(Action):
    kind, job, weight = "disk move", "disk.move", 4

    def choose(self, state):
        name = self.take_disk(state, state.disks_of(self.lane.focus, None))
        self.guest = state.disks[self.disk].user
        self.mostly(self.lane.world.has_pools and not state.disks[self.disk].pooled)
        return f"disk move {name}"

    def apply(self, state):
        state.change_disk(self.disk, pooled=True)


class Remove(Action):
    kind, job = "disk remove", "disk.remove"

    def choose(self, state):
        name = self.take_disk(state, state.disks_of(None))
        self.on = state.disks[self.disk].host
        require(not any(may_strand_its_guest(other, state) for other in self.lane.round if other.disk == self.disk))
        return f"disk remove {name} --force"

    def apply(self, state):
        require(state.disks.pop(self.disk, None))


class RemoveStale(Action):
    """No primary copy may suffer from it."""
    kind, job, weight = "disk remove (stale)", "disk.remove", 1

    def choose(self, state):
        host, copy = self.pick([(host, copy) for host, copy in self.lane.copies
                                if copy["kind"] == "old" and copy["id"] in state.disks and not copy.get("adopted")])
        self.on, self.disk, self.guest = host.name, copy["id"], state.disks[copy["id"]].user
        return f"disk remove {self.disk} --yes"


class Revive(Action):
    kind, job = "disk revive", "disk.remove"

    def choose(self, state):
        self.alone()
        require(len(state.disks_of(None)) < SPARE_MOST)
        host, self.copy = self.pick([(host, copy) for host, copy in self.lane.copies if copy["kind"] == "old"
                                     and copy["id"] not in state.disks and host.name in HOME
                                     and not copy.get("snapshots") and not copy.get("partial")])
        self.on, self.disk = host.name, self.copy["id"]
        return f"disk revive {self.disk} --yes"

    def apply(self, state):
        state.disks[self.disk] = Disk(host=self.on, mib=self.copy["size"] // MIB, data=ANY)


# ---- snapshots

class OfGuest(Action):
    def take_subject(self, state):
        self.take_guest(state)
        return self.guest

    def guests(self, state):
        require(self.guest in state.guests)
        return [self.guest]

    def disks(self, state):
        return state.disks_of(*self.guests(state))

    def take_snapshot(self, state):
        self.name = self.pick([name for name in state.snapshots_of(*self.guests(state))
                               if self.guest or "whole" in name])


class OfEnv:
    weight = 1
    passed_over = ()

    def take_subject(self, state):
        return self.env

    def guests(self, state):
        return [name for name in state.guests if name not in self.passed_over and not state.takes_no_snapshots(name)]

    def apply(self, state):
        without_them = state.copy()
        super().apply(state)

        self.passed_over = [name for name, guest in state.guests.items()
                            if self.lane.may_be_unheard_of(name, guest) or without_them.may_take_no_snapshots(name)]
        try:
            super().apply(without_them)
        finally:
            self.passed_over = ()
        return without_them


class TakeSnapshot(OfGuest):
    kind, job = "guest snapshot", "guest.snapshot"

    def choose(self, state):
        subject = self.take_subject(state)
        require(len(state.snapshots_of(*self.guests(state))) < SNAPSHOTS_MOST)
        self.name = self.lane.new_name("snap" if self.guest else "whole")
        return f"{self.kind} {subject} {self.name}"

    def apply(self, state):
        for key, disk in self.disks(state).items():
            state.set_snapshots(key, [*disk.snapshots, Snapshot(self.name, disk.user, disk.data)])


class RemoveSnapshot(OfGuest):
    kind, job, weight, piecemeal = "guest snapshot --remove", "guest.snapshot.remove", 5, True

    def choose(self, state):
        subject = self.take_subject(state)
        self.take_snapshot(state)
        return f"{self.kind} {self.name} {subject} --yes"

    def apply(self, state):
        """It also reaches the disks that a guest has given up, while they are on that guest's host."""
        hosts = {name: state.guests[name].host for name in self.guests(state)}
        for key, disk in state.disks.items():
            if disk.snapshot_count != len(disk.snapshots):  # One whose name isn't known may be this one.
                state.change_disk(key, snapshot_count=ANY)
            for snapshot in disk.snapshots:
                if snapshot.name != self.name:
                    continue
                others = tuple(other for other in disk.snapshots if other != snapshot)
                if disk.user not in hosts and snapshot.guest in hosts and self.is_owner_in_doubt():
                    state.change_disk(key, snapshots=others, snapshot_count=ANY)
                elif disk.user in hosts or hosts.get(snapshot.guest) == disk.host:
                    state.set_snapshots(key, others)

    def is_owner_in_doubt(self):
        """A node of that name may have been made again, and the policy may just have moved the guest."""
        remakes = any(action.kind in ("env resize", "env apply") for action in self.lane.history)
        return remakes or bool(self.lane.mishaps())


class Rollback(OfGuest):
    kind, job, weight = "guest rollback", "guest.rollback", 8

    def choose(self, state):
        subject = self.take_subject(state)
        self.take_snapshot(state)
        self.mostly(not any(state.guests[name].runs for name in self.guests(state)))
        return f"{self.kind} {subject} {self.name} --yes --force"

    def apply(self, state):
        for key, disk in self.disks(state).items():
            for snapshot in disk.snapshots:
                if snapshot.name == self.name:
                    require(state.guests[disk.user].runs is not True)
                    state.change_disk(key, data=snapshot.data)


class EnvSnapshot(OfEnv, TakeSnapshot):
    kind = "env snapshot"


class EnvRemoveSnapshot(OfEnv, RemoveSnapshot):
    kind, weight = "env snapshot --remove", 3


class EnvRollback(OfEnv, Rollback):
    kind, weight = "env rollback", 10

    @property
    def piecemeal(self):
        return "Some guests may be rolled back" in self.command.error
