#!/usr/bin/env python3
"""Guests on declared bridges, and those without a card, are drained, restarted, protected and moved like others."""
import os
import signal
import uuid

from harness import main, test
from lab import Lab, run, wait_for
from lans import Lan, reaches, silence

lab = Lab(hosts=4, settings={"settle-time": 0, "protect-tenure": 8})
for h in lab.hosts:
    os.makedirs(f"{h.dir}/images")
    with open(f"{h.dir}/images/vmlinuz", "w") as f:
        f.write("a kernel")
    with open(h.conf, "a") as f:
        f.write(f'image-dirs = {{ "{h.dir}/images" }}\n')
    with open(f"{h.dir}/sim/host.conf", "a") as f:
        f.write(f"netns={lab.prefix}g-\n")
far = lab.hosts.pop()
lab.form()
h1, h2, h3 = lab.hosts
office = Lan(lab, "office", "10.6.0.50")
for h in lab.hosts:
    office.bridge(h, "xenbr0")
    run("ip", "-n", h.ns, "link", "add", "name", "virbr0", "up", "type", "bridge")
    run("ip", "-n", h.ns, "addr", "add", "192.168.122.1/24", "dev", "virbr0")
run("ip", "-n", h1.ns, "addr", "add", "192.168.122.254/24", "dev", "virbr0")


def guest(host, name):
    return next((g for g in host.json("guests", "--unmanaged") if g["name"] == name), {})


def says(host, words, part):
    wait_for(f"`{words}` says {part}", lambda: part in host.violin(*words.split(), check=False).stdout, 60)


def host_of(name):
    return wait_for(f"{name} runs", lambda: [h for h in lab.where(name) if h.proc], 120)[0]


@test
def root_narrows_it():
    """a bridge outside `lan-bridges` can't be declared, and a declaration elsewhere doesn't take it"""
    lab.guest(h3, "private", bridge="xenbr0")
    with open(h3.conf) as f:
        settings = f.read()
    with open(h3.conf, "a") as f:
        f.write('lan-bridges = { "virbr*", "none" }\n')
    h3.violin("config", "reload")
    r = h3.violin("env", "create", "office", "--bridge", "xenbr0", check=False)
    assert r.returncode == 1 and "lan-bridges" in r.stderr, r.stderr
    h1.violin("env", "create", "office", "--bridge", "xenbr0")
    says(h3, "env show office", "isn't in this host's `lan-bridges`")
    assert "vl-" not in run("ip", "-n", h3.ns, "link").stdout and "environment" not in guest(h3, "private")
    with open(h3.conf, "w") as f:
        f.write(settings + 'lan-bridges = { "virbr*", "none", "xenbr0" }\n')
    h3.violin("config", "reload")
    wait_for("it is taken", lambda: guest(h3, "private").get("environment") and guest(h3, "private")["movable"], 60)
    h3.sim("destroy private")


@test
def a_drain():
    """takes a guest of a NAT bridge and one without a card, and says that the NAT stays behind"""
    lab.guest(h1, "natted", "192.168.122.5", "virbr0")
    h1.sim(f"create name=alone uuid={uuid.uuid4()} memory=64 maxmem=64 vcpus=1")
    for name, bridge in (("natted", "virbr0"), ("alone", "none")):
        wait_for("the remedy", lambda: f"--bridge {bridge}" in h1.violin("guests").stdout + str(guest(h1, name)), 30)
    h1.violin("env", "create", "nat", "--bridge", "virbr0")
    h1.violin("env", "create", "lonely", "--bridge", "none")
    h1.violin("drain", "--wait", timeout=180, check=False)
    assert h1 not in lab.where("natted") + lab.where("alone")
    wait_for("its own gateway", lambda: reaches(f"{lab.prefix}g-natted", "192.168.122.254"), 30)
    says(h1, "drain", "a LAN that guests on other hosts reach only through this one")
    assert h1.violin("drain", "--wait", timeout=180, check=False).returncode == 4
    h1.violin("undrain")


