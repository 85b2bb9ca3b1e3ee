"""migrate_samples.py: the files that the cases of bench_migrate.py need: samples, and two dumps that are derived."""
import contextlib
import os
import random
import shutil
import subprocess

from migrate_cases import BUSY, BUSY_BYTES, RANDOM, TOPPED_UP
from real_memory import MIB, PAGE

MAKER = os.path.join(os.path.dirname(os.path.abspath(__file__)), "memory_samples.sh")
RANDOM_MIB = 512


def changing_pages(dumps):
    """The numbers of the pages in which these files differ."""
    with contextlib.ExitStack() as stack:
        files = [stack.enter_context(open(path, "rb")) for path in dumps]
        return [n for n in range(os.path.getsize(dumps[0]) // PAGE) if len({f.read(PAGE) for f in files}) > 1]


def write_random(path):
    with open(path, "wb") as f:
        f.writelines(os.urandom(MIB) for _ in range(RANDOM_MIB))
        os.fsync(f.fileno())


def write_topped_up(path, dumps):
    """The last dump, in which further pages have changed until BUSY_BYTES have: each in the same bits as a real one."""
    def page(f, n):
        return int.from_bytes(os.pread(f.fileno(), PAGE, n * PAGE), "little")

    rng = random.Random(1)
    changed = changing_pages(dumps)
    others = sorted(set(range(os.path.getsize(dumps[0]) // PAGE)) - set(changed))
    rng.shuffle(others)
    missing = BUSY_BYTES // PAGE - len(changed)

    shutil.copyfile(dumps[-1], path)
    with open(dumps[0], "rb") as first, open(dumps[-1], "rb") as last, open(path, "r+b") as out:
        while missing > 0 and others:
            real = rng.choice(changed)
            if bits := page(first, real) ^ page(last, real):
                n = others.pop()
                os.pwrite(out.fileno(), (page(last, n) ^ bits).to_bytes(PAGE, "little"), n * PAGE)
                missing -= 1
        os.fsync(out.fileno())


def provide(cases, samples, folder):
    """Fills the folder with what these cases need. Samples that are missing are made first."""
    names = {name for c in cases for g in c.guests for name in (*g.dumps, g.disk, c.image)} - {""}
    real = names - {RANDOM, TOPPED_UP}
    if not all(os.path.exists(os.path.join(samples, name)) for name in real):
        subprocess.run([MAKER, samples, *sorted({name.split(".")[0] for name in real} - {"root"})], check=True)

    for name in real:
        os.symlink(os.path.join(samples, name), os.path.join(folder, name))
    if RANDOM in names:
        write_random(os.path.join(folder, RANDOM))
    if TOPPED_UP in names:
        write_topped_up(os.path.join(folder, TOPPED_UP), [os.path.join(folder, name) for name in BUSY.dumps[:-1]])
