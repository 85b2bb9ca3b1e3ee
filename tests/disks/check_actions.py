#!/usr/bin/env python3
"""check_actions.py BUILD [TEST…]: what operators do to disks between Violin's commands, in user-mode Linux.

Each test of action_cases.py gets a kernel of its own, with real LVM, loop devices and qemu-nbd. With SUITE=pool, they
are those of pool_cases.py."""
import concurrent.futures
import os
import re
import shlex
import subprocess
import sys

import uml

SUITE = os.environ.get("SUITE", "action") + "_cases"
CASES = os.path.join(os.path.dirname(os.path.abspath(__file__)), SUITE + ".py")
PACKAGES = ["lvm2", "dmsetup", "libaio1", "libdevmapper-event1.02.1", "libedit2", "thin-provisioning-tools"]
SECONDS = int(os.environ.get("CASE_SECONDS", 400))
SCRIPT = """exec 2>&1
modprobe -d /run/kernel dm-thin-pool
rm /dev/tty?* # each LVM command looks at all of /dev
for folder in /usr/local/sbin /media; do mount -t tmpfs -o mode=755,size=300m t $folder; done
mkdir /run/lock /run/lvm.d /media/0 /media/1 /media/one /media/two /media/mnt
cat >/run/lvm.d/lvm.conf <<END
activation {{ udev_sync=0 udev_rules=0 monitoring=0 reserved_memory=512 }}
global {{ thin_check_executable="" use_aio=0 io_memory_size=2048 }}
backup {{ backup=0 archive=0 }}
devices {{ obtain_device_list_from_udev=0 multipath_component_detection=0 filter=["a|^/dev/loop[67]|", "a|/pv.$|",
           "r|.*|"] }}
END
for program in lvm lvs lvcreate lvrename lvremove lvchange lvconvert lvextend vgs vgchange vgcreate vgextend dmsetup \
        thin_dump thin_repair thin_restore thin_delta; do
    cat >/usr/local/sbin/$program <<END
#!/bin/sh
export LD_LIBRARY_PATH={tools}/lib/x86_64-linux-gnu:{tools}/usr/lib/x86_64-linux-gnu
LVM_SYSTEM_DIR=/run/lvm.d DM_DISABLE_UDEV=1 PATH={tools}/sbin:{tools}/usr/sbin exec $program "\\$@"
END
    chmod +x /usr/local/sbin/$program
done
PATH=/usr/local/sbin:$PATH {case}
"""


def xen_tools(build):
    """Unpacks Xen's stores and scripts, and builds what they need to run without Xen."""
    version = subprocess.check_output(["pkg-config", "--modversion", "xenlight"], text=True).rpartition(".")[0]
    root = uml.unpack(build + "/uml", ["xen-utils-" + version, "xen-utils-common", "xenstore-utils"])
    source = os.path.join(os.path.dirname(CASES), "without_xen.c")
    subprocess.run(["cc", "-shared", "-fPIC", "-o", root + "/without_xen.so", source], check=True)
    return root


def main(build, *chosen):
    build = os.path.abspath(build)
    kernel, tools = uml.unpack(build + "/uml", ["user-mode-linux"]), uml.unpack(build + "/uml", PACKAGES)
    with open(CASES) as f:
        names = chosen or re.findall(r"^@test\ndef (\w+)", f.read(), re.M)
    env = [f"PROBE={build}/tests/action_probe", f"AGENT={build}/violin-report"]
    if SUITE == "xenstore_cases":
        env += ["XEN_TOOLS=" + xen_tools(build)]

    def play(number, name):
        case = shlex.join(["env", *env, sys.executable, "-B", CASES, name])
        lines = uml.run(kernel, SCRIPT.format(tools=tools, case=case), SECONDS, number,
                        lambda line: line.startswith(SUITE + ": "))
        good = lines[-1] == SUITE + ": 1 passed, 0 failed"
        print("\n".join([line for line in lines if line.startswith("ok ")] if good else [*lines[-30:-1], name]),
              flush=True)
        return good

    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        results = list(pool.map(play, range(len(names)), names))
    print(f"{SUITE}: {sum(results)} passed, {results.count(False)} failed")
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
