"""What must exist of one environment: its guests, disks, bytes and settings. Nothing here asks a host.

Commands that overlap may count in either order, and one that was cut off may not count at all. So the model is a list
of possible states, and each observation reduces that to one."""
import collections
import itertools
from dataclasses import dataclass, field, replace

from plan import PLAN

ANY = "any"  # Violin may choose the value, or the model can't know it.
HOSTS = tuple(f"host{n}" for n in range(1, PLAN.home + PLAN.away + 1))
HOME, AWAY = HOSTS[:PLAN.home], HOSTS[PLAN.home:]
DOMAINS = {"home": HOME, "away": AWAY}


@dataclass(frozen=True)
class Bytes:
    """The blocks of a disk that aren't zeros, as pairs of a number and a checksum."""
    blocks: frozenset = frozenset()
    written_on: bool = False  # A guest may have overwritten these, and filled others.

    def allow(self, seen):
        if self.written_on:
            return dict(self.blocks).keys() <= dict(seen.blocks).keys()
        return self.blocks == seen.blocks

    def __repr__(self):
        return f"{len(self.blocks)} blocks " + ("or more" if self.written_on else f"#{hash(self.blocks) % 65536:04x}")


Snapshot = collections.namedtuple("Snapshot", "name guest data")


def allows(expected, seen):
    if ANY in (expected, seen):
        return True
    if isinstance(expected, Bytes):
        return expected.allow(seen)
    return seen in expected if isinstance(expected, tuple) else seen == expected


@dataclass(frozen=True)
class Guest:
    host: object = HOME  # A tuple means one of its values.
    runs: object = True
    memory: object = 64
    vcpus: object = 1
    on_crash: object = ANY
    origin: str = "made"  # or "xl", or "copy" if it was restored under a new name
    kept: object = True  # Violin starts it, and not `xl`.
    optional: bool = False  # It may as well be gone.

    VISIBLE = "host", "runs", "memory", "vcpus", "on_crash", "kept"

    @property
    def abroad(self):
        return self.host == AWAY or self.host in AWAY

    @property
    def may_be_abroad(self):
        return any(allows(self.host, host) for host in AWAY)


@dataclass(frozen=True)
class Disk:
    """A primary copy."""
    name: str = ANY
    host: object = ANY
    user: object = None
    mib: object = 1
    data: object = Bytes()
    pooled: object = ANY
    snapshot_count: int = 0
    snapshots: tuple = ()
    owned: object = False  # It is deleted with its guest.
    detached: bool = False  # ever
    was_unpooled: bool = False  # So a standby may build on a stale copy outside its pool, which gets no snapshots.
    optional: bool = False

    VISIBLE = "host", "user", "mib", "data", "pooled", "snapshot_count"


class Impossible(Exception):
    """The command can't succeed in this state."""


def require(condition):
    if not condition:
        raise Impossible


