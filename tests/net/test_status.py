#!/usr/bin/env python3
"""A guest has one status in all methods, and starts once although two hosts keep it."""
from harness import main, needs, part, test
from lab import LATE, Lab, call, empty, run, wait_for

lab = Lab(hosts=2, settings={"settle-time": 0})
h1, h2 = lab.hosts


def form():
    lab.form()
    with open(kernel := f"{lab.dir}/vmlinuz", "w") as f:
        f.write("a kernel")
    for h in lab.hosts:
        h.violin("image", "add", kernel)
        wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in h.json("members")))


def make(env):
    """The host of its guest, and the other one."""
    h1.violin("env", "create", env, "--guests", "1", "--kernel", "vmlinuz", "--memory", "64")
    return (h1, h2) if lab.where(f"{env}-1") == [h1] else (h2, h1)


def status(h, guest):
    s = call(h.socket, "guest.show", {"guest": guest})["status"]
    return s["state"], s.get("reason")


def stays(home, guest, state, other):
    assert status(home, guest) == (state, None)
    try:
        said = call(home.socket, "migrate", {"guest": guest, "host": other.name})
    except RuntimeError as e:
        said = str(e)
    assert f"is {state}" in said, said


part("first", form)


@test
def all_methods_agree():
    """and `state` keeps each method's own word"""
    home, other = make("web")

    def told():
        answers = (*home.json("guests", "--off"), *other.json("guest", "show", "web-1")["found"],
                   *other.json("guests", "--all")["guests"], *home.json("env", "show", "web")["kept"])
        assert all(g["status"]["age_s"] >= 0 for g in answers)
        return [(g["status"]["state"], g["state"]) for g in answers]

    assert told() == 4 * [("running", "running")]
    home.violin("env", "stop", "web")
    assert told() == 3 * [("off", "off")] + [("off", "stopped")]


@test
@needs()
def two_hosts_start_one_guest():
    """the host with the weaker claim is building it, which its list doesn't show yet"""
    old, new = make("db")
    old.violin("env", "stop", "db")
    old.stop()
    run("cp", "-a", f"{old.dir}/state", f"{lab.dir}/saved")
    old.start()
    lab.wait_members(2)
    old.violin("migrate", "db-1", new.name)
    wait_for("it has arrived", lambda: status(new, "db-1") == ("off", None))
    old.stop()
    empty(f"{old.dir}/state")
    run("cp", "-a", f"{lab.dir}/saved/.", f"{old.dir}/state")
    old.start()
    lab.wait_members(2)

    old.sim("late-lists 1500")
    call(old.socket, "guest.start", {"guest": "db-1"})
    wait_for("it is built", lambda: old.sim_guest("db-1"), every=0.05)
    call(new.socket, "guest.start", {"guest": "db-1"})
    wait_for("both have decided", lambda: all(status(h, "db-1")[0] != "starting" for h in lab.hosts))
    assert status(new, "db-1") == ("off", "elsewhere") and not new.sim_guest("db-1")
    assert lab.where("db-1") == [old]


@test
@needs()
def a_disk_waits_for_its_guest():
    """`disk attach` serves a guest that is off, and waits for one that is starting"""
    home, _ = make("shop")
    home.violin("env", "stop", "shop")
    home.violin("disk", "create", "stock", "1M")
    home.violin("disk", "create", "first", "1M")
    assert home.json("disk", "attach", "first", "shop-1")["vdev"] == "xvda" and not home.sim_guest("shop-1")

    home.sim("late-lists 1500")
    call(home.socket, "guest.start", {"guest": "shop-1"})
    assert home.json("disk", "attach", "stock", "shop-1")["vdev"] == "xvdb"
    home.sim(f"late-lists {LATE}")


@test
@needs()
def a_stopping_guest_stays():
    """elsewhere it would run on; once it is off, it migrates"""
    home, other = make("slow")
    home.sim("load slow-1 deaf=yes")
    call(home.socket, "guest.stop", {"guest": "slow-1"})
    stays(home, "slow-1", "stopping", other)

    home.sim("shutdown slow-1")
    home.violin("migrate", "slow-1", other.name)
    assert status(other, "slow-1") == ("off", None)


@test
@needs()
def so_does_one_of_xl():
    """also while it takes its time to reboot"""
    bridge = h1.json("env", "create", "office")["bridge"]
    wait_for("it has the bridge", lambda: run("ip", "-n", h1.ns, "link", "show", bridge))
    lab.guest(h1, "mail", bridge=bridge, memory=64, deaf="yes")
    wait_for("it is described", lambda: [g for g in h1.json("guests") if g["name"] == "mail" and g["movable"]])
    for method, state in ("guest.reboot", "rebooting"), ("guest.stop", "stopping"):
        call(h1.socket, method, {"guest": "mail"})
        stays(h1, "mail", state, h2)


with lab:
    main()
