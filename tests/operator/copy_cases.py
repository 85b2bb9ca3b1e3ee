"""As cases.py, for guests that have a standby or replicas."""
from command import Command
from observe import domains_on
from scripts import (LEASE, SMALL, await_log, case, crash, create_on, create_with_xl, ended, fail_with, host_of,
                     hosts_of, move_abroad, must, standby_of_node)
from stage import call, clock, wait_for
from world import knows_all


@case
def a_protected_guest_is_lost_while_it_migrates(world):
    """The destination will never get it, and must not keep the environment from being removed."""
    first, source, _ = world.home
    create_on(world, source)
    must(world, first, "env protect e --disks --wait")
    standby = standby_of_node(world).name
    must(world, source, "guest add-disk e-1 1M")  # So the migration can't use the standby's copy.

    Command(source, f"migrate e-1 {standby}")
    await_log(world, f"e-1 to {standby}: mirroring")
    world.lab.cut_power(source)
    must(world, first, f"revoke {source.name} --yes")
    clock.sleep(120)
    must(world, next(host for host in world.home if host.name not in (standby, source.name)), "env remove e --force")


@case
def the_only_host_of_protected_nodes_dies_before_they_are_protected(world):
    clerk, host, _ = world.home
    create_on(world, host)
    clock.sleep(5)
    must(world, clerk, "env protect e --disks")
    world.lab.cut_power(host)
    await_log(world, "host1 logs: host2 is dead")
    fail_with(ended(world, Command(clerk, "env start e")), "host2 is absent")


@case
def an_environment_is_protected_as_soon_as_it_has_come_home(world):
    move_abroad(world, "e")
    clock.sleep(LEASE)
    must(world, world.home[0], "env move e home")
    must(world, world.home[0], "env protect e --disks")


@case
def a_guest_of_xl_has_stopped_before_any_round_from_abroad(world):
    """Its host has no other guest of the environment, and must be asked all the same."""
    clerk, host, _ = world.home
    receiver = world.away[0]
    create_on(world, clerk)
    create_with_xl(world, host)
    wait_for("it takes part", lambda: host.name in hosts_of(clerk, "e"))
    must(world, host, "guest stop plain")
    must(world, clerk, "env allow e away --replicas")
    clock.sleep(60)

    must(world, receiver, "env replicate e --every 10s")
    wait_for("the receiver names it", lambda: "plain" in str(call(receiver.socket, "status", {})["warnings"]))


@case
def a_host_dies_just_after_it_has_removed_a_protected_guest(world):
    """No standby may offer to start it."""
    clerk, host, third = world.home
    create_on(world, clerk)
    must(world, host, f"guest backup e-1 {world.lab.dir}/e-1.tar")
    must(world, host, f"guest restore {world.lab.dir}/e-1.tar host2 --name copy --env e")
    must(world, host, "guest start copy")
    must(world, clerk, "env protect e --disks --wait")
    must(world, host, "guest stop copy")
    clock.sleep(5)

    must(world, host, "guest remove copy --yes")
    world.lab.cut_power(host)
    clock.sleep(60)
    for other in clerk, third:
        fail_with(ended(world, Command(other, "guest start copy")), "no guest")


@case
def an_absent_host_has_more_environments_than_its_list_can_describe(world):
    clerk, host, _ = world.home
    for other in world.home:
        if other is not host:
            must(world, other, "drain")
    for n in range(34):
        must(world, host, f"env create e{n} --guests 1 {SMALL}")
    for other in world.home:
        must(world, other, "undrain")
    clock.sleep(5)

    must(world, clerk, "env protect e33 --disks")
    world.lab.cut_power(host)
    await_log(world, "host1 logs: host2 is dead")
    fail_with(ended(world, Command(clerk, "env start e33")), "host2 is absent")


@case
def the_first_round_comes_before_a_failover(world):
    receiver, host, _ = world.home
    create_on(world, host)
    must(world, receiver, "env resize e 2")
    must(world, receiver, "env protect e --disks --wait")
    world.lab.cut_power(host)
    await_log(world, "host1 logs: host2 is dead")
    fail_with(ended(world, Command(receiver, "env replicate e --every 1h --now")), "host2")


@case
def the_host_of_an_original_restarts_during_a_move(world):
    """Until somebody chooses, the original must not join its recovered copy abroad."""
    clerk, host, _ = world.home
    create_on(world, host)
    must(world, clerk, "env allow e away")
    must(world, clerk, "env allow e away --replicas")
    clock.sleep(30)
    must(world, world.away[0], "env replicate e --every 1h --now")
    must(world, world.away[0], "env recover e --force")

    move = Command(clerk, "env move e away")
    await_log(world, "kept apart after a recovery")
    clock.sleep(1)
    world.lab.cut([(host, world.away[0])], True)  # The receiver's next question comes late.
    crash(host)
    clock.sleep(6)
    world.lab.cut([(host, world.away[0])], False)
    assert not ended(world, move).ok and domains_on(host), str(move)


