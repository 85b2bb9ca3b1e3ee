"""The shortest cases of faults that seeds have found. host1 to host3 are at home, and host4 and host5 are away."""
import contextlib

from command import Command
from observe import domains_on
from scripts import (LEASE, SMALL, answer_lost, await_log, case, crash, create_on, create_with_xl, ended, fail_with,
                     host_of, hosts_of, move_abroad, must)
from stage import call, clock, wait_for


@case
def a_host_abroad_restarts_just_after_its_last_guest_has_left(world):
    """It must still say that it takes no part any more."""
    move_abroad(world, "e")
    former = host_of(world, "e-1")
    clock.sleep(LEASE)
    must(world, former, "migrate e-1@home")
    crash(former)

    wait_for("the home has heard", lambda: f"{former.name}.away" not in hosts_of(world.home[0], "e"), 180)
    must(world, world.home[0], "env remove e --force")


@case
def a_host_abroad_keeps_only_guests_of_its_own_domain(world):
    """Its presence then names no environment that the home knows, and must reach the home all the same."""
    move_abroad(world, "e")
    former = host_of(world, "e-1")
    must(world, former, f"env create own --guests 2 --spread {SMALL} --allow third")
    must(world, world.home[0], "env move e home")

    wait_for("the home has heard", lambda: f"{former.name}.away" not in hosts_of(world.home[0], "e"), 180)
    must(world, world.home[0], "env remove e --force")


@case
def the_source_restarts_after_a_migration_whose_answer_was_lost(world):
    source, clerk, destination = world.home
    create_on(world, source)
    with answer_lost(world, clerk, "migrate e-1 host3", "e-1 to host3: offered") as command:
        wait_for("it has migrated", lambda: domains_on(destination) and not domains_on(source))
        clock.sleep(3)
        crash(source)
    assert ended(world, command).ok, str(command)


@case
def a_migration_refuses_the_repetition_of_a_change(world):
    """The first order has had its effect, so the command must not fail."""
    source, clerk, destination = world.home
    create_on(world, source)
    with answer_lost(world, clerk, "guest set e-1 --memory 100", "has changed the settings") as command:
        destination.stall(18)
        migration = Command(source, f"migrate e-1 {destination.name}")
        crash(clerk)
    ended(world, migration)
    assert ended(world, command).ok, str(command)


@case
def an_absent_host_has_only_a_stopped_guest_of_xl(world):
    clerk, host, _ = world.home
    create_on(world, clerk)
    create_with_xl(world, host)
    wait_for("it takes part", lambda: host.name in hosts_of(clerk, "e"))
    must(world, host, "guest stop plain")
    wait_for("it takes no part", lambda: host.name not in hosts_of(clerk, "e"), 120)

    world.lab.cut_power(host)
    await_log(world, "host1 logs: host2 is dead")
    fail_with(ended(world, Command(clerk, "env snapshot e s")), "host2 is absent")
    fail_with(ended(world, Command(clerk, "env protect e --disks --only plain")), "host2, which is absent")


@case
def a_host_restarts_during_the_snapshot_of_an_environment(world):
    clerk, host, _ = world.home
    create_on(world, host)
    with answer_lost(world, clerk, "env snapshot e s", "host2 logs: root on host1 orders `snapshot.part`") as command:
        crash(host)
    assert ended(world, command).ok or "partial" in command.output, str(command)


@case
def a_forced_stop_meets_a_reboot_at_any_instant(world):
    """The guest must not count as rebooting afterwards."""
    host = world.home[0]
    create_on(world, host)
    for milliseconds in range(200, 400, 5):
        reboot = Command(host, "guest reboot e-1")
        clock.sleep(milliseconds / 1000)
        must(world, host, "guest stop e-1 --force")
        ended(world, reboot)
        must(world, host, "guest add-disk e-1 1M --name spare")
        must(world, host, "disk detach spare")
        must(world, host, "disk remove spare --force")
        must(world, host, "guest start e-1")


@case
def the_source_forgets_a_migration_for_which_its_destination_is_ready(world):
    source, _, destination = world.home
    create_on(world, source)
    world.lab.set_network(delay_ms=300)
    command = Command(source, "migrate e-1 host3")
    await_log(world, "e-1 from host1: ready")
    world.lab.set_network(delay_ms=2)
    crash(source)
    ended(world, command)
    wait_for("it has let go", lambda: not call(destination.socket, "status", {})["handovers"]["active"], 10)
    must(world, source, "migrate e-1 host3")


@case
def the_answer_to_the_cancellation_of_a_move_is_lost(world):
    representative, clerk, _ = world.home
    create_on(world, representative)
    must(world, clerk, "env allow e away")
    wait_for("the other domain knows it", lambda: all(hosts_of(host, "e") for host in world.away))
    move = Command(clerk, "env move e away")
    await_log(world, "asking the hosts")
    clock.sleep(0.1)
    (operation,) = [entry["id"] for entry in call(clerk.socket, "operation.list", {}) if entry["kind"] == "env.move"]

    cut = [(clerk, other) for other in world.lab.hosts if other is not clerk]
    world.lab.cut(cut, True)
    command = Command(clerk, f"operation cancel {operation}")
    await_log(world, "refused: cancelled by an operator")
    world.lab.cut(cut, False)
    assert ended(world, command).ok, str(command)
    fail_with(ended(world, move), "cancelled")


