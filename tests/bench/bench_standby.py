#!/usr/bin/env python3
"""What a standby copy costs a guest's writes, beside one copy and DRBD's protocol C. RUNS=3.

One Debian kernel in QEMU is both hosts, with one CPU, and with files in memory as disks. Its clock counts instructions, one a
nanosecond, so that neither the emulation nor this machine's load shows. Violin encrypts, and DRBD doesn't."""
import glob, json, os, sys

from report import ROOT, Report

sys.path.insert(0, os.path.join(ROOT, "tests", "xen"))
from images_debian import sh
from one_kernel import Machine

MIB, RUNS = 16, int(os.environ.get("RUNS", "3"))
LINES = {"no delay": "true", "0.2 ms round trip": "/bin/tc qdisc add dev lo root netem delay 100us"}
DRBD = f"""mkdir -p /var/lock /var/lib/drbd /var/run/drbd
for i in 0 1; do
    truncate -s {MIB + 1}M /tmp/drbd$i; losetup /dev/loop$i /tmp/drbd$i
    drbdmeta --force $i v08 /dev/loop$i internal create-md
    drbdsetup-84 new-resource r$i; drbdsetup-84 new-minor r$i $i 0
    drbdsetup-84 attach $i /dev/loop$i /dev/loop$i internal
    drbdsetup-84 connect r$i 127.0.0.1:780$i 127.0.0.1:780$((1 - i)) --protocol=C
done
for i in $(seq 60); do [ $(grep -c cs:Connected /proc/drbd) = 2 ] || sleep 1; done
drbdsetup-84 new-current-uuid 0 --clear-bitmap; sleep 1; drbdsetup-84 primary 0
"""


def drbd_tools(images):
    """They are unpacked, not installed."""
    folder = images.path("drbd")
    if not os.path.exists(folder + "/root"):
        os.makedirs(folder, exist_ok=True)
        os.chdir(folder)
        images.apt("download", "drbd-utils")
        sh("dpkg-deb", "-x", glob.glob("*.deb")[0], "root")
    return [next(p for p in glob.glob(f"{folder}/root/**/{name}", recursive=True) if not os.path.islink(p))
            for name in ("drbdmeta", "drbdsetup-84")]


def main():
    machine, report, runs = Machine("standby"), Report("standby"), {}
    script = "".join(f"{setup} && echo 'line: {name}' && standby_cost /tmp/disks {MIB} {RUNS} /dev/drbd0 && cat /proc/drbd\n"
                     for name, setup in LINES.items())
    machine.build([ROOT + "/build/tests/standby_cost", machine.images.pkgs + "/sbin/tc", *drbd_tools(machine.images)],
                  DRBD + script, ["crc32c_generic", "drbd", "sch_netem"])
    # With ERMS the kernel copies by `rep movsb`, which would count as an instruction for each byte.
    said = machine.run(3000, "-cpu", "max,erms=off", "-icount", "shift=0,sleep=off")
    if sum("Connected ro:Primary/Secondary ds:UpToDate/UpToDate C" in text for text in said) != len(LINES):
        sys.exit("\n".join(said) + "\na run has failed, or DRBD wasn't connected")
    for text in said:
        if text.startswith("line: "):
            line = text.removeprefix("line: ")
        elif text.startswith("{"):
            run = json.loads(text)
            runs.setdefault((f"{line}: {run['load']}", run["system"]), []).append(run)
    for key, metric, unit in (("rate", "writes", "1/s"), ("median", "latency", "µs"), ("p99", "latency, 99 %", "µs")):
        for (case, system), of in runs.items():
            report.add(case, system, metric, unit, [run[key] for run in of])
    report.notes["kernel"] = machine.images.kv
    report.write()


if __name__ == "__main__":
    main()
