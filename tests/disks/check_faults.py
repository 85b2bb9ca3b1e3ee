#!/usr/bin/env python3
"""check_faults.py BUILD [WORDS]: two agents copy a disk over real device mapper, loop and nbd while their storage ails.

fault_probe plays each fault in each phase, and damage_probe what else may be wrong. flush_probe watches the
caches under a hold, resume_probe kills agents, and successor_probe replaces a standby. Then faults are put into the
program, most of which it once had, and the cases must find each. With WORDS, only the cases that have them in
their name are played, and all that they say is shown. SEED=1 chooses what the guests do. SAMPLE=3 plays every
third case of fault_probe, without pools or old faults; a multiple of 5 would meet only one kind of fault.

POOL=1 plays fault_probe between two pools instead, and POOL=2/8 the second of eight parts of that."""
import concurrent.futures
import json
import os
import shlex
import subprocess
import sys

import uml
from check_actions import PACKAGES, SCRIPT

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
SEED = int(os.environ.get("SEED", "1"))
KERNELS = 4  # at once; they often wait
SECONDS = 1500  # for one of them; a case that hangs ends it much sooner
POOL_SECONDS = 7200
CASES = 540
SAMPLE = int(os.environ.get("SAMPLE", "1"))
POOL_CASES = "migration, in sync: lasting write error"  # without POOL; LVM makes each take ten seconds
NOT_MET = "fault not met"
ENDS = ("the probe has ended", "the probe gives up", '{"failed"')

MIRROR = '"core 2 %u nosync 2 %u:%u 0 %u:%u 0 1 handle_errors"'
# With each of them, the agent looks at its mirrors only now and then, as it did.
LOOKS_LATE = "xen/disks/kernel/guard.c", "{.fd = g->events,", "{.fd = -1,"
# A name; the words of the cases that must find it; a file, a text in it, and what takes its place.
OLD_FAULTS = [
    ("a bad sector makes the copy run backwards", "migration, copying: lasting read error at the source",
     "xen/disks/kernel/routes.c", MIRROR, '"core 1 %u 2 %u:%u 0 %u:%u 0 2 handle_errors keep_log"'),
    ("after a read error the guest reads the other copy", "return trip, comparing: lasting read error at the source",
     "xen/disks/kernel/routes.c", "divide(r, own, writes, own,", "divide(r, writes, writes, own,"),
    ("a failed flush under a hold is forgotten", "while it holds: passing failed flush at the source",
     "xen/disks/kernel/routes.c", "to[ROUTE_WRITES], to[ROUTE_FLUSHES],", "to[ROUTE_WRITES], to[ROUTE_WRITES],"),
    ("a failed write is hidden from the guest", "migration, in sync: lasting write error at the source, volume",
     "xen/disks/kernel/routes.c", MIRROR, MIRROR.replace("1 handle_errors", "2 handle_errors keep_log")),
    ("writes that didn't wait for the line are forgotten", "outrun by its guest: passing stall at the source",
     "xen/disks/copy/relay.c", "each(arg, region);", "(void)each, (void)arg;"),
    ("the destination leaves zeros out", "return trip, in sync: passing stall at the source",
     "xen/disks/copy/serve.c", "zeros_write(s->disk, s->to->thin, q->offset, q->length, s->scratch)", "true"),
]

