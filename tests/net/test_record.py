#!/usr/bin/env python3
"""A guest's record follows what `xl` does, reaches the standby, and outlives a guest of `xl`."""
import contextlib
import glob
import os
import re
import signal
import sqlite3
from pathlib import Path

from harness import main, needs, part, test
from lab import Lab, call, wait_for
from mortal import guests_of, kill, running_on, signal_all

lab = Lab(hosts=3, cpus=16, memory=4096, settings={"protect-tenure": 8, "settle-time": 0})
files = Path(lab.dir, "files")
files.mkdir(mode=0o755)
for host in lab.hosts:
    with open(host.conf, "a") as conf:
        conf.write(f'disk-adopt = {{"{files}"}}\n')
lab.form(invitation=["--operate"])
h1, h2, h3 = lab.hosts
Path(lab.dir, "vmlinuz").write_text("a kernel")
for host in lab.hosts:
    host.violin("image", "add", f"{lab.dir}/vmlinuz")
wait_for("loads are known", lambda: all("memory_free_mib" in m for m in h1.json("members")), 60)


def order(h, words):
    r = h.order(*words.split())
    return r.stdout + r.stderr


def refusal(h, words):
    r = h.violin(*words.split(), check=False, timeout=120)
    assert r.returncode == 1, r
    return r.stderr


def create(env):
    """Returns the host of its one guest."""
    order(h1, f"env create {env} --guests 1 --kernel vmlinuz --memory 64 --disk 1M --disk 1M")
    return lab.where(f"{env}-1")[0]


def disks(h):
    return {d["name"]: d for d in call(h.socket, "disk.list", {})["disks"]}


def devices(h, guest, kind):
    words = Path(h.dir, "sim", "guests", guests_of(h)[guest]["uuid"]).read_text().split()
    return sorted(w for w in words if w.startswith(kind + "="))


def stored_rows(h):
    with contextlib.closing(sqlite3.connect(f"file:{h.dir}/state/violin.db?mode=ro", uri=True, timeout=30)) as db:
        return [value for value, in db.execute("SELECT value FROM records")]


def found(guest):
    return [(g["host"], g["state"]) for g in call(h3.socket, "locate", {"guest": guest})["found"]]


def standby_of(env, asked=h1):
    (g,) = wait_for("it is protected",
                    lambda: [g for g in call(asked.socket, "protection", {"name": env})["guests"] if g["holds"]], 180)
    return next(h for h in lab.hosts if h.name in g["standbys"])


@test
def xl_changes_a_made_guest():
    """its next start has the name, the disks and the cards; a detached disk outlives it"""
    h = create("office")
    order(h, "disk create data 1M")
    for words in ("rename office-1 wiki", "block-attach wiki data xvdd", "block-detach wiki office-1-xvdb",
                  "network-attach wiki"):
        h.sim(words)
    had = devices(h, "wiki", "disk"), devices(h, "wiki", "mac")
    assert len(had[1]) == 2, had
    wait_for("its record has the card",
             lambda: call(h.socket, "guest.backup", {"guest": "wiki"})["manifest"].count('"shares"') == 2)

    order(h, "env create annex")
    annex = wait_for("it has a bridge", lambda: h.json("env", "show", "annex")["bridge"])
    h.sim(f"network-replug wiki {annex}")
    wait_for("its record has the other network",
             lambda: "annex" in call(h.socket, "guest.backup", {"guest": "wiki"})["manifest"])

    order(h1, "guest stop wiki")
    order(h1, "guest start wiki")
    assert (devices(h, "wiki", "disk"), devices(h, "wiki", "mac")) == had
    assert f"bridge={annex}" in devices(h, "wiki", "bridge")
    order(h1, "env remove office --force")
    wait_for("only its own disk is deleted", lambda: set(disks(h)) == {"data", "office-1-xvdb"})


@test
@needs()
def xl_replaces_a_disk_with_a_file():
    """between two lists; the cards are still followed, the file goes at a stop, and the disk stays"""
    h = create("depot")
    file = Path(files, "new.img")
    file.write_bytes(bytes(1 << 20))
    peer = h.pid_of("peer-child")
    os.kill(peer, signal.SIGSTOP)
    for words in "block-detach depot-1 depot-1-xvdb", f"block-attach depot-1 {file} xvdb", "network-attach depot-1":
        h.sim(words)
    os.kill(peer, signal.SIGCONT)
    macs = [bytes.fromhex(word.removeprefix("mac=").replace(":", "")) for word in devices(h, "depot-1", "mac")]
    wait_for("its record has the card", lambda: any(all(mac in row for mac in macs) for row in stored_rows(h)))

    order(h, "guest stop depot-1")
    order(h, "guest start depot-1")
    assert len(devices(h, "depot-1", "disk")) == 1 and len(devices(h, "depot-1", "mac")) == 2
    order(h, "env remove depot --force")
    wait_for("its own disk is deleted", lambda: "depot-1-xvda" not in disks(h))
    assert "depot-1-xvdb" in disks(h)


