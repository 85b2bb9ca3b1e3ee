"""cloud_image.py: an image like Debian's `genericcloud`, made from Debian's packages and saved as qcow2.

It has Debian's cloud kernel, cloud-init, netplan, an SSH server, Open MPI, and GRUB for BIOS and UEFI. It knows
nothing of Violin. No loop device is needed. The image is kept below build/cloud until this file changes."""
import hashlib
import os
import shutil
import struct
import subprocess

from images_debian import KEYS, NAMES, ROOT, Debian, sh

RELEASE = 13
PACKAGES = """linux-image-cloud-amd64 cloud-init cloud-guest-utils fdisk e2fsprogs netplan.io openssh-server sudo
systemd-sysv udev dbus iproute2 grub-pc-bin grub-efi-amd64-bin openmpi-bin systemd-resolved""".split()
SECTOR, MIB = 512, 1 << 20
CORE_AT, ESP_AT, ROOT_AT, SIZE_MIB = 1, 2, 18, 1536  # in MiB. The root comes last, so that cloud-init can grow it.
ROOT_UUID = "0c10d000-0000-4000-8000-000000000001"
PARTITIONS = f"""label: gpt
start={ROOT_AT}MiB, type=linux
start={CORE_AT}MiB, size={ESP_AT - CORE_AT}MiB, type=21686148-6449-6E6F-744E-656564454649
start={ESP_AT}MiB, size={ROOT_AT - ESP_AT}MiB, type=uefi
"""
GRUB_MODULES = "part_gpt ext2 search configfile normal linux"
FIND_ROOT = f"search --fs-uuid --set=root {ROOT_UUID}\nconfigfile /boot/grub/grub.cfg\n"
MENU = f"""set timeout=0
menuentry Debian {{
    search --fs-uuid --set=root {ROOT_UUID}
    linux /vmlinuz root=UUID={ROOT_UUID} ro console=ttyS0 mitigations=off cryptomgr.notests
    initrd /initrd.img
}}
"""
# Where GRUB's boot sector names the core's first sector, and where that names the second.
CORE_POINTER, REST_POINTER, BOOT_CODE = 0x5c, 0x1f4, 440


def write(path, text):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w") as f:
        f.write(text)


def install(folder, root, packages):
    sources = Debian(folder, RELEASE).sources().replace(f"[signed-by={KEYS}] ", "")
    subprocess.run(["mmdebstrap", "--variant=apt", "--include=" + ",".join(packages), "--keyring=" + KEYS,
                    "--dpkgopt=force-unsafe-io", "--dpkgopt=path-exclude=/usr/share/doc/*",
                    "--dpkgopt=path-exclude=/usr/share/locale/*", NAMES[RELEASE], root, "-"],
                   input=sources, text=True, check=True)


def configure(root):
    write(root + "/etc/fstab", f"UUID={ROOT_UUID} / ext4 rw,errors=remount-ro 0 1\n")
    write(root + "/etc/machine-id", "")
    write(root + "/etc/hostname", "localhost\n")
    write(root + "/boot/grub/grub.cfg", MENU)
    sh("sh", "-c", 'rm -f "$1"/etc/ssh/ssh_host_*', "sh", root)
    sh("chroot", root, "systemctl", "enable", "systemd-networkd")

    write(root + "/tmp/early.cfg", FIND_ROOT)
    for platform, more in (("i386-pc", ["biosdisk"]), ("x86_64-efi", [])):
        sh("chroot", root, "grub-mkimage", "-O", platform, "-c", "/tmp/early.cfg", "-p", "/boot/grub",
           "-o", "/tmp/" + platform, *GRUB_MODULES.split(), *more)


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


def build(name="cloud", more=(), adapt=lambda root: None):
    """Returns the image's path, below build/NAME. more: further packages. adapt changes the installed system."""
    with open(__file__, "rb") as f:
        version = hashlib.sha256(f.read() + " ".join(more).encode()).hexdigest()[:8]
    folder = os.path.join(ROOT, "build", name)
    packages = PACKAGES + list(more)
    image = os.path.join(folder, f"debian-{RELEASE}-{version}.qcow2")
    if os.path.exists(image):
        return image

    root, installed = os.path.join(folder, "system"), os.path.join(folder, "installed")
    if not os.path.exists(installed) or sh("cat", installed).split() != packages:
        shutil.rmtree(folder, ignore_errors=True)
        install(folder, root, packages)
        write(installed, " ".join(packages))
    configure(root)
    adapt(root)
    pack(root, image)
    return image


if __name__ == "__main__":
    print(build())
