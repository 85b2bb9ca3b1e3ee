#!/usr/bin/env python3
"""Copies: a guest that is restored beside its original, a clone that keeps its MAC, a host whose disk is copied, and one that
is restored from an old backup. The living original must not notice."""
import os, shutil, signal, time

from harness import main, test
from lab import Lab, empty, run, wait_for
from mortal import kill

lab = Lab(hosts=4, settings={"mode": "observe"})
for h in lab.hosts:
    os.makedirs(os.path.join(h.dir, "images"))
    with open(os.path.join(h.dir, "images", "vmlinuz"), "w") as f:
        f.write("a kernel")
    with open(h.conf, "a") as f:
        f.write(f'image-dirs = {{ "{h.dir}/images" }}\n')
spare = lab.hosts.pop()
# The spare host has a host name of its own, which this file says.
called = os.path.join(spare.dir, "hostname")
spare.program = os.path.join(spare.dir, "violin")
with open(spare.program, "w") as f:
    f.write(f'#!/bin/sh\nexec unshare --uts sh -c \'cat {called} > /proc/sys/kernel/hostname; exec "$0" "$@"\' {lab.program} "$@"\n')
os.chmod(spare.program, 0o755)
lab.form()
h1, h2, h3 = lab.hosts
bridge = h1.json("env", "create", "shop")["bridge"]
for h in lab.hosts:
    wait_for(f"{h.name} knows it", lambda h=h: h.json("env", "list"), 30)
db = lab.guest(h1, "db", "10.9.0.1", bridge, memory=64, maxmem=64, used=32)
lab.guest(h2, "near", "10.9.0.2", bridge, memory=64, maxmem=64, used=32)  # in the bridge that the copy comes to
far = lab.guest(h3, "far", "10.9.0.3", bridge, memory=64, maxmem=64, used=32)


def inside(guest, *words):
    return run("ip", "netns", "exec", f"{lab.prefix}g-{guest}", *words, check=False)


def reaches(guest, ip):
    return inside(guest, "ping", "-n", "-c", "1", "-W", "1", ip).returncode == 0


def call_it(name):
    with open(called, "w") as f:
        f.write(name)


def create(h, guest):
    h.sim("create " + " ".join(f"{k}={v}" for k, v in guest.items()))


def second(h, ns, **words):
    """Another guest with the MAC of db, in a namespace of its own, that speaks as soon as it runs."""
    run("ip", "netns", "add", ns)
    lab.namespaces.append(ns)
    create(h, {**db, "netns": ns, **words})
    wait_for("it has its card", lambda: run("ip", "-n", ns, "link", "show", "eth0"), 20)
    run("ip", "-n", ns, "addr", "add", "10.9.0.1/24", "dev", "eth0", "nodad")


def state(h, name):
    return [g["state"] for g in h.json("guests") if g["name"] == name]


def place(h, mac):
    return [m["host"] for m in h.json("env", "show", "shop")["macs"] if m["mac"] == mac]


def warns(h, *words):
    return [w for w in h.status()["warnings"] if all(word in w for word in words)]


def restart(h):
    """The daemon must remember that a copy only stands in."""
    h.stop()
    h.start()
    lab.wait_members(3)


@test
def restored_guest():
    """a guest that is restored while the original runs is paused; when the original ends, it is reached"""
    wait_for("they reach db", lambda: reaches("near", "10.9.0.1") and reaches("far", "10.9.0.1"), 40)
    second(h2, f"{lab.prefix}g-again")
    wait_for("the copy is paused", lambda: state(h2, "db") == ["paused"], 30)
    assert state(h1, "db") == ["running"]
    wait_for("both hosts say so", lambda: warns(h2, "db", "host1", "host2") and warns(h1, "db", "host1", "host2"), 10)
    wait_for("they reach the original", lambda: reaches("near", "10.9.0.1") and reaches("far", "10.9.0.1"), 10)
    h1.sim("destroy db")
    wait_for("the copy runs on", lambda: state(h2, "db") == ["running"], 20)
    wait_for("they reach it", lambda: reaches("near", "10.9.0.1") and reaches("far", "10.9.0.1"), 20)
    wait_for("nobody warns any more", lambda: not warns(h1, "db") and not warns(h2, "db"), 40)


@test
def original_comes_back():
    """the original ends while its host is rebooted: the copy stands in for it, and doesn't silence it afterwards"""
    restart(h2)
    create(h1, db)
    wait_for("the copy is paused again", lambda: state(h2, "db") == ["paused"], 40)
    for _ in range(10):
        time.sleep(1)
        assert state(h1, "db") == ["running"] and state(h2, "db") == ["paused"]
    h1.sim("destroy db")
    wait_for("the copy runs on", lambda: state(h2, "db") == ["running"], 40)


