#!/usr/bin/env python3
"""Operations go on without their command, and every host can list, await and cancel them."""
import functools
import json
import os
import signal
import subprocess

from harness import main, test
from lab import Lab, call, run, wait_for


def in_own_lab(f):
    @functools.wraps(f)
    def alone():
        global lab, h1, slow, h3, bridge
        with Lab(hosts=3, settings={"settle-time": 0}, conf=lambda n: {"migration-bandwidth": int(n == 2)}) as lab:
            lab.form(invitation=[])
            h1, slow, h3 = lab.hosts  # only h1 may operate
            bridge = h1.json("env", "create", "shop")["bridge"]
            for h in lab.hosts:
                wait_for("the bridge is there", lambda: run("ip", "-n", h.ns, "link", "show", bridge))
                wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in h.json("members")))
            f()
    return test(alone)


def guest(h, name, disk_mib=0):
    if disk_mib:
        h.create_full_disk(name, disk_mib)
    lab.guest(h, name, bridge=bridge, memory=64, maxmem=64, used=32, **({"disk": name} if disk_mib else {}))
    wait_for("it may migrate", lambda: any(g["name"] == name and g["movable"] for g in h.json("guests")))


def begin(h, *words):
    return lab.spawn(h.ns, h.program, "-c", h.conf, *words, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                     preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))


def start(h, method, disks=0, **params):
    """Its client has gone when this returns."""
    return call(h.socket, "operation.start", [{"method": method, "params": params, "disks": disks}])["operation"]


def error(h, *words):
    r = h.violin(*words, "--json", check=False)
    assert r.returncode, r
    return json.loads(r.stderr.splitlines()[-1])["error"]["name"]


def disks(h):
    return [k["name"] for k in h.json("disk", "list")["disks"]]


def image(name):
    with open(path := f"{lab.dir}/{name}", "wb") as f:
        f.write(os.urandom(1 << 20))
    return path


@in_own_lab
def interrupted_and_cancelled():
    """after Ctrl-C a migration goes on; only a host that may operate cancels it, and the guest stays"""
    guest(slow, "db", 128)
    command = begin(slow, "migrate", "db", h3.name)
    assert any("mirroring" in line for line in command.stderr)
    command.send_signal(signal.SIGINT)
    (op,) = [o for o in h3.json("operation", "list", "--all")[slow.name] if o["kind"] == "migrate"]
    assert f"violin operation cancel {op['id']}" in command.stderr.read()
    assert (op["subject"], op["state"], op["cancellable"]) == ("db", "running", True), op

    assert error(h3, "operation", "cancel", op["id"]) == "not_allowed"
    assert h1.json("operation", "cancel", op["id"])["state"] == "cancelled"
    assert lab.where("db") == [slow] and error(h3, "operation", "wait", op["id"]) == "cancelled"
    slow.violin("guest", "stop", "db", "--force")


@in_own_lab
def migration_without_an_order():
    """one that was begun otherwise is listed once, and is cancelled by its guest's name from another host"""
    guest(slow, "mail", 128)
    call(slow.socket, "migrate", {"guest": "mail", "host": h3.name})
    (op,), (again,) = ([o["id"] for o in slow.json("operation", "list") if o["kind"] == "migrate"] for _ in range(2))
    assert op == again
    assert h1.violin("handover", "cancel", "mail").stdout == "mail stays on host2\n"
    assert error(h1, "operation", "wait", op) == "cancelled"
    assert error(slow, "handover", "cancel", "mail") == "not_found" and lab.where("mail") == [slow]


@in_own_lab
def next_command_sees_the_effect():
    """a guest and its disk go back and forth without a pause between the commands; then it is too late to cancel"""
    guest(h1, "web", 1)
    for source, to in [(h1, h3), (h3, h1)] * 3:
        done = to.json("operation", "wait", op := start(source, "migrate", guest="web", host=to.name))
        assert done["progress"]["state"] == "done" and lab.where("web") == [to], done
    assert error(h1, "operation", "cancel", op) == "expired"


@in_own_lab
def disks_go_without_the_command():
    """the removal of a guest reaches its disks although nobody waits for it"""
    guest(h1, "old", 1)
    h1.violin("migrate", "old", h3.name)
    h3.violin("guest", "stop", "old")
    assert error(h3, "guest", "remove", "old", "--disks") == "state" and "old" in disks(h3)
    op = start(h3, "guest.remove", disks=1, guest="old")
    wait_for("its disk is gone", lambda: "old" not in disks(h3))
    h1.violin("operation", "wait", op)


