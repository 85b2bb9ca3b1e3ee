#!/usr/bin/env python3
"""`violin usage`, and the audit records of the history."""
import csv
import json
import os
import signal
import time

from harness import main, needs, part, test
from lab import Lab, call, run, wait_for
from mortal import running_on

lab = Lab(hosts=2, settings={"settle-time": 0, "mode": "observe"})
h1, h2 = lab.hosts
ALICE = {**os.environ, "SUDO_USER": "alice", "SSH_CONNECTION": "192.0.2.7 40000 10.77.0.1 22"}
ODD = ["1e5", "007", "mar-1", "true"]


def used(name):
    def whole():
        report = call(h1.socket, "usage", {"env": name})
        return not report["missing"] and report

    rows = wait_for("both answer", whole)["usage"]
    return rows[0] if rows else {}


def audit(host, method, *subject):
    records = host.json("history", *subject, "--kind", "audit")["records"]
    return [{"subject": r.get("subject"), **r["words"]} for r in records if r["words"]["method"] == method]


@test
def environments_run():
    lab.form(invitation=[])
    with open(kernel := os.path.join(lab.dir, "vmlinuz"), "w") as f:
        f.write("a kernel")
    h1.violin("image", "add", kernel)
    wait_for("load is known", lambda: all("mode" in m for m in h1.json("members")), 60)
    h1.violin("env", "create", "db", "--guests", "2", "--spread", "--kernel", "vmlinuz", "--memory", "64",
              "--vcpus", "2", "--disk", "4M", "--append", "password=sesame", timeout=120)
    for h in lab.hosts:
        h.sim(f"load {next(iter(running_on(h)))} cpu=50")


@test
@needs(environments_run)
def hours_are_in_proportion_also_over_a_restart():
    wait_for("it counts", lambda: used("db").get("cpu_hours", 0) > 3 / 3600, 60)
    before = used("db")
    h1.stop()
    h1.start()
    wait_for("both answer", lambda: not h1.json("usage")["missing"], 60)
    wait_for("it goes on", lambda: used("db")["cpu_hours"] > before["cpu_hours"] + 5 / 3600, 60)
    after = used("db")
    memory, disk = (after[k] - before[k] for k in ("memory_gib_hours", "disk_gib_hours"))
    assert abs(memory / disk / 16 - 1) < 0.01, (before, after)
    assert abs(after["vcpu_hours"] / after["memory_gib_hours"] / 32 - 1) < 0.01, after
    assert h1.violin("usage", "--csv", "--strict").stdout.startswith(
        "environment,owner,home,domain,cpu_hours,memory_gib_hours,disk_gib_hours,vcpu_hours\n")
    assert not h1.json("usage", "--until", "2020-01-01")["usage"] and h1.json("usage", "--since", "2d")["usage"]
    for bad in ("--since", "2026-02-30"), ("--by", "colour"), ("--csv", "--json"):
        assert h1.violin("usage", *bad, check=False).returncode


@test
@needs(environments_run)
def both_hosts_record_who_opened_a_console():
    name, = running_on(h2)
    h1.violin("guest", "console", name, input="uptime\n", timeout=60, env=ALICE)
    h1.violin("guest", "reboot", name, timeout=120, env=ALICE)
    for method in "guest.console", "guest.reboot":
        same = {"subject": name, "user": "root (alice)", "address": "192.0.2.7", "origin": "host1",
                "method": method, "result": "accepted"}
        assert audit(h1, method) == [{**same, "target": "host2"}], audit(h1, method)
        assert audit(h2, method, "env:db") == [{**same, "environment": "db"}], audit(h2, method)
    assert "host1 orders `guest.reboot` here" in h2.violin("events").stdout
    assert audit(h1, "env.make") and "sesame" not in json.dumps(h1.json("history")) and not audit(h1, "history")


@test
@needs(both_hosts_record_who_opened_a_console)
def the_histories_of_all_hosts_are_one_list():
    name, = running_on(h2)
    words = "history", name, "--all", "--kind", "audit"
    lines = h2.violin(*words).stdout.split("\n\n")[0].splitlines()
    assert [line.split("`")[1] for line in lines] == ["env.make", *["guest.console"] * 2, *["guest.reboot"] * 2], lines
    assert sorted(line.split()[1] for line in lines) == ["host1"] * 2 + ["host2"] * 3, lines
    newest = h2.violin(*words, "--limit", "3")
    assert newest.stdout.split("\n\n")[0].splitlines() == lines[-3:] and "2 older record(s)" in newest.stderr
    assert "host1 of lab has started" in h2.violin("history", "host1", "--all", "--kind", "started").stdout
    assert {host: len(r["records"]) for host, r in h2.json(*words).items()} == {"host1": 2, "host2": 3}
    assert "no record is about `bd`" in h2.violin("history", "bd", "--all").stderr
    assert h2.violin("history", "--all", "--kind", "colour", check=False).returncode


