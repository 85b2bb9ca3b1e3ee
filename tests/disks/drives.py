"""What happens to a drive below LVM and Violin. Its medium is a file."""
import contextlib
import os
import subprocess

from action_cases import sh

BLOCK, MIB = 4096, 1 << 20


def place_of(medium, block):
    """The first byte at which the medium has this block, or None."""
    with open(medium, "rb", buffering=0) as f:
        for first in range(0, os.path.getsize(medium), MIB):
            data = f.read(MIB)
            for at in range(0, len(data), BLOCK):
                if data.startswith(block, at):
                    return first + at


def overwrite(medium, at, data=bytes(BLOCK)):
    with open(medium, "r+b", buffering=0) as f:
        os.pwrite(f.fileno(), data, at)
        os.fsync(f)


def load(drive, *table):
    lines = "\n".join(table)
    sh(f"echo '{lines}' | dmsetup load {drive} && dmsetup resume --nolockfs {drive}")


@contextlib.contextmanager
def bad_block(drive, at):
    """Its reads fail until it is written to, as on a drive that has spare sectors. The drive's table is linear."""
    sound = subprocess.check_output(["dmsetup", "table", drive], text=True).strip()
    _, sectors, _, below, _ = sound.split()
    first, end = at // 512, (at + BLOCK) // 512

    sh("modprobe -d /run/kernel dm-dust")
    load(drive, f"0 {first} linear {below} 0", f"{first} {end - first} dust {below} {first} {BLOCK}",
         f"{end} {int(sectors) - end} linear {below} {end}")
    sh(f"dmsetup message {drive} {first} addbadblock {at // BLOCK} && dmsetup message {drive} {first} enable")
    yield
    load(drive, sound)
