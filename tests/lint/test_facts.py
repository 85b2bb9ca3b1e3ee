#!/usr/bin/env python3
"""The runner of the facts on Xen resumes where it was stopped. The facts here need no host."""
import contextlib
import io
import os
import sys
import tempfile
from types import SimpleNamespace

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "xen"))
import facts  # noqa: E402

played, broken = [], {"third"}


def fact(name, *needed):
    def play():
        """a fact"""
        played.append(name)
        assert name not in broken
    play.__name__ = name
    return facts.fact(facts.needs(*needed)(play))


def run(directory):
    played.clear()
    facts.report.clear()
    lab = SimpleNamespace(hosts=[], images=SimpleNamespace(path=lambda file: f"{directory}/{file}"))
    with contextlib.redirect_stdout(io.StringIO()):
        failed = facts.run(lab, "report.json")
    assert len(facts.report) == len(facts.facts)
    return failed, played


fact("first")
fact("third", fact("second"))
fact("fourth")
with tempfile.TemporaryDirectory() as notes:
    os.environ["XEN_PASSED"] = notes
    assert run(notes) == (1, ["first", "second", "third", "fourth"])
    broken.clear()
    assert run(notes) == (0, ["first", "second", "third"])
    assert run(notes) == (0, [])
    del os.environ["XEN_PASSED"]
    assert run(notes) == (0, ["first", "second", "third", "fourth"])
print("test_facts: 1 passed, 0 failed")
