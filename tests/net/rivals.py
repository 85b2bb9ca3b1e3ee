"""Makes a host in mode observe suggest CPU weights, so that its answers have their fields."""
import contextlib

from lab import wait_for


@contextlib.contextmanager
def rivals(lab, host, maker=None):
    """Meanwhile two busy guests of environments with different shares are on the host. `maker` creates these."""
    names = {f"rival{shares}-{lab.macs}": shares for shares in (100, 300)}
    for name, shares in names.items():
        bridge = (maker or host).json("env", "create", name, "--shares", str(shares))["bridge"]
        lab.guest(host, name, bridge=bridge, memory=64, used=32, vcpus=2, cpu=200, movable="no")
    wait_for("weights are suggested",
             lambda: [s for s in host.json("todo")["suggestions"] if s["kind"] == "weight" and s["subject"] in names])
    yield
    for name in names:
        host.sim(f"destroy {name}")
    wait_for("the host is quiet", lambda: host.status()["load"]["cpu_demand_pct"] < 100)
