#!/usr/bin/env python3
"""Gives streams of NASA's log, scaled in time, to Debian's Slurm on Violin, and to plain Slurm that preempts.

Both have three hosts of 32 CPUs, on which a job takes 60 % of the memory that goes with its CPUs. Plain Slurm has a
partition for each of five tiers of time limits, and a shorter tier suspends or requeues the longer ones.
Time limits are whole minutes, so they aren't scaled. Neither are Slurm's and Violin's own delays, which therefore count
SCALE times."""
import argparse
import math
import os
import pathlib
import re
import statistics
import subprocess
import sys
import tempfile
import time

from slurm_site import SlurmSite  # it makes tests/net importable

from lab import ROOT, run, wait_for

sys.path.append(os.path.join(ROOT, "tests", "bench"))
import jobs_streams  # noqa: E402

SYSTEMS = {"violin": None, "suspend": "SUSPEND,GANG", "requeue": "REQUEUE"}
HOSTS, HOST_CPUS, CPU_MIB, JOB_CPU_MIB = 3, 32, 4096, 4096 * 60 // 100
NODES, NODE_CPUS, SAVE_MIB_S, TIERS = 40, 8, 2000, 5
# A step that took far longer than it should was spent suspended, parked or saved, and is no work.
WORK = r"""#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

static double now(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec + t.tv_nsec / 1e9;
}

int main(int argc, char **argv)
{
    for (double left = atof(argv[1]), last = now(); left > 0; last = now()) {
        usleep(left < 0.2 ? left * 1e6 : 2e5);
        left -= now() - last < 0.8 ? now() - last : 0.1;
    }
    printf("ended %f\n", now());
}
"""
PLAIN = """ClusterName=plain
SlurmctldHost=localhost
SlurmUser=root
StateSaveLocation={folder}
SlurmdSpoolDir={folder}/%n
SlurmctldPidFile={folder}/pid
SlurmdPidFile={folder}/%n.pid
AuthInfo=socket={folder}/munge,cred_expire={requeue_delay}
SlurmdParameters=config_overrides
ProctrackType=proctrack/pgid
SelectType=select/cons_tres
SelectTypeParameters=CR_Core_Memory
SchedulerParameters=batch_sched_delay=0,sched_interval=1,bf_interval=1,bf_resolution=10
PreemptType=preempt/partition_prio
PreemptMode={mode}
NodeName=host[1-3] NodeHostname=127.0.0.1 Port=[7001-7003] CPUs={cpus} RealMemory={mib}
"""


def play(jobs, scale, home, shell, options):
    """Returns the seconds that each job has lost, in the log's time."""
    run("cc", "-x", "c", "-o", home / "work", "-", input=WORK)
    ordered, zero = [], time.monotonic()
    for n, job in enumerate(jobs):
        time.sleep(max(0, zero + job.start / scale - time.monotonic()))
        ordered.append(time.monotonic())
        shell(f"sbatch -J j{n} -o out{n} --time {math.ceil(job.asked / 60)} {options(job)}",
              input=f"#!/bin/sh\nexec {'srun ' * ('--nodes' in options(job))}./work {job.seconds / scale}\n")
    wait_for("all jobs have ended", lambda: not shell("squeue -h"), 24 * 3600 / scale, 5)

    ends = [max(map(float, re.findall(r"ended (\S+)", (home / f"out{n}").read_text()))) for n in range(len(jobs))]
    return [(end - at) * scale - job.seconds for job, at, end in zip(jobs, ordered, ends)]


def on_violin(jobs, scale):
    site = SlurmSite(HOSTS, f"cpus={HOST_CPUS} memory={HOST_CPUS * CPU_MIB} save={round(SAVE_MIB_S * scale)}",
                     guests=NODES, vcpus=NODE_CPUS, memory=NODE_CPUS * JOB_CPU_MIB)
    try:
        site.open()
        site.set_up()
        wait_for("all nodes are saved", lambda: len(site.machines.all) > NODES and not site.running() and
                 site.head.sh("sinfo -h -p short -o %T") == "idle\n", 1200, 2)
        return play(jobs, scale, site.machines.nfs / "home/debian",
                    lambda line, **more: site.head.sh(line, "debian", **more),
                    lambda job: f"-c {job.cpus}" if job.cpus < NODE_CPUS else f"--nodes {-(-job.cpus // NODE_CPUS)}")
    finally:
        site.close()


