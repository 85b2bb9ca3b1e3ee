#!/usr/bin/env python3
"""Hosts that sleep, with real peers. host3 is switched off and on by the configured commands, and host4 is suspended and woken by
Wake-on-LAN. host1 has the authority, and host2 is exempt."""
import os

from harness import main, test
from lab import Lab, wait_for
from machine import Machines

MAC = "02:00:00:00:00:04"
lab = Lab(hosts=5, settings={"placement": "pack", "evaluation-period": 1, "sleep-after": 2, "settle-time": 0},
          conf=lambda n: {"memory": 2048 if n < 4 else 1536})
machines = Machines(lab)
newcomer = lab.hosts.pop()
h1, h2, h3, h4 = lab.hosts
settings = {h: (open(h.conf).read(), {}) for h in lab.hosts}


def configure(h, **changes):
    base, more = settings[h]
    more.update(changes)
    with open(h.conf, "w") as f:
        f.write(base + "".join(f"{k.replace('_', '-')} = '{v}'\n" for k, v in more.items()))
    if not machines.is_down(h):
        h.violin("config", "reload")


for host in lab.hosts:
    configure(host, sleep="poweroff", sleep_exempt=host.name, wake_timeout=120, power_off=f"{machines.tool} off {host.name}",
              power_on=f"{machines.tool} on $VIOLIN_HOST", mode="observe" if host is h3 else "auto")
configure(h4, sleep="suspend", power_off=f"{machines.tool} suspend host4", power_on="", wake_on_lan=MAC)
machines.card(h4, MAC)
lab.form()


def member(h, at=h1):
    return next((m for m in at.json("members") if m["name"] == h.name), {})


def awake_because(h, words):
    wait_for(f"{h.name} is awake because: {words}", lambda: words in h.status()["sleep"]["awake_because"], 120)


def falls_asleep(h):
    """It is exempt again when it has been started anew."""
    wait_for(f"{h.name} sleeps", lambda: machines.is_down(h) and all(member(h, at)["state"] == "asleep" for at in (h1, h2)), 180)
    configure(h, sleep_exempt=h.name)


def history(h):
    return "\n".join(r["text"] for r in h.json("history", "--kind", "sleep")["records"])


@test
def reasons():
    """status says why a host stays awake"""
    awake_because(h2, "sleep-exempt")
    configure(h1, sleep_exempt="none")
    awake_because(h1, "admits hosts")
    configure(h3, sleep_exempt="none")
    awake_because(h3, "observes")
    h3.violin("drain")
    h3.violin("mode", "auto")
    awake_because(h3, "drained")
    h3.violin("disk", "create", "data", "4M")
    h3.violin("undrain")
    awake_because(h3, "copy of a disk")

    h3.violin("pause")  # or it would send the guest away
    lab.guest(h3, "own", "10.9.0.1", h1.json("env", "create", "xl")["bridge"], maxmem=256)
    h3.violin("guest", "set", "own", "--vcpus", "2")  # Violin keeps it from now on
    h3.violin("guest", "stop", "own")
    h3.violin("resume")
    awake_because(h3, "stopped guests")
    h3.violin("guest", "remove", "own", "--yes")
    h1.violin("env", "remove", "xl", "--yes")
    h3.violin("disk", "remove", "data", "--force")


@test
def asleep_is_not_dead():
    """empty hosts run their `power-off`; members shows since when and why, and nobody is alarmed"""
    configure(h4, sleep_exempt="none")
    falls_asleep(h3)
    falls_asleep(h4)
    assert sorted(machines.heard) == [("off", "host3"), ("suspend", "host4")], machines.heard
    table = h2.violin("members", "--state", "asleep").stdout
    assert "ASLEEP" in table and "switched off after" in table and "suspended after" in table and "host1" not in table, table
    assert h2.json("members", "--state", "left") == []
    assert "asleep=2" in h1.violin("status", "--check").stdout
    events = h1.violin("events").stdout
    assert "host3 is asleep" in events and "is dead" not in events, events
    refused = h1.violin("wake", "host9", check=False)
    assert refused.returncode == 1 and "`host9`" in refused.stderr, refused.stderr
    assert h1.violin("wake", "host2").stdout == "host2 is awake\n"


