#!/usr/bin/env python3
"""check_cpus.py PROGRAM [FACT…]: on real Xen, two hosts with different CPUs. host1 has SSE4, and host2 lacks it.

A guest that is made on host1 goes to host2 and back. While it is busy and talks, Xen's rate limit is lifted.
Facts and figures: build/xen/cpus.json."""
import os
import re
import subprocess
import sys
import tempfile
import time

sys.dont_write_bytecode = True
import facts  # noqa: E402
from facts import fact, wait_for  # noqa: E402
from images import CMDLINE, SELDOM  # noqa: E402
from xenlab import XenLab  # noqa: E402

# With XSAVE, which AVX needs, the programs of dom0 crash at random in QEMU 7.2 once a guest computes.
NEWER = "qemu64,+npt,+ssse3,+sse4.1,+sse4.2"
NODE = "--kernel vmlinux.gz --ramdisk vectors.cpio --memory 96 --max-memory 96 --network 10.9.0.0/24"
lab = h1 = h2 = None


def make_ramdisk():
    source, images = os.path.join(os.path.dirname(os.path.abspath(__file__)), "vectors.c"), f"{lab.images.share}/images"
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(f"gcc -O1 -static -s -o vectors {source} && (cat {images}/domu.cpio; "
                       f"echo vectors | cpio -o -H newc --quiet) >{images}/vectors.cpio",
                       shell=True, check=True, cwd=folder)


def said(host, guest):
    return re.findall(r"adds by (\w+): (\d+)", host.guest_log(guest))


def adds_by(host, guest):
    """Waits until the program says something new."""
    before = said(host, guest)[-1:]
    return wait_for("it adds", lambda: (now := said(host, guest)[-1:]) != before and now)[0][0]


def start_program(host, guest):
    wait_for(f"{guest} is up", lambda: "DOMU-UP" in host.guest_log(guest))
    host.type(guest, "/vectors &")
    return adds_by(host, guest)


def make(env, more=""):
    words = f"env create {env} --guests 1 {NODE} {more} --append '{CMDLINE} {SELDOM} ip4=%a/%p'"
    answer = h1.sh(f"violin {words} 2>&1", 600)
    assert "host1" in answer, answer
    return answer


def rate_limit():
    return int(re.search(r"ratelimit=(\d+)", h1.sh("xl sched-credit2 -s")).group(1))


@fact
def starts():
    """two hosts with different CPUs are one domain"""
    make_ramdisk()
    h1.cpu = NEWER
    for h in lab.hosts:
        h.boot()
    for h, speed in (h1, 4000), (h2, 1000):
        h.wait_ready()
        h.configure(settle_time=3600, mode="observe", cpu_speed=speed)
    facts.found(h1, h2)
    facts.know_each_other(lab.hosts, 180)


@fact
def leaves_and_returns():
    """a guest that is made on the newer host migrates to the other and back, while a program uses its best vectors"""
    time.sleep(10)  # nothing shows when a host has asked for the other's CPU
    assert "SSE4" in (made := make("web")).upper(), made
    assert start_program(h1, "web-1") == "sse2"
    for source, destination in (h1, h2), (h2, h1):
        source.violin(f"migrate web-1 {destination.name} --force")
        assert adds_by(destination, "web-1") == "sse2"
    return {"said": made.splitlines()[0]}


@fact
def lifts_the_rate_limit():
    """in mode auto it is 0 while the busy guest talks, and the next agent restores it after a crash"""
    bridge = h1.json("env show web")["bridge"]
    h1.violin("mode auto")
    h1.sh(f"modprobe veth; ip link add talk type veth peer name talked; ip link set talked master {bridge} up; "
          "ip addr add 10.9.0.200/24 dev talk; ip link set talk up")
    assert (own := rate_limit())
    h1.type("web-1", "ping -q -i 0.2 -s 1400 10.9.0.200 &")
    wait_for("it is lifted", lambda: rate_limit() == 0, 60)

    h1.sh("violin mode observe; kill -KILL $(pidof violin-agent)")
    wait_for("it is restored", lambda: rate_limit() == own, 60)


@fact
def reboots_alike():
    """after its migrations, the guest sees no more when it reboots on the newer host"""
    domid = h1.domid("web-1")
    h1.type("web-1", "reboot -f")
    wait_for("it has rebooted", lambda: h1.domid("web-1") not in (None, domid))
    wait_for("its log is new", lambda: not said(h1, "web-1") or h1.guest_log("web-1").count("DOMU-UP") > 1)
    assert start_program(h1, "web-1") == "sse2"


@fact
def keeps_all_features():
    """with `all-cpu-features` the program takes SSE4, and `guests` names its guest"""
    h1.violin("env remove web --force")
    make("all", "--all-cpu-features yes")
    assert start_program(h1, "all-1") == "sse4"
    assert "no other host can take it" in h1.violin("guests")


def main():
    global lab, h1, h2
    lab = XenLab(sys.argv[1], 2, "cpus", calm=False)
    h1, h2 = lab.hosts
    facts.ends("check_cpus", facts.run(lab, "cpus.json", sys.argv[2:], ("starts", "leaves_and_returns")))


if __name__ == "__main__":
    main()
