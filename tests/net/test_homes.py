#!/usr/bin/env python3
"""A guest's own files move with it under their names, on real peers. Each host has a folder of its own at one path.

tests/xen/check_homes.py has volumes and qcow2, and writes that Violin doesn't see."""
import os

from harness import main, test
from lab import Lab, call, run, wait_for
from mortal import events

SIZE = 2 << 20
lab = Lab(hosts=3, settings={"mode": "observe"})
h1, h2, h3 = lab.hosts
PLACE = lab.dir + "/xen"
os.mkdir(PLACE)
for host in lab.hosts:
    os.mkdir(host.dir + "/xen")
    host.program = host.dir + "/violin"
    with open(host.program, "w") as f:
        f.write(f'#!/bin/sh\nmount --bind {host.dir}/xen {PLACE} && exec {os.path.abspath(lab.program)} "$@"\n')
    os.chmod(host.program, 0o755)
for host in (h1, h2):
    with open(host.conf, "a") as f:
        f.write(f'disk-adopt = {{"{PLACE}"}}\n')


def files_on(host):
    return sorted(os.path.relpath(os.path.join(folder, name), host.dir + "/xen")
                  for folder, _, names in os.walk(host.dir + "/xen") for name in names)


def is_aside(name):
    return name.startswith("web/violin.") and name.endswith(".root.img.copy")


def verify(host):
    words = dict(w.split("=", 1) for w in host.sim("verify g").split() if "=" in w)
    return int(words["blocks"]), int(words["bad"])


def migrate(source, to, check=True):
    wait_for("the guest may migrate", lambda: [g for g in source.json("guests") if g["movable"]], 60)
    wait_for("load is known", lambda: all("memory_free_mib" in m for m in source.json("members")), 60)
    wait_for("nothing is under way", lambda: not any(h.status()["handovers"]["active"] for h in lab.hosts), 60)
    said = source.violin("migrate", "g", to.name, check=check, timeout=240)
    here = to if check else source
    blocks, bad = verify(here)
    assert lab.where("g") == [here] and blocks > 0 and bad == 0, (said, blocks, bad)
    return said


@test
def a_namesake_is_refused_and_kept():
    """the destination has another file of that name"""
    lab.form()
    bridge = h1.json("env", "create", "e")["bridge"]
    wait_for("all know it", lambda: h2.json("env", "list") and h3.json("env", "list"), 30)
    for h in (h1, h2):
        os.mkdir(h.dir + "/xen/web")
        with open(h.dir + "/xen/web/root.img", "wb") as f:
            f.write(bytes(SIZE) if h is h1 else b"another guest's")
    lab.guest(h1, "g", bridge=bridge, disk=PLACE + "/web/root.img", writes=50, memory=32, maxmem=32, used=16)
    wait_for("it writes", lambda: verify(h1)[0] > 0, 30)

    said = migrate(h1, h2, check=False)
    assert said.returncode == 1 and PLACE + "/web/root.img exists there" in said.stderr, said
    assert files_on(h1) == files_on(h2) == ["web/root.img"]
    assert os.path.getsize(h2.dir + "/xen/web/root.img") == len(b"another guest's")


@test
def a_file_arrives_under_its_name():
    """its folder is made, and what stays behind is renamed"""
    os.remove(h2.dir + "/xen/web/root.img")
    os.rmdir(h2.dir + "/xen/web")
    assert "disk-folder" not in migrate(h1, h2).stderr
    wait_for("it has its name", lambda: files_on(h2) == ["web/root.img"], 30)
    wait_for("the old copy hasn't", lambda: [is_aside(n) for n in files_on(h1)] == [True], 30)
    wait_for("its new name is shown",
             lambda: f"now called {PLACE}/{files_on(h1)[0]}" in h1.violin("disk", "list").stdout, 30)
    disk, = h2.json("disk", "list")["disks"]
    assert (disk["name"], disk["storage"], disk["adopted"]) == ("root", "file", PLACE + "/web/root.img"), disk


@test
def a_host_without_that_folder_keeps_it_in_its_own():
    """and from there it returns to the very file that it had at first"""
    first = os.stat(os.path.join(h1.dir, "xen", files_on(h1)[0])).st_ino
    assert "is now in the `disk-pool` or `disk-folder` of host3" in migrate(h2, h3).stderr
    assert files_on(h3) == []
    wait_for("it says so", lambda: "in disk-folder instead of" in h3.violin("disk", "list").stdout, 30)
    open(h1.dir + "/xen/web/root.img", "x").close()
    assert "has taken its name" in migrate(h3, h1, check=False).stderr
    os.remove(h1.dir + "/xen/web/root.img")
    migrate(h3, h1)
    wait_for("it has its name again", lambda: files_on(h1) == ["web/root.img"], 30)
    assert os.stat(h1.dir + "/xen/web/root.img").st_ino == first


