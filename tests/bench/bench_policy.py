#!/usr/bin/env python3
"""bench_policy.py: balancers on days of guests' CPU use (tests/sim/trace/world.h): who overloads how many hosts, with how
many moves. Violin is its policy cores, one a host, with the ages of summaries that gossip makes; the central ones see all.

TRACES="FILE…" (CSV, gzip'd or not: a name, then 288 percentages at steps of five minutes; `make` finds those beside the
repository); without any, days made up by `violin-sim trace` (tests/sim/trace/trace.c says how), and the output says so. SEEDS=3: runs of violin
on each day. QUICK=1: one day, one seed, no packing."""
import concurrent.futures, gzip, os, re, statistics, subprocess, sys

here = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, here)
from report import ROOT, Report

QUICK = os.environ.get("QUICK") == "1"
SEEDS = int(os.environ.get("SEEDS", "1" if QUICK else "3"))
SIM = os.path.join(ROOT, "build", "violin-sim")
LIMIT = 8 << 20  # bytes of a day, as violin-sim's own
PLANNERS = {"knows only the past, central": "knows-past", "knows the whole day": "knows-day"}  # row: violin-sim's name
SYSTEMS = ("static", "orchestra", "greedy-central", *PLANNERS, "violin")
UNITS = {"overload_pct": "%", "unserved_pct": "%", "moves_per_guest_day": "1/day", "returns": "moves"}
report = Report("policy")
pool = concurrent.futures.ThreadPoolExecutor(min(2, os.cpu_count() or 1))


def read_day(path):
    opened = gzip.open(path, "rb") if path.endswith(".gz") else open(path, "rb")
    with opened as f:
        text = f.read(LIMIT + 1)
    if len(text) > LIMIT:
        raise SystemExit(f"{path}: larger than {LIMIT} bytes")
    return text


def days():
    """[name, text or None, seed of a made-up day]"""
    files = [f for f in os.environ.get("TRACES", "").split() if f]
    if files:
        found = [(re.sub(r"\.csv(\.gz)?$", "", os.path.basename(f)), read_day(f), 1) for f in files]
    else:
        found = [(f"generated-{n}", None, n) for n in (1, 2, 3)]
    return found[:1] if QUICK else found


def simulate(day, system, options, seed):
    name, text, made = day
    command = ["nice", "-n", "5", SIM, "trace", *(["-"] if text else []), "--system", PLANNERS.get(system, system),
               *map(str, options), "--seed", str(seed if text else made)]
    p = subprocess.run(command, input=text, capture_output=True)
    if p.returncode:
        raise SystemExit(f"{name}, {system}: {p.stderr.decode().strip()}")
    return {k: float(v) for k, v in (line.split() for line in p.stdout.decode().splitlines())}


def start(day, system, options):
    seeds = SEEDS if system == "violin" and day[1] else 1
    return [pool.submit(simulate, day, system, options, s + 1) for s in range(seeds)]


def mean_case(found, mean):
    """A row a day and their mean; the aim is held for each."""
    case = f"mean-{mean:.2f}"
    jobs = {(d[0], s): start(d, s, ("--mean", mean)) for d in found for s in SYSTEMS}
    done = {key: [j.result() for j in js] for key, js in jobs.items()}
    for d in found:
        for s in SYSTEMS:
            for metric, unit in UNITS.items():
                report.add(f"{case} {d[0]}", s, metric, unit, [r[metric] for r in done[d[0], s]])
    for s in SYSTEMS:
        for metric, unit in UNITS.items():
            report.add(case, s, metric, unit, [statistics.fmean(r[metric] for d in found for r in done[d[0], s])])
    return case


def threads_case(found):
    """The cores are just full on average, where small gains tempt most."""
    for system in ("static", "violin"):
        days = [job.result() for day in found for job in start(day, system, ("--case", "threads", "--mean", 0.95))]
        for metric, unit in {**UNITS, "shared_pct": "%"}.items():
            report.add("threads", system, metric, unit, [statistics.fmean(r[metric] for r in days)])


# Beloglazov and Buyya's local regression with minimum migration time on 3 March 2011, as published
LR_MMT = {"migrations": 27859, "energy_kwh": 163.5, "slatah_pct": 5.86}
PACK_UNITS = {"migrations": "moves", "energy_kwh": "kWh", "slatah_pct": "%", "pdm_pct": "%", "hosts_on_mean": "hosts",
              "unserved_pct": "%", "returns": "moves", "refused": "moves", "emptied": "hosts", "emptied_after_filling": "hosts"}


