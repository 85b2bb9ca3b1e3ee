#!/usr/bin/env python3
"""Other programs and people change the bridges and interfaces of a host: what is Violin's own comes back, and what only a
person can put right is a warning with its remedy."""
import re, time

from harness import main, test
from lab import Lab, run, wait_for

lab = Lab(hosts=2, settings={"mode": "observe"})
lab.form()
h1, h2 = lab.hosts
bridge = h1.json("env", "create", "physics")["bridge"]
tap = bridge.replace("vi-", "vt-")
wait_for("host2 knows it", lambda: h2.json("env", "list"), 30)
vif = "vs-" + lab.guest(h1, "g1", "10.6.0.1", bridge)["uuid"][:8]
lab.guest(h1, "g2", "10.6.0.2", bridge)
lab.guest(h2, "g3", "10.6.0.3", bridge)


def ip(*words):
    return run("ip", "-n", h1.ns, *words).stdout


def reaches(*guests):
    return all(run("ip", "netns", "exec", f"{lab.prefix}g-g1", "ping", "-n", "-c", "1", "-W", "0.3", f"10.6.0.{g}",
                   check=False).returncode == 0 for g in guests)


def warned(word):
    return [w for w in h1.status()["warnings"] if word in w]


@test
def devices_come_back():
    """the environment's bridge and TAP, and a guest's vif, are removed, set down and taken out of their bridge"""
    wait_for("g1 reaches both", lambda: reaches(2, 3), 40)
    for words in (("del", tap), ("del", bridge), ("set", tap, "nomaster"), ("set", vif, "nomaster"), ("set", bridge, "down")):
        ip("link", *words)
        began = time.monotonic()
        time.sleep(0.1)
        wait_for(f"g1 reaches both after `ip link {' '.join(words)}`", lambda: reaches(2, 3))
        print(f"      {words[0]} {words[1][:3]} {' '.join(words[2:])}: {time.monotonic() - began:.1f} s")
    assert not h1.status()["warnings"]


@test
def somebody_insists():
    """a vif that somebody puts into a bridge of the host's own stays there, and what is undone too often is warned of, too"""
    ip("link", "add", "own0", "type", "bridge")
    ip("link", "set", vif, "master", "own0")
    wait_for("a warning", lambda: warned(f"ip link set {vif} master {bridge}"))
    assert "master own0" in ip("link", "show", vif)
    ip("link", "set", vif, "master", bridge)
    wait_for("no warning", lambda: not h1.status()["warnings"])
    mtu = re.search(r"mtu \d+", ip("link", "show", tap))[0]
    ip("link", "set", tap, "mtu", 600)
    wait_for("a warning", lambda: warned(f"{tap} was given another MTU"))
    assert mtu in ip("link", "show", tap)
    assert reaches(2, 3)


@test
def packet_filter_drops():
    """a packet filter like Docker's drops bridged packets: the warning's own command mends it, and so does a rule for a subnet"""
    def nft(text):
        run("ip", "netns", "exec", h1.ns, "nft", "-f", "-", input=text)
    run("ip", "netns", "exec", h1.ns, "sysctl", "-qw", "net.bridge.bridge-nf-call-iptables=1", "net.bridge.bridge-nf-call-ip6tables=1")
    for family in ("ip", "ip6"):
        nft(f"table {family} filter {{ chain FORWARD {{ type filter hook forward priority filter; policy drop; }}\n }}")
    wait_for("a warning", lambda: warned("packet filter"), 40)
    assert not reaches(2)

    def mended():  # one filter may be noticed before the other: then the warning changes
        for w in warned("packet filter"):
            run("ip", "netns", "exec", h1.ns, "sh", "-c", re.search("`(.*)`", w)[1])
        return not warned("packet filter")
    wait_for("no warning after what it says is done", mended, 60, 2)
    assert reaches(2, 3)
    nft("flush chain ip filter FORWARD")
    wait_for("a warning", lambda: warned("packet filter"), 40)
    nft("add rule ip filter FORWARD ip saddr 10.6.0.0/24 accept")
    run("ip", "-n", f"{lab.prefix}g-g1", "neigh", "flush", "all")
    assert reaches(2, 3)
    wait_for("no warning", lambda: not warned("packet filter"), 40)
    nft("delete table ip filter\ndelete table ip6 filter\n"
        "table bridge own { chain frames { type filter hook forward priority filter; policy drop; }\n }")
    wait_for("a warning", lambda: warned('nft insert rule bridge own frames ibrname "vi-*" accept'))
    nft("delete table bridge own")
    assert reaches(2, 3)
    wait_for("nothing is left of the tests in the bridge", lambda: "vp-" not in ip("link"))


@test
def lan_comes_back():
    """an attached interface is taken out of the bridge, and then removed and made again as by a restart of the networking"""
    def make():
        ip("link", "add", "lan0", "type", "veth", "peer", "name", "lan1")
        ip("link", "set", "lan1", "up")

    def joined():
        return f"master {bridge}" in ip("link", "show", "lan0")
    make()
    h1.violin("env", "attach", "physics", "lan0")
    assert joined()
    ip("link", "set", "lan0", "nomaster")
    wait_for("it is in the bridge", joined)
    ip("link", "del", "lan0")
    time.sleep(1)
    make()
    wait_for("it is in the bridge", joined, 30)


with lab:
    main()
