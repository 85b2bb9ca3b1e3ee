#!/usr/bin/env python3
"""Protected guests without writable disks, on real peers: their hosts die, hang, are cut off, stopped and drained.

A thread reads all hosts' guests all the time, and every test fails if one of them has run twice."""
import functools, glob, os, signal, subprocess, threading, time

import harness
from harness import main, part
from lab import Lab, run, wait_for
from mortal import events, guests_of, kill, running_on, signal_all, stays

TENURE = 8
LEASE = 15
ADDRESSES = {"web-head": "10.9.0.1", "web-1": "10.9.0.11", "web-2": "10.9.0.12"}

lab = Lab(hosts=3, memory=4096, settings={"protect-tenure": TENURE, "settle-time": 0, "evaluation-period": 1, "outside-bridge": "out0"})
h1 = lab.hosts[0]
for h in lab.hosts:
    images = os.path.join(h.dir, "images")
    os.makedirs(images)
    with open(h.conf, "a") as f:
        f.write(f'image-dirs = {{ "{images}" }}\n')
    with open(os.path.join(h.dir, "sim", "host.conf"), "a") as f:
        f.write(f"netns={lab.prefix}g{h.n}-\n")
    for name in ADDRESSES:
        run("ip", "netns", "add", f"{lab.prefix}g{h.n}-{name}")
        lab.namespaces.append(f"{lab.prefix}g{h.n}-{name}")
with open(os.path.join(h1.dir, "images", "vmlinuz"), "w") as f:  # the others must fetch it
    f.write("a kernel")
lab.form()


def hosts_of(name):
    return [h for h in lab.hosts if name in running_on(h)]


def host_of(name):
    return wait_for(f"{name} runs", lambda: hosts_of(name)[0], 60)


def domains():
    """Which domains run where. A guest that was started again has another."""
    return {(h.name, name, g["domid"]) for h in lab.hosts for name, g in guests_of(h).items() if g["state"] == "running"}


twice = set()


def watch():
    while True:
        seen = [name for _, name, _ in domains() & domains()]  # one look alone may straddle a migration
        twice.update(name for name in seen if seen.count(name) > 1)
        time.sleep(0.2)


def test(f):
    @functools.wraps(f)
    def watched():
        f()
        assert not twice, f"{twice} ran twice"
    return harness.test(watched)


def is_protected(name):
    """By its host's latest word about it."""
    (h,) = hosts_of(name)
    said = [line for line in events(h) if f"{name} is protected" in line or f"{name} is not protected" in line or "has started" in line
            or f"{name} came from" in line or f"{name} is started" in line]
    return "is protected" in said[-1]


def all_is_well():
    wait_for("each guest is there once, and protected", lambda: sorted(n for h in lab.hosts for n in guests_of(h)) == sorted(ADDRESSES)
             and all(map(is_protected, ADDRESSES)), 180)
    wait_for("no host warns", lambda: not [w for h in lab.hosts for w in h.status()["warnings"]], 120)


def ping(a, b):
    """Looks for both anew: on a busy machine a guest is paused now and then, until its tenure is renewed."""
    spaces = {name: guests_of(h).get(name, {}).get("netns") for name in (a, b) for h in hosts_of(name)}
    if not (spaces.get(a) and spaces.get(b)):
        return False
    for name, ns in spaces.items():
        run("ip", "-n", ns, "addr", "replace", f"{ADDRESSES[name]}/24", "dev", "eth0")
    return run("ip", "netns", "exec", spaces[a], "ping", "-c", "1", "-W", "1", ADDRESSES[b])


def reach_each_other():
    for a, b in (("web-1", "web-2"), ("web-2", "web-head"), ("web-head", "web-1")):
        wait_for(f"{a} reaches {b}", lambda: ping(a, b), 60)


def all_run_but_on(h):
    wait_for(f"all guests run, and none on {h.name}", lambda: all(hosts_of(n) and h not in hosts_of(n) for n in ADDRESSES), 180)


def warns(h, text):
    wait_for(f"{h.name} warns: {text}", lambda: text in str(h.status()["warnings"]), 120)


def others(h):
    return [o for o in lab.hosts if o is not h]


@test
def protect():
    """an environment with a head is made and protected"""
    wait_for("load is known", lambda: all("memory_free_mib" in m for m in h1.json("members")), 60)
    h1.violin("env", "create", "web", "--guests", "2", "--head", "--kernel", "vmlinuz", "--memory", "256", timeout=180)
    threading.Thread(target=watch, daemon=True).start()
    h1.violin("env", "protect", "web")
    all_is_well()
    reach_each_other()


@test
def a_host_hangs():
    """its watchdog resets it, the head runs elsewhere and is reached; the host comes back and starts nothing"""
    victim = host_of("web-head")
    signal_all(victim, signal.SIGSTOP)
    all_run_but_on(victim)
    reach_each_other()
    kill(victim)
    victim.start()
    wait_for("it learns of the takeover", lambda: any("web-head has failed over" in line for line in events(victim)), 120)
    all_is_well()
    assert not guests_of(victim)
    reach_each_other()


