"""Jobs with a `run-time` want more CPUs than there are, while hosts fail and are drained. Half of that hits the
representative. Two of the jobs are starts in one cluster, whose nodes lack memory on small hosts, and are left idle,
saved or off between their turns. Once the hosts have had the time to notice a mishap, none of this may last:

- Jobs that aren't parked want more CPUs than their host has.
- A job is parked or waits while its CPUs and memory are free, or only some of its nodes are parked.
- Idle nodes keep their turn.
- A job is saved in part, or for longer than another job has a turn.
- A node of a job on a declared bridge is on another bridge, although its host has that one.
- `violin queue` differs from what the hypervisors show.
- The other domain's own job is parked or waits, unless that domain has promised the home equal turns. It keeps changing
  this promise, and its CPU share, within which visitors may run beside its job.

The cores' own invariants are asked after each of their steps."""
import collections
import contextlib
import random
from pathlib import Path

import checks
import mishaps
from command import Command
from observe import env_of
from plan import PLAN
from scripts import SMALL
from shift import start
from site_loss import await_end
from stage import UNREACHABLE, call, clock, wait_for

WHO = "turns"
LANES = 4  # each has one job at a time; the first one's are long
LOOK_EVERY = 3  # seconds, as are these
NOTICED_WITHIN = 40  # a lease, and the time for which a new representative listens
WRONG_FOR = 30
UNDER_WAY_FOR = 90  # a start or a migration
UNDER_WAY = "starting", "migrating"
IDLE_FOR = 400  # a new turn lasts for five minutes
CLUSTER, CLUSTER_JOBS = "group", ("1-2", "3-4")
LARGEST_MIB = 2400  # of its nodes, whose saves and migrations must end within UNDER_WAY_FOR

Node = collections.namedtuple("Node", "name host is_parked is_busy bridge")
Promise = collections.namedtuple("Promise", "has_equal_turns share_pct")
NO_PROMISE = Promise(False, 0)
PROMISES = NO_PROMISE, NO_PROMISE, Promise(False, 50), Promise(True, 0)


def cpus_of(host):
    return PLAN.sizes[host.n][0]


def give_bridge(hosts, name):
    """See tests/sim/orders/lans.c."""
    for host in hosts:
        Path(host.dir, "bridges", name).mkdir(parents=True)


def mib_of(host):
    return PLAN.sizes[host.n][1]


def nodes_on(host):
    domains = [dict(word.split("=", 1) for word in text.split()) for text in host.sim("list").split(";") if text]
    return [Node(domain["name"], host, domain["parked"] != "0", domain["cpu"] != "0", domain.get("bridge"))
            for domain in domains if domain["state"] == "running" and domain["incoming"] == "0"]


class Job:
    """`name` is as in the queue, such as "group[1-2]"."""

    def __init__(self, name, domain, size, vcpus, mib=128):
        self.name, self.domain, self.size, self.vcpus, self.mib = name, domain, size, vcpus, mib
        self.env, _, self.node_list = name.rstrip("]").partition("[")
        self.is_idle = False  # its nodes don't compute
        self.nodes, self.worked_s = [], 0
        self.stopped_on = []  # the host of each node, while it waits for a start
        self.lan = []  # the hosts that have its declared bridge, which has its name
        self.declared_at = 0
        self.is_ordered = False  # it should wait or have its turn, since no command is changing it

    def has(self, guest):
        env, _, number = guest.partition("-")
        return env == self.env and (not self.node_list or number in self.node_list.split("-"))

    @property
    def parked(self):
        return [node for node in self.nodes if node.is_parked]


