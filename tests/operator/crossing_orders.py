"""The commands that crossings.py gives to a guest that migrates, and how each one's effect is seen."""
import collections
import os

from observe import domains_on, env_of
from scripts import SMALL
from stage import call

Order = collections.namedtuple("Order", "words needs has_happened may_say before")
EDITOR = {"VISUAL": "sed -i 's/^memory = .*/memory = 80/'", "TMPDIR": "/dev/shm"}


class Subject:
    """The guest that migrates. Its environment also has a first node."""

    def __init__(self, world, env, is_node):
        self.world, self.env, self.guest = world, env, f"{env}-2" if is_node else f"{env}-single"
        self.archive = f"{world.lab.dir}/{env}.tar"

    def fill_in(self, words):
        return words.format(**vars(self))

    def listed(self):
        return [dict(guest, host=host) for host in self.world.lab.hosts
                for guest in call(host.socket, "guests", {"off": 1}) if env_of(guest["name"]) == self.env]

    def names(self):
        return sorted(guest["name"].partition("-")[2] for guest in self.listed())

    def guests(self):
        return {guest["name"]: guest for guest in self.listed()}

    def host(self):
        return self.guests()[self.guest]["host"]

    def running(self):
        return {domain["name"] for host in self.world.lab.hosts for domain in domains_on(host)
                if env_of(domain["name"]) == self.env and domain["state"] == "running"}

    def runs(self):
        return self.guest in self.running()

    def shown(self):
        return call(self.host().socket, "guest.show", {"guest": f"{self.guest}@home"})

    def disks(self):
        """The primary copies on its host, by name."""
        return {copy["name"]: copy for copy in call(self.host().socket, "disk.list", {})["disks"]
                if copy["kind"] == "true"}

    def shown_disks(self):
        return call(self.host().socket, "guest.details", {"guest": f"{self.guest}@home"})["disks"]

    def root(self):
        return self.disks()[f"{self.guest}-xvda"]

    def has_point(self):
        return any(call(host.socket, "env.replicas", {})["environments"]
                   and call(host.socket, "guest.points", {"guest": self.guest})["points"]
                   for host in self.world.home)


def order(words, needs, has_happened, *may_say, before=None):
    """needs: some of `runs`, `off`, `node`, `single` and `home`, or a route's name. before: an earlier command."""
    return Order(words, set(needs.split()), has_happened, may_say, before)


def is_named(subject, command):
    is_listed = any(line.split()[:1] == [subject.guest] for line in command.output.splitlines())
    return "what its guests do" in command.output or is_listed


SNAPSHOT, BACKUP = "env snapshot {env} s", "guest backup {guest} {archive}"
SPARE = "guest add-disk {guest} 1M --name {env}-spare"
ORDERS = [
    order("env start {env}", "node", lambda it, _: len(it.running()) == 2),
    order("env stop {env}", "node", lambda it, _: not it.running()),
    order("env stop {env} --force", "node runs", lambda it, _: not it.running()),
    order("env resize {env} 1 --yes", "node", lambda it, _: it.names() == ["1"]),
    order("env resize {env} 3", "node", lambda it, _: it.names() == ["1", "2", "3"]),
    order("env remove {env} --force", "node", lambda it, _: not it.names()),
    order("env snapshot {env} s", "home", lambda it, _: it.root().get("snapshots") == 1),
    order("env replicate {env} --every 1h --now", "home", lambda it, _: it.has_point()),
    order("env protect {env} --disks --wait", "within_the_domain runs",
          lambda it, _: "mirror" in it.root()["state"]),
    order("env unprotect {env}", "protected", lambda it, _: True),
    order("env show {env}", "", is_named),
    order("guests --all", "", is_named),
    order("guest show {guest}", "", lambda it, _: True),
    order("guest start {guest}", "off", lambda it, _: it.runs()),
    order("guest stop {guest}", "runs", lambda it, _: not it.runs()),
    order("guest stop {guest} --force", "runs", lambda it, _: not it.runs()),
    order("guest reboot {guest}", "runs", lambda it, _: it.runs()),
    order("guest set {guest} --memory 96", "home", lambda it, _: it.shown()["boot_mib"] == 96),
    order("guest lock {guest}", "home", lambda it, _: it.shown().get("lock")),
    order("guest snapshot {guest} s", "home", lambda it, _: it.root().get("snapshots") == 1),
    order("guest backup {guest} {archive}", "", lambda it, _: os.path.getsize(it.archive)),
    order("guest clone {guest} {env}-clone --env {env}", "home", lambda it, _: "clone" in it.names()),
    order("guest rename {guest} {env}-renamed", "home single", lambda it, _: it.names() == ["1", "renamed"]),
    order("guest remove {guest} --yes", "off single", lambda it, _: it.names() == ["1"]),
    order("guest add-disk {guest} 1M --name {env}-added", "home", lambda it, _: f"{it.env}-added" in it.disks()),
    order(f"guest create {{guest}} --env {{env}} {SMALL}", "single", lambda _, said: "weren't compared" in said.output,
          "belongs to the guest"),
    order("guest edit {guest}", "home", lambda it, _: it.shown()["boot_mib"] == 80),
    order("guest restore {archive}", "home", lambda it, _: False, "--replace", before=BACKUP),
    order("guest restore {archive} --replace --yes", "home off", lambda it, _: len(it.names()) == 2,
          "can only be replaced there", before=BACKUP),
    order("env snapshot {env} --remove s --yes", "home", lambda it, _: not it.root().get("snapshots"), before=SNAPSHOT),
    order("guest rollback {guest} s --yes --force", "home off", lambda it, _: not it.runs(), before=SNAPSHOT),
    order("disk detach {env}-spare", "home off", lambda it, _: len(it.shown_disks()) == 1, before=SPARE),
    order("migrate {guest} host3", "home", lambda it, _: it.host().name == "host3"),
    order("env move {env} home", "abroad", lambda it, _: it.host() in it.world.home),
    order("env move {env} away", "within_the_domain runs", lambda it, _: it.host() in it.world.away,
          before="env allow {env} away"),
    order("disk grow {guest}-xvda 2M", "home", lambda it, _: it.root()["size"] == 2 << 20)]
