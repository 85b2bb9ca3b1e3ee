#!/usr/bin/env python3
"""Replicas and their restore points, with simulated pools. tests/disks/replica_cases.py has real ones."""
import os
import re
import shutil

from harness import main, part, test
from lab import ROOT, Lab, call, wait_for
from mortal import stays
from replicas import (CHUNK, MIB, archived, begin_site, content, files, join, points, refused, replica, round_now,
                      violin, write)
from terminal import at_terminal

lab = Lab(hosts=3, memory=4096, settings={"settle-time": 0, "mode": "observe"})
home, vault, third = lab.hosts


def one_domain():
    begin_site(home, "earth")
    join(vault, home, "--operate")


def is_right(source=home):
    return archived(vault)["xvda.img"] == content(source)


def job_on(host):
    return call(host.socket, "guest.show", {"guest": "shop-1"}).get("job", {}).get("kind")


def create_stopped(host, name):
    wait_for("it takes no part", lambda: host.name not in str(home.json("env", "show", "shop")["hosts"]), 120)
    host.violin("image", "add", home.dir + "/vmlinuz")
    violin(host, f"guest create {name} --env shop --kernel vmlinuz --memory 64 --disk 1M --off")


def set_bandwidth(host, mib_s):
    with open(host.conf) as f:
        lines = [line for line in f if not line.startswith("migration-bandwidth")]
    with open(host.conf, "w") as f:
        f.writelines([*lines, f"migration-bandwidth = {mib_s}\n"])
    violin(host, "config reload")


def begin_slow_round(source, slow):
    """It would take a minute at 1 MiB/s."""
    write(source, "shop-1", 0, os.urandom(64 * MIB))
    set_bandwidth(slow, 1)
    call(vault.socket, "env.replicate", {"env": "shop", "now": 1})
    wait_for("it is under way", lambda: MIB <= replica(vault)["done_bytes"] < 32 * MIB)


part("first", one_domain)


@test
def rounds_send_only_changes():
    was = content(home)
    refused(vault, "env replicate shop --keep 4x", "not a list of points")
    refused(vault, "env replicate shop --every 1s", "at least 5 seconds")
    refused(vault, "env replicate none", "no environment `none`")
    assert "too far apart" in violin(vault, "env replicate shop --every 2d --keep 2,7d")
    first, = wait_for("the first round begins by itself", lambda: points(vault))

    write(home, "shop-1", MIB, os.urandom(4096))
    write(home, "shop-1", 2 * MIB, bytes(MIB))
    second = round_now(vault, "--every 1h --keep 20")
    assert (second["round"], second["compared"], second["used"]) == ("changes", MIB + CHUNK, CHUNK), second
    assert second["sent"] < 3 * 4096 and is_right()
    members = archived(vault, first["name"])
    assert members["xvda.img"] == was and b"a kernel" in members.values()
    assert first["name"] in violin(vault, "guest points shop-1") and "shop-1" in violin(vault, "env replicas")


@test
def a_failed_freeze_is_a_shortfall():
    home.sim("load shop-1 freezes=fails")
    assert "shop-1 hasn't frozen" in vault.partly("env", "replicate", "shop", "--now")
    home.sim("load shop-1 freezes=no")
    assert "freeze_failed" not in round_now(vault) and "freeze_failed" not in replica(vault)


@test
def a_trial_leaves_the_point_alone():
    refused(vault, "guest restore shop-1@latest", "has the original")
    refused(vault, "guest restore shop-1@never --name test", "no point `never`")
    violin(vault, "env create sandbox")
    violin(vault, "guest restore shop-1@latest --name test --env sandbox")
    violin(vault, "guest start test")
    assert content(vault, "test") == content(home)
    write(vault, "test", 0, os.urandom(MIB))
    assert is_right() and round_now(vault)["compared"] == 0
    violin(vault, "guest stop test")
    violin(vault, "guest remove test --yes")


@test
def deletions_are_listed_at_a_terminal():
    def question(line):
        return at_terminal(vault, line, b"n\n", 1)

    round_now(vault, "--every 1h --keep 20")
    round_now(vault)
    names = [p["name"] for p in points(vault)]
    assert f"({len(names)} of shop-1" in question("env replicate shop --delete")
    assert f"({len(names) - 1} of shop-1" in question("env replicate shop --keep 1")
    assert f"the point {names[0]} of shop-1" in question(f"guest points shop-1 --remove {names[0]}")
    assert [p["name"] for p in points(vault)] == names

    violin(home, f"guest backup shop-1 {lab.dir}/asked.tar")
    replace = f"guest restore {lab.dir}/asked.tar --replace"
    assert re.search("its disk xvda.*nothing was done", question(replace), re.S)
    assert "isn't off" in at_terminal(home, replace, b"y\n", 1)
    assert "Go on?" not in at_terminal(home, replace + " --yes", b"", 1)


