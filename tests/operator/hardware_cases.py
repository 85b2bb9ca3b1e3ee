"""As cases.py, for what depends on the hosts' CPUs and links."""
from pathlib import Path

from burst_cases import reboot
from lender_cases import listed
from mishaps import lose_power
from scripts import SMALL, case, host_of, must
from stage import call, clock, wait_for
from world import knows_all

LARGE = "--kernel vmlinuz --memory 30G --max-memory 30G"
NEWEST = 2  # generation of CPUs


def renew(world, hosts, hardware=f"cpus=16 mhz=3000 generation={NEWEST}", memory_mib=8192):
    for host in hosts:
        Path(host.dir, "sim", "host.conf").write_text(f"{hardware} memory={memory_mib} stream=0\n")
        reboot(world, host)
    wait_for("all hosts are back", lambda: all(knows_all(host, world.home) for host in world.home), 120)
    clock.sleep(60)  # They must have heard of each other's CPUs.


def sees(world, guest):
    return int(listed(host_of(world, guest), guest).get("generation", 0))


def is_movable(world, guest):
    (row,) = [row for row in call(host_of(world, guest).socket, "guests", {}) if row["name"] == guest]
    return row["movable"]


@case
def new_guests_can_leave_the_newest_host(world):
    """Also after a migration and a reboot, and when they start while the other hosts are off."""
    clerk, other, newest = world.home
    renew(world, [clerk, other], "cpus=2")
    renew(world, [newest])
    assert "AVX512F" in must(world, clerk, f"env create e --guests 1 --vcpus 4 {SMALL}").output
    assert "AVX512F" in must(world, newest, "guest create one --env e --kernel vmlinuz --memory 64").output
    assert host_of(world, "e-1") is newest and sees(world, "e-1") == sees(world, "one") == 0

    must(world, newest, "migrate e-1 host1 --force")
    must(world, clerk, "migrate e-1 host3 --force")
    must(world, newest, "guest reboot e-1")
    assert sees(world, "e-1") == 0 and is_movable(world, "e-1")

    for host in clerk, other:
        lose_power(world, host)
    clock.sleep(60)
    must(world, newest, "guest stop one")
    must(world, newest, "guest start one")
    assert sees(world, "one") == 0


@case
def a_guest_with_all_features_is_named(world):
    clerk, other, newest = world.home
    renew(world, [clerk, other], "cpus=2")
    renew(world, [newest])
    made = must(world, clerk, f"env create e --guests 1 --vcpus 4 --all-cpu-features yes {SMALL}")
    assert "AVX" not in made.output and sees(world, "e-1") == NEWEST and not is_movable(world, "e-1")
    assert "no other host can take it" in must(world, newest, "guests").output

    must(world, newest, "env migration e --all-cpu-features no")
    must(world, newest, "guest stop e-1")
    must(world, newest, "guest start e-1")
    assert sees(world, "e-1") == 0


@case
def nodes_that_are_made_abroad_see_their_homes_features(world):
    renew(world, world.away)
    renew(world, world.home, "cpus=2")
    must(world, world.home[0], "federate away --one-way yes")
    must(world, world.home[0], "mode --domain auto")
    must(world, world.home[0], f"env create e --guests 2 --vcpus 4 --allow away {SMALL}")
    assert host_of(world, "e-1") in world.away and sees(world, "e-1") == 0


@case
def the_rate_limit_is_lifted_only_while_a_busy_guest_talks(world):
    must(world, world.home[0], f"env create e --guests 1 {SMALL}")
    host = host_of(world, "e-1")

    def is_lifted_with(load):
        host.sim(f"load e-1 {load}")
        clock.sleep(30)
        return "rate_limit_lifted" in call(host.socket, "status", {})["load"]

    assert not is_lifted_with("cpu=100 sends=1 receives=1")
    must(world, host, "mode auto")
    assert is_lifted_with("cpu=100 sends=1 receives=1")
    assert not is_lifted_with("cpu=100 sends=0 receives=0")
    assert not is_lifted_with("cpu=1 sends=1 receives=1")


@case
def a_link_is_measured_if_its_speed_decides(world):
    """At the assumed speed, the copy of either job would outlast the shortage."""
    renew(world, world.home, "cpus=4", memory_mib=400000)
    renew(world, world.away, "cpus=16", memory_mib=400000)
    for one, other in (world.home[0], world.away[0]), (world.away[0], world.home[0]):
        card = other.json("federate", "--card")["card"]
        must(world, one, f"federate {card} --guests 10 --memory 400G --cpu 3200")
    for job in "ab":
        must(world, world.home[0], f"env create {job} --guests 3 --vcpus 4 {LARGE}")
        must(world, world.home[0], f"env allow {job} away")
        for n in 1, 2, 3:
            host_of(world, f"{job}-{n}").sim(f"load {job}-{n} cpu=400 used=22000")

    must(world, world.home[0], "mode --domain auto")
    wait_for("it is measured",
             lambda: any("link to away carries" in h.violin("events") for h in world.home), 300, every=5)
