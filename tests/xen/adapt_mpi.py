"""adapt_mpi.py: an experiment like the paper's, with a real MPI program. deploy/doc/performance.md has the method.

JOB_SECONDS=60 makes the jobs shorter, to try the lab. Such jobs end before a migration can pay off."""
import os
import re
import statistics
import time

import adapt_images
from facts import Scenes, bridge, card, events, fact, federated, follows, running, wait_for
from images import SELDOM
from xenlab import JUMBO, TimedHost, XenLab

JOB_SECONDS = int(os.environ.get("JOB_SECONDS", 600))
NODES = {env: (env + "1", env + "2") for env in ("physics", "biology")}
MEMORY, SETTLE_TIME = 144, 60
DOM0_WEIGHT = 4096  # an emulated dom0 needs a minute of its host's only CPU to send two guests
RENDER = ("HOME=/ orterun --allow-run-as-root --mca plm_rsh_agent rsh -H 10.9.0.1,10.9.0.2 "
          "tachyon-nox /teapot.dat -res 256 256 -aasamples {samples} -o /tmp/picture")
lab = home = away = None


class Host(TimedHost):
    memory = 1280

    def start_in(self, mode):
        self.configure(**{"mode": mode, "report-stale": 180, "probe-interval": 3000})
        self.start()


class Lab(XenLab):
    Host = Host


def make_lab(program):
    global lab, home, away
    lab = Lab(program, 2, "adapt-mpi", mtu=JUMBO)
    home, away = lab.hosts
    return lab


class Job:
    """One rank in each guest of the environment. This machine's clock times it, so pauses count."""

    def __init__(self, env, samples):
        self.mark, self.first = f"job{time.monotonic_ns()}", NODES[env][0]
        self.seconds = self.picture = None
        home.type(self.first, f"rm -f /tmp/picture; {RENDER.format(samples=samples)} </dev/null >/tmp/said 2>&1; "
                              f"s=$?; tail -n 20 /tmp/said; echo {self.mark} $s $(md5sum </tmp/picture)")
        self.began = time.monotonic()

    def look(self, host):
        """Asking slows a host down, so it is done seldom. The age of the console's log tells when the job ended."""
        said = host.sh(f"f=$(grep -ls '^{self.mark}' /var/log/xen/console/guest-{self.first}*) && "
                       "tail -n 21 $f && echo $((EPOCHSECONDS - $(stat -c %Y $f)))", check=False)
        if said.strip():
            ended = re.search(rf"^{self.mark} 0 (\w+) -\s+(\d+)\Z", said.strip(), re.M)
            assert ended, said
            self.picture, self.seconds = ended[1], round(time.monotonic() - self.began - int(ended[2]))
        return self.picture


def render(envs, samples, every=15):
    jobs = [Job(env, samples) for env in envs]
    for job in jobs:
        wait_for(f"{job.first} ends its job", lambda: any(map(job.look, lab.hosts)), 300 + 2 * JOB_SECONDS, every)
    print(f"      {samples} samples a pixel: {[job.seconds for job in jobs]} s", flush=True)
    return jobs


def job_alone():
    """Adds samples until a job takes JOB_SECONDS on this machine. Returns their number, and that job."""
    render(["physics"], 1, 2)  # QEMU translates the programs
    least, samples = render(["physics"], 1)[0].seconds, 25
    while (job := render(["physics"], samples)[0]).seconds < 0.97 * JOB_SECONDS:
        samples = round(samples * (1.02 * JOB_SECONDS - least) / (job.seconds - least))
    return samples, job


def places():
    return {env: [host for name in names for host in running(lab.hosts, name)] for env, names in NODES.items()}


def resumed():
    wait_for("the domains know each other", lambda: federated([home], "venus") and federated([away], "mars"))
    wait_for("all guests are idle, and may migrate",
             lambda: [g["movable"] and g.get("demand_pct", 99) < 20 for g in home.json("guests")] == [True] * 4)


@fact
@follows(None)
def clusters():
    """two environments of two guests each share a host, and are allowed in another domain, whose host is idle"""
    image = adapt_images.mpi_guest(lab.images)
    lab.boot(lab.hosts)
    for host, domain in ((home, "mars"), (away, "venus")):
        host.configure()
        host.violin("init --domain " + domain)
        host.start_in("observe")
    home.violin(f"federate {card(away)}")
    away.violin(f"federate {card(home)} --guests 4 --memory 1024 --cpu 400")
    for e, (env, names) in enumerate(NODES.items()):
        home.violin(f"env create {env}")
        home.violin(f"env allow {env} venus")
        wait_for("its bridge", lambda: all("bridge" in x for x in home.json("env list")))
        for n, name in enumerate(names, 1):
            home.create(name, bridge(home, env), f"00:16:3e:09:0{e}:0{n}", MEMORY, MEMORY,
                        f"ip4=10.9.0.{n}/24 {SELDOM}", image=image)
            wait_for(f"{name} has booted", lambda: "DOMU-UP" in home.guest_log(name), 900)
            home.type(name, f"hostname {name}; HOME=/ nc -ll -p 514 -e sh &")
    resumed()


def anew(mode):
    """Each mode begins with the same saved hosts."""
    Scenes(lab, lambda: None).enter(mpi)
    for host in lab.hosts:
        host.stop()
        host.sh(f"xl sched-credit2 -d Domain-0 -w {DOM0_WEIGHT}")
        host.start_in(mode)
    resumed()
    wait_for("the guests have settled", lambda: all(g["watched_s"] > SETTLE_TIME for g in home.json("guests")))


@fact
@follows(clusters)
def mpi():
    """both run an MPI job; in mode auto one moves to the other domain, and the mean run time is a third shorter"""
    samples, alone = job_alone()
    anew("auto")
    began = int(home.sh("date +%s"))
    auto, at = render(NODES, samples), places()
    assert sorted(at.values()) == [[home.name] * 2, [away.name] * 2], at
    moved = next(env for env in NODES if away.name in at[env])
    steps = [round(e["at"] - began) for e in events(home, "envmove", moved)]
    assert steps, "no event tells of the move"

    anew("observe")
    observe, at = render(NODES, samples), places()
    assert list(at.values()) == [[home.name] * 2] * 2, at
    assert all(job.picture == alone.picture for job in observe + auto), "the pictures differ"

    before, after = ([job.seconds for job in jobs] for jobs in (observe, auto))
    shorter = 1 - statistics.mean(after) / statistics.mean(before)
    figures = {"samples": samples, "picture_md5": alone.picture, "alone_s": alone.seconds, "observe_s": before,
               "auto_s": after, "shorter_pct": round(100 * shorter, 1), "moved": moved, "decided_after_s": steps[0],
               "moved_after_s": steps[-1]}
    assert shorter >= 1 / 3, figures
    return figures
