"""Sequences that lead to a state which the dice seldom reach, and then give the command that needs it.

A lane plays one while that command has never succeeded. Each step is judged like any other, and may fail."""
import contextlib

import disk_actions
import guest_actions
import replica_actions
from model import Impossible
from stage import clock


def remove_the_guest(lane):
    lane.do(guest_actions.Stop)
    lane.do(guest_actions.Remove)


def restore_a_backup(lane, restore):
    lane.do(guest_actions.Backup)
    remove_the_guest(lane)
    lane.do(restore)


def return_to_a_point(lane, kind):
    if not lane.state.protected:
        lane.do(replica_actions.Round)
        remove_the_guest(lane)
        lane.do(kind)


def revive_a_stale_copy(lane, revive):
    lane.do(guest_actions.Migrate)
    remove_the_guest(lane)
    lane.do(revive)


def release_a_guest_of_xl(lane, release):
    lane.do(disk_actions.Create)
    lane.do(guest_actions.XlCreate)

    of_xl = [name for name, guest in lane.state.guests.items() if guest.origin != "made"]
    if of_xl:
        lane.focus = of_xl[-1]
        for kind in guest_actions.Set, guest_actions.Stop, release:
            lane.do(kind)


def roll_the_environment_back(lane, rollback):
    lane.do(disk_actions.EnvSnapshot)
    for name in sorted(lane.state.guests):
        if name in lane.state.guests and lane.state.guests[name].runs:
            lane.focus = name
            lane.do(guest_actions.Stop)
    lane.do(rollback)


def cancel_a_migration(lane, cancel):
    with contextlib.suppress(Impossible):
        lane.begin(guest_actions.Migrate(lane))
    clock.sleep(0.5)
    lane.do(cancel)


DRILLS = {guest_actions.Restore: restore_a_backup, replica_actions.Restore: return_to_a_point,
          replica_actions.Recover: return_to_a_point, disk_actions.Revive: revive_a_stale_copy,
          guest_actions.Release: release_a_guest_of_xl, guest_actions.CancelMigration: cancel_a_migration,
          disk_actions.EnvRollback: roll_the_environment_back}
