#!/usr/bin/python3
"""bench_adapt.py: unmodified programs on real Linux kernels, whose memory a real peer decides on.

QUICK=1 measures less often. CASES= and SYSTEMS= choose some by their names, and V=1 shows the peer's decisions.
tests/bench/README.md describes the cases. It fails if a job fails under Violin, and prints the other aims.
"""
import contextlib
import os
import re
import shlex
import subprocess
import sys
import tempfile
import time

from report import ROOT, Report

sys.path.insert(0, os.path.join(ROOT, "tests", "net"))
from adapt_guest import MAX_MIB, Guest  # noqa: E402
from adapt_systems import RESERVE_MIB, SYSTEMS  # noqa: E402
from lab import wait_for  # noqa: E402

QUICK = os.environ.get("QUICK", "0") != "0"
RUNS, ROUNDS, BURSTS = (5, 1, 4) if QUICK else (21, 6, 10)
SMALL_MIB, TURN_MIB, PEAK_MIB, STEADY_MIB = 512, 384, 1280, 1024
LATE_S, STEADY_PCT, GIVES_UP_S = 4, 88, 20
# Client and server share a vCPU, because waking another one is slow and erratic in an emulator.
POSTGRES = "cd /; PATH=$(echo /usr/lib/postgresql/*/bin):$PATH taskset 1 setpriv --reuid postgres"
PGBENCH = f"{POSTGRES} pgbench --no-vacuum --select-only --protocol prepared"
QUERIES = 10000  # `seconds` is for so many
UNITS = {"seconds": "s", "kills": "processes", "failed": "jobs", "lent": "MiB", "read": "KiB/query", "grown": "MiB",
         "reaction": "s", "idle_agent": "% of a CPU", "slow_disk": "s", "gap_s": "s", "final_mib": "MiB"}
SLOW_DISK = 200  # reads a second


def job(processes, mib):
    """Each dd fills a buffer, and keeps it for as long as its shell lives."""
    return (f"set -e; for i in $(seq {processes}); do exec {{fd}}< <(dd if=/dev/zero bs={mib // processes}M count=1 "
            "iflag=fullblock status=none); all+=($fd); done; for fd in ${all[@]}; do read -d '' <&$fd; done")


def timed(guest, command):
    began = time.monotonic()
    guest.failed += "FAILED" in guest.do(f"({command}); [ $? = 0 ] || echo FAILED")
    return time.monotonic() - began


def in_scopes(n, command):
    """Runs the command in so many cgroups at once. All begin together, and keep their memory until all are done."""
    one = shlex.quote(f"echo; flock -s /run/begin true; {command}; echo; exec flock -s /run/end true")
    wait = "for fd in ${scopes[@]}; do read <&$fd; done"
    return (f"set -e; exec 8>/run/begin 9>/run/end; flock 8; flock 9; for i in $(seq {n}); do "
            f"exec {{fd}}< <(exec systemd-run -q --scope bash -c {one} 8>&- 9>&-); scopes+=($fd); done; "
            f"{wait}; flock -u 8; {wait}")


@contextlib.contextmanager
def beside(guest, command):
    group = guest.do(f"set -m; ({command}) >/dev/null 2>&1 & echo $!").strip()
    yield
    guest.do(f"kill -KILL -- -{group}", check=False)


def warm(db, seconds):
    """Reads all data, again and again, until it comes from the cache. The time begins anew when the guest grows."""
    size, until = db.kb, time.monotonic() + seconds
    while time.monotonic() < until:
        read = db.counter("pgpgin")
        db.do(f"{POSTGRES} psql -c \"select pg_prewarm(oid, 'read') from pg_class where relname ~ '^pgbench'\"")
        if db.counter("pgpgin") - read < 1024:
            return
        if db.kb > size:
            size, until = db.kb, time.monotonic() + seconds


def queries(db, times=RUNS):
    read = db.counter("pgpgin")
    runs = [db.do(f"{PGBENCH} --time 5") for _ in range(times)]
    done = sum(int(re.search(r"processed: (\d+)", run)[1]) for run in runs)
    return {"seconds": [QUERIES / float(re.search(r"tps = ([\d.]+)", run)[1]) for run in runs],
            "read": [(db.counter("pgpgin") - read) / done]}


def with_neighbour(system, db, neighbour, command):
    warm(db, 60)
    had = neighbour.kb
    with contextlib.ExitStack() as stack:
        with beside(db, f"{PGBENCH} --time 3600"):
            system.start()
            stack.enter_context(beside(neighbour, command))
            system.settle()
        return {**queries(db), "lent": [MAX_MIB - db.kb / 1024], "grown": [(neighbour.kb - had) / 1024]}


