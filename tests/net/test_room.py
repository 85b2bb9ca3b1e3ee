#!/usr/bin/env python3
"""File systems that fill up or aren't mounted. Each warning's advice is followed as it is written."""
import glob
import os

from advice import Advice
from harness import main, part, test
from lab import NO_POOL, Lab, run, wait_for
from mortal import events, kill, running_on

lab = Lab(hosts=3, settings={"protect-tenure": 8, "settle-time": 0, **NO_POOL})
h1, h2, h3 = lab.hosts
mounts = []


def mount(path, size):
    os.makedirs(path, mode=0o700, exist_ok=True)
    run("mount", "-t", "tmpfs", "-o", f"size={size},mode=0{os.stat(path).st_mode & 0o755:o}", "tmpfs", path)
    mounts.append(path)


def fill(folder):
    run("dd", "if=/dev/zero", f"of={folder}/ballast", "bs=4k", check=False)


def warnings(h):
    return "; ".join(h.status()["warnings"])


def create(env, host):
    h1.violin("env", "create", env, "--guests", "1", "--kernel", "vmlinuz", "--memory", "64", "--disk", "4M",
              timeout=180)
    move(f"{env}-1", host)


def move(name, host):
    (at,) = [h for h in lab.hosts if name in running_on(h)]
    if at is not host:
        at.violin("migrate", name, host.name, timeout=120)


@test
def form():
    """the second host has small file systems for its state and its disks"""
    mount(f"{h2.dir}/state", "24m")
    mount(f"{h2.dir}/sim/disks", "32m")
    os.mkdir(images := os.path.join(lab.dir, "images"))
    with open(os.path.join(images, "vmlinuz"), "w") as f:
        f.write("a kernel")
    for h in lab.hosts:
        with open(h.conf, "a") as f:
            f.write(f'image-dirs = {{ "{images}" }}\n')
    lab.form()
    wait_for("load is known", lambda: all("memory_free_mib" in m for m in h1.json("members")), 60)
    create("shop", h1)


@test
def the_destination_cannot_write():
    """the source is told at once, and the guest goes on; with room, it migrates"""
    h2.stop()
    done = os.path.join(h2.dir, "state", "fault-done")
    h2.start({"VIOLIN_FAULT": "handover.ready.sent:stop"})
    lab.wait_members(3)
    wait_for("load is known", lambda: all("memory_free_mib" in m for m in h1.json("members")), 60)
    with open(said := os.path.join(lab.dir, "said"), "w") as out:
        client = lab.spawn(h1.ns, h1.program, "-c", h1.conf, "migrate", "shop-1", h2.name, stdout=out, stderr=out)
    wait_for("it has accepted the guest", lambda: os.path.exists(done), 60)
    log = f"{h2.dir}/state/violin.db-wal"
    os.truncate(log, os.path.getsize(log))  # frees the room that is kept for the journal
    fill(f"{h2.dir}/state")
    run("kill", "-CONT", str(h2.pid_of("peer-child")))
    assert client.wait(180) == 1
    with open(said) as f:
        assert "the destination can't go on" in " ".join(f.read().split())
    assert "shop-1" in running_on(h1)

    wait_for("it names what Violin has there", lambda: "MiB of images" in warnings(h2), 60)
    with Advice(h2, "store") as store, Advice(h2, "disk") as disk:
        store.says("Make room on the disk that has `state-dir`")
        disk.says("Make room there")
        os.unlink(f"{h2.dir}/state/ballast")
        run("mount", "-o", "remount,size=200m", f"{h2.dir}/state")
        run("mount", "-o", "remount,size=200m", f"{h2.dir}/sim/disks")
    for folder, size in ("state", "24m"), ("sim/disks", "32m"):
        run("mount", "-o", f"remount,size={size}", f"{h2.dir}/{folder}")
    wait_for("the warnings go", lambda: not warnings(h2), 120)
    move("shop-1", h2)


@test
def old_copies_make_way():
    """when something else fills their file system"""
    move("shop-1", h2)
    move("shop-1", h1)
    wait_for("an old copy is left", lambda: [k["kind"] for k in h2.json("disk", "list")["disks"]] == ["old"], 60)
    fill(f"{h2.dir}/sim/disks")
    wait_for("it is removed", lambda: not h2.json("disk", "list")["disks"], 60)
    os.unlink(f"{h2.dir}/sim/disks/ballast")


part("protected", form)


@test
def a_standby_that_cannot_write():
    """doesn't count as protection"""
    def guest():
        return h1.json("env", "protection")["guests"][0]

    h1.violin("drain", h3.name)
    h1.violin("env", "protect", "shop", "--disks", timeout=120)
    wait_for("the second host stands by", lambda: guest()["holds"] and guest()["standbys"] == [h2.name], 180)
    fill(f"{h2.dir}/state")
    wait_for("the guest's host warns", lambda: "shop-1 would not outlive" in warnings(h1), 120)
    os.unlink(f"{h2.dir}/state/ballast")
    wait_for("the warnings go", lambda: guest()["holds"] and not warnings(h1) and not warnings(h2), 240)
    h1.violin("env", "unprotect", "shop")
    wait_for("the protection has ended", lambda: all(k["kind"] != "standby" for k in h2.json("disk", "list")["disks"])
             and all(any("no longer protected" in line for line in events(h)) for h in lab.hosts), 180)


@test
def the_folder_is_not_mounted():
    """after a reboot: that is named, nothing is made anew, and the guest starts when it is mounted"""
    folder, aside = f"{h2.dir}/sim/disks", os.path.join(lab.dir, "volume")
    move("shop-1", h2)
    kill(h2)
    for path in glob.glob(f"{h2.dir}/sim/guests/*") + glob.glob(f"{h2.dir}/sim/boot*"):
        os.unlink(path)
    os.mkdir(aside)
    run("mount", "--bind", folder, aside)
    mounts.append(aside)
    run("umount", "-l", folder)

    h2.start()
    wait_for("the folder is named", lambda: "`disk-folder` isn't mounted" in warnings(h2), 120)
    assert not os.listdir(folder) and not running_on(h2)
    run("nsenter", "-t", str(h2.pid_of("agent")), "-m", "mount", "--bind", aside, folder)
    wait_for("the guest runs, and the warning goes", lambda: "shop-1" in running_on(h2) and not warnings(h2), 120)


if __name__ == "__main__":
    with lab:
        try:
            main()
        finally:
            for path in mounts:
                run("umount", "-l", path, check=False)