class Scene:
    """The jobs at one moment. `rows` is the queue, by name."""

    def __init__(self, jobs, rows, home, drained, promise):
        self.jobs, self.rows, self.home, self.drained, self.promise = jobs, rows, home, drained, promise
        self.users = collections.defaultdict(list)  # by host: the job of each node that isn't parked
        for job in jobs:
            has_turn = not job.is_idle or rows.get(job.name, {}).get("state") == "running"
            for node in job.nodes:
                self.users[node.host] += [job] * (has_turn and not node.is_parked)

    def free_cpus(self, host):
        return cpus_of(host) - sum(job.vcpus for job in self.users[host])

    def are_free(self, job, hosts):
        return all(n * job.vcpus <= self.free_cpus(host) for host, n in collections.Counter(hosts).items())

    def seats(self, job, host):
        """A quarter of the host's memory is left for dom0, and for what Violin keeps free."""
        taken_mib = sum(other.mib for other in self.jobs for node in other.nodes if node.host is host)
        return max(0, min(self.free_cpus(host) // job.vcpus, (mib_of(host) * 3 // 4 - taken_mib) // job.mib))

    def has_room(self, job):
        if job.stopped_on:
            return all(host is not self.drained and n <= self.seats(job, host)
                       for host, n in collections.Counter(job.stopped_on).items())
        return sum(self.seats(job, host) for host in self.home if host is not self.drained) >= job.size

    def faults_of(self, job):
        row = self.rows.get(job.name, {"state": "missing"})
        shown = "parked" if job.parked else "running" if job.nodes else "waiting"
        is_split = len({node.host in self.home for node in job.nodes}) > 1  # Each domain decides for its part.
        are_cpus_kept = any(other["state"] in UNDER_WAY for other in self.rows.values())
        is_behind_reservation = "reserved" in row.get("why", "")

        if row["state"] in UNDER_WAY:
            yield f"{job.name} is {row['state']}", UNDER_WAY_FOR
        if row["state"] in UNDER_WAY or is_split:
            return
        if row["state"] == "saved":
            yield from self.faults_of_saved(job)
            return
        if row["state"] != shown:
            yield f"{job.name} is {shown}, but in the queue it is {row['state']}", WRONG_FOR
        if job.parked and job.parked != job.nodes:
            yield f"only a part of {job.name} is parked", WRONG_FOR
        if job.parked and self.are_free(job, [node.host for node in job.parked]):
            yield f"{job.name} is parked while its CPUs are free", WRONG_FOR
        if not job.nodes and not are_cpus_kept and not is_behind_reservation and self.has_room(job):
            yield f"{job.name} waits while CPUs are free for it", WRONG_FOR

    def faults_of_saved(self, job):
        if job.nodes:
            yield f"{job.name} is saved, but some of its nodes have domains", UNDER_WAY_FOR
        if all(row["state"] == "saved" for row in self.rows.values()):
            yield f"{job.name} is saved, and no job needs its memory", UNDER_WAY_FOR

    def faults_of_lenders(self, job):
        """The lender has only this job, so only visitors can be in its way."""
        if not self.promise.has_equal_turns and job.parked:
            yield f"{job.name} is parked for a visitor", WRONG_FOR
        if not self.promise.has_equal_turns and not job.nodes:
            yield f"{job.name} waits for a visitor", WRONG_FOR

    def is_within_share(self, host):
        visiting = sum(job.vcpus for job in self.users[host] if host not in job.domain)
        return host not in self.home and 100 * visiting <= self.promise.share_pct * cpus_of(host)

    def faults(self):
        """Pairs of what is wrong, and for how many seconds it may be."""
        for host, users in list(self.users.items()):
            if len(set(users)) > 1 and self.free_cpus(host) < 0 and not self.is_within_share(host):
                yield f"{' and '.join(sorted({job.name for job in users}))} share the CPUs of {host.name}", WRONG_FOR
        for job in self.jobs:
            if job.is_idle and self.rows.get(job.name, {}).get("state") == "running":
                yield f"{job.name} is idle, and keeps its turn", IDLE_FOR
            if job.is_ordered and not job.is_idle:
                yield from self.faults_of(job) if job.domain is self.home else self.faults_of_lenders(job)


class Turns:
    def __init__(self, world):
        self.world, self.dice = world, random.Random(f"{world.seed} {WHO}")
        self.jobs, self.removed, self.drained = [], set(), None
        self.wrong_since, self.rows, self.representative = {}, {}, world.home[0]
        self.drain_changed_at, self.promise = 0, NO_PROMISE

    # ---- commands

    def give(self, words, hosts=None):
        host = self.dice.choice([host for host in hosts or self.world.home if host.proc] or self.world.home)
        command = Command(host, words).end()
        self.world.log(WHO, command)
        self.world.note("commands for jobs")
        assert not command.hung, f"it hangs: {command}"
        return command

    def must(self, words, hosts=None):
        wait_for(words, lambda: self.give(words, hosts).ok, 300, 5)

    def set_mode(self, mode):
        for domain in self.world.home, self.world.away:
            if domain:
                self.must(f"mode --domain {mode}", domain)

    def set_promise(self, promise):
        turns = "yes" if promise.has_equal_turns else "no"
        self.must(f"federate home --equal-turns {turns} --cpu-share {promise.share_pct}", self.world.away)
        self.promise = promise

    def change_promises(self):
        """Meanwhile the lender takes visitors on all its CPUs."""
        limit = call(self.world.away[0].socket, "domains", {})["domains"][0]["limit_cpu_pct"]
        self.must(f"federate home --cpu {100 * sum(map(cpus_of, self.world.away))}", self.world.away)
        while not self.world.ending.wait(self.dice.uniform(2, 5) * WRONG_FOR):
            self.set_promise(self.dice.choice(PROMISES))

        self.set_promise(NO_PROMISE)
        self.must(f"federate home --cpu {limit}", self.world.away)

    # ---- the jobs' owners

    def was_disturbed_since(self, moment):
        return self.world.mishaps_since(moment - NOTICED_WITHIN) or self.drain_changed_at > moment or self.drained

    def running_order(self, host, job):
        return next((operation for operation in call(host.socket, "operation.list", {})
                     if operation.get("subject") == job.name and operation["state"] == "running"), None)

    def await_turn(self, job, words):
        """Returns whether all nodes have come. One order in eight is cancelled if it has to wait."""
        command = self.give(f"{words} --timeout 5", job.lan or job.domain)
        gives_up_at = command.began + self.dice.choice([20] + [float("inf")] * 7)

        job.is_ordered = True
        while not self.world.ending.wait(LOOK_EVERY) and clock.monotonic() < gives_up_at:
            with contextlib.suppress(*UNREACHABLE):
                if not self.running_order(command.host, job):
                    clock.sleep(LOOK_EVERY)
                    has_come = len(job.nodes) == job.size
                    assert has_come or self.was_disturbed_since(command.began), f"no turn has come of {command}"
                    return has_come

        job.is_ordered = False
        wait_for(f"the order for {job.name} has ended", lambda: self.cancel(command.host, job), 300, 5)
        return False

    def cancel(self, host, job):
        if operation := self.running_order(host, job):
            self.give(f"operation cancel {operation['id']}", [host])
        return not operation

    def exists(self, job):
        """A saved node has no domain, and neither has one that is being restored."""
        return job.nodes or self.rows.get(job.name, {}).get("state") in ("saved", "starting")

    def work(self, job, need_s):
        job.stopped_on, job.worked_s = [], 0
        while job.worked_s < need_s and self.exists(job) and not self.world.ending.wait(LOOK_EVERY):
            pass
        job.is_ordered = False

    def hosts_of(self, job):
        return [host for host in self.world.home for guest in call(host.socket, "guests", {"off": 1})
                if job.has(guest["name"])]

    def start_again(self, job, need_s):
        self.must(f"env stop {job.name} --force")
        job.stopped_on = self.hosts_of(job)
        if len(job.stopped_on) == job.size and self.await_turn(job, f"env start {job.name}"):
            self.work(job, need_s)

    def remove(self, job):
        def is_gone():
            self.give(f"env remove {job.env} --force --yes", job.domain)
            return not any(env["name"] == job.env for host in job.domain
                           for env in call(host.socket, "env.list", {}))

        job.is_ordered = False
        wait_for(f"{job.name} is gone", is_gone, 300, 10)
        self.jobs.remove(job)
        self.removed.add(job.env)

    def draw_job(self, name, domain, lender=()):
        """It fits the domain, and needs much of it. Each of its nodes also fits a host of the lender."""
        vcpus = min(max(map(cpus_of, hosts)) for hosts in (domain, lender) if hosts) // self.dice.choice([1, 2])
        seats = sum(cpus_of(host) // vcpus for host in domain)
        return Job(name, domain, self.dice.randint(1, min(seats, 4)), vcpus)

    def declare(self, job, lacks):
        """Gives the job a bridge on all hosts at home but `lacks`, and returns the option for it."""
        job.lan, job.declared_at = [host for host in self.world.home if host is not lacks], clock.monotonic()
        give_bridge(job.lan, job.name)
        self.world.note("a job on a declared bridge")
        return f" --bridge {job.name}"

    def check_bridges(self, job):
        """A host that is cut off can't prove that it has the LAN."""
        could_prove = not self.world.mishaps_since(job.declared_at - NOTICED_WITHIN)
        for node in job.nodes:
            if node.host not in job.lan or could_prove:
                assert (node.bridge == job.name) == (node.host in job.lan), f"{node.name} is on {node.bridge}"

    def lenders_jobs(self):
        """Their estimates are so long that any visitor would come first by its rank."""
        number = 0
        while not self.world.ending.wait(self.dice.uniform(20, 90)):
            self.jobs.append(job := self.draw_job(f"lender{(number := number + 1)}", self.world.away))
            options = f"--guests {job.size} --vcpus {job.vcpus} {SMALL} --run-time 10h"
            if self.await_turn(job, f"env create {job.name} {options}"):
                self.work(job, self.dice.randrange(60, 180))
            self.remove(job)

    def own_jobs(self, lane):
        number = 0
        while not self.world.ending.wait(self.dice.uniform(1, 20)):
            lender = self.world.away if self.dice.random() < 0.4 else ()
            self.jobs.append(job := self.draw_job(f"job{lane}n{(number := number + 1)}", self.world.home, lender))
            need_s = self.dice.randrange(30, 120) * (1 if lane else 5)
            run_time_s = int(need_s * self.dice.choice([0.5, 1, 2, 4]))
            options = f"--guests {job.size} --vcpus {job.vcpus} {SMALL} --run-time {run_time_s}s"
            options += " --allow away" * bool(lender)
            if (lane + number) % 2:
                options += self.declare(job, lacks=self.world.home[-1] if number % 3 == 0 else None)

            if self.await_turn(job, f"env create {job.name} {options}"):
                self.work(job, need_s)
                if self.dice.random() < 0.4 and not self.world.ending.is_set():
                    with contextlib.suppress(*UNREACHABLE):
                        self.start_again(job, need_s)
            self.remove(job)

    # ---- several jobs in one cluster

    def make_cluster(self):
        """Returns its jobs. Each fits the largest host, which may lack the memory for both."""
        largest = max(self.world.home, key=cpus_of)
        vcpus, mib = cpus_of(largest) // 2, min(mib_of(largest) * 3 // 10, LARGEST_MIB)
        self.must(f"env create {CLUSTER} --guests 4 --vcpus {vcpus} --kernel vmlinuz --memory {mib}")
        self.must(f"env stop {CLUSTER}")
        return [Job(f"{CLUSTER}[{nodes}]", self.world.home, 2, vcpus, mib) for nodes in CLUSTER_JOBS]

    def await_start(self, job, run_time_s):
        """Returns whether the job runs. One start in eight is given up if it has to wait."""
        with contextlib.suppress(*UNREACHABLE):
            job.stopped_on = self.hosts_of(job)
        command = self.give(f"env start {CLUSTER} {job.node_list} --run-time {run_time_s}s --timeout 5")
        gives_up_at = command.began + self.dice.choice([20] + [float("inf")] * 7)

        job.is_ordered = True
        while not self.world.ending.wait(LOOK_EVERY) and clock.monotonic() < gives_up_at:
            state = self.rows.get(job.name, {}).get("state")
            if state == "running" and len(job.nodes) == job.size:
                return True
            if not state and self.was_disturbed_since(command.began):
                break
        job.is_ordered = False
        return False

    def starts_in_cluster(self, job):
        while not self.world.ending.wait(self.dice.uniform(1, 20)):
            need_s = self.dice.randrange(30, 120)
            has_run = self.await_start(job, need_s * self.dice.choice([1, 4, 40]))
            if has_run:
                job.is_idle = False
                self.work(job, need_s)

            end = self.dice.choice(["--force", "--save", "idle"]) if has_run else "--force"
            self.world.note(f"a start ends with {end}")
            if end == "idle":
                job.is_idle = True
                self.world.ending.wait(self.dice.uniform(30, 120))
            elif end == "--force" or not self.give(f"env stop {CLUSTER} {job.node_list} --save").ok:
                self.must(f"env stop {CLUSTER} {job.node_list} --force")
            job.is_idle &= end == "idle"

    # ---- looking

    def look_at_nodes(self):
        """Each node wants all its CPUs, unless its job is idle. Returns whether all hosts have answered."""
        nodes, is_whole = [], True
        for host in self.world.lab.hosts:
            try:
                nodes += nodes_on(host)
            except UNREACHABLE:
                is_whole = False

        for job in list(self.jobs):
            job.nodes = [node for node in nodes if job.has(node.name)]
            self.check_bridges(job)
            job.worked_s += LOOK_EVERY * (bool(job.nodes) and not job.parked)
            for node in job.nodes:
                with contextlib.suppress(*UNREACHABLE):
                    if node.is_busy == job.is_idle:
                        node.host.sim(f"load {node.name} cpu={0 if job.is_idle else 100 * job.vcpus}")
        return is_whole

    def look_at_queue(self):
        before, self.rows = self.rows, {}
        with contextlib.suppress(*UNREACHABLE):
            queue = call(self.dice.choice(self.world.home).socket, "queue", {})
            self.representative = self.world.hosts.get(queue.get("representative"), self.representative)
            self.rows = {row["label"]: row for row in queue["jobs"]}

        for name, row in self.rows.items():
            if before.get(name, {}).get("state") != row["state"]:
                self.world.log(WHO, f"{name} is {row['state']} in {row['domain']} {row.get('why', '')}")
                self.world.note(f"a job is {row['state']}")

    def watch(self):
        while not self.world.ending.wait(LOOK_EVERY):
            is_whole = self.look_at_nodes()
            self.look_at_queue()

            now = clock.monotonic()
            is_calm = is_whole and not self.world.mishaps_since(now - NOTICED_WITHIN)
            scene = Scene(self.jobs, self.rows, self.world.home, self.drained, self.promise)
            faults = dict(scene.faults()) if is_calm else {}
            self.wrong_since = {fault: self.wrong_since.get(fault, now) for fault in faults}
            for fault, seconds in faults.items():
                places = {job.name: [node.host.name + "*" * node.is_parked for node in job.nodes] for job in self.jobs}
                assert now - self.wrong_since[fault] <= seconds, f"{fault}, for {seconds} s; * is parked: {places}"

    # ---- mishaps

    def drain(self, host):
        """The rules hold while it is drained, too. Its small nodes must leave if another host is as large."""
        self.world.note("drain")
        self.drained = host
        self.must(f"drain {host.name} --within-domain")
        self.world.ending.wait(2 * WRONG_FOR)
        if any(other is not host and cpus_of(other) >= cpus_of(host) for other in self.world.home):
            wait_for(f"the jobs have left {host.name}",
                     lambda: all(env_of(node.name) == CLUSTER for node in nodes_on(host)))
        self.must(f"undrain {host.name}")
        self.drained, self.drain_changed_at = None, clock.monotonic()

    def cause_mishaps(self, times):
        """The first three are the loss of the representative, a drain, and any other."""
        for turn in range(times):
            if self.world.ending.wait(NOTICED_WITHIN + WRONG_FOR + 10):
                return
            host = self.representative if self.dice.random() < 0.5 else self.dice.choice(self.world.lab.hosts)
            if turn % 3 == 1:
                self.drain(host if host in self.world.home else self.representative)
                continue

            is_loss = turn % 3 == 0
            kind = self.dice.choice((mishaps.PowerCut, mishaps.CutLink) if is_loss else mishaps.OUTAGES)
            outage = kind(self.world, self.dice, self.representative if is_loss else host)
            outage.is_long |= is_loss
            outage.happen()
        self.world.ending.wait(NOTICED_WITHIN + WRONG_FOR + 10)

    def play(self, times):
        self.set_mode("auto")
        self.world.ending.clear()
        self.jobs += (in_cluster := self.make_cluster())
        threads = [start(self.world, self.own_jobs, lane) for lane in range(LANES)] + [start(self.world, self.watch)]
        threads += [start(self.world, self.starts_in_cluster, job) for job in in_cluster]
        if self.world.away:
            threads += [start(self.world, self.lenders_jobs), start(self.world, self.change_promises)]
        self.cause_mishaps(times)
        self.world.ending.set()
        await_end(threads)
        self.remove(in_cluster[0])

        self.set_mode("observe")
        checks.check_leftovers(self.world, self.removed)


def play(world, times):
    """With so many mishaps."""
    if not world.failures:
        await_end([start(world, Turns(world).play, times)])
