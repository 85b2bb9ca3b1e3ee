#!/usr/bin/env python3
"""A VLAN of a real Open vSwitch as an environment. Its switch runs without the kernel's module."""
import os
import shutil
import sys

from harness import main, test
from lab import Lab, run, wait_for
from lans import Lan, reaches, silence

if not shutil.which("ovs-vswitchd"):
    sys.exit("this needs the package openvswitch-switch")
lab = Lab(hosts=3)
h1, h2, h3 = lab.hosts
os.environ.update({f"OVS_{what}DIR": lab.dir for what in ("RUN", "DB", "LOG")})
office = Lan(lab, "office", "10.6.0.50")
office.bridge(h1, "xenbr102")
office.cable(h2)
run("ovsdb-tool", "create", f"{lab.dir}/conf.db", *filter(None, [os.environ.get("SCHEMA")]))
lab.spawn(h2.ns, "ovsdb-server", f"{lab.dir}/conf.db", f"--remote=punix:{lab.dir}/db.sock", "-vconsole:off")
wait_for("the database", lambda: run("ovs-vsctl", "--no-wait", "init"))
lab.spawn(h2.ns, "ovs-vswitchd", "--pidfile", "-vconsole:off")
run("ovs-vsctl", *"add-br ovsbr0 -- set bridge ovsbr0 datapath_type=netdev -- add-port ovsbr0 lan0 tag=102".split())
lab.form()
MAIL = "10.6.0.1"
mac = lab.guest(h1, "mail", MAIL, "xenbr102")["mac"]
quiet = lab.guest(h1, "quiet", bridge="xenbr102")["mac"]


def becomes(host, state):
    wait_for(f"{host.name} is {state}", lambda: host.json("env", "show", "office")["lan"]["state"] == state, 60)


@test
def only_the_right_vlan_is_the_lan():
    """another VLAN of the same bridge is another LAN"""
    h1.violin("env", "create", "office", "--bridge", "xenbr102")
    becomes(h2, "overlay")
    h2.violin("env", "attach", "office", "ovsbr0.103")
    becomes(h2, "apart")
    h2.violin("env", "attach", "office", "ovsbr0.102")
    becomes(h2, "direct")


@test
def a_guest_arrives():
    """on the VLAN, and the switch is told, but the bridge isn't misled"""
    h1.violin("migrate", "quiet", "host2")
    assert h2.sim_guest("quiet")["bridge"] == "ovsbr0.102"
    wait_for("the switch knows", lambda: office.port_of(quiet) == "c2", 30)
    wait_for("the bridge doesn't", lambda: quiet not in run("ovs-appctl", "fdb/show", "ovsbr0").stdout, 30)


@test
def a_port_that_was_tagged_by_hand():
    """keeps its guest on the host, until it is in the VLAN of its configuration again"""
    def why_not():
        return h2.json("guests")[0].get("why_not", "")

    port = f"vif{h2.sim_guest('quiet')['domid']}.0"
    run("ip", "-n", h2.ns, "link", "add", port, "type", "veth")
    run("ovs-vsctl", "add-port", "ovsbr0", port, "tag=102")
    for change, shown in ("tag=103", "(103)"), ("tag=[] trunks=102,103", "(102 103 tagged)"):
        run("ovs-vsctl", "set", "port", port, *change.split())
        r = h2.order("migrate", "quiet", "host1", check=False)
        assert r.returncode and f"{port} would lose its VLANs {shown}" in r.stderr, r
        wait_for("it is listed with that reason", lambda shown=shown: shown in why_not())
        run("ovs-vsctl", "set", "port", port, "tag=102", "trunks=[]", "vlan_mode=[]")
        wait_for("it may migrate", lambda: not why_not())
    h2.order("migrate", "quiet", "host1")
    run("ovs-vsctl", "del-port", port)


@test
def it_carries_the_lan():
    """as a spare"""
    h1.violin("migrate", "mail", "host3")
    silence(f"{lab.prefix}g-mail")
    h1.stop()
    wait_for("the switch knows", lambda: office.port_of(mac) == "c2", 60)
    wait_for("the station reaches it", lambda: reaches(office.ns, MAIL), 30)


@test
def nothing_is_left():
    """of the port"""
    h2.violin("env", "detach", "office")
    wait_for("it is gone", lambda: run("ovs-vsctl", "list-ports", "ovsbr0").stdout.split() == ["lan0"], 30)


with lab:
    main()
