"""Cases in which what is off must stay off. host1 to host3 are at home."""
from burst_cases import reboot
from observe import domains_on
from scripts import SMALL, case, create_on, create_with_xl, host_of, must
from stage import clock, wait_for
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
