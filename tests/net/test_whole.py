#!/usr/bin/env python3
"""The policy moves a large environment whole, reunites it, and brings it home. GUESTS=64 plays the largest."""
import json
import os

from harness import main, test
from lab import Lab, wait_for
from mortal import running_on

N = int(os.environ.get("GUESTS", 22))
lab = Lab(hosts=2, memory=8192, conf=lambda n: {"cpus": N // 2 + 1 if n == 1 else 128},
          settings={"settle-time": 0, "evaluation-period": 1, "mode": "observe", "env-cooldown": 10})
earth, venus = lab.hosts


def load(host, cpu):
    for name in running_on(host):
        host.sim(f"load {name} cpu={cpu}")


def has(at_home, abroad):
    wait_for(f"{at_home} at home, {abroad} abroad",
             lambda: (len(running_on(earth)), len(running_on(venus))) == (at_home, abroad), 400, 1)
    wait_for("the move is over", lambda: all(m["over"] or m["part"] == "room" for h in lab.hosts
                                             for m in h.json("env", "moves")), 120, 1)


def splits():
    return [w for w in earth.status()["warnings"] if "split" in w]


@test
def a_job_runs_at_home():
    with open(kernel := os.path.join(lab.dir, "vmlinuz"), "w") as f:
        f.write("a kernel")
    for h, domain in (earth, "earth"), (venus, "venus"):
        with open(os.path.join(h.dir, "sim", "host.conf"), "a") as f:
            f.write("stream=1\n")
        h.violin("init", "--domain", domain, "--host", h.name)
        h.start()
        h.violin("image", "add", kernel)
    earth.violin("federate", venus.json("federate", "--card")["card"])
    venus.violin("federate", earth.json("federate", "--card")["card"], "--guests", str(N), "--memory", "8192",
                 "--cpu", "12800")
    wait_for("load is known", lambda: all("mode" in m for m in earth.json("members")), 60)
    earth.violin("env", "create", "job", "--guests", str(N), "--kernel", "vmlinuz", "--memory", "64", timeout=300)
    earth.violin("env", "allow", "job", "venus")
    wait_for("it fits", lambda: earth.json("explain", "job")["domains"][0]["fits"], 120, 1)


@test
def all_that_run_leave_in_one_move():
    earth.violin("guest", "stop", "job-1", timeout=120)
    load(earth, 100)
    earth.violin("mode", "auto")
    has(0, N - 1)
    led = [(m["phase"], m["of"], m.get("why")) for m in earth.json("env", "moves") if m["part"] == "lead"]
    assert [of for phase, of, _ in led if phase == "moved"] == [N - 1], led


@test
def one_that_starts_later_follows():
    """it is a warning, also after a restart; a guest that an operator has placed is none"""
    earth.violin("mode", "observe")
    earth.stop()
    earth.start()
    earth.violin("guest", "start", "job-1", timeout=120)
    lab.guest(earth, "placed", bridge=earth.json("env", "show", "job")["bridge"], memory=64, used=32)
    assert f"1 of its guests at home, {N - 1} abroad" in wait_for("it warns", splits, 180, 1)[0]
    earth.violin("mode", "auto")
    has(1, N)
    wait_for("the warning ends", lambda: not splits(), 120, 1)
    assert lab.where("placed") == [earth]


@test
def it_returns_when_it_fits():
    """without a guest that the hosting domain has started in it"""
    lab.guest(venus, "lodger", bridge=venus.json("env", "show", "job")["bridge"], memory=64, used=32)
    load(venus, 2)
    has(N + 1, 1)
    assert lab.where("lodger") == [venus] and not splits()
    venus.violin("guest", "stop", "lodger", "--force")


@test
def each_domain_sees_only_its_own_usage():
    def rows(host):
        return {(r["environment"], r["domain"]): r["cpu_hours"] for r in host.json("usage")["usage"]}

    venus.violin("env", "create", "private", "--guests", "1", "--kernel", "vmlinuz", "--memory", "64", timeout=120)
    assert set(rows(earth)) == {("job", "earth"), ("job", "venus")}
    assert set(rows(venus)) == {("job", "venus"), ("private", "venus")}
    assert rows(earth)["job", "venus"] == rows(venus)["job", "venus"] > 0
    venus.stop()
    incomplete = earth.violin("usage", "--json", check=False)
    assert incomplete.returncode == 1 and [m["host"] for m in json.loads(incomplete.stdout)["missing"]] == ["venus"]


with lab:
    main()
