#!/usr/bin/env python3
"""A protected guest runs on while its host builds a large guest, and while the disk of its `state-dir` stalls.
A witness that can't write doesn't count."""
import os
import signal
import socket

from advice import configure
from harness import main, part, test
from lab import Lab, run, wait_for
from mortal import events, guests_of, running_on, stays

TENURE = 8
LONG = 3 * TENURE  # a takeover would be over by then
EPOLL = ("232", "281", "441")  # system calls of x86-64

lab = Lab(hosts=3, settings={"protect-tenure": TENURE, "settle-time": 0})
h1, h2, h3 = lab.hosts
STATE = f"{h1.dir}/state"


def holds():
    return [g for g in h1.json("env", "protection")["guests"] if g["holds"]] and not h1.status()["warnings"]


def protect():
    lab.form()
    lab.guest(h1, "dear", bridge=h1.json("env", "create", "shop")["bridge"])
    wait_for("its host sees it", lambda: h1.json("guests"))
    h1.violin("env", "protect", "shop", "--wait", timeout=180)
    wait_for("it is protected", holds, 120)


def own_disk(h):
    run("truncate", "-s", "128M", image := f"{h.dir}/system.img")
    run("mkfs.ext4", "-q", "-m", "0", "-E", "nodiscard", image)
    run("mount", "-o", "loop", image, state := f"{h.dir}/state")
    os.rmdir(f"{state}/lost+found")
    os.chmod(state, 0o700)
    return state


def runs_on(seconds):
    stays("it runs on its host alone", lambda: [h for h in lab.hosts if "dear" in running_on(h)] == [h1], seconds)


def was_left_alone(before):
    wait_for("it is protected as before", holds, 120)
    assert guests_of(h1)["dear"]["domid"] == before and not [e for e in events(h1) if "are paused" in e]


@test
def the_agent_builds_a_large_guest():
    """its event loop stands still meanwhile"""
    protect()
    domid = guests_of(h1)["dear"]["domid"]
    with socket.socket(socket.AF_UNIX) as s:
        s.connect(f"{h1.dir}/sim/sim.sock")
        s.sendall(f"stall {LONG + 2 * TENURE}\n".encode())
        wait_for("that is named", lambda: "the root process doesn't answer" in str(h1.status()["warnings"]))
        runs_on(TENURE)
        assert s.recv(99).startswith(b"ok")
    was_left_alone(domid)


def freeze_between_writes():
    peer = h1.pid_of("peer-child")

    def stopped_in_epoll():
        os.kill(peer, signal.SIGCONT)
        h1.status()
        os.kill(peer, signal.SIGSTOP)
        wait_for("it is stopped", lambda: "(stopped)" in run("cat", f"/proc/{peer}/status").stdout)
        return run("cat", f"/proc/{peer}/syscall").stdout.split()[0] in EPOLL
    wait_for("the peer waits for events", stopped_in_epoll)
    run("fsfreeze", "--freeze", STATE)
    os.kill(peer, signal.SIGCONT)


part("disk")


@test
def the_system_disk_stalls():
    """that is named, and the history has what happened meanwhile"""
    own_disk(h1)
    protect()
    domid = guests_of(h1)["dear"]["domid"]

    freeze_between_writes()
    h1.violin("mode", "auto", check=False, timeout=60)
    h1.violin("pause", "--for", "2h", timeout=60)
    wait_for("it is named", lambda: "its disk stalls" in str(h1.status()["warnings"]))
    runs_on(LONG)
    run("fsfreeze", "--unfreeze", STATE)
    was_left_alone(domid)
    assert "mode is now auto" in h1.violin("history").stdout

    h1.stop()
    h1.start()
    assert h1.json("todo")["mode"] == "paused"


part("witness")


@test
def a_witness_cannot_write():
    """its disk is full, or stalls: a takeover wouldn't work, so the guest isn't called protected"""
    def named():
        return "its witness host3 can't write" in str(h1.status()["warnings"])
    state = own_disk(h3)
    configure(h3, 'hypervisor = "none"')
    protect()

    run("dd", "if=/dev/zero", f"of={state}/ballast", "bs=64k", check=False)
    wait_for("the guest's host names it", named, 120)
    os.unlink(f"{state}/ballast")
    wait_for("it is protected again", holds, 120)

    run("fsfreeze", "--freeze", state)
    wait_for("the guest's host warns", lambda: "dear would not outlive" in str(h1.status()["warnings"]), 120)
    run("fsfreeze", "--unfreeze", state)
    wait_for("it is protected again", holds, 120)
    assert "dear" in running_on(h1)


with lab:
    try:
        main()
    finally:
        for folder in filter(os.path.ismount, (f"{h.dir}/state" for h in lab.hosts)):
            run("fsfreeze", "--unfreeze", folder, check=False)
            run("umount", "--lazy", folder)
