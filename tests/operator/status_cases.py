"""A command ends with 0 only if all of its job is done. host1 to host3 are at home, and host4 and host5 are away."""
from command import PARTLY, Command
from scripts import SMALL, case, create_on, create_with_xl, ended, fail_with, host_of, must
from stage import call, clock, wait_for

FOLLOWED = 20  # seconds in which a host has seen a change, and has told the others


def falls_short(world, host, words, missing):
    command = ended(world, Command(host, words))
    assert command.status == PARTLY and missing in command.output, str(command)


def disks_of(host):
    return {disk["name"] for disk in call(host.socket, "disk.list", {})["disks"]}


def switch_off(world, host):
    clock.sleep(FOLLOWED)
    world.lab.cut_power(host)
    clock.sleep(60)


@case
def a_drain_leaves_a_guest_running(world):
    """A spare disk only keeps the host from being empty."""
    host = world.home[1]
    must(world, host, "disk create spare 1M")
    assert must(world, host, "drain --wait").status == 0
    fail_with(ended(world, Command(host, "drain --empty")), "not empty")

    host.sim("create name=plain memory=64 mac=00:16:3e:00:00:01 bridge=elsewhere")
    clock.sleep(FOLLOWED)
    for options in "", " --json":
        falls_short(world, world.home[0], f"drain {host.name} --wait{options}", "would go down with it: plain")


@case
def a_protection_lacks_witnesses(world):
    first = world.home[0]
    must(world, first, f"env create e --guests 1 {SMALL} --timeout 5m")
    falls_short(world, first, "env protect e --disks --witnesses 5 --json", "only 3 hosts can be witnesses")
    assert call(first.socket, "env.show", {"name": "e"})["witnesses"] == 5


@case
def a_removal_waits_for_a_host_without_nodes(world):
    """Its guest is locked, and runs or is off."""
    first, second, _ = world.home
    create_on(world, first)
    must(world, second, f"--host {second.name} guest create safe --env e {SMALL}")
    must(world, second, "guest lock safe")

    for is_off in False, True:
        if is_off:
            must(world, second, "guest stop safe")
        switch_off(world, second)
        fail_with(ended(world, Command(first, "env remove e --force")), f"{second.name} is absent")
        assert host_of(world, "e-1") is first
        second.start()
        clock.sleep(60)


def replace_disk(world, host, guest, disk):
    """By a volume of which Violin knows nothing."""
    host.sim(f"block-detach {guest} {disk}")
    host.sim(f"block-attach {guest} /srv/{guest}.img xvda")
    clock.sleep(FOLLOWED)


@case
def a_replaced_disk_outlives_its_node(world):
    """The second node has got its disk back by a start."""
    host = world.home[0]
    must(world, host, f"env create e --guests 2 {SMALL}")
    hosts = {name: host_of(world, name) for name in ("e-1", "e-2")}
    for name in hosts:
        replace_disk(world, hosts[name], name, f"{name}-xvda")
    must(world, host, "guest stop e-2")
    must(world, host, "guest start e-2")
    clock.sleep(FOLLOWED)

    must(world, host, "env remove e --force")
    clock.sleep(FOLLOWED)
    assert set().union(*map(disks_of, world.home)) == {"e-1-xvda"}


@case
def a_replaced_disk_outlives_a_guest_of_xl(world):
    host = world.home[0]
    must(world, host, "env create e")
    create_with_xl(world, host)
    clock.sleep(FOLLOWED)
    replace_disk(world, host, "plain", "root")
    host.sim("destroy plain")
    wait_for("it is off", lambda: call(host.socket, "locate", {"guest": "plain"})["found"][0]["state"] == "off")

    assert "These disks stay" in must(world, host, "guest remove plain --disks --yes").output
    assert disks_of(host) == {"root"}
