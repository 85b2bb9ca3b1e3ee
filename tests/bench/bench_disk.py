#!/usr/bin/env python3
"""A disk's copy over a long line: its time beside plain TCP, what it costs the guest's writes, and the way back.

One Debian kernel in QEMU is both hosts, with one CPU, and netem on loopback is the line. Its clock counts instructions,
one a nanosecond, so that neither the emulation nor this machine's load shows. Both copies are compared after each move.
MIB (160) is the disk's size, and ONLY takes the lines that have this text in their name."""
import json
import os
import sys

from report import ROOT, Report

sys.path.insert(0, os.path.join(ROOT, "tests", "xen"))
from one_kernel import Machine  # noqa: E402

MIB = int(os.environ.get("MIB", "160"))
LINES = {"100 Mbit/s, 40 ms": "delay 20ms rate 100mbit", "1 Gbit/s, 40 ms": "delay 20ms rate 1gbit"}
UNITS = {"whole_s": "s", "sent_mb": "MB", "median_us": "µs", "p99_us": "µs"}
# Memory that answers after 0.2 ms, like an SSD.
VOLUME_MIB = 32
VOLUME = f"""rmmod null_blk; modprobe null_blk nr_devices=0; mount -t configfs config /sys/kernel/config
mkdir /sys/kernel/config/nullb/nullb0 /dev/lasting; cd /sys/kernel/config/nullb/nullb0
for s in size={VOLUME_MIB} memory_backed=1 irqmode=2 completion_nsec=200000 power=1; do echo ${{s#*=}} >${{s%=*}}; done
cd /; ln -s /dev/nullb0 /dev/lasting/volume
"""


def main():
    lines = {name: netem for name, netem in LINES.items() if os.environ.get("ONLY", "") in name}
    script = "".join(f"/bin/tc qdisc replace dev lo root netem limit 10000 {netem} && echo 'line: {name}' &&\n"
                     f"copy_cost /tmp/disks {MIB} && copy_cost /tmp/disks {VOLUME_MIB} /dev/lasting/volume\n"
                     for name, netem in lines.items())
    machine, report = Machine("disk"), Report("disk")
    machine.build([ROOT + "/build/tests/copy_cost", machine.images.pkgs + "/sbin/tc"], VOLUME + script,
                  ["sch_netem", "null_blk"])
    # With ERMS the kernel copies by `rep movsb`, which would count as an instruction for each byte.
    said = machine.run(3000, "-cpu", "max,erms=off", "-icount", "shift=0,sleep=off")
    if said.count("measured") != 2 * len(lines):
        sys.exit("\n".join(said) + "\na run has failed")

    for text in said:
        if text.startswith("line: "):
            line = text.removeprefix("line: ")
        elif text.startswith("{"):
            row = json.loads(text)
            report.add(f"{line}: {row['case']}", row["system"], row["metric"], UNITS[row["metric"]], [row["value"]])
    report.notes.update(kernel=machine.images.kv, disk_mib=MIB)
    report.write()


if __name__ == "__main__":
    main()