@test
def rounds_follow_their_guests():
    """that migrate, also to the receiver, stop, grow, come and go"""
    join(third, home)
    refused(third, "env replicate shop", "needs the right `operate`")
    for source, to in (home, third), (third, vault), (vault, home):
        write(source, "shop-1", 0, os.urandom(4096))
        source.order("migrate", "shop-1", to.name)
        point = round_now(vault)
        assert (point["host"], point["round"], point["compared"]) == (to.name, "changes", CHUNK) and is_right(to), point

    violin(home, "guest stop shop-1")
    violin(home, "disk grow shop-1-xvda 6M")
    write(home, "shop-1", 5 * MIB, b"grown")
    point = round_now(vault)
    assert (point["consistency"], point["compared"]) == ("off", CHUNK) and is_right(), point

    violin(home, "env resize shop 2")
    wait_for("the new guest has a point", lambda: round_now(vault) and points(vault, "shop-2"))
    violin(home, "guest stop shop-2")
    violin(home, "guest remove shop-2 --yes")
    round_now(vault)
    assert replica(vault, "shop-2")["state"] == "gone" and points(vault, "shop-2")


@test
def a_removed_guest_stays_gone():
    """also after a restart, when no host is asked"""
    def recovered(**options):
        plan = call(vault.socket, "env.recover", {"name": "shop", "check": 1, **options})
        return {g["guest"] for g in plan["guests"]}

    violin(vault, "env replicate shop --stop")
    vault.stop()
    vault.start()
    assert wait_for("it knows its points", recovered) == {"shop-1"}
    assert recovered(guest="shop-2") == {"shop-2"}
    assert recovered(before=int(points(vault, "shop-2")[0]["at"])) == {"shop-1", "shop-2"}


@test
def a_namesake_is_another_guest():
    """it prunes none of the removed guest's points, and is meant by the name"""
    removed = points(vault, "shop-2")[0]
    violin(home, "env resize shop 2")
    source, = lab.where("shop-2")
    if source is not home:  # on the receiver, it would need no recovery
        source.order("migrate", "shop-2", home.name)
    write(home, "shop-2", 0, b"the second")
    wait_for("it has a point",
             lambda: round_now(vault, "--keep 1 --yes") and points(vault, "shop-2")[0]["id"] != removed["id"])

    new, old = points(vault, "shop-2")
    assert old["id"] == removed["id"] and new["uuid"] != old["uuid"]
    assert f"{old['name']} and the points below it are of an earlier guest" in violin(vault, "guest points shop-2")
    assert archived(vault, guest="shop-2")["xvda.img"].startswith(b"the second")
    for only, point in ("shop-2", new), (old["uuid"], old):
        plan = vault.json("env", "recover", "shop", "--check", "--force", "--only", only)
        assert [g["point"] for g in plan["guests"]] == [point["name"]]


@test
def only_the_receiver_changes_points():
    """not even the host with the authority's key does, by any method that is about them"""
    before = [(p["name"], p["at"]) for p in points(vault)]
    for words in ("env replicate shop --keep 1 --yes", "env replicate shop --now", "env replicate shop --stop",
                  "env replicate shop --delete --yes", f"guest points shop-1 --remove {before[0][0]} --yes"):
        refused(home, f"-H {vault.name} {words}", "only")
    refused(home, f"-H {vault.name} image remove vmlinuz --yes", "shop-")

    with open(ROOT + "/peer/daemon/methods.c") as f:
        rights = dict(re.findall(r'\{"([\w.]+)", replicas_do_\w+,\s+(\w+)', f.read()))
    for method, right in rights.items():
        print(f"      {method:22}{'-' if right == 'RPC_ROOT' else 'reads'}")
    assert {m for m, right in rights.items() if right != "RPC_ROOT"} == {"env.replicas", "guest.points", "point.read"}

    was = content(home)
    violin(home, "env remove shop --force --yes")
    wait_for("the receiver hears of it", lambda: "shop" not in violin(vault, "env list"))
    refused(vault, "env replicate shop --now", "was removed")
    assert [(p["name"], p["at"]) for p in points(vault)] == before and archived(vault)["xvda.img"] == was

    wait_for("the original is gone", lambda: "shop-1" not in violin(vault, "guests --all"), 120)
    violin(home, "env create shop")
    wait_for("the receiver hears of it", lambda: "shop" in violin(vault, "env list"))
    violin(vault, "guest restore shop-1@latest")
    assert content(vault) == was


