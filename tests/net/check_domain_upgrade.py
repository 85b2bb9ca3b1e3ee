#!/usr/bin/env python3
"""A domain that a release (RELEASED=PROGRAM) made wholly is upgraded while its guests run: all that it had is there
afterwards, and every answer has the fields that it had."""
import hashlib, json, os

from answers import kept, missing
from harness import main, test
from lab import Lab, run, wait_for
from releases import RELEASED, release_offers, steps, upgrade
from rivals import rivals
from traffic import __file__ as traffic

lab = Lab(hosts=5, memory=4096, settings={"mode": "observe", "settle-time": 0, "evaluation-period": 1})
h1, h2, h3, gone, mars = lab.hosts
domain = [h1, h2, h3]
said = os.path.join(lab.dir, "connection")
for h in lab.hosts:
    h.program = RELEASED
    os.makedirs(os.path.join(h.dir, "images"))
    for name in ("vmlinuz", "root.img"):
        with open(os.path.join(h.dir, "images", name), "wb") as f:
            f.write(hashlib.shake_128(name.encode()).digest(1 << 20))
    with open(h.conf, "a") as f:
        f.write(f'image-dirs = {{ "{h.dir}/images" }}\n')
with open(os.path.join(lab.dir, "web.env"), "w") as f:
    f.write('name = web\nguests = 3\nkernel = vmlinuz\ncopy = {"root.img:2M"}\nmemory = 64\npriority = 30\nspread = yes\n')

# What each host is asked before and after.
QUESTIONS = """
status
members
members --why
reachability
guests
env list
env show physics
env show web
env rule physics
env rule web
env jobs
env moves
image list
image show kernel
disk list
disk show data
explain a
explain mover
explain a --on host3
explain host2
explain physics
todo
history
history mover
plan --without host2
plan --guest a --memory x2
events
trace
handover list
mode
cert
revocations
domains
federate --card
"""
FLEETING = ("members --why", "events", "trace")  # in memory only, as before: their fields count, not what they tell of
COUNTERS = (".counters.", ".datapath.counters.")  # only those that aren't 0 are shown
RELAYED = ["[].members[].doubts[].end_via", "[][].words.via"]  # only there if a third host happened to bring the news
# Only there if a guest was watched for long enough before it migrated, or afterwards.
MEASURED = [f"[].numbers.{name}" for name in ("before_pct", "expected_pct", "measured_pct", "span_s")]
BY_KIND = ["[].latest[].numbers.", "[].latest[].words"]  # of a host's last five records, whose kinds change with each event
questions = [line.split() for line in QUESTIONS.split("\n") if line]
before, ran = {}, {}


def lasting(question, answer):
    """The answer without the entries that may differ after any restart, also without an upgrade."""
    if question[:2] == ["env", "show"]:  # the switch may learn a new bridge's own address, and keeps it only in memory
        answer["macs"] = [m for m in answer["macs"] if not m["learned"]]
    if question == ["reachability"]:  # only the representative talks to mars, and restarts may elect another one
        answer = [peer for peer in answer if peer["name"] != "red.mars"]
    return answer


def answers(h):
    """By question; a number is the exit status of one that was refused."""
    found = {}
    for guest in ("a", "b"):  # they ask for each other's MAC again: so hosts learn their addresses
        run("ip", "-n", f"{lab.prefix}g-{guest}", "neigh", "flush", "dev", "eth0")
    for q in questions:
        r = h.violin(*q, "--json", check=False, timeout=60)
        found[" ".join(q)] = lasting(q, json.loads(r.stdout)) if r.returncode == 0 else r.returncode
    return found


def join(h, by, *options):
    h.violin("join", "--host", h.name, by.json("invite", *options)["token"])
    h.start()


def settled():
    return not any(h.status()["handovers"]["active"] for h in domain)


def move(name, source, target):
    wait_for("nothing is under way", settled, 60)
    wait_for(f"{name} can go", lambda: [g for g in source.json("guests") if g["name"] == name and g["movable"]], 60)
    wait_for("load is known", lambda: all("memory_free_mib" in m for m in source.json("members")), 60)
    source.violin("migrate", name, target.name, timeout=120)
    wait_for(f"{name} is on {target.name} alone", lambda: lab.where(name) == [target], 30)


def writes(name):
    """The guest goes on writing to its disk, and no block is wrong."""
    def blocks():
        words = dict(w.split("=", 1) for w in lab.where(name)[0].sim(f"verify {name}").split() if "=" in w)
        assert words["bad"] == "0", words
        return int(words["blocks"])
    had = blocks()
    wait_for(f"{name} writes on", lambda: blocks() > had, 30)


