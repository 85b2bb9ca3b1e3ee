#!/usr/bin/env python3
"""A restore brings back what was saved: over its original, as a trial, and on a site that was lost."""
import glob
import json
import os
import re
import shlex
import shutil
import subprocess

from harness import main, part, test
from lab import ROOT, Lab, call, run, wait_for
from seeds import first_interface, parts_of, read_seed

MIB = 1 << 20
FILE = 'name = "wall"\n' + "# größer\n" * 200
lab = Lab(hosts=2, cpus=8, settings={"settle-time": 0})
h1, h2 = lab.hosts
h1.program = h2.program = os.path.abspath(lab.program)  # commands run in the lab's directory
SRV, OTHER, SMALL = (f"{lab.dir}/{name}" for name in ("srv", "other", "small"))


def read(path):
    with open(os.path.join(lab.dir, path), "rb") as f:
        return f.read()


def write(path, data, mode="wb"):
    with open(os.path.join(lab.dir, path), mode) as f:
        f.write(data)


def sh(line):
    run("sh", "-ec", line, cwd=lab.dir)


def order(line, h=h1, status=0):
    r = h.violin(*shlex.split(line, comments=True), check=False, cwd=lab.dir, timeout=180)
    assert r.returncode == status, r
    return r.stdout + r.stderr if status else r.stdout


def fails(line, h=h1):
    return order(line, h, 1)


def restore(words, h=h1):
    return json.loads(order(f"guest restore --json {words}", h))


def disks(h):
    return {d["name"]: d for d in h.json("disk", "list")["disks"]}


def file_of(h, name):
    return f"{h.dir}/sim/disks/{disks(h)[name]['id']}.img"


def files(h):
    return {path: read(path) for path in glob.glob(f"{h.dir}/sim/disks/*.img")}


def guests():
    return sorted((g["name"], g["uuid"], g["state"]) for g in h1.json("guests", "--all")["guests"])


def domain_of(name):
    """The guest as the simulated hypervisor has it."""
    (h,) = lab.where(name)
    return read(f"{h.dir}/sim/guests/{h.sim_guest(name)['uuid']}").decode()


def networks(name):
    names = {e["bridge"]: e["name"] for e in h1.json("env", "list")}
    return [names[bridge] for bridge in re.findall(r"\bbridge=(\S+)", domain_of(name))]


def migrate(guest, to):
    if lab.where(guest) != [to]:
        order(f"migrate {guest} {to.name}")


def form(domain="lab"):
    lab.form(domain)
    for h in lab.hosts:
        wait_for("the loads are known", lambda h=h: all("memory_free_mib" in m for m in h.json("members")))


def create(env, options=""):
    bridge = json.loads(order(f"env create {env} {options} --json"))["bridge"]
    for h in lab.hosts:
        wait_for("the bridge is there", lambda h=h: run("ip", "-n", h.ns, "link", "show", bridge))
    return bridge


def repack(guest, change):
    sh(f"rm -rf {guest}; tar xf {guest}.tar; cd {guest}; {change}; cd ..; tar cSf changed.tar {guest}")


def site():
    """a cluster from a cloud image, and a firewall with a sparse and a shared disk, are backed up"""
    for folder in SRV, OTHER, SMALL, f"{h1.dir}/sim/storage/nfs":
        os.makedirs(folder, 0o755)
    run("mount", "-t", "tmpfs", "-o", "size=1m,mode=0755", "small", SMALL)
    write(f"{h1.dir}/sim/storage/nfs/logs.img", bytes(MIB))
    write(h1.conf, f'disk-adopt = {{"{SRV}", "{OTHER}", "{SMALL}"}}\ndisk-shared = {{"/nfs"}}\n', "a")
    form()

    partition = b"\x80\0\2\0\x83\xfe\xff\xff\1\0\0\0\xff\x0f\0\0"
    boot = (b"\xeb\x63\x90".ljust(446, b"\0") + partition).ljust(510, b"\0") + b"\x55\xaa"
    write("debian.raw", boot + os.urandom(2 * MIB - len(boot)))
    sh("ssh-keygen -q -t ed25519 -N '' -f admin; printf '#!/bin/sh\\ninitdb\\n' >setup")
    write("web.env", b'name = web\nguests = 2\nmemory = 256\ncloud = debian\nssh-key = admin.pub\nuser-data = setup\n'
                     b'network = "10.9.0.0/24"\npriority = 70\n')
    order("image add debian.raw --name debian")
    order("env apply web.env")
    for name in "web-1", "web-2":
        write(file_of(lab.where(name)[0], f"{name}-xvda"), name.encode(), "r+b")
        order(f"guest backup {name} {name}.tar")

    sh("cp debian.raw srv/wall.img; truncate -s 64M srv/wall.img")
    order(f"disk adopt wall-root {SRV}/wall.img")
    cards = f"{create('inside')} mac=00:16:3e:00:01:02 bridge={create('outside', '--strict --shares 7')}"
    lab.guest(h1, "wall", bridge=cards, disk="wall-root", shared="/nfs/logs.img:xvdb")
    wait_for("it is listed", lambda: call(h1.socket, "guest.backup", {"guest": "wall", "without": "xvdb"}))
    assert "`--without xvdb`" in fails("guest backup wall wall.tar")
    assert "not a list of its disks" in fails("guest backup wall wall.tar --without xvdb,xvd")
    order("guest backup wall wall.tar --without xvdb")


