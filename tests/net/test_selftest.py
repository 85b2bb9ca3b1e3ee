#!/usr/bin/env python3
"""`violin selftest` on simulated hosts: its steps, its refusals, and that nothing is left however it ends."""
import contextlib
import glob
import json
import signal
import sqlite3
import subprocess

import mortal
from harness import main, needs, test
from lab import Lab, call, wait_for

lab = Lab(hosts=3, settings={"mode": "observe"})
h1, h2, h3 = lab.hosts
KERNEL = f"{lab.dir}/kernel"
STORE_TAKES_PART = 5
before = {}


def things(h):
    return {"environments": [e["name"] for e in h.json("env", "list")],
            "guests": [g["name"] for g in call(h.socket, "guests", {"off": 1, "unmanaged": 1})],
            "domains": {name: (g["state"], g["uuid"]) for name, g in mortal.guests_of(h).items()},
            "disks": h.json("disk", "list")["disks"],
            "images": [i["name"] for i in h.json("image", "list") if i["state"] != "failed"],
            "files": sorted(glob.glob(f"{h.dir}/**/.add-*", recursive=True) +
                            glob.glob(f"{h.dir}/**/*.img", recursive=True) +
                            glob.glob(f"{h.dir}/**/{'?' * 64}", recursive=True))}


def pending():
    return call(h1.socket, "selftest.list", {})


def nothing_is_left():
    assert not pending()
    for h in (h1, h2):
        assert things(h) == before[h], (h.name, things(h), before[h])
    wait_for("host3 has heard of it", lambda: things(h3) == before[h3])


def is_cleaned_up():
    wait_for("the peer has cleaned up", lambda: not pending(), 240)
    nothing_is_left()


def past(step):
    """A test of host1 and host2 that has just ended this step. A background job would inherit an ignored SIGINT."""
    p = lab.spawn(h1.ns, h1.program, "-c", h1.conf, "selftest", "host1", "host2", stdout=subprocess.PIPE, text=True,
                  stderr=subprocess.STDOUT, preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
    for line in p.stdout:
        assert line.startswith("ok"), line
        if line.split()[1] == step:
            return p
    raise AssertionError(f"it had no step {step}")


def fails(h, *words, status=1):
    r = h.violin(*words, check=False, timeout=300)
    assert r.returncode == status, r
    return r.stdout + r.stderr


def cut_power(h):
    h.sim("reboot-host")
    mortal.kill(h)


@test
def forms():
    lab.form(invitation=[])
    with open(KERNEL, "wb") as f:
        f.write(bytes(range(256)))
    h1.violin("image", "add", KERNEL)
    lab.guest(h3, "bystander", bridge=h1.json("env", "create", "web")["bridge"])
    wait_for("all know it", lambda: all(things(h)["environments"] for h in lab.hosts) and things(h3)["guests"])
    before.update({h: things(h) for h in lab.hosts})


@test
def goes_through_the_hosts_in_their_order():
    r = h1.violin("selftest", "host3", "host1", "host2", "--kernel", KERNEL, "--json", check=False)
    report = json.loads(r.stdout)
    assert r.returncode == 0 and report["passed"] and report["simulated"] and "guest" not in report, r
    steps = report["steps"]
    assert [s["step"] for s in steps] == ["hosts", "prepare", "boot", "balloon", *["migrate"] * 3, "balloon", "backup",
                                          "cleanup"]
    moves = steps[4:7]
    assert [(s["handover"]["from"], s["handover"]["to"]) for s in moves] == [
        ("host3", "host1"), ("host1", "host2"), ("host2", "host3")]
    assert all(s["pause_s"] > 0 and s["bytes_per_s"] > 0 for s in moves), moves
    assert [steps[3]["memory_mib"], steps[7]["memory_mib"]] == [224, 256]
    nothing_is_left()


@test
def says_what_it_has_not_tested():
    said = h2.violin("selftest", "host2").stdout
    assert "hypervisor is simulated" in said and "Migration was not tested" in said, said
    wait_for("host1 has heard of it", lambda: things(h1) == before[h1])
    nothing_is_left()


@test
def refuses_before_it_makes_anything():
    assert "nowhere" in fails(h1, "selftest", "nowhere")
    assert "named twice" in fails(h1, "selftest", "host2", "host2")
    assert "unused memory" in fails(h1, "selftest", "--memory", "8G")
    assert "may not operate" in fails(h2, "selftest")
    assert "--kernel" in fails(h1, "selftest", "--kernel", f"{lab.dir}/none")
    fails(h1, "selftest", "--memory", "1", status=2)
    fails(h1, "selftest", "", status=2)
    fails(h1, "-H", "host2", "selftest", status=2)
    nothing_is_left()


@test
def a_failed_step_ends_it():
    said = fails(h1, "selftest", "--append", "%x")
    assert "host1, host" in said and "FAILED boot" in said and "balloon" not in said and "ok     cleanup" in said, said
    nothing_is_left()


@test
def ctrl_c():
    p = past("balloon")
    p.send_signal(signal.SIGINT)
    said = p.stdout.read()
    assert p.wait() == 1 and "interrupted" in said and "ok     cleanup" in said, said
    nothing_is_left()


@test
def killed():
    p = past("prepare")
    wait_for("its guest is being made", lambda: things(h1)["disks"], every=0.05)
    p.kill()
    is_cleaned_up()


@test
@needs(forms)
def its_own_host_crashes():
    """also before it has stored that host2 takes part, so that it removes the environment without the guest"""
    past("migrate").send_signal(signal.SIGSTOP)
    cut_power(h1)
    with contextlib.closing(sqlite3.connect(f"{h1.dir}/state/violin.db")) as db, db:
        db.execute("DELETE FROM records WHERE kind = ?", [STORE_TAKES_PART])
    h1.link(False)
    h1.start()
    wait_for("the environment is gone", lambda: things(h1)["environments"] == ["web"])
    h1.link(True)
    is_cleaned_up()


@test
def the_other_host_crashes():
    p = past("migrate")
    p.send_signal(signal.SIGSTOP)
    cut_power(h2)
    p.kill()
    wait_for("host1 waits for it", lambda: "host2" in pending()[0]["waits_for"], 240)
    h2.start()
    is_cleaned_up()


if __name__ == "__main__":
    with lab:
        main()
