"""Cases in which lists of stopped nodes start. host1 to host3 are at home."""
from burst_cases import equip, seconds_for
from lender_cases import fill
from observe import domains_on
from scripts import SMALL, case, host_of, must
from stage import call, clock, wait_for


def running(world):
    return sorted(d["name"] for host in world.lab.hosts for d in domains_on(host) if d["name"].startswith("e-"))


@case
def listed_nodes_leave_full_hosts_when_they_start(world):
    clerk, spare, _ = world.home
    must(world, clerk, f"env create e --guests 4 {SMALL}")
    must(world, clerk, "env stop e")
    fill(world, [host for host in world.home if host is not spare])
    must(world, clerk, "mode --domain auto")
    clock.sleep(5)

    must(world, clerk, "env start e e-[1-2]")
    assert running(world) == ["e-1", "e-2"] and {host_of(world, node) for node in running(world)} == {spare}
    must(world, spare, "env stop e 2")
    assert running(world) == ["e-1"]


@case
def many_nodes_start_about_as_fast_as_one(world):
    """The times are virtual. A datagram and a sync each take up to 2 ms."""
    clerk, took = world.home[0], {1: 0, 32: 0}
    equip(world, 64, 64, 64)
    must(world, clerk, "mode --domain auto")
    must(world, clerk, f"env create e --guests 32 {SMALL}")

    for single in 1, 16, 32:
        for count, nodes in (1, single), (32, "1-32"):
            must(world, clerk, "env stop e")
            clock.sleep(2)
            took[count] += seconds_for(world, clerk, f"env start e {nodes}") / 3
            assert len(running(world)) == count

    print(f"      one node takes {took[1]:.3f} s, and 32 take {took[32]:.3f} s")
    assert took[32] <= 1.5 * took[1], took


@case
def shares_and_a_limit_that_two_hosts_set_both_count(world):
    first, second, third = world.home
    must(world, first, f"env create e --guests 1 {SMALL}")
    wait_for("all know it", lambda: all(call(host.socket, "env.list", {}) for host in world.home))
    call(first.socket, "env.priority", {"name": "e", "shares": 7})
    call(second.socket, "env.limit", {"name": "e", "bandwidth_mib_s": 9})

    def has_both():
        shown = call(third.socket, "env.show", {"name": "e"})
        return (shown["shares"], shown["limits"]["bandwidth_mib_s"]) == (7, 9)
    wait_for("both changes count", has_both)


@case
def a_start_that_first_gives_a_run_time_goes_abroad_and_parks_nobody(world):
    """On each host, since the representative passes its own changes on in another way than those of the others."""
    equip(world, 4, 4, 4)
    for host in world.home[0], world.away[0]:
        must(world, host, "mode --domain auto")
    for host in world.home:
        must(world, host, f"env create {host.name} --guests 1 {SMALL} --allow away")
        must(world, host, f"env stop {host.name}")
    must(world, world.home[0], f"env create long --guests 3 {SMALL} --vcpus 4 --run-time 10h")

    for host in world.home:
        clock.sleep(21)
        must(world, host, f"env start {host.name} --run-time 1h")
        assert host_of(world, f"{host.name}-1") in world.away
