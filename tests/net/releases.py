"""What the checks of upgrades share. RELEASED=PROGRAM is the release that their hosts begin with.

With HOST_BY_HOST=1 its hosts work beside upgraded ones. Otherwise all hosts stop, and this program opens what
they have stored."""
import os
import sys

from lab import Host, Lab, run

if "RELEASED" not in os.environ:
    sys.exit("RELEASED=PROGRAM is missing: `make check-upgrade` builds it")
RELEASED = os.path.abspath(os.environ["RELEASED"])
HOST_BY_HOST = os.environ.get("HOST_BY_HOST") == "1"


def release_offers(word: str, *command: str) -> bool:
    """Whether the release's help of that command has this word."""
    return word in run(RELEASED, *command, "--help", check=False).stdout.split()


def form(lab: Lab) -> None:
    """All members may operate, if the release knows that right."""
    lab.form(invitation=["--operate"] if release_offers("--operate", "invite") else [])


def steps(hosts: list[Host]) -> list[list[Host]]:
    """The groups of hosts that are upgraded together."""
    return [[h] for h in hosts] if HOST_BY_HOST else [list(hosts)]


def upgrade(*hosts: Host) -> None:
    """None of them starts before all have stopped."""
    for h in hosts:
        h.stop(seconds=60)
    for h in hosts:
        h.program = h.lab.program
        h.start()
