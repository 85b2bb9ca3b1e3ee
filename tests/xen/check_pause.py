#!/usr/bin/env python3
"""check_pause.py PROGRAM [FACT…]: on real Xen, a migration is packed, and its pause has a limit.

RELEASE=13: the hosts have Debian 13 with Xen 4.20. Facts and figures: build/xen/pause.json."""
import json
import os
import re
import sys

sys.dont_write_bytecode = True
import facts  # noqa: E402
from facts import alive_inside, booted, bridge, fact, follows, wait_for  # noqa: E402
from images import CMDLINE, SELDOM  # noqa: E402
from xenlab import JUMBO, OBSERVE, XenLab  # noqa: E402

NAME, OWN_CAP = "busy", 90
lab = h1 = h2 = None


def cap_of(host):
    """As Xen has it."""
    return int(host.sh(f"xl sched-credit2 -d {NAME}").split()[-1])


def bytes_of(source, target, move):
    """What the source's card sends meanwhile."""
    card = re.search(r"dev (\S+)", source.sh(f"ip route get {target.ip}"))[1]
    counter = f"cat /sys/class/net/{card}/statistics/tx_bytes"
    before = int(source.sh(counter))
    move()
    return int(source.sh(counter)) - before


def digest(host):
    """Of the guest's files, which are in its memory."""
    def said():
        return re.findall(r"([0-9a-f]{32})  -", host.guest_log(NAME))

    host.type(NAME, "find / -xdev -type f | sort | xargs cat | md5sum")
    return wait_for("it has read its files", said)[-1]


def is_only_on(host):
    wait_for("both are done with it", lambda: facts.settled(lab.hosts))
    assert facts.copies(lab.hosts, NAME) == [host.name] and cap_of(host) == OWN_CAP
    alive_inside(host, NAME)


def make_busy():
    h1.violin("env migration web --packing no --max-pause 0.5")
    h1.sh("echo 'migration-bandwidth = 4' >>/etc/violin/violin.conf; violin config reload")
    h1.type(NAME, "while :; do dd if=/dev/zero of=/tmp/hot bs=1M count=6 conv=notrunc 2>/dev/null; done &")


@fact
@follows(None)
def starts():
    """two hosts are a domain, and the first has a guest with a cap of its own"""
    lab.boot(lab.hosts)
    for h in lab.hosts:
        h.configure(**OBSERVE)
    facts.found(h1, h2)
    h1.violin("env create web")
    h1.xl_create(NAME, f'name = "{NAME}"\ntype = "pvh"\nkernel = "/mnt/images/vmlinux.gz"\n'
                       f'ramdisk = "/mnt/images/domu.cpio"\nextra = "{CMDLINE} {SELDOM}"\nmemory = 96\n'
                       f'cap = {OWN_CAP}\nvif = [ "bridge={bridge(h1, "web")}" ]\n')
    booted(h1, NAME)


@fact
@follows(starts)
def packed():
    """on a slow line it arrives whole, for at most half of the bytes of `xl migrate`"""
    h1.sh("echo 'migration-bandwidth = 1' >>/etc/violin/violin.conf; violin config reload")
    h1.type(NAME, "dd if=/dev/urandom of=/random bs=1M count=2")
    before = digest(h1)

    by_violin = bytes_of(h1, h2, lambda: h1.violin(f"migrate {NAME} host2 --force"))
    is_only_on(h2)
    assert digest(h2) == before

    by_xl = bytes_of(h2, h1, lambda: facts.xl_migrate(h2, h1, NAME))
    assert by_violin <= by_xl / 2, (by_violin, by_xl)
    return {"violin_mb": round(by_violin / 1e6, 1), "xl_mb": round(by_xl / 1e6, 1)}


@fact
@follows(starts)
def slowed_and_moved():
    """it rewrites its memory faster than the line carries it: it is slowed and arrives, or stays; with its own cap"""
    make_busy()
    h = json.loads(h1.violin(f"migrate {NAME} host2 --force --json 2>/dev/null", check=False))
    assert h["round"] > 3 and 0 < h["slowed_pct"] < OWN_CAP, h
    assert h["state"] == "done" or "changes its memory too fast" in h["why"], h
    is_only_on(h2 if h["state"] == "done" else h1)
    return {k: h.get(k) for k in ("state", "round", "slowed_pct", "pause_s", "why")}


@fact
@follows(starts)
def killed_while_slowed():
    """the guest has its speed back after the agent is killed"""
    make_busy()
    h1.sh(f"(setsid violin migrate {NAME} host2 --force &) </dev/null >/root/migrate.log 2>&1")
    slowed = wait_for("it is slowed", lambda: (cap := cap_of(h1)) < OWN_CAP and cap, every=0.5)
    h1.sh("kill -KILL $(pidof violin-agent)")
    wait_for("it has its own cap again", lambda: cap_of(h1) == OWN_CAP)
    facts.know_each_other(lab.hosts)
    is_only_on(h1)
    assert not h1.sh("xenstore-list /tool/violin/slowed").strip()
    return {"slowed_to_pct": slowed}


@fact
@follows(starts)
def without_the_hook():
    """Xen suspends it after five rounds, and a pause that runs over the limit ends with the guest going on at home"""
    h1.stop()
    h1.sh("rm /usr/lib/violin/rounds.so")
    h1.start()
    facts.know_each_other(lab.hosts)
    make_busy()
    said = h1.violin(f"migrate {NAME} host2 --force --max-pause 100ms 2>&1", check=False)
    assert "stood still for longer than the limit of 0.1 s" in said, said
    is_only_on(h1)


def main():
    global lab, h1, h2
    release = int(os.environ.get("RELEASE", "12"))
    lab = XenLab(sys.argv[1], [release] * 2, f"pause-{release}", mtu=JUMBO)
    h1, h2 = lab.hosts
    failed = facts.run(lab, "pause.json", sys.argv[2:], resumed=lambda: facts.know_each_other(lab.hosts))
    facts.ends("check_pause", failed)


if __name__ == "__main__":
    main()
