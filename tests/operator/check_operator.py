#!/usr/bin/env python3
"""The random operator at real processes. README.md has its variables, and says how to read a failure."""
import collections
import contextlib
import ctypes
import math
import multiprocessing
import os
import signal
import subprocess
import sys
import tempfile

import checks
import shift
from plan import SEED, number
from stage import Program
from world import World

EVERY_KIND_FROM = 5000
PR_SET_PDEATHSIG = 1
Result = collections.namedtuple("Result", "given succeeded happened cpu memory failures")

LABS, COMMANDS = number("LABS", 1), number("COMMANDS", 0) or math.inf
SECONDS = number("SECONDS", 120 if COMMANDS == math.inf else 0) or math.inf


@contextlib.contextmanager
def files_in_memory():
    """A simulated power cut loses no cached data, so syncing to a drive would only cost time."""
    with tempfile.TemporaryDirectory(prefix="violin-") as folder:
        subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755,size=8g", "tmpfs", folder], check=True)
        tempfile.tempdir = folder
        try:
            yield
        finally:
            tempfile.tempdir = None
            subprocess.run(["umount", "--lazy", folder], check=True)


def operate(world, processes):
    shift.add_lanes(world)
    is_long = COMMANDS / LABS >= 2 * checks.WARM_AFTER and SECONDS >= 600
    shifts = 2 if is_long else 1
    if is_long:  # A leak shows only in a process that lives long, so these hosts are never restarted.
        world.spared = [hosts[world.seed % len(hosts)] for hosts in (world.home, world.away)]

    processes.sample()
    for done in range(1, shifts + 1):
        shift.work(world, SECONDS / shifts, COMMANDS / LABS * done / shifts, processes.watch)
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

    cpu = collections.Counter(operator=sum(os.times()[:2]) - sum(before[:2]), commands=Program.cpu)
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


def main():
    results = play_all(range(SEED, SEED + LABS))

    verdicts = [not result.failures for result in results] + [shift.report(results, EVERY_KIND_FROM)]
    for result in results:
        print(*result.memory, sep="\n")
    print(f"check_operator: {verdicts.count(True)} passed, {verdicts.count(False)} failed")
    return not all(verdicts)


if __name__ == "__main__":
    sys.exit(main())
