#!/usr/bin/env python3
"""Guests that are off migrate with their disks: by an order, in a drain, and to start where there is room. After each
migration one host has the guest and the true copy of its disk, with every byte, whichever process was killed."""
import glob
import os
import signal
import subprocess

from harness import main, needs, part, test
from lab import Lab, call, run, wait_for
from mortal import kill

lab = Lab(hosts=3, settings={"settle-time": 0, "protect-tenure": 8})
h1, h2, h3 = lab.hosts


def fails(h, *words):
    r = h.violin(*words, check=False, timeout=180)
    assert r.returncode == 1, r
    return r.stderr


def living():
    return [h for h in lab.hosts if h.proc]


def keepers(name):
    return [h for h in living()
            if any(g["name"] == name and g["host"] == h.name for g in h.json("guests", "--all")["guests"])]


def true_copies():
    return [h for h in living() if any(k["kind"] == "true" for k in h.json("disk", "list")["disks"])]


def disk_file(h):
    (path,) = glob.glob(os.path.join(h.dir, "sim", "disks", "*.img"))
    return path


def bytes_of(h):
    with open(disk_file(h), "rb") as f:
        return f.read()


def scribble(h):
    """New bytes, so that no old copy is right by chance."""
    with open(disk_file(h), "r+b") as f:
        f.write(os.urandom(1 << 20))
    return bytes_of(h)


def settled():
    wait_for("no migration is under way", lambda: not any(h.status()["handovers"]["active"] for h in living()), 180)


def is_off_on(h, content, name="shop-1"):
    settled()
    wait_for(f"only {h.name} has it and its disk", lambda: keepers(name) == [h] == true_copies())
    assert not lab.where(name) and bytes_of(h) == content
    return h


def make():
    lab.form()
    with open(kernel := f"{lab.dir}/vmlinuz", "w") as f:
        f.write("a kernel")
    h1.violin("image", "add", kernel)
    h1.violin("env", "create", "shop", "--guests", "1", "--kernel", "vmlinuz", "--memory", "256", "--disk", "4M",
              timeout=180)
    (owner,) = lab.where("shop-1")
    return owner


def begin():
    """a guest that Violin has made is stopped"""
    global home
    home = make()
    h1.violin("guest", "stop", "shop-1", timeout=240)


def other_than(*hosts):
    return next(h for h in (h2, h3, h1) if h not in hosts)


part("first", begin)


@test
def by_an_order():
    """to a host that lacks its kernel, then to any; it stays off through a restart, and starts there"""
    global home
    content, to = scribble(home), other_than(home)
    assert f"shop-1 is on {to.name} now" in h1.violin("migrate", "shop-1", to.name, timeout=180).stderr
    is_off_on(to, content)
    assert "already" in fails(h1, "migrate", "shop-1", to.name)

    content, moved = scribble(to), h1.json("migrate", "shop-1")
    (home,) = [h for h in lab.hosts if h.name == moved["to"] != to.name]
    assert moved["off"] and moved["disks"] == 1
    home.stop()
    home.start()
    lab.wait_members(3)
    is_off_on(home, content)
    h1.violin("guest", "start", "shop-1", timeout=180)
    assert lab.where("shop-1") == [home]


@test
def it_starts_where_there_is_room():
    """it migrates first"""
    global home
    h1.violin("guest", "stop", "shop-1", timeout=240)
    content, roomy = scribble(home), other_than(home)
    for h in lab.hosts:
        lab.guest(h, "filler", bridge="xenbr0", memory=1700, maxmem=1700)
    roomy.sim("destroy filler")
    wait_for("the room is known",
             lambda: [m["name"] for m in home.json("members") if m["memory_free_mib"] > 256] == [roomy.name])
    started = h1.violin("guest", "start", "shop-1", timeout=180)
    assert started.stdout == "shop-1 runs\n" and f"is on {roomy.name} now" in started.stderr, started
    assert lab.where("shop-1") == [roomy] and bytes_of(roomy) == content
    for h in set(lab.hosts) - {roomy}:
        h.sim("destroy filler")
    home = roomy


@test
def a_migration_waits_for_its_start():
    """it migrates live then"""
    global home
    h1.violin("guest", "stop", "shop-1", timeout=240)
    to = other_than(home)
    call(home.socket, "guest.start", {"guest": "shop-1"})
    home.violin("migrate", "shop-1", to.name, timeout=180)
    settled()
    assert lab.where("shop-1") == [to]
    home = to


@test
def an_offer_is_cancelled():
    """the destination isn't blamed, and no other one is tried"""
    h1.violin("guest", "stop", "shop-1", timeout=240)
    content, to = scribble(home), other_than(home)
    to.stop()
    to.start({"VIOLIN_FAULT": "handover.receiving.journalled:stop"})
    lab.wait_members(3)
    order = lab.spawn(home.ns, home.program, "-c", home.conf, "migrate", "shop-1", to.name, stderr=subprocess.PIPE,
                      text=True)
    wait_for("its destination stands still", lambda: os.path.exists(os.path.join(to.dir, "state", "fault-done")), 120)
    call(home.socket, "handover.cancel", {"guest": "shop-1"})
    os.kill(to.pid_of("peer-child"), signal.SIGCONT)

    said = order.communicate(timeout=180)[1]
    assert order.returncode == 1 and "cancelled" in said and "hasn't taken it" not in said, said
    is_off_on(home, content)


part("drain", begin)


