"""Cases with jobs on declared bridges."""
from command import Command
from mishaps import lose_power
from observe import domains_on
from scripts import SMALL, case, ended, fail_with, host_of, move_abroad, must, public_key
from stage import call, wait_for
from turns import give_bridge


def bridges_on(host):
    return {domain["bridge"] for domain in domains_on(host)}


@case
def new_nodes_wait_until_their_hosts_know_the_lan(world):
    *with_lan, without = world.home
    give_bridge(with_lan, "ranks")
    must(world, with_lan[0], f"env create e --bridge ranks --guests 3 --spread {SMALL}")
    assert [bridges_on(host) for host in with_lan] == [{"ranks"}] * 2
    assert bridges_on(without) == {call(without.socket, "env.show", {"name": "e"})["bridge"]} != {"ranks"}


@case
def a_host_without_nodes_removes_those_on_a_declared_bridge(world):
    give_bridge(world.home, "ranks")
    must(world, world.home[0], f"env create e --bridge ranks --guests 1 {SMALL}")
    empty = next(host for host in world.home if host is not host_of(world, "e-1"))
    wait_for("it has the LAN", lambda: call(empty.socket, "env.show", {"name": "e"})["lan"]["state"] == "direct")
    must(world, empty, "env remove e --force")
    assert not any(map(domains_on, world.home))


@case
def nodes_of_a_declared_bridge_are_removed_in_another_domain(world):
    give_bridge(world.home, "ranks")
    move_abroad(world, "e", "--bridge ranks")
    must(world, world.home[1], "env remove e --force")
    assert not any(map(domains_on, world.lab.hosts))


@case
def a_declared_bridge_isnt_granted_while_a_host_is_silent(world):
    """That host may have an address on the LAN."""
    give_bridge(world.home, "ranks")
    must(world, world.home[0], f"env create e --bridge ranks --guests 1 {SMALL}")
    clerk = host_of(world, "e-1")
    silent = next(host for host in world.home if host is not clerk)
    lose_power(world, silent)
    grant = Command(clerk, f"env grant e --owner ada --ssh-key {public_key(world)}")
    fail_with(ended(world, grant), "may have an address on this LAN")
    silent.start()
