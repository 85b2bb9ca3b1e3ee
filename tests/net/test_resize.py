#!/usr/bin/env python3
"""A cluster is made once though all hosts are told to, and is resized from any host without its file."""
import json
import os
import pty
import signal
import subprocess
import sys

from harness import main, needs, test
from lab import ROOT, Lab, call, run, wait_for
from lans import Lan
from seeds import disk_file, read_seed

lab = Lab(hosts=3, memory=4096, settings={"settle-time": 0, "evaluation-period": 1},
          conf=lambda n: {"outside-bridge": "out0"} if n < 3 else {"hypervisor": "none"})
h1, h2, witness = lab.hosts
campus = Lan(lab, "campus", "192.0.2.10")
FILE = 'name = job\ncloud = debian\nmemory = 128\nnetwork = "10.9.0.0/28"\non-crash = destroy\n'


def write(name, text):
    with open(path := os.path.join(lab.dir, name), "w") as f:
        f.write(text)
    return path


def apply(guests, head="yes"):
    return "env", "apply", write("job.env", f"{FILE}guests = {guests}\nhead = {head}\n")


def at_once(hosts, *words):
    for p in [lab.spawn(h.ns, h.program, "-c", h.conf, *words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
              for h in hosts]:
        said = p.communicate(timeout=180)[0]
        assert p.returncode == 0, said


def fails(h, *words):
    r = h.violin(*words, check=False, timeout=120)
    assert r.returncode == 1, r
    return r.stdout + r.stderr


def has(guests):
    names = [g["name"] for g in h1.json("guests", "--all")["guests"]]
    assert names == [f"job-{n + 1}" for n in range(guests)] + ["job-head"], names


@test
def created_on_all_hosts_at_once():
    """there is one environment, and each guest once"""
    for h in h1, h2:
        campus.bridge(h, "out0")
    lab.form()
    at_once([h1, h2], "image", "add", write("debian", "x" * (1 << 20)))
    for h in lab.hosts:
        wait_for("loads are known", lambda: sum(m.get("memory_free_mib", 0) > 0 for m in h.json("members")) == 2)
    at_once([h1, h2], *apply(1))
    has(1)
    assert len(h2.json("env", "list")) == 1


@test
def grows_from_any_host():
    """also from a witness that was restarted, and from all at once; the new guests match the file"""
    at_once([h1, h2], *apply(2))
    witness.stop()
    witness.start()
    lab.wait_members(3)
    wait_for("loads are known", lambda: sum(m.get("memory_free_mib", 0) > 0 for m in witness.json("members")) == 2)
    for h in lab.hosts:
        wait_for("it has the template", lambda: h.json("env", "show", "job")["made"])
    witness.violin("env", "resize", "job", "3", timeout=120)
    at_once(lab.hosts, "env", "resize", "job", "4")
    has(4)
    assert h2.json(*apply(4))["as_it_says"]
    assert read_seed(disk_file(lab, "job-3-xvdb"))["network-config"]["config"][0]["subnets"] == [
        {"type": "static", "address": "10.9.0.13/28", "gateway": "10.9.0.1"}]
    assert "addresses for 4 guests" in fails(h1, "env", "resize", "job", "5")


@test
def asks_before_it_deletes():
    """a script needs --yes, and a person can say no"""
    def answer(word):
        ours, theirs = pty.openpty()
        with open(ours, "wb", 0) as keys, open(theirs) as terminal:
            keys.write(word)
            return subprocess.run([h2.program, "-c", h2.conf, "env", "resize", "job", "2"], stdin=terminal,
                                  capture_output=True, text=True, timeout=120).stderr

    assert "job-3, job-4, with all disks and snapshots" in fails(h1, "env", "resize", "job", "2", "--json")
    assert "This deletes job-3, job-4, with" in answer(b"n\n")
    has(4)
    answer(b"y\n")
    has(2)
    witness.violin("env", "resize", "job", "1", "--yes", timeout=120)
    has(1)


@test
def an_unwanted_head_is_a_difference():
    """and stays"""
    assert "does not want" in fails(h1, *apply(1, "no"))
    has(1)


@test
@needs(created_on_all_hosts_at_once)
def the_head_is_found_and_drained():
    """with its outside address; it migrates also while it is off, and stays the head"""
    mac = read_seed(disk_file(lab, "job-head-xvdb"))["network-config"]["config"][1]["mac_address"]
    campus.ip("link", "add", "eth1", "address", mac, "up", "type", "veth", "peer", "name", "head")
    campus.ip("link", "set", "head", "master", "sw", "up")
    campus.ip("addr", "add", "192.0.2.77/32", "dev", "eth1")

    def shown():
        guests = json.loads(witness.violin("env", "show", "job", "--json").stdout)["cluster"]["guests"]
        return [g["addresses"] for g in guests] == [["10.9.0.11"], ["10.9.0.1", "192.0.2.77"]]

    def announce():
        """A head repeats that. The first one may find its new port not forwarding yet."""
        return run("ip", "netns", "exec", campus.ns, sys.executable, "-c",
                   f"import runpy; runpy.run_path('{ROOT}/deploy/guest/violin-cluster.py')['announce']()")

    wait_for("the addresses are shown", lambda: announce() and shown(), every=1)
    source, = lab.where("job-head")
    source.violin("drain", "--wait", timeout=150)
    source.violin("undrain")
    target, = lab.where("job-head")
    assert target is not source
    wait_for("they are shown again", shown)
    for h in lab.hosts:
        wait_for("the drain is over", lambda: not any(m.get("ordered") for m in h.json("members")))

    target.violin("guest", "stop", "job-head")
    target.violin("migrate", "job-head", source.name, timeout=120)
    source.violin("guest", "start", "job-head")
    assert h1.json(*apply(1))["as_it_says"]
    has(1)


@test
@needs(created_on_all_hosts_at_once)
def spread_holds():
    """also if the host that resizes has none of the guests"""
    at_once([h1, h2], *"env create apart --guests 1 --spread --cloud debian --memory 128".split())
    wait_for("the witness has the template", lambda: witness.json("env", "show", "apart")["made"])
    witness.violin("env", "resize", "apart", "2", timeout=120)
    assert lab.where("apart-1") != lab.where("apart-2")
    assert "spread" in fails(witness, "env", "resize", "apart", "3")


@test
@needs(created_on_all_hosts_at_once)
def removing_its_image_warns():
    """since no guest uses the image that its disk was made from"""
    wait_for("it has the template", lambda: h2.json("env", "show", "job")["made"])
    h2.violin("image", "add", write("other", "y"))
    assert not h2.violin("image", "remove", "other", "--yes").stderr
    assert "warning: `env resize`" in h2.violin("image", "remove", "debian", "--yes").stderr
    assert "warning: `env resize`" in h1.violin("image", "remove", "debian", "--yes", "--all", check=False).stderr


@test
@needs(created_on_all_hosts_at_once)
def all_living_hosts_are_asked():
    """also one that isn't known to have guests of it"""
    os.kill(pid := witness.pid_of("peer-child"), signal.SIGSTOP)
    try:
        missing = call(h1.socket, "guests.all", {"env": "job"})["missing"]
    finally:
        os.kill(pid, signal.SIGCONT)
    assert witness.name in [m["host"] for m in missing], missing


with lab:
    main()