# Debian's udev with its own rules.
UDEV = """mkdir -p /run/udev/rules.d /run/disks
for rules in 55-dm 60-persistent-storage 60-persistent-storage-dm; do
    cp "$(find {root} -name $rules.rules)" /run/udev/rules.d
done
{install}
PATH={root}/bin:{root}/usr/bin:$PATH
ln -s "$(command -v udevadm)" /run/systemd-udevd; /run/systemd-udevd --daemon
"""
# After the disk is mirrored, it names the devices on which it has found something.
UDEV_MIRRORS = """{probe} /run/disks 4 'udevadm trigger -s block && udevadm settle && udevadm info -e |
    sed -n "/^N: /h; /^E: ID_FS_TYPE=.\\|^E: ID_PART_TABLE_TYPE=./ {{ g; s/^N:/found:/p }}"'
"""
# Disks outside the folder, each with a file system that has its name. Those of the host have no record.
UDEV_OUTSIDE = """ln -s /run/disks /run/violin-disks; cd /run
for name in adopted home 'with blank' mapped volume vg-violin.a.1.disk host-file host-volume; do
    mke2fs -q -F -L "$name" "$name" 1M
done
for record in 'below /run/adopted' 'home file /run/home' 'below /run/with blank' 'below /dev/mapper/mapped' \\
        'below /dev/vg/volume' 'below ' 'below /run/host' 'home lvm /dev/vg/host-volume'; do
    echo "$record" >"$(mktemp -p disks XXXXXX.disk)"
done
for name in adopted home 'with blank' host-file; do losetup -f "/run/$name"; done
for name in mapped volume vg-violin.a.1.disk host-volume; do
    echo "below /run/$name" >"$(mktemp -p disks XXXXXX.disk)"
    dmsetup --noudevsync create $name --table "0 2048 linear $(losetup --show -f /run/$name) 0"
done
losetup -f /dev/dm-2
echo 'ENV{DM_NAME}=="*volume", ENV{DM_VG_NAME}="vg", ENV{DM_LV_NAME}="$env{DM_NAME}"' >udev/rules.d/56-lvm.rules
udevadm control --reload; udevadm trigger -s block; udevadm settle
udevadm info -e | sed -n 's/^E: ID_FS_LABEL=/found: /p'
echo the probe has ended
"""


class Lab:
    def __init__(self, build):
        self.build = os.path.abspath(build)
        self.kernel = uml.unpack(self.build + "/uml", ["user-mode-linux"])
        self.udev = uml.unpack(self.build + "/uml", ["udev", "dmsetup"])

    def play(self, cpu, program, *words, ends=ENDS, pool=False):
        """The cases that a probe has played, and its console. A probe that doesn't get to its end is a bad case."""
        script = shlex.join([program, *map(str, words)])
        if pool:
            script = SCRIPT.format(tools=uml.unpack(self.build + "/uml", PACKAGES), case="POOL=1 " + script)
        lines = uml.run(self.kernel, script, POOL_SECONDS if pool else SECONDS, cpu,
                        lambda line: any(end in line for end in ends))
        cases = [json.loads(line) for line in lines if line.startswith('{"scenario"')]
        if "the probe has ended" not in lines:
            last = " / ".join(line for line in lines[-8:] if line)
            cases.append({"scenario": os.path.basename(program), "good": False, "why": "it ended early: " + last})
        return cases, lines

    def probe(self, name):
        return f"{self.build}/tests/{name}_probe"

    def with_changes(self, name, changes, probe="fault"):
        """Builds a probe with texts replaced. $LINK is the compiler with its options, and $LIBS follows."""
        program, sources = f"{self.build}/uml/{name}", []
        for file, old, new in changes:
            with open(os.path.join(ROOT, file)) as f:
                text = f.read()
            assert text.count(old) == 1, f"{file} doesn't have `{old}` once"
            sources.append(f"{program}-{os.path.basename(file)}")
            with open(sources[-1], "w") as f:
                f.write(text.replace(old, new))
        subprocess.run([*shlex.split(os.environ["LINK"]), "-o", program, *sources,
                        f"{self.build}/obj/tests/unit/xen/disks/tool_{probe}_probe.o", self.build + "/libviolin.a",
                        *shlex.split(os.environ["LIBS"])], cwd=ROOT, check=True)
        return program

    def run_udev(self, with_rules, script):
        install = f"cp {ROOT}/deploy/violin.rules /run/udev/rules.d/58-violin.rules" if with_rules else ""
        script = UDEV.format(root=self.udev, install=install) + script
        return uml.run(self.kernel, script, SECONDS, 1, lambda line: any(end in line for end in ENDS))

    def keeps_udev_from_others(self):
        found = sorted(line.split()[1] for line in self.run_udev(True, UDEV_OUTSIDE) if line.startswith("found: "))
        return {"scenario": "udev reads the host's disks, and none that a record names",
                "good": found == ["host-file", "host-volume"], "why": f"it finds {found}"}

    def found_by_udev(self, with_rules):
        """The kinds of devices, or None if the probe has failed."""
        lines = self.run_udev(with_rules, UDEV_MIRRORS.format(probe=self.probe("udev")))
        kinds = {line.split()[1].translate(str.maketrans("", "", "0123456789-")) for line in lines if "found: " in line}
        return sorted(kinds) if "the probe has ended" in lines else None

    def keeps_udev_away(self):
        without, with_rules = self.found_by_udev(False), self.found_by_udev(True)
        return {"scenario": "udev reads no guest's disk",
                "good": {"loop", "nbd", "nbdp"} <= set(without or ()) and with_rules == [],
                "why": f"it finds {with_rules}, and without Violin's rules {without}"}

    def find_old_fault(self, number):
        """Only the judge's finding counts, and no probe that hangs or ends early."""
        name, words, *change = OLD_FAULTS[number]
        program = self.with_changes(f"old-fault-{number}", [change, LOOKS_LATE])
        cases, _ = self.play(number, program, SEED, 0, 1, words, ends=(*ENDS, '"good": false'))
        found = [c["why"] for c in cases if not c["good"] and not c["why"].startswith(("it hangs", "it ended early"))]
        return {"scenario": "put back: " + name, "good": bool(found), "why": found[0] if found else "no case finds it"}


