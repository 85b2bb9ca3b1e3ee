"""Cases in which a job is to be parked. Only host1 has CPUs for jobs."""
from pathlib import Path

from burst_cases import equip, reboot
from command import Command
from scripts import SMALL, case, create_with_xl, must
from stage import call, clock, wait_for
from turns import nodes_on
from world import knows_all

CPUS = 8


def start_job(world, name, run_time, load=""):
    host = world.home[0]
    must(world, host, f"env create {name} --guests 1 {SMALL} --vcpus {CPUS} --run-time {run_time}")
    host.sim(f"load {name}-1 cpu={100 * CPUS} {load}")


def prepare(world):
    equip(world, CPUS, 1, 1)
    must(world, world.home[0], "mode --domain auto")


def is_parked(world, job):
    return [node.is_parked for node in nodes_on(world.home[0]) if node.name == f"{job}-1"] == [True]


def seconds_unparked(world, job, seconds, each_minute=lambda: None):
    unparked = 0
    for second in range(seconds):
        if second % 60 == 0:
            each_minute()
        clock.sleep(1)
        unparked += not is_parked(world, job)
    return unparked


@case
def a_node_that_ignores_stops_and_reboots_is_parked_again(world):
    host = world.home[0]
    prepare(world)
    start_job(world, "long", "10h", "deaf=yes")
    start_job(world, "short", "1h")
    wait_for("the long job is parked", lambda: is_parked(world, "long"))

    def ask(words):
        world.log("case", Command(host, f"{words} --timeout 1").end())

    assert 60 <= seconds_unparked(world, "long", 240, lambda: ask("guest reboot long-1")) <= 130
    assert seconds_unparked(world, "long", 120, lambda: ask("env stop long")) == 0


@case
def a_parked_node_that_obeys_a_stop_powers_off(world):
    prepare(world)
    start_job(world, "long", "10h")
    start_job(world, "short", "1h")
    wait_for("the long job is parked", lambda: is_parked(world, "long"))

    must(world, world.home[0], "env stop long")
    assert [node.name for node in nodes_on(world.home[0])] == ["short-1"]


@case
def jobs_wait_under_a_scheduler_that_cannot_park(world):
    host, clerk, _ = world.home
    prepare(world)
    with Path(host.dir, "sim", "host.conf").open("a") as settings:
        settings.write("sched=null\n")
    reboot(world, host)
    clock.sleep(60)
    start_job(world, "long", "10h")
    clock.sleep(15)

    short = Command(clerk, f"env create short --guests 1 {SMALL} --vcpus {CPUS} --run-time 5m")
    assert seconds_unparked(world, "long", 30) == 30
    states = {job["name"]: job["state"] for job in call(clerk.socket, "queue", {})["jobs"]}
    assert states == {"long": "running", "short": "waiting"}, states
    assert f"scheduler on {host.name} can't park jobs" in must(world, clerk, "queue").output

    must(world, clerk, "env stop long")
    assert short.end().ok, str(short)


@case
def other_guests_on_a_jobs_network_are_not_parked(world):
    host = world.home[0]
    prepare(world)
    must(world, host, f"env create e --guests 1 {SMALL} --vcpus {CPUS - 2} --run-time 10h")
    create_with_xl(world, host)
    host.sim(f"load e-1 cpu={100 * (CPUS - 2)}")
    host.sim("load plain cpu=60")
    must(world, host, f"env create short --guests 1 {SMALL} --vcpus {CPUS - 2} --run-time 5m")
    wait_for("the long job is parked", lambda: is_parked(world, "e"))

    clock.sleep(30)
    assert [node.name for node in nodes_on(host) if node.is_parked] == ["e-1"]


# ---- saving

def queue_of(world):
    return {job["name"]: job for job in call(world.home[1].socket, "queue", {})["jobs"]}


def names_on(host):
    return [node.name for node in nodes_on(host)]


def large_job(world, name, run_time):
    """Only one such job fits into host1's memory."""
    mib = int(0.6 * next(m["memory_free_mib"] for m in call(world.home[0].socket, "members", {})
                         if m["name"] == world.home[0].name))
    return f"env create {name} --guests 1 --kernel vmlinuz --memory {mib} --vcpus {CPUS} --run-time {run_time}"


def save_long_for_short(world):
    host = world.home[0]
    prepare(world)
    long, short = large_job(world, "long", "10h"), large_job(world, "short", "3h")
    must(world, host, long)
    host.sim(f"load long-1 cpu={100 * CPUS}")
    clock.sleep(20)
    must(world, host, short)
    host.sim(f"load short-1 cpu={100 * CPUS}")
    assert names_on(host) == ["short-1"] and queue_of(world)["long"]["state"] == "saved"


