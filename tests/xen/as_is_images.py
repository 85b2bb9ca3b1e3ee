"""as_is_images.py: what hosts and guests have that were there before Violin: LVM, QEMU's disk tools, pygrub, GRUB for
Xen and NAT in dom0; and guests without the reporter, which boot from their own disks.

All of it is below build/xen/as-is, so the other checks' hosts stay as small as they are."""
import glob
import hashlib
import os
import shutil

import as_is_qemu
import images_dom0
from images import CMDLINE, libraries
from images_debian import Debian, sh

PACKAGES = "genisoimage grub-xen-host lvm2 ncurses-base qemu-utils".split()
PROGRAMS = """/sbin/lvm /sbin/dmsetup /bin/dd /bin/mount /bin/umount /usr/bin/qemu-img /usr/bin/qemu-nbd
/usr/bin/python3.11 /usr/sbin/nft""".split()
LVM_COMMANDS = "lvchange lvcreate lvremove lvrename lvs pvs vgchange vgcreate vgs".split()
MODULES = "virtio_scsi sd_mod nf_conntrack nft_ct nft_chain_nat nft_masq nft_nat".split()
# These hosts have no udev, so LVM makes its links itself.
LVM_CONF = """activation { udev_sync=0 udev_rules=0 monitoring=0 }
devices { obtain_device_list_from_udev=0 }
backup { backup=0 archive=0 }
"""
UNUSED_PYTHON = "test pydoc_data asyncio email unittest xml* http multiprocessing config-* _codecs_* _test*".split()
PYGRUB_USER, PYGRUB_UID = "xen-pygrub", 989

BOOT_MIB = 20  # what a guest boots from is at the start of its first disk
GUEST_MODULES = "xen-netfront xen-blkfront ata_piix sr_mod".split()
GUEST_INIT = r"""#!/bin/sh
# Words of the command line: ip4=10.0.0.5/24  gw=10.0.0.1  writes=xvda+20,xvdb (for blocks.c)  disc=1.
# It answers talk.c on port 7000, and runs the lines that are typed at its console.
export PATH=/bin
mount -t proc proc /proc; mount -t sysfs sysfs /sys; mount -t devtmpfs dev /dev
for w in $(cat /proc/cmdline); do case $w in ip4=*|gw=*|writes=*|disc=*) eval "$w";; esac; done
device() { until [ -e /sys/class/$2/$1 ]; do sleep 1; done; }
for m in xen-netfront xen-blkfront ${disc:+ata_piix sr_mod}; do modprobe $m; done
device eth0 net; ip addr add $ip4 dev eth0; ip link set eth0 up
[ -n "$gw" ] && ip route add default via $gw
talk serve 7000 >/dev/null &
for d in $(echo $writes | tr , ' '); do device ${d%+*} block; blocks /dev/$d 2 >/dev/hvc0 2>&1 & done
while read -r line; do sh -c "$line"; done </dev/hvc0
while :; do sleep 60; done
"""
MENUS = {
    "menu.lst": "default 0\ntimeout 0\n\ntitle guest\nroot (hd0,0)\nkernel /boot/vmlinuz {}\ninitrd /boot/initrd\n",
    "grub.cfg": "set timeout=0\nmenuentry guest {{\n\tlinux /boot/vmlinuz {}\n\tinitrd /boot/initrd\n}}\n",
}


