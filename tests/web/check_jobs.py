#!/usr/bin/env python3
"""Jobs take turns on real peers. The page shows that first, forgets none of it, and stays live when hosts fail."""
import contextlib
import json
import os
import re
import subprocess
import urllib.request

from common import PICTURES, Web
from browser import Browser
from harness import main, test
from lab import Lab, wait_for
from lost_site import power_off
from mortal import running_on

lab = Lab(hosts=3, cpus=2, memory=4096, settings={"settle-time": 0, "evaluation-period": 1, "web-user": "daemon"})
earth, venus = lab.hosts[:2], lab.hosts[2]
opened = contextlib.ExitStack()
browser = opened.enter_context(contextlib.closing(Browser()))


def get(path):
    with urllib.request.urlopen(web.url + path, timeout=60) as answer:
        return answer.read().decode()


def metric(name, **labels):
    """The value of its series with these labels, or None."""
    lines = [line for line in get("metrics").splitlines() if line.startswith(name + "{")]
    return next((float(x.split()[-1]) for x in lines if all(f'{k}="{v}"' in x for k, v in labels.items())), None)


def creation(name, run_time, guests=2):
    """By default, it needs all CPUs at home."""
    return f"env create {name} --guests {guests} --vcpus 2 --memory 64 --kernel vmlinuz --run-time {run_time}".split()


