#!/usr/bin/env python3
"""check_shutdown.py PROGRAM [FACT…]: two real Xen hosts beside Debian's own xendomains scripts, which shut down and start again.

dom0 has no systemd. So the commands of the units run there in the order that `systemd --test` gives for the shipped units and
Debian's, and a small `systemctl` says what systemd would. Three guests, each with a disk: `made` is Violin's, `own` was made
with `xl create`, and so was `roamer`, which Violin migrates. Facts and figures: build/xen/shutdown.json."""
import os, re, shutil, sys, time

sys.dont_write_bytecode = True
import facts
from facts import alive_inside, copies, fact, know_each_other, wait_for
from images import CMDLINE, SELDOM
from xenlab import JUMBO, OBSERVE, XenLab

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "net"))
from units import Units, shipped

GUESTS = ("made", "own", "roamer")
NAMES = {"made": "web-1"}  # as `violin env create` calls it
SYSTEMCTL = """#!/bin/sh
case "$*" in
    is-system-running) cat /run/system ;;
    "is-active violin") violin status >/dev/null 2>&1 && echo active || echo inactive ;;
    show*ExecStop*) echo host-stops ;;
    show*) echo 20min ;;
esac
"""
lab = h1 = h2 = units = None


def where(guest):
    return copies((h1, h2), NAMES.get(guest, guest))


def inside(guest, script):
    """What a script says in a guest, by its console."""
    name, mark = NAMES.get(guest, guest), time.monotonic_ns()
    # Not yet while it is paused: on a slow host libxl may give its start up, and Violin begins again.
    host = wait_for(f"{name} runs", lambda: next((h for h in (h1, h2) if facts.state_of(h, name) == "running"), None), 900)
    host.type(name, f"echo begin''-{mark}; ({script}) 2>&1; echo end''-{mark}")
    said = wait_for(f"{name} answers", lambda: re.search(rf"begin-{mark}\s(.*)end-{mark}", host.guest_log(name), re.S), 300)
    return said.group(1).replace("\r", "").strip()


def write(guest, text):
    inside(guest, f"echo {text} | dd of=/dev/xvda bs=512 conv=sync,notrunc; sync")


def disk(guest):
    return inside(guest, "dd if=/dev/xvda bs=512 count=1 2>/dev/null | head -n 1")


def boot_id(guest):
    return inside(guest, "cat /proc/sys/kernel/random/boot_id")


def once():
    """Each guest runs on exactly one host."""
    found = {g: where(g) for g in GUESTS}
    assert all(len(v) <= 1 for v in found.values()), f"more than one copy: {found}"
    return all(found.values()) and {g: v[0] for g, v in found.items()}


# ---- Debian's scripts in dom0 -------------------------------------------------------------------

def debian():
    """What the scripts need beside dom0's programs, in the shared folder: they are Debian's own files."""
    to = os.path.join(lab.images.share, "debian")
    shutil.rmtree(to, ignore_errors=True)
    packages = lab.images.pkgs
    for f in ("/etc/init.d/xendomains", "/etc/init.d/xen", "/etc/default/xendomains", "/usr/sbin/xen"):
        os.makedirs(os.path.dirname(to + f), exist_ok=True)
        shutil.copy(packages + f, to + f)
    for f in ("/lib/lsb/init-functions", "/lib/init/vars.sh"):
        os.makedirs(os.path.dirname(to + f), exist_ok=True)
        shutil.copy(f, to + f)
    python = os.path.realpath("/usr/bin/python3")
    lab.images.copy_binary(to, python, "/usr/bin/python3")
    library = f"/usr/lib/{os.path.basename(python)}"
    shutil.copytree(library, to + library, symlinks=False, ignore_dangling_symlinks=True,
                    ignore=shutil.ignore_patterns("test", "idlelib", "lib2to3", "config-*", "ensurepip", "tkinter", "sitecustomize.py"))
    for name, path in (("host-stops", "/usr/lib/violin/host-stops"), ("xendomains.py", "/usr/lib/violin/xendomains/xen")):
        shipped(name, "/usr", to + path)
    with open(to + "/usr/bin/systemctl", "w") as f:
        f.write(SYSTEMCTL)
    os.chmod(to + "/usr/bin/systemctl", 0o755)
    return library


def furnish(host):
    """After each boot: dom0's root is in memory, and so /etc/xen/auto is filled anew."""
    library = f"/usr/lib/{os.path.basename(os.path.realpath('/usr/bin/python3'))}"
    host.sh(f"""cd /mnt/debian && find . -path .{library} -prune -o -type f -print | while read f; do
                [ -e "/$f" ] || {{ mkdir -p "/${{f%/*}}" && cp -p "$f" "/$f"; }}; done  # libc is in use
            ln -sfn /mnt/debian{library} {library}; echo running >/run/system; mkdir -p /etc/xen/auto
            python3 -c 'import json, subprocess'""", timeout=900)


def commands(service, kind):
    """The unit's ExecStart or ExecStop, with its PATH, as systemd has read them."""
    text = units.unit(service)
    path = re.search(r"Environment: PATH=(\S+)", text)
    lines = re.findall(rf"-> {kind}:\n\s*Command Line: (.*)", text)
    return [(f"PATH={path.group(1)} " if path else "") + l.replace(units.scripts, "/etc/init.d") for l in lines]