class AsIsImages(Debian):
    def __init__(self, images):
        """images: the lab's images.Images, already built."""
        super().__init__(images.path("as-is"), 12, PACKAGES + as_is_qemu.PACKAGES)
        self.images, self.share = images, os.path.join(images.share, "as-is")
        os.makedirs(self.share, exist_ok=True)

    def build(self):
        """Saved hosts are lost whenever this makes dom0 anew, so it goes by the sources' contents, not their times."""
        self.download()
        program = os.path.join(self.images.share, self.images.shared_program(12))
        here = os.path.dirname(os.path.abspath(__file__))
        sources = (f"{here}/{f}" for f in ("as_is_images.py", "images_dom0.py", "blocks.c", "talk.c"))
        made_of = sh("cat", *sources) + libraries(program) + CMDLINE
        stamp = self.path("made-" + hashlib.sha256(made_of.encode()).hexdigest()[:16])
        if os.path.exists(stamp) and os.path.exists(self.path("stamp")):
            return
        for old in glob.glob(self.path("made-*")):
            os.unlink(old)

        self.dom0(program)
        self.guest()
        sh("touch", stamp, self.path("stamp"))

    def tool(self, program, *words):
        """Runs a program of the unpacked packages."""
        libs = self.pkgs + "/usr/lib/x86_64-linux-gnu"
        return sh(libs + "/ld-linux-x86-64.so.2", "--library-path", libs, self.pkgs + program, *words)

    # ---- hosts ----

    def dom0(self, program):
        root = images_dom0.files(self, program, [])
        for p in PROGRAMS:
            if os.path.islink(link := f"{root}/bin/{os.path.basename(p)}"):  # busybox's
                os.unlink(link)
            self.copy_binary(root, self.pkgs + p)
        for name in LVM_COMMANDS:
            os.symlink("lvm", f"{root}/sbin/{name}")
        os.makedirs(root + "/etc/lvm")
        self.script(root, "etc/lvm/lvm.conf", LVM_CONF)
        self.copy_modules(root, MODULES)
        os.makedirs(root + "/usr/lib/grub-xen")
        shutil.copy(self.pkgs + "/usr/lib/grub-xen/grub-i386-xen_pvh.bin", root + "/usr/lib/grub-xen")
        self.pygrub(root)
        self.pack(root, self.path("dom0.cpio"))

    def pygrub(self, root):
        xen, python = f"/usr/lib/xen-{self.xen}", "/usr/lib/python3.11"
        os.symlink("python3.11", root + "/usr/bin/python3")
        shutil.copy(f"{self.pkgs}{xen}/bin/pygrub", f"{root}{xen}/bin/")
        for folder in (xen + "/lib", "/lib/terminfo", python):
            shutil.copytree(self.pkgs + folder, root + folder, symlinks=True,
                            ignore=shutil.ignore_patterns(*UNUSED_PYTHON))
        for pattern in (python + "/*/_curses.*", python + "/*/_ctypes.*", xen + "/lib/**/ext2fs*/fsimage.so"):
            self.copy_binary(root, glob.glob(self.pkgs + pattern, recursive=True)[0])  # for their libraries
        # An emulated host would need a minute for this.
        self.tool("/usr/bin/python3.11", "-m", "compileall", "-q", "--invalidation-mode", "unchecked-hash",
                  root + python, f"{root}{xen}/lib/python")
        for file, rest in (("passwd", f"{PYGRUB_UID}::/:/bin/false"), ("group", "")):
            with open(f"{root}/etc/{file}", "a") as f:
                f.write(f"{PYGRUB_USER}:x:{PYGRUB_UID}:{rest}\n")

    # ---- guests ----

    def guest(self):
        root = self.fresh("b-guest")
        self.busybox(root)
        self.copy_modules(root, GUEST_MODULES)
        for program in ("talk", "blocks"):
            shutil.copy(self.images.path(program), root + "/bin/")
        self.script(root, "sbin/poweroff", "#!/bin/sh\nexec /bin/busybox poweroff -f\n")
        self.script(root, "init", GUEST_INIT)
        self.pack(root, os.path.join(self.share, "initrd"))
        shutil.copy(f"{self.pkgs}/boot/vmlinuz-{self.kv}", os.path.join(self.share, "vmlinuz"))
        sh("sh", "-c", 'gzip -4n <"$1" >"$2"', "sh", self.path("vmlinux"), os.path.join(self.share, "vmlinux.gz"))

    def grub_disk(self, name, menu, kernel, words):
        """Makes an ext4 file system with a menu for pygrub or GRUB. Returns its path in dom0."""
        root, image = self.fresh("b-disk"), os.path.join(self.share, name)
        os.makedirs(root + "/boot/grub")
        shutil.copy(os.path.join(self.share, kernel), root + "/boot/vmlinuz")
        shutil.copy(os.path.join(self.share, "initrd"), root + "/boot/initrd")
        self.script(root, "boot/grub/" + menu, MENUS[menu].format(f"{CMDLINE} {words}"))
        sh("/sbin/mke2fs", "-q", "-F", "-t", "ext4", "-O", "^has_journal", "-N", 64, "-d", root, image, f"{BOOT_MIB}M")
        return "/mnt/as-is/" + name

    def bios_disk(self, name, words):
        """The same with SYSLINUX, which a BIOS boots."""
        image, menu = os.path.join(self.share, name), self.path("syslinux.cfg")
        with open(menu, "w") as f:
            f.write(f"DEFAULT guest\nLABEL guest\nLINUX vmlinuz\nINITRD initrd\nAPPEND {CMDLINE} {words}\n")
        if os.path.exists(image):
            os.unlink(image)
        tools = {"PATH": f"{self.pkgs}/usr/bin:{self.pkgs}/usr/sbin:/usr/bin:/bin"}
        sh("mkfs.fat", "-C", image, BOOT_MIB << 10, env=tools)
        sh("mcopy", "-i", image, f"{self.share}/vmlinuz", f"{self.share}/initrd", menu, "::", env=tools)
        sh("syslinux", "--install", image, env=tools)
        return "/mnt/as-is/" + name

    def disc(self, name):
        """Makes a small ISO image. Returns its path in dom0."""
        self.tool("/usr/bin/genisoimage", "-quiet", "-no-pad", "-o", os.path.join(self.share, name),
                  self.path("syslinux.cfg"))
        return "/mnt/as-is/" + name