def show(case):
    print(f"{'  ok ' if case['good'] else 'FAIL '} {case['scenario']}{case['why'] and ': '}{case['why']}", flush=True)


def play_some(lab, words):
    cases = []
    for name, *arguments in ["fault", SEED, 0, 1], ["damage"], ["flush"], ["resume", SEED], ["successor"]:
        played, lines = lab.play(0, lab.probe(name), *arguments, words)
        print("\n".join(lines))
        cases += played
    return cases


def judge_unmet(matrix):
    """A fault that nothing meets proves nothing. Only a host that doesn't read can't meet its bad sectors."""
    unmet = [c for c in matrix if NOT_MET in c["why"]]
    for case in unmet:
        case["good"] = "read error at the destination" in case["scenario"]
    return unmet


def play_pools(lab, words=""):
    part, _, parts = os.environ["POOL"].partition("/")
    cases, lines = lab.play(int(part), lab.probe("fault"), SEED, int(part) - 1, parts or 1, words, pool=True)
    judge_unmet(cases)
    if not all(case["good"] for case in cases):
        print("\n".join(lines))
    for case in cases:
        show(case)
    return cases


def play_all(lab):
    with concurrent.futures.ThreadPoolExecutor(KERNELS + 1) as pool:
        parts = [pool.submit(lab.play, n, lab.probe("fault"), SEED, n * SAMPLE, KERNELS * SAMPLE)
                 for n in range(KERNELS)]
        probes = [pool.submit(lab.play, 0, lab.probe("damage")), pool.submit(lab.play, 0, lab.probe("flush")),
                  pool.submit(lab.play, 1, lab.probe("resume"), SEED), pool.submit(lab.play, 0, lab.probe("successor"))]
        if SAMPLE == 1:
            probes.append(pool.submit(lab.play, 1, lab.probe("fault"), SEED, 0, 1, POOL_CASES, pool=True))
        udev = [pool.submit(lab.keeps_udev_away), pool.submit(lab.keeps_udev_from_others)]
        old = [pool.submit(lab.find_old_fault, n) for n in range(len(OLD_FAULTS)) if SAMPLE == 1]
        matrix = [case for part in parts for case in part.result()[0]]
        others = [case for probe in probes for case in probe.result()[0]]
        others += [single.result() for single in [*udev, *old]]

    unmet = judge_unmet(matrix)
    wanted = 2 * len(range(0, CASES // 2, SAMPLE))  # a passing and a lasting fault go together
    if len(matrix) != wanted:
        others.append({"scenario": "all cases are played", "good": False, "why": f"{len(matrix)} of {wanted}"})

    for case in [c for c in matrix if not c["good"]] + others:
        show(case)
    print(f"  {len(matrix)} cases of a fault in a phase, SEED={SEED}; in {len(unmet)} the destination never read its "
          "bad sectors")
    return matrix + others


def main():
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    lab = Lab(sys.argv[1])
    play = play_pools if os.environ.get("POOL") else play_some if sys.argv[2:] else play_all
    cases = play(lab, *sys.argv[2:])
    failed = sum(not case["good"] for case in cases)
    print(f"disk-faults: {len(cases) - failed} passed, {failed} failed")
    return 1 if failed or not cases else 0


if __name__ == "__main__":
    sys.exit(main())
