#!/usr/bin/env python3
"""demo.py: the main job before your eyes. Five parallel jobs overload a site, once with Violin and once without.

Each host is a network namespace that runs the real program; guests are namespaces on the hosts' real TAPs and bridges.
Only the hypervisor below is simulated. This script orders the jobs and sets their load, and the peers decide
everything else. KEEP=1 leaves the hosts running."""
import concurrent.futures
import contextlib
import dataclasses
import json
import math
import os
import pathlib
import signal
import socket
import subprocess
import sys
import threading
import time

import logins
from demo_jobs import SHARED_CELL, TICK, VCPUS, Job, Site
from lab import ROOT, Host, Lab, wait_for

OUT = pathlib.Path(ROOT, "build", "demo")
TRAFFIC = OUT / "traffic.json"
LOGIN = OUT / "login"
PAGE_PORT = 7412
COLOUR = sys.stdout.isatty() and not os.environ.get("NO_COLOR")
BOLD, FAINT, RED, GREEN, YELLOW, BLUE, MAGENTA, CYAN = 1, 2, 31, 32, 33, 34, 35, 36
SHOWN = {"balloon": GREEN, "turn": YELLOW, "moved": BLUE, "failed": RED}
CELLS = {"a": BLUE, "b": GREEN, "c": MAGENTA, "d": YELLOW, SHARED_CELL: RED}
READER = os.environ.get("SUDO_USER", "root")  # The page answers only root and the user that it runs as.
SETTINGS = {"evaluation-period": 1, "settle-time": 0, "env-cooldown": 0, "log-level": "info",
            "web-user": "daemon" if READER == "root" else READER}
PATIENCE = 120  # seconds

HOME, AWAY = "lab.example.org", "away.example.org"
# host1 to host4 are at home, and host5 is away. The last two play host1 and host2 without Violin's help.
HOSTS = {n: {"mode": "auto"} for n in range(1, 5)} | {5: {"mode": "auto", "cpus": 2 * VCPUS}, 6: {}, 7: {}}
ALICE, BOB, CAROL, CAROLS_SECOND, DAVE = JOBS = [
    Job("alice", 2, 30, "10m", 0), Job("bob", 2, 20, "5m", 5, memory_mib=2560), Job("carol", 1, 4, "30s", 15, node=1),
    Job("carol", 1, 3, "20s", 16, node=2), Job("dave", 1, 4, "30s", 22, memory_mib=2560)]
ALICE_GUEST = {"vcpus": VCPUS, "memory": 256, "maxmem": 512, "used": 100, "cpu": 1, "reporter": "agent"}
GROWS_TO = 350  # MiB
CHAPTERS = {
    "alice": f"1. Alice's job has all {2 * VCPUS} CPUs of the lab, and alice-1 grows as soon as it needs memory.",
    "bob": "2. Bob's job is shorter, so it comes first. Alice's cluster moves to the other domain.",
    "carol[1]": "3. Carol starts two short jobs in one cluster. Each takes its own turn at once, and Bob's is parked.",
    "dave": "4. Dave's short job needs the memory that Bob's has, so that is saved to disk for it."}


def paint(text: str, code: int) -> str:
    return f"\033[{code}m{text}\033[0m" if COLOUR else text


def chapter(text: str) -> None:
    print("\n" + paint(text, BOLD) + "\n", end="", flush=True)


def connection() -> dict:
    return json.loads(TRAFFIC.read_text())


def port_for_page() -> int:
    with socket.socket() as s:
        try:
            s.bind(("127.0.0.1", PAGE_PORT))
        except OSError:
            s.bind(("127.0.0.1", 0))
        return s.getsockname()[1]


def found(domain: str, hosts: list[Host], kernel: pathlib.Path) -> None:
    first = hosts[0]
    first.violin("init", "--domain", domain, "--host", first.name)
    first.start()
    for host in hosts[1:]:
        host.violin("join", "--host", host.name, first.json("invite", "--operate")["token"])
        host.start()
    first.lab.wait_members(len(hosts), hosts, PATIENCE)
    first.order("image", "add", kernel)


