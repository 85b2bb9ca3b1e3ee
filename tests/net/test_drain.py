#!/usr/bin/env python3
"""An operator drains a host before maintenance, and pauses the policy; both outlive a restart of the peer."""
import os, re, signal

from harness import main, part, test
from lab import Lab, wait_for

lab = Lab(hosts=3)
lab.form(invitation=[])
h1, h2, h3 = lab.hosts
h1.violin("env", "create", "cell")
bridge = h1.json("env", "show", "cell")["bridge"]
for n in range(3):
    lab.guest(h1, f"g{n}", bridge=bridge, memory=256 << n)
wait_for("host1 sees its guests", lambda: len(h1.json("guests")) == 3, 30)
for h in lab.hosts:
    wait_for(f"{h.name} knows the environment", lambda h=h: h.json("env", "list"), 30)
    wait_for("summaries", lambda: all("memory_free_mib" in m for m in h.json("members")), 30)


def marked(name):
    """What each host says in `members` that was ordered of this one."""
    return [next(m.get("ordered", []) for m in h.json("members") if m["name"] == name) for h in lab.hosts]


@test
def wrong_orders():
    """hosts that aren't there, orders of hosts that may not, and times that are none, are errors"""
    r = h1.violin("drain", "host9", check=False)
    assert r.returncode == 1 and "no living member" in r.stderr, r
    for order in (["drain", "host3"], ["undrain", "host1"]):
        r = h2.violin(*order, check=False)
        assert r.returncode == 1 and "lacks the capability `operate`" in r.stderr, r
    for order in (["drain", ""], ["undrain", ""], ["migrate", "g0", ""]):
        r = h1.violin(*order, check=False)
        assert r.returncode == 1 and "the name of the host is empty" in r.stderr, r
    assert h1.violin("drain", "--deadline", "soon", check=False).returncode == 2
    assert h1.violin("pause", "--for", "-1", check=False).returncode == 2
    assert "draining" not in h1.status() and "paused_for_s" not in h1.status()


@test
def drains():
    """all guests leave in mode observe, too; who drains takes none; undrain ends it"""
    assert h1.status()["mode"] == "observe"
    r = h1.violin("drain", "host1", "--deadline", "10m", "--wait", timeout=120)
    assert "being drained: 3 guest(s)" in r.stdout and "no guest of an environment is here\n" in r.stdout, r
    assert r.stdout.strip().splitlines()[-1].startswith("authority  the only copy"), r
    for n in range(3):
        assert [h.name for h in lab.where(f"g{n}")] in (["host2"], ["host3"]), n
    wait_for("it is drained", lambda: h1.status()["draining"] == "drained", 30)
    wait_for("all know", lambda: marked("host1") == [["drained"]] * 3, 30)
    assert "drained" in h2.violin("members").stdout
    wait_for("its event", lambda: any(e["kind"] == "drain" and "is drained" in e["text"] for e in h1.json("events")), 30)
    there = lab.where("g0")[0]
    r = h1.violin("migrate", "g0", there.name, check=False)
    assert r.returncode == 1 and f"g0 is on {there.name}" in r.stderr, r
    r = there.order("migrate", "g0", "host1", check=False)
    assert r.returncode == 1 and "drained" in r.stderr, r


@test
def outlives_a_restart():
    """the peer restarts, and still takes nobody, until undrain"""
    h1.stop()
    h1.start()
    lab.wait_members(3)
    assert h1.status()["draining"]
    r = h1.violin("undrain")
    assert "takes guests" in r.stdout, r
    assert "draining" not in h1.status()
    there = lab.where("g0")[0]
    there.violin("migrate", "g0", "host1")
    assert [h.name for h in lab.where("g0")] == ["host1"]


@test
def one_cannot():
    """a guest that nobody has room for is told of, and past the deadline there is a warning; no restart takes it for gone"""
    lab.guest(h1, "huge", bridge=bridge, memory=1300, maxmem=1300)
    for h in (h2, h3):
        lab.guest(h, f"fill-{h.name}", bridge=bridge, memory=600, maxmem=600)
    wait_for("the others are full", lambda: all(m["memory_free_mib"] < 1200 for m in h1.json("members") if m["name"] != "host1"), 60)
    h1.violin("drain", "--deadline", "5s")
    def left():
        return {g["name"]: g["why_here"] for g in h1.json("drain")["guests"]}
    wait_for("huge stays, and why", lambda: set(left()) == {"huge"} and "no other host has room" in left()["huge"], 60)
    wait_for("the warning", lambda: any("still here" in w for w in h1.status()["warnings"]), 60)
    agent, old = h1.pid_of("agent"), h1.pid_of("peer-child")
    os.kill(agent, signal.SIGSTOP)  # so that another peer isn't told of its guests
    try:
        os.kill(old, signal.SIGKILL)
        wait_for("another peer", lambda: h1.pid_of("peer-child") not in (None, old) and h1.status(), 30)
        r = h1.json("drain")
        assert not r["guests"] and not r["drained"], r
        assert h1.status()["draining"] == "yes" and "checking whether" in h1.violin("drain").stdout
    finally:
        os.kill(agent, signal.SIGCONT)
    wait_for("it knows them", lambda: set(left()) == {"huge"}, 60)
    h1.violin("undrain")
    wait_for("no warning", lambda: not any("still here" in w for w in h1.status()["warnings"]), 30)


