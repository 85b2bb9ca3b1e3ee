#!/usr/bin/env python3
"""The harness and the lab: which tests run, what counts as a failure, and when logs are kept."""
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


STORY = """
import os
from harness import main, needs, part, test
from lab import Lab

lab = Lab(hosts=1)
open(lab.hosts[0].dir + "/log", "w").close()
done = []

def do(name):
    assert os.environ["FAILS"] not in done, "this lab is spoilt"
    done.append(name)
    assert os.environ["FAILS"] != name

def prepare(): do("prepare")
do("import")
part("first", prepare)
@test
def a(): do("a")
@test
def b(): do("b")
@test
def c(): do("c")
@test
@needs(a)
def d(): do("d")
main()
"""


def story(*words, fails=""):
    """The exit status, what was run, and how many logs were kept."""
    with tempfile.TemporaryDirectory() as logs, tempfile.NamedTemporaryFile("w") as file:
        print(STORY, file=file, flush=True)
        env = {**os.environ, "PYTHONPATH": os.path.dirname(os.path.abspath(__file__)), "LAB_LOGS": logs, "FAILS": fails}
        done = subprocess.run([sys.executable, file.name, *words], env=env, capture_output=True, text=True)
        lines = re.findall(r"^(ok|setup|FAIL|NOT RUN):? +(\w+)", done.stdout, re.M)
        return done.returncode, ", ".join(map(" ".join, lines)), len(os.listdir(logs))


@test
def a_named_test_gets_what_it_needs():
    assert story("c") == (0, "setup prepare, setup a, setup b, ok c", 0)
    assert story("d") == (0, "setup prepare, setup a, ok d", 0)


@test
def a_misspelt_name_fails():
    assert story("a", "e") == story("part", "second") == (1, "", 0)


@test
def a_failure_keeps_its_logs_and_causes_no_other():
    assert story(fails="b") == (1, "setup prepare, ok a, FAIL b, NOT RUN c, setup prepare, setup a, ok d", 1)
    assert story("d", fails="prepare") == (1, "FAIL prepare, NOT RUN d", 1)
    assert story(fails="import") == (1, "", 1)


if __name__ == "__main__":
    main()
