#!/usr/bin/env python3
"""Takes the README's picture, build/web/status-page.png: jobs take turns on real peers."""
import contextlib
import os
import subprocess
import time

from common import PICTURES, Web
from browser import Browser
from lab import Lab, wait_for
from mortal import running_on

SETTINGS = {"mode": "auto", "settle-time": 0, "evaluation-period": 1, "web-user": "daemon"}
TURN_S = 25  # so that a bar is long enough for its job's name


def submit(lab: Lab, name: str, nodes: int, run_time: str) -> subprocess.Popen:
    host = lab.hosts[0]
    words = f"env create {name} --guests {nodes} --vcpus 4 --memory 256 --kernel vmlinuz --run-time {run_time}"
    return lab.spawn(host.ns, host.program, "-c", host.conf, *words.split(), stdout=subprocess.DEVNULL,
                     stderr=subprocess.DEVNULL)


def compute(lab: Lab, name: str, nodes: int, run_time: str) -> None:
    assert submit(lab, name, nodes, run_time).wait(120) == 0
    for host in lab.hosts:
        for guest in (g for g in running_on(host) if g.startswith(name + "-")):
            host.sim(f"load {guest} cpu=400")


def take_turns(lab: Lab) -> None:
    first = lab.hosts[0]
    compute(lab, "climate", 2, "12h")
    compute(lab, "genome", 1, "8h")
    time.sleep(TURN_S)
    compute(lab, "test-run", 1, "5m")
    time.sleep(TURN_S)
    first.order("env", "stop", "test-run")
    submit(lab, "archive", 3, "48h")
    time.sleep(TURN_S / 2)
    compute(lab, "fft", 3, "10m")
    time.sleep(TURN_S)


def main() -> None:
    with Lab(hosts=3, cpus=4, memory=16384, settings=SETTINGS) as lab:
        lab.form("lab.example.org")
        for host in lab.hosts:
            wait_for("loads are known", lambda: all("memory_free_mib" in m for m in host.json("members")))
        with open(kernel := lab.dir + "/vmlinuz", "w") as f:
            f.write("a kernel")
        lab.hosts[0].violin("image", "add", kernel)

        with contextlib.closing(Web(lab.hosts[0].conf)) as web, contextlib.closing(Browser()) as browser:
            browser.window(1280, 840)
            browser.devtools("Emulation.setScrollbarsHidden", hidden=True)
            take_turns(lab)
            browser.open(web.url)
            browser.shows("#jobs", "fft is running")
            browser.picture(os.path.join(PICTURES, "status-page.png"))


if __name__ == "__main__":
    main()
