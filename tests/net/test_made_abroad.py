#!/usr/bin/env python3
"""`env create --allow` makes the nodes in another domain if the home lacks the CPUs, within that domain's limits."""
import json
import os

from harness import main, part, test
from lab import Lab, call, run, wait_for
from mortal import guests_of, kill, running_on
from seeds import KEYS, disk_file, read_seed

NODES = ["mpi-1", "mpi-2"]
SETTINGS = {"mode": "observe", "settle-time": 0, "evaluation-period": 1, "env-cooldown": 1}
lab = Lab(hosts=4, cpus=8, memory=4096, settings=SETTINGS,
          conf=lambda n: {"cpus": 2, "outside-bridge": "out0"} if n <= 2 else {})
earth, venus = lab.hosts[:2], lab.hosts[2:]
typing = earth[1]  # not the representative


def file(name, text):
    with open(path := f"{lab.dir}/{name}", "w") as f:
        f.write(text)
    return path


def running(hosts):
    return sorted(name for h in hosts for name in running_on(h))


def other_domain(host):
    return next(iter(host.json("domains")["domains"]), {})


def limit(guests):
    card = earth[0].json("federate", "--card")["card"]
    venus[0].violin("federate", card, "--guests", str(guests), "--memory", "2048", "--cpu", "1200")
    for h in venus:
        wait_for("the limit is known", lambda: other_domain(h).get("limit_guests") == guests)


def head_reaches(node, address):
    for name, its in ("mpi-head", "10.9.0.1"), (node, address):
        run("ip", "-n", f"{lab.prefix}g-{name}", "addr", "replace", f"{its}/24", "dev", "eth0")
    ping = "ip", "netns", "exec", f"{lab.prefix}g-mpi-head", "ping", "-c", "1", "-W", "1", address
    wait_for(f"the head reaches {node}", lambda: run(*ping))


def have_elected(hosts):
    """At first each host may represent its domain, and what it tells then lacks the others."""
    views = [h.json("domains") for h in hosts]
    return len({view.get("representative") for view in views}) == 1 and sum(view["represents"] for view in views) == 1


def set_up():
    for name in "mpi-head", "mpi-1", "mpi-2", "mpi-3", "web-1", "web-2":
        lab.namespaces.append(f"{lab.prefix}g-{name}")
        run("ip", "netns", "add", lab.namespaces[-1])
    for (first, second), domain in (earth, "earth"), (venus, "venus"):
        for h in first, second:
            with open(h.dir + "/sim/host.conf", "a") as f:
                f.write(f"netns={lab.prefix}g-\n")
        first.violin("init", "--domain", domain, "--host", first.name)
        first.start()
        second.violin("join", "--host", second.name, first.json("invite", "--operate")["token"])
        second.start()
    lab.wait_members(2)
    for h in lab.hosts:
        wait_for("loads are known", lambda: all("memory_free_mib" in m for m in h.json("members")))

    earth[0].violin("federate", venus[0].json("federate", "--card")["card"])
    limit(3)
    typing.violin("image", "add", file("vmlinuz", "a kernel"))
    with open(raw := lab.dir + "/debian", "wb") as f:
        f.write(os.urandom(1 << 20))
    typing.violin("image", "add", raw)
    wait_for("both have one representative", lambda: have_elected(earth) and have_elected(venus), 120)
    wait_for("venus has told its CPUs", lambda: other_domain(typing).get("cpu_pct", 0) > 1000, 90)


@test
def made_there():
    """the nodes get their image and seed, and only the head is ever at home"""
    set_up()
    options = "--guests 2 --vcpus 4 --head --memory 64 --cloud debian:2M --network 10.9.0.0/24 --allow venus --json"
    r = typing.violin("env", "create", "mpi", *options.split(), "--ssh-key", file("key.pub", KEYS[0]), timeout=180)
    assert json.loads(r.stdout)["domain"] == "venus" and "are made in venus" in r.stderr, r
    assert running(earth) == ["mpi-head"] and running(venus) == NODES
    assert not [m for h in lab.hosts for m in h.json("handover", "list")]
    for node, host in zip(NODES, venus):  # Both fit on one host, and may be made there.
        if len(running_on(host)) == 0:
            venus[0].order("migrate", node, host.name)
    assert [len(running_on(h)) for h in venus] == [1, 1]
    assert "mpi-head" in json.dumps(read_seed(disk_file(lab, "mpi-1-xvdb")))
    assert typing.json("env", "show", "mpi")["allowed"] == ["venus"]
    head_reaches("mpi-1", "10.9.0.11")


@test
def commands_reach_them():
    """also from a host that has neither made them nor their images"""
    def reaches_the_nodes():
        survey = call(earth[0].socket, "guests.all", {"env": "mpi"})
        return not survey["missing"] and set(NODES) <= {guest["name"] for guest in survey["guests"]}

    wait_for("it has heard of their hosts", reaches_the_nodes, 120)
    for how in [], ["--save"]:
        earth[0].order("env", "stop", "mpi", *how)
        assert not running(lab.hosts)
        assert sum("saved" in g for h in venus for g in h.json("guests", "--off")) == (len(NODES) if how else 0)
        earth[0].order("env", "start", "mpi")
        assert running(venus) == NODES

    assert "where the others are" in earth[0].order("env", "resize", "mpi", "3").stderr
    assert running(venus) == NODES + ["mpi-3"]
    head_reaches("mpi-3", "10.9.0.13")
    earth[0].order("env", "resize", "mpi", "2", "--yes")
    assert running(venus) == NODES


@test
def the_limits_hold():
    """one more guest would fit, and two are made at home"""
    text = 'name = web\nguests = 2\nvcpus = 2\nkernel = vmlinuz\nmemory = 64\nallow = {"venus"}\n'
    r = typing.violin("env", "apply", file("web.env", text), timeout=180)
    assert "made at home; venus didn't take them: it allows 3 guest(s)" in r.stderr, r
    assert {"web-1", "web-2"} < set(running(earth))
    assert sorted(name for h in venus for name in guests_of(h)) == NODES
    assert typing.json("env", "apply", lab.dir + "/web.env", "--check")["as_it_says"]
    typing.order("env", "remove", "web", "--force")


@test
def they_return():
    """as if the policy had sent them, and nothing of them stays abroad"""
    for h in lab.hosts:
        h.violin("mode", "auto")
    wait_for("the nodes are at home", lambda: running(earth) == NODES + ["mpi-head"], 180)
    assert "split" not in json.dumps([h.json("history") for h in earth])

    typing.order("env", "remove", "mpi", "--force")
    for h in venus:
        wait_for("no environment is left", lambda: not h.json("env", "list"))
        wait_for("no guest or disk is left", lambda: not guests_of(h) and not h.json("disk", "list")["disks"])


part("lost", made_there)


@test
def a_revoked_host_is_no_longer_missed():
    """also not by this domain's representative, which still has its last word"""
    kill(venus[1])
    venus[0].violin("revoke", venus[1].name, "--yes")
    for h in earth:
        wait_for(f"{h.name} misses no host", lambda h=h: not h.json("guests", "--all")["missing"], 120)
    for h in earth:
        h.order("env", "stop", "mpi")
    typing.order("env", "remove", "mpi", "--force")


with lab:
    main()
