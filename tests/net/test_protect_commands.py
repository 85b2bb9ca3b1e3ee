#!/usr/bin/env python3
"""The commands about protected environments, on three hosts: what they refuse, what they say on a host that has none of the
guests, and a rehearsal."""
import json, os, pty, subprocess

from harness import main, test
from lab import Lab, call, wait_for

MANY = [f"g{n}" for n in range(1, 14)]  # more than a page has
lab = Lab(hosts=3, memory=4096, settings={"mode": "observe", "settle-time": 0, "protect-tenure": 8})
h1, h2, h3 = lab.hosts
for h in lab.hosts:
    images = os.path.join(h.dir, "images")
    os.makedirs(images)
    with open(os.path.join(images, "vmlinuz"), "w") as f:
        f.write("a kernel")
    with open(h.conf, "a") as f:
        f.write(f'image-dirs = {{ "{images}" }}\n')
lab.form()
shop = h1.json("env", "create", "shop", "--strict")["bridge"]
store = h1.json("env", "create", "store")["bridge"]
for h in lab.hosts:
    wait_for("it knows the environments", lambda: len(h.json("env", "list")) == 2)
lab.guest(h1, "client", bridge=shop)
lab.guest(h2, "till", bridge=shop)


def refused(host, *words, status=1, **kw):
    r = host.violin(*words, check=False, timeout=120, **kw)
    assert r.returncode == status, r
    return r.stderr


def says(host, words, *parts):
    """Waits until the command prints all of these parts."""
    def look():
        text = " ".join(host.violin(*words.split(), check=False).stdout.split())
        if not all(p in text for p in parts):
            raise ValueError(text)
        return text
    return wait_for(f"`{words}` on {host.name} says {parts}", look, 120, every=1)


def ordered(host, name):
    return next(e["protect"] for e in host.json("env", "list") if e["name"] == name)


def stands(host, state, name="shop"):
    def look():
        r = call(host.socket, "protection", {"name": name})
        if r["environments"][0]["state"] != state:
            raise ValueError(r)
        return r
    return wait_for(f"the protection of {name} {state}", look, 120)


def listed(host, name):
    wait_for(f"{name} is listed", lambda: name in [g["name"] for g in host.json("guests")])


@test
def refusals():
    """nothing is ordered if a guest of another host can't be protected, or the command is wrong"""
    says(h3, "env protection", "no environment is protected")
    h2.violin("disk", "create", "root", "4M")
    lab.guest(h2, "db", bridge=store, disk="root", memory=32, maxmem=32, used=16)
    listed(h2, "db")
    why = refused(h1, "env", "protect", "store")
    assert "db on host2" in why and "--disks" in why, why
    assert "use 3 or 5" in refused(h1, "env", "protect", "shop", "--witnesses", "4", status=2)
    assert "no environment `none`" in refused(h1, "env", "protect", "none")
    assert "is not protected" in refused(h1, "env", "rehearse", "shop", "--yes")
    assert ordered(h1, "shop") == ordered(h1, "store") == "no"
    h2.sim("destroy db")


@test
def waits_for_a_third_host():
    """and `--wait` ends when the protection holds"""
    h3.stop()
    lab.wait_members(2, [h1, h2])
    assert "protection waits for 3 hosts" in refused(h1, "env", "protect", "shop", status=4)
    stands(h2, "waits")
    says(h2, "doctor", "shop should be protected", "protection waits", "violin env protection shop")
    assert "isn't ready" in refused(h1, "env", "rehearse", "shop", "host2", "--yes")
    waiting = lab.spawn(h1.ns, h1.program, "-c", h1.conf, "env", "protect", "shop", "--wait", "--json", stdout=subprocess.PIPE)
    h3.start()
    r = json.loads(waiting.communicate(timeout=180)[0])
    assert waiting.returncode == 0 and [(g["name"], g["holds"]) for g in r["guests"]] == [("client", True), ("till", True)], r


@test
def every_command_says_it():
    """on the host that has none of the guests"""
    till = stands(h3, "holds")["guests"][1]
    assert till["host"] == "host2" and sorted(till["witnesses"]) == ["host1", "host2", "host3"], till
    assert till["standbys"] and "host2" not in till["standbys"] and till["wait_s"] > 8 and till["since"], till
    for words in ("env list", "explain shop"):
        says(h3, words, "shop is protected: the domain could carry the guests of any one host")
    says(h3, "env show shop", "shop is protected", "till host2 yes")
    says(h3, "status", "shop is protected", "witness for guests: 2")
    says(h3, "members", "host2 answers 1 1 0 2")
    for h in (h2, h3):
        says(h, "explain till", "protected: yes", "standbys:")
    assert "is protected" in refused(h1, "env", "move", "shop", "elsewhere.example")