@case
def a_recovery_by_name_meets_a_removed_guest_and_its_successor(world):
    """The name means the successor, even if that has no point."""
    receiver, host, _ = world.home
    create_on(world, host)
    must(world, receiver, f"guest create plain --env e {SMALL}")
    must(world, receiver, "env replicate e --every 1h --now")
    must(world, receiver, "guest stop plain")
    must(world, receiver, "guest remove plain --yes --disks")
    create_with_xl(world, host)
    must(world, host, "guest stop plain")
    ended(world, Command(receiver, "env replicate e --every 1h --now"))

    command = ended(world, Command(receiver, "env recover e --only plain --force"))
    assert not domains_on(receiver), str(command)
    fail_with(command, "has no point")


def lose_the_host_of_a_stopped_node(world):
    """Returns its standby. No host may make the node a second time."""
    first, host, third = world.home
    create_on(world, host)
    must(world, first, "env protect e --disks --wait")
    standby = standby_of_node(world)
    must(world, first, "env stop e")
    world.lab.cut_power(host)
    must(world, first, "revoke host2 --yes")
    clock.sleep(60)

    for clerk in first, third:
        fail_with(ended(world, Command(clerk, "env resize e 1")), "e-1 has lost its host")
    return standby


@case
def a_node_of_a_revoked_host_is_started_on_its_standby(world):
    standby = lose_the_host_of_a_stopped_node(world)
    must(world, world.home[0], "env start e")
    must(world, world.home[0], "env resize e 2")
    assert host_of(world, "e-1") is standby


def revoke_the_host_of_a_protected_node(world):
    """Returns its standby, which hasn't started it yet, and the other host."""
    first, host, third = world.home
    create_on(world, host)
    must(world, first, "env protect e --disks --wait")
    standby = standby_of_node(world)
    world.lab.cut_power(host)
    clock.sleep(5)
    must(world, first, "revoke host2 --yes")
    clock.sleep(2)

    assert not domains_on(standby)
    return standby, third if standby is first else first


@case
def a_guest_is_stopped_between_its_hosts_revocation_and_its_failover(world):
    standby, other = revoke_the_host_of_a_protected_node(world)
    must(world, other, "guest stop e-1")
    clock.sleep(60)
    assert not domains_on(standby) + domains_on(other)


@case
def no_command_denies_a_guest_between_its_hosts_revocation_and_its_failover(world):
    standby, other = revoke_the_host_of_a_protected_node(world)
    orders = ["guest reboot e-1", "guest set e-1 --memory 96", "guest snapshot e-1 {}", "guest snapshots e-1",
              "guest show e-1", "guest start e-1", "guest lock e-1", "explain e-1",
              f"guest backup e-1 {world.lab.dir}/{{}}.tar", f"migrate e-1 {standby.name}"]
    commands = [Command(host, words.format(host.name)) for words in orders for host in (standby, other)]

    denials = [str(command) for command in commands if "no guest" in ended(world, command).output]
    assert not denials, denials
    assert any(command.ok for command in commands[:2]), str(commands[0])


@case
def a_node_of_a_revoked_host_is_given_up(world):
    standby = lose_the_host_of_a_stopped_node(world)
    must(world, standby, "env unprotect e --force --yes")
    must(world, world.home[0], "env resize e 1")


@case
def a_stop_meets_a_start_on_the_standby(world):
    first, host, _ = world.home
    create_on(world, host)
    must(world, first, "env protect e --disks --wait")
    standby = standby_of_node(world)
    must(world, first, "env stop e")
    world.lab.cut_power(host)
    clock.sleep(10)

    start = Command(standby, "guest start e-1")
    await_log(world, "an operator wants e-1 started")
    must(world, standby, "guest stop e-1")
    ended(world, start)
    assert not domains_on(standby)


@case
def a_link_is_cut_while_a_round_opens_its_streams(world):
    """It comes back before either side gives the round up."""
    receiver, host, _ = world.home
    create_on(world, host)
    world.lab.set_network(delay_ms=100)
    for milliseconds in range(200, 1400, 50):
        command = Command(receiver, "env replicate e --every 1h --now")
        clock.sleep(milliseconds / 1000)
        host.link(False)
        clock.sleep(22)
        host.link(True)
        assert not ended(world, command).hung, str(command)
        wait_for("all hosts are back", lambda: all(knows_all(other, world.home) for other in world.home), 120)
        must(world, receiver, "env replicate e --every 1h --now")
