"""sharing_cases.py: the cases of bench_sharing.py, as experiments of the simulator (tests/sim/README.md)."""
from typing import NamedTuple

from jobs_streams import SITES, Stream, estimate

# dom0 uses a little CPU, so that a job which wants all CPUs never quite fits.
COMMON = ["dom0 2%", "place"]
TALK = "syncs 10 exchange 1MB/s"
PAPER_CPUS = (1, 2, 4, 8, 64)
# The first site has the oldest CPUs, and lends little.
# The last one has a newer Xen, from which no guest migrates to the others.
MIXED = "features 0 lends 8", "features 1 lends 12", "features 1 xen 1"


class Sites(NamedTuple):
    """Three sites of four hosts with 8 CPUs, and how their jobs behave."""
    streams: tuple[int, ...] = (0, 2, 3, 5)
    vcpus: int = 2
    wan: str = "10Gb/s"
    talk: str = TALK
    hosts: tuple[str, ...] = ("",) * SITES


SITES_OF_CASE = {
    "small": Sites(),
    "whole": Sites(vcpus=8),
    "whole-others": Sites(vcpus=8, streams=(1, 4, 6, 7)),
    "slow-link": Sites(wan="1Gb/s"),
    "chatty": Sites(talk="syncs 500 exchange 20MB/s"),
    "speeds": Sites(hosts=("slow 1 60%",) * SITES),
    "mixed": Sites(hosts=MIXED),
}


def of_stream(sites: Sites, stream: Stream) -> list[str]:
    lines = ["run 240h", "link 10Gb/s", f"wan {sites.wan} 10ms", "equal-turns", *COMMON]
    lines += [f"domain D{site} hosts 4 cpus 8 memory 128GB {sites.hosts[site]}" for site in range(SITES)]
    for site, jobs in enumerate(stream):
        for n, job in enumerate(jobs):
            guests = max(1, job.cpus // sites.vcpus)
            run_time = estimate(sum(map(len, stream[:site])) + n, job.seconds)
            lines += [f"environment J{site}.{n} in D{site} guests {guests} vcpus {sites.vcpus} start {job.start}s "
                      f"run-time {run_time}s "
                      f"memory {2 * sites.vcpus}GB used {sites.vcpus}GB dirty 50MB/s spins {sites.talk} anywhere",
                      f"stage J{site}.{n} for {job.seconds}s"]
    return lines


def of_paper(scenario: str, cpus: int) -> list[str]:
    """The text of tests/sim/experiments/sN.adapt, for hosts and guests of so many CPUs."""
    lines = list(COMMON)
    for line in scenario.splitlines():
        kind = line.split()[0]
        if kind == "domain":
            lines.append(f"{line} cpus {cpus}")
        elif kind == "environment":
            lines.append(line.replace(" size ", f" vcpus {cpus} spins {TALK} size "))
        elif kind in ("link", "stage", "run"):
            lines.append(line)
    return lines


def peaks() -> list[str]:
    """Each of the mixed sites in turn has twice its work for a while.

    Then its guests idle, and should be at home in the end."""
    lines = ["run 240h", "link 10Gb/s", *COMMON]
    lines += [f"domain D{site} hosts 2 cpus 8 memory 128GB {MIXED[site]}" for site in range(SITES)]
    for site in range(SITES):
        for n in range(4):
            name = f"P{site}.{n}"
            lines += [f"environment {name} in D{site} guests 4 vcpus 2 start {20 + 3000 * site}s memory 4GB used 2GB",
                      f"stage {name} for 1200s", f"stage {name} demand 2% for 3600s"]
    return lines


def large() -> list[str]:
    """Two jobs of 32 guests must share 8 hosts. The 8 others become free when both have started."""
    lines = ["run 6000s", "link 10Gb/s", *COMMON, "domain D hosts 16 cpus 8 memory 128GB",
             "environment before in D guests 8 vcpus 64 memory 1GB used 500MB", "stage before for 4s"]
    for name, start in ("J1", 15), ("J2", 25):
        lines += [f"environment {name} in D guests 32 vcpus 2 memory 4GB used 2GB start {start}s spins {TALK}",
                  f"stage {name} for 1200s"]
    return lines
