#!/usr/bin/env python3
"""What `make demo` tells comes about: growth, a loan, one migration, and the connection holds."""
import json
import subprocess
import sys

import demo
from harness import main, test


@test
def shown() -> None:
    """the demo reports no failure, and fits into two screens"""
    run = subprocess.run([sys.executable, demo.__file__], stdout=subprocess.PIPE, text=True)
    print(run.stdout)
    assert run.returncode == 0 and len(run.stdout.splitlines()) <= 48
    events = json.loads((demo.OUT / "report.json").read_text())["events"]
    assert {e["subject"] for e in events if e["kind"] == "balloon"} == {"alice-1", "bob-1"}, events
    assert [e["subject"] for e in events if e["kind"] == "moved"] == ["alice-2"], events


if __name__ == "__main__":
    main()
