#!/usr/bin/env python3
"""bench_jobs.py: how long parallel jobs are delayed, by whole peers in the simulator and by the best batch queue.

TRACE=FILE       a log in the Standard Workload Format, perhaps gzip'd; without it the streams are made up
STREAMS="0 2"    which of its streams are played (jobs_streams.py); by default 12 to 17
BUSY_TRACE=FILE  the log for the `busy` cases, which are left out without it
BUSY="0 1"       its streams; by default 20 to 23
SEED=9101        of the peers, and of made-up streams
CASES="small"    only these
FREE="starts"    Violin doesn't pay for these: starts, copies, saving, migrations
EXACT=1          the peers also play the times in which nothing changes, which takes ten times as long

tests/bench/README.md has the method."""
import concurrent.futures
import os
import subprocess
import sys
import tempfile
from typing import NamedTuple

import jobs_ideal
import jobs_streams
from jobs_cases import ALL_CPUS, CASES, COSTS, Case, experiment, nodes_of
from jobs_options import SIM, read_trace, whole_numbers, words_of, working_days
from jobs_streams import Job, Stream
from report import Report

VIOLIN, BEST, IDEAL = "violin-turns", "queue-best", "ideal"
QUEUES = [f"queue-{name}" for name in ("shortest", "area", "packed", "greedy", "suspend", "suspend-tiers",
                                       "requeue", "requeue-tiers")]
# The policy was tuned on none of these.
STREAMS, BUSY_STREAMS, SEED = range(12, 18), range(20, 24), 9101
IS_EXACT = os.environ.get("EXACT") == "1"
FREE = words_of("FREE", COSTS)
BOUNDED_S = 60
# Aims, as parts of the best queue's figures.
BUSY_LOST_MOST, LOST_MOST, UTILISATION_LEAST = 0.5, 1, 0.95
UNITS = {"slowdown": "×", "worst_slowdown": "×", "seconds_lost": "s", "utilisation": "of all CPU time"}
DEFINITIONS = {
    "seconds_lost": "the mean of each job's time from its order to its end, less its work",
    "slowdown": f"1 plus the mean delay: what a job loses, divided by its work or by {BOUNDED_S} s if that is more",
    "worst_slowdown": "the same for the job with the highest delay",
    "utilisation": "the jobs' work, divided by what all CPUs could do from the first order to the last end",
    IDEAL: "a scheduler for which preemption and migration cost nothing (tests/bench/jobs_ideal.py)",
    BEST: "the queue with the least delay in that case (tests/sim/experiments/policy_queue.c)"}


class Played(NamedTuple):
    jobs: list[Job]
    taken: dict[str, list[float]]  # under each system, each job's seconds from its order to its end


def play(case: Case, stream: Stream, seed: int) -> Played:
    with tempfile.NamedTemporaryFile("w", suffix=".adapt") as file:
        file.write("\n".join([*experiment(case, stream, IS_EXACT, FREE), ""]))
        file.flush()
        said = subprocess.run([SIM, "adapt", file.name, "--times", "--systems", ",".join([VIOLIN, *QUEUES]),
                               "--seed", str(seed)], check=True, stdout=subprocess.PIPE, text=True).stdout

    taken = {system: [float(t) for t in times] for system, *times in map(str.split, said.splitlines())}
    for system, times in taken.items():
        if min(times) < 0:
            sys.exit(f"under {system}, the job J{times.index(min(times))} has never ended")
    jobs = [job for site in stream for job in site]
    return Played(jobs, taken | {IDEAL: jobs_ideal.seconds_taken(case, jobs)})


def figures_of(case: Case, parts: list[Played], system: str) -> dict[str, float]:
    pairs = [pair for part in parts for pair in zip(part.jobs, part.taken[system])]
    delays = [(taken - job.seconds) / max(job.seconds, BOUNDED_S) for job, taken in pairs]
    work = sum(nodes_of(case, job.cpus) * case.vcpus * job.seconds for job, _ in pairs)
    span = sum(max(job.start + taken for job, taken in zip(part.jobs, part.taken[system])) -
               min(job.start for job in part.jobs) for part in parts)

    return {"slowdown": 1 + sum(delays) / len(delays), "worst_slowdown": 1 + max(delays),
            "seconds_lost": sum(taken - job.seconds for job, taken in pairs) / len(pairs),
            "utilisation": work / (ALL_CPUS * span)}


