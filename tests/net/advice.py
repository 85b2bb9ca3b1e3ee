"""advice.py: does what `violin doctor` advises, word for word, and waits until its finding has gone."""
import json
import os
import re
import shlex

from lab import run, wait_for


def findings(h, check):
    r = run("ip", "netns", "exec", h.ns, h.program, "-c", h.conf, "doctor", "--json", check=False,
            env={**os.environ, "VIOLIN_CLOCK": "0"})
    return [f for f in json.loads(r.stdout)["findings"] if f["check"] == check]


def configure(h, line):
    """The line takes the place of the one with the same setting."""
    with open(h.conf) as f:
        others = [x for x in f if x.split()[0] != line.split()[0]]
    with open(h.conf, "w") as f:
        f.write("".join(others) + line + "\n")


class Advice:
    """`with` waits for the finding, and at its end until the finding has gone."""

    def __init__(self, h, check, words=""):
        self.h, self.check, self.words = h, check, words

    def found(self):
        return [f for f in findings(self.h, self.check) if self.words in f["what"]]

    def __enter__(self):
        f = wait_for(f"{self.h.name} finds {self.check}: {self.words}", self.found, 180, 1)[0]
        self.text = f"{f['what']} {f['remedy']}"
        return self

    def __exit__(self, kind, *_):
        if not kind:
            wait_for(f"it goes: {self.text}", lambda: not self.found(), 180, 1)

    def says(self, words):
        assert words in self.text, self.text

    def quoted(self, begins):
        found = [q for q in re.findall("`([^`]+)`", self.text) if q.startswith(begins)]
        assert found, f"no `{begins}` in: {self.text}"
        return found[0]

    def set(self, begins, on=None):
        configure(on or self.h, self.quoted(begins))

    def run(self, begins, *more, on=None, **blanks):
        """The command that begins so, with words for its blanks, and more at its end. The lab stands in for systemd."""
        h = on or self.h
        words = [blanks.get(w, w) for w in shlex.split(self.quoted(begins))] + list(more)
        if words[0] == "violin":
            return h.violin(*words[1:], timeout=240).stdout
        if words[0] != "systemctl":
            return run("ip", "netns", "exec", h.ns, *words).stdout
        assert words[2:] == ["violin"], words
        if words[1] in ("stop", "restart"):
            h.stop()
        if words[1] in ("start", "restart"):
            h.start()