@test
def clone_with_the_same_mac():
    """another guest with the same MAC gets another advice, and is paused, too"""
    second(h3, f"{lab.prefix}g-clone", name="clone", uuid="00000000-0000-4000-8000-000000000001")
    wait_for("the clone is paused", lambda: state(h3, "clone") == ["paused"], 30)
    wait_for("its host says what to do", lambda: warns(h3, "clone on host3", "db on host2", db["mac"], "another `mac=`"), 10)
    assert state(h2, "db") == ["running"]
    h3.sim("destroy clone")
    wait_for("the warning goes", lambda: not warns(h3, "clone"), 30)


@test
def started_on_its_former_host():
    """a guest that has migrated is started with `xl` where it came from: it waits while it runs elsewhere, and then runs on"""
    there_and_back = lab.guest(h3, "there", "10.9.0.4", bridge, memory=64, maxmem=64, used=32)
    wait_for("it is known", lambda: state(h3, "there") == ["running"], 20)
    h3.violin("migrate", "there", "host1")
    wait_for("it is on host1", lambda: state(h1, "there") == ["running"] and not state(h3, "there"), 40)
    ns = f"{lab.prefix}g-back"
    run("ip", "netns", "add", ns)
    lab.namespaces.append(ns)
    create(h3, {**there_and_back, "netns": ns})
    wait_for("it is paused", lambda: state(h3, "there") == ["paused"] and warns(h3, "there", "host1"), 30)
    assert state(h1, "there") == ["running"]
    for words in ("set", "there", "--vcpus", "1"), ("unlock", "there"):
        refused = h3.violin("--host", "host3", "guest", *words, check=False)
        assert "belongs to host1" in refused.stderr, refused
    h1.sim("destroy there")
    wait_for("it runs on", lambda: state(h3, "there") == ["running"], 30)
    wait_for("nobody warns any more", lambda: not warns(h1, "there") and not warns(h3, "there"), 120)
    restart(h3)
    create(h1, there_and_back)
    wait_for("it is paused again", lambda: state(h3, "there") == ["paused"], 40)
    # Statements of an epoch that is over aren't believed for a minute.
    wait_for("the original is believed", lambda: place(h2, there_and_back["mac"]) == ["host1"], 40)
    h1.sim("destroy there")
    wait_for("it runs on again", lambda: state(h3, "there") == ["running"], 40)
    h3.violin("migrate", "there", "host2")
    wait_for("it migrates as ever", lambda: state(h2, "there") == ["running"] and not state(h3, "there"), 40)
    h2.sim("destroy there")


def known_as(h, name):
    return [m["address"] for m in h.json("members") if m["name"] == name and m["state"] == "alive"]


@test
def copied_host():
    """a machine with another host's disk stays silent, all are told, and `join --new` makes it a host of its own"""
    h2.stop()
    shutil.rmtree(os.path.join(spare.dir, "state"))
    run("cp", "-a", os.path.join(h2.dir, "state"), os.path.join(spare.dir, "state"))
    h2.start()
    lab.wait_members(3)
    wait_for("far reaches near", lambda: reaches("far", "10.9.0.2"), 40)
    was = known_as(h1, "host2")
    call_it("host4")
    spare.start()
    wait_for("the copy knows what it is", lambda: warns(spare, "copy of host2", h2.ip, "join --new"), 20)
    wait_for("the others know it, too", lambda: all(warns(h, spare.ip, "copy of host2") for h in lab.hosts), 30)
    assert reaches("far", "10.9.0.2") and known_as(h1, "host2") == was
    token = h1.json("invite")["token"]
    refused = spare.violin("join", "--new", token, check=False)
    assert refused.returncode == 1 and "stop it first" in refused.stderr, refused
    spare.stop()
    spare.violin("join", "--new", token)
    spare.start()
    lab.hosts.append(spare)
    lab.wait_members(4)
    wait_for("nobody warns any more", lambda: not any(warns(h, "copy of") for h in lab.hosts), 90)


@test
def renamed_host():
    """a host that the system calls by another name is called so everywhere, one that was named when it joined isn't"""
    assert known_as(h1, "host4")
    spare.stop()
    call_it("nas.example.org")
    spare.start()
    wait_for("all know its new name", lambda: all(known_as(h, "nas") and not known_as(h, "host4") for h in lab.hosts), 30)
    assert spare.status()["host"] == "nas"
    old = h1.violin("revoke", "host4", "--yes", check=False)  # another host may be called so by now
    assert old.returncode == 1 and "`host4` is not a member" in old.stderr, old
    h1.violin("delegate", "nas", "renew")
    assert h2.status()["host"] == "host2"


