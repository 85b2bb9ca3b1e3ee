#!/usr/bin/env python3
"""check_mishaps.py PROGRAM [FACT…]: what Violin does on real Xen when a guest that it has made or received doesn't boot, crashes,
hangs or suspends too late, and when an agent ends amid its work on one. Facts and figures: build/xen/mishaps.json."""
import re, sys

sys.dont_write_bytecode = True
import facts
from facts import alive_inside, booted, bridge, fact, guest, wait_for
from images import CMDLINE, SELDOM
from xenlab import JUMBO, OBSERVE, XenLab

lab = h1 = h2 = None
LOG, DUMP, LARGE = "cat /var/log/violin.log", "/var/lib/xen/dump/frail", "/var/lib/large"
AGENT_DIR = "/var/lib/violin-agent"


def starts_again(host, name, line, meanwhile=lambda: None):
    """The guest runs a line that is its end; what the agent has logged since."""
    old, seen = host.domid(name), len(host.sh(LOG))
    host.type(name, line)
    meanwhile()
    wait_for("another domain of the same name", lambda: host.domid(name) not in (None, old))
    booted(host, name)
    return host.sh(LOG)[seen:]


def interrupted(host, signal, work, key="/vm"):
    """The host's agent gets a signal when this key of xenstore changes, by default as libxl begins a domain; what it has logged
    until it has started again."""
    seen, agent = len(host.sh(LOG)), host.sh("pidof violin-agent").strip()
    # Only a slow agent lets the signal come so early.
    host.sh(f"renice -n 19 -p {agent}; (setsid sh -c 'xenstore-watch -n 2 {key}; kill -{signal} {agent}' &) </dev/null >/dev/null 2>&1")
    wait_for("the trap is set", lambda: host.sh("pidof xenstore-watch"))
    work()
    wait_for("the agent has started again", lambda: "the libxl hypervisor answers" in host.sh(LOG)[seen:])
    facts.know_each_other(lab.hosts)
    wait_for("both are done with it", lambda: facts.settled(lab.hosts))
    return host.sh(LOG)[seen:]


def domains(host):
    return sorted(line.split()[0] for line in host.sh("xl list").splitlines()[2:])


@fact
def starts():
    """two hosts boot and are a domain"""
    lab.boot(lab.hosts)
    for h in lab.hosts:
        h.sh(f"mkdir {LARGE}")
        h.configure(images=("/mnt/images", LARGE), **OBSERVE)
    facts.found(h1, h2)
    h1.violin("env create web")


@fact
def too_small():
    """a guest that can't boot with its memory is started once more with its maximum"""
    h1.violin(f"env create small --guests 1 --kernel vmlinux.gz --ramdisk domu.cpio --memory 72 --max-memory 256 "
              f"--append '{CMDLINE} {SELDOM} xen.balloon_boot_timeout=10'")  # else Linux tries for three minutes
    host = wait_for("it is started again", lambda: next((h for h in lab.hosts if "small-1: crash, so it is started once more" in h.sh(LOG)), None))
    booted(host, "small-1")
    mib = round(guest(host, "small-1")["memory_mib"])
    h1.violin("env remove small --force")
    assert mib == 256, mib
    return {"memory_mib": mib}


@fact
def killed_while_making():
    """an agent is killed while it makes a new guest: nothing half built stays, but a paused domain of somebody else does"""
    h2.sh("""xl create -q -p /dev/null 'name="other--incoming"; type="pvh"; kernel="/mnt/images/vmlinux.gz"; memory=96'""")
    create = "env create new --guests 2 --spread --type hvm --kernel idle --memory 32 --max-memory 32"
    said = interrupted(h2, "KILL", lambda: h1.violin(create, check=False))
    assert "was left unfinished" in said, said
    wait_for("it can be made", lambda: h1.violin(create))
    wait_for("each host runs one", lambda: sorted(facts.running(lab.hosts, "new-1") + facts.running(lab.hosts, "new-2")) == ["host1", "host2"])
    h1.violin("env remove new --force")
    wait_for("only the other one stays", lambda: domains(h2) == ["other--incoming"])
    h2.sh("xl destroy other--incoming")


@fact
def suspends_late():
    """a guest suspends itself only after Xen has given up waiting: it goes on at the source, and `violin migrate` says so"""
    h1.xl_create("frail", f'name = "frail"\ntype = "pvh"\nkernel = "/mnt/images/vmlinux.gz"\nramdisk = "/mnt/images/domu.cpio"\n'
                          f'extra = "{CMDLINE} {SELDOM} panic=0"\nmemory = 96\nvif = [ "bridge={bridge(h1, "web")}" ]\n'
                          'on_crash = "coredump-restart"\non_watchdog = "restart"\n')
    booted(h1, "frail")
    # The guest can't read the request. dom0 acknowledges it instead, and passes it on when libxl has stopped waiting.
    said = h1.sh("""id=$(xl domid frail); key=/local/domain/$id/control/shutdown; xenstore-chmod $key n0
        (until [ "$(xenstore-read $key)" = suspend ]; do sleep 2; done; xenstore-write $key ''
         until grep -q 'did not suspend within' /var/log/violin.log; do sleep 2; done
         xenstore-chmod $key n$id; xenstore-write $key suspend) &
        violin migrate frail host2 --force 2>&1; kill $! 2>/dev/null; true""", timeout=1200)
    late = re.search(r"it suspended only after (\d+) s, and Xen waits for 60 s: it goes on here", said)
    assert late, said
    wait_for("both are done with it", lambda: facts.settled(lab.hosts))
    assert facts.copies(lab.hosts, "frail") == [h1.name]
    alive_inside(h1, "frail")
    return {"suspended_after_s": int(late.group(1))}


