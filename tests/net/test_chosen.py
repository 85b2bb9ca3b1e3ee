#!/usr/bin/env python3
"""Protection and replicas cover the guests that are chosen, through renames, migrations and restarts."""
import json
from pathlib import Path

from harness import main, needs, test
from lab import Lab, call, wait_for
from mortal import guests_of, kill, running_on
from replicas import refused, violin

SMALL = "--kernel vmlinuz --memory 64"
lab = Lab(hosts=3, cpus=32, settings={"settle-time": 0, "mode": "observe", "protect-tenure": 10})
h1, h2, h3 = lab.hosts


def form():
    lab.form(invitation=["--operate"])
    Path(lab.dir, "vmlinuz").write_text("a kernel")
    h1.order("image", "add", f"{lab.dir}/vmlinuz")
    for h in lab.hosts:
        wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in h.json("members")))


def make(env, *guests):
    h1.order("env", "create", env)
    for name in guests:
        h1.order(*f"--host host1 guest create {name} {SMALL} --disk 2M --env {env}".split())


def changes(line, on=h1):
    return json.loads(on.order(*line.split(), "--json").stdout.splitlines()[-1])["changed"]


def apply(text, *options, on=h1):
    (path := Path(lab.dir, "the.env")).write_text(text)
    return on.violin("env", "apply", path, *options, check=False, timeout=120)


def protects(protected, left_out, asked=h2):
    def is_so():
        answer = asked.json("env", "protection", "office")
        (env,) = answer["environments"]
        is_in = [guest["name"] for guest in answer["guests"]]
        return env["holds"] and is_in == protected.split() and env.get("left_out", []) == left_out.split()

    wait_for(f"{protected} are protected, and not {left_out}", is_so, 180)


def standby_copies():
    return sorted(k["name"] for h in lab.hosts for k in h.json("disk", "list")["disks"] if k["kind"] == "standby")


@test
def only_the_named_guests_are_mirrored():
    make("office", "db", "mail", "test")
    refused(h1, "env protect office --disks --only db,maik", "office has no guest `maik`")
    refused(h1, "env protect office --only db --without mail", "use only one of", status=2)
    assert h1.json("env", "show", "office")["protect"] == "no"

    assert changes("env protect office --disks --only db,mail")
    assert not changes("env protect office --disks --only mail,db")
    protects("db mail", "test")
    assert standby_copies() == ["db-xvda", "mail-xvda"] and not changes("env protect office --disks")
    assert "left out on purpose: test" in violin(h3, "status")
    assert not [f for f in h1.status()["findings"] if f["check"] == "unprotected"]


@test
def a_file_has_the_choice():
    printed = h3.order("env", "show", "office", "--print").stdout
    assert 'protect-only = {"db", "mail"}' in printed and "everything is as" in apply(printed).stdout

    text = "name = office\nprotect = disks\nprotect-only = {db}\n"
    assert "the.env:3" in apply(text.replace("db", "dv")).stderr
    assert "protect-only would change from db,mail to db" in apply(text, "--check").stdout
    assert "changed" in apply(text).stdout and "everything is as" in apply(text).stdout
    protects("db", "mail test")
    wait_for("the other copy is stale", lambda: standby_copies() == ["db-xvda"], 120)


@test
def it_follows_renames_and_migrations():
    """a new guest with the former name is another guest"""
    h1.order("guest", "rename", "db", "pg")
    h1.order("guest", "rename", "test", "db")
    h1.order("migrate", "db", "host2")
    h1.order("migrate", "pg", "host3")
    h2.stop()
    h2.start()
    protects("pg", "db mail")
    assert 'protect-only = {"pg"}' in h2.order("env", "show", "office", "--print").stdout


@test
def a_later_guest_is_covered_unless_it_is_named():
    """one of xl is known by its name when it comes back with another UUID"""
    bridge = h1.json("env", "show", "office")["bridge"]
    lab.guest(h1, "scratch", bridge=bridge, memory=64, maxmem=64, used=32)
    protects("pg", "db mail scratch")
    h1.order(*"env protect office --disks --without scratch,db".split())

    h1.sim("destroy scratch")
    wait_for("it is gone", lambda: "scratch" not in guests_of(h1))
    lab.guest(h1, "scratch", bridge=bridge, memory=64, maxmem=64, used=32)
    h1.order(*f"--host host1 guest create wiki {SMALL} --env office".split())
    protects("mail pg wiki", "db scratch")
    h1.order("guest", "rename", "scratch", "junk")
    protects("mail pg wiki", "db junk")

    h1.sim("destroy junk")
    wait_for("it is gone", lambda: "junk" not in guests_of(h1))
    h1.order("guest", "forget", "junk", "--yes", check=False)
    refused(h1, "guest rename wiki junk", "wiki would lose its protection")
    lab.guest(h1, "junk", bridge=bridge, memory=64, maxmem=64, used=32)
    protects("mail pg wiki", "db junk")
    h1.order(*"env protect office --disks --without junk,db".split())  # so that it has the new UUID


