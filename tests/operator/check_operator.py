#!/usr/bin/env python3
"""A seeded random operator for the whole product. README.md has its variables, and says how to read a failure."""
import collections
import ctypes
import math
import multiprocessing
import os
import signal
import string
import sys
import threading
import time
import traceback
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "net"))

import checks  # noqa: E402
import mishaps  # noqa: E402
from action import ACTIONS  # noqa: E402
from command import Command  # noqa: E402
from lane import Lane  # noqa: E402
from observe import Surveyor  # noqa: E402
from world import World, files_in_memory  # noqa: E402

EVERY_KIND_FROM = 5000  # commands; a shorter run may miss a rare kind by chance
PR_SET_PDEATHSIG = 1
Result = collections.namedtuple("Result", "given succeeded happened cpu memory failures")


def number(name, default):
    return int(os.environ.get(name) or default)


def chosen(variable, kinds):
    if not os.environ.get(variable):
        return list(kinds)

    names = os.environ[variable].split(",")
    if unknown := set(names) - {"none", *(kind.kind for kind in kinds)}:
        sys.exit(f"{variable} can't have `{unknown.pop()}`: use {','.join(kind.kind for kind in kinds)}")
    return [kind for kind in kinds if kind.kind in names]


LABS, LANES, SEED = number("LABS", 1), number("LANES", 12), number("SEED", 1)
COMMANDS = number("COMMANDS", 0) or math.inf
SECONDS = number("SECONDS", 120 if COMMANDS == math.inf else 0) or math.inf
PLAYED, MISHAPS = chosen("ACTIONS", ACTIONS), chosen("MISHAPS", mishaps.OUTAGES + mishaps.POLICIES)


def start(world, work, *arguments):
    def guarded():
        try:
            work(*arguments)
        except Exception:
            if world.lab.closed:
                return
            world.fail("operator", traceback.format_exc())
            world.ending.set()

    thread = threading.Thread(target=guarded, daemon=True)
    thread.start()
    return thread


def work_shift(world, processes, seconds, up_to_commands):
    """At its end the hosts are empty and at rest."""
    end = time.monotonic() + seconds
    world.ending.clear()
    threads = [start(world, lane.run) for lane in world.lanes]
    for kinds in mishaps.OUTAGES, mishaps.POLICIES:
        threads.append(start(world, mishaps.cause, world, [kind for kind in kinds if kind in MISHAPS]))

    twice = set()
    while any(thread.is_alive() for thread in threads):
        for name in checks.running_twice(world) - twice:
            twice.add(name)
            world.fail("hosts", f"{name} runs twice")
        processes.watch()
        if time.monotonic() > end or world.given.total() >= up_to_commands:
            world.ending.set()
        time.sleep(1)

    checks.check_leftovers(world, {env for lane in world.lanes for env in lane.removed})


def operate(world, processes):
    surveyor = Surveyor(world)
    world.lanes = [Lane(world, surveyor, letter, PLAYED) for letter in string.ascii_lowercase[:LANES]]
    is_long = COMMANDS / LABS >= 2 * checks.WARM_AFTER and SECONDS >= 600
    shifts = 2 if is_long else 1
    if is_long:  # A leak shows only in a process that lives long, so these hosts are never restarted.
        world.spared = [hosts[world.seed % len(hosts)] for hosts in (world.home, world.away)]

    processes.sample()
    for shift in range(1, shifts + 1):
        work_shift(world, processes, SECONDS / shifts, COMMANDS / LABS * shift / shifts)
        processes.sample(settles=is_long)
    processes.judge()


def play(seed):
    """One lab, in a process of its own."""
    with files_in_memory():
        world = World(seed)
        with world.lab:
            world.form()
            before, processes = os.times(), checks.Processes(world)
            operate(world, processes)
            memory = processes.report()
            if world.failures:
                print(f"the commands are in {world.journal.name}")
                world.lab.keep_logs()

    cpu = collections.Counter(operator=sum(os.times()[:2]) - sum(before[:2]), commands=Command.cpu)
    for (_, role, _, _), seconds in processes.cpu.items():
        cpu[role + "s"] += seconds
    return Result(world.given, world.succeeded, world.happened, cpu, memory, world.failures)


def work(seed, results):
    """The lab clears itself away at SIGTERM, which also comes if the parent is killed."""
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGTERM)
    if os.getppid() == multiprocessing.parent_process().pid:
        results.send(play(seed))


def play_all(seeds):
    forks, workers = multiprocessing.get_context("fork"), {}
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
    try:
        for seed in seeds:
            results, its_end = forks.Pipe(duplex=False)
            with its_end:
                worker = forks.Process(target=work, args=(seed, its_end))
                worker.start()
            workers[worker] = results
        return [results.recv() for results in workers.values()]
    except BaseException:
        for worker in workers:
            worker.terminate()
        raise
    finally:
        for worker in workers:
            worker.join()


def report(results, seconds):
    """Returns whether enough commands have succeeded."""
    given, succeeded, happened, cpu = (sum((getattr(result, name) for result in results), collections.Counter())
                                       for name in ("given", "succeeded", "happened", "cpu"))
    kinds = sorted({*given, *(action.kind for action in PLAYED if not action.kind.startswith("xl "))})

    print(f"{'command':28}{'given':>8}{'succeeded':>11}")
    for kind in kinds:
        print(f"{kind:28}{given[kind]:8}{succeeded[kind]:11}")
    print(f"{'all':28}{given.total():8}{succeeded.total():11}\n")
    print(", ".join(f"{what}: {n}" for what, n in sorted(happened.items())))
    print(f"{given.total() / seconds:.1f} commands a second, and {given.total() / cpu.total():.1f} a CPU second")
    print("CPU seconds: " + ", ".join(f"{who} {used:.0f}" for who, used in cpu.most_common()))
    for result in results:
        print(*result.memory, sep="\n")

    lacks = [f"no `{kind}` has succeeded" for kind in kinds if not succeeded[kind] and given.total() >= EVERY_KIND_FROM]
    if 2 * succeeded.total() < given.total():
        lacks.append("fewer than half of the commands have succeeded")
    for text in lacks:
        print(f"FAIL  {text}")
    return not lacks


def main():
    began = time.monotonic()
    results = play_all(range(SEED, SEED + LABS))

    verdicts = [checks.passes(result.failures, number("TOLERATE", 0)) for result in results]
    verdicts.append(report(results, time.monotonic() - began))
    print(f"check_operator: {verdicts.count(True)} passed, {verdicts.count(False)} failed")
    return not all(verdicts)


if __name__ == "__main__":
    sys.exit(main())
