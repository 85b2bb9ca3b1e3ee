#!/usr/bin/env python3
"""The limits of open consoles and screens: at each all work, and one more is refused by name."""
import re
import subprocess

from harness import main, part, test
from lab import Lab, wait_for
from sshd import SETTINGS, Sshd, make_key, read

lab = Lab(hosts=1, memory=8192, settings={"settle-time": 0, "mode": "observe", **SETTINGS})
(host,) = lab.hosts
keys = [make_key(lab, f"owner{n}") for n in range(5)]
OPEN = "Ctrl-]"


class Viewer:
    def __init__(self, command):
        self.path = f"{lab.dir}/viewer{len(lab.procs)}"
        with open(self.path, "w") as out:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=out, stderr=out,
                                            start_new_session=True, bufsize=0)
        lab.procs.append(self.process)

    def shows(self, text):
        wait_for(f"`{text}` in {self.path}", lambda: text in read(self.path), 120)
        return self

    def answers(self, line):
        self.process.stdin.write(f"{line}\n".encode())
        return self.shows(f"has read: {line}")


def on_host(*words):
    return Viewer(["ip", "netns", "exec", host.ns, *words])


def violin(*words):
    return on_host(host.program, "-c", host.conf, *words)


def end(viewers):
    for viewer in viewers:
        viewer.process.terminate()
        viewer.process.wait(60)


def form():
    """five owners have four nodes each, and the operator has more"""
    global sshd
    lab.form()
    with open(kernel := lab.dir + "/vmlinuz", "w") as f:
        f.write("a kernel")
    host.violin("image", "add", kernel)
    wait_for("load is known", lambda: all("mode" in m for m in host.json("members")))
    host.order(*"env create all --guests 33 --kernel vmlinuz --memory 32".split())
    host.order(*"env create pc --guests 1 --type hvm --disk 1M --memory 64".split())
    for n, key in enumerate(keys):
        host.order(*f"env create e{n} --guests 4 --kernel vmlinuz --memory 32".split())
        host.violin(*f"env grant e{n} --owner owner{n} --ssh-key {key}.pub".split())
    sshd = Sshd(host)


part("first", form)


@test
def consoles_of_a_host():
    consoles = [violin("guest", "console", f"all-{n + 1}").answers("hello") for n in range(32)]
    violin("guest", "console", "all-33").shows("limit of 32")
    end([console.answers("again") for console in consoles])


@test
def consoles_of_owners():
    def console(owner, node):
        return Viewer(sshd.command(keys[owner], "console", str(node + 1), options=["-tt"]))

    consoles = [console(0, node).shows(OPEN) for node in range(4)]
    console(0, 0).shows("an environment has at most 4")
    consoles += [console(owner, node).shows(OPEN) for owner in range(1, 4) for node in range(4)]
    console(4, 0).shows("all owners on this host 16")
    end([each.answers("hello") for each in consoles])


@test
def viewers_of_a_screen():
    screen = violin("guest", "screen", "pc-1", "--json").shows("}\n")
    port = re.search(r'"port": ?(\d+)', read(screen.path))[1]

    def viewer():
        return on_host("bash", "-c", f"exec cat </dev/tcp/127.0.0.1/{port}")

    viewers = [viewer().shows("RFB") for _ in range(8)]
    assert viewer().process.wait(60) == 0
    screen.shows("the limit is 8")
    assert all(each.process.poll() is None for each in viewers)
    end([*viewers, screen])


with lab:
    main()