test(site)


@test
def packed_anew():
    """any order will do in a file, and what is missing is named"""
    repack("web-1", "touch notes")
    for way in "cp changed.tar x", "tar cf x $(ls -r web-1/*)", "tar czf x $(ls -r web-1/*)":
        sh(way)
        assert "is a whole backup" in order("guest restore x --check")
    piped = subprocess.run([h1.program, "guest", "restore", "-", "--check"], input=read("x"), capture_output=True)
    assert piped.returncode == 1 and b"backup.json first" in piped.stderr

    sh("tar Af changed.tar web-2.tar")
    assert "several backups" in fails("guest restore changed.tar --check")
    repack("web-1", "rm xvdb.img")
    assert "it lacks xvdb" in fails("guest restore changed.tar --check")
    assert "made without xvdb" in order("guest restore wall.tar --check")
    order("guest backup wall none.tar --without xvda,xvdb")
    assert "lacks the first disk" in fails("guest restore none.tar --check")


@test
def trial_copies():
    """have no network, address, disk or storage of their originals"""
    create("sandbox")
    assert restore("wall.tar --name trial --env sandbox")["without"] == "xvdb"
    order("guest start trial")
    assert networks("trial") == ["sandbox"] * 2 and os.listdir(SRV) == ["wall.img"]
    assert "logs.img" in domain_of("wall") and "logs.img" not in domain_of("trial")

    order("env replicate web --now")
    order("env replicate web --stop")
    for name, source, env, address in (("apart", "web-1.tar --env sandbox", "sandbox", "10.9.0.11/24"),
                                       ("beside", "web-1.tar --env web", "web", None),
                                       ("cloned", "web-1@latest", "trial-cloned", "10.9.0.11/24")):
        copy = restore(f"{source} --name {name}")
        order(f"guest start {name}")
        seed = read_seed(file_of(h1, f"{name}-xvdb"))
        assert first_interface(seed) == (h1.sim_guest(name)["mac"], address) and networks(name) == [env]
        hook, data, _ = parts_of(seed["user-data"])
        assert seed["meta-data"]["instance-id"] == copy["uuid"] and "initdb" in data
        assert f"ORIGINALS='{lab.where('web-1')[0].sim_guest('web-1')['uuid']}'" in hook


@test
def other_storage():
    """only where root allows it, and not to the brim; a failure leaves nothing there"""
    assert "`disk-adopt`" in fails(f"guest restore wall.tar --name far --storage {lab.dir}")
    write("cut.tar", read("wall.tar")[:MIB])
    assert "no whole" in fails(f"guest restore cut.tar --name far --storage {OTHER}") and not os.listdir(OTHER)
    assert "nearly full" in fails(f"guest restore web-1.tar --name far --storage {SMALL}") and not os.listdir(SMALL)
    restore(f"wall.tar --name far --storage {OTHER}/")
    assert read("other/far-xvda.img") == read("srv/wall.img")


