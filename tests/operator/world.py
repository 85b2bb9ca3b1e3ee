"""The lab in which the operator works: two domains. It also keeps the journal and the counts."""
import collections
import os
from pathlib import Path

import aftermath
from model import AWAY, HOME
from plan import PLAN
from stage import IS_VIRTUAL, Lab, call, clock, wait_for

IMAGES = {"vmlinuz": b"a kernel", "root": bytes(range(256)) * 32, "disc": bytes(32768) + b"\1CD001" + bytes(4090)}


def journal_of(seed):
    folder = Path(os.environ.get("LAB_LOGS") or Path(__file__).resolve().parents[2] / "build" / "logs")
    folder.mkdir(parents=True, exist_ok=True)
    return folder / f"{'orders' if IS_VIRTUAL else 'operator'}-{seed}.log"


def await_start(host):
    wait_for(f"{host.name} has its hypervisor",
             lambda: call(host.socket, "status", {})["hypervisor"]["state"] == "there")


def knows_all(host, domain):
    members = call(host.socket, "members", {})
    return sum(member["state"] == "alive" and "memory_free_mib" in member for member in members) == len(domain)


def hears(host, domain):
    return any((other["domain"], other["state"]) == (domain, "federated")
               for other in call(host.socket, "domains", {})["domains"])


class World:
    def __init__(self, seed):
        self.seed = seed
        self.lab = Lab(PLAN, self.log, self.fail)
        self.hosts = {host.name: host for host in self.lab.hosts}
        self.home, self.away = ([self.hosts[name] for name in names] for names in (HOME, AWAY))
        self.lanes, self.mishaps, self.failures, self.spared = [], [], [], []
        self.lost = []  # hosts that never return, and that are in no other list
        self.moves = []  # all `env move`, because a lane's history ends with its environment
        self.conditions = aftermath.conditions_of(self, *aftermath.OF_WORLD)
        self.given, self.succeeded, self.happened = (collections.Counter() for _ in range(3))
        self.ending, self.lock = clock.Event(), clock.Lock()
        self.journal = open(journal_of(seed), "w", buffering=-1 if IS_VIRTUAL else 1)

    def form(self):
        self.log("hosts", f"{PLAN}; their files are in {self.lab.dir}")
        for name, content in IMAGES.items():
            Path(self.lab.dir, name).write_bytes(content)
        for host in self.lab.hosts:
            os.mkdir(f"{host.dir}/own")
            with open(host.conf, "a") as settings, open(f"{host.dir}/sim/host.conf", "a") as hardware:
                settings.write(f'disk-adopt = {{"{host.dir}/own"}}\n')
                hardware.write(f"stream=0 {PLAN.machines[host in self.away]}\n")

        self.form_domain("home", self.home)
        self.form_domain("away", self.away)
        for one, other in (self.home[0], self.away[0]), (self.away[0], self.home[0]):
            card = other.json("federate", "--card")["card"]
            one.violin("federate", card, "--guests", 100, "--memory", 16000, "--cpu", 800)
        wait_for("the home hears the other domain", lambda: all(hears(host, "away") for host in self.home), 120)

        self.has_pools = "pool" in call(self.home[0].socket, "status", {})
        self.lab.begin_work()

    def form_domain(self, name, hosts):
        self.lab.found(name, hosts, await_start)
        for host in hosts:
            wait_for(f"{host.name} knows all members", lambda: knows_all(host, hosts))
            wait_for("its rights are known", lambda: any(m["capabilities"] for m in call(host.socket, "members", {})))
            for image in IMAGES:
                host.violin("image", "add", f"{self.lab.dir}/{image}")

    def log(self, who, text, stamp=None):
        self.journal.write(f"{stamp or clock.stamp()} {who}: {text}\n")

    def fail(self, who, text):
        if self.lab.closed:  # It was interrupted, and the lanes have lost their hosts.
            return

        self.log(who, f"FAIL {text}")
        self.failures.append((who, text))
        print(f"FAIL  seed {self.seed}, {clock.stamp().strip()}, {who}: {text}", flush=True)

    def count(self, kind, succeeded):
        with self.lock:
            self.given[kind] += 1
            self.succeeded[kind] += succeeded

    def note(self, what):
        with self.lock:
            self.happened[what] += 1

    def mishaps_since(self, moment):
        return [mishap for mishap in self.mishaps if mishap.ended > moment]

    def outage(self, besides=None):
        """A mishap that keeps a host away just now, or None."""
        return next((m for m in self.mishaps_since(clock.monotonic())
                     if m.is_outage and not m.over.is_set() and m is not besides), None)
