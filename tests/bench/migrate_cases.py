"""migrate_cases.py: the cases of bench_migrate.py, and what Violin aims at in each."""
import dataclasses

from line import FAR, FAST, LAN, WAN, Shape

SYSTEMS = ["violin", "ssh", "zstd"]
METRICS = {"whole_s": "s", "pause_s": "s", "sent_mb": "MB", "cpu_s": "s"}
RANDOM, TOPPED_UP = "random", "topped-up"  # dumps that migrate_samples.py derives
BUSY_BYTES = 50_000_000


@dataclasses.dataclass(frozen=True)
class Guest:
    """The names of files are those of memory_samples.sh."""
    name: str
    dumps: tuple[str, ...]  # its memory, and then its changes
    dirty: float = 0  # MiB/s
    cpu: int = 10  # percent; a cap below it slows the guest, and its writes to memory
    disk: str = ""


@dataclasses.dataclass(frozen=True)
class Case:
    line: Shape
    guests: tuple[Guest, ...]
    image: str = ""  # the guests have it as a read-only disk, and both hosts have it
    max_pause_ms: int = 0
    cut_half_of: str = ""  # the connections break after half of the bytes that this other case takes


IDLE = Guest("idle", ("1.warm", "1.idle"), dirty=0.25)
BUSY = Guest("busy", (*IDLE.dumps, "1.redis", "1.sqlite", "1.floats0", "1.floats", TOPPED_UP),
             dirty=200, cpu=100)
POSTGRES = Guest("postgres", ("postgres.warm", "postgres.idle"), dirty=0.25)
SIBLINGS = (dataclasses.replace(IDLE, name="sibling1", disk="1.disk"),
            *(Guest(f"sibling{n}", (f"{n}.warm",), disk=f"{n}.disk") for n in (2, 3, 4)))

CASES = {
    "wan-guest": Case(WAN, (IDLE,)),
    "wan-guest-image": Case(WAN, (IDLE,), image="root.img"),
    "wan-postgres": Case(WAN, (POSTGRES,)),
    "wan-postgres-image": Case(WAN, (POSTGRES,), image="postgres.img"),
    "wan-environment": Case(WAN, SIBLINGS),
    "wan-busy": Case(WAN, (BUSY,), max_pause_ms=500),
    "wan-random": Case(WAN, (Guest("random", (RANDOM,)),)),
    "far-random": Case(FAR, (Guest("random", (RANDOM,)),)),
    "lan-guest": Case(LAN, (IDLE,)),
    "fast-guest": Case(FAST, (IDLE,)),
    "wan-cut": Case(WAN, (IDLE,), cut_half_of="wan-guest"),
}


@dataclasses.dataclass(frozen=True)
class Aim:
    """It is about a figure, or about its ratio to another one. A figure is named by case, system and metric."""
    case: str
    text: str
    figure: tuple[str, str, str]
    per: tuple[str, str, str] | None = None
    least: float | None = None
    most: float | None = None

    def judge(self, medians):
        """Its value and whether it is met, or twice None if a figure is missing."""
        if self.figure not in medians or (self.per and self.per not in medians):
            return None, None
        value = medians[self.figure] / (medians[self.per] if self.per else 1)
        return value, value >= self.least if self.most is None else value <= self.most


def faster(case, times, system):
    return Aim(case, f"≥ {times} × as fast as {system}", (case, system, "whole_s"), (case, "violin", "whole_s"), times)


AIMS = [
    faster("wan-guest", 3, "ssh"),
    faster("wan-guest", 1, "zstd"),
    faster("wan-guest-image", 8, "ssh"),
    Aim("wan-busy", "a pause of ≤ 0.5 s", ("wan-busy", "violin", "pause_s"), most=0.5),
    faster("wan-random", 0.95, "ssh"),
    faster("lan-guest", 2, "ssh"),
    faster("fast-guest", 3, "ssh"),
    Aim("wan-cut", "it arrives after 1 order", ("wan-cut", "violin", "orders"), most=1),
    Aim("wan-cut", "≤ 1.1 × the bytes of wan-guest", ("wan-cut", "violin", "sent_mb"),
        ("wan-guest", "violin", "sent_mb"), most=1.1),
]
