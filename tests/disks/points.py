"""Rounds and restore points by way of action_probe: see probe_points.h."""
import collections
import glob
import os

import msgpack

from action_cases import ask

Round = collections.namedtuple("Round", "number way compared sent verified repaired")
Point = collections.namedtuple("Point", "state used_kib volume")
NUMBER_FIELD = 4  # of a point's record
ONE_CHUNK = 1 << 30  # parts, of which a round verifies one


def round_line(source=0, receiver=1, quota_kib=1 << 30, parts=ONE_CHUNK, cut_after=0):
    return f"round {source} {receiver},{quota_kib},{parts},{cut_after}"


def round_of(answer):
    return Round(*(int(word) if word.isdigit() else word for word in answer.split()))


def replicate(*hosts, **options):
    return round_of(ask(round_line(*hosts, **options)))


def points(host=1):
    """By their numbers, the newest first."""
    listed, volumes = [word.split(":") for word in ask(f"points {host}").split()], {}
    for record in glob.glob(f"/media/{host}/*.point"):
        with open(record, "rb") as f:
            volumes[msgpack.unpack(f)[NUMBER_FIELD]] = os.readlink(record + "-0")
    return {int(number): Point(state, int(kib), volumes[int(number)]) for number, state, kib in listed}
