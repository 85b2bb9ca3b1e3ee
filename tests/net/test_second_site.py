#!/usr/bin/env python3
"""Life goes on at the second site: the drill of deploy/doc/recovery.md, the adoption, and a late return."""
import os
from pathlib import Path

import examples
from harness import main, part, test
from lab import Lab, run, wait_for
from lost_site import MIB, disk, fails, federate, power_off, start, start_originals
from mortal import running_on, stays
from replicas import archived, points

SECTIONS = dict(text.split("\n", 1) for text in (examples.MANUAL / "recovery.md").read_text().split("\n## "))
MAIL, CLIENT, DESK = "10.9.0.25", "10.9.0.7", "10.9.0.8"
SERVICE = ("import socket; s = socket.create_server(('', 25))\n"
           "while True: c = s.accept()[0]; c.sendall(b'220 mail'); c.close()")
lab = Lab(hosts=5, settings={"settle-time": 0, "evaluation-period": 1, "mode": "observe", "protect-tenure": 60})
home, _, vault, second, third = lab.hosts
written = {}


def shell(name, command):
    host = next(h for h in lab.hosts if h.name == name)
    line = f"{host.program} -c {host.conf} {command.removeprefix('violin ')} 2>&1"
    done = run("sh", "-c", line, check=False, timeout=300)
    return done.returncode, done.stdout


def follow(heading):
    assert (shown := examples.read(SECTIONS[heading]))
    for example in shown:
        status, output = examples.attempt(example, shell, {})
        assert example.holds(status, output), f"{example.command}: {status}\n{output}"


def namespace(name):
    lab.namespaces.append(lab.prefix + name)
    run("ip", "netns", "add", lab.prefix + name)
    return lab.prefix + name


def plug_in(name, host, address):
    """A machine on that host's LAN."""
    ns = namespace(name)
    run("ip", "-n", host.ns, "link", "add", name, "up", "master", "xenbr0", "type", "veth",
        "peer", "name", "eth0", "netns", ns)
    configure(name, address)


def configure(name, address):
    run("ip", "-n", lab.prefix + name, "addr", "replace", f"{address}/24", "dev", "eth0")
    run("ip", "-n", lab.prefix + name, "link", "set", "eth0", "up")


def is_served(name):
    ask = f"import socket; print(socket.create_connection(('{MAIL}', 25), 1).recv(99))"
    done = run("ip", "netns", "exec", lab.prefix + name, "/usr/bin/python3", "-c", ask, check=False)
    return "220 mail" in done.stdout


def pings(name, address):
    return not run("ip", "netns", "exec", lab.prefix + name, "ping", "-c1", "-W1", address, check=False).returncode


def schedules(host):
    return {e["home"]: e["state"] for e in host.json("env", "replicas")["environments"]}


def two_sites():
    """each has a LAN on xenbr0, which is an environment of its own"""
    for host in lab.hosts:
        run("ip", "-n", host.ns, "link", "add", "xenbr0", "up", "type", "bridge")
    with open(f"{vault.dir}/sim/host.conf", "a") as hardware:
        hardware.write(f"netns={lab.prefix}r-\n")
    lab.spawn(namespace("r-mail"), "/usr/bin/python3", "-c", SERVICE)
    plug_in("client", vault, CLIENT)
    plug_in("desk", home, DESK)

    start(home, "earth")
    federate(vault, "venus")
    for host in second, third:
        host.violin("join", "--host", host.name, vault.json("invite", "--operate")["token"])
        host.start()
    lab.wait_members(3, [vault, second, third])
    vault.order("env", "create", "lan", "--bridge", "xenbr0")

    Path(lab.dir, "vmlinuz").write_text("a kernel")
    home.order("image", "add", f"{lab.dir}/vmlinuz")
    home.order("env", "create", "office", "--bridge", "xenbr0")
    home.order(*"guest create mail --env office --kernel vmlinuz --memory 64 --disk 4M".split())
    with disk(home, "mail-xvda").open("r+b") as f:
        f.write(os.urandom(MIB))
    home.order("env", "allow", "office", "venus", "--recover")
    for host in vault, second:
        wait_for("venus has heard", lambda: host.json("env", "show", "office")["replicas_in"], 120)
    vault.order("env", "replicate", "office", "--now")


