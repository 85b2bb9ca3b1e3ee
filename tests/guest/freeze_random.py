"""Freezes while disks are mounted, unmounted, covered, written and stalled at random, and the agent is killed.
The seed chooses what is done. When it meets the agent's steps is left to the kernel."""
import collections
import contextlib
import ctypes
import os
import random
import signal
import subprocess
import threading
import time
from pathlib import Path

from freezing import ANSWER, CALLS, Agent, agent_command
from guest_disk import Disk
from guest_kernel import sh, wait_for

MNT_DETACH = 2
libc = ctypes.CDLL(None)


class Guest:
    """An action may find its disk unmounted or covered, and then does nothing."""

    def __init__(self, rng: random.Random, disks: list[Disk]) -> None:
        self.rng, self.disks = rng, disks
        self.waiting: list[threading.Thread] = []
        self.containers: list[subprocess.Popen] = []
        self.stalled: set[Disk] = set()

    def beside(self, work) -> None:
        self.waiting.append(threading.Thread(target=work, daemon=True))
        self.waiting[-1].start()

    def mount(self, disk: Disk) -> None:
        libc.mount(disk.node.encode(), disk.path.encode(), b"ext4", 0, None)

    def unmount(self, disk: Disk) -> None:
        libc.umount2(disk.path.encode(), 0)

    def unmount_lazily(self, disk: Disk) -> None:
        while libc.umount2(disk.path.encode(), MNT_DETACH) == 0:
            pass

    def cover(self, disk: Disk) -> None:
        libc.mount(b"cover", disk.path.encode(), b"tmpfs", 0, None)

    def move_into_container(self, disk: Disk) -> None:
        self.containers.append(subprocess.Popen(["unshare", "--mount", "sh", "-c", "echo; exec sleep 600"],
                                                stdout=subprocess.PIPE))
        self.containers[-1].stdout.readline()
        self.unmount_lazily(disk)

    def end_containers(self, disk: Disk | None = None) -> None:
        while self.containers:
            with self.containers.pop() as container:
                container.kill()

    def write(self, disk: Disk) -> None:
        def work() -> None:
            with contextlib.suppress(OSError):
                Path(disk.path, "data").write_bytes(bytes(64 << 10))
        self.beside(work)

    def stall(self, disk: Disk) -> None:
        def resume() -> None:
            time.sleep(seconds)
            sh(f"dmsetup resume {disk.name}")
            self.stalled.remove(disk)

        seconds = self.rng.uniform(0, 0.3)
        if disk not in self.stalled:
            self.stalled.add(disk)
            sh(f"dmsetup suspend --nolockfs {disk.name}")
            self.beside(resume)

    def act(self) -> None:
        weights = {self.mount: 8, self.unmount: 4, self.unmount_lazily: 3, self.cover: 2, self.move_into_container: 1,
                   self.end_containers: 2, self.write: 4, self.stall: 1}
        for action in self.rng.choices(list(weights), list(weights.values()), k=self.rng.randrange(3)):
            action(self.rng.choice(self.disks))


def kill(rng: random.Random, agent: Agent) -> None:
    """Kills some of its processes. If the agent is among them, `--thaw` may follow, as in its unit."""
    agent.process.send_signal(signal.SIGSTOP)
    share, children = rng.choice((0, 0.5, 1)), agent.children()
    for pid in children:
        if random.Random(rng.random()).random() < share:
            os.kill(pid, signal.SIGKILL)

    if rng.random() < 0.3:
        agent.process.send_signal(signal.SIGCONT)
        return
    agent.process.kill()
    agent.process.wait()
    if rng.random() < 0.5:
        assert subprocess.run(agent_command("--thaw"), stderr=subprocess.DEVNULL).returncode == 0


def snapshot(rng: random.Random, agent: Agent, guest: Guest) -> str:
    """Plays the host, and returns the outcome."""
    def meanwhile() -> None:
        guest.act()
        if rng.random() < 0.06 and is_alive():
            kill(rng, agent)

    def is_alive() -> bool:
        return agent.process.poll() is None

    def ask(word: str, answer: str) -> bool:
        agent.tell(word)
        meanwhile()
        wait_for("it answers", lambda: agent.nodes[ANSWER] in (f"{answer} {agent.number}", f"failed {agent.number}")
                 or not is_alive())
        return agent.nodes[ANSWER] == f"{answer} {agent.number}"

    guest.act()
    is_frozen = (rng.random() < 0.5 or ask("prepare", "prepared")) and ask("freeze", "frozen")
    meanwhile()
    unclean = [disk.name for disk in guest.disks if not disk.is_clean()]
    guest.act()

    if is_frozen and ask("thaw", "held"):
        assert not unclean, f"the snapshot is called frozen, but {unclean} need a replay"
        return "frozen"
    agent.tell("thaw")
    if not is_alive():
        return "killed"
    return "refused rightly" if unclean else "refused"


def hooks_are_thawed() -> bool:
    return "freeze" not in dict(line.split() for line in CALLS.read_text().splitlines()).values()


def play(seed: int, freezes: int, disks: list[Disk]) -> collections.Counter:
    outcomes: collections.Counter = collections.Counter()
    guest, agent = Guest(random.Random(), disks), Agent()
    try:
        for turn in range(freezes):
            guest.rng.seed(f"{seed} {turn}")
            outcomes[snapshot(guest.rng, agent, guest)] += 1
            if agent.process.poll() is not None:
                agent = agent.successor()

            where = f"SEED={seed}, freeze {turn}"
            wait_for(f"{where}: all are thawed", lambda: not any(disk.is_frozen() for disk in disks))
            wait_for(f"{where}: all writes end", lambda: not any(work.is_alive() for work in guest.waiting))
            wait_for(f"{where}: the hooks have their thaw", hooks_are_thawed)
    finally:
        agent.close()
        guest.end_containers()
    return outcomes
