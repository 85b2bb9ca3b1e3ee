#!/usr/bin/env python3
"""An owner's commands through a real sshd: within the grant, until its end, and nothing else."""
import glob
import json
import os
import signal
import subprocess
import time

from harness import main, needs, part, test
from lab import Lab, call, run, wait_for
from mortal import kill
from sshd import SETTINGS, Sshd, make_key, read

lab = Lab(hosts=2, settings={"settle-time": 0, "mode": "observe", **SETTINGS})
h1, h2 = lab.hosts
ada, bob = make_key(lab, "ada"), make_key(lab, "bob", "ecdsa")
SMALL = "--kernel vmlinuz --memory 64 --disk 4M".split()


def owner(line, key=ada, **kw):
    return sshd.ssh(key, line, **kw).stdout


def refused(line, status=1, key=ada, **kw):
    r = sshd.ssh(key, line, check=False, **kw)
    assert r.returncode == status and not r.stdout, r
    return r.stderr


def fails(h, line, status=1):
    r = h.violin(*line.split(), check=False, timeout=120)
    assert r.returncode == status, r
    return r.stderr


def grant(line):
    return h1.violin("env", "grant", *line.split())


def running():
    return [n for n in (1, 2, 3) if lab.where(f"physics-{n}")]


def disks():
    return sorted(d["name"] for h in lab.hosts for d in h.json("disk", "list")["disks"])


def open_console(guest):
    with open(path := f"{lab.dir}/console", "w") as out:
        p = subprocess.Popen(sshd.command(ada, "console", guest, options=["-tt"]), stdin=subprocess.PIPE, stdout=out,
                             stderr=out, start_new_session=True, bufsize=0)
    lab.procs.append(p)
    wait_for("the console is open", lambda: "Ctrl-]" in read(path))
    p.stdin.write(b"hello\n")
    wait_for("the guest answers", lambda: "has read: hello" in read(path))
    return p


def guest_on(h):
    return next(str(n) for n in (1, 2) if lab.where(f"physics-{n}") == [h])


def form():
    """ada owns physics, with a guest on each host"""
    global sshd
    lab.form(invitation=[])
    with open(kernel := lab.dir + "/vmlinuz", "w") as f:
        f.write("a kernel")
    h1.violin("image", "add", kernel)
    wait_for("load is known", lambda: all("mode" in m for m in h1.json("members")))
    h1.violin("env", "create", "physics", "--guests", "2", *SMALL)
    h1.violin("env", "create", "secret", "--guests", "1", "--type", "hvm", *SMALL)
    year = time.localtime().tm_year + 2
    r = grant(f"physics --owner ada --ssh-key {ada}.pub --max-guests 3 --max-memory 128 --max-disk 8M "
              f"--until {year}-06-30")
    assert f"{year}-06-30 23:59:59" in r.stdout and "QEMU" not in r.stderr, r
    sshd = Sshd(h1)


part("first", form)


