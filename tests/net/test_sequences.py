#!/usr/bin/env python3
"""Commands that follow each other without a pause, or come at once, from different hosts."""
import os
import signal
import subprocess
from pathlib import Path

from harness import main, needs, test
from lab import Lab, call, wait_for

lab = Lab(hosts=4, cpus=8, settings={"settle-time": 0})
*home, away = lab.hosts
h1, h2, h3 = home


def begin(host, words):
    return lab.spawn(host.ns, host.program, "-c", host.conf, *words.split(), text=True, stdout=subprocess.PIPE,
                     stderr=subprocess.STDOUT)


def succeed(*commands):
    for command in commands:
        said = command.communicate(timeout=180)[0]
        assert command.returncode == 0, (command.args, said)


def do(host, words):
    succeed(begin(host, words))


def knows(host, env):
    return any(e["name"] == env for e in host.json("env", "list"))


def create(env):
    """Returns the host of its guest, and the two others."""
    do(h1, f"env create {env} --guests 1 --kernel vmlinuz --memory 64 --disk 1M")
    wait_for("all know it", lambda: all(knows(h, env) for h in home))
    its = lab.where(f"{env}-1")
    return its + [h for h in home if h not in its]


@test
def two_domains():
    for host, domain in (h1, "home"), (away, "away"):
        host.violin("init", "--domain", domain, "--host", host.name)
        host.start()
    for host in h2, h3:
        host.violin("join", "--host", host.name, h1.json("invite", "--operate")["token"])
        host.start()
    lab.wait_members(3, home)

    Path(lab.dir, "vmlinuz").write_text("a kernel")
    for host in lab.hosts:
        do(host, f"image add {lab.dir}/vmlinuz")
        wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in host.json("members")))
    for one, other in (h1, away), (away, h1):
        do(one, f"federate {other.json('federate', '--card')['card']} --guests 8 --memory 1024 --cpu 400")
    for host in home:
        host.federated("away")


@test
@needs(two_domains)
def resize_follows_create():
    create("grown")
    do(h2, "env resize grown 2")


@test
@needs(two_domains)
def a_guest_that_is_off():
    """It can be named in a rule, and started twice at once. Its environment can go right after it."""
    its, second, third = create("off")
    do(its, "guest stop off-1")
    do(second, f"env rule off never off-1 {third.name}")
    succeed(begin(second, "guest start off-1"), begin(third, "guest start off-1"))

    do(its, "guest stop off-1")
    do(its, "guest remove off-1 --yes")
    do(second, "env remove off --yes")


@test
@needs(two_domains)
def a_disk_goes_right_after_its_protected_guest():
    its, _, _ = create("safe")
    for words in ("disk create extra 1M", "disk attach extra safe-1", "env protect safe --disks --wait",
                  "guest stop safe-1", "guest remove safe-1 --yes", "disk remove extra --force"):
        do(its, words)


@test
@needs(two_domains)
def a_denied_domain_hears_of_the_removal():
    do(h1, "env create lent")
    do(h1, "env allow lent away")
    wait_for("the other domain has it", lambda: knows(away, "lent"))
    do(h1, "env deny lent away")
    do(h1, "env remove lent --yes")
    wait_for("it has gone there, too", lambda: not knows(away, "lent"))


@test
@needs(two_domains)
def a_guest_is_found_between_its_hosts():
    source, destination, third = create("between")
    do(source, "guest stop between-1")
    destination.stop()
    destination.start({"VIOLIN_FAULT": "handover.owned.journalled:stop"})
    lab.wait_members(3, home)

    migration = begin(source, f"migrate between-1 {destination.name}")
    wait_for("the source has given it away", Path(destination.dir, "state", "fault-done").exists)
    found = call(third.socket, "locate", {"guest": "between-1"})["found"]
    os.kill(destination.pid_of("peer-child"), signal.SIGCONT)
    succeed(migration)
    assert [(place["host"], place["state"]) for place in found] == [(source.name, "migrating")], found


@test
def a_former_name_finds_nothing():
    """although the guest's former host remembers it by that"""
    source, destination, third = create("renamed")
    do(source, "guest create mail --env renamed --kernel vmlinuz --memory 64 --off")
    do(source, f"migrate mail {destination.name}")
    do(destination, "guest rename mail mx")
    assert not call(third.socket, "locate", {"guest": "mail"})["found"]


main()
