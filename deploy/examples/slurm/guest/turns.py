"""Decides which nodes to start, save and make, and when a job may begin. It has no clock, and acts only through
`Slurm` and `Effects`.

Each round compares Slurm's jobs with Violin's guests anew, so a command that was lost is given again."""
import collections
import dataclasses
import math
from dataclasses import dataclass, field
from typing import Protocol

from slurm import MARK, UNLIMITED_MIN, Job, Node, Nodes, Slurm
from violin import Cluster, Guest, Refusal

ROUND_MOST_S = 30  # a longer time between two rounds means that the head itself stood still
LINGER_S = 1.5  # an emptied node waits this long for the next job of its sweep
RETRY_S = 5
PING_EVERY_S = 3
OFF_MOST_S = 8  # a guest may be off or unlisted this long while it reboots or migrates
SILENT_MOST_S = 90  # for a node that ran when its host fell silent
REBOOT_MOST_S = 20 * 60  # for one that was saved, as at its host's shutdown
BOOT_MOST_S = 30 * 60  # of running time, until a node that doesn't register is made anew
NEW_AT_ONCE = 4
BRIEF_TURN_S = 60  # to boot, or to end the processes of a cancelled job
SHORT_MOST_MIN = 60  # MaxTime of the partition `short`
ENDING = "ending"  # the purpose of a turn for cancelled jobs


class Effects(Protocol):
    def give(self, verb: str, nodes: Nodes, *options: str) -> None:
        """Begins a command of Violin, whose end is reported to Planner.finished()."""

    def under_way(self, nodes: Nodes) -> set[str]:
        """Returns the verbs of the unfinished commands for any of these nodes."""

    def release(self, job: int) -> None:
        """Ends the job's prolog."""


@dataclass
class NodeRecord:
    purposes: list[str] = field(default_factory=list)  # of the turn that it has or waits for: see Planner.purpose()
    has_turn: bool = False
    left_s: float = 0  # of the estimate that Violin was given
    empty_s: float = 0  # for how long it has had no job
    missing_s: float = 0  # for how long it has been off or absent
    was_saved: bool = False  # when it was last seen
    booting_s: float | None = 0  # its running time while Slurm hasn't heard it; None while it isn't expected to boot
    has_lost_jobs: bool = False  # their processes must not go on
    retry_s: float = 0
    ping_s: float = 0
    refusal: str = ""  # of the last command


@dataclass
class JobRecord:
    ran_s: float = 0
    paused_s: float = 0
    ending_s: float = 0  # in the state COMPLETING
    added_min: int = 0  # to its time limit, for paused_s


