"""Cases in which lists of stopped nodes start. host1 to host3 are at home."""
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
