#!/usr/bin/env python3
"""demo.py: the main job before your eyes, on four simulated hosts with four real peers.

Each host is a network namespace that runs the real program; guests are namespaces on the hosts'
real TAPs and bridges. Only the hypervisor below is simulated. This script sets the guests' load, and
the peers decide everything else. KEEP=1 leaves it running."""
import contextlib
import json
import os
import pathlib
import signal
import socket
import subprocess
import sys
import threading
import time

import logins
from lab import ROOT, Host, Lab, wait_for
from timeline import timeline_svg

OUT = pathlib.Path(ROOT, "build", "demo")
TRAFFIC = OUT / "traffic.json"
LOGIN = OUT / "login"
PAGE_PORT = 7412
COLOUR = sys.stdout.isatty() and not os.environ.get("NO_COLOR")
BOLD, FAINT, RED, GREEN, BLUE, CYAN = 1, 2, 31, 32, 34, 36
SHOWN = {"balloon": GREEN, "moving": BLUE, "moved": BLUE, "failed": RED}
READER = os.environ.get("SUDO_USER", "root")  # The page answers only root and the user that it runs as.
SETTINGS = {"mode": "auto", "evaluation-period": 1, "shrink-window": 10, "settle-time": 0, "log-level": "info",
            "web-user": "daemon" if READER == "root" else READER}
PATIENCE = 120  # seconds

# Sizes are in MiB. A guest's name begins with that of its environment.
GUESTS = {"alice-1": (0, {"memory": 1024, "maxmem": 2048, "used": 400, "ip": "10.9.0.1", "reporter": "agent"}),
          "bob-1": (0, {"memory": 1536, "maxmem": 1536, "cpu": 1}),
          "carol-1": (0, {"memory": 512, "maxmem": 512, "cpu": 1}),
          "alice-2": (1, {"memory": 512, "maxmem": 512, "ip": "10.9.0.2", "movable": "yes"}),
          "carol-2": (1, {"memory": 512, "maxmem": 512})}
BOBS_MINIMUM = 768
GUARANTEED = {name: sizes["memory"] for name, (_, sizes) in GUESTS.items()} | {"bob-1": BOBS_MINIMUM}
JOB = 1800
CELL = 128  # of a bar


def paint(text: str, code: int) -> str:
    return f"\033[{code}m{text}\033[0m" if COLOUR else text


def chapter(text: str) -> None:
    print("\n" + paint(text, BOLD), flush=True)


def connection() -> dict:
    return json.loads(TRAFFIC.read_text())


def show(*hosts: Host) -> None:
    for host in hosts:
        wait_for("its guests report", lambda: all("used_mib" in g for g in host.json("guests")), PATIENCE)
        for g in sorted(host.json("guests"), key=lambda g: g["name"]):
            used, has = g.get("used_mib", 0), g["memory_mib"]
            bar = ("█" * round(used / CELL)).ljust(round(has / CELL), "░")
            print(f"  {paint(host.name, CYAN)}  {g['name']:8} {bar:16} uses {used:4.0f} of {has:4.0f} MiB, "
                  f"{GUARANTEED[g['name']]:4} guaranteed; CPU {g.get('cpu_pct', 0):3.0f} %", flush=True)


def listed(host: Host, name: str, field: str) -> float:
    return next((g.get(field, 0) for g in host.json("guests") if g["name"] == name), 0)


def port_for_page() -> int:
    with socket.socket() as s:
        try:
            s.bind(("127.0.0.1", PAGE_PORT))
        except OSError:
            s.bind(("127.0.0.1", 0))
        return s.getsockname()[1]