@case
def a_saved_job_outlives_a_restart_and_is_restored_with_its_turn(world):
    host = world.home[0]
    save_long_for_short(world)
    clock.sleep(300)
    for each in world.home:
        each.stop(90)
    for each in world.home:
        each.start()
    clock.sleep(90)
    assert queue_of(world)["short"]["used_s"] >= 300, "the restart has reset its time"
    assert names_on(host) == ["short-1"] and queue_of(world)["long"]["state"] == "saved"

    must(world, host, "env stop short")
    wait_for("the long job runs again", lambda: names_on(host) == ["long-1"], 400, 5)
    assert nodes_on(host)[0].is_busy, "it has booted instead"
    wait_for("the queue says so", lambda: queue_of(world)["long"]["state"] == "running")


@case
def a_visitor_is_saved_for_the_lenders_job_and_goes_on(world):
    """The hosts at home are too small for the job. A lender's host has the memory for one node."""
    clerk, lender = world.home[0], world.away[0]
    nodes = f"--guests {len(world.away)} --kernel vmlinuz --memory 5000 --vcpus 2"
    for host in world.away:
        Path(host.dir, "sim", "host.conf").write_text("cpus=4 memory=8192 dom0=256\nstream=0\n")
        reboot(world, host)
    equip(world, 1, 1, 1)
    wait_for("the lender's hosts are back", lambda: all(knows_all(host, world.away) for host in world.away), 120)
    for host in clerk, lender:
        must(world, host, "mode --domain auto")
    must(world, clerk, f"env create long {nodes} --run-time 10h --allow away")
    for host in world.away:
        host.sim(f"load {names_on(host)[0]} cpu=200")
    clock.sleep(20)

    must(world, lender, f"env create short {nodes} --run-time 3h")
    for host in world.away:
        (name,) = names_on(host)
        host.sim(f"load {name} cpu=200")
    clock.sleep(600)
    assert queue_of(world)["long"]["state"] == "saved"

    must(world, lender, "env stop short")
    wait_for("the visitor runs again", lambda: queue_of(world)["long"]["state"] == "running", 400, 5)
    for host in world.away:
        (node,) = nodes_on(host)
        assert node.name.startswith("long") and node.is_busy, "it has booted instead"


@case
def a_saved_job_migrates_to_a_host_that_has_become_free(world):
    host, other, _ = world.home
    save_long_for_short(world)
    Path(other.dir, "sim", "host.conf").write_text(Path(host.dir, "sim", "host.conf").read_text())
    reboot(world, other)
    wait_for("the long job runs there", lambda: names_on(other) == ["long-1"], 900, 5)
    assert names_on(host) == ["short-1"] and nodes_on(other)[0].is_busy


@case
def a_start_of_saved_idle_nodes_waits_for_their_turn(world):
    host = world.home[0]
    prepare(world)
    ended, other = large_job(world, "ended", "10m"), large_job(world, "other", "5h")
    must(world, host, ended)
    wait_for("its turn is over", lambda: not queue_of(world), 400, 10)
    must(world, host, other)
    host.sim(f"load other-1 cpu={100 * CPUS}")
    clock.sleep(60)
    assert "idle" in queue_of(world)["ended"]["why"]

    must(world, host, "env start ended")
    assert names_on(host) == ["ended-1"] and queue_of(world)["other"]["state"] == "saved"


@case
def a_job_with_an_unprepared_head_is_not_saved_and_is_named(world):
    host = world.home[0]
    prepare(world)
    ended = large_job(world, "e", "10m")
    other = large_job(world, "other", "5h")
    must(world, host, ended)
    create_with_xl(world, host)  # It may be the head.
    wait_for("its turn is over", lambda: not queue_of(world), 400, 10)
    waiting = Command(host, other)
    clock.sleep(90)

    why = queue_of(world)["other"]["why"]
    assert "e, which is idle" in why and "head" in why, why
    warnings = [text for each in world.home for text in call(each.socket, "status", {})["warnings"]]
    assert any(why in text for text in warnings), warnings
    must(world, host, "env stop e")
    assert waiting.end().ok, str(waiting)
    wait_for("the warning ends", lambda: not any(why in text for each in world.home
                                                 for text in call(each.socket, "status", {})["warnings"]))
