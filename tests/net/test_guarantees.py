#!/usr/bin/env python3
"""Mode auto leaves no guest with less than its operator promised it: lending, reboots and CPU weights."""
import pathlib
import re

from harness import main, part, test
from lab import Lab, wait_for
from mortal import kill

SETTINGS = {"mode": "auto", "evaluation-period": 1, "shrink-window": 10, "moves-per-hour": 0, "protect-tenure": 8}
lab = Lab(hosts=3, cpus=1, conf=lambda n: {"memory": 512 if n == 3 else 8192}, settings=SETTINGS)
h1, h2, witness = lab.hosts
bridges = {}


def begin():
    """two hosts and a witness, with two environments"""
    lab.form()
    for name in "ab":
        bridges[name] = h1.json("env", "create", name)["bridge"]
    wait_for("both know them", lambda: len(h2.json("env", "list")) == 2)


def listed(h, name):
    return next((g for g in h.json("guests") if g["name"] == name), {})


def make(h, name, mib, env="a", **more):
    numbers = {"memory": mib, "maxmem": mib, "used": 100, "cpu": 1, **more}
    words = lab.guest(h, name, bridge=bridges.get(env, env), **numbers)
    wait_for(f"{name} is listed", lambda: h.json("explain", name))
    return words


def has(h, name, **fields):
    def as_wanted():
        if not fields.items() <= (g := listed(h, name)).items():
            raise RuntimeError(g)
        return True
    wait_for(f"{name} has {fields}", as_wanted, 120)


def target(h, name):
    return int(h.sim_guest(name)["target"])


def offers(h, mib):
    wait_for(f"{h.name} could reclaim {mib} MiB", lambda: h.status()["load"].get("memory_reclaimable_mib") == mib, 120)


def evaluates(h, name, seconds):
    """The policy has watched this guest for so much longer."""
    began = wait_for("it is watched", lambda: listed(h, name).get("watched_s"))
    wait_for("the policy goes on", lambda: listed(h, name)["watched_s"] > began + seconds, 120)


def restart(h):
    h.stop()
    h.start()
    lab.wait_members(3)


def migrate(name, source, to):
    source.order("migrate", name, to.name, "--force")


def check(h):
    return h.violin("status", "--check", check=False).stdout


part("first", begin)


@test
def who_may_lend():
    """nobody by default; the guest's min-memory comes before its environment's, and that before its host's"""
    make(h1, "idle", 6000)
    evaluates(h1, "idle", 20)
    offers(h1, 0)
    with open(h1.conf, "a") as f:
        f.write("min-memory = 3000\n")
    h1.violin("config", "reload")
    offers(h1, 3000)
    h1.violin("env", "memory", "a", "--min-memory", "4000")
    h1.violin("env", "migration", "a", "--packing", "no")
    offers(h1, 2000)
    h1.violin("guest", "set", "idle", "--min-memory", "5000")
    offers(h1, 1000)
    h1.violin("guest", "set", "idle", "--min-memory", "0")
    offers(h1, 2000)
    assert target(h1, "idle") == 6000 and not h1.json("history", "--kind", "balloon")["records"]


@test
def settings_last():
    """through a restart, a migration and a backup, which has the configured memory of a guest that lends"""
    h1.violin("guest", "set", "idle", "--min-memory", "1000")
    make(h1, "filler", 1700, env="xenbr9")
    wait_for("the nearly full host has reclaimed some", lambda: target(h1, "idle") < 6000)
    restart(h1)
    has(h1, "idle", configured_mib=6000, min_mib=1000)
    h1.violin("guest", "backup", "idle", archive := f"{lab.dir}/idle.tar")
    assert target(h1, "idle") < 6000
    migrate("idle", h1, h2)
    has(h2, "idle", memory_mib=6000, configured_mib=6000, min_mib=1000)
    assert h2.json("env", "show", "a")["min_mib"] == 4000

    h1.sim("destroy filler")
    h1.violin("guest", "restore", archive, "--name", "twin")
    h1.order("guest", "start", "twin")
    has(h1, "twin", memory_mib=6000, min_mib=1000)


