"""Snapshots of the environment `shop`, whose two guests offer to freeze."""
from concurrent.futures import ThreadPoolExecutor

from lab import Host, Lab, wait_for
from mortal import guests_of


def site() -> Lab:
    """Each of two hosts has one of the guests."""
    lab = Lab(hosts=2, settings={"settle-time": 0, "mode": "observe"})
    h1 = lab.hosts[0]
    lab.form(invitation=["--operate"])
    with open(kernel := f"{lab.dir}/vmlinuz", "w") as f:
        f.write("a kernel")
    for h in lab.hosts:
        h.violin("image", "add", kernel)
    wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in h1.json("members")))

    h1.order(*"env create shop --guests 2 --kernel vmlinuz --memory 1024 --disk 1M".split())
    for guest in "shop-1", "shop-2":
        lab.where(guest)[0].sim(f"load {guest} freezes=yes")
    assert lab.where("shop-1") != lab.where("shop-2")
    return lab


def both_freeze(leader: Host, name: str) -> None:
    snapshot = leader.json("env", "snapshot", "shop", name)
    assert snapshot["frozen"] == 2 and "not_frozen" not in snapshot, snapshot


def waits_for_hooks(leader: Host, quick_host: Host, slow_host: Host) -> None:
    """shop-2 is in its hooks until it is let go. The simulator counts how often it is asked meanwhile."""
    def is_frozen() -> bool:
        return "frozen-for" in guests_of(quick_host)["shop-1"]

    slow_host.sim("load shop-2 freezes=later")
    with ThreadPoolExecutor() as thread:
        snapshot = thread.submit(both_freeze, leader, "late")
        wait_for("the hooks last", lambda: int(guests_of(slow_host)["shop-2"].get("polled", 0)) > 20 or is_frozen())
        assert not is_frozen()
        slow_host.sim("load shop-2 freezes=yes")
        snapshot.result()
