#!/usr/bin/env python3
"""A host shuts down and starts again: Violin's guests migrate, or are saved or power off and start with the host; others are left alone."""
import os

from harness import main, test
from lab import LATE, Lab, wait_for

IMAGES = ("vmlinuz", "root.img")
lab = Lab(hosts=2, memory=4096, conf=lambda n: {"settle-time": 0, "evaluation-period": 1})
h1, h2 = lab.hosts
for h in lab.hosts:
    images = os.path.join(h.dir, "images")
    os.makedirs(images)
    for name in IMAGES:
        with open(os.path.join(images, name), "w") as f:
            f.write(f"what is in {name}")
    with open(h.conf, "a") as f:
        f.write(f'image-dirs = {{ "{images}" }}\n')
lab.form()
for h in lab.hosts:
    wait_for("load is known", lambda h=h: all("memory_free_mib" in m for m in h.json("members")), 60)
h1.violin("env", "create", "web", "--guests", "2", "--kernel", "vmlinuz", "--image", "root.img", "--memory", "256", timeout=120)
bridge = wait_for("the bridge", lambda: h2.json("env", "show", "web")["bridge"], 30)
lab.guest(h2, "roamer", bridge=bridge, on_poweroff="restart")
lab.guest(h1, "own", bridge=bridge)
OURS = ["roamer", "web-1", "web-2"]


def running(host):
    return sorted(words["name"] for words in (dict(w.split("=", 1) for w in g.split()) for g in host.sim("list").split(";") if g.strip())
                  if words["state"] == "running")


def saved(host):
    return sorted(g["name"] for g in host.json("guests", "--off") if g.get("saved", {}).get("by") == "shutdown")


def told(host):
    """The guests that this host keeps xendomains away from."""
    with open(os.path.join(host.dir, "state", "guests")) as f:
        return sorted(line.split()[1] for line in f)


def migrate(guest, there, here):
    if guest in running(there):
        wait_for("it is back", lambda: any(m["name"] == here.name and m["state"] == "alive" for m in there.json("members")))
        there.violin("migrate", guest, here.name)
    wait_for(f"{guest} is on {here.name}", lambda: guest in running(here) and guest not in running(there), 30)


def reboot(host):
    """The host is switched off and on: none of its domains is left, and it has another boot id."""
    host.sim("reboot-host")
    host.stop()
    host.start()


@test
def whose_they_are():
    """a guest that Violin made or migrated is Violin's; one that an operator made isn't"""
    assert "roamer" not in told(h2)
    for guest in OURS:
        migrate(guest, h2, h1)
    wait_for("host1 knows its guests", lambda: told(h1) == OURS, 30)
    wait_for("host2 knows who left it", lambda: "roamer" in told(h2), 30)


@test
def a_restart_touches_none():
    """the peer is stopped and started, and everything runs on"""
    there = lambda: (h1.sim("list").count("domid="), running(h1))
    before = there()
    assert before == (4, ["own"] + OURS), before
    h1.stop()
    h1.start()
    lab.wait_members(2)
    assert wait_for("the hypervisor answers", there, 20) == before


@test
def comes_twice():
    """a guest that was here before, left and came back starts again after a power cut, too"""
    for there, here in ((h1, h2), (h2, h1), (h1, h2), (h2, h1)):
        migrate("roamer", there, here)
    wait_for("host1 has it", lambda: "roamer" in told(h1), 30)
    reboot(h1)
    wait_for("all are back", lambda: running(h1) == OURS, 60)
    lab.guest(h1, "own", bridge=bridge)


@test
def ended_for_good():
    """what its owner ends or saves to a file with `xl` isn't started by Violin after a reboot"""
    lab.guest(h1, "brief", bridge=bridge)
    for there, here in ((h1, h2), (h2, h1)):
        migrate("brief", there, here)
    wait_for("host1 has it", lambda: "brief" in told(h1), 30)
    h1.sim("destroy brief")
    wait_for("it is off", lambda: any("brief is off" in e["text"] for e in h1.json("events")), 30)
    assert "brief" in told(h1)  # nor by xendomains, whose file may name disks that it has left
    h1.violin("guest", "forget", "brief", "--yes")
    assert "brief" not in told(h1)