part("stopped", one_domain)


@test
def a_stopped_guest_is_found_on_a_host_without_others():
    join(third, home)
    create_stopped(third, "lone")
    round_now(vault)
    assert points(vault, "lone")


part("limits", one_domain)


@test
def junk_rounds_push_no_day_out():
    vault.stop()
    vault.clock = 2 * 86400  # the receiver's clock alone dates them
    vault.start()
    first = round_now(vault, "--every 1d --keep 2,7d")
    assert first["at"] > os.path.getmtime(home.conf) + 86400
    for _ in range(4):
        write(home, "shop-1", 0, os.urandom(CHUNK))
        round_now(vault)
    days = {p["name"][:8] for p in points(vault)}
    assert points(vault)[-1]["name"] == first["name"] and len(points(vault)) <= 2 + len(days)

    refused(vault, "env replicate shop --keep 2", "of shop-1): add `--yes`")
    round_now(vault, "--keep 2 --yes")
    assert [p["used"] for p in points(vault)] == [0, 4 * MIB]


@test
def a_lack_of_space_refuses_the_round():
    before, was = [p["name"] for p in points(vault)], content(home)
    write(home, "shop-1", 0, os.urandom(4 * MIB))
    refused(vault, "env replicate shop --now --quota 6M", "quota of 6 MiB")
    vault.set_pool(64)
    violin(vault, f"disk create other {vault.json('disk', 'list')['room'] // MIB - 1}M")
    refused(vault, "env replicate shop --now --quota 0", "has no space")
    refused(vault, "disk create more 4M", "room")
    assert [p["name"] for p in points(vault)] == before and archived(vault)["xvda.img"] == was
    assert replica(vault)["state"] == "missed" and len(files(vault, "*.point-0")) == 2

    vault.set_pool(1024)
    assert round_now(vault)["round"] == "changes" and replica(vault)["state"] == "ok"


@test
def damage_is_repaired():
    for path in files(vault, "*.point-0"):
        with open(path, "r+b") as f:
            os.pwrite(f.fileno(), b"rot", 3 * MIB)
    assert round_now(vault, "--verify")["repaired"] == 4096 and is_right()
    marks = [(p["state"], p["held"]) for p in points(vault)]
    assert marks == [("doubtful", False), ("suspect", True), ("suspect", False)]

    round_now(vault, "--keep 1 --yes")  # The source may be the damaged side, so the earlier point stays.
    assert [p["state"] for p in points(vault)] == ["doubtful", "suspect"]
    release = f"guest points shop-1 --release {points(vault)[1]['name']}"
    wait_for("it warns", lambda: release in str(vault.status()["warnings"]))
    violin(vault, release)
    wait_for("the doubt ends", lambda: [p["state"] for p in points(vault)] == ["whole"])
    round_now(vault, "--keep 2")
    assert [p["repaired"] for p in points(vault)] == [0, 0]


@test
def the_schedule_outlasts_a_restart_and_ends():
    violin(vault, "env replicate shop --every 5s")
    vault.stop()
    vault.start()
    for _ in range(2):
        newest = points(vault)[0]["name"]
        wait_for("a further point", lambda: points(vault)[0]["name"] != newest)

    violin(vault, "env replicate shop --stop")
    wait_for("it rests", lambda: replica(vault)["state"] == "stopped" and len(points(vault)) == 2)
    violin(vault, f"guest points shop-1 --remove {points(vault)[1]['name']} --yes")
    refused(vault, "env replicate shop --delete", "deletes 1 point(s)")
    violin(vault, "env replicate shop --delete --yes")
    assert "no replicas" in violin(vault, "env replicas") and not files(vault, "*.point*")
    wait_for("the source drops its base", lambda: not files(home, "*.frozen"))


