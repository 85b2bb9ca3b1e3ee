#!/usr/bin/env python3
"""No guest lacks a point in silence, the check is the recovery's plan, and points stay until they are meant to go."""
import os
from pathlib import Path

from harness import main, needs, part, test
from lab import Lab, empty, wait_for
from lost_site import federate, power_off, start
from mortal import running_on
from replicas import MIB, archived, content, files, points, refused, replica, violin, write

SMALL = "--kernel vmlinuz --memory 64"
lab = Lab(hosts=2, memory=1024, settings={"settle-time": 0, "evaluation-period": 1, "mode": "observe"})
home, vault = lab.hosts


def warning(host):
    return " ".join(f["what"] for f in host.status()["findings"] if f["check"] == "replica")


def warns(host, text):
    wait_for(f"{host.name} warns that {text}", lambda: text in warning(host), 120)


def is_calm(host):
    wait_for(f"{host.name} is calm", lambda: not warning(host), 120)


def states(host):
    return {g["name"]: g["state"] for e in host.json("env", "replicas")["environments"] if e["environment"] == "shop"
            for g in e["guests"]}


def create(guest, options="--disk 2M", env="shop"):
    home.order(*f"guest create {guest} --env {env} {SMALL} {options}".split())


def add_interface(guest, env):
    text = home.violin("guest", "edit", guest, "--print").stdout + f'vif += ["bridge={env}"]\n'
    home.violin("guest", "edit", guest, input=text)


def allow(env):
    violin(home, f"env allow {env} venus --replicas")
    wait_for("venus has heard", lambda: vault.json("env", "show", env)["replicas_in"], 120)


def a_home():
    start(home, "earth")
    Path(lab.dir, "vmlinuz").write_text("a kernel")
    violin(home, f"image add {lab.dir}/vmlinuz")
    violin(home, "env create shop")
    create("db")
    write(home, "db", 0, os.urandom(MIB))


def a_receiver_abroad():
    federate(vault, "venus")
    allow("shop")


def a_receiver_at_home():
    start(vault)
    home.learns(vault, "operate")
    vault.learns(vault, "operate")
    wait_for("it knows where shop is", lambda: vault.json("env", "show", "shop")["hosts"])


part("first", a_home, a_receiver_abroad)


@test
def a_guest_of_xl_that_is_off_is_not_gone():
    bridge = home.json("env", "show", "shop")["bridge"]
    for name in "ledger", "late":
        violin(home, f"disk create {name}-xvda 1M")
    lab.guest(home, "ledger", bridge=bridge, memory=64, used=32, disk="ledger-xvda", writes=0)
    create("test", "--disk 1M --off")
    wait_for("it is listed", lambda: "ledger" in violin(home, "guests"))
    violin(vault, "env replicate shop --every 5s --now")

    lab.guest(home, "late", bridge=bridge, memory=64, used=32, disk="late-xvda", writes=0)
    violin(vault, "env replicate shop --stop")
    wait_for("it is listed", lambda: "late" in violin(home, "guests"))
    for name in "ledger", "late":
        home.sim(f"shutdown {name}")
    wait_for("they are off", lambda: running_on(home) == {"db"})
    violin(home, "guest remove test --disks --yes")

    refused(vault, "env replicate shop --now", "ledger has no new point: it is off, and only `xl` knows it")
    expected = {"db": "ok", "late": "missed", "ledger": "missed", "test": "gone"}
    wait_for("only one is gone", lambda: states(vault) == expected)
    warns(vault, "only `xl` knows it")


@test
def a_guest_of_another_environment_is_named():
    """until somebody replicates that one, too"""
    violin(home, "env create admin")
    create("audit", "--disk 1M --off", env="admin")
    add_interface("audit", "shop")
    wait_for("it is named", lambda: "which has no replicas" in replica(vault, "audit")["note"])
    refused(vault, "env recover shop --check --force --without late", "audit: its first network interface is in")

    allow("admin")
    violin(vault, "env replicate admin --now")
    wait_for("it is covered", lambda: "audit gets no point here: its first network interface is in another "
             "environment, and it is replicated" in violin(vault, "env replicas shop"))
    assert "audit is left out" in violin(vault, "env recover shop --check --force --without late")


@test
def the_source_names_them_too():
    warns(home, "has no fresh point on host2.venus: it is off")
    both = {"late", "ledger"}
    wait_for("it names both", lambda: {g["guest"] for g in home.status()["sent"] if g["late"]} == both, 120)


@test
def a_recovery_names_all_that_it_skips():
    """also those that never had a point, after a restart of the receiver"""
    power_off(home)
    vault.stop()
    vault.start()
    wait_for("it knows its points", lambda: points(vault, "db"))
    done = vault.order("env", "recover", "shop", check=False)
    assert done.returncode == 1 and "late: it has no point" in done.stderr, done
    assert "test is left out: it was removed" in done.stderr, done
    assert running_on(vault) == {"db", "ledger"}

    refused(vault, "env recover shop --without lat", "shop has no guest `lat`")
    assert "late is left out" in violin(vault, "env recover shop --without late")


part("silence", a_home, a_receiver_abroad)


@test
def a_source_misses_its_receiver():
    """across its own restart, and until the operator gives that one up"""
    violin(vault, "env replicate shop --every 5s --now")
    wait_for("the source knows", lambda: [g["state"] for g in home.status()["sent"]] == ["ok"])
    violin(vault, "env replicate shop --stop")
    wait_for("it expects nothing", lambda: not home.status()["sent"])

    violin(vault, "env replicate shop --now")
    power_off(vault)
    home.stop()
    home.start()
    warns(home, "db has no fresh point on host2.venus: the receiver has stopped asking")
    assert "no longer waits" in violin(home, "env replicate shop --stop")
    is_calm(home)


