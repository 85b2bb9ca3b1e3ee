#!/usr/bin/env python3
"""A detached disk outlives its guest, also after a migration, a failover, a restart or a restore."""
import os
import signal
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import main, needs, part, test
from lab import Lab, call, wait_for
from mortal import cut_power, guests_of, kill, running_on, signal_all

lab = Lab(hosts=3, cpus=16, memory=4096, settings={"protect-tenure": 8, "settle-time": 0})
lab.form()
h1, h2, h3 = lab.hosts
Path(lab.dir, "vmlinuz").write_text("a kernel")
for host in lab.hosts:
    host.violin("image", "add", f"{lab.dir}/vmlinuz")
wait_for("loads are known", lambda: all("memory_free_mib" in m for m in h1.json("members")), 60)
PRECIOUS = b"precious"


def order(h, words):
    return h.order(*words.split()).stdout


def refusal(h, words):
    r = h.violin(*words.split(), check=False, timeout=120)
    assert r.returncode, r
    return r.stderr


def begin(h, words, **more):
    return lab.spawn(h.ns, h.program, "-c", h.conf, *words.split(), stdout=subprocess.DEVNULL, **more)


def disks(h):
    return {d["name"]: d for d in call(h.socket, "disk.list", {})["disks"]}


def file_of(h, disk):
    return Path(h.dir, "sim", "disks", disks(h)[disk]["id"] + ".img")


def fill(h, disk, data=PRECIOUS):
    with open(file_of(h, disk), "r+b") as f:
        f.write(data)


def precious(h):
    """The kinds of the copies that have what fill() wrote."""
    return [d["kind"] for name, d in disks(h).items() if file_of(h, name).read_bytes().startswith(PRECIOUS)]


def disks_in(h, guest):
    """How many its domain has."""
    words = Path(h.dir, "sim", "guests", guests_of(h)[guest]["uuid"]).read_text().split()
    return sum(w.startswith("disk=") for w in words)


def state_of(guest):
    return call(h1.socket, "guest.show", {"guest": guest})["status"]["state"]


def create(env):
    """Its one guest runs on host1, and has two disks."""
    order(h1, f"env create {env} --guests 1 --kernel vmlinuz --memory 64 --disk 2M --disk 2M")
    (h,) = lab.where(f"{env}-1")
    if h is not h1:
        order(h, f"migrate {env}-1 host1")
    wait_for("it has arrived", lambda: state_of(f"{env}-1") == "running")


def remove(env, h=h1):
    """`h` has a copy of its first disk."""
    order((lab.where(f"{env}-1") or [h1])[0], f"env remove {env} --force")
    wait_for("its own disks are deleted", lambda: not any(name.startswith(f"{env}-1-xvda") for name in disks(h)), 120)


def outlives(env, h=h1, kind="true"):
    """Removes the environment. One copy must keep the precious data, which are then erased for the next test."""
    remove(env, h)
    assert precious(h) == [kind], disks(h)
    for name in disks(h):
        fill(h, name, bytes(len(PRECIOUS)))


def standby_of(env):
    (g,) = wait_for("it is protected",
                    lambda: [g for g in call(h1.socket, "protection", {"name": env})["guests"] if g["holds"]], 180)
    return next(h for h in lab.hosts if h.name in g["standbys"])


def protect(env):
    create(env)
    order(h1, f"env protect {env} --disks")
    return standby_of(env)


def start_on(standby, guest):
    wait_for("the standby starts it",
             lambda: not standby.violin("guest", "start", guest, check=False, timeout=120).returncode, 180)


def bring_back(env):
    h1.start()
    lab.wait_members(3)
    wait_for("it has given the guest up", lambda: disks(h1)[f"{env}-1-xvda"]["kind"] != "true", 120)


def lose_the_answer(words):
    """The agent carries the command out, and the peer is killed before it has noted that."""
    h1.stop()
    Path(h1.dir, "state", "fault-done").unlink(missing_ok=True)
    h1.start({"VIOLIN_FAULT": "disk.domain.changed:kill"})
    h1.order(*words.split())
    assert Path(h1.dir, "state", "fault-done").exists(), "this needs the program of `make faults`"
    h1.stop()
    h1.start()
    lab.wait_members(3)