@test
def an_old_copy_can_be_deleted_by_hand_or_by_violin():
    """Violin removes only a file that it has made"""
    os.remove(os.path.join(h2.dir, "xen", files_on(h2)[0]))
    migrate(h1, h2)
    wait_for("host1 has an old copy", lambda: h1.json("disk", "list")["disks"][0]["kind"] == "old", 30)
    h1.violin("disk", "remove", "root", "--yes")
    assert [is_aside(n) for n in files_on(h1)] == [True]

    migrate(h2, h3)
    wait_for("host2 has an old copy", lambda: h2.json("disk", "list")["disks"][0]["kind"] == "old", 30)
    h2.violin("disk", "remove", "root", "--yes")
    assert files_on(h2) == []


@test
def qcow2_is_not_taken_for_raw():
    """neither by `disk adopt` nor by `--copy`"""
    with open(h1.dir + "/xen/cloud.img", "wb") as f:
        f.write(b"QFI\xfb".ljust(SIZE, b"\0"))
    h1.violin("image", "add", h1.dir + "/xen/cloud.img")
    for words in (("adopt", "cloud", PLACE + "/cloud.img"), ("create", "cloud", "--copy", "cloud.img:4M")):
        said = h1.violin("disk", *words, check=False)
        assert said.returncode == 1 and "qemu-img convert -f qcow2 -O raw" in said.stderr, said
    assert h1.json("disk", "list")["disks"] == []


def standby():
    """Of the guest on host3, once it is protected."""
    holding = [g for g in h3.json("env", "protection")["guests"] if g["holds"]]
    return holding and next(h for h in (h1, h2) if [h.name] == holding[0]["standbys"])


@test
def a_protected_guest_keeps_its_second_copy():
    """its destination becomes the standby first, with a file that takes the disk's name when the guest has come"""
    before = {h: set(files_on(h)) for h in (h1, h2)}
    h3.violin("env", "protect", "e", "--disks")
    former = wait_for("it is protected", standby, 180)
    to = h2 if former is h1 else h1
    assert set(files_on(former)) == before[former], "an ordinary standby copy lies in disk-folder"

    said = migrate(h3, to)
    assert "second copy" not in said.stderr and "disk-folder" not in said.stderr, said
    assert any(f"is in sync on {to.name}" in line for line in events(h3)), events(h3)
    wait_for("it has its name", lambda: set(files_on(to)) == before[to] | {"web/root.img"}, 30)
    assert [d["kind"] for d in h3.json("disk", "list")["disks"]] == ["standby"]


@test
def removing_a_disk_names_the_guest_that_needs_it():
    """the file stays"""
    host, = lab.where("g")
    wait_for("nothing is under way", lambda: not any(h.status()["handovers"]["active"] for h in lab.hosts))
    host.violin("env", "unprotect", "e")
    wait_for("its protection has ended", lambda: not host.json("env", "protection")["guests"] and
             host.json("disk", "show", "root")["state"] == "true copy", 120)
    host.violin("guest", "stop", "g", "--force", timeout=180)
    wait_for("it is no reboot", lambda: "reason" not in call(host.socket, "guest.show", {"guest": "g"})["status"])
    said = host.violin("disk", "remove", "root", "--yes")
    assert "Violin can't start g without this disk" in said.stderr and "web/root.img" in files_on(host), said


@test
def a_partition_leaves_only_after_a_yes():
    """it can't be renamed, so scripts would go on reading its old data"""
    with open(f"{lab.dir}/drive", "wb") as f:
        f.truncate(SIZE)
    device = run("losetup", "--find", "--show", f"{lab.dir}/drive").stdout.strip()
    try:
        with open(h1.conf, "a") as f:
            f.write(f'disk-adopt += {{"{device}"}}\n')
        h1.violin("config", "reload")
        lab.guest(h1, "part", bridge=h1.json("env", "show", "e")["bridge"], disk=device, memory=32, maxmem=32, used=16)
        wait_for("it is pinned", lambda: "would keep old data" in h1.violin("guests").stdout)

        assert "would keep old data" in h1.violin("migrate", "part", check=False).stderr
        h1.violin("delegate", "host3", "operate")
        for host in h1, h3:
            wait_for("it asks first", lambda: f"{device} can't be renamed"
                     in host.violin("migrate", "part", "host2", check=False).stderr)
            assert lab.where("part") == [h1]

        h1.violin("migrate", "part", "host2", "--yes", timeout=240)
        assert lab.where("part") == [h2] and "old data" not in h2.violin("guests").stdout
    finally:
        run("losetup", "--detach", device)


with lab:
    main()
