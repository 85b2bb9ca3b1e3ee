#!/usr/bin/env python3
"""check_slurm.py: deploy/examples/slurm with Debian's Slurm, as its users meet it. README.md says what is simulated.

The site has CPUs for four nodes, and memory for eight. Times are printed, and never asserted."""
import os
import re
import time

from slurm_site import SlurmSite, build_mpi_program  # it makes tests/net importable

import examples
import mortal
from harness import main, needs, test
from lab import wait_for

site = SlurmSite(**({"guests": os.environ["NODES"]} if os.environ.get("NODES") else {}))
host1, host2, host3 = site.lab.hosts
MINUTE, DAY = 60, 24 * 3600


def bob(line, **more):
    return site.head.sh(line, "bob", **more)


def home(name):
    return site.machines.nfs / "home/bob" / name


def until(what, condition, seconds=120):
    return wait_for(what, condition, seconds, 0.3)


class Job:
    """Unless it has a script, it keeps its nodes busy until end()."""

    def __init__(self, options, script=None):
        script = script or ("srun sh -c 'touch $SLURM_JOB_ID.began${SLURM_RESTART_COUNT:-0};"
                            "until [ -e $SLURM_JOB_ID.end ]; do sleep 1; done'")
        self.id = bob(f"sbatch --parsable {options}", input=f"#!/bin/bash\n{script}\n").strip()

    def field(self, letter):
        return bob(f"squeue -h -t all -j {self.id} -o %{letter}").strip()

    def nodes(self):
        return set(bob(f"scontrol show hostnames $(squeue -h -j {self.id} -o %N)").split())

    def restarts(self):
        return int(re.search(r"Restarts=(\d+)", bob(f"scontrol show job {self.id}"))[1])

    def output(self):
        return home(f"slurm-{self.id}.out").read_text()

    def has_begun(self):
        return home(f"{self.id}.began{self.restarts()}").exists()

    def runs(self):
        until(f"job {self.id} runs", lambda: self.has_begun() and self.nodes() <= site.running().keys())
        return self

    def says(self, words):
        until(f"job {self.id} says `{words}`", lambda: words in self.field("k"))
        return self

    def ends(self, state="COMPLETED", seconds=120):
        until(f"job {self.id} is {state}", lambda: set(self.field("T").split()) == {state}, seconds)
        return self

    def end(self):
        home(self.id + ".end").touch()
        return self.ends()

    def cancel(self):
        bob(f"scancel {self.id}")
        return self.ends("CANCELLED")

    def is_requeued(self, times):
        """This skips the two minutes for which Slurm may hold such a job back."""
        until(f"job {self.id} is requeued", lambda: self.restarts() == times and self.field("T") != "COMPLETING", 240)
        site.head.sh(f"scontrol update JobId={self.id} StartTime=now", check=False)
        assert self.runs().restarts() == times


def turns():
    return {row["node_list"]: row for row in host1.json("queue")["jobs"]}


def turn_of(job):
    numbers = job.field("N").removeprefix("job-").strip("[]")
    return until(f"job {job.id} has a row", lambda: turns()[numbers])


def all_is_quiet():
    until("no job is left", lambda: not bob("squeue -h"))
    until("all nodes are idle", lambda: bob("sinfo -h -p short -o %T").split() == ["idle"])
    until("all nodes are saved", lambda: {g["status"].get("reason") for g in host1.json("guests", "--all")["guests"]
                                          if g["name"] != "job-head"} == {"saved"} and not turns())


def story(boots=False):
    """A story begins and ends with saved nodes. Unless it says so, no guest boots in it."""
    def declare(play):
        def checked():
            before = dict(site.machines.boots)
            try:
                play()
                all_is_quiet()
                assert boots or site.machines.boots == before, site.machines.boots
            except Exception:
                site.report()
                raise
        checked.__name__, checked.__doc__ = play.__name__, play.__doc__
        return test(needs(the_page)(checked))
    return declare


@test
def the_page():
    """the commands of slurm.md make the cluster, and a test passes its own group's job of three days"""
    site.open()
    try:
        examples.play(examples.MANUAL / "slurm.md", site.shell)
        all_is_quiet()
    except Exception:
        site.report()
        raise
    assert set(site.machines.boots.values()) == {1}
    assert [m.name for m in site.machines.all.values() if (m.disk / "opt/violin-slurm/key").exists()] == ["job-head"]


@story()
def each_job_has_its_own_estimate():
    """also on the nodes of a job that has just ended"""
    week = Job("-N 3 --time 7-0").runs()
    short = Job(f"-N 3 --time 5 --nodelist {week.field('N')}")
    assert turn_of(week)["run_time_s"] == 7 * DAY
    week.end()
    assert turn_of(short.runs())["run_time_s"] == 5 * MINUTE
    short.end()


