#!/usr/bin/python3
"""Makes a Slurm cluster from its file, or changes the number of nodes and the grant of one that exists.

Run it as root, on the host that serves the cluster's owner. It makes only the head, which then makes the nodes."""
import argparse
import base64
import contextlib
import io
import json
import pathlib
import re
import shlex
import subprocess
import sys
import tarfile
import tempfile

GUEST = pathlib.Path(__file__).resolve().parent / "guest"
HOST_KEYS = pathlib.Path("/etc/ssh")
GRANT_KEYS = "owner", "max-running-vcpus", "max-run-time", "until"
OWN_KEYS = "guests", "host", *GRANT_KEYS  # `env apply` doesn't get these
RESERVED_KEYS = "user-data", "run-time"
MOST_NODES = 64
SETTING = re.compile(r'\s*([a-z-]+)\s*=\s*(?:"([^"]*)"|([^#\s]*))')


class Failure(Exception):
    """Its text is for the operator."""


def read_settings(path: pathlib.Path) -> tuple[dict[str, str], str]:
    """Returns the file's values, and its text for `env apply`, in which each line has kept its number."""
    settings, lines = {}, []
    for line in path.read_text().splitlines():
        found = SETTING.match(line)
        if found:
            settings[found[1]] = found[2] or found[3] or ""
        lines.append("" if found and found[1] in OWN_KEYS else line)

    for key in "name", "cloud", "network", "ssh-key", "guests", "head", "owner", "host":
        if not settings.get(key):
            raise Failure(f"{path} needs a value for `{key}`")
    for key in settings.keys() & RESERVED_KEYS:
        raise Failure(f"{path} can't have `{key}`, which a Slurm cluster sets itself: remove that line")
    if not re.fullmatch(r"[0-9]{1,2}", settings["guests"]) or not 1 <= int(settings["guests"]) <= MOST_NODES:
        raise Failure(f"`{settings['guests']}` is not a number of guests: use 1 to {MOST_NODES}")
    if not re.fullmatch(r"[a-z][a-z0-9-]*", settings["name"]):
        raise Failure(f"`{settings['name']}` can't be a name in Slurm: use small letters, digits and hyphens")
    if not re.fullmatch(r"\w[\w.:-]*", settings["host"]):
        raise Failure(f"`{settings['host']}` is not a host's name or address")
    if settings["head"] == "no":
        raise Failure("Slurm needs a head: use `head = yes`")
    if settings["ssh-key"].startswith("{"):
        raise Failure("`ssh-key` takes one file here: put all keys into it")
    return settings, "\n".join(lines)


def user_data(role: str, cluster: str, files: dict[str, bytes]) -> str:
    """Returns a script that unpacks the files in a guest, and runs setup.sh."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz") as archive:
        for name, data in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(data), 0o600 if name == "key" else 0o755
            archive.addfile(entry, io.BytesIO(data))
    return ("#!/bin/sh -e\nmkdir -p /opt/violin-slurm\ncd /opt/violin-slurm\n"
            f"base64 -d <<END | tar -xzm\n{base64.encodebytes(packed.getvalue()).decode()}END\n"
            f"exec sh setup.sh {role} {cluster}\n")


def head_files(settings: dict[str, str], key: pathlib.Path) -> dict[str, bytes]:
    host_keys = "".join("violin " + path.read_text() for path in HOST_KEYS.glob("ssh_host_*_key.pub"))
    if not host_keys:
        raise Failure(f"{HOST_KEYS} has no host key: install openssh-server, and use `violin owners enable`")

    files = {path.name: path.read_bytes() for path in GUEST.iterdir() if path.is_file()}
    files["ssh.conf"] += f"HostName {settings['host']}\n".encode()
    return files | {"key": key.read_bytes(), "known_hosts": host_keys.encode()}


def violin(*words: str, text: str = "") -> None:
    if subprocess.run(["violin", *words], input=text, text=True).returncode:
        raise Failure(f"`violin {shlex.join(words[:2])}` has failed")


def grant(settings: dict[str, str], *more: str) -> None:
    options = [f"--{key}={settings[key]}" for key in GRANT_KEYS if key in settings]
    violin("env", "grant", settings["name"], "--max-guests", settings["guests"], *options, *more)


def create(settings: dict[str, str], text: str, scratch: pathlib.Path) -> None:
    """Makes the head, which gets the private key of a new grant."""
    name, key, head, node = settings["name"], scratch / "key", scratch / "head", scratch / "node"
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", f"{name}-head", "-f", key], check=True)
    head.write_text(user_data("head", name, head_files(settings, key)))
    node.write_text(user_data("node", name, {"setup.sh": (GUEST / "setup.sh").read_bytes()}))

    # The run time is that of a new node's installation. Each job gives its own.
    violin("env", "apply", "-", text=f'{text}\nguests = 0\nuser-data = "{head}"\nrun-time = 10m\n')
    try:
        grant(settings, "--ssh-key", settings["ssh-key"], "--ssh-key", f"{key}.pub", "--user-data", str(node),
              "--rebuild", "yes")
    except (Failure, KeyboardInterrupt):  # nobody could grant the head's key later
        violin("env", "remove", name, "--force")
        raise
    print(f"{name}-head now installs Slurm, and makes its nodes. `violin env show {name}` lists its address.")


def exists(name: str) -> bool:
    shown = subprocess.run(["violin", "env", "show", name, "--json"], capture_output=True, text=True)
    if not shown.returncode and not json.loads(shown.stdout).get("grant", {}).get("rebuild"):
        raise Failure(f"the environment {name} exists, and is no Slurm cluster: choose another `name`")
    return not shown.returncode


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("file", type=pathlib.Path, help="your copy of slurm.env")
    path = parser.parse_args().file
    try:
        settings, text = read_settings(path)
        if exists(settings["name"]):
            grant(settings)
            print(f"{settings['name']} exists, so only `guests` and the grant's options were applied.")
            return
        with tempfile.TemporaryDirectory() as scratch, contextlib.chdir(path.parent):
            create(settings, text, pathlib.Path(scratch))
    except (Failure, OSError, UnicodeError) as e:
        sys.exit(f"create.py: {e}")


if __name__ == "__main__":
    main()
