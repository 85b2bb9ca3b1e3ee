#!/usr/bin/env python3
"""Commands tell whether they have changed something, and an environment's file has its settings."""
import json
import os
from pathlib import Path

from harness import main, needs, test
from lab import Lab, run, wait_for

SMALL = "--kernel vmlinuz --memory 64 --max-memory 128"
lab = Lab(hosts=4, cpus=32, settings={"settle-time": 0, "mode": "observe"})
h1, h2, h3, away = lab.hosts
home = [h1, h2, h3]


def write(name, text):
    (path := Path(lab.dir, name)).write_text(text)
    return path


def outcome(line, on=h1):
    """`changed`, or the reason of its failure."""
    r = on.order(*line.split(), "--json", check=False)
    if r.returncode:
        return json.loads(r.stderr.splitlines()[-1])["error"]["reason"]
    return json.loads(r.stdout.splitlines()[-1]).get("changed")


def twice(*lines, then=False, on=h1):
    seen = {line: (outcome(line, on), outcome(line, on)) for line in lines}
    wrong = {line: both for line, both in seen.items() if both != (True, then)}
    assert not wrong, wrong


def apply(text, *options, on=h1, status=0):
    r = on.violin("env", "apply", write("the.env", text), *options, "--json", check=False, timeout=240)
    assert r.returncode == status, r
    if status:
        return json.loads(r.stderr.splitlines()[-1])["error"]
    answer = json.loads(r.stdout)
    assert answer["changed"] == bool(answer["differences"] or answer["create"] or answer["make"]), answer
    return {(d.get("guest", ""), d["setting"], d.get("old"), d.get("new")) for d in answer["differences"]}


def printed(env, on=h1):
    return on.order("env", "show", env, "--print").stdout


def form():
    os.mkdir(f"{lab.dir}/own", 0o755)
    with open(h1.conf, "a") as f:
        f.write(f'disk-adopt = {{"{lab.dir}/own"}}\n')
    run("ip", "-n", h1.ns, "link", "add", "xenbr0", "up", "type", "bridge")

    twice("init --domain lab --host host1")
    h1.start()
    for h in h2, h3:
        twice(f"join --host {h.name} {h1.json('invite', '--operate')['token']}", on=h)
        h.start()
    founded = away.json("init", "--domain", "away", "--host", "host4")
    assert founded == {"domain": "away", "host": "host4", "changed": True}
    away.start()
    lab.wait_members(3, home)

    twice(f"image add {write('vmlinuz', 'a kernel')}")
    twice(f"federate {away.json('federate', '--card')['card']} --guests 3")
    away.violin("federate", h1.json("federate", "--card")["card"], "--guests", "3")
    h1.federated("away")
    for h in home:
        wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in h.json("members")))


@test
@needs()
def a_repetition_changes_nothing():
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", f"{lab.dir}/me")
    Path(lab.dir, "own/data").write_bytes(bytes(1 << 20))
    twice("env create shop", f"env create web --guests 1 {SMALL}", "env resize web 2", "env priority shop 70",
          "env limit shop 50", "env migration shop --packing no", "env memory shop --min-memory 32", "env lock shop",
          "env unlock shop", "env allow shop away", "env allow shop away --replicas", "env deny shop away",
          f"env grant web --owner anna --ssh-key {lab.dir}/me.pub", "env ungrant web", "env protect shop",
          "env protect shop --disks --wait", "env unprotect shop", "env replicate shop --every 1h",
          "env replicate shop --stop")
    twice(f"guest create till {SMALL} --env shop", then="exists")
    twice(f"image add {write('tools', 'an image')}")
    assert outcome("guest set till --memory 64") is False
    twice("guest set till --memory 96", "guest set till --start-order 2", "guest lock till", "guest unlock till",
          "guest stop till", "guest start till", "image fetch tools", on=h3)
    twice("env rule shop pin till host1", "disk create spare 1M", "disk grow spare 2M",
          f"disk adopt data {lab.dir}/own/data", "drain host3", "undrain host3", "mode auto",
          "mode --domain observe", "mode --domain own")
    twice("pause", then=True)
    twice("resume")

    with open(h1.conf, "a") as f:
        f.write("max-pause = 3\n")
    twice("config reload")


@test
def others_fail_with_their_reason():
    twice("disk attach spare till", then="state")
    twice("disk detach spare", then="disk_not_here")
    twice("env rule shop --remove 1", "env replicate shop --delete", then="not_found")
    twice("guest rename till cash", then="guest_not_here")
    twice("disk remove spare --force", then="disk_not_here")


