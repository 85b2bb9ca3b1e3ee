"""Why a command may fail. An error is explained if it gives a reason that the model knows to be true."""
import re

from aftermath import Abroad, Disagreement, Moves, OutOfTouch, Protection, Unknown
from command import PARTLY
from jobs import TABLE
from model import AWAY, allows
from plan import PLAN
from stage import call, clock

REASONS = []
PATIENCE = 20  # seconds for which a command waits for another job
MOVES_MOST = 8  # of environments out of one domain
REMOVALS = "guest remove", "guest forget", "env resize", "env apply", "env remove"
# These outlive a restart of any host.
OPERATIONS = ("migrate", "guest start", "guest stop", "guest reboot", "guest remove", "guest snapshot",
              "guest set", "guest eject", "disk verify",
              "guest rollback", "disk create", "disk attach", "disk detach", "disk grow", "disk move", "env create",
              "env start", "env stop", "env resize", "env remove", "env move", "env snapshot", "env rollback")
# After a restart, these give up where a second order could hit something else. So does a forced stop.
DISCARDING = "guest rollback", "env rollback", "disk detach", "env resize", "env remove"
UNSURE = ("may have been carried out|goes on trying|stays ordered|may still do so|peer closed the connection"
          "|how it ended isn't known|isn't known how this has ended|see how far it has got| partial: remove it"
          "|the migration is undecided")

# The command was carried out, and says that a failover may undo it.
UNCONFIRMED = "ha(s|ve)n't confirmed"
MISSING = f"{UNCONFIRMED}|still run:|isn't compared|isn't protected yet"


class Case:
    """A command that has ended, the others of its round, the states that it may have met, and the mishaps."""

    def __init__(self, action, others, states, mishaps):
        self.action, self.others, self.states, self.mishaps = action, others, states, mishaps
        self.command = action.command

    def until_its_end(self):
        """What has begun after a command's end can't have made it fail."""
        end = self.command.began + self.command.took
        return Case(self.action, [other for other in self.others if other.command.began <= end], self.states,
                    [mishap for mishap in self.mishaps if mishap.began <= end])

    def state(self, condition):
        return any(map(condition, self.states))

    def names(self, state):
        return [self.action.guest] if self.action.guest else list(state.guests)

    def guest(self, condition):
        """Was that true of its guest, or of any guest if the command is for the environment?"""
        return any(condition(state.guests[name]) for state in self.states for name in self.names(state)
                   if name in state.guests)

    def disk(self, condition):
        """The same for its disk, or for any disk of its guests."""
        return any(condition(disk) for state in self.states for key, disk in state.disks.items()
                   if (key == self.action.disk if self.action.disk else disk.user in self.names(state)))

    def is_a(self, *kinds):
        return self.action.kind.startswith(kinds)

    def beside(self, *kinds):
        return any(other.kind.startswith(kinds) for other in self.others)

    def meets(self, condition):
        lane = self.action.lane
        return {**lane.world.conditions, **lane.conditions}[condition].held_during(self.command)

    def meets_in_any_lane(self, condition):
        return any(lane.conditions[condition].held_during(self.command) for lane in self.action.lane.world.lanes
                   if lane.conditions)

    def during(self, *kinds):
        return any(mishap.is_a(*kinds) for mishap in self.mishaps)

    def __str__(self):
        beside = [other.kind for other in self.others] + list(map(str, self.mishaps))
        return f"{self.command} [beside {', '.join(beside) or 'nothing'}]"


def complaint(case):
    """What is wrong with the way in which the command has ended, or None."""
    command = case.command
    if case.is_a("xl "):
        return None
    if command.status == PARTLY:
        return None if rightly_falls_short(case) else "falls short without a cause"
    if command.ok:
        return "ends with 0, although a part is missing" if re.search(MISSING, command.said) else None
    if command.hung:
        return "never ends"

    case = case.until_its_end()
    is_unsure = re.search(UNSURE, command.error) and " partial" not in command.error
    if case.is_a(*OPERATIONS) and is_unsure and not rightly_gives_up(case) and not case.during("power cut", "cut link"):
        return "doesn't know its outcome"
    if not any(pattern.search(command.error) and is_true(case) for pattern, is_true in REASONS):
        return "unexplained"


