#!/usr/bin/env python3
"""Operations outlive a restart. check_restarts.py plays the whole table."""
import itertools
import json
import re
from concurrent.futures import ThreadPoolExecutor

from harness import main, test
from lab import Lab, call, wait_for
from restarts import play, site


@test
def the_commands_host_restarts():
    """also, a command with `--timeout` leaves its operation to another host's `operation wait`"""
    with site(["stop", "snapshot", "attach"]) as s:
        play(s, 1)

        s.h2.sim("load attach-1 deaf=yes")
        said = s.h1.violin("guest", "stop", "attach-1", "--timeout", "5", "--json", check=False)
        error = json.loads(said.stderr.splitlines()[-1])["error"]
        assert said.returncode == 1 and error["name"] == "timeout", said
        s.h1.stop()
        s.h1.start()
        s.h2.violin("guest", "stop", "attach-1", "--force")
        assert s.h3.json(*re.search("`violin (operation wait .*)`", error["message"])[1].split())["state"] == "done"


@test
def the_guests_host_crashes():
    with site(["start", "grow", "detach", "set"]) as s:
        play(s, 2, crashes=True)


@test
def commands_at_the_edges_of_a_restart():
    """they are told to try again while the peer says good-bye, and until it has listed its guests"""
    def attempt(method, **params):
        try:
            return call(h.socket, method, params)
        except RuntimeError as error:
            assert re.search("try again|closed the connection", str(error)), error

    def has_ended():
        if h.proc.poll() is not None:
            return True
        attempt("env.priority", name="web", priority=next(turns) % 100)

    with Lab(hosts=2) as lab, ThreadPoolExecutor() as thread:
        lab.form()
        h, turns = lab.hosts[0], itertools.count()
        lab.guest(h, "mine", bridge=h.json("env", "create", "web")["bridge"])
        h.proc.terminate()
        wait_for("it has ended", has_ended, every=0.02)

        with open(f"{h.dir}/sim/host.conf", "a") as hardware:
            hardware.write("late=3000\n")
        started = thread.submit(h.start)
        wait_for("it shows its guest", lambda: attempt("guest.show", guest="mine"), every=0.02)
        started.result()


main()
