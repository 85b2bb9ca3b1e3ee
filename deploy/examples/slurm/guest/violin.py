"""Gives an owner's commands to Violin by ssh: see `man violin-owners`."""
import enum
import json
import os
import subprocess
import tempfile
from dataclasses import dataclass, field
from typing import Any

from slurm import UNLIMITED_MIN, Nodes, parse_nodes

SSH = "ssh", "-n", "-F", "/opt/violin-slurm/ssh.conf"
# Questions share one connection. Commands don't, since they may wait for days, and sshd allows ten on each.
SHARED = "-oControlMaster=auto", "-oControlPath=/run/violin-slurm/ssh", "-oControlPersist=60"


class Guest(enum.Enum):
    RUNNING = enum.auto()
    SAVED = enum.auto()
    OFF = enum.auto()
    CHANGING = enum.auto()  # it is being started, restored, saved or stopped
    ABSENT = enum.auto()  # no host that answers has it


@dataclass(frozen=True)
class Turn:
    """A row of Violin's queue."""
    state: str
    used_s: int = 0
    why: str = ""


@dataclass
class Cluster:
    most_nodes: int
    guests: dict[int, Guest] = field(default_factory=dict)
    turns: dict[int, Turn] = field(default_factory=dict)  # by node
    all_hosts_answer: bool = True
    most_run_time_s: int = UNLIMITED_MIN * 60
    vcpus: int = 0  # of a node
    memory_mib: int = 0

    def guest(self, node: int) -> Guest:
        return self.guests.get(node, Guest.ABSENT)

    def runs(self, nodes: Nodes) -> bool:
        """Returns whether all these nodes run, and none is parked."""
        return all(self.guest(n) is Guest.RUNNING and self.turns.get(n, Turn("")).state != "parked" for n in nodes)


class Refusal(Exception):
    def __init__(self, message: str, reason: str = "") -> None:
        super().__init__(message)
        self.is_final = reason == "invalid"  # of a start: these nodes can never run together
        self.is_brief = reason in ("try_again", "exists")  # another command is under way


def parse_refusal(errors: str) -> Refusal:
    """Reads the standard error of a command with --json. Its last line is JSON, unless ssh itself has failed."""
    last = (errors.strip() or "the connection has broken").splitlines()[-1]
    try:
        error = json.loads(last)["error"]
        return Refusal(error["message"], error["reason"])
    except (ValueError, KeyError, TypeError):
        return Refusal(f"the host doesn't answer ({last})")


def parse_guest(status: dict[str, str]) -> Guest:
    if status["state"] in ("running", "migrating"):
        return Guest.RUNNING
    if status["state"] == "absent" or status.get("reason") == "elsewhere":
        return Guest.ABSENT
    if status["state"] == "off":
        return Guest.SAVED if status.get("reason") == "saved" else Guest.OFF
    return Guest.CHANGING


def parse_cluster(shown: Any, queue: Any) -> Cluster:
    """Reads the answers to `show` and `queue`. Two hosts may list a guest that migrates."""
    cluster = Cluster(shown["grant"]["max_guests"], all_hosts_answer=not shown["missing"])
    cluster.most_run_time_s = shown["grant"].get("max_run_time_s", cluster.most_run_time_s)
    for guest in shown["guests"]:
        number = guest["name"].removeprefix(shown["name"] + "-")
        if number.isdigit():
            state = parse_guest(guest["status"])
            cluster.guests[int(number)] = min(state, cluster.guest(int(number)), key=lambda s: s.value)
            cluster.vcpus = guest.get("vcpus", cluster.vcpus)
            cluster.memory_mib = guest.get("memory_mib", cluster.memory_mib)

    for row in queue["jobs"]:
        for node in parse_nodes(row.get("node_list", "")) if row["name"] == shown["name"] else ():
            cluster.turns.setdefault(node, Turn(row["state"], row.get("used_s", 0), row.get("why", "")))
    return cluster


def ask(command: str) -> Any:
    """The errors go to a file, since the shared connection would keep a pipe open."""
    with tempfile.TemporaryFile("w+", errors="replace") as errors:
        done = subprocess.run(["timeout", "30", *SSH, *SHARED, "violin", command, "--json"], stdout=subprocess.PIPE,
                              stderr=errors)
        if done.returncode:
            errors.seek(0)
            raise parse_refusal(errors.read())
    return json.loads(done.stdout)


def look() -> Cluster:
    return parse_cluster(ask("show"), ask("queue"))


class Command:
    """A command that is under way. Its descriptor becomes readable when it ends."""

    def __init__(self, verb: str, nodes: Nodes, *options: str) -> None:
        self.verb, self.nodes = verb, nodes
        self.line = [verb, ",".join(map(str, sorted(nodes))), *options]
        self.errors = tempfile.TemporaryFile("w+", errors="replace")
        self.process = subprocess.Popen([*SSH, "violin", *self.line, "--json"], stdout=subprocess.DEVNULL,
                                        stderr=self.errors)
        self.descriptor = os.pidfd_open(self.process.pid)

    def fileno(self) -> int:
        return self.descriptor

    def finish(self) -> Refusal | None:
        os.close(self.descriptor)
        with self.errors:
            self.errors.seek(0)
            return parse_refusal(self.errors.read()) if self.process.wait() else None
