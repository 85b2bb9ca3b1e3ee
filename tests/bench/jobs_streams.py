"""jobs_streams.py: streams of parallel jobs for three sites, from a log in the Standard Workload Format or made up.

Stream N gives each site the jobs of one working day of the log: days 3N to 3N + 2, from 10:00 on for four hours.
Arrivals are four times as dense as in the log."""
import gzip
import math
import random
from typing import NamedTuple

SITES, JOBS_OF_SITE = 3, 21
DAY, HOUR = 86400, 3600
WORKING_DAYS = [day for day in range(3, 80) if (day + 4) % 7 < 5]  # if the log begins on a Friday
STREAMS = len(WORKING_DAYS) // SITES
DENSER = 4
SHORTEST, LONGEST = 120, 2 * HOUR
# The sizes are those of a machine of 128 processors, of which a site has a quarter.
FEWEST, MOST, PROCESSORS_OF_CPU = 8, 128, 4
# The `busy` cases: each site gets so many consecutive jobs, so dense that they want that part of its CPUs.
BUSY_JOBS, BUSY_FIRST, BUSY_STREAMS, BUSY_LOAD, BUSY_LONGEST = 150, 1000, 24, 0.7, 4 * HOUR
SITE_CPUS, BUSY_CPUS_OF_PROCESSOR = 32, 0.32
LOG_MOST = 256 << 20  # bytes, unpacked


class Job(NamedTuple):
    start: int
    seconds: int
    cpus: int
    asked: int = 0  # its user's estimate, if the log has one


Stream = list[list[Job]]


def read_rows(path: str) -> list[Job]:
    """All jobs of a log, with its own sizes and order. Raises ValueError with the cause."""
    with open(path, "rb") as f:
        packed = f.read(2) == b"\x1f\x8b"
    with (gzip.open if packed else open)(path, "rb") as log:
        data = log.read(LOG_MOST + 1)
    if len(data) > LOG_MOST:
        raise ValueError(f"it is larger than {LOG_MOST >> 20} MiB")

    jobs = []
    for number, line in enumerate(data.decode("utf-8-sig", "replace").splitlines(), 1):
        fields = line.partition(";")[0].split()
        if not fields:
            continue
        try:
            start, seconds, processors = (int(float(fields[i])) for i in (1, 3, 4))
            asked = int(float(fields[8])) if len(fields) > 8 else 0
        except (IndexError, ValueError, OverflowError):
            raise ValueError(f"line {number} isn't a job of the Standard Workload Format") from None
        jobs.append(Job(start, seconds, processors, asked))
    return jobs


def read_log(path: str) -> list[Job]:
    """The jobs that a site could run."""
    jobs = [job._replace(cpus=job.cpus // PROCESSORS_OF_CPU) for job in read_rows(path)
            if SHORTEST <= job.seconds <= LONGEST and FEWEST <= job.cpus <= MOST]
    return sorted(jobs, key=lambda job: job.start)


def read_busy_log(path: str) -> list[Job]:
    """The jobs of a machine of 100 processors, in guests of 2 vCPUs. One without an estimate asks for its need."""
    return [job._replace(cpus=min(SITE_CPUS, 2 * max(1, round(job.cpus * BUSY_CPUS_OF_PROCESSOR / 2))),
                         asked=job.asked if job.asked > 0 else job.seconds)
            for job in read_rows(path) if job.seconds > 0]


def busy(jobs: list[Job], number: int, has_all: bool) -> Stream:
    """`has_all` keeps the shortest and longest jobs of the same parts of the log.

    Raises ValueError if the log is too short."""
    usual = [n for n, job in enumerate(jobs) if SHORTEST <= job.seconds <= BUSY_LONGEST]
    parts = [usual[BUSY_FIRST + BUSY_JOBS * (number + BUSY_STREAMS * site):][:BUSY_JOBS] for site in range(SITES)]
    if any(len(part) < BUSY_JOBS or jobs[part[-1]].start <= jobs[part[0]].start for part in parts):
        raise ValueError(f"it has too few jobs for the busy stream {number}")

    sites = [jobs[part[0]:part[-1] + 1] if has_all else [jobs[n] for n in part] for part in parts]
    span = sum(job.cpus * job.seconds for site in sites for job in site) / SITE_CPUS / BUSY_LOAD / SITES
    return [[job._replace(start=max(0, round((job.start - site[0].start) * span / (site[-1].start - site[0].start))))
             for job in site] for site in sites]


def estimate(number: int, seconds: int) -> int:
    """What the user of a stream's job asks for: 1 to 4 times the need, but one in ten asks for too little."""
    rng = random.Random(number)
    times = rng.uniform(1, 4)
    return round(seconds * (rng.uniform(0.25, 1) if rng.random() < 0.1 else times))


def of_log(jobs: list[Job], number: int) -> Stream:
    def of_day(day: int) -> list[Job]:
        begin = day * DAY + 10 * HOUR
        chosen = [job for job in jobs if begin <= job.start < begin + 4 * HOUR]
        return [job._replace(start=(job.start - begin) // DENSER) for job in chosen[:JOBS_OF_SITE]]

    return [of_day(day) for day in WORKING_DAYS[SITES * number:SITES * (number + 1)]]


def made_up(seed: int, number: int) -> Stream:
    """Sizes are powers of two, and short jobs are more frequent, as in logs."""
    rng = random.Random(f"{seed} {number}")

    def job() -> Job:
        seconds = min(LONGEST, SHORTEST + rng.lognormvariate(math.log(250), 1.2))
        cpus = rng.choices((2, 4, 8, 16, 32), weights=(3, 3, 6, 4, 1))[0]
        return Job(rng.randrange(4 * HOUR // DENSER), round(seconds), cpus)

    return [sorted(job() for _ in range(rng.randint(8, JOBS_OF_SITE))) for _ in range(SITES)]