def rightly_falls_short(case):
    if "still run:" in case.command.said:
        return case.guest(lambda guest: guest.origin != "made") or bool(case.others)
    if "is in another domain" in case.command.said:
        return case.is_a("env apply")
    has_left_its_standby = re.search(UNCONFIRMED, case.command.said) and (case.beside("migrate") or policy(case))
    return outage(case) or has_left_its_standby


def is_open(case):
    """May it have taken effect or not, whatever its status?"""
    if case.is_a("xl "):
        return outage(case) or policy(case)
    passes_a_host_over = case.is_a("env move") and outage(case)
    may_be_undone = re.search(UNCONFIRMED, case.command.said) and outage(case)
    return passes_a_host_over or may_be_undone or bool(re.search(UNSURE, case.command.said))


def rightly_gives_up(case):
    if not re.search("isn't continued|may be rolled back", case.command.error) or not case.during("restart"):
        return False
    discarding_options = "--force", "--remove", "--repair"
    return case.is_a(*DISCARDING) or any(option in case.command.words for option in discarding_options)


def explains(*patterns):
    def register(is_true):
        REASONS.append((re.compile("|".join(patterns)), is_true))
        return is_true
    return register


def outage(case):
    return any(mishap.is_outage for mishap in case.mishaps)


def policy(case):
    return case.during("drain", "overload")


# ---- two jobs for one guest

JOBS = {"is migrating": ["migrate", "env.move"], "is being backed up": ["guest.backup"],
        "is being restored": ["guest.restore"], "is getting a snapshot": ["guest.snapshot"],
        "is having a snapshot removed": ["guest.snapshot.remove"], "is being rolled back": ["guest.rollback"],
        "is busy with `disk grow`": ["disk.grow"], "is busy with `disk move`": ["disk.move"],
        "is busy with `disk verify`": ["disk.verify"],
        "is getting a disk": ["disk.attach"], "is giving up a disk": ["disk.detach"]}


def jobs_beside(case):
    jobs = {other.job for other in case.others}
    start_may_migrate = case.beside("guest start") and case.state(lambda state: state.rules)
    if policy(case) or start_may_migrate or case.beside("env move"):
        jobs.add("migrate")
    return jobs


@explains("the former owner may still get into these guests")
def may_have_had_an_owner(case):
    """A withdrawal counts, too: its host may not have heard of the grant that it ends."""
    return case.is_a("env grant") and case.action.lane.orders_on_owners[case.action.env] > 1


@explains("can't have an owner, since QEMU serves it as root")
def is_an_emulated_pc(case):
    return case.is_a("env grant") and case.action.lane.has_discs


@explains(*JOBS)
def the_table_of_jobs_says_so(case):
    """A job that must wait gives up only after its time, or if an outage or the move of an environment holds it up."""
    named = {job for phrase, jobs in JOBS.items() if phrase in case.command.error for job in jobs}
    may_give_up = case.command.took > PATIENCE or outage(case) or case.beside("env move")
    refusing = "RrPEWw" if may_give_up else "RrPE"
    return case.action.job and any(TABLE[case.action.job][job] in refusing for job in named & jobs_beside(case))


@explains("Some guests may be rolled back and others not")
def a_job_has_begun_between_the_check_and_the_rollback(case):
    named = {job for phrase, jobs in JOBS.items() if phrase in case.command.error for job in jobs}
    return named & jobs_beside(case)


@explains("is restoring .* already", "is being backed up or made already")
def the_agent_has_its_disks_for_another_job(case):
    return case.is_a("guest restore") and case.beside("guest restore", "guest backup", "guest rollback",
                                                      "env rollback", "guest snapshot", "env snapshot")