@fact
@facts.needs(suspends_late)
def reads_images():
    """a destination that still reads a large image says so, and isn't taken for one that doesn't answer"""
    h2.sh(f"truncate -s 100G {LARGE}/image")
    try:
        wait_for("it says so", lambda: "it still reads" in h1.violin("migrate frail host2 --force", check=False), 60)
    finally:
        h2.sh(f"truncate -s 0 {LARGE}/image")
    wait_for("both are done with it", lambda: facts.settled(lab.hosts))


def receiving_interrupted(signal):
    said = interrupted(h2, signal, lambda: h1.violin("migrate frail host2 --force", check=False))
    wait_for("nothing stays of the copy", lambda: not domains(h2) and not h2.sh("xenstore-list /tool/violin/unfinished").strip(), 60)
    alive_inside(h1, "frail")
    return said


@fact
@facts.needs(suspends_late)
def stopped_while_receiving():
    """the destination's agent is stopped just when it begins the copy: it ends in order"""
    said = receiving_interrupted("TERM")
    assert "died of signal" not in said, said


@fact
@facts.needs(suspends_late)
def killed_while_receiving():
    """it is killed then: the next agent destroys the half-built copy"""
    said = receiving_interrupted("KILL")
    assert "was left unfinished" in said, said


def cards(host):
    return f"/libxl/{host.domid('frail')}/device/vif"


@fact
@facts.needs(suspends_late)
def killed_while_destroying():
    """it moves, and the source's agent is killed when the old copy has lost its card: the next agent destroys the rest"""
    said = interrupted(h1, "KILL", lambda: h1.violin("migrate frail host2 --force", check=False), cards(h1))
    wait_for("nothing stays of the old copy", lambda: not domains(h1), 60)
    alive_inside(h2, "frail")
    assert "was left unfinished" in said, said


@fact
@facts.needs(killed_while_destroying)
def killed_while_rebooting():
    """it reboots, and the agent is killed when the old domain has lost its card: it comes back with it"""
    old = h2.domid("frail")
    said = interrupted(h2, "KILL", lambda: h2.type("frail", "reboot -f"), cards(h2))
    wait_for("another domain of the same name", lambda: h2.domid("frail") not in (None, old))
    booted(h2, "frail")
    assert domains(h2) == ["frail"] and bridge(h2, "web") in h2.sh("xl list -l frail")
    assert "its reboot was interrupted" in said, said


@fact
@facts.needs(killed_while_destroying)
def killed_before_unpausing():
    """it reboots, and the agent is killed when the new domain is whole but paused: the next agent lets it run"""
    new = h2.domid("frail") + 1
    # No signal is quick enough for that moment. So the domain is paused once more, and the reboot's file is put back.
    h2.sh(f"""agent=$(pidof violin-agent); renice -n 19 -p $agent; echo 'reboot -f' >$(xenstore-read /local/domain/{new - 1}/console/tty)
        xenstore-watch -n 2 /libxl/{new}; kill -STOP $agent; file=$(ls {AGENT_DIR}/reboot-*); cp $file kept; xl pause {new}; kill -CONT $agent
        while [ -e $file ]; do sleep 1; done; cp kept $file; xl list {new} | grep -e --p && kill -KILL $agent""")
    booted(h2, "frail")
    assert h2.domid("frail") == new


@fact
@facts.needs(suspends_late)
def crashes():
    """it crashes: its memory goes to a file, as `on_crash` says, and it is started again even if that is cut short"""
    if h1.domid("frail") is not None:  # the facts before this one were left out
        h1.violin("migrate frail host2 --force")

    def cut_short():
        """After the guest's memory `xl dump-core` tries each page up to 4 GiB, which takes an emulated host too long."""
        wait_for("most of its memory is written", lambda: int(h2.sh(f"stat -c %s {DUMP}")) >= 80 << 20)
        h2.sh(f"head -c 4 {DUMP} | grep -q ELF && kill $(pidof xl)")

    said = starts_again(h2, "frail", "echo c >/proc/sysrq-trigger", cut_short)
    assert "frail: crash, so it is started again" in said and "its memory can't be written" in said, said
    assert "warning: frail has crashed" not in said, said


@fact
@facts.needs(crashes)
def hangs():
    """its watchdog runs out, and it is started again, as `on_watchdog` says"""
    said = starts_again(h2, "frail", "modprobe xen_wdt timeout=5; echo >/dev/watchdog")
    assert "frail: watchdog, so it is started again" in said, said


def main():
    global lab, h1, h2
    lab = XenLab(sys.argv[1], 2, "mishaps", mtu=JUMBO)
    h1, h2 = lab.hosts
    facts.ends("check_mishaps", facts.run(lab, "mishaps.json", sys.argv[2:]))


if __name__ == "__main__":
    main()
