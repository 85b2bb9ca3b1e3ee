"""The operator works at real processes, or on virtual time if ORDERS names the simulator. The rest can't tell."""
import os
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "net"))

IS_VIRTUAL = bool(os.environ.get("ORDERS"))
if IS_VIRTUAL:
    import virtual_time as clock
    from virtual_lab import Lab, Program, call
else:
    import real_time as clock
    from real_lab import Lab, Program, call

__all__ = "IS_VIRTUAL", "UNREACHABLE", "Lab", "Program", "call", "clock", "wait_for"

UNREACHABLE = OSError, RuntimeError  # what a question raises if its host is down, or its guest has left


def wait_for(what, condition, seconds=60, every=None):
    """It looks again after a quarter of the time that it has waited, or every so many seconds."""
    began, last = clock.monotonic(), None
    while clock.monotonic() < began + seconds:
        try:
            if last := condition():
                return last
        except (*UNREACHABLE, KeyError, ValueError) as error:
            last = error
        clock.sleep(every or min(0.5, max(0.05, (clock.monotonic() - began) / 4)))
    raise AssertionError(f"waited {seconds} s in vain for: {what} (last: {last!r})")
