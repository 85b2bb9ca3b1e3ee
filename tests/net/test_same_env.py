#!/usr/bin/env python3
"""Environments that several hosts create at the same moment, and one that is removed while a host with its guest is away."""
import os, subprocess

from harness import main, test
from lab import Lab, wait_for

lab = Lab(hosts=3, settings={"mode": "observe"})
h1, h2, h3 = lab.hosts
os.makedirs(os.path.join(lab.dir, "images"))
with open(os.path.join(lab.dir, "images", "vmlinuz"), "w") as f:
    f.write("a kernel")
for h in lab.hosts:
    with open(h.conf, "a") as f:
        f.write(f'image-dirs = {{ "{lab.dir}/images" }}\n')
lab.form()


def everywhere(*words, hosts=lab.hosts):
    """The same command on these hosts at once: each host's output and exit status."""
    running = [lab.spawn(h.ns, lab.program, "-c", h.conf, *words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) for h in hosts]
    return [(p.communicate(timeout=60)[0], p.returncode) for p in running]


def bridges(name):
    """The bridges of the environments with this name, as each host lists them."""
    return [sorted(e["bridge"] for e in h.json("env", "list") if e["name"] == name) for h in lab.hosts]


def agreed(name, many=1):
    lists = bridges(name)
    return lists[0] if len(lists[0]) == many and lists.count(lists[0]) == 3 else None


def warnings():
    return [(h.name, w) for h in lab.hosts for w in h.status()["warnings"]]


@test
def same_command_makes_one_environment():
    """it is one environment with one bridge, which all commands name; later commands say that it exists"""
    said = everywhere("env", "create", "web")
    made = [text for text, status in said if not status]
    assert made, said
    bridge, = wait_for("all know one environment", lambda: agreed("web"), 20)
    assert all(bridge in text for text, _ in said), (bridge, said)
    for text, status in everywhere("env", "create", "web"):
        assert not status and "exists already" in text and bridge in text, text


@test
def what_was_made_of_it_stays():
    """a host that doesn't know the environment yet creates it: the settings that the others have stay"""
    h1.violin("env", "create", "lab", "--shares", "300")
    h1.violin("env", "limit", "lab", "77")
    limit = lambda h: h.json("env", "show", "lab")["limits"]["bandwidth_mib_s"]
    wait_for("host2 has it", lambda: limit(h2) == 77, 20)
    h3.stop()
    os.rename(os.path.join(h3.dir, "state", "violin.db"), os.path.join(h3.dir, "state", "old"))
    for h in (h1, h2):
        h.link(False)
    h3.start()
    r = h3.violin("env", "create", "lab")
    for h in (h1, h2):
        h.link(True)
    wait_for("all agree", lambda: [limit(h) for h in lab.hosts] == [77] * 3, 60)
    assert [e["shares"] for h in lab.hosts for e in h.json("env", "list") if e["name"] == "lab"] == [300] * 3


@test
def new_one_of_the_same_name_is_another():
    """an environment that is removed and created again has another bridge"""
    before, = agreed("web")
    h2.violin("env", "remove", "web", "--yes")
    wait_for("it is gone", lambda: bridges("web") == [[], [], []], 20)
    everywhere("env", "create", "web")
    after, = wait_for("all know one environment", lambda: agreed("web"), 20)
    assert after != before


@test
def name_means_the_same_everywhere():
    """orders for guests make an environment each: all hosts mean one by the name, and the other can be removed by its bridge"""
    for h in lab.hosts:
        wait_for("load is known", lambda h=h: all("memory_free_mib" in m for m in h.json("members")), 60)
    h2.link(False)  # neither can hear of the other's
    said = everywhere("env", "create", "farm", "--guests", "1", "--kernel", "vmlinuz", "--memory", "64", "--max-memory", "64", hosts=[h1, h2])
    h2.link(True)
    assert [status for _, status in said] == [0, 0], said
    both = wait_for("all know both", lambda: agreed("farm", 2), 60)
    meant, *more = {h.json("env", "show", "farm")["bridge"] for h in lab.hosts}
    other, = set(both) - {meant}
    assert not more
    for h in lab.hosts:
        wait_for(f"{h.name} warns of both", lambda h=h: any(meant in w and f"env remove {other}" in w for w in h.status()["warnings"]), 20)
    r = h1.violin("env", "remove", "farm", "--yes", check=False)
    assert r.returncode and meant in r.stderr and other in r.stderr, r
    h1.violin("env", "remove", other, "--force", timeout=120)
    wait_for("the other one stays", lambda: agreed("farm") == [meant], 20)
    wait_for("no warning stays", lambda: not warnings() or print(warnings()), 60)


@test
def more_than_one_list_has():
    """a domain may have more than 64 environments; guests of the last one reach each other"""
    for n in range(65):
        h1.violin("env", "create", f"customer{n}")
    bridge, = wait_for("all know the last one", lambda: agreed("customer64"), 40)
    for h, guest, ip in ((h2, "x", "10.6.0.1"), (h3, "y", "10.6.0.2")):
        lab.guest(h, guest, ip, bridge, memory=64, maxmem=64, used=32)
    wait_for("they reach each other", lambda: lab.in_guest("x", "ping", "-c1", "-W1", "10.6.0.2").wait() == 0, 40)


@test
def removed_while_a_host_was_away():
    """the host shows the environment and warns, and its guest keeps its network until it is shut down"""
    bridge = h1.json("env", "create", "old")["bridge"]
    wait_for("all know it", lambda: agreed("old"), 20)
    h3.link(False)  # the removal would be refused if the others knew of its guest
    lab.guest(h3, "left", "10.5.0.1", bridge, memory=64, maxmem=64, used=32)
    wait_for("the guest is known", lambda: [g for g in h3.json("guests") if g["environment"] == "old"], 20)
    h3.stop()
    lab.wait_members(2, [h1, h2])
    wait_for("host3 is away", lambda: any(m["state"] == "dead" for m in h1.json("members")), 60)
    h1.violin("env", "remove", "old", "--yes")
    h3.link(True)
    h3.start()
    wait_for("it is shown", lambda: any("environment old was removed" in w and "left" in w for w in h3.status()["warnings"]), 40)
    wait_for("only host3 has it", lambda: bridges("old") == [[], [], [bridge]], 20)
    assert h3.json("env", "show", "old")["removed"]
    h3.sim("destroy left")
    wait_for("it goes with its guest", lambda: bridges("old") == [[], [], []], 40)
    wait_for("the warning goes", lambda: not h3.status()["warnings"] or print(h3.status()["warnings"]), 20)


with lab:
    main()
