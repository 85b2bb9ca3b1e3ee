#!/usr/bin/env python3
"""check_xen.py PROGRAM [FACT…]: the main job on real Xen, two hosts in QEMU (three for two facts), nobody touching it.

PROGRAM is a build with fault points. Every fact, its figures and whether it held: build/xen/report.json.
Emulated hosts are slow: times mean something only next to those of `xl migrate` in the same run, which COMPARE=1 adds.
MOVES=20: the fact `grows` moves its guest so often, there and back."""
import json, os, re, sys, threading, time

sys.dont_write_bytecode = True
import blocks
import facts
from facts import (alive_inside, events, fact, follows, guest, know_each_other, last_seq, report, reported, state_of,
                   wait_for, xl_migrate)
from xenlab import OBSERVE, XenLab

PERIOD = 5
SERVER, MOVER = "10.9.0.1", "10.9.0.2"
lab = h1 = h2 = h3 = None


def running(name):
    return facts.running((h1, h2), name)


def copies(name):
    return facts.copies((h1, h2), name)


# ---- the connection, as the server saw it -------------------------------------------------------

def heard():
    """What the server said, once a second: (messages, longest silence, datagrams, longest silence; ms)."""
    return [tuple(map(int, m)) for m in re.findall(r"heard (\d+) (\d+) (\d+) (\d+)", h1.guest_log("server"))]


def messages():
    h = heard()
    return h[-1][0] if h else 0


def talk_is_whole():
    for h, name in ((h1, "server"), (h1, "mover"), (h2, "mover")):
        assert "TALK-BROKEN" not in h.guest_log(name), "the connection broke"
    assert h1.guest_log("server").count("connected") == 1


def measure(move, done):
    """Moves the server's partner and says how long it took and how long nothing came."""
    lines = len(heard())
    began = time.monotonic()
    figures = move() or {}
    figures["whole_s"] = round(time.monotonic() - began, 1)
    wait_for("the mover runs", done)
    n = messages()
    wait_for("the connection goes on", lambda: messages() > n + 20, 240)
    during = heard()[lines:]
    figures.update(pause_s=max(u for _, _, _, u in during) / 1000, connection_longest_gap_s=max(t for _, t, _, _ in during) / 1000)
    talk_is_whole()
    return figures


def settled():
    return facts.settled((h1, h2))


def restart(host, fault=None):
    host.stop()
    host.sh("rm -f /var/lib/violin/fault-done")
    host.start(f"VIOLIN_FAULT={fault}" if fault else "")
    for h in (h1, h2):
        wait_for(f"{h.name} sees two", lambda h=h: [m["state"] for m in h.json("members")] == ["alive"] * 2, 120)
    for h in (h1, h2):
        wait_for("load is known", lambda h=h: all("memory_free_mib" in m for m in h.json("members")))


# ---- facts --------------------------------------------------------------------------------------

def first_peer():
    h1.configure(evaluation_period=PERIOD, settle_time=3600)  # booting takes an emulated CPU as a whole
    h1.violin("init --domain lab")
    h1.start()
    h1.violin("env create web --shares 300")
    h1.violin("env create batch --shares 100")
    wait_for("bridges", lambda: all("bridge" in e for e in h1.json("env list")), 60)


@fact
@follows(None)
def starts():
    """two hosts boot; a domain is made; the first peer answers"""
    began = time.monotonic()
    lab.boot((h1, h2))
    h2.configure(evaluation_period=PERIOD, settle_time=3600)
    first_peer()
    assert "nf_tables" not in h1.sh("cat /var/log/violin.log"), "bridges aren't guarded"
    return {"boot_s": round(time.monotonic() - began, 1), "xen": h1.json("status")["hypervisor"]["version"]}


def bridge(env):
    return next(e["bridge"] for e in h1.json("env list") if e["name"] == env)


