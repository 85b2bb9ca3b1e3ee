"""Guests are saved and restored beside power cuts, crashes, full storage, migrations, snapshots and edits.

- No guest runs twice, and none goes on from the same memory twice.
- A guest loses its memory only by a stop without `--save`, a rollback, or a power cut that meets its domain.
- No guest finds a disk that differs from what it has written.
- A host has a file only for a guest that is saved there."""
import contextlib
import random
from pathlib import Path

import checks
from command import Command
from mishaps import lose_power
from observe import domains_on
from scripts import SMALL
from shift import start
from site_loss import await_end
from stage import call, clock, wait_for
from world import await_start, knows_all

WHO = "saving"
ENV = "saving"
NODES = 2
MARKS = range(5, 28)  # MiB that a guest uses. No boot begins with one of these.
AT_REST_WITHIN = 180


def files_on(host):
    return sorted(path.name for path in Path(host.dir, "sim", "saved").glob("*"))


def listed_on(host):
    return [guest for guest in call(host.socket, "guests", {"off": 1}) if guest["name"].startswith(f"{ENV}-")]


def is_saved(listed):
    return "saved" in listed


class Node:
    """What its memory holds is told by a mark, which changes whenever the node is seen running."""

    def __init__(self, name):
        self.name, self.mark = name, None
        self.may_have_booted = True


class Saving:
    def __init__(self, world):
        self.world, self.dice = world, random.Random(f"{world.seed} {WHO}")
        self.nodes = [Node(f"{ENV}-{n + 1}") for n in range(NODES)]

    def begin(self, words):
        return Command(self.dice.choice(self.world.home), words)

    def end(self, command):
        self.world.log(WHO, command.end())
        self.world.note("commands around saved guests")
        assert not command.hung, str(command)
        return command

    def must(self, words):
        wait_for(words, lambda: self.end(self.begin(words)).ok, 120, 5)

    def find(self, node):
        (found,) = [(host, guest) for host in self.world.home for guest in listed_on(host)
                    if guest["name"] == node.name]
        return found

    # ---- commands

    def draw_command(self, node, may_migrate_live):
        host, listed = self.find(node)
        other = self.dice.choice([each for each in self.world.home if each is not host])
        saves = [f"guest stop {node.name} --save", f"env stop {ENV} --save"]
        starts = [f"guest start {node.name}", f"env start {ENV}"]
        migrations = [f"migrate {node.name} {other.name}"] * (3 if is_saved(listed) else may_migrate_live)
        others = [f"guest stop {node.name} --force", f"guest snapshot {node.name} s",
                  f"guest rollback {node.name} s --yes", f"guest snapshot --remove s {node.name} --yes",
                  f"guest set {node.name} --vcpus {self.dice.randint(1, 2)}",
                  f"disk grow {node.name}-xvda {self.dice.randint(2, 9)}M"]
        return self.dice.choice((saves * 5 + starts if listed["state"] == "running" else starts * 2 + saves)
                                + migrations + others)

    # ---- mishaps

    def await_return(self, host):
        host.start()
        await_start(host)
        wait_for(f"{host.name} is back", lambda: all(knows_all(h, self.world.home) for h in self.world.home), 120)

    def cut_power(self, host):
        victims = lose_power(self.world, host)
        for node in self.nodes:
            node.may_have_booted |= any(name.startswith(node.name) for name in victims)
        self.await_return(host)

    def crash(self, host):
        host.kill_daemon()
        clock.sleep(self.dice.uniform(0.1, 3))
        self.await_return(host)

    @contextlib.contextmanager
    def storage(self, is_full):
        limits = [Path(host.dir, "sim", "saved.space") for host in self.world.home if is_full]
        for limit in limits:
            limit.write_text("0\n")
        yield
        for limit in limits:
            limit.unlink()

    # ---- the rules

    def is_at_rest(self):
        assert not checks.running_twice(self.world), "a guest runs twice"
        if any(call(host.socket, "status", {})["handovers"]["active"] for host in self.world.home):
            return False
        for host in self.world.home:
            listed = listed_on(host)
            running = {guest["name"] for guest in listed if guest["state"] == "running"}
            if any(guest["state"] not in ("running", "off") for guest in listed):
                return False
            if running != {domain["name"] for domain in domains_on(host) if domain["name"].startswith(ENV)}:
                return False
            if len(files_on(host)) != sum(map(is_saved, listed)):
                return False
        return True

    def check(self, node):
        host, listed = self.find(node)
        if listed["state"] != "running":
            assert is_saved(listed) or node.may_have_booted, f"{node.name} is off, and has lost its memory"
            self.world.note(f"a node is found {'saved' if is_saved(listed) else 'off'}")
            return

        (domain,) = [domain for domain in domains_on(host) if domain["name"] == node.name]
        mark = int(float(domain["used"]))
        if mark in MARKS:
            assert mark == node.mark, f"{node.name} has gone on from an old memory"
            assert "bad=0" in host.sim(f"verify {node.name}"), f"{node.name} finds a changed disk"
        else:
            assert node.may_have_booted, f"{node.name} has booted, and lost its memory"

        node.mark = self.dice.choice([other for other in MARKS if other != node.mark])
        node.may_have_booted = False
        host.sim(f"load {node.name} used={node.mark} writes=5")

    def check_all(self):
        wait_for("the guests are at rest, and only saved ones have files", self.is_at_rest, AT_REST_WITHIN)
        for node in self.nodes:
            self.check(node)

    # ---- a round

    def play_round(self):
        """A power cut meets no live migration, which it could leave undecided."""
        node = self.dice.choice(self.nodes)
        mishap = self.dice.choice([None, None, None, self.crash, self.cut_power, self.cut_power])
        may_migrate_live = mishap != self.cut_power
        lines = [self.draw_command(node, may_migrate_live) for _ in range(self.dice.randint(1, 1 + may_migrate_live))]
        involved = [self.find(node)[0], *(host for host in self.world.home if lines[0].endswith(host.name))]

        with self.storage(is_full=self.dice.random() < 0.15):
            commands = [self.begin(line) for line in lines]
            if mishap:
                clock.sleep(self.dice.uniform(0, 1) ** 3 * 2)
                host = self.dice.choice(involved)
                self.world.log(WHO, f"{mishap.__name__} of {host.name}")
                mishap(host)
            for command in commands:
                self.end(command)
                node.may_have_booted |= "--force" in command.words
            self.check_all()

    def play(self, rounds):
        self.must(f"env create {ENV} --guests {NODES} {SMALL}")
        self.check_all()
        for _ in range(rounds):
            self.play_round()

        self.must(f"env stop {ENV} --save" if self.dice.random() < 0.5 else f"env start {ENV}")
        self.must(f"env remove {ENV} --force --yes")
        checks.check_leftovers(self.world, {ENV})
        wait_for("no file is left", lambda: not any(map(files_on, self.world.home)), 30)


def play(world, rounds):
    if not world.failures and len(world.home) > 1:
        await_end([start(world, Saving(world).play, rounds)])
