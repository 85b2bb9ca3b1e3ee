#!/usr/bin/env python3
"""Advice works: each kind of warning and finding is caused, its remedy is followed as written, and it goes."""
import os
import re
import signal
import subprocess

from advice import Advice, configure, findings
from harness import main, part, test
from lab import ROOT, Lab, run, wait_for
from mortal import kill, running_on, stays
from watch import EVERYBODY, send, udp

# Kinds that are followed where their cause is made anyway.
ELSEWHERE = {
    "certificate": "net/test_years.py a_delegation_warns_without_the_authority",
    "conflict": "net/test_isolation.py no warning any more",
    "copy": "net/test_copies.py join --new",
    "crashed": "net/test_protect_off.py def crashes",
    "create": "operator/status_cases.py def a_host_that_cannot_create_guests_is_avoided",
    "datapath": "net/test_rates.py the warning ends",
    "devices": "net/test_meddling.py no warning after what it says is done",
    "drain": "net/test_drain.py no warning",
    "edit": 'net/test_edits.py not warning("without its edit"',
    "federation": "operator/limit_cases.py the warning goes",
    "grant": "net/test_owners.py the warning ends",
    "primary": "operator/off_cases.py the warnings end",
    "qemu": "net/test_owners.py no QEMU of an owner",
    "queue": "operator/parking_cases.py the warning ends",
    "guarantee": "net/test_guarantees.py the warning ends",
    "oom": "net/test_growth.py a kill is an event and a warning",
    "halted": "net/test_survive.py is paused, because this host doesn't reach",
    "image": "unit/peer/common/doctor/test_advice.c test_warnings_lapse",
    "mac": "net/test_copies.py another `mac=`",
    "mode": "operator/status_cases.py def another_mode_is_a_warning",
    "modules": "unit/peer/common/doctor/test_read.c test_modules",
    "namesake": "net/test_shutdown.py no warning",
    "network": "net/test_apart.py the warning goes",
    "partner": "operator/status_cases.py def a_lost_partner_with_our_guests_is_a_warning",
    "recovery": "net/test_recovery.py none warns",
    "replica": "net/test_recovery.py has missed a round",
    "revoked": "net/test_keys.py host4 says that it was revoked",
    "pool": "disks/pool_cases.py the_commands",
    "room": "net/test_room.py the_destination_cannot_write",
    "rule": 'net/test_edits.py not warning("has no effect")',
    "session": "net/test_years.py it is refused",
    "shortage": "net/test_shortage.py the warning ends",
    "sleep": "net/test_sleep.py it is forgotten",
    "standby": "net/test_protect_off.py which is slow",
    "start": "net/test_room.py the_folder_is_not_mounted",
    "unprotected": "net/test_room.py a_standby_that_cannot_write",
    "verify": "net/test_verify.py and not warns_of",
    "versions": "unit/peer/common/doctor/test_checks.c test_members",
    "xendomains": "unit/peer/common/doctor/test_read.c test_xendomains",
    "xl": "net/test_edits.py def what_is_lost_is_named",
}

lab = Lab(hosts=3, settings={"settle-time": 0, "protect-tenure": 8, "evaluation-period": 1})
h1, h2, h3 = lab.hosts


def read(*path):
    with open(os.path.join(ROOT, *path)) as f:
        return f.read()


def restart_plainly(h, fault=None):
    h.stop()
    run("rm", "-f", f"{h.dir}/state/fault-done")
    h.start({"VIOLIN_FAULT": fault} if fault else None)


def restart(h, fault=None):
    restart_plainly(h, fault)
    all_there()


def all_there():
    lab.wait_members(3)
    for h in lab.hosts:
        wait_for("load is known", lambda h=h: all("memory_free_mib" in m for m in h.json("members")))


def guest(h, name, ip=None):
    bridge = h1.json("env", "create", f"of-{name}")["bridge"]
    for other in lab.hosts:
        wait_for("its bridge is there", lambda o=other: run("ip", "-n", o.ns, "link", "show", bridge))
    words = lab.guest(h, name, ip, bridge, memory=64, used=32)
    wait_for("its host sees it", lambda: name in [g["name"] for g in h.json("guests")])
    return words


