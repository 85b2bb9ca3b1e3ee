"""blocks.py: a guest's own view of its disk, as blocks.c tells it at the guest's console."""
import os, re, struct, time

from facts import wait_for


def mixed(x, ones=2**64 - 1):
    x &= ones
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9 & ones
    x = (x ^ x >> 27) * 0x94d049bb133111eb & ones
    return x ^ x >> 31


def with_zeros(table, mib, grown_mib):
    """What a disk's hash becomes when zeros are added at its end."""
    digest = int(table, 16)
    for block in range(mib * 256, grown_mib * 256):
        digest = (mixed(digest) + block) % 2**64
    return f"{digest:016x}"


def full_disk(folder, mib):
    """Returns the name of a file in the folder in which each block holds write 1. A disk of zeros wouldn't be sent."""
    path = f"{folder}/blocks-{mib}.img"
    if not os.path.exists(path):
        with open(path + ".new", "wb") as f:
            for block in range(mib * 256):
                rest = (mixed(block * 0x9e3779b97f4a7c15 + 1 + i * 0x100000001) for i in range(3, 512))
                f.write(struct.pack("<512Q", 0x76696f6c696e0001, block, 1, *rest))
        os.rename(path + ".new", path)
    return os.path.basename(path)


def inside(host, name, script, pattern, seconds=300):
    """Runs a script in the guest by its console; what its log then says that the pattern fits."""
    mark = f"mark-{time.monotonic_ns()}"
    host.type(name, f"echo {mark[:4]}''{mark[4:]}; {script}")
    return wait_for(f"{name}: {script}", lambda: re.search(rf"{mark}\s(?:.*?){pattern}", host.guest_log(name), re.S), seconds)


def verified(host, name="writer", device="xvda"):
    """Every block is read: how many there are. None may be bad, none of its reads and writes may have failed."""
    m = inside(host, name, "kill -USR1 $(pidof blocks)", rf"{device}: verified (\d+) (\d+) (\d+) (\w+)")
    blocks, bad, errors = (int(x) for x in m.groups()[:3])
    assert (bad, errors) == (0, 0), f"{bad} bad blocks of {blocks}, {errors} I/O errors"
    return blocks


def rests(host, name="writer", device="xvda"):
    """No writes any more, what was written is flushed: a hash of the table."""
    return inside(host, name, "kill -USR2 $(pidof blocks)", rf"{device}: rests (\w+)").group(1)


def goes_on(host, name="writer", device="xvda"):
    inside(host, name, "kill -USR2 $(pidof blocks)", rf"{device}: goes on")


def begun(host, name, device="xvda"):
    """What the writer found on its disk when it started last: (blocks that hold a write, bad ones, the table's hash)."""
    found = re.findall(rf"{device}: begins \d+ (\d+) (\d+) (\w+)", host.guest_log(name))
    return found and (int(found[-1][0]), int(found[-1][1]), found[-1][2])


def writes(host, name="writer", device="xvda"):
    """Lines of `wrote`: (writes since the start, errors, the longest of them in ms)."""
    return [tuple(int(x) for x in m) for m in re.findall(rf"{device}: wrote (\d+) (\d+) (\d+)", host.guest_log(name))]


def goes_on_writing(host, name="writer"):
    n = len(writes(host, name))
    wait_for(f"{name} writes on {host.name}", lambda: len(writes(host, name)) >= n + 3, 240)
