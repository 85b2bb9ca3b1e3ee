"""Commands for replicas. To the model a point is an archive named GUEST@POINT, so a restore proves its bytes."""
import functools
import zlib

import guest_actions
import refusals
from action import Action
from lock_actions import Ended
from model import ANY, HOME, require
from stage import UNREACHABLE, call, clock


def receiver_of(lane):
    return lane.world.hosts[HOME[zlib.crc32(lane.env.encode()) % len(HOME)]]


def is_replicated(lane):
    try:
        return bool(call(receiver_of(lane).socket, "env.replicas", {"env": lane.env})["environments"])
    except UNREACHABLE:
        return False


def points_of(lane, guest):
    """When each was taken, by GUEST@POINT. The newest comes first."""
    try:
        points = call(receiver_of(lane).socket, "guest.points", {"guest": guest})["points"]
    except UNREACHABLE:
        return {}
    return {f"{guest}@{point['name']}": point["at"] for point in points}


class OnReceiver(Action):
    def __init__(self, lane):
        self.on = receiver_of(lane).name
        require(lane.world.has_pools and receiver_of(lane).proc)
        super().__init__(lane)

    def archives(self, state):
        guests = {name for path, (name, _, _) in state.archives.items() if "@" in path}
        return [point for guest in sorted(guests) for point in points_of(self.lane, guest) if point in state.archives]

    def destination(self):
        return self.on


# ---- rounds

class Round(OnReceiver):
    kind, weight = "env replicate --now", 6

    def choose(self, state):
        require(all((guest.runs or guest.kept) and not guest.abroad for guest in state.guests.values()))
        self.guests, self.began = list(state.guests), clock.time()
        options = self.maybe("--verify", 0.3) + self.maybe("--all", 0.8)
        return f"env replicate {self.env} --every 1h --keep 3 --now{options}"

    @functools.cached_property
    def made(self):
        """Each guest's new point. If it has several, one may be that of another round."""
        new = {guest: [point for point, at in points_of(self.lane, guest).items() if at > self.began]
               for guest in self.guests}
        return {guest: points[0] for guest, points in new.items() if len(points) == 1}

    def apply(self, state):
        for guest in self.made.keys() & state.guests.keys():
            state.archives[self.made[guest]] = guest, state.guests[guest], state.disks_of(guest)


class Schedule(OnReceiver):
    """Its rounds meet whatever the lane does next."""
    kind, weight = "env replicate", 1

    def choose(self, state):
        return f"env replicate {self.env} --every 10s --keep 3"


class Stop(OnReceiver):
    kind, weight, works_abroad = "env replicate --stop", 1, True

    def choose(self, state):
        require(is_replicated(self.lane))
        return f"env replicate {self.env} --stop"


class Remove(OnReceiver):
    kind, weight, works_abroad = "env replicate --delete", 0.5, True

    def choose(self, state):
        require(is_replicated(self.lane))
        return f"env replicate {self.env} --delete --yes"


# ---- points

class RemovePoint(OnReceiver):
    kind, works_abroad = "guest points --remove", True

    def choose(self, state):
        guest, self.point = self.pick(points_of(self.lane, self.lane.focus)).split("@")
        return f"guest points {guest} --remove {self.point} --yes"


class Backup(OnReceiver):
    kind, weight, works_abroad = "guest backup (point)", 3, True

    def choose(self, state):
        point = self.pick(self.archives(state))
        self.path, self.archive = f"{self.lane.folder}/{self.lane.new_name('backup')}.tar", state.archives[point]
        return f"guest backup {point} {self.path}"

    def apply(self, state):
        state.archives[self.path] = self.archive


class Restore(OnReceiver, guest_actions.Restore):
    kind = "guest restore (point)"


class TrialCopy(OnReceiver, guest_actions.TrialCopy):
    kind, weight = "guest restore --name (point)", 4


class Recover(Restore):
    """Brings back a guest that was removed. The model has no guest twice: tests/net/test_recovery.py plays that."""
    kind = "env recover"

    def archives(self, state):
        return [point for point in super().archives(state)
                if point == next(iter(points_of(self.lane, point.partition("@")[0])), None)]

    def choose(self, state):
        self.mostly(not state.protected)
        super().choose(state)
        return f"env recover {self.env} --only {self.guest}"

    def begin(self, host):
        """Without the permission, the guest would stay apart until somebody chooses."""
        self.lane.world.log(self.env, Ended(host, f"env allow {self.env} {host.name} --recover"))
        return super().begin(host)

    def apply(self, state):
        super().apply(state)
        state.change_guest(self.guest, runs=self.saved.runs and (self.saved.origin == "made" or ANY))
        if state.rules:
            state.move(self.guest, HOME)


# ---- refusals

def lately(case, *kinds):
    return any(action.kind in kinds and action is not case.action for action in case.action.lane.history)


@refusals.explains("has no point", "has no replicas of", "still being deleted", "no such point", "rounds? .*stopped",
                   r"the point \S+ is being removed", "the point is gone", "the replicas of .* were removed")
def its_points_were_pruned_or_removed(case):
    """A round that has failed is repeated in the background."""
    is_retried = any(isinstance(action, Round) and action is not case.action and not getattr(action.command, "ok", True)
                     for action in case.action.lane.history)
    return isinstance(case.action, OnReceiver) and (
        is_retried or case.beside("env replicate", "guest points") or lately(case, Schedule.kind, Remove.kind))


@refusals.explains("has no point `", "no such point", r"the point \S+ is being removed", "the point is gone")
def a_recovery_has_put_its_pruning_off(case):
    """The original's points stay until the recovery is closed."""
    return isinstance(case.action, OnReceiver) and lately(case, Recover.kind)


@refusals.explains("none of its rounds has succeeded")
def a_later_guest_has_had_its_name(case):
    """The receiver learns only in its next round that this one was removed, too."""
    return case.is_a(Recover.kind) and lately(case, "env resize", "env apply", "guest create")


@refusals.explains("another point is being removed", "a round is using the point")
def its_receiver_is_busy_with_a_point(case):
    return case.is_a(RemovePoint.kind)


@refusals.explains("is busy with other rounds")
def its_last_try_has_met_other_rounds(case):
    """Only a guest that something else has held up gets as far as a last try."""
    others = [action for lane in case.action.lane.world.lanes for action in lane.history if action is not case.action]
    overlap = any(isinstance(other, Schedule) or
                  isinstance(other, Round) and other.command.began + other.command.took > case.command.began
                  for other in others)
    return overlap and bool(case.mishaps or case.others or lately(case, Recover.kind))


@refusals.explains("it has left host", *refusals.JOBS)
def it_was_put_off_for_a_minute(case):
    """The command gives the reason of its last try."""
    named = {job for phrase, jobs in refusals.JOBS.items() if phrase in case.command.error for job in jobs}
    return case.is_a(Round.kind) and case.command.took > 60 and (named or {"migrate"}) & refusals.jobs_beside(case)


@refusals.explains("offers no round of it")
def its_host_has_just_begun_again_or_is_cut_off(case):
    return case.is_a(Round.kind) and refusals.outage(case)


@refusals.explains("the environment was removed", "doesn't know the environment")
def its_environment_is_gone(case):
    return refusals.there_is_no_such_environment(case)


@refusals.explains("kept apart after a recovery", "it was recovered")
def a_recovery_is_still_open(case):
    return lately(case, Recover.kind)
