#!/usr/bin/env python3
"""What a standby copy costs a guest's writes, beside one copy and DRBD's protocol C. RUNS=3.

One Debian kernel in QEMU is both hosts, with one CPU, and with files in memory as disks. Its clock counts instructions, one a
nanosecond, so that neither the emulation nor this machine's load shows. Violin encrypts, and DRBD doesn't. So DRBD
runs a second time, through the kernel's IPsec tunnel with AES-256-GCM, which is Violin's cipher, too."""
import glob, json, os, re, sys

from report import ROOT, Report

sys.path.insert(0, os.path.join(ROOT, "tests", "xen"))
from images_debian import sh
from one_kernel import Machine

MIB, RUNS = 16, int(os.environ.get("RUNS", "3"))
LINES = {"no delay": "true", "0.2 ms round trip": "/bin/tc qdisc add dev lo root netem delay 100us"}
MODULES = ["crc32c_generic", "drbd", "sch_netem", "aesni-intel", "gcm", "drbg", "seqiv", "xfrm_user", "esp4"]
# The devices 0 and 1 are a pair, and so are 2 and 3. The device N has the address 127.0.1.N+1.
TUNNEL = f"""for i in xfrm policy; do echo 0 >/proc/sys/net/ipv4/conf/lo/disable_$i; done
for i in route_localnet accept_local; do echo 1 >/proc/sys/net/ipv4/conf/lo/$i; done
for i in 3 4; do
    ends="src 127.0.1.$i dst 127.0.1.$((7 - i))"
    /bin/ip xfrm state add $ends proto esp spi 0x10$i mode tunnel aead 'rfc4106(gcm(aes))' 0x{"5a" * 35}0$i 128
    for way in in out; do /bin/ip xfrm policy add $ends dir $way tmpl $ends proto esp mode tunnel; done
done
"""
DRBD = f"""mkdir -p /var/lock /var/lib/drbd /var/run/drbd
for i in 0 1 2 3; do
    truncate -s {MIB + 1}M /tmp/drbd$i; losetup /dev/loop$i /tmp/drbd$i
    drbdmeta --force $i v08 /dev/loop$i internal create-md
    drbdsetup-84 new-resource r$i; drbdsetup-84 new-minor r$i $i 0
    drbdsetup-84 attach $i /dev/loop$i /dev/loop$i internal
    drbdsetup-84 connect r$i 127.0.1.$((i + 1)):7800 127.0.1.$(((i ^ 1) + 1)):7800 --protocol=C
done
for i in $(seq 60); do [ $(grep -c cs:Connected /proc/drbd) = 4 ] || sleep 1; done
for i in 0 2; do drbdsetup-84 new-current-uuid $i --clear-bitmap; sleep 1; drbdsetup-84 primary $i; done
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
    cost = f"standby_cost /tmp/disks {MIB} {RUNS} /dev/drbd0 /dev/drbd2"
    script = "".join(f"{setup} && echo 'line: {name}' && {cost} && cat /proc/drbd\n" for name, setup in LINES.items())
    tools = [machine.images.pkgs + "/sbin/tc", machine.images.pkgs + "/bin/ip", *drbd_tools(machine.images)]
    machine.build([ROOT + "/build/tests/standby_cost", *tools],
                  TUNNEL + DRBD + script + "/bin/ip -s xfrm state\n", MODULES)
    # With ERMS the kernel copies by `rep movsb`, which would count as an instruction for each byte.
    said = machine.run(3000, "-cpu", "max,erms=off", "-icount", "shift=0,sleep=off")
    if sum("Connected ro:Primary/Secondary ds:UpToDate/UpToDate C" in text for text in said) != 2 * len(LINES):
        sys.exit("\n".join(said) + "\na run has failed, or DRBD wasn't connected")
    if not any(int(n) > MIB << 20 for n in re.findall(r"(\d+)\(bytes\), \d+\(packets\)", "\n".join(said))):
        sys.exit("\n".join(said) + "\nDRBD's writes didn't go through the tunnel")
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
