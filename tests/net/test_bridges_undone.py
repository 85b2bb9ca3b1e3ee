#!/usr/bin/env python3
"""A declared bridge ceases to be one: while a guest migrates, and for the guests that have migrated."""
import contextlib
import os
import signal
import subprocess

from harness import main, test
from lab import Lab, wait_for
from lans import Lan
from mortal import guests_of, running_on

lab = Lab(hosts=3, settings={"settle-time": 0, "mode": "observe", "disk-shared": '{"/nfs"}'})
h1, h2, h3 = lab.hosts
os.makedirs(lab.dir + "/nas/nfs")
with open(lab.dir + "/nas/nfs/web.img", "wb") as image:
    image.truncate(1 << 20)
for host in lab.hosts:
    os.symlink(lab.dir + "/nas", host.dir + "/sim/storage")
lab.form()
office = Lan(lab, "office", "10.6.0.50")
for host in lab.hosts:
    office.bridge(host, "xenbr0")
WEB = lab.guest(h1, "web", bridge="xenbr0", memory=64, used=32, shared="/nfs/web.img")


def web(h):
    return next((g for g in h.json("guests", "--unmanaged") if g["name"] == "web"), {})


def all_direct():
    for h in lab.hosts:
        wait_for(f"{h.name} has the LAN", lambda: h.json("env", "show", "office")["lan"]["state"] == "direct")


def declare():
    h1.violin("env", "create", "office", "--bridge", "xenbr0")
    all_direct()


def allow(bridges, *hosts):
    for h in hosts:
        with open(h.conf) as f:
            others = [line for line in f if not line.startswith("lan-bridges")]
        with open(h.conf, "w") as f:
            f.write("".join(others) + f'lan-bridges = {{ "{bridges}" }}\n')
        h.violin("config", "reload")
    if bridges == "xenbr0":
        all_direct()
        return
    for h in hosts:
        wait_for("its agent knows", lambda: "lan-bridges" in h.json("env", "show", "office")["lan"]["why"])


@contextlib.contextmanager
def migrating(source, to):
    """Meanwhile the guest is suspended, and the destination is about to end its restore."""
    fault = to.dir + "/sim/storage"
    wait_for("it can migrate", lambda: web(source)["movable"])
    with contextlib.suppress(FileNotFoundError):  # The agent may have met the last fault once more while it was lifted.
        os.unlink(fault + ".met")
    with open(fault + ".fault", "w") as f:
        f.write("arrived hangs")
    order = lab.spawn(source.ns, source.program, "-c", source.conf, "migrate", "web", to.name,
                      stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        wait_for("its copy has come", lambda: os.path.exists(fault + ".met"), 120)
        yield
    finally:
        for end in (".fault", ".met"):
            with contextlib.suppress(FileNotFoundError):
                os.unlink(fault + end)
    order.wait(180)


def only_on(h):
    wait_for(f"web is only on {h.name}",
             lambda: "web" in running_on(h) and [x for x in lab.hosts if "web" in guests_of(x)] == [h], 120)
    wait_for("the handover is over", lambda: all(
        x["state"] in ("done", "aborted") for host in lab.hosts for x in host.json("handover", "list")), 120)


def is_refused(h, line):
    """A host that has just restarted counts as lacking the LAN for a moment, which is refused first."""
    def refusal():
        r = h.order(*line.split(), check=False)
        assert r.returncode == 1, r
        return "a moment ago" not in r.stderr and r.stderr
    assert "nobody would start web" in wait_for("all hosts have the LAN", refusal, 120)


def is_removed():
    wait_for("no host knows it", lambda: not any(h.json("env", "list") for h in lab.hosts))


@test
def refused_during_a_migration():
    """on both of its hosts"""
    declare()
    with migrating(h1, h2):
        for h in (h1, h2):
            for order in ("remove office --yes", "detach office"):
                r = h.violin("env", *order.split(), check=False)
                assert r.returncode == 1 and "web, a guest of office, is migrating" in r.stderr, r
    only_on(h2)


@test
def refused_on_a_third_host():
    """since nobody would start the guest again"""
    with migrating(h2, h1):
        is_refused(h3, "env remove office --yes")
    only_on(h1)


@test
def root_narrows_it():
    """the agents finish with the guest, and then forget it"""
    with migrating(h1, h2):
        allow("none", h1, h2)
    only_on(h2)
    wait_for("all is finished", lambda: not any(os.path.exists(h.dir + "/run/agent.unfinished") for h in (h1, h2)))
    allow("xenbr0", h1, h2)


@test
def and_the_agents_die():
    """the next ones resume the guest, and destroy its copy"""
    with migrating(h2, h1):
        allow("none", h1, h2)
        assert all(os.path.exists(h.dir + "/run/agent.unfinished") for h in (h1, h2))
        for h in (h2, h1):
            os.kill(h.pid_of("agent"), signal.SIGKILL)
    only_on(h2)
    allow("xenbr0", h1, h2)


def kept_from_xendomains(h):
    with open(h.dir + "/state/guests") as f:
        return WEB["uuid"] in f.read()


def reboot(h):
    h.sim("reboot-host")
    h.stop()
    h.start()


def is_left_off(h):
    wait_for("it is off", lambda: h.json("guests", "--off")[0]["state"] == "off")
    r = h.violin("guest", "start", "web", check=False)
    assert r.returncode == 1 and "`xl create`" in r.stderr, r
    assert not kept_from_xendomains(h) and not guests_of(h)


def start_from_a_file(h):
    lab.guest(h, "web", bridge="xenbr0", memory=64, used=32, shared="/nfs/web.img", uuid=WEB["uuid"])


@test
def a_guest_on_a_barred_bridge_is_xendomains():
    """also after a reboot, until its bridge is the environment's again"""
    wait_for("it is Violin's", lambda: kept_from_xendomains(h2))
    is_refused(h2, "env detach office")
    allow("none", h2)
    wait_for("it is let go", lambda: not kept_from_xendomains(h2))
    reboot(h2)
    is_left_off(h2)

    start_from_a_file(h2)
    allow("xenbr0", h2)
    wait_for("it is Violin's again", lambda: kept_from_xendomains(h2))


@test
def a_removal_waits_for_the_release():
    """also while the guest is off, or its host is absent; the host that it has left still doesn't start it"""
    all_direct()
    is_refused(h1, "env remove office --force")
    h2.order("guest", "stop", "web")
    is_refused(h1, "env remove office --force")

    h2.stop()
    lab.wait_members(2, [h1, h3])
    assert "host2 is absent" in h1.order("env", "remove", "office", "--force", check=False).stderr
    h2.start()
    lab.wait_members(3)
    all_direct()

    h2.order("guest", "release", "web")
    h1.order("env", "remove", "office", "--yes")
    is_removed()
    wait_for("it is let go", lambda: not kept_from_xendomains(h2))
    assert kept_from_xendomains(h1)


with lab:
    main()
