#!/usr/bin/python3
"""bench_adapt.py: unmodified programs on real Linux kernels, whose memory a real peer decides on.

QUICK=1 measures less often. CASES= and SYSTEMS= choose some by their names, and V=1 shows the peer's decisions.
deploy/doc/performance.md describes the cases. It fails if a job fails under Violin, and prints the other aims.
"""
import contextlib
import os
import re
import subprocess
import sys
import tempfile
import time

from report import ROOT, Report

sys.path.insert(0, os.path.join(ROOT, "tests", "net"))
from adapt_guest import MAX_MIB, Guest  # noqa: E402
from adapt_systems import RESERVE_MIB, SYSTEMS  # noqa: E402

QUICK = os.environ.get("QUICK", "0") != "0"
RUNS, ROUNDS = (7, 2) if QUICK else (21, 6)
SMALL_MIB, TURN_MIB, PEAK_MIB = 512, 384, 1280
# Client and server share a vCPU, because waking another one is slow and erratic in an emulator.
POSTGRES = "cd /; PATH=$(echo /usr/lib/postgresql/*/bin):$PATH taskset 1 setpriv --reuid postgres"
PGBENCH = f"{POSTGRES} pgbench --no-vacuum --select-only --protocol prepared"
QUERIES = 10000  # `seconds` is for so many
UNITS = {"seconds": "s", "kills": "processes", "failed": "jobs", "lent": "MiB", "read": "KiB/query", "grown": "MiB",
         "reaction": "s", "idle_agent": "% of a CPU", "slow_disk": "s"}
SLOW_DISK = 200  # reads a second


def job(processes, mib):
    """Each dd fills a buffer, and keeps it for as long as its shell lives."""
    return (f"set -e; for i in $(seq {processes}); do exec {{fd}}< <(dd if=/dev/zero bs={mib // processes}M count=1 "
            "iflag=fullblock status=none); all+=($fd); done; for fd in ${all[@]}; do read -d '' <&$fd; done")


def timed(guest, command):
    began = time.monotonic()
    guest.failed += "FAILED" in guest.do(f"({command}); [ $? = 0 ] || echo FAILED")
    return time.monotonic() - began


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
    figures = {"seconds": [], **({"idle_agent": [guest.agent_cpu_pct()]} if guest.limit_kb else {})}
    for i in range(10):
        system.reset(guest, lend=i % 2)
        guest.urgent_at, guest.raised_at, began = None, None, time.monotonic()
        system.expect(guest)
        timed(guest, job(8, 3 * SMALL_MIB))
        figures["seconds"].append(time.monotonic() - began)
        if guest.limit_kb and guest.raised_at:
            figures.setdefault("reaction", []).append(guest.raised_at - guest.urgent_at)
    return figures


def turns(system, *guests):
    """A job fills one large buffer four times. A peak includes the 200 MiB that an idle guest uses."""
    system.start()
    command = f"dd if=/dev/zero of=/dev/null bs={PEAK_MIB - 200}M count=4 iflag=fullblock"
    return {"seconds": [sum(timed(g, command) for g in guests) for _ in range(ROUNDS)]}


# The function, its guests' configured MiB, and the host's. The first guest has PostgreSQL running, if that is needed.
FULL_MIB = MAX_MIB + SMALL_MIB + RESERVE_MIB
CASES = {"burst": (burst, [SMALL_MIB], FULL_MIB),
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
        *((case, "kills", None, 0, 0) for case in CASES)]


def chosen(variable, table):
    names = os.environ.get(variable, "").replace(",", " ").split() or list(table)
    if set(names) - set(table):
        sys.exit(f"{variable} may name: {' '.join(table)}")
    return [name for name in table if name in names]


def measure(report, case, name, guests):
    run, sizes, host_mib = CASES[case]
    guests, began = guests[:len(sizes)], time.monotonic()
    with contextlib.closing(SYSTEMS[name](dict(zip(guests, sizes)), host_mib)) as system:
        if run not in (burst, turns):
            guests[0].do("pidof postgres || taskset 1 service postgresql start")
        kills, failed = sum(g.counter("oom_kill") for g in guests), sum(g.failed for g in guests)
        figures = run(system, *guests)
        figures["failed"] = [sum(g.failed for g in guests) - failed]
        figures["kills"] = [sum(g.counter("oom_kill") for g in guests) - kills]
    for metric, values in figures.items():
        report.add(case, name, metric, UNITS[metric], values)
    print(f"{case}, {name}: {figures['kills'][0]} killed, {figures['failed'][0]} failed; "
          f"{' '.join(f'{s:.1f}' for s in figures['seconds'])} s; {time.monotonic() - began:.0f} s in all", flush=True)


def judge(report):
    median = {(r["case"], r["system"], r["metric"]): r["median"] for r in report.rows}
    for case, metric, other, least, most in AIMS:
        if (case, "violin", metric) in median and (not other or (case, other, metric) in median):
            value = median[case, "violin", metric] / (median[case, other, metric] if other else 1)
            print(f"{'met   ' if least <= value <= most else 'MISSED'} {case}: {metric} {value:.2f}"
                  f"{f' × {other}' if other else ''}; the aim is {least:g} to {most:.4g}")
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
    report.notes = {"emulated": True, "note": "a job that failed, by a kill or a refused allocation, has ended early"}
    report.write()
    return judge(report)


if __name__ == "__main__":
    sys.exit(main())