@test
@needs()
def the_commands():
    """of the manual's page, and their records"""
    shown = owner("show")
    fingerprint = run("ssh-keygen", "-lf", ada).stdout.split()[1]
    assert "physics-2" in shown and fingerprint in shown and "secret" not in shown + owner("show --json")
    assert "resize N" in owner("")

    for line, after in ("resize 3", [1, 2, 3]), ("stop 2 3", [1]), ("start physics-2 3", [1, 2, 3]):
        owner(line)
        assert running() == after, line
    assert "are saved" in owner("stop 2 3 --save") and running() == [1] and owner("show").count(" saved ") == 2
    owner("start 2 3")
    r = sshd.ssh(ada, "stop 1 9 2", check=False)
    assert r.returncode == 1 and "physics-9" in r.stderr and running() == [3], r
    owner("start 1 2")
    assert "all data of physics-3: add `--yes`" in refused("resize 2") and running() == [1, 2, 3]
    wait_for("its record", lambda: "that would delete" in h1.violin("history", "physics").stdout)
    assert "that would delete" in h1.violin("history", "--kind", "env").stdout
    assert "all data of physics-3" in owner("resize 2", options=["-tt"], input="y\n") and running() == [1, 2]
    for line, after in ("resize 2 --yes", [1, 2]), ("stop", []), ("start physics", [1, 2]):
        owner(line)
        assert running() == after, line
    assert owner("reboot").count("has rebooted") == 2 and "physics-3-xvda" not in disks()
    assert owner("reboot physics-[1-2]").count("has rebooted") == 2
    operations = [o for h in lab.hosts for o in h.json("operation", "list")]
    assert "physics-2" in {o["subject"] for o in operations if o["kind"] == "guest.reboot"}

    assert {r["environment"] for r in json.loads(owner("usage --json"))["usage"]} == {"physics"}
    assert '"physics","ada"' in owner("usage --csv --since yesterday")
    assert "days that exist" in refused("usage --since 2027-02-30")
    rows = h1.json("usage", "--by", "owner")["usage"]  # secret, and physics before its grant, have none
    assert [(r.get("owner"), "environment" in r) for r in rows] == [(None, False), ("ada", False)], rows
    later = sum(r["memory_gib_hours"] for r in h1.json("usage")["usage"] if r.get("owner"))
    assert 0 < rows[1]["memory_gib_hours"] <= later
    assert h1.violin("usage", "--by", "owner", "--csv").stdout.startswith("owner,home,cpu_hours,")
    who = f"ada ({fingerprint}) from {h1.ip} on host1"
    assert f"{who} orders `env.resize` for physics" in h1.violin("history", "physics").stdout
    for h in lab.hosts:
        assert f"{who} orders `guest.reboot` for physics-{guest_on(h)}" in h.violin("history").stdout


@test
@needs()
def nothing_else():
    """no shell, path, forwarding or other guest, and no more than the grant"""
    assert "Permission denied" in refused("show", 255, bob)
    for line in "sh", "show; id", "console ../x", "show --socket x", "env remove physics", "resize -1":
        assert "violin:" in refused(line, 2), line
    refused("sftp", 2, options=["-s"])
    assert "forwarding failed" in refused("", 255, options=["-W", f"{h1.ip}:22"])
    assert refused("stop secret-1").replace("secret", "nosuch") == refused("stop nosuch-1")
    assert "you have no environment" in refused("show --env secret")
    assert "at most 3 nodes" in refused("resize 4")
    history = h1.violin("history").stdout
    assert "command=show; id" in history and "`guest.stop` for secret-1: denied" in history, history

    for user, socket in ("daemon", h1.socket + ".owners"), (SETTINGS["owner-user"], h1.socket):
        r = run("nsenter", "-t", sshd.process.pid, "--mount", "-S", run("id", "-u", user).stdout.strip(), "-G", 100,
                "/run/violin", "-s", socket, "owner-keys", *read(ada + ".pub").split()[:2], check=False)
        assert r.returncode and not r.stdout and "root" in r.stderr, r


@test
@needs()
def the_operators_side():
    """wrong grants are refused, the limits hold on every host, and HVM guests are refused or reported"""
    with open(restricted := lab.dir + "/restricted.pub", "w") as f:
        f.write('from="10.0.0.1" ' + read(bob + ".pub"))
    for line, words in (("physics --max-guests 1", "exceeds 1 guest"), ("physics --max-memory 64", "exceeds 64 MiB"),
                        ("physics --owner bob", "needs"), ("secret --max-guests 1", "needs"),
                        (f"secret --owner =1 --ssh-key {bob}.pub", "owner's name"),
                        (f"physics --ssh-key {bob}", "private key"), (f"physics --ssh-key {restricted}", "options")):
        assert words in fails(h1, "env grant " + line), line
    assert "time to come" in fails(h1, "env grant physics --until 2020-01-01", 2)
    wait_for("host2 knows the grant", lambda: h2.json("env", "show", "physics")["grant"]["max_guests"] == 3)
    assert "operate" in fails(h2, "env ungrant physics")
    there = f"physics-{guest_on(h2)}"
    h2.violin("disk", "create", "large", "16M")
    for line in ("env resize physics 4", f"guest set {there} --memory 256", f"disk grow {there}-xvda 16M",
                 f"disk attach large {there}"):
        assert "grant" in fails(h2, line), line

    (host,) = lab.where("secret-1")

    def doctor():
        return json.loads(host.violin("doctor", "--json", check=False).stdout)

    assert "PVH" in doctor()["notes"][0]
    assert "`pvh`" in fails(h1, f"env grant secret --owner ada --ssh-key {ada}.pub")

    h1.violin("env", "create", "second")
    grant(f"second --owner ada --ssh-key {ada}.pub --ssh-key {bob}.pub")
    host.violin("disk", "create", "pc", "1M")
    bridge = wait_for("it is known", lambda: host.json("env", "show", "second")["bridge"])
    lab.guest(host, "second-1", bridge=bridge, memory=64, used=32, type="hvm", disk="pc")  # as by `xl`
    wait_for("a finding", lambda: "qemu" in [f["check"] for f in doctor()["findings"]])
    assert "--env" in refused("show") and "second-1" in owner("show --env second") and "second-1" in owner("show", bob)
    h1.violin("env", "ungrant", "second")
    wait_for("no QEMU of an owner", lambda: "qemu" not in [f["check"] for f in doctor()["findings"]])


