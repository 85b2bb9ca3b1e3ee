"""As cases.py, for many environments, full disks, and hosts that die during a move."""
import contextlib
import subprocess
from pathlib import Path

from burst_cases import equip, notes_on, running_on
from command import Command
from mishaps import lose_power
from scripts import SMALL, await_log, case, create_on, ended, fail_with, host_of, hosts_of, must
from stage import call, clock, wait_for
from world import await_start

DISKLESS = "--kernel vmlinuz --memory 64 --max-memory 128"


def confine_state(host, mib=64):
    """Gives its `state-dir` a file system of its own."""
    host.stop(60)
    subprocess.run(f"cp -a state old && mount -t tmpfs -o size={mib}m,mode=700 tmpfs state && cp -a old/. state",
                   shell=True, check=True, cwd=host.dir)
    host.start()
    await_start(host)


@contextlib.contextmanager
def full_state(host):
    filler = Path(host.dir, "state", "filler")
    subprocess.run(f"cat /dev/zero > {filler}", shell=True, stderr=subprocess.DEVNULL)
    yield
    filler.unlink()


def longest_downtime(world, guest, seconds):
    longest, since = 0, clock.monotonic()
    for _ in range(seconds * 10):
        clock.sleep(0.1)
        if any(guest in running_on(host) for host in world.lab.hosts):
            since = clock.monotonic()
        longest = max(longest, clock.monotonic() - since)
    return longest


@case
def a_migration_outlasts_full_disks_on_both_hosts(world):
    source, destination, _ = world.home
    for host in source, destination:
        confine_state(host)
    clock.sleep(15)
    create_on(world, source)

    world.lab.set_network(delay_ms=100)
    migration = Command(source, "migrate e-1 host2")
    await_log(world, "e-1 to host2: mirroring")
    with full_state(source), full_state(destination):
        assert longest_downtime(world, "e-1", 10) < 2
        assert ended(world, migration).ok and host_of(world, "e-1") is destination


def lose_destination(world, state):
    """Returns the move, whose first destination has lost its power in that state of the source."""
    must(world, world.home[0], f"env create e --guests 1 {SMALL} --allow away")
    must(world, world.home[0], f"env create other --guests 1 {SMALL} --allow away")
    clock.sleep(20)
    world.lab.set_network(delay_ms=100)
    move = Command(world.home[0], "env move e away")
    lose_power(world, world.hosts[await_log(world, rf"e-1 to (\w+)\.away: {state}")[1]])
    return move


@case
def a_move_ends_although_its_destination_dies(world):
    move = ended(world, lose_destination(world, "streaming"))
    assert not move.hung, str(move)
    for words in "env stop e", "env start e":
        assert not ended(world, Command(world.home[0], words)).hung
    assert "e-1" in running_on(host_of(world, "e-1"))
    must(world, world.home[0], "env move other away")


@case
def a_suspended_guest_does_not_wait_for_a_dead_destination(world):
    move = lose_destination(world, "synced")
    assert longest_downtime(world, "e-1", 40) < 25
    assert not ended(world, move).hung


@case
def a_creation_ends_although_a_host_dies_after_its_commit(world):
    """Its other nodes run."""
    host, _, victim = world.home
    equip(world, 2, 2, 2)
    world.lab.set_network(delay_ms=100)
    creation = Command(host, f"env create e --guests 6 {SMALL} --timeout 5s")
    wait_for("the first node runs", lambda: running_on(host), every=0.002)
    lose_power(world, victim)
    ended(world, creation)

    wait_for("it ends", lambda: not notes_on(host), 700, 10)
    assert running_on(host)


@case
def a_host_takes_part_in_many_environments_of_another_domain(world):
    """Its presence needs three pages, which all outlast a restart of either side."""
    home, (lender, other) = world.home[0], world.away
    names = [f"e{n}" for n in range(34)]
    must(world, other, f"drain {other.name}")
    for name in names:
        must(world, home, f"env create {name} {DISKLESS} --guests 1 --allow away")
    clock.sleep(15)
    for name in names:
        must(world, home, f"env move {name} away")
    assert len(running_on(lender)) == len(names)

    for host in lender, home:
        host.stop(60)
        host.start()
        await_start(host)
    clock.sleep(30)
    assert all(f"{lender.name}.away" in hosts_of(home, name) for name in names)
    for words in f"env stop {names[-1]}", f"env start {names[-1]}", f"env move {names[-1]} home":
        must(world, home, words)
    wait_for("the lender has withdrawn it", lambda: f"{lender.name}.away" not in hosts_of(home, names[-1]), 300, 5)


@case
def a_dead_host_with_many_environments_blocks_no_other(world):
    """Its list of them needs a second record."""
    host, _, victim = world.home
    equip(world, 64, 64, 64)
    must(world, host, "env create other")
    must(world, host, f"guest create alone --env other {SMALL}")
    for n in range(33):
        must(world, host, f"env create e{n} --guests 1 {DISKLESS}")
        if host_of(world, f"e{n}-1") is not victim:
            must(world, host, f"migrate e{n}-1 {victim.name}")
        must(world, host, f"env protect e{n}")
    wait_for("all are protected",
             lambda: sum(guest["holds"] for guest in call(host.socket, "protection", {})["guests"]) == 33, 120, 5)
    clock.sleep(15)

    lose_power(world, victim)
    wait_for("all run again", lambda: sum(len(running_on(each)) for each in world.home[:2]) == 34, 120, 1)
    clock.sleep(15)
    must(world, host, "env start e0")
    must(world, host, "env snapshot other s")


@case
def a_guest_is_removed_with_the_stale_copies_of_its_disks(world):
    clerk = world.home[0]
    must(world, clerk, "env create lan")
    must(world, clerk, f"guest create g --env lan {SMALL}")
    for host in [host for host in world.home if host is not host_of(world, "g")]:
        must(world, clerk, f"migrate g {host.name}")

    must(world, clerk, "guest stop g --force")
    must(world, clerk, "guest remove g --disks --yes")
    assert not any(call(host.socket, "disk.list", {})["disks"] for host in world.home)


@case
def a_migration_ends_although_its_destination_is_never_revoked(world):
    clerk, source, destination = world.home
    create_on(world, source)
    world.lab.set_network(delay_ms=100)
    migration = Command(clerk, f"migrate e-1 {destination.name}")
    await_log(world, f"e-1 to {destination.name}: go")
    world.lab.cut_power(destination)
    fail_with(ended(world, migration), f"{destination.name} has been given the guest, and doesn't answer")
