#!/usr/bin/env python3
"""tools.py [FOLDER]: the usual tools over the tracked files of FOLDER (this repository): clang-format for C, flake8 for
Python, mypy for Python outside tests/, and shellcheck. The files that exempt.txt lists are left alone."""
import os
import re
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
FORMATTER = 14  # other releases of clang-format break lines differently


def language(path):
    if "/corpus/" in path or not os.path.isfile(path):
        return None
    with open(path, "rb") as f:
        first = f.readline(80)
    if path.endswith(".py") or re.match(rb"#!.*python", first):
        return "python"
    if path.endswith(".sh") or re.match(rb"#!.*\b(ba)?sh\b", first):
        return "shell"
    return "c" if path.endswith((".c", ".h")) else None


def finds_something(command, files):
    return bool(files) and subprocess.run([*command, *files]).returncode != 0


def is_badly_formatted(files):
    version = subprocess.check_output(["clang-format", "--version"], text=True)
    if f"version {FORMATTER}." in version:
        return finds_something(["clang-format", "--dry-run", "--Werror", "--ferror-limit=1"], files)
    print(f"NOT RUN: the format is that of clang-format {FORMATTER}, and this is {version.strip()}")
    return False


def main():
    with open(os.path.join(HERE, "exempt.txt")) as f:
        exempt = set(f.read().splitlines())
    os.chdir(sys.argv[1] if len(sys.argv) > 1 else os.path.dirname(os.path.dirname(HERE)))
    files = {"python": [], "shell": [], "c": [], None: []}
    for path in subprocess.check_output(["git", "ls-files"], text=True).splitlines():
        if path not in exempt:
            files[language(path)].append(path)

    typed = [p for p in files["python"] if not p.startswith("tests/")]
    return any([is_badly_formatted(files["c"]),
                finds_something([sys.executable, "-m", "flake8", "--max-line-length", "120"], files["python"]),
                finds_something([sys.executable, "-m", "mypy", "--strict", "--cache-dir=/dev/null"], typed),
                finds_something(["shellcheck"], files["shell"])])


if __name__ == "__main__":
    sys.exit(main())
