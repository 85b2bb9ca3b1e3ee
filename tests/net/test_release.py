#!/usr/bin/env python3
"""A guest goes back to `xl` with a file that names its newest data, with or without a running peer."""
import re
from pathlib import Path

from harness import main, test
from jobs import frozen
from lab import ROOT, Lab, call, run, wait_for
from mortal import kill, running_on, stays

lab = Lab(hosts=3, settings={"protect-tenure": 30, "settle-time": 0})
h1, h2, h3 = lab.hosts
FILE = "guest file shop-1 --standalone --bridge br0"


def do(h, words):
    return h.order(*words.split()).stdout


def refusal(h, words):
    said = h.violin(*words.split(), check=False, timeout=120)
    assert said.returncode and not said.stdout, said
    return said.stderr


def disk_in(text):
    return Path(re.search(r'target=(.*)"', text)[1])


def package_script(h, name, action):
    """Runs a script of the Debian package, with the host's directory as the root."""
    Path(h.dir, "var/lib/violin").mkdir(parents=True, exist_ok=True)
    script = re.sub("/(var/lib|run)/", rf"{h.dir}/\1/", Path(ROOT, f"deploy/debian/violin.{name}").read_text())
    return run("sh", "-c", f'violin() {{ {h.program} -c {h.conf} "$@"; }}\n{script}', name, action).stdout


def is_released():
    return call(h2.socket, "guest.show", {"guest": "shop-1"})["status"].get("reason") == "left-to-xl"


@test
def obstacles():
    """a network that ends with Violin and a lock are named"""
    lab.form()
    (kernel := Path(lab.dir, "vmlinuz")).write_text("a kernel")
    run("ip", "-n", h2.ns, "link", "add", "br0", "type", "bridge")
    do(h1, f"image add {kernel}")
    do(h1, "env create shop --guests 1 --kernel vmlinuz --memory 64 --disk 1M")
    for h in h1, h2:
        if not running_on(h):
            do(h1, f"migrate shop-1 {h.name}")

    assert "`--bridge`" in refusal(h1, "guest release shop-1")
    assert "no bridge br9" in refusal(h1, "guest release shop-1 --bridge br9")
    do(h1, "guest lock shop-1")
    assert "is locked" in refusal(h1, "guest release shop-1 --bridge br0")
    do(h1, "guest unlock shop-1")


@test
def without_a_peer():
    """its host prints the same file, and the host with the stale copy none"""
    text = do(h1, FILE)
    assert disk_in(text).is_relative_to(h2.dir) and disk_in(text).stat().st_size == 1 << 20, text
    assert Path(re.search(r'kernel = "(.*)"', text)[1]).read_text() == "a kernel" and "bridge=br0" in text
    for h in h1, h2:
        h.stop()

    assert do(h2, FILE) == text and "keeps no guest" in refusal(h1, FILE)
    assert "depend on Violin" not in package_script(h1, "prerm", "remove")
    saved = Path(h2.dir, "var/lib/violin-agent/xl-files/shop-1.cfg")
    for comeback in "configure", "abort-remove":
        assert f"reboot:\n    shop-1: {saved}\nviolin: read" in package_script(h2, "prerm", "remove")
        assert disk_in(saved.read_text()) == disk_in(text)
        assert f"{saved.parent}\t" in saved.parent.with_name("leftovers").read_text()
        package_script(h2, "postinst", comeback)
        assert not saved.exists()
    for h in h1, h2:
        h.start()
    lab.wait_members(3)


@test
def protected():
    """it isn't released without its witnesses, and a stopped peer doesn't vouch for its disk"""
    do(h1, "env protect shop --disks --wait")
    do(h1, "guest stop shop-1")
    h2.stop()
    assert "its standby may have newer data" in refusal(h2, FILE) and do(h2, FILE + " --force")
    h2.start()
    do(h2, "guest start shop-1")
    do(h2, "env protect shop --disks --wait")

    with frozen("peer-child", h1), frozen("peer-child", h3):
        assert "witnesses haven't confirmed" in refusal(h2, "guest release shop-1 --bridge br0")
    lab.wait_members(3)
    do(h2, "env protect shop --disks --wait")


@test
def released():
    """no standby keeps it, its host doesn't start it after a power cut, and its disk outlives its environment"""
    text = do(h1, "guest release shop-1 --bridge br0")
    wait_for("no standby copy is left",
             lambda: all(k["kind"] != "standby" for h in (h1, h3) for k in h.json("disk", "list")["disks"]))
    stays("it isn't protected again", lambda: not h2.json("env", "protection")["guests"], 6)

    kill(h2)
    for pattern in ("guests/*", "boot*", "watchdog"):
        for path in Path(h2.dir, "sim").glob(pattern):
            path.unlink()
    h2.start()
    lab.wait_members(3)
    wait_for("it is left to `xl`", is_released)
    do(h1, "env remove shop --force")
    assert do(h2, "guest release shop-1 --bridge br0") == text and disk_in(text).exists() and not lab.where("shop-1")
    assert not do(h2, f"dependents {lab.dir}")


@test
def a_drain_leaves_it():
    """its file would name a stale copy afterwards"""
    guest = re.search(r'uuid = "(.*)"', do(h2, "guest release shop-1 --bridge br0"))[1]
    bridge = re.search(r"vi-\w+", do(h2, "env create office"))[0]
    lab.guest(h2, "shop-1", bridge=bridge, uuid=guest, memory=64)
    wait_for("it says why", lambda: "it is released" in do(h2, "drain"))
    assert "`violin migrate GUEST HOST`" in do(h2, "guests") and running_on(h2)


with lab:
    main()
