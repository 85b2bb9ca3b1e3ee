#!/usr/bin/env python3
"""A PV guest whose memory is scanned migrates live, and the scan counts against `max-pause`."""
import os
from concurrent.futures import ThreadPoolExecutor

from harness import main, needs, test
from lab import Lab, wait_for

lab = Lab(hosts=2, cpus=2, settings={"evaluation-period": 1, "settle-time": 0, "cooldown": 0, "no-return": 0})
h1, h2 = lab.hosts
for host in lab.hosts:
    with open(os.path.join(host.dir, "sim", "host.conf"), "a") as f:
        f.write("stream=1 scan=32\n")
lab.form()
bridge = h1.json("env", "create", "cell")["bridge"]
wait_for("host2 knows the environment", lambda: h2.json("env", "list"), 30)


def configure(lines):
    with open(h1.conf, "a") as f:
        f.write(lines + "\n")
    h1.violin("config", "reload")


@test
def told_beforehand():
    """its downtime is predicted, and an order with a lower limit leaves it running at home"""
    lab.guest(h1, "pv", bridge=bridge, type="pv", memory=64, maxmem=64, used=32, cpu=100)
    told = wait_for("it is listed", lambda: h1.json("guests"), 30)[0]
    assert told["live"] and not told["only_by_order"] and 2 < told["live_pause_s"] < 4 and "pause_s" not in told, told
    assert "pv is a PV guest that migrates live, with a downtime of about" in h1.violin("guests").stdout

    done = h1.violin("migrate", "pv", "host2", "--force", "--max-pause", "1", check=False)
    assert done.returncode == 1 and "2.0 s only to have its memory scanned" in done.stderr, done
    assert h1.sim_guest("pv")["state"] == "running"
    h1.sim("destroy pv")


@test
def balanced_if_it_fits():
    """the policy leaves it while `max-pause` is below its scan, and migrates it under the default limit"""
    configure('mode = "auto"\nmax-pause = 1')
    lab.guest(h1, "web", bridge=bridge, type="pv", memory=64, maxmem=64, used=32, cpu=100)
    lab.guest(h1, "busy", bridge=bridge, movable="no", vcpus=2, cpu=160, memory=64, maxmem=64, used=32)
    wait_for("it is listed", lambda: any(g["name"] == "web" and g["only_by_order"] for g in h1.json("guests")), 30)
    wait_for("it is refused",
             lambda: any("`max-pause`" in d["text"] for d in h1.json("explain", "web")["decisions"]), 90)
    assert lab.where("web") == [h1]

    configure("max-pause = 0")
    wait_for("it has left", lambda: lab.where("web") == [h2], 90)


@test
@needs()
def large_guests_take_turns():
    """a drain copies the second one's disk only when the first has left, because dom0 can't scan both"""
    names = ("large1", "large2")
    configure('mode = "observe"\nmigration-bandwidth = 1')
    for name in names:
        h1.create_full_disk(name, 4)
        lab.guest(h1, name, bridge=bridge, type="pv", memory=64, maxmem=8192, used=32, cpu=1, disk=name, writes=0)
    wait_for("both can migrate", lambda: sum(g["name"] in names and g["movable"] for g in h1.json("guests")) == 2)

    h1.violin("drain", "host1")
    wait_for("both have left", lambda: all(lab.where(name) == [h2] for name in names), 180)
    h1.violin("undrain", "host1")
    steps = [e["subject"] for e in h1.json("events", "--limit", "1000")
             if e["kind"] == "handover" and e["subject"] in names]
    assert sum(a != b for a, b in zip(steps, steps[1:])) == 1, steps


@test
@needs()
def never_suspended_unannounced():
    """if it ceases to be live while its disk is copied, it stays; the next order says so first"""
    configure('mode = "observe"\nmigration-bandwidth = 1')
    h1.create_full_disk("data", 20)
    lab.guest(h1, "db", bridge=bridge, type="pv", memory=64, maxmem=64, used=32, disk="data", writes=0)
    wait_for("it is live", lambda: any(g["name"] == "db" and g["live"] and g["movable"] for g in h1.json("guests")))
    with ThreadPoolExecutor() as pool:
        order = pool.submit(h1.violin, "migrate", "db", "host2", "--force", check=False)
        wait_for("its disk arrives", lambda: any(d["name"] == "data" for d in h2.json("disk", "list")["disks"]))
        h1.sim("no-scan")
    assert order.result().returncode == 1 and "can't migrate live any more" in order.result().stderr, order.result()
    assert lab.where("db") == [h1]

    configure("migration-bandwidth = 0")
    assert "can't migrate live" in h1.violin("migrate", "db", "host2", "--force").stderr
    assert lab.where("db") == [h2]


with lab:
    main()
