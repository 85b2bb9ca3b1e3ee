"""What is judged of a whole lab: that no guest runs twice, that processes neither end nor grow, and what is left."""
import collections
import contextlib
import os
import statistics
from pathlib import Path

from lab import call, wait_for
from observe import domains_on, env_of

Sample = collections.namedtuple("Sample", "commands mib descriptors")
WARM_AFTER = 2500  # commands of its lab, within which a process's caches and bounded tables fill
MIB_MOST = 96


def running_twice(world):
    def running():
        return [(domain["name"], domain["uuid"], host.name, domain["domid"]) for host in world.lab.hosts
                for domain in domains_on(host) if domain["state"] == "running"]

    def repeated(domains):
        return {name for (name, _), n in collections.Counter(domain[:2] for domain in domains).items() if n > 1}

    first = running()
    return repeated(first) and repeated(set(first) & set(running()))  # One look may straddle a migration.


def growth(samples):
    """Says what hasn't levelled off, or None. Work under way makes peaks, so the lower quartiles are compared."""
    if statistics.median(sample.mib for sample in samples[-20:]) > MIB_MOST:
        return f"it has more than {MIB_MOST} MiB"
    if samples[-1].commands - samples[0].commands < WARM_AFTER:
        return None

    for unit, slack in ("mib", 2), ("descriptors", 100):
        _, middle, last = levels(samples, unit)
        if last > 1.1 * middle + slack:
            return f"its {unit} rose from {middle:.0f} to {last:.0f} in the last third of its life"


def levels(samples, unit):
    values, third = [getattr(sample, unit) for sample in samples], len(samples) // 3
    return [sorted(values[i * third:(i + 1) * third])[third // 4] for i in range(3)]


class Processes:
    def __init__(self, world):
        self.world = world
        self.samples = collections.defaultdict(list)  # by host, role, supervisor and process id
        self.cpu = {}  # seconds, likewise

    def sample(self):
        for host in self.world.lab.hosts:
            if supervisor := host.proc:
                with contextlib.suppress(OSError):
                    children = Path(f"/proc/{supervisor.pid}/task/{supervisor.pid}/children").read_text().split()
                    for pid in supervisor.pid, *children:
                        self.sample_one(host, supervisor.pid, pid)

    def sample_one(self, host, supervisor, pid):
        words = Path(f"/proc/{pid}/cmdline").read_text().split("\0")
        role = "supervisor" if pid == supervisor else next((w for w in words if w in ("agent", "peer-child")), None)
        _, resident, of_files, *_ = map(int, Path(f"/proc/{pid}/statm").read_text().split())
        stat = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()

        if role:
            key = host.name, role.removesuffix("-child"), supervisor, pid
            mib = (resident - of_files) * os.sysconf("SC_PAGESIZE") / (1 << 20)
            sample = Sample(self.world.given.total(), mib, len(os.listdir(f"/proc/{pid}/fd")))
            self.samples[key].append(sample)
            self.cpu[key] = (int(stat[11]) + int(stat[12])) / os.sysconf("SC_CLK_TCK")

    def judge(self):
        for (host, role, _), lives in collections.Counter(key[:3] for key in self.samples).items():
            if lives > 1:
                self.world.fail(host, f"its {role} has ended by itself")
        for (host, role, _, _), samples in self.samples.items():
            if why := growth(samples):
                self.world.fail(host, f"its {role} doesn't level off: {why}")

    def report(self):
        """Lines about the processes that have lived through the whole run."""
        longest = max(map(len, self.samples.values()))
        return [f"seed {self.world.seed}, {role} of {host}: "
                + ", ".join(f"{mib:.1f}" for mib in levels(samples, "mib")) + " MiB"
                for (host, role, _, _), samples in self.samples.items() if len(samples) == longest >= 3]


def leftovers(world, removed):
    for host in world.lab.hosts:
        status = host.status()
        if status["handovers"]["active"]:
            yield f"{host.name} has a migration"
        for operation in call(host.socket, "operation.list", {}):
            if operation["state"] == "running":
                yield f"{host.name} runs {operation['kind']} {operation.get('subject')}"

        copies = [copy for copy in call(host.socket, "disk.list", {})["disks"] if copy["kind"] != "old"]
        for entry in copies + call(host.socket, "guests", {"off": 1, "unmanaged": 1}) + host.json("env", "list"):
            if env_of(entry["name"]) in removed:
                yield f"{host.name} has {entry['name']} {entry.get('state', '')}"


def check_leftovers(world, removed):
    with contextlib.suppress(AssertionError):
        wait_for("nothing is left", lambda: not any(leftovers(world, removed)), 90, 1)
    for text in leftovers(world, removed):
        world.fail("hosts", f"left over: {text}")