@test
def while_it_migrates_off():
    """the destination has been offered the disk already"""
    create("cold")
    order(h1, "guest stop cold-1")
    os.kill(agent := h2.pid_of("agent"), signal.SIGSTOP)
    migration = begin(h1, "migrate cold-1 host2")
    wait_for("it begins", lambda: state_of("cold-1") == "migrating")
    assert "is migrating" in refusal(h1, "disk detach cold-1-xvdb")
    os.kill(agent, signal.SIGCONT)
    assert not migration.wait(120)
    remove("cold", h2)


@test
@needs()
def an_attachment_meets_a_restart():
    """the guest has the disk at its next start, too"""
    create("more")
    order(h1, "disk create data 1M")
    lose_the_answer("disk attach data more-1")
    assert disks_in(h1, "more-1") == 3
    order(h1, "guest stop more-1")
    order(h1, "guest start more-1")
    assert disks_in(h1, "more-1") == 3


@test
@needs()
def a_detachment_meets_a_restart():
    """the guest doesn't get the disk back"""
    create("less")
    fill(h1, "less-1-xvdb")
    lose_the_answer("disk detach less-1-xvdb")
    assert disks_in(h1, "less-1") == 1
    order(h1, "guest stop less-1")
    order(h1, "guest start less-1")
    assert disks_in(h1, "less-1") == 1
    outlives("less")


@test
@needs()
def a_guest_of_xl_ends_at_once():
    """its record has lost the disk, so `guest remove --disks` leaves it"""
    order(h1, "env create own")
    order(h1, "disk create mail 1M")
    lab.guest(h1, "mx", bridge=h1.json("env", "show", "own")["bridge"], memory=64, maxmem=128, used=32, disk="mail")
    wait_for("Violin keeps it", lambda: order(h1, "guest set mx --memory 68") or True)
    call(h1.socket, "disk.detach", {"disk": "mail"})
    h1.sim("destroy mx")
    wait_for("it is removed",
             lambda: not h1.violin(*"guest remove mx --disks --yes".split(), check=False).returncode, 60)
    assert "mail" in disks(h1)


def create_off(guest):
    """It is no node, and has one disk."""
    order(h1, f"env create {guest}-net")
    order(h1, f"guest create {guest} --env {guest}-net --kernel vmlinuz --memory 64 --disk 2M --off")


@test
@needs()
def a_stopped_guest_is_named_with_its_disk():
    """also if it is no node; its disk may be removed all the same"""
    create_off("idle")
    assert disks(h1)["idle-xvda"]["guest"] == h1.json("disk", "show", "idle-xvda")["guest"] == "idle (stopped)"
    assert call(h1.socket, "disk.remove", {"disk": "idle-xvda", "force": 1})["stranded"] == "idle"


@test
@needs()
def a_stopped_guest_keeps_its_disk():
    """a node can't have it, and a borrower is warned"""
    create_off("resting")
    create_off("helper")
    order(h1, "guest start helper")
    order(h1, "env create crowd --guests 1 --kernel vmlinuz --memory 64")
    h1.violin("migrate", "crowd-1", h1.name, check=False)  # It may have been made there.
    wait_for("the node is beside the disk", lambda: "crowd-1" in running_on(h1))

    assert "resting has resting-xvda already" in refusal(h1, "disk attach resting-xvda crowd-1")
    assert "belongs to resting" in h1.order("disk", "attach", "resting-xvda", "helper").stderr


def is_being_rebooted(guest):
    ids = [o["id"] for o in call(h1.socket, "operation.list", {})
           if (o["kind"], o["subject"]) == ("guest.reboot", guest)]
    return ids and call(h1.socket, "operation.wait", {"id": ids[0], "after": 0}).get("step") == "guest.show"