@test
def images_count_against_the_quota():
    """once, however many points have them"""
    def used():
        return call(vault.socket, "env.replicas", {"env": "big"})["environments"][0]["used"]

    with open(kernel := home.dir + "/big", "wb") as f:
        f.write(os.urandom(3 * MIB))
    violin(home, "image add " + kernel)
    violin(vault, "drain --wait")
    wait_for("the source knows", lambda: any("drained" in m.get("ordered", []) for m in home.json("members")))
    violin(home, "env create big --guests 1 --kernel big --memory 64 --disk 4M")
    wait_for("the receiver hears of it", lambda: vault.json("env", "show", "big")["hosts"])
    refused(vault, "env replicate big --now --quota 2M", "quota of 2 MiB, of which their images take 3 MiB")
    assert used() == 0

    for _ in range(2):
        violin(vault, "env replicate big --now --quota 4M")
    assert used() == 3 * MIB
    write(home, "big-1", 0, os.urandom(2 * MIB))
    refused(vault, "env replicate big --now", "quota of 4 MiB")


part("hindered", one_domain)


@test
def a_round_goes_on_after_a_cut_link():
    violin(home, "disk grow shop-1-xvda 64M")
    first = round_now(vault, "--every 1h --keep 1")
    begin_slow_round(home, slow=home)
    vault.link(False)
    wait_for("the round fails", lambda: replica(vault)["state"] == "missed", 120)
    assert [p["name"] for p in points(vault)] == [first["name"]]

    set_bandwidth(home, 0)
    vault.link(True)
    wait_for("it goes on by itself", lambda: replica(vault)["state"] == "ok", 180)
    assert replica(vault)["sent"] < 64 * MIB - CHUNK and is_right()
    lab.wait_members(2, [home, vault], 120)  # A round may succeed before the gossip has found the other host again.


@test
def a_round_that_fails_remembers_its_repairs():
    wait_for("the former point is pruned", lambda: len(files(vault, "*.point-0")) == 1)
    with open(files(vault, "*.point-0")[0], "r+b") as f:
        f.write(os.urandom(64 * MIB))
    set_bandwidth(home, 1)
    call(vault.socket, "env.replicate", {"env": "shop", "now": 1, "verify": 1})
    wait_for("it repairs", lambda: replica(vault)["done_bytes"] >= MIB)
    violin(vault, "env replicate shop --stop")
    wait_for("it rests", lambda: replica(vault)["state"] == "stopped")
    assert [p["state"] for p in points(vault)] == ["suspect"]
    assert "has the state `suspect`" in vault.violin("env", "recover", "shop", "--check", "--force").stderr

    set_bandwidth(home, 0)
    assert round_now(vault, "--verify")["repaired"] >= 64 * MIB and is_right()
    violin(vault, f"guest points shop-1 --release {points(vault)[1]['name']}")


@test
def a_source_without_a_pool_gives_way():
    """to another job, and to a drain"""
    join(third, home)
    third.set_pool(0)
    home.order("migrate", "shop-1", third.name)
    assert "compared hashes of all data, because a disk isn't in" in violin(vault, "env replicate shop --now")

    begin_slow_round(third, slow=vault)
    assert job_on(third) == "env.replicate"
    violin(third, "disk grow shop-1-xvda 65M")
    wait_for("the round is repeated", lambda: replica(vault)["done_bytes"] and job_on(third))

    newest = points(vault)[0]["name"]
    violin(home, "drain " + vault.name)
    violin(third, "drain")
    wait_for("it has left", lambda: lab.where("shop-1") == [home])
    assert points(vault)[0]["name"] == newest
    set_bandwidth(vault, 0)
    assert round_now(vault) and is_right()


part("reinstalled", one_domain)


@test
def a_reinstalled_receiver_recovers_no_removed_guest():
    violin(home, "guest create old --env shop --kernel vmlinuz --memory 64 --disk 1M --off")
    wait_for("it has a point", lambda: round_now(vault, "--every 1h") and replica(vault, "old")["points"])
    violin(home, "guest remove old --yes")
    wait_for("the pool's notes know", lambda: round_now(vault) and points(vault, "old")[0]["removed_guest"])

    vault.stop()
    shutil.rmtree(vault.dir + "/state")
    os.mkdir(vault.dir + "/state", 0o700)
    violin(home, f"revoke {vault.name} --yes")
    vault.violin("join", "--host", "anew", home.json("invite", "--operate")["token"])
    vault.start()
    wait_for("it has found the points", lambda: "were found" in violin(vault, "status"))
    plan = vault.violin("env", "recover", "shop", "--check", "--force", check=False).stderr
    assert "old is left out: it was removed" in plan and "the point of shop-1" in plan, plan


