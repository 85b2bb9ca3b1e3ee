"""As cases.py, for the limits of deploy/doc/limits.md: at each all works, and one more is refused by name.

They take minutes, so only `make check-limits` plays them. ../net/limits.py says where each limit is played.
"""
import base64
import hashlib
import os
import re
from pathlib import Path

import msgpack
from burst_cases import all_succeed, equip, running_on
from command import Command
from scripts import SMALL, case, ended, fail_with, host_of, hosts_of, must
from size_cases import DISKLESS
from stage import call, clock, wait_for

MANUAL = Path(__file__).resolve().parents[2] / "deploy" / "doc" / "limits.md"


def limit(heading, what):
    """The value in the table under that heading."""
    tables = re.split(r"\n\n(?=\| )", MANUAL.read_text())
    (table,) = [table for table in tables if table.startswith(f"| for {heading} ")]
    return int(re.search(rf"^\| {re.escape(what)}[^|]*\| ([\d,]+) \|$", table, re.M)[1].replace(",", ""))


def names_limit(text, most):
    return re.search(rf"\b{most}(?!\d)", text)


def is_refused(world, command, most):
    ended(world, command)
    assert command.status in (1, 2) and names_limit(command.error, most), str(command)


def play_with(world, most, words_for):
    """words_for(n) is a command that has n of them."""
    is_refused(world, Command(world.home[0], words_for(most + 1)), most)
    must(world, world.home[0], words_for(most))


def play_to(world, most, words_for):
    """words_for(n) is the command that makes the nth, from 1."""
    for n in range(1, most + 1):
        must(world, world.home[0], words_for(n))
    is_refused(world, Command(world.home[0], words_for(most + 1)), most)


def play_at_once(world, most, commands):
    """One of them is too many. It succeeds when it is repeated."""
    (refused,) = [command for command in commands if not ended(world, command).ok]
    assert names_limit(refused.error, most), str(refused)
    must(world, refused.host, refused.words)


def write(world, name, content):
    path = Path(world.lab.dir, name)
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    return path


def guest_file(world, name, vifs=1, disks=(), size=0):
    text = f"name = '{name}'\ntype = 'pvh'\nkernel = 'vmlinuz'\nmemory = 64\nvif = {['bridge=e'] * vifs}\n"
    return write(world, f"{name}.cfg", f"{text}disk = {list(disks)}\n#".ljust(size - 1, "x") + "\n")


def migrate_away(world, guest):
    other = next(host for host in world.home if host is not host_of(world, guest))
    must(world, world.home[0], f"migrate {guest} {other.name}")


def lend_plenty(world):
    card = world.home[0].json("federate", "--card")["card"]
    world.away[0].violin("federate", card, "--guests", 1000, "--memory", 100000, "--cpu", 10000)


def card_like(card, domain):
    """As ../../peer/daemon/federation/record.c writes one."""
    prefix = "violin-domain1-"
    _, _, seeds = msgpack.unpackb(base64.urlsafe_b64decode(card.removeprefix(prefix) + "==")[:-4])
    body = msgpack.packb([domain, hashlib.sha256(domain.encode()).digest(), seeds])
    parts = b"".join(len(part).to_bytes(8, "little") + part for part in (b"violin domain card", body, b""))
    checksum = hashlib.blake2b(parts, digest_size=16).digest()[:4]
    return prefix + base64.urlsafe_b64encode(body + checksum).decode().rstrip("=")


def names_of(env, count):
    return [f"{env}-{n + 1}" for n in range(count)]


def environments_on(host):
    return {env["name"] for env in call(host.socket, "env.list", {})}


@case
def limit_of_environments(world):
    most = limit("a domain", "environments")
    play_to(world, most, lambda n: f"env create e{n}")
    wait_for("all know them", lambda: all(len(environments_on(host)) == most for host in world.home), 120, 5)
    must(world, world.home[1], f"guest create last --env e{most} {SMALL}")