@test
def stopped_guests_stay_stopped():
    """`env stop` and `env start` know the guest that was taken over, and no standby starts a stopped guest"""
    h1.violin("env", "stop", "web", timeout=180)
    wait_for("no watchdog is armed", lambda: not glob.glob(os.path.join(lab.dir, "*", "sim", "watchdog")), 120)
    stays("no guest runs", lambda: not domains(), LEASE + 2)
    h1.violin("env", "start", "web", timeout=180)
    all_is_well()


part("cuts", protect)


@test
def all_are_cut_off():
    """nobody has a majority: the guests are paused, their hosts say why, and they go on when the cut ends"""
    before = domains()
    one = host_of("web-1")
    for h in lab.hosts:
        h.link(False)
    wait_for("all guests are paused", lambda: not domains(), 120)
    warns(one, "is paused, because this host doesn't reach")
    for h in lab.hosts:
        h.link(True)
    all_is_well()
    print(f"      {len(before & domains())} of {len(before)} guests went on with their memory")
    assert before & domains()


@test
def one_is_cut_off():
    """its guests run elsewhere; when the cut ends, it destroys the paused ones"""
    victim = host_of("web-1")
    victim.link(False)
    all_run_but_on(victim)
    assert guests_of(victim)["web-1"]["state"] == "paused"
    victim.link(True)
    all_is_well()
    reach_each_other()


part("planned", protect)


@test
def stopped_host_by_host():
    """Violin is stopped on one host after the other: no guest is paused, taken over or reset"""
    before = domains()
    for h in lab.hosts[:2]:
        h.stop(seconds=60)
        stays(f"all run on without Violin on {h.name}", lambda: domains() == before, LEASE + 2)
    lab.hosts[2].stop(seconds=60)
    assert not glob.glob(os.path.join(lab.dir, "*", "sim", "watchdog"))
    for h in lab.hosts:
        h.start()
    all_is_well()
    assert domains() == before


@test
def processes_crash():
    """the peer, and then the agent, are restarted by their supervisor, and the guests don't notice"""
    before = domains()
    h = host_of("web-1")
    for role in ("peer-child", "agent"):
        starts = sum("has started" in line for line in events(h))
        os.kill(h.pid_of(role), signal.SIGKILL)
        wait_for("the peer is back", lambda: sum("has started" in line for line in events(h)) > starts)
        all_is_well()
    assert domains() == before


part("migrations", protect)


def restarts():
    return sum("is started again" in line for h in lab.hosts for line in events(h))


def freeze_in_migration(victim, point, source, destination):
    """web-1 migrates, and the victim dies at that point."""
    victim.stop(seconds=60)
    done = os.path.join(victim.dir, "state", "fault-done")
    if os.path.exists(done):
        os.unlink(done)
    victim.start({"VIOLIN_FAULT": f"{point}:stop"})
    all_is_well()
    client = lab.spawn(source.ns, source.program, "-c", source.conf, "migrate", "web-1", destination.name,
                       stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    wait_for(f"{victim.name} reaches {point}", lambda: os.path.exists(done) or client.poll() is not None, 120)
    assert os.path.exists(done), client.stdout.read()
    kill(victim)
    client.kill()


def keeps_its_memory(victim, point, source, destination):
    (survivor,) = {source, destination} - {victim}
    started = sum("web-1 is started again" in line for line in events(survivor))
    freeze_in_migration(victim, point, source, destination)
    all_run_but_on(victim)
    assert hosts_of("web-1") == [survivor]
    victim.start()
    all_is_well()
    assert sum("web-1 is started again" in line for line in events(survivor)) == started
    reach_each_other()


@test
def there_and_back():
    """a protected guest migrates like any other, and is protected where it arrives"""
    (source,) = hosts_of("web-1")
    before, destination = restarts(), others(source)[0]
    for a, b in ((source, destination), (destination, source)):
        a.violin("migrate", "web-1", b.name, timeout=120)
        assert hosts_of("web-1") == [b]
    all_is_well()
    assert restarts() == before
    reach_each_other()


@test
def the_source_dies():
    """before it says GO: the destination has the whole guest, which goes on there with its memory"""
    (source,) = hosts_of("web-1")
    keeps_its_memory(source, "handover.go.journalled", source, others(source)[0])


part("destination", protect)


@test
def the_destination_dies():
    """after GO: the witnesses give the guest back to the source, and nobody has to decide"""
    (source,) = hosts_of("web-1")
    keeps_its_memory(others(source)[0], "handover.owned.journalled", source, others(source)[0])


part("rules", protect)


@test
def a_reboot():
    """a guest that may run only on its host says so, waits for it, and is started there after the reboot"""
    (home,) = hosts_of("web-1")
    h1.violin("env", "rule", "web", "pin", "web-1", home.name)
    warns(home, "web-1 would not outlive this host")
    kill(home)
    wait_for("a standby says why it doesn't start the guest",
             lambda: any("web-1 has lost its host" in str(h.status()["warnings"]) for h in others(home)), 120)
    assert not hosts_of("web-1")
    home.start()
    wait_for("it runs at home", lambda: hosts_of("web-1") == [home], 120)


if __name__ == "__main__":
    with lab:
        main()
