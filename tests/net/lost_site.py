"""What the tests of recoveries share: a home that is lost and returns, and a receiver that has its replicas."""
import glob
import os
from pathlib import Path

from lab import call, wait_for
from mortal import kill

MIB = 1 << 20
GUESTS = {"shop-1", "shop-2"}


def disk(host, name):
    (its_id,) = [d["id"] for d in host.json("disk", "list")["disks"] if d["name"] == name]
    return Path(*glob.glob(f"{host.dir}/**/{its_id}.img", recursive=True))


def write(host, guest):
    """Returns the disk's new bytes."""
    path = disk(host, f"{guest}-xvda")
    was = path.read_bytes()
    host.sim(f"load {guest} writes=5")
    wait_for(f"{guest} writes", lambda: path.read_bytes() != was)
    host.sim(f"load {guest} writes=0")
    return path.read_bytes()


def power_off(*hosts):
    kill(*hosts)
    for host in hosts:
        for pattern in "guests/*", "boot*", "watchdog", "disks/*.held":
            for path in Path(host.dir, "sim").glob(pattern):
                path.unlink()


def warns(host, check):
    return any(finding["check"] == check for finding in host.status()["findings"])


def awaits_choice(host):
    """A held original is a warning at once, but its receiver tells of the recovery a moment later."""
    return warns(host, "recovery") and host.status()["recoveries"]


def is_joined(host):
    return {r["state"] for r in host.status()["recoveries"]} <= {"joined"}


def start(host, domain=None):
    """As the first host of that domain, or else as a member of host1's."""
    with open(f"{host.dir}/sim/host.conf", "a") as hardware:
        hardware.write("stream=0\n")
    if domain:
        host.violin("init", "--domain", domain, "--host", host.name)
    else:
        host.violin("join", "--host", host.name, host.lab.hosts[0].json("invite", "--operate")["token"])
    host.start()


def federate(host, domain):
    home = host.lab.hosts[0]
    start(host, domain)
    for one, other in (home, host), (host, home):
        one.violin("federate", other.json("federate", "--card")["card"], "--guests", 9, "--memory", 999, "--cpu", 200)
    home.federated(domain)


def create_shop(home, *options):
    folder = home.lab.dir
    Path(folder, "vmlinuz").write_text("a kernel")
    Path(folder, "root").write_bytes(os.urandom(4 * MIB))
    for image in "vmlinuz", "root":
        home.order("image", "add", f"{folder}/{image}")
    wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in home.json("members")))
    home.order(*"env create shop --guests 2 --kernel vmlinuz --memory 64 --copy root:4M".split(), *options)


def replicate_abroad(home, receiver, domain):
    home.order("env", "allow", "shop", domain, "--replicas")
    wait_for(f"{domain} has heard", lambda: receiver.json("env", "show", "shop")["replicas_in"], 120)
    receiver.order("env", "replicate", "shop", "--now")


def lose_and_recover(home, receiver):
    """Returns the bytes of each recovered guest's disk, which no other disk and no point has."""
    power_off(home)
    receiver.order("env", "recover", "shop")
    for guest in GUESTS:
        with disk(receiver, f"{guest}-xvda").open("r+b") as f:
            f.write(os.urandom(4096))
    return contents(receiver)


def contents(host):
    return {guest: disk(host, f"{guest}-xvda").read_bytes() for guest in GUESTS}


def held_on(host):
    return {g["name"] for g in call(host.socket, "guests", {"off": 1}) if g["status"].get("reason") == "recovered"}


def start_originals(*hosts, guests=GUESTS):
    """They wait for the choice, unless an operator insists."""
    wait_for("the originals are held", lambda: set().union(*map(held_on, hosts)) == guests, 120)
    for host in hosts:
        for guest in held_on(host):
            host.order("guest", "start", guest, "--yes")


def come_back(home, receiver):
    home.start()
    wait_for("both warn", lambda: awaits_choice(home) and awaits_choice(receiver), 120)
    start_originals(home)
    wait_for("the home sees the other copies", lambda: any(
        g["host"].startswith(receiver.name) for g in call(home.socket, "guests.all", {})["guests"]), 120)


def fails(host, words, says):
    done = host.order(*words.split(), check=False)
    assert done.returncode == 1 and says in " ".join(done.stderr.split()), done