def talks():
    """The connection between two guests is the one from the beginning, and goes on."""
    def now():
        with open(said) as f:
            return json.load(f)
    had = now()["answered"]
    wait_for("the guests' connection goes on", lambda: now()["answered"] > had + 10, 60)
    assert not now()["broken"], now()


def running():
    return {w["name"]: (h.name, w["uuid"]) for h in domain for line in h.sim("list").split(";")
            for w in [dict(w.split("=", 1) for w in line.split() if "=" in w)] if w.get("state") == "running"}


@test
def made_by_the_release():
    """keys, environments, rules, images, disks, history, another domain, and guests that run"""
    h1.violin("init", "--domain", "earth", "--host", h1.name)
    h1.start()
    join(h2, h1, "--uses", "2", "--ttl", "2h")
    h1.violin("delegate", h2.name, "admit,renew,revoke,env", "--ttl", "90d")
    wait_for("host2 may admit", lambda: "admit" in h2.json("cert").get("capabilities", ""), 30)
    join(h3, h2)
    join(gone, h1)
    lab.wait_members(4, domain)
    h2.violin("revoke", gone.name, "--why", "returned to its maker")
    gone.stop()
    mars.violin("init", "--domain", "mars", "--host", "red")
    mars.start()
    lab.guest(mars, "filler", memory=3600, maxmem=3600)  # so that `explain physics` always says why mars has no room
    cards = [h.json("federate", "--card")["card"] for h in (h1, mars)]
    h1.violin("federate", cards[1], "--guests", "4", "--memory", "512")
    mars.violin("federate", cards[0])
    lab.wait_members(3, domain)

    bridge = h1.json("env", "create", "physics", "--shares", "200", "--priority", "70")["bridge"]
    for h in domain:
        wait_for(f"{h.name} knows it", lambda: h.json("env", "list"), 30)
    h1.violin("disk", "create", "data", "4M")
    lab.guest(h1, "a", ip="10.9.0.1", bridge=bridge, used=64)
    lab.guest(h2, "b", ip="10.9.0.2", bridge=bridge, used=64)
    lab.guest(h1, "mover", bridge=bridge, disk="data", writes=40, memory=64, maxmem=64, used=16)
    lab.in_guest("b", "/usr/bin/python3", traffic, "serve", "10.9.0.2", "7000")
    lab.in_guest("a", "/usr/bin/python3", traffic, "talk", "10.9.0.2", "7000", said)
    wait_for("the guests are known", lambda: sum(not m["learned"] for m in h1.json("env", "show", "physics")["macs"]) == 3, 60)
    wait_for("host2 is known to take part", lambda: h2.name in h1.json("env", "show", "physics")["hosts"], 60)
    h1.violin("env", "rule", "physics", "spread", "a", "b")
    h1.violin("env", "rule", "physics", "never", "mover", h2.name)
    h1.violin("env", "limit", "physics", "500")
    h1.violin("env", "allow", "physics", "mars")
    maker = h1 if release_offers("--operate", "invite") else h3  # only host1 has that right
    maker.violin("env", "apply", os.path.join(lab.dir, "web.env"), timeout=180)
    path = os.path.join(h1.dir, "kernel")  # not vmlinuz, which guests use: 7f67843 may list that twice after a restart
    with open(path, "wb") as f:
        f.write(hashlib.shake_128(b"kernel").digest(1 << 20))
    h1.violin("image", "add", path, "--name", "kernel")
    move("mover", h1, h3)
    h2.violin("pause", "--for", "1d")
    h2.violin("resume")
    wait_for("the connection stands", lambda: os.path.exists(said), 60)
    talks()
    writes("mover")


def complete(h):
    """Its answers, once it has heard of all that a restarted peer hears of later."""
    a = answers(h)
    whole = all("cert_until" in m and "guests" in m for m in a["members"]) and all(m.get("addresses") or m["name"] == "mover"
                                                                                  for m in a["env show physics"]["macs"])
    heard_of_mars = "MiB free" in a["explain physics"]["domains"][0].get("why", "")
    ruled = {guest for q in ("env show", "env rule") for env in ("physics", "web") for rule in a[f"{q} {env}"]["rules"]
             for guest in rule["guests"]}
    return a if whole and heard_of_mars and ruled <= set(running()) else None


