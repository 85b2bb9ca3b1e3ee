#!/usr/bin/env python3
"""Guests in another domain aren't made again, until the operator says that they are lost."""
from harness import main, test
from lab import Lab, wait_for
from mortal import running_on

lab = Lab(hosts=2, settings={"settle-time": 0, "evaluation-period": 1, "mode": "observe"})
earth, venus = lab.hosts
FILE = lab.dir + "/job.env"


def running():
    return [sorted(running_on(h)) for h in lab.hosts]


@test
def they_count():
    """the cluster grows where its guests are, at home if that domain is full, and shrinks in both domains"""
    with open(FILE, "w") as f:
        f.write("name = job\nguests = 2\nkernel = vmlinuz\nmemory = 64\n")
    with open(kernel := lab.dir + "/vmlinuz", "w") as f:
        f.write("a kernel")
    for h, domain in (earth, "earth"), (venus, "venus"):
        h.violin("init", "--domain", domain, "--host", h.name)
        h.start()
        h.violin("image", "add", kernel)
    earth.violin("env", "apply", FILE)
    earth.violin("env", "allow", "job", "venus")
    for a, b in (earth, venus), (venus, earth):
        a.violin("federate", b.json("federate", "--card")["card"], "--guests", "3", "--memory", "4096", "--cpu", "800")
    for h in lab.hosts:
        wait_for("federated", lambda: [d["state"] for d in h.json("domains")["domains"]] == ["federated"], 90)
    earth.violin("env", "move", "job", "venus", timeout=200)

    earth.violin("env", "resize", "job", "3", timeout=120)
    assert running() == [[], ["job-1", "job-2", "job-3"]]
    assert "venus didn't take them" in earth.violin("env", "resize", "job", "4", timeout=120).stderr
    assert running() == [["job-4"], ["job-1", "job-2", "job-3"]]
    assert [g.get("domain") for g in earth.json("env", "show", "job")["cluster"]["guests"]] == ["venus"] * 3 + [None]
    earth.violin("env", "resize", "job", "1", "--yes", timeout=120)
    assert running() == [[], ["job-1"]]


@test
def until_they_are_declared_lost():
    """neither silence, nor a restart, nor `env deny`, nor `unfederate` is enough"""
    for h in earth, venus:
        h.stop()
    earth.start()
    assert "venus" in earth.violin("env", "apply", FILE, check=False, timeout=120).stderr
    earth.violin("env", "deny", "job", "venus")
    advice = earth.violin("env", "resize", "job", "2", check=False, timeout=120).stderr.split("`")[-2].split()
    earth.violin("unfederate", "venus")
    earth.stop()
    earth.start()
    assert "--lost" in earth.violin("env", "apply", FILE, check=False, timeout=120).stderr
    assert not running_on(earth)

    earth.violin(*advice[1:], "--yes")
    earth.violin("env", "resize", "job", "2", timeout=120)
    assert sorted(running_on(earth)) == ["job-1", "job-2"]


with lab:
    main()