def verdict(case: Case, own: dict[str, float], best: dict[str, float]) -> str:
    delay = (own["slowdown"] - 1) / (best["slowdown"] - 1)
    lost, used = (own[metric] / best[metric] for metric in ("seconds_lost", "utilisation"))
    lost_most = BUSY_LOST_MOST if case.is_busy else LOST_MOST

    def judged(what: str, value: float, aim: float, is_met: bool) -> str:
        return f"{what} {value:.2f}" + (f" (aim {aim}: {'met' if is_met else 'missed'})" if case.aim else "")

    return ", ".join([judged("delay", delay, case.aim, delay <= case.aim),
                      judged("seconds lost", lost, lost_most, lost <= lost_most),
                      judged("utilisation", used, UTILISATION_LEAST, used >= UTILISATION_LEAST)])


def show(report: Report, name: str, parts: list[Played]) -> None:
    figures = {system: figures_of(CASES[name], parts, system) for system in (VIOLIN, IDEAL, *QUEUES)}
    best = min(QUEUES, key=lambda queue: figures[queue]["slowdown"])
    figures[BEST] = figures[best]
    report.notes["best_queues"][name] = best
    for system, found in figures.items():
        for metric, value in found.items():
            report.add(name, system, metric, UNITS[metric], [value])

    for system in VIOLIN, BEST, IDEAL:
        cells = " ".join(f"{figures[system][metric]:{len(metric)}.{0 if unit == 's' else 3}f}"
                         for metric, unit in UNITS.items())
        print(f"{name:13} {system:13} {cells}   {best if system == BEST else ''}".rstrip())
    print(f"{'':13} Violin ÷ that queue: {verdict(CASES[name], figures[VIOLIN], figures[BEST])}", flush=True)


def busy_streams(case: Case, log: list[Job] | None) -> list[Stream]:
    if log is None:
        sys.exit("the `busy` cases need a log: give it as BUSY_TRACE=FILE")

    numbers = whole_numbers("BUSY", jobs_streams.BUSY_STREAMS - 1) or BUSY_STREAMS
    try:
        return [jobs_streams.busy(log, n, case.has_all_jobs) for n in numbers]
    except ValueError as error:
        sys.exit(f"{os.environ['BUSY_TRACE']}: {error}")


def main() -> None:
    seed = (whole_numbers("SEED", 1 << 62) or [SEED])[0]
    log, busy_log = read_trace("TRACE", jobs_streams.read_log), read_trace("BUSY_TRACE", jobs_streams.read_busy_log)
    names = words_of("CASES", list(CASES)) or [name for name, case in CASES.items() if busy_log or not case.is_busy]
    streams = {name: busy_streams(CASES[name], busy_log) if CASES[name].is_busy else working_days(log, STREAMS, seed)
               for name in names}

    report = Report("jobs")
    report.notes = {name.lower(): os.path.basename(os.environ.get(name, ""))
                    for name in ("TRACE", "STREAMS", "BUSY_TRACE", "BUSY")}
    report.notes |= {"made_up": log is None, "seed": seed, "exact": IS_EXACT, "free": FREE,
                     "definitions": DEFINITIONS, "best_queues": {}}
    print(f"jobs: {os.environ.get('TRACE') or 'made up; the aims are for a real log'}")
    if FREE:
        print(f"Violin doesn't pay for: {', '.join(FREE)}")
    print(f"{'case':13} {'system':13} {' '.join(UNITS)}")
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        runs = {name: [pool.submit(play, CASES[name], stream, seed) for stream in streams[name]] for name in names}
        for name, parts in runs.items():
            show(report, name, [part.result() for part in parts])
    report.write(show=False)


if __name__ == "__main__":
    main()
