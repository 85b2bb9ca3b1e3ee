#!/usr/bin/env python3
"""run.py [FOLDER]: the rules of the house that a compiler doesn't check, over the tracked files of FOLDER (this repository).

layout.py: who may include whom. source.py: what a C file may do. text.py: how long a document's paragraphs may be.
releases.py: who may speak of releases. manual.py: the manual's size, and links."""
import os, re, subprocess, sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import layout, manual, releases, source, text

HERE = os.path.dirname(os.path.abspath(__file__))
found = []


def say(path, line, text):
    found.append(f"{path}:{line}: {text}")


def check_includes(path, source_text):
    f = layout.folder(path)
    if f is None and path.startswith("peer/"):
        say(path, 1, "its folder has no place in tests/lint/layout.py")
    for n, line in enumerate(source_text.splitlines(), 1):
        m = re.match(r'\s*#include (["<])([^">]+)[">]', line)
        if not m or f is None:
            continue
        kind, to = m.groups()
        if kind == "<":
            if re.match(r"uv\.h", to) and source.is_pure(path):
                say(path, n, "a pure file may not use libuv")
            if re.match(r"(libxl|xenstore)", to) and not f.startswith("xen"):
                say(path, n, "libxl belongs to xen/")
        elif "/" not in to:
            say(path, n, f'"{to}": spell the path from the root')
        else:
            why = layout.may_include(f, to) or layout.within_disks(path, to)
            if why:
                say(path, n, why)


def check_documents():
    for d in ["peer", "peer/base", "gossip", "overlay", "xen", "policy", "tests", "deploy"]:
        if not os.path.exists(os.path.join(d, "README.md")):
            say(d, 0, "no README.md")
    for path in tracked("*.md"):
        with open(path, encoding="utf-8") as f:
            document = f.read()
        text.check(document, lambda n, t, path=path: say(path, n, t))
        manual.check_links(path, document, lambda n, t, path=path: say(path, n, t))
    manual.check_size(lambda n, t: say(manual.FOLDER, n, t))


def check_all_files():
    for path in tracked(":!*/corpus/*"):
        with open(path, encoding="utf-8", errors="replace") as f:
            content = f.read()
        releases.check(path, content, lambda n, t, path=path: say(path, n, t))
        manual.check_mentions(content, lambda n, t, path=path: say(path, n, t))


def tracked(*patterns):
    files = subprocess.run(["git", "ls-files", *patterns], stdout=subprocess.PIPE, text=True, check=True).stdout.split()
    return [f for f in files if os.path.exists(f)]


def main():
    os.chdir(sys.argv[1] if len(sys.argv) > 1 else os.path.dirname(os.path.dirname(HERE)))
    texts = {}
    for path in tracked("*.c", "*.h"):
        with open(path, encoding="utf-8") as f:
            texts[path] = f.read()
    for path, source_text in texts.items():
        check_includes(path, source_text)
        source.check(path, source_text, lambda n, t, path=path: say(path, n, t))
        for n, line in enumerate(source_text.splitlines(), 1):
            if re.search(r"\b(TODO|FIXME|XXX)\b", line):
                say(path, n, "no work left for nobody: finish it or file it")
    if "peer/daemon/core/daemon.h" in texts:
        source.check_daemon(texts["peer/daemon/core/daemon.h"], lambda n, t: say("peer/daemon/core/daemon.h", n, t))
    for path, n, name in source.uncalled(texts):
        say(path, n, f"nobody else calls {name}(): make it static, or delete it")
    live_on = sum(source.lives_on(t) for t in texts.values())
    if live_on > source.LIVE_ON_MOST:
        say("tests/lint/source.py", 0, f"{live_on} variables live on inside functions; {source.LIVE_ON_MOST} at most, and fewer by and by")
    check_documents()
    check_all_files()
    print("\n".join(found) if found else "lint: nothing found")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
