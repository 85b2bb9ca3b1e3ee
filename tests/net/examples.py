"""Reads the examples of a page of the manual, plays them, and compares their output.

peer/contributing.md describes how an example is written."""
import dataclasses
import difflib
import os
import pathlib
import re
import time
from typing import Callable, Optional

from lab import ROOT

MANUAL = pathlib.Path(ROOT, "deploy", "doc")
UPDATE = os.environ.get("UPDATE") == "1"
PATIENCE = int(os.environ.get("PATIENCE", 120))  # seconds until a state must have come
UPDATE_PATIENCE = 5  # for output that is expected to differ

PIECE = re.compile(r"^(?:<!-- (?P<mark>needs|varies|tested by): (?P<what>.*) -->\n)?"
                   r"```(?P<language>\w*)\n(?P<shown>(?s:.*?))^```$"
                   r"|^<!-- (?P<hidden>prepare|await)\n(?P<lines>(?s:.*?))^-->$", re.M)
LAB = re.compile(r"^<!-- lab: (.*) -->$", re.M)
COMMAND = re.compile(r"^(\w+)[#$] ((?:.*\\\n)*.*)\n((?:(?!\w+[#$] ).*\n)*)", re.M)
# These change nothing, so they are repeated until the hosts have reached the state that the page shows.
LOOKS = re.compile(r"(violin|violin -H \w+|ssh \S+) (status|members|guests|explain|todo|plan|history|events|doctor|show"
                   r"|queue|domains|usage|reachability|revocations|(cert|owners|env rule \w+)$"
                   r"|\w+ (list|show|snapshots|protection|moves|file|points|replicas))\b|(squeue|sacct)\b")

# Which of these lines appear depends on the machine's speed, so the manual leaves them out.
PROGRESS = re.compile("^(?:" + "|".join([
    r" *\d+\.\d s  .*",
    r"\d+ of \d+ guests .*",
    r"(looking for|asking the) hosts.*",
    r"\S+ waits: .*",
    r"(violin: )?waiting for (its turn|\S+ to fetch).*",
    r"(?!moved, )[\w ']+, \d+ of \d+ guests moved.*",
    r"\d+ guest\(s\) still wait .*",
    r"\S+ is being drained: .*",
    r"GUEST +WHY IT IS STILL HERE(\n\S+  .*)*",
]) + r")\n", re.M)

# What differs from run to run. A digit in a name, as in host2 or web-1, is no figure.
VARYING = {
    "gap": r" ?… ?",
    "key": r"SHA256:\S{43}",
    "mac": r"\b(?:[0-9a-f]{2}:){5}[0-9a-f]{2}\b",
    "point": r"\b\d{8}-\d{6}(?:\.\d+)?",  # the second one within a second has a number
    "id": r"\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\b|\b[0-9a-f]{6,}\b",
    "time": r"\b\d{4}-\d\d-\d\d(?:[ T]\d\d:\d\d(?::\d\d)?(?: UTC)?)?|\b\d\d:\d\d(?::\d\d)?",
    "size": r"\b\d[\d.]* (?:[KMGT]iB|[kMG]?B|bytes)\b",
    "duration": r"\b\d[\d.]* ?(?:ms|s|min|h|d|days)\b(?: \d+ (?:s|min|h)\b)?",
    "figure": r"(?<![\w-])\d+(?:\.\d+)*",
    "host": r"\bhost\d\b",
}
NAMES = ("point", "id")  # later commands may repeat these
TOKEN = re.compile("|".join(f"(?P<{kind}>{pattern})" for kind, pattern in VARYING.items()) + "|.")

Shell = Callable[[str, str], tuple[int, str]]  # from a host and a command to its exit status and output


@dataclasses.dataclass
class Example:
    host: str
    command: str
    shown: Optional[str]  # None if readers don't see the command
    span: tuple[int, int]  # of the shown output in the page
    repeatable: bool
    any_host: bool

    def holds(self, status: int, output: str) -> bool:
        stated = re.search(r"# exits with (\d+)", self.command)
        if status != (int(stated[1]) if stated else 0):
            return False
        return self.shown is None or bool(match(self.shown, output, self.any_host))


