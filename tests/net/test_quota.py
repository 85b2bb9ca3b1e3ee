#!/usr/bin/env python3
"""Another domain's guests stay within that domain's limits after they have come, on real peers."""
from harness import main, test
from lab import Lab, run, wait_for

lab = Lab(hosts=3, memory=4096, settings={"mode": "auto", "evaluation-period": 1, "settle-time": 0})
earth, second, venus = lab.hosts


def limit(memory, cpu):
    card = venus.json("federate", "--card")["card"]
    earth.violin("federate", card, "--guests", "3", "--memory", str(memory), "--cpu", str(cpu))


def guests():
    """The guests in earth as their hypervisors have them."""
    return {name: h.sim_guest(name) for h in (earth, second) for name in "ab" if h in lab.where(name)}


def total(key):
    return sum(int(g[key]) for g in guests().values())


def move(name):
    """A guest that is refused gets five rounds, with random rests: that takes up to two minutes."""
    wait_for(f"{name} may move", lambda: any(g["name"] == name and g["movable"] for g in venus.json("guests")))
    return venus.violin("env", "move", "pair", "earth", timeout=400, check=False)


@test
def disks_have_a_limit():
    """and the guest that stays is told which setting it is"""
    for h in (earth, second):
        with open(h.conf, "a") as f:
            f.write("foreign-disk-size = 3\n")
    for h, domain in (earth, "earth"), (venus, "venus"):
        h.violin("init", "--domain", domain, "--host", h.name)
        h.start()
    second.violin("join", "--host", second.name, earth.json("invite")["token"])
    second.start()
    limit(700, 400)
    venus.violin("federate", earth.json("federate", "--card")["card"])
    venus.federated("earth")

    bridge = venus.json("env", "create", "pair")["bridge"]
    venus.violin("env", "allow", "pair", "earth")
    for h in lab.hosts:
        wait_for("the bridge", lambda h=h: run("ip", "-n", h.ns, "link", "show", bridge), 120)
    venus.violin("disk", "create", "root", "4M")
    lab.guest(venus, "a", bridge=bridge, memory=256, maxmem=2048, used=150, disk="root", writes=0)
    refused = move("a")
    assert refused.returncode == 1 and "foreign-disk-size" in refused.stdout, refused
    assert lab.where("a") == [venus]

    for h in (earth, second):
        with open(h.conf) as f:
            text = f.read()
        with open(h.conf, "w") as f:
            f.write(text.replace("foreign-disk-size = 3", "foreign-disk-size = 4"))
        h.violin("config", "reload")
    lab.guest(venus, "b", bridge=bridge, memory=256, maxmem=2048, used=150)
    wait_for("no lease is left", lambda: not any(h.status()["env_moves"]["leases"] for h in (earth, second)), 180)
    moved = move("b")
    assert moved.returncode == 0, moved
    wait_for("both have come", lambda: len(guests()) == 2)


@test
def memory_is_shared_between_hosts():
    """two guests on two hosts grow until they have the limit together, and on when it is raised"""
    def apart():
        if lab.where("a") == lab.where("b"):
            here, = lab.where("b")
            here.violin("migrate", "b", (second if here is earth else earth).name, check=False)
        return len(lab.where("b")) == 1 and lab.where("a") != lab.where("b")

    wait_for("they are apart", apart, 120)
    for name in "ab":
        lab.where(name)[0].sim(f"load {name} used=1500")
    most = []
    wait_for("they have grown", lambda: most.append(total("target")) or most[-1] > 690, 90)
    rounds = earth.status()["uptime_s"] + 6
    wait_for("three more rounds", lambda: most.append(total("target")) or earth.status()["uptime_s"] > rounds, 60)
    assert max(most) <= 700, most

    limit(1200, 400)
    wait_for("they grow on", lambda: 1190 < total("target") <= 1200, 90)


@test
def cpu_is_capped_only_while_it_must_be():
    """the caps add up to the limit, and go with it"""
    assert total("cap") == 0
    for name in "ab":
        lab.where(name)[0].sim(f"load {name} cpu=100")
    limit(1200, 80)
    wait_for("both are capped", lambda: all(int(g["cap"]) for g in guests().values()) and 70 <= total("cap") <= 80, 90)
    limit(1200, 400)
    wait_for("neither is", lambda: total("cap") == 0, 90)


with lab:
    main()
