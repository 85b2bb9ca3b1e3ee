#!/usr/bin/env python3
"""bench_sharing.py: how much sooner parallel jobs without a `run-time` end than in mode observe.

TRACE=FILE       a log in the Standard Workload Format, perhaps gzip'd; without it the streams are made up
STREAMS="0 2"    which streams all cases play (jobs_streams.py); by default each case has its own four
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
from typing import NamedTuple

import jobs_streams
import sharing_cases
from jobs_options import SIM, read_trace, whole_numbers, words_of, working_days
from report import ROOT, Report

SYSTEMS = ["violin", "planner", "violin-turns"]
SIM_NAMES = {"violin": "violin-modelled"}
CASES = ["paper-1", "paper-2", *sharing_cases.SITES_OF_CASE, "large"]
# Of `sooner_pct` without estimates.
AIMS = {"paper-1": 33, "paper-2": 38, "small": 24, "whole": 27, "whole-others": 22, "slow-link": 19, "chatty": 20,
        "speeds": 40, "large": 45}
LATER = 1.1
SPLIT_MOST_S = 10  # between two migrations of one move
IMPATIENT = os.environ.get("IMPATIENT") == "1"
DEFINITIONS = {
    "sooner_pct": "by how much the sum of the jobs' times is less than in mode observe with each job at home; "
                  "for the paper's scenarios the least of hosts with 1, 2, 4, 8 and 64 CPUs",
    "later_pct": "the share of jobs that take over a tenth longer than that",
    "unfit_migrations": "those that a destination has refused for its CPU or its Xen",
    "split_s": "the longest time that a job was in two domains while none of its guests migrated",
    "not_home": "jobs that end where they can't return from, and idle environments that end abroad",
    "planner": "central; knows speeds and traffic (tests/sim/experiments/policy_planner.c)"}
UNITS = {"sooner_pct": "%", "later_pct": "%", "migrations": "guests"}
HARMS = {"unfit_migrations": "guests", "split_s": "s", "not_home": "jobs"}


class Times(NamedTuple):
    """A job's seconds: in mode observe, and under the system."""
    observed: float
    taken: float


class Played(NamedTuple):
    jobs: list[Times]
    migrations: float
    harms: dict[str, float]  # where sites differ

    def figures(self) -> dict[str, float]:
        taken = sum(job.taken for job in self.jobs)
        return {"sooner_pct": 100 * (1 - taken / sum(job.observed for job in self.jobs)),
                "later_pct": 100 * sum(job.taken > LATER * job.observed for job in self.jobs) / len(self.jobs),
                "migrations": self.migrations}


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
    jobs = [w[1] for w in words if w[0] == "environment" and "spins" in w]

    def times(job: str, system: str) -> Times:
        taken = values[system, f"{job}_execution_s"]
        if not taken:
            sys.exit(f"under {system}, the job {job} has never begun")
        return Times(values["static", f"{job}_execution_s"], taken)

    def harms(system: str) -> dict[str, float]:
        if (system, "unfit_migrations") not in values:
            return {}
        envs = [w[1] for w in words if w[0] == "environment"]
        return {"unfit_migrations": values[system, "unfit_migrations"],
                "split_s": max(values[system, f"{env}_split_s"] for env in envs),
                "not_home": sum(values[system, f"{env}_{'stranded' if env in jobs else 'abroad'}"] for env in envs)}

    return {name: Played([times(job, system) for job in jobs], values[system, "migrations"], harms(system))
            for name, system in played.items()}


def experiments(case: str, log: list[jobs_streams.Job] | None, seed: int) -> list[list[str]]:
    if case == "large":
        return [sharing_cases.large()]
    if case.startswith("paper"):
        with open(os.path.join(ROOT, "tests", "sim", "experiments", f"s{case[-1]}.adapt")) as f:
            scenario = f.read()
        return [sharing_cases.of_paper(scenario, cpus) for cpus in sharing_cases.PAPER_CPUS]

    sites = sharing_cases.SITES_OF_CASE[case]
    peaks = [sharing_cases.peaks()] if case == "mixed" else []
    return [sharing_cases.of_stream(sites, stream) for stream in working_days(log, sites.streams, seed)] + peaks


def systems_of(case: str, wanted: list[str]) -> list[str]:
    """Only Violin knows that sites differ. There it also plays the jobs with their `run-time`."""
    systems = ["violin", "violin-turns" if case == "mixed" else "planner"]
    return [system for system in systems if system in wanted or not wanted]


def figures_of(case: str, parts: list[Played]) -> dict[str, float]:
    found = Played([job for part in parts for job in part.jobs], sum(part.migrations for part in parts), {}).figures()
    for harm in parts[0].harms:
        found[harm] = (max if harm == "split_s" else sum)(part.harms[harm] for part in parts)
    if case.startswith("paper"):
        found["sooner_pct"] = min(part.figures()["sooner_pct"] for part in parts)
    return found


def verdict(case: str, system: str, own: dict[str, float]) -> str:
    if case == "mixed":
        is_met = own["unfit_migrations"] == own["not_home"] == 0 and own["split_s"] <= SPLIT_MOST_S
        return f"{', '.join(f'{harm} {own[harm]:.3g}' for harm in HARMS)}: {'met' if is_met else 'missed'}"
    if system == "violin" and case in AIMS:
        return f"aim {AIMS[case]}: {'met' if own['sooner_pct'] >= AIMS[case] else 'missed'}"
    return ""


def show(report: Report, case: str, figures: dict[str, dict[str, float]]) -> None:
    for system, found in figures.items():
        for metric, value in found.items():
            report.add(case, system, metric, (UNITS | HARMS)[metric], [value])
        cells = [f"{found[metric]:{len(metric)}.{1 if unit == '%' else 0}f}" for metric, unit in UNITS.items()]
        print(f"{case:13} {system:14} {' '.join(cells)}   {verdict(case, system, found)}".rstrip(), flush=True)


def main() -> None:
    trace, seed = os.environ.get("TRACE"), (whole_numbers("SEED", 1 << 62) or [7001])[0]
    cases = words_of("CASES", CASES) or CASES
    wanted = words_of("SYSTEMS", SYSTEMS)
    log = read_trace("TRACE", jobs_streams.read_log)
    planned = {case: experiments(case, log, seed) for case in cases if systems_of(case, wanted)}

    report = Report("sharing")
    report.notes = {"trace": os.path.basename(trace or ""), "made_up": not trace, "seed": seed,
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