@explains("still has the guest's disks", "has standby copies of its disks")
def its_disks_have_outlived_it(case):
    return case.is_a("guest restore", "env recover") and (
        case.meets(Protection) or case.beside("guest restore")
        or case.state(lambda state: state.disks.keys() & case.action.saved_disks.keys()))


@explains("has it, too")
def a_restore_has_taken_its_disks(case):
    return case.is_a("guest remove") and case.beside("guest restore")


@explains("which can only be replaced there")
def its_original_was_not_where_the_search_had_it(case):
    return case.is_a("guest restore --replace") and ("migrate" in jobs_beside(case) or outage(case))


@explains("cancelled")
def it_was_cancelled(case):
    return case.beside("handover cancel", "operation cancel")


@explains(r"violin: \S+ is (paused|off|shutdown|stopping)(: .*)?$")
def its_start_is_undone(case):
    return case.is_a("guest start") and case.beside("operation cancel", "guest stop", "env stop", *REMOVALS)


@explains("too late", "no guest .* is migrating", "point of no return", "has ended already",
          "only a job that makes guests", "isn't being moved")
def there_is_nothing_to_cancel(case):
    return case.is_a("handover cancel", "operation cancel")


@explains("there is no such move", "there is no migration", "there is no job", "has run lately", "was created lately")
def its_work_has_just_ended(case):
    """An operation learns of that at its next question, and passes a cancellation on until then."""
    return case.is_a("operation cancel") and "cancelled" not in case.action.target.error


@explains("there is no operation")
def its_host_has_dropped_it(case):
    """A call that only waits for its turn is listed as an operation until then. Its next try has the same id."""
    if not case.is_a("operation cancel"):
        return False
    try:
        listed = call(case.action.its_host.socket, "operation.list", {})
    except (OSError, RuntimeError):
        return False
    began = clock.time() - (clock.monotonic() - case.command.began)
    return all(operation["since"] > began for operation in listed if operation["id"] in case.action.words)


@explains("being stopped by force")
def a_forced_stop_ends_a_migration(case):
    return case.beside("guest stop --force")


# ---- guests

@explains("isn't off", "keeps its adopted file open")
def the_guest_runs(case):
    return case.guest(lambda guest: guest.runs)


@explains("is off", "hasn't come back on its host", "this guest is not on this host")
def the_guest_is_off(case):
    return case.guest(lambda guest: guest.runs is not True)


@explains("can't move: it is (stopping|rebooting)")
def it_is_ending(case):
    return case.beside("guest stop", "guest reboot", "env stop", "xl shutdown", *REMOVALS)


@explains("isn't off any more", "was started (on .* )?meanwhile", "it is being started, or migrating",
          "is just starting")
def a_start_has_overtaken_it(case):
    return case.beside("guest start", "env start") or a_failover_has_overtaken_it(case)


@explains("it has migrated to", "is on .*: repeat the command", "it belongs to another host", "the guest is gone",
          "guests have come or gone meanwhile", "it is being started, or migrating", "have only just migrated")
def a_migration_has_overtaken_it(case):
    return "migrate" in jobs_beside(case) or a_failover_has_overtaken_it(case)


@explains("hasn't come back, because it was stopped meanwhile")
def a_stop_has_overtaken_the_reboot(case):
    return case.beside("guest stop", "env stop", "xl shutdown", *REMOVALS)


@explains("has migrated to .* meanwhile: stop it again")
def a_start_has_taken_it_elsewhere(case):
    return case.beside("guest start", "env start") and "migrate" in jobs_beside(case)


@explains("the guest is gone", "guests have come or gone meanwhile")
def a_guest_has_ended_beside_it(case):
    return case.beside("guest stop", "env stop", *REMOVALS)


@explains("guests have come or gone meanwhile.*Some guests may be rolled back")
def a_copy_has_come_between_the_check_and_the_rollback(case):
    return case.beside("guest restore --name")