part("first", two_sites)


@test
def a_client_reaches_the_service():
    fails(vault, "env attach office@earth xenbr0", "is another domain's LAN")
    fails(vault, "env recover office --adopt --yes", "only an environment whose home is lost")
    power_off(home)
    follow("A drill, from the lost site to a client")

    configure("r-mail", MAIL)
    wait_for("the client is served", lambda: is_served("client"))
    assert archived(second, guest="mail@earth")["xvda.img"] == disk(vault, "mail-xvda").read_bytes()
    wait_for("all is well", lambda: not [f for h in (vault, second) for f in h.status()["findings"]
                                         if f["check"] in ("replica", "attach", "recovery")], 120)


@test
def the_originals_points_are_not_displaced():
    (original,) = [p["id"] for p in points(vault, "mail") if p["host"] == "host1.earth"]
    for _ in range(3):
        vault.order(*"env replicate office --now --keep 1 --yes".split())
    assert [p["host"] for p in points(vault, "mail")] == ["host3", "host1.earth"]
    assert points(vault, "mail")[1]["id"] == original


@test
def the_attachment_outlasts_a_restart():
    vault.stop()
    vault.start()
    wait_for("it is attached", lambda: [a["state"] for a in vault.json("env", "show", "office")["attached"]] == ["on"])
    wait_for("the client is served", lambda: is_served("client"))


@test
def the_second_site_becomes_the_home():
    """the guest keeps its disk and its LAN, and gets replicas and protection"""
    with disk(vault, "mail-xvda").open("r+b") as f:
        f.write(os.urandom(MIB))
    written["mail"] = disk(vault, "mail-xvda").read_bytes()
    fails(vault, "env protect office --disks", "only that domain")
    fails(vault, "env recover office --adopt", "add `--yes`")
    wait_for("the home has been silent for long", lambda: "another name with `--name`" in vault.order(
        *"env recover office --adopt --name lan --yes".split(), check=False).stderr, 180, 1)

    follow("Adopt the guests of a site that is gone for good")
    assert vault.json("env", "show", "office")["home"] == "venus"
    wait_for("it runs", lambda: running_on(vault) == {"mail"})
    assert disk(vault, "mail-xvda").read_bytes() == written["mail"]
    wait_for("the client is served", lambda: configure("r-mail", MAIL) or is_served("client"))
    assert not vault.json("env", "show", "office@earth")["attached"]
    vault.order(*"env recover office --adopt --yes".split())

    wait_for("the schedule has followed", lambda: schedules(second) == {"earth": "stopped", "venus": "active"})
    second.order("env", "replicate", "office", "--now")
    assert archived(second, guest="mail")["xvda.img"] == written["mail"]
    for words in "protect office --disks --wait", "unprotect office", "snapshot office before", "lock office":
        vault.order("env", *words.split())
    assert "mail is running on host3" in vault.order("env", "recover", "office@earth").stdout


@test
def a_former_home_that_returns_loses_nothing():
    """although it had allowed the recovery, and neither site reaches the other's copy"""
    original = Path(next(Path(home.dir, "sim/disks").glob("*.img"))).read_bytes()
    home.start()
    start_originals(home, guests={"mail"})
    home.federated("venus")
    vault.federated("earth")
    stays("both copies run, and apart", lambda: running_on(home) == running_on(vault) == {"mail"}
          and not pings("desk", MAIL) and not pings("client", DESK), 2)
    assert disk(home, "mail-xvda").read_bytes() == original

    fails(home, "env recover office --choose recovered", "no host has heard")
    assert home.order("env", "move", "office", "venus", check=False).returncode == 1
    home.order("guest", "stop", "mail")
    home.order("guest", "remove", "mail", "--disks", "--yes")
    assert home.order("guest", "stop", "mail", check=False).returncode
    assert running_on(vault) == {"mail"} and disk(vault, "mail-xvda").read_bytes() == written["mail"]
    assert is_served("client")


if __name__ == "__main__":
    main()
