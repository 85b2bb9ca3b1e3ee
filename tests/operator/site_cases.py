"""Cases with domains that differ. host1 to host3 are at home, and host4 and host5 are away."""
from command import Command
from lender_cases import NOTICED, fill, is_at_home, make_busy
from scripts import SMALL, case, ended, fail_with, host_of, must
from stage import call, clock, wait_for
from world import await_start, hears

NODE = "--kernel vmlinuz --memory 64 --max-memory 128"


def refit(world, hardware, settings=""):
    """Boots hosts again with these words for their hypervisors."""
    for host, words in hardware.items():
        world.lab.cut_power(host)
        with open(f"{host.dir}/sim/host.conf", "a") as machine, open(host.conf, "a") as conf:
            machine.write(f"{words}\n")
            conf.write(f"{settings}\n")
        host.start()
        await_start(host)
    clock.sleep(90)
    wait_for("the home hears the other domain", lambda: all(hears(host, "away") for host in world.home), 120)


def everywhere(world, at_home, away):
    return dict.fromkeys(world.home, at_home) | dict.fromkeys(world.away, away)


def create_at_home(world, options):
    must(world, world.home[0], f"env create e {options}")
    must(world, world.home[0], "env allow e away")
    clock.sleep(NOTICED)


def logged(world, text):
    world.journal.flush()
    with open(world.journal.name) as journal:
        return journal.read().count(text)


def warnings_of(hosts):
    return " ".join(warning for host in hosts for warning in call(host.socket, "status", {})["warnings"])


@case
def a_move_finds_the_hosts_whose_cpus_suit(world):
    old, new = world.away
    refit(world, everywhere(world, "generation=1", "cpus=64") | {new: "cpus=4 generation=1"})
    create_at_home(world, f"--guests 4 {NODE}")

    must(world, world.home[0], "env move e away")
    assert {host_of(world, f"e-{n}") for n in range(1, 5)} == {new}
    assert not logged(world, "did not migrate")


@case
def the_policy_tries_old_cpus_once_and_again_when_they_change(world):
    clerk = world.home[0]
    refit(world, everywhere(world, "cpus=2 generation=1", "cpus=16"))
    create_at_home(world, f"--guests 2 --vcpus 2 {NODE}")
    fail_with(ended(world, Command(clerk, "env move e away")), "the CPU there lacks what the guest has: AVX2")

    fill(world, world.home, 2)
    for guest in "e-1", "e-2":
        make_busy(world, guest)
    must(world, clerk, "mode --domain auto")
    clock.sleep(300)
    tried = logged(world, "reserving")
    clock.sleep(900)
    assert is_at_home(world, "e-1") and is_at_home(world, "e-2")
    assert 0 < tried == logged(world, "reserving")

    refit(world, {world.away[1]: "generation=1"})
    wait_for("it has left", lambda: not is_at_home(world, "e-1") and not is_at_home(world, "e-2"), 900, every=10)
    assert not logged(world, "did not migrate")


@case
def a_move_needs_space_for_all_disks(world):
    """Each host abroad has the space for one guest's disk."""
    clerk = world.home[0]
    refit(world, dict.fromkeys(world.away, ""), "foreign-disk-size = 1")
    create_at_home(world, f"--guests 3 {SMALL}")
    fail_with(ended(world, Command(clerk, "env move e away")), "foreign-disk-size")
    assert all(is_at_home(world, f"e-{n}") for n in (1, 2, 3))

    must(world, clerk, "env resize e 2 --yes")
    must(world, clerk, "env move e away")
    assert {host_of(world, "e-1"), host_of(world, "e-2")} == set(world.away)
    assert not logged(world, "did not migrate")


@case
def only_an_operator_sends_guests_to_a_newer_xen(world):
    clerk = world.home[0]
    refit(world, everywhere(world, "cpus=2", "cpus=16 xen=4.20"))
    fill(world, world.home, 2)
    made = must(world, clerk, f"env create e --guests 1 --vcpus 2 {NODE} --allow away")
    assert is_at_home(world, "e-1") and "couldn't migrate home" in made.output, str(made)

    make_busy(world, "e-1")
    must(world, clerk, "mode --domain auto")
    clock.sleep(300)
    assert is_at_home(world, "e-1") and logged(world, "it couldn't return from Xen 4.20")

    must(world, clerk, "federate away --one-way yes")
    wait_for("it has left", lambda: not is_at_home(world, "e-1"), 900, every=10)
    must(world, clerk, f"env create f --guests 1 --vcpus 2 {NODE} --allow away")
    assert not is_at_home(world, "f-1")


@case
def nodes_are_made_on_newer_cpus_only_without_their_features(world):
    clerk = world.home[0]
    refit(world, everywhere(world, "cpus=2", "cpus=16 generation=1"))
    fill(world, world.home, 2)
    must(world, clerk, f"env create e --guests 1 --vcpus 2 {NODE} --allow away")
    assert not is_at_home(world, "e-1")
    must(world, clerk, "env move e home")
    assert is_at_home(world, "e-1")

    must(world, clerk, "env migration e --all-cpu-features yes")
    must(world, clerk, "env resize e 0 --yes")
    grown = must(world, clerk, "env resize e 1")
    assert is_at_home(world, "e-1") and "couldn't migrate home" in grown.output, str(grown)