@test
def answers_are_kept():
    """each host is restarted, so that what is in memory only is gone, and then asked everything"""
    wait_for("nothing is under way", settled, 60)
    for h in domain:
        h.stop()
        h.start()
        lab.wait_members(3, domain)

    def refused():
        for h in domain:
            before[h] = wait_for(f"{h.name} answers all", lambda: complete(h), 90, 1)
        return [" ".join(q) for q in questions if all(isinstance(before[h][" ".join(q)], int) for h in domain)]
    wait_for("each question is answered somewhere", lambda: not refused(), 600, 1)
    ran.update(running())
    assert len(ran) == 6, ran


def upgraded(hosts):
    """They go on with what they had; then the first works together with the next host, in both directions."""
    h = hosts[0]
    other = domain[h.n % len(domain)]

    def f():
        if hosts == domain:
            upgrade(*domain, mars)
            lab.wait_members(3, domain)
        upgrade(h)  # otherwise a restart, so that the others have seen a host leave, as before the upgrade
        lab.wait_members(3, domain)
        versions = {x.name: x.status()["version"] for x in domain}
        wait_for("it knows each host's version",
                 lambda: versions.items() <= {m["name"]: m.get("version") for m in h.json("members")}.items(), 30)
        assert running() == ran, running()
        talks()
        writes("mover")
        handovers = []
        for source, target in ((h, other), (other, h)):
            name = f"{source.name}-{target.name}"
            bridge = source.json("env", "create", name)["bridge"]
            wait_for(f"{target.name} knows {name}", lambda: target.json("env", "show", name), 30)
            image = os.path.join(source.dir, name)
            with open(image, "w") as f:
                f.write(name * 10000)
            digest = source.json("image", "add", image)["hash"]
            target.violin("image", "fetch", digest, timeout=60)
            source.violin("disk", "create", name, "1M")
            lab.guest(source, name, bridge=bridge, disk=name, writes=20, memory=64, maxmem=64, used=16)
            move(name, source, target)
            writes(name)
            handovers.append([x for x in source.json("handover", "list") if x["guest"] == name])
            target.sim(f"destroy {name}")
        assert handovers[1] and not missing(handovers[1], handovers[0]), missing(handovers[1], handovers[0])
    f.__name__ = "_".join(x.name for x in hosts) + "_upgraded"
    f.__doc__ = f"guests and their connection go on; it works together with {other.name}"
    test(f)


for step in steps(domain):
    upgraded(step)


@test
def weights_are_suggested():
    """the first releases suggested them for idle guests, too; now CPU must be short for answers to have such fields"""
    for h, name in ((h2, "b"), (h1, "a"), (h3, "mover")):
        h.sim(f"load {name} cpu=100")
        with rivals(lab, h, h1):
            wait_for(f"for {name}, too", lambda: [d for d in h.json("explain", name)["decisions"] if d["kind"] == "weight"])
            h.sim(f"load {name} cpu=10")


def lost_in_records(now):
    """What the latest records had before the upgrade, and later ones of their kinds have not."""
    later = [r for h in domain for r in now[h]["history"]["records"]
             if r["seq"] > before[h]["history"]["records"][-1]["seq"]]
    kinds = {r["kind"] for r in later} | {"weight"}
    return missing([r for r in before[h2]["explain host2"]["latest"] if r["kind"] in kinds], later, but=MEASURED)


@test
def all_is_as_it_was():
    """the same questions: every field is there with its type, and what says who and what is equal"""
    wrong = {}

    def same():
        wrong.clear()
        now = {h: answers(h) for h in domain}
        for q in before[h1]:
            for h in domain:  # what the release refused because it is on another host is found there now
                if before[h][q] == 1 and q.startswith(("explain", "disk show")):
                    now[h][q] = 1
            wrong[q] = missing([before[h][q] for h in domain], [now[h][q] for h in domain],
                               but=["[]" + path for path in (*COUNTERS, *MEASURED)] + RELAYED + BY_KIND)
            for h in domain:
                if q not in FLEETING:
                    wrong[q] += [f"{h.name}: {w}" for w in kept(before[h][q], now[h][q])]
                if q == "history":
                    wrong[q] += [f"{h.name} has forgotten {r}" for r in before[h][q]["records"]
                                 if not any(r.items() <= n.items() for n in now[h][q]["records"])]
        wrong["explain host2"] += lost_in_records(now)
        return not any(wrong.values())

    try:
        wait_for("all is as it was", same, 60, 2)
    except AssertionError:
        raise AssertionError("\n".join(["what differs:"] + [f"{q}: {'; '.join(lost)}" for q, lost in wrong.items() if lost])) from None
    assert running() == ran, running()
    r = h1.json("env", "apply", os.path.join(lab.dir, "web.env"), "--check")
    assert r["as_it_says"], r


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
