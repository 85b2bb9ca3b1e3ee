#!/usr/bin/env python3
"""bench_save.py: saving and restoring a Debian node on an emulated Xen host, beside `xl save` and `xl restore`.

MEMORY=1024 is the node's MiB. CASES="idle full" and RATES="500" measure only those."""
import itertools
import os
import re
import shlex
import sys

from report import ROOT, Report

sys.path.insert(0, os.path.join(ROOT, "tests", "xen"))
import node_images  # noqa: E402
from adapt_images import MELT  # noqa: E402
from facts import wait_for  # noqa: E402
from save_lab import Host, Lab  # noqa: E402

MIB = int(os.environ.get("MEMORY", 1024))
AIMS = {"idle": 0.2, "lammps": 0.5, "full": 1.05}
CASES = [case for case in AIMS if case in os.environ.get("CASES", case).split()]
RATES = os.environ.get("RATES", "500 2000").split()
NODE = "job-1"
ATOM_BYTES = 350  # that LAMMPS takes for each
FILL = "pages $(awk '/MemFree/ { print int($2 / 1024) - 96 }' /proc/meminfo)"  # the kernel keeps the rest free
CGROUP = "/sys/fs/cgroup/bench"
DEFINITIONS = {"s": "on the host's clock, which counts an instruction of Xen, dom0 or the guest as a nanosecond",
               "save": "`violin env stop --save`; or `xl save` and a sync of its file",
               "restore": "from `violin env start` or `xl restore`, with an empty page cache, until a command has run",
               "boot": "the same for a node that was off: GRUB, Linux, systemd and sshd, but no cloud-init",
               "dom0": "the most that processes and the page cache grew by during a save or a restore",
               "idle": "a program has filled all memory, and has ended",
               "lammps": "LAMMPS has about half of the memory",
               "full": "a program holds all memory, with bytes that don't compress",
               "any": "`xl` writes every page as it is, so it is measured once, on the same node after the last case"}


def limit_storage(host, mb_s):
    """Puts all of dom0's programs into a cgroup that reads and writes at most so fast."""
    host.sh(f"""[ -e {CGROUP} ] || {{
                    mount -t cgroup2 none /sys/fs/cgroup && mkdir {CGROUP}
                    echo +io +memory >/sys/fs/cgroup/cgroup.subtree_control
                    for pid in $(cat /sys/fs/cgroup/cgroup.procs); do echo $pid >{CGROUP}/cgroup.procs; done 2>/dev/null
                }}
                echo $(cat /sys/block/vda/dev) rbps={mb_s}000000 wbps={mb_s}000000 >{CGROUP}/io.max""")


def load(host, case):
    """Programs are stopped afterwards, since they would share the host's one CPU with dom0."""
    if case == "idle":
        host.await_line(NODE, f"{FILL} | head -n 1; echo ended", r"pages \d+ 1 .*ended")
    elif case == "full":
        host.await_line(NODE, f"kill -KILL $(pidof lmp orterun); wait; sleep 1; {FILL} &", r"pages \d+ 1 ")
        host.await_line(NODE, "kill -STOP $!; echo stopped", "stopped")
    else:
        cells = round((MIB / 2 * 2**20 / ATOM_BYTES / 4) ** (1 / 3))
        melt = MELT.replace("0 64 0 8 0 8", f"0 {cells} " * 3).replace("${steps}", "0")
        lines = shlex.join([*melt.splitlines(), "shell sh /tmp/stop"])
        host.await_line(NODE, f"printf '%s\\n' {lines} >/tmp/melt; "
                              "echo 'p=$(pidof lmp); grep VmRSS /proc/$p/status; kill -STOP $p' >/tmp/stop", "")
        said = host.await_line(NODE, "HOME=/ /usr/bin/orterun --allow-run-as-root --mca plm_rsh_agent rsh -n 1 "
                                     "lmp -in /tmp/melt -log none -nocite </dev/null &", r"VmRSS:\s*(\d+) kB")
        print(f"LAMMPS has {int(said[1]) // 1024} MiB", flush=True)


