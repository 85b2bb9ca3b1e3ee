"""Shells on a lab's hosts, in which the manual's commands work as they are printed."""
import os
import pathlib
import shlex

from lab import Lab

KNOWN_HOST = """[ -f "$lab/$host/violin.conf" ] || { echo "\\`$host\\` is not a running lab's host" >&2; exit 2; }"""

LOGIN = f"""host=${{1:-host1}}
{KNOWN_HOST}
export LAB_HOST="$host" PATH="$lab/bin:$PATH" PS1="$host# "
[ $# -lt 2 ] || exec bash -c "$2"
exec bash --norc"""

VIOLIN = '''exec ip netns exec "${prefix}h${LAB_HOST#host}" "$program" -c "$lab/$LAB_HOST/violin.conf" "$@"'''

# All processes are stopped first, because one that sees another die says good-bye to the domain.
POWER = f"""case $1 in on | off) host=$2 ;; *) echo 'Use `power off HOST` or `power on HOST`' >&2; exit 2 ;; esac
{KNOWN_HOST}
processes() {{ ip netns pids "${{prefix}}h${{host#host}}"; }}
if [ "$1" = off ]; then
    while [ -n "$(processes)" ]; do
        kill -STOP $(processes) 2>/dev/null
        kill -KILL $(processes) 2>/dev/null
        sleep 0.1
    done
    rm -f "$lab/$host"/sim/guests/* "$lab/$host/sim/boot_id" "$lab/$host/sim/watchdog"
elif [ -z "$(processes)" ]; then
    LAB_HOST=$host setsid violin peer </dev/null >>"$lab/$host/log" 2>&1 &
fi"""


def install(lab: Lab, login: pathlib.Path) -> None:
    """Writes the script `login HOST [COMMAND]`. Its shell has the commands `violin` and `power`."""
    values = {"lab": lab.dir, "prefix": lab.prefix, "program": os.path.abspath(lab.program)}
    head = " ".join(f"{name}={shlex.quote(value)}" for name, value in values.items())
    commands = pathlib.Path(lab.dir, "bin")
    commands.mkdir()

    for path, text in (login, LOGIN), (commands / "violin", VIOLIN), (commands / "power", POWER):
        path.write_text(f"#!/bin/sh\n{head}\n{text}\n")
        path.chmod(0o755)
