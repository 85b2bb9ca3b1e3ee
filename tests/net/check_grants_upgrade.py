#!/usr/bin/env python3
"""A host of an earlier release (RELEASED=PROGRAM) extends a grant. The operator's guests stay the operator's."""
import os

from harness import main, test
from lab import Lab, wait_for
from sshd import make_key

lab = Lab(hosts=3)
old, h2, h3 = lab.hosts
old.program = os.path.abspath(os.environ["RELEASED"])


def grant(h):
    return h.json("env", "show", "web").get("grant", {})


def is_extended_and_narrow(h):
    g = grant(h)
    return g.get("until") and not g.get("all_guests")


@test
def the_list_of_guests_stays():
    """at once, and after a restart"""
    lab.form(invitation=["--operate"])
    h3.stop()
    h2.violin("env", "create", "web")
    h2.order("env", "grant", "web", "--owner", "ada", "--ssh-key", make_key(lab, "ada") + ".pub", "--max-guests", "2")
    wait_for("the earlier release has it", lambda: grant(old))
    old.order("env", "grant", "web", "--until", "90d")
    wait_for("the extension arrives", lambda: grant(h2).get("until"))
    assert is_extended_and_narrow(h2)

    h2.stop()
    h2.start()
    assert is_extended_and_narrow(h2)


@test
def a_host_that_was_away_learns_it():
    """and the operator can still give all guests away"""
    h3.start()
    wait_for("it has the list", lambda: is_extended_and_narrow(h3), 120)
    h3.order("env", "grant", "web", "--include", "all")
    wait_for("that counts", lambda: grant(h2).get("all_guests"))


with lab:
    main()
