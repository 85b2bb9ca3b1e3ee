"""Cases in which a job is to be parked. Only host1 has CPUs for jobs."""
from pathlib import Path

from burst_cases import equip, reboot
from command import Command
from scripts import SMALL, case, create_with_xl, must
from stage import call, clock, wait_for
from turns import nodes_on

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
