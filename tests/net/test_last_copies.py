#!/usr/bin/env python3
"""The last good copy is never given up in silence: of a disk, a backup, a snapshot, a restore point or a key."""
import os
from pathlib import Path

from harness import main, part, test
from lab import Lab, run, wait_for
from lost_site import MIB, disk, power_off
from mortal import running_on
from replicas import refused, violin, write

SMALL = "--kernel vmlinuz --memory 64 --disk 4M"
lab = Lab(hosts=3, settings={"protect-tenure": 10, "settle-time": 0, "evaluation-period": 1, "mode": "observe"})
h1, h2, h3 = lab.hosts


def a_site():
    """host1 has db, in the environment shop"""
    lab.form()
    Path(lab.dir, "vmlinuz").write_text("a kernel")
    violin(h1, f"image add {lab.dir}/vmlinuz")
    violin(h1, "env create shop")
    h1.order(*f"--host host1 guest create db --env shop {SMALL}".split())
    for host in h2, h3:
        violin(h1, f"delegate {host.name} operate,revoke")
        for other in lab.hosts:
            other.learns(host, "operate")
    for host in lab.hosts:
        wait_for("loads are known", lambda: all("memory_free_mib" in m for m in host.json("members")))


def warnings(host):
    return " ".join(host.status()["warnings"])


def standbys():
    guests = h1.json("env", "protection", "shop")["guests"]
    return all(g["holds"] for g in guests) and {name for g in guests for name in g["standbys"]}


def standby():
    (name,) = wait_for("it is protected", standbys, 180)
    return next(h for h in lab.hosts if h.name == name)


def keeps_right_copy_through(change, damages_primary=True):
    """Whatever happens to the two copies, the right bytes stay where nothing deletes them, and so does the warning."""
    def is_set_aside():
        return [d for h in lab.hosts for d in h.json("disk", "list")["disks"]
                if "-old-" in d["name"] and not d.get("spare") and disk(h, d["name"]).read_bytes() == right]

    write(h1, "db", 0, right := os.urandom(4 * MIB))
    violin(h1, "env protect shop --disks --wait")
    former = standby()
    # It stays open, because Violin notices a writer when that closes its file.
    os.pwrite(os.open(disk(h1 if damages_primary else former, "db-xvda"), os.O_RDWR), os.urandom(4096), 8192)
    refused(h1, "disk verify db-xvda", "bytes 8192-12287")

    change(former)
    wait_for("the right copy is set aside", is_set_aside, 180)
    (host,) = lab.where("db")
    wait_for("the warning stays", lambda: "former copies differed in bytes 8192-12287" in warnings(host), 120)
    return host


def is_protected_anew(host):
    standby()
    assert "equals its standby copy" in violin(host, "disk verify db-xvda") and "may be wrong" in warnings(host)
    assert sum("-old-" in d["name"] for h in lab.hosts for d in h.json("disk", "list")["disks"]) == 1


part("first", a_site)


@test
def a_drained_standby_keeps_its_copy():
    is_protected_anew(keeps_right_copy_through(lambda former: former.order("drain", "--wait")))


part("rebooted", a_site)


@test
def a_standby_that_returns_does_not_catch_up_in_place():
    def cut_power(former):
        (set(lab.hosts) - {h1, former}).pop().order("drain", "--wait")
        power_off(former)
        former.start()

    is_protected_anew(keeps_right_copy_through(cut_power))


part("unprotected", a_site)


@test
def the_end_of_a_protection_keeps_the_standby_copy():
    keeps_right_copy_through(lambda _: h1.order("env", "unprotect", "shop"))


part("swapped", a_site)


@test
def a_migration_to_the_standby_keeps_the_former_primary():
    is_protected_anew(keeps_right_copy_through(lambda former: h1.order("migrate", "db", former.name), False))


def no_pool_on_host2():
    conf = Path(h2.conf)
    conf.write_text("".join(line for line in conf.read_text().splitlines(True) if "pool" not in line.split("=")[0]))


part("pools", no_pool_on_host2, a_site)


@test
def standbys_have_a_pool():
    for n in range(5):
        h1.order(*f"--host host1 guest create more{n} --env shop {SMALL}".split())
    violin(h1, "env protect shop --disks --wait")
    assert standby() is h3


