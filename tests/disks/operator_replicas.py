"""The random operator keeps a replica on one of the hosts with a pool, whichever has the guest.

Whatever else happens, each point keeps the bytes that the guest had at its round, until the operator removes it."""
import glob

from action_cases import answer_to, ask
from operator_world import AT_BOOT, CHECKS, MIB, action, compare, read
from points import ONE_CHUNK, points, round_line, round_of

KEPT = 3


def receiver(world):
    return world.pools[-1]


@AT_BOOT.append
def begin_without_points(world):
    vars(world).setdefault("points", {})


@CHECKS.append
def check_points(world):
    if not world.pools:
        return
    listed = points(receiver(world))
    whole = {number: p.volume for number, p in listed.items() if p.state == "whole"}
    assert set(whole) == set(world.points), f"wrong bytes: it has the points {listed}, and not {list(world.points)}"
    for number, volume in whole.items():
        compare(f"the point {number}", read(volume), world.points[number])
    assert len(glob.glob("/dev/[ab]/violin.point-*")) == len(listed), "a point's volume is left"


def try_a_round(world, **options):
    """Returns why it has failed, or nothing."""
    if len(world.points) == KEPT:
        remove_point(world)

    parts = world.rng.choice([1, 4, ONE_CHUNK])
    verdict, text = answer_to(round_line(world.owner, receiver(world), parts=parts, **options))
    if verdict != "ok":
        print("    refused:", text)
        return text

    made = round_of(text)
    print("    with a round by", made.way.replace("-", " "))
    assert not made.repaired, "wrong bytes: only the verification has found a change"
    world.points[made.number] = bytes(world.data)


@action(12, lambda w: w.pools)
def replicate(world):
    """Between two rounds, a guest that runs has written."""
    for _ in range(2):
        assert not try_a_round(world)
        if world.guest:
            world.write()


@action(3, lambda w: w.pools)
def cut_a_round(world):
    try_a_round(world, cut_after=world.rng.choice([20, 5000, MIB]))


@action(1, lambda w: w.pools)
def exceed_the_quota(world):
    assert "quota" in (try_a_round(world, quota_kib=64) or "quota")


@action(1, lambda w: w.pools and not w.protected and w.owner != receiver(w))
def replicate_into_a_full_pool(world):
    with world.full(receiver(world)):
        try_a_round(world)


@action(3, lambda w: w.pools and not w.protected)
def move_on_during_a_round(world):
    source = world.owner
    ask(f"stall {source}")
    world.rng.choice([world.migrate, world.protect])()
    answer_to(f"stall {source} end")


@action(1, lambda w: w.pools)
def cut_power_in_a_round(world):
    try_a_round(world, cut_after=5000)
    ask(f"stall {world.owner}")
    world.cut_power()


@action(1, lambda w: w.points)
def remove_point(world):
    number = world.rng.choice(list(world.points))
    ask(f"point {receiver(world)} remove,{number}")
    del world.points[number]


@action(3, lambda w: w.points)
def try_a_point(world):
    number, trial = world.rng.choice(list(world.points)), "/dev/mapper/violin-trial"
    ask(f"point {receiver(world)} try,{number}")
    compare("the trial", read(trial), world.points[number])
    world.overwrite(trial, world.rng.randbytes(MIB))
    ask(f"point {receiver(world)} untry")