@case
def both_domains_warn_of_a_return_that_keeps_failing(world):
    """The nodes are made where they could return from. Then the lender's operator migrates one to a newer Xen."""
    clerk, (same, newer) = world.home[0], world.away
    refit(world, everywhere(world, "cpus=2", "cpus=4") | {newer: "cpus=16 xen=4.20"})
    fill(world, world.home, 2)
    must(world, clerk, f"env create e --guests 1 --vcpus 2 {NODE} --allow away")
    assert host_of(world, "e-1") is same

    must(world, same, f"migrate e-1@home {newer.name}")
    must(world, clerk, f"env remove {clerk.name}job --force")
    must(world, clerk, "mode --domain auto")
    for hosts in world.home, world.away:
        wait_for("it warns", lambda: "return of environment e to home keeps failing" in warnings_of(hosts), 1800,
                 every=10)
    assert not logged(world, "did not migrate")

    must(world, clerk, "env remove e --force")
    wait_for("the warnings end", lambda: "keeps failing" not in warnings_of(world.lab.hosts), 300, every=10)


@case
def a_drained_lender_sends_a_busy_job_to_its_full_home(world):
    refit(world, everywhere(world, "cpus=2", "cpus=4"))
    fill(world, world.home, 2)
    must(world, world.home[0], f"env create e --guests 1 --vcpus 2 {NODE} --allow away")
    make_busy(world, "e-1")
    clock.sleep(NOTICED)

    lender = host_of(world, "e-1")
    (other,) = set(world.away) - {lender}
    for host in other, lender:
        must(world, host, f"drain {host.name} --wait")
    assert is_at_home(world, "e-1")


@case
def one_of_three_simultaneous_jobs_gets_the_limit(world):
    clerk = world.home[0]
    refit(world, everywhere(world, "cpus=2", "cpus=16"))
    must(world, world.away[0], "federate home --guests 5")
    fill(world, world.home, 2)
    world.lab.set_network(delay_ms=20)

    commands = [Command(clerk, f"env create {env} --guests 4 {NODE} --allow away") for env in "abc"]
    assert all(ended(world, command).ok for command in commands)
    assert sorted(sum(is_at_home(world, f"{env}-{n}") for n in range(1, 5)) for env in "abc") == [0, 4, 4]
    assert sum("it allows 5 guest(s), and would have" in command.output for command in commands) == 2


@case
def both_domains_see_the_limits_and_who_holds_a_guest_back(world):
    create_at_home(world, f"--guests 2 --vcpus 2 {NODE}")
    must(world, world.home[0], "env move e away")
    must(world, world.away[0], "federate home --cpu 100")
    for guest in "e-1", "e-2":
        make_busy(world, guest)
    clock.sleep(60)

    for host in world.lab.hosts:
        shown = must(world, host, "domains").output
        assert "home in away: 2 of 100 guests, 1 of 1 CPUs, 0.1 of 15.63 GiB" in shown, shown
        assert "away in home: 0 of 100 guests, 0 of 8 CPUs, 0 of 15.63 GiB" in shown, shown
    for host in world.home[1], host_of(world, "e-1"):
        said = " ".join(must(world, host, "explain e-1").output.split())
        assert "away allows all guests of home 1 CPU(s)" in said and "xl sched" not in said, said
    assert "decisions" not in must(world, world.home[1], "explain e-1 --json").output

    lender = host_of(world, "e-1")
    must(world, lender, "federate home --cpu 800")
    fill(world, [lender])
    clock.sleep(60)
    assert "The own guests of away come first" in " ".join(must(world, world.home[0], "explain e-1").output.split())
    assert "e-1@home" in must(world, lender, f"explain {lender.name}job-1").output


@case
def a_split_job_that_takes_turns_is_reunited_on_full_hosts(world):
    """Its second node starts at home after the move, and the lender has no CPUs left."""
    clerk = world.home[0]
    refit(world, everywhere(world, "cpus=2", "cpus=2"))
    create_at_home(world, f"--guests 2 --vcpus 2 {NODE} --run-time 10h")
    must(world, clerk, "guest stop e-2")
    must(world, clerk, "env move e away")
    must(world, clerk, "guest start e-2 --here")
    for guest in "e-1", "e-2":
        make_busy(world, guest)
    fill(world, [host for host in world.away if host is not host_of(world, "e-1")], 2)

    assert is_at_home(world, "e-2") and not is_at_home(world, "e-1")
    must(world, clerk, "mode --domain auto")
    wait_for("it is whole", lambda: is_at_home(world, "e-1") == is_at_home(world, "e-2"), 300, every=5)
