"""Runs the program `violin` as an operator does."""
import math
import os
import re
import select
import subprocess
import time

LONGEST = 330  # seconds; `env move` may wait for four minutes
REMARKS = re.compile("^violin: warning: |; waiting for it")


class Command:
    """It begins at once. The control socket is a file, so the program needn't be in its host's namespace."""
    cpu = 0  # seconds, of all that have ended
    took = math.inf  # until it has ended

    def __init__(self, host, words, variables={}):
        assert not host.lab.closed
        self.host, self.words, self.began = host, words, time.monotonic()
        self.output = open(os.memfd_create("output"), "w+", errors="replace")
        self.process = subprocess.Popen([host.program, "-c", host.conf, *words.split()], start_new_session=True,
                                        env={**os.environ, **variables},
                                        stdin=subprocess.DEVNULL, stdout=self.output, stderr=self.output)
        host.lab.procs.append(self.process)

    def end(self):
        with open(os.pidfd_open(self.process.pid), "rb", buffering=0) as ending:
            self.hung = not select.select([ending], [], [], LONGEST)[0]
        if self.hung:
            self.process.kill()
        _, status, usage = os.wait4(self.process.pid, 0)
        self.status = self.process.returncode = os.waitstatus_to_exitcode(status)
        self.ok, self.took = self.status == 0, time.monotonic() - self.began
        Command.cpu += usage.ru_utime + usage.ru_stime
        self.host.lab.procs.remove(self.process)

        with self.output:
            self.output.seek(0)
            lines = self.output.read().strip().splitlines()
        self.said = " | ".join(line for line in lines if line.startswith("violin: ") or line in lines[-2:])[-900:]
        errors = [line for line in lines if line.startswith("violin: ") and not REMARKS.search(line)]
        self.error = " | ".join(errors or lines[-3:])
        return self

    def __str__(self):
        text = f"{self.host.name}$ violin {self.words} -> {self.status} ({self.took:.1f} s) {self.said}"
        return text.replace(self.host.lab.dir + "/", "")
