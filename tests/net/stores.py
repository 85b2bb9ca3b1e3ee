"""What a host has stored, for tests that a command changes nothing."""
import contextlib
import sqlite3
from pathlib import Path

from lab import call, wait_for

# Kinds of peer/base/store.h
SIGNED_RECORD, LOG_OF_OPERATIONS = 2, 91
# These change as time passes: what other hosts and receivers say of themselves, ages, load and usage,
# the times of jobs, and which guests of `xl` were last seen running.
BY_THEMSELVES = 1, 5, 19, 21, 27, 77, 78, 79, 101, 102, 112, 161, 162, 177, 178


def rows_of(host, table_and_condition):
    with contextlib.closing(sqlite3.connect(f"file:{host.dir}/state/violin.db?mode=ro", uri=True, timeout=30)) as db:
        return frozenset(db.execute(f"SELECT * FROM {table_and_condition}"))


def await_gossip(*hosts):
    """Until these hosts of one domain have the same environments and rules."""
    wait_for("the hosts agree", lambda: len({rows_of(h, f"records WHERE kind = {SIGNED_RECORD}") for h in hosts}) == 1)


def stored(host):
    """Its other records, the journal of its migrations, its images and its disks."""
    records = rows_of(host, f"records WHERE kind NOT IN {(*BY_THEMSELVES, LOG_OF_OPERATIONS)}")
    files = [path for pattern in ("**/images/*", "sim/disks/*.img") for path in Path(host.dir).glob(pattern)]
    disks = [disk["id"] for disk in call(host.socket, "disk.list", {})["disks"]]
    return {*records, *rows_of(host, "journal"), *files, *disks}


@contextlib.contextmanager
def unchanged(*hosts):
    await_gossip(*hosts)
    before = [stored(host) for host in hosts]
    yield
    for host, had in zip(hosts, before):
        changes = had ^ stored(host)
        assert not changes, f"{host.name} has changed {changes}"
