#!/usr/bin/env python3
"""bench_jobs.py: how long parallel jobs are delayed, by whole peers in the simulator and by batch queues.

TRACE=FILE       a log in the Standard Workload Format, perhaps gzip'd; without it the streams are made up
STREAMS="0 2"    which streams all cases play (jobs_streams.py); by default each case has its own four
BUSY_TRACE=FILE  the log for the case `busy`, which is left out without it
BUSY="0 1"       its streams; by default 0 to 2
SEED=7001        of the peers, and of made-up streams
CASES="small"    only these
SYSTEMS="violin" only these
IMPATIENT=1      Violin has no `settle-time`, `cooldown`, `no-return` and `env-cooldown`, as the planner hasn't

tests/bench/README.md has the method."""
import concurrent.futures
import json
import os
import subprocess
import sys
import tempfile
from typing import Callable, NamedTuple

import jobs_cases
import jobs_streams
from report import ROOT, Report

SIM = os.environ.get("VIOLIN_SIM") or os.path.join(ROOT, "build", "violin-sim")
SHARING = ["violin", "planner"]
WITH_ESTIMATES = ["violin-turns", "queue-site", "queue-all", "queue-shortest"]
SIM_NAMES = {"violin": "violin-modelled"}
CASES = ["paper-1", "paper-2", *jobs_cases.SITES_OF_CASE, "large"]
# Of `sooner_pct` without estimates.
AIMS = {"paper-1": 33, "paper-2": 38, "small": 24, "whole": 27, "whole-others": 22, "slow-link": 19, "chatty": 20,
        "speeds": 40, "large": 45}
# Of the delay with turns, as a part of that of queue-shortest; and of their other figures beside it.
DELAY_AIMS = {"small": 0.5, "whole": 0.5, "slow-link": 0.5, "busy": 0.5, "chatty": 0.75, "speeds": 0.75}
TURNAROUND_ABOVE, LATER_PCT_MOST = 0.04, 3
LATER = 1.1
SPLIT_MOST_S = 10  # between two migrations of one move
IMPATIENT = os.environ.get("IMPATIENT") == "1"
DEFINITIONS = {
    "sooner_pct": "by how much the sum of the jobs' times is less than in mode observe with each job at home; "
                  "for the paper's scenarios the least of hosts with 1, 2, 4, 8 and 64 CPUs",
    "later_pct": "the share of jobs that take over a tenth longer than that",
    "slowdown": "the mean of each job's time from its order to its end, divided by its work; its delay is that less 1",
    "worst_slowdown": "the highest of those",
    "turnaround": "the sum of those times, divided by the sum of the work",
    "unfit_migrations": "those that a destination has refused for its CPU or its Xen",
    "split_s": "the longest time that a job was in two domains while none of its guests migrated",
    "not_home": "jobs that end where they can't return from, and idle environments that end abroad",
    "planner": "central; knows speeds and traffic (tests/sim/experiments/policy_planner.c)",
    "queue": "central, with EASY backfill (tests/sim/experiments/policy_queue.c)"}
UNITS = {"sooner_pct": "%", "later_pct": "%", "migrations": "guests", "slowdown": "×", "worst_slowdown": "×",
         "turnaround": "×"}
HARMS = {"unfit_migrations": "guests", "split_s": "s", "not_home": "jobs"}


class Times(NamedTuple):
    """A job's seconds: of work, or 0 if its line doesn't say; in mode observe; under the system."""
    work: float
    observed: float
    taken: float


class Played(NamedTuple):
    jobs: list[Times]
    migrations: float
    harms: dict[str, float]  # where sites differ

    def figures(self) -> dict[str, float]:
        taken = sum(job.taken for job in self.jobs)
        found = {"sooner_pct": 100 * (1 - taken / sum(job.observed for job in self.jobs)),
                 "later_pct": 100 * sum(job.taken > LATER * job.observed for job in self.jobs) / len(self.jobs),
                 "migrations": self.migrations}
        if all(job.work for job in self.jobs):
            slowdowns = [job.taken / job.work for job in self.jobs]
            found |= {"slowdown": sum(slowdowns) / len(slowdowns), "worst_slowdown": max(slowdowns),
                      "turnaround": taken / sum(job.work for job in self.jobs)}
        return found