@test
def they_migrate():
    """another host has room: Violin's guests go there, and the operator's own stays"""
    r = h1.violin("clear", "--within", "60s", timeout=90)
    assert "no guest of Violin runs on this host" in r.stdout, r
    assert running(h1) == ["own"] and running(h2) == OURS, (running(h1), running(h2))
    reboot(h1)
    lab.wait_members(2)
    assert running(h1) == [] and told(h1) == OURS  # xendomains starts none of them here


@test
def they_are_saved():
    """no other host is there: they are saved, and restored when their host is back"""
    h1.stop()
    wait_for("host2 is alone", lambda: [m["name"] for m in h2.json("members") if m["state"] == "alive"] == ["host2"], 60)
    r = h2.violin("clear", "--within", "60s", timeout=90)
    assert "no guest of Violin runs on this host" in r.stdout and running(h2) == [], r
    wait_for("all are saved", lambda: saved(h2) == OURS)
    reboot(h2)
    h1.start()
    wait_for("all are back", lambda: running(h2) == OURS and not saved(h2), 120)
    h1.stop()
    wait_for("host2 is alone", lambda: [m["name"] for m in h2.json("members") if m["state"] == "alive"] == ["host2"], 60)


@test
def they_power_off():
    """there is no space either: they power off, and run once each when their host is back"""
    with open(os.path.join(h2.dir, "sim", "saved.space"), "w") as f:
        f.write("0")
    r = h2.violin("clear", "--within", "60s", timeout=90)
    assert "no guest of Violin runs on this host" in r.stdout and running(h2) == saved(h2) == [], r
    reboot(h2)
    wait_for("all are back", lambda: running(h2) == OURS, 120)
    h1.start()
    lab.wait_members(2)
    assert running(h1) == [] and running(h2) == OURS
    wait_for("it is told", lambda: any("roamer is started again" in e["text"] for e in h2.json("events")), 30)


@test
def power_cut():
    """the host goes off without a word: what was there starts again"""
    reboot(h2)
    wait_for("all are back", lambda: running(h2) == OURS, 120)


@test
def started_elsewhere():
    """while a host is off, an operator starts a guest of it on another one: it stays there, and runs once"""
    h1.sim("late-lists 1000")
    h2.sim("reboot-host")
    h2.stop()
    lab.guest(h1, "roamer", bridge=bridge)
    h2.start()
    wait_for("host2 leaves it alone", lambda: any("a guest of this name is on host1" in e["text"] for e in h2.json("events")), 60)
    wait_for("the others are back", lambda: running(h2) == ["web-1", "web-2"], 60)
    assert "roamer" in running(h1)
    wait_for("xendomains may have it", lambda: "roamer" not in told(h1))
    wait_for("but doesn't start it on host2 at the next boot", lambda: "roamer" in told(h2))
    h1.sim(f"late-lists {LATE}")


def warned(host):
    return [w for w in host.status()["warnings"] if "roamer" in w]


@test
def namesakes():
    """there may be two guests of that name: `status` begins with both and the remedy, also after a restart, until one runs here"""
    h2.stop()
    h2.start()
    wait_for("the warning", lambda: warned(h2), 30)
    first = h2.violin("status").stdout.splitlines()[0]
    assert "roamer wasn't started again" in first and "host1 has a guest of this name" in first and "`xl create`" in first, first
    assert any(f["check"] == "namesake" and "another name" in f["remedy"] for f in h2.status()["findings"])
    lab.guest(h2, "roamer", bridge=bridge)
    wait_for("no warning", lambda: not warned(h2), 30)
    h2.sim("destroy roamer")


@test
def time_is_over():
    """what still runs when the time is over is named, and the command ends with 1"""
    h1.stop()
    for guest in "web-1", "web-2":
        h2.sim(f"load {guest} deaf=yes")
    r = h2.violin("clear", "--within", "1s", check=False, timeout=30)
    assert r.returncode == 1 and "web-1" in r.stdout and "web-2" in r.stdout, r


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