@test
def the_site_is_lost():
    """and is rebuilt under another name, with the manual's commands"""
    before = [g for g in guests() if g[0] in ("wall", "web-1", "web-2")]
    macs = [lab.where(name)[0].sim_guest(name)["mac"] for name in ("web-1", "web-2")]
    wall = read("srv/wall.img")
    for h in lab.hosts:
        h.stop()
        for path in set(glob.glob(f"{h.dir}/*/*")) - {f"{h.dir}/sim/host.conf"}:
            (shutil.rmtree if os.path.isdir(path) else os.unlink)(path)
    sh("rm srv/*")
    form("rebuilt")
    assert not guests() and not h1.json("image", "list")

    manual = read(f"{ROOT}/deploy/doc/backups.md").decode().partition("## Rebuilding a lost site")[2]
    for line in re.findall(r"^violin (.*)", manual, re.M):
        order(line)
    assert "everything is as the file says" in order("env apply web.env")
    for h, name, mac in zip(lab.hosts, ("web-1", "web-2"), macs):
        assert read(file_of(h, f"{name}-xvda")) == name.encode() + read("debian.raw")[len(name):]
        assert h.sim_guest(name)["mac"] == mac and networks(name) == ["web"]

    advice = re.findall(r"`violin (.*?)`", fails("guest restore wall.tar"))
    assert advice == ["env create inside", "env create outside --shares 7 --strict"]
    for line in advice:
        order(line)
    repack("wall", "sed -i s/networks/unknown/ backup.json")  # a backup may lack that field
    assert "network interface 2" in fails("guest restore changed.tar")
    cards = restore("changed.tar --name older --env inside,outside")["interfaces"]
    assert [card["environment"] for card in cards] == ["inside", "outside"]
    order("guest remove older --disks --yes")

    repack("wall", f"printf '{FILE}' >guest.cfg")
    restore("changed.tar --without xvdb")
    order("guest start wall")
    assert networks("wall") == ["inside", "outside"] and order("guest file wall") == FILE
    assert read("srv/wall.img") == wall and os.stat(f"{SRV}/wall.img").st_blocks * 512 < 4 * MIB
    assert guests() == before
    migrate("web-2", h1)


@test
def replaced_twice():
    """each time the restored disk gets the guest's own path, and the former one another"""
    order("guest stop wall")
    for mark in b"first", b"second":
        write("srv/wall.img", mark, "r+b")
        restore("wall.tar --without xvdb --replace --yes")
        assert read("srv/wall.img").startswith(read("debian.raw"))
        assert [read(path).startswith(mark) for path in glob.glob(f"{SRV}/*.copy")].count(True) == 1


def database():
    """db-1 runs on host2, and has left stale copies on host1 that are newer than its backup"""
    if not h1.proc:
        form()
    write("vmlinuz", os.urandom(10000))
    order("image add vmlinuz")
    order("env create db --guests 1 --kernel vmlinuz --memory 64 --disk 2M --disk 2M")
    migrate("db-1", h1)
    scribble(h1, b"saved")
    order("guest backup db-1 db-1.tar")
    order("guest backup db-1 system.tar --without xvdb")
    write("db-cut.tar", read("db-1.tar").rpartition(b"db-1/end.json")[0])
    scribble(h1, b"newer")
    migrate("db-1", h2)


def scribble(h, word):
    for vdev in "xvda", "xvdb":
        write(file_of(h, f"db-1-{vdev}"), word, "r+b")


def words(h, names=("db-1-xvda", "db-1-xvdb")):
    return [read(file_of(h, name))[:5] for name in names]


part("rollback", database)


@test
def without_its_kernel():
    repack("db-1", "rm image-*")
    said = fails("guest restore changed.tar --check --json")
    assert '"whole":false' in said and "lacks the kernel image" in said


@test
def two_at_once():
    """one of them succeeds"""
    data = read("db-1.tar")
    for name, hosts in ("apart-1", [h1, h2]), ("apart-2", [h2, h1]), ("together", [h1, h1]):
        before = len(files(h1)) + len(files(h2))
        both = [subprocess.Popen([h.program, "-c", h.conf, "guest", "restore", "-", "--name", name], bufsize=0,
                                 stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, start_new_session=True)
                for h in hosts]
        lab.procs += both
        for p in both:
            p.stdin.write(data[:-1024])
        wait_for("both write", lambda: len(files(h1)) + len(files(h2)) == before + 4)
        for p in both:
            p.stdin.close()
        assert sorted(p.wait(180) for p in both) == [0, 1] and [g[0] for g in guests()].count(name) == 1


