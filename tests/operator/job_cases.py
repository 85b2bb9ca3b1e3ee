"""Cases in which one cluster has several jobs. Two hosts at home have 8 CPUs each, and a node has 4 vCPUs."""
from burst_cases import equip
from command import Command
from mishaps import lose_power
from scripts import SMALL, case, crash, ended, fail_with, host_of, must
from stage import call, clock, wait_for
from turns import nodes_on
from world import await_start

VCPUS = 4


def prepare(world, nodes=6, options=""):
    """The cluster `e` is stopped, and has no run time yet. host3 is too small for its nodes."""
    clerk = world.home[2]
    equip(world, 8, 8, 1)
    must(world, clerk, "mode --domain auto")
    must(world, clerk, f"env create e --guests {nodes} --vcpus {VCPUS} {SMALL} {options}")
    must(world, clerk, "env stop e")
    clock.sleep(20)
    return clerk


def nodes(world, hosts=None):
    """By name."""
    return {node.name: node for host in hosts or world.lab.hosts if host.proc for node in nodes_on(host)}


def unparked(world):
    return sorted(name for name, node in nodes(world).items() if not node.is_parked)


def load(world, percent, *numbers):
    for number in numbers:
        host_of(world, f"e-{number}").sim(f"load e-{number} cpu={percent * VCPUS}")


def rows(world):
    asked = next(host for host in world.home if host.proc)
    return {job["label"]: job for job in call(asked.socket, "queue", {})["jobs"]}


def await_states(world, states):
    def holds():
        shown = {label: row["state"] for label, row in rows(world).items()}
        assert shown == states or clock.monotonic() < gives_up_at, f"the queue isn't {states}: {rows(world)}"
        return shown == states

    gives_up_at = clock.monotonic() + 90
    while not holds():
        clock.sleep(1)
    return rows(world)


def await_idleness(world, *numbers):
    """The nodes compute for a while, and then their job ends."""
    load(world, 100, *numbers)
    clock.sleep(90)
    load(world, 0, *numbers)
    await_states(world, {})


@case
def a_short_start_parks_a_long_one_of_its_cluster(world):
    clerk = prepare(world)
    must(world, clerk, "env start e 1-4 --run-time 3d")
    load(world, 100, 1, 2, 3, 4)
    clock.sleep(60)
    must(world, clerk, "env start e 5-6 --run-time 10m")
    load(world, 100, 5, 6)
    queue = await_states(world, {"e[1-4]": "parked", "e[5-6]": "running"})
    listed = [(row["node_list"], row["run_time_s"]) for row in queue.values()]
    assert listed == [("5-6", 600), ("1-4", 3 * 86400)], queue
    assert unparked(world) == ["e-5", "e-6"]
    assert call(clerk.socket, "env.show", {"name": "e"})["run_time_s"] == 3 * 86400

    clock.sleep(70)
    for host in world.home:
        crash(host)
    clock.sleep(30)
    queue = await_states(world, {"e[1-4]": "parked", "e[5-6]": "running"})
    assert queue["e[5-6]"]["run_time_s"] == 600 and queue["e[1-4]"]["used_s"] >= 60, queue

    must(world, clerk, "env stop e 5-6 --save")
    await_states(world, {"e[1-4]": "running"})
    must(world, clerk, "env stop e")
    await_states(world, {})
    told = "".join(must(world, host, "history e").output for host in world.home)
    assert "job e[5-6] has ended" in told and "job e[1-4] has ended" in told, told