def stop(host):
    """As systemd stops the host's services, and then the power goes."""
    host.sh("echo stopping >/run/system")
    took = {}
    for service in reversed(units.starts()):
        began = time.monotonic()
        if service != "xen.service":  # dom0's own daemons go with it
            for command in commands(service, "ExecStop"):
                print(f"{host.name}: {command}\n{host.sh(command, check=False, timeout=1800)}", flush=True)
        if service == "violin.service":
            host.stop()
        took[service.split(".")[0] + "_stop_s"] = round(time.monotonic() - began, 1)
    left = host.sh("xl list | tail -n +3; sync").strip()
    assert not left, f"still running on {host.name}: {left}"
    host.kill()
    return took


def configured(host):
    host.configure(settle_time=3600, **OBSERVE)


def start(host):
    lab.boot((host,))
    furnish(host)
    configured(host)
    if host is h1:
        host.sh("cp /var/lib/auto/* /etc/xen/auto/")
    for service in units.starts():
        if service == "violin.service":
            host.start()
        elif service == "xendomains.service":
            for command in commands(service, "ExecStart"):
                print(f"{host.name}: {command}\n{host.sh(command, check=False, timeout=1800)}", flush=True)


# ---- facts --------------------------------------------------------------------------------------

@fact
def starts():
    """two hosts are one domain; three guests run on the first, each with a disk; one is also in /etc/xen/auto"""
    debian()
    lab.boot((h1, h2))
    furnish(h1)
    for h in (h1, h2):
        configured(h)
    h1.violin("init --domain lab")
    h1.start()
    h2.violin("join " + h1.json("invite")["token"])
    h2.start()
    know_each_other((h1, h2), 180)
    h1.violin("env create web --guests 1 --kernel vmlinux.gz --ramdisk domu.cpio --disk 8M --memory 96 "
              f"--append '{CMDLINE} {SELDOM}'", timeout=900)
    if where("made") != ["host1"]:
        h2.violin("migrate web-1 host1", timeout=1500)
    bridge = h1.json("env show web")["bridge"]
    for n, name in enumerate(GUESTS[1:]):
        h1.violin(f"disk create {name} 8M")
        device = h1.json(f"disk show {name}")["device"]
        # libxl gives up a disk's script after 10 s, which is little for a busy machine.
        wait_for(f"{name} is made", lambda name=name, n=n, device=device:
                 h1.create(name, bridge, f"00:16:3e:00:00:0{n + 1}", 96, 96, SELDOM, disks=(device,)) or True, 600)
    h1.sh("mkdir -p /var/lib/auto; cp /root/roamer.cfg /var/lib/auto/")  # for /etc/xen/auto
    for g in GUESTS:
        alive_inside(h1, NAMES.get(g, g))
        write(g, "old")
    return once()


@fact
def one_moves_away():
    """an old file of one guest's memory is still there when Violin migrates the guest; all disks are written to since"""
    h1.sh("mkdir -p /var/lib/xen/save; xl save -c roamer /var/lib/xen/save/roamer", timeout=900)
    h1.violin("migrate roamer host2", timeout=1500)
    wait_for("it is there alone", lambda: where("roamer") == ["host2"])
    for g in GUESTS:
        write(g, "new")
    return once()


@fact
def a_restart_touches_none():
    """the service alone is stopped, as systemd does it, and started: the guests run on"""
    before = {g: boot_id(g) for g in GUESTS}
    for command in commands("violin.service", "ExecStop"):
        h1.sh(command)
    h1.stop()
    h1.start()
    know_each_other((h1, h2), 180)
    assert {g: boot_id(g) for g in GUESTS} == before
    return once()


@fact
@facts.needs(one_moves_away)
def one_host_goes():
    """host1 shuts down and starts: Violin's guest migrates, xendomains saves and restores the other; the old file starts nothing"""
    before = {g: boot_id(g) for g in GUESTS}
    took = stop(h1)
    assert where("made") == where("roamer") == ["host2"] and not where("own")
    start(h1)
    know_each_other((h1, h2), 180)
    found = wait_for("each runs once", once)
    assert found == {"made": "host2", "own": "host1", "roamer": "host2"}, found
    assert {g: boot_id(g) for g in GUESTS} == before, "a guest has lost its memory"
    assert {g: disk(g) for g in GUESTS} == dict.fromkeys(GUESTS, "new")
    assert h1.sh("ls -A /var/lib/xen/save").split() == [".roamer.old"]
    return took


@fact
@facts.needs(one_host_goes)
def nobody_takes_them():
    """both hosts shut down, one after the other: Violin's guests are saved, and go on where they were"""
    for g in GUESTS:
        write(g, "newest")
    stop(h1)
    furnish(h2)
    took = stop(h2)
    start(h2)
    start(h1)
    know_each_other((h1, h2), 180)
    wait_for("each runs once", once, 600)
    for g in GUESTS:
        wait_for(f"{g} is up inside", lambda g=g: disk(g) == "newest", 600)
    return {**took, **once()}


def main():
    global lab, h1, h2, units
    lab = XenLab(sys.argv[1], 2, "shutdown", mtu=JUMBO)
    h1, h2 = lab.hosts
    units = Units(os.path.join(lab.images.pkgs, "etc/init.d"))
    try:
        failed = facts.run(lab, "shutdown.json", sys.argv[2:])
    finally:
        units.close()
    facts.ends("check_shutdown", failed)


if __name__ == "__main__":
    main()