@in_own_lab
def commands_at_once():
    """each of several commands that add images gets its own result"""
    files = [image(f"image{n}") for n in range(3)] * 2
    commands = [begin(h1, "image", "add", f) for f in files]
    for file, command in zip(files, commands):
        said, why = command.communicate()
        assert said.split() == run("b2sum", "-l", "256", file).stdout.split()[:1] and not command.returncode, why


@in_own_lab
def creation_is_cancelled():
    """guests that wait for their host are dropped"""
    h1.violin("image", "add", image("kernel"))
    os.kill(agent := h3.pid_of("agent"), signal.SIGSTOP)
    try:
        op = start(h1, "env.make", name="batch", kernel="kernel", guests=6, memory_mib=256)
        call(h1.socket, "operation.wait", {"id": op, "after": 1})
        call(h1.socket, "operation.cancel", {"id": op})
    finally:
        os.kill(agent, signal.SIGCONT)
    assert error(h1, "operation", "wait", op) == "cancelled"
    assert not any("name=batch" in h.sim("list") for h in lab.hosts)


@in_own_lab
def start_is_cancelled():
    """a migrated guest that waits to start stays off"""
    guest(h1, "web")
    h1.violin("migrate", "web", h3.name)
    h3.violin("guest", "stop", "web")
    wait_for("it is no reboot", lambda: "reason" not in call(h3.socket, "guest.show", {"guest": "web"})["status"])
    slow.sim("late-lists 500000")  # the start waits for its word that it hasn't the guest
    op = start(h3, "guest.start", guest="web")
    assert h1.json("operation", "cancel", op)["progress"]["state"] == "off"


@in_own_lab
def early_return_has_an_id():
    """`drain` without `--wait` names its operation, and cancelling that ends the drain"""
    guest(slow, "archive", 128)
    h1.violin("operation", "cancel", h1.json("drain", slow.name)["operation"])
    assert "draining" not in slow.status()


@in_own_lab
def a_destination_without_its_bridge():
    """the command waits for it"""
    os.kill(agent := h3.pid_of("agent"), signal.SIGSTOP)
    late = h1.json("env", "create", "late")["bridge"]
    lab.guest(h1, "web", "10.9.0.1", late, memory=64, maxmem=64, used=32)
    command = begin(h1, "migrate", "web", h3.name)
    assert any("waiting for host3 to get ready" in line for line in command.stderr)
    os.kill(agent, signal.SIGCONT)
    assert "web is on host3 now" in command.stderr.read() and not command.wait() and lab.where("web") == [h3]


@in_own_lab
def no_disk_for_a_guest_that_leaves():
    """also before its offer is made; one that is off is called so"""
    guest(h1, "db", 1)
    h1.violin("disk", "create", "more", "1M")
    os.kill(agent := h1.pid_of("agent"), signal.SIGSTOP)
    command = begin(h1, "migrate", "db", h3.name)
    wait_for("it begins", lambda: h1.json("guests")[0]["status"]["state"] == "migrating")
    for words in ["attach", "more", "db"], ["detach", "db"]:
        assert "is migrating" in h1.violin("disk", *words, check=False, timeout=60).stderr
    os.kill(agent, signal.SIGCONT)
    assert not command.wait(120), command.stderr.read()

    h3.violin("guest", "stop", "db")
    h3.violin("disk", "create", "late", "1M")
    assert h3.json("disk", "attach", "late", "db")["vdev"] == "xvdb"


@test
def a_move_just_after_federating():
    with Lab(hosts=2, settings={"settle-time": 0}) as two:
        earth, venus = two.hosts
        for h, domain in (earth, "earth"), (venus, "venus"):
            h.violin("init", "--domain", domain, "--host", h.name)
            h.start()
        two.guest(earth, "job", "10.9.0.1", earth.json("env", "create", "job")["bridge"], maxmem=256)
        for h, other in (earth, venus), (venus, earth):
            card = other.json("federate", "--card")["card"]
            h.violin("federate", card, "--guests", "1", "--memory", "512", "--cpu", "100")
        earth.violin("env", "allow", "job", "venus")
        earth.violin("env", "move", "job", "venus")
        assert two.where("job") == [venus]


@in_own_lab
def refusals():
    """a refused order leaves no operation, and who may only read starts and cancels none"""
    assert error(h1, "migrate", "nobody") == error(h1, "operation", "wait", "0" * 16) == "not_found"
    assert not any(o.get("subject") == "nobody" for o in h1.json("operation", "list"))
    assert error(h1, "operation", "wait") == "invalid"

    reader = "setpriv", "--reuid=12345", "--regid=nogroup", "--clear-groups", h1.program, "-s", h1.socket
    run(*reader, "operation", "list")
    run(*reader, "reachability", h3.name)
    for words in ["drain"], ["operation", "cancel", "0" * 16]:
        assert '"not_allowed"' in run(*reader, *words, "--json", check=False).stderr


main()
