#!/usr/bin/env python3
"""Commands wait for an obstacle that goes away by itself, such as a kernel that is still being made an image."""
import os
import signal
from concurrent.futures import ThreadPoolExecutor, wait

from harness import main, needs, test
from lab import Lab, call, wait_for

KERNEL_SIZE = 48 << 20  # its copy has a low priority, and must end within the 20 s that a command waits

lab = Lab(hosts=3, memory=4096, settings={"mode": "observe"})
h1, h2, abroad = lab.hosts
for h, domain in (h1, "earth"), (abroad, "venus"):
    h.violin("init", "--domain", domain, "--host", h.name)
    h.start()
h2.violin("join", "--host", h2.name, h1.json("invite")["token"])
h2.start()
lab.wait_members(2, [h1, h2])
h1.violin("federate", abroad.json("federate", "--card")["card"])
abroad.violin("federate", h1.json("federate", "--card")["card"], *"--guests 6 --memory 2048 --cpu 600".split())
bridges = {env: h1.json("env", "create", env)["bridge"] for env in ("local", "roaming")}


def start_with_new_kernel(name, env="local"):
    with open(path := os.path.join(h1.dir, name), "w") as f:
        f.write(name)
        f.truncate(KERNEL_SIZE)
    os.chmod(path, 0o644)
    lab.guest(h1, name, bridge=bridges[env], memory=64, used=32, **{"kernel-file": path})
    wait_for("it is listed", lambda: name in [g["name"] for g in h1.json("guests")], every=0.02)


@test
def migrate_waits():
    """with a destination, and without"""
    for name, *to in ("first", h2.name), ("second",):
        start_with_new_kernel(name)
        h1.violin("migrate", name, *to, timeout=240)
        assert lab.where(name) == [h2]


@test
@needs()
def guest_set_waits():
    start_with_new_kernel("resized")
    h1.violin("guest", "set", "resized", "--memory", "128", timeout=240)
    assert [g["target_mib"] for g in h1.json("guests") if g["name"] == "resized"] == [128]


@test
@needs()
def env_move_leaves_no_guest_behind():
    lab.guest(h1, "ready", bridge=bridges["roaming"], memory=64, used=32)
    h1.violin("env", "allow", "roaming", "venus")
    wait_for("it fits", lambda: h1.json("explain", "roaming")["domains"][0]["fits"], 120)
    start_with_new_kernel("late", "roaming")
    h1.violin("env", "move", "roaming", "venus", timeout=400)
    assert lab.where("ready") == lab.where("late") == [abroad]


def representative_and_other():
    names = {h.json("domains").get("representative") for h in (h1, h2)}
    return (h1, h2) if names == {h1.name} else (h2, h1) if names == {h2.name} else None


def move_beside_migration(env, *options):
    """Moves two guests abroad while the migration of one of them waits for its destination's first answer."""
    names = [env + "-1", env + "-2"]
    bridge = h1.json("env", "create", env)["bridge"]
    h1.violin("env", "allow", env, "venus")
    wait_for("host2 knows it", lambda: env in [e["name"] for e in h2.json("env", "list")], 30)
    source, other = wait_for("both name one representative", representative_and_other, 60)
    for name in names:
        lab.guest(source, name, bridge=bridge, memory=64, used=32)
    wait_for("they may migrate", lambda: set(names) <= {g["name"] for g in source.json("guests") if g["movable"]}, 30)
    wait_for("it fits", lambda: source.json("explain", env)["domains"][0]["fits"], 120)

    def is_offered():
        return any(f"{names[0]} to {other.name}: offered" in e["text"] for e in source.json("events"))

    slow = other.pid_of("peer-child")
    with ThreadPoolExecutor(1) as pool:
        os.kill(slow, signal.SIGSTOP)
        try:
            migration = pool.submit(source.violin, "migrate", names[0], other.name, *options, check=False)
            wait([migration], timeout=0.5)
            # The command would first wait for the stopped host.
            move = call(source.socket, "env.move", {"name": env, "domain": "venus"})
            wait_for("the source no longer waits for the answer", lambda: migration.done() or is_offered(), 60)
        finally:
            os.kill(slow, signal.SIGCONT)

    def result():
        shown = call(source.socket, "env.move.show", {"id": move["id"]})
        return shown["over"] and shown
    shown = wait_for("the move is over", result, 240)
    assert [lab.where(name) for name in names] == [[abroad]] * 2, shown


@test
@needs()
def env_move_waits_for_a_beginning_migration():
    """and then takes the guest from its new host"""
    move_beside_migration("begun")


@test
@needs()
def env_move_keeps_its_guests():
    """like the policy, `--force` asks the destination before it begins the migration"""
    move_beside_migration("forced", "--force")


@test
@needs()
def questions_to_all_hosts_take_turns():
    """they pile up while a host is slow"""
    lines = ["guests --all", "explain local", "history", "env protection"] * 7
    slow = h2.pid_of("peer-child")
    with ThreadPoolExecutor(len(lines)) as pool:
        os.kill(slow, signal.SIGSTOP)
        try:
            asked = [pool.submit(h1.violin, *line.split(), check=False) for line in lines]
            wait(asked, timeout=1)
        finally:
            os.kill(slow, signal.SIGCONT)
    assert not (failed := {a.result().stderr for a in asked if a.result().returncode}), failed


with lab:
    main()
