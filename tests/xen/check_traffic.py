#!/usr/bin/env python3
"""check_traffic.py PROGRAM [FACT…]: one real Xen host measures its own network and disk traffic, and a guest's."""
import sys

sys.dont_write_bytecode = True
import facts
from facts import fact, wait_for
from xenlab import XenLab

lab = XenLab(sys.argv[1], 1, "traffic")
host, = lab.hosts


@fact
def of_a_guest():
    """a guest sends datagrams that nobody answers, and writes to its disk"""
    lab.boot(lab.hosts)
    host.configure(mode="observe", uplink_speed=1, disk_speed=1, saturation=0.02)
    host.violin("init --domain lab")
    host.start()
    host.violin("env create web")
    bridge = wait_for("the bridge", lambda: host.json("env list")[0].get("bridge"))
    host.sh("dd if=/dev/zero of=/var/lib/disk bs=1M count=8; modprobe loop; losetup /dev/loop7 /var/lib/disk")
    host.stop()  # the guest boots sooner if it has the emulated CPU to itself
    host.create("busy", bridge, "00:16:3e:09:00:01", 96, 96, "ip4=10.9.0.1/24 writes=xvda:20", disks=["/dev/loop7"])
    wait_for("it has booted", lambda: "DOMU-UP" in host.guest_log("busy"), 600)
    host.type("busy", "ping -q -s 30000 10.9.0.255")
    host.start()

    def measured():
        n = {k: v for k, v in host.json("explain busy")["numbers"].items() if k.endswith("_mib_s")}
        if "network_sent_mib_s" not in n:  # a rate needs two looks
            return None
        return 0.01 < n["network_sent_mib_s"] < 0.05 and n["network_received_mib_s"] < 0.002 < n["disk_mib_s"] and n
    return wait_for("explain has its traffic", measured, 300)


@fact
def of_the_host():
    """dom0's own traffic saturates its slow uplink and disk"""
    host.sh("xl destroy busy; setsid sh -c 'ping -q -s 60000 192.168.77.255 & "
            "while dd if=/dev/zero of=/var/lib/more bs=1M count=1 conv=fsync; do sleep 1; done' </dev/null >/dev/null 2>&1 &")
    wait_for("both are saturated", lambda: host.json("status")["load"].get("saturated") == ["uplink", "disk"], 300)
    return {k: v for k, v in host.json("status")["load"].items() if k.startswith(("uplink", "disk"))}


if __name__ == "__main__":
    facts.ends("check_traffic", facts.run(lab, "traffic.json", sys.argv[2:]))