@explains("no guest `", "belongs to host", "has no `.*` of your domain")
def there_is_no_such_guest(case):
    is_gone = case.action.guest and case.state(lambda state: case.action.guest not in state.guests)
    return is_gone or case.guest(lambda guest: guest.optional)


@explains("Violin has made .*: use `violin guest remove")
def violin_has_made_it(case):
    return case.guest(lambda guest: guest.origin == "made")


@explains(r"is on host\d already")
def it_is_there_already(case):
    return case.guest(lambda guest: allows(guest.host, case.action.to))


@explains(r"rule \d+ \(", "no other host may take it")
def a_rule_forbids_it(case):
    return case.state(lambda state: state.rules)


# ---- disks and snapshots

@explains("no guest on this host has that disk", "the guest doesn't have this disk")
def the_disk_is_free(case):
    return case.disk(lambda disk: allows(disk.user, None)) or there_is_no_such_disk(case)


@explains("take the disk out of its file")
def its_guest_is_left_to_xl(case):
    return case.guest(lambda guest: guest.runs is not True and guest.kept is not True)


@explains("no disk `", "no such disk", "no longer has the disk", "was removed meanwhile", "only the primary copy")
def there_is_no_such_disk(case):
    return case.action.disk and (case.state(lambda state: case.action.disk not in state.disks)
                                 or case.disk(lambda disk: disk.optional))


@explains("has .* already: use `violin disk detach", "has it: use `violin disk detach", "a guest still uses it")
def the_disk_is_attached(case):
    return case.disk(lambda disk: disk.user)


@explains("too many moves are under way")
def eight_other_environments_are_moving(case):
    def moves(lane):
        return any(action.kind == "env move" and action is not case.action for action in lane.round)

    return sum(map(moves, case.action.lane.world.lanes)) >= MOVES_MOST or policy(case)


@explains("is the standby copy of a protected guest")
def it_was_typed_on_the_standby(case):
    """The guest has taken the disk to another host in this round, or the standby hasn't let go of it yet."""
    return case.is_a("disk remove") and it_is_protected(case) and the_disk_is_attached(case)


@explains("no guest .* on this host", "is a (stale|standby) copy on this host", "no disk `")
def the_disk_and_the_guest_are_apart(case):
    """`disk attach` stays on a host that has any copy of the disk."""
    return case.is_a("disk attach") and (
        there_is_no_such_guest(case)
        or case.guest(lambda guest: case.disk(lambda disk: disk.host != guest.host))
        or any(host is case.command.host and copy["id"] == case.action.disk for host, copy in case.action.lane.copies))


@explains("it is on .*, and needs its disks there")
def another_attachment_has_brought_a_standby_copy(case):
    """The last survey lacks that copy, and `disk attach` stays on its host."""
    return case.is_a("disk attach") and it_is_protected(case) and the_disk_is_attached(case)


@explains("this host has no stale copy of that disk")
def it_was_swept_away(case):
    """A stale copy goes up to a minute after a disk that was made with its guest."""
    return case.is_a("disk revive") and there_is_no_such_disk(case)


@explains("there is a `.*` on each of")
def a_new_guest_has_a_disk_of_that_name(case):
    """A node's detached disk keeps its name, which that node gets again when it is made anew."""
    return case.action.disk and case.beside("env resize", "env apply", "guest restore", "env recover")


@explains("isn't in `disk-pool`")
def the_disk_is_outside_the_pool(case):
    return case.disk(lambda disk: disk.pooled is not True)


@explains("would lose the .* snapshot", "snapshots would be lost", "lacks snapshots", "its snapshots need")
def it_has_snapshots(case):
    return case.disk(lambda disk: disk.snapshots or disk.snapshot_count)


@explains("may have a newer copy")
def it_has_several_stale_copies(case):
    return sum(copy["id"] == case.action.disk for _, copy in case.action.lane.copies) > 1


