#!/usr/bin/env python3
"""A guest's own file travels with it, and `xl shutdown` leaves the guest off, but not forgotten. `violin guests` says
why a guest isn't ballooned."""
import os

from harness import main, part, test
from lab import Lab, wait_for
from mortal import kill

FILE = """name = "web"
disk = [ 'phy:/dev/vg0/web,xvda,w' ]
vif = [ 'bridge=xenbr0,ip=192.0.2.7' ]
vnclisten = "0.0.0.0"
vncpasswd = "sesame"
""" + "# a remark that makes the file longer than a datagram\n" * 60
lab = Lab(hosts=3, settings={"mode": "observe", "protect-tenure": 8, "settle-time": 0})
h1, h2, h3 = lab.hosts
web = {}


def listed(host, name="web"):
    return next((g for g in host.json("guests", "--off") if g["name"] == name), {})


def file_on(host, *options):
    return host.violin("guest", "file", "web", *options, check=False).stdout


def refused(host, text, *command):
    r = host.violin(*command, check=False)
    assert r.returncode == 1 and text in r.stderr, r


def purge_keeps_database_for(host):
    lines = (line.split("\t") for line in host.violin("leftovers").stdout.splitlines())
    return ", ".join(why for folder, why in lines if os.path.exists(folder + "/violin.db"))


def move(source, target):
    wait_for("it is listed", lambda: listed(source).get("movable"))
    wait_for("nothing is under way", lambda: not any(h.status()["handovers"]["active"] for h in (source, target)))
    source.violin("migrate", "web", target.name)


def restart(host):
    host.stop()
    host.start()


def start_web(**more):
    os.makedirs(f"{h1.dir}/sim/xen", exist_ok=True)
    with open(f"{h1.dir}/sim/xen/some.cfg", "w") as f:
        f.write(FILE)
    web.update(lab.guest(h1, "web", bridge=web["bridge"], memory=64, maxmem=128, used=32, **more))
    wait_for("it is listed", lambda: listed(h1))


def form():
    lab.form()
    web["bridge"] = h1.json("env", "create", "e")["bridge"]
    wait_for("all know it", lambda: h2.json("env", "list") and h3.json("env", "list"))


@test
def travels():
    """also onwards from a host that has no such file; `--here` has what the guest has there"""
    form()
    h1.violin("disk", "create", "root", "4M")
    start_web(disk="root")
    assert file_on(h1) == FILE
    assert f"target={h1.json('disk', 'show', 'root')['device']}'" in file_on(h1, "--here")  # as after `disk move`
    move(h1, h3)
    wait_for("host3 has it", lambda: file_on(h3) == FILE)
    move(h3, h2)
    wait_for("host2 has it", lambda: file_on(h2) == FILE)
    refused(h1, "has no guest", "-H", "host1", "guest", "file", "web")

    here = file_on(h2, "--here")
    assert f"target={h2.json('disk', 'show', 'root')['device']}'" in here and "\n#disk = [" in here, here
    assert f"'mac={web['mac']},bridge={web['bridge']},ip=192.0.2.7'" in here and web["uuid"] in here, here
    assert "sesame" not in h2.violin("guests", "--json").stdout + h2.violin("explain", "web", "--json").stdout


@test
def outlives_a_purge():
    """the package keeps the database of the host that has the guest, but not of those that it has left"""
    assert "guest that Violin has migrated" in purge_keeps_database_for(h2)
    wait_for("the others may forget it", lambda: not purge_keeps_database_for(h1) and not purge_keeps_database_for(h3))


@test
def stays_off():
    """also after a reboot of its host, until it is started"""
    refused(h2, "isn't off", "guest", "forget", "web", "--yes")
    h2.sim("shutdown web")
    wait_for("it is off", lambda: any("web is off" in e["text"] for e in h2.json("events")))
    h2.sim("reboot-host")
    restart(h2)
    wait_for("it is shown", lambda: listed(h2).get("state") == "off")
    assert "web" in h2.violin("guests").stdout and not h2.json("guests") and file_on(h2) == FILE
    assert purge_keeps_database_for(h2)

    lab.guest(h1, "web", bridge=web["bridge"], memory=64)
    wait_for("the other one is listed", lambda: listed(h1))
    refused(h2, "host1 has a guest of this name", "guest", "start", "web")
    assert listed(h2)["state"] == "off" and not h2.sim_guest("web")
    h1.sim("destroy web")

    wait_for("the other one is gone", lambda: not listed(h1))
    h2.violin("guest", "start", "web")
    assert [h2.sim_guest("web")[k] for k in ("uuid", "mac", "state")] == [web["uuid"], web["mac"], "running"]


@test
def is_forgotten():
    """by an order, which waits until it is plain that the guest doesn't reboot; its disk stays"""
    h2.sim("shutdown web")
    wait_for("it is gone", lambda: listed(h2)["state"] == "off")
    h2.violin("guest", "forget", "web", "--yes")
    assert not listed(h2) and h2.json("disk", "show", "root")["kind"] == "true"
    refused(h2, "has no guest", "guest", "start", "web")


@test
def why_not_ballooned():
    """a figure of guest tools counts once it has changed, and the guest then grows"""
    def says(name, field, text):
        wait_for(f"{name}: {text}", lambda: text in listed(h3, name).get(field, ""))

    lab.guest(h3, "silent", bridge=web["bridge"], memory=64, maxmem=64, reporter="none")
    lab.guest(h3, "tools", bridge=web["bridge"], memory=64, maxmem=256, used=30, reporter="tools")
    says("silent", "why_no_balloon", "nothing in the guest reports")
    says("silent", "why_no_growth", "has its maximum")
    wait_for("it is measured", lambda: "cpu_pct" in listed(h3, "tools"))
    h3.sim("load tools used=60")
    says("tools", "why_no_balloon", "only observes")
    assert "Not ballooned (silent): nothing" in h3.violin("guests").stdout
    h3.violin("mode", "auto")
    wait_for("it grows", lambda: listed(h3, "tools")["memory_mib"] == 128, 120)
    h3.violin("mode", "observe")
    for name in ("silent", "tools"):
        h3.sim(f"destroy {name}")


part("protected", form)


@test
def outlives_its_host():
    """a standby has the file, and a protected guest that is off can be started"""
    start_web()
    h1.violin("env", "protect", "e")
    wait_for("it is protected", lambda: any(g["holds"] for g in h1.json("env", "protection", "e")["guests"]), 120)
    assert any("protected guest" in purge_keeps_database_for(h) for h in (h2, h3)), "the standby's configuration"
    kill(h1)
    heir = wait_for("it is taken over", lambda: [h for h in (h2, h3) if listed(h).get("state") == "running"], 180)[0]
    assert file_on(heir) == FILE
    heir.sim("shutdown web")
    wait_for("it is gone", lambda: listed(heir)["state"] == "off")
    heir.violin("guest", "start", "web")


with lab:
    main()