@test
@needs(a_stopped_guest_keeps_its_disk)
def a_reboot_ends_when_the_guest_is_stopped():
    """for a node, and for any other guest"""
    for guest in "crowd-1", "helper":
        h1.sim(f"load {guest} deaf=yes")
        reboot = begin(h1, f"guest reboot {guest}", stderr=subprocess.PIPE, text=True)
        wait_for("it is asked", lambda: is_being_rebooted(guest))
        order(h1, f"guest stop {guest} --force")
        assert "it was stopped meanwhile" in reboot.communicate(timeout=120)[1] and reboot.returncode == 1


@test
@needs()
def a_lock_holds_for_a_disk_that_is_lent():
    """also when the guest that has borrowed it is off, too"""
    create_off("rescue")
    create_off("broken")
    order(h1, "guest lock broken")
    order(h1, "guest start rescue")
    order(h1, "disk attach broken-xvda rescue")
    order(h1, "guest snapshot rescue before")
    order(h1, "guest stop rescue")
    assert "broken is locked" in refusal(h1, "guest rollback rescue before --yes --force")
    assert "broken is locked" in refusal(h1, "disk remove broken-xvda --force")


@test
@needs(a_lock_holds_for_a_disk_that_is_lent)
def a_disk_that_is_lent_stays_with_its_lender():
    """it would be deleted with the borrower otherwise"""
    said = refusal(h1, "disk detach broken-xvda")
    assert "both rescue and broken have" in said or "both broken and rescue have" in said, said
    order(h1, "guest start rescue")
    assert "is taken from rescue" in order(h1, "disk detach broken-xvda")


@test
@needs()
def commands_wait_for_a_slow_list():
    """the last list still shows the disks that the guest had before the previous command"""
    create("slow")
    order(h1, "disk create fresh 1M")
    h1.sim("late-lists 2500")
    order(h1, "disk attach fresh slow-1")
    assert "of 3 disk(s)" in order(h1, "guest snapshot slow-1 all")
    order(h1, "disk detach fresh")
    order(h1, "disk remove fresh --force")
    h1.sim("late-lists 0")


part("off")


@test
def off_and_protected():
    """it is protected anew while it is off, and its standby starts it without the disk"""
    protect("shop")
    order(h1, "guest stop shop-1")
    said = order(h1, "disk detach shop-1-xvdb")
    fill(h1, "shop-1-xvdb")
    standby = standby_of("shop")
    cut_power(h1)
    assert "It may be on host1" in refusal(standby, "disk detach shop-1-xvda")
    start_on(standby, "shop-1")
    assert disks_in(standby, "shop-1") == 1
    assert "isn't protected until" in said and "but" not in said, said
    bring_back("shop")
    outlives("shop")


@test
@needs()
def off_and_migrated_at_once():
    """the disk stays behind, and the guest stays protected"""
    protect("away")
    order(h1, "guest stop away-1")
    order(h1, "disk detach away-1-xvdb")
    order(h1, "migrate away-1 host2")
    fill(h1, "away-1-xvdb")
    standby_of("away")
    outlives("away")


part("running")


@test
def the_host_fails_at_once():
    """no standby starts the guest with its former disks"""
    standby = protect("web")
    assert not call(h1.socket, "disk.detach", {"disk": "web-1-xvdb"})["why"]
    cut_power(h1)
    wait_for("the standby has decided", lambda: disks(standby)["web-1-xvdb"]["kind"] != "standby", 120)
    assert disks(standby)["web-1-xvdb"]["kind"] == "old"
    h1.start()
    lab.wait_members(3)
    wait_for("it runs again", lambda: "web-1" in running_on(h1), 120)
    assert disks_in(h1, "web-1") == 1
    standby_of("web")
    remove("web")


@test
@needs()
def attached_again_and_stopped_at_once():
    """the standby knows that the disk is the operator's"""
    protect("app")
    call(h1.socket, "disk.detach", {"disk": "app-1-xvdb"})
    call(h1.socket, "disk.attach", {"disk": "app-1-xvdb", "guest": "app-1"})
    order(h1, "guest stop app-1 --force")
    standby = standby_of("app")
    cut_power(h1)
    start_on(standby, "app-1")
    assert disks_in(standby, "app-1") == 2
    bring_back("app")
    fill(standby, "app-1-xvdb")
    outlives("app", standby)


part("silent")