@test
def unknown_is_not_none():
    """a domain whose configuration can't be read is in no environment, and nobody is told to declare `none` for it"""
    h1.sim(f"create name=unread uuid={uuid.uuid4()} memory=64 maxmem=64 vcpus=1 unread=yes")
    listed = wait_for("it is listed", lambda: guest(h1, "unread"))
    assert "environment" not in listed and not listed["movable"] and "--bridge none" not in str(listed), listed
    h1.sim("destroy unread")


@test
def kept_over_a_reboot():
    """a host starts the guests again that came to it, each on the right bridge"""
    lab.guest(h1, "mail", "10.6.0.1", "xenbr0")
    for name in ("mail", "alone"):
        wait_for("it can migrate", lambda: guest(host_of(name), name)["movable"], 30)
        if host_of(name) is not h2:
            host_of(name).violin("migrate", name, "host2", timeout=90)
    if host_of("natted") is h2:
        h2.violin("migrate", "natted", "host1", timeout=90)
    run("ip", "netns", "add", f"{lab.prefix}g-alone")
    lab.namespaces.append(f"{lab.prefix}g-alone")
    wait_for("they are listed", lambda: {"mail", "alone"} <= {g["name"] for g in h2.json("guests")}, 30)
    h2.sim("reboot-host")
    h2.stop()
    h2.start()
    wait_for("both run", lambda: all(h2.sim_guest(name) for name in ("mail", "alone")), 120)
    assert h2.sim_guest("mail")["bridge"] == "xenbr0"


@test
def protected():
    """after its host's death a guest starts on another host's bridge, and the switch is told"""
    mac = h2.sim_guest("mail")["mac"]
    silence(f"{lab.prefix}g-mail")
    for name in ("office", "lonely"):
        h1.violin("env", "protect", name, "--wait", timeout=180)
    assert "unprotect" in h1.violin("env", "remove", "office", "--yes", check=False).stderr
    h2.link(False)
    h2.sim("reboot-host")
    h2.stop(signal.SIGKILL)
    heir = wait_for("it runs again", lambda: [h for h in (h1, h3) if h.sim_guest("mail")], 180)[0]
    assert heir.sim_guest("mail")["bridge"] == "xenbr0"
    wait_for("the switch knows", lambda: office.port_of(mac) == f"c{heir.n}", 30)
    wait_for("the other one, too", lambda: h1.sim_guest("alone") or h3.sim_guest("alone"), 180)
    h2.link(True)
    h2.start()
    h1.violin("env", "unprotect", "office")
    heir.sim("destroy mail")


@test
def another_domain():
    """a guest goes there only if that is allowed, and keeps its LAN; the xenbr0 of that domain is left alone"""
    far.violin("init", "--domain", "venus", "--host", far.name)
    far.start()
    Lan(lab, "theirs", "10.6.0.70").bridge(far, "xenbr0")
    lab.guest(far, "theirs", bridge="xenbr0")
    lab.guest(h1, "web", "10.6.0.2", "xenbr0")
    cards = [h.json("federate", "--card")["card"] for h in (h1, far)]
    h1.violin("federate", cards[1])
    far.violin("federate", cards[0], "--guests", "4", "--memory", "4096", "--cpu", "400")
    wait_for("web is listed", lambda: guest(h1, "web").get("movable"), 30)
    for h in h1, h2, h3:
        h.federated("venus")
    far.federated("lab")
    assert "env allow" in h1.violin("env", "move", "office", "venus", check=False).stderr
    h1.violin("env", "allow", "office", "venus")
    wait_for("venus knows it", lambda: far.json("env", "list"), 120)
    h1.order("env", "move", "office", "venus")
    assert far.sim_guest("web")["bridge"].startswith("vi-") and "environment" not in guest(far, "theirs")
    wait_for("it has its LAN", lambda: reaches(office.ns, "10.6.0.2"), 60)
    assert not reaches(f"{lab.prefix}g-web", "10.6.0.70")
    wait_for("web is listed", lambda: guest(far, "web").get("movable"))
    far.order("env", "move", "office", "lab")
    assert host_of("web").sim_guest("web")["bridge"] == "xenbr0"
    wait_for("it has its LAN", lambda: reaches(office.ns, "10.6.0.2"), 60)


with lab:
    main()
