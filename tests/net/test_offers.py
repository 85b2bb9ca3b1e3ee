#!/usr/bin/env python3
"""A guest's agent is offered memory only while its host can deliver."""
import contextlib
import glob
import os
import signal
import subprocess
import time

from harness import main, test
from lab import Lab, wait_for

WITHDRAWN = "0 until_ms=0"
KB = 512 << 10
lab = Lab(hosts=2, memory=8192, settings={"mode": "auto", "evaluation-period": 1, "migration-bandwidth": 1})
host, other = lab.hosts


def report():
    """Plays an agent that stops the whole guest, and returns the offer."""
    zeros = "swap_used_kb steal_ms cache_kb active_kb rise_kb read_kb refault_kb swap_in_kb stall_ms kills".split()
    host.sim(f"outside web {KB} v=1 seq={int(time.monotonic() * 1000)} total_kb={KB} available_kb={KB // 2} "
             f"free_kb={KB // 2} limit_kb={host.sim('offer web').split()[0]} hold_scope=3 "
             + " ".join(f"{word}=0" for word in zeros))
    return host.sim("offer web")


def stored():
    path, = glob.glob(f"{host.dir}/sim/guests/*.offer")
    with open(path) as f:
        return f.read()


def wait_for_offer():
    wait_for("an offer", lambda: report().startswith(f"{4 * KB} until_ms="))


@test
def renewed():
    """an offer is renewed from later reports"""
    with open(f"{host.dir}/sim/host.conf", "a") as f:
        f.write("stream=256\n")
    lab.form()
    lab.guest(host, "web", bridge=host.json("env", "create", "lab")["bridge"], memory=512, maxmem=2048,
              reporter="outside")
    wait_for_offer()
    first = report()
    wait_for("a renewal", lambda: report() not in (first, WITHDRAWN))


@test
def migration():
    """it is withdrawn during a migration, and back when that has failed"""
    lab.spawn(host.ns, host.program, "-c", host.conf, "migrate", "web", other.name,
              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    wait_for("it is withdrawn", lambda: report() == WITHDRAWN)
    other.stop()
    wait_for_offer()


@test
def hanging():
    """it is withdrawn while the peer hangs"""
    peer = host.pid_of("peer-child")
    os.kill(peer, signal.SIGSTOP)
    try:
        wait_for("it is withdrawn", lambda: report() == WITHDRAWN)
    finally:
        os.kill(peer, signal.SIGCONT)
    wait_for_offer()


@test
def stopped():
    """it is withdrawn when Violin stops"""
    host.stop()
    assert stored() == WITHDRAWN
    host.start()
    wait_for_offer()


@test
def killed():
    """what a killed Violin has left is withdrawn at the next start"""
    pids = host.pids()
    for number in signal.SIGSTOP, signal.SIGKILL:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
    host.stop()
    assert stored() != WITHDRAWN
    host.start()
    assert stored() == WITHDRAWN


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