@dataclass
class State:
    guests: dict = field(default_factory=dict)  # by name
    disks: dict = field(default_factory=dict)  # by id, or by "new …" until the disk has been seen
    settings: dict = field(default_factory=dict)  # empty if there is no such environment
    archives: dict = field(default_factory=dict)  # by path: a guest's name, the guest, and its disks by id
    rivals: dict = field(default_factory=dict)  # by setting: values that were given at once, of which a merge picks one

    def copy(self):
        return State(dict(self.guests), dict(self.disks), dict(self.settings), dict(self.archives), dict(self.rivals))

    @property
    def protected(self):
        return self.settings.get("protect", "no") != "no"

    @property
    def rules(self):
        return sorted(key for key in self.settings if key.startswith("rule "))

    def guest(self, name):
        require(name in self.guests)
        return self.guests[name]

    def disk(self, key):
        require(key in self.disks)
        return self.disks[key]

    def made(self):
        return [name for name, guest in self.guests.items() if guest.origin == "made"]

    def disks_of(self, *users):
        return {key: disk for key, disk in self.disks.items() if disk.user in users}

    def snapshots_of(self, *users):
        return sorted({snapshot.name for disk in self.disks_of(*users).values() for snapshot in disk.snapshots})

    def takes_no_snapshots(self, name):
        """An environment's snapshots leave out a stopped guest of `xl` that would make them fail."""
        guest, disks = self.guests[name], self.disks_of(name).values()
        return (not guest.runs and not guest.kept and not all(disk.pooled for disk in disks)
                and not any(disk.snapshot_count for disk in disks))

    def may_take_no_snapshots(self, name):
        """The same where the model can't know, as whether protection has made it Violin's."""
        guest, disks = self.guests[name], self.disks_of(name).values()
        return (guest.runs is not True and guest.kept is not True and any(disk.pooled is not True for disk in disks)
                and all(allows(disk.snapshot_count, 0) for disk in disks))

    def change_guest(self, name, **values):
        self.guests[name] = replace(self.guest(name), **values)

    def change_disk(self, key, **values):
        self.disks[key] = replace(self.disk(key), **values)

    def change_setting(self, key, value):
        self.settings[key] = value
        self.rivals.pop(key, None)

    def set_snapshots(self, key, snapshots):
        disk = self.disks[key]
        all_are_known = disk.snapshot_count == len(disk.snapshots)
        self.change_disk(key, snapshots=tuple(snapshots), snapshot_count=len(snapshots) if all_are_known else ANY)

    def doubt_last_snapshot(self, name):
        """A host that was cut off may have taken or removed one without its standby."""
        for key, disk in self.disks_of(name).items():
            if isinstance(count := disk.snapshot_count, int):
                self.change_disk(key, snapshot_count=(count - 1, count, count + 1) + (0,) * disk.was_unpooled)

    def doubt_unpooled_snapshots(self, name):
        """The commands for snapshots have warned if the standby lacks them."""
        for key, disk in self.disks_of(name).items():
            if disk.was_unpooled and isinstance(disk.snapshot_count, int):
                self.change_disk(key, snapshot_count=(0, disk.snapshot_count))

    def drop_snapshots(self, name):
        for key in self.disks_of(name):
            self.set_snapshots(key, ())

    def move(self, name, host):
        self.change_guest(name, host=host, kept=self.guest(name).kept or ANY)
        for key in self.disks_of(name):
            self.change_disk(key, host=host, pooled=ANY)

    def stop(self, name):
        self.change_guest(name, runs=False)
        if self.guests[name].kept is not True and not self.disks_of(name):
            self.change_guest(name, optional=True)

    def remove(self, name, with_all_disks=False):
        del self.guests[name]
        for key, disk in self.disks_of(name).items():
            if with_all_disks or disk.owned is True:
                del self.disks[key]
            else:
                self.change_disk(key, user=None, owned=False, optional=disk.optional or disk.owned == ANY)

    def let_write(self, name, also=()):
        for key, disk in self.disks.items():
            if (disk.user == name or key in also) and disk.data != ANY:
                self.change_disk(key, data=replace(disk.data, written_on=True))


def distinct(states):
    return [state for i, state in enumerate(states) if state not in states[:i]]


def outcomes(states, certain, uncertain, meanwhile):
    """The states after all certain changes and any of the uncertain ones, in any order that is possible.

    A change may return a second state or a list of them, if it can end in other ways. `meanwhile` turns a state
    into those that it may become without a command."""
    def after(change, before):
        for state in map(State.copy, before):
            try:
                other = change(state)
            except Impossible:
                continue
            for outcome in [state, *other] if isinstance(other, list) else filter(None, [state, other]):
                yield from meanwhile(outcome)

    found, start = [], distinct([later for state in states for later in meanwhile(state)])
    for count in range(len(uncertain) + 1):
        for chosen in itertools.combinations(uncertain, count):
            for order in itertools.permutations([*certain, *chosen]):
                reached = start
                for change in order:
                    reached = distinct(list(after(change, reached)))
                found += reached
    return distinct(found)


