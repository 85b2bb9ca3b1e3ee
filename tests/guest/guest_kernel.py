"""What the cases in the guest's kernel share."""
import os
import struct
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "net"))

LOG = Path("/run/agent.log")
HEAD, XS_READ = struct.Struct("<4I"), 2


def wait_for(what, condition):
    until = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < until, f"not so: {what}\n{LOG.read_text()}"
        time.sleep(0.02)


def state_of(pid):
    """`S` while the process waits for an event, and `D` while no signal can wake it."""
    return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]


def sh(command):
    return subprocess.check_output(command, shell=True, text=True)