def begin(*words):
    lab.spawn(own.ns, own.program, "-c", own.conf, *words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def compute(name):
    for host in lab.hosts:
        for guest in (g for g in running_on(host) if g.startswith(name + "-")):
            host.sim(f"load {guest} cpu=200")


def run(name, *words):
    own.violin(*words, timeout=180)
    compute(name)


def watched_s(guest):
    return next(g.get("watched_s", 0) for g in own.json("guests") if g["name"] == guest)


def bars():
    """Each as "LANE JOB STATE"."""
    return set(browser.run("""return [...document.querySelectorAll('#turns i')]
        .map((e) => `${e.closest('.lane').firstChild.textContent} ${e.title.split(' ')[0]} ${e.classList[0]}`)"""))


def draws(*expected):
    wait_for(f"the page draws {expected}", lambda: bars() >= set(expected))


def row_of(job):
    rows = browser.run("return [...document.querySelectorAll('#jobs li')].map((e) => e.textContent)")
    return next((row for row in rows if row.startswith(job + " ")), "")


def reload():
    browser.call("POST", "/refresh")
    browser.shows("#live", "Live from")


def pictures(name):
    for kind, *window in ("phone", 390, 844, True, 2), ("wide", 1280, 900):
        browser.window(*window)
        browser.picture(os.path.join(PICTURES, f"{name}-{kind}.png"), whole=True)


def set_up():
    """`own` serves the page, and isn't the representative."""
    global own, representative, web
    for host, domain in (earth[0], "earth"), (venus, "venus"):
        host.violin("init", "--domain", domain, "--host", host.name)
        host.start()
    earth[1].violin("join", "--host", earth[1].name, earth[0].json("invite", "--operate")["token"])
    earth[1].start()
    lab.wait_members(2, earth)
    earth[0].violin("federate", venus.json("federate", "--card")["card"])
    card = earth[0].json("federate", "--card")["card"]
    venus.violin("federate", card, "--guests", "4", "--memory", "2048", "--cpu", "400")
    for host in earth[0], venus:
        host.violin("mode", "--domain", "auto")
    for host in earth:
        wait_for("loads are known", lambda: all("memory_free_mib" in m for m in host.json("members")))
    wait_for("there is one representative", lambda: sum(h.json("domains")["represents"] for h in earth) == 1, 120)
    own, representative = sorted(earth, key=lambda h: h.json("domains")["represents"])

    with open(kernel := lab.dir + "/vmlinuz", "w") as f:
        f.write("a kernel")
    own.violin("image", "add", kernel)
    web = opened.enter_context(contextlib.closing(Web(own.conf)))
    browser.window(1280, 900)
    browser.open(web.url)


@test
def jobs_come_first():
    """when there are any, with a link, their hosts, and no alarm about the CPUs that they fill"""
    set_up()
    browser.shows("#issues", "All is well")
    assert "Jobs" not in browser.text("body")

    run("long", *creation("long", "10h"))
    draws("host1 long running", "host2 long running")
    browser.shows("#jobs", "4 vCPUs on host1, host2")
    assert browser.text("nav").split()[0] == "Jobs"
    assert browser.run("return document.querySelector('#attention + section').id") == "queue"
    browser.until("return [...document.querySelectorAll('.cpu i')].every((e) => parseInt(e.style.width) > 80)")
    assert not browser.run("return document.querySelectorAll('.cpu .bad, .cpu .warn').length")


@test
def a_short_job_parks_a_long_one():
    """the times are in the words of `violin queue`, and a parked guest says for whom"""
    run("short", *creation("short", "50s"))
    draws("host1 long parked", "host2 long parked", "host1 short running")
    browser.shows("#jobs", "long is parked")
    assert re.search(r"used \d+ s of 50 s", row_of("short")) and "of 10.0 h" in row_of("long"), browser.text("#jobs")
    assert "50 s" in (table := own.violin("queue").stdout) and "10.0 h" in table, table
    browser.shows("#guest-rows", "parked for short")
    browser.shows("#issues", "1 job waits for its turn")

    begin(*creation("later", "100h"))
    draws("waiting later waiting")
    states = [f"{j['name']} is {j['state']}" for j in own.json("queue")["jobs"]]
    wait_for("the page has the queue's order", lambda: re.findall(r"\w+ is \w+", browser.text("#jobs")) == states)
    pictures("jobs")


@test
def jobs_that_are_over_stay():
    """also after a reload and a restart of the peer; the metrics have the same figures"""
    (waiting,) = [o for o in own.json("operation", "list") if o["subject"] == "later" and o["state"] == "running"]
    own.violin("operation", "cancel", waiting["id"])
    for job in "short", "long":
        own.order("env", "stop", job)
    wait_for("all are over", lambda: browser.text("#jobs").count("was last seen") == 3)
    wait_for("no span lasts", lambda: '"lasts"' not in get("now.json"))
    drawn = bars()

    own.stop()
    browser.shows("#live", "This is how it was at")
    own.start()
    reload()
    draws(*drawn)
    for state, words, job in (("parked", "was parked", "long"), ("running", "ran", "short"),
                              ("waiting", "waited", "later")):
        seconds = metric(f"violin_job_past_{state}_seconds", environment=job, period="hour")
        shown = f"{seconds:.0f} s" if seconds < 100 else f"{seconds / 60:.0f} min"
        wait_for(f"{job} {words} {shown}", lambda: seconds and f"{words} {shown}" in row_of(job))
    assert "on host1, host2" in row_of("short")

    used = metric("violin_group_used_ratio", group="short", period="day")
    browser.click("[data-period=day]")
    reload()
    browser.shows("#groups [data-key=short]", f"{int(100 * used + 0.5)} % used, 33 % of the shares")
    assert "past day" in browser.text("#fairness") and 0 < used < 1
    assert "2 more off" in browser.text(".host") and "0 guests" in browser.text(".host")


@test
def a_job_that_waits_in_vain_is_a_warning():
    """other guests have its CPUs, so no job's end will free them"""
    bridge = own.json("env", "create", "office")["bridge"]
    lab.guest(own, "busy", bridge=bridge, vcpus=2, cpu=200, movable="no")
    wait_for("its load is known", lambda: max(m.get("cpu_demand_pct", 0) for m in representative.json("members")) > 150)
    known_at = watched_s("busy")  # the queue reads the hosts' loads anew once a second
    wait_for("the queue knows it", lambda: watched_s("busy") > known_at + 2)
    begin(*creation("wide", "1h"))
    browser.shows("#issues", "wide waits with no end in sight")
    assert "All is well" not in browser.text("#issues")
    own.sim("destroy busy")
    browser.shows("#jobs", "wide is running", seconds=120)
    compute("wide")


def watch():
    """From now on, the page notes all that it says about its own state."""
    browser.run("""window.said = new Set();
        setInterval(() => said.add(document.getElementById('live').innerText), 100)""")


def assert_was_live():
    said = browser.run("return [...said]")
    assert said == [f"Live from {own.name}"], said


@test
def a_lost_partner_holds_up_nothing():
    """the page stays live and warns; the metrics say which parts are incomplete"""
    own.federated("venus")
    run("away", *creation("away", "1h", guests=1), "--allow", "venus")
    draws("in venus away running")
    browser.shows("#guest-rows", "away-1")
    watch()
    power_off(venus)
    browser.shows("#issues", "so its guests are not known")
    wait_for("the usage lacks it", lambda: metric("violin_part_complete", part="usage") == 0, 120, every=1)
    assert metric("violin_part_complete", part="roster") == 0 and metric("violin_part_complete", part="news") == 1
    assert "incomplete" in browser.text("#guests-title") or "old" in browser.text("#guests-title")
    pictures("lost-partner")
    assert_was_live()
    venus.start()
    browser.until("return !document.getElementById('issues').innerText.includes('not known')", seconds=120)


@test
def a_lost_representative_is_a_warning():
    """the page stays live, says that its list of jobs is old or incomplete, and keeps the host's past"""
    watch()
    power_off(representative)
    browser.shows("#issues", representative.name)
    browser.until("return /list of jobs is old|new representative/.test(document.getElementById('issues').innerText)")
    assert browser.text("#queue-title .age") and "All is well" not in browser.text("#issues")
    pictures("lost-representative")
    wait_for("the queue is whole", lambda: json.loads(get("now.json"))["parts"]["queue"]["complete"]
             and not json.loads(get("now.json"))["parts"]["queue"]["late"], 120)
    assert_was_live()
    reload()
    draws(f"{representative.name} long parked")


if __name__ == "__main__":
    with opened, lab:
        main()
