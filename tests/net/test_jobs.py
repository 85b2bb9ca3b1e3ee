#!/usr/bin/env python3
"""Two jobs for one guest. check_jobs.py plays all pairs."""
from pathlib import Path

from harness import main, needs, test
from jobs import Guest, backup, error_of, frozen, held_by, migration, play_conflicts, restore, site, succeeds
from lab import call, wait_for
from mortal import guests_of, kill

lab = site()


@test
@needs()
def a_guest_that_is_off():
    """its jobs keep others away, and a drain waits for them"""
    g = Guest(lab, runs=False)
    for first in "guest.backup", "guest.snapshot", "guest.restore":
        play_conflicts(g, first)
        g.await_job(None)

    with restore(g):
        for words in "env start {env} --json", "env remove {env} --yes --json":
            assert "is being restored" in error_of(g.begin(words, g.other))["message"]

    with frozen("agent", g.host):
        growth = g.begin("-H {host.name} disk grow {name}-xvda 8M", g.third)
        named = wait_for("it has an id", lambda: g.call("guest.show", guest=g.name).get("job", {}).get("operation"))
        assert named in [o["id"] for o in g.third.json("operation", "list")]
    succeeds(growth)

    with backup(g):
        (operation,) = (o["id"] for o in g.call("operation.list") if o["state"] == "running")
        assert operation in g.other.violin("guest", "show", g.name).stdout
        assert operation in error_of(g.begin("migrate {name} --json", g.other))["message"]
        drain = g.begin("drain --wait")
        wait_for("the drain waits", lambda: "is off, and is being backed up" in str(g.call("drain.show")))
    succeeds(drain)
    assert not g.call("guests", off=1)
    g.order("undrain")


@test
@needs()
def a_guest_that_migrates():
    """a forced stop ends that, and other commands follow the guest"""
    def have_begun():
        kinds = [o["kind"] for o in call(g.third.socket, "operation.list", {})]
        return "env.stop" in kinds and b" is on " in commands[1].stderr.readline()

    wait_for("no host is drained", lambda: not any(m.get("ordered") for h in lab.hosts for m in h.json("members")))
    g = Guest(lab, runs=True)
    with migration(g, outcome=error_of):
        g.order("guest stop {name} --force", g.third)
    g.order("guest start {name}")

    def was_ended(command):
        assert "stopped by force" in error_of(command)["message"]

    with held_by(g, "migrate", frozen("peer-child", g.other), was_ended):  # so it is still beginning
        g.call("guest.stop", guest=g.name, force=1)
    wait_for("it is off", lambda: g.call("guest.show", guest=g.name)["state"] == "off")
    g.order("guest start {name}")

    with migration(g):
        commands = [g.begin(words, g.third) for words in ("env stop {env}", "guest snapshot {name} new")]
        wait_for("both wait", have_begun)
    for command in commands:
        succeeds(command)
    assert not lab.where(g.name) and call(g.other.socket, "guest.snapshots", {"guest": g.name})["snapshots"]


@test
@needs()
def a_forced_stop_takes_over():
    """from an environment's stop that hangs, which other commands name"""
    g = Guest(lab, runs=True)
    g.host.sim(f"load {g.name} deaf=yes")
    plain = g.begin("env stop {env} --json")
    wait_for("it hangs", lambda: any(job["phase"] == "working" for job in g.call("env.jobs")))
    assert f"{g.env} is being stopped:" in error_of(g.begin("env start {env} --json"))["message"]

    forced = g.begin("env stop {env} --force")
    assert "has taken over" in error_of(plain)["message"]
    g.order("guest stop {name} --force")  # instead of the minute that it has
    succeeds(forced)


@test
@needs()
def a_snapshot_is_removed_beside_a_migrating_guest_without_it():
    g = Guest(lab, runs=True)
    g.order("env resize {env} 2")
    if lab.where(f"{g.env}-2") != [g.third]:
        g.order("migrate {env}-2 {third.name}")
    g.order("env snapshot {env} both")
    g.order("guest snapshot {name} --remove both --yes")

    with migration(g):
        g.order("env snapshot {env} --remove both --yes", g.third)
    assert not g.call("env.snapshots", env=g.env)["snapshots"]


@test
@needs()
def a_disk_is_detached_while_an_edit_waits_for_the_standby():
    """the edit doesn't attach it again"""
    def config():
        return g.call("guest.config", guest=g.name)["text"]

    g = Guest(lab, runs=True)
    g.order("disk attach {name}-spare {name}")
    g.order("env protect {env} --disks --wait")
    (standby,) = (h for h in (g.other, g.third) if f"{g.name}-xvda" in str(call(h.socket, "disk.list", {})))
    Path(f"{g.archive}.cfg").write_text(config() + "localtime = 1\n")

    with frozen("peer-child", standby):
        edit = g.begin("guest edit {name} --file {archive}.cfg")
        wait_for("the edit is stored", lambda: "localtime" in config())
        detach = g.begin("disk detach {name}-spare")
        wait_for("the disk is detached", lambda: "spare" not in config(), 60)
    succeeds(edit)
    succeeds(detach)
    assert "spare" not in config()
    g.order("env unprotect {env}")


@test
@needs()
def a_forced_stop_in_an_undecided_migration():
    """it ends the suspended domain, and the guest starts only after the decision"""
    g = Guest(lab, runs=True)
    g.other.stop()
    g.other.start({"VIOLIN_FAULT": "handover.owned.journalled:stop"})
    lab.wait_members(3)
    command = g.begin("migrate {name} {other.name}")
    wait_for("the source waits", lambda: g.name in str(g.call("status")["warnings"]), 120)
    kill(g.other)

    r = g.host.violin("guest", "stop", g.name, "--force", "--json", check=False)
    assert r.returncode == 1 and '"undecided":true' in r.stdout and "may still run it" in r.stderr, r
    assert g.name not in guests_of(g.host)
    error_of(g.begin("guest start {name} --json"))

    (handover,) = (h["id"] for h in g.call("handover.list") if h["guest"] == g.name)
    wait_for("it can be decided", lambda: g.host.violin("handover", "resolve", handover, "keep-here", "--yes"), 120)
    assert command.wait(120) == 1
    wait_for("it is off", lambda: g.call("guest.show", guest=g.name)["state"] == "off")
    g.order("guest start {name} --here")


if __name__ == "__main__":
    with lab:
        main()
