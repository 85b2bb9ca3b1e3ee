"""operate_cloud.py: guests that `env create` makes from a cloud image or a disc, on real Xen. See check_operate.py.

The image is a small qcow2 file with its own kernel and boot loaders. In place of cloud-init, for which an emulated
guest would need an hour, its init reads the seed. check_cloud.py has the real cloud-init."""
import json
import os
import re
import shutil
from typing import Any

from facts import booted, fact, follows, found, running, wait_for
from images import CMDLINE
from images_debian import Debian, sh
from xenlab import JUMBO, OBSERVE, XenLab

PACKAGES = "genisoimage grub-xen-host ovmf qemu-utils".split()
FILES = "/usr/lib/grub-xen/grub-i386-xen_pvh.bin /usr/share/ovmf/OVMF.fd".split()
MODULES = "xen-blkfront vfat nls_cp437 nls_ascii".split()
KEY = f"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI{'A' * 43} operator@lab"
IMAGE_MIB = 14
INIT = r"""#!/bin/sh
export PATH=/bin
mount -t proc proc /proc; mount -t sysfs sysfs /sys; mount -t devtmpfs dev /dev
for m in @MODULES@; do modprobe $m; done
seed() {
    until device=$(findfs LABEL=CIDATA); do sleep 1; done
    mount -t vfat -o ro $device /mnt
    echo "SEED $(cat /mnt/meta-data | tr -d '\n') $(cat /mnt/network-config | tr -d '\n') END"
    sh -e /mnt/vendor-data
    umount /mnt
}
exec </dev/hvc0 >/dev/hvc0 2>&1
echo "BOOTED $(grep -o 'loader=[a-z]*' /proc/cmdline) $(cat /sys/block/xvda/size) END"
seed
/usr/local/share/violin/guest/violin-report 60 &
while read -r line; do eval "$line"; done
""".replace("@MODULES@", " ".join(MODULES))
# What a BIOS runs of the disc: it writes Ds to the first serial port for ever.
#   mov dx, 0x3f8; mov al, 'D'; again: out dx, al; sti; hlt; jmp again
DISC_CODE = bytes.fromhex("baf803" "b044" "ee" "fb" "f4" "ebfb").ljust(2048, b"\0")
lab: Any = None  # the XenLab, once a fact runs


def make_lab(program):
    global lab
    lab = XenLab(program, 2, "cloud", mtu=JUMBO)
    Extras(lab.images).build()
    return lab


class Extras(Debian):
    """The image, the disc, and what dom0 needs for them: all in /mnt/cloud there."""

    def __init__(self, images):
        super().__init__(images.path("cloud"), 12, PACKAGES)
        self.share = os.path.join(images.share, "cloud")

    def tool(self, program, *words):
        libs = self.pkgs + "/usr/lib/x86_64-linux-gnu"
        return sh(libs + "/ld-linux-x86-64.so.2", "--library-path", libs, self.pkgs + program, *words)

    def build(self):
        self.download()
        shutil.rmtree(self.share, ignore_errors=True)
        os.makedirs(self.share)
        self.image()

        root = self.path("b-disc")
        os.makedirs(root, exist_ok=True)
        with open(root + "/code", "wb") as f:
            f.write(DISC_CODE)
        self.tool("/usr/bin/genisoimage", "-quiet", "-b", "code", "-no-emul-boot", "-o", self.share + "/disc.iso", root)

        root = self.fresh("b-dom0")
        self.copy_binary(root, self.pkgs + "/usr/bin/qemu-img")
        sh("cp", "-L", "--parents", *(f.lstrip("/") for f in FILES), root, cwd=self.pkgs)
        sh("tar", "-cf", self.share + "/dom0.tar", "-C", root, "usr")

    def image(self):
        root = self.fresh("b-initrd")
        self.busybox(root)
        self.copy_modules(root, MODULES)
        self.script(root, "init", INIT)
        self.pack(root, self.path("initrd"))

        root, raw = self.path("b-image"), self.path("image.raw")
        shutil.rmtree(root, ignore_errors=True)
        os.makedirs(root + "/boot/grub")
        shutil.copy(f"{self.pkgs}/boot/vmlinuz-{self.kv}", root + "/vmlinuz")
        shutil.copy(self.path("initrd"), root)
        self.script(root, "boot/grub/grub.cfg", f"linux /vmlinuz {CMDLINE} loader=grub\ninitrd /initrd\nboot\n")
        self.script(root, "syslinux.cfg", f"DEFAULT vmlinuz initrd=initrd {CMDLINE} loader=syslinux\n")

        tools = {"PATH": f"{self.pkgs}/usr/bin:{self.pkgs}/usr/sbin:/usr/bin:/bin"}
        sh("rm", "-f", raw)
        sh("mkfs.fat", "-C", raw, IMAGE_MIB << 10, env=tools)
        sh("mcopy", "-s", "-i", raw, *os.listdir(root), "::", env=tools, cwd=root)
        sh("syslinux", "--install", raw, env=tools)
        self.tool("/usr/bin/qemu-img", "convert", "-f", "raw", "-O", "qcow2", raw, self.share + "/small.qcow2")


