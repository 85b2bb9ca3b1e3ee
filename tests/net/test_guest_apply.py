#!/usr/bin/env python3
"""`violin guest apply`: a guest's file of xl keeps working wherever the guest and the command are."""
import json
import os
from pathlib import Path

from harness import main, needs, test
from lab import Lab, run, wait_for
from mortal import guests_of, kill, running_on

lab = Lab(hosts=3, cpus=32, settings={"settle-time": 0, "mode": "observe", "protect-tenure": 10})
h1, h2, h3 = lab.hosts


def write(name, content):
    path = Path(lab.dir, name)
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    return path


def file_of(name, memory=64, kernel="vmlinuz", disks=("root",), more=""):
    """With the paths of host1, and without a UUID or a MAC address."""
    specs = []
    for disk, vdev in zip(disks, ("xvda", "xvdb")):
        if not (path := Path(lab.dir, "own", f"{name}-{disk}.img")).exists():
            path.write_bytes(os.urandom(1 << 20))
        specs.append(f"file:{path},{vdev},w")
    return write(f"{name}.cfg", f"name = '{name}'\ntype = 'pvh'\nmemory = {memory}\nkernel = '{lab.dir}/{kernel}'\n"
                                f"vif = ['bridge=xenbr0']\ndisk = {specs}\n{more}\n")


def apply(*words, on=h1, status=0):
    r = on.order("guest", "apply", *words, "--json", check=False)
    assert r.returncode == status, r
    if status:
        return json.loads(r.stderr.splitlines()[-1])["error"]
    return json.loads(r.stdout)


def differences(*words, on=h1):
    answer = apply(*words, on=on)
    found = [(d["setting"], d.get("old"), d.get("new")) for guest in answer["guests"] for d in guest["differences"]]
    assert answer["changed"] == bool(found), answer
    return found


def config(name):
    return h1.order("guest", "edit", name, "--print").stdout


def is_in_line_everywhere(path):
    for h in lab.hosts:
        assert not h.proc or differences(path, on=h) == differences(path, "--check", on=h) == []


def form():
    os.mkdir(f"{lab.dir}/own", 0o755)
    with open(h1.conf, "a") as f:
        f.write(f'disk-adopt = {{"{lab.dir}/own"}}\n')
    os.makedirs(f"{lab.dir}/etc/xen")
    write("etc/xen/xl.conf", "")
    wrapper = write("violin", f'#!/bin/sh\n# The program has simulated-pool-size, so its host keeps its pool.\n'
                              f'mount -t overlay overlay -o lowerdir={lab.dir}/etc:/etc /etc && '
                              f'exec {os.path.abspath(lab.program)} "$@"\n')
    wrapper.chmod(0o755)
    h1.program = str(wrapper)  # Only this host has that xl.conf.
    run("ip", "-n", h1.ns, "link", "add", "xenbr0", "up", "type", "bridge")  # the others get it over the overlay
    write("vmlinuz", "a kernel")
    lab.form(invitation=["--operate"])
    h1.order("env", "create", "office", "--bridge", "xenbr0")
    for h in lab.hosts:
        wait_for("it knows the environment", lambda: h.json("env", "list"))
        wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in h.json("members")))


@test
def a_file_creates_its_guest_once():
    assert apply(path := file_of("db"), "--check")["guests"][0]["created"] and not guests_of(h1)
    assert not h1.json("disk", "list")["disks"] and not h1.json("image", "list")

    answer = apply(path)
    assert answer["changed"] and answer["guests"][0]["host"] == "host1" and "db" in running_on(h1)
    is_in_line_everywhere(path)


@test
def it_is_unchanged_after_a_migration():
    h1.order("migrate", "db", "host2")
    before = config("db")
    is_in_line_everywhere(Path(lab.dir, "db.cfg"))
    assert "is unchanged" in h1.order("guest", "edit", "db", "--file", f"{lab.dir}/db.cfg").stdout
    assert config("db") == before


