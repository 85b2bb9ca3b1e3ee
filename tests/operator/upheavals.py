"""Each command meets the seconds around a host's restart, its return, or its guests' failover.

A command that succeeds must have its effect once all hosts are back. One that fails mustn't say that the guest doesn't
exist, or that its host lacks a right."""
import random
import re

from command import Command
from crossing_orders import EDITOR, ORDERS, Subject
from crossings import ONLY, SAMPLE, as_case, denies_guest, prepare, protected, to_abroad, wind_up, within_the_domain
from mishaps import lose_power
from plan import number
from scripts import ended, must
from stage import UNREACHABLE, clock, wait_for
from world import await_start, knows_all

DEAD_AFTER, FAILOVER_AFTER = 12, 22  # seconds of silence
DENIES_RIGHT = "not allowed|the right|refuses this host|delegate"


def abroad(world, subject):
    must(world, *to_abroad(world, subject))
    return None, None


# ---- Each yields when it has begun. It returns after the command has been given, when the host is back.

def its_host_restarts(world, host, clerk):
    host.kill_daemon()
    clock.sleep(0.5)
    yield 0.5, 2
    host.start()


def the_clerk_restarts(world, host, clerk):
    clerk.kill_daemon()
    clerk.start()
    yield 0, 2


def a_third_host_restarts(world, host, clerk):
    """It may be the representative, a standby or a witness."""
    yield from the_clerk_restarts(world, host, next(other for other in world.home if other not in (host, clerk)))


def its_host_returns(world, host, clerk):
    host.link(False)
    clock.sleep(DEAD_AFTER)
    yield 1, 2
    host.link(True)


def the_clerk_returns(world, host, clerk):
    yield from its_host_returns(world, clerk, host)


def it_fails_over(world, host, clerk):
    lose_power(world, host)
    clock.sleep(FAILOVER_AFTER - 2)
    yield 30, 4
    host.start()


def its_host_returns_after_a_failover(world, host, clerk):
    host.link(False)
    clock.sleep(FAILOVER_AFTER + 8)
    yield 1, 2
    host.link(True)


OF_ALL = its_host_restarts, the_clerk_restarts, a_third_host_restarts, its_host_returns, the_clerk_returns
UPHEAVALS = {within_the_domain: OF_ALL, abroad: OF_ALL,
             protected: (*OF_ALL, it_fails_over, its_host_returns_after_a_failover)}


def give_during(world, dice, upheaval, subject, words):
    """An upheaval yields in how many seconds it ends, and for how many more than that the command may be given."""
    host = subject.host()
    clerk, bystander = dice.sample([other for other in world.home if other is not host], 2)
    steps = upheaval(world, host, clerk)
    rest, more = next(steps)

    clock.begin(lambda: clock.sleep(rest) or next(steps, None))
    delay = dice.uniform(0, rest + more) if rest < more else dice.uniform(0, more)
    clock.sleep(delay)
    if dice.random() < 0.3:
        bystander.stall(dice.uniform(0.5, 3))  # So a survey lasts longer.

    command = ended(world, Command(clerk, words, EDITOR))
    clock.sleep(max(0, rest - delay) + 0.1)
    await_start(host)
    for domain in world.home, world.away:
        wait_for("all hosts are back", lambda: all(knows_all(host, domain) for host in domain), 120)
    return command


def judge(subject, order, command):
    assert not command.hung, str(command)
    if not command.ok:
        assert not denies_guest(command) and not re.search(DENIES_RIGHT, command.error), str(command)
    elif "confirmed" not in command.output:
        wait_for(f"the effect of {command}", lambda: order.has_happened(subject, command), 40)


def play_place(world, place, state):
    dice = random.Random(f"{number('CROSSINGS_SEED', 1)} {place.__name__} {state}")

    for n in range(SAMPLE):
        facts = {state, dice.choice(["node", "single"]), place.__name__, "home" * (place is not abroad)}
        upheaval = dice.choice(UPHEAVALS[place])
        orders = [order for order in ORDERS
                  if order.needs <= facts and re.search(ONLY, f"{order.words} at {upheaval.__name__}")]
        if not orders:
            continue

        subject, order = Subject(world, f"x{n}", is_node="node" in facts), dice.choice(orders)
        try:
            prepare(world, subject, place, facts, order)
            clock.sleep(dice.choice([0, 3]))
            judge(subject, order, give_during(world, dice, upheaval, subject, subject.fill_in(order.words)))
        except (AssertionError, *UNREACHABLE) as why:
            world.fail(subject.env, f"{upheaval.__name__.replace('_', ' ')}: {why}")
        wind_up(world, subject)


UPHEAVAL_CASES = [as_case("upheavals", play_place, place, state) for place in UPHEAVALS for state in ("runs", "off")]
