#!/usr/bin/env python3
"""A guest's record follows what `xl` does, reaches the standby, and outlives a guest of `xl`."""
import glob
import os
import signal
from pathlib import Path

from harness import main, needs, part, test
from lab import Lab, call, wait_for
from mortal import guests_of, kill, running_on, signal_all

lab = Lab(hosts=3, cpus=16, memory=4096, settings={"protect-tenure": 8, "settle-time": 0})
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

    order(h1, "guest stop wiki")
    order(h1, "guest start wiki")
    assert (devices(h, "wiki", "disk"), devices(h, "wiki", "mac")) == had
    order(h1, "env remove office --force")
    wait_for("only its own disk is deleted", lambda: set(disks(h)) == {"data", "office-1-xvdb"})


def xl_create(h, **more):
    lab.guest(h, "mx", bridge=h1.json("env", "show", "own")["bridge"], memory=64, maxmem=64, used=32, **more)
    wait_for("it alone has its name", lambda: found("mx") == [(h.name, "running")])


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

    (file,) = Path(h1.dir).rglob(disks(h1)["mail"]["id"] + ".img")
    before = file.read_bytes()
    h1.sim("load mx writes=50")
    wait_for("it writes", lambda: file.read_bytes() != before)
    xl_destroy(h1)
    h1.stop()
    h1.start()
    lab.wait_members(3)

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
    xl_create(h2)
    xl_destroy(h2)
    xl_create(h1, disk="mail")
    xl_destroy(h1)
    order(h1, "disk remove mail --force")
    wait_for("it is forgotten", lambda: not found("mx"))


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
    said = order(owner, "guest set till --memory 80")
    for h in others:
        signal_all(h, signal.SIGCONT)
    assert "its standby hasn't confirmed" in said, said


if __name__ == "__main__":
    with lab:
        main()
