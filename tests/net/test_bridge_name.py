#!/usr/bin/env python3
"""Another domain's environment has the bridge name of one of ours, and the smaller id. It never gets that bridge."""
from advice import Advice
from harness import main, test
from lab import Lab, wait_for

OURS, THEIRS = "ours45007", "theirs73290"  # found by search
lab = Lab(hosts=2)
here, there = lab.hosts


def refuses_theirs():
    wait_for("it has heard of theirs", lambda: "same bridge name" in str(here.status()["warnings"]), 90)
    assert [e["name"] for e in here.json("env", "list")] == [OURS]


@test
def the_first_one_keeps_it_through_a_restart():
    """and theirs is refused with a warning"""
    for host, domain in (here, "here"), (there, "there"):
        host.violin("init", "--domain", domain, "--host", host.name)
        host.start()
    assert here.json("env", "create", OURS)["bridge"] == there.json("env", "create", THEIRS)["bridge"]
    here.violin("federate", there.json("federate", "--card")["card"])
    there.violin("federate", here.json("federate", "--card")["card"])
    there.violin("env", "allow", THEIRS, "here")
    refuses_theirs()

    here.stop()
    here.start()
    refuses_theirs()


@test
def the_advice_works():
    """made anew, theirs has another bridge"""
    with Advice(here, "guest", "same bridge name") as a:
        a.says("Remove this environment and create it again")
        there.violin("env", "remove", THEIRS, "--yes")
        there.violin("env", "create", THEIRS)
        there.violin("env", "allow", THEIRS, "here")
    wait_for("both are known", lambda: len(here.json("env", "list")) == 2, 90)


with lab:
    main()
