"""The lab in which the operator works: two domains of real peers. It also keeps the journal and the counts."""
import collections
import contextlib
import os
import tempfile
import threading
import time
from pathlib import Path

from lab import ROOT, Lab, run, wait_for
from model import AWAY, HOME

TENURE = 8  # seconds; a failover takes 1.85 times as long
SETTINGS = {"settle-time": 0, "cooldown": 10, "no-return": 20, "env-cooldown": 20, "moves-per-hour": 64,
            "arrivals-max": 16, "evaluation-period": 3, "protect-tenure": TENURE}
IMAGES = {"vmlinuz": b"a kernel", "root": bytes(range(256)) * 32, "disc": bytes(32768) + b"\1CD001" + bytes(4090)}
UNREACHABLE = OSError, RuntimeError  # what a question raises if its host is down, or its guest has left


@contextlib.contextmanager
def files_in_memory():
    """A simulated power cut loses no cached data, so syncing to a drive would only cost time."""
    with tempfile.TemporaryDirectory(prefix="violin-") as folder:
        run("mount", "-t", "tmpfs", "-o", "mode=755,size=8g", "tmpfs", folder)
        tempfile.tempdir = folder
        try:
            yield
        finally:
            tempfile.tempdir = None
            run("umount", "--lazy", folder)


class World:
    def __init__(self, seed):
        self.seed = seed
        self.lab = Lab(hosts=len(HOME + AWAY), cpus=4, memory=8192, settings=SETTINGS)
        self.hosts = {host.name: host for host in self.lab.hosts}
        self.home, self.away = ([self.hosts[name] for name in names] for names in (HOME, AWAY))
        self.lanes, self.mishaps, self.failures, self.spared = [], [], [], []
        self.moves = []  # all `env move`, because a lane's history ends with its environment
        self.given, self.succeeded, self.happened = (collections.Counter() for _ in range(3))
        self.ending, self.lock = threading.Event(), threading.Lock()

        folder = Path(os.environ.get("LAB_LOGS") or Path(ROOT, "build", "logs"))
        folder.mkdir(parents=True, exist_ok=True)
        self.journal = open(folder / f"operator-{seed}.log", "w", buffering=1)

    def form(self):
        self.log("hosts", f"their files are in {self.lab.dir}")
        for name, content in IMAGES.items():
            Path(self.lab.dir, name).write_bytes(content)
        for host in self.lab.hosts:
            os.mkdir(f"{host.dir}/own")
            with open(host.conf, "a") as settings, open(f"{host.dir}/sim/host.conf", "a") as hardware:
                settings.write(f'disk-adopt = {{"{host.dir}/own"}}\n')
                hardware.write("stream=0\n")

        self.form_domain("home", self.home)
        self.form_domain("away", self.away)
        for one, other in (self.home[0], self.away[0]), (self.away[0], self.home[0]):
            card = other.json("federate", "--card")["card"]
            one.violin("federate", card, "--guests", 100, "--memory", 16000, "--cpu", 800)
        for host in self.home:
            host.federated("away")
        self.has_pools = "pool" in self.home[0].status()
        threading.Thread(target=self.copy_logs, daemon=True).start()

    def form_domain(self, name, hosts):
        first, *others = hosts
        first.violin("init", "--domain", name, "--host", first.name)
        first.start()
        for host in others:
            host.violin("join", "--host", host.name, first.json("invite", "--operate")["token"])
            host.start()

        self.lab.wait_members(len(hosts), hosts)
        for host in hosts:
            for image in IMAGES:
                host.violin("image", "add", f"{self.lab.dir}/{image}")
            wait_for("its rights are known", lambda: any(m["capabilities"] for m in host.json("members")))
            wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in host.json("members")))

    def log(self, who, text):
        now = time.time()
        with self.lock:
            self.journal.write(f"{time.strftime('%T', time.localtime(now))}.{int(now % 1 * 1000):03} {who}: {text}\n")

    def copy_logs(self):
        """The hosts' own logs have no times, so the journal gets their lines as they come."""
        with contextlib.ExitStack() as files:
            logs = {name: files.enter_context(open(f"{host.dir}/log", errors="replace"))
                    for name, host in self.hosts.items()}
            while not self.lab.closed:
                for name, log in logs.items():
                    for line in log.readlines():
                        self.log(f"{name} logs", line.removeprefix("violin: ").rstrip())
                time.sleep(0.1)

    def fail(self, who, text):
        if self.lab.closed:  # It was interrupted, and the lanes have lost their hosts.
            return

        self.log(who, f"FAIL {text}")
        with self.lock:
            self.failures.append((who, text))
            print(f"FAIL  seed {self.seed}, {time.strftime('%T')}, {who}: {text}", flush=True)

    def count(self, kind, succeeded):
        with self.lock:
            self.given[kind] += 1
            self.succeeded[kind] += succeeded

    def note(self, what):
        with self.lock:
            self.happened[what] += 1

    def mishaps_since(self, moment):
        return [mishap for mishap in self.mishaps if mishap.ended > moment]

    def outage(self):
        """The mishap that keeps a host away just now, or None."""
        return next((m for m in self.mishaps_since(time.monotonic()) if m.is_outage and not m.over.is_set()), None)