@fact
@follows(None)
def shares():
    """two guests want a whole CPU, their environments have 300 and 100 shares: CPU time 3:1, and explain says so"""
    h1.calm = False  # Xen's usual timers, which would leave a slow machine no time for the other facts
    lab.boot((h1,))
    first_peer()
    for name, env, mac in (("hog-web", "web", "00:16:3e:09:00:03"), ("hog-batch", "batch", "00:16:3e:09:00:04")):
        h1.create(name, bridge(env), mac, 96, 192, "burn=1")

    def weights():
        a, b = guest(h1, "hog-web"), guest(h1, "hog-batch")
        return a and b and 2.6 < a["weight"] / b["weight"] < 3.4 and (a["weight"], b["weight"])
    w = wait_for("weights of 3:1", weights)
    used = {}

    def thrice():
        """Both must have booted; and Xen's scheduler is inexact while this machine gives the host's CPU to others."""
        out = h1.sh("xl list; echo ----; sleep 30; xl list")
        for name in ("hog-web", "hog-batch"):
            t = [float(line.split()[-1]) for line in out.splitlines() if line.startswith(name + " ")]
            used[name] = t[1] - t[0]
        times = used["hog-web"] / max(used["hog-batch"], 0.01)
        if not 3 * 0.85 < times < 3 * 1.15:
            raise RuntimeError(f"CPU time {used}")
        return times
    ratio = wait_for("one has three times the CPU time of the other", thrice, 600)
    explained = {n: h1.json(f"explain {n}")["numbers"] for n in used}
    text = h1.violin("explain hog-web")
    for name in used:
        h1.sh(f"xl destroy {name}")
    e = explained["hog-web"]["cpu_entitlement_pct"] / explained["hog-batch"]["cpu_entitlement_pct"]
    assert 3 * 0.85 < e < 3 * 1.15 and "CPU weight" in text, text
    assert explained["hog-web"]["shares_of_environment"] == 300
    return {"weight_web": w[0], "weight_batch": w[1], "cpu_web_s": round(used["hog-web"], 2), "cpu_batch_s": round(used["hog-batch"], 2),
            "ratio": round(ratio, 2), "explained_ratio": round(e, 2)}


def xen_weights():
    return {w[0]: int(w[2]) for w in map(str.split, h1.sh("xl sched-credit2").splitlines()) if len(w) == 4 and w[1].isdigit()}


@fact
@follows(None)
def shares_by_vcpus():
    """busy guests of 1 and 4 vCPUs without a reporter get the shares that explain names; leaving auto restores their weights"""
    h1.calm = False
    lab.boot((h1,))
    first_peer()
    h1.violin("env create other --shares 100")
    wait_for("its bridge", lambda: all("bridge" in e for e in h1.json("env list")), 60)
    figures = facts.one_against_four(h1, "batch", "other")
    weights = xen_weights()
    assert weights["Domain-0"] >= 0.95 * weights["one"] > 300, weights

    h1.violin("mode observe")
    wait_for("all have their own", lambda: xen_weights() == {"Domain-0": 256, "one": 300, "four": 300})

    h1.sh("xl sched-credit2 -d one -w 400; violin mode auto")
    wait_for("the policy builds on that", lambda: guest(h1, "one")["configured_weight"] == 400 < xen_weights()["one"])
    h1.sh("violin pause; xl destroy four")  # beside four busy vCPUs, an emulated dom0 needs a quarter of an hour for a reboot
    h1.stop()
    old = h1.domid("one")
    h1.type("one", "reboot -f")
    wait_for("xl has started it with the policy's weight", lambda: h1.domid("one") not in (None, old) and xen_weights()["one"] > 400, 600)
    h1.start()
    h1.sh("violin mode observe; violin resume")
    wait_for("the next agent knows their own", lambda: xen_weights() == {"Domain-0": 256, "one": 400})
    h1.sh("xl destroy one")
    return {**figures, **{f"weight_{g}": w for g, w in weights.items()}}


