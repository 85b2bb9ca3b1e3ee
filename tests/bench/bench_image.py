#!/usr/bin/env python3
"""bench_image.py: how long an image takes to another host, beside scp of the same file in the same run.

Four hosts in namespaces of one machine; the image is added on the first. Each round: scp from the first to the second,
then `violin image fetch` on the second (one has it), third (two) and fourth (three); then all is removed again. Times are of the
whole command, as a person waits for it: what violin fetched has then been tested twice, each chunk and the whole, and is on
the disk; scp's file is in the page cache. SIZE (300) is in MiB, ROUNDS (5); QUICK=1: 60 MiB, two rounds. openssh-server is installed, but
doesn't start on this machine; INSTALL=0 installs nothing."""
import os, subprocess, sys, time

here = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [here, os.path.join(os.path.dirname(here), "net")]
from lab import Lab
from report import Report
from ssh_server import Sshd, install_ssh

QUICK = os.environ.get("QUICK") == "1"
MIB = 1 << 20
SIZE = int(os.environ.get("SIZE", "60" if QUICK else "300"))
ROUNDS = int(os.environ.get("ROUNDS", "2" if QUICK else "5"))

install_ssh()


def timed(f):
    began = time.monotonic()
    f()
    return time.monotonic() - began


def scp(lab, sshd, path):
    to = os.path.join(lab.hosts[1].dir, "copy.img")
    s = timed(lambda: sshd.pull(path, to))
    assert os.path.getsize(to) == SIZE * MIB
    os.unlink(to)
    return s


def fetch(h, image):
    s = timed(lambda: h.violin("image", "fetch", image, timeout=600))
    by = {x["host"]: x["bytes"] for x in h.json("image", "show", image)["sources"] if x["bytes"]}
    return s, by


def main():
    report = Report("image")
    cases = {"scp": [], "1 source": [], "2 sources": [], "3 sources": []}
    with Lab(hosts=4, settings={"mode": "observe"}) as lab:
        lab.form()
        path = os.path.join(lab.dir, "root.img")
        with open(path, "wb") as f:
            for _ in range(SIZE):
                f.write(os.urandom(MIB))
        image = lab.hosts[0].violin("image", "add", path, "--name", "root", timeout=600).stdout.strip()
        sshd = Sshd(lab, lab.hosts[0], lab.hosts[1])
        shares = []
        for r in range(ROUNDS):
            cases["scp"].append(scp(lab, sshd, path))
            for n, h in enumerate(lab.hosts[1:], 1):
                s, by = fetch(h, image)
                cases["1 source" if n == 1 else f"{n} sources"].append(s)
                if n > 1:
                    shares.append({k: round(v / MIB, 1) for k, v in sorted(by.items())})
            for h in lab.hosts[1:]:
                h.violin("image", "remove", image, "--yes")
            print(f"round {r + 1}: " + ", ".join(f"{c} {t[-1]:.2f} s" for c, t in cases.items()), flush=True)
    for c, seconds in cases.items():
        report.add(f"{SIZE} MiB", c, "throughput", "MiB/s", [SIZE / s for s in seconds])
        report.add(f"{SIZE} MiB", c, "time", "s", seconds)
    report.notes = {"definitions": __doc__, "mib_by_source": shares, "cpus": os.cpu_count(),
                    "scp": subprocess.run(["ssh", "-V"], stderr=subprocess.PIPE, text=True).stderr.strip()}
    report.write()


main()
