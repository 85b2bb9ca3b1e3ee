"""What is judged of a whole lab: that no guest runs twice, that processes neither end nor grow, and what is left."""
import collections
import contextlib
import os
from pathlib import Path

from model import HOME
from observe import domains_on, env_of
from stage import call, clock, wait_for

Process = collections.namedtuple("Process", "host role supervisor pid")
Sample = collections.namedtuple("Sample", "commands mib descriptors")
WARM_AFTER = 2500  # commands of its lab, within which a process's caches and bounded tables fill
MIB_MOST = 48
TRIMS_WITHIN = 15  # seconds; until then, memory that a process has freed may still be resident
WARM_MIB_AWAY = 16  # Few guests go abroad, so a peer there is still filling its tables; one at home has 26 to 30.


def running_twice(world):
    def running():
        return [(domain["name"], domain["uuid"], host.name, domain["domid"]) for host in world.lab.hosts
                for domain in domains_on(host) if domain["state"] == "running"]

    def repeated(domains):
        return {name for (name, _), n in collections.Counter(domain[:2] for domain in domains).items() if n > 1}

    first = running()
    return repeated(first) and repeated(set(first) & set(running()))  # One look may straddle a migration.


def growth(samples, warm_mib=0):
    """Says what hasn't levelled off, or None. The samples are taken at rest, when the hosts are empty."""
    before, last = samples[max(0, len(samples) - 2)], samples[-1]
    if last.mib > MIB_MOST:
        return f"it has {last.mib:.0f} MiB"
    if before.commands < WARM_AFTER:
        return None
    if last.mib > 1.1 * max(before.mib, warm_mib) + 2:
        return f"it grew from {before.mib:.1f} to {last.mib:.1f} MiB"
    if last.descriptors > before.descriptors + 10:
        return f"its descriptors rose from {before.descriptors} to {last.descriptors}"


class Processes:
    def __init__(self, world):
        self.world = world
        self.born, self.cpu = {}, {}  # by Process: after how many commands; seconds
        self.samples = collections.defaultdict(list)

    def living(self):
        for host in self.world.lab.hosts:
            if not (supervisor := host.proc):
                continue
            yield Process(host.name, "supervisor", supervisor.pid, supervisor.pid)
            for pid in Path(f"/proc/{supervisor.pid}/task/{supervisor.pid}/children").read_text().split():
                for word in {"agent", "peer-child"} & set(Path(f"/proc/{pid}/cmdline").read_text().split("\0")):
                    yield Process(host.name, word.removesuffix("-child"), supervisor.pid, pid)

    def watch(self):
        with contextlib.suppress(OSError):  # A mishap may be ending one.
            for process in self.living():
                stat = Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()
                self.cpu[process] = (int(stat[11]) + int(stat[12])) / os.sysconf("SC_CLK_TCK")
                self.born.setdefault(process, self.world.given.total())

    def sample(self, settles=False):
        if settles:
            clock.sleep(TRIMS_WITHIN)
        self.watch()
        for process in self.living():
            _, resident, of_files, *_ = map(int, Path(f"/proc/{process.pid}/statm").read_text().split())
            mib = (resident - of_files) * os.sysconf("SC_PAGESIZE") / (1 << 20)
            age = self.world.given.total() - self.born[process]
            self.samples[process].append(Sample(age, mib, len(os.listdir(f"/proc/{process.pid}/fd"))))

    def judge(self):
        for (host, role, _), lives in collections.Counter(process[:3] for process in self.born).items():
            if lives > 1:
                self.world.fail(host, f"its {role} has ended by itself")
        for process, samples in self.samples.items():
            is_seldom_used = process.role == "peer" and process.host not in HOME
            if why := growth(samples, WARM_MIB_AWAY if is_seldom_used else 0):
                self.world.fail(process.host, f"its {process.role} doesn't level off: {why}")

    def report(self):
        """Lines about the processes that have lived longest."""
        first = min(self.born[process] for process in self.living() if process.host in HOME)
        return [f"seed {self.world.seed}, {process.role} of {process.host} at rest: "
                + ", ".join(f"{sample.mib:.1f} MiB after {sample.commands} commands"
                            for sample in self.samples[process])
                for process in self.living() if self.born[process] <= first]


def leftovers(world, removed):
    for host in world.lab.hosts:
        status = call(host.socket, "status", {})
        if status["handovers"]["active"]:
            yield f"{host.name} has a migration"
        for operation in call(host.socket, "operation.list", {}):
            if operation["state"] == "running":
                yield f"{host.name} runs {operation['kind']} {operation.get('subject')}"

        for replicated in call(host.socket, "env.replicas", {})["environments"]:
            if replicated["environment"] in removed:
                yield f"{host.name} has replicas of {replicated['environment']}"

        copies = [copy for copy in call(host.socket, "disk.list", {})["disks"] if copy["kind"] != "old"]
        guests = call(host.socket, "guests", {"off": 1, "unmanaged": 1})
        removable = [env for env in call(host.socket, "env.list", {}) if world.home or env["home"] != "home"]
        for entry in copies + guests + removable:
            if env_of(entry["name"]) in removed:
                yield f"{host.name} has {entry['name']} {entry.get('state', '')}"


def check_leftovers(world, removed):
    with contextlib.suppress(AssertionError):
        wait_for("nothing is left", lambda: not any(leftovers(world, removed)), 90, 1)
    for text in leftovers(world, removed):
        world.fail("hosts", f"left over: {text}")
