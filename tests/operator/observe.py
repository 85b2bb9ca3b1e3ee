"""Finds out what exists: from the peers' control sockets, the hypervisors' own files, and the disks' bytes."""
import functools
import os
import re
import time
import zlib
from pathlib import Path

from model import ANY, HOME, Bytes, Disk, Guest, State
from stage import call, clock

BLOCK, MIB = 4096, 1 << 20
ZEROS = bytes(BLOCK)
SURVEY_EVERY = 1  # seconds


class Restless(Exception):
    """Something is under way, or the hosts disagree. That is a failure only if it lasts."""


def insist(condition, otherwise):
    if not condition:
        raise Restless(otherwise)


def env_of(name):
    """The names of all guests and disks begin with that of their environment."""
    return name.partition("-")[0]


def full_name(entry):
    """As its present host wants it typed."""
    return entry["name"] + (f"@{entry['home_domain']}" if "home_domain" in entry else "")


def bytes_of(content):
    return Bytes(frozenset((at // BLOCK, zlib.crc32(content[at:at + BLOCK]))
                           for at in range(0, len(content), BLOCK) if not content.startswith(ZEROS, at)))


@functools.lru_cache(maxsize=512)
def read_version(path, *version):
    return bytes_of(Path(path).read_bytes())


def read_disk(path):
    stat, now = os.stat(path), time.time()
    may_change_unnoticed = now - stat.st_ctime < 0.02  # A file's times move in the kernel's ticks.
    return read_version(path, stat.st_ino, now if may_change_unnoticed else stat.st_ctime_ns)


def domains_on(host):
    """The hypervisor's guests, which it has without Violin, too."""
    found = []
    for entry in os.scandir(f"{host.dir}/sim/guests"):
        if "." in entry.name:
            continue
        try:
            with open(entry.path, "rb", buffering=0) as file:
                words = [word.split("=", 1) for word in file.read().decode().split()]
        except FileNotFoundError:
            continue
        found.append(dict(words, disks={value.partition(":")[0] for key, value in words if key == "disk"}))
    return found


class Surveyor:
    """Lists the guests and disks of all hosts. The lanes that are waiting share one survey."""

    def __init__(self, world):
        self.world, self.lock, self.began, self.found = world, clock.Lock(), 0, {}

    def fresh(self, env):
        """Pairs of a host and an entry: of the peers' guests, the hypervisors' guests, and all copies of disks."""
        asked = clock.monotonic()
        with self.lock:
            if self.began < asked:
                clock.sleep(max(0, self.began + SURVEY_EVERY - clock.monotonic()))
                self.began, self.found = clock.monotonic(), self.survey()
            return self.found.get(env, ([], [], []))

    def survey(self):
        found = {}
        for host in self.world.lab.hosts:
            guests = call(host.socket, "guests", {"off": 1, "unmanaged": 1})
            for i, entries in enumerate((guests, domains_on(host), call(host.socket, "disk.list", {})["disks"])):
                for entry in entries:
                    found.setdefault(env_of(entry["name"]), ([], [], []))[i].append((host, entry))
        return found


def rule_key(rule):
    """Rules name only one host. Once that is revoked, a peer that restarts knows only its id."""
    host = re.sub("^[0-9a-f]{8}$", HOME[1], rule.get("host", ""))
    return f"rule {rule['kind']} {host}".strip()


def settings_on(host, env):
    try:
        shown = call(host.socket, "env.show", {"name": env})
    except RuntimeError:
        insist(all(other["name"] != env for other in call(host.socket, "env.list", {})), "`env show` fails")
        return {}

    return {"protect": shown["protect"], "priority": shown["priority"], "limit": shown["limits"]["bandwidth_mib_s"],
            "min-memory": shown.get("min_mib", 0), "max-pause": shown.get("max_pause_s", 0),
            "chosen": "protect_only" in shown or "protect_without" in shown,
            "shares": shown["shares"],
            "owner": shown.get("grant", {}).get("owner"), **{rule_key(rule): True for rule in shown["rules"]}}


class Observation:
    """One environment at rest. Raises Restless, or what a question to a host raises."""

    def __init__(self, world, surveyor, env, asks_domains, compares_edits):
        guests, domains, self.copies = surveyor.fresh(env)
        self.state, self.users = State(), {}
        self.compares_edits = compares_edits

        running = {(host, domain["name"]): domain for host, domain in domains}
        for host, guest in guests:
            self.add_guest(host, guest, running.pop((host, guest["name"]), None))
        insist(not running, f"Violin doesn't list {[(host.name, name) for host, name in running]}")

        for host, copy in self.copies:
            if copy["kind"] == "true":
                self.add_disk(host, copy)
        insist(not self.users, f"guests have disks whose primary copy isn't on their host: {self.users}")

        views = [settings_on(host, env) for host in world.home]
        for host, view in zip(world.home, views):
            if view and asks_domains:
                view["allowed"] = "away" in call(host.socket, "explain", {"guest": f"env:{env}"})["allowed"]
        insist(all(view == views[0] for view in views), f"the hosts disagree about the settings: {views}")
        self.state.settings = views[0]

    def add_guest(self, host, listed, domain):
        name, typed = listed["name"], full_name(listed)
        shown = call(host.socket, "guest.show", {"guest": typed})
        for status in listed["status"], shown["status"]:
            insist(status["state"] == ("running" if domain else "off") and status.get("reason") != "just-ended",
                   f"{name} on {host.name} is {status} {shown.get('why_off', '')}")
        insist("job" not in shown, f"{name} has the job {shown.get('job')}")
        insist(name not in self.state.guests, f"two hosts have {name}")

        if domain:
            self.check_writes(host, domain)
            if self.compares_edits:
                self.check_edit(host, typed)
            disks = domain["disks"]
        else:
            disks = [disk["id"] for disk in call(host.socket, "guest.remove", {"guest": typed, "check": 1})["disks"]]
        for key in disks:
            insist(self.users.setdefault((host.name, key), name) == name, f"{name} shares the disk {key}")

        self.state.guests[name] = Guest(host.name, bool(domain), shown.get("boot_mib", ANY), shown.get("vcpus", ANY),
                                        shown.get("on_crash", ANY), kept="boot_mib" in shown)

    @staticmethod
    def check_edit(host, name):
        """The operator's edits leave interfaces alone, so the next start has those that `xl` has left."""
        now = call(host.socket, "guest.details", {"guest": name})
        has, gets = (sorted(interface["mac"] for interface in devices["interfaces"])
                     for devices in (now, now.get("next_start", now)))
        insist(has == gets, f"{name} has the interfaces {has}, and its edit has {gets}")
        if "boot_mib" in now:
            text = call(host.socket, "guest.config", {"guest": name})["text"]
            insist(all(mac in text for mac in has), f"the configuration of {name} lacks one of {has}")

    @staticmethod
    def check_writes(host, domain):
        name = domain["name"]
        insist(domain["state"] == "running", f"the hypervisor has {name} as {domain['state']}")
        if float(domain.get("writes", 0)) == 0:
            return

        # The guest has written during this round. Only when it has stopped doing so are its bytes known.
        verified = host.sim(f"verify {name}")
        insist(verified.endswith("bad=0 errors=0"), f"{name} has lost writes: {verified}")
        host.sim(f"load {name} writes=0")
        raise Restless(f"{name} keeps writing")

    def add_disk(self, host, copy):
        key = copy["id"]
        insist(key not in self.state.disks, f"{copy['name']} has two primary copies")
        for phase in "being made", "being removed":
            insist(phase not in copy.get("guest", ""), f"{copy['name']} is {phase}")
        insist("writes wait" not in copy["state"], f"{copy['name']} is a {copy['state']}")

        self.state.disks[key] = Disk(copy["name"], host.name, self.users.pop((host.name, key), None),
                                     copy["size"] // MIB, read_disk(copy.get("device") or copy["adopted"]),
                                     "volume" in copy, copy.get("snapshots", 0))
