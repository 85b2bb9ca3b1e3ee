#!/usr/bin/env python3
"""A domain that is upgraded host by host: guests move between the release before (RELEASED=PROGRAM) and this one."""
import os, sys, time

from harness import main, test
from lab import Lab, call, wait_for

if "RELEASED" not in os.environ:
    sys.exit("RELEASED=PROGRAM is missing: `make check-upgrade` builds it")
lab = Lab(hosts=2, memory=4096, settings={"mode": "observe"})
new, old = lab.hosts
old.program = os.environ["RELEASED"]
lab.form()
env = new.json("env", "create", "e")
wait_for("both know the environment", lambda: old.json("env", "list"), 30)
for host, name in ((new, "a"), (old, "b")):
    lab.guest(host, name, bridge=env["bridge"], memory=512, maxmem=1024, used=64)


def move(name, source, target):
    wait_for("nothing is under way", lambda: not any(h.status()["handovers"]["active"] for h in lab.hosts), 60)
    wait_for("it is listed", lambda: name in [g["name"] for g in source.json("guests")], 60)
    wait_for("load is known", lambda: all("memory_free_mib" in m for m in source.json("members")), 60)
    source.violin("migrate", name, target.name, timeout=120)
    assert lab.where(name) == [target], [h.name for h in lab.where(name)]
    assert not source.sim_guest(name)


@test
def to_the_release_before():
    """also a guest whose balloon is on its way down, which has more than its target"""
    new.sim("mem-set a 256")
    move("a", new, old)
    assert 256 <= int(old.sim_guest("a")["memory"]) <= 512


@test
def from_the_release_before():
    """what it was configured with isn't known here: a reboot leaves it what it had"""
    had = int(old.sim_guest("a")["memory"])
    move("a", old, new)
    new.sim("reboot a")
    wait_for("it runs again", lambda: lab.where("a") == [new], 30)
    assert int(new.sim_guest("a")["memory"]) >= had >= 256


@test
def with_many_disks():
    """four disks go there and back; with a fifth the source says why the guest stays"""
    for i in range(5):
        new.violin("disk", "create", f"d{i}", "4M")
    lab.guest(new, "many", bridge=env["bridge"], memory=64, maxmem=64, used=16, disk="d0 disk=d1 disk=d2 disk=d3")
    move("many", new, old)
    for i in range(4):  # the release before may wait in vain for the hashes of so small an old copy
        new.order("disk", "remove", f"d{i}", "--yes")
    move("many", old, new)
    new.order("disk", "attach", "d4", "many")
    r = new.violin("migrate", "many", old.name, check=False, timeout=120)
    assert r.returncode == 1 and "older Violin, which takes at most 4 disks" in r.stderr, r
    assert lab.where("many") == [new]
    new.sim("destroy many")


@test
def started_where_it_was():
    """the release before can't be asked whether it has a guest: one that was given to it and is started here stays paused,
    until an operator lets it run"""
    def state():
        return [g["state"] for g in new.json("guests") if g["name"] == "c"]

    c = lab.guest(new, "c", bridge=env["bridge"], memory=256, maxmem=512, used=64)
    move("c", new, old)
    c["mac"] = "00:16:3e:00:77:77"  # so the other host doesn't state its address
    new.sim("create " + " ".join(f"{k}={v}" for k, v in c.items()))
    wait_for("it is paused", lambda: state() == ["paused"], 30)
    for _ in range(8):
        time.sleep(1)
        assert state() == ["paused"] and lab.where("c") == [old]
    wait_for("its host says what to do", lambda: any("xl unpause c" in w for w in new.status()["warnings"]), 20)
    old.sim("destroy c")
    new.sim("unpause c")
    wait_for("nobody warns any more", lambda: not any("xl unpause" in w for w in new.status()["warnings"]), 30)
    assert lab.where("c") == [new]
    new.sim("destroy c")


@test
def what_the_status_page_shows():
    """the release before tells its guests, and is named because it doesn't tell its migrations"""
    def guests():
        return {g["name"] for h in call(new.socket, "domain.guests", {})["hosts"] for g in h["guests"]}

    wait_for("guests of both", lambda: guests() == {"a", "b"}, 30)
    news = call(new.socket, "domain.news", {})
    assert news["silent"] == [old.name] and [h["host"] for h in news["hosts"]] == [new.name], news
    assert {m["kind"] for m in news["hosts"][0]["past"]} == {"moved", "arrived"}, news


