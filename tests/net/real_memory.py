"""real_memory.py: simulated guests whose memory has real bytes and goes in Xen's records (xen/simulated/memory.h).

    dumps = made_up_dumps(lab, "small", pages=2048, changing=256)
    guest = RealGuest(lab, host1, "g", dumps, bridge=bridge, dirty=50)
    with guest.arrives_whole(host1, host2):
        host1.violin("migrate", "g", "host2")"""
import contextlib
import os
import random

PAGE = 4096
MIB = 1 << 20


def made_up_dumps(lab, name, pages=2048, changing=256, seed=1):
    """Writes two dumps, and returns their paths. Of four pages in a row one has zeros, one random bytes, and two have
    text. In the second dump, so many pages differ from the first in 32 bytes."""
    rng = random.Random(seed)
    words = [rng.randbytes(3).hex().encode() for _ in range(50)]

    def text():
        return b" ".join(rng.choices(words, k=PAGE // 6))[:PAGE]

    kinds = (lambda: bytes(PAGE), lambda: rng.randbytes(PAGE), text, text)
    memory = bytearray(b"".join(kinds[page % len(kinds)]() for page in range(pages)))

    paths = [os.path.join(lab.dir, f"{name}.{n}") for n in range(2)]
    for path in paths:
        with open(path, "wb") as f:
            f.write(memory)
        for page in rng.sample(range(pages), changing):
            at = page * PAGE + rng.randrange(PAGE - 32)
            memory[at:at + 32] = rng.randbytes(32)
    return paths


def first_difference(one, other):
    """The offset of the first MiB in which two files differ, or None."""
    with open(one, "rb") as a, open(other, "rb") as b:
        while (chunk := a.read(MIB)) == b.read(MIB):
            if not chunk:
                return None
        return a.tell() - len(chunk)


def give_dumps(lab, name, dumps):
    """Every host of the lab has these files under that name."""
    for h in lab.hosts:
        folder = os.path.join(h.dir, "sim", "dumps", name)
        os.makedirs(folder, exist_ok=True)
        for entry in os.scandir(folder):
            os.unlink(entry.path)
        for n, path in enumerate(dumps):
            os.symlink(os.path.abspath(path), os.path.join(folder, str(n)))


class RealGuest:
    """Its memory begins as the first of the dumps. While it is sent, it writes `dirty` MiB/s to the pages in which they
    differ. The other words are those of Lab.guest()."""

    def __init__(self, lab, host, name, dumps, **words):
        give_dumps(lab, name, dumps)
        self.name = name
        self.mib = max(32, -(-os.path.getsize(dumps[0]) // MIB))
        size = {"memory": self.mib, "maxmem": self.mib, "used": self.mib // 2}
        self.uuid = lab.guest(host, name, **{**size, **words}, dumps=name)["uuid"]

    def memory(self, host):
        """The file that has its memory."""
        return os.path.join(host.dir, "sim", "guests", f"{self.uuid}.memory")

    @contextlib.contextmanager
    def arrives_whole(self, source, destination):
        """After the block, the destination must have every byte that the guest had when it was suspended."""
        kept = self.memory(source) + ".kept"
        os.link(self.memory(source), kept)
        destination.sim(f"reserve uuid={self.uuid} memory={self.mib}")
        try:
            yield
            at = first_difference(kept, self.memory(destination))
            assert at is None, f"the memory of {self.name} differs in the MiB from byte {at} on"
        finally:
            os.unlink(kept)
