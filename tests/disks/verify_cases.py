"""Disks that differ from their standby copies, for `make check-disk-verify`. They are played as action_cases.py is."""
import contextlib
import mmap
import os
import threading

import drives
import failure_cases
from action_cases import FILE, agents, ask, content, copy_on, lose_standby, main, put, refused, test
from drives import BLOCK
from failure_cases import payroll_becomes_zeros, payroll_sector

PAYROLL = 1024  # its block


@contextlib.contextmanager
def hot_block(device, block):
    """The guest writes two contents in turn without a rest, so the copies rarely look the same."""
    ends = threading.Event()

    def write():
        with open(os.open(device, os.O_RDWR | os.O_DIRECT), "wb") as guest, mmap.mmap(-1, BLOCK) as data:
            while not ends.is_set():
                data[0] ^= 1
                os.pwrite(guest.fileno(), data, block * BLOCK)

    (writer := threading.Thread(target=write, daemon=True)).start()
    yield
    ends.set()
    writer.join()


@test
def writes_are_no_difference():
    """nor does a repair beside them undo one"""
    device = failure_cases.start()
    assert "no whole standby copy" in refused("verify 0")
    ask("delay 0 5", "protect 0")
    with hot_block(device, PAYROLL + 1):
        assert [ask("verify 0") for _ in range(8)] == [""] * 8
    put(device, "october", 4 * PAYROLL, 4)
    drives.overwrite(failure_cases.DRIVE, drives.place_of(failure_cases.DRIVE, b"october\n" * 512))
    with hot_block(device, PAYROLL + 1):
        assert ask("verify 0") == f"{PAYROLL}+1" and ask("verify 0 primary") == f"{PAYROLL}+1:primary"
    assert b"october" in content(device) and content(device) == content(copy_on(1))


@test
def a_difference_ends_the_shortcuts():
    """The common snapshot has the damage, too."""
    was = content(failure_cases.start())
    ask("migrate 0", "protect 1")
    payroll_becomes_zeros()
    assert ask("verify 1") == f"{PAYROLL}+1"
    assert content(ask("step 1 release", "step 0 discard", "migrate 1")) == was


@test
def an_unreadable_block_is_repaired():
    """but not against the operator's word, and the repair isn't taken for another program's write"""
    device = failure_cases.start()
    ask("protect 0")
    put(device, "october", 4 * PAYROLL, 4)
    was = content(device)
    with drives.bad_block("pva", drives.place_of(failure_cases.DRIVE, b"october\n" * 512)):
        assert ask("verify 0 standby") == f"{PAYROLL}+1"
        assert ask("verify 0") == f"{PAYROLL}+1:primary"
    assert content(device) == was == content(copy_on(1))
    lose_standby()
    assert ask("list 0", "protect 0") == "no hashes"


@test
def a_bad_block_that_a_snapshot_shares():
    """The pool would read the block in order to copy its chunk, unless all of that is written."""
    was = content(failure_cases.start())
    ask("protect 0")
    with drives.bad_block("pva", payroll_sector() * 512):
        assert ask("verify 0") == f"{PAYROLL}+1:primary"
        assert content(copy_on(0)) == was == content(copy_on(1))


@test
def a_disk_that_ends_inside_a_block():
    put(FILE, "january", kib=1025)
    agents()
    ask(f"adopt 0 {FILE}", "start 0", "protect 0")
    with open(FILE, "r+b", buffering=0) as storage:
        os.pwrite(storage.fileno(), b"x", 1025 * 1024 - 1)
        assert ask("verify 0 primary") == "256+1:primary" and b"x" not in content(FILE)


if __name__ == "__main__":
    main()
