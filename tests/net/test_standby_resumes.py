#!/usr/bin/env python3
"""A restart of Violin costs a protected guest's standby only what was written meanwhile.

The kernel counts the bytes that each agent reads. The third host is only a witness, so the standby stays the same."""
import glob
import os
import signal
from pathlib import Path

from harness import main, test
from lab import Lab, wait_for
from mortal import events, running_on

MIB = 64
lab = Lab(hosts=3, memory=4096, settings={"protect-tenure": 8, "settle-time": 0, "mode": "observe"},
          conf=lambda n: {"hypervisor": "none"} if n == 3 else {})
owner, standby = lab.hosts[:2]


def image_of(h):
    (path,) = glob.glob(f"{h.dir}/sim/disks/*.img")
    return path


def reading(h):
    """The agent's process, and the bytes that it has read."""
    pid = h.pid_of("agent")
    with open(f"/proc/{pid}/io") as f:
        return pid, int(f.readline().removeprefix("rchar:"))


def times_in_sync():
    return sum("is in sync" in line for line in events(owner))


def is_mirrored():
    return [d["state"] for d in owner.json("disk", "list")["disks"]] == [f"true copy, mirrored to {standby.name}"]


def mib_read_for(trouble):
    """By the owner's agent and by the standby's, until both copies are the same again."""
    owner.sim("load db-1 writes=4")
    before, times = dict(map(reading, (owner, standby))), times_in_sync()
    trouble()
    wait_for("it has caught up", lambda: times_in_sync() > times and is_mirrored(), 180)
    mib = [(read - before.get(pid, 0)) / (1 << 20) for pid, read in map(reading, (owner, standby))]
    print(f"      of {MIB} MiB, the owner has read {mib[0]:.1f} and the standby {mib[1]:.1f}")

    owner.sim("load db-1 writes=0")
    wait_for("all bytes are the same",
             lambda: Path(image_of(owner)).read_bytes() == Path(image_of(standby)).read_bytes())
    return mib


def restart(h, meanwhile=lambda: None):
    h.stop(seconds=60)
    meanwhile()
    h.start()


@test
def protect():
    """the disk has no holes, which wouldn't be read"""
    global owner, standby
    lab.form()
    with open(kernel := os.path.join(owner.dir, "vmlinuz"), "w") as f:
        f.write("a kernel")
    owner.violin("image", "add", kernel)
    wait_for("load is known", lambda: sum("memory_free_mib" in m for m in owner.json("members")) >= 2, 60)
    owner.violin("env", "create", "db", "--guests", "1", "--kernel", "vmlinuz", "--memory", "64", "--disk", f"{MIB}M",
                 timeout=180)
    if running_on(standby):
        owner, standby = standby, owner
    with open(image_of(owner), "r+b") as f:
        f.write(os.urandom(MIB << 20))
    owner.violin("env", "protect", "db", "--disks", "--wait", timeout=180)
    wait_for("it is mirrored", is_mirrored, 60)


@test
def the_owner_is_restarted():
    """as for an upgrade"""
    assert max(mib_read_for(lambda: restart(owner))) < MIB / 2


@test
def the_owners_agent_is_killed():
    """while the guest writes"""
    assert max(mib_read_for(lambda: os.kill(owner.pid_of("agent"), signal.SIGKILL))) < MIB / 2


@test
def the_standby_is_restarted():
    """the guest writes on without it"""
    assert max(mib_read_for(lambda: restart(standby))) < MIB / 2


@test
def the_standby_has_rebooted():
    """it has lost a write from its cache, which only the hashes find"""
    def reboot():
        os.unlink(image_of(standby).removesuffix("img") + "note")
        with open(image_of(standby), "r+b") as f:
            f.write(bytes(1 << 20))
    assert min(mib_read_for(lambda: restart(standby, reboot))) >= MIB


if __name__ == "__main__":
    with lab:
        main()
