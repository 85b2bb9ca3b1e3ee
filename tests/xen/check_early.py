#!/usr/bin/env python3
"""check_early.py PROGRAM [FACT…]: on real Xen, a migrating guest's devices are added while it still runs.

RELEASE=13: the hosts have Debian 13 with Xen 4.20. Facts and figures: build/xen/early.json."""
import os
import sys

sys.dont_write_bytecode = True
import blocks  # noqa: E402
import facts  # noqa: E402
from facts import bridge, fact, follows, wait_for  # noqa: E402
from xenlab import JUMBO, OBSERVE, XenLab  # noqa: E402

NAME = "writer"
BACKENDS = "/local/domain/0/backend"
LEFTOVERS = f"""xl list | tail -n +3; ls /sys/bus/xen-backend/devices; ls /sys/class/net | grep ^vif
xenstore-ls -f {BACKENDS} 2>/dev/null | grep '/v[a-z]*/[0-9]*/'
xenstore-ls -f /tool/violin | grep 'unfinished/\\|taps/'
ls /dev/mapper | grep violin; ls /var/lib/xen | grep 'userdata-d.[1-9]'; ps | grep '[s]tream-check\\|[s]ave-helper'"""
lab = h1 = h2 = None


def hook(line):
    """The operator's own addition to host2's vif-bridge."""
    h2.sh("mkdir -p /etc/xen/scripts/vif-post.d; cd /etc/xen/scripts/vif-post.d; "
          f"echo 'if [ $command = online ]; then {line}; fi' >lab.hook; chmod +x lab.hook")


def ready():
    facts.know_each_other(lab.hosts)
    wait_for("host1 has read its kernel", lambda: (facts.guest(h1, NAME) or {}).get("movable"))


def stops_with_devices():
    """Begins a migration, and stops its sender when host2 has both devices."""
    h1.sh(f"(setsid violin migrate {NAME} host2 --force >/root/said 2>&1 &)")
    h2.sh("until [ -e /sys/class/net/vif*.0 ]; do sleep 1; done")
    h1.sh("kill -STOP $(pidof libxl-save-helper)")
    wait_for("both are there", lambda: h2.sh(f"xenstore-ls -f {BACKENDS}").count('hotplug-status = "connected"') == 2)
    assert facts.state_of(h1, NAME) == "running"
    assert h2.sh("cd /sys/class/net/vif*.0; cat carrier statistics/[rt]x_packets").split() == ["0"] * 3


def is_empty(host):
    def empty():
        if left := host.sh(LEFTOVERS, check=False).strip():
            raise RuntimeError(left)
        return True
    wait_for(f"nothing is left on {host.name}", empty, 90)


def stays():
    h1.sh("kill -CONT $(pidof libxl-save-helper)", check=False)
    wait_for("both are done with it", lambda: facts.settled(lab.hosts))
    is_empty(h2)
    assert facts.running(lab.hosts, NAME) == [h1.name] and not h2.json("disk list")["disks"]
    return {"blocks": blocks.verified(h1)}


@fact
@follows(None)
def starts():
    """two hosts are a domain, and a guest of the first writes to its disk"""
    lab.boot(lab.hosts)
    for h in lab.hosts:
        h.configure(**OBSERVE)
    facts.found(h1, h2)
    h1.violin("env create web")
    h1.violin("disk create books 1M")
    disk = h1.json("disk list")["disks"][0]["device"]
    h1.create(NAME, bridge(h1, "web"), "00:16:3e:09:00:07", 96, 96, "writes=xvda:2 report=no", disks=[disk])
    wait_for("it writes", lambda: blocks.writes(h1), 900)


@fact
@follows(starts)
def cancelled():
    """a migration that is cancelled leaves the guest at home, and no device"""
    stops_with_devices()
    h1.sh(f"violin handover cancel {NAME} & until violin handover list | grep -qi abort; do sleep 1; done; "
          "kill -CONT $(pidof libxl-save-helper); wait")
    return stays()


@fact
@follows(starts)
def agent_is_killed():
    """the same if the destination's agent is killed"""
    stops_with_devices()
    h2.sh("kill -KILL $(pidof violin-agent)")
    return stays()


@fact
@follows(starts)
def script_fails():
    """the same if a hotplug script fails; the command says why"""
    hook("fatal refused")
    said = h1.violin(f"migrate {NAME} host2 --force 2>&1", check=False)
    assert "a network interface could not be added" in said, said
    return stays()


@fact
@follows(starts)
def arrives():
    """the operator's hook runs once; the guest has its devices, also after a reboot"""
    hook("echo $vif >>/root/hooked")
    h1.violin(f"migrate {NAME} host2 --force")
    assert h2.sh("cat /root/hooked").split() == [f"vif{h2.domid(NAME)}.0"]
    is_empty(h1)
    blocks.verified(h2)

    digest = blocks.rests(h2)
    h2.type(NAME, "reboot -f")
    assert wait_for("it boots", lambda: blocks.begun(h2, NAME), 900)[1:] == (0, digest)
    assert len(h2.sh("cat /root/hooked").split()) == 2


def main():
    global lab, h1, h2
    release = int(os.environ.get("RELEASE", "12"))
    lab = XenLab(sys.argv[1], [release] * 2, f"early-{release}", mtu=JUMBO)
    h1, h2 = lab.hosts
    failed = facts.run(lab, "early.json", sys.argv[2:], resumed=ready)
    facts.ends("check_early", failed)


if __name__ == "__main__":
    main()
