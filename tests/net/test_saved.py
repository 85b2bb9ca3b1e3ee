#!/usr/bin/env python3
"""Saved guests on real peers: `stop --save` and `start`, what is refused in between, and what becomes of the files."""
import glob
import os

from harness import main, test
from lab import NO_POOL, Lab, call, wait_for

lab = Lab(hosts=2, memory=4096, settings={"mode": "observe", "evaluation-period": 1, **NO_POOL})
h1, h2 = lab.hosts
for h in lab.hosts:
    images = os.path.join(h.dir, "images")
    os.makedirs(images)
    with open(os.path.join(images, "vmlinuz"), "w") as f:
        f.write("a kernel")
    with open(h.conf, "a") as f:
        f.write(f'image-dirs = {{ "{images}" }}\n')
lab.form()
for h in lab.hosts:
    wait_for("load is known", lambda h=h: all("memory_free_mib" in m for m in h.json("members")), 60)
h1.violin("env", "create", "job", "--guests", "2", "--spread", "--kernel", "vmlinuz", "--disk", "1M", "--memory", "64",
          timeout=120)
NODES = ["job-1", "job-2"]
HOME = next(h for h in lab.hosts if h.sim_guest("job-1"))


def files():
    return [path for h in lab.hosts for path in glob.glob(os.path.join(h.dir, "**", "saved", "*"), recursive=True)]


def states():
    """The column STATE of the list."""
    return [line.split()[3] for line in sorted(h1.violin("guest", "list").stdout.splitlines())
            if line.startswith("job-")]


def refused(*words, says):
    r = HOME.order(*words, check=False)
    assert r.returncode == 1 and says in r.stderr, r


def save(guest):
    assert f"{guest} is saved" in h1.order("guest", "stop", guest, "--save").stdout


def reboot(host):
    host.sim("reboot-host")
    host.stop()
    host.start()
    lab.wait_members(2)


@test
def nodes_are_saved_and_restored():
    """they give up their domains, stay saved through a power cut, and come back from their files"""
    h1.order("env", "stop", "job", "--save")
    assert states() == ["saved", "saved"] and len(files()) == 2 and not any(lab.where(n) for n in NODES)
    shown = call(HOME.socket, "guest.show", {"guest": "job-1"})
    assert (shown["state"], shown["saved"]["by"], shown["saved"]["memory_mib"]) == ("off", "command", 64), shown
    reboot(HOME)
    h1.order("env", "stop", "job")
    assert states() == ["saved", "saved"] and len(files()) == 2
    h1.order("env", "start", "job")
    assert states() == ["running", "running"] and not files()


@test
def a_saved_guest_stays_as_it_is():
    """changes are refused until `--force` discards its memory"""
    save("job-1")
    for words in (["guest", "set", "job-1", "--vcpus", "2"], ["guest", "rename", "job-1", "other"],
                  ["disk", "grow", "job-1-xvda", "2M"],
                  ["disk", "detach", "job-1-xvda"]):
        refused(*words, says="job-1 is saved")
    assert h1.json("guest", "stop", "job-1", "--force")["changed"]
    wait_for("the file is gone", lambda: not files())
    HOME.order("disk", "grow", "job-1-xvda", "2M")
    h1.order("guest", "start", "job-1")


@test
def without_space_it_runs_on():
    """both commands say why"""
    with open(os.path.join(HOME.dir, "sim", "saved.space"), "w") as f:
        f.write("0")
    refused("guest", "stop", "job-1", "--save", says="job-1 isn't saved: ")
    refused("env", "stop", "job", "1", "--save", says="job-1 isn't saved: ")
    os.unlink(f.name)
    assert states() == ["running", "running"] and not files()


@test
def a_damaged_file_is_not_restored():
    """the guest stays off, and says why"""
    save("job-1")
    os.truncate(files()[0], os.path.getsize(files()[0]) - 1)
    refused("guest", "start", "job-1", says="damaged")
    refused("env", "start", "job", says="damaged")
    assert not lab.where("job-1") and "damaged" in call(HOME.socket, "guest.show", {"guest": "job-1"})["why_off"]
    h1.order("env", "stop", "job", "1", "--force")
    h1.order("env", "start", "job")
    assert states() == ["running", "running"] and not files()


@test
def a_guest_of_xl_becomes_violins():
    """`guest start` restores it"""
    lab.guest(h1, "own", bridge=h1.json("env", "show", "job")["bridge"], memory=64)
    save("own")
    h2.order("guest", "start", "own")
    assert h1.sim_guest("own")["state"] == "running" and not files()
    save("own")
    h1.order("guest", "remove", "own", "--yes")
    wait_for("the file is gone", lambda: not files())


@test
def a_protected_guest_is_not_saved():
    """even before its protection holds"""
    HOME.order("env", "protect", "job", "--disks", check=False)
    refused("guest", "stop", "job-1", "--save", says="it is protected")
    HOME.order("env", "unprotect", "job")


@test
def files_end_with_their_environment():
    """nothing is left"""
    save("job-1")
    h1.order("env", "remove", "job", "--force")
    wait_for("the files are gone", lambda: not files())


with lab:
    main()