def read(text: str) -> list[Example]:
    examples = []
    for piece in PIECE.finditer(text):
        hidden = piece["hidden"]
        if not hidden and (piece["language"] != "console" or piece["mark"] in ("needs", "tested by")):
            continue

        start, end = piece.span("lines" if hidden else "shown")
        assert COMMAND.match(text, start, end), f"this doesn't begin with a prompt:\n{piece[0]}"
        for m in COMMAND.finditer(text, start, end):
            repeatable = hidden == "await" or bool(LOOKS.match(m[2]))
            examples.append(Example(m[1], m[2], None if hidden else m[3], m.span(3), repeatable,
                                    any_host=(piece["mark"], piece["what"]) == ("varies", "hosts")))
    return examples


def unmarked(text: str) -> list[str]:
    """The blocks with Violin's commands that neither run nor say why not."""
    return [p[0] for p in PIECE.finditer(text) if p["shown"] and p["language"] != "console" and not p["mark"]
            and re.search(r"^(\w*[#$] )?violin ", p["shown"], re.M)]


def lines(text: str) -> list[str]:
    """Blanks don't count, because the width of a column follows its figures."""
    return [" ".join(line.split()) for line in text.splitlines() if line.strip()]


def match(shown: str, output: str, any_host: bool = False) -> Optional[re.Match]:
    """The groups of the result are the output's ids."""
    def pattern(token: re.Match) -> str:
        kind = token.lastgroup
        if kind is None or (kind == "host" and not any_host):
            return re.escape(token[0])
        if kind == "gap":
            return ".*"
        return f"({VARYING[kind]})" if kind in NAMES else f"(?:{VARYING[kind]})"

    wanted = (r"(?:.*\n)*?" if line == "…" else TOKEN.sub(pattern, line) + "\n" for line in lines(shown))
    return re.fullmatch("".join(wanted), "".join(line + "\n" for line in lines(output)))


def real_ids(example: Example, output: str) -> dict[str, str]:
    shown = [t[0] for line in lines(example.shown) for t in TOKEN.finditer(line) if t.lastgroup in NAMES]
    return dict(zip(shown, match(example.shown, output, example.any_host).groups()))


def attempt(example: Example, shell: Shell, ids: dict[str, str]) -> tuple[int, str]:
    command = re.sub("|".join(VARYING[kind] for kind in NAMES), lambda m: ids.get(m[0], m[0]), example.command)
    may_differ = UPDATE and example.shown is not None
    end = time.monotonic() + (UPDATE_PATIENCE if may_differ else PATIENCE)
    pause = 3 if may_differ else 0.25

    while True:
        status, output = shell(example.host, command)
        output = PROGRESS.sub("", output)
        may_repeat = example.repeatable or (status and re.search(r"try again[\w ]*$", output))
        if example.holds(status, output) or not may_repeat or time.monotonic() > end:
            return status, output
        time.sleep(pause)
        pause = min(2 * pause, 3)


def complaint(page: pathlib.Path, text: str, example: Example, status: int, output: str) -> str:
    line = text.count("\n", 0, example.span[0])
    difference = difflib.unified_diff(lines(example.shown or ""), lines(output), "shown", "printed", lineterm="")
    return "\n".join([f"{page.name}:{line}: `{example.command}` exits with {status}", *difference])


def of_lab(text: str, lab: int) -> list[Example]:
    """The examples between that `lab:` comment and the next. A page without such a comment is one lab."""
    starts = [0, *(comment.start() for comment in list(LAB.finditer(text))[1:]), len(text)]
    return [example for example in read(text) if starts[lab] <= example.span[0] < starts[lab + 1]]


def play(page: pathlib.Path, shell: Shell, lab: int = 0) -> None:
    """Fails at the first example that differs. With UPDATE=1 it writes the real output into the page instead."""
    text = page.read_text()
    ids: dict[str, str] = {}
    updates = []

    try:
        for example in of_lab(text, lab):
            status, output = attempt(example, shell, ids)
            if not example.holds(status, output):
                may_update = UPDATE and example.shown is not None
                assert may_update, complaint(page, text, example, status, output)
                print(f"`{example.command}` exits with {status}, and prints:\n{output}")
                updates.append((example.span, "".join(line.rstrip() + "\n" for line in output.splitlines())))
            elif example.shown:
                ids |= real_ids(example, output)
    finally:
        for (start, end), output in reversed(updates):
            text = text[:start] + output + text[end:]
        if updates:
            page.write_text(text)
