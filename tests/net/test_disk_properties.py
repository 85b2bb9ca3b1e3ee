#!/usr/bin/env python3
"""Only --force takes a disk to storage with less encryption or redundancy. Simulated hosts declare what they have."""
from harness import main, test
from lab import Lab, wait_for

lab = Lab(hosts=3, settings={"mode": "observe"})
h1, plain, h3 = lab.hosts
for host in (h1, h3):
    with open(host.conf, "a") as f:
        f.write('disk-properties = {"encrypted", "redundant"}\n')


def settle(host):
    wait_for("the guest may migrate", lambda: [g for g in host.json("guests") if g["movable"]], 60)
    wait_for("load is known", lambda: all("memory_free_mib" in m for m in host.json("members")), 60)
    wait_for("nothing is under way", lambda: not any(h.status()["handovers"]["active"] for h in lab.hosts), 60)


@test
def an_encrypted_disk_stays_encrypted():
    """by order, as a standby copy and in a drain, until the operator insists"""
    lab.form()
    bridge = h1.json("env", "create", "e")["bridge"]
    wait_for("all know it", lambda: plain.json("env", "list") and h3.json("env", "list"), 30)
    h1.violin("disk", "create", "data", "2M")
    disk = h1.json("disk", "show", "data")
    assert disk["properties"] == "encrypted, redundant", disk
    lab.guest(h1, "g", bridge=bridge, disk="data", memory=32, maxmem=32, used=16)

    settle(h1)
    said = h1.violin("migrate", "g", plain.name, check=False)
    assert said.returncode == 1 and "is encrypted, redundant, unlike" in said.stderr, said
    wait_for("the policy has learned it", lambda: "unlike" in h1.violin("explain", "g").stdout, 30)
    settle(h1)
    h1.violin("drain")
    wait_for("it has left", lambda: lab.where("g") == [h3], 120)
    settle(h3)

    h3.violin("env", "protect", "e", "--disks")
    held, = wait_for("it is protected", lambda: [g for g in h3.json("env", "protection")["guests"] if g["holds"]], 120)
    assert held["standbys"] == [h1.name] and plain.json("disk", "list")["disks"] == [], "even a drained host is better"
    wait_for("nothing would be lost", lambda: "loses" not in h3.json("env", "protection")["guests"][0])
    h1.violin("undrain")

    settle(h3)
    said = h3.violin("migrate", "g", plain.name, check=False, timeout=240)
    assert said.returncode == 1 and "--force" in said.stderr and plain.json("disk", "list")["disks"] == [], said
    settle(h3)
    h3.violin("guest", "backup", "g", f"{lab.dir}/g.tar")
    settle(h3)
    h3.violin("migrate", "--force", "g", plain.name, timeout=240)
    assert lab.where("g") == [plain]


@test
def a_restore_tells_what_is_lost():
    order = "guest", "restore", f"{lab.dir}/g.tar", "--name"
    assert "no longer" not in h1.violin(*order, "safe").stdout
    assert "was encrypted" in plain.violin(*order, "bare", check=False).stderr
    said = plain.violin(*order, "bare", "--storage", f"{plain.dir}/sim/disks").stdout
    assert "xvda is no longer encrypted, redundant" in said, said


@test
def a_standby_without_raid_is_named():
    """by `env protection`, and before a rehearsal"""
    bridge = h1.json("env", "create", "r")["bridge"]
    wait_for("all know it", lambda: all("r" in [e["name"] for e in h.json("env", "list")] for h in lab.hosts), 30)
    with open(h3.conf) as f:
        text = f.read()
    with open(h3.conf, "w") as f:
        f.write(text.replace('"encrypted", "redundant"', '"doubly-redundant"'))
    h3.violin("config", "reload")
    h3.violin("disk", "create", "raid", "2M")
    wait_for("it is declared", lambda: h3.json("disk", "show", "raid")["properties"] == "redundant, doubly-redundant")
    lab.guest(h3, "db", bridge=bridge, disk="raid", memory=32, maxmem=32, used=16)
    wait_for("it may migrate", lambda: any(g["name"] == "db" and g["movable"] for g in h3.json("guests")))
    h3.violin("env", "protect", "r", "--disks")
    loss = "gives less redundancy to its disk(s) raid"
    wait_for("it is told", lambda: loss in " ".join(h1.violin("env", "protection", "r").stdout.split()), 120)
    wait_for("a rehearsal warns", lambda: loss in h3.violin("env", "rehearse", "r", check=False).stderr)


with lab:
    main()
