#!/usr/bin/env python3
"""Guests with the agent grow in time, and operators see what they suffer."""
import os
import pty
import select
import struct
import subprocess
import tty

from harness import main, test
from lab import ROOT, Lab, run, wait_for

SETTINGS = {"mode": "auto", "evaluation-period": 1, "shrink-window": 10, "moves-per-hour": 0, "web-user": "daemon"}
lab = Lab(hosts=1, cpus=1, memory=16384, settings=SETTINGS)
host, = lab.hosts


def numbers(name):
    return host.json("explain", name)["numbers"]


def advice():
    return {s["subject"]: s for s in host.json("todo")["sizes"]}


@test
def begin():
    """guests with the agent"""
    lab.form()
    bridge = host.json("env", "create", "lab")["bridge"]
    guests = {"bursts": {"maxmem": 4096}, "killed": {}, "idle": {"memory": 4096, "maxmem": 4096},
              "reads": {"working-set": 500, "reads": 200, "cpu": 100}, "real": {"reporter": "outside", "maxmem": 1024}}
    for name, more in guests.items():
        lab.guest(host, name, bridge=bridge, **{"memory": 512, "maxmem": 512, "reporter": "agent", **more})
    wait_for("they report", lambda: all("oom_kills" in numbers(name) for name in guests if name != "real"))
    assert "512 MiB of that are headroom" in host.violin("explain", host.name).stdout


@test
def burst():
    """a job that takes four times its guest's memory, faster than the balloon, lives"""
    host.sim("load bursts used=2048 rate=1000")
    wait_for("it has its memory", lambda: numbers("bursts")["memory_used_mib"] == 2048)
    assert host.sim_guest("bursts")["kills"] == "0"


@test
def kill():
    """a kill is an event and a warning"""
    host.sim("load killed used=600")
    wait_for("the warning", lambda: "lack of memory in killed" in host.violin("status", "--check", check=False).stdout)
    assert "killed 1 process for lack of memory" in host.violin("history", "killed").stdout


@test
def sizes():
    """todo names the guests that are too small and one that could lend, whose command works"""
    expected = {"killed": "too_small", "reads": "too_small", "idle": "could_lend"}
    wait_for("the advice", lambda: {name: s["kind"] for name, s in advice().items()} == expected)
    assert "reads is too small: its working set" in host.violin("todo").stdout
    host.violin(*advice()["idle"]["command"].split()[1:])
    wait_for("it is followed", lambda: "idle" not in advice())


@test
def shown():
    """explain and the metrics have pressure, holds and CPU wait"""
    assert numbers("bursts")["holds"] > 0 and numbers("idle")["holds"] == 0
    wait_for("the event", lambda: "waited for memory" in host.violin("history", "bursts", "--kind", "hold").stdout)
    assert numbers("reads")["memory_pressure_pct"] > 10 and numbers("idle")["memory_pressure_pct"] == 0
    assert numbers("reads")["cpu_wait_pct"] > 10

    lab.spawn(host.ns, host.program, "-c", host.conf, "web", "--listen", "127.0.0.1:8080")
    get = ("import http.client; c = http.client.HTTPConnection('127.0.0.1:8080'); c.request('GET', '/metrics'); "
           "print(c.getresponse().read().decode())")
    text = wait_for("the metrics", lambda: run("ip", "netns", "exec", host.ns, "/usr/bin/python3", "-c", get).stdout)
    for metric, guest in (("memory_pressure_ratio", "reads"), ("cpu_wait_cores", "reads"),
                          ("oom_kills_total", "killed"), ("holds_total", "bursts"), ("held_seconds_total", "bursts")):
        line, = (x for x in text.splitlines() if x.startswith(f'violin_guest_{metric}{{guest="{guest}"'))
        assert float(line.split()[-1]) > 0.1, line


def request(store):
    def read(n):
        assert select.select([store], [], [], 60)[0], "the agent is silent"
        data = os.read(store, n)
        return data + read(n - len(data)) if len(data) < n else data
    kind, number, _, length = struct.unpack("<4I", read(16))
    return kind, number, *read(length).decode().split("\0")


@test
def real_agent():
    """the real agent, without any rights here, reports this kernel's memory and reads its limit"""
    store, device = pty.openpty()
    tty.setraw(device)
    os.fchmod(device, 0o666)
    dev = os.path.join(lab.dir, "dev")
    lab.spawn(host.ns, "sh", "-ec", f"umask 022; mkdir -p {dev}/xen; install {ROOT}/build/violin-report {dev}; "
              f": >{dev}/xen/xenbus; mount --bind {os.ttyname(device)} {dev}/xen/xenbus; mount --rbind {dev} /dev; "
              "exec setpriv --reuid nobody /dev/violin-report 0.1", stderr=subprocess.DEVNULL)

    def echoes():
        kind, number, node, report = request(store)
        assert not select.select([store], [], [], 0.3)[0], "in Linux, a second request would overwrite the first"
        os.write(store, struct.pack("<4I", kind, number, 0, 3) + b"OK\0")
        kind, number, asked, _ = request(store)
        assert (node, asked) == ("data/violin", "data/violin-limit")
        for byte in struct.pack("<4I", kind, number, 0, 4) + b"1234":
            os.write(store, bytes([byte]))
        return "limit_kb=1234 " in report and report
    report = wait_for("it repeats its limit", echoes)
    with open("/proc/meminfo") as f:
        assert f"total_kb={f.read().split()[1]} " in report, report

    host.sim(f"outside real {512 << 10} {report}")
    wait_for("the host reads it, and finds it too large", lambda: "doesn't fit" in host.violin("guests").stdout)


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
