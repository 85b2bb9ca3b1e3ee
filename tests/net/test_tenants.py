#!/usr/bin/env python3
"""What belongs to one guest stays from other hosts, owners and domains: its images, its addresses and its network."""
import os
from pathlib import Path

import lost_site
from harness import main, needs, test
from lab import Lab, run, wait_for
from lans import reaches
from sshd import make_key

lab = Lab(hosts=4, memory=4096, settings={"settle-time": 0, "mode": "observe"})
h1, h2, h3, partner = lab.hosts
ada = make_key(lab, "ada") + ".pub"


def do(line, h=h1):
    return h.order(*line.split())


def fails(line, h=h1):
    r = h.violin(*line.split(), check=False, timeout=120)
    assert r.returncode == 1, r
    return r.stderr


def write(name, data):
    Path(lab.dir, name).write_bytes(data)
    return f"{lab.dir}/{name}"


def images(h):
    return {image["hash"] for image in h.json("image", "list") if "path" in image}


@test
def site():
    """host2 and host3 lack `operate`"""
    lost_site.start(h1, "home")
    do("image add " + write("vmlinuz", b"a kernel"))
    for h in h2, h3:
        h.violin("join", "--host", h.name, h1.json("invite")["token"])
        h.start()
    for h in h1, h2, h3:
        wait_for("the loads are known", lambda: ["mode" in m for m in h.json("members")] == [True] * 3)


@test
@needs(site)
def a_seed_goes_only_with_its_guest():
    """and ends with it"""
    do("image add " + write("debian", os.urandom(510) + b"\x55\xaa" + bytes(1 << 20)))
    named, secret = images(h1), write("secret", b"#!/bin/sh\necho a password\n")
    for line in "drain host3", "drain host1":
        do(line)
    do(f"env create shop --guests 1 --cloud debian --memory 256 --ssh-key {ada} --user-data {secret}")
    for line in "undrain host3", "undrain host1":
        do(line)
    (seed,) = images(h1) - named

    assert lab.where("shop-1") == [h2] and seed in images(h2)
    fails(f"image fetch {seed}", h3)
    do("image fetch debian", h3)
    do("env remove shop --force --yes")
    wait_for("no host has it", lambda: not any(seed in images(h) for h in (h1, h2, h3)), 240)


@test
@needs(site)
def so_does_a_read_only_disk():
    do("env create office")
    before, disk = images(h1), write("payroll.img", os.urandom(1 << 20))
    text = f"name='desk'\ntype='pvh'\nkernel='vmlinuz'\nmemory=64\nvif=['bridge=office']\ndisk=['{disk},raw,xvda,ro']\n"
    do("guest apply " + write("desk.cfg", text.encode()))
    (payroll,) = images(h1) - before

    fails(f"image fetch {payroll}", h2)
    do("migrate desk host2")
    assert payroll in images(h2)
    fails(f"image fetch {payroll}", h3)


@test
@needs(so_does_a_read_only_disk)
def a_standby_gets_it():
    do("env rule office never desk host1")
    do("env protect office --wait")
    (guest,) = h1.json("env", "protection", "office")["guests"]
    assert h3.name in guest["standbys"], guest
    wait_for("it has what the guest needs", lambda: images(h2) <= images(h3))
    do("env unprotect office")


@test
@needs(site)
def an_owner_gets_no_address_of_the_operators_guests():
    """from another host or the same, while its own address works"""
    do("env create physics")
    bridge = wait_for("it is known", lambda: h2.json("env", "show", "physics")["bridge"])
    guests = (h1, "files", 5), (h1, "client", 6), (h2, "physics-1", 11), (h1, "physics-2", 12)
    macs = {name: lab.guest(h, name, f"10.9.0.{n}", bridge, memory=64, used=16)["mac"] for h, name, n in guests}
    ns = {name: f"{lab.prefix}g-{name}" for name in macs}
    wait_for("they talk", lambda: all(reaches(ns[name], "10.9.0.5") for name in ("client", "physics-1", "physics-2")))

    def is_heard_as_files(node):
        run("ip", "-n", ns["client"], "neigh", "flush", "all")
        run("ip", "-n", ns[node], "neigh", "flush", "all")
        run("ip", "-n", ns[node], "addr", "add", "10.9.0.5/24", "dev", "eth0")
        run("ip", "netns", "exec", ns[node], "ping", "-c1", "-W1", "-I", "10.9.0.5", "10.9.0.6", check=False)
        run("ip", "-n", ns[node], "addr", "del", "10.9.0.5/24", "dev", "eth0")
        return macs[node] in run("ip", "-n", ns["client"], "neigh", "show", "10.9.0.5").stdout

    assert is_heard_as_files("physics-2"), "without a grant, guests may share an address"
    wait_for("files has it again", lambda: reaches(ns["files"], "10.9.0.11"))
    do(f"env grant physics --owner ada --ssh-key {ada}")
    for node in "physics-1", "physics-2":
        wait_for(f"{node} is kept from it", lambda: not is_heard_as_files(node))
        wait_for(f"{node} still talks", lambda: reaches(ns[node], "10.9.0.5"))

    do("env ungrant physics")
    wait_for("the filter is gone", lambda: is_heard_as_files("physics-2"))


@test
@needs(site)
def a_copy_joins_no_network_unasked():
    """neither its original's, nor a partner's"""
    def environment(name, h=h1):
        return h.json("guest", "show", name)["found"][0]["environment"]

    do("env create web --guests 1 --kernel vmlinuz --memory 64 --disk 1M")
    assert "trial-twin" in do("guest clone web-1 twin").stdout and environment("twin") == "trial-twin"
    do("guest remove twin --disks --yes")
    assert "trial-twin\n" in do("guest clone web-1 twin").stdout

    lost_site.federate(partner, "away")
    do("env allow web away")
    wait_for("the partner knows it", lambda: partner.json("env", "show", "web")["hosts"], 120)
    do("env move web away")
    do(f"guest backup web-1@home {lab.dir}/web.tar", partner)
    do("guest clone web-1@home copy", partner)
    assert environment("copy", partner) == "trial-copy"

    do("guest stop web-1")
    do("guest remove web-1 --yes")
    assert "--env web@home" in fails(f"guest restore {lab.dir}/web.tar", partner)


with lab:
    main()
