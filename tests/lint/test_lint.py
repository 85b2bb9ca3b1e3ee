#!/usr/bin/env python3
"""test_lint.py: each rule of the lint finds what breaks it, in a small tree of its own, and nothing in one that is right."""
import os, subprocess, sys, tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
EARLIER = "earlier"  # so that this file passes the rule
MANUAL = "deploy/doc"  # likewise
GOOD = {
    f"{MANUAL}/disks.md": "# Disks\n\n## The host's LVM\n\n[Above](#the-hosts-lvm), and [the steps](../CHANGELOG.md).\n",
    "deploy/CHANGELOG.md": f"Hosts of an {EARLIER} release must stop.\n",
    "xen/disks/hold.h": "/* An earlier agent's hold lasts 0.5 s, and a later release may say more. */\n",
    "peer/base/err.h": "int vi_err(void);\n",
    "peer/base/err.c": '#include "peer/base/err.h"\n\nint vi_err(void)\n{\n    return 0;\n}\n',
    "peer/daemon/net/net.h": '#include "peer/base/err.h"\n',
    "peer/daemon/net/internal.h": '#include "peer/daemon/net/net.h"\n',
    "peer/daemon/net/mesh.c": '#include "peer/daemon/net/internal.h"\n\nstatic int f(void)\n{\n    return vi_err() + gossip_step(0);\n}\n',
    "peer/daemon/host/host.h": '#include "peer/daemon/net/net.h"\n',
    "peer/daemon/core/daemon.h": "struct daemon {\n    bool stopping;\n    struct net *net;\n};\n",
    **{f"{d}/README.md": "Short.\n" for d in ("peer", "peer/base", "gossip", "overlay", "xen", "policy", "tests", "deploy")},
}
LONG = "static int f(void)\n{\n" + "    g();\n" * 71 + "}\n"
# What is broken; the file that breaks it; its text; what the lint must say.
BROKEN = [
    ("an include that points upward", "peer/daemon/net/dial.c", '#include "peer/daemon/host/host.h"\n', "stands above peer/daemon/net/"),
    ("a private header used from outside", "peer/daemon/host/guests.c", '#include "peer/daemon/net/internal.h"\n', "is private to peer/daemon/net/"),
    ("a core that knows the peer", "gossip/sync.c", '#include "peer/daemon/net/net.h"\n', "may know gossip/ and peer/base/"),
    ("another process's header", "peer/daemon/host/disks.c", '#include "peer/root/agent/agent.h"\n', "belongs to another process"),
    ("a folder of no process", "peer/extra/x.c", "\n", "has no place in"),
    ("a part of the disks that points upward", "xen/disks/kernel/dm.c", '#include "xen/disks/store/home.h"\n', "stands above"),
    ("a decision by an error's words", "peer/daemon/host/mode.c", 'static int f(char *why)\n{\n    return !strstr(why, "full");\n}\n', "by an error's code"),
    ("a core stepped by a stranger", "peer/daemon/host/mode.c", "static void f(void)\n{\n    gossip_step(0);\n}\n", "gossip_step() is called by"),
    ("a rule applied outside the matcher", "policy/host/cpu.c", "static void f(void)\n{\n    policy_rule_against(0);\n}\n",
     "belongs to the matcher"),
    ("a second chooser", "policy/host/cpu.c", "static int f(void)\n{\n    return h->load.free_kb >= kb;\n}\n", "a second chooser"),
    ("a function over 70 lines", "peer/daemon/host/owners.c", LONG, "a function of 72 lines; 70 at most"),
    ("a long line", "peer/daemon/host/long.c", "/* " + "x" * 100 + " */\n", "characters; 100 at most"),
    ("a clock in a pure file", "policy/host/cpu.c", "static long f(void)\n{\n    return time(0);\n}\n", "a pure file may not use time("),
    ("a search in options", "xen/find.c", 'static void f(void)\n{\n    strstr(d->options, "a");\n}\n', "use hv_option()"),
    ("a field for one folder in struct daemon", "peer/daemon/core/daemon.h", "struct daemon {\n    int guests;\n};\n", "`guests` belongs to"),
    ("a function that nobody calls", "peer/daemon/host/extra.c", "int nobody_calls_it(void)\n{\n    return 0;\n}\n", "nobody else calls nobody_calls_it()"),
    ("a README paragraph over 60 words", "peer/README.md", "word " * 61 + "\n", "a paragraph of 61 words; 60 at most"),
    ("a table cell over 30 words", "deploy/README.md", "| a | " + "word " * 31 + "|\n", "a table cell of 31 words; 30 at most"),
    ("a comment about releases", "xen/names.c", f"/* It is for an {EARLIER}\n * release. */\n", "names.c:1: `earlier"),
    ("a name about releases", "tests/net/test_x.py", f"def of_an_{EARLIER}_release():\n", "only the conversions and the changelog"),
    ("a page about releases", f"{MANUAL}/x.md", "Hosts of " + "0.5 tell none.\n", "only the conversions and the changelog"),
    ("a link to no file", "peer/README.md", "[a](gone.md)\n", "a dead link: gone.md"),
    ("a link to no heading", "deploy/README.md", "[a](doc/disks.md#gone)\n", "a dead link: doc/disks.md#gone"),
    ("a comment that names no page", "xen/names.c", f"/* See {MANUAL}/gone.md. */\n", "there is no page"),
    ("a message that names no page", "xen/names.c", "/* See `man " + "violin-gone`. */\n", "there is no page"),
    ("a manual that is too long", f"{MANUAL}/x.md", "word\n\n" * 50_000, "words; 50000 at most"),
    ("work left for nobody", "xen/names.c", "/* TO" + "DO */\n", "no work left for nobody"),
]


def said(files):
    """The lint's status and words about a tree of these files."""
    with tempfile.TemporaryDirectory() as tree:
        for path, text in files.items():
            os.makedirs(os.path.join(tree, os.path.dirname(path)), exist_ok=True)
            with open(os.path.join(tree, path), "w", encoding="utf-8") as f:
                f.write(text)
        subprocess.run(["git", "init", "-q"], cwd=tree, check=True)
        subprocess.run(["git", "add", "-A"], cwd=tree, check=True)
        r = subprocess.run([sys.executable, os.path.join(HERE, "run.py"), tree], stdout=subprocess.PIPE, text=True)
        return r.returncode, r.stdout


failed = 0
status, text = said(GOOD)
if status:
    failed += 1
    print(f"FAIL  a tree that is right:\n{text}")
for name, path, content, words in BROKEN:
    status, text = said({**GOOD, path: content})
    if not status or words not in text:
        failed += 1
        print(f"FAIL  {name}:\n{text}")
print(f"test_lint: {len(BROKEN) + 1 - failed} passed, {failed} failed")
sys.exit(failed > 0)
