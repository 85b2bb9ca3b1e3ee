#!/usr/bin/env python3
"""What `make demo` tells comes about, and the tutorial continues on the hosts that KEEP=1 leaves running."""
import json
import os
import re
import signal
import subprocess
import sys
import urllib.request

import demo
import examples
from example_site import type_at
from harness import main, test
from lab import ROOT, wait_for


def story_of(process: subprocess.Popen) -> str:
    story = ""
    for line in process.stdout:
        story += line
        if "tutorial.md" in line:
            break
    print(story)
    return story


@test
def shown() -> None:
    """the demo reports no failure and fits into two screens, and the tutorial's examples print what it shows"""
    process = subprocess.Popen([sys.executable, demo.__file__], stdout=subprocess.PIPE, text=True,
                               env={**os.environ, "KEEP": "1"})
    try:
        story, kept = story_of(process).split("\nThe hosts run on")
        assert len(story.splitlines()) <= 48
        events = json.loads((demo.OUT / "report.json").read_text())["events"]
        assert {e["subject"] for e in events if e["kind"] == "balloon"} == {"alice-1"}, events
        assert {e["subject"] for e in events if e["kind"] == "moved"} == {"alice-1", "alice-2"}, events
        parked = {(e["subject"], e["words"]["for"]) for e in events if "for" in e.get("words", {})}
        assert parked >= {("alice", "bob"), ("bob", "carol")}, events
        assert any(e["subject"].startswith("bob") and "saved" in e["text"] for e in events), events

        examples.play(examples.MANUAL / "tutorial.md", lambda host, line: type_at(demo.LOGIN, host, line, ROOT))
        metrics = re.search(r"http://\S+/", kept)[0] + "metrics"
        browser = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        wait_for("the page has the tutorial's guest", lambda: b'"shop-1"' in browser.open(metrics, timeout=60).read())
    finally:
        process.send_signal(signal.SIGINT)
        print(process.communicate()[0])
    assert process.returncode == 0


if __name__ == "__main__":
    main()
