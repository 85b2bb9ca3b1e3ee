#!/usr/bin/env python3
"""Network and disk load on real peers, whose simulated uplinks and disks carry 120 MiB/s."""
from harness import main, test
from lab import Lab, wait_for

lab = Lab(hosts=3, settings={"mode": "auto", "settle-time": 0, "evaluation-period": 1})
lab.form()
h1, h2, h3 = lab.hosts
bridge = h1.json("env", "create", "cell")["bridge"]
for host, name, numbers in ((h1, "large", {}), (h1, "small", {}), (h2, "writer", {"disk-io": 200}), (h3, "thinker", {"cpu": 70})):
    wait_for(f"{host.name} knows the environment", lambda: host.json("env", "list"), 60)
    lab.guest(host, name, bridge=bridge, maxmem=256, **numbers)


def saturated():
    return {m["name"]: m["saturated"] for m in h1.json("members") if "saturated" in m}


@test
def shown():
    """other hosts see that a disk is saturated, and explain says that no guest goes there"""
    wait_for("host2's disk is saturated", lambda: saturated() == {"host2": ["disk"]}, 120)
    assert h2.status()["load"]["disk_busy_pct"] == 100
    text = h1.violin("explain", "host:host2").stdout
    assert "no guest: its disk is saturated" in text and "100 % busy" in text and "nothing is short" not in text, text
    wait_for("host2 would refuse", lambda: "its disk is saturated" in h1.violin("explain", "small", "--on", "host2").stdout, 60)
    assert [m["to"] for m in h1.json("plan", "--without", "host3")["moves"]] == ["host1"]


@test
def relieved():
    """a guest leaves a saturated uplink, and not for the host with the most CPU left, whose disk is saturated"""
    h1.sim("load large sends=75")
    h1.sim("load small sends=55")
    wait_for("the larger sender is on host3", lambda: lab.where("large") == [h3], 300)
    wait_for("the history says why", lambda: "uplink is saturated" in str(h1.json("history", "--kind", "moving")), 60)
    wait_for("it sends what it wants", lambda: 72 < h3.json("explain", "large")["numbers"]["network_sent_mib_s"] < 78, 120)
    wait_for("no uplink is saturated", lambda: saturated() == {"host2": ["disk"]}, 120)
    assert lab.where("small") == [h1]


@test
def not_passed_on():
    """a guest that would saturate any disk stays"""
    wait_for("explain says why", lambda: "its disk would be too busy" in h2.violin("explain", "writer").stdout, 120)
    assert lab.where("writer") == [h2]


@test
def ordered():
    """an operator may still migrate a guest there"""
    h1.violin("migrate", "small", "host2")
    wait_for("it is there", lambda: lab.where("small") == [h2], 120)


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