def with_a_lender():
    """host1 has a guest of 6,000 MiB that would lend 5,000"""
    h1.violin("env", "memory", "a", "--min-memory", "1000")
    make(h1, "idle", 6000)
    offers(h1, 5000)


part("coming", begin, with_a_lender)


@test
def for_a_guest_that_arrives():
    """the first order succeeds, and the memory returns when that guest has ended"""
    make(h2, "comer", 5000, env="b")
    h2.violin("migrate", "comer", "host1", timeout=120)
    assert lab.where("comer") == [h1] and target(h1, "comer") == 5000
    assert 1900 < target(h1, "idle") < 3000
    h1.violin("guest", "stop", "comer")
    has(h1, "idle", memory_mib=6000)


@test
def for_a_guest_that_starts():
    """one that was off, and a new one, whose file lets it lend, too"""
    h1.violin("drain", "host2")
    offers(h1, 5000)
    h1.violin("guest", "start", "comer", timeout=120)
    assert lab.where("comer") == [h1]
    h1.violin("guest", "stop", "comer", timeout=120)
    has(h1, "idle", memory_mib=6000)

    offers(h1, 5000)
    (kernel := pathlib.Path(lab.dir, "vmlinuz")).write_text("a kernel")
    h1.violin("image", "add", str(kernel))
    file = pathlib.Path(lab.dir, "new.env")
    file.write_text("name = new\nguests = 1\nkernel = vmlinuz\nmemory = 5000\nmin-memory = 4G\n")
    h1.violin("env", "apply", str(file), timeout=180)
    has(h1, "new-1", state="running", configured_mib=5000, min_mib=4096)


part("slow_lists", begin, with_a_lender)


@test
def no_more_than_a_guest_needs():
    """while it is being built, the free memory that Xen tells is newer than its list"""
    def lends_enough_for(name):
        assert lab.where(name) == [h1] and 1900 < target(h1, "idle") < 3000
        h1.violin("guest", "stop", name, timeout=120)
        has(h1, "idle", memory_mib=6000)

    make(h2, "comer", 5000, env="b")
    h1.sim("late-lists 1500")
    h1.sim("late-domains 5000")
    h2.violin("migrate", "comer", "host1", timeout=120)
    lends_enough_for("comer")

    h1.violin("drain", "host2")
    offers(h1, 5000)
    h1.violin("guest", "start", "comer", timeout=120)
    lends_enough_for("comer")


part("failover", begin, with_a_lender)


@test
def for_a_guest_whose_host_has_died():
    """a standby counts on memory that its guests would lend"""
    make(h2, "ward", 5000, env="b")
    h1.violin("env", "protect", "b")
    wait_for("it is protected", lambda: [g for g in h1.json("env", "protection", "b")["guests"] if g["holds"]], 180)
    assert target(h1, "idle") == 6000
    h2.sim("weight ward 500")
    has(h2, "ward", weight=500)
    h2.order("guest", "set", "ward", "--vcpus", "1")  # it waits until the standby has the whole record
    kill(h2)
    has(h1, "ward", state="running", memory_mib=5000, weight=500)


part("leaving", begin, with_a_lender)


@test
def leaving_auto():
    """a neighbour keeps what it uses, a warning names the lender, and it gets the rest when that is free"""
    make(h1, "needy", 1000, env="b", maxmem=4000, used=3600)
    wait_for("it has grown", lambda: listed(h1, "needy")["memory_mib"] > 3990, 120)
    h1.violin("mode", "observe")
    wait_for("the lender is named", lambda: re.search(r"idle has 39\d\d of its 6000 MiB", check(h1)))
    assert target(h1, "needy") > 3990
    h1.sim("load needy used=100")
    has(h1, "idle", memory_mib=6000)
    wait_for("the warning ends", lambda: "idle has" not in check(h1))


