"""Cases with saved guests, most of which migrate."""
from pathlib import Path

from burst_cases import reboot
from command import Command
from mishaps import lose_power
from observe import domains_on
from saving import files_on
from scripts import SMALL, await_log, case, crash, create_on, ended, fail_with, host_of, hosts_of, must
from stage import call, clock, wait_for
from world import await_start

MARK = 17  # MiB that the guest uses, which a boot would forget


def save(world, host):
    host.sim(f"load e-1 used={MARK} writes=20")
    clock.sleep(2)
    must(world, host, "guest stop e-1 --save")


def assert_goes_on(world, host):
    (domain,) = domains_on(host)
    assert float(domain["used"]) == MARK, domain
    assert "bad=0" in host.sim(f"verify {domain['name']}")
    wait_for("no file is left", lambda: not any(map(files_on, world.lab.hosts)), 30)


def start_on(world, host):
    must(world, world.home[0], "guest start e-1")
    assert_goes_on(world, host)


@case
def a_saved_guest_migrates_there_and_back(world):
    source, _, destination = world.home
    create_on(world, source)
    save(world, source)
    for host in destination, source, destination:
        must(world, source, f"migrate e-1 {host.name}")
    start_on(world, destination)


@case
def a_drain_takes_saved_guests_along(world):
    source = world.home[0]
    create_on(world, source)
    save(world, source)
    must(world, source, f"drain {source.name} --wait")
    wait_for("its file has gone", lambda: not files_on(source), 30)
    must(world, source, "guest start e-1")
    assert_goes_on(world, host_of(world, "e-1"))


@case
def a_saved_guest_stays_if_the_destination_lacks_space(world):
    source, _, destination = world.home
    create_on(world, source)
    save(world, source)
    Path(destination.dir, "sim", "saved.space").write_text("0\n")
    fail_with(ended(world, Command(source, f"migrate e-1 {destination.name}")), "space")
    start_on(world, source)


@case
def a_saved_guest_stays_if_the_destination_has_an_older_xen(world):
    source, _, destination = world.home
    create_on(world, source)
    save(world, source)
    with Path(destination.dir, "sim", "host.conf").open("a") as settings:
        settings.write("xen=4.14\n")
    lose_power(world, destination)
    destination.start()
    await_start(destination)
    clock.sleep(30)
    fail_with(ended(world, Command(source, f"migrate e-1 {destination.name}")), "Xen")
    start_on(world, source)


@case
def a_saved_guest_comes_home_from_another_domain(world):
    clerk = world.home[0]
    must(world, clerk, f"env create e --guests 1 {SMALL} --allow away")
    wait_for("the other domain knows it", lambda: all(hosts_of(host, "e") for host in world.away))
    must(world, clerk, "env move e away")
    (abroad,) = [host for host in world.away if domains_on(host)]
    abroad.sim(f"load {domains_on(abroad)[0]['name']} used={MARK} writes=20")

    must(world, clerk, "env stop e --save")
    must(world, clerk, "env move e home")
    must(world, clerk, "env start e")
    assert (host := host_of(world, "e-1")) in world.home
    assert_goes_on(world, host)


def has_no_migration(host):
    return not call(host.socket, "status", {})["handovers"]["active"]


@case
def a_saved_guest_outlives_a_power_cut_at_each_step_of_its_migration(world):
    create_on(world, world.home[0])
    for step in "ready", "restoring", "restored", "complete", "owned", "running":
        for cuts_source in True, False:
            source = host_of(world, "e-1")
            destination = next(host for host in world.home if host is not source)
            save(world, source)

            command = Command(source, f"migrate e-1 {destination.name}")
            await_log(world, f"e-1 from {source.name}: {step}")
            lose_power(world, victim := source if cuts_source else destination)
            victim.start()
            ended(world, command)
            wait_for("the migration is over", lambda: all(map(has_no_migration, world.home)), 180)

            wait_for("it starts", lambda: ended(world, Command(source, "guest start e-1")).ok, 60, 5)
            assert_goes_on(world, host_of(world, "e-1"))


@case
def the_daemon_restarts_while_saves_wait_for_their_turn(world):
    """The agent runs six at once, and these take minutes."""
    host, nodes = world.home[0], 14
    with Path(host.dir, "sim", "host.conf").open("a") as settings:
        settings.write("save=1\n")
    reboot(world, host)
    for other in world.home[1:]:
        must(world, host, f"drain {other.name} --wait")
    must(world, host, f"env create e --guests {nodes} {SMALL}")
    for domain in domains_on(host):
        host.sim(f"load {domain['name']} used=58")

    command = Command(host, "env stop e --save")
    clock.sleep(5)
    crash(host)
    clock.sleep(400)
    ended(world, command)
    assert len(files_on(host)) == nodes
