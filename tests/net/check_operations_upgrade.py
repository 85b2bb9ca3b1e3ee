#!/usr/bin/env python3
"""Operations act on hosts of an earlier release (RELEASED=PROGRAM), and today's commands work with its peer."""
import os
import re

from harness import main, test
from lab import ROOT, Lab, run, wait_for

# Such a release also withdraws rights, obeys a guest's home domain and takes snapshots along.
HAS_OPERATIONS = "operation" in run(os.environ["RELEASED"], "help").stdout.split()


def operate(upgraded):
    """All commands are today's, and are used on host1."""
    with Lab(hosts=3, settings={"settle-time": 0}) as lab:
        h1, h2, h3 = lab.hosts
        for h in lab.hosts[upgraded:]:
            h.program = os.environ["RELEASED"]
        lab.form()
        h1.program = lab.program
        wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in h1.json("members")))
        with open(kernel := f"{lab.dir}/vmlinuz", "wb") as f:
            f.write(os.urandom(4096))
        h1.violin("image", "add", kernel)
        for h in h2, h3:
            h1.violin("-H", h.name, "image", "fetch", "vmlinuz")
        h1.violin("drain", "--wait")
        h1.violin("env", "create", "shop", "--guests", "1", "--kernel", "vmlinuz", "--memory", "64", "--disk", "4M")

        (home,) = lab.where("shop-1")
        (other,) = {h2, h3} - {home}
        wait_for("it may migrate", lambda: home.json("guests")[0]["movable"] and other.json("env", "list"))
        h1.violin("migrate", "shop-1", other.name)
        for order, places in ("stop", []), ("start", [other]), ("reboot", [other]), ("stop", []):
            h1.violin("guest", order, "shop-1")
            assert lab.where("shop-1") == places, order
        if HAS_OPERATIONS:
            assert "from its next start" in h1.violin("guest", "set", "shop-1", "--memory", "96").stdout
        h1.violin("guest", "remove", "shop-1", "--yes")
        assert not h1.json("guests", "--all")["guests"] and h1.json("clear")["clear"]
        if upgraded:
            warning = h1.violin("delegate", h2.name, "none").stderr
            names_the_release = "ignore the withdrawal" in warning and h3.name in warning
            assert names_the_release != HAS_OPERATIONS and h1.name not in warning, warning


@test
def on_released_hosts():
    """an upgraded host makes, migrates, stops, starts and removes a guest on them"""
    operate(upgraded=1)


@test
def before_the_peer_restarts():
    """so does an upgraded command whose own peer still is the release's"""
    operate(upgraded=0)


def make_job(lab, earth, venus, *options):
    """Two federated domains, and a guest of the first that may move to the second."""
    with open(kernel := f"{lab.dir}/vmlinuz", "w") as f:
        f.write("a kernel")
    for h, domain in (earth, "earth"), (venus, "venus"):
        h.violin("init", "--domain", domain, "--host", h.name)
        h.start()
        h.violin("image", "add", kernel)
    earth.violin("env", "create", "job", "--guests", "1", "--kernel", "vmlinuz", "--memory", "64", *options)
    earth.violin("env", "allow", "job", "venus")
    for h, other in (earth, venus), (venus, earth):
        h.violin("federate", other.json("federate", "--card")["card"], *"--guests 1 --memory 256 --cpu 200".split())
    for h in earth, venus:
        wait_for("federated", lambda: [d["state"] for d in h.json("domains")["domains"]] == ["federated"], 90)


def is_out_of_reach(earth):
    assert [m["host"] for m in earth.json("guests", "--all")["missing"]] == ["host2.venus"]
    for words in ("guest", "stop", "job-1"), ("env", "move", "job", "earth"), ("env", "remove", "job", "--force"):
        r = earth.violin(*words, check=False)
        assert r.returncode == 1 and "older release" in r.stderr, r


@test
def in_a_released_domain():
    """guests there obey their home, or are named as missing until that host is upgraded"""
    with Lab(hosts=2, settings={"settle-time": 0}) as lab:
        earth, venus = lab.hosts
        venus.program = os.environ["RELEASED"]
        make_job(lab, earth, venus)
        assert not earth.json("guests", "--all")["missing"]

        earth.violin("env", "move", "job", "venus")
        if HAS_OPERATIONS:
            for order, places in ("stop", []), ("start", [venus]):
                earth.violin("env", order, "job")
                assert lab.where("job-1") == places, order
        else:
            is_out_of_reach(earth)

        venus.stop()
        venus.program = lab.program
        venus.start()
        wait_for("it is listed", lambda: earth.json("guests", "--all")["guests"])
        earth.violin("env", "stop", "job")
        assert not lab.where("job-1")


def snapshots_are_lost_only_by_order():
    """neither a released host nor another domain takes them, and a drain leaves their guest"""
    with Lab(hosts=3, settings={"settle-time": 0, "evaluation-period": 1}) as lab:
        earth, old, venus = lab.hosts
        old.program = os.environ["RELEASED"]
        make_job(lab, earth, venus, "--disk", "1M")
        old.violin("join", "--host", old.name, earth.json("invite")["token"])
        old.start()
        lab.wait_members(2, [earth, old])
        wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in earth.json("members")))
        wait_for("it may migrate", lambda: earth.json("guests")[0]["movable"] and old.json("env", "list"))
        earth.violin("guest", "snapshot", "job-1", "before")
        wait_for("it is listed", lambda: earth.json("disk", "list")["disks"][0].get("snapshots"))

        for words, why in ("migrate job-1 host2", "Violin, so its snapshots"), ("env move job venus", "snapshots"):
            r = earth.violin(*words.split(), check=False)
            assert r.returncode == 1 and why in r.stderr, r
        earth.violin("drain")
        wait_for("the drain says why", lambda: "snapshots" in earth.json("drain")["guests"][0]["why_here"], 120)
        assert lab.where("job-1") == [earth] and earth.json("guest", "snapshots", "job-1")["snapshots"]

        earth.violin("undrain")
        earth.violin("migrate", "job-1", old.name, "--drop-snapshots", "--yes")
        assert lab.where("job-1") == [old]


if not HAS_OPERATIONS:  # check_snapshots_upgrade.py has the other releases.
    test(snapshots_are_lost_only_by_order)


@test
def abbreviations_keep_their_meaning():
    """each option is given wrongly, so that nothing runs and the error has its whole name"""
    old, new = os.environ["RELEASED"], os.environ.get("VIOLIN") or ROOT + "/build/violin"
    tried = 0
    for word in set(re.findall(r"^  ([a-z]+)\b", run(old, "help").stdout, re.M)):
        options = dict(re.findall(r"--([a-z-]+)([] =])", run(old, word, "--usage").stdout))
        for name, after in options.items():
            others = {*options, "help", "head"} - {name}
            short = name[:1 + max(len(os.path.commonprefix([name, o])) for o in others)]
            typed = f"--{short}=x" if after == "]" else f"--{short}"
            if f"`--{name}`" in run(old, word, typed, check=False).stderr:
                assert f"`--{name}`" in run(new, word, typed, check=False).stderr, (word, typed)
                tried += 1
    assert tried > 120, tried


main()