@test
@needs()
def a_grant_covers_enlarged_guests():
    """on another host, and while they are off"""
    h1.violin("env", "create", "grown", "--guests", "2", "--spread", *SMALL)
    there = next(g for g in ("grown-1", "grown-2") if lab.where(g) == [h2])
    line = f"grown --owner gus --ssh-key {make_key(lab, 'gus')}.pub "
    h2.violin("disk", "grow", there + "-xvda", "16M")
    wait_for("it has grown", lambda: h2.json("disk", "show", there + "-xvda")["size"] == 16 << 20)
    assert "exceeds 8 MiB" in fails(h1, "env grant " + line + "--max-disk 8M")

    h2.violin("guest", "stop", there)
    h2.violin("guest", "set", there, "--max-memory", "256", "--vcpus", "2")
    for limit, words in ("--max-disk 8M", "8 MiB"), ("--max-memory 128", "128 MiB"), ("--max-vcpus 1", "1 vCPU"):
        assert "exceeds " + words in fails(h1, "env grant " + line + limit)
    grant(line + "--max-disk 16M --max-memory 256 --max-vcpus 2")
    h1.violin("env", "remove", "grown", "--force", timeout=180)
    wait_for("its disks are gone", lambda: "grown-" not in str(disks()))


@test
@needs()
def guests_that_are_no_nodes():
    """`stop` and `start` name those that they leave out"""
    h1.violin("env", "create", "mixed", "--guests", "1", *SMALL)
    h1.violin("guest", "backup", "mixed-1", archive := lab.dir + "/mixed-1.tar")
    h1.violin("guest", "restore", archive, "--name", "trial", "--env", "mixed")
    grant(f"mixed --owner dan --ssh-key {(dan := make_key(lab, 'dan'))}.pub --include trial")

    said = sshd.ssh(dan, "start").stderr
    assert "`start trial`" in said and "mixed-1" not in said and not lab.where("trial"), said
    owner("start trial", dan)
    r = sshd.ssh(dan, "stop", check=False)
    assert r.returncode == 4 and "`stop trial`" in r.stderr and not lab.where("mixed-1"), r
    owner("stop trial", dan)
    h1.violin("env", "ungrant", "mixed")


@test
@needs()
def an_old_file_deletes_no_node():
    """that the owner has added and stopped, unless the operator forces it"""
    def apply(*options, **kw):
        text = "name = filed\nguests = 1\nkernel = vmlinuz\nmemory = 64\ndisk = 4M\n"
        return h1.violin("env", "apply", "-", *options, input=text, timeout=120, **kw)

    apply()
    grant(f"filed --owner fay --ssh-key {(fay := make_key(lab, 'fay'))}.pub --max-guests 2")
    owner("resize 2", fay)
    owner("stop 2", fay)
    r = apply("--yes", check=False)
    assert r.returncode == 1 and "its owner fay" in r.stderr and "filed-2-xvda" in disks(), r
    apply("--force")
    assert "filed-2" not in owner("show", fay)
    apply()