@test
def from_another_host():
    """a host with `operate` has another one drained, waits for it, and lets it take guests again"""
    for h in (h2, h3):
        h.sim(f"destroy fill-{h.name}")
    h1.violin("undrain")
    h1.sim("destroy huge")
    left = {"g0", "g1", "g2"}
    wait_for("the others are gone", lambda: {g["name"] for h in lab.hosts for g in h.json("guests")} == left, 60)
    if lab.where("g0")[0] is not h2:
        lab.where("g0")[0].violin("migrate", "g0", "host2")
    wait_for("host2 has g0", lambda: "g0" in [g["name"] for g in h2.json("guests")], 30)
    wait_for("all know how much room there is", lambda: sum(m["memory_free_mib"] for h in [h2] for m in h.json("members")) > 3000, 60)
    r = h1.violin("drain", "host2", "--wait", "--deadline", "1h", timeout=120)
    assert "host2 is drained" in r.stdout and h2.status()["draining"] == "drained", r
    assert any("ordered from host1" in r["text"] for r in h2.json("history", "--kind", "drain")["records"])
    assert h3.json("explain", "host2")["draining"] == "drained"
    assert "host2 takes guests" in h1.violin("undrain", "host2").stdout
    assert "draining" not in h2.status()


@test
def pauses():
    """a pause holds over a restart, and ends by itself or by resume"""
    h2.violin("mode", "auto")
    assert h2.json("pause", "--for", "1h")["paused_for_s"] > 3500
    wait_for("all know", lambda: marked("host2") == [["paused"]] * 3, 30)
    h2.stop()
    h2.start()
    assert h2.status()["paused_for_s"] > 3000
    assert "paused_for_s" not in h2.json("resume")
    h2.violin("pause", "--for", "2s")
    wait_for("it ends", lambda: "paused_for_s" not in h2.status() and
             any("the pause is over" in e["text"] for e in h2.json("events")), 30)
    wait_for("all know", lambda: marked("host2") == [[]] * 3, 30)


part("room")


def only_huge():
    """The guest huge is on host1, and no other is anywhere."""
    for h in lab.hosts:
        for g in h.json("guests"):
            h.sim(f"destroy {g['name']}")
    wait_for("all are gone", lambda: not any(h.json("guests") for h in lab.hosts), 30)
    lab.guest(h1, "huge", bridge=bridge, memory=1300, maxmem=1300)


@test
def in_vain():
    """--wait ends when no guest can leave, and names the commands that make room; with them the host gets empty"""
    only_huge()
    for h in (h2, h3):  # it has room on one of them only after that one's guest has gone to the other
        lab.guest(h, f"fill-{h.name}", bridge=bridge, memory=700, maxmem=700)
    wait_for("all are full", lambda: all(m["memory_free_mib"] < 1000 for m in h1.json("members")), 60)
    r = h1.violin("drain", "--wait", check=False, timeout=300)
    assert r.returncode == 1 and "no other host has room for it" in r.stdout and "still has huge" in r.stderr, r
    [(host, command)] = re.findall(r"^  on (host[23]): violin (migrate fill-.*)$", r.stderr, re.M)
    next(h for h in lab.hosts if h.name == host).violin(*command.split())
    assert "host1 is drained" in h1.violin("drain", "--wait", timeout=120).stdout
    h1.violin("undrain")


@test
def room_is_made():
    """an order right after a guest has ended isn't refused by the figures from before, with a destination or without"""
    for to in (["host2"], [], ["host2"], []):
        only_huge()
        # Else the next wait may end by the figures of the round before.
        wait_for("the others are empty", lambda: all(m["memory_free_mib"] > 1300 for m in h1.json("members") if m["name"] != "host1"), 60)
        for h in (h2, h3):
            lab.guest(h, f"fill-{h.name}", bridge=bridge, memory=1000, maxmem=1000)
        wait_for("the others are full", lambda: all(m["memory_free_mib"] < 1000 for m in h1.json("members")), 60)
        h2.sim("destroy fill-host2")
        h1.violin("migrate", "huge", *to, timeout=60)
        assert lab.where("huge") == [h2]


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