def pack_case(found):
    """CloudSim's setting, on the day of the published figures if it is there."""
    day = next((d for d in found if "20110303" in d[0]), found[0])
    for system in ("static", "violin"):
        r = simulate(day, system, ("--case", "pack"), 1)
        for metric, unit in PACK_UNITS.items():
            report.add("pack-800", system, metric, unit, [r[metric]])
    for metric, v in LR_MMT.items():
        report.add("pack-800", "published LR-MMT", metric, PACK_UNITS[metric], [v])
    return day[0]


# The most that violin should need; for balancing in the mean of all days.
AIMS = {"mean-0.50": {"moves_per_guest_day": 0.018, "overload_pct": 0.045, "returns": 0},
        "mean-0.60": {"moves_per_guest_day": 0.055, "overload_pct": 0.14, "returns": 0},
        "threads": {"moves_per_guest_day": 1, "returns": 0},
        "pack-800": {"migrations": 5709, "energy_kwh": 148, "slatah_pct": 2.4, "unserved_pct": 1.05, "returns": 0}}


def fixed_aims(case, played):
    text = []
    for metric, most in AIMS[case].items():
        is_ = value(case, "violin", metric)
        text.append(f"{metric} {is_:g} (aim {most:g}): " + ("met" if is_ <= most else f"missed by {is_ - most:g}"))
    print(f"{case}, {played}: " + "; ".join(text))


def value(case, system, metric):
    return next(r["median"] for r in report.rows if (r["case"], r["system"], r["metric"]) == (case, system, metric))


def aims(case, part):
    """How far violin is from its aim beside Xen Orchestra's rules, in the case and on each day."""
    for c in sorted({r["case"] for r in report.rows if r["case"].split()[0] == case}):
        over, limit = value(c, "violin", "overload_pct"), value(c, "orchestra", "overload_pct") + 0.05
        moves, most = value(c, "violin", "moves_per_guest_day"), value(c, "orchestra", "moves_per_guest_day") / part
        back = value(c, "violin", "returns")
        met = [f"overload {over:.3f} % (aim {limit:.3f}): " + ("met" if over <= limit else f"missed by {over - limit:.3f}"),
               f"moves {moves:.3f} a guest and day (aim {most:.3f}): " + ("met" if moves <= most else f"missed by {moves - most:.3f}"),
               f"returns {back:.0f}: " + ("met" if back == 0 else "missed")]
        print(f"{c}: " + "; ".join(met))


def main():
    found = days()
    source = ", ".join(d[0] for d in found)
    made = found[0][1] is None
    print(f"traces: {'none found; made up: ' if made else ''}{source}")
    report.notes = {
        "traces": source, "made_up": made,
        "definitions": {
            "overload_pct": "share of host-steps (five minutes) that begin with demand >= capacity; demand is piecewise constant for all systems",
            "unserved_pct": "demand beyond capacity at these beginnings, of all demand",
            "returns": "moves to a host that the guest left less than 30 minutes before",
            "mean-0.50, mean-0.60": "hosts of 4 CPUs, guests of one, as many hosts as make that mean utilisation, guests dealt round "
                                    "robin in the order of names, 1 GiB each; the case without a day is the mean of all days",
            "threads": "hosts of 8 cores and 16 threads, guests of 4 vCPUs and 4 GiB, which want 0.95 of the cores on average; "
                       "shared_pct: work that is lost on further threads by `smt-yield`, of all demand",
            "pack-800": "800 hosts and the guests' sizes of CloudSim's PlanetLab setting (tests/sim/trace/cloudsim.c), the first places by full "
                        "size; from then on memory is no limit, as there; slatah_pct: share of the time of hosts that are on with more "
                        "demand than capacity; energy: SPECpower, none for a host without guests",
            "pdm_pct": "a tenth of what a guest wants while its memory is sent at half of 1 Gb/s, as CloudSim charges, of all demand",
            "orchestra, greedy-central": "central, once a step, moves free and at once",
            "knows only the past, central; knows the whole day": "greedy planners (tests/sim/trace/planners.c), once a step, moves at once",
            "refused": "moves that the destination did not accept, because others had come first",
            "emptied, emptied_after_filling": "how often a host became empty; how often it was one to which a guest had moved",
            "violin": "the policy cores with their defaults, an evaluation every 5 s, summaries as old as gossip makes them, moves at 50 MiB/s"}}
    cases = [(mean_case(found, 0.50), 4), (mean_case(found, 0.60), 10)]
    threads_case(found)
    packed = None if QUICK else pack_case(found)
    report.write()
    for case, part in cases:
        aims(case, part)
        fixed_aims(case, "mean of all days")
    fixed_aims("threads", "mean of all days")
    if packed:
        fixed_aims("pack-800", packed + ("" if "20110303" in packed else " (not the day of the published figures)"))


main()
