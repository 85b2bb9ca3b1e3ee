#!/usr/bin/env python3
"""bench_downtime.py: a migrating guest's downtime on emulated Xen hosts, beside `xl migrate`.

CASES=pvh,hvm and SYSTEMS=violin measure only those, and keep the other rows of the last report.
RUNS=4 is the number of migrations for each row. One more goes before them and isn't counted, because a host's first
migration fills its caches."""
import json
import os
import sys

from report import ROOT, Report

sys.path.insert(0, os.path.join(ROOT, "tests", "xen"))
import facts  # noqa: E402
from as_is_operator import verified  # noqa: E402
from downtime_lab import DISKS, GUEST, PING_S, DowntimeLab  # noqa: E402

# A guest's type and MiB, what Violin is compared with, and the aim: a metric, and the most that their ratio may be.
CASES = {"pvh": ("pvh", 96, "xl", "instructions_both", 0.5),
         "pvh-disks": ("pvh", 96, "xl", "instructions", 0.35),
         "hvm": ("hvm", 128, "xl", "instructions", 1),
         "pv": ("pv", 192, "violin-suspended", "silence_s", 0.15),
         "pv-large": ("pv", 768, "violin-suspended", "silence_s", 0.15)}
SYSTEMS = ("xl", "violin-suspended", "violin")
MOST_SYNCS = {"pvh": 10}
UNITS = {"instructions": "millions", "instructions_source": "millions", "instructions_both": "millions",
         "silence_s": "s", "syncs": "calls"}
DEFINITIONS = {"silence_s": f"the longest gap between the answers to a third machine, which pings every {PING_S} s",
               "instructions": "of the destination during that gap: Xen, dom0 and the guest",
               "instructions_source": "the same of the source",
               "instructions_both": "their sum",
               "syncs": "fsync, fdatasync, syncfs and sync in both dom0s during that gap",
               "violin-suspended": "Violin without rounds.so, which suspends a PV guest for its whole copy"}


def chosen(variable, known):
    names = os.environ.get(variable, "").replace(",", " ").split() or list(known)
    for name in set(names) - set(known):
        sys.exit(f"{variable}: `{name}` is unknown: use {', '.join(known)}")
    return names


def measure(lab, case, system):
    lab.with_guest(*CASES[case][:2])
    if case == "pvh-disks":
        lab.add_disks("san" if system == "xl" else "vg0")
    for host in lab.hosts if system == "violin-suspended" else ():
        host.sh("rm /usr/lib/violin/rounds.so")
    if system != "xl":
        lab.start_violin()

    runs = []
    for _ in range(1 + int(os.environ.get("RUNS", 4))):
        runs.append(lab.measure(lab.by_xl if system == "xl" else lab.by_violin))
        print(case, system, *(f"{metric} {value:.1f}" for metric, value in runs[-1].items()), flush=True)
    if case == "pvh-disks":
        verified(lab.hosts[len(runs) % 2], GUEST, DISKS)
    return runs[1:]


def aims(rows):
    medians = {(r["case"], r["system"], r["metric"]): r["median"] for r in rows}
    for case, (_, _, other, aimed, most) in CASES.items():
        for metric, limit in {"silence_s": 1, aimed: most}.items():
            if (case, "violin", metric) in medians and (case, other, metric) in medians:
                ratio = medians[case, "violin", metric] / medians[case, other, metric]
                yield f"{case}: {metric} ÷ {other}", ratio, limit
        if case in MOST_SYNCS and (case, "violin", "syncs") in medians:
            yield f"{case}: syncs", medians[case, "violin", "syncs"], MOST_SYNCS[case]


def main():
    pairs = [(c, s) for c in chosen("CASES", CASES) for s in chosen("SYSTEMS", SYSTEMS) if s in ("violin", CASES[c][2])]
    report, last = Report("downtime"), os.path.join(ROOT, "build", "bench", "downtime.json")
    report.notes["definitions"] = DEFINITIONS
    if os.path.exists(last):
        with open(last) as f:
            report.rows = [r for r in json.load(f)["rows"] if (r["case"], r["system"]) not in pairs]

    lab = DowntimeLab(os.environ.get("VIOLIN", "build/violin"))
    for case, system in pairs:
        try:
            runs = measure(lab, case, system)
        except (AssertionError, RuntimeError):
            facts.dump(lab)
            raise
        for metric, unit in UNITS.items():
            report.add(case, system, metric, unit, [run[metric] for run in runs])
        report.write(show=(case, system) == pairs[-1])

    for what, figure, most in aims(report.rows):
        print(f"{'met   ' if figure <= most else 'MISSED'} {what}: {figure:.2f}, at most {most}")


if __name__ == "__main__":
    main()