def play(lines: list[str], systems: list[str], seed: int) -> dict[str, Played]:
    played = {system: SIM_NAMES.get(system, system) for system in systems}
    with tempfile.TemporaryDirectory() as folder:
        with open(f"{folder}/case.adapt", "w") as case:
            case.write("\n".join(["name case", *(["impatient"] if IMPATIENT else []), *lines, ""]))
        subprocess.run([SIM, "adapt", case.name, "--systems", ",".join(played.values()), "--seed", str(seed),
                        "--json", f"{folder}/out.json"], check=True, stdout=subprocess.DEVNULL)
        with open(f"{folder}/out.json") as out:
            values = {(row["system"], row["metric"]): row["mean"] for row in json.load(out)["rows"]}

    words = [line.split() for line in lines]
    work = {w[1]: float(w[3].removesuffix("s")) for w in words if w[0] == "stage" and w[2:3] == ["for"]}
    jobs = [w[1] for w in words if w[0] == "environment" and "spins" in w]

    def times(job: str, system: str) -> Times:
        taken = values[system, f"{job}_execution_s"]
        if not taken:
            sys.exit(f"under {system}, the job {job} has never begun")
        return Times(work.get(job, 0), values["static", f"{job}_execution_s"], taken)

    def harms(system: str) -> dict[str, float]:
        if (system, "unfit_migrations") not in values:
            return {}
        envs = [w[1] for w in words if w[0] == "environment"]
        return {"unfit_migrations": values[system, "unfit_migrations"],
                "split_s": max(values[system, f"{env}_split_s"] for env in envs),
                "not_home": sum(values[system, f"{env}_{'stranded' if env in jobs else 'abroad'}"] for env in envs)}

    return {name: Played([times(job, system) for job in jobs], values[system, "migrations"], harms(system))
            for name, system in played.items()}


def words_of(name: str, known: list[str]) -> list[str]:
    words = os.environ.get(name, "").replace(",", " ").split()
    if not set(words) <= set(known):
        sys.exit(f"{name} takes some of: {' '.join(known)}")
    return words


def whole_numbers(name: str, most: int) -> list[int]:
    words = os.environ.get(name, "").replace(",", " ").split()
    if not all(word.isdecimal() and int(word) <= most for word in words):
        sys.exit(f"{name} takes numbers from 0 to {most}")
    return [int(word) for word in words]


def read_trace(name: str, read: Callable[[str], list[jobs_streams.Job]]) -> list[jobs_streams.Job] | None:
    path = os.environ.get(name)
    try:
        return read(path) if path else None
    except (OSError, EOFError, ValueError) as error:
        sys.exit(f"{path}: {error}")


def busy_experiments() -> list[list[str]]:
    log, sites = read_trace("BUSY_TRACE", jobs_streams.read_busy_log), jobs_cases.SITES_OF_CASE["busy"]
    if log is None:
        sys.exit("the case busy needs a log: give it as BUSY_TRACE=FILE")

    numbers = whole_numbers("BUSY", jobs_streams.BUSY_STREAMS - 1) or list(sites.streams)
    try:
        return [jobs_cases.of_stream(sites, jobs_streams.busy(log, n)) for n in numbers]
    except ValueError as error:
        sys.exit(f"{os.environ['BUSY_TRACE']}: {error}")


def experiments(case: str, log: list[jobs_streams.Job] | None, seed: int) -> list[list[str]]:
    if case == "large":
        return [jobs_cases.large()]
    if case == "busy":
        return busy_experiments()
    if case.startswith("paper"):
        with open(os.path.join(ROOT, "tests", "sim", "experiments", f"s{case[-1]}.adapt")) as f:
            scenario = f.read()
        return [jobs_cases.of_paper(scenario, cpus) for cpus in jobs_cases.PAPER_CPUS]

    sites = jobs_cases.SITES_OF_CASE[case]
    numbers = whole_numbers("STREAMS", jobs_streams.STREAMS - 1) or list(sites.streams)
    streams = [jobs_streams.made_up(seed, n) if log is None else jobs_streams.of_log(log, n) for n in numbers]
    if not any(jobs for stream in streams for jobs in stream):
        sys.exit(f"the log has no jobs on the days of the streams {numbers}")
    peaks = [jobs_cases.peaks()] if case == "mixed" else []
    return [jobs_cases.of_stream(sites, stream) for stream in streams if any(stream)] + peaks


