#!/usr/bin/env python3
"""bench_save.py: saving and restoring a guest on an emulated Xen host, beside `xl save` and `xl restore`.

MEMORY=1024 is the guests' MiB. CASES="idle full" and RATES="500" measure only those."""
import os
import re
import shlex
import sys

from report import ROOT, Report

sys.path.insert(0, os.path.join(ROOT, "tests", "xen"))
import adapt_images  # noqa: E402
from images import CMDLINE  # noqa: E402
from save_lab import IMAGES, Host, Lab  # noqa: E402

MIB = int(os.environ.get("MEMORY", 1024))
AIMS = {"idle": 0.2, "lammps": 0.5, "full": 1.05}
CASES = os.environ.get("CASES", " ".join(AIMS)).split()
RATES = os.environ.get("RATES", "500 2000").split()
FILLED_MIB = MIB - MIB // 8 - (96 if MIB > 512 else 64)  # the kernel needs the rest, and more for huge pages
ATOM_BYTES = 700  # that LAMMPS takes for each
CGROUP = "/sys/fs/cgroup/bench"
DEFINITIONS = {"s": "on the host's clock, which counts an instruction of Xen, dom0 or the guest as a nanosecond",
               "save": "`violin env stop --save`; or `xl save` and a sync of its file",
               "restore": "from `violin env start` or `xl restore`, with an empty page cache, until a command has run",
               "boot": "the same for a guest that was off; it has Debian's kernel, but only busybox",
               "dom0": "the most that processes and the page cache grew by during a save or a restore",
               "idle": "a program has filled all memory, and has ended",
               "lammps": "LAMMPS has about half of the memory",
               "full": "a program holds all memory, with bytes that don't compress"}


def limit_storage(host, mb_s):
    """Puts all of dom0's programs into a cgroup that reads and writes at most so fast."""
    host.sh(f"""[ -e {CGROUP} ] || {{
                    mount -t cgroup2 none /sys/fs/cgroup && mkdir {CGROUP}
                    echo +io +memory >/sys/fs/cgroup/cgroup.subtree_control
                    for pid in $(cat /sys/fs/cgroup/cgroup.procs); do echo $pid >{CGROUP}/cgroup.procs; done 2>/dev/null
                }}
                echo $(cat /sys/block/vda/dev) rbps={mb_s}000000 wbps={mb_s}000000 >{CGROUP}/io.max""")


def load(host, guest, case):
    """Programs are stopped afterwards, since they would share the host's one CPU with dom0."""
    if case == "idle":
        host.await_line(guest, f"pages {FILLED_MIB} | head -n 1; echo ended", r"pages \d+ 1 .*ended")
    elif case == "full":
        host.await_line(guest, f"pages {FILLED_MIB} >/dev/hvc0 &", r"pages \d+ 1 ")
        host.await_line(guest, "killall -STOP pages", "")
    else:
        cells = round((MIB / 2 * 2**20 / ATOM_BYTES / 4) ** (1 / 3))
        melt = adapt_images.MELT.replace("0 64 0 8 0 8", f"0 {cells} " * 3).replace("${steps}", "0")
        lines = shlex.join([*melt.splitlines(), "shell grep VmRSS /proc/$PPID/status", "shell killall -STOP lmp"])
        host.await_line(guest, f"printf '%s\\n' {lines} >/tmp/melt", "")
        said = host.await_line(guest, "HOME=/ /usr/bin/orterun --allow-run-as-root --mca plm_rsh_agent rsh -n 1 "
                                      "lmp -in /tmp/melt -log none -nocite </dev/null >/dev/hvc0 2>&1 &",
                               r"VmRSS:\s*(\d+)")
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


def compare(host, report, case, ramdisk):
    """`xl` gets a guest of its own, since Violin would start one of its guests again."""
    words = "rootfstype=ramfs" if case == "lammps" else ""
    host.make_node(case, MIB, ramdisk, words)
    if case == "idle":
        host.violin(f"env stop {case} --force")
        boot_s, _ = measured(host, f"violin env start {case} && answers {case}-1")
        report.add(case, "violin", "boot", "s", [boot_s])
    load(host, case + "-1", case)
    own = play(host, report, case, "violin", f"violin env stop {case} --save",
               f"violin env start {case} && answers {case}-1", host.saved_mib)
    host.violin(f"env remove {case} --force --yes")

    host.xl_create("twin", f'name = "twin"\ntype = "pvh"\nkernel = "{IMAGES}/vmlinux"\nmemory = {MIB}\n'
                           f'ramdisk = "{IMAGES}/{ramdisk}"\nextra = "{CMDLINE} {words}"\nvif = ["bridge=twins"]\n')
    host.await_boot("twin")
    load(host, "twin", case)
    xl = play(host, report, case, "xl", "xl save twin /var/lib/twin && sync /var/lib/twin",
              "xl restore /var/lib/twin && answers twin", lambda: int(host.sh("du -m /var/lib/twin").split()[0]))
    host.sh("xl destroy twin; rm /var/lib/twin; : | tee /var/log/xen/console/*")

    for rate, metric in ((rate, metric) for rate in RATES for metric in ("save", "restore")):
        report.add(f"{case}, {rate} MB/s", "violin / xl", metric, f"aim {AIMS[case]}",
                   [round(own[rate][metric] / xl[rate][metric], 2)])


def main():
    Host.guests_mib = MIB
    Host.disk_cache = "unsafe"  # or this machine's own drive would set the rate
    lab = Lab(os.environ["VIOLIN"], "bench-save")
    (host,) = lab.hosts
    ramdisks = {case: adapt_images.mpi_guest(lab.images) if case == "lammps" else "domu.cpio" for case in CASES}
    report = Report("save")
    report.notes = {"definitions": DEFINITIONS, "guest_mib": MIB}

    host.begin(*set(ramdisks.values()))
    host.sh("ip link add twins up type bridge")
    for case in CASES:
        compare(host, report, case, ramdisks[case])
    report.write()


if __name__ == "__main__":
    main()
