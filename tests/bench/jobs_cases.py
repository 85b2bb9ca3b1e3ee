"""jobs_cases.py: the cases of bench_jobs.py, as experiments of the simulator (tests/sim/README.md)."""
import random
from typing import Collection, NamedTuple

from jobs_streams import SITES, SITE_CPUS, Job, Stream, estimate

HOSTS, HOST_CPUS, HOST_GIB, DOM0_GIB = 4, 64, 256, 4
SCALE = HOSTS * HOST_CPUS // SITE_CPUS  # CPUs for each of a stream's
ALL_CPUS = SITES * HOSTS * HOST_CPUS

# What only Violin pays. tests/bench/README.md says where each figure is from.
START_S, STOP_S = 3, 3
DISK_GIB = 2
IDLE_MIB, IDLE_PART = 256, 1 / 64  # of its memory, that a saved node has in use
STORAGE_GB_S = 2
# These can be made free, to see how much of a delay each causes.
COSTS = ["starts", "copies", "saving", "migrations"]


class Case(NamedTuple):
    is_busy: bool = False
    has_all_jobs: bool = False
    vcpus: int = 16  # of a node
    memory_pct: int = 0  # of what goes with a job's CPUs; 0 draws 10 to 90 for each job
    talk: str = "syncs 10 exchange 1MB/s"
    has_equal_turns: bool = True
    aim: float = 0  # of the delay, as a part of the best queue's


CASES = {
    "busy": Case(is_busy=True, aim=0.5),
    "busy-full": Case(is_busy=True, memory_pct=90, aim=0.7),
    "small": Case(aim=0.9),
    "whole": Case(vcpus=HOST_CPUS, aim=1.1),
    "busy-all": Case(is_busy=True, has_all_jobs=True, aim=1.0),
    "chatty": Case(talk="syncs 500 exchange 20MB/s"),
    "small-full": Case(memory_pct=90),
    "busy-unequal": Case(is_busy=True, has_equal_turns=False),
}


def nodes_of(case: Case, cpus: int) -> int:
    return max(1, cpus * SCALE // case.vcpus)


def asked_for(case: Case, number: int, job: Job) -> int:
    return job.asked if case.has_all_jobs else estimate(number, job.seconds)


def experiment(case: Case, stream: Stream, is_exact: bool, free: Collection[str] = ()) -> list[str]:
    """Each job is a start of saved nodes, which fill its site's hosts from one of them on."""
    link = "1000Gb/s" if "migrations" in free else "10Gb/s"
    lines = ["name case", "run 999h", f"link {link}", f"wan {link} 10ms", "place",
             f"dom0 2% copying 100% memory {DOM0_GIB}GB", f"storage {1000 if 'saving' in free else STORAGE_GB_S}GB/s"]
    lines += [f"guests start {START_S}s stop {STOP_S}s"] * ("starts" not in free)
    lines += ["equal-turns"] * case.has_equal_turns + ["quick"] * (not is_exact)
    lines += [f"domain D{site} hosts {HOSTS} cpus {HOST_CPUS} memory {HOST_GIB - DOM0_GIB}GB" for site in range(SITES)]

    for n, (site, job) in enumerate((site, job) for site, jobs in enumerate(stream) for job in jobs):
        pct = case.memory_pct or random.Random(-n - 1).randrange(10, 91)
        mib = 1024 * HOST_GIB * case.vcpus * pct // (100 * HOST_CPUS)
        asked = asked_for(case, n, job)
        copied = "saved 1MB" if "copies" in free else f"data {DISK_GIB}GB saved {IDLE_MIB + IDLE_PART * mib:.0f}MB"
        lines += [f"environment J{n} in D{site} guests {nodes_of(case, job.cpus)} vcpus {case.vcpus} "
                  f"start {job.start}s run-time {asked}s memory {mib}MB maximum {mib}MB used {mib * 3 / 4}MB "
                  f"{copied} on {n % HOSTS + 1} dirty 50MB/s spins {case.talk} anywhere",
                  f"stage J{n} for {job.seconds}s"]
    return lines
