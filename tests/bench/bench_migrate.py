#!/usr/bin/env python3
"""bench_migrate.py: how long real guests take to migrate over real lines, beside `xl migrate`.

Two hosts in namespaces of one machine, with Debian 12's TCP. The guests are simulated, and have the memory, the changes
and the disks of real Debian guests of 512 MiB (memory_samples.sh). Their memory goes in Xen's records. After each run,
the memory and the disks that arrived are compared with the source's.

Systems:
  violin          `violin migrate` between real peers
  ssh             the same stream through ssh, in Xen's rounds, as `xl migrate` sends it
  zstd            the same through `zstd -1` and then ssh, as XCP-ng can pack it
`xl` moves no disks. Here a disk goes through the same pipe before its guest, which doesn't write to it.

Metrics:
  whole_s  from the order until the command ends; for several guests the sum, as they go one after the other
  pause_s  from the suspend until the guest runs at the destination, looked at every 5 ms; of several, the longest.
           For ssh and zstd it ends with the last byte, without the round trip in which `xl` hands the guest over.
  sent_mb  10^6 bytes that the line carried in both directions
  cpu_s    what the whole machine has computed meanwhile: both hosts and the line. Only of peers that go alone.
  orders   only in wan-cut: 2 if the migration failed and was ordered again; the other metrics count both

Cases (migrate_cases.py): `wan` has 100 Mbit/s, a round trip of 40 ms and a queue of 40 ms; `lan` has 1 Gbit/s,
and `far` that and 100 ms. The guest is warm and idle. The busy one rewrites 50 MB at 200 MiB/s: the pages that redis,
sqlite and a computation changed, and as many others as are missing, in the same bits. The guest of
wan-postgres has run pgbench instead, and has read little of its image.
In wan-guest-image an empty guest has come with the image before, so both hosts have hashed it. The siblings of
wan-environment have disks of 1 GiB, to which each writes 5 blocks a second; the destination has nothing of them.
`lines` has what a ping and a plain TCP stream make of each line.

Runs that mostly wait for a `wan` line go side by side, each on a line of its own; so do the siblings of the systems
that send them independently. What packs needs the CPUs, and goes alone.
A row says `busy_machine` if other work kept the CPUs busy between the runs.
RUNS (3) is how often each is run, and fast-guest runs at least 5 times.
QUICK=1: RUNS is 1, and long runs that no aim needs are left out: far-random, and the siblings by ssh and zstd.
CASES=wan-guest,lan-guest and SYSTEMS=violin,ssh run only those, and keep the other rows of the last
report. SAMPLES is the samples' folder; they are made if they are missing."""
import dataclasses
import itertools
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(os.path.dirname(HERE), "net"))
from line import FAST, WAN  # noqa: E402
from migrate_cases import AIMS, CASES, METRICS, RANDOM, SYSTEMS  # noqa: E402
from migrate_samples import provide  # noqa: E402
from report import ROOT, Report  # noqa: E402
from ssh_server import install_ssh  # noqa: E402

QUICK = os.environ.get("QUICK") == "1"
RUNS = int(os.environ.get("RUNS", "1" if QUICK else "3"))
FAST_RUNS = max(RUNS, 5)  # without a limit a run is so short that chance decides its time
NOT_QUICK = {("wan-environment", "ssh"), ("wan-environment", "zstd"), *(("far-random", s) for s in SYSTEMS)}
SAMPLES = os.path.abspath(os.environ.get("SAMPLES") or os.path.join(ROOT, "build", "samples"))
SIDE_BY_SIDE = 4  # each takes about a fifth of a core
BUSY_CORES = 0.3  # if other work takes more, the figures say little


def chosen(variable, known):
    names = os.environ.get(variable, "").replace(",", " ").split()
    for name in set(names) - set(known):
        sys.exit(f"{variable} has no `{name}`: use {', '.join(known)}")
    return [name for name in known if name in names or not names]


def cores_in_use():
    """Looks for a second. Call it between runs."""
    def idle():
        with open("/proc/stat") as f:
            return sum(map(int, f.readline().split()[4:6])) / os.sysconf("SC_CLK_TCK")

    began, before = time.monotonic(), idle()
    time.sleep(1)
    return os.cpu_count() - (idle() - before) / (time.monotonic() - began)


@dataclasses.dataclass
class Job:
    """Its cases run one after the other, since a case that is cut needs the bytes of an earlier one."""
    system: str
    cases: list[str]
    guests: tuple[str, ...] = ()  # only these of the case

    def mostly_waits(self):
        case = CASES[self.cases[0]]
        return case.line is WAN and (self.system not in ("violin", "zstd") or RANDOM in case.guests[0].dumps)


def jobs_of(cases, systems):
    """Only Violin gains from a guest's siblings. So for the others, each guest is a job of its own."""
    for case in (c for c in cases if not CASES[c].cut_half_of):
        chain = [case, *(cut for cut in cases if CASES[cut].cut_half_of == case)]
        for system in systems:
            if QUICK and (case, system) in NOT_QUICK and not os.environ.get("CASES"):
                continue
            if system == "violin":
                yield Job(system, chain)
            else:
                yield from (Job(system, chain, (g.name,)) for g in CASES[case].guests)


