#!/usr/bin/env python3
"""Keys outlast the years: delegations renew themselves or warn, a site that was off comes back, and so do hosts
whose clocks were wrong. Where a host can't come back by itself, its warning's advice is followed."""
import os
import re
import time

from harness import main, test
from lab import Lab, wait_for

DAY = 86400
lab = Lab(hosts=3)
h1, h2, h3 = lab.hosts


def on_day(day, *hosts):
    for h in hosts:
        h.stop()
    for h in hosts:
        h.clock = day * DAY
        h.start()


def days_left(h, field="not_after"):
    return (h.json("cert").get(field, 0) - time.time() - h.clock) / DAY


def warning(h, words):
    return wait_for(f"{h.name} warns: {words}", lambda: [w for w in h.status()["warnings"] if words in w], 90)[0]


def all_is_well(*hosts):
    lab.wait_members(len(hosts), hosts, 90)
    for h in hosts:
        wait_for(f"{h.name} has a certificate of today, and no warning",
                 lambda h=h: days_left(h, "not_before") < 1 and days_left(h) > 120 and not h.status()["warnings"], 90)


@test
def a_wrong_clock_at_the_join():
    """is named, and once it is right the same token does"""
    h1.violin("init", "--domain", "lab", "--host", h1.name)
    h1.start()
    for h, wrong in ((h2, DAY), (h3, -DAY)):
        token = h1.json("invite")["token"]
        h.clock = wrong
        r = h.violin("join", "--host", h.name, token, check=False)
        assert r.returncode == 1 and "correct the clock" in r.stderr, r
        h.clock = 0
        h.violin("join", "--host", h.name, token)
        h.start()
    lab.wait_members(3)


@test
def delegations_renew_themselves():
    """but not one that was given for a shorter time"""
    h1.violin("delegate", "host2", "admit,renew,revoke")
    h1.violin("delegate", "host3", "renew", "--ttl", "310d")
    wait_for("both have theirs", lambda: all("capabilities" in h.json("cert") for h in (h2, h3)))
    on_day(300, *lab.hosts)
    wait_for("host2's is renewed", lambda: days_left(h2, "capabilities_until") > 360)
    wait_for("host3 has a longer certificate than it could give itself", lambda: days_left(h3) > 60, 90)
    assert days_left(h3, "capabilities_until") < 11
    on_day(360, *lab.hosts)
    all_is_well(*lab.hosts)
    assert "capabilities" not in h3.json("cert")


@test
def a_delegation_warns_without_the_authority():
    """weeks before its end; the advised command renews it"""
    key, away = os.path.join(h1.dir, "state", "authority"), os.path.join(h1.dir, "authority")
    os.rename(key, away)
    on_day(645, *lab.hosts)
    advice = re.search("`violin (.*)`", warning(h2, "delegation ends at"))[1]
    os.rename(away, key)
    h1.violin(*advice.split())
    all_is_well(*lab.hosts)


@test
def the_site_was_off_for_two_years():
    """all certificates and a delegation have run out, and all come back by themselves"""
    on_day(1400, *lab.hosts)
    all_is_well(*lab.hosts)
    wait_for("host2 may act again", lambda: days_left(h2, "capabilities_until") > 360)


@test
def all_clocks_were_ahead():
    """the certificates of that future are replaced, and the delegation holds"""
    on_day(2000, *lab.hosts)
    all_is_well(*lab.hosts)
    on_day(1400, *lab.hosts)
    all_is_well(*lab.hosts)
    assert h2.json("cert")["capabilities"] == "admit,renew,revoke"


@test
def one_clock_is_wrong():
    """the host says so, and is well again with the right time; the authority's makes no certificate for the past"""
    for h, day in ((h3, 2200), (h1, -7000)):
        before = h.json("cert")["not_before"]
        on_day(day, h)
        warning(h, "this host's clock says")
        assert h.json("cert")["not_before"] == before
        on_day(1400, h)
        all_is_well(*lab.hosts)


@test
def one_host_was_off_for_too_long():
    """the others refuse it, until the command of its warning brings it back as the same peer"""
    peer = h3.json("cert")["peer"]
    h3.stop()
    for day in (1900, 1940):  # the second start is after the time in which it could have come by itself
        on_day(day, h1, h2)
        all_is_well(h1, h2)
    on_day(1940, h3)
    warning(h3, "use `violin join TOKEN`")
    wait_for("it is refused", lambda: "no session" in str(h3.status()["warnings"]))
    assert not [m for m in h1.json("members") if m["name"] == "host3" and m["state"] == "alive"]
    h3.violin("join", h1.json("invite")["token"])
    all_is_well(*lab.hosts)
    assert h3.json("cert")["peer"] == peer


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