# ---- comparing with an observation

def differences(expected, seen):
    """Of a guest or a disk. None stands for one that doesn't exist."""
    if expected is None:
        return ["exists, but should not"] if seen else []
    if seen is None:
        was_detached = getattr(expected, "detached", False)
        return [] if expected.optional else ["is deleted, although it was detached" if was_detached else "is gone"]
    return [f"has {name} {getattr(seen, name)} instead of {getattr(expected, name)}"
            for name in expected.VISIBLE if not allows(getattr(expected, name), getattr(seen, name))]


def known_blocks(disk):
    """An empty disk that was written on is like any other, so it must be identified last."""
    return len(disk.data.blocks) if isinstance(disk.data, Bytes) else 0


def identify_new_disks(state, seen):
    """Gives each new disk the id of the unknown one that is most like it. A restore may reuse an id."""
    state = state.copy()
    free = {key for key in seen.disks if key not in state.disks or state.disks[key].optional}
    pairs = [(other.user != disk.user, len(differences(disk, other)), other.name != disk.name,
              -known_blocks(disk), key, its_id)
             for key, disk in state.disks.items() if key.startswith("new ")
             for its_id, other in seen.disks.items() if its_id in free]

    for *_, key, its_id in sorted(pairs):
        if key in state.disks and its_id in free:
            free.remove(its_id)
            state.disks[its_id] = state.disks.pop(key)
    return state


def learn(candidates, seen):
    """The guest or disk as it was seen, with what only the model knows of it."""
    first = candidates[0]
    if isinstance(first, Disk):  # A count that was in doubt may fit a candidate that lacks the snapshots' names.
        first = min(candidates, key=lambda disk: len(disk.snapshots) != seen.snapshot_count)
    visible = {name: getattr(seen, name) for name in seen.VISIBLE if getattr(seen, name) != ANY}
    learned = replace(first, optional=False, **visible)

    if isinstance(first, Disk):
        learned = replace(learned, name=seen.name)  # Violin changes one that is taken on a host.
        learned = replace(learned, was_unpooled=first.was_unpooled or seen.pooled is False)
        if any(other.owned != first.owned for other in candidates):
            learned = replace(learned, owned=ANY)
        agreed = [snapshot if all(snapshot in other.snapshots for other in candidates) else snapshot._replace(data=ANY)
                  for snapshot in first.snapshots]
        learned = replace(learned, snapshots=tuple(agreed[:seen.snapshot_count]))
    return learned


def reconcile(states, seen):
    """Returns the one state from which to go on, and sentences about what none of the possible states allows.

    A command for an environment reaches its guests one by one, so each guest and disk may follow another state."""
    states = [identify_new_disks(state, seen) for state in states]
    agreed = {path: archive for path, archive in states[0].archives.items()
              if all(state.archives.get(path) == archive for state in states)}
    result, complaints = State(settings=seen.settings, archives=agreed), []

    for table in "guests", "disks":
        for key in sorted({key for state in (*states, seen) for key in getattr(state, table)}):
            real = getattr(seen, table).get(key)
            candidates = [getattr(state, table).get(key) for state in states]
            least = min((differences(candidate, real) for candidate in candidates), key=len)
            closest = [candidate for candidate in candidates if candidate and differences(candidate, real) == least]
            if least:
                name = f"guest {key}" if table == "guests" else f"disk {(real or closest[0]).name} ({key})"
                complaints.append(f"{name} {' and '.join(least)}")
            if real:
                getattr(result, table)[key] = learn(closest or [real], real)

    for key in sorted({key for state in (*states, seen) for key in state.settings}):
        expected = {value for state in states for value in (state.settings.get(key), *state.rivals.get(key, ()))}
        if seen.settings.get(key) not in expected:
            complaints.append(f"setting `{key}` is {seen.settings.get(key)} instead of {expected}")
        elif len(expected) > 1:
            result.rivals[key] = expected
    return result, complaints