@test
@needs()
def the_operator_cleans_up():
    """after the end date a cluster shrinks and doesn't grow, and a restore keeps to the limits"""
    h1.violin("env", "create", "old", "--guests", "2", *SMALL)
    h1.violin("guest", "backup", "old-2", archive := lab.dir + "/old-2.tar")
    grant(f"old --owner eve --ssh-key {make_key(lab, 'eve')}.pub")
    call(h1.socket, "env.grant", {"name": "old", "until": 1})
    h1.violin("env", "resize", "old", "1", "--yes", timeout=120)
    assert "has ended" in fails(h1, "env resize old 2") and not lab.where("old-2")

    grant("old --max-guests 1 --until never")
    assert "at most 1 guest" in fails(h1, f"guest restore {archive}")
    wait_for("its record", lambda: "`guest.restore` for old-2" in h1.violin("history").stdout)
    h1.violin("env", "create", "small")
    grant(f"small --owner eve --ssh-key {lab.dir}/eve.pub --max-disk 2M --include all")
    assert "2 MiB for a disk" in fails(h1, f"guest restore {archive} --name copy --env small")
    h1.violin("env", "remove", "old", "--force", timeout=180)
    wait_for("its disks are gone", lambda: "old-" not in str(disks()))


@test
@needs()
def the_end_date():
    """warnings, then guests stop, a host that was off doesn't start its own, and the disks stay"""
    before, console = disks(), open_console(guest_on(h1))
    grant("physics --until 2d")
    assert "its guests stop then" in sshd.ssh(ada, "show").stderr
    wait_for("host2 warns", lambda: "its guests stop then" in str(h2.status()["warnings"]))
    assert running() == [1, 2]

    until = json.loads(grant("physics --until 8s --json").stdout)["grant"]["until"]
    wait_for("host2 knows", lambda: h2.json("env", "show", "physics")["grant"]["until"] == until)
    kill(h2)
    for path in glob.glob(h2.dir + "/sim/guests/*") + glob.glob(h2.dir + "/sim/boot*"):
        os.unlink(path)
    wait_for("host1's guest stops", lambda: not running(), 180)
    h2.start()
    wait_for("host2's stays off", lambda: [g["run"] for g in h2.json("env", "show", "physics")["kept"]] == [False])
    assert console.wait(60) == 1 and not running()
    assert "of physics is on this host now" not in h2.violin("events").stdout
    wait_for("all else is there", lambda: disks() == before and lab.where("secret-1"))
    assert "has ended" in refused("start") and "physics-1" in owner("show")
    assert "extend it" in refused("reboot") and "extend it" in owner("show")
    assert "has ended" in fails(h2, "env start physics") and "has ended" in fails(h1, "guest start physics-1")
    wait_for("its record", lambda: "ended at" in h2.violin("history", "--kind", "grant").stdout)

    grant("physics --until never")
    for h in lab.hosts:
        wait_for("the warning ends", lambda: "grant" not in str(h.status()["warnings"]))
    lab.wait_members(2)
    owner("start")
    assert running() == [1, 2]


@test
@needs()
def withdrawn_and_switched_off():
    """an open console ends with its grant"""
    console = open_console(guest_on(h2))
    h1.violin("env", "ungrant", "physics")
    assert console.wait(60) == 1 and "Permission denied" in refused("show", 255) and running() == [1, 2]

    grant(f"physics --owner bob --ssh-key {bob}.pub --keep-guests")
    assert [e["grant"]["max_guests"] for e in h1.json("owners") if e["name"] == "physics"] == [2]
    assert "ada" not in owner("usage", bob)
    sshd.violin("owners", "enable")
    sshd.violin("owners", "disable")
    sshd.process.send_signal(signal.SIGHUP)
    wait_for("nobody gets in", lambda: "Permission denied" in sshd.ssh(bob, "show", check=False).stderr)

    with open(sshd.dir + "/etc/ssh/sshd_config", "a") as f:
        f.write("NoSuchOption yes\n")
    assert "removed again" in sshd.violin("owners", "enable", check=False).stderr
    assert not os.listdir(sshd.dir + "/etc/ssh/sshd_config.d")


@test
@needs()
def an_absent_host_has_guests():
    """so their number is no default"""
    h2.stop()
    wait_for("it is absent", lambda: "is absent" in str(call(h1.socket, "guests.all", {})["missing"]))
    line = f"physics --owner hal --ssh-key {make_key(lab, 'hal')}.pub --keep-guests"
    assert "host2 is absent" in fails(h1, "env grant " + line)
    assert "host2 is absent" in grant(line + " --max-guests 2").stderr


with lab:
    main()