@explains("have just changed", "it has just grown", "hasn't the primary copy of one of its disks")
def disks_have_changed_since_the_archive_was_begun(case):
    return case.is_a("guest backup") and case.beside("disk attach", "disk detach", "disk grow", "guest restore",
                                                     *REMOVALS)


@explains("its standby copy is being made or given up", "needs a new standby copy", "isn't ready for it",
          "a disk of (it|the original) is being copied")
def its_protection_may_be_changing(case):
    return case.is_a("guest backup", "guest clone", "env rehearse", "env replicate --now") and it_is_protected(case)


@explains("is in .*pool.* already")
def the_disk_is_in_the_pool(case):
    return case.disk(lambda disk: disk.pooled)


@explains("has no writable disk")
def it_has_no_disk(case):
    return case.state(lambda state: not state.disks_of(*(
        name for name in case.names(state) if case.action.guest or not state.may_take_no_snapshots(name))))


@explains("has no writable disk", "has no snapshot `")
def an_absent_host_was_passed_over(case):
    def the_others_lack_it(state):
        rest = [name for name, guest in state.guests.items() if not case.action.lane.may_be_unheard_of(name, guest)]
        if "no writable disk" in case.command.error:
            return not state.disks_of(*rest)
        return case.action.name not in state.snapshots_of(*rest)

    return case.is_a("env snapshot", "env rollback") and case.state(the_others_lack_it)


@explains("no disk `", "no such disk", "is the primary copy", "has it: use", "standby copy of a protected guest",
          "no longer has the disk", "this copy is removed by itself", "it is being copied",
          "no host of this domain confirms")
def the_stale_copy_has_changed(case):
    """A migration or a new standby builds on it, and it goes some time after a disk that was made with its guest."""
    is_reused = jobs_beside(case) & {"migrate", "disk.remove", "guest.restore"} or case.meets(Protection)
    return case.is_a("disk remove (stale)") and (is_reused or there_is_no_such_disk(case))


@explains("has no pool")
def there_is_no_pool(case):
    return not case.action.lane.world.has_pools


@explains("has no snapshot `")
def there_is_no_such_snapshot(case):
    is_in_doubt = case.disk(lambda disk: not isinstance(disk.snapshot_count, int)
                            or disk.snapshot_count < len(disk.snapshots))
    return is_in_doubt or case.state(lambda state: case.action.name not in state.snapshots_of(*case.names(state)))


@explains("has no snapshot `.*` any more")
def it_has_gone_between_the_check_and_the_rollback(case):
    return case.beside("guest snapshot --remove", "env snapshot --remove", "disk detach")


@explains("has no snapshot `")
def two_removals_have_shared_the_work(case):
    """It has removed its part on some hosts, has waited for the other command, and then finds nothing left."""
    def removes_it(other):
        if other.kind.endswith("snapshot --remove"):
            return other.name == case.action.name
        return other.kind.startswith(REMOVALS) or "--drop-snapshots" in other.words

    return case.is_a("env snapshot --remove") and any(map(removes_it, case.others))


# ---- environments

@explains("differ from the file")
def guests_were_changed(case):
    changing = ("guest set", "guest eject", "guest restore", "guest add-disk", "env recover", "disk attach",
                "disk detach", "disk grow", "xl network")
    return any(action.kind.startswith(changing) for action in case.action.lane.history)


@explains("is being (started|stopped|stopped by force|resized|removed|compared with its file): see",
          "is getting new guests", "a stop with `--force` has taken over", "environment is being removed")
def another_command_has_the_environment(case):
    """A job that an outage has held up may outlast its command."""
    return outage(case) or case.beside("env start", "env stop", "env resize", "env apply", "env remove")


@explains("has migrated meanwhile, or was removed", "it is being removed", "has left its host", "isn't off",
          "lacks a disk's primary copy", "hasn't come back on its host", "has no `.*` of your domain",
          "another command has removed it", "was removed meanwhile")
