#!/usr/bin/env python3
"""What a migration between real peers costs on the line, and that it outlives its connections."""
import os
import random

from harness import main, test
from lab import Lab, run, wait_for
from real_memory import MIB, PAGE, RealGuest, made_up_dumps
from sshd import make_key

SPEED = 6  # MiB/s, at which packing is worth its time also on a busy machine
SIZE = 12 * MIB

lab = Lab(hosts=2, settings={"mode": "observe", "migration-bandwidth": SPEED})
h1, h2 = lab.hosts
lab.form()
bridges = {name: h1.json("env", "create", name)["bridge"] for name in ("web", "other")}
wait_for("both know the environments", lambda: len(h2.json("env", "list")) == 2)
text = made_up_dumps(lab, "text", pages=SIZE // PAGE)[:1]


def written(name, blocks):
    path = os.path.join(lab.dir, name)
    with open(path, "wb") as f:
        f.write(b"".join(blocks))
    return path


rng = random.Random(1)
noise = [rng.randbytes(PAGE) for _ in range(SIZE // PAGE)]
image = written("noise.img", noise)
cached = [written("cached", noise[len(noise) // 2:] + noise[:len(noise) // 2])]


def arrived():
    with open(f"/proc/{h2.proc.pid}/net/dev") as f:
        return next(int(line.split()[1]) for line in f if "eth0:" in line)


def guest_of(name, dumps, env="web", **words):
    guest = RealGuest(lab, h1, name, dumps, bridge=bridges[env], dirty=0, **words)
    wait_for(f"{name} can move", lambda: [g for g in h1.json("guests") if g["name"] == name and g["movable"]])
    return guest


def cost(name, dumps, env="web", **words):
    """In multiples of SIZE."""
    guest, before = guest_of(name, dumps, env, **words), arrived()
    with guest.arrives_whole(h1, h2):
        h1.violin("migrate", name, h2.name)
    print(f"      {name}: {(arrived() - before) / SIZE:.2f}")
    return (arrived() - before) / SIZE


def set_for(env, option, value):
    h1.violin("env", "migration", env, f"--{option}", value)
    wait_for("host2 knows it", lambda: bool(h2.json("env", "show", env)[option]) == (value == "yes"))


@test
def memory_is_packed():
    """a quarter of it is noise"""
    assert 0.25 < cost("plain", text) < 0.65


@test
def pages_that_equal_its_own_disk_are_not_sent():
    h1.violin("image", "add", image, "--name", "noise")
    h1.violin("disk", "create", "first", "--copy", "noise:16M")
    assert 1 < cost("first", cached, disk="first") < 1.25


@test
def nor_is_what_a_sibling_has():
    h1.violin("disk", "create", "second", "--copy", "noise:16M")
    assert cost("second", cached, disk="second") < 0.4


@test
def another_environment_gets_nothing_of_it():
    assert cost("stranger", cached, "other") > 1


@test
def nor_does_an_owners_guest():
    h1.violin("env", "grant", "web", "--owner", "ada", "--ssh-key", make_key(lab, "ada") + ".pub")
    wait_for("host2 knows it", lambda: h2.json("owners"))
    assert cost("web-1", cached) > 1


@test
def an_environment_can_switch_sharing_and_packing_off():
    set_for("web", "sharing", "no")
    assert cost("alone", cached) > 1
    set_for("web", "packing", "no")
    assert cost("whole", text) > 1


def nft(host, rules):
    run("ip", "netns", "exec", host.ns, "nft", "-f", "-", input=rules)


def break_connections():
    """Each of host1's connections gets a reset, and so does its other end."""
    lines = run("ip", "netns", "exec", h1.ns, "ss", "-Htn", "state", "established").stdout.splitlines()
    ports = {end.rsplit(":", 1)[1] for line in lines for end in line.split()[2:4]} - {"7411"}
    assert ports
    for h in (h1, h2):
        nft(h, "table inet cut { chain in { type filter hook input priority 0; "
            + "".join(f"tcp {way} {port} tcp flags & rst == 0 reject with tcp reset; "
                      for port in ports for way in ("sport", "dport")) + "}; }")


def outlives_a_break(name, **words):
    """The line stands still halfway, so that the copy can't end before its connections are broken."""
    guest, before = guest_of(name, cached, **words), arrived()
    nft(h1, "table inet halt { chain out { type filter hook output priority 0; "
        f"meta l4proto tcp meta length > 1000 quota over {SIZE // 2} bytes drop; }}; }}")
    with guest.arrives_whole(h1, h2):
        command = lab.spawn(h1.ns, h1.program, "-c", h1.conf, "migrate", name, h2.name, "--json", stdout=-1)
        wait_for("it is under way", lambda: arrived() - before > SIZE // 4, every=0.02)
        break_connections()
        nft(h1, "delete table inet halt")
        command.communicate(timeout=120)
        assert command.returncode == 0
    return (arrived() - before) / SIZE


def new_connections():
    with open(os.path.join(h1.dir, "log")) as f:
        return f.read().count("a new one is made")


@test
def a_disk_goes_on_where_its_connections_broke():
    h1.violin("disk", "create", "third", "--copy", "noise:16M")
    assert outlives_a_break("third", disk="third") < 2.4
    assert new_connections()


@test
def so_does_memory_if_only_the_destination_can_connect():
    before = new_connections()
    nft(h2, "table inet wall { chain in { type filter hook input priority 0; "
        "tcp dport 7411 reject with tcp reset; }; }")
    assert outlives_a_break("walled") < 1.2
    assert new_connections() > before


main()
