#!/usr/bin/env python3
"""test_run.py FLAG…: tests/run.py counts what is skipped, and finds the reports of programs built with these flags."""
import os
import subprocess
import sys
import tempfile

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path.insert(0, os.path.join(TESTS, "net"))
from harness import main, test  # noqa: E402

FLAGS = sys.argv[1:]
del sys.argv[1:]
# A child that isn't root and says nothing does what the argument names. The program itself succeeds.
PROGRAM = r"""
#include <limits.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>
int main(int argc, char **argv)
{
    volatile int n = INT_MAX, *volatile freed = malloc(sizeof n);
    if (fork())
        return wait(NULL) < 0;
    close(2);
    (void)!setuid(65534);
    free((void *)freed);
    return argv[1][0] == 'f' ? *freed : argv[1][0] == 'o' ? n + argc : 0;
}
"""


def run(*words):
    with tempfile.TemporaryDirectory() as folder:
        done = subprocess.run([sys.executable, os.path.join(TESTS, "run.py"), "--results", folder + "/results", *words],
                              stdout=subprocess.PIPE, text=True)
        with open(folder + "/results/suite") as f:
            return done.returncode, f.read().strip(), done.stdout


@test
def skipped_tests_are_counted():
    cmocka = r"printf '[  SKIPPED ] a\n[  PASSED  ] 2 test(s).\n[  SKIPPED ] 1 test(s), listed below:\n[  SKIPPED ] a'"
    assert run("suite", cmocka, "echo NOT RUN b", "echo c needs root: skipped")[:2] == (0, "2 0 3")
    assert run("suite", "sh -c 'echo NOT RUN b; false'")[:2] == (1, "0 1 1")
    assert run("suite", "echo x: 0 passed, 0 failed")[:2] == (1, "0 1 0")
    assert run("suite", "true")[2].endswith("suite: 1 passed, 0 failed\n")


@test
def a_report_of_any_process_fails_the_test():
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["gcc", *FLAGS, "-x", "c", "-o", folder + "/program", "-"], input=PROGRAM, text=True, check=True)
        assert run("--sanitized", "suite", folder + "/program nothing")[:2] == (0, "1 0 0")
        for fault, report in ("free", "heap-use-after-free"), ("overflow", "signed integer overflow"):
            status, counts, said = run("--sanitized", "suite", f"{folder}/program {fault}")
            assert (status, counts) == (1, "0 1 0") and report in said.splitlines()[-2], said


if __name__ == "__main__":
    main()
