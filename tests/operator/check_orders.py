#!/usr/bin/env python3
"""The random operator on virtual time. README.md has its variables, and says how to read a failure."""
import collections
import filecmp
import math
import multiprocessing
import os
import sys
from concurrent.futures import ThreadPoolExecutor

import full_site
import large
import namesakes
import rightless
import saving
import shift
import turns
from plan import PLAN, SEED, number
from site_loss import lose_sites
from stage import clock
from world import World, journal_of

Result = collections.namedtuple("Result", "given succeeded happened cpu failures")
COMMANDS = number("COMMANDS", 600)  # of each seed
SITES = number("SITES", 1)  # losses of the home, after those
NAMESAKES = number("NAMESAKES", 30)  # commands for guests of one name in both domains, between those two
TURNS = number("TURNS", 3)  # mishaps while jobs take turns, after the namesakes
FULL = number("FULL", 2)  # shutdowns and drains among full hosts, after those jobs
SAVING = number("SAVING", 25)  # rounds of commands around saved guests, after those
RIGHTLESS = number("RIGHTLESS", 40)  # commands of a host without `operate`, after those
LARGE = number("LARGE", 0)  # commands of the large profile, instead of all those
EVERY_KIND_FROM = 1800
VARIABLES = """HOME_HOSTS AWAY_HOSTS HASTY DELAY LOSS LATE OUTAGES FOR_GOOD LANES ACTIONS MISHAPS SITES NAMESAKES
               MACHINES TURNS FULL SAVING RIGHTLESS LARGE""".split()


def operate(world):
    world.form()
    if LARGE:
        large.play(world, LARGE)
        return

    shift.add_lanes(world)
    if COMMANDS:
        shift.work(world, math.inf, COMMANDS)
    if NAMESAKES and not any(PLAN.machines):  # they move in both directions
        namesakes.play(world, NAMESAKES)
    if TURNS:
        turns.play(world, TURNS)
    if FULL:
        full_site.play(world, FULL)
    if SAVING:
        saving.play(world, SAVING)
    if RIGHTLESS:
        rightless.play(world, RIGHTLESS)
    lose_sites(world, SITES)


def play(results):
    """One seed, in a process of its own: the model's modules take the plan when they are imported."""
    world = World(SEED)
    with world.journal:
        try:
            clock.engine.run(SEED, lambda: operate(world))
        except clock.Crashed as why:
            world.fail("hosts", str(why))

    used = os.times()
    cpu = collections.Counter(operator=used.user + used.system, hosts=used.children_user + used.children_system)
    print(f"seed {SEED}: {PLAN}: {world.given.total()} commands, "
          f"{clock.monotonic():.0f} s in {cpu.total():.1f} s of CPU", flush=True)
    results.send(Result(world.given, world.succeeded, world.happened, cpu, world.failures))


def begin(seed):
    spawner = multiprocessing.get_context("spawn")
    results, its_end = spawner.Pipe(duplex=False)

    os.environ.update(SEED=str(seed), PYTHONHASHSEED="0")  # the order of sets must be the same in each run
    with its_end:
        worker = spawner.Process(target=play, args=(its_end,), daemon=True)
        worker.start()
    return worker, results


def result_of(seed, starts=multiprocessing.Lock()):
    with starts:
        worker, results = begin(seed)
    result = results.recv()
    worker.join()

    if result.failures:
        given = "".join(f' {name}="{os.environ[name]}"' for name in VARIABLES if os.environ.get(name))
        print(f"replay it with: make check-orders SEED={seed} COMMANDS={COMMANDS}{given}; see {journal_of(seed)}",
              flush=True)
    return result


def replays(seed):
    """The journal has every command, its output, and all hosts' logs."""
    first = journal_of(seed).rename(journal_of(f"{seed}-first"))
    result_of(seed)

    is_same = filecmp.cmp(first, journal_of(seed), shallow=False)
    if not is_same:
        print(f"FAIL  seed {seed} doesn't replay: {first} and {journal_of(seed)} differ")
    return is_same


def main():
    has_seed = bool(os.environ.get("SEED"))
    seeds = range(SEED, SEED + number("SEEDS", 1 if has_seed else 3))
    with ThreadPoolExecutor(number("LABS", 1)) as labs:
        results = list(labs.map(result_of, seeds))

    verdicts = [not result.failures for result in results]
    if number("TWICE", not has_seed):
        verdicts.append(replays(seeds[0]))
    verdicts.append(shift.report(results, EVERY_KIND_FROM, [] if LARGE else shift.PLAYED))
    print(f"check_orders: {verdicts.count(True)} passed, {verdicts.count(False)} failed")
    return not all(verdicts)


if __name__ == "__main__":
    sys.exit(main())
