"""one_kernel.py: Debian's kernel in QEMU, without Xen, which runs a script with some programs and powers off."""
import os, shutil, subprocess

from images import Images
from xenlab import die_with_parent

MODULES = ["loop", "dm-mod", "dm-mirror", "dm-delay", "nbd"]
BEGIN = """#!/bin/busybox sh
export PATH=/bin
mount -t proc proc /proc; mount -t sysfs sysfs /sys; mount -t devtmpfs dev /dev; mount -t tmpfs -o size=600m tmpfs /tmp
for m in {modules}; do modprobe $m || echo "modprobe $m failed"; done
mkdir /tmp/disks
ip link set lo up
"""


class Machine:
    def __init__(self, name):
        self.name, self.images = name, Images(name)
        with self.images.locked():
            self.images.download()

    def build(self, programs, script, modules=()):
        images, modules = self.images, [*MODULES, *modules]
        with images.locked():
            root = images.fresh("b-" + self.name)
            for p in [images.pkgs + "/bin/kmod", *programs]:
                images.copy_binary(root, os.path.abspath(p), "/bin/" + os.path.basename(p))
            os.symlink("kmod", root + "/bin/modprobe")
            images.busybox(root)
            images.copy_modules(root, modules)
            images.script(root, "init", BEGIN.format(modules=" ".join(modules)) + script + "poweroff -f\n")
            images.pack(root, images.path(self.name + ".cpio"))
            shutil.rmtree(root)

    def run(self, seconds, *options):
        """What the machine said, by lines. It is in build/xen/NAME.log meanwhile."""
        kernel, log = f"{self.images.pkgs}/boot/vmlinuz-{self.images.kv}", self.images.path(self.name + ".log")
        subprocess.run(["qemu-system-x86_64", "-accel", "tcg", "-m", "1536", "-nodefaults", "-display", "none",
                        "-no-reboot", "-serial", "file:" + log, "-kernel", kernel, "-initrd", self.images.path(self.name + ".cpio"),
                        "-append", "console=ttyS0 loglevel=3 panic=-1 mitigations=off audit=0 random.trust_cpu=1", *options],
                       stdin=subprocess.DEVNULL, timeout=seconds, preexec_fn=die_with_parent, check=True)
        with open(log, errors="replace") as f:
            return f.read().splitlines()
