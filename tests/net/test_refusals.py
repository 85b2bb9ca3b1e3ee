#!/usr/bin/env python3
"""A host refuses the calls of one that it hasn't heard of yet. That says nothing about its release."""
import re
from pathlib import Path

from harness import main, test
from lab import Lab, wait_for

NEEDS_NEWER = "needs a newer Violin for this request"

lab = Lab(hosts=2, settings={"mode": "observe"})
h1, h2 = lab.hosts
calls_fail = Path(h2.dir, "state", "calls-fail")
with open(h1.conf, "a") as f:
    f.write('disk-properties = {"encrypted"}\n')


def said(command):
    result = h1.violin(*command.split(), check=False, timeout=120)
    return result.stdout + result.stderr


def blames_the_release(text):
    return re.search("newer|older|upgrade|release", text, re.IGNORECASE)


@test
def a_refusal_counts_as_silence():
    lab.form()
    h2.stop()
    h2.start(env={"VIOLIN_CALLS_FAIL": str(calls_fail)})
    lab.wait_members(2, lab.hosts)
    bridge = h1.json("env", "create", "e")["bridge"]
    wait_for("both know it", lambda: h2.json("env", "list"), 30)
    h1.violin("disk", "create", "data", "2M")
    lab.guest(h1, "g", bridge=bridge, disk="data", memory=32, maxmem=32, used=16)
    wait_for("the guest may migrate", lambda: [g for g in h1.json("guests") if g["movable"]], 60)

    calls_fail.write_text("refused")
    for command in "guests --all", "usage", "doctor":
        text = said(command)
        assert h2.name in text and not blames_the_release(text), (command, text)


@test
def a_disk_keeps_its_demands():
    """the destination refuses each question, and still hears that the disk must stay encrypted"""
    text = said(f"migrate g {h2.name}")
    assert "is encrypted, unlike" in text and lab.where("g") == [h1], text


@test
def one_sentence_names_a_host_that_lacks_a_call():
    calls_fail.write_text("unknown")
    for command in "guests --all", "usage", f"drain {h2.name}", f"--host {h2.name} status":
        text = said(command)
        assert f"{h2.name} {NEEDS_NEWER}" in text, (command, text)


if __name__ == "__main__":
    main()