@fact
@follows(starts)
def lends():
    """a guest with a min-memory lends to a nearly full host, and has all again after a restart of Violin in mode observe"""
    h1.stop()
    h1.configure(shrink_window=10, min_memory=192, **{"memory-reserve": 300})
    h1.start()
    h1.create("lender", bridge("web"), "00:16:3e:09:01:05", 256, 256, "")
    wait_for("it has lent", lambda: reported(h1, "lender") and guest(h1, "lender")["memory_mib"] < 200, 600)
    lent = guest(h1, "lender")
    assert (lent["target_mib"], lent["configured_mib"]) == (192, 256), lent

    h1.stop()
    h1.configure(mode="observe")
    h1.start()
    wait_for("it has all again", lambda: reported(h1, "lender") and guest(h1, "lender")["memory_mib"] > 255)
    h1.sh("xl mem-set lender 224")
    wait_for("the operator's size counts", lambda: guest(h1, "lender")["configured_mib"] == 224)
    idle = wait_for("its CPU time is measured", lambda: "cpu_pct" in (g := guest(h1, "lender")) and g)
    h1.sh("xl destroy lender")
    return {"lent_mib": 64, "idle_cpu_pct": round(idle["cpu_pct"], 1), "idle_demand_pct": round(idle["demand_pct"], 1)}


@fact
@follows(starts)
def joins():
    """the second host is admitted by a token"""
    token = h1.json("invite")["token"]
    h2.violin("join " + token)
    h2.start()
    know_each_other((h1, h2))


@fact
@follows(joins)
def balloon():
    """a guest that uses 80 % of its memory is given double within five evaluations"""
    h1.create("server", bridge("web"), "00:16:3e:09:00:01", 128, 128, f"ip4={SERVER}/24 serve=7000")
    h1.create("mover", bridge("web"), "00:16:3e:09:00:02", 128, 384, f"ip4={MOVER}/24 talk={SERVER}:7000")
    wait_for("both report", lambda: reported(h1, "server") and reported(h1, "mover"))
    wait_for("they talk", lambda: messages() > 50)
    g = guest(h1, "mover")
    hold = int(0.80 * g["memory_mib"] - g["used_mib"])
    h1.type("mover", f"dd if=/dev/zero of=/tmp/held bs=1048576 count={hold}")
    wait_for("it reports 80 %", lambda: guest(h1, "mover").get("memory_utilisation", 0) > 0.76 or guest(h1, "mover")["memory_mib"] > 140)
    began = time.monotonic()
    wait_for("it has 256 MiB", lambda: guest(h1, "mover")["memory_mib"] > 255)
    took = time.monotonic() - began
    grown = [d for d in h1.json("explain mover")["decisions"] if d["kind"] == "grow"][0]
    assert grown["numbers"]["evaluations"] <= 5, grown
    return {"before_mib": round(g["memory_mib"]), "after_mib": round(guest(h1, "mover")["memory_mib"]),
            "utilisation": round(grown["numbers"]["utilisation"], 2), "evaluations": int(grown["numbers"]["evaluations"]),
            "seconds_from_report": round(took, 1)}


@fact
@follows(balloon)
def xl_baseline():
    """the same guest by `xl migrate`, there and back, for comparison"""
    for h in (h1, h2):
        h.violin("mode observe")
    out = measure(lambda: xl_migrate(h1, h2, "mover"), lambda: running("mover") == ["host2"])
    back = measure(lambda: xl_migrate(h2, h1, "mover"), lambda: running("mover") == ["host1"])
    wait_for("host1 sees it again", lambda: reported(h1, "mover"))
    return {f"{k}_{way}": v for way, f in (("out", out), ("back", back)) for k, v in f.items()}


@fact
@follows(balloon)
def moves():
    """a guest that its host can't satisfy moves live; its TCP connection survives"""
    for h in (h2, h1):  # the destination first: its restart would end a migration that has begun
        h.configure(evaluation_period=PERIOD, settle_time=0)
        restart(h)
    seq = 0  # all that they remember is from now on, and the guest may leave at once
    g = wait_for("it reports", lambda: reported(h1, "mover"))
    hold = int(0.82 * g["memory_mib"] - g["used_mib"])

    def move():
        h1.type("mover", f"dd if=/dev/zero of=/tmp/more bs=1048576 count={hold}")
        wait_for("it is moved", lambda: events(h1, "moved", "mover", seq) or events(h1, "failed", "mover", seq), 600)
        return {}
    figures = measure(move, lambda: copies("mover") == ["host2"])
    happened = events(h1, "moved", "mover", seq)
    assert happened, events(h1, "failed", "mover", seq)
    states = {e["text"].rsplit(": ", 1)[1].split(",")[0]: e["at"] for e in events(h1, "handover", "mover", seq)
              if e["text"].startswith("mover to ")}  # a long pause is announced among them
    figures["noticed_and_moved_s"] = figures["whole_s"]
    figures["whole_s"] = round(states["done"] - states["offered"], 1)
    figures["mib_sent"] = round(happened[-1]["numbers"].get("bytes", 0) / 1048576, 1)
    figures["why"] = events(h1, "moving", "mover", seq)[-1]["text"]
    wait_for("it has what it wanted", lambda: guest(h2, "mover")["memory_mib"] > g["memory_mib"] + 64)
    figures["memory_after_mib"] = round(guest(h2, "mover")["memory_mib"])
    return figures


