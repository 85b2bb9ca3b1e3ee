"""As cases.py, for the limits of deploy/doc/limits.md: at each all works, and one more is refused by name.

They take minutes, so only `make check-limits` plays them.
"""
import re
from pathlib import Path

from burst_cases import all_succeed, equip, running_on
from command import Command
from scripts import SMALL, case, ended, fail_with, hosts_of, must
from size_cases import DISKLESS
from stage import call, clock, wait_for

MANUAL = Path(__file__).resolve().parents[2] / "deploy" / "doc" / "limits.md"


def limit(heading, what):
    """The value in the table under that heading."""
    tables = re.split(r"\n\n(?=\| )", MANUAL.read_text())
    (table,) = [table for table in tables if table.startswith(f"| for {heading} ")]
    return int(re.search(rf"^\| {re.escape(what)}[^|]*\| ([\d,]+) \|$", table, re.M)[1].replace(",", ""))


def play_to(world, most, words_for):
    """words_for(n) is the command that makes the nth, from 1."""
    for n in range(1, most + 1):
        must(world, world.home[0], words_for(n))
    refused = ended(world, Command(world.home[0], words_for(most + 1)))
    assert refused.status in (1, 2) and re.search(rf"\b{most}\b", refused.error), str(refused)


def environments_on(host):
    return {env["name"] for env in call(host.socket, "env.list", {})}


@case
def limit_of_environments(world):
    most = limit("a domain", "environments")
    play_to(world, most, lambda n: f"env create e{n}")
    wait_for("all know them", lambda: all(len(environments_on(host)) == most for host in world.home), 120, 5)
    must(world, world.home[1], f"guest create last --env e{most} {SMALL}")


@case
def limit_of_a_partners_environments(world):
    """All of them have a guest there. The next one gets the place of one that is removed."""
    home, most = world.home[0], limit("one other domain", "environments that may be here")
    equip(world, 512, 2, 2)
    world.away[0].violin("federate", home.json("federate", "--card")["card"], "--guests", 1000, "--memory", 100000,
                         "--cpu", 10000)
    for n in range(most):
        must(world, home, f"env create e{n} --guests 1 --kernel vmlinuz --memory 16 --max-memory 16 --allow away")
    wait_for("the partner knows them", lambda: all(len(environments_on(host)) == most for host in world.away), 120, 5)
    for n in range(most):
        must(world, home, f"env move e{n} away")
    assert sum(len(running_on(host)) for host in world.away) == most
    clock.sleep(30)
    assert all(any(name.endswith(".away") for name in hosts_of(home, f"e{n}")) for n in range(most))

    must(world, home, f"env create more --guests 1 {DISKLESS} --allow away")
    clock.sleep(30)
    fail_with(ended(world, Command(home, "env move more away")), f"at most {most} environments")
    assert any(f"at most {most}" in text for host in world.away for text in call(host.socket, "status", {})["warnings"])

    must(world, home, f"env remove e{most - 1} --force")
    wait_for("it has a place", lambda: all("more" in environments_on(host) for host in world.away), 120, 5)
    must(world, home, "env move more away")
    wait_for("the warning goes", lambda: not any(call(host.socket, "status", {})["warnings"] for host in world.away))


@case
def limit_that_removed_environments_do_not_have(world):
    """They and their settings are more than the gossip keeps of one host."""
    home = world.home[0]
    for first in range(0, 2200, 100):
        names = [f"job{n}" for n in range(first, first + 100)]
        for name in names:
            must(world, home, f"env create {name} --allow away")
            must(world, home, f"env migration {name} --max-pause 5s")
        wait_for("the partner knows them", lambda: environments_on(world.away[1]) == set(names), 120, 5)
        for name in names:
            must(world, home, f"env remove {name} --force")

    must(world, home, f"env create last --guests 1 {SMALL} --allow away")
    clock.sleep(30)
    must(world, home, "env move last away")
    assert not any(call(host.socket, "status", {})["warnings"] for host in world.lab.hosts)


@case
def limit_of_nodes(world):
    most = limit("an environment", "guests that Violin makes")
    equip(world, 64, 64, 64)
    must(world, world.home[0], f"env create e --guests {most} {DISKLESS}")
    assert str(most) in ended(world, Command(world.home[0], f"env resize e {most + 1}")).error
    assert sum(len(running_on(host)) for host in world.home) == most


@case
def limit_of_interfaces_in_an_environment(world):
    host, most = world.home[0], limit("a host", "network interfaces in one environment")
    equip(world, 512, 2, 2)
    must(world, host, "env create e")
    all_succeed(world, [Command(host, f"guest create g{n} --env e {DISKLESS}") for n in range(most)])
    assert len(running_on(host)) == most and not call(host.socket, "status", {})["warnings"]

    bridge = call(host.socket, "env.show", {"name": "e"})["bridge"]
    host.sim(f"create name=more memory=64 maxmem=64 vcpus=1 mac=00:16:3e:00:00:01 bridge={bridge}")
    wait_for("it warns", lambda: any(f"only {most}" in text for text in call(host.socket, "status", {})["warnings"]))


@case
def limit_of_snapshots(world):
    must(world, world.home[0], f"env create e --guests 1 {SMALL}")
    play_to(world, limit("a disk", "snapshots"), lambda n: f"guest snapshot e-1 s{n}")


@case
def limit_of_disks(world):
    most = limit("a host", "disks, with stale")
    play_to(world, most, lambda n: f"disk create d{n} 1M")
    assert len(call(world.home[0].socket, "disk.list", {})["disks"]) == most


@case
def limit_of_allowed_domains(world):
    must(world, world.home[0], "env create e")
    play_to(world, limit("an environment", "other domains in which"), lambda n: f"env allow e other{n}")


@case
def limit_of_rules(world):
    equip(world, 64, 64, 64)
    most = limit("an environment", "rules")
    must(world, world.home[0], f"env create e --guests {most + 2} {DISKLESS}")
    play_to(world, most, lambda n: f"env rule e spread e-{n} e-{n + 1}")


@case
def limit_of_invitations(world):
    play_to(world, limit("a host", "open invitations"), lambda n: "invite")