class Demo:
    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.home, self.far, plain = lab.hosts[:4], lab.hosts[4], lab.hosts[5:]
        self.site = Site([*self.home[:2], self.far], takes_turns=True)
        self.plain = Site(plain, takes_turns=False)
        self.events: list[dict] = []
        self.stopped = threading.Event()

    def say(self, text: str) -> None:
        print(paint(f"{self.site.now():5.1f} s  ", FAINT) + text + "\n", end="", flush=True)

    def follow(self, host: Host) -> None:
        """Prints a peer's events, but only the first of each kind about a guest or job."""
        def gist(e: dict) -> tuple:
            return e["kind"], e["subject"], e.get("words", {}).get("change")

        p = self.lab.spawn(host.ns, self.lab.program, "-c", host.conf, "events", "--follow", "--json",
                           stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        for line in p.stdout:
            if self.stopped.is_set() or not self.site.began or (e := json.loads(line))["kind"] not in SHOWN:
                continue
            is_new = all(gist(e) != gist(earlier) for earlier in self.events)
            self.events.append(e | {"host": host.name})
            if is_new and "has ended" not in e["text"]:  # the table has those times
                self.say(f"{paint(host.name, CYAN)}  {paint(e['text'], SHOWN[e['kind']])}")

    # ---- before the jobs ----

    def set_up_domains(self, pool: concurrent.futures.Executor) -> None:
        kernel, first = pathlib.Path(self.lab.dir, "vmlinuz"), self.home[0]
        kernel.write_text("A simulated guest boots nothing.")
        domains = {HOME: self.home, AWAY: [self.far], "plain.example.org": self.plain.hosts}
        list(pool.map(lambda domain: found(domain, domains[domain], kernel), domains))

        for host in self.home[2:]:
            host.violin("drain")
        for one, other in (first, self.far), (self.far, first):
            one.violin("federate", other.json("federate", "--card")["card"], "--guests", 8, "--memory", 4096,
                       "--cpu", 200 * VCPUS)
        for host in self.home:
            host.federated(AWAY)

    def set_up_alice(self, site: Site) -> None:
        """Her guests exist already, as if `xl` had started them."""
        options = ["--allow", AWAY, "--run-time", ALICE.run_time] if site.takes_turns else []
        bridge = site.hosts[0].json("env", "create", "alice", *options)["bridge"]
        for n, (host, node) in enumerate(zip(site.hosts, ALICE.nodes()), 1):
            wait_for(f"{host.name} knows alice", lambda: host.json("env", "list"), PATIENCE)
            self.lab.guest(host, node, bridge=bridge, ip=f"10.9.0.{n}" if site.takes_turns else None, **ALICE_GUEST)

    def set_up_carol(self, site: Site) -> None:
        site.start(dataclasses.replace(CAROL, guests=2, node=0))
        site.hosts[0].order("env", "stop", CAROL.name)

    def set_up(self, pool: concurrent.futures.Executor) -> None:
        chapter(f"Simulated hosts run the real program. A lab has two of {VCPUS} CPUs in service, and another domain "
                "lends host5.")
        self.set_up_domains(pool)
        list(pool.map(self.set_up_carol, (self.site, self.plain)))
        for site in self.site, self.plain:
            self.set_up_alice(site)
        for host in self.site.hosts:
            threading.Thread(target=self.follow, args=(host,), daemon=True).start()

        TRAFFIC.unlink(missing_ok=True)
        traffic = os.path.join(ROOT, "tests", "net", "traffic.py")
        self.lab.in_guest("alice-1", sys.executable, traffic, "serve", "10.9.0.1", "7000")
        self.lab.in_guest("alice-2", sys.executable, traffic, "talk", "10.9.0.1", "7000", str(TRAFFIC))
        wait_for("the connection carries data", lambda: connection()["answered"] > 10, PATIENCE)
        print("  alice-2 holds a TCP connection to alice-1. Two more hosts get the same jobs, but only observe.")

    # ---- the jobs ----

    def is_ready_for(self, job: Job) -> bool:
        """Keeps the chapters in their order on a slow machine."""
        if job is DAVE:
            return {CAROL.label, CAROLS_SECOND.label} <= self.site.took_s.keys()
        return job in (ALICE, BOB) or bool(self.site.done_s.get(BOB.label))

    def play(self, site: Site, job: Job) -> None:
        time.sleep(max(0.0, job.ordered_s - site.now()))
        while site.takes_turns and not site.is_over and not self.is_ready_for(job):
            time.sleep(TICK)
        if site.takes_turns and job.label in CHAPTERS:
            chapter(CHAPTERS[job.label])
        if site.takes_turns:
            self.say(f"{job.label} orders {job.guests * VCPUS} CPUs with `--run-time {job.run_time}`")

        if job is ALICE:
            site.load("alice-1", f"used={GROWS_TO if site.takes_turns else ALICE_GUEST['used']}")
        else:
            site.start(job)
        site.run(job)

        if job is not ALICE and not site.is_over:
            site.stop(job)

    def play_all(self, pool: concurrent.futures.Executor) -> None:
        self.site.began = self.plain.began = time.monotonic()
        played = [pool.submit(self.play, site, job) for site in (self.site, self.plain) for job in JOBS]
        while concurrent.futures.wait(played, TICK).not_done:
            assert self.site.now() < 2 * PATIENCE, "the jobs don't end"
            for done in filter(concurrent.futures.Future.done, played):
                done.result()
            for site in self.site, self.plain:
                site.measure(JOBS)

    # ---- afterwards ----

    def draw(self) -> None:
        seconds = math.ceil(max(job.ordered_s + site.took_s[job.label] for site in (self.site, self.plain)
                                for job in JOBS))
        chapter(f"Who ran where, second by second; {SHARED_CELL} is a host that jobs share")
        for title, site in ("with Violin", self.site), ("without", self.plain):
            for host, like in zip(site.hosts, self.site.hosts):
                cells = "".join(paint(cell, CELLS.get(cell, FAINT)) for cell in site.row(host, seconds))
                print(f"  {title if host is site.hosts[0] else '':12} {paint(like.name, CYAN)}  {cells}")

    def report(self) -> bool:
        self.stopped.set()
        c, took, plain = connection(), self.site.took_s, self.plain.took_s
        report = {"seconds": took, "seconds_without": plain, "connection": c, "events": self.events}
        (OUT / "report.json").write_text(json.dumps(report, indent=1))
        self.draw()

        chapter("From each job's order to its end")
        print("  JOB       WORK  WITH VIOLIN  WITHOUT")
        for job in JOBS:
            print(f"  {job.label:8} {job.work_s:3.0f} s {took[job.label]:10.0f} s {plain[job.label]:6.0f} s")
        print(f"  The connection {'BROKE' if c['broken'] else 'held'}: {c['answered']} messages were answered, and the "
              f"longest silence was {c['longest_gap_ms']:.0f} ms.")
        return not c["broken"] and {e["kind"] for e in self.events} >= {"balloon", "turn", "moved"}

    def keep(self) -> None:
        lab, port = self.lab, port_for_page()
        for host in self.plain.hosts:
            host.stop()
        logins.install(lab, LOGIN)
        page = [lab.program, "-c", lab.hosts[0].conf, "web", "--listen", f"127.0.0.1:{port}"]
        lab.procs.append(subprocess.Popen(page, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                                          stderr=subprocess.DEVNULL, start_new_session=True))

        chapter("The hosts run on until Ctrl-C.")
        print(f"  Their status page is http://localhost:{port}/\n"
              "  In another terminal, `build/demo/login host1` opens a shell on the first one.\n"
              "  deploy/doc/tutorial.md continues from here.", flush=True)
        with contextlib.suppress(SystemExit):  # the lab's answer to Ctrl-C
            signal.pause()
        LOGIN.unlink(missing_ok=True)


def main() -> int:
    OUT.mkdir(parents=True, exist_ok=True)
    with Lab(hosts=len(HOSTS), cpus=VCPUS, memory=4096, settings=SETTINGS, conf=HOSTS.get) as lab:
        demo = Demo(lab)
        pool = concurrent.futures.ThreadPoolExecutor(2 * len(JOBS))
        try:
            demo.set_up(pool)
            demo.play_all(pool)
            good = demo.report()
        finally:
            demo.stopped.set()
            for site in demo.site, demo.plain:
                site.is_over = True
        if not good:
            print(paint("  This is not what should have happened.", RED))
            lab.logs()
        if os.environ.get("KEEP") == "1":
            demo.keep()
        return 0 if good else 1


if __name__ == "__main__":
    sys.exit(main())
