"""adapt_debian.py: memory and CPU in mode auto, on an installed Debian whose systemd runs the package's services."""
import functools
import os
import re
import shutil
import time

import adapt_images
from facts import booted, bridge, fact, follows, guest, one_against_four, wait_for
from saved import copy_disk
from xenlab import TimedHost, XenLab

MEMORY, PROCESSES = 384, 8
WORKER_MIB = 448  # with less, systemd and the full page cache let it grow before its job
HOLD_CGROUPS = 2
lab = host = None


class Host(TimedHost):
    memory, dom0_mem = 2560, 640

    @functools.cached_property
    def system(self):
        return adapt_images.dom0(self.lab.images)

    def make_disk(self):
        copy_disk(self.system.path("root.ext4"), self.disk)

    def command_lines(self):
        xen, linux = super().command_lines()
        return xen, linux.replace(" quiet ", " quiet root=/dev/vda rw net.ifnames=0 cryptomgr.notests ")

    def wait_ready(self, seconds=1200):
        super().wait_ready(seconds)

    def install(self):
        """A saved host with another build upgrades, as its operator would."""
        deb = os.path.basename(shutil.copy(adapt_images.package(self.lab.images, "violin"), self.lab.images.share))
        self.sh(f"[ -e /root/{deb} ] || {{ rm -f /root/*.deb; dpkg -i /mnt/{deb} && touch /root/{deb}; }}")


class Lab(XenLab):
    Host = Host


def make_lab(program):
    global lab, host
    lab = Lab(program, 1, "adapt-debian", calm=False)
    host, = lab.hosts
    return lab


def resumed():
    wait_for("both bridges are there", lambda: ["bridge" in e for e in host.json("env list")] == [True] * 2)


def start(name, maxmem, memory=MEMORY, **more):
    host.create(name, bridge(host, "web"), "00:16:3e:09:00:01", memory, maxmem, "",
                image=adapt_images.packaged_guest(lab.images), **more)
    wait_for("its shell runs", lambda: "DOMU-UP" in host.guest_log(name), 900)
    booted(host, name)


def inside(name, line):
    """What the guest's shell prints."""
    mark = time.monotonic_ns()
    host.type(name, f"echo begin{mark}; {line}; echo end{mark}")
    return wait_for(f"{name} has run `{line}`",
                    lambda: re.search(rf"^begin{mark}(.*)^end{mark}", host.guest_log(name), re.M | re.S), every=4)[1]


def meminfo(name):
    """In MiB."""
    return {key: int(kb) >> 10 for key, kb in re.findall(r"(\S+): +(\d+) kB", inside(name, "cat /proc/meminfo"))}


def take(name, mib):
    """Processes fill so much at full speed, and hold it together: nobody reads beyond the first byte of their blocks.
    Returns the seconds that this took."""
    one = f"dd if=/dev/zero bs={mib // PROCESSES}M count=1 | {{ head -c 1 | wc -c; sleep 3600; }}"
    said = inside(name, f"cat /proc/uptime; for i in $(seq {PROCESSES}); do {one} & done | head -n {PROCESSES}; "
                        "cat /proc/uptime")
    held = meminfo(name)["AnonPages"]
    kills = inside(name, "grep oom_kill /proc/vmstat; killall -q -PIPE dd").split()
    assert kills == ["oom_kill", "0"] and held >= mib, f"{kills}, {held} MiB are held: {said}"
    began, ended = re.findall(r"^(\d+\.\d+) ", said, re.M)
    return round(float(ended) - float(began), 1)


def agent_cpu_pct(name):
    look = "echo $(cut -d' ' -f1 /proc/uptime /proc/$(pidof violin-report)/task/*/schedstat)"
    said = inside(name, f"{look}; sleep 40; {look}").strip()
    (began, *before), (ended, *after) = (map(float, line.split()) for line in said.split("\n"))
    return round((sum(after) - sum(before)) / 1e7 / (ended - began), 2)


def gap(name):
    """The heartbeat's longest pause since the last call."""
    return float(inside(name, "rm /run/gap; until [ -s /run/gap ]; do sleep 1; done; cat /run/gap"))


def watch(name):
    shutil.copy(os.path.join(os.path.dirname(__file__), "adapt_watch.py"), lab.images.share)
    host.sh(f"setsid python3 /mnt/adapt_watch.py {host.domid(name)} >/run/watched 2>&1 &")
    wait_for("xenstore is watched", lambda: "memory/target" in host.sh("cat /run/watched"))


