"""Restarts Violin on one host amid operations, and compares what their commands report with what has happened.

host1 has the commands, host2 the guests, and host3 is their destination. Each row has an environment of its name."""
import contextlib
import os
import signal
import subprocess
from collections import namedtuple
from pathlib import Path

from lab import Lab, call, wait_for
from mortal import guests_of, has_ended, running_on

MIB = 1 << 20
SMALL = "--kernel vmlinuz --memory 64 --max-memory 128"
UNCERTAIN = "closed the connection", "may have been carried out", "isn't known", "isn't continued"

# `before` prepares the row. A restart of the hosts with the numbers `ended_by` may make it fail.
Row = namedtuple("Row", "command has_effect before ended_by", defaults=((), ()))
STOP, SNAPSHOT, SPARE = "env stop @", "env snapshot @ one", "-H host2 disk create @ 1M"

COPYING = {  # these are slow enough by themselves
    "live": Row("migrate @-1 host3", lambda s: "live-1" in running_on(s.h3), ended_by=(2, 3)),
    "cold": Row("migrate @-1 host3", lambda s: s.count("cold", s.h3) == 1, [STOP], (2, 3)),
    "move": Row("env move @ away --json", lambda s: "move-1" in running_on(s.far), ["env allow @ away"], (1, 2)),
    "protect": Row("env protect @ --disks --wait",
                   lambda s: call(s.h1.socket, "protection", {"name": "protect"})["environments"][0]["holds"]),
    "drain": Row("drain host2 --wait", lambda s: not running_on(s.h2)),
}
HELD = {  # these wait for the agent of host2
    "create": Row(f"env create @ --guests 3 {SMALL} --disk 1M", lambda s: s.count("create") == 3, ended_by=(1, 2, 3)),
    "larger": Row("env resize @ 6", lambda s: s.count("larger") == 6),
    "smaller": Row("env resize @ 0 --yes", lambda s: not s.count("smaller")),
    "remove": Row("env remove @ --force", lambda s: all(e["name"] != "remove" for e in s.h1.json("env", "list"))),
    "stop": Row("env stop @", lambda s: "stop-1" not in running_on(s.h2)),
    "gone": Row("guest remove @-1 --yes", lambda s: not s.count("gone"), [STOP]),
    "start": Row("guest start @-1 --here", lambda s: "start-1" in running_on(s.h2), [STOP]),
    "halt": Row("guest stop @-1", lambda s: "halt-1" not in running_on(s.h2)),
    "reboot": Row("guest reboot @-1",
                  lambda s: guests_of(s.h2)["reboot-1"]["domid"] != s.at_first["reboot-1"]["domid"]),
    "set": Row("guest set @-1 --memory 96",
               lambda s: call(s.h2.socket, "guest.show", {"guest": "set-1"})["boot_mib"] == 96),
    # Without --json it first asks the frozen agent how long guests will wait, and so begins no operation.
    "snapshot": Row("env snapshot @ --json", lambda s: s.snapshots("snapshot") == 1),
    "prune": Row("env snapshot @ --remove one --yes", lambda s: not s.snapshots("prune"), [SNAPSHOT]),
    "rollback": Row("env rollback @ one --yes", lambda s: "rolled back" in s.h2.violin("history").stdout,
                    [SNAPSHOT, STOP]),
    "disk": Row(SPARE, lambda s: s.disk("disk")),
    "grow": Row("disk grow @-1-xvda 9M", lambda s: s.disk("grow-1-xvda")["size"] == 9 * MIB),
    "attach": Row("disk attach @ @-1", lambda s: s.disk("attach").get("guest") == "attach-1", [SPARE]),
    "detach": Row("disk detach @-1-xvda", lambda s: "guest" not in s.disk("detach-1-xvda")),
}
ROWS = COPYING | HELD
DISCARDING = "smaller", "prune", "rollback", "detach"  # these give up where a second order could hit something else