@test
def only_they_fail_over():
    h1.order("migrate", "db", "host3")
    protects("mail pg wiki", "db junk")
    kill(h3)
    wait_for("a standby starts it", lambda: "pg" in running_on(h1) | running_on(h2), 240)
    assert "db" not in guests_of(h1) | guests_of(h2)
    assert '"changed":false' in h1.partly(*"env protect office --disks --without junk,db --json".split())

    h3.start()
    lab.wait_members(3)
    assert changes("env unprotect office") and changes("env protect office --disks")
    assert "protect_without" not in h1.json("env", "show", "office")
    h1.order("env", "unprotect", "office")


@test
@needs()
def a_rehearsal_spares_a_guest_that_was_just_left_out():
    """its protection takes a moment to end"""
    make("drill", "kept", "spared")
    h1.order(*"env protect drill --disks --wait".split())
    call(h1.socket, "env.protect", {"name": "drill", "disks": 1, "only": ["kept"]})
    rehearsal = call(h1.socket, "env.rehearse", {"name": "drill"})
    assert [guest["name"] for guest in rehearsal["guests"]] == ["kept"], rehearsal

    wait_for("a standby starts it", lambda: "kept" in running_on(h2) | running_on(h3), 240)
    assert "spared" in running_on(h1)
    h1.order("env", "unprotect", "drill")


def states(host=h2):
    (env,) = host.json("env", "replicas", "shop")["environments"]
    return {guest["name"]: (guest["state"], guest["points"]) for guest in env["guests"]}


def sent():
    return {guest["guest"]: guest["state"] for guest in h1.json("env", "replicas")["sent"]}


@test
@needs()
def only_the_named_guests_get_points():
    make("shop", "till", "cache")
    refused(h2, "env replicate shop --only tilt", "shop has no guest `tilt`")
    assert not h2.json("env", "replicas")["environments"]

    assert changes("env replicate shop --every 1h --only till", h2)
    assert not changes("env replicate shop --only till", h2)
    wait_for("its first round ends", lambda: states() == {"till": ("ok", 1), "cache": ("left-out", 0)}, 120)
    wait_for("the source knows", lambda: sent() == {"till": "ok", "cache": "left-out"})
    assert "left-out" in violin(h2, "status") and not [f for f in h2.status()["findings"] if f["check"] == "replica"]


@test
@needs(only_the_named_guests_get_points)
def replicas_follow_their_guests():
    h1.order("guest", "rename", "till", "cash")
    h1.order("guest", "rename", "cache", "till")
    h1.order("migrate", "cash", "host3")
    h2.stop()
    h2.start()
    lab.wait_members(3)
    h2.order("env", "replicate", "shop", "--now")
    state, points = states()["cash"]
    assert state == "ok" and points > 1 and states()["till"] == ("left-out", 0), states()


@test
@needs(replicas_follow_their_guests)
def a_guest_that_is_left_out_keeps_its_points():
    _, points = states()["cash"]
    printed = h2.order("env", "show", "shop", "--print").stdout
    assert 'replica-only = {"cash"}' in printed and "everything is as" in apply(printed, on=h2).stdout
    assert "the.env:2" in apply("name = shop\nreplica-without = cask\n", on=h2).stderr
    assert "replica-without cash is added" in apply("name = shop\nreplica-without = cash\n", on=h2).stdout

    h2.order("env", "replicate", "shop", "--now")
    assert states()["cash"] == ("left-out", points) and states()["till"][0] == "ok"
    h2.order("env", "replicate", "shop", "--now", "--all")
    assert states()["cash"] == ("ok", points + 1)


@test
@needs(a_guest_that_is_left_out_keeps_its_points)
def a_guest_is_chosen_again_while_its_host_is_lost():
    h2.order("env", "replicate", "shop", "--now", "--without", "cash")
    kill(h3)
    h2.order("env", "replicate", "shop", "--all", check=False)
    assert states()["cash"][0] != "left-out"


with lab:
    form()
    main()
