#!/usr/bin/env python3
"""check_slurm.py: two groups run deploy/examples/slurm with Debian's Slurm, and want more than the site has.

All of Slurm runs in the first host's namespace, and reaches its sshd. A node's slurmd runs while its simulated guest
does. A job is a script that waits for a file, and the check makes its guests busy meanwhile."""
import os
import re
import subprocess
import time

import sshd
from harness import main, test
from lab import ROOT, Lab, run, wait_for
from site_owners import NODE, SETTINGS, form, places
from sshd import Sshd, make_key, read

NODES = 6
lab = Lab(hosts=3, cpus=8, memory=4096, settings={**SETTINGS, **sshd.SETTINGS})
host, _, lender = lab.hosts
munge = f"{lab.dir}/munge"


def start_munge():
    os.mkdir(munge)
    with open(munge + "/key", "wb") as f:
        f.write(os.urandom(128))
    lab.spawn(host.ns, "munged", "--foreground", "--force", f"--key-file={munge}/key", f"--socket={munge}/socket",
              f"--pid-file={munge}/pid", f"--seed-file={munge}/seed", stderr=subprocess.DEVNULL)
    wait_for("munged", lambda: os.path.exists(munge + "/socket"))


class Cluster:
    def __init__(self, name, port):
        self.name, self.dir, self.slurmd = name, f"{lab.dir}/{name}", {}
        self.env = {**os.environ, "SLURM_CONF": self.dir + "/slurm.conf"}
        os.mkdir(self.dir)
        run("sh", ROOT + "/deploy/examples/slurm/setup.sh", "files", self.dir,
            env={**os.environ, "HOST": host.ip, "CLUSTER": name, "NODES": str(NODES), "MEMORY": "1"})
        self.adapt(port)

        host.order("env", "create", name, "--guests", str(NODES), *NODE)
        host.order("env", "stop", name)
        host.order("env", "allow", name, "away")
        host.order("env", "grant", name, "--owner", name, "--ssh-key", make_key(lab, name + "-key") + ".pub",
                   "--start-key", self.dir + "/start.key.pub")
        self.spawn("slurmctld", "slurmctld", "-D", "-i")
        wait_for("slurmctld", lambda: self.slurm("sinfo", "-h"))

    def adapt(self, port):
        """Only what one machine needs for two clusters, and shorter idle times."""
        text = read(self.env["SLURM_CONF"])
        own = {"SlurmctldHost": f"{os.uname().nodename}(127.0.0.1)", "SlurmUser": "root", "SlurmctldPort": port,
               "StateSaveLocation": self.dir, "SlurmdSpoolDir": self.dir + "/%n", "AuthInfo": f"socket={munge}/socket",
               "SlurmctldPidFile": self.dir + "/pid", "SlurmdPidFile": self.dir + "/%n.pid", "SuspendTime": 1,
               "SuspendTimeout": 10, "SlurmdParameters": "config_overrides", "MailProg": "/bin/true"}
        for key, value in own.items():
            text = f"{key}={value}\n" + re.sub(f"(?m)^{key}=.*\n", "", text)
        text = text.replace(" State=CLOUD", f" State=CLOUD NodeHostname=127.0.0.1 Port=[{port + 1}-{port + NODES}]")
        with open(self.env["SLURM_CONF"], "w") as f:
            f.write(text)
        with open(self.dir + "/cgroup.conf", "w") as f:  # a namespace has no /sys/fs/cgroup, and no plugin uses it
            f.write("CgroupPlugin=cgroup/v1\n")

    def spawn(self, log, *words):
        with open(f"{self.dir}/{log}.log", "a") as f:
            return lab.spawn(host.ns, *words, env=self.env, stdout=f, stderr=f)

    def slurm(self, *words):
        return run("ip", "netns", "exec", host.ns, *words, env=self.env, cwd=self.dir).stdout

    def submit(self, job, nodes):
        self.slurm("sbatch", "-J", job, "-N", str(nodes), "--time", "60", "--wrap",
                   f"scontrol show hostnames >{job}.new; mv {job}.new {job}; "
                   f"until [ -e {job}.end ]; do sleep 0.5; done")

    def follow_guests(self):
        at = places(lab, self.name)
        for node in at.keys() - self.slurmd.keys():
            os.makedirs(f"{self.dir}/{node}", exist_ok=True)
            self.slurmd[node] = self.spawn(node, "slurmd", "-D", "-b", "-N", node)
        for node in self.slurmd.keys() - at.keys():
            self.slurmd.pop(node).kill()

    def nodes_of(self, job):
        return read(path).split() if os.path.exists(path := f"{self.dir}/{job}") else None


def pace(names, seconds=3):
    """The part of its vCPUs that the slowest guest gets, by its hypervisor."""
    at = {**places(lab, "a"), **places(lab, "b")}
    for name in names:
        at[name].sim(f"load {name} cpu=400")

    began, before = time.monotonic(), {name: int(at[name].sim_guest(name)["cpu_ms"]) for name in names}
    time.sleep(seconds)
    used = min(int(at[name].sim_guest(name)["cpu_ms"]) - before[name] for name in names)
    return used / 4000 / (time.monotonic() - began)


def until(what, clusters, condition):
    def holds():
        for c in clusters:
            c.follow_guests()
        return condition()

    try:
        return wait_for(what, holds, 240, 0.5)
    except AssertionError:
        for c in clusters:
            print(c.slurm("sinfo"), read(c.dir + "/slurmctld.log")[-2500:])
        raise


@test
def each_job_runs_at_full_speed_on_nodes_that_were_off():
    """the home holds four nodes and the lender two, and the groups want eight"""
    form(lab, lab.hosts[:2], [lender])
    Sshd(host)
    start_munge()
    both = a, b = Cluster("a", 7000), Cluster("b", 7100)

    def runs(c, job):
        nodes = until(f"{job} runs", both, lambda: c.nodes_of(job))
        print(f"      {job}: {nodes} on {[places(lab, c.name)[n].name for n in nodes]}, at {(got := pace(nodes)):.0%}")
        assert got > 0.85
        return nodes

    a.submit("a1", 2)
    a.submit("a2", 2)
    first = runs(a, "a1") + runs(a, "a2")
    b.submit("b1", 2)
    abroad = runs(b, "b1")
    assert {places(lab, "b")[n] for n in abroad} == {lender}

    a.submit("a3", 2)
    until("a3 waits", both, lambda: "other jobs have the CPUs" in host.json("explain", "env:a")["verdict"])
    assert len(places(lab, "a")) == 4 and pace(first + abroad) > 0.85
    run("touch", a.dir + "/a1.end")
    assert not set(runs(a, "a3")) & set(first)

    run("touch", a.dir + "/a2.end", a.dir + "/a3.end", b.dir + "/b1.end")
    until("all nodes are off", both, lambda: not a.slurmd and not b.slurmd)
    for c in both:
        assert not c.slurm("squeue", "-h") and not c.slurm("sinfo", "-h", "-R")
        assert not re.search(r"\bDOWN\b|not responding|requeue", read(c.dir + "/slurmctld.log"))


with lab:
    main()