def systems_of(case: str, wanted: list[str]) -> list[str]:
    """Only streams have estimates, and the planner would take hours for a busy one.

    Only Violin knows that sites differ."""
    systems = ["violin"] if case == "busy" else SHARING
    systems = systems + (WITH_ESTIMATES if case in jobs_cases.SITES_OF_CASE else [])
    systems = ["violin", "violin-turns"] if case == "mixed" else systems
    return [system for system in systems if system in wanted or not wanted]


def figures_of(case: str, parts: list[Played]) -> dict[str, float]:
    found = Played([job for part in parts for job in part.jobs], sum(part.migrations for part in parts), {}).figures()
    for harm in parts[0].harms:
        found[harm] = (max if harm == "split_s" else sum)(part.harms[harm] for part in parts)
    if case.startswith("paper"):
        found["sooner_pct"] = min(part.figures()["sooner_pct"] for part in parts)
    return found


def verdict(case: str, system: str, figures: dict[str, dict[str, float]]) -> str:
    own, queue = figures[system], figures.get("queue-shortest")
    if case == "mixed":
        is_met = own["unfit_migrations"] == own["not_home"] == 0 and own["split_s"] <= SPLIT_MOST_S
        return f"{', '.join(f'{harm} {own[harm]:.3g}' for harm in HARMS)}: {'met' if is_met else 'missed'}"
    if system == "violin" and case in AIMS:
        return f"aim {AIMS[case]}: {'met' if own['sooner_pct'] >= AIMS[case] else 'missed'}"
    if system != "violin-turns" or not queue or case not in DELAY_AIMS:
        return ""

    ratio = (own["slowdown"] - 1) / (queue["slowdown"] - 1)
    holds = {"delay": ratio <= DELAY_AIMS[case], "worst_slowdown": own["worst_slowdown"] <= queue["worst_slowdown"],
             "turnaround": own["turnaround"] <= queue["turnaround"] + TURNAROUND_ABOVE,
             "later_pct": own["later_pct"] <= LATER_PCT_MOST}
    missed = ", ".join(name for name, is_met in holds.items() if not is_met)
    outcome = f"missed {missed}" if missed else "all met"
    return f"delay ÷ queue-shortest's {ratio:.2f}, aim {DELAY_AIMS[case]}: {outcome}"


def show(report: Report, case: str, figures: dict[str, dict[str, float]]) -> None:
    for system, found in figures.items():
        for metric, value in found.items():
            report.add(case, system, metric, (UNITS | HARMS)[metric], [value])
        digits = {"%": 1, "guests": 0, "×": 3}
        cells = [(f"{found[metric]:.{digits[unit]}f}" if metric in found else "-").rjust(len(metric))
                 for metric, unit in UNITS.items()]
        print(f"{case:13} {system:14} {' '.join(cells)}   {verdict(case, system, figures)}".rstrip(), flush=True)


def main() -> None:
    trace, seed = os.environ.get("TRACE"), (whole_numbers("SEED", 1 << 62) or [7001])[0]
    cases = words_of("CASES", CASES) or [case for case in CASES if case != "busy" or os.environ.get("BUSY_TRACE")]
    wanted = words_of("SYSTEMS", SHARING + WITH_ESTIMATES)
    log = read_trace("TRACE", jobs_streams.read_log)
    planned = {case: experiments(case, log, seed) for case in cases if systems_of(case, wanted)}

    report = Report("jobs")
    report.notes = {"trace": os.path.basename(trace or ""), "made_up": not trace, "seed": seed,
                    "busy_trace": os.path.basename(os.environ.get("BUSY_TRACE", "")),
                    "busy": os.environ.get("BUSY", ""),
                    "streams": os.environ.get("STREAMS", ""), "impatient": IMPATIENT, "definitions": DEFINITIONS}
    print(f"jobs: {trace or 'made up; the aims are for a real log'}")
    print(f"{'case':13} {'system':14} {' '.join(UNITS)}")
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        runs = {case: [pool.submit(play, lines, systems_of(case, wanted), seed) for lines in planned[case]]
                for case in planned}
        for case, parts in runs.items():
            show(report, case, {system: figures_of(case, [part.result()[system] for part in parts])
                                for system in systems_of(case, wanted)})
    report.write(show=False)


if __name__ == "__main__":
    main()
