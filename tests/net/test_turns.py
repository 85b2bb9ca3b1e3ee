#!/usr/bin/env python3
"""Environments with a `run-time` take turns on whole CPUs: they wait, are parked, and go to other domains."""
import json
import signal
import subprocess

from harness import main, test
from lab import Lab, wait_for
from mortal import running_on, signal_each, stays

SETTINGS = {"settle-time": 0, "evaluation-period": 1}
lab = Lab(hosts=3, cpus=2, memory=4096, settings=SETTINGS)
earth, venus = lab.hosts[:2], lab.hosts[2]
typing = earth[1]


def begin(*words):
    return lab.spawn(typing.ns, typing.program, "-c", typing.conf, *words, stdout=subprocess.PIPE,
                     stderr=subprocess.PIPE, text=True, preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))


def creation(name, run_time, guests=2, vcpus=2):
    """By default, it needs all CPUs at home."""
    sizes = f"--guests {guests} --vcpus {vcpus} --memory 64"
    return f"env create {name} {sizes} --kernel vmlinuz --run-time {run_time}".split()


def nodes(job, hosts=earth):
    return [(h, name) for h in hosts for name in running_on(h) if name.startswith(job + "-")]


def computes(job):
    assert len(nodes(job)) == 2 and len({h for h, _ in nodes(job)}) == 2, nodes(job)
    for h, name in nodes(job):
        h.sim(f"load {name} cpu=200")


def parked(job, hosts=earth):
    """How many of its nodes are, by the hypervisors."""
    return sum(h.sim_guest(name)["parked"] != "0" for h, name in nodes(job, hosts))


def queue(host=typing):
    r = host.violin("queue", "--json", check=False)
    return {job["name"]: job for job in json.loads(r.stdout)["jobs"]} if r.returncode == 0 else {}


def shows(**states):
    wait_for(f"the queue is {states}", lambda: {name: job["state"] for name, job in queue().items()} == states)


def begin_waiting(*words):
    command = begin(*words)
    for line in command.stderr:
        if "other jobs have the CPUs" in line:
            assert line.startswith("waiting for its turn until about "), line
            return command
    raise AssertionError(f"{words} has not waited")


def interrupt(command, job):
    """Returns the id of its operation."""
    command.send_signal(signal.SIGINT)
    (op,) = [o for o in typing.json("operation", "list") if o["subject"] == job and o["state"] == "running"]
    assert f"violin operation cancel {op['id']}" in command.stderr.read()
    return op["id"]


def ends_well(command):
    assert command.wait(120) == 0, command.stderr.read()


def remove(*jobs):
    for job in jobs:
        typing.order("env", "remove", job, "--force")


def is_gone(job):
    wait_for(f"{job} is gone", lambda: job not in [e["name"] for e in typing.json("env", "list")])


def restart(host):
    host.stop()
    host.start()


def set_up():
    for h, domain in (earth[0], "earth"), (venus, "venus"):
        h.violin("init", "--domain", domain, "--host", h.name)
        h.start()
    typing.violin("join", "--host", typing.name, earth[0].json("invite", "--operate")["token"])
    typing.start()
    lab.wait_members(2, earth)
    for h in earth:
        wait_for("loads are known", lambda: all("memory_free_mib" in m for m in h.json("members")))

    earth[0].violin("federate", venus.json("federate", "--card")["card"])
    card = earth[0].json("federate", "--card")["card"]
    venus.violin("federate", card, "--guests", "4", "--memory", "2048", "--cpu", "400")
    for h in earth[0], venus:
        h.violin("mode", "--domain", "auto")
    with open(kernel := lab.dir + "/vmlinuz", "w") as f:
        f.write("a kernel")
    typing.violin("image", "add", kernel)
    wait_for("there is one representative", lambda: sum(h.json("domains")["represents"] for h in earth) == 1, 120)


@test
def the_setting():
    """it is shown, changed, taken off, and in the environment's file"""
    def run_time():
        return typing.json("env", "show", "plain").get("run_time_s")

    set_up()
    typing.violin("env", "create", "plain", "--run-time", "2h")
    assert run_time() == 7200 and "run-time" in typing.violin("env", "show", "plain").stdout
    assert typing.violin("env", "create", "plain", "--run-time", "1h", check=False).returncode
    printed = typing.violin("env", "show", "plain", "--print").stdout
    assert "run-time = 2h" in printed.replace('"', ""), printed

    typing.violin("env", "priority", "plain", "--run-time", "0")
    assert run_time() is None and "run-time = 0" in typing.violin("env", "show", "plain", "--print").stdout
    with open(path := lab.dir + "/plain.conf", "w") as f:
        f.write(printed)
    typing.violin("env", "apply", path)
    wait_for("all hosts know it", lambda: earth[0].json("env", "list") and
             earth[0].json("env", "show", "plain").get("run_time_s") == 7200)
    remove("plain")


