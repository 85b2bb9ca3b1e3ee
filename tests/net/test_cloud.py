#!/usr/bin/env python3
"""Guests from cloud images and discs, with real peers and the real qemu-img: each has the image's disk and a seed of
its own, which migrates with it, and an image that names other files is refused. tests/xen/check_cloud.py boots one."""
import glob
import os
import re
import shutil

from harness import main, test
from lab import ROOT, Lab, run, wait_for
from seeds import KEYS, disk_file, read_seed

MIB = 1 << 20
USER_DATA = "#cloud-config\npackages: [nginx]\n" + "# a long line\n" * 2000
CONTENT = os.urandom(MIB) + bytes(MIB) + os.urandom(MIB)

lab = Lab(hosts=2, memory=8192, conf=lambda n: {"settle-time": 0, "evaluation-period": 1})
h1, h2 = lab.hosts
lab.form()
for h in lab.hosts:
    wait_for("load is known", lambda: all("memory_free_mib" in m for m in h.json("members")))


def file(name, content=None):
    path = os.path.join(lab.dir, name)
    if content is not None:
        with open(path, "wb") as f:
            f.write(content if isinstance(content, bytes) else content.encode())
    return path


def bytes_of(path):
    with open(path, "rb") as f:
        return f.read()


def add(name):
    h1.violin("image", "add", file(name))


def host_of(name):
    return next(h for h in lab.hosts if h.sim_guest(name))


def refused(words, reason):
    said = h1.violin("env", "create", "no", "--guests", "1", *words, check=False)
    assert said.returncode and reason in said.stderr, said.stderr


run("qemu-img", "convert", "-c", "-f", "raw", "-O", "qcow2", file("raw", CONTENT), file("debian"))
add("debian")
file("keys.pub", f"# the operators\r\n{KEYS[0]}\r\n\r\n{KEYS[1]}")
file("user.yaml", USER_DATA)
WEB = """name = web
guests = 2
spread = yes
cloud = "debian:8M"
disk = 1M
firmware = uefi
ssh-key = keys.pub
user-data = user.yaml
network = "10.9.0.0/24"
gateway = 10.9.0.254
dns = "10.9.0.53,10.9.0.54"
"""


@test
def each_guest_has_the_disk_and_its_own_seed():
    """a file makes guests on both hosts, each with the converted image and its own name, address and instance"""
    h1.violin("env", "apply", file("web.env", WEB), timeout=120)
    assert host_of("web-1") is not host_of("web-2")

    for n in (1, 2):
        root = disk_file(lab, f"web-{n}-xvda")
        assert bytes_of(root) == CONTENT.ljust(8 * MIB, b"\0") and os.stat(root).st_uid == 0
        assert bytes_of(disk_file(lab, f"web-{n}-xvdb")) == bytes(MIB)

        seed = read_seed(disk_file(lab, f"web-{n}-xvdc"))
        guest = next(g for g in host_of(f"web-{n}").json("guests") if g["name"] == f"web-{n}")
        assert seed["meta-data"] == {"instance-id": guest["uuid"], "local-hostname": f"web-{n}", "public-keys": KEYS}
        card, = seed["network-config"]["config"]
        assert card["mac_address"].endswith(f":0{n}")
        assert card["subnets"] == [{"type": "static", "address": f"10.9.0.1{n}/24", "gateway": "10.9.0.254",
                                    "dns_nameservers": ["10.9.0.53", "10.9.0.54"]}]
        assert seed["user-data"] == USER_DATA
        assert bytes_of(ROOT + "/deploy/guest/violin-report").decode() in seed["vendor-data"]
        assert guest["max_mib"] == 1024, guest

    def installs(*folders):
        """In a guest that has these folders, and whose init only says what it is told."""
        script = re.sub(r"(?<=[\s>])(/etc|/usr|(?=/run))/", lab.dir + "/", seed["vendor-data"])
        for folder in "bin", *folders:
            os.makedirs(f"{lab.dir}/{folder}", exist_ok=True)
        for tool in "systemctl", "rc-update", "rc-service":
            os.chmod(file(f"bin/{tool}", f'#!/bin/sh\necho {tool} "$@"\n'), 0o755)
        return run("sh", "-e", input=script, env={"PATH": f"{lab.dir}/bin:{os.environ['PATH']}"}).stdout

    hosts = file("hosts", "")
    assert "rc-update add violin-freeze\nrc-service violin-freeze start\n" in installs("init.d")
    assert "enable --now --no-block violin-report violin-freeze\n" in installs("run/systemd/system", "systemd/system")
    assert installs("lib/violin-guest/violin-report") == "systemctl enable --now --no-block violin-freeze\n"
    assert bytes_of(hosts).decode().split("\n")[1:-1] == [f"10.9.0.{10 + n} web-{n}" for n in range(1, 65)]
    assert bytes_of(lab.dir + "/local/share/violin/guest/violin-report").startswith(b"\x7fELF")
    assert not glob.glob(lab.dir + "/**/seed-*", recursive=True)


