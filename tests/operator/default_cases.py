"""Cases in which the default settings must keep a guest's configuration, and must not let it run twice."""
import os
import shutil

from command import Command
from hardware_cases import NEWEST, renew, sees
from lender_cases import listed
from mishaps import lose_power
from observe import domains_on
from plan import PLAN
from scripts import SMALL, case, create_on, ended, fail_with, host_of, must, standby_of_node
from stage import call, clock, wait_for
from world import await_start

WEIGHT = 256
SHARES = {"db": 300, "web": 100}


def weight_of(world, guest):
    return int(listed(host_of(world, guest), guest)["weight"])


def divide_by_shares(world, host):
    """Starts two busy guests of xl, each in its own environment, and waits until the policy has weighted them."""
    cpus = PLAN.sizes[host.n][0]
    for other in world.home:
        if other is not host:
            must(world, other, "drain")
    must(world, world.home[0], "mode --domain auto")

    for n, (guest, shares) in enumerate(SHARES.items()):
        must(world, world.home[0], f"env create of-{guest} --shares {shares}")
        bridge = wait_for("its bridge", lambda: call(host.socket, "env.show", {"name": f"of-{guest}"})["bridge"])
        host.sim(f"create name={guest} memory=64 vcpus={cpus} cpu={100 * cpus} mac=00:16:3e:00:00:0{n} bridge={bridge}")
    wait_for("the shares count", lambda: weight_of(world, "db") > 2 * weight_of(world, "web"))


def await_configured_weights(world):
    wait_for("both have their own weights", lambda: all(weight_of(world, guest) == WEIGHT for guest in SHARES))


@case
def saved_guests_of_xl_keep_their_configured_weights(world):
    """xendomains saves them over two reboots, and then `xl migrate` takes them to another host."""
    host, other, _ = world.home
    divide_by_shares(world, host)

    for _ in range(2):
        for guest in SHARES:
            host.sim(f"save {guest}")
        lose_power(world, host)
        host.start()
        await_start(host)
        for guest in SHARES:
            host.sim(f"restore {guest}")
        clock.sleep(60)
        assert 2 < weight_of(world, "db") / weight_of(world, "web") < 4

    for guest in SHARES:
        host.sim(f"save {guest}")
        shutil.move(f"{host.dir}/sim/{guest}.save", f"{other.dir}/sim")
    must(world, host, "mode --domain observe")
    for guest in SHARES:
        other.sim(f"restore {guest}")
    await_configured_weights(world)


@case
def guests_that_leave_their_environments_get_their_weights_back(world):
    host = world.home[0]
    divide_by_shares(world, host)
    for guest in SHARES:
        host.sim(f"save {guest}")
        must(world, host, f"env remove of-{guest} --force")
    for guest in SHARES:
        host.sim(f"restore {guest}")
    await_configured_weights(world)


@case
def a_failover_from_a_host_without_its_watchdog_waits_for_a_yes(world):
    clerk, host, _ = world.home
    create_on(world, host)
    os.mkdir(f"{host.dir}/sim/watchdog")  # So the simulated timer can't be set.
    must(world, clerk, "env protect e --disks")
    wait_for("it says why", lambda: "needs your yes" in str(call(clerk.socket, "protection", {"name": "e"})))
    standby = standby_of_node(world)

    os.rmdir(f"{host.dir}/sim/watchdog")
    lose_power(world, host)
    clock.sleep(30)
    standby.kill_daemon()
    standby.start()
    clock.sleep(600)
    assert not domains_on(standby) and "couldn't arm a watchdog" in str(call(standby.socket, "status", {})["warnings"])

    fail_with(ended(world, Command(standby, "guest start e-1")), "--yes")
    must(world, standby, "guest start e-1 --yes")
    assert host_of(world, "e-1") is standby


@case
def a_visitor_sees_only_what_all_of_its_lenders_hosts_have(world):
    renew(world, world.home, "cpus=2 generation=2")
    renew(world, world.away[:1])
    renew(world, world.away[1:], "cpus=16 mhz=2000")
    must(world, world.home[0], "federate away --one-way yes")
    must(world, world.home[0], "mode --domain auto")
    must(world, world.home[0], f"env create e --guests 2 --vcpus 4 --allow away {SMALL}")
    assert host_of(world, "e-1") is world.away[0]
    assert sees(world, "e-1") < NEWEST