@test
def wake_on_lan():
    """`violin wake` has a neighbour send the magic packet, and the suspended peer is a member again"""
    pid, seen = h4.pid_of("peer-child"), member(h4)["sleep"]["for_s"]
    wait_for("it has slept for long enough to notice", lambda: member(h4)["sleep"]["for_s"] > seen + 7, 60)
    assert h2.violin("wake", "host4", "--wait").stdout == "host4 is awake\n"
    assert h4.pid_of("peer-child") == pid and "an operator" in history(h2)
    wait_for("it sleeps again", lambda: machines.heard.count(("suspend", "host4")) == 2, 180)


@test
def remembered():
    """hosts that were all restarted still know who sleeps"""
    for h in (h1, h2):
        h.violin("pause")  # or the one that is alone for a moment would wake another
    h1.stop(), h2.stop()
    h1.start(), h2.start()
    lab.wait_members(2, [h1, h2])
    assert [member(h, h2)["state"] for h in (h3, h4)] == ["asleep"] * 2
    wait_for("each knows that the other could wake them", lambda: all(h.status()["uptime_s"] > 8 for h in (h1, h2)), 60)
    for h in (h1, h2):
        h.violin("resume")


@test
def woken_by_load():
    """when no empty host is left, `power-on` starts the largest sleeper, which takes a guest and is still in mode auto"""
    bridge = h1.json("env", "create", "cell")["bridge"]
    wait_for("host2 knows the environment", lambda: h2.json("env", "list"), 60)
    for h in (h1, h2):
        lab.guest(h, f"g{h.n}", bridge=bridge, maxmem=256)
    wait_for("host3 is back", lambda: member(h3).get("mode") == "auto", 180)
    assert "host3 is being woken: the awake hosts have too little room" in history(h1) + history(h2)
    configure(h3, sleep_exempt="none")
    awake_because(h3, "reserve")
    h1.violin("env", "protect", "cell")
    awake_because(h3, "protected guests")
    h1.violin("env", "unprotect", "cell")
    awake_because(h3, "reserve")
    configure(h3, sleep_exempt="host3")
    for h in (h1, h2):
        h.violin("pause")  # or host4 might be called while the guest is on two hosts
    h3.violin("pause")
    h1.order("migrate", "g1", "host3")
    h3.violin("migrate", "g1", "host2")
    for h in (h1, h2, h3):
        wait_for("host1 is known to be empty", lambda: member(h1, h)["guests"] == 0, 60)
        h.violin("resume")


@test
def does_not_go_down():
    """a host whose `power-off` fails is a member again, takes guests, and warns"""
    open(machines.broken, "w").close()
    configure(h3, sleep_exempt="none")
    wait_for("it warns", lambda: "status 3" in " ".join(h3.status()["warnings"]), 180)
    wait_for("it is open", lambda: member(h3)["guests"] == 0 and "ordered" not in member(h3), 60)
    os.unlink(machines.broken)
    h3.stop()
    configure(h3, mode="auto")
    h3.start()
    falls_asleep(h3)


@test
def does_not_wake():
    """a host that stays off is reported on all hosts until it is revoked"""
    machines.deaf.add("host3")
    configure(h2, wake_timeout=10)
    failed = h2.violin("wake", "host3", "--wait", check=False)
    assert failed.returncode == 1 and "did not wake" in failed.stderr, failed
    for h in (h1, h2):
        wait_for(f"{h.name} warns", lambda: "host3 did not wake" in " ".join(h.status()["warnings"]), 60)
    assert member(h3)["sleep"]["failed"] and h1.violin("status", "--check", check=False).returncode == 1
    h1.violin("revoke", "host3", "--yes")
    wait_for("it is forgotten", lambda: not member(h3, h2) and not h2.status()["warnings"], 60)


@test
def known_to_a_newcomer():
    """a host that joins later, with sleep off, learns of a sleeper that it never met and can have it woken"""
    newcomer.violin("join", "--host", newcomer.name, h1.json("invite")["token"])
    newcomer.start()
    wait_for("it knows host4", lambda: member(h4, newcomer)["state"] == "asleep", 120)
    assert newcomer.json("wake", "host4", "--wait")["awake"]


if __name__ == "__main__":
    try:
        main()
    finally:
        machines.close()
        lab.close()