@case
def saved_idle_and_stopped_nodes_start_as_one_job(world):
    clerk = prepare(world)
    must(world, clerk, "env start e 1-2 --run-time 10m")
    await_idleness(world, 1, 2)
    must(world, clerk, "env stop e 2 --save")
    must(world, clerk, f"env create other --guests 1 --vcpus 8 {SMALL} --run-time 30m")

    start = Command(clerk, "env start e 1-3 --run-time 5h")
    queue = await_states(world, {"other": "running", "e[1-3]": "waiting"})
    clock.sleep(60)
    assert queue["e[1-3]"]["vcpus"] == 3 * VCPUS and sorted(nodes(world)) == ["e-1", "other-1"], queue

    must(world, clerk, "env stop other")
    assert ended(world, start).ok and unparked(world) == ["e-1", "e-2", "e-3"]
    assert await_states(world, {"e[1-3]": "running"})["e[1-3]"]["nodes"] == 3


@case
def idle_nodes_migrate_to_the_free_cpus_of_their_turn(world):
    clerk = prepare(world)
    must(world, clerk, "env start e 1-2 --run-time 10m")
    await_idleness(world, 1, 2)
    busy = host_of(world, "e-1")
    must(world, clerk, f"env create other --guests 1 --vcpus 8 {SMALL} --run-time 30m")
    if (first := host_of(world, "other-1")) is not busy:
        must(world, first, f"migrate other-1 {busy.name}")
    busy.sim("load other-1 cpu=800")
    clock.sleep(20)

    must(world, clerk, "env start e 1-2 --run-time 5h")
    await_states(world, {"other": "running", "e[1-2]": "running"})
    assert host_of(world, "e-1") is host_of(world, "e-2") is not host_of(world, "other-1")


@case
def a_start_joins_the_job_that_has_its_nodes(world):
    clerk = prepare(world)
    must(world, clerk, "env start e 1-2 --run-time 1h")
    for words, run_time_s in ("2 --run-time 5m", 3600), ("1-2 --run-time 2h", 7200), ("1", 7200):
        must(world, world.home[0], f"env start e {words}")
        clock.sleep(10)
        assert await_states(world, {"e[1-2]": "running"})["e[1-2]"]["run_time_s"] == run_time_s

    starts = [Command(clerk, "env start e 3-6 --run-time 9h")]
    await_states(world, {"e[1-2]": "running", "e[3-6]": "waiting"})
    starts += [Command(host, "env start e 4 --run-time 10h") for host in (clerk, world.home[0])]
    clock.sleep(20)
    assert await_states(world, {"e[1-2]": "running", "e[3-6]": "waiting"})["e[3-6]"]["run_time_s"] == 36000
    assert unparked(world) == ["e-1", "e-2"]

    must(world, clerk, "env stop e 1-2")
    assert all(ended(world, start).ok for start in starts)
    clock.sleep(10)
    assert await_states(world, {"e[3-6]": "running"})["e[3-6]"]["run_time_s"] == 36000


@case
def a_start_waits_for_the_job_that_has_some_of_its_nodes(world):
    """The stop that ends that job doesn't withdraw it, wherever that is typed."""
    clerk = prepare(world)
    for stopper in clerk, world.home[0]:
        must(world, clerk, "env start e 1-2 --run-time 9h")
        start = Command(clerk, "env start e 2-3 --run-time 5m")
        queue = await_states(world, {"e[1-2]": "running", "e[2-3]": "waiting"})
        clock.sleep(30)
        assert "some of its nodes" in queue["e[2-3]"]["why"] and unparked(world) == ["e-1", "e-2"], queue

        must(world, stopper, "env stop e 1-2")
        assert ended(world, start).ok and unparked(world) == ["e-2", "e-3"]
        await_states(world, {"e[2-3]": "running"})
        must(world, clerk, "env stop e")


@case
def a_stop_on_any_host_withdraws_a_waiting_start(world):
    clerk = prepare(world)
    must(world, clerk, "env start e 1-4 --run-time 1h")
    for stopper in world.home:
        start = Command(clerk, "env start e 5-6 --run-time 9h")
        await_states(world, {"e[1-4]": "running", "e[5-6]": "waiting"})
        must(world, stopper, "env stop e 6 --save")
        fail_with(ended(world, start), "was stopped")
        await_states(world, {"e[1-4]": "running"})


