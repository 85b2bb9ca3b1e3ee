#!/usr/bin/env python3
"""Firewalls between hosts that let only UDP or only TCP through: the messages say what to open."""
from harness import main, test
from lab import Lab, run, wait_for

lab = Lab(hosts=2)
h1, h2 = lab.hosts


def drop(protocol):
    """Both hosts' firewalls drop what comes by this protocol, unless it belongs to a connection; None: nothing."""
    for h in lab.hosts:
        run("ip", "netns", "exec", h.ns, "nft", "flush ruleset")
        if protocol:
            run("ip", "netns", "exec", h.ns, "nft", "-f", "-", input=f"""table inet firewall {{ chain arriving {{
                type filter hook input priority filter; iifname "lo" accept; ct state established,related accept
                meta l4proto {protocol} drop; }}; }}""")


@test
def only_tcp():
    """a host that can't join by UDP says so, and at which port"""
    h1.violin("init", "--domain", "lab", "--host", "host1")
    h1.start()
    token = h1.json("invite")["token"]
    drop("udp")
    r = h2.violin("join", "--host", "host2", token, check=False, timeout=60)
    assert r.returncode and "UDP" in r.stderr and "10.77.0.1:7411" in r.stderr, r
    drop(None)
    h2.violin("join", "--host", "host2", token)
    h2.start()
    lab.wait_members(2)


@test
def only_udp():
    """a guest's memory needs TCP: the failed migration names protocol and port, and works once it is open"""
    bridge = h1.json("env", "create", "web")["bridge"]
    lab.guest(h1, "a", bridge=bridge)
    for h in lab.hosts:
        wait_for("the environment is known", lambda h=h: h.json("env", "list"), 30)
        wait_for("load is known", lambda h=h: all("memory_free_mib" in m for m in h.json("members")), 60)
    drop("tcp")
    r = h1.violin("migrate", "a", "host2", check=False, timeout=60)
    assert r.returncode and "host2 can't be reached by TCP at 10.77.0.2:7411" in r.stdout + r.stderr, r
    drop(None)
    h1.violin("migrate", "a", "host2")


@test
def path_that_carries_less():
    """a switch silently drops what is longer than 1,400 bytes, and no ICMP message says so: the guest migrates all the same"""
    for h in lab.hosts:
        run("ip", "netns", "exec", h.ns, "ethtool", "-K", "eth0", "tso", "off", "gso", "off")  # else TCP gives the card more than that
    run("ip", "-n", lab.under, "link", "set", "p2", "mtu", "1400")
    for h in lab.hosts:  # they know nothing of the path as it was
        h.stop()
        h.start()
    lab.wait_members(2)
    for there, back in ((h2, h1), (h1, h2)):
        wait_for("load is known", lambda: all("memory_free_mib" in m for m in there.json("members")), 60)
        wait_for("it is listed", lambda: [g for g in there.json("guests") if g["name"] == "a"], 30)
        there.violin("migrate", "a", back.name, timeout=50)


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