@test
def the_seed_migrates_and_the_file_still_matches():
    """after a migration the seed is the same, and only other keys, addresses or firmware are a difference"""
    seed, source, target = bytes_of(disk_file(lab, "web-1-xvdc")), host_of("web-1"), host_of("web-2")
    source.violin("migrate", "web-1", target.name, "--force", timeout=120)
    wait_for("it has left", lambda: not source.sim_guest("web-1") and not source.status()["handovers"]["active"])
    assert disk_file(lab, "web-1-xvdc").startswith(target.dir) and bytes_of(disk_file(lab, "web-1-xvdc")) == seed

    file("other.pub", KEYS[0])
    for was, now, differ in (("", "", 0), ("keys.pub", "other.pub", 2), ("0/24", "0/23", 2), ("uefi", "bios", 2)):
        assert h1.json("env", "apply", "--check", file("web.env", WEB.replace(was, now)))["differ"] == differ, now
    h1.violin("env", "remove", "web", "--force", timeout=120)


@test
def a_raw_image_and_a_disc():
    """a raw image is taken at its own size, and its guest asks DHCP; a guest with a disc needs no kernel"""
    add("raw")
    said = h1.violin("env", "create", "my_app", "--guests", "1", "--cloud", "raw", timeout=120)
    assert "nobody can log in" in said.stderr
    assert bytes_of(disk_file(lab, "my_app-1-xvda")) == CONTENT
    seed = read_seed(disk_file(lab, "my_app-1-xvdb"))
    assert seed["meta-data"]["local-hostname"] == "my-app-1"
    assert seed["network-config"]["config"][0]["subnets"] == [{"type": "dhcp"}]

    words = "env", "create", "new", "--guests", "1", "--disk", "1M", "--memory", "1G", "--type", "hvm"
    h1.violin(*words, "--cdrom", "raw", timeout=120)
    assert "exists already" in h1.violin(*words, "--cdrom", "raw").stdout


@test
def an_earlier_default_still_matches():
    """an HVM guest that has twice its memory as its maximum matches a file that doesn't say one"""
    old = "name = old\nguests = 1\ntype = hvm\ndisk = 1M\n"
    h1.violin("env", "apply", file("old.env", old + "max-memory = 512\n"), timeout=120)
    for more, differ in (("", 0), ("max-memory = 256\n", 1)):
        assert h1.json("env", "apply", "--check", file("old.env", old + more))["differ"] == differ


@test
def what_cannot_work_is_refused():
    """images that name other files, a size too small, a private key: each is refused, and nothing is made"""
    run("qemu-img", "create", "-f", "qcow2", "-b", file("raw"), "-F", "raw", file("backed"))
    run("qemu-img", "create", "-f", "qcow2", "-o", "data_file=" + file("data"), file("apart"), "1M")
    run("qemu-img", "create", "-f", "vmdk", "-o", "subformat=monolithicFlat", file("vmdk"), "1M")
    for name, reason in (("backed", "names a backing file"), ("apart", "names a data file"), ("vmdk", "neither qcow2")):
        add(name)
        refused(["--cloud", name + ":8M"], reason)

    cloud = ["--cloud", "debian"]
    refused(["--cloud", "debian:2M"], "at least 3M")
    refused(["--cloud", "missing"], "no image `missing`")
    refused([*cloud, "--ssh-key", file("none")], "No such file")
    refused([*cloud, "--ssh-key", file("secret", "-----BEGIN OPENSSH PRIVATE KEY-----\n")], "is a private key")
    refused([*cloud, "--user-data", file("bare", "packages: [nginx]\n")], "#cloud-config")
    refused([*cloud, "--network", "10.9.0.0/24", "--gateway", "10.8.0.1"], "address in `network`")
    refused([*cloud, "--kernel", "raw"], "its own kernel")
    refused([*cloud, "--type", "pvh", "--firmware", "uefi"], "for the type `hvm`")
    refused(["--kernel", "raw", "--ssh-key", file("keys.pub")], "set `cloud`")
    assert "no" not in [e["name"] for e in h1.json("env", "list")]


@test
def a_damaged_image_leaves_nothing():
    """qemu-img's complaint is told, and no disk stays"""
    shutil.copy(file("debian"), file("damaged"))
    with open(file("damaged"), "r+b") as f:
        f.seek(20)  # the size of its clusters
        f.write(b"\xff" * 4)
    add("damaged")
    refused(["--cloud", "damaged"], "qemu-img has failed")
    assert not [d for h in lab.hosts for d in h.json("disk", "list")["disks"] if d["name"].startswith("no-")]


main()
