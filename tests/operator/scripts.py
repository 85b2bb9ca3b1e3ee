"""The steps of which the cases and crossings are made."""
import base64
import contextlib
import re
from pathlib import Path

from command import Command
from observe import domains_on
from stage import call, clock, wait_for
from world import await_start

SMALL = "--kernel vmlinuz --memory 64 --max-memory 128 --copy root:1M"
LEASE = 130  # seconds for which a host takes part after a move, even across a restart
CASES = {}


def case(play):
    CASES[play.__name__] = play
    return play


def ended(world, command):
    world.log("case", command.end())
    return command


def must(world, host, words):
    command = ended(world, Command(host, words))
    assert command.ok, str(command)
    return command


def fail_with(command, words):
    assert command.status == 1 and words in command.output, str(command)


def host_of(world, guest):
    (host,) = [host for host in world.lab.hosts if any(domain["name"] == guest for domain in domains_on(host))]
    return host


def hosts_of(host, env):
    return set(call(host.socket, "env.show", {"name": env})["hosts"])


def standby_of_node(world):
    (guest,) = call(world.home[0].socket, "protection", {"name": "e"})["guests"]
    (name,) = guest["standbys"]
    return world.hosts[name]


def crash(host):
    host.kill_daemon()
    clock.sleep(1)
    host.start()
    await_start(host)


def create_on(world, host, guest="e-1"):
    must(world, host, f"env create e --guests 1 {SMALL}")
    if (first := host_of(world, guest)) is not host:
        must(world, first, f"migrate {guest} {host.name}")


def public_key(world):
    """Returns the path of an owner's key."""
    key = Path(world.lab.dir, "ada.pub")
    key.write_text("ssh-ed25519 " + base64.b64encode(b"\0\0\0\x0bssh-ed25519\0\0\0\x20" + bytes(32)).decode())
    return key


def create_with_xl(world, host):
    must(world, host, "disk create root 1M")
    (disk,) = [disk["id"] for disk in call(host.socket, "disk.list", {})["disks"] if disk["name"] == "root"]
    bridge = wait_for("its bridge", lambda: call(host.socket, "env.show", {"name": "e"})["bridge"])
    host.sim(f"create name=plain memory=64 maxmem=128 vcpus=1 mac=00:16:3e:00:00:01 bridge={bridge} disk={disk}")


def await_log(world, pattern):
    """Returns the match, within a millisecond after a host has logged that."""
    world.journal.flush()
    with open(world.journal.name) as journal:
        journal.seek(0, 2)
        return wait_for(pattern, lambda: world.journal.flush() or re.search(pattern, journal.read()), every=0.001)


@contextlib.contextmanager
def answer_lost(world, clerk, words, logged):
    """Gives a command. From the moment at which a host logs that, its own host hears no other."""
    pairs = [(clerk, other) for other in world.lab.hosts if other is not clerk]
    world.lab.set_network(delay_ms=300)
    command = Command(clerk, words)
    await_log(world, logged)

    world.lab.cut(pairs, True)
    world.lab.set_network(delay_ms=2)
    yield command
    world.lab.cut(pairs, False)


def move_abroad(world, env, options=""):
    must(world, world.home[0], f"env create {env} --guests 1 {SMALL} --allow away {options}")
    wait_for("the other domain knows it", lambda: all(hosts_of(host, env) for host in world.away))
    must(world, world.home[0], f"env move {env} away")
