"""As cases.py, for more work at once than the agent takes, and for an agent that doesn't answer."""
from pathlib import Path

from command import Command
from mishaps import lose_power
from observe import domains_on
from scripts import SMALL, case, create_on, ended, must
from stage import call, clock, wait_for
from world import await_start, knows_all


def reboot(world, host):
    lose_power(world, host)
    host.start()
    await_start(host)


def equip(world, *cpus):
    """Gives each host at home so many CPUs, and plenty of memory."""
    for host, count in zip(world.home, cpus, strict=True):
        Path(host.dir, "sim", "host.conf").write_text(f"cpus={count} memory=262144 dom0=256\nstream=0\n")
        reboot(world, host)
    wait_for("all hosts are back", lambda: all(knows_all(host, world.home) for host in world.home), 120)
    clock.sleep(30)  # They must have heard of each other's sizes.


def running_on(host):
    return {domain["name"] for domain in domains_on(host) if domain["state"] == "running"}


def disks_of(world):
    return [disk for host in world.home for disk in call(host.socket, "disk.list", {})["disks"]]


def all_succeed(world, commands):
    failed = [str(command) for command in commands if not ended(world, command).ok]
    assert not failed, f"{len(failed)} have failed, first {failed[0]}"


def seconds_for(world, host, words):
    began = clock.monotonic()
    must(world, host, words)
    return clock.monotonic() - began


def apply_words(world, env, names, memory=64):
    """The kernel is given by its path, so each file takes two calls."""
    files = [Path(world.lab.dir, f"{name}.cfg") for name in names]
    for file in files:
        file.write_text(f"name = '{file.stem}'\ntype = 'pvh'\nkernel = '{world.lab.dir}/vmlinuz'\n"
                        f"memory = {memory}\nvif = ['bridge={env}']\n")
    return "guest apply " + " ".join(map(str, files))


def notes_on(host):
    return {operation["kind"]: operation.get("note") for operation in call(host.socket, "operation.list", {})
            if operation["state"] == "running"}


@case
def all_of_many_guests_start_after_a_boot(world):
    host = world.home[0]
    equip(world, 512, 2, 2)
    for n in range(8):
        must(world, host, f"env create e{n} --guests 50 {SMALL}")
    guests = running_on(host)
    assert len(guests) > 256, len(guests)

    reboot(world, host)
    wait_for("all run again", lambda: running_on(host) == guests, 120)
    wait_for("nobody warns", lambda: not call(host.socket, "status", {})["warnings"])


@case
def parallel_creations_leave_no_disk_over(world):
    """Half of the guests are too large for their host, so some leave before their first start."""
    host, count = world.home[0], 100
    equip(world, 2, 256, 256)
    must(world, host, "env create e")
    all_succeed(world, [Command(host, f"guest create e-g{n} --env e {SMALL} --vcpus {4 if n % 2 else 1}")
                        for n in range(count)])

    running = [len(running_on(each)) for each in world.home]
    assert sum(running) == count and running[0] < count, running
    wait_for("each guest has one disk, and there is no other", lambda: len(disks_of(world)) == count)


@case
def commands_for_many_environments_wait_in_a_queue(world):
    host, names = world.home[0], [f"e{n}" for n in range(70)]
    equip(world, 64, 64, 64)
    for words, running in (f"create {{}} --guests 1 {SMALL}", len(names)), ("stop {}", 0), ("remove {} --force", 0):
        all_succeed(world, [Command(host, "env " + words.format(name)) for name in names])
        assert sum(len(running_on(each)) for each in world.home) == running
    wait_for("no disk is left", lambda: not disks_of(world))


@case
def starts_wait_for_no_timer(world):
    """The times are virtual, and a datagram takes up to 2 ms."""
    host = world.home[0]
    equip(world, 64, 64, 64)
    must(world, host, f"env create e --guests 3 {SMALL}")
    must(world, host, "env stop e")
    took = {"env start": seconds_for(world, host, "env start e"),
            "env create": seconds_for(world, host, f"env create f --guests 3 {SMALL}"),
            "one file": seconds_for(world, host, apply_words(world, "e", ["single"])),
            "30 files": seconds_for(world, host, apply_words(world, "e", [f"g{n}" for n in range(30)]))}
    must(world, host, "guest stop single")
    took["guest start"] = seconds_for(world, host, "guest start single")

    world.log("case", took)
    assert took.pop("30 files") <= 3 * took["one file"] and max(took.values()) < 0.75, took
    assert len(running_on(host)) >= 31


@case
def guests_that_start_together_do_not_count_on_the_same_memory(world):
    host = world.home[0]
    equip(world, 64, 64, 64)
    must(world, host, "env create e")
    must(world, host, apply_words(world, "e", [f"g{n}" for n in range(20)], memory=30000))
    assert sum(len(running_on(each)) for each in world.home) == 20


@case
def files_of_a_higher_priority_start_first(world):
    host = world.home[0]
    must(world, host, "env create low")
    must(world, host, "env create high --priority 90")
    words = apply_words(world, "low", ["late"]) + " " + apply_words(world, "high", ["early"]).split()[-1]
    said = must(world, host, words).output.splitlines()
    assert said[-2:] == ["early runs", "late runs"], said


@case
def operations_say_that_they_wait_for_a_stalled_agent(world):
    """All go on when it answers again."""
    host, clerk, _ = world.home
    create_on(world, host)
    host.stall_agent(100)
    commands = [Command(host, "disk create spare 1M"), Command(clerk, "guest reboot e-1")]

    clock.sleep(60)
    waiting = "waiting for the root process of host1, which doesn't answer"
    assert notes_on(host) == {"disk.create": waiting}, notes_on(host)
    assert notes_on(clerk) == {"guest.reboot": "waiting for an answer from host1"}, notes_on(clerk)
    assert "waiting for the root process of host1" in must(world, host, "operation list").output
    all_succeed(world, commands)


@case
def a_migration_gives_up_on_an_agent_that_hangs(world):
    """The late answer must not start it after all."""
    host = world.home[0]
    create_on(world, host)
    host.stall_agent(700)
    ended(world, Command(host, "migrate e-1 host2 --timeout 1s"))

    clock.sleep(650)
    (migration,) = [each for each in call(host.socket, "operation.list", {})
                    if each["kind"] == "migrate" and each["state"] != "done"]
    assert "root process doesn't answer" in migration["error"]["message"], migration

    clock.sleep(100)
    assert running_on(host) == {"e-1"}
    must(world, host, "migrate e-1 host2")
