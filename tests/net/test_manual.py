#!/usr/bin/env python3
"""The manual against the program: every `violin …` line is understood, the script for one machine runs as it is
printed, and the table of limits has the program's values."""
import glob
import os
import re
import shlex
import subprocess
import sys

import examples
from harness import main, needs, test
from lab import ROOT, Lab, run, wait_for
from limits import LIMITS

SOURCES = "README.md deploy/doc/*.md deploy/reference/*.md xen/simulated/README.md [px]*/**/rules.md".split()
PAGES = [name for pattern in SOURCES for name in sorted(glob.glob(os.path.join(ROOT, pattern), recursive=True))]
VALUES = {"COMMAND": "status", "MIB": "50", "ID": "0123abcd", "GUEST": "web-1", "HOST": "host2", "PEER": "host2",
          "ENV": "web", "NAME": "web", "SIZE": "1G", "~/.ssh/id_ed25519.pub": "id_ed25519.pub",
          "ada.pub": "id_ed25519.pub", "bob.pub": "id_ed25519.pub", "2027-06-30": "tomorrow"}
# These change nothing, so a running peer can judge their arguments, too.
SHOW = "history events members explain plan guests status todo reachability domains cert".split()
# A sentence may name a command or an option without what it needs.
ONLY_NAMED = re.compile(r"needs a value|\? Use `|which command\?")

lab = Lab(hosts=2)
host = lab.hosts[0]
program = os.path.abspath(lab.program)


def page(name):
    with open(os.path.join(ROOT, name)) as f:
        return f.read()


def lines_of(text):
    """Each command as (its words after `violin`, whether it must be complete)."""
    text = examples.PIECE.sub(lambda m: "" if examples.read(m[0]) else m[0], text)  # test_examples.py runs these
    for n, part in enumerate(re.split(r"^ *```.*$", text, flags=re.M)):
        if n % 2:
            part = part.replace("\\\n", " ")
            for line in re.findall(r"^(?:\$ |\w+# | +on \w+: )?violin ([a-z-].*)", part, re.M):
                yield re.split(r" +[#<>|&]", line)[0], True
        for line in re.findall(r"`violin\s+([^`]+)`", part):
            yield " ".join(line.split()), False


def commands():
    found = {}
    for name in PAGES:
        for line, whole in lines_of(page(name)):
            words = tuple(VALUES.get(w.strip("[]"), w) for w in shlex.split(line))
            if whole or words not in found:
                found[words] = (whole, f"{os.path.basename(name)}: violin {line}")
    return found


def misunderstood(words, whole):
    """Nothing is carried out: there is no socket, and a command that needs none ends at the wrong configuration."""
    conf = os.path.join(lab.dir, "wrong.conf")
    with open(conf, "w") as f:
        f.write(page(host.conf) + 'mode = "wrong"\n')
    r = run("ip", "netns", "exec", host.ns, program, "-c", conf, "-s", os.path.join(lab.dir, "none"), *words,
            check=False, cwd=lab.dir, timeout=60)
    if words[:2] == ("status", "--check") and not r.stderr or "add `--yes` to go on" in r.stderr:
        return None  # their 2 means that no peer runs, and that no terminal can be asked
    if r.returncode < 0 or r.returncode == 2 and (whole or not ONLY_NAMED.search(r.stderr)):
        return r.stderr or f"status {r.returncode}\n"


@test
def lines_are_understood():
    """commands, options, values and the number of arguments"""
    for words in (("stauts",), ("drain", "--quickly"), ("migrate",), ("pause", "--for", "soon"), ("init", "a", "b")):
        assert misunderstood(words, True), words
    with open(os.path.join(lab.dir, "web.env"), "w") as f:
        f.write("name = web\nguests = 1\nkernel = vmlinuz\n")
    with open(os.path.join(lab.dir, "id_ed25519.pub"), "w") as f:
        f.write("ssh-ed25519 AAAA\n")
    with open(os.path.join(lab.dir, "site.yaml"), "w") as f:
        f.write("#cloud-config\npackages: [make]\n")
    found = commands()
    assert len(found) > 150, len(found)
    wrong = [f"{where}\n    {why}" for words, (whole, where) in found.items() if (why := misunderstood(words, whole))]
    assert not wrong, "\n" + "".join(wrong)