@test
@needs(environments_run)
def refusals_are_recorded():
    reader = "setpriv", "--reuid=4242", "--regid=nogroup", "--clear-groups", h1.program, "-s", h1.socket
    assert "only root" in run(*reader, "guest", "stop", "x\ny", check=False, env=ALICE).stderr
    assert audit(h1, "guest.stop") == [
        {"subject": "x?y", "user": "uid 4242", "origin": "host1", "method": "guest.stop", "result": "denied"}]
    assert h2.violin("-H", "host1", "pause", check=False).returncode
    assert h2.violin("drain", "host1", check=False).returncode
    for h in lab.hosts:
        for method in "pause", "drain":
            found = audit(h, method)
            assert [(r["origin"], r["result"]) for r in found] == [("host2", "denied")], (h.name, method, found)


@test
@needs(environments_run)
def stopped_guests_use_only_disks_and_removed_ones_stay_on_record():
    h1.violin("env", "stop", "db", timeout=120)
    before = used("db")
    wait_for("disks count", lambda: used("db")["disk_gib_hours"] > before["disk_gib_hours"] + 16 / 1024 / 3600, 60)
    assert all(used("db")[hours] == before[hours] for hours in ("memory_gib_hours", "vcpu_hours"))
    listed = h1.json("guest", "list")["guests"]
    assert [(g["state"], g["vcpus"], g["memory_mib"]) for g in listed] == [("off", 2, 64)] * 2
    assert all(name in h1.violin("top", "--times", "1").stdout for name in ("db-1", "db-2"))
    h1.violin("env", "remove", "db", "--force", timeout=120)
    assert used("db")["cpu_hours"] == before["cpu_hours"]
    assert audit(h1, "env.remove", "env:db") and [r["origin"] for r in audit(h2, "guest.remove")] == ["host1"]


@test
@needs(environments_run)
def an_absent_host_is_named_and_names_stay_text():
    h2.stop()
    for name in ODD:
        h1.violin("env", "create", name, "--guests", "1", "--kernel", "vmlinuz", "--memory", "64", timeout=120)
    r = h1.violin("usage", "--csv", check=False)
    assert {row["environment"] for row in csv.DictReader(r.stdout.splitlines())} == {"db", *("'" + n for n in ODD)}
    assert r.returncode == 1 and "host2 is absent" in r.stderr, r
    for line in "history --all", "image list --all --json", "operation list --all":
        r = h1.violin(*line.split(), check=False)
        assert r.returncode == 4 and "host1" in r.stdout and "host2: it is" in r.stderr, r
    assert len(h1.violin("usage", "--by", "domain", check=False).stdout.splitlines()) == 2


part("repeated")


@test
def a_refusal_is_recorded_once_although_its_question_comes_again():
    lab.form(invitation=[])
    h1.stop()
    h1.start({"VIOLIN_FAULT": "remote.refused:stop"})
    wait_for("host2 reaches it", lambda: h2.json("-H", "host1", "status"))
    pid = h1.pid_of("peer-child")
    order = lab.spawn(h2.ns, h2.program, "-c", h2.conf, "-H", "host1", "pause")
    wait_for("it stands still", lambda: "(stopped)" in open(f"/proc/{pid}/status").read())
    time.sleep(1)  # longer than CALL_RETRY
    os.kill(pid, signal.SIGCONT)
    assert order.wait(60)
    assert [r["result"] for r in audit(h1, "pause")] == ["denied"], audit(h1, "pause")


@test
def a_host_that_was_never_copied_stays_missing():
    h2.stop()
    h1.order("revoke", "host2", "--yes")
    r = h1.violin("usage", "--strict", check=False)
    assert r.returncode == 1 and "host2 has retired before it was copied" in r.stderr, r
    h1.violin("usage", "--strict", "--since", time.strftime("%F", time.gmtime(time.time() + 2 * 86400)))


with lab:
    main()