class Demo:
    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.began = time.time()
        self.events: list[dict] = []
        self.samples: list[dict] = []
        self.stopped = threading.Event()

    def say(self, text: str) -> None:
        print(paint(f"{time.time() - self.began:5.1f} s  ", FAINT) + text + "\n", end="", flush=True)

    def follow(self, host: Host) -> None:
        """Prints a peer's events, but only the first of each kind about a guest."""
        p = subprocess.Popen([self.lab.program, "-c", host.conf, "events", "--follow", "--json"],
                             stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, stdin=subprocess.DEVNULL,
                             text=True, start_new_session=True)
        self.lab.procs.append(p)
        said = set()
        for line in p.stdout:
            if self.stopped.is_set() or (e := json.loads(line))["kind"] not in SHOWN:
                continue
            self.events.append(e | {"host": host.name, "t": round(e["at"] - self.began, 2)})
            if (e["kind"], e["subject"]) not in said:
                said.add((e["kind"], e["subject"]))
                self.say(f"{paint(host.name, CYAN)}  {paint(e['text'], SHOWN[e['kind']])}")

    def sample(self) -> None:
        while not self.stopped.wait(1):
            for h in self.lab.hosts:
                try:
                    self.samples.append({"t": time.time() - self.began, "host": h.name, "load": h.status()["load"],
                                         "guests": h.json("guests")})
                except (RuntimeError, ValueError):
                    continue

    def set_up(self) -> None:
        chapter("Four simulated hosts run the real program in mode auto. Two have guests, and host4 is drained.")
        lab, first = self.lab, self.lab.hosts[0]
        lab.form("lab.example.org")
        lab.hosts[3].violin("drain")  # so that the tutorial finds each guest on a known host
        bridges = {name: first.json("env", "create", name)["bridge"] for name in ("alice", "bob", "carol")}
        first.violin("env", "memory", "bob", "--min-memory", f"{BOBS_MINIMUM}M")
        for h in lab.hosts:
            wait_for(f"{h.name} knows the environments", lambda: len(h.json("env", "list")) == len(bridges))
            threading.Thread(target=self.follow, args=(h,), daemon=True).start()
        for name, (host, words) in GUESTS.items():
            lab.guest(lab.hosts[host], name, bridge=bridges[name.split("-")[0]], **{"movable": "no", **words})
        for name, (host, _) in GUESTS.items():
            wait_for(f"{name} is measured", lambda: listed(lab.hosts[host], name, "watched_s") > 2, PATIENCE)
        threading.Thread(target=self.sample, daemon=True).start()
        show(*lab.hosts)

        TRAFFIC.unlink(missing_ok=True)
        traffic = os.path.join(ROOT, "tests", "net", "traffic.py")
        lab.in_guest("alice-1", sys.executable, traffic, "serve", "10.9.0.1", "7000")
        lab.in_guest("alice-2", sys.executable, traffic, "talk", "10.9.0.1", "7000", str(TRAFFIC))
        wait_for("the connection carries data", lambda: connection()["answered"] > 10, PATIENCE)
        self.say("alice-2 holds a TCP connection to alice-1 from now on")

    def need_memory(self) -> None:
        host = self.lab.hosts[0]
        chapter("1. A guest grows as soon as its job needs memory, and an idle neighbour lends.")
        self.say("bob-1 and carol-1 are idle, and only bob-1 has a `min-memory`")
        wait_for("bob-1 could lend", lambda: host.status()["load"]["memory_reclaimable_mib"]
                 or listed(host, "bob-1", "memory_mib") == BOBS_MINIMUM, PATIENCE)

        self.say(f"alice-1 starts a job of {JOB} MiB, for which {host.name} has too little free")
        host.sim(f"load alice-1 used={JOB}")
        wait_for("the job has it all", lambda: listed(host, "alice-1", "used_mib") > JOB - 10, PATIENCE)
        show(host)

    def overload(self) -> None:
        host, *empty = self.lab.hosts[1:]
        chapter("2. An overloaded host sends a guest away.")
        self.say(f"alice-2 and carol-2 each want 70 % of {host.name}'s only CPU")
        for name in ("alice-2", "carol-2"):
            host.sim(f"load {name} cpu=70")
        wait_for("alice-2 is served", lambda: any(listed(h, "alice-2", "cpu_pct") > 68 for h in empty), PATIENCE)
        wait_for("carol-2 is served", lambda: listed(host, "carol-2", "cpu_pct") > 68, PATIENCE)
        before = connection()["answered"]
        wait_for("the connection goes on", lambda: connection()["answered"] > before + 10, PATIENCE)
        show(host, *empty)

    def report(self) -> bool:
        self.stopped.set()
        c = connection()
        least = {name: min(g["memory_mib"] for s in self.samples for g in s["guests"]
                           if g["name"] == name and g["state"] == "running") for name in GUESTS}
        below = [name for name in GUESTS if least[name] < GUARANTEED[name]]
        lent = GUESTS["bob-1"][1]["memory"] - least["bob-1"]
        report = {"least_mib": least, "connection": c, "events": self.events}
        (OUT / "report.json").write_text(json.dumps(report, indent=1))
        (OUT / "timeline.svg").write_text(timeline_svg([h.name for h in self.lab.hosts], self.samples, self.events, c))

        chapter("In short")
        print(f"  bob-1 lent up to {lent:.0f} MiB, and {', '.join(below) or 'no guest'} went below its guarantee.\n"
              f"  The connection {'BROKE' if c['broken'] else 'held'}: {c['answered']} messages were answered, and the "
              f"longest silence was {c['longest_gap_ms']:.0f} ms.\n"
              "  More is in build/demo/timeline.svg and build/demo/report.json.")
        return lent > 0 and not below and not c["broken"]

    def keep(self) -> None:
        lab, port = self.lab, port_for_page()
        logins.install(lab, LOGIN)
        page = [lab.program, "-c", lab.hosts[0].conf, "web", "--listen", f"127.0.0.1:{port}"]
        lab.procs.append(subprocess.Popen(page, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                                          stderr=subprocess.DEVNULL, start_new_session=True))

        chapter("The hosts run on until Ctrl-C.")
        print(f"  Their status page is http://localhost:{port}/\n"
              "  In another terminal, `build/demo/login host1` opens a shell on the first one.\n"
              "  deploy/doc/tutorial.md continues from here.", flush=True)
        with contextlib.suppress(SystemExit):  # the lab's answer to Ctrl-C
            signal.pause()
        LOGIN.unlink(missing_ok=True)


def main() -> int:
    OUT.mkdir(parents=True, exist_ok=True)
    with Lab(hosts=4, cpus=1, memory=4096, settings=SETTINGS) as lab:
        demo = Demo(lab)
        try:
            demo.set_up()
            demo.need_memory()
            demo.overload()
            good = demo.report()
        finally:
            demo.stopped.set()
        if not good:
            print(paint("  This is not what should have happened.", RED))
            lab.logs()
        if os.environ.get("KEEP") == "1":
            demo.keep()
        return 0 if good else 1


if __name__ == "__main__":
    sys.exit(main())
