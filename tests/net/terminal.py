"""Runs a command whose input is a terminal."""
import os
import pty
import select
import subprocess
import time


def at_terminal(host, line, ahead, status, answer=b"", leaves=()):
    """Types `ahead` before the command, and `answer` after its question. `leaves` has the lines that it must not read,
    with b"" for the end of the input. Returns its error output."""
    ours, theirs = pty.openpty()
    os.write(ours, ahead)
    said, left = b"", []
    command = ["timeout", "200", host.program, "-c", host.conf, *line.split()]
    with subprocess.Popen(command, stdin=theirs, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as p:
        while more := p.stderr.read1():
            said += more
            if answer and said.endswith(b"[y/N] "):
                time.sleep(3)  # as a person would
                os.write(ours, answer)

    while select.select([theirs], [], [], 0)[0]:
        left.append(os.read(theirs, 4096))
    os.close(ours)
    os.close(theirs)
    assert (p.returncode, left) == (status, list(leaves)), (p.returncode, left, said)
    return said.decode()