@test
def the_operators_own_size():
    """`xl mem-set` is no loan, on the next host either, and `guest set` replaces it"""
    h1.sim("mem-set idle 2000")
    has(h1, "idle", memory_mib=2000, configured_mib=2000)
    migrate("idle", h1, h2)
    evaluates(h2, "idle", 3)
    has(h2, "idle", target_mib=2000, configured_mib=2000)
    h1.violin("guest", "set", "idle", "--memory", "3000")
    has(h2, "idle", memory_mib=3000, configured_mib=3000)


part("reboots", begin)


@test
def a_rebooting_guest_keeps_its_memory():
    """a needy neighbour gets it only when the guest has powered off"""
    db = make(h1, "db", 6000, on_reboot="destroy")
    make(h1, "needy", 1808, maxmem=3000, used=2700)
    has(h1, "needy", why_no_growth="this host has no memory left")
    h1.sim("reboot db")
    evaluates(h1, "needy", 5)
    h1.sim("create " + " ".join(f"{k}={v}" for k, v in db.items()))
    has(h1, "db", state="running")
    h1.sim("shutdown db")
    has(h1, "needy", target_mib=3000)


@test
def arriving_memory_counts_once():
    """while the source stands still, the whole copy is there and its room still promised"""
    make(h2, "comer", 2000)
    h2.stop()
    h2.start(env={"VIOLIN_FAULT": "handover.go.journalled:stop"})
    lab.wait_members(3)
    evaluates(h2, "comer", 2)
    lab.spawn(h2.ns, lab.program, "-c", h2.conf, "migrate", "comer", "host1")
    has(h1, "comer", state="incoming")
    evaluates(h1, "needy", 2)
    load = h1.status()["load"]
    kill(h2)
    assert (load["memory_promised_mib"], load["memory_free_mib"]) == (2000, 8192 - 256 - 128 - 3000 - 2000), load


part("cpu", begin)


def share_of(name, *others):
    def times():
        return [int(h1.sim_guest(g)["cpu_ms"]) for g in (name, *others)]
    before = times()
    evaluates(h1, "one", 3)
    used = [b - a for a, b in zip(before, times())]
    return 100 * used[0] / sum(used)


@test
def shares_as_explained():
    """guests of 1 and 4 vCPUs without a reporter get the same, and an unmanaged one what its weight gives it"""
    make(h1, "one", 256, cpu=100, weight=400, reporter="none")
    make(h1, "four", 256, env="b", vcpus=4, cpu=400, weight=400, reporter="none")
    make(h1, "alien", 256, env="xenbr9", cpu=100, weight=500, reporter="none")
    wait_for("explain names 40 %",
             lambda: abs(h1.json("explain", "one")["numbers"].get("cpu_entitlement_pct", 0) - 40) < 1)
    wait_for("it gets that", lambda: abs(share_of("one", "four", "alien") - 40) < 3)
    wait_for("the unmanaged one gets a fifth", lambda: abs(share_of("alien", "one", "four") - 20) < 3)
    wait_for("dom0 is ahead", lambda: h1.status()["load"]["dom0_weight"] > 900)


@test
def the_operators_weight_lasts():
    """through `xl sched-credit2`, a restart, a reboot and a migration; leaving auto restores it"""
    def is_weighed():
        wait_for("the policy has lowered it", lambda: int(h1.sim_guest("four")["weight"]) < 500)
        has(h1, "four", configured_weight=600)

    h1.sim("weight four 600")
    is_weighed()
    restart(h1)
    h1.sim("reboot four")
    is_weighed()
    h1.violin("mode", "observe")
    has(h1, "four", weight=600)
    has(h1, "one", weight=400)
    wait_for("dom0 has its own", lambda: h1.status()["load"]["dom0_weight"] == 256)

    h1.violin("mode", "auto")
    is_weighed()
    migrate("four", h1, h2)
    has(h2, "four", weight=600, configured_weight=600)


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
