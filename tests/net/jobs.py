"""Holds a job of a guest up, and plays second jobs against it as the table in peer/daemon/operations/rules.md says."""
import contextlib
import itertools
import json
import os
import re
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lab import ROOT, Lab, call, wait_for
from replicas import disk_file

MIB = 1 << 20
ROWS = re.findall(r"^\| (\d+ )?`([a-z.]+)` \|((?: [-WRwrPE] \|)+)$",
                  Path(ROOT, "peer/daemon/operations/rules.md").read_text(), re.M)
LASTING = [name for number, name, _ in ROWS if number]
TABLE = {name: dict(zip(LASTING, signs.replace("|", "").split())) for _, name, signs in ROWS}

COMMANDS = {
    "migrate": "migrate {name} {other.name} --drop-snapshots --yes",
    "env.move": "env move {env} away",
    "guest.backup": "guest backup {name} {archive}.2 --force",
    "guest.restore": "guest restore {archive} --replace --yes",
    "guest.snapshot": "guest snapshot {name} new",
    "guest.snapshot.remove": "guest snapshot {name} --remove old --yes",
    "guest.rollback": "guest rollback {name} old --yes --force",
    "disk.grow": "disk grow {name}-xvda 8M",
    "disk.move": "disk move {name}-xvda",
    "disk.attach": "disk attach {name}-spare {name}",
    "disk.detach": "disk detach {name}-xvda",
    "disk.verify": "disk verify {name}-xvda",
    "env.replicate": "env replicate {env} --now",
    "guest.start": "guest start {name}",
    "guest.stop": "guest stop {name}",
    "guest.stop.force": "guest stop {name} --force",
    "guest.reboot": "guest reboot {name}",
    "guest.set": "guest set {name} --memory 96",
    "guest.edit": "guest edit {name} --file {archive}.cfg --check",
    "guest.rename": "guest rename {name} {name}",
    "guest.eject": "guest eject {name}",
    "guest.remove": "guest remove {name} --yes",
    "guest.lock": "guest unlock {name}",
    "guest.release": "guest release {name} --bridge lo",
    "disk.remove": "disk remove {name}-xvda --force",
}
NEVER_SECOND = {"guest.restore.plan": "every restore begins with it"}
NEEDS_RUNNING = {"disk.attach", "guest.reboot", "guest.stop.force", "env.move"}
NEEDS_OFF = {"guest.restore", "guest.restore.plan", "guest.rollback", "guest.remove"}
NEEDS_UNPROTECTED = {"env.move"}
NEEDS_SNAPSHOT = {"guest.rollback", "guest.snapshot.remove"}
STEPS = {"guest.snapshot": "prepare", "guest.snapshot.remove": "remove", "guest.rollback": "check"}
numbers = itertools.count(1)


def federate(lab):
    lab.far.violin("init", "--domain", "away", "--host", lab.far.name)
    lab.far.start()
    lab.far.violin("image", "add", f"{lab.dir}/vmlinuz")
    for h, other in itertools.permutations([lab.hosts[0], lab.far]):
        h.violin("federate", other.json("federate", "--card")["card"], *"--guests 16 --memory 4096 --cpu 1600".split())
    for h in lab.hosts:
        h.federated("away")


def site(federated=False):
    """The host of a second domain is `far`, and not one of the lab's `hosts`."""
    lab = Lab(hosts=3 + federated, cpus=64, memory=16384,
              settings={"settle-time": 0, "protect-tenure": 60, "mode": "observe"})
    lab.far = lab.hosts.pop() if federated else None
    first = lab.hosts[0]
    first.violin("init", "--domain", "lab", "--host", first.name)
    first.start()
    for h in lab.hosts[1:]:
        h.violin("join", "--host", h.name, first.json("invite", "--operate")["token"])
        h.start()
    lab.wait_members(3)

    Path(lab.dir, "vmlinuz").write_text("a kernel")
    Path(lab.dir, "root").write_bytes(os.urandom(4 * MIB))  # more than the buffers of a backup hold
    for h in lab.hosts:
        for image in "vmlinuz", "root":
            h.violin("image", "add", f"{lab.dir}/{image}")
        wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in h.json("members")))
    if federated:
        federate(lab)
    return lab


@contextlib.contextmanager
def without_pools(lab):
    """Disks that are made meanwhile can be moved into a pool."""
    for h in lab.hosts:
        h.set_pool(0)
    yield
    for h in lab.hosts:
        h.set_pool(1024)


def succeeds(command):
    said = command.communicate(timeout=180)[1]
    assert command.returncode == 0, (command.args, said)


def error_of(command):
    said = command.communicate(timeout=180)[1]
    assert command.returncode == 1, (command.args, said)
    return json.loads(said.splitlines()[-1])["error"]