def on_plain_slurm(jobs, scale, mode):
    """Its daemons end with this process, which is the first of its namespaces."""
    assert os.getpid() == 1
    run("ip", "-batch", "-", input="link set lo up\naddress add 127.0.0.2/8 dev lo\n")  # or no name has an address
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        os.chdir(home := pathlib.Path(folder))
        os.environ["SLURM_CONF"] = f"{folder}/slurm.conf"
        text = PLAIN.format(folder=folder, mode=mode, cpus=HOST_CPUS, mib=HOST_CPUS * CPU_MIB,
                            requeue_delay=max(5, round(120 / scale)))
        sharing = "FORCE:1" if "GANG" in mode else "NO"
        text += "".join(f"PartitionName=t{k} Nodes=ALL OverSubscribe={sharing} PriorityTier={TIERS - k}\n"
                        for k in range(TIERS))
        (home / "slurm.conf").write_text(text)
        (home / "cgroup.conf").write_text("CgroupPlugin=cgroup/v1\n")
        (home / "key").write_bytes(os.urandom(128))

        def spawn(line):
            subprocess.Popen(line.split(), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

        def options(job):
            tier = min(TIERS - 1, max(0, math.ceil(math.log(job.asked / 600, 3))))
            return f"-N 1 -c {job.cpus} --mem {job.cpus * JOB_CPU_MIB} -p t{tier} --priority {10**6 - job.asked}"

        spawn(f"munged -F -f --key-file={folder}/key --socket={folder}/munge --pid-file=munge.pid --seed-file=seed")
        wait_for("munged listens", (home / "munge").exists)
        spawn("slurmctld -D -i")
        for n in range(1, HOSTS + 1):
            spawn(f"slurmd -D -N host{n}")
        wait_for("all nodes are idle", lambda: run("sinfo", "-h", "-o", "%t").stdout == "idle\n")
        return play(jobs, scale, home, lambda line, **more: run("sh", "-c", line, **more).stdout, options)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("log", help="NASA-iPSC-1993-3.1-cln.swf.gz of the Parallel Workloads Archive")
    parser.add_argument("--streams", type=int, nargs="+", default=[14, 17])
    parser.add_argument("--systems", choices=SYSTEMS, nargs="+", default=list(SYSTEMS))
    parser.add_argument("--scale", type=float, default=10)
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    given = parser.parse_args()

    if not given.inside:  # all run side by side, since they mostly wait
        alone = "unshare --net --pid --kill-child --mount-proc".split()
        players = [subprocess.Popen([*(alone if SYSTEMS[system] else ()), sys.executable, __file__, given.log,
                                     "--inside", f"--scale={given.scale}", f"--systems={system}",
                                     f"--streams={stream}"])
                   for stream in given.streams for system in given.systems]
        sys.exit(max(player.wait() for player in players))

    (stream,), (system,) = given.streams, given.systems
    jobs = [job for site in jobs_streams.of_log(jobs_streams.read_log(given.log), stream) for job in site]
    jobs = sorted(job._replace(asked=max(job.seconds, jobs_streams.estimate(n, job.seconds)))
                  for n, job in enumerate(jobs))
    lost = on_plain_slurm(jobs, given.scale, SYSTEMS[system]) if SYSTEMS[system] else on_violin(jobs, given.scale)
    print(f"stream {stream}, {system}: {len(jobs)} jobs, mean delay "
          f"{statistics.mean(s / job.seconds for s, job in zip(lost, jobs)):.3f}, {statistics.mean(lost):.0f} s lost, "
          f"least {min(lost):.0f} s", flush=True)


if __name__ == "__main__":
    main()