@test
def the_original_is_replaced():
    """only by a whole backup, also while a host is off; a disk that was left out stays"""
    assert "`--replace`" in fails("guest restore db-1.tar")
    said = fails("guest restore db-1.tar --replace --yes --without xvdz")
    assert "isn't off" in said and "not a list of its disks" in said
    order("guest stop db-1 --force")
    assert "only be replaced there" in fails("guest restore db-1.tar host1 --replace --yes")
    before = files(h2)
    assert "no whole" in fails("guest restore db-cut.tar --replace --yes") and files(h2) == before

    former = restore("system.tar --replace --yes")["former_disks"]
    assert words(h2) == [b"saved", b"newer"] and words(h2, former) == [b"newer"]
    h1.stop()
    restore("db-1.tar --replace --yes", h2)
    h1.start()
    lab.wait_members(2)
    order("guest start db-1", h2)
    assert words(h2) == [b"saved"] * 2
    order(f"disk revive {former[0]} --yes", h2)


@test
def stale_copies_stay():
    """whether the restore fails or not"""
    h2.sim("destroy db-1")
    h2.stop()
    order("revoke host2 --yes")
    before = files(h1)
    assert "no whole" in fails("guest restore db-cut.tar") and files(h1) == before
    former = restore("db-1.tar")["former_disks"]
    assert words(h1) == [b"saved"] * 2 and words(h1, former) == [b"newer"] * 2


@test
def a_detached_disk_stays():
    """although a restore sets it aside, and its environment is removed"""
    write(file_of(h1, "db-1-xvdb"), b"apart", "r+b")
    order("disk detach db-1-xvdb")
    system, detached = restore("db-1.tar --replace --yes")["former_disks"]
    order("env remove db --force")
    wait_for("its other copies have gone", lambda: system not in disks(h1))
    assert words(h1, [detached]) == [b"apart"]


part("heir", database)


@test
def a_disk_of_a_stopped_guest_of_xl_stays_its_own():
    """although the backup has that disk"""
    order("guest stop db-1 --force")
    order("disk detach db-1-xvdb", h2)
    (bridge,) = (e["bridge"] for e in h2.json("env", "list") if e["name"] == "db")
    lab.guest(h2, "heir", bridge=bridge, disk="db-1-xvdb")
    wait_for("it is listed", lambda: disks(h2)["db-1-xvdb"].get("guest") == "heir")
    fails("guest file heir", h2)  # that stores its record at once
    order("guest stop heir --force")

    restore("db-1.tar --replace --yes")
    assert words(h2, ["db-1-xvdb"]) == [b"newer"] and "heir" in [name for name, _, _ in guests()]


@test
def a_disk_that_stayed_behind_gets_no_twin():
    """the guest has given it up, and has migrated to a host that never had it"""
    order("env create app --guests 1 --kernel vmlinuz --memory 64 --disk 2M --disk 2M")
    (first,) = lab.where("app-1")
    second = h2 if first is h1 else h1
    order("guest backup app-1 app-1.tar")
    order("guest stop app-1 --force")
    order("disk detach app-1-xvdb", first)
    migrate("app-1", second)

    restore("app-1.tar --replace --yes")
    assert disks(second)["app-1-xvdb"]["id"] != disks(first)["app-1-xvdb"]["id"]


part("elsewhere", database)


@test
def copies_on_other_hosts_stay():
    """true copies are an obstacle, and stale ones are set aside, so that a migration doesn't overwrite them"""
    order("guest stop db-1 --force")
    order("disk detach db-1-xvdb", h2)
    order("guest remove db-1 --yes")
    assert "host2 still has the guest's disks" in fails("guest restore db-1.tar host1")
    assert restore("db-1.tar host2 --replace --yes")["stale_copies_on"] == "host1"
    wait_for("they are set aside", lambda: all("-old-" in name for name in disks(h1)))
    former = list(disks(h1))
    order("guest start db-1")
    order("migrate db-1 host1")
    assert words(h1) == [b"saved"] * 2 and words(h1, former) == [b"newer"] * 2


@test
def the_original_has_lost_a_disk():
    """so the stale copy of that one is set aside, and its host must answer"""
    order("guest stop db-1 --force")
    os.unlink(file_of(h1, "db-1-xvda"))
    h2.stop()
    assert "may have the last copy of the lost disk xvda" in fails("guest restore db-1.tar --replace --yes")
    h2.start()
    lab.wait_members(2)
    wait_for("it lists its copies", lambda: "db-1-xvda" in disks(h2))
    result = restore("db-1.tar --replace --yes")
    assert result["stale_copies_on"] == "host2" and len(result["former_disks"]) == 1, result
    wait_for("it is set aside", lambda: "db-1-xvda" not in disks(h2))
    assert "db-1-xvdb" in disks(h2)


if __name__ == "__main__":
    with lab:
        try:
            main()
        finally:
            run("umount", "-l", SMALL, check=False)
