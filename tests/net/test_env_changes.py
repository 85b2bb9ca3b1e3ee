#!/usr/bin/env python3
"""Hosts change one environment before they have heard of each other, and no change is lost."""
import base64
import os
import signal
import struct

from harness import main, test
from lab import Lab, call, wait_for
from mortal import kill

lab = Lab(hosts=2)
h1, h2 = lab.hosts
lab.form(invitation=["--operate"])
A, B, C = (f"{n:08}-0000-4000-8000-000000000000" for n in (1, 2, 3))
with open(KEY := f"{lab.dir}/key.pub", "w") as f:
    blob = struct.pack(">I11sI32s", 11, b"ssh-ed25519", 32, bytes(range(32)))
    f.write(f"ssh-ed25519 {base64.b64encode(blob).decode()}\n")


def change(h, *commands):
    for words in commands:
        if words.startswith("protect"):  # the setting is stored, although witnesses are missing
            h.partly("env", *words.split())
        else:
            h.violin("env", *words.split())


def settings(h, name):
    e = h.json("env", "show", name)
    assert len({r["number"] for r in e["rules"]}) == len(e["rules"]), e["rules"]
    return e | e["limits"] | e.get("grant", {}) | {"rules": sorted(r["kind"] for r in e["rules"])}


def all_have(name, **wanted):
    def agree():
        found = [{key: settings(h, name).get(key) for key in wanted} for h in lab.hosts]
        if found != [wanted] * len(found):
            raise ValueError(found)
        return True
    wait_for(f"{name} has {wanted}", agree)


@test
def across_a_cut_link():
    """changes of different parts all count, the later change of one part wins, and a removal is final"""
    change(h1, "create gone", "create same", "create web", f"rule web pin {A} host1")
    all_have("web", rules=["pin"])
    all_have("same", priority=50)
    all_have("gone", priority=50)

    h2.link(False)
    change(h1, f"rule web spread {A} {B}", "rule web --remove 1", "limit web 7", "memory web --min-memory 96",
           "migration web --packing no", "priority same 10", "limit same 5", "remove gone --yes")
    change(h2, f"rule web together {B} {C}", "priority web 90", "allow web mars", "allow web venus",
           "migration web --max-pause 2", "priority same 50", "limit same 6", "limit gone 1", "limit gone 2")
    h2.link(True)

    all_have("web", rules=["spread", "together"], priority=90, bandwidth_mib_s=7, min_mib=96, packing=False,
             max_pause_s=2)
    all_have("same", priority=50, bandwidth_mib_s=6)
    wait_for("it stays removed", lambda: all(e["name"] != "gone" for h in lab.hosts for e in h.json("env", "list")))


@test
def across_restarts():
    """the hosts take turns to be off; a new limit doesn't bring a withdrawn grant back"""
    for name in "web", "same":
        change(h1, f"grant {name} --owner ada --ssh-key {KEY} --max-guests 4")
        all_have(name, owner="ada")

    h2.stop()
    change(h1, "grant web --max-vcpus 2", "ungrant same", "protect web --witnesses 5")
    h1.stop()
    h2.start()
    change(h2, "grant web --max-guests 8", "grant same --max-guests 8", "protect web --disks")
    h1.start()

    all_have("web", owner="ada", max_vcpus=2, max_guests=8, witnesses=5, rules=["spread", "together"])
    all_have("same", owner=None, priority=50)


def leave_unread_records(name):
    """host1 sends host2 an environment's records, and dies before host2 reads them. False: the commands were so slow
    that host1 has taken host2 for dead, and has kept some."""
    lab.wait_members(2)
    os.kill(daemon := h2.pid_of("peer-child"), signal.SIGSTOP)
    try:
        change(h1, f"create {name}", f"protect {name} --witnesses 5", f"priority {name} --run-time 1h")
        if any(member["state"] == "dead" for member in call(h1.socket, "members", {})):
            return False
        kill(h1)
        return True
    finally:
        os.kill(daemon, signal.SIGCONT)


@test
def records_that_come_with_their_definition():
    """A host that reads them at one time takes them all, and needn't hear them again."""
    name = next(name for name in (f"batch{n}" for n in range(20)) if leave_unread_records(name))
    wait_for("it has both", lambda: settings(h2, name).items() >= {"run_time_s": 3600, "witnesses": 5}.items())


main()