def a_guest_is_removed(case):
    """Its state is `removing` meanwhile, and not `off`."""
    return case.beside(*REMOVALS)


@explains("has migrated meanwhile, or was removed")
def it_has_gone_to_a_host_that_is_away(case):
    return "migrate" in jobs_beside(case) and outage(case)


@explains("is off: use")
def it_is_off_on_its_way_out(case):
    return case.beside(*REMOVALS) and there_is_no_such_guest(case)


@explains("another command has made guests", "or had them a moment ago")
def guests_are_made_beside_it(case):
    return case.beside("env resize", "env apply", "guest restore")


@explains("has a guest `.* with another UUID")
def its_name_was_used_again(case):
    remakes = any(action.kind in ("env resize", "env apply") for action in case.action.lane.history)
    return case.is_a("guest restore") and remakes and case.guest(lambda guest: guest.origin == "made")


@explains("no environment `", r"the environment (\S+ )?was removed meanwhile", "environments isn't open on this host")
def there_is_no_such_environment(case):
    return case.state(lambda state: not state.settings)


@explains("Violin has made no guest of it")
def it_has_no_made_guest(case):
    return case.state(lambda state: all(state.guests[name].optional for name in state.made()))


@explains("has no node ")
def a_listed_node_is_gone(case):
    return case.state(lambda state: any(name not in state.made() or state.guests[name].optional
                                        for name in case.action.listed))


@explains("no guest .* is known: use its UUID")
def a_rule_names_a_guest_that_is_not_at_home(case):
    return case.state(lambda state: any(name not in state.guests or state.guests[name].may_be_abroad
                                        for name in case.action.named))


@explains("is protected", "has a standby copy: use `violin env unprotect`", "is being mirrored to a standby")
def it_is_protected(case):
    return case.state(lambda state: state.protected)


@explains("has a standby copy: use `violin env unprotect`", "is being mirrored to a standby",
          "its standby copy is being made or given up", "a disk of (it|the original) is being copied")
def its_mirrors_outlast_its_protection(case):
    is_hindered = case.is_a("disk move", "guest backup", "guest clone") or case.is_a("disk remove") and outage(case)
    return is_hindered and case.meets(Protection)


# ---- the other domain

@explains("has guests in (another|the) domain")
def some_guest_is_abroad(case):
    return case.beside("env move") or case.state(lambda s: any(guest.may_be_abroad for guest in s.guests.values()))


@explains("no guest (.* )?on this host", "no disk `", "only the primary copy", "no host of this domain confirms",
          "doesn't allow another domain this command", "no guest `", "has no `.*` of your domain")
def it_is_abroad(case):
    return not case.action.works_abroad and (case.guest(lambda guest: guest.may_be_abroad) or
                                             case.disk(lambda disk: disk.host in AWAY))


@explains("no guest of .* is in another one")
def all_guests_are_at_home(case):
    return case.state(lambda state: not any(guest.abroad for guest in state.guests.values()))


@explains("no guest of it in this domain may move")
def no_guest_may_move(case):
    """A guest's protection ends a moment after that of its environment."""
    return case.meets(Protection) or case.state(
        lambda state: all(guest.runs is not True or state.snapshots_of(name) for name, guest in state.guests.items()))


@explains("has only just told of its guests", "hasn't heard all hosts yet")
def the_gossip_lags(case):
    return outage(case) or case.during("overload")


@explains("or had them a moment ago", "can't be protected while it has guests in another", "may be out of reach in")
def a_move_has_left_a_lease(case):
    return case.meets(Abroad)


@explains("the original may be in another domain")
def the_original_is_out_of_sight(case):
    return case.is_a("guest restore") and (some_guest_is_abroad(case) or the_domains_have_lost_touch(case))


@explains("away doesn't answer")
def the_other_domain_has_not_heard_of_it(case):
    """It talks only to the hosts of environments that it knows, and representatives pass those on every 10 s."""
    return case.meets(Unknown)