@test
def a_drain_takes_them():
    """also one that `xl` made and that has only just ended, which is reached afterwards; what stays is named"""
    global home
    bridge = h1.json("env", "create", "office")["bridge"]
    first = other_than(home)
    for h in first, home:
        wait_for("it has the bridge", lambda: run("ip", "-n", h.ns, "link", "show", bridge))
    lab.guest(first, "web", bridge=bridge, memory=64)
    first.violin("migrate", "web", home.name)
    for name in "shop-1", "web":
        h1.violin("guest", "stop", name, timeout=240)
    content = scribble(home)

    others = [h for h in lab.hosts if h is not home]
    for h in others:
        h.violin("drain")
    r = home.violin("drain", "--wait", timeout=180, check=False)
    assert r.returncode == 4 and "a guest that is off: no other host may take it" in r.stdout, r
    assert "being drained" in fails(h1, "migrate", "shop-1", first.name)
    first.violin("undrain")
    h1.save_authority()
    home.violin("drain", "--empty", timeout=180)
    is_off_on(first, content)
    assert keepers("web") == [first]
    h1.violin("guest", "start", "web", timeout=180)
    assert lab.where("web") == [first]
    for h in lab.hosts:
        h.violin("undrain")
    home = first


def strike(point, side, goes, reboots):
    global home
    to = other_than(home)
    victim = home if side == "source" else to
    done = os.path.join(victim.dir, "state", "fault-done")
    victim.stop()
    victim.start({"VIOLIN_FAULT": f"handover.{point}:{'stop' if reboots else 'kill'}"})
    lab.wait_members(3)
    content = scribble(home)

    order = lab.spawn(home.ns, home.program, "-c", home.conf, "migrate", "shop-1", to.name, stderr=subprocess.DEVNULL)
    wait_for("the fault has struck", lambda: os.path.exists(done), 120)
    if reboots:
        kill(victim)
        for path in glob.glob(os.path.join(victim.dir, "sim", "boot*")):
            os.unlink(path)
        victim.start()
    order.wait(180)
    wait_for("it answers", victim.status)
    if goes is None:
        settled()
        goes = keepers("shop-1") == [to]
    home = is_off_on(to if goes else home, content)
    victim.stop()
    os.unlink(done)
    victim.start()
    lab.wait_members(3)


def faults(side, reboots, *points):
    for point, goes in points:
        def f(point=point, goes=goes):
            strike(point, side, goes, reboots)
        f.__name__ = f"{side}_{'rebooted' if reboots else 'killed'}_at_{point.replace('.', '_')}"
        f.__doc__ = {True: "the guest goes", False: "the guest stays", None: "it goes or stays"}[goes]
        test(needs()(f))


part("source", begin)
faults("source", False, ("mirroring.journalled", False), ("suspended.journalled", False), ("go.journalled", True),
       ("disks.retired", True))
faults("source", True, ("synced.sent", False), ("go.sent", True))


part("silence", begin)


@test
def its_destination_dies():
    """the guest can be started without that host's word"""
    to = other_than(home, h1)
    home.stop()
    home.start({"VIOLIN_FAULT": "handover.mirroring.journalled:stop"})
    lab.wait_members(3)
    order = lab.spawn(home.ns, home.program, "-c", home.conf, "migrate", "shop-1", to.name, stderr=subprocess.DEVNULL)
    wait_for("its host stands still", lambda: os.path.exists(os.path.join(home.dir, "state", "fault-done")), 120)
    kill(to)
    os.kill(home.pid_of("peer-child"), signal.SIGCONT)
    assert order.wait(180) == 1
    home.violin("guest", "start", "shop-1", timeout=180)
    assert lab.where("shop-1") == [home]


part("destination", begin)


@test
def it_is_listed_between_two_hosts():
    """else a snapshot of its environment would leave it out, and a restore would make it twice"""
    global home
    to = other_than(home)
    done = os.path.join(to.dir, "state", "fault-done")
    to.stop()
    to.start({"VIOLIN_FAULT": "handover.owned.journalled:stop"})
    lab.wait_members(3)
    content = scribble(home)
    order = lab.spawn(home.ns, home.program, "-c", home.conf, "migrate", "shop-1", to.name, stderr=subprocess.DEVNULL)
    wait_for("its destination stands still", lambda: os.path.exists(done), 120)
    listed = home.violin("guests", "--all", check=False).stdout.partition("LAST SEEN")[0]
    os.kill(to.pid_of("peer-child"), signal.SIGCONT)

    assert "shop-1" in listed and not order.wait(180), listed
    home = is_off_on(to, content)
    to.stop()
    os.unlink(done)
    to.start()
    lab.wait_members(3)


faults("destination", False, ("disks.made", False), ("restored.journalled", None), ("owned.journalled", True),
       ("running.journalled", True))
faults("destination", True, ("complete.journalled", True), ("disks.owned", True))

part("protected")


def protection():
    def holds():
        (g,) = living()[0].json("env", "protection", "shop")["guests"]
        return g["holds"] and g
    return wait_for("it is protected", holds, 180)


@test
def a_protected_one_stays_protected():
    """its new host gets a standby, which starts it at an order when that host has died"""
    owner = make()
    h1.violin("env", "protect", "shop", "--disks", timeout=180)
    protection()
    h1.violin("guest", "stop", "shop-1", timeout=240)
    content, to = bytes_of(owner), other_than(owner, h1)
    h1.violin("migrate", "shop-1", to.name, timeout=180)
    is_off_on(to, content)

    g = wait_for("it is protected there", lambda: (g := protection())["host"] == to.name and g, 180)
    (standby,) = [h for h in lab.hosts if h.name in g["standbys"]]
    assert not lab.where("shop-1")
    kill(to)
    wait_for("it is offered", lambda: "starts it here, and nothing is lost" in str(standby.status()["warnings"]), 180)
    standby.order("guest", "start", "shop-1")
    assert standby in lab.where("shop-1") and bytes_of(standby) == content


with lab:
    main()
