"""Each command meets each phase of a migration, while one of the hosts doesn't hear another for some seconds.

The dice seldom hit a phase that lasts for milliseconds. No host fails here, so a command must succeed and have its
effect, unless the table of jobs lets it refuse a guest that migrates."""
import collections
import itertools
import os
import random
import re

from command import Command
from observe import domains_on, env_of
from plan import number
from scripts import SMALL, await_log, ended, host_of, hosts_of, must
from stage import UNREACHABLE, call, clock, wait_for

PHASES = "offered", "mirroring", "synced", "checking", "go", "owned", "destroying"
DEAFNESS = {"the source": ("source", "destination"), "the destination": ("destination", "source"),
            "the clerk to the source": ("clerk", "source"), "the clerk to the destination": ("clerk", "destination")}
DEAF_FOR = 2  # seconds; a question is repeated for longer
SAMPLE = number("CROSSINGS", 12)  # of each route; 1000 plays all
ONLY = os.environ.get("CROSSING", "")  # a pattern, such as "guest start.* at owned"

Order = collections.namedtuple("Order", "words needs has_happened")  # needs: "runs", "off", "home", or several


def guests(world, env):
    return {guest["name"]: dict(guest, host=host) for host in world.lab.hosts
            for guest in call(host.socket, "guests", {"off": 1}) if env_of(guest["name"]) == env}


def running(world, env):
    return {domain["name"] for host in world.lab.hosts for domain in domains_on(host)
            if env_of(domain["name"]) == env and domain["state"] == "running"}


def shown(world, env):
    return call(guests(world, env)[f"{env}-2"]["host"].socket, "guest.show", {"guest": f"{env}-2"})


def disk(world, env):
    (found,) = [copy for host in world.lab.hosts for copy in call(host.socket, "disk.list", {})["disks"]
                if copy["name"] == f"{env}-2-xvda" and copy["kind"] == "true"]
    return found


ORDERS = [Order(*fields) for fields in (
    ("env start {env}", "", lambda world, env: len(running(world, env)) == 2),
    ("env stop {env}", "", lambda world, env: not running(world, env)),
    ("env stop {env} --force", "runs", lambda world, env: not running(world, env)),
    ("env resize {env} 1 --yes", "", lambda world, env: list(guests(world, env)) == [f"{env}-1"]),
    ("env resize {env} 3", "", lambda world, env: len(guests(world, env)) == 3 and count_of(world, env) == 3),
    ("env remove {env} --force", "", lambda world, env: not guests(world, env)),
    ("env snapshot {env} s", "home", lambda world, env: disk(world, env).get("snapshots") == 1),
    ("guest start {env}-2", "off", lambda world, env: f"{env}-2" in running(world, env)),
    ("guest stop {env}-2", "runs", lambda world, env: f"{env}-2" not in running(world, env)),
    ("guest stop {env}-2 --force", "runs", lambda world, env: f"{env}-2" not in running(world, env)),
    ("guest reboot {env}-2", "runs", lambda world, env: f"{env}-2" in running(world, env)),
    ("guest set {env}-2 --memory 96", "home", lambda world, env: shown(world, env)["boot_mib"] == 96),
    ("guest show {env}-2", "", lambda world, env: True),
    ("guest snapshot {env}-2 s", "home", lambda world, env: disk(world, env).get("snapshots") == 1),
    ("disk grow {env}-2-xvda 2M", "home", lambda world, env: disk(world, env)["size"] == 2 << 20))]


def count_of(world, env):
    """Also sees two guests of one name."""
    return sum(env_of(guest["name"]) == env for host in world.lab.hosts
               for guest in call(host.socket, "guests", {"off": 1}))


# ---- routes: each prepares an environment, and returns the host at which to type which command

def within_the_domain(world, env):
    return guests(world, env)[f"{env}-2"]["host"], f"migrate {env}-2 {other_than(world, env).name}"


def other_than(world, env):
    source = guests(world, env)[f"{env}-2"]["host"]
    return next(host for host in (world.home if source in world.home else world.away) if host is not source)


def protected(world, env):
    must(world, world.home[0], f"env protect {env} --disks --wait")
    return within_the_domain(world, env)


def to_abroad(world, env):
    must(world, world.home[0], f"env allow {env} away")
    wait_for("the other domain knows it", lambda: all(hosts_of(host, env) for host in world.away))
    return world.home[0], f"env move {env} away"


def go_abroad(world, env):
    must(world, *to_abroad(world, env))
    assert host_of(world, f"{env}-2") in world.away


def within_the_other_domain(world, env):
    go_abroad(world, env)
    return within_the_domain(world, env)


def to_home(world, env):
    go_abroad(world, env)
    return world.home[0], f"env move {env} home"


# ---- one crossing

def is_at_rest(world):
    return not any(call(host.socket, "status", {})["handovers"]["active"] for host in world.lab.hosts)


def cross(world, env, route, state, order, phase, deafness):
    must(world, world.home[0], f"env create {env} --guests 2 {SMALL}")
    host, words = route(world, env)
    if state == "off":
        must(world, world.home[0], f"env stop {env}")

    world.lab.set_network(delay_ms=40)
    migration = Command(host, words)
    offer = await_log(world, rf"(host\d) logs: {env}-2 to (host\d)\S*: offered")
    parts = {"source": world.hosts[offer[1]], "destination": world.hosts[offer[2]]}
    parts["clerk"] = next(host for host in reversed(world.home) if host not in parts.values())
    if phase != "offered":
        await_log(world, rf"{env}-2 (to|from) \S+: {phase}")

    pairs = [tuple(parts[part] for part in DEAFNESS[deafness])]
    world.lab.cut(pairs, True)
    world.lab.set_network(delay_ms=2)
    command = Command(parts["clerk"], order.words.format(env=env))
    clock.sleep(DEAF_FOR)
    world.lab.cut(pairs, False)

    ended(world, migration), ended(world, command)
    wait_for("no guest migrates", lambda: is_at_rest(world), 120)
    assert command.ok or re.search("is migrating", command.error), str(command)
    if command.ok:
        wait_for(f"the effect of {command}", lambda: order.has_happened(world, env), 1)


def wind_up(world, env):
    def is_removed():
        command = ended(world, Command(world.home[0], f"env remove {env} --force"))
        return command.ok or "no environment" in command.error

    wait_for(f"{env} is removed", is_removed, 200, 5)


def play_route(world, route, state):
    is_at_home = route in (within_the_domain, protected)
    orders = [order for order in ORDERS if order.needs in ("", state, "home" * is_at_home)]
    crossings = [(order, phase, deafness) for order, phase, deafness in itertools.product(orders, PHASES, DEAFNESS)
                 if re.search(ONLY, f"{order.words} at {phase}")]
    random.Random(number("CROSSINGS_SEED", 1)).shuffle(crossings)

    for n, (order, phase, deafness) in enumerate(crossings[:SAMPLE]):
        env = f"x{n}"
        try:
            cross(world, env, route, state, order, phase, deafness)
        except (AssertionError, *UNREACHABLE) as why:
            world.fail(env, f"at `{phase}`, with a deafness of {deafness}: {why}")
        wind_up(world, env)


def as_case(route, state):
    def case(world):
        play_route(world, route, state)

    case.__name__ = f"crossings_{route.__name__}" + "_while_off" * (state == "off")
    return case


CROSSINGS = [as_case(route, state) for route in (within_the_domain, protected, to_abroad, within_the_other_domain,
                                                 to_home)
             for state in ("runs", "off") if (route, state) != (to_abroad, "off")]