@explains("away,? (which |may have guests of it and )?has hosts that can't be asked")
def a_host_has_not_heard_where_they_have_arrived(case):
    """A move that has failed may have left a lease there."""
    awaits_hosts = case.is_a("env start", "env stop", "env apply", "env remove", "env protect")
    if awaits_hosts and the_domains_have_lost_touch(case):
        return True
    is_for_all_guests = not case.action.guest and not case.action.disk
    return case.meets(Disagreement) and (is_for_all_guests or some_guest_is_abroad(case))


@explains("may not be in away")
def it_is_not_allowed_there(case):
    return case.state(lambda state: not state.settings.get("allowed"))


@explains("not all guests of .* have (moved|come home)")
def a_guest_has_dropped_out_of_the_move(case):
    return policy(case) or case.meets(Protection) or case.beside(
        "guest stop", "env stop", "guest snapshot", "env snapshot", "env protect", "migrate", "guest reboot", *REMOVALS)


@explains(r"is still on \S+, so repeat the command")
def a_guest_has_started_after_the_move_has_begun(case):
    return case.beside("guest start", "env start", "env resize", "env apply", "env recover")


def stale_files_in_the_way(lane):
    """Another domain may not enlarge the operator's own files, so he must remove those that are too small."""
    sizes = {copy["id"]: copy["size"] for host, copy in lane.copies if copy["kind"] == "true" and host.name in AWAY}
    return [(host, copy) for host, copy in lane.copies
            if copy["kind"] == "old" and "adopted" in copy and sizes.get(copy["id"], copy["size"]) != copy["size"]]


@explains("not all guests of .* have come home")
def a_stale_file_has_another_size(case):
    return stale_files_in_the_way(case.action.lane)


@explains("can't move there: ")
def a_trial_of_a_migration_has_failed(case):
    if "it can't run on" in case.command.said:
        return any(PLAN.machines) and case.action.to == "away"
    return outage(case) or a_guest_has_dropped_out_of_the_move(case) or a_stale_file_has_another_size(case)


@explains("it is moving already")
def it_is_moving(case):
    return case.beside("env move") or case.during("overload")


@explains("another environment of your domain is moving here already", "another environment's move goes first")
def other_environments_are_moving(case):
    return case.meets(Moves)


@explains("away has hosts that can't be asked, and the original")
def another_environment_is_arriving_there(case):
    return case.state(lambda state: state.settings.get("allowed")) and case.meets(Moves)


# ---- mishaps

@explains("does(n't| not) answer", "is absent", "no living member", "has restarted Violin", "may have been carried out",
          "no host of this domain confirms", "only the primary copy", "there is no operation", "belongs to host",
          "is known: use its UUID", "can't reach its hypervisor",
          "Violin was restarted there", "Violin is being stopped", r"host\d is stopping",
          "is being (started|stopped|stopped by force|resized|removed): see", "is getting new guests",
          "no other host may take it", "by a restart or an outage", "has left the snapshot .* partial",
          "the operation waits for an answer", "is just being started on", "or had them a moment ago")
def a_host_is_away(case):
    return outage(case)


@explains("no living member")
def it_names_a_host_that_is_lost_for_good(case):
    return any(f"`{host.name}`" in case.action.command.error for host in case.action.lane.world.lost)


@explains("the guest was not moved", "stays on host", "not all guests of .* have (moved|come home)",
          "the backup of .* has (failed|broken off)", "the round's stream has broken off",
          "can't open a stream to the receiver")
def an_outage_breaks_a_copy_off(case):
    """Its streams, witnesses and representatives each have their own words for that."""
    return outage(case)


@explains("has migrated to .* meanwhile: stop it again", "another host has taken .* meanwhile",
          "another host has .* by now")
def a_failover_has_overtaken_it(case):
    return it_is_protected(case) and case.during("power cut", "cut link")