class Planner:
    def __init__(self, slurm: Slurm, effects: Effects) -> None:
        self.slurm, self.effects = slurm, effects
        self.nodes: dict[int, NodeRecord] = collections.defaultdict(NodeRecord)
        self.records: dict[int, JobRecord] = collections.defaultdict(JobRecord)
        self.cluster = Cluster(0)
        self.jobs: list[Job] = []
        self.sweeps: collections.Counter[str] = collections.Counter()  # the CPUs of the unfinished jobs, by purpose

    # ---- what a job asks for ----

    def own_limit_min(self, job: Job) -> int:
        return job.limit_min - self.records[job.id].added_min

    def purpose(self, job: Job) -> str:
        """Jobs of one purpose may follow each other in one turn. These are the like, small jobs of a sweep."""
        if job.state == "COMPLETING":
            return ENDING
        return f"{job.user} {self.own_limit_min(job)} {job.name}" if job.cpus < self.cluster.vcpus else str(job.id)

    def estimate_s(self, job: Job) -> float:
        """Each node of a sweep counts as all of it, so that its many short jobs don't pass every other job."""
        if job.state == "COMPLETING":
            return BRIEF_TURN_S
        limit_s = self.own_limit_min(job) * 60
        sweep_s = limit_s * self.sweeps[self.purpose(job)] / self.cluster.vcpus
        left_s = max(limit_s - self.records[job.id].ran_s, BRIEF_TURN_S)
        return sweep_s if job.cpus < self.cluster.vcpus and sweep_s > limit_s else left_s

    # ---- a round ----

    def plan(self, elapsed_s: float, jobs: list[Job], nodes: dict[int, Node], cluster: Cluster | Refusal) -> None:
        """`cluster` is a Refusal if Violin can't be asked."""
        self.jobs = jobs  # count_time() and fail() keep this list true during the round
        for gone in self.records.keys() - {job.id for job in jobs}:
            del self.records[gone]
        if isinstance(cluster, Refusal):
            for job in jobs:
                self.count_time(job, elapsed_s, runs=False)
                if job.state == "CONFIGURING":
                    self.explain(job, str(cluster))
            return

        self.cluster = cluster
        for job in jobs:
            self.count_time(job, elapsed_s, runs=elapsed_s < ROUND_MOST_S and cluster.runs(job.nodes))
        self.sweeps = collections.Counter()
        for job in jobs:
            self.sweeps[self.purpose(job)] += job.cpus

        taken = {n for job in jobs for n in job.nodes}
        for n in range(1, cluster.most_nodes + 1):
            self.observe(n, min(elapsed_s, ROUND_MOST_S), n in taken)
        usable = {n for n, node in nodes.items() if self.look_after(n, node, n in taken)}
        self.make_missing_node()

        for group in self.groups():
            if group <= usable:
                self.serve(group, [job for job in jobs if job.nodes & group], nodes)
        self.save_empty({n for n in usable - taken if not nodes[n].is_left_to_admin})
        for job in jobs:
            self.explain(job, self.why_it_waits(job))
            self.admit_if_short(job)

    def observe(self, n: int, elapsed_s: float, is_taken: bool) -> None:
        record, guest = self.nodes[n], self.cluster.guest(n)
        record.retry_s -= elapsed_s
        record.ping_s -= elapsed_s
        record.empty_s = 0 if is_taken else record.empty_s + elapsed_s
        record.missing_s = record.missing_s + elapsed_s if guest in (Guest.OFF, Guest.ABSENT) else 0
        if guest is not Guest.ABSENT:
            record.was_saved = guest in (Guest.SAVED, Guest.CHANGING)
        if self.cluster.runs(frozenset([n])):
            record.left_s -= elapsed_s
            if record.booting_s is not None:
                record.booting_s += elapsed_s

    def finished(self, verb: str, nodes: Nodes, refusal: Refusal | None) -> None:
        records = [self.nodes[n] for n in nodes]
        was_withdrawn = verb == "start" and not any(r.purposes for r in records)
        for record in records:
            record.refusal = "" if refusal is None or was_withdrawn else str(refusal)
            record.retry_s = 0 if not refusal or was_withdrawn else 1 if refusal.is_brief else RETRY_S
            record.has_turn |= verb == "start" and refusal is None and not was_withdrawn

        if verb == "start" and refusal and refusal.is_final and self.cluster.all_hosts_answer:
            for job in list(self.jobs):
                if job.state == "CONFIGURING" and job.nodes == nodes:
                    self.fail(job, str(refusal))
            for record in records:
                record.refusal, record.retry_s = "", 0

    def is_free(self, nodes: Nodes) -> bool:
        """Returns whether the nodes may get a command now."""
        return not self.effects.under_way(nodes) and all(self.nodes[n].retry_s <= 0 for n in nodes)

    # ---- turns ----

    def groups(self) -> list[Nodes]:
        """Returns the sets of nodes that start together. Only an administrator can make two jobs overlap in part."""
        groups: list[Nodes] = []
        for nodes in {job.nodes for job in self.jobs if job.nodes}:
            groups = [g for g in groups if not g & nodes] + [nodes.union(*(g for g in groups if g & nodes))]
        return sorted(groups, key=min)

    def serve(self, group: Nodes, jobs: list[Job], nodes: dict[int, Node]) -> None:
        records, runs = [self.nodes[n] for n in group], self.cluster.runs(group)
        live = [job for job in jobs if job.state != "COMPLETING"]
        for job in live:
            if job.state == "CONFIGURING" and self.cluster.most_run_time_s < min(job.limit_min, UNLIMITED_MIN) * 60:
                self.fail(job, f"the grant allows a time limit of at most {self.cluster.most_run_time_s // 60} minutes")
                return

        purposes = {self.purpose(job) for job in live or jobs}
        needed_s = max(self.estimate_s(job) for job in live or jobs)
        has_grown = needed_s > 2 * max(BRIEF_TURN_S, min(r.left_s for r in records))

        if runs:
            self.ping_if_behind(frozenset(n for n in group if not nodes[n].is_drained), jobs, nodes)
        if runs and not live:
            return

        # A start that joins a turn can't shorten its estimate, so the turn of jobs that have gone must end first.
        has_begun = any(job.state != "CONFIGURING" for job in live)
        is_outdated = any(r.purposes and purposes.isdisjoint(r.purposes) for r in records)
        if not has_begun and (is_outdated or (has_grown and not runs and any(r.purposes for r in records))):
            self.save(group)
            return

        is_covered = all(purposes.issubset(r.purposes) and r.has_turn for r in records)
        if not (is_covered and runs and not has_grown) and self.is_free(group):
            self.start(group, purposes, needed_s)
        elif "start" in self.effects.under_way(group) and not any(r.purposes for r in records):
            self.save(group)  # the stop has overtaken the start that it was to withdraw

        if runs and all(r.has_turn for r in records) and all(nodes[n].responds for n in group):
            for job in live:
                self.effects.release(job.id)

    def ping_if_behind(self, group: Nodes, jobs: list[Job], nodes: dict[int, Node]) -> None:
        """Without this, slurmctld takes minutes to repeat what a node has missed while it was saved."""
        is_behind = any(self.records[job.id].ending_s >= PING_EVERY_S for job in jobs)
        if (is_behind or not all(nodes[n].responds for n in group)) and any(self.nodes[n].ping_s <= 0 for n in group):
            self.slurm.ping(group)
            for n in group:
                self.nodes[n].ping_s = PING_EVERY_S

    def start(self, group: Nodes, purposes: set[str], needed_s: float) -> None:
        turn = self.cluster.turns.get(min(group))
        used_s = turn.used_s if turn and self.nodes[min(group)].has_turn else 0
        for n in group:
            self.nodes[n].purposes, self.nodes[n].left_s = sorted(purposes), needed_s
        run_time_s = min(math.ceil(used_s + needed_s), self.cluster.most_run_time_s)
        self.effects.give("start", group, "--run-time", f"{run_time_s}s")

    def save(self, nodes: Nodes) -> None:
        """Ends the nodes' turn, or withdraws their start."""
        if self.effects.under_way(nodes) <= {"start"} and all(self.nodes[n].retry_s <= 0 for n in nodes):
            self.forget_turn(nodes)
            self.effects.give("stop", nodes, "--save")

    def forget_turn(self, nodes: Nodes) -> None:
        for n in nodes:
            self.nodes[n].purposes, self.nodes[n].has_turn = [], False

    def save_empty(self, empty: set[int]) -> None:
        """Saves the nodes of one turn with one command, since only that withdraws their start."""
        turns = collections.defaultdict(set)
        for n in empty:
            record, one = self.nodes[n], frozenset([n])
            is_in_use = record.purposes or self.cluster.guest(n) is Guest.RUNNING or self.effects.under_way(one)
            if is_in_use and (record.empty_s >= LINGER_S or not self.cluster.runs(one)):
                turns[tuple(record.purposes)].add(n)
        for nodes in turns.values():
            self.save(frozenset(nodes))

    # ---- what users see ----

    def count_time(self, job: Job, elapsed_s: float, runs: bool) -> None:
        """Extends the time limit by the time in which the job couldn't run. A requeued job gets its own limit back."""
        record = self.records[job.id]
        if job.state == "RUNNING" and runs:
            record.ran_s += elapsed_s
        elif job.state == "RUNNING":
            record.paused_s += elapsed_s
        elif job.state == "COMPLETING":
            record.ending_s += elapsed_s
        elif job.state in ("PENDING", "CONFIGURING"):
            record.ran_s = record.paused_s = record.ending_s = 0

        minutes = math.ceil(record.paused_s / 60) - record.added_min
        if minutes and job.state != "COMPLETING" and job.limit_min < UNLIMITED_MIN and self.slurm.extend(job, minutes):
            record.added_min += minutes
            self.jobs[self.jobs.index(job)] = dataclasses.replace(job, limit_min=job.limit_min + minutes)

    def why_it_waits(self, job: Job) -> str:
        if job.state == "PENDING" or not job.nodes or self.cluster.runs(job.nodes):
            return ""
        turn = self.cluster.turns.get(min(job.nodes))
        if any(self.cluster.guest(n) is Guest.ABSENT for n in job.nodes):
            return "the host of a node doesn't answer"
        if turn and turn.why:
            return f"{turn.state}, since {turn.why}"
        return self.nodes[min(job.nodes)].refusal

    def explain(self, job: Job, why: str) -> None:
        """Puts the reason after the user's own comment."""
        own, mark, _ = job.comment.partition(MARK)
        comment = f"{own.rstrip()} {MARK}{why}".lstrip() if why else own.rstrip() if mark else own
        if comment != job.comment and job.state != "COMPLETING":
            self.slurm.set_comment(job, comment)

    def fail(self, job: Job, why: str) -> None:
        self.explain(job, why)
        self.slurm.fail(job, why)
        self.jobs.remove(job)

    def admit_if_short(self, job: Job) -> None:
        """Gives a short job the nodes that are kept free, unless it is a part of a sweep or an array."""
        lacks_nodes = job.state == "PENDING" and job.reason.startswith(("Resources", "Priority", "Nodes required"))
        is_alone = self.sweeps[self.purpose(job)] <= max(job.cpus, self.cluster.vcpus)
        if lacks_nodes and is_alone and job.partition == "batch" and job.limit_min <= SHORT_MOST_MIN:
            self.slurm.set_partition(job, "short")

    # ---- lost and new nodes ----

    def look_after(self, n: int, node: Node, is_taken: bool) -> bool:
        """Keeps Slurm's state of a node true. Returns whether the node is in service."""
        record, guest = self.nodes[n], self.cluster.guest(n)
        if guest in (Guest.OFF, Guest.ABSENT) and not node.is_down:
            if record.missing_s >= self.patience_s(n, is_taken) and (is_taken or not node.is_drained):
                record.has_lost_jobs |= is_taken
                self.slurm.set_down(n, self.why_it_is_down(n))
            return False

        if node.responds and not node.is_down:
            record.booting_s, record.has_lost_jobs = None, False
        if node.is_left_to_admin:
            return not node.is_down
        if node.is_down or record.booting_s is not None:
            if node.is_down and node.reason != MARK + self.why_it_is_down(n):
                self.slurm.set_reason(n, self.why_it_is_down(n))
            self.bring_back(n)
            return False

        if not node.responds and not is_taken and guest is Guest.SAVED and not self.effects.under_way(frozenset([n])):
            self.slurm.set_idle(n)  # slurmctld has asked it in vain, as it does after each restart
        return True

    def patience_s(self, n: int, is_taken: bool) -> float:
        if self.cluster.guest(n) is Guest.OFF or self.cluster.all_hosts_answer or not is_taken:
            return OFF_MOST_S if self.nodes[n].booting_s is None else 0
        return REBOOT_MOST_S if self.nodes[n].was_saved else SILENT_MOST_S

    def why_it_is_down(self, n: int) -> str:
        if self.cluster.guest(n) is Guest.ABSENT and not self.cluster.all_hosts_answer:
            return "a host doesn't answer"
        return self.nodes[n].refusal or ("it is yet to boot" if n in self.cluster.guests else "it is yet to be made")

    def bring_back(self, n: int) -> None:
        record, guest, one = self.nodes[n], self.cluster.guest(n), frozenset([n])
        if record.booting_s is None and record.purposes and self.effects.under_way(one) == {"start"}:
            self.forget_turn(one)
            self.effects.give("stop", one, "--force")
        if guest in (Guest.ABSENT, Guest.CHANGING) or not self.is_free(one):
            return

        if record.booting_s is None and guest is Guest.SAVED and not record.has_lost_jobs:
            self.slurm.set_idle(n)
        elif record.booting_s is None:
            self.forget_turn(one)
            record.booting_s, record.has_lost_jobs = 0, False
            self.effects.give("stop", one, "--force")
        elif record.booting_s > BOOT_MOST_S:
            record.booting_s = 0
            self.effects.give("rebuild", one, "--yes")
        elif guest is not Guest.RUNNING:
            self.start(one, {"booting"}, BRIEF_TURN_S)

    def make_missing_node(self) -> None:
        """Makes a few nodes at a time, since all of them together wouldn't fit into the hosts."""
        everything = frozenset(range(1, self.cluster.most_nodes + 1))
        missing = everything - self.cluster.guests.keys()
        new = sum(self.nodes[n].booting_s is not None for n in everything - missing)
        if not missing or not self.cluster.all_hosts_answer or new >= NEW_AT_ONCE:
            return

        n = min(missing)
        is_gone = self.nodes[n].booting_s is not None or self.nodes[n].missing_s >= 2 * OFF_MOST_S
        if is_gone and self.is_free(frozenset([n])) and "rebuild" not in self.effects.under_way(everything):
            self.nodes[n] = NodeRecord(refusal=self.nodes[n].refusal)
            self.effects.give("rebuild", frozenset([n]), "--yes")
