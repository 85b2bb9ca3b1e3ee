"""random_operator.py SEED: one boot of check_operator.py's kernel.

It plays the actions of all files operator_*.py. $DISK_ACTIONS may name the only files to add to operator_world.py."""
import contextlib
import faulthandler
import importlib
import os
import pickle
import sys
import threading
from pathlib import Path

from operator_world import ACTIONS, STATE, World, read

STEPS, STEP_SECONDS = 40, 300


def load_actions():
    every = sorted(path.stem for path in Path(__file__).parent.glob("operator_*.py"))
    for name in os.environ.get("DISK_ACTIONS", "").replace(",", " ").split() or every:
        importlib.import_module(name)


def report_a_hang():
    faulthandler.dump_traceback()
    os.system("grep . /proc/$(pidof action_probe)/task/*/wchan; echo w >/proc/sysrq-trigger; dmesg | tail -60")
    print("operator: the step hangs")


@contextlib.contextmanager
def watched():
    """A signal wouldn't reach a thread whose I/O the kernel holds."""
    late = threading.Timer(STEP_SECONDS, report_a_hang)
    late.start()
    try:
        yield
    finally:
        late.cancel()


def play_a_step(world):
    world.step += 1
    chosen, = world.rng.choices(*zip(*[(do, weight) for do, weight, when in ACTIONS if when(world)]))
    print(f"{world.step}: {chosen.__name__}; the guest is on host {world.owner}")
    was_protected = world.protected
    chosen(world)
    if was_protected and not world.protected and world.rng.random() < 0.7:
        world.protect()
    world.check()


def main(seed):
    load_actions()
    world = pickle.loads(read(STATE)) if os.path.exists(STATE) else World(int(seed))
    with watched():
        world.boot()
        world.check()
    while world.step < STEPS:
        with watched():
            play_a_step(world)
    print("operator: good")


main(*sys.argv[1:])