@test
def what_was_ordered():
    """a summary that also tells of a pause is read by the release before"""
    def told():
        return next(m for m in old.json("members") if m["name"] == new.name)

    new.violin("mode", "auto")
    wait_for("it acts", lambda: told()["mode"] == "auto", 30)
    new.violin("pause")
    wait_for("it doesn't", lambda: told()["mode"] == "observe", 30)
    assert told()["memory_total_mib"] == 4096, told()
    assert next(m for m in new.json("members") if m["self"])["ordered"] == ["paused"]
    new.violin("resume")
    new.violin("mode", "observe")


@test
def with_a_newer_xen():
    """the release before doesn't tell its Xen's version, so no guest goes there from a newer one; the other way it may"""
    new.stop()
    with open(os.path.join(new.dir, "sim", "host.conf"), "a") as f:
        f.write("xen=4.20\n")
    new.start()
    lab.wait_members(2)
    wait_for("it is listed", lambda: "a" in [g["name"] for g in new.json("guests")], 60)
    r = new.violin("migrate", "a", old.name, check=False, timeout=120)
    assert r.returncode == 1 and "older release of Violin" in r.stderr, r
    r = new.json("explain", "a", "--on", old.name)
    assert any("older release of Violin" in x for x in r["there"]), r
    move("b", old, new)
    new.stop()
    with open(os.path.join(new.dir, "sim", "host.conf"), "a") as f:
        f.write("xen=4.17\n")
    new.start()
    lab.wait_members(2)
    move("b", new, old)


@test
def protection_waits_for_it():
    """the release before is named, isn't disturbed by the order, and its guests run on"""
    warned = old.status()["warnings"]
    wait_for("it takes part", lambda: old.name in new.json("env", "show", "e")["hosts"], 60)
    waits, older = new.json("env", "protect", "e")["missing"]
    assert "protection waits" in waits and f"upgrade Violin on {old.name}" in waits and f"older release runs on {old.name}" in older
    assert [h["state"] for h in new.json("env", "protection")["hosts"]] == ["answers", "older version"]
    assert "older release" in new.violin("env", "rehearse", "e", old.name, "--yes", check=False).stderr
    new.violin("env", "priority", "e", "60")
    wait_for("later records reach it", lambda: old.json("env", "show", "e")["priority"] == 60, 60)
    assert set(old.status()["warnings"]) <= set(warned) and lab.where("a") == [new] and lab.where("b") == [old]
    new.violin("env", "unprotect", "e")


@test
def environments_that_both_know():
    """the release before knows 64 at most: while it is in the domain, no more are created"""
    while len(new.json("env", "list")) < 64:
        new.violin("env", "create", f"e{len(new.json('env', 'list'))}")
    r = new.violin("env", "create", "further", check=False)
    assert r.returncode and old.name in r.stderr and "upgrade that host" in r.stderr, r


@test
def started_there_while_this_one_was_off():
    """after a power cut this release starts its guests again, but not one that an operator has started on the other host"""
    move("b", old, new)
    new.sim("reboot-host")
    new.stop()
    lab.guest(old, "a", bridge=env["bridge"], memory=512, maxmem=1024, used=64)
    new.start()
    wait_for("b is started again", lambda: lab.where("b") == [new], 60)
    wait_for("a is known to run there", lambda: any("a guest of this name is on host2" in e["text"] for e in new.json("events")), 60)
    assert lab.where("a") == [old]
    move("b", new, old)


@test
def a_guest_that_is_off():
    """isn't offered to the release before"""
    lab.guest(old, "d", bridge=env["bridge"], memory=64, maxmem=64, used=16)
    move("d", old, new)
    new.violin("guest", "stop", "d", timeout=240)
    r = new.violin("migrate", "d", old.name, check=False, timeout=120)
    assert r.returncode == 1 and "older Violin, which takes no guest that is off" in r.stderr, r
    new.violin("guest", "start", "d", timeout=240)
    assert lab.where("d") == [new]


@test
def its_host_is_upgraded():
    """it goes on with the state and the guests of the release before"""
    old.stop()
    old.program = lab.program
    old.start()
    lab.wait_members(2)
    assert lab.where("b") == [old]
    move("b", old, new)
    move("b", new, old)
    old.sim("reboot b")
    wait_for("it runs again", lambda: lab.where("b") == [old], 30)
    assert old.sim_guest("b")["memory"] == "512"


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