class Bench:
    def __init__(self, samples):
        self.samples, self.began = samples, time.monotonic()
        self.runs, self.failed = {}, []
        self.other_work = [cores_in_use()]

    def run_once(self, case, system, cut_mb=0, guests=()):
        """Its figures, or None after a failure."""
        command = [sys.executable, os.path.join(HERE, "migrate_systems.py"), case, system, self.samples, str(cut_mb)]
        done = subprocess.run([*command, *guests], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        name = " ".join([case, system, *guests])
        if done.returncode:
            self.failed.append(name)
            print(f"{done.stdout}\nFAILED: {name}", flush=True)
            return None

        figures = json.loads(done.stdout.splitlines()[-1])
        said = ", ".join(f"{k} {v:.2f}" for k, v in figures.items() if k not in ("orders", "cpu_s"))
        print(f"{time.monotonic() - self.began:5.0f} s  {name}: {said}", flush=True)
        return figures

    def run_job(self, job):
        """Returns the figures of each case and system, which are None from a failure on."""
        first, *cut = job.cases
        uncut = self.run_once(first, job.system, 0, job.guests)
        others = [uncut and self.run_once(case, job.system, uncut["sent_mb"] / 2, job.guests) for case in cut]
        return [((case, job.system), figures) for case, figures in zip(job.cases, [uncut, *others])]

    def run_all(self, jobs):
        waiting = sorted((job for job in jobs if job.mostly_waits()), key=lambda job: -len(job.cases))
        with ThreadPoolExecutor(SIDE_BY_SIDE) as pool:
            results = list(pool.map(self.run_job, waiting))
        for _, figures in itertools.chain(*results):
            (figures or {}).pop("cpu_s", None)
        self.other_work.append(cores_in_use())

        results += [self.run_job(job) for job in jobs if not job.mostly_waits()]
        self.other_work.append(cores_in_use())

        parts = {}
        for key, figures in itertools.chain(*results):
            parts.setdefault(key, []).append(figures)
        for key, of in parts.items():
            if all(of):
                whole = {m: (max if m == "pause_s" else sum)(figures[m] for figures in of) for m in of[0]}
                self.runs.setdefault(key, []).append(whole)


def earlier_rows(but):
    try:
        with open(os.path.join(ROOT, "build", "bench", "migrate.json")) as f:
            return [row for row in json.load(f)["rows"] if (row["case"], row["system"]) not in but]
    except FileNotFoundError:
        return []


def judge_aims(rows, fresh):
    medians = {(r["case"], r["system"], r["metric"]): r["median"] for r in rows}
    disturbed = {(r["case"], r["system"]) for r in rows if r.get("busy_machine")}
    for aim in AIMS:
        value, met = aim.judge(medians)
        used = {figure[:2] for figure in (aim.figure, aim.per) if figure and value is not None}
        doubts = {"with rows of an earlier run": used - fresh, "on a busy machine": used & disturbed}
        yield {"case": aim.case, "aim": aim.text, "value": value and round(value, 3), "met": met,
               "doubts": [doubt for doubt, rows_with_it in doubts.items() if rows_with_it]}


def write(bench, asked, lines):
    report = Report("migrate")
    for (case, system), runs in bench.runs.items():
        for metric, unit in {**METRICS, **({"orders": ""} if CASES[case].cut_half_of else {})}.items():
            if metric in runs[0]:
                report.add(case, system, metric, unit, [figures[metric] for figures in runs])
    for row in report.rows:
        row["busy_machine"] = statistics.median(bench.other_work) > BUSY_CORES
    report.rows += earlier_rows(but=asked)
    report.rows.sort(key=lambda r: (list(CASES).index(r["case"]), SYSTEMS.index(r["system"])))

    aims = list(judge_aims(report.rows, set(bench.runs)))
    report.notes = {"definitions": __doc__, "cpus": os.cpu_count(), "lines": lines, "aims": aims}
    report.write()
    for a in aims:
        verdict = "not measured" if a["met"] is None else f"{a['value']:7.2f}  {'met' if a['met'] else 'NOT MET'}"
        print(f"{a['case']:16} {a['aim']:36} {', '.join([verdict, *a['doubts']])}")


def main():
    names, systems = chosen("CASES", CASES), chosen("SYSTEMS", SYSTEMS)
    cases = [c for c in CASES if c in names or c in {CASES[name].cut_half_of for name in names}]
    jobs = list(jobs_of(cases, systems))
    if {"ssh", "zstd"} & set(systems):
        install_ssh()

    with tempfile.TemporaryDirectory(prefix="violin-samples-") as samples:
        provide([CASES[c] for c in cases], SAMPLES, samples)
        bench = Bench(samples)
        one_case_of = {CASES[job.cases[0]].line.name: job.cases[0] for job in reversed(jobs)}
        lines = {line: bench.run_once(case, "line") for line, case in one_case_of.items()}
        for _ in range(RUNS):
            bench.run_all(jobs)
        fast = [job for job in jobs if CASES[job.cases[0]].line is FAST]
        for _ in range(FAST_RUNS - RUNS if fast else 0):
            bench.run_all(fast)

    write(bench, {(c, s) for c in cases for s in systems}, lines)
    if bench.failed:
        sys.exit(f"failed: {', '.join(bench.failed)}")


if __name__ == "__main__":
    main()