@case
def limit_of_a_partners_environments(world):
    """All of them have a guest there. The next one gets the place of one that is removed."""
    home, most = world.home[0], limit("one other domain", "environments that may be here")
    equip(world, 512, 2, 2)
    lend_plenty(world)
    for n in range(most):
        must(world, home, f"env create e{n} --guests 1 --kernel vmlinuz --memory 16 --max-memory 16 --allow away")
    wait_for("the partner knows them", lambda: all(len(environments_on(host)) == most for host in world.away), 120, 5)
    for n in range(most):
        must(world, home, f"env move e{n} away")
    assert sum(len(running_on(host)) for host in world.away) == most
    clock.sleep(30)
    assert all(any(name.endswith(".away") for name in hosts_of(home, f"e{n}")) for n in range(most))

    must(world, home, f"env create more --guests 1 {DISKLESS} --allow away")
    clock.sleep(30)
    fail_with(ended(world, Command(home, "env move more away")), f"at most {most} environments")
    assert any(f"at most {most}" in text for host in world.away for text in call(host.socket, "status", {})["warnings"])

    must(world, home, f"env remove e{most - 1} --force")
    wait_for("it has a place", lambda: all("more" in environments_on(host) for host in world.away), 120, 5)
    must(world, home, "env move more away")
    wait_for("the warning goes", lambda: not any(call(host.socket, "status", {})["warnings"] for host in world.away))


@case
def limit_that_removed_environments_do_not_have(world):
    """They and their settings are more than the gossip keeps of one host."""
    home = world.home[0]
    for first in range(0, 2200, 100):
        names = [f"job{n}" for n in range(first, first + 100)]
        for name in names:
            must(world, home, f"env create {name} --allow away")
            must(world, home, f"env migration {name} --max-pause 5s")
        wait_for("the partner knows them", lambda: environments_on(world.away[1]) == set(names), 120, 5)
        for name in names:
            must(world, home, f"env remove {name} --force")

    must(world, home, f"env create last --guests 1 {SMALL} --allow away")
    clock.sleep(30)
    must(world, home, "env move last away")
    assert not any(call(host.socket, "status", {})["warnings"] for host in world.lab.hosts)


@case
def limit_of_nodes(world):
    most = limit("an environment", "guests that Violin makes")
    equip(world, 64, 64, 64)
    must(world, world.home[0], f"env create e --guests {most} {DISKLESS}")
    assert str(most) in ended(world, Command(world.home[0], f"env resize e {most + 1}")).error
    assert sum(len(running_on(host)) for host in world.home) == most


@case
def limit_of_interfaces_in_an_environment(world):
    host, most = world.home[0], limit("a host", "network interfaces in one environment")
    equip(world, 512, 2, 2)
    must(world, host, "env create e")
    all_succeed(world, [Command(host, f"guest create g{n} --env e {DISKLESS}") for n in range(most)])
    assert len(running_on(host)) == most and not call(host.socket, "status", {})["warnings"]

    bridge = call(host.socket, "env.show", {"name": "e"})["bridge"]
    host.sim(f"create name=more memory=64 maxmem=64 vcpus=1 mac=00:16:3e:00:00:01 bridge={bridge}")
    wait_for("it warns", lambda: any(f"only {most}" in text for text in call(host.socket, "status", {})["warnings"]))


@case
def limit_of_snapshots(world):
    must(world, world.home[0], f"env create e --guests 1 {SMALL}")
    play_to(world, limit("a disk", "snapshots"), lambda n: f"guest snapshot e-1 s{n}")


@case
def limit_of_disks(world):
    most = limit("a host", "disks, with stale")
    play_to(world, most, lambda n: f"disk create d{n} 1M")
    assert len(call(world.home[0].socket, "disk.list", {})["disks"]) == most


@case
def limit_of_allowed_domains(world):
    must(world, world.home[0], "env create e")
    play_to(world, limit("an environment", "other domains in which"), lambda n: f"env allow e other{n}")


@case
def limit_of_rules(world):
    equip(world, 64, 64, 64)
    most = limit("an environment", "rules")
    must(world, world.home[0], f"env create e --guests {most + 2} {DISKLESS}")
    play_to(world, most, lambda n: f"env rule e spread e-{n} e-{n + 1}")


@case
def limit_of_invitations(world):
    play_to(world, limit("a host", "open invitations"), lambda n: "invite")


@case
def limit_of_a_tokens_uses(world):
    play_with(world, limit("a token", "uses"), lambda n: f"invite --uses {n}")


# ---- a guest

@case
def limit_of_a_guests_interfaces(world):
    must(world, world.home[0], "env create e")
    play_with(world, limit("a guest", "network interfaces"), lambda n: f"guest apply {guest_file(world, 'g', vifs=n)}")
    migrate_away(world, "g")


