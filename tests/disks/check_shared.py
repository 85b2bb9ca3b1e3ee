#!/usr/bin/env python3
"""check_shared.py BUILD [TEST…]: the steps of xen/shared/ with real NFS, LVM, multipath and DRBD, in user-mode Linux.

One kernel plays both hosts, each with caches of its own: it mounts an export twice, has two paths to one SCSI disk,
and connects two DRBD devices to each other. The tests are in shared_cases.py."""
import os
import shlex
import sys

import uml

PACKAGES = ["drbd-utils", "lvm2", "nfs-kernel-server", "libaio1", "libdevmapper-event1.02.1", "libedit2",
            "libevent-core-2.1-7", "libwrap0"]
SECONDS = 900
SCRIPT = """exec 2>&1
cp -a /etc /run/etc; mount --bind /run/etc /etc
for folder in {needed}; do mkdir -p "/run/seen$folder"; mount --bind "$folder" "/run/seen$folder"; done
mkdir -p /run/seen/var; mount --rbind /run/seen/var /var  # empty, but for a clone that lies there
mount -t tmpfs tools /usr/local/sbin
mkdir -p /var/lib/drbd /var/lib/nfs/v4recovery /var/lock /var/run /etc/lvm
export PATH=/usr/local/sbin:$PATH:{tools}/sbin:{tools}/usr/sbin:{tools}/lib/drbd
export LD_LIBRARY_PATH={tools}/lib/x86_64-linux-gnu:{tools}/usr/lib/x86_64-linux-gnu
for program in lib/drbd/drbdadm-84 lib/drbd/drbdsetup-84 sbin/lvchange; do
    wrapper=/usr/local/sbin/$(basename $program -84)
    printf '#!/bin/sh\\n%s\\n' "PATH=$PATH LD_LIBRARY_PATH=$LD_LIBRARY_PATH exec {tools}/$program"' "$@"' >$wrapper
    chmod +x $wrapper
done
ip link set lo up; hostname here
{cases}
"""


def main(build, *chosen):
    build = os.path.abspath(build)
    cases = os.path.join(os.path.dirname(os.path.abspath(__file__)), "shared_cases.py")
    command = ["env", f"PROBE={build}/tests/shared_probe", sys.executable, "-B", cases, *chosen]
    script = SCRIPT.format(tools=uml.unpack(build + "/uml", PACKAGES), cases=shlex.join(command),
                           needed=shlex.join([os.path.dirname(os.path.dirname(cases)), build]))

    def is_last(line):
        return line.startswith("shared_cases: ")

    lines = uml.run(uml.unpack(build + "/uml", ["user-mode-linux"]), script, SECONDS, is_last=is_last)
    print("\n".join(lines[next((i for i, line in enumerate(lines) if line.startswith(("ok ", "FAIL"))), 0):]))
    return 0 if is_last(lines[-1]) and lines[-1].endswith(" 0 failed") else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