@case
def a_job_starts_whole_or_not_at_all(world):
    clerk = prepare(world)
    fail_with(ended(world, Command(clerk, "env start e 1,7 --run-time 1h")), "no node e-7")
    fail_with(ended(world, Command(clerk, "env start e 1-5 --run-time 1h")), "can never have its turn")
    assert not nodes(world) and "run_time_s" not in call(clerk.socket, "env.show", {"name": "e"})

    must(world, clerk, "env start e 1-4 --run-time 1h")
    must(world, clerk, "env stop e")
    lose_power(world, world.home[0])
    clock.sleep(60)
    assert not ended(world, Command(clerk, "env start e 1-4")).ok and not nodes(world)


@case
def the_nodes_of_a_resize_wait_for_their_turn(world):
    """Meanwhile the cluster's other jobs start and stop."""
    clerk = prepare(world, 4)
    must(world, clerk, "env start e 1-4 --run-time 10h")
    must(world, clerk, "env stop e")
    must(world, clerk, "env start e 1-4 --run-time 10m")
    resize = Command(clerk, "env resize e 5")
    await_states(world, {"e[1-4]": "running", "e": "waiting"})
    must(world, clerk, "env stop e 4")
    assert ended(world, resize).ok
    must(world, clerk, "env stop e 1-3")
    await_states(world, {"e": "running"})

    must(world, clerk, "env resize e 7")
    queue = await_states(world, {"e": "running"})
    assert queue["e"]["node_list"] == "5-7" and unparked(world) == ["e-5", "e-6", "e-7"], queue


@case
def jobs_of_one_cluster_stay_in_different_domains(world):
    clerk = prepare(world, options="--allow away")
    must(world, world.away[0], "mode --domain auto")
    must(world, world.away[0], "federate home --cpu 800")
    must(world, clerk, "env start e 1-4 --run-time 5h")
    must(world, clerk, "env start e 5 --run-time 9h")
    load(world, 100, 1, 2, 3, 4, 5)
    places = {name: node.host for name, node in nodes(world).items()}

    clock.sleep(300)
    queue = await_states(world, {"e[1-4]": "running", "e[5]": "running"})
    assert (queue["e[5]"]["domain"], queue["e[5]"]["run_time_s"]) == ("away", 9 * 3600), queue
    assert places["e-5"] in world.away and places == {name: node.host for name, node in nodes(world).items()}

    must(world, clerk, "env start e 5 --run-time 10h")
    wait_for("it is lengthened", lambda: rows(world)["e[5]"]["run_time_s"] == 36000)

    must(world, clerk, "env stop e 4")
    fail_with(ended(world, Command(clerk, "env start e 3-5 --run-time 1h")), "in two domains")
    assert "e-4" not in nodes(world)


@case
def a_young_start_outlives_a_restart_while_a_host_is_away(world):
    clerk = prepare(world)
    must(world, clerk, f"env create other --guests 2 --vcpus 8 {SMALL} --run-time 10m")
    Command(clerk, f"env create later --guests 2 --vcpus 8 {SMALL} --run-time 9h --timeout 5").end()
    world.home[0].stop(90)
    crash(clerk)
    clock.sleep(60)
    world.home[0].start()
    await_start(world.home[0])
    await_states(world, {"other": "running", "later": "waiting"})


def lose_the_host_of_a_waiting_start(world):
    clerk = prepare(world)
    must(world, clerk, "env start e 1-4 --run-time 9h")
    must(world, clerk, "env stop e")
    must(world, clerk, f"env create other --guests 2 --vcpus 8 {SMALL} --run-time 30m")
    Command(clerk, "env start e 1-4 --timeout 5").end()
    lose_power(world, clerk)
    return clerk


def bring_back(host):
    host.start()
    await_start(host)
    clock.sleep(30)


