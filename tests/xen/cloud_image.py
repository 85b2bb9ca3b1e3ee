"""cloud_image.py [RELEASE]: an image like Debian's `genericcloud`, made from Debian's packages and saved as qcow2.

Debian's debian-cloud-images-packages names its packages, and its own update-grub writes its menu. No package has the
settings, so SETTINGS states those of the published images. The image also has Open MPI, and knows
nothing of Violin. No loop device is needed. The image is kept below build/ until this file changes."""
import glob
import hashlib
import os
import shutil
import struct
import sys

from images import FEW_TICKS, SAME_ADDRESSES
from images_debian import NAMES, ROOT, Debian, install_system, sh

RELEASE = 13
# Debian lists the packages of all its images together. These are only in images for other clouds and for real machines.
OF_OTHER_IMAGES = """amazon-ec2-utils awscli azure-vm-utils chrony google-compute-engine-oslogin google-guest-agent
hyperv-daemons linux-image-amd64 python3-boto waagent""".split()
UNLISTED = "init systemd-resolved systemd-timesyncd iproute2 e2fsprogs fdisk".split()  # but in the published images
FOR_TESTS = ["openmpi-bin"]

SECTOR, MIB = 512, 1 << 20
CORE_AT, ESP_AT, ROOT_AT, SIZE_MIB = 1, 2, 18, 1536  # in MiB. The root comes last, so that it can grow.
ROOT_UUID, ROOT_PART, ESP_PART = (f"0c10d000-0000-4000-8000-00000000000{n}" for n in (1, 2, 3))
PARTITIONS = f"""label: gpt
p1: start={ROOT_AT}MiB, type=4F68BCE3-E8CD-4DB1-96E7-FBCAF984B709, uuid={ROOT_PART}
p14: start={CORE_AT}MiB, size={ESP_AT - CORE_AT}MiB, type=21686148-6449-6E6F-744E-656564454649
p15: start={ESP_AT}MiB, size={ROOT_AT - ESP_AT}MiB, type=uefi, uuid={ESP_PART}
"""
SETTINGS = {
    "/etc/fstab": f"PARTUUID={ROOT_PART} / ext4 rw,discard,errors=remount-ro,x-systemd.growfs 0 1\n"
                  f"PARTUUID={ESP_PART} /boot/efi vfat defaults 0 0\n",
    "/etc/default/grub.d/10_cloud.cfg": "GRUB_DISABLE_LINUX_UUID=true\nGRUB_DISABLE_LINUX_PARTUUID=\nGRUB_TIMEOUT=0\n",
    "/etc/default/locale": "LANG=C.UTF-8\n",
    "/etc/machine-id": "",
    "/etc/hostname": "localhost\n",
}
# The published images lack these settings. They save time under emulation, and let systemd wait for slow devices.
FOR_EMULATION = {
    "/etc/default/grub.d/90_emulation.cfg":
        f'GRUB_CMDLINE_LINUX_DEFAULT="mitigations=off cryptomgr.notests {FEW_TICKS} {SAME_ADDRESSES}"\n',
    "/etc/systemd/system.conf.d/emulation.conf": "[Manager]\nDefaultDeviceTimeoutSec=1h\nDefaultTimeoutStartSec=1h\n",
}
# update-grub asks grub-probe about the root's device, which doesn't exist yet. This script answers in its place.
PROBE = f"""#!/bin/sh
case "$* " in
*"=device "*) echo PARTUUID={ROOT_PART} ;;
*"=fs_uuid "*) echo {ROOT_UUID} ;;
*"=partuuid "*) echo {ROOT_PART} ;;
*"=compatibility_hint "*) echo hd0,gpt1 ;;
*"=fs "*) echo ext2 ;;
*"=partmap "*) echo gpt ;;
esac
"""
UPDATE_GRUB = 'mount --bind "$1/tmp/probe" "$1/usr/sbin/grub-probe"; grub_mkrelpath=echo chroot "$1" update-grub'
GRUB_MODULES = "part_gpt ext2 search configfile normal linux"
FIND_ROOT = f"search --fs-uuid --set=root {ROOT_UUID}\nset prefix=($root)/boot/grub\nnormal\n"
# Where GRUB's boot sector names the core's first sector, and where that names the second.
CORE_POINTER, REST_POINTER, BOOT_CODE = 0x5c, 0x1f4, 440


def write(path, text):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w") as f:
        f.write(text)


