#!/usr/bin/env python3
"""A daemon that crashes fails its test file, also if no test notices it."""
import os
import re
import subprocess
import sys
import tempfile

from harness import main, test

FILE = """
import os, signal
from harness import main, test
from lab import Lab, wait_for

lab = Lab(hosts=1)

@test
def notices_nothing():
    lab.form()
    host = lab.hosts[0]
    if {crashes}:
        os.kill(host.pid_of("peer-child"), signal.SIGABRT)
        wait_for("the crash is in the log", lambda: "crashes with" in open(host.dir + "/log").read())

{ending}
"""


def run(crashes, ending="main()"):
    """The file's exit status, its counts, and how many logs were kept."""
    with tempfile.TemporaryDirectory() as logs:
        env = {**os.environ, "PYTHONPATH": os.path.dirname(os.path.abspath(__file__)), "LAB_LOGS": logs}
        file = FILE.format(crashes=crashes, ending=ending)
        done = subprocess.run([sys.executable, "-c", file], env=env, stdout=subprocess.PIPE, text=True)
        return done.returncode, re.findall(r"^\S+: (\d+ passed, \d+ failed)", done.stdout, re.M), len(os.listdir(logs))


@test
def without_a_crash_it_passes():
    assert run(crashes=False) == (0, ["1 passed, 0 failed"], 0)


@test
def a_crash_is_counted():
    for ending in "main()", "with lab: main()":
        assert run(crashes=True, ending=ending) == (1, ["1 passed, 0 failed", "0 passed, 1 failed"], 1), ending


if __name__ == "__main__":
    main()
