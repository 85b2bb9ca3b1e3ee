#!/usr/bin/env python3
"""A host of an earlier release (RELEASED=PROGRAM) reads merged changes of an environment, and its own ones stand."""
import os
import re

from harness import main, test
from lab import Lab, run, wait_for
from mortal import stays

lab = Lab(hosts=3)
old, h2, h3 = lab.hosts
old.program = os.path.abspath(os.environ["RELEASED"])
lab.form(invitation=["--operate"])
# Since release 0.5 a host passes the records of changes on, so that nobody is left in doubt about one.
PASSES_CHANGES_ON = not re.search(r" 0\.[234]\.", run(old.program, "--version").stdout)
GUEST = "00000001-0000-4000-8000-000000000000"


def all_have(*wanted):
    shown = [h.json("env", "show", "web") for h in lab.hosts]
    return all((e["priority"], len(e["rules"]), e["limits"].get("bandwidth_mib_s", 0)) == wanted for e in shown)


@test
def it_reads_what_was_merged():
    """also among many records that it refuses"""
    h2.violin("env", "create", "web")
    wait_for("all know it", lambda: all_have(50, 0, 0))
    old.stop()
    h3.link(False)
    h2.violin("env", "rule", "web", "pin", GUEST, "host2")
    h2.violin("env", "limit", "web", "7")
    h3.violin("env", "priority", "web", "90")
    for n in range(100):
        h3.violin("env", "deny", "web", f"domain{n}")
    h3.link(True)
    old.start()
    wait_for("all have all changes", lambda: all_have(90, 1, 7))


@test
def its_changes_stand():
    """whether an upgraded host signs the record after it or not"""
    old.violin("env", "rule", "web", "--remove", "1")
    old.violin("env", "limit", "web", "0")
    wait_for("all have them", lambda: all_have(90, 0, 0))
    h3.violin("env", "priority", "web", "80")
    wait_for("all have that, too", lambda: all_have(80, 0, 0))
    old.violin("env", "priority", "web", "50")
    wait_for("all have the last one", lambda: all_have(50, 0, 0))
    stays("nothing is restored", lambda: all_have(50, 0, 0), 25)


@test
def a_change_that_it_cannot_pass_on_stands():
    """a host that has only the change before doesn't restore that, even when it signs the record itself"""
    def limit(h):
        return h.json("env", "show", "shop")["limits"].get("bandwidth_mib_s")

    h3.violin("env", "create", "shop")
    h3.violin("env", "limit", "shop", "1")
    wait_for("all have the first limit", lambda: all(limit(h) == 1 for h in lab.hosts))
    h3.stop()
    h2.violin("env", "limit", "shop", "2")
    wait_for("the earlier release has the second", lambda: limit(old) == 2)
    h2.stop()
    h3.start()

    wait_for("it passes that on", lambda: limit(h3) == 2)
    stays("the second limit stands", lambda: limit(h3) == 2, 25)
    h3.violin("env", "allow", "shop", "mars")
    assert ("check its bandwidth limit" in str(h3.status())) != PASSES_CHANGES_ON
    stays("it still stands", lambda: limit(h3) == 2, 4)


main()
