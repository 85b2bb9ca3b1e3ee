"""Cases of the limit of downtime. e-1 on host1 changes its memory faster than the link carries it."""
from command import Command
from crowding_cases import DISKLESS, bring, configure, failed_migrations
from lender_cases import NOTICED, listed
from scripts import case, ended, fail_with, host_of, move_abroad, must
from stage import call, clock, wait_for

LIMIT_S, NODE_LIMIT_S = 5, 120
BUSY, HOPELESS = 8, 100000  # MiB/s; the link carries 4, since its stream has a quarter of its memory
LIFT = "violin migrate e-1 --max-pause 0"
RAISE = "violin env migration e --max-pause"


def slow_down(source):
    with open(f"{source.dir}/sim/host.conf", "a") as hardware:
        hardware.write("stream=8\n")
    configure(source, "migration-bandwidth = 1")
    return source


def busy_guest(world, dirty, options=""):
    source = slow_down(world.home[0])
    must(world, source, f"env create e --guests 1 --kernel vmlinuz --memory 32 {options}")
    must(world, source, "env migration e --packing no")
    bring(world, "e-1", source)
    source.sim(f"load e-1 cpu=100 used=32 dirty={dirty}")
    clock.sleep(NOTICED)
    return source


def pv_guest(world, options="", name="pv"):
    """It can't migrate live."""
    source = slow_down(world.home[0])
    must(world, source, f"env create e --guests 1 {DISKLESS} {options}")
    bring(world, "e-1", world.home[1])
    must(world, source, "env migration e --packing no")
    bridge = wait_for("its bridge", lambda: call(source.socket, "env.show", {"name": "e"})["bridge"])
    source.sim(f"create name={name} type=pv memory=32 maxmem=32 used=32 mac=00:16:3e:00:00:01 bridge={bridge}")
    clock.sleep(NOTICED)
    return source


def leave_no_room(world, hosts):
    for host in hosts:
        must(world, host, f"drain {host.name} --within-domain")
    clock.sleep(NOTICED)


def last_migration(host):
    return min(host.json("handover", "list"), key=lambda migration: migration["since_s"])


def why_here(host):
    return [guest["why_here"] for guest in call(host.socket, "drain.show", {})["guests"]]


def drain_until_it_gives_up(world, source, advice=LIFT):
    must(world, source, f"drain {source.name}")
    wait_for("the drain names the command", lambda: advice in why_here(source)[0], 300, 1)


@case
def a_drain_slows_a_busy_guest(world):
    source = busy_guest(world, BUSY)
    must(world, source, f"drain {source.name} --wait")
    assert last_migration(source)["pause_s"] <= LIMIT_S and last_migration(source)["slowed_pct"]


@case
def a_drain_parks_a_node_that_is_too_busy_otherwise(world):
    source = busy_guest(world, 150, "--run-time 10h")
    must(world, source, f"drain {source.name} --wait")
    assert last_migration(source)["pause_s"] <= LIMIT_S and last_migration(source)["slowed_pct"] == 1
    assert listed(host_of(world, "e-1"), "e-1")["slowed"] == "0"


@case
def a_stuck_drain_names_the_command_that_lifts_the_limit(world):
    """It doesn't slow the guest again and again meanwhile, or ask another domain."""
    source = busy_guest(world, HOPELESS, "--allow away")
    drain = ended(world, Command(source, f"drain {source.name} --wait"))
    fail_with(drain, LIFT)
    assert "add memory" not in drain.output and "make room" not in drain.output, drain.output
    assert failed_migrations(world) == 1 and not call(source.socket, "env.moves", {})

    must(world, source, LIFT.removeprefix("violin "))
    assert host_of(world, "e-1") in world.home[1:]


@case
def a_drain_goes_on_when_the_limit_is_raised(world):
    source = busy_guest(world, HOPELESS)
    drain_until_it_gives_up(world, source)
    must(world, source, "env migration e --max-pause 30")
    wait_for("it has left", lambda: host_of(world, "e-1") is not source, 120)


@case
def a_command_lifts_the_limit_of_a_drains_migration(world):
    source = busy_guest(world, HOPELESS)
    must(world, source, f"drain {source.name}")
    wait_for("it is slowed", lambda: listed(source, "e-1")["slowed"] != "0", 120)
    must(world, source, LIFT.removeprefix("violin "))
    assert not failed_migrations(world)


