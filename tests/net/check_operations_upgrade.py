#!/usr/bin/env python3
"""Operations act on hosts of a release that has none (RELEASED=PROGRAM), and today's commands work with its peer."""
import os

from harness import main, test
from lab import Lab, wait_for


def operate(upgraded):
    """All commands are today's, and are used on host1."""
    with Lab(hosts=3, settings={"settle-time": 0}) as lab:
        h1, h2, h3 = lab.hosts
        for h in lab.hosts[upgraded:]:
            h.program = os.environ["RELEASED"]
        lab.form()
        h1.program = lab.program
        wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in h1.json("members")))
        with open(kernel := f"{lab.dir}/vmlinuz", "wb") as f:
            f.write(os.urandom(4096))
        h1.violin("image", "add", kernel)
        for h in h2, h3:
            h1.violin("-H", h.name, "image", "fetch", "vmlinuz")
        h1.violin("drain", "--wait")
        h1.violin("env", "create", "shop", "--guests", "1", "--kernel", "vmlinuz", "--memory", "64", "--disk", "4M")

        (home,) = lab.where("shop-1")
        (other,) = {h2, h3} - {home}
        wait_for("it may migrate", lambda: home.json("guests")[0]["movable"] and other.json("env", "list"))
        h1.violin("migrate", "shop-1", other.name)
        for order, places in ("stop", []), ("start", [other]), ("reboot", [other]), ("stop", []):
            h1.violin("guest", order, "shop-1")
            assert lab.where("shop-1") == places, order
        h1.violin("guest", "remove", "shop-1", "--yes")
        assert not h1.json("guests", "--all")["guests"] and h1.json("clear")["clear"]


@test
def on_released_hosts():
    """an upgraded host makes, migrates, stops, starts and removes a guest on them"""
    operate(upgraded=1)


@test
def before_the_peer_restarts():
    """so does an upgraded command whose own peer still is the release's"""
    operate(upgraded=0)


main()