@case
def limit_of_a_guests_disks(world):
    host, most, writable = world.home[0], limit("a guest", "disks, if"), limit("a guest", "writable disks")

    def apply(name, count, own):
        for n in range(own):
            must(world, host, f"disk create {name}{n} 1M")
        disks = [f"{name}{n},,xvd{chr(97 + n)}" if n < own else f"root,,xvd{chr(97 + n)},r" for n in range(count)]
        return Command(host, f"guest apply {guest_file(world, name, disks=disks)}")

    must(world, host, "env create e")
    is_refused(world, apply("many", most + 1, 0), most)
    all_succeed(world, [apply("g", most, writable)])
    migrate_away(world, "g")

    bound = ended(world, apply("bound", writable + 1, writable + 1))
    assert f"can't migrate with more than {writable}" in bound.output, str(bound)


@case
def limit_of_a_guests_file(world):
    host, most = world.home[0], limit("a guest", "bytes of its own file")
    must(world, host, "env create e")
    play_with(world, most, lambda n: f"guest apply {guest_file(world, 'g', size=n)}")
    migrate_away(world, "g")
    wait_for("its file has followed", lambda: "x" * (most - 200) in str(
        call(host_of(world, "g").socket, "guest.file", {"guest": "g"})))


@case
def limit_of_a_nodes_disks(world):
    play_with(world, limit("a guest", "disks and images"),
              lambda n: f"env create e --guests 1 {DISKLESS}" + " --disk 1M" * n)


