"""The hosts and their network. On virtual time the seed draws them, and a variable overrides each draw."""
import os
import random
from dataclasses import dataclass

from stage import IS_VIRTUAL

DEFAULT_TENURE = 12  # seconds of `protect-tenure`
HASTY = {"settle-time": 0, "cooldown": 10, "no-return": 20, "env-cooldown": 20, "moves-per-hour": 64,
         "arrivals-max": 16, "evaluation-period": 3, "protect-tenure": 8}
SIZES = (2, 4096), (4, 8192), (128, 262144)  # CPUs, MiB
# Words for the hypervisors at home, and for those away. In the last three, no guest that has run at home can move away.
MACHINES = ("", ""), ("generation=1", ""), ("xen=4.20", ""), ("generation=2 xen=4.20", "generation=1")


def number(name, default):
    return int(os.environ.get(name) or default)


@dataclass(frozen=True)
class Plan:
    home: int = 3
    away: int = 2
    sizes: tuple = (SIZES[1],) * 5
    is_hasty: bool = True  # or it has the default settings
    delay_ms: int = 0  # of the network, at most
    loss_pct: int = 0
    late_ms: int = 0  # of the hypervisors' answers
    outages_at_once: int = 1
    lost_for_good: int = 0  # hosts, at the end
    machines: tuple = MACHINES[0]

    @property
    def settings(self):
        return HASTY if self.is_hasty else {}

    @property
    def tenure(self):
        return self.settings.get("protect-tenure", DEFAULT_TENURE)

    def __str__(self):
        return (f"{self.home} and {self.away} hosts, {self.delay_ms} ms, {self.loss_pct} % lost, "
                f"{self.late_ms} ms late, {self.outages_at_once} outages at once, {self.lost_for_good} lost for good, "
                f"{'hasty' if self.is_hasty else 'default'} settings, machines {self.machines}")


def draw(seed):
    dice = random.Random(f"plan {seed}")

    def drawn(variable, *choices):
        return number(variable, dice.choice(choices))

    home, away = drawn("HOME_HOSTS", 3, 3, 4, 5), drawn("AWAY_HOSTS", 1, 2, 2, 3)
    return Plan(home, away, is_hasty=bool(drawn("HASTY", 0, 1, 1)), delay_ms=drawn("DELAY", 1, 2, 20, 100),
                loss_pct=drawn("LOSS", 0, 1), late_ms=drawn("LATE", 0, 0, 0, 100),
                outages_at_once=drawn("OUTAGES", 1, 1, 2), sizes=tuple(dice.choice(SIZES) for _ in range(home + away)),
                lost_for_good=drawn("FOR_GOOD", 0, 1, 2), machines=MACHINES[drawn("MACHINES", *[0] * 9, 1, 2, 3)])


SEED = number("SEED", 1)
PLAN = draw(SEED) if IS_VIRTUAL else Plan()
