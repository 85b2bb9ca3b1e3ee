#!/usr/bin/env python3
"""New guests are placed as if their vCPUs were busy, and so are those of the command before."""
from harness import main, test
from lab import Lab, wait_for
from mortal import running_on

lab = Lab(hosts=3, cpus=4, memory=8192, settings={"mode": "observe"})
h1, h2, h3 = lab.hosts
SMALL = "--kernel", "vmlinuz", "--memory", "64"


def counts(prefix=""):
    return [sum(name.startswith(prefix) for name in running_on(h)) for h in lab.hosts]


@test
def one_after_the_other():
    """commands on two hosts don't choose the same one, although it has by far the most memory"""
    h1.violin("init", "--domain", "earth", "--host", h1.name)
    h1.start()
    for h in h2, h3:
        h.violin("join", "--host", h.name, h1.json("invite", "--operate")["token"])
        h.start()
    lab.wait_members(3)
    with open(kernel := lab.dir + "/vmlinuz", "w") as f:
        f.write("a kernel")
    for h in lab.hosts:
        h.violin("image", "add", kernel)
    bridge = h1.json("env", "create", "idle")["bridge"]
    for h in h2, h3:
        wait_for("the environment is known", lambda: h.json("env", "list"))
        lab.guest(h, f"idle-{h.name}", bridge=bridge, memory=3072, maxmem=3072, cpu=1)
    for h in lab.hosts:
        wait_for("loads are known", lambda: sorted(m.get("guests", -1) for m in h.json("members")) == [0, 1, 1])

    h1.violin("env", "create", "job-a", "--guests", "1", "--vcpus", "4", *SMALL, timeout=120)
    h2.violin("env", "create", "job-b", "--guests", "1", "--vcpus", "3", *SMALL, timeout=120)
    h3.violin("env", "create", "job-c", "--guests", "1", "--vcpus", "3", *SMALL, timeout=120)
    assert counts("job") == [1, 1, 1], counts("job")


@test
def one_guest():
    """`guest create` leaves a host whose CPUs are claimed, unless that was chosen"""
    h3.violin("env", "remove", "job-c", "--force", timeout=120)
    said = h1.violin("guest", "create", "one", "--env", "idle", "--vcpus", "3", *SMALL, timeout=120).stderr
    assert "migrates first" in said, said
    assert [a + b for a, b in zip(counts("one"), counts("job"))] == [1, 1, 1]
    h2.violin("--host", "host1", "guest", "create", "two", "--env", "idle", "--vcpus", "3", *SMALL, timeout=120)
    assert counts("two") == [1, 0, 0]


@test
def busy_cpus_refuse_nothing():
    """an environment grows although all CPUs are busy"""
    for h in lab.hosts:
        for name in running_on(h):
            h.sim(f"load {name} cpu=400")
    wait_for("all are busy", lambda: all(m["cpu_demand_pct"] > 0.9 * m["cpu_capacity_pct"] for m in h1.json("members")))
    h1.violin("env", "resize", "job-a", "3", timeout=120)
    assert sum(counts("job-a")) == 3


with lab:
    main()