def measured(host, script):
    """Returns the seconds that the script takes, and the MiB that it needs in dom0."""
    host.sh("sync; echo 1 >/proc/sys/vm/drop_caches; : >/tmp/free; : | tee /var/log/xen/console/*; "
            "setsid bash -c 'echo $$ >/tmp/watcher; exec 9<> <(:); while :; do "
            "{ read; read -r line; } </proc/meminfo; echo $line; read -t 0.1 -u 9; done' >/tmp/free 2>&1 & sleep 0.2")
    took = host.seconds(script)
    free_kb = [int(kb) for kb in re.findall(r"MemFree: (\d+)", host.sh("kill $(cat /tmp/watcher); cat /tmp/free"))]
    return took, (free_kb[0] - min(free_kb)) // 1024


def play(host, report, case, system, save, restore, file_mib):
    """Returns the seconds of saving and of restoring for each rate."""
    seconds = {}
    for rate in RATES:
        limit_storage(host, rate)
        saving, mib, restoring = measured(host, save), file_mib(), measured(host, restore)
        figures = ("save", "s", saving[0]), ("restore", "s", restoring[0]), ("file", "MiB", mib), \
            ("dom0", "MiB", max(saving[1], restoring[1]))
        for metric, unit, value in figures:
            report.add(f"{case}, {rate} MB/s", system, metric, unit, [value])
        print(case, rate, system, figures, flush=True)
        seconds[rate] = {"save": saving[0], "restore": restoring[0]}
    return seconds


def boot_node(host):
    """Makes the node, and returns the seconds that its boot takes."""
    image = node_images.debian_node(host.lab.images)
    host.begin()
    node_images.add_to(host, image)
    host.violin(f"env create job --guests 1 --cloud {image} --type pvh --memory {MIB} --network 10.9.0.0/24")
    host.sh(f"violin env stop job --timeout 1s; xl destroy {NODE}")  # GRUB ignores the request
    wait_for("it is stopped", lambda: host.violin("env stop job"))

    seconds, _ = measured(host, f"violin env start job && says {NODE} DOMU-UP")
    host.await_line(NODE, "stty -echo; ip addr add 10.9.0.11/24 dev eth0; ip link set eth0 up; cloud-init", "SEEDED")
    return seconds


def play_violin(host, report, case):
    load(host, case)
    return play(host, report, case, "violin", "violin env stop job --save",
                f"violin env start job && answers {NODE}", host.saved_mib)


def play_xl(host, report):
    """Violin ends first, since it would start the node again."""
    host.stop()
    return play(host, report, "any", "xl", f"xl save {NODE} /var/lib/node && sync /var/lib/node",
                f"xl restore -e /var/lib/node && answers {NODE}",
                lambda: int(host.sh("du -m /var/lib/node").split()[0]))


def main():
    Host.guests_mib, Host.settings = MIB, {}
    Host.disk_cache = "unsafe"  # or this machine's own drive would set the rate
    (host,) = Lab(os.environ["VIOLIN"], "bench-save", calm=False).hosts
    report = Report("save")
    report.notes = {"definitions": DEFINITIONS, "guest_mib": MIB}

    boot_s = boot_node(host)
    report.add("idle", "violin", "boot", "s", [boot_s])
    own = {case: play_violin(host, report, case) for case in CASES}
    xl = play_xl(host, report)

    for case, rate in itertools.product(CASES, RATES):
        name, seconds = f"{case}, {rate} MB/s", own[case][rate]
        for metric in seconds:
            report.add(name, "violin / xl", metric, f"aim {AIMS[case]}", [round(seconds[metric] / xl[rate][metric], 2)])
        if case == "idle":
            report.add(name, "violin / boot", "restore", "aim 0.1", [round(seconds["restore"] / boot_s, 2)])
    report.write()


if __name__ == "__main__":
    main()
