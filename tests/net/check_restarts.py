#!/usr/bin/env python3
"""Plays the table of restarts.py for a restart and for a crash of each host. ROWS="NAME…" plays only those rows."""
import os
import re
import signal
from pathlib import Path

from harness import main, test
from lab import wait_for
from restarts import COPYING, HELD, MIB, play, site

# A drain would take the other rows' guests away, and a protected guest makes the service stop slowly.
GROUPS = [[*HELD], [name for name in COPYING if name not in ("drain", "protect")], ["drain"], ["protect"]]


def declare(number, crashes):
    def play_groups():
        for group in GROUPS:
            if names := [name for name in group if name in os.environ.get("ROWS", name).split()]:
                with site(names) as s:
                    play(s, number, crashes)

    play_groups.__name__ = f"host{number}_{'crashes' if crashes else 'restarts'}"
    test(play_groups)


for number in 1, 2, 3:
    declare(number, crashes=False)
    declare(number, crashes=True)


@test
def backups_and_restores_say_why():
    """they fail if the command's host or the guest's restarts, and can be repeated"""
    with site(["live", "cold"]) as s:
        s.h1.violin("guest", "backup", "cold-1", path := f"{s.lab.dir}/cold.tar", timeout=240)
        archive = Path(path).read_bytes()
        for victim in s.h1, s.h2:
            earlier = s.operations()
            backup, restore = s.spawn("guest backup live-1 -"), s.spawn("guest restore - --replace --yes")
            backup.stdout.read(MIB // 2)
            restore.stdin.write(archive[:8 * MIB])
            victim.stop(seconds=90)
            victim.start()

            for command, rest in (backup, b""), (restore, archive[8 * MIB:]):
                said = command.communicate(rest, timeout=240)[1].decode()
                assert command.returncode in (1, 3 if victim is s.h1 else 1) and "restart" in said, said
            ended = [o["state"] for i, o in s.operations().items() if i not in earlier and o["kind"] != "image.fetch"]
            assert ended == ["failed"] * 2, ended
            s.lab.wait_members(3)
            s.h1.order("guest", "restore", path, "--replace", "--yes")


@test
def a_failure_after_the_timeout_is_kept():
    with site(["grow"]) as s:
        os.kill(daemon := s.h2.pid_of("peer-child"), signal.SIGSTOP)
        try:
            said = s.h1.violin(*"-H host2 disk detach nothing --timeout 2".split(), check=False).stderr
        finally:
            os.kill(daemon, signal.SIGCONT)

        assert (advice := re.search("operation wait ([0-9a-f]+)", said)), said
        wait_for("its failure is listed", lambda: s.operations().get(advice[1], {}).get("state") == "failed", 30)


main()
