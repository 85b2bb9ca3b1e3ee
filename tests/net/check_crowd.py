#!/usr/bin/env python3
"""A real peer whose tables hold a domain of CROWD=10000 hosts. build/tests/crowd tells it of them; they don't answer. One further
real host joins after them, so that it stands last in every table."""
import json, os, time

from harness import main, test
from lab import ROOT, Lab, run, wait_for

CROWD = int(os.environ.get("CROWD", "10000"))
TOOL = os.environ.get("CROWD_TOOL") or os.path.join(ROOT, "build", "tests", "crowd")
lab = Lab(hosts=3)
last = lab.hosts.pop()
lab.form()
first, speaker = lab.hosts


def cpu_s():
    with open(f"/proc/{first.pid_of('peer-child')}/stat") as f:
        return sum(map(int, f.read().split()[13:15])) / os.sysconf("SC_CLK_TCK")


def costs(what, do):
    before = cpu_s()
    result = do()
    print(f"      {what}: {cpu_s() - before:.2f} s of the peer's CPU")
    return result


@test
def learns():
    """the peer takes all members and their summaries, and lists them"""
    speaker.stop()
    costs("learning of all", lambda: run("ip", "netns", "exec", speaker.ns, TOOL, f"{speaker.dir}/state", f"{first.dir}/state", CROWD))
    members = json.loads(costs("members", lambda: first.violin("members", "--json")).stdout)
    assert len(members) == CROWD + 2, len(members)
    assert sum("summary_age_s" in m for m in members) > CROWD * .99
    assert len(first.violin("members").stdout.splitlines()) > CROWD
    costs("20 s without work", lambda: time.sleep(20))
    with open(f"/proc/{first.pid_of('peer-child')}/status") as f:
        print("     ", *next(line for line in f if line.startswith("VmRSS")).split())


@test
def has_room_for_records():
    """the hosts' own records leave room for an environment"""
    assert first.json("env", "create", "cell")["bridge"]


@test
def sees_the_last():
    """a question about a host reaches it, wherever it stands in the table"""
    last.violin("join", "--host", last.name, first.json("invite")["token"])
    last.start()
    wait_for("the plan knows the last host", lambda: first.violin("plan", "--without", last.name), 60)
    assert first.json("plan", "--without", last.name)["unasked"] > 0


@test
def starts_again():
    """after a restart the two hosts that live find each other among all that they knew"""
    wait_for("the last host learns of hundreds", lambda: last.status()["members"]["alive"] > 300, 120)
    last.stop()
    first.stop()
    first.start()
    last.start()
    wait_for("it meets the last host", lambda: any(m["name"] == last.name for m in first.json("members")), 120)


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
