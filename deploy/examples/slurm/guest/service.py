"""violin-slurm.service on the head: gives each job of Slurm a turn in Violin's queue.

usage: service.py CLUSTER

This file has the loop, the prologs' socket and the files. turns.py decides."""
import contextlib
import dataclasses
import json
import pathlib
import select
import shutil
import socket
import string
import subprocess
import sys
import time

import members
import violin
from slurm import Job, Nodes, Silent, Slurm
from turns import JobRecord, NodeRecord, Planner

SOCKET = pathlib.Path("/run/violin-slurm/prolog")
STATE = pathlib.Path("/var/lib/violin-slurm/state.json")
SIZE = pathlib.Path("/var/lib/violin-slurm/size.json")
TEMPLATE = pathlib.Path(__file__).with_name("slurm.conf")
MOST_NODES = 64  # of any cluster
BUSY_ROUND_S, IDLE_ROUND_S = 1, 5


def configuration(name: str, nodes: int, vcpus: int, memory_mib: int) -> str:
    memory = memory_mib - min(memory_mib // 4, 256 + memory_mib // 16)  # the rest is for the kernel and the daemons
    future = f"NodeName={name}-[{nodes + 1}-{MOST_NODES}] State=FUTURE" if nodes < MOST_NODES else ""
    return string.Template(TEMPLATE.read_text()).safe_substitute(
        cluster=name, nodes=nodes, batch_nodes=nodes - nodes // 4, future_nodes=future, cpus=vcpus, memory=memory,
        memory_per_cpu=memory // vcpus)


class Service:
    def __init__(self, name: str) -> None:
        self.slurm = Slurm(name)
        self.planner = Planner(self.slurm, self)
        self.commands: list[violin.Command] = []
        self.prologs: list[tuple[int, socket.socket]] = []  # with their jobs' ids
        self.planned_at = time.time()  # by the wall clock, as Slurm's time limits are
        self.complaint = ""
        self.load()

        SOCKET.unlink(missing_ok=True)
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(str(SOCKET))
        SOCKET.chmod(0o600)
        shutil.chown(SOCKET, "slurm")
        self.listener.listen(1024)
        self.listener.setblocking(False)

    # ---- the planner's effects ----

    def give(self, verb: str, nodes: Nodes, *options: str) -> None:
        self.commands.append(violin.Command(verb, nodes, *options))
        print(*self.commands[-1].line, flush=True)

    def under_way(self, nodes: Nodes) -> set[str]:
        return {command.verb for command in self.commands if command.nodes & nodes}

    def release(self, job: int) -> None:
        for prolog in [p for p in self.prologs if p[0] == job]:
            self.prologs.remove(prolog)
            with prolog[1], contextlib.suppress(OSError):  # scancel kills it
                prolog[1].send(b"\n")

    # ---- files ----

    def load(self) -> None:
        with contextlib.suppress(FileNotFoundError, ValueError):
            state = json.loads(STATE.read_text())
            self.planned_at = state["planned_at"]
            self.planner.nodes.update({int(n): NodeRecord(**record) for n, record in state["nodes"].items()})
            self.planner.records.update({int(job): JobRecord(**record) for job, record in state["jobs"].items()})

    def store(self) -> None:
        members.replace(STATE, json.dumps({
            "planned_at": self.planned_at,
            "nodes": {n: dataclasses.asdict(record) for n, record in self.planner.nodes.items()},
            "jobs": {job: dataclasses.asdict(r) for job, r in self.planner.records.items() if r != JobRecord()}}))

    def configure(self, cluster: violin.Cluster) -> None:
        """Takes the number of nodes from the grant, and their size from the first one, before its memory can change."""
        if not SIZE.exists() and cluster.vcpus:
            members.replace(SIZE, json.dumps([cluster.vcpus, cluster.memory_mib]))
        if not SIZE.exists():
            return

        cluster.vcpus, cluster.memory_mib = json.loads(SIZE.read_text())
        text = configuration(self.slurm.cluster, cluster.most_nodes, cluster.vcpus, cluster.memory_mib)
        if members.replace(members.SHARED / "slurm.conf", text):
            subprocess.run(["systemctl", "restart", "--no-block", "slurmctld"])

    # ---- the loop ----

    def accept_prologs(self) -> None:
        with contextlib.suppress(BlockingIOError):
            while True:
                prolog = self.listener.accept()[0]
                prolog.settimeout(5)
                try:
                    self.prologs.append((int(prolog.recv(20)), prolog))
                except (OSError, ValueError):
                    prolog.close()

    def finish_commands(self) -> None:
        for command in [c for c in self.commands if c.process.poll() is not None]:
            self.commands.remove(command)
            refusal = command.finish()
            if refusal:
                print(" ".join(command.line), "has failed:", refusal, flush=True)
            self.planner.finished(command.verb, command.nodes, refusal)

    def complain(self, text: str) -> None:
        if text and text != self.complaint:
            print(text, file=sys.stderr)
        self.complaint = text

    def look(self) -> violin.Cluster | violin.Refusal:
        try:
            cluster = violin.look()
        except violin.Refusal as refusal:
            return refusal
        self.configure(cluster)
        return cluster

    def play_round(self) -> list[Job]:
        """Looks only after it has taken the prologs and the results, so that what it sees is newer than those."""
        self.accept_prologs()
        self.finish_commands()
        cluster = self.look()
        jobs, nodes = (self.slurm.jobs(), self.slurm.nodes()) if SIZE.exists() else ([], {})

        # Slurm doesn't end the prolog of a job that it has requeued, and waits for it.
        for job in {p[0] for p in self.prologs} - {job.id for job in jobs if job.state == "CONFIGURING"}:
            self.release(job)

        now, before = time.time(), self.planned_at
        self.planned_at = now
        self.planner.plan(max(0, now - before), jobs, nodes, cluster)
        self.store()
        self.complain(str(cluster) if isinstance(cluster, violin.Refusal) else "")
        return jobs

    def run(self) -> None:
        members.share()
        while True:
            if members.have_changed():
                members.share()
            try:
                is_idle = not self.play_round() and all(
                    guest is violin.Guest.SAVED for guest in self.planner.cluster.guests.values())
            except Silent as e:
                is_idle = False
                self.complain(str(e))
            select.select([self.listener, *self.commands], [], [], IDLE_ROUND_S if is_idle else BUSY_ROUND_S)


if __name__ == "__main__":
    Service(sys.argv[1]).run()