@test
def one_line_changes_one_setting():
    path = file_of("db", memory=96)
    for _ in range(2):
        assert (found := differences(path, "--check")) == [("memory", "64", "96")], found
    assert "db: memory would change from 64 to 96" in h3.order("guest", "apply", path, "--check").stdout
    assert differences(path) == [("memory", "64", "96")]

    h1.order("migrate", "db", "host3")
    (guest,) = apply(path)["guests"]
    assert guest["waits_for_start"] and not guest["changed"]
    assert h1.json("guest", "show", "db")["found"][0]["memory_mib"] == 64
    h1.order("guest", "stop", "db")
    assert not apply(path)["guests"][0]["waits_for_start"] and "db" not in running_on(h3)
    h1.order("guest", "start", "db")
    is_in_line_everywhere(path)


@test
def each_host_notices_a_replaced_kernel():
    """also one that hasn't created the guest, and doesn't have it"""
    path = file_of("db", memory=96)
    for images, host in enumerate(lab.hosts, 2):
        kernel = write("vmlinuz", f"a newer kernel on {host.name}")
        assert [(d[0], d[2]) for d in differences(path, "--check", on=host)] == [("kernel", str(kernel))]
        assert len(h3.json("image", "list")) == images - 1
        assert [d[0] for d in differences(path, on=host)] == ["kernel"] and len(h3.json("image", "list")) == images
        is_in_line_everywhere(path)

    kernel.unlink()
    kernel.mkdir()
    assert "can't be compared" in h2.order("guest", "apply", path, check=False).stderr
    kernel.rmdir()
    write("vmlinuz", f"a newer kernel on {h3.name}")

    write("vmlinuz-3", "a third kernel")
    path = file_of("db", memory=96, kernel="vmlinuz-3")
    assert [d[0] for d in differences(path)] == ["kernel"]
    os.unlink(f"{lab.dir}/vmlinuz-3")
    is_in_line_everywhere(path)


@test
@needs()
def disks_come_and_go_without_loss():
    apply(file_of("mail"))
    path = file_of("mail", disks=("root", "data"))
    ((setting, old, new),) = differences(path, "--check")
    assert (setting, old) == ("disk", None) and new.endswith(f"target={lab.dir}/own/mail-data.img")
    assert len(differences(path)) == 1 and differences(path) == []

    h1.order("guest", "stop", "mail")
    h1.order("migrate", "mail", "host2")
    both = path.read_text()
    assert [(d[0], d[2]) for d in differences(file_of("mail"), "--yes")] == [("disk", None)]
    assert "mail-xvdb" in [disk["name"] for disk in h2.json("disk", "list")["disks"]]
    assert len(differences(write("mail.cfg", both))) == 1 and "mail-xvdb" in config("mail")


@test
@needs()
def a_disc_and_its_cpus_outlast_a_migration():
    disc = write("tools.iso", bytes(1 << 20))
    more = f"type = 'hvm'\nmaxvcpus = 4\ncpus = '1-2'\ndisk += ['{disc},,hdc,cdrom']"
    apply(path := file_of("desk", kernel=write("desk-kernel", "k").name, more=more))
    h1.order("migrate", "desk", "host2")
    is_in_line_everywhere(path)


@test
@needs()
def a_guest_of_xl_keeps_its_disk():
    """a file that changes no setting still teaches Violin its paths"""
    h1.order("disk", "adopt", "old-root", image := write("own/old-root.img", os.urandom(1 << 20)))
    lab.guest(h1, "old", bridge="xenbr0", memory=64, maxmem=64, used=32, disk="old-root")
    wait_for("it is listed", lambda: "old" in running_on(h1))
    path = write("old.cfg", f"name = 'old'\ntype = 'pvh'\nmemory = 64\nvif = ['']\ndisk = ['{image},,xvda']\n")
    assert differences(path, "--check") == differences(path) == [("kept_by", "xl", "violin")]
    h1.order("migrate", "old", "host2")
    is_in_line_everywhere(path)


