"""Runs the program `violin` as an operator does."""
import math
import re

from stage import Program, clock

LONGEST = 330  # seconds; `env move` may wait for four minutes
PARTLY = 4  # the exit status if a part of the job is missing
REMARKS = re.compile("^violin: warning: |; waiting for it|, where the others are$")


class Command:
    """It begins at once."""
    took = math.inf  # until it has ended

    def __init__(self, host, words, variables={}):
        assert not host.lab.closed
        self.host, self.words, self.began = host, words, clock.monotonic()
        self.program = Program(host, words.split(), variables, LONGEST)

    def end(self):
        self.status, self.output, ended = self.program.end()
        self.hung, self.took = self.status is None, ended - self.began
        self.ok = self.status in (0, PARTLY)  # It was carried out.

        lines = self.output.strip().splitlines()
        self.said = " | ".join(line for line in lines if line.startswith("violin: ") or line in lines[-2:])[-900:]
        errors = [line for line in lines if line.startswith("violin: ") and not REMARKS.search(line)]
        self.error = " | ".join(errors or lines[-3:])
        return self

    def __str__(self):
        text = f"{self.host.name}$ violin {self.words} -> {self.status} ({self.took:.1f} s) {self.said}"
        return text.replace(self.host.lab.dir + "/", "")