@fact
@follows(joins)
def waits_only_its_pause():
    """a client of a migrating guest waits at most a tenth longer than that has no network, as it comes to the client's host and leaves it"""
    for h in (h1, h2):
        h.violin("mode observe")
    # The mover's own datagrams say how long it had no network. An emulated host has time for only a few messages.
    every_ms = 400
    h1.create("server", bridge("web"), "00:16:3e:09:00:01", 96, 96, f"report=no ip4={SERVER}/24 serve=7000 talk={MOVER}:7001:{every_ms}")
    h2.create("mover", bridge("web"), "00:16:3e:09:00:02", 96, 96, f"report=no ip4={MOVER}/24 serve=7001 talk={SERVER}:7000:{every_ms}")

    def answers():
        return [tuple(map(int, m)) for m in re.findall(r"7001: back (\d+) (\d+)\s", h1.guest_log("server"))]

    def is_answered():
        had = len(answers())
        wait_for("the client gets answers", lambda: len({n for n, _ in answers()[had:]}) > 3, 600)

    def migrate(source, target):
        source.violin(f"migrate mover {target.name} --force --max-pause 0")

    wait_for("they talk", lambda: messages() > 10, 600, every=5)
    figures = {}
    for way, source, target in (("in", h2, h1), ("out", h1, h2)):
        wait_for("no handover is under way", settled)
        is_answered()
        before = len(answers())
        pause = measure(lambda: migrate(source, target), lambda: running("mover") == [target.name])["pause_s"]
        is_answered()
        figures |= {f"pause_{way}_s": pause, f"wait_{way}_s": max(ms for _, ms in answers()[before:]) / 1000}
    figures["usual_wait_s"] = sorted(ms for _, ms in answers())[len(answers()) // 2] / 1000

    assert all(figures[f"wait_{way}_s"] <= 1.1 * figures[f"pause_{way}_s"] + every_ms / 1000 for way in ("in", "out")), figures
    return figures


# ---- memory -------------------------------------------------------------------------------------

SMALL, CONFIGURED, WANTED, MOST = 128, 256, 288, 512  # MiB


def shrink(host, name):
    ended = host.guest_log(name).count("PAGES-ENDED")
    host.type(name, "killall pages; while pidof pages; do sleep 1; done; echo PAGES''-ENDED")
    wait_for("its memory is free", lambda: host.guest_log(name).count("PAGES-ENDED") > ended)
    host.sh(f"xl mem-set {name} {SMALL}")
    wait_for("it is small", lambda: guest(host, name)["memory_mib"] < SMALL + 8)  # what a guest can give back depends on what it uses
    wait_for("it says so", lambda: guest(host, name)["used_mib"] < SMALL)  # else another host thinks that it needs more than there is


def pages(host, name):
    """All that pages.c has said there: (MiB held, rounds, pages that were wrong) each."""
    return [tuple(map(int, m)) for m in re.findall(r"pages (\d+) (\d+) (\d+)\r?\n", host.guest_log(name))]


def growing(source, target, name):
    """Moves a guest that was given memory just before, and fills it: all that it wrote is there, and it gets the rest."""
    shrink(source, name)
    said, before = len(pages(source, name)), len(pages(target, name))
    source.type(name, f"pages {WANTED - SMALL} &")
    wait_for("its pages are being read", lambda: len(pages(source, name)) > said)

    def let_run():  # slow, so that its balloon would still grow while it is copied; but a guest this slow can't suspend in time
        wait_for("it is being copied", lambda: any(h["guest"] == name and h.get("bytes", 0) > 1 << 20 for h in source.json("handover list")
                                                   if h["state"] == "streaming"), 240)
        source.sh(f"xl sched-credit2 -d {name} -c 0", check=False)

    source.sh(f"xl sched-credit2 -d {name} -c 15; xl mem-set {name} {WANTED}")
    faster = threading.Thread(target=let_run)
    faster.start()
    try:
        source.violin(f"migrate {name} {target.name}")
    finally:
        faster.join()
        for h in (source, target):
            h.sh(f"xl sched-credit2 -d {name} -c 0", check=False)
    assert copies(name) == [target.name]
    wait_for("it has what it was given", lambda: guest(target, name) and guest(target, name)["memory_mib"] >= WANTED)
    held, _, bad = wait_for("it fills that, and has read all", lambda: [p for p in pages(target, name)[before:] if p[0] >= WANTED - SMALL
                                                                        and p[1] > 1])[-1]
    assert bad == 0, f"{bad} pages were wrong"
    return held


def grower():
    """A guest of memory= CONFIGURED and maxmem= MOST that xl makes, and where it is."""
    for h in (h1, h2):
        h.violin("mode observe")  # these facts set its memory by hand; saved hosts come back in their configured mode
    at = next((h for h in (h1, h2) if copies("grower") == [h.name]), None)
    if at:
        return at
    for h in (h1, h2):
        h.sh("xl destroy mover", check=False)
    h1.violin("env migration web --packing no")  # these facts need a copy that lasts
    h1.create("grower", bridge("web"), "00:16:3e:09:00:06", CONFIGURED, MOST, "ip4=10.9.0.6/24")
    wait_for("it reports", lambda: reported(h1, "grower"))
    return h1


@fact
@follows(balloon)
def given_memory_while_copied():
    """somebody sets a guest's memory while it is copied: the copy is given up at once, and it goes on with what it was given"""
    at = grower()
    to, seq = (h2 if at is h1 else h1), last_seq(at)
    shrink(at, "grower")
    at.sh(f"(setsid violin migrate grower {to.name} >/root/migrate.log 2>&1 &) </dev/null >/dev/null 2>&1")
    wait_for("it is being copied", lambda: any(h["guest"] == "grower" and h.get("bytes", 0) > 1 << 20 for h in at.json("handover list")
                                               if h["state"] == "streaming"), 240)
    at.sh(f"xl mem-set grower {CONFIGURED}")
    why = wait_for("it is given up", lambda: events(at, "failed", "grower", seq))[-1]["text"]
    wait_for("both agree", lambda: settled() and copies("grower") == [at.name])
    wait_for("it has what it was given", lambda: guest(at, "grower")["memory_mib"] >= CONFIGURED)
    alive_inside(at, "grower")
    assert "its memory was changed" in why, why
    return {"why": why}


def reboot(at, ordered=False):
    """It is shrunk, reboots by itself or by order, and reports again; how much it starts with."""
    shrink(at, "grower")
    old = at.domid("grower")
    if ordered:
        at.violin("guest reboot grower", timeout=300)
    else:
        at.type("grower", "reboot -f")
    wait_for("another domain of the same name", lambda: at.domid("grower") not in (None, old))
    wait_for("it reports", lambda: reported(at, "grower"))
    assert copies("grower") == [at.name]
    return guest(at, "grower")["target_mib"]


@fact
@follows(given_memory_while_copied)
def reboots_by_xl():
    """xl starts a guest again that never moved, with what it had last; violin gives it what it was configured with to boot"""
    at = grower()
    started = reboot(at, ordered=True)
    said = re.findall(r"grower has rebooted with the (\d+) MiB that it had last; it gets (\d+) MiB", at.sh("cat /var/log/violin.log"))
    assert said == [(str(SMALL), str(CONFIGURED))] and started == CONFIGURED, (said, started)
    return {"shrunk_to_mib": SMALL, "boots_with_mib": started}


@fact
@follows(reboots_by_xl)
def grows():
    """a guest that was given memory just before it moves has every byte of it at the other host"""
    moves, at, held = int(os.environ.get("MOVES", "1")), grower(), []
    for n in range(moves):
        to = h2 if at is h1 else h1
        held.append(growing(at, to, "grower"))
        at = to
        print(f"      {n + 1} of {moves}: {held[-1]} MiB whole", flush=True)
    return {"moves": moves, "least_mib_whole": min(held)}


@fact
@follows(grows)
def reboots():
    """the moved guest reboots by itself, is started again by violin as it was configured, and is in its network again"""
    at = grower()
    started = reboot(at)
    at.type("grower", f"ping -c 20 {SERVER}")
    wait_for("its network is there again", lambda: f"64 bytes from {SERVER}" in at.guest_log("grower"), 240)
    assert started == CONFIGURED, started
    at.sh("xl destroy grower")
    return {"shrunk_to_mib": SMALL, "boots_with_mib": started}


# ---- a guest with a disk; check_xen_disks.py and check_survive.py have the rest -----------------------

DISK_MIB, PAGES_MIB = 16, 16
PATIENT = {**OBSERVE, "settle_time": 3600, "protect_tenure": 40}  # a host that this machine keeps waiting must not count as dead


def disk_copies():
    return {h.name: d["kind"] for h in (h1, h2) if h.up for d in h.json("disk list")["disks"]}


@fact
@follows(joins)
def moves_with_disk():
    """a guest that writes to its disk moves live to a host that has nothing of it: no block and no page is wrong"""
    for h in (h1, h2):
        h.configure(**PATIENT)
        h.stop()
        h.start()
    know_each_other((h1, h2), 240)
    h1.violin(f"disk create books {DISK_MIB}M")
    device = h1.json("disk list")["disks"][0]["device"]
    h1.sh(f"dd if=/mnt/{blocks.full_disk(lab.images.share, DISK_MIB)} of={device} bs=1M conv=fsync")
    h1.create("writer", bridge("web"), "00:16:3e:09:00:07", 128, 128, "writes=xvda:5", disks=[device])
    wait_for("it writes", lambda: len(blocks.writes(h1)) > 2, 600)
    h1.type("writer", f"pages {PAGES_MIB} &")
    wait_for("its pages are being read", lambda: pages(h1, "writer") and guest(h1, "writer"))

    h1.violin("migrate writer host2 --force")
    wait_for("both agree", lambda: settled() and copies("writer") == ["host2"] and disk_copies() == {"host1": "old", "host2": "true"})
    held, _, bad = wait_for("it has read all pages there", lambda: pages(h2, "writer")[1:])[-1]
    assert held > 0 and bad == 0, f"{bad} pages of {held} MiB were wrong"
    h2.type("writer", "killall pages")
    blocks.goes_on_writing(h2)
    assert blocks.verified(h2) == DISK_MIB * 256
    return {"disk_mib": DISK_MIB, "pages_mib": held}


def protections():
    return [(g["name"], g["host"], g["standbys"]) for g in h1.json("env protection")["guests"] if g["holds"]]


def protect_writer():
    lab.boot((h3,))
    h3.configure(**PATIENT, **{"memory-reserve": 448})  # only a witness
    h3.violin("join " + h1.json("invite")["token"])
    h3.start()
    know_each_other(lab.hosts, 240)
    h1.violin("env protect web --disks")
    protected = wait_for("it is protected", protections, 400, 5)
    assert protected == [("writer", "host2", ["host1"])], protected


def writer_outlives(owner, standby):
    blocks.goes_on_writing(owner)
    table, starts = blocks.rests(owner), standby.guest_log("writer").count("xvda: begins")
    owner.kill()
    wait_for("the standby starts it", lambda: standby.guest_log("writer").count("xvda: begins") > starts, 400, 5)
    blocks.goes_on_writing(standby)
    assert blocks.begun(standby, "writer") == (DISK_MIB * 256, 0, table), (blocks.begun(standby, "writer"), table)
    assert facts.running(lab.hosts, "writer") == [standby.name] and disk_copies() == {standby.name: "true"}, disk_copies()


@fact
@follows(moves_with_disk)
def takeover():
    """that guest is protected, and its host loses power: the standby starts it, with all that it has written"""
    protect_writer()
    writer_outlives(h2, h1)


@fact
@follows(moves_with_disk)
def swaps():
    """it migrates to its standby instead, without a copy of its disk, and outlives that host at the one that it has left"""
    protect_writer()
    moved = json.loads(h2.violin("migrate writer host1 --force --json 2>/dev/null", timeout=900))
    assert disk_copies() == {"host1": "true", "host2": "standby"}, disk_copies()
    wait_for("they have changed parts", lambda: protections() == [("writer", "host1", ["host2"])])
    assert moved["state"] == "done" and moved.get("disk_bytes", 0) < (DISK_MIB << 20) / 4, moved
    writer_outlives(h1, h2)
    return {"disk_bytes": moved.get("disk_bytes", 0)}


# ---- faults -------------------------------------------------------------------------------------

def fresh_guest(name):
    for h in (h1, h2):
        h.configure(evaluation_period=PERIOD, mode="observe")
    h1.create(name, bridge("web"), "00:16:3e:09:00:05", 96, 96, "ip4=10.9.0.5/24")
    wait_for("it reports", lambda: reported(h1, name))


def fault_struck(host):
    return host.sh("test -e /var/lib/violin/fault-done && echo yes", check=False).strip() == "yes"


@fact
@follows(joins)
def destination_peer_killed():
    """the destination's peer is killed while the stream arrives: the guest goes on at the source"""
    fresh_guest("f")
    restart(h2, "handover.stream.arriving:kill")
    h1.violin("migrate f host2", check=False)
    wait_for("the fault struck", lambda: fault_struck(h2))
    wait_for("both agree", lambda: settled() and copies("f") == ["host1"])
    alive_inside(h1, "f")
    return {"copies": copies("f"), "running": running("f"), "at": "handover.stream.arriving"}


@fact
@follows(destination_peer_killed)
def source_peer_killed():
    """the source's peer is killed right after GO is journalled: one copy runs"""
    restart(h2)
    restart(h1, "handover.go.journalled:kill")
    wait_for("it reports", lambda: reported(h1, "f"))
    h1.violin("migrate f host2", check=False)
    wait_for("the fault struck", lambda: fault_struck(h1))
    wait_for("both agree", lambda: settled() and copies("f") == ["host2"])
    alive_inside(h2, "f")
    return {"copies": copies("f"), "running": running("f"), "at": "handover.go.journalled"}


@fact
@follows(source_peer_killed)
def destination_host_killed():
    """the destination's whole host dies after RESTORED: the guest runs again at its source, which says why"""
    restart(h2)
    restart(h1, "handover.restored.sent:stop")  # host1 is the destination: the guest is at host2 now
    wait_for("it reports", lambda: reported(h2, "f"))
    h2.sh("(setsid violin migrate f host1 >/root/migrate.log 2>&1 &) </dev/null >/dev/null 2>&1")
    wait_for("the fault struck", lambda: fault_struck(h1))
    h1.kill()
    # No GO was given, so it may go on here, and does, without waiting for the dead host.
    wait_for("it goes on at the source", lambda: running("f") == ["host2"])
    said = "the destination is absent"
    wait_for("the source says why", lambda: said in h2.violin("handover list"))
    wait_for("the dead host is known for dead", lambda: [m["state"] for m in h2.json("members") if m["name"] == "host1"] == ["dead"], 240)
    h1.boot()
    h1.wait_ready()
    h1.configure(evaluation_period=PERIOD, mode="observe")
    h1.start()
    wait_for("both agree", lambda: settled() and running("f") == ["host2"] and copies("f") == ["host2"])
    alive_inside(h2, "f")
    return {"said": said, "copies": copies("f"), "running": running("f")}


# ---- a stream between guests, across hosts all the time -------------------------------------------

RECEIVER, SENDER = "10.9.0.11", "10.9.0.12"


def sunk():
    """What the receiver said, once a second of its own: (bytes, longest silence in ms)."""
    return [tuple(map(int, m)) for m in re.findall(r"sunk (\d+) (\d+)", h1.guest_log("receiver"))]


def mbps(seconds):
    return round(sum(b for b, _ in seconds) * 8 / 1e6 / max(1, len(seconds)), 2)


def let_go(name, seconds):
    """Moves a guest from host2 to host3: how often it was refused first (a host that is busy for long may be held for dead), what
    had been sunk when it was not, and how long it took then."""
    end, refused = time.monotonic() + seconds, 0
    while True:
        n, began = len(sunk()), time.monotonic()
        try:
            h2.violin(f"migrate {name} host3", timeout=1500)
            return refused, n, time.monotonic() - began
        except RuntimeError as e:
            if "no living member" not in str(e) or time.monotonic() > end:
                raise
            refused += 1
            time.sleep(5)


@fact
@follows(joins)
def streams():
    """guest-to-guest TCP at full speed across hosts, before, during and after a live migration to a third host"""
    for h in (h1, h2):
        h.violin("mode observe")
    lab.boot((h3,))
    h3.configure(evaluation_period=PERIOD, mode="observe")
    h3.violin("join " + h1.json("invite")["token"])
    h3.start()
    know_each_other(lab.hosts, 240)
    h1.create("receiver", bridge("web"), "00:16:3e:09:00:11", 96, 96, f"ip4={RECEIVER}/24 sink=7100")
    h2.create("sender", bridge("web"), "00:16:3e:09:00:12", 96, 96, f"ip4={SENDER}/24 bulk={RECEIVER}:7100")
    wait_for("the stream flows", lambda: len([b for b, _ in sunk() if b]) > 5, 600)
    wait_for("host2 lists the sender", lambda: guest(h2, "sender"))
    n0 = len(sunk())
    wait_for("some time before", lambda: len(sunk()) >= n0 + 15, 240)
    refused, n1, whole = let_go("sender", 240)
    wait_for("it runs at the third host", lambda: state_of(h3, "sender") == "running" and not state_of(h2, "sender"))
    n2 = len(sunk())
    wait_for("the stream goes on", lambda: [b for b, _ in sunk()[n2:] if b], 600)
    n3 = len(sunk())
    wait_for("some time after", lambda: len(sunk()) >= n3 + 15, 240)
    s, said = sunk(), h1.guest_log("receiver") + h3.guest_log("sender")
    assert "TALK-BROKEN" not in said and h1.guest_log("receiver").count("connected") == 1, said[-500:]
    return {"before_mbps": mbps(s[n0:n1]), "during_mbps": mbps(s[n1:n2]), "after_mbps": mbps(s[n3:]),
            "whole_s": round(whole, 1), "refused_as_dead": refused, "gap_s": max(g for _, g in s[n1:n3 + 1]) / 1000,
            "gap_before_s": max(g for _, g in s[n0:n1]) / 1000}


def resumed():
    if h2.sh("test -e /run/violin.pid && echo joined", check=False):
        know_each_other((h1, h2))


def main():
    global lab, h1, h2, h3
    lab = XenLab(sys.argv[1], 3)
    h1, h2, h3 = lab.hosts
    h1.pinned = ("server",)  # so that the clocks of its log go on
    compared = bool(os.environ.get("COMPARE"))
    chosen = sys.argv[2:] or [f.__name__ for f in facts.facts if compared or f is not xl_baseline]
    failed = facts.run(lab, "report.json", chosen, ("joins", "balloon"), resumed)
    compare()
    stream()
    facts.ends("check_xen", failed)


def compare():
    by = {e["name"]: e for e in report if e["ok"]}
    if "moves" not in by or "xl_baseline" not in by:
        return
    v, x = by["moves"], by["xl_baseline"]
    print(f"\n  {'seconds':32}{'violin':>10}{'xl migrate':>22}")
    for key, text in (("whole_s", "whole move"), ("pause_s", "pause (longest silence of UDP)"), ("connection_longest_gap_s", "longest gap of the connection")):
        print(f"  {text:32}{v[key]:10}{x[key + '_out']:>12} {x[key + '_back']:>9}")
    print()


def stream():
    for e in report:
        if e["ok"] and e["name"] == "streams":
            print(f"  guest-to-guest TCP across hosts, Mbit/s: {e['before_mbps']} before, {e['during_mbps']} during, {e['after_mbps']} after "
                  f"the move; longest gap {e['gap_s']} s\n")


if __name__ == "__main__":
    main()
