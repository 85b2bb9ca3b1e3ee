#!/usr/bin/env python3
"""`violin explain GUEST` says on any host what holds a guest back, and its commands work."""
import json
import time

from harness import main, test
from lab import Lab, wait_for

lab = Lab(hosts=2, cpus=4, memory=8192, settings={"mode": "observe", "evaluation-period": 1})
other, host = lab.hosts  # only the first may command other hosts


def verdict(name, cause):
    def judged():
        answer = other.violin("explain", name, "--json", check=False).stdout
        found = json.loads(answer or "{}").get("verdict", {})
        return found.get("cause") == cause and "measured yet" not in found["text"] and found
    return wait_for(f"{name} has the verdict `{cause}`", judged)


def follow(found):
    other.violin(*found["command"].split()[1:])


@test
def begin():
    """a guest that lacks nothing, and one of which that isn't known"""
    lab.form()
    bridge = other.json("env", "create", "shop")["bridge"]
    wait_for("both know it", lambda: host.json("env", "show", "shop"))
    guests = {"idle": {}, "silent": {"reporter": "none"}, "db": {"working-set": 450, "reads": 2000},
              "busy": {"cpu": 100}, "writer": {"disk-io": 500}, "sender": {"sends": 10}, "box": {"reporter": "outside"}}
    for name, more in guests.items():
        lab.guest(host, name, bridge=bridge, **{"memory": 512, "maxmem": 1024, "reporter": "agent", **more})
    text = verdict("idle", "nothing")["text"]
    assert host.violin("explain", "idle").stdout.startswith(text)
    assert "install violin-guest" in verdict("silent", "unknown")["notes"][0]


@test
def container():
    """an agent's report shows a container at its own limit"""
    def judged():
        ms = int(time.monotonic() * 1000)
        zeros = "swap_used_kb steal_ms cache_kb active_kb rise_kb limit_kb read_kb refault_kb swap_in_kb stall_ms kills"
        host.sim(f"outside box 524288 v=1 seq={ms} total_kb=524288 available_kb=300000 free_kb=300000 hold_scope=2 "
                 f"capped_kb={ms} io_stall_ms={ms // 2} " + " ".join(f"{word}=0" for word in zeros.split()))
        return "at its own limit" in host.violin("explain", "box").stdout
    wait_for("the verdict", judged)
    assert round(host.json("explain", "box")["numbers"]["disk_wait_pct"]) == 50


@test
def remedies():
    """each cause is found, and its command works"""
    other.violin("env", "limit", "shop", "10")
    verdict("db", "memory")
    assert "violin --host host2 guest set db" in other.violin("--host", "host2", "explain", "db").stdout
    for name, cause in ("db", "memory"), ("busy", "cpu"), ("sender", "network"), ("writer", "disk"):
        follow(verdict(name, cause))
    verdict("sender", "nothing")
    verdict("db", "nothing")


@test
def stopped():
    """a guest that is off has a verdict, and the exit status is still 1"""
    host.violin("guest", "stop", "busy")
    wait_for("it is off", lambda: other.violin("explain", "busy", check=False).stdout.startswith("busy is off"))
    result = other.violin("explain", "busy", "--json", check=False)
    assert result.returncode == 1 and "not_found" in result.stderr
    follow(verdict("guest:busy", "not-running"))


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
