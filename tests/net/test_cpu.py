#!/usr/bin/env python3
"""Hosts with different CPUs and Xen versions: a guest goes only where it can run, and people read why not before anything is tried."""
import os

from harness import main, test
from lab import Lab, wait_for

HOSTS = ["xen=4.20 generation=2 tsc=2400",           # upgraded
         "xen=4.20 generation=1 tsc=2600 mhz=1795",  # upgraded, with an older CPU
         "xen=4.17 generation=2 tsc=2400",           # not yet upgraded
         "xen=4.20 dom0=2000 no-dom0-mem"]           # started without dom0_mem=

lab = Lab(hosts=4, settings={"settle-time": 1, "evaluation-period": 1, "cooldown": 1, "no-return": 1})
for host, words in zip(lab.hosts, HOSTS):
    with open(os.path.join(host.dir, "sim", "host.conf"), "a") as f:
        f.write(words + "\n")
lab.form()
h1, h2, h3, h4 = lab.hosts
bridge = h1.json("env", "create", "cell")["bridge"]
for h in lab.hosts:
    wait_for(f"{h.name} knows the environment", lambda h=h: h.json("env", "list"), 60)
lab.guest(h1, "new", bridge=bridge, memory=128)  # made on the upgraded host
lab.guest(h2, "modest", bridge=bridge, memory=128)
lab.guest(h3, "old", bridge=bridge, memory=128)
for h in (h1, h2, h3):
    wait_for(f"{h.name} sees its guest", lambda h=h: len(h.json("guests")) == 1, 30)
for h in lab.hosts:
    wait_for("summaries", lambda h=h: all("memory_free_mib" in m for m in h.json("members")), 60)


def where(name):
    return [h.name for h in lab.where(name)]


def explain(h, guest, on):
    wait_for(f"{on.name} answers about {guest}", lambda: "there" in h.json("explain", guest, "--on", on.name), 60)
    return h.json("explain", guest, "--on", on.name)


@test
def named_before():
    """explain names the CPU's missing feature and the older Xen, and an order to migrate is refused at once for the same reason"""
    for on, word in ((h2, "AVX512F"), (h3, "Xen there is 4.17")):
        r = explain(h1, "new", on)
        assert any(word in x for x in r["there"]) and not r["ordered"], r
        assert word in h1.violin("explain", "new", "--on", on.name).stdout
        r = h1.violin("migrate", "new", on.name, check=False, timeout=60)
        assert r.returncode == 1 and word in r.stderr and on.name in r.stderr, r
        assert where("new") == ["host1"]
    assert not any("AVX512F" in e["text"] for e in h2.json("events")), "host2 was asked for nothing"


@test
def planned_by_nobody():
    """neither a plan nor a drain sends the guest where it can't run"""
    def is_about_the_cpu(why):
        return "AVX512F" in why or "4.17" in why

    def stuck(h):
        return {s["guest"]: s["why"] for s in h.json("plan", "--without", "host1")["stuck"]}
    for h in (h1, h2):  # also asked on another host
        wait_for(f"{h.name} knows what the others offer", lambda h=h: is_about_the_cpu(stuck(h)["new"]), 60)
    failed = [e["text"] for e in h1.json("events") if e["kind"] == "failed"]
    h1.violin("drain", timeout=60)
    def why():
        return next((g["why_here"] for g in h1.json("drain")["guests"] if g["name"] == "new"), "")
    wait_for("the drain says why it stays", lambda: "AVX512F" in why() or "4.17" in why(), 60)
    h1.violin("undrain")
    assert where("new") == ["host1"]
    assert [e["text"] for e in h1.json("events") if e["kind"] == "failed"] == failed, "it was tried"


@test
def upgrade():
    """a guest goes from the older Xen to the newer one, and not back"""
    assert explain(h3, "old", h1)["there"] == []
    h3.violin("migrate", "old", "host1", timeout=60)
    assert where("old") == ["host1"]
    wait_for("host1 lists it", lambda: any(g["name"] == "old" for g in h1.json("guests")), 30)
    r = h1.violin("migrate", "old", "host3", check=False, timeout=60)
    assert r.returncode == 1 and "4.17" in r.stderr, r


@test
def own_features():
    """what counts is the guest's own CPU: made on the lesser one, it may go to the better one and back; a slower clock is told"""
    r = explain(h2, "modest", h1)
    assert r["there"] == [] and "reading the time" in r["cost"], r
    assert "reading the time" in h2.violin("explain", "modest", "--on", "host1").stdout
    h2.violin("migrate", "modest", "host1", timeout=60)
    assert where("modest") == ["host1"]
    wait_for("the history tells it", lambda: "reading the time" in str(h2.json("history")), 30)
    wait_for("host1 lists it", lambda: any(g["name"] == "modest" for g in h1.json("guests")), 30)
    assert "cost" not in explain(h1, "modest", h2)  # there its clock is fast again
    h1.violin("migrate", "modest", "host2", timeout=60)
    assert where("modest") == ["host2"]


@test
def no_memory():
    """a host whose dom0 has nearly all memory says so, with the line to add; so does explain"""
    assert any("dom0_mem=" in w and "GRUB_CMDLINE_XEN" in w for w in h4.status()["warnings"]), h4.status()
    assert any("dom0_mem=" in x for x in explain(h1, "new", h4)["there"])
    assert not any("dom0_mem=" in w for w in h1.status()["warnings"])


@test
def speeds():
    """a host's speed is its clock rate, unless `cpu-speed` says otherwise; other hosts know it roughly"""
    def has_speed(own, rounded):
        wait_for("it knows its speed", lambda: h2.status()["load"].get("cpu_speed_mhz") == own)
        wait_for("host1 knows it", lambda: h1.json("members", "host2")[0].get("cpu_speed_mhz") == rounded)

    has_speed(1795, 1800)
    assert "1795" in h2.violin("status").stdout and " 1800 " in h1.violin("members", "host2").stdout
    with open(h2.conf, "a") as f:
        f.write("cpu-speed = 3000\n")
    h2.violin("config", "reload")
    has_speed(3000, 3000)


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