@test
def backup_beside_the_original():
    """a backup that is restored on another machine while the original runs: that machine stays silent"""
    secret, backup = os.path.join(lab.dir, "secret"), os.path.join(lab.dir, "host2.backup")
    with open(secret, "w") as f:
        f.write("a passphrase\n")
    # The folder belongs to the peer's user, whose links must not lead root to what is root's.
    seeds = os.path.join(h2.dir, "state", "seeds")
    os.rename(seeds, seeds + ".aside")
    os.symlink(secret, seeds)
    os.chmod(secret, 0o600)
    r = h2.violin("backup", backup, "--passphrase-file", secret, check=False)
    assert r.returncode == 1 and "seeds can't be read" in r.stderr and not os.path.exists(backup), r
    os.rename(seeds + ".aside", seeds)
    h2.violin("backup", backup, "--passphrase-file", secret)
    lab.hosts.remove(spare)
    spare.stop()
    assert "already in a domain" in spare.violin("restore", backup, "--passphrase-file", secret, check=False).stderr
    empty(os.path.join(spare.dir, "state"))
    spare.violin("restore", backup, "--passphrase-file", secret)
    spare.start()
    wait_for("it knows that it is a copy", lambda: warns(spare, "copy of host2", h2.ip), 20)
    assert reaches("far", "10.9.0.2")


@test
def copy_that_was_cut_off():
    """a copy that couldn't ask at first has spoken in the host's name: it is silenced, even if its disk is full, and all
    hear the original again"""
    spare.stop()
    h2.stop()
    copied = os.path.join(spare.dir, "state")
    shutil.rmtree(copied)
    run("cp", "-a", os.path.join(h2.dir, "state"), copied)
    h2.start()
    in_the_way = os.path.join(copied, "copy-of.new")
    os.mkdir(in_the_way)  # it can't write down that it is a copy, as on a full disk
    spare.link(False)
    spare.start()
    wait_for("the copy is alone", lambda: len(spare.json("members")) == 1, 20)
    assert not warns(spare, "copy of")
    spare.link(True)
    wait_for("it knows what it is", lambda: warns(spare, "copy of host2"), 60)
    wait_for("all know the original", lambda: all(known_as(h, "host2") == [f"{h2.ip}:7411"] for h in (h1, h3)), 30)
    wait_for("its guest is reached", lambda: reaches("far", "10.9.0.2"), 30)
    assert not os.path.exists(os.path.join(copied, "copy-of"))
    os.rmdir(in_the_way)
    wait_for("it is written down", lambda: os.path.exists(os.path.join(copied, "copy-of")), 30)
    wait_for("it has started again", lambda: warns(spare, "copy of host2"), 30)
    assert known_as(h1, "host2") == [f"{h2.ip}:7411"]
    spare.stop()


@test
def migrated_original_after_a_reboot():
    """a guest that Violin has migrated is started again after a reboot of its host, and its paused copies stay paused"""
    wait_for("load is known", lambda: all("memory_free_mib" in m for h in lab.hosts for m in h.json("members") if m["state"] == "alive"), 60)
    h3.violin("migrate", "far", "host1", timeout=60)
    wait_for("it runs there", lambda: state(h1, "far") == ["running"], 30)
    for h in (h2, h3):  # host3 knows that it has migrated
        ns = f"{lab.prefix}g-far{h.name}"
        run("ip", "netns", "add", ns)
        lab.namespaces.append(ns)
        create(h, {**far, "netns": ns})
        wait_for("the copy is paused", lambda h=h: state(h, "far") == ["paused"], 60)
    h1.sim("reboot-host")
    h1.stop(signal.SIGKILL)
    h1.start()
    lab.wait_members(3)
    wait_for("the original is started again", lambda: state(h1, "far") == ["running"], 60)
    for _ in range(5):
        time.sleep(1)
        assert state(h1, "far") == ["running"] and state(h2, "far") == state(h3, "far") == ["paused"]
    for h in (h2, h3):
        h.sim("destroy far")


@test
def host_from_an_old_backup():
    """a host whose state is older than a migration doesn't start the guest again, and forgets it"""
    wait_for("load is known", lambda: all("memory_free_mib" in m for h in lab.hosts for m in h.json("members") if m["state"] == "alive"), 60)
    h1.violin("env", "create", "web", "--guests", "1", "--kernel", "vmlinuz", "--memory", "64", timeout=60)
    old = lab.where("web-1")[0]
    new = h1 if old is not h1 else h3
    state_dir, backup = os.path.join(old.dir, "state"), os.path.join(lab.dir, "backup")
    old.stop()
    run("cp", "-a", state_dir, backup)
    old.start()
    lab.wait_members(3)
    wait_for("the guest is listed", lambda: state(old, "web-1"), 30)
    old.violin("migrate", "web-1", new.name, timeout=60)
    wait_for("it runs there", lambda: lab.where("web-1") == [new], 30)
    old.sim("reboot-host")
    kill(old)
    shutil.rmtree(state_dir)
    run("cp", "-a", backup, state_dir)
    old.start()
    lab.wait_members(3)
    assert lab.where("web-1") == [new]
    wait_for("it forgets the guest", lambda: not old.json("env", "show", "web")["kept"], 40)
    assert lab.where("web-1") == [new]


with lab:
    main()
