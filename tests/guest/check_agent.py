#!/usr/bin/env python3
"""check_agent.py BUILD [TEST…]: plays agent_cases.py in user-mode Linux, whose cgroups and sysctls are its own.
With SUITE=freeze it plays freeze_cases.py."""
import os
import shlex
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "disks"))
import uml  # noqa: E402

SUITE = os.environ.get("SUITE", "agent") + "_cases"
SCRIPT = """exec 2>&1
modprobe -d /run/kernel -a zram lzo-rle minix
mkdir /dev/pts /dev/xen; mount -t devpts pts /dev/pts; mount -t tmpfs t /etc/sysctl.d
mount -t cgroup2 none /sys/fs/cgroup; echo +memory >/sys/fs/cgroup/cgroup.subtree_control
DM_DISABLE_UDEV=1 SEED={seed} AGENT={build}/violin-report {cases}
"""


def main(build, *chosen):
    build = os.path.abspath(build)
    script = SCRIPT.format(build=build, seed=int(os.environ.get("SEED") or 1),
                           cases=shlex.join([sys.executable, "-B", f"{HERE}/{SUITE}.py", *chosen]))
    lines = uml.run(uml.unpack(build + "/uml", ["user-mode-linux"]), script, 1500,
                    is_last=lambda line: line.startswith(f"{SUITE}: "))
    good = lines[-1].endswith(" 0 failed")
    print("\n".join(line for line in lines if not good or line.startswith(("ok ", "SEED=", f"{SUITE}: "))))
    return 0 if good else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
