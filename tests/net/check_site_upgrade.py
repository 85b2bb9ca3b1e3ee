#!/usr/bin/env python3
"""What a release (RELEASED=PROGRAM) has stored stays whole while its domain is upgraded: migrated disks, a declared
bridge, cloud guests and backup archives."""
import os
import pathlib

from harness import main, needs, part, test
from lab import Lab, run, wait_for
from lans import Lan, reaches
from releases import RELEASED, form, steps

MIB = 1 << 20
lab = Lab(hosts=2, cpus=8, settings={"settle-time": 0, "mode": "observe"})
h1, h2 = lab.hosts
HERE = pathlib.Path(lab.dir)
CLUSTER = "web-1", "web-2"
saved = {}


def install(h, program):
    """Each host has a directory of its own at one path."""
    h.program = h.dir + "/violin"
    pathlib.Path(h.program).write_text(f'#!/bin/sh\nmount --bind {h.dir}/xen {HERE}/xen && cd {HERE} && '
                                       f'exec {os.path.abspath(program)} "$@"\n')
    os.chmod(h.program, 0o755)


def order(line, h=h1):
    return h.violin(*line.split(), timeout=240).stdout


def settle():
    """The release refuses a command that comes too early."""
    for h in lab.hosts:
        wait_for("loads are known", lambda: all("memory_free_mib" in m for m in h.json("members")))
        wait_for("nothing migrates", lambda: not h.status()["handovers"]["active"])
        wait_for("guests are read", lambda: sum(g["movable"] for g in h.json("guests")) == h.sim("list").count("uuid="))


def mail_is_whole(h):
    words = dict(w.split("=", 1) for w in h.sim("verify mail").split() if "=" in w)
    assert words["bad"] == words["errors"] == "0", words
    return int(words["blocks"])


def migrate(name):
    (source,) = lab.where(name)
    (to,) = set(lab.hosts) - {source}
    settle()
    order(f"migrate {name} {to.name}", source)
    assert lab.where(name) == [to]
    return to


def migrate_mail():
    to = migrate("mail")
    assert mail_is_whole(to)
    wait_for("its file has its name", lambda: os.listdir(to.dir + "/xen") == ["mail.img"])
    wait_for("it reaches its LAN", lambda: reaches(f"{lab.prefix}g-mail", "10.6.0.50"))


def disks_of(name):
    (h,) = lab.where(name)
    listed = sorted((d["name"], d["id"]) for d in h.json("disk", "list")["disks"] if d["kind"] == "true")
    return [pathlib.Path(f"{h.dir}/sim/disks/{id}.img") for disk, id in listed if disk.startswith(name + "-")]


def contents(name):
    return [path.read_bytes() for path in disks_of(name)]


def make_cluster():
    partition = b"\x80\0\2\0\x83\xfe\xff\xff\1\0\0\0\xff\x0f\0\0"
    boot = (b"\xeb\x63\x90".ljust(446, b"\0") + partition).ljust(510, b"\0") + b"\x55\xaa"
    (HERE / "debian.raw").write_bytes(boot + os.urandom(2 * MIB - len(boot)))
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", HERE / "admin")
    (HERE / "web.env").write_text('name = web\nguests = 2\nmemory = 256\ncloud = debian\nssh-key = admin.pub\n'
                                  'network = "10.9.0.0/24"\n')
    order("image add debian.raw --name debian")
    order("env apply web.env")
    settle()
    for name in CLUSTER:
        with disks_of(name)[0].open("r+b") as f:
            f.write(name.encode())
        saved[name] = contents(name)
        order(f"guest backup {name} {name}.tar")


def released_site():
    """a cluster is backed up, and a guest of `xl` on a declared bridge has migrated with its file"""
    office = Lan(lab, "office", "10.6.0.50")
    os.mkdir(HERE / "xen")
    for h in lab.hosts:
        os.mkdir(h.dir + "/xen")
        with open(h.conf, "a") as f:
            f.write(f'disk-adopt = {{"{HERE}/xen"}}\n')
        office.bridge(h, "xenbr0")
        install(h, RELEASED)
    form(lab)
    settle()
    order("env create office --bridge xenbr0")
    make_cluster()

    pathlib.Path(h1.dir, "xen/mail.img").write_bytes(bytes(2 * MIB))
    saved["inode"] = os.stat(h1.dir + "/xen/mail.img").st_ino
    lab.guest(h1, "mail", "10.6.0.1", "xenbr0", disk=f"{HERE}/xen/mail.img", writes=50, memory=32, maxmem=32, used=16)
    wait_for("it writes", lambda: mail_is_whole(h1))
    migrate_mail()
    settle()
    order("guest backup mail mail.tar")


def upgrade(hosts):
    def known():
        return [({g["name"]: h.sim_guest(g["name"])["domid"] for g in h.json("guests")},
                 {(d["id"], d["name"], d["kind"]) for d in h.json("disk", "list")["disks"]}) for h in hosts]

    settle()
    before = known()
    for h in hosts:
        h.stop()
    for h in hosts:
        install(h, lab.program)
        h.start()
    lab.wait_members(2)
    wait_for("they have their guests and disks", lambda: known() == before)


part("first", released_site)


@test
def the_hosts_are_upgraded():
    """guests go on, and migrate after each step; a disk returns to the file that it left before the upgrade"""
    for hosts in steps(lab.hosts):
        upgrade(hosts)
        migrate_mail()
        assert os.stat(h1.dir + "/xen/mail.img").st_ino == saved["inode"]
        migrate_mail()
        for name in CLUSTER:
            migrate(name)
    assert all(contents(name) == saved[name] for name in CLUSTER)


@test
def the_cluster_matches_its_file():
    """and starts again from its records, with the same disks and seeds"""
    before = {name: lab.where(name)[0].sim_guest(name)["uuid"] for name in CLUSTER}
    for line in "env apply web.env", "env stop web", "env start web":
        order(line)
    for name in CLUSTER:
        assert lab.where(name)[0].sim_guest(name)["uuid"] == before[name] and contents(name) == saved[name]


@test
@needs(the_hosts_are_upgraded)
def archives_are_restored():
    """over their originals"""
    for name in CLUSTER:
        with disks_of(name)[0].open("r+b") as f:
            f.write(b"damage")
    for name in *CLUSTER, "mail":
        order(f"guest restore {name}.tar --check")
        order(f"guest stop {name}")
        order(f"guest restore {name}.tar --replace --yes")
        order(f"guest start {name}")
    assert all(contents(name) == saved[name] for name in CLUSTER)
    assert [g["environment"] for g in lab.where("mail")[0].json("guests") if g["name"] == "mail"] == ["office"]


main()
