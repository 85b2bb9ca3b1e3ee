"""The hosts of ../sim/orders/, as real_lab.py has real ones."""
import ctypes
import json
import os
import subprocess
from pathlib import Path

import msgpack
import virtual_time as clock
from lab import POOL
from virtual_time import Request

FOLDER = "/dev/shm"  # A lab has one of its own, so paths are the same in each run, and nothing is left behind.
CLONE_NEWNS = 0x20000
HANGS = -1


def ask(socket, question, is_line):
    error, reply = Request("ask", socket, question, is_line).answer()
    if error:
        raise OSError(error, os.strerror(error))
    return reply


def call(socket, method, params):
    _, _, error, result = msgpack.unpackb(ask(socket, msgpack.packb([0, 1, method, params]), False))
    if error:
        raise RuntimeError(f"{method}: {error['message']}")
    return result


class Program:
    def __init__(self, host, words, variables, longest):
        self.request = Request("type", host.n, words, [f"{name}={value}" for name, value in variables.items()], longest)

    def end(self):
        """Returns the exit status or None, the output, and when it has ended."""
        status, output = self.request.answer()
        return None if status == HANGS else status, output.decode(errors="replace"), self.request.ended


class Host:
    def __init__(self, lab, n, hardware, settings):
        self.lab, self.n, self.name = lab, n, f"host{n + 1}"
        self.dir = f"{lab.dir}/{self.name}"
        self.conf, self.socket = f"{self.dir}/violin.conf", f"{self.dir}/run/violin.sock"
        self.proc = False  # Violin runs

        for folder in "state", "run", "sim":
            os.makedirs(f"{self.dir}/{folder}")
        Path(self.dir, "sim", "host.conf").write_text(hardware + "\n")
        settings = {"state-dir": f"{self.dir}/state", "run-dir": f"{self.dir}/run", "socket": self.socket,
                    "user": "root", "group": "root", "hypervisor": "simulated", "simulated-dir": f"{self.dir}/sim",
                    "disk-pool": POOL, "overlay-threads": 1, **settings}
        Path(self.conf).write_text("".join(f"{key} = {json.dumps(value)}\n" for key, value in settings.items()))

    def violin(self, *words):
        status, output, _ = Program(self, list(map(str, words)), {}, 60).end()
        if status != 0:
            raise RuntimeError(f"{self.name}: violin {' '.join(map(str, words))}: {status}: {output}")
        return output

    def json(self, *words):
        return json.loads(self.violin(*words, "--json"))

    def sim(self, line):
        text = ask(f"{self.dir}/sim/sim.sock", line.encode() + b"\n", True).decode().strip()
        if not text.startswith("ok"):
            raise RuntimeError(f"simulated hypervisor of {self.name}: {line}: {text}")
        return text.removeprefix("ok").strip()

    def start(self):
        Request("start", self.n).answer()
        self.proc = True

    def stop(self, seconds):
        self.proc = False
        error, _ = Request("stop", self.n).answer()
        assert not error, f"Violin doesn't stop on {self.name} within {seconds} s"

    def kill_daemon(self):
        self.proc = False
        Request("kill daemon", self.n).answer()

    def stall(self, seconds):
        Request("stall", self.n, seconds).answer()

    def stall_agent(self, seconds):
        Request("stall agent", self.n, seconds).answer()

    def lose(self, share):
        Request("loss", self.n, share).answer()

    def link(self, up):
        others = [host for host in self.lab.hosts if host is not self]
        self.lab.cut([(self, other) for other in others] + [(other, self) for other in others], not up)


class Lab:
    closed = False

    def __init__(self, plan, log, fail):
        if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS):
            raise SystemExit(f"this needs root (namespaces): {os.strerror(ctypes.get_errno())}")
        subprocess.run(["mount", "--make-rprivate", "/"], check=True)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755,size=8g", "tmpfs", FOLDER], check=True)

        self.dir, self.plan, self.log, self.fail = FOLDER, plan, log, fail
        self.hosts = [Host(self, n, f"cpus={cpus} memory={mib} dom0=256 late={plan.late_ms}", plan.settings)
                      for n, (cpus, mib) in enumerate(plan.sizes)]
        self.names = [host.name for host in self.hosts]  # by number; a lost host leaves the other list
        self.cuts = []  # pairs of a host and one that it doesn't hear; two mishaps may have one in common
        clock.engine.on_log, clock.engine.on_end = self.on_log, self.on_end

    def on_log(self, at, host, text):
        self.log(f"{self.names[host]} logs", text, clock.stamp(at))

    def on_end(self, what):
        host, role, status = what
        self.fail(self.names[host], f"its {role} has ended by itself, with {status}")

    def found(self, domain, hosts, await_start):
        for host in hosts:
            Request("add", host.name, host.dir, domain, hosts[0].n).answer()
            host.start()
            await_start(host)
            clock.sleep(3)
        for host in hosts:
            hosts[0].violin("delegate", host.name, "operate,env,federate")

    def begin_work(self):
        self.set_network(self.plan.delay_ms, self.plan.loss_pct)

    def set_network(self, delay_ms, loss_pct=0):
        Request("network", delay_ms / 1000, loss_pct / 100).answer()

    def cut_power(self, host):
        host.proc = False
        Request("power off", host.n).answer()

    def cut(self, pairs, is_cut):
        for pair in pairs:
            (self.cuts.append if is_cut else self.cuts.remove)(pair)
        for host in self.hosts:
            Request("deafness", host.n, [other.n for deaf, other in self.cuts if deaf is host])