part("abroad")


@test
def a_host_that_was_never_asked_is_missed():
    begin_site(home, "earth")
    join(third, home)
    home.order("migrate", "shop-1", third.name)
    third.stop()
    wait_for("it is absent", lambda: [m["name"] for m in home.json("members") if m["state"] == "alive"] == [home.name])
    refused(home, "env replicate shop --now", f"{third.name} doesn't answer")
    violin(home, "env replicate shop --delete")


@test
def another_domain_needs_the_homes_permission():
    """`--now` misses a host of which the receiver hasn't heard, and then reaches it"""
    def has_succeeded():
        shop, = call(vault.socket, "env.replicas", {})["environments"]
        return not shop["busy"] and "problem" not in shop

    vault.violin("init", "--domain", "venus", "--host", vault.name)
    vault.start()
    home.violin("federate", vault.json("federate", "--card")["card"])
    vault.violin("federate", home.json("federate", "--card")["card"])

    violin(home, "env allow shop venus")
    wait_for("it is known there", lambda: vault.json("env", "show", "shop"), 120)
    refused(vault, "env replicate shop", "`violin env allow shop venus --replicas`")
    refused(vault, "env allow shop earth --replicas", "only that domain")

    violin(home, "env allow shop venus --replicas")
    assert home.json("env", "show", "shop")["replicas_in"] == ["venus"]
    wait_for("the receiver may", lambda: call(vault.socket, "env.replicate", {"env": "shop", "now": 1}), 120)
    wait_for("it knows its points", lambda: call(vault.socket, "env.replicas", {}))
    stays("it doesn't succeed", lambda: not has_succeeded(), 1)

    third.start()
    wait_for("it is back", lambda: third.json("env", "show", "shop")["replicas_in"])
    refused(third, "env allow shop venus --replicas", "`operate`")
    assert wait_for("it has a point", lambda: round_now(vault), 180)["host"] == third.name + ".earth"
    members = archived(vault, guest="shop-1@earth")
    assert members["xvda.img"] == content(third) and b"a kernel" in members.values()


@test
def another_domain_finds_a_stopped_guest_on_a_host_without_others():
    home.order("migrate", "shop-1", home.name)
    wait_for("it is found there", lambda: round_now(vault)["host"] == home.name + ".earth", 120)
    create_stopped(third, "lone")
    wait_for("it has a point", lambda: round_now(vault) and points(vault, "lone"), 120)
    violin(third, "guest remove lone --yes --disks")
    home.order("migrate", "shop-1", third.name)
    wait_for("it is found again", lambda: round_now(vault)["host"] == third.name + ".earth", 120)


@test
def such_a_guest_does_not_keep_its_environment():
    violin(home, "env create brief")
    violin(home, "env allow brief venus")
    violin(home, "env allow brief venus --replicas")
    wait_for("it is known there", lambda: third.json("env", "show", "brief")["replicas_in"])
    violin(third, "guest create left --env brief --kernel vmlinuz --memory 64 --off")
    wait_for("its host takes part", lambda: third.name in str(home.json("env", "show", "brief")["hosts"]))
    violin(home, "env remove brief --yes")


@test
def the_source_enforces_a_withdrawal():
    """also against a receiver that hasn't heard of it"""
    vault.link(False)
    violin(home, "env deny shop venus --replicas")
    wait_for("the source knows", lambda: "replicas_in" not in third.json("env", "show", "shop"))
    before = len(points(vault))
    vault.link(True)
    refused(vault, "env replicate shop --now", "no new point")
    assert len(points(vault)) == before

    violin(home, "env allow shop venus --recover")
    assert home.json("env", "show", "shop")["recovery_by"] == ["venus"]
    violin(home, "env deny shop venus")
    violin(home, "env allow shop venus")
    assert "replicas_in" not in home.json("env", "show", "shop")


@test
def points_need_no_home():
    was = content(third)
    home.stop()
    third.stop()
    vault.stop()
    vault.start()
    violin(vault, "env create sandbox")
    violin(vault, "guest restore shop-1@earth@latest --name test --env sandbox")
    violin(vault, "guest start test")
    assert content(vault, "test") == was


with lab:
    main()