@test
def an_address_stays_with_its_network():
    def macs(*vifs):
        vifs = [v if "=" in v else f"bridge={v}" for v in vifs]
        apply(file_of("wall", disks=(), more=f"vif = {vifs}"), "--off")
        return [i["mac"] for i in h1.json("guest", "show", "wall")["found"][0]["interfaces"]]

    for env in "dmz", "back", "new":
        h1.order("env", "create", env)
    office, dmz, back, second = macs("xenbr0", "dmz", "back", "back")
    assert macs("xenbr0", "back", "dmz", "back") == [office, back, dmz, second]
    assert macs("xenbr0", "back", "back") == [office, back, second]
    assert macs("xenbr0", "back", f"bridge=back,mac={back}") == [office, second, back]

    kept, inserted, pushed = macs("xenbr0", "dmz", "back")
    assert (kept, pushed) == (office, second)
    assert inserted not in (office, back, second)
    assert macs("xenbr0", "new", "back")[1] not in (office, inserted, pushed)
    assert macs("back") == macs("dmz") == [pushed]
    h1.order("guest", "remove", "wall", "--yes")


@test
@needs()
def mistakes_change_nothing():
    good = [write(f"g{i}.cfg", f"name = 'g{i}'\nmemory = 64\nkernel = '{write('k', 'k')}'\nvif = ['bridge=office']\n")
            for i in range(25)]
    error = apply(*good, write("bad.cfg", "name = 'bad'\nmemory = 64\nvcpus = 0\n"), status=1)
    assert "bad.cfg, line 3" in error["message"] and error["reason"] == "invalid" and "g0" not in guests_of(h1)
    assert "the same guest" in apply(good[0], write("twin.cfg", good[0].read_text()), status=1)["message"]
    assert len(apply(*good, "--check")["guests"]) == 25

    lost = write("lost.cfg", good[1].read_text().replace("office", "nowhere"))
    assert "lost.cfg, line 4" in apply(lost, good[0], "--off", status=1)["message"]
    assert differences(good[0]) == [] and "g0" not in running_on(h1)

    secret = write("g0.cfg", good[0].read_text() + "vfb = ['vnc=1,vncpasswd=sesame']\n")
    assert [d[0] for d in differences(secret, "--check")] == ["vfb"] and "sesame" not in str(apply(secret))


@test
@needs()
def a_former_path_does_not_mean_the_disk_that_has_its_name():
    apply(file_of("wiki", disks=("root", "old")))
    h1.order("guest", "stop", "wiki")
    h1.order("disk", "detach", "wiki-xvdb")
    h1.order("disk", "remove", "wiki-xvdb", "--yes")
    apply(file_of("wiki", disks=("root", "new")))
    assert differences(file_of("wiki", disks=("root", "old")), "--check")


@test
@needs()
def a_stopped_guest_on_an_absent_host_gets_no_twin():
    apply(path := file_of("cold", disks=()))
    h1.order("migrate", "cold", "host3")
    h1.order("guest", "stop", "cold")
    h3.stop()
    h1.stop()
    h1.start()
    wait_for("it has met host2", lambda: len(h1.json("members", "--state", "alive")) == 2)
    assert apply(path, status=1)["reason"] == "host_silent"
    h3.start()
    lab.wait_members(3)


@test
@needs()
def an_interface_without_a_bridge_follows_xl_conf():
    """and keeps that network on a host with another default"""
    bridge = h1.json("env", "create", "lab")["bridge"]
    write("etc/xen/xl.conf", f'vif.default.bridge = "{bridge}"\n')
    path = file_of("plug", kernel=write("plug-kernel", "k").name)
    path.write_text(path.read_text().replace("bridge=xenbr0", "mac=00:16:3e:00:00:77"))
    apply(path)
    assert [g["environment"] for g in h1.json("guests") if g["name"] == "plug"] == ["lab"]

    h1.order("migrate", "plug", "host2")
    is_in_line_everywhere(path)


@test
@needs()
def a_failover_makes_no_twin():
    h1.order("env", "create", "shop")
    path = file_of("till", kernel=write("till-kernel", "k").name)
    path.write_text(path.read_text().replace("xenbr0", "shop"))
    apply(path, plain := file_of("plain", kernel="till-kernel"))
    h1.order("env", "protect", "shop", "--disks", "--wait")

    kill(h1)
    wait_for("a standby starts it", lambda: [h for h in (h2, h3) if "till" in running_on(h)], 240)
    is_in_line_everywhere(path)
    assert apply(plain, on=h2, status=1)["reason"] == "host_silent"


with lab:
    form()
    main()
