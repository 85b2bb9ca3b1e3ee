"""What a host has stored, for tests that a command changes nothing."""
import contextlib
import sqlite3
from pathlib import Path

from lab import call

# These kinds of peer/base/store.h change as time passes: where peers are, ages, load, usage, and what receivers say.
BY_THEMSELVES = 1, 19, 21, 27, 77, 78, 79, 101, 102, 112
LOG_OF_OPERATIONS = 91


def stored(host):
    """Its other records, the journal of its migrations, its images and its disks."""
    with contextlib.closing(sqlite3.connect(f"file:{host.dir}/state/violin.db?mode=ro", uri=True, timeout=30)) as db:
        rows = db.execute(f"SELECT * FROM records WHERE kind NOT IN {(*BY_THEMSELVES, LOG_OF_OPERATIONS)}").fetchall()
        rows += db.execute("SELECT * FROM journal").fetchall()
    files = [path for pattern in ("**/images/*", "sim/disks/*.img") for path in Path(host.dir).glob(pattern)]
    return {*rows, *files, *(disk["id"] for disk in call(host.socket, "disk.list", {})["disks"])}


@contextlib.contextmanager
def unchanged(*hosts):
    before = [stored(host) for host in hosts]
    yield
    for host, had in zip(hosts, before):
        changes = had ^ stored(host)
        assert not changes, f"{host.name} has changed {changes}"