def migrate_until_fault(name, source, target):
    wait_for("it may go", lambda: source.json("explain", name, "--on", target.name)["there"] == [])
    lab.spawn(source.ns, source.program, "-c", source.conf, "migrate", name, target.name,
              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    wait_for("the fault has struck", lambda: os.path.exists(f"{source.dir}/state/fault-done"), 120)


@test
def every_kind_is_followed():
    """no advice can be added without a test"""
    kinds = set(re.findall(r'^    {"(\w+)", (?:true|false),', read("peer/common/doctor/advice.c"), re.M))
    kinds |= set(re.findall(r'add\(\s*out,\s*"(\w+)"', read("peer/common/doctor/checks.c")))
    tests = "".join(read("tests/net", n) for n in os.listdir(f"{ROOT}/tests/net") if n.startswith("test_"))
    followed = set(re.findall(r'Advice\([^,]+, "(\w+)"', tests))
    assert len(kinds) > 40 and kinds - {"other"} == followed | set(ELSEWHERE), kinds ^ (followed | set(ELSEWHERE))
    for path, words in (place.split(" ", 1) for place in ELSEWHERE.values()):
        assert words in read("tests", path), (path, words)


@test
def a_new_host():
    """is in no domain, has no peer, and no Xen"""
    with Advice(h1, "domain") as a:
        a.run("violin init", NAME="lab")
    with Advice(h1, "peer", "doesn't run") as a:
        a.run("systemctl start")
    with Advice(h1, "keys", "only key") as a:
        a.says("`violin authority export FILE`")
        h1.violin("authority", "export", f"{lab.dir}/key", input="a long passphrase\n")

    for h in h2, h3:
        with Advice(h, "domain") as a:
            a.says("`violin join TOKEN`")
            h.violin("join", "--host", h.name, h1.json("invite")["token"])
    h2.start()
    configure(h3, 'hypervisor = "libxl"')
    with Advice(h3, "hypervisor", "isn't dom0") as a:
        a.set("hypervisor =")
    configure(h3, 'hypervisor = "libxl"')
    h3.start()
    with Advice(h3, "hypervisor", "can't be reached") as a:
        a.says('use hypervisor = "simulated"')
        configure(h3, 'hypervisor = "simulated"')
        restart(h3)


@test
def dom0_has_all_memory():
    """the simulated Xen is booted with `dom0_mem=`"""
    path = f"{h2.dir}/sim/host.conf"
    before = read(path)
    with open(path, "a") as f:
        f.write("dom0=2000 no-dom0-mem\n")
    restart_plainly(h2)
    with Advice(h2, "dom0") as a:
        a.says("dom0_mem=")
        with open(path, "w") as f:
            f.write(before)
        restart(h2)


@test
def settings():
    """one that needs a restart, one that differs between hosts, a name that isn't found, another MTU"""
    configure(h2, "overlay-mtu = 1400")
    h2.violin("config", "reload")
    with Advice(h2, "settings", "next restart") as a:
        a.run("systemctl restart")
    with Advice(h2, "mtu", "overlay-mtu") as a:
        a.says("Set the same `overlay-mtu` on all hosts, and restart")
        configure(h2, "overlay-mtu = 1500")
        restart(h2)

    configure(h2, 'placement = "pack"')
    h2.violin("config", "reload")
    with Advice(h1, "placement") as a:
        for h in lab.hosts:
            configure(h, 'placement = "pack"')
            a.run("violin config reload", on=h)

    seed = read(h2.dir, "state", "seeds").split("@")[0]
    configure(h2, f'seeds = {{"{seed}@no-such-host.invalid:7411"}}')
    with Advice(h2, "names") as a:
        a.says("write an address instead")
        configure(h2, f'seeds = {{"{seed}@{h1.ip}:7411"}}')


@test
def the_machine():
    """a hook that anybody may change, a closed port, a wrong clock"""
    os.mkdir(hooks := f"{h2.dir}/hooks", 0o755)
    with open(hook := f"{hooks}/mail", "w") as f:
        f.write("#!/bin/sh\n")
    os.chmod(hook, 0o777)
    configure(h2, f'hooks-dir = "{hooks}"')
    with Advice(h2, "hooks") as a:
        for command in "chown", "chmod":
            run(*a.quoted(command).split(), hook)

    run("ip", "netns", "exec", h1.ns, "nft", "-f", "-",
        input="table inet own { chain in { type filter hook input priority 0; tcp dport 7411 drop; }\n }")
    with Advice(h1, "port") as a:
        a.says("Open TCP port 7411")
        run("ip", "netns", "exec", h1.ns, "nft", "insert rule inet own in tcp dport 7411 accept")

    h3.clock = 100
    restart(h3)
    with Advice(h1, "clock", "host3") as a:
        a.says("`timedatectl set-ntp true` on that host")
        h3.clock = 0
        restart(h3)


part("guests", lab.form, all_there)


@test
def frames_exceed_a_limit():
    """the guest goes on sending as many"""
    configure(h1, "overlay-guest-rate = 10")
    restart(h1)
    mac = guest(h1, "loud", "10.5.0.1")["mac"]
    lab.guest(h2, "deaf", bridge=h1.json("env", "show", "of-loud")["bridge"], memory=64, used=32)

    class LoudAdvice(Advice):
        def found(self):
            send(f"{lab.prefix}g-loud", udp(mac, EVERYBODY, "10.5.0.1", "10.5.0.2", b"hello"), 100)
            return super().found()
    with LoudAdvice(h1, "limit") as a:
        configure(h1, f"{a.quoted('overlay-guest-rate')} = 5000")
        a.run("systemctl restart")
    before = h1.json("env", "show", "of-loud")["counters"].get("dropped_guest_rate", 0)
    assert not a.found() and h1.json("env", "show", "of-loud")["counters"].get("dropped_guest_rate", 0) == before


@test
def no_watchdog():
    """on the host of a protected guest"""
    configure(h1, 'watchdog = "no"')
    restart(h1)
    guest(h1, "dear")
    h1.violin("env", "protect", "of-dear", timeout=120)
    with Advice(h1, "watchdog") as a:
        a.set("watchdog =")
        a.run("systemctl restart")
        wait_for("it is protected", lambda: [g for g in h1.json("env", "protection")["guests"] if g["holds"]], 180)


part("absent", lab.form, all_there)


@test
def a_host_with_guests_is_absent():
    """it is named until it is back, or revoked"""
    guest(h3, "plain")
    wait_for("host1 knows where", lambda: h1.json("env", "show", "of-plain")["hosts"] == [h3.name])
    h3.stop()
    with Advice(h1, "absent", "host3 is absent, and guests of of-plain") as a:
        assert h1.violin("status", "--check", check=False).returncode == 1
        a.run("systemctl start", on=h3)
    h3.stop()
    with Advice(h1, "absent", "host3") as a:
        a.run("violin revoke", "--yes")


part("two", lab.form, all_there)


@test
def a_guest_that_could_not_be_protected():
    """its absent host is named, though its environment is protected"""
    guest(h2, "exposed")
    h3.stop()
    h1.violin("revoke", h3.name, "--yes")
    h1.partly("env", "protect", "of-exposed")
    wait_for("its host warns", lambda: "waits for three hosts" in str(h2.status()["warnings"]), 120)
    stays("the others hear of it", h2.status, 5)
    h2.stop()
    with Advice(h1, "absent", "host2 is absent") as a:
        a.run("systemctl start", on=h2)


part("migrations", lab.form, all_there)


@test
def unpaused_before_it_was_given():
    """it is left alone, and the migration goes on"""
    guest(h1, "early")
    restart(h1, "handover.go.journalled:stop")
    migrate_until_fault("early", h1, h2)
    h2.sim("unpause early")
    with Advice(h2, "given") as a:
        a.says("Don't run it here")
        os.kill(h1.pid_of("peer-child"), signal.SIGCONT)
    wait_for("it runs there", lambda: lab.where("early") == [h2], 120)


def decide(h, name, gone):
    with Advice(h, "handover", name) as a:
        wait_for("the other host counts as absent",
                 lambda: gone.name not in [m["name"] for m in h.json("members") if m["state"] in ("alive", "suspect")],
                 120)
        (line,) = [x for x in a.run("violin handover list").splitlines() if f" {name} " in x]
        a.run("violin handover resolve", "--yes", ID=line.split()[0])
    wait_for("it runs", lambda: name in running_on(h))


@test
def the_destination_is_gone_for_good():
    """the guest that was given to it runs here again"""
    guest(h1, "late")
    guest(h2, "orphan")
    restart(h1, "handover.go.journalled:stop")
    migrate_until_fault("late", h1, h3)
    kill(h3)
    os.kill(h1.pid_of("peer-child"), signal.SIGCONT)
    decide(h1, "late", h3)


@test
def the_source_is_gone_for_good():
    """the guest that has come from it runs here"""
    restart_plainly(h2, "handover.go.journalled:stop")
    lab.wait_members(2, [h1, h2])
    migrate_until_fault("orphan", h2, h1)
    kill(h2)
    decide(h1, "orphan", h2)


part("keys", lab.form, all_there)


@test
def two_successors():
    """two hosts with the authority's key each name one"""
    h1.violin("authority", "export", key := f"{lab.dir}/key", input="a long passphrase\n")
    h3.violin("authority", "import", key, input="a long passphrase\n")
    h3.link(False)
    old = h2.json("cert")["authority"]
    for h in h1, h3:
        h.violin("authority", "rollover")
    wait_for("host2 follows host1", lambda: h2.json("cert")["authority"] != old, 120)
    h3.link(True)
    warned = wait_for("one hears of both", lambda: [h for h in (h1, h3) if findings(h, "authority")], 120, 1)[0]
    with Advice(warned, "authority") as a:
        a.run("systemctl stop", on=h3)
        a.run("violin authority retire", on=h1)
        a.run("violin join --new", on=h3, TOKEN=h1.json("invite")["token"])
        a.run("systemctl start", on=h3)
    for h in lab.hosts:
        wait_for(f"{h.name} doesn't warn", lambda h=h: not h.status()["warnings"], 120)


def two_domains():
    for h, domain in (h1, "earth"), (h2, "venus"):
        h.violin("init", "--domain", domain, "--host", h.name)
        h.start({"VIOLIN_FAULT": "envmove.go.journalled:stop"})
    h1.violin("federate", h2.json("federate", "--card")["card"])
    h2.violin("federate", h1.json("federate", "--card")["card"], "--guests", "8", "--memory", "2048", "--cpu", "800")


part("domains", two_domains)


@test
def an_environment_is_split():
    """a guest is refused there for a MAC address that was taken after its trial; then the move is tried again"""
    bridge = h1.json("env", "create", "pair")["bridge"]
    h1.violin("env", "allow", "pair", "venus")
    wait_for("venus has its bridge", lambda: run("ip", "-n", h2.ns, "link", "show", bridge), 120)
    macs = [lab.guest(h1, name, bridge=bridge, memory=64, used=32)["mac"] for name in "ab"]
    own = h2.json("env", "create", "own")["bridge"]
    wait_for("the host sees them", lambda: len(h1.json("guests")) == 2)

    moving = lab.spawn(h1.ns, h1.program, "-c", h1.conf, "env", "move", "pair", "venus", stderr=subprocess.DEVNULL)
    wait_for("its host stands still", lambda: os.path.exists(f"{h1.dir}/state/fault-done"), 120)
    lab.guest(h2, "twin", bridge=own, mac=macs[1], memory=64, used=32)
    os.kill(h1.pid_of("peer-child"), signal.SIGCONT)
    assert moving.wait(400) and lab.where("a") == [h2]
    with Advice(h1, "envmove") as a:
        assert "pair" in a.run("violin env moves")
        h2.sim("destroy twin")
        wait_for("it has gone", lambda: "twin" not in str(h2.json("guests")))
        a.run("violin env move ENV", ENV="pair", DOMAIN="venus")
    assert lab.where("b") == [h2]


with lab:
    main()
