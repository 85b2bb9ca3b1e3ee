"""node_images.py: the images from which check_jobs.py and bench_save.py make their nodes.

Two of them are cloud images with Open MPI and LAMMPS. GRUB for Xen boots Debian's kernel from them, and their root is
writable. A script stands in for cloud-init, for which an emulated guest would need an hour. It runs the parts of the
guest's own seed, so Violin prepares the head."""
import glob
import os
import shutil

from adapt_images import HEARTBEAT, LAB_SERVICE, UNITS, add_lammps, bootstrap
from images import CMDLINE, FEW_TICKS
from images_debian import ROOT, UNPACK, sh

GRUB = "/usr/lib/grub-xen/grub-i386-xen_pvh.bin"
BUSYBOX_ROOT = "adapt/busybox-node"
DEBIAN_PACKAGES = "systemd-sysv dbus udev kmod procps iproute2 openssh-server".split()
WORDS = CMDLINE.removesuffix(FEW_TICKS)  # Linux's timers are as Debian has them
# A kernel that loads modules often spins for its other vCPUs, which QEMU plays slowly. So those begin last.
LATE_VCPUS = WORDS + "loglevel=5 maxcpus=1"
ROOT_MODULES = "xen-blkfront crc32c_generic ext4".split()
SEED_MODULES = "vfat nls_cp437 nls_ascii".split()
FIND_ROOT = f"""#!/bin/sh -e
mount -t devtmpfs dev /dev
for module in {" ".join(ROOT_MODULES)}; do modprobe $module; done
until [ -b /dev/xvdb ]; do sleep 0.1; done
mount -t ext4 /dev/xvda /mnt
umount /dev
exec switch_root /mnt /init
"""
CLOUD_INIT = rf"""#!/bin/sh -e
for module in {" ".join(SEED_MODULES)}; do modprobe $module; done
mount -t vfat -o ro /dev/xvdb /mnt
sed -n '/^#!/,/^--violin-vendor-data/p' /mnt/vendor-data | sed '/^--violin-vendor-data/d' >/tmp/seed
umount /mnt
sh -e /tmp/seed
[ -d /run/systemd/system ] || /usr/local/share/violin/guest/violin-report </dev/null >/dev/null 2>&1 &
echo SEEDED
"""
DEBIAN_SHELL = """#!/bin/sh
exec <>/dev/hvc0 >&0 2>&0
echo DOMU-UP
while read -r line; do eval "$line"; done
"""


def share_spinner(images):
    """Builds a kernel, which is also a program for Linux, that only spins and that QEMU plays fast."""
    sh("gcc", "-O1", "-static", "-nostdlib", "-fno-pie", "-no-pie", "-Wl,-espin,--build-id=none", "-DNOPS=50000",
       "-o", images.share + "/spinner", f"{ROOT}/tests/xen/spinner.c")


def add_busybox(images, root):
    sh("cc", "-O2", "-static", "-s", "-o", root + "/bin/heartbeat", HEARTBEAT + ".c")
    images.busybox(root)
    images.guest_files(root)


def spinning_node(images):
    """Makes a ramdisk with busybox, a heartbeat and the spinner, and shares the plain kernel. Returns its name."""
    root = images.fresh("adapt/spinning-node")
    add_busybox(images, root)
    images.copy_modules(root, ["xen-netfront"])
    shutil.copy(images.share + "/spinner", root + "/bin")
    images.pack(root, images.share + "/spinning.cpio")
    shutil.copy(images.path("vmlinux"), images.share)  # which dom0 needn't unpack
    return "spinning.cpio"


def fetch_grub(images):
    folder = images.path("grub")
    if not os.path.exists(folder + GRUB):
        os.makedirs(folder, exist_ok=True)
        images.apt("download", "grub-xen-host", cwd=folder)
        sh("sh", "-ec", UNPACK, "sh", folder, *glob.glob(folder + "/*.deb"))
    return folder + GRUB


def add_boot_files(images, root, words):
    initrd = images.fresh("adapt/node-initrd")
    images.busybox(initrd)
    images.copy_modules(initrd, ROOT_MODULES)
    images.script(initrd, "init", FIND_ROOT)
    images.pack(initrd, initrd + ".cpio")

    os.makedirs(root + "/boot/grub")
    sh("zstd", "-q", initrd + ".cpio", "-o", root + "/boot/initrd")
    shutil.copy(f"{images.pkgs}/boot/vmlinuz-{images.kv}", root + "/boot/vmlinuz")
    images.script(root, "boot/grub/grub.cfg", f"linux /boot/vmlinuz {words}\ninitrd /boot/initrd\nboot\n")


def finish(images, root, name, mib, words, modules=()):
    """Adds what both images have, and packs the files. Returns the image's name."""
    add_lammps(images, root)
    images.copy_modules(root, ["xen-netfront", *SEED_MODULES, *modules])
    images.script(root, "bin/cloud-init", CLOUD_INIT)
    os.makedirs(root + "/etc/violin")
    images.script(root, "etc/violin/no-cluster", "")  # violin-cluster.py needs Python
    add_boot_files(images, root, words)

    sh("/sbin/mke2fs", "-q", "-F", "-t", "ext4", "-b", 4096, "-O", "^has_journal", "-d", root,
       os.path.join(images.share, name), f"{mib}M")
    shutil.copy(fetch_grub(images), images.share + "/grub")
    return name


def busybox_node(images):
    """Makes the cloud image that has only busybox beside NFS and a heartbeat. Its files stay in BUSYBOX_ROOT."""
    root, server = images.fresh(BUSYBOX_ROOT), bootstrap(images, "nfs", "extract", ["nfs-kernel-server"])
    for program in "exportfs", "rpc.mountd":
        server.copy_binary(root, f"{server.pkgs}/usr/sbin/{program}")
    add_busybox(images, root)
    return finish(images, root, "busybox.raw", 104, LATE_VCPUS + " report=no", ["nfsd", "nfsv4"])


def debian_node(images):
    """Makes the cloud image that has an installed Debian with systemd and sshd. Its console runs what is typed."""
    root = images.path("adapt", "debian-node-files")
    shutil.rmtree(root, ignore_errors=True)
    sh("cp", "-a", bootstrap(images, "debian-node", "minbase", DEBIAN_PACKAGES).pkgs, root)
    for unneeded in "usr/share/doc", "usr/share/locale", "usr/share/man", "var/cache/apt", "var/lib/apt":
        shutil.rmtree(os.path.join(root, unneeded))

    shutil.copy(images.path("pages"), root + "/bin")
    os.symlink("sbin/init", root + "/init")
    images.script(root, "etc/lab", DEBIAN_SHELL)
    with open(f"{root}{UNITS}/lab.service", "w") as unit:
        unit.write(LAB_SERVICE)
    sh("systemctl", "-q", "--root", root, "enable", "lab")
    sh("systemctl", "-q", "--root", root, "mask", "timers.target", "getty.target")
    return finish(images, root, "debian.raw", 320, WORDS + "net.ifnames=0")


def add_to(host, image):
    """Gives a host of a domain the image, and GRUB for Xen."""
    host.sh(f"mkdir -p {os.path.dirname(GRUB)}; cp /mnt/grub {GRUB}; violin image add /mnt/{image}")
