#!/usr/bin/env python3
"""Autostart, start order and delays, at `env start`, at a host's boot and in a failover; and the end of a drain."""
from pathlib import Path

from harness import main, test
from lab import Lab, wait_for
from mortal import kill, running_on, stays

lab = Lab(hosts=3, settings={"protect-tenure": 8, "settle-time": 0})
h1, h2, h3 = lab.hosts
FIRST, SECOND, LAST, MANUAL = GUESTS = "shop-3", "shop-2", "shop-1", "shop-4"


def running():
    return {name for h in lab.hosts if h.proc for name in running_on(h)}


def by_start(h):
    return sorted(running_on(h), key=lambda name: int(h.sim_guest(name)["domid"]))


def power_cut(h):
    kill(h)
    for pattern in ("guests/*", "boot*", "watchdog"):
        for path in Path(h.dir, "sim").glob(pattern):
            path.unlink()


@test
def settings():
    """the settings are checked, and go with their guests to another host"""
    lab.form()
    (kernel := Path(lab.dir, "vmlinuz")).write_text("a kernel")
    h1.violin("image", "add", str(kernel))
    h1.order(*"env create shop --guests 4 --kernel vmlinuz --memory 64".split())
    for wrong in ("--start-order 1000", "--start-delay 11m", "--autostart perhaps"):
        assert h1.violin("guest", "set", FIRST, *wrong.split(), check=False).returncode

    h1.order("guest", "set", FIRST, "--start-order", "1", "--start-delay", "1s")
    h1.order("guest", "set", SECOND, "--start-order", "2")
    h1.order("guest", "set", MANUAL, "--autostart", "no")
    for name in set(GUESTS) - running_on(h2):
        h1.order("migrate", name, "host2", "--force")


@test
def env_start():
    """`env start` on another host keeps the order, and names the guest that it leaves off"""
    h1.order("env", "stop", "shop")
    said = h1.order("env", "start", "shop")
    assert by_start(h2) == [FIRST, SECOND, LAST]
    assert "its autostart is off" in said.stdout, said
    h1.order("guest", "start", MANUAL)


@test
def boot():
    """so does a host after a power cut"""
    power_cut(h2)
    h2.start()
    wait_for("the last one runs", lambda: LAST in running())
    assert by_start(h2) == [FIRST, SECOND, LAST]
    h2.order("guest", "start", MANUAL)


@test
def bring_back():
    """only the drain's guests return, running or not, after a reboot and from wherever they have gone since"""
    h1.order("migrate", FIRST, "host1")
    h1.order("guest", "stop", MANUAL)
    h1.order("drain", "host2", "--wait")
    power_cut(h2)
    h2.start()
    lab.wait_members(3)
    h1.order("migrate", LAST, "host3" if LAST in running_on(h1) else "host1")
    if SECOND in running_on(h1):  # one must run elsewhere than where the command is typed
        h1.order("migrate", SECOND, "host3")

    sent = h1.json("undrain", "host2", "--bring-back")["sent"]
    assert {g["name"]: g["outcome"] for g in sent} == dict.fromkeys([SECOND, LAST, MANUAL], "back")
    assert running_on(h2) == {SECOND, LAST}

    h1.order("migrate", LAST, "host1")
    assert h1.json("undrain", "host2", "--bring-back")["sent"] == []
    for name in FIRST, LAST:
        h1.order("migrate", name, "host2")
    h2.order("guest", "start", MANUAL)


@test
def failover():
    """a delay holds at all standbys, `guest start` needn't wait for it, and a guest without autostart stays off"""
    h1.order("guest", "set", FIRST, "--start-delay", "10m")
    h1.order("env", "protect", "shop", "--wait")
    for name in GUESTS:  # the command waits until the standby has the present recipe
        h1.order("guest", "set", name, "--vcpus", "1")
    power_cut(h2)

    def taker():
        return [h for h in (h1, h3) if f"{MANUAL} stays off" in h.violin("events").stdout]
    (host,) = wait_for("it is taken over", taker, 120)
    wait_for("the first one runs", running)
    stays("the others wait", lambda: running() == {FIRST}, 4)

    host.order("guest", "start", MANUAL)
    assert any(h.order("guest", "start", LAST, check=False).returncode == 0 for h in (h1, h3))
    assert running() == {FIRST, MANUAL, LAST}


with lab:
    main()