@story()
def mpi_ssh_and_accounts():
    """srun starts MPI, a member reaches the job's nodes, and sacct has the result"""
    build_mpi_program(home("sum"))
    job = Job("-N 2 -n 3", "srun ./sum | sort; ssh $(scontrol show hostnames | tail -1) id -un; exit 3").ends("FAILED")
    assert job.output().splitlines() == [f"rank {n} of 3 has the sum 3" for n in range(3)] + ["bob"], job.output()
    until("sacct has it", lambda: re.fullmatch(r"bob\|FAILED\|3:0\|00:\d\d\.\d+", bob(
        f"sacct -nP -j {job.id} -o User,State,ExitCode,TotalCPU").splitlines()[0]))

    job = Job("-N 1").runs()
    assert bob(f"ssh {job.field('N')} hostname").split() == [job.field("N")]
    job.end()
    assert bob("srun -N 1 -n 2 ./sum").count("of 2 has the sum 1") == 2
    assert "heterogeneous" in bob("sbatch -n 1 : -n 1 --wrap true 2>&1", check=False)


@story()
def small_jobs_share_a_node():
    """it runs until the last of them has ended, and no job of several nodes shares it"""
    jobs = [Job(options).runs() for options in ("-n 1 --time 5", "-N 1 -c 2 --time 50", "--time 5")]
    (node,) = site.running()
    until("the estimate is the longest", lambda: turn_of(jobs[0])["run_time_s"] >= 49 * MINUTE)
    wide = Job("-n 5").runs()
    assert node not in wide.nodes() and wide.field("C") == "8"
    for job in wide, *jobs[:2]:
        job.end()
    until("only that node runs", lambda: list(site.running()) == [node])
    jobs[2].end()


@story()
def arrays_and_dependencies():
    array = Job("--array 1-6 --time 5", "echo $SLURM_ARRAY_TASK_ID >part$SLURM_ARRAY_TASK_ID")
    last = Job(f"-N 2 --dependency afterok:{array.id}", "cat part? | xargs").ends()
    assert last.output() == "1 2 3 4 5 6\n"


@story()
def scancel_withdraws_a_start():
    """squeue shows why the job waits, after its own comment, and the next job doesn't wait for it"""
    other = Job("-N 3 --time 10").runs()
    typo = Job("-N 3 --time 6-0 --comment mine").says("mine Violin: waiting, since")
    assert typo.field("T") == "CONFIGURING" and "waiting, since" in bob("squeue")
    assert turn_of(typo)["state"] == "waiting"
    typo.cancel()
    until("only the other job is in the queue", lambda: len(turns()) == 1)

    quick = Job("-N 1 --time 1").runs()
    assert turn_of(quick)["run_time_s"] == MINUTE and not typo.has_begun()
    quick.end()
    other.end()


@story()
def a_job_that_never_fits_fails():
    """for the site and for the grant, and the next job runs"""
    job = Job("-N 5").ends("FAILED")
    assert "so many CPUs" in job.output() and "so many CPUs" in job.field("k")
    until("sacct has the reason", lambda: "so many CPUs" in bob(f"sacct -nP -j {job.id} -o Comment"))

    site.edit(max_running_vcpus=12)
    site.create()
    assert "lets 12 vCPUs run" in Job("-N 4").ends("FAILED").output()
    assert "lets 12 vCPUs run" in bob("! srun -N 4 true 2>&1")

    # Each of these fits alone.
    first = Job("-N 2").runs()
    second = Job("-N 2").says("vCPUs")
    first.end()
    second.runs().end()
    site.edit(max_running_vcpus=0)
    site.create()


@story()
def scancel_of_a_saved_job_drains_no_node():
    """nor that of a parked one, and srun waits for its turn"""
    long = Job("-N 4 --time 3-0").runs()
    middle = Job("-N 4 --time 5:00:00").runs()
    test = Job("-N 4 --time 10").runs()
    long.says("saved").cancel()
    middle.says("Violin: ").cancel()

    bob("setsid -f srun -N 4 --time 1-0 hostname >names 2>&1 </dev/null")
    until("srun waits", lambda: "waiting, since" in bob("squeue"))
    test.runs().end()
    until("srun has run", lambda: len(re.findall(r"(?m)^job-\d+$", home("names").read_text())) == 4)


@story(boots=True)
def a_lost_node_s_job_is_requeued():
    """after a crash, a reboot and the node's removal"""
    job = Job("-N 2 --time 30").runs()
    for n, mishap in enumerate(("crash", "reboot", "remove"), 1):
        node = max(job.nodes())
        if mishap == "remove":
            host1.order("guest", "stop", node, "--force")
            host1.order("guest", "remove", node, "--yes")
        elif mishap == "reboot":
            site.reboot(node)
        else:
            site.running()[node].sim(f"crash {node}")
        job.is_requeued(n)
    job.end()