@test
@needs()
def questions_are_answered():
    """a peer accepts the lines that only ask, unless they name something that it doesn't have"""
    lab.form()
    lab.guest(host, "web-1", bridge=host.json("env", "create", "web")["bridge"])
    host.violin("env", "create", "job")
    wait_for("the guest is known", lambda: host.json("explain", "web-1"))
    wrong = []
    for words, (whole, where) in commands().items():
        if words[0] not in SHOW or {"--follow", "--check", "renew"} & set(words):
            continue
        r = host.violin(*words, check=False, timeout=60)
        lacks = any(f"`{name}`" in r.stderr for w in words[1:] for name in re.findall(r"\bhost[3-9]|^g\d$|^venus.*", w))
        if r.returncode and not lacks and (whole or not ONLY_NAMED.search(r.stderr)):
            wrong.append(f"{where}\n    {r.stderr}")
    assert not wrong, "\n" + "".join(wrong)


@test
@needs()
def on_one_machine():
    """the blocks of "Trying it on one machine" run as one script, and the guests get more memory"""
    section = page("xen/simulated/README.md").split("## Trying it on one machine")[1].split("\n## ")[0]
    *blocks, end = section.split("```")[1::2]
    socat = ("import socket, sys; s = socket.socket(socket.AF_UNIX); s.connect(sys.argv[2][5:]); "
             "s.sendall(sys.stdin.buffer.read()); print(s.recv(999).decode())")
    script = "\n".join([
        "set -e; mkdir -p /run/netns; mount -t tmpfs none /run/netns",
        f"socat() {{ {sys.executable} -c {shlex.quote(socat)} \"$@\"; }}",  # the tests don't depend on that package
        *blocks,
        "until on host1 history --kind balloon | grep 'web-1: memory 256 → '; do sleep 1; done",
        "on host1 image list | grep 'web-., web-., web-.'",
        "set +e", end, "test ! -e /tmp/try"])
    script = script.replace("/tmp/try", os.path.join(lab.dir, "try")).replace("build/violin", program)
    # In namespaces of its own, its names meet nobody else's, and its processes end with it.
    try:
        run("unshare", "--net", "--pid", "--kill-child", "--mount-proc", "bash", "-c", script, cwd=ROOT, timeout=400)
    except subprocess.TimeoutExpired as e:
        raise AssertionError(f"it hangs after {e.stdout} {e.stderr}") from None


DEFINE = re.compile(r"^#define (\w+) +\(*(?:uint64_t\))?(\d+)u?\b(?: << (\d+))?", re.M)


@test
@needs()
def limits():
    """the table's rows, in their order, have the values of the program's constants, and a test reaches each"""
    constants = {}
    for folder in ("peer", "policy", "xen", "gossip", "overlay"):
        for name in glob.glob(os.path.join(ROOT, folder, "**/*.[ch]"), recursive=True):
            for word, number, shift in DEFINE.findall(page(name)):
                constants[word] = int(number) << int(shift or 0)
    rows = re.findall(r"^\| (.*) \| ([\d,]+) \|$", page("deploy/doc/limits.md"), re.M)
    assert len(rows) == len(LIMITS), f"limits.md has {len(rows)} rows, and tests/net/limits.py {len(LIMITS)}"
    for (what, value), (limit, case, *file) in zip(rows, LIMITS):
        assert f" {case}(" in page("tests/" + (file or ["operator/limit_cases.py"])[0]), (what, case)
        assert int(value.replace(",", "")) == eval(limit, {}, constants), (what, value, limit)


with lab:
    main()