def published_packages(debian):
    """Returns the packages of Debian's genericcloud image for amd64."""
    debian.update()
    debian.apt("download", "debian-cloud-images-packages", cwd=debian.dir)
    deb, = glob.glob(debian.path("debian-cloud-images-packages_*.deb"))
    listed = [item.split()[0] for item in sh("dpkg-deb", "--field", deb, "Depends").split(",")]
    return [name for name in listed if name not in OF_OTHER_IMAGES] + UNLISTED


def install(debian, root, more):
    install_system(root, debian.release, published_packages(debian) + more,
                   *(f"--dpkgopt=path-exclude=/usr/share/{name}/*" for name in ("doc", "locale", "man/*")))


def configure(root):
    for path, text in (SETTINGS | FOR_EMULATION).items():
        write(root + path, text)
    os.makedirs(root + "/boot/efi", exist_ok=True)
    sh("sh", "-c", 'rm -f "$1"/etc/ssh/ssh_host_*', "sh", root)
    sh("chroot", root, "systemctl", "enable", "systemd-networkd")

    write(root + "/tmp/early.cfg", FIND_ROOT)
    for platform, more in (("i386-pc", ["biosdisk"]), ("x86_64-efi", [])):
        shutil.copytree(f"{root}/usr/lib/grub/{platform}", f"{root}/boot/grub/{platform}", dirs_exist_ok=True,
                        ignore=shutil.ignore_patterns("monolithic"))
        sh("chroot", root, "grub-mkimage", "-O", platform, "-c", "/tmp/early.cfg", "-p", "/boot/grub",
           "-o", "/tmp/" + platform, *GRUB_MODULES.split(), *more)

    write(root + "/tmp/probe", PROBE)
    os.chmod(root + "/tmp/probe", 0o755)
    sh("unshare", "--mount", "sh", "-ec", UPDATE_GRUB, "sh", root)


def install_grub(root, raw):
    with open(root + "/usr/lib/grub/i386-pc/boot.img", "rb") as b, open(root + "/tmp/i386-pc", "rb") as c:
        boot, core = bytearray(b.read(BOOT_CODE)), bytearray(c.read())
    first = CORE_AT * MIB // SECTOR
    struct.pack_into("<Q", boot, CORE_POINTER, first)
    struct.pack_into("<Q", core, REST_POINTER, first + 1)
    with open(raw, "r+b") as f:
        f.write(boot)
        f.seek(CORE_AT * MIB)
        f.write(core)

    esp = f"{raw}@@{ESP_AT * MIB}"
    sh("mformat", "-i", esp, "-T", (ROOT_AT - ESP_AT) * MIB // SECTOR)
    sh("mmd", "-i", esp, "::EFI", "::EFI/BOOT")
    sh("mcopy", "-i", esp, root + "/tmp/x86_64-efi", "::EFI/BOOT/BOOTX64.EFI")


def pack(root, image):
    raw = image + ".raw"
    with open(raw, "wb") as f:
        f.truncate(SIZE_MIB * MIB)
    sh("/sbin/sfdisk", "--quiet", raw, input=PARTITIONS)
    sh("/sbin/mke2fs", "-q", "-F", "-t", "ext4", "-U", ROOT_UUID, "-E", f"offset={ROOT_AT * MIB},nodiscard", "-d", root,
       raw, f"{SIZE_MIB - ROOT_AT - 1}M")
    install_grub(root, raw)

    sh("qemu-img", "convert", "-f", "raw", "-O", "qcow2", raw, image + ".new")
    os.replace(image + ".new", image)
    os.unlink(raw)


def build(name="cloud", more=(), adapt=lambda root: None, release=RELEASE):
    """Returns the image's path, below build/NAME. more: further packages. adapt changes the installed system."""
    with open(__file__, "rb") as f:
        version = hashlib.sha256(f.read() + " ".join(more).encode()).hexdigest()[:8]
    folder = os.path.join(ROOT, "build", name)
    packages = FOR_TESTS + list(more)
    image = os.path.join(folder, f"debian-{release}-{version}.qcow2")
    if os.path.exists(image):
        return image

    root, installed = os.path.join(folder, "system"), os.path.join(folder, "installed")
    choice = " ".join([NAMES[release], *OF_OTHER_IMAGES, *UNLISTED, *packages])
    if not os.path.exists(installed) or sh("cat", installed) != choice:
        shutil.rmtree(folder, ignore_errors=True)
        install(Debian(os.path.join(folder, "lists"), release), root, packages)
        write(installed, choice)
    configure(root)
    adapt(root)
    pack(root, image)
    return image


def of_release(release):
    """Returns the path of that release's image without additions."""
    return build() if release == RELEASE else build(f"cloud-{release}", release=release)


if __name__ == "__main__":
    print(of_release(int(sys.argv[1]) if sys.argv[1:] else RELEASE))
