#!/usr/bin/env python3
"""check_homes.py PROBE [FACT...]: volumes and files that a guest uses directly are moved while it writes to slow
storage. The kernel, LVM and QEMU are real, and the guest is home_probe. Debian's kernel runs in QEMU and sees this
machine's files read-only. homes.sh has the facts."""
import os
import re
import sys

from one_kernel import Machine

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../disks"))
import uml  # noqa: E402

FACTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "homes.sh")
MODULES = ["crc32c_generic", "dm-thin-pool", "virtio_pci", "9pnet_virtio", "9p"]
# LVM is unpacked and not installed, so that it stays away from this machine's own devices.
LVM = ["lvm2", "dmsetup", "libdevmapper-event1.02.1", "libdevmapper1.02.1"]
SCRIPT = r"""mkdir /host; mount -t 9p -o trans=virtio,version=9p2000.L,ro,cache=loose,msize=262144 host /host
mount -t tracefs trace /sys/kernel/tracing
for d in dev proc sys; do mount -o rbind /$d /host/$d; done
mkdir /tmp/kept; mount -o bind /host@BUILD@ /tmp/kept; mkdir /tmp/facts; cp /host@FACTS@ /tmp/facts/homes.sh
for d in tmp run usr/local/sbin; do mount -t tmpfs $d /host/$d; done
mkdir -p /host/run/build /host/run/lock /host/run/lvm.d /host/tmp/disks; ln -s /proc/self/fd /dev/fd
mount -o bind /tmp/kept /host/run/build; cp /tmp/facts/homes.sh /host/run
echo 'activation { udev_sync=0 udev_rules=0 monitoring=0 } global { thin_check_executable="" }
backup { backup=0 archive=0 } devices { obtain_device_list_from_udev=0 multipath_component_detection=0
filter=["a|^/dev/mapper/slow$|", "a|^/dev/loop1$|", "r|.*|"] }' >/host/run/lvm.d/lvm.conf
cat >/host/usr/local/sbin/lvm <<'END'
#!/bin/bash
lvm=/run/build/@LVM@
export LD_LIBRARY_PATH=$lvm/lib/x86_64-linux-gnu:$lvm/usr/lib/x86_64-linux-gnu
export LVM_SYSTEM_DIR=/run/lvm.d DM_DISABLE_UDEV=1 PATH=$lvm/sbin:$lvm/usr/sbin
exec "${0##*/}" "$@"
END
chmod +x /host/usr/local/sbin/lvm
for p in lvs vgs vgcreate lvcreate lvrename lvremove dmsetup; do ln -s lvm /host/usr/local/sbin/$p; done
PATH=/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin /bin/chroot /host /bin/bash /run/homes.sh /run/build/@ARGUMENTS@
"""


def main():
    probe = os.path.abspath(sys.argv[1])
    build = os.path.dirname(os.path.dirname(probe))
    with open(FACTS) as f:
        facts = sys.argv[2:] or re.findall(r"^([a-z0-9]+_\w+)\(\) \{$", f.read(), re.M)
    lvm = uml.unpack(os.path.join(build, "uml"), LVM)

    script = SCRIPT
    for word, value in {"BUILD": build, "FACTS": FACTS, "LVM": os.path.relpath(lvm, build),
                        "ARGUMENTS": " ".join([os.path.relpath(probe, build), *facts])}.items():
        script = script.replace(f"@{word}@", value)
    machine = Machine("homes")
    machine.build([], script, MODULES)
    lines = machine.run(1700, "-virtfs", "local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap")

    failed = [f for f in facts if "ok " + f not in lines]
    if failed:
        print("\n".join(lines))
    for fact in facts:
        print(f"  {'FAIL' if fact in failed else 'ok  '} {fact}")
    print(f"homes: {len(facts) - len(failed)} passed, {len(failed)} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
