#!/usr/bin/env python3
"""Three hosts with a management network, and a second one for migration and replication, which `advertise` names."""
from harness import main, test
from lab import Lab, run, wait_for

MANAGEMENT, SECOND = "10.77.0.", "10.99.0."

lab = Lab(hosts=3, settings={"settle-time": 0, "mode": "observe"})
h1 = lab.hosts[0]


def second_switch(state):
    for h in lab.hosts:
        run("ip", "-n", lab.under, "link", "set", f"q{h.n}", state)


def build():
    run("ip", "-n", lab.under, "link", "add", "second", "up", "type", "bridge")
    for h in lab.hosts:
        run("ip", "-n", h.ns, "link", "add", "eth1", "up", "type", "veth",
            "peer", "name", f"q{h.n}", "netns", lab.under)
        run("ip", "-n", h.ns, "addr", "add", f"{SECOND}{h.n}/24", "dev", "eth1")
        run("ip", "-n", lab.under, "link", "set", f"q{h.n}", "master", "second", "up")
    lab.form()

    with open(f"{h1.dir}/vmlinuz", "w") as f:
        f.write("a kernel")
    h1.violin("image", "add", f"{h1.dir}/vmlinuz")
    wait_for("the load is known", lambda: all("memory_free_mib" in m for m in h1.json("members")))
    h1.order("env", "create", "db", "--guests", "1", "--kernel", "vmlinuz", "--memory", "64", "--disk", "16M")
    h1.order("env", "protect", "db", "--disks")


def replicates_over(network):
    (owner,) = lab.where("db-1")
    streams = run("ip", "netns", "exec", owner.ns, "ss", "-Htn", "state", "established").stdout.splitlines()
    return sum(network in s for s in streams) == 3 and ", mirrored" in owner.violin("disk", "list").stdout


def all_traffic_takes(network):
    wait_for(f"all paths are in {network}0",
             lambda: all(str(h.json("reachability")).count(f"'{network}{other.n}:")
                         for h in lab.hosts for other in lab.hosts if other is not h), 90, every=2)
    wait_for(f"replication is in {network}0", lambda: replicates_over(network), 120, every=2)


def warnings():
    return " ".join(h1.json("status")["warnings"])


@test
def set_later():
    """a running domain moves to the second network, host by host"""
    build()
    all_traffic_takes(MANAGEMENT)
    for h in lab.hosts:
        with open(h.conf, "a") as f:
            f.write(f'advertise = "{SECOND}{h.n}:7411"\n')
        h.stop()
        h.start()
        lab.wait_members(3)
    all_traffic_takes(SECOND)


@test
def falls_back():
    """without the second network, traffic takes the first, and the hosts warn"""
    second_switch("down")
    all_traffic_takes(MANAGEMENT)
    wait_for("the warning", lambda: "falls back" in warnings(), 60, every=1)


@test
def returns():
    """paths and replication return by themselves, and the warning ends"""
    second_switch("up")
    all_traffic_takes(SECOND)
    wait_for("no warning", lambda: "advertise" not in warnings(), 120, every=1)


with lab:
    main()
