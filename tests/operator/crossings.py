"""Each command meets each phase of a migration, while a host doesn't hear another for some seconds, or its daemon dies.

The dice seldom hit a phase that lasts for milliseconds. A command that succeeds must have its effect. It may refuse a
guest that migrates. After a crash, or if its first handshake with a host abroad is lost, it may fail otherwise, too.
But it must never say that the guest doesn't exist."""
import itertools
import os
import random
import re

from command import Command
from crossing_orders import EDITOR, ORDERS, Subject
from observe import full_name
from plan import number
from scripts import SMALL, await_log, crash, ended, hosts_of, must
from stage import UNREACHABLE, call, clock, wait_for

PHASES = "offered", "mirroring", "synced", "checking", "go", "owned", "destroying"
DEAFNESSES = ("source", "destination"), ("destination", "source"), ("clerk", "source"), ("clerk", "destination")
CRASHES = ("source",), ("destination",)
DEAF_FOR = 2  # seconds; a question is repeated for longer
DENIES_IT = "no guest|no disk|was removed|has no `"
SAMPLE = number("CROSSINGS", 8)  # of each route
ONLY = os.environ.get("CROSSING", "")  # a pattern, such as "guest start.* at owned"


# ---- routes: each prepares the subject, and returns the host at which to type which command

def within_the_domain(world, subject):
    source = subject.host()
    destination = next(host for host in (world.home if source in world.home else world.away) if host is not source)
    return source, f"migrate {full_name(subject.guests()[subject.guest])} {destination.name}"


def protected(world, subject):
    must(world, world.home[0], f"env protect {subject.env} --disks --wait")
    return within_the_domain(world, subject)


def to_abroad(world, subject):
    must(world, world.home[0], f"env allow {subject.env} away")
    wait_for("the other domain knows it", lambda: all(hosts_of(host, subject.env) for host in world.away))
    return world.home[0], f"env move {subject.env} away"


def within_the_other_domain(world, subject):
    must(world, *to_abroad(world, subject))
    return within_the_domain(world, subject)


def to_home(world, subject):
    must(world, *to_abroad(world, subject))
    return world.home[0], f"env move {subject.env} home"


# ---- one crossing

def prepare(world, subject, route, facts, order):
    first = world.home[0]
    must(world, first, f"env create {subject.env} --guests {1 + ('node' in facts)} {SMALL}")
    if "node" not in facts:
        must(world, first, f"guest create {subject.guest} --env {subject.env} {SMALL}")

    if order.before:
        must(world, first, subject.fill_in(order.before))
        clock.sleep(3)  # for the gossip
    host, words = route(world, subject)
    if "off" in facts:
        must(world, first, f"guest stop {subject.guest}")
    return host, words


def await_phase(world, subject, phase):
    """Returns the hosts by their parts. The clerk is where the command is typed."""
    offer = await_log(world, rf"(host\d) logs: {subject.guest} to (host\d)\S*: offered")
    parts = {"source": world.hosts[offer[1]], "destination": world.hosts[offer[2]]}
    parts["clerk"] = next(host for host in reversed(world.home) if host not in parts.values())
    if phase != "offered":
        await_log(world, rf"{subject.guest} (to|from) \S+: {phase}")
    return parts


def give_during(world, trouble, parts, words):
    hosts = tuple(parts[part] for part in trouble)
    world.lab.set_network(delay_ms=2)
    command = Command(parts["clerk"], words, EDITOR)
    if trouble in CRASHES:
        crash(*hosts)
    else:
        world.lab.cut([hosts], True)
        clock.sleep(DEAF_FOR)
        world.lab.cut([hosts], False)
    return command


def is_at_rest(world):
    return not any(call(host.socket, "status", {})["handovers"]["active"] for host in world.lab.hosts)


def denies_guest(command):
    return re.search(DENIES_IT, command.error) and "It may be on" not in command.error


def cross(world, subject, migration, order, phase, trouble):
    world.lab.set_network(delay_ms=40)
    migration = Command(*migration)
    command = give_during(world, trouble, await_phase(world, subject, phase), subject.fill_in(order.words))
    ended(world, migration)
    ended(world, command)
    wait_for("no guest migrates", lambda: is_at_rest(world), 120)

    assert not command.hung and not migration.hung, f"{command} or {migration} hangs"
    if command.ok:
        wait_for(f"the effect of {command}", lambda: order.has_happened(subject, command), 1)
    elif trouble in CRASHES or trouble[0] == "clerk" and ".away, which doesn't answer" in command.error:
        assert not denies_guest(command), str(command)
    else:
        assert re.search("|".join(["is migrating", *order.may_say]), command.error), str(command)


def wind_up(world, subject):
    def is_removed():
        for name, guest in subject.guests().items():
            if not name.removeprefix(f"{subject.env}-").isdigit():
                typed = full_name(guest)
                ended(world, Command(guest["host"], f"guest stop {typed} --force"))
                ended(world, Command(guest["host"], f"guest unlock {typed}"))
                ended(world, Command(guest["host"], f"guest remove {typed} --yes --disks"))
        ended(world, Command(world.home[0], f"guest unlock {subject.guest}"))
        command = ended(world, Command(world.home[0], f"env remove {subject.env} --force"))
        return command.ok or "no environment" in command.error

    for host in world.home:
        ended(world, Command(host, f"env replicate {subject.env} --delete --yes"))
    ended(world, Command(world.home[0], f"env unlock {subject.env}"))
    wait_for(f"{subject.env} is removed", is_removed, 300, 5)


def play_route(world, route, state):
    places = {"home"} if route in (within_the_domain, protected) else set()
    crossings = [({state, kind, route.__name__, *places}, *rest) for kind in ("node", "single")
                 for rest in itertools.product(ORDERS, PHASES, DEAFNESSES + CRASHES)]
    crossings = [(facts, order, phase, trouble) for facts, order, phase, trouble in crossings
                 if order.needs <= facts and re.search(ONLY, f"{order.words} at {phase}")]
    random.Random(f"{number('CROSSINGS_SEED', 1)} {route.__name__} {state}").shuffle(crossings)

    for n, (facts, order, phase, trouble) in enumerate(crossings[:SAMPLE]):
        subject = Subject(world, f"x{n}", is_node="node" in facts)
        try:
            cross(world, subject, prepare(world, subject, route, facts, order), order, phase, trouble)
        except (AssertionError, *UNREACHABLE) as why:
            what = "a crash of the {}" if trouble in CRASHES else "a {} that doesn't hear the {}"
            world.fail(subject.env, f"at `{phase}`, with {what.format(*trouble)}: {why}")
        wind_up(world, subject)


def as_case(family, play, route, state):
    def case(world):
        play(world, route, state)

    case.__name__ = f"{family}_{route.__name__}" + "_while_off" * (state == "off")
    return case


ROUTES = within_the_domain, protected, to_abroad, within_the_other_domain, to_home
CROSSINGS = [as_case("crossings", play_route, route, state) for route in ROUTES for state in ("runs", "off")
             if (route, state) != (to_abroad, "off")]  # A guest that is off stays at home.