@test
def never_fits():
    """a job that needs more CPUs than there are is refused with the cause, and leaves nothing"""
    r = typing.violin(*creation("huge", "1h", guests=3), check=False, timeout=120)
    assert r.returncode and "can never have its turn" in r.stderr and "so many CPUs" in r.stderr, r
    is_gone("huge")


@test
def a_rule_spreads_only_its_nodes():
    """the others stay packed, so the job fits although it has more nodes than there are hosts"""
    with open(path := lab.dir + "/ruled.conf", "w") as f:
        f.write("name = ruled\nguests = 3\nkernel = vmlinuz\nmemory = 64\nrun-time = 1h\n")
        f.write('rule = {"spread ruled-2 ruled-3"}\n')
    typing.violin("env", "apply", path, timeout=120)
    host_of = {name: h for h, name in nodes("ruled")}
    assert len(host_of) == 3 and host_of["ruled-2"] is not host_of["ruled-3"], host_of
    remove("ruled")


@test
def a_second_job_waits():
    """it outlives Ctrl-C and a restart, and runs when the first has stopped"""
    typing.violin(*creation("first", "1h"), timeout=120)
    computes("first")
    operation = interrupt(begin_waiting(*creation("long", "10h")), "long")
    shows(first="running", long="waiting")
    assert queue()["long"]["why"] == "other jobs have the CPUs" and queue()["long"]["vcpus"] == 4

    restart(typing)
    shows(first="running", long="waiting")
    assert not nodes("long")
    typing.order("env", "stop", "first")
    typing.violin("operation", "wait", operation, timeout=120)
    computes("long")
    shows(long="running")


@test
def a_wait_is_cancelled():
    """a new environment goes with its order, and a stopped one stays off"""
    for job, words in ("later", creation("later", "100h")), ("first", "env start first --run-time 100h".split()):
        operation = interrupt(begin_waiting(*words), job)
        assert typing.json("operation", "cancel", operation)["state"] == "cancelled"
        shows(long="running")
    is_gone("later")
    assert not nodes("first") and typing.json("env", "show", "first")["run_time_s"] == 100 * 3600


@test
def a_short_job_parks_a_long_one():
    """`env start --run-time` ranks it, and the long one resumes afterwards"""
    typing.violin("env", "start", "first", "--run-time", "5m", timeout=120)
    computes("first")
    wait_for("all nodes of the long one are parked", lambda: parked("long") == 2)
    shows(first="running", long="parked")
    assert parked("first") == 0 and queue(earth[0])["long"]["parked_for"] == "first"

    typing.order("env", "stop", "first")
    wait_for("it resumes", lambda: parked("long") == 0)
    shows(long="running")


@test
def the_death_of_violin_unparks():
    """also on the other host, since all nodes are parked or none"""
    typing.violin("env", "start", "first", timeout=120)
    computes("first")
    wait_for("it is parked", lambda: parked("long") == 2)

    supervisor = earth[0].proc
    supervisor.send_signal(signal.SIGSTOP)  # so it starts no new daemon yet
    signal_each([earth[0].pid_of("peer-child")], signal.SIGKILL)
    wait_for("all nodes run", lambda: parked("long") == 0, 120)
    supervisor.send_signal(signal.SIGCONT)
    wait_for("it is parked again", lambda: parked("long") == 2, 120)


@test
def observe_never_parks():
    """the mode resumes a parked job, and a short one then waits, also over a restart"""
    typing.order("mode", "--domain", "observe")
    wait_for("it resumes", lambda: parked("long") == 0)
    typing.order("env", "stop", "first")

    operation = interrupt(begin_waiting("env", "start", "first"), "first")
    restart(typing)
    shows(long="running", first="waiting")
    stays("nothing is parked or started", lambda: parked("long") == 0 and not nodes("first"), 5)
    remove("long")
    typing.violin("operation", "wait", operation, timeout=120)
    computes("first")


@test
def made_in_another_domain():
    """while the home is full; its next start has its turn there, too"""
    typing.federated("venus")
    r = typing.violin(*creation("away", "1h", guests=1), "--allow", "venus", "--json", timeout=180)
    assert json.loads(r.stdout)["domain"] == "venus" and nodes("away", [venus]), r
    wait_for("the lender shows it", lambda: queue(venus).get("away", {}).get("home_domain") == "earth")
    wait_for("the home shows it", lambda: queue().get("away", {}).get("domain") == "venus")

    typing.order("env", "stop", "away")
    ends_well(begin("env", "start", "away"))
    assert nodes("away", [venus])


with lab:
    main()
