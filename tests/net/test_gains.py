#!/usr/bin/env python3
"""After a move, each host of the home shows what the slowest guest got before, was expected to get, and gets."""
import re

from harness import main, test
from lab import Lab, wait_for
from mortal import running_on

lab = Lab(hosts=3, conf=lambda n: {"cpus": 2 if n == 1 else 8},
          settings={"settle-time": 0, "evaluation-period": 1, "mode": "observe", "cooldown": 0, "no-return": 0})
small, large, venus = lab.hosts
home = [small, large]
seen = []


def gains(host):
    return host.json("explain", "job")["gains"]


def next_gain(fits=lambda gain: True):
    """Waits for the result of a further move, which both hosts of the home must show."""
    def has_ended():
        latest = gains(small)[0]
        return latest["state"] != "measuring" and latest not in seen and fits(latest) and latest

    gain = wait_for("a move is measured", has_ended, 120)
    seen.append(gain)
    assert gains(large)[0] == gain
    return gain


def set_mode(mode):
    for h in home:
        h.violin("mode", mode)


def set_period(old, new):
    for h in home:
        with open(h.conf) as f:
            text = f.read()
        with open(h.conf, "w") as f:
            f.write(text.replace(f"evaluation-period = {old}", f"evaluation-period = {new}"))
        h.violin("config", "reload")


@test
def two_domains():
    for h, domain in (small, "earth"), (venus, "venus"):
        h.violin("init", "--domain", domain, "--host", h.name)
        h.start()
    large.violin("join", "--host", large.name, small.json("invite", "--operate")["token"])
    large.start()
    small.violin("federate", venus.json("federate", "--card")["card"])
    venus.violin("federate", small.json("federate", "--card")["card"], "--guests", "4", "--memory", "1024",
                 "--cpu", "800")
    lab.wait_members(2, home)
    large.violin("drain", large.name)
    small.violin("env", "create", "job")
    small.violin("env", "allow", "job", "venus")
    assert gains(small) == []


@test
def the_policy_moves_a_job_to_another_domain():
    """both guests' migrations are one move"""
    set_mode("auto")
    bridge = small.json("env", "show", "job")["bridge"]
    for name in "job-1", "job-2":
        lab.guest(small, name, bridge=bridge, vcpus=2, cpu=200, memory=64, maxmem=64, used=32)
    wait_for("it has moved", lambda: len(running_on(venus)) == 2, 180)
    set_mode("observe")
    g = next_gain()
    assert g["domain"] == "venus" and g["guest"] in ("job-1", "job-2") and gains(small) == [g], g
    assert 40 <= g["before_pct"] <= 60 and g["expected_pct"] >= 80 and g["measured_pct"] >= 90, g

    text = re.compile(r"job moved to venus: before that, its slowest guest got \d+ % of the CPU time that it wanted; "
                      r"\d+ % were expected, and \d+ % measured")
    for h in home:
        for command in "explain", "history":
            assert text.findall(" ".join(h.violin(command, "job").stdout.split())) == [g["text"]], (h.name, command, g)
    [record] = [r for h in home for r in h.json("history", "env:job", "--kind", "gain")["records"]]
    assert record["numbers"] == {k: v for k, v in g.items() if k.endswith(("_pct", "_s"))}, record


@test
def a_restart_is_said():
    """of a recall, whose first figure comes from the other domain; the earlier move is kept"""
    set_period(1, 5)  # the longest measurement, so that the restart comes first
    large.violin("undrain", large.name)
    wait_for("it is recalled", lambda: small.violin("env", "move", "job", "earth", timeout=120), 180)
    wait_for("it is being measured", lambda: gains(small)[0]["state"] == "measuring")
    for h in home:
        h.stop()
    for h in home:
        h.start()
    set_period(5, 1)
    lab.wait_members(2, home)
    g = next_gain()
    assert (g["state"], g["domain"]) == ("restarted", "earth") and g["before_pct"] >= 90 and "measured_pct" not in g, g
    assert gains(large) == seen[::-1]


@test
def an_operator_makes_it_worse():
    """the figure is measured, and nothing was expected"""
    small.violin("env", "deny", "job", "venus")
    wait_for("they are listed", lambda: sum(len(h.json("guests")) for h in home) == 2)
    for name in running_on(large):
        large.violin("migrate", name, small.name, "--force", timeout=120)
    g = next_gain(lambda g: g.get("measured_pct", 100) <= 60)
    assert g["measured_pct"] >= 40 and "expected_pct" not in g and "domain" not in g, g


@test
def the_policy_migrates_a_guest():
    small.violin("mode", "auto")
    wait_for("a guest has left", lambda: running_on(large), 120)
    g = next_gain()
    assert 40 <= g["before_pct"] <= 60 and g["expected_pct"] >= 80 and g["measured_pct"] >= 90 and "domain" not in g, g


with lab:
    main()