def xl_create(h, **more):
    lab.guest(h, "mx", bridge=h1.json("env", "show", "own")["bridge"], memory=64, maxmem=64, used=32, **more)
    wait_for("it alone has its name", lambda: found("mx") == [(h.name, "running")])


def disk_hours(env):
    return sum(row["disk_gib_hours"] for row in call(h1.socket, "usage", {"env": env})["usage"])


def xl_destroy(h):
    h.sim("destroy mx")
    wait_for("host1 remembers it", lambda: found("mx") == [("host1", "off")])


@test
@needs()
def a_guest_of_xl_is_remembered():
    """also through a restart; `env rollback` includes it, and only `xl` starts it"""
    order(h1, "env create own")
    wait_for("all know it", lambda: all(h.json("env", "show", "own") for h in lab.hosts))
    order(h1, "disk create mail 1M")
    Path(h1.dir, "sim", "xen").mkdir(exist_ok=True)
    Path(h1.dir, "sim", "xen", "mx.cfg").write_text("name = 'mx'\ndisk = ['/dev/vg/gone,raw,xvda,rw']\n")
    xl_create(h1, disk="mail")
    assert "target=" + disks(h1)["mail"]["device"] in order(h1, "guest file mx --here")
    order(h2, "env snapshot own early")
    order(h1, "env rule own pin mx host1")

    (file,) = Path(h1.dir).rglob(disks(h1)["mail"]["id"] + ".img")
    before = file.read_bytes()
    h1.sim("load mx writes=50")
    wait_for("it writes", lambda: file.read_bytes() != before)
    xl_destroy(h1)
    h1.stop()
    h1.start()
    lab.wait_members(3)

    assert h1.json("env", "rule", "own")["rules"][0]["guests"] == ["mx"]
    for _ in range(2):  # the first rise may be for the time of the restart
        so_far = disk_hours("own")
        wait_for("its disk still counts", lambda so_far=so_far: disk_hours("own") > so_far, 60)

    order(h2, "env rollback own early --yes")
    assert file.read_bytes() == before
    assert "/dev/vg/gone" in order(h2, "guest file mx")
    for h in h1, h2:
        assert "`xl create` on host1" in refusal(h, "guest start mx")
    assert " mx" not in Path(h1.dir, "state", "guests").read_text(), "xendomains would leave it alone"


@test
@needs(a_guest_of_xl_is_remembered)
def it_gives_way():
    """to a namesake elsewhere, to its own next start, and when its disk goes"""
    uuid = call(h1.socket, "guest.show", {"guest": "mx"})["uuid"]
    xl_create(h2)
    assert "mx isn't off" in refusal(h1, "guest remove mx --disks --yes")
    for words in "snapshot mx late", "rollback mx early --yes", "forget mx --yes", "file mx":
        assert "mx is on host2\n" in refusal(h1, f"guest {words}")
    assert uuid in refusal(h2, "-H host1 guest snapshots mx")
    assert "early" in order(h1, f"guest snapshots {uuid}")

    xl_destroy(h2)
    xl_create(h1, disk="mail")
    xl_destroy(h1)
    assert "out of its file" in refusal(h1, "disk detach mail")
    assert "can't start" not in order(h1, "disk remove mail --force")
    wait_for("it is forgotten", lambda: not found("mx"))


@test
@needs(it_gives_way)
def it_claims_no_disk():
    """of a kept guest, which it has borrowed"""
    order(h1, "disk create root 1M")
    xl_create(h1, disk="root")
    order(h1, "guest set mx --on-crash restart")
    order(h1, "guest stop mx")
    lab.guest(h1, "rescue", bridge=h1.json("env", "show", "own")["bridge"], memory=64, used=32, disk="root")
    wait_for("it is listed", lambda: found("rescue"))
    refusal(h1, "guest file rescue")  # that stores its record at once
    h1.sim("destroy rescue")
    wait_for("it is forgotten", lambda: not found("rescue"))
    order(h1, "guest remove mx --disks --yes")
    wait_for("its disk is no longer listed", lambda: "root" not in disks(h1))