class Guest:
    """The only guest of a new environment, with a backup and a disk that it could get."""

    def __init__(self, lab, runs, protected=False, snapshot=False):
        self.lab, self.runs, self.protected, self.env = lab, runs, protected, f"e{next(numbers)}"
        self.name, self.archive, self.host = f"{self.env}-1", f"{lab.dir}/{self.env}.tar", lab.hosts[0]
        self.order("env create {env} --guests 1 --kernel vmlinuz --memory 64 --max-memory 128 --copy root")
        (self.host,) = lab.where(self.name)
        self.other, self.third = (h for h in lab.hosts if h is not self.host)

        self.order("disk create {name}-spare 1M" if runs else "guest backup {name} {archive}")
        Path(f"{self.archive}.cfg").write_text(self.call("guest.config", guest=self.name)["text"])
        if snapshot:
            self.order("guest snapshot {name} old")
        if protected:
            self.order("env protect {env} --disks --wait")
        if lab.far:
            self.order("env allow {env} away")
        if not runs:
            self.order("guest stop {name}")
        wait_for("it has no job", lambda: not self.job())

    def begin(self, words, host=None):
        h = host or self.host
        return self.lab.spawn(h.ns, h.program, "-c", h.conf, *words.format(**vars(self)).split(),
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)

    def order(self, words, host=None):
        succeeds(self.begin(words, host))

    def call(self, method, **params):
        return call(self.host.socket, method, params)

    def job(self):
        return self.call("guest.show", guest=self.name).get("job", {}).get("kind")

    def replica(self, receiver):
        return call(receiver.socket, "env.replicas", {"env": self.env})["environments"][0]["guests"][0]

    def await_job(self, kind):
        wait_for(f"{self.name} has the job {kind}", lambda: self.job() == kind, 60, 0.05)

    def snapshot_part(self, step):
        its_id = os.urandom(16).hex()
        self.call("snapshot.part", step=step, snapshot_id=its_id, snapshot="held", guest=self.name, here=1)
        return its_id


# ---- Each of these keeps a job under way inside its `with`, and then sees it succeed. ----

@contextlib.contextmanager
def frozen(role, *hosts):
    pids = [h.pid_of(role) for h in hosts]
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


@contextlib.contextmanager
def held_by(g, kind, obstacle, outcome=succeeds):
    with obstacle:
        command = g.begin(COMMANDS[kind] + " --json")
        g.await_job(kind)
        yield
    outcome(command)


def migration(g, outcome=succeeds):
    return held_by(g, "migrate", frozen("agent", g.other), outcome)


def env_move(g, outcome=succeeds):
    """Its guests are held while the other domain is asked for capacity. A move waits 12 seconds for that answer."""
    return held_by(g, "env.move", frozen("peer-child", g.lab.far), outcome)


@contextlib.contextmanager
def full_pool(g):
    g.order(f"disk create {g.name}-filler {g.call('disk.list')['room'] // MIB}M")
    yield
    g.order("disk remove {name}-filler --force")


def times_open(g):
    """How many descriptors the agent has for the guest's first disk."""
    disk = disk_file(g.host, g.name)
    return sum(os.path.realpath(fd) == disk for fd in Path(f"/proc/{g.host.pid_of('agent')}/fd").iterdir())


@contextlib.contextmanager
def replica_round(g, outcome=succeeds):
    """Without space for a thin snapshot, a round keeps the disks until its receiver has read them."""
    if g.protected and g.third.name in g.call("protection", name=g.env)["guests"][0]["standbys"]:
        g.other, g.third = g.third, g.other  # second jobs need the standby's agent

    before = times_open(g)
    with contextlib.ExitStack() as receiver:
        with full_pool(g):
            with frozen("agent", g.host):  # The receiver needs its own agent until the round has begun.
                command = g.begin(COMMANDS["env.replicate"] + " --json", g.third)
                wait_for("the round has begun", lambda: g.replica(g.third)["state"] == "copying")
                receiver.enter_context(frozen("agent", g.third))
            g.await_job("env.replicate")
            wait_for("the agent reads the disk itself", lambda: times_open(g) > before)
        yield
    outcome(command)


