"""Reads and changes Slurm's jobs and nodes through its commands. Nodes go by their numbers."""
import contextlib
import ctypes
import glob
import pwd
import re
import secrets
import subprocess
import sys
from dataclasses import dataclass

import members

MARK = "Violin: "  # begins the comments and reasons that are ours
UNLIMITED_MIN = 365 * 24 * 60
Nodes = frozenset[int]


class Silent(Exception):
    """slurmctld doesn't answer."""


@dataclass(frozen=True)
class Job:
    id: int  # the pending tasks of an array share one
    state: str
    nodes: Nodes
    cpus: int
    limit_min: int
    user: str
    name: str
    partition: str = "batch"
    reason: str = ""
    comment: str = ""
    label: str = ""  # like 12_3 for an array's task. Given the id of an array's last task, scontrol changes all.


@dataclass(frozen=True)
class Node:
    responds: bool
    is_down: bool = False
    is_drained: bool = False
    reason: str = ""

    @property
    def is_left_to_admin(self) -> bool:
        return self.is_drained or (self.is_down and not self.reason.startswith(MARK))


def parse_nodes(text: str) -> Nodes:
    """Reads a list like `job-[1-4,7]`, `job-3` or `1-4,7`."""
    found = re.search(r"\[([\d,-]*)\]$", text) or re.fullmatch(r"([\d,-]*)", text) or re.search(r"-(\d+)$", text)
    ranges = re.findall(r"(\d+)(?:-(\d+))?", found[1]) if found else []
    return frozenset(n for first, last in ranges for n in range(int(first), int(last or first) + 1))


def parse_limit(text: str) -> int:
    """Returns the minutes of a time like `1-12:00:00` or `10:00`. Any word means that there is no limit."""
    found = re.fullmatch(r"(?:(\d+)-)?(?:(\d+):)?(\d+):\d+", text)
    return (int(found[1] or 0) * 24 + int(found[2] or 0)) * 60 + int(found[3]) if found else UNLIMITED_MIN


def run(*words: str) -> str:
    try:
        done = subprocess.run(words, capture_output=True, text=True, errors="replace", timeout=10)
    except subprocess.TimeoutExpired as e:
        raise Silent(f"{words[0]} gets no answer") from e
    if done.returncode:
        raise Silent(f"{' '.join(words[:3])}: {done.stderr.strip()}")
    return done.stdout


def table(command: str, letters: str, *options: str) -> list[list[str]]:
    """Users choose their jobs' names and comments, so the fields are separated by a word that they can't guess."""
    gap = "/" + secrets.token_hex(8)
    layout = "".join(f"%{letter}{gap}" for letter in letters)
    fields = run(command, "--noheader", "--all", *options, "--format", layout).split(gap)
    return [[fields[i].strip(), *fields[i + 1:i + len(letters)]] for i in range(0, len(fields) - 1, len(letters))]


def attempt(*words: str) -> bool:
    """Returns False if it fails, as for a job that has just ended. What is still needed is tried in the next round."""
    try:
        run(*words)
    except Silent as e:
        print(e, file=sys.stderr)
        return False
    return True


def update(*words: str) -> bool:
    return attempt("scontrol", "update", *words)


class Slurm:
    def __init__(self, cluster: str) -> None:
        self.cluster = cluster

    def jobs(self) -> list[Job]:
        return [Job(int(id), state, parse_nodes(nodes), int(cpus), parse_limit(limit), user, name, partition, reason,
                    "" if comment == "(null)" else comment, label)
                for id, state, nodes, cpus, limit, user, name, partition, reason, comment, label
                in table("squeue", "ATNClujPrki", "--array")]

    def nodes(self) -> dict[int, Node]:
        return {min(parse_nodes(name)): Node(responds="*" not in state and not state.startswith("unk"),
                                             is_down=state.startswith("down"),
                                             is_drained=state.startswith(("drain", "fail")), reason=reason)
                for name, state, reason in table("sinfo", "NTE", "--Node")}

    def update_node(self, node: int, *words: str) -> None:
        update(f"NodeName={self.cluster}-{node}", *words)

    def set_down(self, node: int, why: str) -> None:
        """Slurm requeues the node's jobs, and takes it back when its slurmd registers."""
        self.update_node(node, "State=DOWN", f"Reason={MARK}{why}")

    def set_reason(self, node: int, why: str) -> None:
        self.update_node(node, f"Reason={MARK}{why}")

    def set_idle(self, node: int) -> None:
        """Makes a saved node available, which can't answer. Only the state FUTURE clears the mark of a silent node."""
        for state in "DOWN", "FUTURE", "DOWN", "IDLE":
            self.update_node(node, f"State={state}", f"Reason={MARK}it is saved")

    def ping(self, nodes: Nodes) -> None:
        """Lets slurmctld ask the nodes to register now. It then also repeats its order to end their cancelled jobs."""
        update(f"NodeName={self.cluster}-[{','.join(map(str, sorted(nodes)))}]", "State=UNDRAIN")

    def set_comment(self, job: Job, text: str) -> None:
        update(f"JobId={job.label}", f"Comment={text}")

    def set_partition(self, job: Job, partition: str) -> None:
        update(f"JobId={job.label}", f"Partition={partition}")

    def extend(self, job: Job, minutes: int) -> bool:
        """Returns whether it has. It also extends the steps that have limits of their own, as with `srun --time`."""
        steps = table("squeue", "il", "--steps", f"--jobs={job.label}") if job.state == "RUNNING" else []
        if not update(f"JobId={job.label}", f"TimeLimit={job.limit_min + minutes}"):
            return False
        for step, limit in steps:
            number = step.split(".")[-1]
            if number.isdigit() and parse_limit(limit) < UNLIMITED_MIN:
                update(f"StepId={job.id}.{number}", f"TimeLimit={parse_limit(limit) + minutes}")
        return True

    def fail(self, job: Job, why: str) -> None:
        """Ends a job that hasn't begun in the state FAILED, and tells its user why."""
        output = re.search(r"^ *StdOut=(/.*)", run("scontrol", "show", "job", job.label), re.M)
        if output:
            with contextlib.suppress(KeyError):  # the account has been removed
                members.run_as(pwd.getpwnam(job.user), 'cat >>"$0"', output[1], text=f"{MARK}{why}\n")
        else:
            attempt("scontrol", "notify", str(job.id), MARK + why)
        attempt(sys.executable, "-B", __file__, str(job.id))


def complete_as_failed(job: int) -> int:
    """No command can do this: scancel and a failing prolog both leave the state CANCELLED."""
    library = ctypes.CDLL(glob.glob("/usr/lib/*/slurm-wlm/libslurmfull.so")[0], ctypes.RTLD_GLOBAL)
    library.slurm_init(None)
    return int(library.slurm_complete_job(job, 1 << 8))  # the exit status 1, as wait(2) gives it


if __name__ == "__main__":  # the library ends its process at any error
    sys.exit(complete_as_failed(int(sys.argv[1])))
