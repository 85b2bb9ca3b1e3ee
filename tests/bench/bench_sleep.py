#!/usr/bin/env python3
"""A week of 100 hosts with day and night, on virtual time, with and without sleep (tests/sim/sleep/nights_main.c). A further day
has a sudden rise far beyond `sleep-headroom`. HOSTS=, DAYS= and SEED= change the run."""
import os, re, subprocess, sys

from report import ROOT, Report

report, good = Report("sleep"), True
report.notes["definitions"] = {
    "short_by_sleep_s": "host-seconds in which guests were short of CPU or memory while a host slept and no awake one had room",
    "out_of_memory_s": "guest-seconds in which a guest used more memory than it had",
    "room_median_s, room_longest_s": "from the call for more reserve until a host was up for it, in place of a deaf one, too",
    "restart_longest_s": "from a host's death until the last of its guests had a place; 25 s of it are for noticing"}
for case, more in (("week", {}), ("use doubles at once", {"DAYS": "1", "SURGE": "100"})):
    for system, sleep in (("all hosts on", "0"), ("sleep", "1")):
        r = subprocess.run([os.path.join(ROOT, "build", "tests", "nights")], stdout=subprocess.PIPE, text=True,
                           env={"HOSTS": "100", "DAYS": "7", **os.environ, "SLEEP": sleep, **more})
        if r.returncode and not more:
            good = False
            print(r.stdout)
        for metric, value in re.findall(r"(\w+)=(\S+)", r.stdout.split("figures:")[1]):
            report.add(case, system, metric, {"s": "s", "pct": "%", "kwh": "kWh"}.get(metric.split("_")[-1], ""), [float(value)])
control = subprocess.run([os.path.join(ROOT, "build", "tests", "nights")], stdout=subprocess.PIPE, text=True, env={"DEAF": "20"})
if not re.search(r"short_by_sleep_s=[1-9]", control.stdout):
    good = False
    print("no host woke, and yet no guest was counted as short:", control.stdout)
report.write()
sys.exit(not good)