def database(system, db, neighbour):
    return with_neighbour(system, db, neighbour, job(8, 800) + "; sleep 3600")


def scan(system, db, neighbour):
    return with_neighbour(system, db, neighbour, "dd if=/dev/vdc of=/dev/null bs=1M")


def database_small(system, db):
    system.start()
    warm(db, 25)
    figures = queries(db)
    db.limit_reads(SLOW_DISK)
    figures["slow_disk"] = queries(db, 3)["seconds"]
    db.limit_reads(0)
    return figures


def burst(system, guest):
    system.start()
    figures = {"seconds": [], "gap_s": [], **({"idle_agent": [guest.agent_cpu_pct()]} if guest.limit_kb else {})}
    for i in range(1 if system.is_slow else BURSTS):
        system.reset(guest, lend=i % 2)
        guest.gap()
        guest.urgent_at, guest.raised_at, began = None, None, time.monotonic()
        system.expect(guest)
        timed(guest, job(8, 3 * SMALL_MIB))
        figures["seconds"].append(time.monotonic() - began)
        figures["gap_s"].append(guest.gap())
        if guest.limit_kb and guest.raised_at:
            figures.setdefault("reaction", []).append(guest.raised_at - guest.urgent_at)
    return figures


def add_job(figures, guest, command):
    guest.gap()
    guest.urgent_at = None
    figures.setdefault("seconds", []).append(timed(guest, command))
    figures.setdefault("gap_s", []).append(guest.gap())