@test
def a_qcow2_files_snapshots_need_a_yes():
    os.mkdir(folder := f"{lab.dir}/xen")
    run("qemu-img", "create", "-f", "qcow2", path := f"{folder}/root.qcow2", "2M")
    run("qemu-img", "snapshot", "-c", "before", path)
    with open(h1.conf, "a") as conf:
        conf.write(f'disk-adopt = {{"{folder}"}}\n')
    violin(h1, "config reload")
    lab.guest(h1, "old", bridge=h1.json("env", "create", "xl")["bridge"], disk=path, writes=0, memory=32, used=16)
    wait_for("it could migrate", lambda: [g for g in h1.json("guests") if g["name"] == "old" and g["movable"]])

    refused(h1, "migrate old host3", "is a qcow2 file, so its snapshots would be lost")
    refused(h1, "migrate old host3 --drop-snapshots", "(those in the qcow2 file of xvda): add `--yes`")
    assert "old" in running_on(h1)


part("backup", a_site)


@test
def a_backup_without_its_kernel_replaces_none():
    violin(h1, f"guest backup db {(archive := Path(lab.dir, 'db.tar'))}")
    whole = archive.read_bytes()
    h1.stop()
    for image in Path(h1.dir, "state/image-cache").iterdir():
        if image.is_file() and image.read_bytes() == b"a kernel":
            image.unlink()
    h1.start()
    wait_for("it knows the guest", lambda: h1.json("guests"))

    refused(h1, f"guest backup db {archive} --force", "the new backup is")
    refused(h1, f"guest restore {archive}.incomplete --check", "lacks the kernel")
    refused(h1, f"guest backup db {lab.dir}/new.tar", "isn't whole")
    assert archive.read_bytes() == whole and Path(lab.dir, "new.tar").exists()


def a_receiver():
    """host2 has the only replica"""
    wait_for("it has a point", lambda: h2.order("env", "replicate", "shop", "--now"))
    wait_for("its source knows", lambda: h1.json("env", "replicas")["sent"])


part("apart", a_site, a_receiver)


@test
def guests_avoid_their_only_receiver():
    """new ones, one that is off, and one that runs"""
    lab.guest(h3, "ballast", memory=512)  # So the receiver is the emptiest host.
    h1.order(*f"guest create off --env shop {SMALL} --off".split())
    Path(lab.dir, "shop.env").write_text("name = shop\nguests = 3\nkernel = vmlinuz\nmemory = 64\ndisk = 4M\n")
    h1.order("env", "apply", f"{lab.dir}/shop.env")
    h1.order("drain", "--wait")
    assert {g["host"] for g in h2.json("guests", "--all")["guests"] if g["name"] != "ballast"} == {"host3"}


@test
def the_receiver_warns_if_there_was_no_other_place():
    h3.sim("destroy ballast")
    wait_for("the ballast is gone", lambda: not h3.status().get("unmanaged_guests"))
    h3.order("drain", "--wait")
    wait_for("it warns", lambda: "is on the guest's own host" in warnings(h2))
    h1.order("env", "replicate", "shop", "--now")
    wait_for("a second receiver helps", lambda: "own host" not in warnings(h2))


part("retired", a_site, a_receiver)


@test
def a_receiver_is_not_empty():
    """also when it is off by the time that it is revoked"""
    assert "restore points" in violin(h2, "drain --wait")
    refused(h2, "drain --empty", "not empty")
    refused(h1, "revoke host2", "shop: restore points")
    h2.stop()
    lab.wait_members(2, [h1, h3])
    refused(h3, "revoke host2", "has restore points of db")
    h2.start()
    lab.wait_members(3)


@test
def nor_is_the_host_with_the_authoritys_only_key():
    assert "the only copy of the authority's key" in violin(h1, "drain --wait")
    refused(h3, "revoke host1", "the only copy of the authority's key")
    h1.stop()
    lab.wait_members(2, [h2, h3])
    refused(h3, "revoke host1", "no host that answers has the authority's key")

    h1.start()
    h1.save_authority()
    h1.order("drain", "--empty")


if __name__ == "__main__":
    main()