@explains("there is a `.*` on each of")
def its_former_host_has_not_heard_of_the_failover(case):
    """Only a guest that runs can be told from its former copy."""
    return a_failover_has_overtaken_it(case) and (case.action.disk or case.guest(lambda guest: guest.runs is not True))


@explains("the guest isn't running", "keeps its disc: it doesn't run")
def its_host_has_fenced_it(case):
    return case.is_a("guest reboot", "guest stop", "guest eject") and a_failover_has_overtaken_it(case)


@explains("standby copy can't be given up", "the standby of .* hasn't started it",
          "is just failing over", "witnesses haven't confirmed (that .* is still|the end of)",
          "the original's witnesses don't answer")
def its_witnesses_or_its_host_are_away(case):
    return case.meets(Protection) and outage(case)


@explains("no other host has restarted", r"violin: \S+ is suspended$")
def it_needs_a_host_that_is_lost(case):
    """That was a standby, or the destination of a migration which now waits for a decision."""
    return case.is_a("env rehearse", "guest start") and case.during("loss for good")


@explains("this host is just reading its guests")
def its_host_has_just_started(case):
    return case.during("power cut", "restart")


@explains("protection waits for 3 hosts that can be witnesses")
def too_few_hosts_are_left(case):
    return len(case.action.lane.world.home) < 3


@explains("the peer (is stopping|is ending|has stopped)", "the guests of .* were not made")
def a_peer_has_ended_meanwhile(case):
    return case.during("restart", "power cut")


@explains("has kept .* guests, because Violin was restarted")
def an_outage_ends_a_rehearsal(case):
    return case.is_a("env rehearse") and outage(case)


@explains("it has no guest of this environment")
def the_rehearsing_host_was_emptied(case):
    return case.is_a("env rehearse") and (policy(case) or a_failover_has_overtaken_it(case))


@explains(r"has lost its host, but \S+ can start it")
def a_standby_can_still_start_a_node(case):
    return case.is_a("env resize", "env apply") and case.action.lane.world.lost and case.state(lambda s: s.protected)


@explains("its host was revoked")
def the_host_of_a_new_node_is_lost(case):
    return case.during("loss for good")


@explains("the domain .* is silent", "away (is absent|doesn't answer)", "the other domain doesn't answer")
def the_domains_have_lost_touch(case):
    return case.meets(OutOfTouch)


@explains("there is no migration", "there is no such move", "was (stopped or )?restarted")
def a_host_has_lost_its_memory(case):
    return case.during("power cut", "restart")


@explains("the migration is undecided")
def its_destination_has_lost_power(case):
    is_off = case.guest(lambda guest: guest.runs is not True)  # so it may have no witnesses yet
    may_be_left_out = case.state(lambda state: not state.protected or state.settings.get("chosen"))
    return case.during("power cut") and (may_be_left_out or is_off)


@explains("no peer answers", "the peer closed the connection")
def its_own_host_is_down(case):
    return any(mishap.host is case.command.host for mishap in case.mishaps if mishap.is_a("restart", "power cut"))


@explains("Make sure that its host is off")
def only_a_standby_copy_is_in_reach(case):
    """After Violin was stopped on its host, a protected guest starts elsewhere only with `--yes`."""
    return case.is_a("guest start") and it_is_protected(case) and case.during("restart")


@explains("(is|are) being drained", "no other host may take it")
def a_host_is_drained(case):
    return case.during("drain")


@explains(r"\d+ guests are arriving already")
def its_destination_has_the_most_arrivals(case):
    """Each lane moves its own guests, and the default of `arrivals-max` is 2."""
    ended = case.command.began + case.command.took
    others = [action for lane in case.action.lane.world.lanes for action in lane.history if action is not case.action]
    return policy(case) or any(other.job in ("migrate", "env.move") and other.command.began < ended
                               and other.command.began + other.command.took > case.command.began for other in others)


@explains("of a CPU, .* are free")
def a_host_is_overloaded(case):
    return case.during("overload")
