"""Cases in which what is off must stay off. host1 to host3 are at home."""
import os
import time
from pathlib import Path

from burst_cases import equip, reboot
from command import Command
from mishaps import lose_power
from observe import domains_on
from scripts import SMALL, case, create_on, create_with_xl, ended, fail_with, host_of, must, public_key
from stage import call, clock, wait_for
from world import await_start


def running_on(host):
    return sorted(domain["name"] for domain in domains_on(host))


def running_after_reboot(world, host):
    reboot(world, host)
    clock.sleep(60)
    return running_on(host)


def create_nodes_on(world, host, count):
    must(world, host, f"env create e --guests {count} {SMALL}")
    for node in (f"e-{n + 1}" for n in range(count)):
        if host_of(world, node) is not host:
            must(world, host, f"migrate {node} {host.name}")


@case
def a_boot_leaves_nodes_off_that_have_ended_by_themselves(world):
    host = world.home[1]
    create_nodes_on(world, host, 5)
    host.sim("destroy e-1")
    host.sim("shutdown e-4")
    host.kill_daemon()
    host.sim("shutdown e-2")
    clock.sleep(1)
    host.start()
    await_start(host)
    clock.sleep(15)
    must(world, host, "env start e 4")

    host.sim("shutdown e-3")
    wait_for("it is off", lambda: "e-3" not in running_on(host))
    clock.sleep(1)
    assert running_after_reboot(world, host) == ["e-4", "e-5"]
    assert running_after_reboot(world, host) == ["e-4", "e-5"]

    must(world, host, "env start e")
    assert running_after_reboot(world, host) == [f"e-{n}" for n in range(1, 6)]


@case
def a_boot_leaves_a_migrated_guest_off_that_has_just_powered_off(world):
    source, host, _ = world.home
    must(world, source, "env create e")
    create_with_xl(world, source)
    clock.sleep(15)
    must(world, source, f"migrate plain {host.name}")
    clock.sleep(15)

    host.sim("shutdown plain")
    wait_for("it is off", lambda: not running_on(host))
    clock.sleep(1)
    assert running_after_reboot(world, host) == []
    must(world, host, "guest start plain")
    assert running_after_reboot(world, host) == ["plain"]


@case
def a_boot_starts_a_node_that_its_hosts_shutdown_has_ended(world):
    """The peer restarts once before the host does."""
    host = world.home[1]
    create_on(world, host)
    must(world, host, f"env rule e pin e-1 {host.name}")
    must(world, host, "clear --within 2m")
    assert running_on(host) == []
    host.stop(seconds=90)
    host.start()
    await_start(host)
    must(world, host, f"undrain {host.name}")
    clock.sleep(30)

    assert running_after_reboot(world, host) == ["e-1"]


@case
def a_start_that_waits_for_memory_ends_with_the_grant(world):
    host = world.home[0]
    equip(world, 4, 4, 4)
    must(world, host, "env create e --guests 1 --kernel vmlinuz --memory 200G")
    must(world, host, "env stop e")
    clock.sleep(30)
    must(world, host, "env create full --guests 3 --kernel vmlinuz --memory 200G")
    must(world, host, f"env grant e --owner ada --ssh-key {public_key(world)} --until 1m")

    start = Command(host, "env start e")
    clock.sleep(90)
    must(world, host, "env stop full")
    fail_with(ended(world, start), "the grant of e has ended")
    clock.sleep(30)
    assert not any(running_on(host) for host in world.home)


# ---- a disk is revived while its primary copy seems lost

def warns_of_two_copies(host):
    return any("two primary copies" in warning for warning in call(host.socket, "status", {})["warnings"])


def node_leaves_a_stale_copy(world):
    """Returns the disk's id. Its primary copy is on host2, and a stale one on host1."""
    first, second, _ = world.home
    create_on(world, first)
    must(world, first, f"migrate e-1 {second.name}")
    clock.sleep(10)
    (disk,) = call(second.socket, "disk.list", {})["disks"]
    # A copy's age is that of its record's file, which doesn't follow the virtual time.
    for record in Path(second.dir).rglob(f"{disk['id']}.disk"):
        os.utime(record, (time.time() - 60,) * 2)
    return disk["id"]


def revive_for_new_guest(world, disk):
    first = world.home[0]
    wait_for("it is revived", lambda: Command(first, f"disk revive {disk} --yes").end().ok, 120, 5)
    bridge = call(first.socket, "env.show", {"name": "e"})["bridge"]
    first.sim(f"create name=new memory=64 maxmem=128 vcpus=1 mac=00:16:3e:00:00:01 bridge={bridge} disk={disk}")
    clock.sleep(15)


@case
def a_returning_host_leaves_a_revived_disks_guest_off(world):
    """The revived copy has migrated meanwhile."""
    first, second, third = world.home
    disk = node_leaves_a_stale_copy(world)
    lose_power(world, second)
    revive_for_new_guest(world, disk)
    must(world, first, f"migrate new {third.name}")

    second.start()
    await_start(second)
    wait_for("both warn", lambda: warns_of_two_copies(second) and warns_of_two_copies(third), 60, 1)
    assert running_on(second) == []
    for words in "guest start e-1", "env start e":
        fail_with(ended(world, Command(first, words)), f"{third.name} has a newer primary copy")
    fail_with(ended(world, Command(first, f"migrate e-1 {first.name}")), "newer primary copy")
    assert running_after_reboot(world, third) == ["new"]
    assert running_on(second) == []

    must(world, first, "guest start e-1 --yes")
    assert running_on(second) == ["e-1"]
    must(world, first, "guest stop e-1")
    must(world, first, "guest remove e-1 --yes")
    wait_for("the warnings end", lambda: not any(warns_of_two_copies(host) for host in world.home), 30, 1)
    assert running_on(third) == ["new"]


@case
def hosts_warn_of_a_revived_disk_when_a_link_returns(world):
    first, second, _ = world.home
    disk = node_leaves_a_stale_copy(world)
    pairs = [pair for other in world.lab.hosts if other is not second for pair in ((second, other), (other, second))]
    world.lab.cut(pairs, True)
    revive_for_new_guest(world, disk)

    world.lab.cut(pairs, False)
    wait_for("both warn", lambda: warns_of_two_copies(first) and warns_of_two_copies(second), 180, 1)
    fail_with(ended(world, Command(second, f"drain {second.name} --wait")), "newer primary copy")
    must(world, second, f"undrain {second.name}")
    assert running_on(second) == ["e-1"] and running_after_reboot(world, second) == []