@test
def the_witnesses_are_silent():
    """the command says so, and they learn of the change later, also after a restart"""
    protect("far")
    order(h1, "guest stop far-1")
    standby_of("far")
    for h in h2, h3:
        signal_all(h, signal.SIGSTOP)
    r = h1.order("disk", "detach", "far-1-xvdb", check=False)
    kill(h1)
    for h in h2, h3:
        signal_all(h, signal.SIGCONT)
    assert r.returncode == 4 and "but the guest's witnesses haven't confirmed" in r.stdout, r
    h1.start()
    wait_for("no standby has the disk",
             lambda: all(disks(h).get("far-1-xvdb", {}).get("kind") != "standby" for h in (h2, h3)), 180)
    assert disks(standby_of("far"))["far-1-xvda"]["kind"] == "standby"


part("restores")


def back_up(env, options=""):
    create(env)
    order(h1, f"guest backup {env}-1 {lab.dir}/{env}.tar {options}")


def replace(env):
    order(h1, f"guest stop {env}-1")
    order(h1, f"guest restore {lab.dir}/{env}.tar --replace --yes")


def give_away(disk, env):
    create(env)
    order(h1, f"disk detach {disk}")
    order(h1, f"disk attach {disk} {env}-1")


@test
def left_out_of_the_backup():
    """the restored guest has the disk again, but not as its own"""
    back_up("a", "--without xvdb")
    order(h1, "disk detach a-1-xvdb")
    fill(h1, "a-1-xvdb")
    replace("a")
    outlives("a")


@test
@needs()
def attached_again_since_the_backup():
    """what is set aside doesn't go with the environment"""
    back_up("b")
    order(h1, "disk detach b-1-xvdb")
    fill(h1, "b-1-xvdb")
    order(h1, "disk attach b-1-xvdb b-1")
    replace("b")
    outlives("b", kind="old")


@test
@needs()
def another_disk_has_its_place():
    """the operator's disk that is set aside doesn't go with the environment"""
    back_up("c")
    give_away("c-1-xvdb", "heir")
    order(h1, "disk create instead 1M")
    fill(h1, "instead")
    order(h1, "disk attach instead c-1 xvdb")
    replace("c")
    outlives("c", kind="old")


@test
@needs()
def gone_with_another_guest():
    """the disk gets no second primary copy"""
    back_up("d")
    give_away("d-1-xvdb", "rover")
    order(h1, "migrate rover-1 host2")
    replace("d")
    assert [d["kind"] for d in disks(h1).values() if d["id"] == disks(h2)["d-1-xvdb"]["id"]] == ["old"]


@test
@needs()
def borrowed_since_the_backup():
    """the operator isn't told to remove the disk of its lender"""
    create_off("lender")
    create_off("borrower")
    order(h1, f"guest backup borrower {lab.dir}/borrower.tar")
    order(h1, "guest start borrower")
    order(h1, "disk attach lender-xvda borrower")
    order(h1, "guest stop borrower")
    (former,) = h1.json("guest", "restore", f"{lab.dir}/borrower.tar", "--replace", "--yes")["former_disks"]
    assert former.startswith("borrower-xvda")


@test
@needs()
def during_a_restore():
    """it has decided already what becomes of the disk"""
    create("e")
    for disk in "e-1-xvda", "e-1-xvdb":
        fill(h1, disk, os.urandom(2 << 20))
    order(h1, "guest stop e-1")
    order(h1, f"guest backup e-1 {lab.dir}/e.tar")
    backup = Path(lab.dir, "e.tar").read_bytes()
    restore = begin(h1, "guest restore - --replace --yes", stdin=subprocess.PIPE)
    with open(restore.stdin.fileno(), "wb", closefd=False) as pipe:
        pipe.write(backup[:3 << 20])  # more than a pipe holds, so the restore has begun
        assert "is being restored" in refusal(h1, "disk detach e-1-xvdb")
        pipe.write(backup[3 << 20:])
    restore.stdin.close()
    assert not restore.wait(120)
    order(h1, "disk detach e-1-xvdb")