class Site:
    def __init__(self, lab, names):
        self.lab, self.names = lab, names
        self.h1, self.h2, self.h3 = self.home = lab.hosts[:3]
        Path(lab.dir, "vmlinuz").write_text("a kernel")
        self.form("home", self.home)
        if "move" in names:
            self.federate()

        for h in self.h1, self.h3:
            h.violin("drain")
        wait_for("the drains are known", lambda: sum(bool(m.get("ordered")) for m in self.h1.json("members")) == 2)
        for name in set(names) - {"create", "disk"}:
            self.prepare(name)
        for h in self.h1, self.h3:
            h.violin("undrain")
        wait_for("the drains are over", lambda: not any(m.get("ordered") for m in self.h1.json("members")))
        self.at_first = guests_of(self.h2)

    def form(self, domain, hosts):
        hosts[0].violin("init", "--domain", domain, "--host", hosts[0].name)
        hosts[0].start()
        for h in hosts[1:]:
            h.violin("join", "--host", h.name, hosts[0].json("invite", "--operate")["token"])
            h.start()
        self.lab.wait_members(len(hosts), hosts)
        for h in hosts:
            h.violin("image", "add", f"{self.lab.dir}/vmlinuz")
            wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in h.json("members")))

    def federate(self):
        self.far = self.lab.hosts[3]
        self.form("away", [self.far])
        for h, other in (self.h1, self.far), (self.far, self.h1):
            h.violin("federate", other.json("federate", "--card")["card"], *"--guests 4 --memory 999 --cpu 400".split())
        self.h1.federated("away")

    def prepare(self, name):
        disk = "--disk 1M"
        if name not in HELD:
            Path(self.lab.dir, name).write_bytes(os.urandom(16 * MIB))
            for h in self.h1, self.h2:
                h.violin("image", "add", f"{self.lab.dir}/{name}")
            disk = "--copy @"
        for words in f"env create @ --guests 1 {SMALL} {disk}", *ROWS[name].before:
            self.h1.violin(*words.replace("@", name).split(), timeout=240)

    def count(self, env, *hosts):
        guests = [g for h in hosts or self.home for g in call(h.socket, "guests", {"off": 1})]
        return sum(g["name"].startswith(f"{env}-") for g in guests)

    def disk(self, name):
        return next((k for k in call(self.h2.socket, "disk.list", {})["disks"] if k["name"] == name), None)

    def snapshots(self, env):
        return len(call(self.h2.socket, "guest.snapshots", {"guest": f"{env}-1"})["snapshots"])

    def operations(self):
        return {o["id"]: o for o in call(self.h1.socket, "operation.list", {})}

    def spawn(self, words):
        return self.lab.spawn(self.h1.ns, self.h1.program, "-c", self.h1.conf, *words.split(),
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)

    def begin(self, rows):
        """Returns the commands when each has its operation."""
        earlier = len(self.operations())
        commands = {name: self.spawn(rows[name].command.replace("@", name)) for name in self.names if name in rows}
        wait_for("the operations have begun", lambda: len(self.operations()) >= earlier + len(commands), 120)
        return commands


@contextlib.contextmanager
def site(names):
    settings = {"settle-time": 0, "migration-bandwidth": 2, "arrivals-max": 16}
    with Lab(hosts=3 + ("move" in names), cpus=64, memory=65536, settings=settings) as lab:
        yield Site(lab, names)


def play(s, number, crashes=False):
    """The service restarts as during an upgrade, or its daemon crashes and is started again by the supervisor."""
    victim, agent, earlier = s.home[number - 1], s.h2.pid_of("agent"), s.operations()
    daemon = victim.pid_of("peer-child")
    commands = s.begin(COPYING)
    wait_for("a copy has begun", lambda: set(commands) <= {"protect"} or s.h2.json("handover", "list"), 120)

    os.kill(agent, signal.SIGSTOP)
    try:
        commands |= s.begin(HELD)
        os.kill(*(daemon, signal.SIGKILL) if crashes else (victim.proc.pid, signal.SIGTERM))
        wait_for("its daemon has ended", lambda: has_ended(daemon), 90)
    finally:
        os.kill(agent, signal.SIGCONT)
    if not crashes:
        victim.stop(seconds=90)
        victim.start()

    said = {name: command.communicate(timeout=400)[1].decode() for name, command in commands.items()}
    wait_for("no migration is left", lambda: not any(h.status()["handovers"]["active"] for h in s.lab.hosts), 120)
    failed = [name for name, command in commands.items() if command.returncode]
    for name in failed:
        print(f"      {name}: {said[name].splitlines()[-1]}", flush=True)

    given_up = [name for name in failed if name in DISCARDING and "isn't continued" in said[name]]
    for name, command in commands.items():
        if name in given_up:
            assert command.returncode == 1, (name, said[name])
            continue

        assert command.returncode in (0, int(number in ROWS[name].ended_by)), (name, said[name])
        assert not any(words in said[name] for words in UNCERTAIN), (name, said[name])
        wait_for(f"`{name}` has told the truth", lambda: bool(ROWS[name].has_effect(s)) == (name not in failed))

    later = s.operations()
    assert all(later[i]["state"] == o["state"] for i, o in earlier.items() if o["state"] != "running")
    new = sorted((o["state"], o["kind"], str(o.get("error"))) for i, o in later.items() if i not in earlier)
    assert [state for state, *_ in new] == ["done"] * (len(commands) - len(failed)) + ["failed"] * len(failed), new

    for name in failed:
        words = ROWS[name].command.replace("@", name).split()
        if name in given_up:  # the first order may still take effect
            wait_for(f"`{name}` is completed",
                     lambda: ROWS[name].has_effect(s) or not s.h1.violin(*words, check=False).returncode, 180)
        else:
            s.h1.order(*words)
        wait_for(f"`{name}` could be repeated", lambda: ROWS[name].has_effect(s))
