#!/usr/bin/env python3
"""check_cases.py [NAME…]: plays the cases of the files *cases.py, crossings.py and upheavals.py, each in a new lab."""
import multiprocessing
import os
import sys
import traceback

# The modules below draw their plan when they are imported.
os.environ.update(SEED="1", HOME_HOSTS="3", AWAY_HOSTS="2", HASTY="0", DELAY="2", LOSS="0", LATE="0", MACHINES="0")

import bridge_cases  # noqa: E402, F401
import burst_cases  # noqa: E402, F401
import cases  # noqa: E402, F401
import copy_cases  # noqa: E402, F401
import crowding_cases  # noqa: E402, F401
import default_cases  # noqa: E402, F401
import downtime_cases  # noqa: E402, F401
import hardware_cases  # noqa: E402, F401
import job_cases  # noqa: E402, F401
import lender_cases  # noqa: E402, F401
import limit_cases  # noqa: E402, F401
import name_cases  # noqa: E402, F401
import off_cases  # noqa: E402, F401
import parking_cases  # noqa: E402, F401
import saved_cases  # noqa: E402, F401
import server_cases  # noqa: E402, F401
import site_cases  # noqa: E402, F401
import size_cases  # noqa: E402, F401
import start_cases  # noqa: E402, F401
import status_cases  # noqa: E402, F401
import visitor_cases  # noqa: E402, F401
from crossings import CROSSINGS  # noqa: E402
from scripts import CASES  # noqa: E402
from stage import clock  # noqa: E402
from upheavals import UPHEAVAL_CASES  # noqa: E402
from world import World  # noqa: E402


def play(case):
    world = World(case.__name__)

    def work():
        world.form()
        case(world)

    with world.journal:
        try:
            clock.engine.run(1, work)
        except (Exception, clock.Crashed):
            print(f"FAIL  {case.__name__}\n{traceback.format_exc()}\nsee {world.journal.name}", flush=True)
            sys.exit(1)
    sys.exit(bool(world.failures))


def passes(case):
    worker = multiprocessing.get_context("fork").Process(target=play, args=(case,))
    worker.start()
    worker.join()
    if not worker.exitcode:
        print(f"ok    {case.__name__}", flush=True)
    return not worker.exitcode


def main():
    CASES.update({case.__name__: case for case in CROSSINGS + UPHEAVAL_CASES})
    if unknown := set(sys.argv[1:]) - CASES.keys():
        sys.exit(f"there is no case `{unknown.pop()}`: use one of {', '.join(CASES)}")

    names = sys.argv[1:] or [name for name in CASES if name.startswith("limit_") == bool(os.environ.get("LIMITS"))]
    verdicts = [passes(CASES[name]) for name in names]
    print(f"check_cases: {verdicts.count(True)} passed, {verdicts.count(False)} failed")
    return not all(verdicts)


if __name__ == "__main__":
    sys.exit(main())