@case
def a_guest_that_is_off_comes_home_just_after_a_restart_there(world):
    clerk = world.home[1]
    move_abroad(world, "e")
    must(world, clerk, "env stop e")
    crash(clerk)
    must(world, clerk, "env move e home")


@case
def an_environment_starts_while_a_node_that_is_off_is_between_two_hosts(world):
    source, destination, clerk = world.home
    create_on(world, source)
    must(world, clerk, "env stop e")
    world.lab.set_network(delay_ms=300)
    migration = Command(source, "migrate e-1 host2")
    await_log(world, "e-1 to host2: checking")

    world.lab.cut([(destination, source)], True)
    world.lab.set_network(delay_ms=2)
    start = Command(clerk, "env start e")
    clock.sleep(3)
    world.lab.cut([(destination, source)], False)
    ended(world, migration)
    assert ended(world, start).ok and host_of(world, "e-1") is destination, str(start)


@case
def an_absent_host_returns_during_a_survey(world):
    must(world, world.home[0], f"env create e --guests 1 {SMALL}")  # No trail leads to it.
    host = host_of(world, "e-1")
    clerk, third = (other for other in world.home if other is not host)
    clock.sleep(5)
    host.link(False)
    await_log(world, f"{clerk.name} logs: {host.name} is dead")

    third.stall(3.5)  # The survey waits for it.
    command = Command(clerk, "env stop e")
    clock.sleep(0.5)
    host.link(True)
    assert ended(world, command).ok and not domains_on(host), str(command)


@case
def a_host_is_revoked_while_its_guest_is_to_go_abroad(world):
    representative, host, clerk = world.home
    create_on(world, host)
    must(world, clerk, "env allow e away")
    wait_for("the other domain knows it", lambda: all(hosts_of(other, "e") for other in world.away))

    move = Command(clerk, "env move e away")
    await_log(world, "e-1 to .*: offered")
    world.lab.cut_power(host)
    must(world, representative, "revoke host2 --yes")
    fail_with(ended(world, move), "not all guests")
    assert move.took < 60, str(move)


@case
def the_representative_abroad_restarts_as_a_recall_begins(world):
    for n, awaits_answer in enumerate([False, True]):
        move_abroad(world, f"e{n}")
        world.lab.set_network(delay_ms=100)
        command = Command(world.home[0], f"env move e{n} home")
        host = world.hosts[await_log(world, rf"(host\d) logs: move of e{n} to another domain: asking the hosts")[1]]
        deaf = [(host, other) for other in world.away if other is not host]  # so that it gets no further
        deaf += [] if awaits_answer else [(world.home[0], host)]
        world.lab.cut(deaf, True)
        clock.sleep(0.3)
        world.lab.cut(deaf, False)
        crash(host)
        assert ended(world, command).ok, str(command)


@case
def a_renamed_guest_leaves_a_host_that_has_not_answered_yet(world):
    clerk, source, destination = world.home
    create_on(world, clerk)
    must(world, clerk, f"guest create first --env e {SMALL}")
    must(world, clerk, "guest rename first second")
    if (first := host_of(world, "second")) is not source:
        must(world, first, f"migrate second {source.name}")
    must(world, clerk, "guest stop second")

    migration = Command(source, f"migrate second {destination.name}")
    await_log(world, "second to host3: accepted")
    world.lab.cut([(source, clerk)], True)
    command = Command(clerk, "guest set second --memory 96")
    clock.sleep(0.1)
    world.lab.cut([(source, clerk)], False)
    ended(world, migration)
    assert ended(world, command).ok, str(command)


@case
def the_destination_is_revoked_after_it_was_given_the_guest(world):
    source, _, destination = world.home
    create_on(world, source)
    world.lab.set_network(delay_ms=100)
    migration = Command(source, "migrate e-1 host3")
    await_log(world, "e-1 to host3: go")
    world.lab.cut_power(destination)
    must(world, source, "revoke host3 --yes")
    fail_with(ended(world, migration), "undecided")

    (handover,) = [entry for entry in call(source.socket, "handover.list", {}) if entry["undecided"]]
    must(world, source, f"handover resolve {handover['id']} keep-here --yes")
    wait_for("it runs again", lambda: domains_on(source)[0]["state"] == "running")


@case
def a_peer_restarts_while_it_retries_a_call(world):
    move_abroad(world, "e")
    must(world, world.home[0], "env stop e")
    clock.sleep(LEASE)

    clerk = world.home[2]
    world.lab.set_network(delay_ms=100)  # the call then outruns the news that the clerk takes part
    command = Command(clerk, "env move e home")
    await_log(world, "can't leave away yet")
    clock.sleep(0.1)
    clerk.kill_daemon()
    clerk.start()
    assert ended(world, command).ok, str(command)


