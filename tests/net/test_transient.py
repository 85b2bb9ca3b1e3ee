#!/usr/bin/env python3
"""Commands wait for an obstacle that goes away by itself, such as a kernel that is still being made an image."""
import os
import signal
from concurrent.futures import ThreadPoolExecutor, wait

from harness import main, needs, test
from lab import Lab, wait_for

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
abroad.violin("federate", h1.json("federate", "--card")["card"], *"--guests 4 --memory 2048 --cpu 400".split())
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
