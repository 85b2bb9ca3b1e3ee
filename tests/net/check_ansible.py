#!/usr/bin/env python3
"""deploy/examples/ansible/ with Debian's ansible-core. The lab starts the peers, in the place of systemd."""
import json
import os
import re
import shutil
import threading
from pathlib import Path

from example_site import Site
from harness import main, test
from lab import ROOT, run, wait_for
from mortal import kill, running_on

site = Site("hosts=3 joined=0 mode=observe protect-tenure=10")
lab = site.lab
h1, h2, h3 = lab.hosts
example = Path(lab.dir, "example")


def start_once_it_has_joined(h):
    """Only under systemd does the peer wait for that by itself."""
    wait_for("it is a member", Path(h.dir, "state/cert").exists, 600, every=0.2)
    h.start()


def prepare():
    site.open()
    lab.hosts = [h1, h2, h3]
    site.add_lan("xenbr0")

    disks = site.paths(h1)["/srv/xen"]
    shutil.copytree(Path(ROOT, "deploy/examples/ansible"), example)
    for path in (example / "guests").iterdir():
        path.write_text(path.read_text().replace("/srv/xen", disks))
    for name in "vmlinuz", "db.img", "mail.img":
        Path(disks, name).write_bytes(os.urandom(1 << 20))

    (example / "host_vars").mkdir()
    for h in lab.hosts:
        (example / "host_vars" / f"{h.name}.json").write_text(json.dumps({
            "ansible_connection": "local", "ansible_python_interpreter": "/usr/bin/python3",
            "violin": f"ip netns exec {h.ns} {os.path.abspath(h.program)} -c {h.conf}",
            "violin_conf": h.conf, "violin_disks": site.paths(h)["/srv/xen"]}))
        threading.Thread(target=start_once_it_has_joined, args=[h], daemon=True).start()


def play(*options, status=0):
    """Returns its output, and what it says has changed: tasks, and their files."""
    r = run("ansible-playbook", "-i", "inventory.ini", "site.yml", "--skip-tags", "service", *options, cwd=example,
            check=False, timeout=600, env={**os.environ, "LC_ALL": "C.UTF-8", "ANSIBLE_HOME": f"{lab.dir}/ansible",
                                           "ANSIBLE_REMOTE_TMP": f"{lab.dir}/ansible/remote",
                                           "ANSIBLE_PIPELINING": "1"})
    assert r.returncode == status, r.stdout + r.stderr

    changed = set()
    for task in r.stdout.split("TASK [")[1:]:
        for path in re.findall(r"^changed: \[.*?\](?: => \(item=(.*)\))?$", task, re.M):
            changed.add(os.path.basename(path) or task.partition("]")[0])
    return r.stdout, changed


def changes_nothing(*options):
    output, changed = play(*options)
    assert not changed and not re.search("changed=[1-9]", output), output


def configurations():
    return {name: h2.order("guest", "edit", name, "--print").stdout for name in ("db", "mail")}


def host_of(guest):
    return wait_for(f"{guest} runs", lambda: [h for h in lab.hosts if h.proc and guest in running_on(h)], 240)[0]


@test
def a_part_of_the_hosts_creates_no_domain():
    for options in [], ["--check"]:
        assert "host1, host2 may be" in play("--limit", "host3", *options, status=2)[0]
    assert not Path(h3.dir, "state/cert").exists()


@test
def the_first_run_makes_the_site():
    assert {"Create the domain", "Join the domain", "office.env", "db.cfg", "mail.cfg"} <= play()[1]
    assert len(h3.json("members")) == 3 and host_of("db") and host_of("mail")
    office = h1.order("env", "show", "office", "--print").stdout
    for line in "protect = disks", 'protect-only = {"db"}', "spread db mail", '"mail 2"', 'guest-lock = "db yes"':
        assert line in office


@test
def the_second_changes_nothing():
    changes_nothing()
    changes_nothing("--check")


@test
def nor_one_after_a_drain():
    h1.order("env", "protect", "office", "--disks", "--wait")
    h1.order("drain", "host1", "--wait")
    assert not running_on(h1)
    changes_nothing()
    h1.order("undrain", "host1")


@test
def one_line_is_one_change():
    before = configurations()
    path = example / "guests/db.cfg"
    path.write_text(path.read_text().replace("vcpus = 1", "vcpus = 2"))

    output, changed = play("--check")
    assert changed == {"db.cfg"} and configurations() == before
    assert re.findall(r'"(new|old|setting)": "(.*)"', output) == [("new", "2"), ("old", "1"), ("setting", "vcpus")]

    assert play()[1] == {"db.cfg"}
    assert configurations() == before | {"db": before["db"].replace("vcpus = 1", "vcpus = 2")}


@test
def a_failover_changes_nothing():
    h1.order("env", "protect", "office", "--disks", "--wait")
    kill(lost := host_of("db"))
    assert host_of("db") is not lost
    changes_nothing("--limit", f"!{lost.name}")


with lab:
    prepare()
    main()
