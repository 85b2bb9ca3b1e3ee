#!/usr/bin/env python3
"""The guests and grants in the store of a release (RELEASED=PROGRAM) stay, also if the host fails during their
conversion. It needs the program of `make faults`."""
import contextlib
import os
import sqlite3
import subprocess
from pathlib import Path

from harness import main, test
from lab import ROOT, Lab, run, wait_for
from mortal import guests_of, kill, running_on
from releases import HOST_BY_HOST, RELEASED, form, release_offers, upgrade
from sshd import make_key

KEPT, MOVED, GUEST = 30, 33, 36  # enum store_kind
lab = Lab(hosts=2, settings={"settle-time": 0})
h1, h2 = lab.hosts
h1.program = h2.program = RELEASED
form(lab)
HAS_GRANTS = release_offers("--owner", "env", "grant")


def stored():
    """The format of host1's store, and its guests' rows."""
    with contextlib.closing(sqlite3.connect(f"{h1.dir}/state/violin.db")) as db:
        rows = db.execute("SELECT kind, key, value FROM records WHERE kind IN (?, ?, ?)", (KEPT, MOVED, GUEST))
        return db.execute("PRAGMA user_version").fetchone()[0], rows.fetchall()


def make(env):
    h1.order(*f"env create {env} --guests 1 --kernel vmlinuz --memory 64 --disk 1M".split())
    if f"{env}-1" not in guests_of(h1):
        migrate(h2, f"{env}-1", h1)


def migrate(source, guest, to):
    wait_for(f"{guest} migrates", lambda: source.violin("migrate", guest, to.name, timeout=120), 120)
    wait_for("it has left", lambda: guest not in guests_of(source))


@test
def the_release_keeps_guests():
    """made ones that run and are stopped, one of `xl` that has come, and one that has left"""
    Path(lab.dir, "vmlinuz").write_text("a kernel")
    for h in lab.hosts:
        h.violin("image", "add", f"{lab.dir}/vmlinuz")
    wait_for("loads are known", lambda: all("memory_free_mib" in m for m in h1.json("members")), 60)
    make("up")
    make("down")
    h1.order("env", "stop", "down")
    for name, source, to in ("come", h2, h1), ("gone", h1, h2):
        lab.guest(source, name, bridge=h1.json("env", "show", "up")["bridge"], memory=64, used=32)
        migrate(source, name, to)
    if HAS_GRANTS:
        h1.order(*f"env grant up --owner ada --ssh-key {make_key(lab, 'ada')}.pub --max-guests 2".split())


def package_says(violin):
    """What the package's first script refuses on host1, where this is the installed program."""
    Path(lab.dir, "violin").write_text(f"#!/bin/sh\n{violin}\n")
    Path(lab.dir, "violin").chmod(0o755)
    script = Path(ROOT, "deploy/debian/violin.preinst").read_text()
    script = script.replace("/sys/hypervisor", lab.dir).replace("@BEFORE_RELEASE@", "1a2b3c4 5d6e7f8")
    done = run("sh", "-c", script, "preinst", "upgrade", check=False,
               env={**os.environ, "PATH": lab.dir + ":" + os.environ["PATH"]})
    assert done.returncode == bool(done.stderr), done
    return done.stderr


@test
def the_package_refuses_beside_an_older_host():
    """while that is alive; a build from before the latest release counts as older"""
    installed = f'{RELEASED} -c {h1.conf} "$@"'
    said = package_says(installed)
    if HOST_BY_HOST:
        assert not said, said
        for version, is_refused in ("0.7.0+5d6e7f8", True), ("0.7.0+53778e4", False), ("0.10.0+9999999", False):
            said = package_says(f"""{installed} | sed 's/"0.7.0"/"{version}"/g'""")
            assert (f"host2 ({version})" in said) == bool(said) == is_refused, said
    else:
        assert "host2 (" in said and "host1" not in said and "systemctl stop violin" in said, said

    h2.stop()
    wait_for("a stopped host doesn't count", lambda: not package_says(installed))
    h1.stop()
    assert not package_says(installed)


def fail_during_the_conversion():
    """Nothing is converted then."""
    before = stored()
    offline = run(lab.program, "-c", h1.conf, "leftovers", check=False)
    assert offline.returncode == 1 and "start Violin once" in offline.stderr, offline
    h1.proc = subprocess.Popen(["ip", "netns", "exec", h1.ns, lab.program, "-c", h1.conf, "peer"],
                               stderr=subprocess.DEVNULL, start_new_session=True,
                               env={**os.environ, "VIOLIN_FAULT": "store.converting:stop"})
    wait_for("it is in the midst of it", Path(h1.dir, "state", "fault-done").exists, 60)
    kill(h1)
    assert stored() == before


@test
def the_host_starts_its_guests():
    """after a power cut, which interrupts the conversion if there is one"""
    before = stored()
    if before[0] == 1:
        fail_during_the_conversion()
    for pattern in "guests/*", "boot*":
        for path in Path(h1.dir, "sim").glob(pattern):
            path.unlink()

    upgrade(*lab.hosts)
    has_migrated = any(kind != KEPT for kind, _, _ in before[1])  # the first release kept no such guests
    wait_for("they run again", lambda: running_on(h1) == ({"up-1", "come"} if has_migrated else {"up-1"}), 120)
    version, rows = stored()
    assert version == 2 and {row[:2] for row in rows} == {(GUEST, key) for _, key, _ in before[1]}


@test
def they_are_whole():
    """the stopped one starts, and still owns its disk; the other one migrates"""
    h1.order("guest", "start", "down-1")
    migrate(h1, "up-1", h2)
    migrate(h2, "up-1", h1)
    h1.order("guest", "stop", "down-1")
    h1.order("guest", "remove", "down-1", "--yes")
    wait_for("its disk is deleted", lambda: [d["name"] for d in h1.json("disk", "list")["disks"]] == ["up-1-xvda"])


def the_grant_stays():
    """one without a list of guests covers all of them, until the operator chooses"""
    def grant(h):
        return h.json("env", "show", "up")["grant"]

    for h in lab.hosts:
        assert (grant(h)["owner"], grant(h)["max_guests"]) == ("ada", 2), grant(h)
        assert grant(h).get("all_guests", False) != release_offers("--include", "env", "grant"), grant(h)
    h1.order("env", "grant", "up", "--include", "come")
    wait_for("the choice counts", lambda: not any(grant(h).get("all_guests") for h in lab.hosts))


def the_release_refuses_the_converted_store():
    """and leaves it whole, so that the upgrade can be installed again"""
    h1.stop()
    before = stored()
    said = Path(lab.dir, "refusal")
    with said.open("w") as log:
        h1.proc = subprocess.Popen(["ip", "netns", "exec", h1.ns, RELEASED, "-c", h1.conf, "peer"],
                                   stderr=log, start_new_session=True)
    wait_for("it refuses", lambda: "written by a later violin" in said.read_text(), 60)
    kill(h1)  # the first release doesn't end by itself
    assert stored() == before

    h1.start()
    wait_for("it still keeps its guest", lambda: h1.violin("guest", "stop", "up-1"))


if HAS_GRANTS:
    test(the_grant_stays)
if stored()[0] == 1:
    test(the_release_refuses_the_converted_store)

if __name__ == "__main__":
    with lab:
        main()
