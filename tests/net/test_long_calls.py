#!/usr/bin/env python3
"""Commands for another host whose parameters or results exceed a datagram."""
import socket
from pathlib import Path

import msgpack

from harness import main, test
from lab import Lab, wait_for

GUESTS = 100

lab = Lab(hosts=2, cpus=64, memory=8192, settings={"mode": "observe"})
here, there = lab.hosts


def call_there(method, params):
    """The error and the result."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as s:
        s.settimeout(60)
        s.connect(here.socket)
        answers = msgpack.Unpacker(s.makefile("rb", buffering=0), raw=False)
        for request in ("host.use", [{"host": there.name}]), (method, [params]):
            s.sendall(msgpack.packb([0, 1, *request]))
            answer = next(answers)
        return answer[2:]


def datagrams_for_a_listing():
    """that the asker sends. It waits for the other host at most once for each."""
    def heard():
        return Path(there.dir, "log").read_text().count("channel 4 of")

    before = heard()
    assert len(here.json("--host", there.name, "guests")) == GUESTS
    return heard() - before


@test
def a_hundred_guests_take_five_round_trips():
    """other calls may come between, so one listing of several must show it"""
    lab.form()
    there.stop()
    there.start(env={"VIOLIN_SENDS": str(Path(there.dir, "nothing"))})
    lab.wait_members(2)
    bridge = there.json("env", "create", "e")["bridge"]
    for n in range(GUESTS):
        lab.guest(there, f"g{n}", bridge=bridge, memory=16, maxmem=16, used=8, cpu=0)
    wait_for("they are listed", lambda: len(there.json("guests")) == GUESTS)
    wait_for("few datagrams suffice", lambda: 2 <= datagrams_for_a_listing() <= 5)


@test
def parameters_may_be_long():
    """the other host reads the last line of 5 KB"""
    text = "# a comment\n" * 400 + "name = = 1\n"
    error, _ = call_there("guest.create", {"text": text, "check": 1})
    assert "401" in error["message"], error


with lab:
    main()