@case
def a_command_keeps_to_the_limit(world):
    source = busy_guest(world, HOPELESS)
    fail_with(ended(world, Command(source, "migrate e-1")), "--max-pause 0")
    assert listed(source, "e-1")["slowed"] == "0"


@case
def a_shutdown_keeps_to_the_limit_if_it_can(world):
    source = busy_guest(world, BUSY)
    must(world, source, "clear")
    assert host_of(world, "e-1") is not source and last_migration(source)["pause_s"] <= LIMIT_S


@case
def a_short_shutdown_exceeds_the_limit(world):
    """Its time for migrations is enough for two copies and a half."""
    source = busy_guest(world, BUSY)
    must(world, source, "clear --within 42s")
    assert host_of(world, "e-1") is not source and last_migration(source)["pause_s"] > LIMIT_S


@case
def a_shutdown_takes_the_guest_that_a_drain_has_left(world):
    source = busy_guest(world, HOPELESS)
    drain_until_it_gives_up(world, source)
    must(world, source, "clear")
    assert host_of(world, "e-1") is not source


@case
def a_drain_suspends_no_pv_guest_for_a_long_copy(world):
    source = pv_guest(world)
    fail_with(ended(world, Command(source, f"drain {source.name} --wait")), "violin migrate pv --max-pause 0")
    fail_with(ended(world, Command(source, "migrate pv")), "can't migrate live")
    assert not failed_migrations(world)

    must(world, source, "migrate pv --max-pause 0")
    assert last_migration(source)["pause_s"] > LIMIT_S


@case
def a_drain_names_the_command_that_lets_a_pv_guest_go_abroad(world):
    source = pv_guest(world, "--allow away")
    must(world, source, "guest stop e-1 --force")
    leave_no_room(world, world.home[1:])
    fail_with(ended(world, Command(source, f"drain {source.name} --wait")), RAISE)
    assert not failed_migrations(world) and not call(source.socket, "env.moves", {})

    must(world, source, "env migration e --max-pause 60")
    wait_for("it is abroad", lambda: host_of(world, "pv") in world.away, 300)


@case
def a_lender_overrides_the_limit_of_a_visitors_home(world):
    move_abroad(world, "e")
    lender = host_of(world, "e-1")
    must(world, world.home[0], "env migration e --packing no --max-pause 0.01")
    slow_down(lender)
    lender.sim(f"load e-1 cpu=100 used=32 dirty={HOPELESS}")
    leave_no_room(world, [host for host in world.away if host is not lender])
    must(world, lender, f"drain {lender.name}")
    wait_for("the drain names the setting", lambda: "this host's settings" in why_here(lender)[0], 1800, 1)

    configure(lender, "max-pause = 300")
    wait_for("it is at home", lambda: host_of(world, "e-1") in world.home, 600)


@case
def an_ordered_move_tries_a_hopeless_guest_once(world):
    source = busy_guest(world, HOPELESS, "--allow away")
    fail_with(ended(world, Command(source, "env move e away")), "violin history")
    assert failed_migrations(world) == 1
    history = ended(world, Command(source, "history")).output
    assert "stays where it is" in history and "violin env migration" in history, history

    must(world, source, "env migration e --max-pause 60")
    must(world, source, "env move e away")


@case
def an_evacuation_tries_a_hopeless_guest_once(world):
    source = busy_guest(world, HOPELESS, "--allow away")
    leave_no_room(world, world.home[1:])
    drain_until_it_gives_up(world, source, RAISE)
    clock.sleep(300)
    assert failed_migrations(world) == 1

    must(world, source, "env migration e --max-pause 60")
    wait_for("it is abroad", lambda: host_of(world, "e-1") in world.away, 300)


@case
def a_drain_suspends_a_node_that_is_too_busy_when_parked(world):
    source = busy_guest(world, HOPELESS, "--run-time 10h")
    must(world, source, f"drain {source.name} --wait")
    assert LIMIT_S < last_migration(source)["pause_s"] <= NODE_LIMIT_S and not failed_migrations(world)


@case
def a_drain_suspends_a_pv_node_for_its_copy(world):
    source = pv_guest(world, "--run-time 10h", "e-2")
    must(world, source, f"drain {source.name} --wait")
    assert LIMIT_S < last_migration(source)["pause_s"] <= NODE_LIMIT_S and not failed_migrations(world)


@case
def a_drain_keeps_to_the_limit_that_a_job_has(world):
    source = busy_guest(world, HOPELESS, "--run-time 10h")
    must(world, source, f"env migration e --max-pause {LIMIT_S}")
    drain_until_it_gives_up(world, source)