@test
@needs()
def each_failure_has_its_object():
    for line, reason in (("guest show nobody", "guest_not_here"), ("guest set --colour red", "invalid"),
                         ("gest", "invalid"), ("init --domain other", "state"), ("image add /", "state"),
                         ("image remove none --yes --all", "not_found")):
        assert outcome(line) == reason, line

    assert h1.json("config", "check")["exists"]
    settings = h1.json("config", "print")
    assert (settings["mode"], settings["settle-time"], settings["disk-adopt"]) == ("observe", 0, [f"{lab.dir}/own"])
    r = run(h1.program, "-c", write("bad.conf", "\nport = x\n"), "config", "check", "--json", check=False)
    assert r.returncode == 1 and "bad.conf:2" in json.loads(r.stderr.splitlines()[-1])["error"]["message"]


OFFICE = """name = office
bridge = xenbr0
priority = 60
bandwidth = 50
allow-replicas = away
lock = yes
rule = {"spread mail db", "never db host3"}
start-order = {"db 1", "mail 2"}
start-delay = db 1m
autostart = mail no
guest-lock = db yes
"""


@test
@needs()
def a_file_has_all_settings():
    assert len(apply(OFFICE, "--check")) == 11 and "office" not in str(h1.json("env", "list"))
    error = apply(OFFICE, status=1)
    assert error["reason"] == "guest_not_here" and "the.env:7" in error["message"]
    assert h1.json("env", "show", "office")["declared"] == "xenbr0"

    for name in "db", "mail":
        h1.order(*f"guest create {name} {SMALL} --env office --off".split())
    h1.order("migrate", "mail", "host2")
    expected = apply(OFFICE, "--check")
    assert {("", "priority", "50", "60"), ("", "rule", None, "spread db mail"),
            ("db", "start-delay", "0s", "60s")} < expected
    assert apply(OFFICE) == expected and len(expected) == 11
    (mail,) = h1.json("guest", "show", "mail")["found"]
    assert (mail["start_order"], mail["autostart"]) == (2, "no") and h1.json("env", "show", "office")["locked"]

    for h in home:
        wait_for("it has the same", lambda: printed("office", h) == printed("office"))
        assert apply(OFFICE, on=h) == apply(printed("office"), on=h) == set()


@test
@needs(a_file_has_all_settings)
def a_receiver_has_its_own_file():
    text = "name = office\nreplica-every = 1h\nreplica-keep = {7d, 3}\nreplica-quota = 1G\n"
    for h in lab.hosts:
        wait_for("it knows of the permission", lambda: h.json("env", "show", "office")["replicas_in"] == ["away"], 120)
    assert ("", "replicate", "no", "yes") in apply(text, on=away)
    (replicas,) = away.json("env", "replicas")["environments"]
    assert (replicas["every_s"], replicas["keep"], replicas["quota"]) == (3600, "3,7d", 1 << 30)

    assert "replica-every = 1h" in printed("office", away) and "replica-every" not in printed("office")
    assert apply(text, on=away) == apply(printed("office", away), on=away) == set()
    assert apply(text.replace("1h", "90m"), on=away) == {("", "replica-every", "1h", "90m")}
    assert apply(text + "replicate = no\n", on=away) == {("", "replicate", "yes", "no")}
    assert apply(text.replace("office", "ofice"), on=away, status=1)["reason"] == "not_found"


@test
@needs(a_file_has_all_settings)
def what_a_file_omits_stays():
    before = printed("office")
    assert apply("name = office\n") == apply("name = office\nstart-order = db 1\n") == set()
    assert printed("office") == before
    assert apply(OFFICE.replace(', "never db host3"', "")) == {("", "rule", "never db host3", None)}
    assert apply("name = office\nrule = {}\nlock = no\ndeny = away\n") == {
        ("", "rule", "spread db mail", None), ("", "lock", "yes", "no"), ("", "allow", "away", None)}
    assert len(apply(before)) == 5 and printed("office") == before


@test
@needs(a_file_has_all_settings)
def a_broken_file_changes_nothing():
    before = printed("office")
    for line, status in (("rule = pin db host9", 1), ("start-order = dv 1", 1), ("replica-keep = 4x", 1),
                         ("rule = pin db", 2)):
        assert "the.env:3" in apply(f"name = office\npriority = 5\n{line}\n", status=status)["message"]
    assert "the.env:1" in apply("name = büro\n", "--check", status=2)["message"]
    assert apply("name = office\nbridge = xenbr1\n", status=1)["reason"] == "state" and printed("office") == before


@test
@needs()
def nodes_get_their_settings_at_once():
    text = ("name = farm\nguests = 2\nkernel = vmlinuz\nmemory = 64\nspread = yes\n"
            "rule = never farm-1 host3\nstart-order = farm-2 1\n")
    assert len(apply(text)) == 2 and apply(text) == apply(printed("farm")) == set()
    assert [rule["kind"] for rule in h1.json("env", "rule", "farm")["rules"]] == ["spread", "never"]


with lab:
    form()
    main()
