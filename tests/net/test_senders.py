#!/usr/bin/env python3
"""Each kind of sender sends every kind of message and call to a real peer. What passes is printed, and must be what
the table below says: peer/daemon/net/senders.c is the program's."""
import os
import re
import time

from harness import main, test
from lab import ROOT, Lab, run, wait_for

# Besides these, a member may send all that has a name.
FEDERATED = {"FEDERATION", "ENVMOVE", "CALL", "CALL_REDIRECT", "CALL_RIGHTS", "CALL_ROSTER", "CALL_USAGE",
             "CALL_RECOVERY", "CALL_GAIN", "CALL_TURNS", "CALL_LENDING", "CALL_CPU"}
READER = FEDERATED | {"CALL_REPLICA", "CALL_IMAGE_FIND", "CALL_IMAGE_SEND"}
HOME = READER | {"CALL_REMOTE", "CALL_ENVMAKE", "CALL_PLACE"}
PARTNER = HOME | {"SWITCH", "HANDOVER", "CALL_GUEST_FILE", "CALL_OFFERS", "CALL_TRIAL"}
BRINGER = PARTNER | {"CALL_LOAD"}


def names(path, pattern, kind):
    with open(os.path.join(ROOT, path)) as f:
        return {(kind, int(number)): name for name, number in re.findall(pattern, f.read())}


NAMES = {**names("peer/daemon/net/mesh_io.h", r"#define MESH_CHANNEL_(\w+) +(\d+)", "channel"),
         **names("peer/daemon/net/call.h", r"(CALL_\w+) = (\d+)", "call")}
ALL = {k for k in NAMES if k[0] == "channel"} | {("call", n) for n in range(64)}
lab = Lab(hosts=3, settings={"mode": "observe"})
earth, member, venus = lab.hosts
table = {}


def start(host):
    host.start(env={"VIOLIN_SENDS": host.dir + "/state/sends"})


def verdicts(sender, to):
    """Lets the sender send one of each kind, again until all have come, and returns each kind's verdicts."""
    since, me, order = os.path.getsize(to.dir + "/log"), sender.status()["peer"], sender.dir + "/state/sends"

    def heard():
        with open(to.dir + "/log", errors="replace") as f:
            f.seek(since)
            lines = re.findall(rf"gate: (\w+) (\d+) of {me} (passes|is refused)", f.read())
        seen = {}
        for kind, number, verdict in lines:
            seen.setdefault((kind, int(number)), set()).add(verdict == "passes")
        if set(seen) >= ALL:
            return seen
        with open(order + ".new", "w") as f:
            f.write(to.status()["peer"])
        os.rename(order + ".new", order)

    return wait_for("every kind has come", heard, 90, every=1)


def passed(sender, to=earth):
    return {NAMES.get(kind, kind) for kind, verdict in verdicts(sender, to).items() if True in verdict}


def may_send(kind, sender, wanted):
    """A host needs a moment to hear that it is of a new kind, so it may have passed too little at first."""
    def as_wanted():
        table[kind] = passed(sender)
        assert table[kind] <= wanted, table[kind] - wanted
        return table[kind] == wanted

    for _ in range(30):
        if as_wanted():
            return
    assert False, wanted - table[kind]


@test
def a_member():
    """all that has a row, and nothing else"""
    earth.violin("init", "--domain", "earth", "--host", earth.name)
    start(earth)
    member.violin("join", "--host", member.name, earth.json("invite")["token"])
    second = int(time.time())  # of hosts that start in the same one, either may represent the domain
    wait_for("a later second", lambda: int(time.time()) > second)
    start(member)
    lab.wait_members(2, [earth, member])
    may_send("member", member, set(NAMES.values()) - {"CALL_REDIRECT", "CALL_RIGHTS"})


@test
def a_host_whose_session_ends_is_nobody():
    """a member that doesn't represent its domain closes the session in the middle of a burst"""
    venus.violin("init", "--domain", "venus", "--host", venus.name)
    start(venus)
    run("ip", "-n", venus.ns, "route", "add", "blackhole", earth.ip)  # so that it asks the member again and again
    earth.violin("federate", venus.json("federate", "--card")["card"])
    venus.violin("federate", member.json("federate", "--card")["card"])
    me = venus.status()["peer"]

    def refused_after_the_end():
        with open(venus.dir + "/state/sends.new", "w") as f:
            f.write(member.status()["peer"])
        os.rename(venus.dir + "/state/sends.new", venus.dir + "/state/sends")
        with open(member.dir + "/log", errors="replace") as f:
            text = f.read()
        return f"channel 4 of {me} is refused" in text and text

    text = wait_for("a message comes after the end", refused_after_the_end, 300, every=0.5)
    through = {NAMES.get((k, int(n))) for k, n in re.findall(rf"gate: (\w+) (\d+) of {me} passes", text)}
    assert through <= FEDERATED, through


@test
def a_host_of_a_trusted_domain():
    """only what finds a representative and asks for room"""
    member.stop()
    run("ip", "-n", venus.ns, "route", "del", "blackhole", earth.ip)
    venus.violin("federate", earth.json("federate", "--card")["card"])
    wait_for("federated", lambda: [d["state"] for d in venus.json("domains")["domains"]] == ["federated"], 90)
    may_send("federated", venus, FEDERATED)


@test
def a_host_that_may_keep_replicas():
    """only what reads guests and images"""
    earth.violin("env", "create", "shop")
    earth.violin("env", "allow", "shop", "venus", "--replicas")
    may_send("reader", venus, READER)
    earth.violin("env", "deny", "shop", "venus")
    assert passed(venus) == FEDERATED


@test
def a_host_with_a_common_environment():
    """as its home, commands for its guests; with a guest, also its Ethernet, images and handovers"""
    bridge = venus.json("env", "create", "pair")["bridge"]
    venus.violin("env", "allow", "pair", "earth")
    may_send("home", venus, HOME)
    lab.guest(venus, "a", bridge=bridge)
    may_send("partner", venus, PARTNER)


@test
def a_host_that_may_bring_guests():
    """also questions about room"""
    earth.violin("federate", venus.json("federate", "--card")["card"], "--guests", "1", "--memory", "1", "--cpu", "1")
    may_send("bringer", venus, BRINGER)
    print(f"      {'':18}", *(f"{kind:10}" for kind in table))
    for name in NAMES.values():
        print(f"      {name:18}", *(f"{'yes' if name in may else '-':10}" for may in table.values()))


with lab:
    main()
