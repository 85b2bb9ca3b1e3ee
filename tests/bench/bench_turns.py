#!/usr/bin/env python3
"""bench_turns.py: what it costs the representative to decide which jobs run where. Real cores on virtual time
(tests/unit/policy/turns/tool_turns_cost.c). SEEDS=3. It fails if it misses one of its aims."""
import os
import statistics
import subprocess
import sys

from report import ROOT, Report

TOOL = os.path.join(ROOT, "build", "tests", "turns_cost")
SEEDS = int(os.environ.get("SEEDS", "3"))
SECONDS = 300
LARGE, SMALL = (500, 500), (50, 500)  # jobs and hosts
MOST_US, MOST_TIMES = 10000, 12
UNITS = {"us": "µs", "bytes": "B", "decisions": "decisions"}
DEFINITIONS = {
    "case": f"so many jobs of 1 to 8 nodes with 2 to 8 vCPUs, on so many hosts of 8 CPUs, for {SECONDS} s; they come "
            "within a minute, and each one that ends is replaced",
    "decision_us": "CPU time of turn_book_decide() on this machine, of all decisions; each seed is played twice, and a "
                   "decision counts with its lesser time",
    "decision_most_in_one_run_us": "the longest of the first run alone, with whatever has held the machine up",
    "sending_mean_us": "CPU time after a decision, to find and encode the orders that have changed",
    "running, parked, waiting": "jobs at the end",
    "job_bytes": "what the representative has allocated for a job and its hosts, on average",
    "away_bytes": "what is added for a job that has asked another domain",
    "book_bytes": "what the representative has for any number of jobs, and only while there is one",
    "share_bytes": "what a host has for each job with nodes there",
}


def name_of(case: tuple[int, int]) -> str:
    return "{}-jobs-{}-hosts".format(*case)


def play_once(case: tuple[int, int], seed: int) -> tuple[list[float], dict[str, float]]:
    """Returns the time of each decision, and the other figures."""
    said = subprocess.run([TOOL, *map(str, (*case, SECONDS, seed))], stdout=subprocess.PIPE, text=True, check=True)
    pairs = [(name, float(value)) for name, value in map(str.split, said.stdout.splitlines())]
    return [us for name, us in pairs if name == "decision"], {name: x for name, x in pairs if name != "decision"}


def play(case: tuple[int, int], seed: int) -> dict[str, float]:
    """A seed always leads to the same decisions, so only this machine makes one of them slower in one run."""
    (first, figures), (second, _) = play_once(case, seed), play_once(case, seed)
    times = sorted(min(both) for both in zip(first, second, strict=True))
    return {"decisions": len(times), "decision_mean_us": statistics.mean(times),
            "decision_median_us": statistics.median(times), "decision_p99_us": times[len(times) * 99 // 100],
            "decision_most_us": times[-1], "decision_most_in_one_run_us": max(first), **figures}


def judge(what: str, value: float, most: float) -> bool:
    print(f"{what}: {value:.1f}, aim at most {most}: {'met' if value <= most else 'MISSED'}")
    return value <= most


def main() -> int:
    report = Report("turns")
    report.notes["definitions"] = DEFINITIONS
    for case in (50, 50), SMALL, LARGE:
        runs = [play(case, seed + 1) for seed in range(SEEDS)]
        for metric in runs[0]:
            unit = UNITS.get(metric.split("_")[-1], "jobs")
            report.add(name_of(case), "violin", metric, unit, [run[metric] for run in runs])
    report.write()

    median = {(row["case"], row["metric"]): row["median"] for row in report.rows}
    large, small = name_of(LARGE), name_of(SMALL)
    times = median[large, "decision_mean_us"] / median[small, "decision_mean_us"]
    met = [judge(f"the longest decision of {large} in µs", median[large, "decision_most_us"], MOST_US),
           judge(f"its mean decision ÷ that of {small}", times, MOST_TIMES)]
    return 0 if all(met) else 1


if __name__ == "__main__":
    sys.exit(main())