@test
@needs()
def a_reboot_is_waited_out():
    """the guest reboots while the request is on its way to the agent"""
    create("r")
    for method, more in ("disk.detach", {}), ("disk.attach", {"guest": "r-1"}):
        call(h1.socket, "guests", {})  # It answers with a fresh list.
        with socket.socket(socket.AF_UNIX) as hypervisor:
            hypervisor.connect(f"{h1.dir}/sim/sim.sock")
            hypervisor.sendall(b"stall 2\nreboot r-1\n")
            call(h1.socket, method, {"disk": "r-1-xvdb", **more})
    assert disks_in(h1, "r-1") == 2


@test
@needs()
def a_slow_list_is_waited_for():
    """the last list still shows the guest as it was before the previous command"""
    create("s")
    h1.sim("late-lists 3000")
    call(h1.socket, "disk.detach", {"disk": "s-1-xvdb"})
    call(h1.socket, "disk.attach", {"disk": "s-1-xvdb", "guest": "s-1"})
    h1.sim("late-lists 0")
    assert disks_in(h1, "s-1") == 2


@test
@needs()
def a_stopped_guest_gets_no_disk_that_is_in_use():
    """also if neither is a node"""
    order(h1, "env create singles")
    for guest in "one", "two":
        order(h1, f"guest create {guest} --env singles --kernel vmlinuz --memory 64 --disk 2M --off")
    for guest in "one", "two":
        assert "one has one-xvda already" in refusal(h1, f"disk attach one-xvda {guest}")


@test
@needs()
def two_disks_are_attached_at_once():
    """each gets a name of its own"""
    create("u")
    for disk in "u-one", "u-two":
        order(h1, f"disk create {disk} 1M")
    with socket.socket(socket.AF_UNIX) as hypervisor, ThreadPoolExecutor() as threads:
        hypervisor.connect(f"{h1.dir}/sim/sim.sock")
        hypervisor.sendall(b"late-lists 1000\nstall 1\n")
        answers = threads.map(lambda disk: call(h1.socket, "disk.attach", {"disk": disk, "guest": "u-1"}),
                              ["u-one", "u-two"])
        assert sorted(answer["vdev"] for answer in answers) == ["xvdc", "xvdd"]
    h1.sim("late-lists 0")


@test
@needs()
def two_reboots_at_once_succeed():
    """the second one finds the domain gone"""
    create("t")
    call(h1.socket, "guests", {})  # It answers with a fresh list.
    with socket.socket(socket.AF_UNIX) as hypervisor, ThreadPoolExecutor() as thread:
        hypervisor.connect(f"{h1.dir}/sim/sim.sock")
        hypervisor.sendall(b"stall 2\n")
        for reboot in [thread.submit(call, h1.socket, "guest.reboot", {"guest": "t-1"}) for _ in range(2)]:
            reboot.result()
    order(h1, "guest stop t-1")


@test
@needs()
def a_guest_that_reboots_is_stopped():
    """it is no node, and reboots while the request is on its way to the agent"""
    create_off("flighty")
    order(h1, "guest start flighty")
    with socket.socket(socket.AF_UNIX) as hypervisor:
        hypervisor.connect(f"{h1.dir}/sim/sim.sock")
        hypervisor.sendall(b"stall 2\nreboot flighty\n")
        order(h1, "guest stop flighty")
    assert not lab.where("flighty")


@test
@needs()
def a_disk_that_is_being_removed_is_not_attached():
    """the record of a guest that is off would take it without the agent"""
    create("x")
    order(h1, "guest stop x-1")
    order(h1, "disk detach x-1-xvdb")
    with socket.socket(socket.AF_UNIX) as hypervisor, ThreadPoolExecutor() as thread:
        hypervisor.connect(f"{h1.dir}/sim/sim.sock")
        hypervisor.sendall(b"stall 2\n")
        removal = thread.submit(call, h1.socket, "disk.remove", {"disk": "x-1-xvdb", "force": 1})
        attachment = begin(h1, "disk attach x-1-xvdb x-1", stderr=subprocess.DEVNULL)
        assert (attachment.wait(120) == 0) == bool(removal.exception()), "exactly one of them succeeds"
    order(h1, "guest start x-1")


if __name__ == "__main__":
    with lab:
        main()
