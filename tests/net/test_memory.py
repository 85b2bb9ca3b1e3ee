#!/usr/bin/env python3
"""Real peers and a guest's memory: what it was configured with, its balloon, and a move in the middle of it."""
from harness import main, test
from lab import Lab, wait_for

lab = Lab(hosts=2, memory=8192, settings={"mode": "observe", "migration-bandwidth": 2})
lab.form()
h1, h2 = lab.hosts
env = h1.json("env", "create", "e")
wait_for("host2 knows the environment", lambda: h2.json("env", "list"), 30)


def make(name, memory, maxmem):
    lab.guest(h1, name, bridge=env["bridge"], memory=memory, maxmem=maxmem, used=128)
    wait_for("the peer sees the guest", lambda: name in [g["name"] for g in h1.json("guests")], 30)
    wait_for("load is known", lambda: all("memory_free_mib" in m for h in lab.hosts for m in h.json("members")), 60)


def settled():
    return not any(h.status()["handovers"]["active"] for h in lab.hosts)


@test
def moves_while_its_balloon_grows():
    """it comes with what it had when it was copied, and gets what it wanted there"""
    make("grows", 256, 6144)
    h1.sim("mem-set grows 5120")
    h1.violin("migrate", "grows", "host2", timeout=120)
    assert lab.where("grows") == [h2]
    wait_for("it has what it wanted", lambda: h2.sim_guest("grows")["memory"] == "5120", 60)
    (g,) = h2.json("guests")
    assert g["configured_mib"] == 5120, g
    assert h2.sim_guest("grows")["target"] == "5120"


@test
def moves_while_its_balloon_shrinks():
    """the same the other way round"""
    h2.sim("mem-set grows 1024")
    wait_for("load is known", lambda: all("memory_free_mib" in m for m in h2.json("members")), 60)
    wait_for("it is listed", lambda: h2.json("guests"), 60)
    h2.violin("migrate", "grows", "host1", timeout=120)
    wait_for("it has what it should have", lambda: h1.sim_guest("grows") and h1.sim_guest("grows")["memory"] == "1024", 60)
    assert h1.sim_guest("grows")["target"] == "1024"


@test
def given_memory_while_it_is_copied():
    """somebody gives it memory behind violin's back: the copy lacks that, so it is given up, and the guest goes on"""
    make("given", 256, 6144)
    wait_for("nothing is under way", settled, 60)
    job = lab.spawn(h1.ns, lab.program, "-c", h1.conf, "migrate", "given", "host2")
    wait_for("it is being copied", lambda: [h for h in h1.json("handover", "list") if h["guest"] == "given" and h["state"] == "streaming"
                                            and h.get("bytes", 0) > 1000000], 60)
    h1.sim("mem-set given 1024")
    assert job.wait(120) != 0
    wait_for("both agree", settled, 60)
    assert lab.where("given") == [h1] and not h2.sim_guest("given")
    why = [h["why"] for h in h1.json("handover", "list") if h["guest"] == "given"]
    assert "of its memory did not arrive" in why[0], why


@test
def reboots_as_configured():
    """a guest that was shrunk and moved starts again with what it was configured with, there, too"""
    make("small", 1024, 4096)
    h1.sim("mem-set small 128")
    wait_for("it is small", lambda: h1.sim_guest("small")["memory"] == "128", 30)
    h1.violin("migrate", "small", "host2", timeout=120)
    assert h2.sim_guest("small")["memory"] == "128"
    h2.sim("reboot small")
    wait_for("it runs again", lambda: lab.where("small") == [h2], 30)
    assert h2.sim_guest("small")["memory"] == "1024", h2.sim_guest("small")


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
