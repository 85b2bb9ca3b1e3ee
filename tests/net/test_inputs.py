#!/usr/bin/env python3
"""Input that can't work is refused before anything is made, and `env apply` sees what differs from its file.
tests/unit/peer/daemon/provision/test_input.c has the many forms of keys, user data and raw images."""
import gzip
import json
import os
import pathlib

from harness import main, test
from lab import Lab, run, wait_for
from lans import Lan
from seeds import KEYS, disk_file, read_seed

MIB = 1 << 20
SYSTEM = b"\xeb\x63".ljust(510, b"\0") + b"\x55\xaa" + os.urandom(MIB // 2 - 256).hex().encode()
CLOUD = "--guests 1 --memory 64 --cloud debian"

lab = Lab(hosts=2, settings={"settle-time": 0, "evaluation-period": 1})
h1, h2 = lab.hosts
lab.form()
wait_for("load is known", lambda: all("memory_free_mib" in m for m in h1.json("members")))


def file(name, content):
    path = pathlib.Path(lab.dir, name)
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    return str(path)


def said(line, status=0):
    r = h1.violin(*line.split(), check=False, timeout=120)
    assert r.returncode == status, r
    return r.stdout + r.stderr


def apply(text, options="--check", status=0):
    return said(f"env apply {file('env', text)} {options}", status)


def migrate(name):
    source, = lab.where(name)
    to = h2 if source is h1 else h1
    wait_for("it can migrate", lambda: any(g["name"] == name and g["movable"] for g in source.json("guests")))
    source.violin("migrate", name, to.name, timeout=120)
    wait_for("it has arrived", lambda: not any(h.status()["handovers"]["active"] for h in lab.hosts))


said("image add " + file("debian", SYSTEM))


@test
def downloads_that_failed():
    """each kind of qcow2 is taken whole, and refused if it is cut short; so are a web page and a list of sums"""
    for n, options in enumerate(("", "-c", "-c -o compression_type=zstd", "-o extended_l2=on",
                                 "-o compat=0.10,cluster_size=4096")):
        run("qemu-img", "convert", "-O", "qcow2", *options.split(), f"{lab.dir}/debian", path := f"{lab.dir}/q{n}")
        assert "warning" not in said(f"image add {path}")
        if "cluster_size" not in options:
            assert "no EFI system" in apply(f"name = no\nguests = 1\ncloud = q{n}\ntype = hvm\nfirmware = uefi\n")
        for size in os.path.getsize(path) - 70000, 200000, 1000:
            os.truncate(path, size)
            assert "is cut short" in said(f"image add {path} --name cut", 1)
    assert "a web page" in said("image add " + file("page", "<!DOCTYPE HTML>\n<title>404</title>"), 1)
    said("image add " + file("sums", "00ff  debian.qcow2\n"))
    assert "but a text" in said("env create no --guests 1 --cloud sums", 1)
    assert "is a text" in apply("name = no\nguests = 1\nkernel = sums\n")
    ramdisk = gzip.compress(SYSTEM)
    said("image add " + file("ramdisk", ramdisk))
    assert "a compressed file" in said("disk create unpacked --copy ramdisk")
    for whole in ramdisk, pathlib.Path("/bin/sh").read_bytes():
        assert "is cut short" in said("image add " + file("cut", whole[:-1]), 1)
    os.truncate(huge := file("huge", ""), 70 << 30)
    assert "at most 64 GiB" in said("image add " + huge, 1)


@test
def repeated_options_and_encodings():
    """keys and name servers add up, also in a file; of other options the last counts, with a warning"""
    text = "#cloud-config\nusers: [{name: deploy}]\n"
    keys = f"--ssh-key {file('a.pub', KEYS[0].encode('utf-8-sig'))} --ssh-key {file('b.pub', KEYS[1])}"
    out = said(f"env create team --memory 96 {CLOUD} {keys} --user-data {file('gz', gzip.compress(text.encode()))} "
               "--network 10.9.0.16/28 --dns 10.9.1.1 --dns 10.9.1.2")
    assert "`96` is ignored" in out and "opens no account" in out and out.count("warning") == 2, out
    seed = read_seed(disk_file(lab, "team-1-xvdb"))
    assert seed["meta-data"]["public-keys"] == KEYS and seed["user-data"] == text
    assert seed["network-config"]["config"][0]["subnets"] == [
        {"type": "static", "address": "10.9.0.27/28", "dns_nameservers": ["10.9.1.1", "10.9.1.2"]}]
    assert "as the file says" in apply(
        "name = team\nguests = 1\nmemory = 64\ncloud = debian\nssh-key = {a.pub, b.pub}\nuser-data = gz\n"
        "network = 10.9.0.16/28\ndns = 10.9.1.1\ndns = 10.9.1.2\n")


@test
def other_encodings_are_refused():
    for encoding in "utf-16", "latin-1":
        path = file("foreign", "# B\u00fcro\nname = 'web'\n".encode(encoding))
        for option in "--ssh-key", "--user-data":
            assert "not a text in UTF-8" in said(f"env create foreign {CLOUD} {option} {path}", 2)
        assert "not a text in UTF-8" in said(f"guest apply {path}", 1)


@test
def joined_keys_and_empty_options():
    """each file from Windows has a byte order mark; a script's variable may be unset"""
    keys = file("all.pub", "".join(f"\ufeff{key}\r\n" for key in KEYS))
    out = said(f"env create joined {CLOUD} --ssh-key {keys} --ssh-key= --user-data=")
    assert "`--ssh-key` is empty" in out and "`--user-data` is empty" in out, out
    assert read_seed(disk_file(lab, "joined-1-xvdb"))["meta-data"]["public-keys"] == KEYS


@test
def addresses_and_sizes():
    """what is certainly wrong is refused, and what is doubtful gets a warning"""
    net = "network = 10.9.0.0/24\n"
    for more, status, why in ((net + "gateway = 10.9.0.12", 1, "for no-2 is also the address of `gateway`"),
                              (net + "gateway = 10.9.0.255", 1, "broadcast"),
                              (net + "dns = 10.9.0.11", 0, "a name server"),
                              ("network = 10.9.0.200/24", 0, "begin at 10.9.0.11"),
                              ("network = 10.9.0.0/28", 1, "for 4 guests"),
                              ("memory = 32", 0, "`32G`"), ("memory = 512G", 0, "no host has room"),
                              ("max-memory = 100G", 0, "may not boot"), ("vcpus = 100", 0, "slow")):
        assert why in apply(f"name = no\nguests = 5\ncloud = debian\n{more}\n", status=status), more
    assert "reaches only" in apply("name = no\nguests = 1\ntype = hvm\ncopy = debian\n" + net)

    lab.guest(h1, "db", bridge=h1.json("env", "create", "shop")["bridge"], memory=256, maxmem=256, used=200)
    wait_for("it reports", lambda: any(g["name"] == "db" and g.get("used_mib") for g in h1.json("guests")))
    assert "uses 200 MiB" in said("guest set db --memory 128", 1)
    assert "no host has room" in said("guest set db --memory 512G", 1)
    assert "`2G`" in said("guest set db --min-memory 2")
    assert int(h1.sim_guest("db")["target"]) == 256
    assert "warning" in said("guest set db --memory 128 --force") and int(h1.sim_guest("db")["target"]) == 128


@test
def every_difference_is_named():
    """also of a guest that has migrated; another name for the same image is none"""
    said("image add " + file("ubuntu", SYSTEM[:-1] + b"u"))
    said("image add " + file("stable", SYSTEM))
    web = "name = web\nguests = 2\ncloud = debian\nmemory = 64\nmax-memory = 128\nvcpus = 1\nweight = 256\n"
    apply(web, "")
    migrate("web-1")
    for was, now, what in (("64", "96", "memory"), ("128", "192", "max-memory"), ("s = 1", "s = 2", "vcpus"),
                           ("256", "300", "weight"), ("debian", "ubuntu", "image"), ("debian", "debian:2M", "other")):
        assert f"web-1 ({what}), web-2 ({what})\n" in apply(web.replace(was, now), "", 1)
    for action in "destroy", "restart":
        assert "web-1 (on-crash), web-2 (on-crash)\n" in apply(f"{web}on-crash = {action}\n", "", 1)
    assert "no rule spreads" in apply(web + "spread = yes\n", "", 1)
    assert "as the file says" in apply(web.replace("debian", "stable"))


@test
def a_disc_is_ejected():
    """from a guest that runs and from one that is off; both then start, migrate and are saved without the image"""
    said("image add " + file("installer", bytes(32768) + b"\1CD001" + os.urandom(MIB)))
    desk = "name = desk\nguests = 2\ntype = hvm\nmemory = 64\ndisk = 2M\n"
    apply(desk + "cdrom = installer\n", "")
    assert "violin guest eject" in apply(desk, "", 1)
    said("guest stop desk-2")
    for name in "desk-1", "desk-2":
        assert "is ejected" in said(f"guest eject {name}") and "has no disc" in said(f"guest eject {name}")
    assert "desk-1 (cdrom), desk-2 (cdrom)" in apply(desk + "cdrom = installer\n", "", 1)
    wait_for("nobody uses the image", lambda: not h1.json("image", "show", "installer").get("users"))
    said("image remove installer --yes")

    said("guest start desk-2")
    migrate("desk-1")
    assert "as the file says" in apply(desk)
    said(f"guest backup desk-1 {lab.dir}/desk.tar")
    assert os.path.getsize(f"{lab.dir}/desk.tar") < MIB
    assert said(f"guest restore {lab.dir}/desk.tar --check").endswith("a whole backup of desk-1\n")
    said(f"guest restore {lab.dir}/desk.tar --name copy")
    said("guest start copy")


@test
def on_a_bridge_that_exists():
    """new guests get onto it, but not with its host's address; it still follows the MTU of its card"""
    lan = Lan(lab, "office", "10.6.0.50")
    for h in lab.hosts:
        lan.bridge(h, "xenbr0")
    said("env create office --bridge xenbr0")
    for h in lab.hosts:
        wait_for("it has the LAN", lambda: h.json("env", "show", "office")["lan"]["state"] == "direct")

    def ip(words):
        return run("ip", "-n", h1.ns, *words.split()).stdout
    ip("link set lan0 mtu 9000")
    wait_for("the bridge follows", lambda: json.loads(ip("-j link show xenbr0"))[0]["mtu"] == 9000)

    ip("addr add 10.7.0.11/24 dev xenbr0")
    ip("neigh add 10.6.0.11 lladdr 02:00:00:00:00:01 dev xenbr0")
    assert "address of this host" in said(f"env create office {CLOUD} --network 10.7.0.0/24", 1)
    assert "address of 02:00:00:00:00:01" in said(f"env create office {CLOUD} --network 10.6.0.0/24")
    assert [h.sim_guest("office-1")["bridge"] for h in lab.where("office-1")] == ["xenbr0"]


main()
