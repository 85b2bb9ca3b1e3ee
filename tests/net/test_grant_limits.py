#!/usr/bin/env python3
"""What a grant counts, holds back and ends; and what neither an owner nor a host without `operate` can change."""
import json
from concurrent.futures import ThreadPoolExecutor

from harness import main, needs, part, test
from lab import Lab, call, run, wait_for
from site_owners import NODE, SETTINGS, as_owner, places
from sshd import make_key

lab = Lab(hosts=3, cpus=8, memory=4096, settings={**SETTINGS, "settle-time": 3600, "outside-bridge": "xenbr1"})
first, second, plain = lab.hosts
ada = make_key(lab, "ada")
GRANT = ("--owner", "ada", "--ssh-key", ada + ".pub")
pool = ThreadPoolExecutor()
held = []  # a start that one test leaves waiting for the next


def owner(line, **more):
    return as_owner(first, ada, line, **more)


def refused(r):
    assert r.returncode == 1, r
    return r.stderr


def run_time():
    return first.json("env", "show", "job").get("run_time_s")


def row(h):
    rows = [j for j in h.json("queue")["jobs"] if j["name"] == "job" and j["state"] == "waiting"]
    assert len(rows) <= 1, rows
    return rows[0] if rows else {}


def form():
    """ada's cluster has a head that runs, and three nodes that are off; two of them may run"""
    with open(kernel := lab.dir + "/vmlinuz", "w") as f:
        f.write("a kernel")
    for h in lab.hosts:
        run("ip", "-n", h.ns, "link", "add", "xenbr1", "up", "type", "bridge")
    first.violin("init", "--domain", "lab", "--host", first.name)
    first.start()
    for h, rights in (second, ["--operate"]), (plain, []):
        h.violin("join", "--host", h.name, first.json("invite", *rights)["token"])
        h.start()
    lab.wait_members(3)
    first.violin("mode", "--domain", "auto")
    for h in lab.hosts:
        h.violin("image", "add", kernel)
        wait_for("loads are known", lambda h=h: all(m.get("mode") == "auto" for m in h.json("members")))
    first.order("env", "create", "job", "--guests", "3", "--head", "--head-vcpus", "1", *NODE)
    first.order("env", "stop", "job", "1-3")
    first.order("env", "grant", "job", *GRANT, "--max-running-vcpus", "8")


part("first", form)


@test
def a_refused_start_gives_no_run_time():
    """whether its node is missing, or its nodes can never fit the grant"""
    assert "no node job-7" in refused(owner("start 7 --run-time 30d", check=False))
    assert "lets 8 vCPUs run, but these nodes have 12" in refused(owner("start 1-3 --run-time 30d", check=False))
    assert '"reason":"invalid"' in owner("start 1-3 --run-time 30d --json", check=False).stderr
    assert not run_time()


@test
def the_head_does_not_count():
    """neither when it runs, nor when it starts"""
    owner("start 1-2 --run-time 1h")
    owner("stop head")
    owner("start head")
    assert sorted(places(lab, "job")) == ["job-1", "job-2", "job-head"] and run_time() == 3600
    assert "these nodes have 12" in refused(owner("start 1-3", check=False))


@test
def a_held_start_is_shown_on_every_host():
    """in a row of its own"""
    wait_for("host2 knows the run time", lambda: "run_time_s" in second.json("env", "show", "job"))
    start = pool.submit(second.order, "env", "start", "job", "3")
    for h in lab.hosts:
        wait_for("the queue tells", lambda h=h: "the grant" in row(h).get("why", ""))
        assert row(h)["label"] == "job[3]"
    assert "lets 8 vCPUs run: 8 run" in first.order("explain", "job").stdout
    assert "lets 8 vCPUs run" in json.loads(owner("queue --json").stdout)["jobs"][-1]["why"]
    owner("stop 1-2")
    start.result()

    lab.guest(first, "extra", bridge=first.json("env", "show", "job")["bridge"], vcpus=6)
    wait_for("the grant covers it",
             lambda: "covers: extra" in first.order(*"env grant job --include extra".split()).stdout)
    owner("stop 3")
    held.append(pool.submit(owner, "start 1", check=False))
    wait_for("the queue tells", lambda: "6 run, and this needs 4 more" in row(second).get("why", ""))


@test
def a_waiting_start_ends_with_the_grant():
    """and boots nothing"""
    first.order("env", "grant", "job", "--until", "2s")
    assert "ended" in refused(held.pop().result())
    assert "job-1" not in places(lab, "job")
    first.order("env", "grant", "job", "--until", "1d", "--max-running-vcpus", "0")


@test
@needs()
def a_grant_gives_and_limits_run_times():
    """so that the owner's starts always take turns"""
    first.order("env", "stop", "job", "1-3")
    first.order("env", "priority", "job", "--run-time", "0")
    assert "longer" in refused(first.order(*"env grant job --run-time 3h --max-run-time 2h".split(), check=False))
    first.order(*"env grant job --run-time 30m --max-run-time 2h".split())
    assert "at most 2:00:00" in refused(owner("start 1 --run-time 3h", check=False))
    uuid = call(first.socket, "guest.show", {"guest": "job-1"})["uuid"]
    assert "by its number" in refused(owner(f"start {uuid}", check=False))
    owner("start 1")
    owner("start 2 --run-time 2h")

    def run_times():
        return {j["node_list"]: j["run_time_s"] for j in json.loads(owner("queue --json").stdout)["jobs"]}
    wait_for("both jobs are listed", lambda: run_times() == {"1": 1800, "2": 7200})


@test
@needs()
def a_resize_deletes_only_the_owners_snapshots():
    """and names the node that has another's"""
    first.order("env", "grant", "job", "--max-snapshots", "1")
    first.order("guest", "snapshot", "job-2", "nightly")
    owner("snapshot 3 mine")
    assert "job-2 has snapshots that aren't yours" in refused(owner("resize 1 --yes", check=False))
    assert "mine" in owner("snapshots 3").stdout
    owner("resize 2 --yes")
    assert "job-3" not in owner("show").stdout and "nightly" in first.order("guest", "snapshots", "job-2").stdout


@test
@needs()
def a_plain_host_gets_no_more_shares_and_grows_only_its_own():
    """with or without guests; by `resize` or by `apply`"""
    small = "--kernel vmlinuz --memory 64".split()
    for more in [], ["--guests", "1", *small]:
        assert "`operate`" in refused(plain.order("env", "create", "mine", "--shares", "101", *more, check=False))
    plain.order("env", "create", "mine", "--shares", "50", "--guests", "1", *small)
    plain.order("env", "resize", "mine", "2")

    first.order("env", "create", "shop", "--guests", "1", *small)
    wait_for("host3 knows it", lambda: plain.json("env", "show", "shop")["made"])
    assert "`operate`" in refused(plain.order("env", "resize", "shop", "2", check=False))
    with open(path := lab.dir + "/shop.env", "w") as f:
        f.write("name = shop\nguests = 2\nkernel = vmlinuz\nmemory = 64\n")
    assert "`operate`" in refused(plain.order("env", "apply", path, check=False))
    assert list(places(lab, "shop")) == ["shop-1"]


with lab:
    main()