def burst_late(system, guest):
    """In every second job, four cgroups grow at once."""
    system.start()
    system.late, figures = LATE_S, {}
    for i in range(1 if system.is_slow else 2 * ROUNDS):
        system.reset(guest, lend=False)
        add_job(figures, guest, in_scopes(4, job(2, 3 * SMALL_MIB // 4)) if i % 2 else job(8, 3 * SMALL_MIB))
    return figures


def absent(system, guest):
    system.start(hosts=2)
    figures = {}
    for how in "stopped", "killed", "migrating":
        system.reset(guest, lend=False)
        fits = guest.meminfo_mib("MemAvailable") - 25
        with system.absent(guest, how):
            add_job(figures, guest, job(1, fits))
    return figures


def steady(system, guest):
    system.start()
    mib = guest.meminfo_mib("MemAvailable") - STEADY_MIB * (100 - STEADY_PCT) // 100
    with beside(guest, job(1, mib) + "; sleep 3600"):
        wait_for("its program has the memory", lambda: guest.meminfo_mib("AnonPages") >= mib, 120, 1)
        system.settle()
        system.settle()
        return {"final_mib": [guest.kb / 1024]}


def container(system, guest):
    """A backup fills the rest of the guest's memory with cache, so that none is free."""
    guest.do("dd if=/dev/zero of=/data bs=1M count=100 oflag=direct")
    system.start()
    refaults = guest.counter("workingset_refault_file")
    thrash = "systemd-run -q --scope -p MemoryMax=32M sh -c 'while cat /data; do sleep 2; done'"
    backup = f"exec </dev/vdc; dd bs=1M count={SMALL_MIB}; while dd bs=1M count=16; do sleep 1; done"
    with beside(guest, backup), beside(guest, thrash):
        wait_for("it thrashes", lambda: guest.counter("workingset_refault_file") > refaults + 10000, 120, 1)
        system.settle()
        system.settle()
        return {"final_mib": [guest.kb / 1024]}


def turns(system, *guests):
    """A job fills one large buffer four times. A peak includes the 200 MiB that an idle guest uses."""
    system.start()
    command = f"dd if=/dev/zero of=/dev/null bs={PEAK_MIB - 200}M count=4 iflag=fullblock"
    if system.is_slow and QUICK:  # each job would swap for minutes
        command = f"timeout {GIVES_UP_S} {command}"
    return {"seconds": [sum(timed(g, command) for g in guests) for _ in range(1 if system.is_slow else ROUNDS)]}


# The function, its guests' configured MiB, and the host's. The first guest has PostgreSQL running, if that is needed.
FULL_MIB = MAX_MIB + SMALL_MIB + RESERVE_MIB
CASES = {"burst": (burst, [SMALL_MIB], FULL_MIB),
         "burst-late": (burst_late, [SMALL_MIB], FULL_MIB),
         "absent": (absent, [768], 16384),
         "steady": (steady, [STEADY_MIB], 16384),
         "container": (container, [SMALL_MIB], 16384),
         "turns": (turns, [TURN_MIB] * 3, 3 * PEAK_MIB * 6 // 10),
         "database": (database, [MAX_MIB, SMALL_MIB], FULL_MIB),
         "scan": (scan, [MAX_MIB, SMALL_MIB], FULL_MIB),
         "database-small": (database_small, [SMALL_MIB], 16384)}
# Of Violin: the case, the metric, the system by whose figure it is divided, and its bounds.
AIMS = [("burst", "seconds", "ample", 0, 1.5), ("turns", "seconds", "ample", 0, 1.5),
        ("database", "lent", None, MAX_MIB / 4, MAX_MIB), ("database", "seconds", "fixed", 0, 1.1),
        ("scan", "read", None, 0, 0.5), ("database-small", "seconds", "fixed", 0, 1 / 3),
        ("burst", "seconds", "oracle", 0, 1.5), ("burst", "reaction", None, 0, 0.3),
        ("burst", "idle_agent", None, 0, 0.5), ("database-small", "slow_disk", "fixed", 0, 1 / 3),
        ("steady", "final_mib", None, 0, 1.1 * STEADY_MIB), ("container", "final_mib", None, 0, 1.1 * SMALL_MIB),
        *((case, "kills", None, 0, 0) for case in CASES)]
# The case, and by how many seconds Violin's longest gap may exceed that of which system.
GAP_AIMS = [("burst", 0.3, "ample"), ("burst-late", 0.3, "ample"), ("absent", 0.1, "fixed")]


def chosen(variable, table):
    names = os.environ.get(variable, "").replace(",", " ").split() or list(table)
    if set(names) - set(table):
        sys.exit(f"{variable} may name: {' '.join(table)}")
    return [name for name in table if name in names]


def measure(report, case, name, guests):
    run, sizes, host_mib = CASES[case]
    guests, began = guests[:len(sizes)], time.monotonic()
    with contextlib.closing(SYSTEMS[name](dict(zip(guests, sizes)), host_mib)) as system:
        if run in (database, scan, database_small):
            guests[0].do("systemctl start postgresql")
        kills, failed = sum(g.counter("oom_kill") for g in guests), sum(g.failed for g in guests)
        guests[0].gap()
        figures = run(system, *guests)
        figures.setdefault("gap_s", [guests[0].gap()])
        figures["failed"] = [sum(g.failed for g in guests) - failed]
        figures["kills"] = [sum(g.counter("oom_kill") for g in guests) - kills]
    for metric, values in figures.items():
        report.add(case, name, metric, UNITS[metric], values)
    shown = "; ".join(f"{metric} {' '.join(f'{value:.4g}' for value in figures[metric])}"
                      for metric in ("seconds", "gap_s", "final_mib") if metric in figures)
    print(f"{case}, {name}: {figures['kills'][0]} killed, {figures['failed'][0]} failed; "
          f"{shown}; {time.monotonic() - began:.0f} s in all", flush=True)


def judge(report):
    median = {(r["case"], r["system"], r["metric"]): r["median"] for r in report.rows}
    for case, metric, other, least, most in AIMS:
        if (case, "violin", metric) in median and (not other or (case, other, metric) in median):
            value = median[case, "violin", metric] / (median[case, other, metric] if other else 1)
            print(f"{'met   ' if least <= value <= most else 'MISSED'} {case}: {metric} {value:.2f}"
                  f"{f' × {other}' if other else ''}; the aim is {least:g} to {most:.4g}")
    gaps = {(r["case"], r["system"]): r["max"] for r in report.rows if r["metric"] == "gap_s"}
    for case, most, other in GAP_AIMS:
        if (case, "violin") in gaps and (case, other) in gaps:
            more = gaps[case, "violin"] - gaps[case, other]
            print(f"{'met   ' if more <= most else 'MISSED'} {case}: the longest gap_s is {other}'s {more:+.2f}; "
                  f"the aim is at most +{most}")
    return any(median.get((case, "violin", metric)) for case in CASES for metric in ("kills", "failed"))


def main():
    cases, systems, report = chosen("CASES", CASES), chosen("SYSTEMS", SYSTEMS), Report("adapt")
    build = os.path.dirname(os.environ["VIOLIN"])
    subprocess.run([os.path.join(ROOT, "tests", "bench", "adapt_image.sh"), f"{build}/adapt"], check=True)
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        guests = []
        for name in ("first", "second", "third")[:max(len(CASES[case][1]) for case in cases)]:
            guests.append(Guest(name, f"{build}/adapt", f"{build}/violin-report", folder))
            stack.callback(guests[-1].close)
            guests[-1].boot()
        for guest in guests:
            guest.prepare()
        for case in cases:
            for system in systems:
                if system != "oracle" or case == "burst":
                    measure(report, case, system, guests)
    report.notes = {"emulated": True,
                    "note": "a job that failed, by a kill, a refused allocation or a timeout, has ended early"}
    report.write()
    return judge(report)


if __name__ == "__main__":
    sys.exit(main())
