"""seeds.py: the disks and the seed of a guest that Violin has made on simulated hosts."""
import email
import glob
import json

from lab import run

KEYS = [f"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI{'A' * 43} jörg@lab",
        f'from="10.9.0.0/24" ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI{"B" * 43}']

# As far as the choice of a guest's type goes: GRUB in the boot sector, and ext4.
DEBIAN = ((b"GRUB ".ljust(510, b"\1") + b"\x55\xaa").ljust(1024 + 56, b"\0") + b"\x53\xef").ljust(1 << 20, b"\0")


def disk_file(lab, name):
    """The file of a disk's true copy."""
    (host, disk), = [(h, d) for h in lab.hosts for d in h.json("disk", "list")["disks"]
                     if d["name"] == name and d["kind"] == "true"]
    return next(f for f in glob.glob(f"{host.dir}/**/{disk['id']}*", recursive=True) if f.endswith(".img"))


def read_seed(file):
    """Its files by their names; those in JSON as their values."""
    run("fsck.fat", "-n", file)
    assert run("blkid", "-p", "-o", "value", "-s", "LABEL", file).stdout == "CIDATA\n"
    names = [line.removeprefix("::/") for line in run("mdir", "-b", "-i", file).stdout.splitlines()]
    texts = {name: run("mtype", "-i", file, "::" + name).stdout for name in names}
    return {name: json.loads(text) if text.startswith("{") else text for name, text in texts.items()}


def parts_of(data):
    """The texts in the user data or vendor data of a copy."""
    parts = [part for part in email.message_from_string(data).walk() if not part.is_multipart()]
    return [part.get_payload(decode=True).decode() for part in parts]


def first_interface(seed):
    """Its MAC address, and its IP address or None for DHCP, from either version of the format."""
    network = seed["network-config"]
    if network["version"] == 1:
        return network["config"][0]["mac_address"], network["config"][0]["subnets"][0].get("address")
    ethernet = network["ethernets"]["eth0"]
    return ethernet["match"]["macaddress"], None if ethernet.get("dhcp4") else ethernet["addresses"][0]
