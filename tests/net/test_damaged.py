#!/usr/bin/env python3
"""A start that fails ends with its cause: each file of the state folder is damaged, the peer says so and ends with 78,
and what it advises brings the host back."""
import os
import shutil
import sqlite3

from harness import main, test
from lab import Lab, run, wait_for

lab = Lab(hosts=2)
h1, h2 = lab.hosts
PAGE = 4096


def path(h, name=""):
    return os.path.join(h.dir, "state", name)


def spoil(h, name, at, data):
    with open(path(h, name), "r+b") as f:
        f.seek(at, os.SEEK_END if at < 0 else os.SEEK_SET)
        f.write(data)


def sql(h, statement):
    db = sqlite3.connect(path(h, "violin.db"))
    rows = db.execute(statement).fetchall()
    db.commit()
    db.close()
    return rows


def refuses(h, *words):
    r = h.violin("peer", check=False, timeout=60)
    assert r.returncode == 78 and "of signal" not in r.stderr and all(w in r.stderr for w in words), (words, r)


def is_back(h):
    h.start()
    lab.wait_members(2)


@test
def the_database():
    """damage in any table, an empty file and a later format; the advice leads back with a backup and without"""
    lab.form()
    phrase, backup, whole = (os.path.join(lab.dir, n) for n in ("phrase", "backup", "whole.db"))
    with open(phrase, "w") as f:
        f.write("a long passphrase\n")
    h2.violin("backup", backup, "--passphrase-file", phrase)
    h2.stop()
    shutil.copyfile(path(h2, "violin.db"), whole)
    pages = [1] + [page for page, in sql(h2, "SELECT rootpage FROM sqlite_master")]
    harms = [lambda page=page: spoil(h2, "violin.db", (page - 1) * PAGE, bytes(PAGE)) for page in pages]
    harms += [lambda size=size: os.truncate(path(h2, "violin.db"), size) for size in (0, PAGE + 100)]
    harms += [lambda: sql(h2, "DROP TABLE records")]
    assert len(harms) > 8
    sql(h2, "PRAGMA user_version = 99")
    refuses(h2, "violin.db", "written by a later violin")
    for harm in harms:
        shutil.copyfile(whole, path(h2, "violin.db"))
        harm()
        refuses(h2, "violin.db", "it is damaged", "move its folder away and use `violin restore`", "move the file away")
    os.rename(path(h2, "violin.db"), path(h2, "damaged.db"))
    is_back(h2)
    h2.stop()
    os.rename(path(h2), os.path.join(h2.dir, "damaged"))
    h2.violin("restore", backup, "--passphrase-file", phrase)
    is_back(h2)


@test
def the_certificate():
    """with a new one the host is the same peer, and the first host keeps the authority's key"""
    for h, name, at, advice in ((h2, "cert", -8, "`violin join TOKEN`"),
                                (h1, "authority.pub", 0, "`violin init --domain NAME`")):
        before = h.json("cert")
        h.stop()
        spoil(h, name, at, bytes(8))
        refuses(h, name, "remove `cert`", advice)
        os.truncate(path(h, name), 10)
        refuses(h, name, "remove `cert`", advice)
        os.unlink(path(h, "cert"))
        refuses(h, "in no domain yet")
        if h is h1:
            h.violin("init", "--domain", "lab", "--host", h.name)
        else:
            h.violin("join", "--host", h.name, h1.json("invite")["token"])
        is_back(h)
        assert [h.json("cert")[k] == before[k] for k in ("peer", "authority", "authority_here")] == [True] * 3


@test
def the_key():
    """one that is root's isn't called damaged; with a damaged one the host joins as a new member"""
    h2.stop()
    shutil.chown(path(h2, "key"), "root")
    refuses(h2, "key: Permission denied", "the peer's user")
    shutil.chown(path(h2, "key"), "nobody")
    spoil(h2, "key", 12, bytes(8))
    refuses(h2, "key: can't be read or is damaged", "`violin join --new TOKEN`")
    h2.violin("join", "--new", "--host", h2.name, h1.json("invite")["token"])
    is_back(h2)


@test
def addresses_that_come_late():
    """hosts that had only a container bridge's address at their start give it up"""
    for h in lab.hosts:
        h.stop()
        run("ip", "-n", h.ns, "addr", "flush", "dev", "eth0")
        run("ip", "-n", h.ns, "link", "add", "docker0", "up", "type", "bridge")
        run("ip", "-n", h.ns, "addr", "add", "172.17.0.1/16", "dev", "docker0")
    for h in lab.hosts:
        h.start()
        assert h.status()["address"] == "172.17.0.1:7411"
    for h in lab.hosts:
        run("ip", "-n", h.ns, "addr", "add", f"{h.ip}/24", "dev", "eth0")
    for h in lab.hosts:
        wait_for("both are known at their addresses", lambda h=h: sorted(
            m["address"] for m in h.json("members") if m["state"] == "alive") == [f"{x.ip}:7411" for x in lab.hosts])


@test
def leftovers_has_no_more_rights_than_the_peer():
    """a link in the state folder leads it to no file of root's"""
    h2.stop()
    roots = os.path.join(lab.dir, "roots.db")
    db = sqlite3.connect(roots)
    db.execute("CREATE TABLE other (a)")
    db.close()
    before = open(roots, "rb").read()
    assert h2.violin("leftovers").returncode == 0
    os.unlink(path(h2, "violin.db"))
    os.symlink(roots, path(h2, "violin.db"))
    assert h2.violin("leftovers", check=False).returncode == 1
    assert open(roots, "rb").read() == before


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