@test
@needs()
def it_is_left_out_of_snapshots_that_it_would_fail():
    """its disk is outside the pool, and it may have ended for good"""
    order(h1, "env create mixed --guests 1 --kernel vmlinuz --memory 64 --disk 1M")
    if lab.where("mixed-1") != [h2]:
        order(h1, "migrate mixed-1 host2")
    (files / "plain.img").write_bytes(bytes(1 << 20))
    order(h1, f"disk adopt plain {files}/plain.img")
    lab.guest(h1, "plain", bridge=h1.json("env", "show", "mixed")["bridge"], memory=64, used=32, disk="plain")
    wait_for("it is listed", lambda: found("plain"))
    refusal(h1, "guest file plain")  # that stores its record at once
    order(h1, "guest stop plain")
    wait_for("host1 remembers it", lambda: found("plain") == [("host1", "off")])

    assert "of 1 disk(s)" in order(h2, "env snapshot mixed nodes")
    order(h2, "env snapshot mixed --remove nodes --yes")


@test
@needs()
def an_absent_host_with_a_stopped_guest_prevents_a_snapshot():
    """although that guest is no node"""
    order(h1, "env create quiet")
    wait_for("host3 knows it", lambda: h3.json("env", "show", "quiet"))
    order(h3, "guest create dormant --env quiet --kernel vmlinuz --memory 64 --disk 1M --off")
    h3.stop()
    wait_for("it is missed", lambda: "may have stopped guests" in refusal(h1, "env snapshot quiet"))
    h3.start()
    lab.wait_members(3)


part("protected")


@test
def a_change_reaches_the_standby():
    """the copy stays, so the host may fail as soon as the command has succeeded"""
    owner = create("shop")
    order(h1, "env protect shop --disks")
    standby = standby_of("shop")
    owner.sim("weight shop-1 700")
    owner.sim("rename shop-1 till")
    wait_for("it is listed", lambda: found("till"))
    copied = Path(owner.dir, "log").read_text().count("is in sync on")

    assert "hasn't confirmed" not in order(owner, "guest set till --memory 96")
    kill(owner)
    for pattern in "guests/*", "boot*", "watchdog", "disks/*.held":
        for path in glob.glob(f"{owner.dir}/sim/{pattern}"):
            os.unlink(path)
    assert Path(owner.dir, "log").read_text().count("is in sync on") == copied > 0

    wait_for("the standby starts it", lambda: "till" in running_on(standby), 180)
    assert call(standby.socket, "guest.show", {"guest": "till"})["boot_mib"] == 96
    assert guests_of(standby)["till"]["weight"] == "700"

    # The host that comes back still takes the guest for its own.
    owner.link(False)
    owner.start()
    assert "witnesses haven't confirmed" in refusal(owner, f"-H {owner.name} guest remove till --yes")
    owner.link(True)
    lab.wait_members(3)


@test
def or_the_command_says_so():
    """while the standby and the witnesses are silent"""
    (owner,) = [h for h in lab.hosts if "till" in running_on(h)]
    order(owner, "guest stop till")
    standby_of("shop", owner)
    others = [h for h in lab.hosts if h is not owner]
    for h in others:
        signal_all(h, signal.SIGSTOP)
    r = owner.order(*"guest set till --memory 80".split(), check=False)
    for h in others:
        signal_all(h, signal.SIGCONT)
    assert r.returncode == 4 and "its standby hasn't confirmed" in r.stderr, r


part("disks")


@test
def unchanged_disks_are_not_copied_again():
    """after attach, grow and detach, each of which says that the standby is behind"""
    owner = create("farm")
    order(owner, "guest stop farm-1")
    (file,) = Path(owner.dir).rglob(disks(owner)["farm-1-xvda"]["id"] + ".img")
    with file.open("r+b") as f:
        f.write(os.urandom(1 << 20))
    order(owner, "guest start farm-1")
    order(owner, "disk create extra 1M")
    order(owner, "env protect farm --disks")
    standby = standby_of("farm", owner)

    def sent_kib():
        log = Path(owner.dir, "log").read_text()
        return [int(kib) for kib in re.findall(r"disk farm-1-xvda is in sync on \S+ after (\d+) KiB", log)]

    assert sum(sent_kib()) >= 1024, sent_kib()
    for words in "attach extra farm-1", "grow extra 2M", "detach extra":
        earlier = len(sent_kib())
        assert "isn't protected until" in order(owner, f"disk {words}")
        sent = wait_for("the standby has caught up", lambda earlier=earlier: sent_kib()[earlier:], 180)
        print(f"      disk {words}: {sum(sent)} KiB")
        assert standby_of("farm", owner) is standby and sum(sent) < 64, sent

    (copy,) = Path(standby.dir).rglob(file.name)
    assert copy.read_bytes() == file.read_bytes()


if __name__ == "__main__":
    with lab:
        main()
