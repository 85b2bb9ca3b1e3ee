#!/usr/bin/env python3
"""Stopped nodes are placed when they start, lists of them start together, and their owner sees what holds them back."""
import json
from concurrent.futures import ThreadPoolExecutor

from harness import main, test
from lab import Lab, wait_for
from site_owners import NODE, SETTINGS, as_owner, form, places
from sshd import make_key

# Running guests must stay where the starts have put them.
lab = Lab(hosts=3, cpus=8, memory=4096, settings={**SETTINGS, "settle-time": 3600})
first, second, lender = lab.hosts
ada, head = make_key(lab, "ada"), make_key(lab, "head")
pool = ThreadPoolExecutor()


def owner(line, key=ada, **more):
    return as_owner(first, key, line, **more)


def busy(env):
    for name, h in places(lab, env).items():
        h.sim(f"load {name} cpu=400")


def hosts_are(*states):
    """Each is "full" or "empty"."""
    def holds():
        wanted = {m["name"]: m["cpu_demand_pct"] for m in first.json("members")}
        return all(wanted[h.name] > 600 if state == "full" else wanted[h.name] < 100
                   for h, state in zip(lab.hosts, states))
    wait_for(f"the hosts are {states}", holds)


def waits_for(words):
    wait_for(f"a start waits for {words}", lambda: words in json.loads(owner("explain --json").stdout)["verdict"])


@test
def listed_nodes_start_where_cpus_are_free():
    form(lab, [first, second], [lender])
    first.order("drain", second.name, "--wait")
    first.order("env", "create", "job", "--guests", "4", *NODE)
    first.order("env", "stop", "job")
    first.order("env", "create", "hog", "--guests", "2", *NODE)
    first.order("undrain", second.name)
    wait_for("it takes guests", lambda: not any(m.get("ordered") for m in first.json("members")))
    busy("hog")
    hosts_are("full", "empty")

    second.order("env", "start", "job", "job-[1,3]")
    assert places(lab, "job") == {"job-1": second, "job-3": second}
    first.order("env", "stop", "job", "1", "3")
    assert not places(lab, "job")

    for nodes, words in ("9-10", "job-9, job-10"), ("job-[1", "not a list"), ("hog-1", "not a node"), ("", "list"):
        r = first.violin("env", "start", "job", nodes, check=False)
        assert r.returncode and words in r.stderr and not places(lab, "job"), r


@test
def they_go_abroad_with_their_disks_and_come_home():
    first.order("env", "create", "pig", "--guests", "2", *NODE)
    busy("pig")
    hosts_are("full", "full")
    first.order("env", "allow", "job", "away")
    first.order("env", "start", "job", "1-2")
    assert places(lab, "job") == {"job-1": lender, "job-2": lender}

    first.order("env", "stop", "job")
    first.order("env", "stop", "pig")
    hosts_are("full", "empty")
    first.order("env", "start", "job", "1-2")
    assert places(lab, "job") == {"job-1": second, "job-2": second}


@test
def a_single_node_comes_home_too():
    """by `guest start`, although the lender has lowered its limit"""
    first.order("env", "stop", "job")
    first.order("env", "start", "pig")
    busy("pig")
    hosts_are("full", "full")
    first.order("env", "start", "job", "1-2")
    assert places(lab, "job") == {"job-1": lender, "job-2": lender}

    first.order("env", "stop", "job")
    first.order("env", "stop", "pig")
    lender.order("federate", "home", "--guests", "1")
    hosts_are("full", "empty")
    assert first.order("guest", "start", "job-1").stdout == "job-1 runs\n"
    shown = json.loads(first.order("guest", "start", "job-2", "--json").stdout)
    assert (shown["name"], shown["state"], shown["changed"]) == ("job-2", "running", True), shown
    assert places(lab, "job") == {"job-1": second, "job-2": second}


@test
def nodes_stay_together_if_the_lender_takes_only_some():
    first.order("env", "stop", "job")
    first.order("env", "start", "pig")
    busy("pig")
    hosts_are("full", "full")
    first.order("env", "start", "job", "1-2")
    assert sorted(places(lab, "job")) == ["job-1", "job-2"] and lender not in places(lab, "job").values()
    assert "job-" not in lender.violin("guests", "--off").stdout
    first.order("env", "stop", "pig")


@test
def a_start_key_only_looks_starts_and_stops():
    first.order("env", "grant", "job", "--owner", "ada", "--ssh-key", ada + ".pub", "--start-key", head + ".pub")
    for line in "resize 0 --yes", "reboot 1", "console 1", "usage", "snapshot 1 x", "start 3 --run-time 0":
        assert owner(line, head, check=False).returncode == 1, line
    assert "job-4" in owner("show", head).stdout
    owner("stop job-[1-2]", head)
    assert not places(lab, "job")


@test
def a_grant_holds_starts_back_and_stops_nothing():
    hosts_are("full", "empty")
    owner("start 1,2", head)
    first.order("env", "grant", "job", "--max-running-vcpus", "4")
    r = owner("start 3", check=False)
    assert r.returncode == 1 and "lets 4 vCPUs run: 8 run" in r.stderr, r
    assert sorted(places(lab, "job")) == ["job-1", "job-2"]

    start = pool.submit(owner, "start 3 --run-time 1h")
    waits_for("lets 4 vCPUs run")
    owner("stop 1 2")
    start.result()
    assert sorted(places(lab, "job")) == ["job-3"]


@test
def starts_at_the_same_time_keep_within_the_grant():
    """on two hosts, and twice on one"""
    first.order("env", "priority", "job", "--run-time", "0")
    wait_for("both know it", lambda: "run_time_s" not in second.json("env", "show", "job"))
    first.order("env", "stop", "job")

    starts = [pool.submit(h.order, "env", "start", "job", str(n + 1), check=False)
              for n, h in enumerate((first, second, second, first))]
    refusals = [start.result().stderr for start in starts if start.result().returncode]
    assert len(places(lab, "job")) == 1 and len(refusals) == 3, refusals
    assert all("lets 4 vCPUs run: 4 run" in refusal for refusal in refusals), refusals

    first.order("env", "stop", "job")
    owner("start 3 --run-time 1h")


@test
def a_stop_on_another_host_ends_a_start_that_waits():
    start = pool.submit(owner, "start 4", check=False)
    waits_for("lets 4 vCPUs run")
    second.order("env", "stop", "job")
    assert start.result().returncode == 1 and "was stopped" in start.result().stderr, start.result()
    assert not places(lab, "job")


@test
def the_owner_learns_why_but_no_names():
    first.order("env", "priority", "job", "--run-time", "0", "--shares", "10")
    assert first.json("env", "show", "job")["shares"] == 10
    first.order("mode", "--domain", "observe")
    first.order("env", "stop", "hog")
    owner("start 4")
    first.order("env", "create", "rival", "--guests", "6", *NODE)
    busy("job")
    busy("rival")

    wait_for("the operator's verdict", lambda: "rival takes the CPUs" in first.json("explain", "job")["verdict"])
    waits_for("Other guests share its host")
    first.order("env", "priority", "rival", "--run-time", "1h")
    wait_for("the queue", lambda: "(another)" in owner("queue").stdout)
    assert not any("rival" in owner(line).stdout for line in ("explain --json", "queue --json"))

    site = first.json("status")["site"]
    assert (site["owners"], site["partners"]) == ("ada (job)", "away") and "rival" in site["environments"], site
    assert first.violin("env", "show", "job").stdout.startswith("GUEST")
    assert max(map(len, first.violin("members").stdout.splitlines())) <= 120


with lab:
    main()