def host_of(name):
    return next(h for h in lab.hosts if h.domid(name))


def seeds(host, name):
    """Each meta-data and network-config that the guest has printed there."""
    return [(json.loads(meta), json.loads(network))
            for meta, network in re.findall(r"SEED (\{.*?\}) (\{.*\}) END", host.guest_log(name))]


def create(words):
    """libxl gives the script of a disk 40 s, which is too short while this machine is very busy."""
    lab.hosts[0].sh(f"for n in 1 2 3; do violin env create {words} 2>/root/said && exit 0; "
                    "grep -q 'because of timeout' /root/said || break; sleep 20; done; cat /root/said; exit 1", 3600)


def shorten_scripts(host):
    """Those of two disks and a card run at once, and on a slow machine need more than libxl's 40 s. So they don't
    look for other users of a disk."""
    host.sh("cd /etc/xen/scripts; sed -i 's/^ *check_device_sharing \"$dev\".*//' block")


def boots(env, loader, options=""):
    """Makes a guest from the image. Returns its host and its seed."""
    name = env + "-1"
    create(f"{env} --guests 1 --cloud small:16M --ssh-key /root/key.pub --network 10.9.0.0/24 --memory 128 {options}")
    host = host_of(name)
    (meta, network), = wait_for(f"{name} finds its seed", lambda: seeds(host, name), 900, every=5)
    assert f"BOOTED loader={loader} {16 << 11} END" in host.guest_log(name), host.guest_log(name)

    config = json.loads(host.sh(f"xl list -l {name}"))[0]["config"]
    card, = network["config"]
    assert meta["local-hostname"] == name and meta["public-keys"] == [KEY], meta
    assert meta["instance-id"] == config["c_info"]["uuid"], meta
    assert card["mac_address"] == config["nics"][0]["mac"] and card["subnets"][0]["address"] == "10.9.0.11/24", card
    booted(host, name)
    return host, (meta, network)


def serial(host, name):
    """What the guest writes to its serial port in a few seconds."""
    port = f"$(xenstore-read /local/domain/{host.domid(name)}/serial/0/tty)"
    return host.sh(f"stty -F {port} raw -echo; timeout 10 cat {port}", check=False)


@fact
@follows(None)
def cloud_hosts():
    """Two hosts have qemu-img, GRUB for Xen and UEFI firmware, and one of them has a cloud image and a disc"""
    lab.boot(lab.hosts)
    for h in lab.hosts:
        h.sh("tar -xf /mnt/cloud/dom0.tar -C /")
        h.configure(images=[], **OBSERVE)
    found(*lab.hosts)
    lab.hosts[0].sh(f"echo '{KEY}' >/root/key.pub; violin image add /mnt/cloud/small.qcow2 --name small && "
                    "violin image add /mnt/cloud/disc.iso")


