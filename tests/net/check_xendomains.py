#!/usr/bin/env python3
"""Debian's own xendomains scripts beside real peers on simulated hosts that shut down and start.

The commands of the shipped units run in the order that `systemd --test` gives. Three guests, each with a disk: `web-1` is
Violin's; `own` and `roamer` were made as with `xl create`, and Violin has migrated `roamer`. Needs apt for the package
xen-utils-common, which is only unpacked. tests/xen/check_shutdown.py does the same on real Xen."""
import json, os, re, subprocess

import sim_xl
from harness import main, test
from lab import ROOT, Lab, run, wait_for
from units import Units, shipped

lab = Lab(hosts=2, settings={"mode": "observe", "evaluation-period": 1})
h1, h2 = lab.hosts
debian = os.path.join(lab.dir, "debian")
INIT, HELPERS, DEFAULTS = (os.path.join(debian, d) for d in ("etc/init.d", "usr/lib/xen-common/bin", "etc/default/xendomains"))


def program(path, text):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w") as f:
        f.write(text)
    os.chmod(path, 0o755)


def moved(text, places):
    for there, here in places.items():
        assert there in text, there
        text = text.replace(there, here)
    return text


def read(path):
    with open(path) as f:
        return f.read()


class Dom0:
    """Debian's scripts and what they run, for one simulated host."""
    def __init__(self, host):
        self.host, self.dir = host, os.path.join(host.dir, "dom0")
        self.saved, self.auto = os.path.join(self.dir, "saved"), os.path.join(self.dir, "auto")
        for d in (self.dir, self.saved, self.auto):
            os.makedirs(d)
        self.is_stopping(False)
        for name, text in (("xl", f'exec {sim_xl.__file__} {host.dir}/sim/sim.sock "$@"'), ("violin", f'exec {lab.program} -c {host.conf} "$@"'),
                           ("xenstore-read", "exit 1"),
                           ("systemctl", f'case "$*" in is-system-running) cat {self.dir}/system ;; is-active*) echo active ;; show*ExecStop*) echo host-stops ;; show*) echo 1min ;; esac')):
            program(os.path.join(self.dir, "sbin", name), f"#!/bin/sh\n{text}\n")
        shipped("xendomains.py", self.dir, os.path.join(self.dir, "first", "xen"))
        shipped("host-stops", self.dir, os.path.join(self.dir, "host-stops"))
        defaults = os.path.join(self.dir, "default")
        program(defaults, moved(read(DEFAULTS), {"/var/lib/xen/save": self.saved, "/etc/xen/auto": self.auto}))
        program(os.path.join(self.dir, "xendomains"), moved(read(os.path.join(INIT, "xendomains")), {
            "/usr/lib/xen-common/bin": HELPERS, "/etc/default/xendomains": defaults, "/proc/xen/privcmd": "/proc/version"}))

    def is_stopping(self, on):
        with open(os.path.join(self.dir, "system"), "w") as f:
            f.write("stopping\n" if on else "running\n")

    def run(self, program, *words):
        path = f"{self.dir}/sbin:/usr/sbin:/usr/bin:/sbin:/bin"
        r = run("ip", "netns", "exec", self.host.ns, os.path.join(self.dir, program), *words, check=False, timeout=300,
                env={"TERM": "dumb", "PATH": f"{self.dir}/first:{path}" if program == "xendomains" else path})
        print(f"{self.host.name}: {program} {' '.join(words)}: {r.returncode}\n{r.stdout}{r.stderr}", flush=True)

    def off(self):
        self.is_stopping(True)
        for service in reversed(units.starts()):
            if service == "xendomains.service":
                self.run("xendomains", "stop")
            elif service == "violin.service":
                self.run("host-stops")
        assert not running(self.host), running(self.host)
        self.host.sim("reboot-host")
        self.host.stop()

    def on(self):
        self.is_stopping(False)
        for service in units.starts():
            if service == "violin.service":
                self.host.start()
            elif service == "xendomains.service":
                self.run("xendomains", "start")


def running(host):
    return sorted(re.findall(r"name=(\S+) [^;]*state=running", host.sim("list")))


def once(own, others):
    """Each guest runs once, on the host that has the true copy of its disk."""
    wait_for("each runs once", lambda: running(own) == ["own"] and running(others) == ["roamer", "web-1"], 60)
    for host, guests in ((own, ["own"]), (others, ["roamer", "web-1"])):
        true = [d["name"].removesuffix("-xvda") for d in host.json("disk", "list")["disks"] if d["kind"] == "true"]
        assert sorted(true) == guests, (host.name, true)


@test
def one_moves_away():
    """Violin migrates a guest that is in /etc/xen/auto, and of which xendomains has an old file"""
    for h in lab.hosts:
        with open(h.conf, "a") as f:
            f.write(f'image-dirs = {{ "{lab.dir}/images" }}\n')
    program(os.path.join(lab.dir, "images", "vmlinuz"), "a kernel")
    lab.form()
    for h in lab.hosts:
        wait_for("load is known", lambda h=h: all("memory_free_mib" in m for m in h.json("members")), 60)
    h1.violin("env", "create", "web", "--guests", "1", "--kernel", "vmlinuz", "--memory", "64", "--disk", "1M", timeout=120)
    if running(h2):  # Violin has chosen that host
        h2.order("migrate", "web-1", "host1")
    bridge = h1.json("env", "show", "web")["bridge"]
    for name in ("own", "roamer"):
        h1.violin("disk", "create", name, "1M")
        lab.guest(h1, name, bridge=bridge, disk=name, memory=64, maxmem=64, used=32)
    config = next(d["config"] for d in sim_xl.domains(f"{h1.dir}/sim/sim.sock") if d["config"]["c_info"]["name"] == "roamer")
    sim_xl.save(config, os.path.join(dom0[h1].saved, "roamer"))
    with open(os.path.join(dom0[h1].auto, "roamer.cfg"), "w") as f:
        json.dump(config, f)
    h1.order("migrate", "roamer", "host2")


@test
def one_host_goes():
    """Violin's guest migrates, xendomains saves and restores the other, and neither the file nor the configuration starts a second copy"""
    dom0[h1].off()
    dom0[h1].on()
    once(h1, h2)
    assert os.listdir(dom0[h1].saved) == [".roamer.old"]


@test
def nobody_takes_them():
    """both hosts go off, one after the other, and come back in the other order"""
    for host in (h1, h2):
        dom0[host].off()
    for host in (h2, h1):
        dom0[host].on()
    once(h1, h2)


if __name__ == "__main__":
    units = None
    try:
        run("apt-get", "download", "-q", "xen-utils-common", cwd=lab.dir)
        package, = (f for f in os.listdir(lab.dir) if f.endswith(".deb"))
        subprocess.run(["dpkg", "-x", os.path.join(lab.dir, package), debian], check=True)
        units = Units(INIT)
        dom0 = {h: Dom0(h) for h in lab.hosts}
        main()
    finally:
        if units:
            units.close()
        lab.close()