@test
def rehearsal():
    """it asks first; the guest runs elsewhere, and the others follow it without a conflict"""
    assert "--yes" in refused(h1, "env", "rehearse", "shop", "host2")
    keyboard, terminal = pty.openpty()
    os.write(keyboard, b"\n")
    r = subprocess.run([h1.program, "-c", h1.conf, "env", "rehearse", "shop", "host2"], stdin=terminal, capture_output=True, text=True, timeout=60)
    assert r.returncode == 1 and "nothing was done" in r.stderr, r
    h1.violin("delegate", "host3", "env")
    for h in h2, h3:
        h.learns(h3, "operate", has=False)
    assert "use the command there" in refused(h3, "env", "rehearse", "shop", "host2", "--yes")
    h1.violin("delegate", "host3", "env,operate")
    for h in lab.hosts:
        h.learns(h3, "operate")
    assert "no guest" in refused(h3, "env", "rehearse", "shop", "--yes")
    stands(h1, "holds")
    r = h1.json("env", "rehearse", "shop", "host2", "--yes")
    (till,) = r["guests"]
    assert r["passed"] and till["host"] != "host2" and [h.name for h in lab.where("till")] == [till["host"]], r
    wait_for("frames go there", lambda: [m["host"] for m in h1.json("env", "show", "shop")["macs"] if m.get("guest") == till["uuid"]] == [till["host"]])
    stands(h1, "holds")
    assert not [e for h in lab.hosts for e in h.json("events") if "is claimed by" in e["text"]]
    news = wait_for("all tell their news", lambda: [n for n in [call(h2.socket, "domain.news", {})] if len(n["hosts"]) == 3])[0]["hosts"]
    taken = [(h["host"], t["guest"], t["from"], t["to"]) for h in news for t in h["takeovers"]]
    assert taken == [(till["host"], "till", "host2", till["host"])] and not any(h["past"] for h in news), news


@test
def no_room_elsewhere():
    """the host whose guests the others could not carry is named"""
    for h in (h1, h3):
        lab.guest(h, f"filler{h.n}", bridge=store, memory=2048, maxmem=2048, used=2000)
    lab.guest(h2, "big", bridge=shop, memory=2048, maxmem=2048, used=2000)
    says(h3, "env protection shop", "could not carry the guests of host2", "big on host2: ")
    for h, name in ((h2, "big"), (h1, "filler1"), (h3, "filler3")):
        h.sim(f"destroy {name}")


@test
def more_than_a_page():
    """a host tells of all its guests, also if that takes several datagrams"""
    for name in MANY:
        lab.guest(h2, name, bridge=shop, memory=32, maxmem=32, used=16)
    wait_for("all are told, in order", lambda: [g["name"] for g in stands(h1, "holds")["guests"]] == ["client", *MANY, "till"], 120)
    for name in MANY[1:]:
        h2.sim(f"destroy {name}")
    wait_for("they are forgotten", lambda: len(stands(h1, "holds")["guests"]) == 3, 120)


@test
def a_stopped_host():
    """its witnesses tell of its guests, and it knows of the protection from its own store"""
    h2.stop()
    says(h3, "env protection shop", "on host2: Violin was stopped on its host")
    h2.link(False)
    h2.start()
    assert ordered(h2, "shop") == "yes"
    h2.link(True)
    lab.wait_members(3)
    stands(h1, "holds")


@test
def from_a_file():
    """`env apply` orders, changes and ends a protection, and leaves it alone if the file doesn't mention it"""
    def apply(text, *options):
        return json.loads(h1.violin("env", "apply", "-", "--json", *options, input=web + text).stdout)["protection_differs"]

    web = "name = web\nguests = 1\nkernel = vmlinuz\n"
    assert "protect = disks" in refused(h1, "env", "apply", "-", input=web + "disk = 4M\nprotect = yes\n", status=2)
    assert "3 or 5" in refused(h1, "env", "apply", "-", input=web + "protect = yes\nwitnesses = 4\n", status=2)
    assert apply("protect = yes\n")
    wait_for("its guest is protected", lambda: stands(h1, "holds", "web")["guests"])
    assert not apply("protect = true\nwitnesses = 3\n") and not apply("")
    assert apply("protect = disks\n", "--check") and ordered(h1, "web") == "yes"
    assert "only 3 hosts" in refused(h1, "env", "apply", "-", input=web + "protect = yes\nwitnesses = 5\n", status=4)
    says(h1, "env protection web", "only 3 hosts can be witnesses")
    assert apply("protect = no\n")
    stands(h1, "off", "web")


@test
def by_force():
    """a host whose witnesses are gone for good lets its guests run"""
    stands(h2, "holds")
    for h in lab.hosts:
        h.link(False)
    wait_for("the guests are paused", lambda: not lab.where("g1") and not lab.where("client"))
    assert h2.json("env", "unprotect", "shop", "--force", "--yes") == {"name": "shop", "protect": "no", "released": 1,
                                                              "changed": True}
    assert h1.json("env", "unprotect", "shop", "--force", "--yes")["protect"] == "no"
    wait_for("they run", lambda: lab.where("g1") == [h2] and lab.where("client") == [h1])


@test
def outlives_its_signer():
    """the order of a revoked host is signed again, so that a host that was away believes it"""
    h2.stop()
    for h in lab.hosts:
        h.link(True)
    refused(h3, "env", "protect", "store", "--disks", status=4)
    wait_for("host1 has it", lambda: ordered(h1, "store") == "disks", 120)
    h3.stop()
    h1.violin("revoke", "host3", "--yes")
    h2.start()
    wait_for("host2 has it", lambda: ordered(h2, "store") == "disks", 120)


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