@case
def a_new_node_is_asked_for_its_file_before_its_making_is_undone(world):
    maker = world.home[0]
    must(world, maker, "drain")
    world.lab.set_network(delay_ms=100)
    command = Command(maker, f"env create e --guests 1 {SMALL}")
    host = world.hosts[await_log(world, r"(host\d) logs: guest e-1 of e is on this host now, paused")[1]]

    maker.link(False)
    with contextlib.suppress(RuntimeError):
        call(host.socket, "guest.file", {"guest": "e-1"})  # as each round of replicas does
    clock.sleep(50)
    maker.link(True)
    await_log(world, "guest e-1 of e is no longer on this host")
    crash(host)
    assert not ended(world, command).ok
    wait_for("nothing is left", lambda: not call(host.socket, "guests", {"off": 1, "unmanaged": 1})
             and not call(host.socket, "disk.list", {})["disks"], 180)


def fails_just_after(world, words):
    """Returns the host that loses its power as soon as that has succeeded there, and one that is left."""
    clerk, host, _ = world.home
    must(world, host, words)
    world.lab.cut_power(host)
    await_log(world, f"{clerk.name} logs: {host.name} is dead")
    return host, clerk


@case
def a_host_dies_just_after_it_has_restored_its_first_guest(world):
    create_on(world, world.home[0])
    must(world, world.home[0], f"guest backup e-1 {world.lab.dir}/e-1.tar")
    clock.sleep(LEASE)
    host, clerk = fails_just_after(world, f"guest restore {world.lab.dir}/e-1.tar host2 --name copy --env e")
    fail_with(ended(world, Command(clerk, "env snapshot e s")), f"{host.name} is absent")


@case
def a_host_dies_just_after_xl_has_made_its_first_guest(world):
    create_on(world, world.home[0])
    clock.sleep(LEASE)
    create_with_xl(world, world.home[1])
    host, clerk = fails_just_after(world, "guest show plain")
    fail_with(ended(world, Command(clerk, "env snapshot e s")), f"{host.name} is absent")


@case
def a_host_dies_just_after_it_has_changed_a_setting(world):
    create_on(world, world.home[0])
    _, clerk = fails_just_after(world, "env priority e 70")
    assert call(clerk.socket, "env.show", {"name": "e"})["priority"] == 70


@case
def the_destination_abroad_is_lost_after_it_was_given_the_guest(world):
    """The move must end, and must not hold up the next one."""
    clerk, source, _ = world.home
    create_on(world, source)
    must(world, clerk, "env allow e away")
    wait_for("the other domain knows it", lambda: all(hosts_of(host, "e") for host in world.away))
    world.lab.set_network(delay_ms=100)
    move = Command(clerk, "env move e away")
    world.lab.cut_power(world.hosts[await_log(world, r"e-1 to (host\d).away: go")[1]])

    fail_with(ended(world, move), "not all guests")
    must(world, clerk, f"env create f --guests 1 {SMALL} --allow away")
    if (first := host_of(world, "f-1")) is not source:
        must(world, first, f"migrate f-1 {source.name}")
    must(world, clerk, "env move f away")


@case
def an_order_reaches_a_host_that_has_just_started(world):
    """It doesn't know the other hosts' keys yet, and must not deny their rights."""
    representative, clerk, _ = world.home
    world.lab.set_network(delay_ms=100)
    for n in range(12):
        representative.kill_daemon()
        representative.start()
        clock.sleep(n / 25)
        command = Command(clerk, "drain host1")
        assert ended(world, command).ok, str(command)
        must(world, clerk, "undrain host1")
        clock.sleep(5)


@case
def a_start_is_resumed_after_a_failed_migration_of_its_guest(world):
    """That migration was another command's."""
    clerk, host, third = world.home
    create_on(world, host)
    must(world, clerk, "guest stop e-1")
    with answer_lost(world, clerk, "guest start e-1", "host2 logs: root on host1 orders `guest.start`") as command:
        clerk.kill_daemon()
    wait_for("it runs", lambda: domains_on(host) and domains_on(host)[0]["state"] == "running")

    world.lab.set_network(delay_ms=100)
    migration = Command(host, "migrate e-1 host3")
    await_log(world, "e-1 to host3: accepted")
    must(world, host, "handover cancel e-1")
    ended(world, migration)
    clerk.start()
    assert ended(world, command).ok, str(command)


@case
def a_host_restarts_after_it_has_stopped_a_guest_of_xl(world):
    """The answer is lost, and a second stop would be refused."""
    clerk, host, _ = world.home
    create_on(world, clerk)
    create_with_xl(world, host)
    clock.sleep(5)
    with answer_lost(world, clerk, "guest stop plain", "host2 logs: root on host1 orders `guest.stop`") as command:
        wait_for("it is off", lambda: not domains_on(host))
        crash(host)
    assert ended(world, command).ok, str(command)