part("check", a_home, a_receiver_abroad)


def foresees(guest, text):
    """status, the hooks' event and the check say the same"""
    warns(vault, f"a recovery of {guest} would fail")
    refused(vault, "env recover shop --check --force", text)
    assert [r["guest"] for r in vault.status()["replicas"] if r.get("recoverable") is False] == [guest]
    changes = [e["words"]["change"] for e in vault.json("events") if e["kind"] == "replica" and e["subject"] == guest]
    assert "unrecoverable" in changes


@test
def space_counts_for_all_guests_together():
    vault.set_pool(512)
    for guest in "big1", "big2":
        create(guest, "--disk 300M --off")
    violin(vault, "env replicate shop --now")
    foresees("big2", "big2: its disks need 300 MiB")
    assert "--storage" not in warning(vault)

    violin(vault, "env replicate shop --checks off")
    is_calm(vault)
    violin(vault, "env replicate shop --checks on")
    warns(vault, "big2")
    vault.set_pool(1024)
    is_calm(vault)


@test
def memory_counts():
    create("fat", "--disk 1M --memory 500")
    violin(vault, "env replicate shop --now")
    lab.guest(vault, "local", memory=500, maxmem=500, used=450)
    foresees("fat", "fat: host2 lacks the memory to start it")
    vault.sim("shutdown local")
    is_calm(vault)


@test
def every_network_counts():
    violin(home, "env create admin")
    add_interface("big1", "admin")
    violin(vault, "env replicate shop --now")
    foresees("big1", "`violin env allow admin venus`")
    violin(home, "env allow admin venus")
    is_calm(vault)


@test
def what_the_check_passes_is_recovered():
    violin(vault, "env recover shop --check --force")
    power_off(home)
    violin(vault, "env recover shop")
    assert running_on(vault) == {"db", "fat"} and len(vault.json("guests", "--all")["guests"]) >= 4


part("points", a_home, a_receiver_at_home)


@test
def a_held_point_outlasts_pruning():
    held = content(home, "db")
    assert "are held" in violin(vault, "env replicate shop --every 1d --keep 1 --now --hold")
    name = points(vault, "db")[0]["name"]
    for _ in range(3):
        write(home, "db", 0, os.urandom(MIB))
        assert "pruned after 1 further round" in violin(vault, "env replicate shop --now")
    assert archived(vault, name, "db")["xvda.img"] == held
    refused(vault, f"guest points db --remove {name} --yes", "is held")
    refused(vault, "env replicate shop --delete --yes", "is held")

    refused(vault, f"guest restore db@{name} --replace --yes", "isn't off")
    violin(home, "guest stop db")
    violin(vault, f"guest restore db@{name} --replace --yes")
    assert content(home, "db") == held
    violin(vault, "guest restore db@latest host1 --replace --yes")
    assert content(home, "db") == archived(vault, "latest", "db")["xvda.img"] != held


@test
def points_outlive_the_state_dir():
    """on a host that is installed anew, in a domain that has never heard of their environment"""
    violin(vault, "guest points db --hold latest")
    create("removed", "--disk 2M --off")
    violin(vault, "env replicate shop --now")
    violin(home, "guest remove removed --disks --yes")
    violin(vault, "env replicate shop --now")
    before, last = [(p["id"], p["held"]) for p in points(vault, "db")], content(home, "db")
    power_off(home, vault)
    empty(f"{vault.dir}/state")
    start(vault, "mars")
    warns(vault, "points of shop were found")
    assert [(p["id"], p["held"]) for p in points(vault, "db")] == before

    refused(vault, "env recover shop", "--adopt")
    violin(vault, "env recover shop --adopt --yes")
    violin(vault, f"image add {lab.dir}/vmlinuz")
    assert "removed is left out: it was removed" in violin(vault, "env recover shop")
    assert content(vault, "db") == last
    violin(vault, "guest start db")


part("removed", a_home, a_receiver_at_home)


@test
def a_removed_guests_points_go_only_by_command():
    violin(vault, "env replicate shop --every 1d --keep 2 --quota 6M --now")
    create("test", "--disk 4M --off")
    write(home, "test", 0, os.urandom(4 * MIB))
    for _ in range(2):
        violin(vault, "env replicate shop --now")
    refused(vault, "guest points test --remove all --yes", "only a removed guest's")

    violin(home, "guest remove test --disks --yes")
    violin(vault, "env replicate shop --now")
    write(home, "db", 0, os.urandom(2 * MIB))
    refused(vault, "env replicate shop --now", "`violin guest points test --remove all`")
    assert len(points(vault, "test")) == 2

    refused(vault, "guest points test --remove all", "add `--yes`")
    violin(vault, "guest points test --remove all --yes")
    violin(vault, "env replicate shop --now")
    assert states(vault) == {"db": "ok"}
    violin(vault, "env replicate shop --delete --yes")
    assert not files(vault, "*point*")


@test
@needs()
def a_list_that_will_pass_a_limit_says_so():
    """when it is first given"""
    for n in range(20):
        create(f"g{n}", "--off")
    assert "its limit is 2048" in violin(vault, "env replicate shop --every 1d --keep 100")
    assert "limit" not in violin(vault, "env replicate shop --keep 90 --yes")


if __name__ == "__main__":
    main()
