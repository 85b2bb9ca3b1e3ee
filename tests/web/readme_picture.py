#!/usr/bin/env python3
"""Takes the README's picture, build/web/status-page.png: real peers in mode auto relieve an overloaded host."""
import contextlib
import os

from common import PICTURES, Web
from browser import Browser
from lab import Lab, wait_for

# The link is slow enough for the browser to see the migration.
SETTINGS = {"mode": "auto", "settle-time": 0, "evaluation-period": 1, "migration-bandwidth": 12, "web-user": "daemon"}
# For each host, its guests with their memory in MiB and their load in percent of a CPU.
GUESTS = [{"shop-db": (6144, 140), "office-mail": (2048, 30), "physics-head": (1024, 20)},
          {"physics-1": (4096, 100), "physics-2": (4096, 100), "shop-web": (512, 110)},
          {"office-files": (3072, 25), "office-wiki": (1024, 10)},
          {"physics-3": (4096, 180), "shop-search": (3072, 60), "office-git": (2048, 15)}]


def populate(lab: Lab) -> None:
    for host in lab.hosts:
        with open(os.path.join(host.dir, "sim", "host.conf"), "a") as f:
            f.write("stream=512\n")
    lab.form("lab.example.org")
    bridges = {name: lab.hosts[0].json("env", "create", name)["bridge"] for name in ("office", "physics", "shop")}

    for host, guests in zip(lab.hosts, GUESTS):
        wait_for(f"{host.name} knows the environments", lambda: len(host.json("env", "list")) == len(bridges))
        for name, (memory, cpu) in guests.items():
            lab.guest(host, name, bridge=bridges[name.split("-")[0]], memory=memory, maxmem=2 * memory,
                      used=memory // 2, vcpus=2, cpu=cpu)


def main() -> None:
    with Lab(hosts=len(GUESTS), cpus=4, memory=16384, settings=SETTINGS) as lab:
        populate(lab)
        with contextlib.closing(Web(lab.hosts[0].conf)) as web, contextlib.closing(Browser()) as browser:
            browser.window(1280, 684)
            browser.devtools("Emulation.setScrollbarsHidden", hidden=True)
            browser.open(web.url)
            for name in "physics-1", "physics-2":
                lab.hosts[1].sim(f"load {name} cpu=165")
            browser.until(r"return /[3-8]\d\s%\sof/.test(document.getElementById('moving').innerText)", seconds=120)
            browser.picture(os.path.join(PICTURES, "status-page.png"))


if __name__ == "__main__":
    main()
