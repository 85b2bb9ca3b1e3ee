#!/usr/bin/env python3
"""Operations outlive a restart. check_restarts.py plays the whole table."""
import json
import re

from harness import main, test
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


main()