@case
def a_waiting_start_outlives_its_host(world):
    """That host doesn't repeat it when it is back."""
    clerk = lose_the_host_of_a_waiting_start(world)
    clock.sleep(90)
    must(world, world.home[0], "env stop other")
    await_states(world, {"e[1-4]": "running"})
    must(world, world.home[0], "env stop e 1-4")
    bring_back(clerk)
    assert not nodes(world) and not rows(world)


@case
def a_host_that_was_cut_off_repeats_no_start(world):
    """Its deputy has carried the start out, and the nodes have powered themselves off since."""
    clerk = prepare(world)
    must(world, clerk, "env start e 1-4 --run-time 9h")
    must(world, clerk, "env stop e")
    must(world, clerk, f"env create other --guests 2 --vcpus 8 {SMALL} --run-time 30m")
    Command(clerk, "env start e 1-4 --timeout 5").end()
    clerk.link(False)
    clock.sleep(120)
    must(world, world.home[0], "env stop other")
    await_states(world, {"e[1-4]": "running"})
    for name in nodes(world):
        host_of(world, name).sim(f"shutdown {name}")
    await_states(world, {})

    clerk.link(True)
    clock.sleep(120)
    assert not nodes(world) and not rows(world)


@case
def a_deputy_that_restarts_lets_no_start_run_twice(world):
    """It restarts while its copy waits, and again after the nodes have powered themselves off."""
    def restart_the_others():
        for host in world.home[:2]:  # one of them is the deputy
            crash(host)
            clock.sleep(30)

    clerk = lose_the_host_of_a_waiting_start(world)
    clock.sleep(120)
    restart_the_others()
    must(world, world.home[0], "env stop other")
    await_states(world, {"e[1-4]": "running"})
    for name in nodes(world):
        host_of(world, name).sim(f"shutdown {name}")
    await_states(world, {})
    restart_the_others()

    bring_back(clerk)
    clock.sleep(120)
    assert not nodes(world) and not rows(world)


@case
def a_deputy_that_crashes_during_a_start_ends_it(world):
    clerk = lose_the_host_of_a_waiting_start(world)
    clock.sleep(120)
    Command(world.home[0], "env stop other")
    wait_for("a node starts", lambda: any(name.startswith("e-") for name in nodes(world)), every=0.005)
    for host in world.home[:2]:  # one of them is the deputy
        host.kill_daemon()
    for host in world.home[:2]:
        bring_back(host)

    await_states(world, {"e[1-4]": "running"})
    for name in nodes(world):
        host_of(world, name).sim(f"shutdown {name}")
    await_states(world, {})
    bring_back(clerk)
    clock.sleep(120)
    assert not nodes(world) and not rows(world)


@case
def a_start_that_is_repeated_while_its_host_is_away_has_its_turn(world):
    clerk = prepare(world, nodes=4)
    must(world, clerk, "env priority e --run-time 9h")
    must(world, clerk, f"env create other --guests 2 --vcpus 8 {SMALL} --run-time 30m")
    Command(clerk, "env start e --timeout 5").end()
    lose_power(world, clerk)
    for host in world.home[:2]:  # one of them is the deputy
        Command(host, "env start e --timeout 15").end()
    clock.sleep(90)
    must(world, world.home[0], "env stop other")
    await_states(world, {"e": "running"})


@case
def a_host_that_is_back_takes_its_waiting_start_back(world):
    clerk = lose_the_host_of_a_waiting_start(world)
    clock.sleep(90)
    bring_back(clerk)
    (start,) = [operation for operation in call(clerk.socket, "operation.list", {}) if operation["state"] == "running"]
    must(world, clerk, f"operation cancel {start['id']}")
    await_states(world, {"other": "running"})


@case
def a_stop_withdraws_a_start_whose_host_is_away(world):
    clerk = lose_the_host_of_a_waiting_start(world)
    clock.sleep(30)
    must(world, world.home[0], "env stop e 1-4")
    must(world, world.home[0], "env stop other")
    bring_back(clerk)
    assert not nodes(world) and not rows(world)
