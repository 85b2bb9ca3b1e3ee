#!/usr/bin/env python3
"""bench_jobs.py: how much sooner parallel jobs end, with whole peers in the simulator and default settings.

TRACE=FILE     a log in the Standard Workload Format, perhaps gzip'd; without it the streams are made up
STREAMS="0 2"  which streams all cases play (jobs_streams.py); by default each case has its own four
SEED=7001      of the peers, and of made-up streams
CASES="small"  only these
IMPATIENT=1    Violin has no `settle-time`, `cooldown`, `no-return` and `env-cooldown`, as the planner hasn't

deploy/doc/performance.md has the method."""
import concurrent.futures
import json
import os
import subprocess
import sys
import tempfile
from typing import NamedTuple

import jobs_cases
import jobs_streams
from report import ROOT, Report

SIM = os.environ.get("VIOLIN_SIM") or os.path.join(ROOT, "build", "violin-sim")
SYSTEMS = {"violin": "violin-modelled", "planner": "planner"}
AIMS = {"paper-1": 34, "paper-2": 38, "small": 24, "whole": 27, "whole-others": 22, "slow-link": 19, "chatty": 20,
        "speeds": 40, "large": 45}
LATER = 1.1
IMPATIENT = os.environ.get("IMPATIENT") == "1"
DEFINITIONS = {
    "sooner_pct": "by how much the sum of the jobs' run times is less than in mode observe with each job at home; "
                  "for the paper's scenarios the least of hosts with 1, 2, 4, 8 and 64 CPUs",
    "later_pct": "the share of jobs that take over a tenth longer than that",
    "planner": "central; knows speeds and traffic (tests/sim/experiments/policy_planner.c)"}


class Played(NamedTuple):
    """Of one system. The times are each job's, in mode observe and under the system."""
    times: list[tuple[float, float]]
    migrations: float

    def sooner_pct(self) -> float:
        return 100 * (1 - sum(after for _, after in self.times) / sum(before for before, _ in self.times))

    def later_pct(self) -> float:
        return 100 * sum(after > LATER * before for before, after in self.times) / len(self.times)


def play(lines: list[str], seed: int) -> dict[str, Played]:
    with tempfile.TemporaryDirectory() as folder:
        with open(f"{folder}/case.adapt", "w") as case:
            case.write("\n".join(["name case", *(["impatient"] if IMPATIENT else []), *lines, ""]))
        subprocess.run([SIM, "adapt", case.name, "--systems", ",".join(SYSTEMS.values()), "--seed", str(seed),
                        "--json", f"{folder}/out.json"], check=True, stdout=subprocess.DEVNULL)
        with open(f"{folder}/out.json") as out:
            values = {(row["system"], row["metric"]): row["mean"] for row in json.load(out)["rows"]}

    jobs = [line.split()[1] + "_execution_s" for line in lines if line.startswith("environment") and "spins" in line]
    return {name: Played([(values["static", job], values[system, job]) for job in jobs], values[system, "migrations"])
            for name, system in SYSTEMS.items()}


def whole_numbers(name: str, most: int) -> list[int]:
    words = os.environ.get(name, "").replace(",", " ").split()
    if not all(word.isdecimal() and int(word) <= most for word in words):
        sys.exit(f"{name} takes numbers from 0 to {most}")
    return [int(word) for word in words]


def read_trace(path: str) -> list[jobs_streams.Job]:
    try:
        return jobs_streams.read_log(path)
    except (OSError, EOFError, ValueError) as error:
        sys.exit(f"{path}: {error}")


def experiments(case: str, log: list[jobs_streams.Job] | None, seed: int) -> list[list[str]]:
    if case == "large":
        return [jobs_cases.large()]
    if case.startswith("paper"):
        with open(os.path.join(ROOT, "tests", "sim", "experiments", f"s{case[-1]}.adapt")) as f:
            scenario = f.read()
        return [jobs_cases.of_paper(scenario, cpus) for cpus in jobs_cases.PAPER_CPUS]

    sites = jobs_cases.SITES_OF_CASE[case]
    numbers = whole_numbers("STREAMS", jobs_streams.STREAMS - 1) or list(sites.streams)
    streams = [jobs_streams.made_up(seed, n) if log is None else jobs_streams.of_log(log, n) for n in numbers]
    if not any(jobs for stream in streams for jobs in stream):
        sys.exit(f"the log has no jobs on the days of the streams {numbers}")
    return [jobs_cases.of_stream(sites, stream) for stream in streams if any(stream)]


def add_rows(report: Report, case: str, system: str, parts: list[Played]) -> None:
    together = Played([pair for part in parts for pair in part.times], sum(part.migrations for part in parts))
    sooner = min(part.sooner_pct() for part in parts) if case.startswith("paper") else together.sooner_pct()
    report.add(case, system, "sooner_pct", "%", [sooner])
    report.add(case, system, "later_pct", "%", [together.later_pct()])
    report.add(case, system, "migrations", "guests", [together.migrations])
    aim = f"   aim {AIMS[case]}: {'met' if sooner >= AIMS[case] else 'missed'}" if system == "violin" else ""
    figures = f"{sooner:10.1f} {together.later_pct():9.1f} {together.migrations:10.0f}"
    print(f"{case:13} {system:8} {figures}{aim}", flush=True)


def main() -> None:
    trace, seed = os.environ.get("TRACE"), (whole_numbers("SEED", 1 << 62) or [7001])[0]
    cases = os.environ.get("CASES", "").replace(",", " ").split() or list(AIMS)
    if not set(cases) <= set(AIMS):
        sys.exit(f"CASES takes some of: {' '.join(AIMS)}")
    log = read_trace(trace) if trace else None
    planned = {case: experiments(case, log, seed) for case in cases}

    report = Report("jobs")
    report.notes = {"trace": os.path.basename(trace or ""), "made_up": not trace, "seed": seed,
                    "streams": os.environ.get("STREAMS", ""), "impatient": IMPATIENT, "definitions": DEFINITIONS}
    print(f"jobs: {trace or 'made up; the aims are for a real log'}")
    print(f"{'case':13} {'system':8} sooner_pct later_pct migrations")
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        runs = {case: [pool.submit(play, lines, seed) for lines in planned[case]] for case in cases}
        for case in cases:
            for system in SYSTEMS:
                add_rows(report, case, system, [run.result()[system] for run in runs[case]])
    report.write(show=False)


if __name__ == "__main__":
    main()
