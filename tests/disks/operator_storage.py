"""The random operator's storage has a bad day: it stalls, LVM refuses, pools are repaired, and copies are damaged.

Damage that has left a trace must never reach the guest, and a verification must find the rest."""
import contextlib
import os
import threading
import time

import drives
from action_cases import answer_to, ask, sh
from operator_world import BLOCK, LASTING, MIB, action, is_pooled, is_raw, is_volume, read, store

SIDES = "primary", "standby"
REPAIR = """lvconvert -y --repair {0}/violin --config \
    'global{{thin_repair_executable="/usr/local/sbin/thin_repair" thin_dump_executable=""}}' &&
    lvremove -f {0}/violin_meta0"""


def host_of(world, side):
    return world.owner if side == "primary" else world.other


def write_unique_block(world, block=None):
    """No operator's snapshot has it yet. Returns its number."""
    if block is None:
        block = world.rng.randrange(len(world.data) // BLOCK)
    world.data[block * BLOCK:(block + 1) * BLOCK] = data = world.rng.randbytes(BLOCK)
    world.write_at(data, block * BLOCK)
    os.fsync(world.guest)
    return block


def locate(world, host, block):
    """The medium that has the host's copy of a unique block, and its place there."""
    medium = f"{LASTING}/{host}." + ("pv" if is_volume(world.path_on(host)) else "fs")
    at = drives.place_of(medium, world.data[block * BLOCK:(block + 1) * BLOCK])
    assert at is not None, f"wrong bytes: {medium} lacks the flushed block {block}"
    return medium, at


# ---- verifying

def expect(world, findings, wrong=""):
    found = ask(f"verify {world.owner} {wrong}")
    assert found == findings, f"wrong bytes: the verification finds `{found}` instead of `{findings}`"


@action(4, lambda w: w.guest and w.protected)
def verify_while_the_guest_writes(world):
    wrong = world.rng.choice(["", *SIDES])
    writer = threading.Thread(target=lambda: [world.write(most=4) for _ in range(12)], daemon=True)
    writer.start()
    expect(world, "", wrong)
    writer.join()


@action(6, lambda w: w.guest and w.protected)
def damage_a_copy_silently(world):
    block, side = write_unique_block(world), world.rng.choice(SIDES)
    host = host_of(world, side)
    drives.overwrite(*locate(world, host, block), world.rng.choice([bytes(BLOCK), world.rng.randbytes(BLOCK)]))
    if not is_raw(world.path_on(host)):  # Its server reads through the cache.
        sh(f"dd if={world.path_on(host)} iflag=nocache count=0")

    expect(world, f"{block}+1")
    if world.rng.random() < 0.8:
        expect(world, f"{block}+1:{side}", wrong=side)
    else:
        write_unique_block(world, block)
    expect(world, "")


def sides_on_volumes(world):
    return [side for side in SIDES if is_volume(world.path_on(host_of(world, side)))]


@action(4, lambda w: w.guest and w.protected and sides_on_volumes(w))
def verify_a_bad_block(world):
    block, side = write_unique_block(world), world.rng.choice(sides_on_volumes(world))
    host = host_of(world, side)
    with drives.bad_block(f"drive{host}", locate(world, host, block)[1]):
        expect(world, f"{block}+1:{side}")


# ---- damage that leaves a trace

def share_a_block(world):
    """Between two pools, their common snapshot has it."""
    world.unprotect()
    block = write_unique_block(world)
    world.protect()
    return block


def return_to_the_other_host(world):
    world.rng.choice([world.migrate, world.protect])()
    world.check()
    if world.protected:
        world.take_over()


@action(2, lambda w: w.guest and is_volume(w.path_on(w.owner)))
def fail_over_from_a_bad_block(world):
    """The drive is then rescued with zeros there."""
    block, host = share_a_block(world), world.owner
    medium, at = locate(world, host, block)
    with drives.bad_block(f"drive{host}", at):
        world.check_block(block)
        world.take_over()
    drives.overwrite(medium, at)
    return_to_the_other_host(world)


def repair_the_other_pool(world):
    sh(REPAIR.format("ab"[world.other]))


@action(2, lambda w: w.guest and w.other in w.pools)
def repair_a_pool(world):
    """which has lost a block of the stale copy"""
    block = share_a_block(world)
    world.unprotect()
    if is_pooled(world.path_on(world.other)):
        drives.overwrite(*locate(world, world.other, block))
    world.cut_power(before_activation=repair_the_other_pool, afterwards=return_to_the_other_host)


# ---- work that may fail, but must then change nothing

def succeeds(line):
    verdict, text = answer_to(line)
    if verdict != "ok":
        print("    refused:", text)
    return verdict == "ok"


def try_to_snapshot(world):
    if succeeds(f"snap {world.owner} all,s{world.step}"):
        world.snapshots[f"s{world.step}"] = bytes(world.data)


def try_to_roll_back(world):
    world.roll_back(may_fail=True)


def try_to_protect(world):
    world.unprotect()
    world.protected = succeeds(f"protect {world.owner} placed")
    if not world.protected:
        world.unprotect()


def try_to_migrate(world):
    world.stop()
    world.unprotect()
    if succeeds(f"migrate {world.owner}"):
        world.owner = world.other


def try_to_grow(world):
    world.lose_standby()
    if succeeds(f"grow {world.owner} {len(world.data) + MIB}"):
        world.data += bytes(MIB)


def a_backup_that_must_work(world):
    world.back_up()


def choose_work(world):
    pooled = world.is_in_pool()
    possible = {try_to_protect: True, try_to_migrate: True, a_backup_that_must_work: True,
                try_to_snapshot: pooled and len(world.snapshots) < 3, try_to_roll_back: world.snapshots,
                try_to_grow: pooled and len(world.data) < 6 * MIB}
    work = world.rng.choice([work for work, can in possible.items() if can])
    print("    with", work.__name__)
    return work


def check_afterwards(world):
    if not world.guest:
        world.start()
    world.check_snapshots()


@action(4, lambda w: w.groups)
def stall_a_drive(world):
    work, drive = choose_work(world), f"drive{world.rng.choice(world.groups)}"
    after, seconds = world.rng.uniform(0, 0.7), world.rng.uniform(0.2, 2)

    def stall():
        time.sleep(after)
        sh(f"dmsetup suspend --nolockfs {drive}; sleep {seconds}; dmsetup resume {drive}")

    (storage := threading.Thread(target=stall, daemon=True)).start()
    work(world)
    storage.join()
    check_afterwards(world)


@contextlib.contextmanager
def refusing(programs):
    wrappers = {path: read(path) for path in ("/usr/local/sbin/" + program for program in programs)}

    def replace(path, script):
        store(path + ".new", script)
        os.rename(path + ".new", path)

    for path in wrappers:
        replace(path, b"#!/bin/sh\necho Not today. >&2\nexit 5\n")
    yield
    for path, script in wrappers.items():
        replace(path, script)


@action(4, lambda w: w.groups)
def let_lvm_refuse(world):
    work = choose_work(world)
    tidying = world.rng.choice([[], [], ["lvremove"], ["lvrename"]])
    with refusing(tidying or ["lvcreate", "lvextend"]):
        work(world)

    if tidying:  # A new agent tries again at once.
        ask("close 0", "open 0", "close 1", "open 1", "list 0", "list 1")
        world.lose_standby()
    check_afterwards(world)