@contextlib.contextmanager
def backup(g):
    command = g.begin("guest backup {name} -")
    command.stdout.read(MIB // 2)
    g.await_job("guest.backup")
    yield
    succeeds(command)


@contextlib.contextmanager
def restore(g, option="--replace --yes", outcome=succeeds):
    command, archive = g.begin(f"guest restore - {option} --json"), Path(g.archive).read_bytes()
    command.stdin.write(archive[:3 * MIB])  # more than its buffers hold, so the host is writing
    yield
    command.stdin.write(archive[3 * MIB:])
    outcome(command)


@contextlib.contextmanager
def restore_plan(g):
    stream, manifest = os.urandom(16).hex(), g.call("guest.backup", guest=g.name)["manifest"]
    for at in range(0, len(manifest), 500):
        g.call("guest.restore.part", stream=stream, text=manifest[at:at + 500])
    g.call("guest.restore", stream=stream, replace=1)
    yield  # as if its command had been killed


@contextlib.contextmanager
def snapshot(g):
    its_id = g.snapshot_part("prepare")
    yield
    g.call("snapshot.step", step="undo", snapshot_id=its_id)


@contextlib.contextmanager
def snapshot_removal(g):
    """The job begins between two requests to the agent, so the daemon stands still while the first is answered."""
    (old,) = g.call("guest.snapshots", guest=g.name)["snapshots"]
    with ThreadPoolExecutor() as thread, contextlib.ExitStack() as agent:
        agent.enter_context(frozen("agent", g.host))
        removal = thread.submit(g.call, "snapshot.part", step="remove", snapshot_id=old["id"], snapshot="old",
                                guest=g.name, here=1)
        for _ in range(60):
            with frozen("peer-child", g.host):
                agent.close()
                time.sleep(0.2)
                agent.enter_context(frozen("agent", g.host))
            time.sleep(0.2)
            if g.job():
                break
        yield
    removal.result()


HELD_BY_AGENT = {"disk.grow": "is busy with `disk grow`", "disk.attach": "is getting a disk",
                 "disk.detach": "is giving up a disk", "disk.move": "is busy with `disk move`",
                 "disk.verify": "is busy with `disk verify`",
                 "guest.snapshot.remove": "is having a snapshot removed"}
HOLDERS = {
    "migrate": (migration, "is migrating"),
    "env.move": (env_move, "is migrating with its environment"),
    "env.replicate": (replica_round, "is being replicated"),
    "guest.backup": (backup, "is being backed up"),
    "guest.restore": (restore, "is being restored"),
    "guest.restore.plan": (restore_plan, "is being restored"),
    "guest.snapshot": (snapshot, "is getting a snapshot"),
    "guest.rollback": (lambda g: held_by(g, "guest.rollback", frozen("peer-child", g.other, g.third)),
                       "is being rolled back"),
    **{kind: (lambda g, kind=kind: held_by(g, kind, frozen("agent", g.host)), phrase)
       for kind, phrase in HELD_BY_AGENT.items()},
    "guest.snapshot.remove": (snapshot_removal, HELD_BY_AGENT["guest.snapshot.remove"]),
}
assert set(TABLE) == {*COMMANDS, *NEVER_SECOND} and set(LASTING) == set(HOLDERS), "a kind isn't played"


# ---- pairs ----

def possible(kinds, runs, protected):
    excluded = (NEEDS_OFF if runs else NEEDS_RUNNING) | (NEEDS_UNPROTECTED if protected else set())
    return [kind for kind in kinds if kind not in excluded]


def sign_of(first, second, protected):
    """Only an attachment has another disk than the guest's first."""
    sign = TABLE[second][first]
    if sign == "P":
        return "R" if protected else "-"
    return "-" if sign.islower() and "disk.attach" in (first, second) else sign.upper()


def is_refused(g, second, phrase):
    words = COMMANDS[second].replace("{other.name}", "{third.name}")  # to the same host, it would join the first
    if g.job() == "env.move":  # After a refusal, the search for the guest would wait for the frozen domain.
        words = "-H {host.name} " + words
    error = error_of(g.begin(words + " --json"))
    assert ("is moving already" if second == "env.move" else phrase) in error["message"], (second, error)
    assert error["name"] == ("exists" if second in ("guest.backup", "env.move") else "state"), (second, error)


def is_told_to_wait(g, second, phrase):
    """A command would repeat this call."""
    try:
        if second in STEPS:
            g.snapshot_part(STEPS[second])
        elif second == "disk.grow":
            g.call(second, disk=f"{g.name}-xvda", size=8 * MIB)
        else:
            g.call(second, **({"disk": f"{g.name}-xvda"} if second.startswith("disk.") else {"guest": g.name}))
    except RuntimeError as error:
        assert phrase in str(error), (second, error)
    else:
        raise AssertionError(f"{second} has begun though {g.name} {phrase}")


def answers_at_once(first, second):
    waits_in_the_peer = second in ("guest.restore", "disk.attach", "disk.detach", "env.move", "env.replicate")
    waits_in_the_peer |= (first, second) == ("disk.move", "guest.backup")  # it asks the agent for the disks first
    return not waits_in_the_peer and not (first in HELD_BY_AGENT and second in STEPS)


def play_conflicts(g, first):
    """All second jobs that may not begin leave the first unharmed."""
    hold, phrase = HOLDERS[first]
    with hold(g):
        assert g.job() == first
        for second in possible(COMMANDS, g.runs, g.protected):
            sign = sign_of(first, second, g.protected)
            asks_frozen_agent = first in HELD_BY_AGENT and second == "guest.restore"  # before it looks at the jobs
            if sign == "R" and not asks_frozen_agent:
                is_refused(g, second, phrase)
            elif sign == "W" and answers_at_once(first, second):
                is_told_to_wait(g, second, phrase)
