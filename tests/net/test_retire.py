#!/usr/bin/env python3
"""Hosts are drained and retired, and a federation ends: the bill stays whole, and the cluster can still grow."""
import re
import time

from harness import main, test
from lab import Lab, run, wait_for
from mortal import running_on
from terminal import at_terminal

lab = Lab(hosts=4, settings={"settle-time": 0, "mode": "observe"})
h1, h2, h3, far = lab.hosts
del lab.hosts[3]
SMALL = "--kernel vmlinuz --memory 64 --disk 4M"


def do(line, h=h1):
    return h.order(*line.split())


def fails(line):
    r = h1.violin(*line.split(), check=False, timeout=100)
    assert r.returncode == 1, r
    return r.stdout + r.stderr


def bill():
    """Of memory, so it stands still while the guests are off."""
    rows = h1.json("usage", "db", "--by", "guest", "--strict")["usage"]
    return {(r.get("guest"), r["domain"]): round(r["memory_gib_hours"] * 1024 * 36000) for r in rows}


def add_image(h, name):
    with open(path := f"{lab.dir}/{name}", "w") as f:
        f.write(name)
    do("image add " + path, h)


@test
def a_rule_blocks_the_drain():
    """the first answer has the remedy"""
    lab.form()
    add_image(h1, "vmlinuz")
    for h in lab.hosts:
        wait_for("load is known", lambda: all("mode" in m for m in h.json("members")))
    do(f"env create db --guests 3 --spread {SMALL}")
    guest, = running_on(h3)

    said = fails("drain host3 --wait")
    assert said.count(f"violin migrate {guest} HOST --force") > 1 and "rules let no" in said, said
    assert "add memory" not in said
    do(f"guest migrate {guest} host2 --force")
    do("env rule db --remove 1")
    do("undrain host3")


@test
def the_only_copy_of_an_image():
    """keeps a host from being empty, until the advised command has copied it"""
    add_image(h3, "rare")
    do("env create few --guests 1 --kernel rare --memory 64", h3)
    do("env resize few 0 --yes", h3)
    for h in h1, h2:
        wait_for("no other has it",
                 lambda: "in use" not in h.violin("image", "remove", "rare", "--yes", check=False).stderr)
    do(re.search(r"violin (image fetch \w+)", fails("drain host3 --empty"))[1])
    do("drain host3 --empty")


@test
def hosts_retire():
    """one that is off by then, and one that still answers"""
    do("env stop db")
    before = bill()
    assert len(before) == 3 and all(before.values()), before
    h3.stop()
    assert "host3" in fails("usage") and "no environment `bd`" in fails("usage bd")
    assert "copied from it before" in do("revoke host3 --yes").stderr
    assert bill() == before, (bill(), before)

    for guest in h2.json("env", "show", "db")["kept"]:
        do(f"guest migrate {guest['name']} host1")
    add_image(h2, "last")
    do("env create idle --guests 1 --kernel last --memory 64", h2)
    do("env resize idle 0 --yes", h2)
    wait_for("host1 lacks it",
             lambda: "in use" not in h1.violin("image", "remove", "last", "--yes", check=False).stderr)
    assert "the image last" in at_terminal(h1, "revoke host2", b"echo next\n", 1, leaves=[b"echo next\n"])
    assert "Go on?" in at_terminal(h1, "revoke host2", b"y\n", 0)
    h2.stop()
    h1.stop()
    h1.start()
    assert bill() == before, (bill(), before)
    assert h1.json("usage", "--month", time.strftime("%B %Y", time.gmtime()))["usage"]
    assert not h1.json("usage", "--month", "2020-12")["usage"]


@test
def a_federation_ends():
    """right after a recall"""
    far.violin("init", "--domain", "venus", "--host", far.name)
    far.start()
    for a, b in (h1, far), (far, h1):
        a.violin("federate", b.json("federate", "--card")["card"], *"--guests 8 --memory 4096 --cpu 800".split())
    h1.federated("venus")
    for line in "env resize db 1 --yes", "env start db", "env allow db venus":
        do(line)
    bridge = h1.json("env", "show", "db")["bridge"]
    wait_for("venus has the bridge", lambda: run("ip", "-n", far.ns, "link", "show", bridge), 120)
    do("env move db venus")
    wait_for("it counts there", lambda: bill().get(("db-1", "venus")))
    do("env move db lab")
    do("env stop db")

    before = bill()
    before[None, "venus"] = sum(before.pop(key) for key in list(before) if key[1] == "venus")
    do("unfederate venus")
    assert bill() == before, (bill(), before)
    do("env resize db 0 --yes")
    do("env resize db 1")
    assert "wasn't allowed" in do("env deny db vneus").stderr


with lab:
    main()