@fact
@follows(cloud_hosts)
def cloud_guest_finds_its_seed():
    """A guest made with --cloud boots its own kernel by the BIOS, finds its seed, and runs the reporter from there"""
    host, (meta, _) = boots("web", "syslinux")
    assert json.loads(host.sh("xl list -l web-1"))[0]["config"]["c_info"]["type"] == "hvm"
    return {"instance_id": meta["instance-id"]}


def roots_processes(host, name):
    """The command lines of those that serve the guest. The kernel's threads have none."""
    lines = host.sh("for p in /proc/[0-9]*; do echo $(stat -c %u $p) $(tr '\\0' ' ' <$p/cmdline); done 2>/dev/null")
    assert re.search(r"^0 .*xenconsoled", lines, re.M), lines
    return re.findall(rf"^0 .*(?:-xen-domid {host.domid(name)}\b|{name}).*", lines, re.M)


@fact
@follows(cloud_hosts)
def owners_cloud_guest_migrates():
    """An owner's guest boots its own kernel by GRUB, has the same seed on the other host, and no process as root"""
    for h in lab.hosts:
        shorten_scripts(h)
    source, seed = boots("app", "grub", "--type pvh --max-memory 128")
    target = next(h for h in lab.hosts if h is not source)
    assert "covers: app-1" in lab.hosts[0].violin("env grant app --owner ada --ssh-key /root/key.pub")
    assert not roots_processes(source, "app-1")
    source.violin(f"migrate app-1 {target.name}")
    wait_for("it runs there", lambda: running(lab.hosts, "app-1") == [target.name], 900)

    target.type("app-1", "seed")
    assert wait_for("it reads its seed there", lambda: seeds(target, "app-1")) == [seed]
    assert not roots_processes(target, "app-1")


@fact
@follows(cloud_hosts)
def emulated_pc_stays_the_operators():
    """A guest whose QEMU runs as root gets no owner, and its screen is only reached through `guest screen`"""
    for h in lab.hosts:
        shorten_scripts(h)
    create("pc --guests 1 --cdrom disc.iso --disk 4M --memory 64")
    host = host_of("pc-1")
    assert roots_processes(host, "pc-1")
    assert "as root" in lab.hosts[0].violin("env grant pc --owner ada --ssh-key /root/key.pub 2>&1", check=False)
    assert ":59" not in host.sh("ss -ltn")
    assert "RFB 003" in host.sh("timeout 90 violin guest screen pc-1 --port 6000 >/dev/null 2>&1 & "
                                "socat -T 30 -u TCP:127.0.0.1:6000,retry=60 -")


@fact
@follows(cloud_hosts)
def disc_boots():
    """A guest whose disk is empty boots its disc, with Viridian, and starts again after that was ejected"""
    create("new --guests 1 --cdrom disc.iso --disk 4M --memory 64")
    wait_for("the disc's program runs", lambda: "DDD" in serial(host_of("new-1"), "new-1"), 600)

    def config():
        return json.loads(host_of("new-1").sh("xl list -l new-1"))[0]["config"]

    def discs():
        return [k.get("pdev_path") or None for k in config()["disks"] if k.get("is_cdrom")]
    assert config()["b_info"]["type.hvm"]["viridian"] == "True", config()
    host = host_of("new-1")
    assert host.json("guest eject new-1")["ejected"] and discs() == [None], config()
    host.violin("guest stop new-1 --force")
    host.violin("guest start new-1")
    assert discs() == [None], config()


@fact
@follows(cloud_hosts)
def uefi_starts():
    """A guest with --firmware uefi is handed to OVMF"""
    # Some time into OVMF, the QEMU that emulates the host fails an assertion in tcg_handle_interrupt(). So the guest is
    # paused before that, and check_cloud.py boots by UEFI without Xen.
    for h in lab.hosts:
        h.sh("xl set-parameters guest_loglvl=all; "
             "(until xl dmesg | grep -q 'Invoking OVMF'; do sleep 1; done; xl pause efi-1) "
             ">/dev/null 2>&1 </dev/null &")
    create("efi --guests 1 --firmware uefi --disk 4M --memory 160")
    wait_for("Xen's loader starts OVMF", lambda: "Invoking OVMF" in host_of("efi-1").sh("xl dmesg"), 600)
