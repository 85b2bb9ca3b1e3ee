"""What both operators do with a lab: the lanes work while mishaps happen, and then the counts are judged."""
import collections
import functools
import os
import string
import sys
import traceback

import aftermath
import checks
import disaster
import honesty
import mishaps
from action import ACTIONS
from lane import Lane
from observe import Surveyor
from plan import PLAN, number
from stage import clock


def chosen(variable, kinds, name_of):
    if not os.environ.get(variable):
        return list(kinds)

    names = os.environ[variable].split(",")
    if unknown := set(names) - {"none", *map(name_of, kinds)}:
        sys.exit(f"{variable} can't have `{unknown.pop()}`: use {','.join(map(name_of, kinds))}")
    return [kind for kind in kinds if name_of(kind) in names]


FOR_SITES = "commands for lost sites"  # Most are meant to be refused, so the table of kinds leaves them out.
PLAYED = chosen("ACTIONS", ACTIONS, lambda action: action.kind)
MISHAPS = chosen("MISHAPS", mishaps.OUTAGES + mishaps.POLICIES, lambda mishap: mishap.name)


def start(world, work, *arguments):
    def guarded():
        try:
            work(*arguments)
        except Exception:
            if world.lab.closed:
                return
            world.fail("operator", traceback.format_exc())
            world.ending.set()

    return clock.begin(guarded)


def add_lanes(world):
    surveyor = Surveyor(world)
    world.lanes = [Lane(world, surveyor, letter, PLAYED) for letter in string.ascii_lowercase[:number("LANES", 12)]]


def work(world, seconds, up_to_commands, each_second=lambda: None):
    """At its end the hosts are empty and at rest."""
    end = clock.monotonic() + seconds
    world.ending.clear()
    threads = [start(world, lane.run) for lane in world.lanes]
    for turn, kinds in enumerate([mishaps.POLICIES] + [mishaps.OUTAGES] * PLAN.outages_at_once):
        threads.append(start(world, mishaps.cause, world, [kind for kind in kinds if kind in MISHAPS], turn))

    for watch in aftermath.watch, honesty.watch:
        start(world, watch, world, lambda: any(thread.is_alive() for thread in threads))

    twice = set()
    while any(thread.is_alive() for thread in threads):
        for name in checks.running_twice(world) - twice:
            twice.add(name)
            world.fail("hosts", f"{name} runs twice")
        each_second()
        is_over = clock.monotonic() > end or world.given.total() >= up_to_commands
        if is_over and not world.ending.is_set():
            threads += [start(world, loss.happen) for loss in disaster.losses(world)]
            world.ending.set()
        clock.sleep(1)

    checks.check_leftovers(world, {env for lane in world.lanes for env in lane.removed})


def total(results, name):
    return functools.reduce(collections.Counter.__add__, (getattr(result, name) for result in results))


def report(results, every_kind_from, actions=PLAYED):
    """Returns whether enough commands have succeeded. A run with fewer commands may miss a rare kind by chance."""
    given, succeeded, happened, cpu = (total(results, name) for name in ("given", "succeeded", "happened", "cpu"))
    kinds = sorted({*given, *(action.kind for action in actions if not action.kind.startswith("xl "))})

    print(f"{'command':30}{'given':>8}{'succeeded':>11}")
    for kind in kinds:
        print(f"{kind:30}{given[kind]:8}{succeeded[kind]:11}")
    print(f"{'all':30}{given.total():8}{succeeded.total():11}\n")
    print(", ".join(f"{what}: {n}" for what, n in sorted(happened.items())))
    print(f"{(given.total() + happened[FOR_SITES]) / cpu.total():.1f} commands a CPU second; CPU seconds: "
          + ", ".join(f"{who} {used:.0f}" for who, used in cpu.most_common()))

    lacks = [f"no `{kind}` has succeeded" for kind in kinds if not succeeded[kind] and given.total() >= every_kind_from]
    if 2 * succeeded.total() < given.total():
        lacks.append("fewer than half of the commands have succeeded")
    for text in lacks:
        print(f"FAIL  {text}")
    return not lacks
