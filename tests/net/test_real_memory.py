#!/usr/bin/env python3
"""A simulated guest with real memory migrates between real peers, and every byte arrives."""
import os

from harness import main, test
from lab import Lab, wait_for
from real_memory import RealGuest, first_difference, made_up_dumps

lab = Lab(hosts=2, settings={"mode": "observe"})
h1, h2 = lab.hosts
lab.form()
bridge = h1.json("env", "create", "e")["bridge"]
wait_for("both know the environment", lambda: h2.json("env", "list"))
dumps = made_up_dumps(lab, "small")


@test
def memory_and_its_changes_go_there_and_back():
    """with a disk, whose writes travel in the same stream"""
    h1.violin("disk", "create", "root", "8M")
    guest = RealGuest(lab, h1, "g", dumps, bridge=bridge, dirty=100000, disk="root", writes=100)
    assert first_difference(guest.memory(h1), dumps[0]) is None
    wait_for("it has written", lambda: "blocks=0" not in h1.sim("verify g"))

    for source, destination in ((h1, h2), (h2, h1)):
        with guest.arrives_whole(source, destination):
            source.violin("migrate", "g", destination.name)
        assert lab.where("g") == [destination]
        assert "bad=0 errors=0" in destination.sim("verify g") and "blocks=0" not in destination.sim("verify g")
        wait_for("the source has let its memory go", lambda: not os.path.exists(guest.memory(source)))


@test
def a_write_gives_a_page_the_next_dump():
    """each page that changes has bytes of its own in each of 16 dumps, more than there are rounds"""
    paths = [os.path.join(lab.dir, f"counted.{n}") for n in range(16)]
    for n, path in enumerate(paths):
        with open(path, "wb") as f:
            f.write(b"same" * (1 << 18) + bytes([n]) * (1 << 19))
    guest = RealGuest(lab, h1, "counted", paths, bridge=bridge, dirty=10000000)
    with guest.arrives_whole(h1, h2):
        h1.violin("migrate", "counted", h2.name)
    assert first_difference(guest.memory(h2), paths[0]) == 1 << 20


@test
def dumps_that_do_not_fit_are_refused():
    short = made_up_dumps(lab, "short", pages=8, changing=1)
    large = made_up_dumps(lab, "large", pages=4100)
    for name, paths in (("uneven", [dumps[0], short[0]]), ("large", large)):
        try:
            RealGuest(lab, h1, name, paths, bridge=bridge, memory=16, maxmem=16)
        except RuntimeError as e:
            assert "of equal size" in str(e), e
        assert not h1.sim_guest(name)


main()