def growth():
    """What watch() has seen. The first urgent reports may show no need to grow yet."""
    seen = host.sh("cat /run/watched")
    urgent = [(float(at), int(kb) >> 10)
              for at, kb in re.findall(r"^(\S+) data/violin .*available_kb=(\d+) .*urgent=1", seen, re.M)]
    targets = [(float(at), int(kb) >> 10) for at, kb in re.findall(r"^(\S+) memory/target (\d+)", seen, re.M)]
    assert targets[0][1] <= WORKER_MIB, f"it had grown before the job: {seen}"
    rose = next(at for at, mib in targets if mib > WORKER_MIB)
    scope, holds, held_ms = map(int, re.findall(r"hold_scope=(\d+) holds=(\d+) held_ms=(\d+)", seen)[-1])
    assert scope == HOLD_CGROUPS, seen
    return {"holds": holds, "held_s": held_ms / 1000,
            "target_rose_after_s": round(rose - urgent[0][0], 2), "targets_mib": [mib for _, mib in targets],
            "urgent_reports": [{"before_s": round(rose - at, 2), "available_mib": mib}
                               for at, mib in urgent if at < rose],
            "least_available_mib": min(mib for _, mib in urgent)}


@fact
@follows(None)
def installs():
    """Debian boots as dom0, installs the package, and systemd starts its services"""
    lab.boot([host])
    host.configure()
    host.sh("violin init --domain lab && systemctl enable --now violin")
    host.sh("violin env create web && violin env create batch")
    resumed()
    assert host.sh("systemctl is-active violin violin-agent").split() == ["active"] * 2
    return {"package": host.sh("dpkg-query -W -f '${Version}' violin")}


@fact
@follows(installs)
def burst():
    """in a guest with systemd, no swap and a full page cache, 8 processes take 2.5 times its memory, and live"""
    host.sh(f"truncate -s {WORKER_MIB}M /srv/data")
    start("worker", 4 * MEMORY, WORKER_MIB, vcpus=2, disks=["/srv/data"])
    idle = agent_cpu_pct("worker")
    inside("worker", "sleep 3600 </dev/xvda & dd if=/dev/xvda of=/dev/null bs=1M")  # cached only while it is open
    before = meminfo("worker")
    evicted = int(inside("worker", "grep pgsteal_file /proc/vmstat").split()[1])
    assert before["SwapTotal"] == 0 and evicted and before["Buffers"] > before["MemFree"], before

    watch("worker")
    gap("worker")
    seconds = take("worker", 3 * MEMORY)
    gaps = {"gap_s": gap("worker")}
    grown = growth()
    # The guest has the memory now, so this gap is the emulation's.
    take("worker", 3 * MEMORY)
    gaps["gap_when_grown_s"] = gap("worker")
    limits = inside("worker", "cd /sys/fs/cgroup/system.slice; cat */memory.high; grep high heartbeat*/memory.events")
    assert set(limits.split()) == {"max", "high", "0"}, f"the heartbeat was held, or a hold is left: {limits}"
    return {"cache_mib": before["Buffers"], "free_mib": before["MemFree"], "job_mib": 3 * MEMORY, "job_s": seconds,
            **gaps, **grown, "agent_idle_cpu_pct": idle}


@fact
@follows(installs)
def hotplug():
    """`guest set --max-memory` lets a running guest's job go beyond the boot maximum, and lasts over a reboot"""
    boot_max, job, new_max = MEMORY + 64, 2 * MEMORY, 4 * MEMORY
    start("grower", boot_max)
    domid = host.domid("grower")
    said = host.violin(f"guest set grower --max-memory {new_max}M")
    seconds = take("grower", job)
    assert host.domid("grower") == domid

    host.type("grower", "reboot -f")
    wait_for("it has booted again", lambda: host.guest_log("grower").count("DOMU-UP") == 2, 600)
    booted(host, "grower")
    assert guest(host, "grower")["max_mib"] == new_max
    return {"said": said, "boot_max_mib": boot_max, "job_mib": job, "job_s": seconds,
            "job_after_reboot_s": take("grower", job)}


@fact
@follows(installs)
def shares():
    """busy guests of 1 and 4 vCPUs get the shares that explain names, within 7 points"""
    return one_against_four(host, "web", "batch")