@story(boots=True)
def restarts_lose_no_job():
    """of slurmctld, of the example's service, of Violin on the host that serves the head, and of the head"""
    running = Job("-N 4 --time 30").runs()
    waiting = Job("-N 4 --time 3-0").says("waiting")
    row = turn_of(waiting)["job"]

    def restart_violin():
        host1.stop()
        waiting.says("Violin: ")
        host1.start()

    def restart_head():
        site.head.sh("systemctl stop slurmctld slurmdbd mariadb")
        site.reboot("job-head")

    for restart in (lambda: site.head.sh("systemctl restart slurmctld"), lambda: site.head.sh("scontrol reconfigure"),
                    lambda: site.head.sh("systemctl restart violin-slurm"), restart_violin, restart_head):
        restart()
        until("Slurm answers", lambda: bob("sinfo"))
        Job("-N 1 --time 1", "true").ends()
        assert running.field("T") == "RUNNING" and waiting.field("T") == "CONFIGURING"
        assert turn_of(waiting)["job"] == row

    running.end()
    waiting.runs().end()
    assert running.restarts() == waiting.restarts() == 0


@story(boots=True)
def the_file_adds_a_node():
    """a job runs on meanwhile, and an old node can start a program on the new one"""
    job, nodes = Job("-N 1").runs(), len(site.machines.all)
    site.edit(guests=nodes)
    site.create()
    until("Slurm has the node", lambda: bob(f"sinfo -h -p short -n job-{nodes} -o %T") == "idle\n")
    build_mpi_program(home("sum"))
    assert Job(f"-p short -N 2 -n 2 -w job-2,job-{nodes}", "srun ./sum").ends().output().count("sum 1") == 2
    assert job.end().restarts() == 0


@story()
def a_script_starts_at_once():
    delays = []
    for nodes in 1, 4, 1, 2, 4:
        before = time.time()
        delays.append(float(Job(f"-N {nodes}", "date +%s.%N").ends().output()) - before)
        all_is_quiet()
    print("      from sbatch to the script:", ", ".join(f"{delay:.1f} s" for delay in delays))


@story()
def a_time_limit_counts_only_running_time():
    """a job of one minute outlasts two minutes of being parked, and then ends at its limit"""
    job = Job("-N 3 --time 1").runs()
    bob("setsid -f srun -N 1 --time 1 -J direct sh -c 'touch direct; sleep infinity' >/dev/null 2>&1 </dev/null")
    until("srun runs", home("direct").exists)
    host1.order("image", "add", site.home / "vmlinuz")
    host1.order(*"env create urgent --guests 4 --vcpus 4 --memory 64 --kernel vmlinuz --priority 100".split(),
                "--run-time", "1m")
    for host in host2, host3:
        for name in mortal.running_on(host) - site.machines.all.keys():
            host.sim(f"load {name} cpu=400")
    job.says("parked")
    until("Slurm would have ended it", lambda: re.fullmatch(r"[2-9]:\d\d", job.field("M")), 180)
    assert bob("squeue -h -o %T").split() == ["RUNNING", "RUNNING"]

    host1.order("env", "remove", "urgent", "--force")
    job.runs()
    assert "direct" in bob("squeue -h -s -o %j")
    job.ends("TIMEOUT", 240)


@story()
def a_sweep_fills_the_cpus():
    """200 jobs of one CPU, which a test passes"""
    seconds = 20
    sweep = Job("--array 1-200 -n 1 --time 5 -o /dev/null",
                f"date +%s.%N >>began; sleep {seconds}; date +%s.%N >>ended")

    def count(name):
        return len(home(name).read_text().split()) if home(name).exists() else 0

    until("16 jobs run", lambda: count("began") >= 16)
    for options in "-N 4", "-n 1":
        Job(options + " --time 10", "true").ends()
    assert count("began") < 100, count("began")

    until("the sweep has ended", lambda: count("ended") == 200, 1200)
    began, ended = (sorted(map(float, home(name).read_text().split())) for name in ("began", "ended"))
    print(f"      jobs of {seconds} s kept {200 * seconds / 16 / (ended[-1] - began[0]):.0%} of the CPUs busy")
    sweep.ends()


@story(boots=True)
def a_lost_host_s_nodes_are_made_anew():
    """its job is requeued first, and runs on the other host"""
    job = Job("-N 2 --time 30").runs()
    lost = site.running()[max(job.nodes())]
    mortal.cut_power(lost)
    job.is_requeued(1)
    assert "a host doesn't answer" in bob("sinfo -h -R -o %E")
    host1.order("revoke", lost.name, "--yes")
    job.end()
    until("all nodes are made", lambda: not bob("sinfo -h -R"), 600)


try:
    main()
finally:
    site.close()
