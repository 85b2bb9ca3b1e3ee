#!/usr/bin/env python3
"""A host of the latest release (RELEASED=PROGRAM) and an upgraded one work together, in both directions."""
from harness import main, test
from lab import Lab, wait_for
from releases import RELEASED, upgrade

lab = Lab(hosts=2, memory=4096, settings={"mode": "observe", "settle-time": 0})
new, old = lab.hosts
old.program = RELEASED
lab.form(invitation=["--operate"])
bridge = new.json("env", "create", "e")["bridge"]
wait_for("both know the environment", lambda: old.json("env", "list"), 30)
BOTH_WAYS = (old, new), (new, old)


def move(name, source, target):
    wait_for("nothing is under way", lambda: not any(h.status()["handovers"]["active"] for h in lab.hosts))
    wait_for(f"{name} can go", lambda: [g for g in source.json("guests") if g["name"] == name and g["movable"]])
    wait_for("load is known", lambda: all("memory_free_mib" in m for m in source.json("members")))
    source.violin("migrate", name, target.name, timeout=120)
    assert lab.where(name) == [target], [h.name for h in lab.where(name)]
    assert not source.sim_guest(name)


def shown(host, name):
    return next(g for g in host.json("guests") if g["name"] == name)


@test
def a_guest_without_disks():
    """its offer is the shortest; it keeps the memory that it was configured with"""
    lab.guest(old, "a", bridge=bridge, memory=512, maxmem=1024, used=64)
    for source, target in BOTH_WAYS:
        move("a", source, target)
        wait_for("its size is known", lambda h=target: shown(h, "a")["configured_mib"] == 512)


@test
def a_guest_with_five_disks():
    """its offer has several parts, and the release first asks what the destination takes"""
    for i in range(5):
        old.violin("disk", "create", f"d{i}", "4M")
    lab.guest(old, "many", bridge=bridge, memory=64, maxmem=64, used=16, writes=20,
              disk="d0 disk=d1 disk=d2 disk=d3 disk=d4")
    for source, target in BOTH_WAYS:
        move("many", source, target)
        assert "bad=0 errors=0" in target.sim("verify many")


@test
def a_locked_guest_that_is_off():
    """it stays off and locked"""
    old.order("guest", "lock", "many")
    old.order("guest", "stop", "many")
    for source, target in BOTH_WAYS:
        source.order("migrate", "many", target.name)
        refusal = target.order("guest", "remove", "many", "--yes", check=False)
        assert refusal.returncode == 1 and "violin guest unlock many" in refusal.stderr, refusal
    assert not lab.where("many")
    old.order("guest", "start", "many")
    assert "bad=0 errors=0" in old.sim("verify many")


@test
def commands_reach_the_other_host():
    """each host makes, finds, changes, migrates and removes the other's guests"""
    with open(kernel := f"{lab.dir}/vmlinuz", "w") as f:
        f.write("a kernel")
    new.violin("image", "add", kernel)
    for here, there in BOTH_WAYS:
        name = f"on-{there.name}"
        here.order("--host", there.name, "image", "fetch", "vmlinuz")
        here.order("--host", there.name, *f"guest create {name} --env e --kernel vmlinuz --memory 64 --disk 1M".split())
        for order, places in ("stop", []), ("start", [there]), ("reboot", [there]):
            here.order("guest", order, name)
            assert lab.where(name) == places, order
        here.order("migrate", name, here.name)
        assert lab.where(name) == [here]
        there.order("guest", "stop", name)
        there.order("guest", "remove", name, "--disks", "--yes")


@test
def changes_of_an_environment_are_merged():
    """each host has made one while the link was cut"""
    def has_both(host):
        env = host.json("env", "show", "e")
        return (env["priority"], env["limits"].get("bandwidth_mib_s")) == (90, 7)

    old.link(False)
    old.violin("env", "limit", "e", "7")
    new.violin("env", "priority", "e", "90")
    old.link(True)
    wait_for("both have both", lambda: has_both(old) and has_both(new), 120)
    lab.wait_members(2)


@test
def started_there_while_this_one_was_off():
    """after a power cut a host starts its guests again, but not one that an operator has started on the other host"""
    move("a", old, new)
    move("many", old, new)
    new.sim("reboot-host")
    new.stop()
    lab.guest(old, "a", bridge=bridge, memory=512, maxmem=1024, used=64)
    new.start()
    wait_for("the other is started again", lambda: lab.where("many") == [new])
    wait_for("a is known to run there",
             lambda: any("a guest of this name is on host2" in e["text"] for e in new.json("events")))
    assert lab.where("a") == [old]


@test
def the_other_host_is_upgraded():
    """it takes a guest back onto the stale copies that the release has kept"""
    upgrade(old)
    lab.wait_members(2)
    assert lab.where("a") == [old]
    move("many", new, old)
    assert "bad=0 errors=0" in old.sim("verify many")


with lab:
    main()
