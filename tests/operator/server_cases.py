"""Hosts with sockets, threads and Xen's runqueues. host1 to host3 are at home."""
from pathlib import Path

from burst_cases import reboot
from command import Command
from scripts import SMALL, case, ended, host_of, must
from stage import call, clock, wait_for
from world import knows_all


def equip(world, *hardware):
    for host, line in zip(world.home, hardware):
        Path(host.dir, "sim", "host.conf").write_text(f"memory=8192 dom0=256 stream=0 {line}\n")
        reboot(world, host)
    wait_for("all hosts are back", lambda: all(knows_all(host, world.home) for host in world.home), 120)
    clock.sleep(30)  # They must have heard of each other's sizes.


def total(host, word):
    guests = [dict(pair.split("=", 1) for pair in one.split()) for one in host.sim("list").split(";")]
    return sum(int(guest.get(word, 0)) for guest in guests)


def waits(host):
    before = total(host, "steal_ms")
    clock.sleep(10)
    return total(host, "steal_ms") > before


def warnings(host):
    return " ".join(call(host.socket, "status", {})["warnings"])


@case
def busy_vcpus_get_cpus_of_their_own(world):
    host = world.home[0]
    equip(world, "cpus=48 sockets=2 threads=2", "cpus=2", "cpus=2")
    must(world, host, "mode --domain observe")
    must(world, host, f"env create e --guests 7 --vcpus 6 {SMALL}")
    for n in range(1, 8):
        if (first := host_of(world, f"e-{n}")) is not host:
            must(world, first, f"migrate e-{n} {host.name} --force")
        host.sim(f"load e-{n} cpu=600")

    wait_for("it names the loss", lambda: "runqueues unevenly: use `violin mode auto`" in warnings(host), 120)
    assert "runqueues unevenly" in must(world, host, f"explain {warnings(host).split()[0]}").output
    assert "runqueues unevenly" in ended(world, Command(host, "doctor")).output
    assert waits(host) and total(host, "spread") == 0

    must(world, host, "mode auto")
    wait_for("all are pinned", lambda: total(host, "spread") == 42)
    wait_for("the warning ends", lambda: not warnings(host))
    assert not waits(host)

    must(world, host, "mode observe")
    wait_for("none is pinned", lambda: total(host, "spread") == 0)


@case
def a_lease_counts_page_tables(world):
    """The first host is the best for the guest, and has its memory, but not its page tables."""
    equip(world, "cpus=64 tables", "cpus=4 memory=16384", "cpus=4 memory=16384")
    first = world.home[0]
    mib = int(call(first.socket, "status", {})["load"]["memory_free_mib"]) - 16
    must(world, first, f"env create e --guests 1 --vcpus 16 --kernel vmlinuz --memory {mib}")
    assert host_of(world, "e-1") is not first
