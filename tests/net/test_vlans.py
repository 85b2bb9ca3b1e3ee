#!/usr/bin/env python3
"""Guests on a VLAN-aware bridge keep their VLANs, or stay on their host and are told why.

If this kernel's bridges can't filter VLANs, the file runs itself in user-mode Linux."""
import os
import shlex
import sys

from harness import main, test
from lab import ROOT, Lab, run, wait_for
from lans import Lan, reaches

sys.path.insert(0, ROOT + "/tests/disks")
import uml  # noqa: E402

SCRIPT = """modprobe -d /run/kernel -a ipv6 bridge 8021q veth tun nf_tables
chmod 666 /dev/net/tun; ip link set lo up
cd {folder}; TMPDIR=/run LAB_LOGS=/run/logs {command}; echo "status $?"
"""


def run_in_own_kernel():
    settings = [f"{name}={os.environ[name]}" for name in ("VIOLIN", "LATE") if name in os.environ]
    command = shlex.join(["env", *settings, sys.executable, "-B", *sys.argv])
    lines = uml.run(uml.unpack(ROOT + "/build/uml", ["user-mode-linux"]),
                    SCRIPT.format(folder=shlex.quote(os.getcwd()), command=command), 800,
                    is_last=lambda line: line.startswith("status "))
    print(*lines[:-1], sep="\n")
    sys.exit(lines[-1:] != ["status 0"])


if run(*"unshare --net ip link add name trial type bridge vlan_filtering 1".split(), check=False).returncode:
    run_in_own_kernel()

lab = Lab(hosts=2, settings={"mode": "observe"})
h1, h2 = lab.hosts
office = Lan(lab, "office", "10.6.0.50")
for h, default in (h1, 7), (h2, 1):
    office.bridge(h, "xenbr0")
    run("ip", "-n", h.ns, *f"link set xenbr0 type bridge vlan_default_pvid {default}".split())
    run("ip", "-n", h.ns, *"link set xenbr0 type bridge vlan_filtering 1".split())
lab.form()
PORT = "vs-" + lab.guest(h1, "web", "10.6.0.1", "xenbr0", memory=32, used=16)["uuid"][:8]


def vlan(*commands, port=PORT):
    for command in commands:
        run("bridge", "-n", h1.ns, "vlan", *command.split(), "dev", port)


def why_not(name="web"):
    return next(g for g in h1.json("guests") if g["name"] == name).get("why_not", "")


def stays(reason):
    r = h1.order("migrate", "web", h2.name, check=False)
    assert r.returncode and reason in r.stderr, r
    wait_for("it is listed with that reason", lambda: reason in why_not())
    wait_for("it is only on host1", lambda: lab.where("web") == [h1])


def is_free(name="web"):
    wait_for(f"{name} may migrate", lambda: not why_not(name))


@test
def an_access_port():
    """a VLAN that is set just before the migration keeps the guest, also in a drain"""
    h1.violin("env", "create", "office", "--bridge", "xenbr0")
    wait_for("the proof", lambda: h2.json("env", "show", "office")["lan"]["state"] == "direct")
    is_free()
    vlan("add vid 102 pvid untagged", "del vid 7")
    stays("would lose its VLANs")  # the agent may have looked between the two commands
    wait_for("the remedy", lambda: "(102); use a declared bridge for each VLAN" in why_not())
    wait_for("the drain says why", lambda: "would lose its VLANs" in h1.violin("drain", h1.name, check=False).stdout)
    h1.violin("undrain", h1.name)
    vlan("add vid 7 pvid untagged", "del vid 102")
    is_free()


@test
def other_ports():
    """so do a trunk, the default VLAN with a tag, and a port without any VLAN"""
    for change, shown, undo in (("add vid 200-299", "(7, 200-299 tagged)", "del vid 200-299"),
                                ("add vid 7", "(7 tagged)", "add vid 7 pvid untagged"),
                                ("del vid 7", "(none)", "add vid 7 pvid untagged")):
        vlan(change)
        stays(shown)
        vlan(undo)
        is_free()


@test
def ports_with_xens_names():
    """any interface of the guest counts, also an emulated one"""
    port = f"vif{h1.sim_guest('web')['domid']}.5-emu"
    run("ip", "-n", h1.ns, "link", "add", port, "master", "xenbr0", "type", "veth")
    vlan("add vid 103", port=port)
    stays(port)
    run("ip", "-n", h1.ns, "link", "del", port)
    is_free()


@test
def violins_own_port():
    """in another VLAN it would carry another LAN; it is made anew when the operator removes it"""
    own = "vl-" + h1.json("env", "show", "office")["id"][:8]
    vlan("add vid 102 pvid untagged", port=own)
    wait_for("the remedy", lambda: f"ip link del {own}" in why_not())
    run("ip", "-n", h1.ns, "link", "del", own)
    wait_for("a new port", lambda: run("ip", "-n", h1.ns, "link", "show", own))
    is_free()


@test
def the_default_vlan():
    """its guests migrate, although the hosts have different numbers for that LAN"""
    h1.order("migrate", "web", h2.name)
    wait_for("the station reaches it", lambda: lab.where("web") == [h2] and reaches(office.ns, "10.6.0.1"))


@test
def a_start_without_them():
    """is refused, until somebody says yes to that"""
    run("bridge", "-n", h2.ns, *f"vlan add vid 102 pvid untagged dev {PORT}".split())
    wait_for("it is seen", lambda: "VLANs" in str(h2.json("guests")))
    h2.order("guest", "stop", "web")
    r = h2.order("guest", "start", "web", check=False)
    assert r.returncode == 1 and "102" in r.stderr and not lab.where("web"), r
    h2.order("guest", "start", "web", "--yes")
    assert lab.where("web") == [h2]


@test
def a_bridge_for_the_vlan():
    """with the manual's remedy, a guest keeps its VLAN even on a host without that bridge"""
    office.ip(*"link add link sw name sw.102 up type vlan id 102".split())
    office.ip(*"addr add 10.6.102.50/24 dev sw.102".split())
    vlan("add vid 102", port="lan0")
    vlan("add vid 102 self", port="xenbr0")
    run("ip", "-n", h1.ns, *"link add name xenbr102 up type bridge".split())
    run("ip", "-n", h1.ns, *"link add link xenbr0 name xenbr0.102 master xenbr102 up type vlan id 102".split())
    lab.guest(h1, "shop", "10.6.102.1", "xenbr102", memory=32, used=16)
    h1.violin("env", "create", "shop", "--bridge", "xenbr102")
    is_free("shop")
    h1.order("migrate", "shop", h2.name)
    wait_for("the station reaches it", lambda: lab.where("shop") == [h2] and reaches(office.ns, "10.6.102.1"))


with lab:
    main()