@case
def limit_of_a_cloud_guests_seed(world):
    host = world.home[0]
    must(world, host, f"image add {write(world, 'debian', (bytes(510) + bytes([0x55, 0xaa])).ljust(1 << 20))}")
    key = base64.b64encode(b"\0\0\0\x0bssh-ed25519\0\0\0\x20" + bytes(range(32))).decode()

    def keys(size):
        lines = f"ssh-ed25519 {key} {'x' * 46}\n" * (size // 128 - 1)
        return write(world, "keys", f"{lines}ssh-ed25519 {key} ".ljust(size - 1, "y") + "\n")

    def user_data(size):
        return write(world, "data", "#cloud-config\n#".ljust(size - 1, "x") + "\n")

    def servers(count):
        return ",".join(f"10.9.0.{200 + n}" for n in range(count))

    for env, what, option in (("a", "bytes of SSH keys", lambda n: f"--ssh-key {keys(n)}"),
                              ("b", "bytes of user data", lambda n: f"--user-data {user_data(n)}"),
                              ("c", "name servers", lambda n: f"--network 10.9.0.0/24 --dns {servers(n)}")):
        play_with(world, limit("a guest", what),
                  lambda n: f"env create {env} --guests 1 --cloud debian --memory 128 {option(n)}")


@case
def limit_of_witnesses(world):
    """That so many vote is played in ../sim/survive/."""
    must(world, world.home[0], f"env create e --guests 1 {DISKLESS}")
    play_with(world, limit("a guest", "witnesses"), lambda n: f"env protect e --witnesses {n}")


# ---- disks and images

@case
def limit_of_a_disks_size(world):
    """No simulated host has the space for the largest."""
    host, most = world.home[0], limit("a disk", "size in TiB")
    is_refused(world, Command(host, f"disk create d {most + 1}T"), most)
    fail_with(ended(world, Command(host, f"disk create d {most}T")), "no room")


@case
def limit_of_an_images_size(world):
    """The largest would take minutes to hash."""
    most = limit("an image", "size in GiB")
    os.truncate(path := write(world, "large", "a"), (most << 30) + 1)
    is_refused(world, Command(world.home[0], f"image add {path}"), most)


@case
def limit_of_images(world):
    host, most = world.home[0], limit("a host", "images")
    for n in range(len(world.home[0].json("image", "list")), most):
        must(world, host, f"image add {write(world, f'image{n}', f'image {n}')}")
    is_refused(world, Command(host, f"image add {write(world, 'more', 'more')}"), most)
    must(world, host, f"env create e --guests 1 {DISKLESS} --image image{most - 1}")


@case
def limit_of_a_hosts_snapshots(world):
    host, most, parts = world.home[0], limit("a host", "snapshots of disks"), limit("a host", "disks in one snapshot")
    equip(world, 512, 2, 2)
    for other in world.home[1:]:
        must(world, other, f"drain {other.name}")
    must(world, host, f"env create e --guests {parts // 4} {DISKLESS}" + " --disk 1M" * 4)
    must(world, host, f"guest create more --env e {SMALL}")
    is_refused(world, Command(host, "env snapshot e s"), parts)

    must(world, host, "guest stop more --force")
    must(world, host, "guest remove more --disks --yes")
    for n in range(most // parts):
        must(world, host, f"env snapshot e s{n}")
    must(world, host, f"env create other --guests 1 {SMALL}")
    is_refused(world, Command(host, "env snapshot other s"), most)
    must(world, host, "env snapshot e --remove s0 --yes")
    must(world, host, "env snapshot other s")


@case
def limit_of_disks_that_are_being_created(world):
    host, most = world.home[0], limit("a host", "disks that are being created")
    host.stall_agent(5)
    play_at_once(world, most, [Command(host, f"disk create d{n} 1M") for n in range(most + 1)])


@case
def limit_of_disks_that_are_being_copied(world):
    host, most = world.home[0], limit("a host", "disks that are being copied")
    guests = names_of("e", most // 4 + 1)
    with open(world.home[1].conf, "a") as settings:
        settings.write("arrivals-max = 16\n")
    equip(world, 512, 64, 64)
    must(world, host, f"env create e --guests {len(guests)} {DISKLESS}" + " --disk 1M" * 4)
    for guest in sorted(set(guests) - running_on(host)):
        must(world, host, f"migrate {guest} {host.name}")

    world.lab.set_network(delay_ms=300)
    play_at_once(world, most, [Command(host, f"migrate {guest} {world.home[1].name}") for guest in guests])


@case
def limit_of_backups(world):
    host, most = world.home[0], limit("a host", "backups and restores")
    equip(world, 512, 2, 2)
    must(world, host, f"env create e --guests {most + 1} {SMALL}")
    assert len(running_on(host)) == most + 1

    host.stall_agent(5)
    play_at_once(world, most, [Command(host, f"guest backup {guest} {world.lab.dir}/{guest}.tar")
                               for guest in names_of("e", most + 1)])


# ---- a host's guests and commands

def leave_only_the_first_host(world):
    equip(world, 512, 2, 2)
    for other in world.home[1:]:
        must(world, other, f"drain {other.name}")
    clock.sleep(15)


@case
def limit_of_guests_that_are_being_made(world):
    host = world.home[0]
    most, each = limit("a host", "guests that are being made"), limit("an environment", "guests that Violin makes")
    leave_only_the_first_host(world)
    sizes = [each] * (most // each) + [1]
    play_at_once(world, most, [Command(host, f"env create e{n} --guests {size} {DISKLESS}")
                               for n, size in enumerate(sizes)])
    assert len(running_on(host)) == most + 1


@case
def limit_of_guests(world):
    """Violin has made all of them, and both limits are the same."""
    host, *others = world.home
    most, each = limit("a host", "guests that Violin has made"), limit("an environment", "guests that Violin makes")
    leave_only_the_first_host(world)
    for n in range(most // each):
        must(world, host, f"env create e{n} --guests {each} {DISKLESS}")
    assert len(running_on(host)) == most
    is_refused(world, Command(host, f"env create more --guests 1 {DISKLESS}"), most)

    must(world, others[0], f"undrain {others[0].name}")
    must(world, others[0], f"env create more --guests 1 {DISKLESS}")
    is_refused(world, Command(host, f"migrate more-1 {host.name}"), most)
    assert len(running_on(host)) == most and running_on(others[0]) == {"more-1"}


@case
def limit_of_connections(world):
    """More commands than that take each other's connections, and connect again."""
    host, most = world.home[0], limit("a host", "connections to its control socket")
    must(world, host, f"env create e --guests 1 {DISKLESS}")
    host.stall_agent(5)
    all_succeed(world, [Command(host, "guest start e-1") for _ in range(most + 1)])


@case
def limit_that_commands_for_another_host_do_not_have(world):
    host, clerk, other = world.home
    equip(world, 512, 2, 64)
    must(world, other, f"drain {other.name}")
    clock.sleep(15)
    for n in range(5):
        must(world, host, f"env create e{n} --guests 60 {DISKLESS}")
    must(world, other, f"undrain {other.name}")
    guests = sorted(running_on(host))
    assert len(guests) > 256

    migrations = [Command(clerk, f"migrate {guest} {other.name}") for guest in guests[:60]]
    for migration in migrations:
        assert ended(world, migration).ok or "are arriving already" in migration.error, str(migration)
    all_succeed(world, [Command(clerk, f"guest stop {guest}") for guest in guests])
    assert not running_on(host) and not running_on(other)


# ---- an environment

@case
def limit_of_a_rules_guests(world):
    equip(world, 64, 64, 64)
    most = limit("an environment", "guests in one rule")
    must(world, world.home[0], f"env create e --guests {most + 1} {DISKLESS}")
    play_with(world, most, lambda n: "env rule e together " + " ".join(names_of("e", n)))


@case
def limit_of_chosen_guests(world):
    equip(world, 64, 64, 64)
    most = limit("an environment", "guests that `--only`")
    must(world, world.home[0], f"env create e --guests {most + 1} {SMALL}")
    for command in "protect --disks", "replicate":
        play_with(world, most, lambda n: f"env {command} e --without " + ",".join(names_of("e", n)))


@case
def limit_of_receivers(world):
    host, most = world.home[0], limit("an environment", "domains that may keep")
    card = world.away[0].json("federate", "--card")["card"]
    for n in range(most + 1):
        must(world, host, f"federate {card_like(card, f'other{n + 1}')}")
    must(world, host, "env create e")
    play_to(world, most, lambda n: f"env allow e other{n} --replicas")


@case
def limit_of_a_move(world):
    host, most = world.home[0], limit("an environment", "guests in one move")
    equip(world, 64, 64, 64)
    lend_plenty(world)
    must(world, host, f"env create e --guests {most} {DISKLESS} --allow away")
    must(world, host, f"guest create more --env e {DISKLESS}")
    clock.sleep(30)

    fail_with(ended(world, Command(host, "env move e away")), f"{most} of {most} guests moved")
    wait_for("the last one follows", lambda: sum(len(running_on(each)) for each in world.away) == most + 1, 120, 1)


# ---- a receiver of replicas

def points_on(host, guest):
    return len(call(host.socket, "guest.points", {"guest": guest})["points"])


@case
def limit_of_replicated_environments(world):
    most = limit("a receiver", "environments")
    for n in range(most + 1):
        must(world, world.home[0], f"env create e{n + 1}")
    play_to(world, most, lambda n: f"env replicate e{n}")


@case
def limit_of_replicated_guests(world):
    """Their rounds are more than run at a time."""
    host, most = world.home[0], limit("a receiver", "guests of one environment")
    equip(world, 128, 128, 128)
    must(world, host, "env create e")
    all_succeed(world, [Command(world.home[n % 3], f"guest create g{n} --env e {SMALL}") for n in range(most)])
    must(world, host, "env replicate e --now")
    assert all(points_on(host, f"g{n}") for n in range(most))

    must(world, host, f"guest create more --env e {SMALL}")
    is_refused(world, Command(host, "env replicate e --now"), most)
    assert all(points_on(host, f"g{n}") for n in range(most))


@case
def limit_of_restore_points(world):
    host, most, each = world.home[0], limit("a receiver", "restore points"), 64
    equip(world, 64, 64, 64)
    must(world, host, f"env create e --guests {each} {SMALL}")
    play_with(world, limit("a receiver", "restore points of one guest"), lambda n: f"env replicate e --keep {n}")

    def points():
        return sum(points_on(host, guest) for guest in names_of("e", each))

    while points() + each <= most:
        must(world, host, "env replicate e --now")
    is_refused(world, Command(host, "env replicate e --now"), most)
    assert points() == most


# ---- other domains

@case
def limit_of_trusted_domains(world):
    """The first one lives, and takes a guest in the end."""
    host, most = world.home[0], limit("a domain", "other domains that it trusts")
    card = world.away[0].json("federate", "--card")["card"]
    play_to(world, most, lambda n: f"federate {card_like(card, f'other{n}') if n > 1 else card}")

    must(world, host, f"env create e --guests 1 {DISKLESS} --allow away")
    clock.sleep(30)
    must(world, host, "env move e away")


@case
def limit_of_moves(world):
    host, most = world.home[0], limit("a domain", "environments that are leaving")
    for n in range(most + 1):
        must(world, host, f"env create e{n} --guests 1 {DISKLESS} --allow away")
    clock.sleep(30)
    world.lab.set_network(delay_ms=300)
    moves = [ended(world, move) for move in [Command(host, f"env move e{n} away") for n in range(most + 1)]]

    assert any(f"at most {most} environments can leave" in move.error for move in moves), list(map(str, moves))
    for move in moves:
        if not move.ok:
            must(world, host, move.words)
    assert sum(len(running_on(each)) for each in world.away) == most + 1
