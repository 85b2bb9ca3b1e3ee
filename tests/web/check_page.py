#!/usr/bin/env python3
"""The status page in Chromium, with a made-up domain of 20 hosts and 100 guests that has troubles (mock.py). Pictures of it are
in build/web/."""
import concurrent.futures, json, os, re, shutil, subprocess, tempfile, time, urllib.request

from common import PICTURES, ROOT, VIOLIN, Web
from browser import Browser
from harness import main, test
import mock

folder = tempfile.mkdtemp(prefix="violin-page-")
os.chmod(folder, 0o755)
conf = os.path.join(folder, "violin.conf")
domain = mock.Domain()
mock.serve(os.path.join(folder, "socket"), domain)
with open(conf, "w") as f:
    f.write(f'socket = "{folder}/socket"\nuser = "nobody"\ngroup = "nogroup"\nweb-user = "daemon"\n')
web = Web(conf)
browser = Browser()
LOADED = "return document.querySelectorAll('#guest-rows tr').length > 10"
ROWS = "return [...document.querySelectorAll('#guest-rows .name')].map((e) => e.textContent)"


def open_page(*window, **kw):
    browser.window(*window, **kw)
    browser.open(web.url)
    browser.until(LOADED)


def get(path):
    with urllib.request.urlopen(web.url + path, timeout=60) as r:
        return r.read().decode()


@test
def pictures():
    """light and dark, wide and on a phone, without anything that is wider than the window"""
    for name, *window in (("wide-light", 1280, 900, False, 1), ("wide-dark", 1280, 900, True, 1), ("phone-light", 390, 844, False, 2), ("phone-dark", 390, 844, True, 2)):
        open_page(*window)
        time.sleep(0.7)  # bars grow to their length
        browser.picture(os.path.join(PICTURES, name + ".png"), whole=True)
        wide = browser.run("""const w = document.documentElement.clientWidth;
            return [...document.querySelectorAll("body *")].filter((e) => !e.closest(".skip") && e.getBoundingClientRect().right > w + 1).map((e) => e.outerHTML.slice(0, 200))""")
        assert not wide, (name, wide[:3])
        colour = browser.run("return getComputedStyle(document.body).backgroundColor")
        assert (int(colour.strip("rgb()").split(",")[0]) < 80) == ("dark" in name), colour
    assert browser.complaints() == []


@test
def attention_comes_first():
    """lost hosts, undecided migrations and warnings stand before everything else, the most serious first"""
    open_page(1280, 900)
    levels = browser.run("return [...document.querySelectorAll('#issues li')].map((e) => e.className)")
    assert levels == sorted(levels, key=["bad", "warn", "info", "earlier"].index) and levels.count("bad") == 2, levels
    text = browser.run("return document.querySelector('main').innerText")
    assert text.index("node07 can't be reached") < text.index("Jobs") < text.index("Migrating now") < text.index("Hosts") and "dom0_mem=2048M" in text, text[:1500]
    assert browser.run("return document.title").startswith("(7) lab.example.org")


@test
def protection():
    """each protected environment says whether it holds, by whom, and what is missing; the metrics say the same"""
    open_page(1280, 900)
    cards = dict(browser.run("return [...document.querySelectorAll('#protected li')].map((e) => [e.className, e.innerText])"))
    assert "is protected" in cards["holds"] and "Witnesses: node01, node04, node09" in cards["holds"], cards
    assert "Left out on purpose: scratch, trial." in cards["holds"] and "Left out" not in cards[""], cards
    assert mock.HOSTILE[0] in cards[""] and "being copied to node02" in cards[""], cards
    assert re.findall(r"^violin_environment_protected{.*} (.*)", get("metrics"), re.M) == ["0", "1"]


@test
def sleeping_hosts():
    """a host that sleeps is no alarm on the page or in the metrics, but one that did not wake is"""
    domain.sleepers = [{"id": "%032x" % n, "name": name, "state": "asleep", "reason": "switched off after 30 min without guests",
                        "sleep": {"since": time.time() - 600, "for_s": 600, "waking": False, "failed": name == "deaf", "memory_mib": 32768, "cpu_pct": 800}}
                       for n, name in enumerate(("dormant", "deaf"))]
    try:
        open_page(1280, 900)
        browser.until("return document.querySelector('#figures').innerText.includes('2 asleep')")
        browser.picture(os.path.join(PICTURES, "asleep.png"), whole=True)
        issues, metrics = browser.run("return document.querySelector('#issues').innerText"), get("metrics")
        assert "deaf did not wake" in issues and "dormant" not in issues, issues
        assert re.search(r'violin_host_wake_failed{host="deaf".*} 1', metrics) and 'violin_host_up{host="dormant"' not in metrics
    finally:
        domain.sleepers = []
    browser.until("return !document.querySelector('#figures').innerText.includes('asleep')")


def text_of(selector):
    return browser.run("return document.querySelector(arguments[0]).innerText", selector)


def click(selector):
    browser.run("document.querySelector(arguments[0]).click()", selector)


def count(selector):
    return browser.run("return document.querySelectorAll(arguments[0]).length", selector)


@test
def takeovers():
    """they are in the timeline, in what needs attention, and in the short list although ten migrations are later"""
    open_page(1280, 900)
    for t in domain.takeovers:
        assert f"{t['guest']} failed over from node07 to {t['to']}" in text_of("#past"), text_of("#past")
    assert count("#past li") == 10 and count("#timeline .takeover") == 2
    assert "node07 fell silent in the past day, and other hosts took over 2 guests" in text_of("#issues"), text_of("#issues")


@test
def absent_hosts():
    """a host that has left with guests stays on the page, and is named once although every host warns of it"""
    open_page(1280, 900)
    issues = text_of("#issues")
    assert issues.count("node21 is absent") == 1 and "took part in billing, physics" in issues and "violin revoke 21abcdef" in issues, issues
    assert "18 of 21" in text_of("#figures") and "2 absent" in text_of("#figures"), text_of("#figures")
    assert text_of(".host:last-child").split()[:2] == ["node21", "absent"]


@test
def reasons_name_their_hosts():
    """no reason says "this host", a command says where it is typed, and fetching an image is no failure"""
    open_page(1280, 900)
    click("#more-past")
    past, short = text_of("#past"), min((g for g in domain.guests if "short_of" in g and g["host"] != "node13"), key=lambda g: int(g["name"].split("-")[1]))
    assert "this host" not in past and "try again" not in past and "node03 is being drained" in past, past
    assert all(f"{p['from']} can't give its guests" in past for p in domain.past if "this host can't" in p.get("why", "")), past
    assert past.count("fetcher") == 1 and "waiter waited to go" in text_of("#past .waits") and count("#past .failed") == 4, past
    assert f"violin explain {short['name']} on {short['host']}" in text_of("#issues"), text_of("#issues")
    assert "dom0" in text_of("#legend") and browser.run("return [...document.querySelectorAll('#guest-rows .state')].every((e) => e.textContent)")


@test
def details_of_a_guest():
    """its name opens them, also by keyboard; they follow the guest, and Escape leads back"""
    guest = next(g for g in domain.guests if g["name"] == domain.takeovers[0]["guest"])
    for name, *window in (("guest-phone", 390, 844, True, 2), ("guest-wide", 1280, 900, False, 1)):
        open_page(*window)
        browser.press("/", *guest["name"])
        browser.run("document.querySelector(`[data-key='${arguments[0]}'] button`).focus()", guest["uuid"])
        browser.press("enter")
        browser.picture(os.path.join(PICTURES, name + ".png"))
        assert browser.run("const d = document.getElementById('guest'); return d.open && d.scrollWidth <= d.clientWidth")
    facts = dict(browser.run("return [...document.querySelectorAll('#facts div')].map((e) => [...e.children].map((c) => c.textContent))"))
    assert facts["Host"] == guest["host"] and facts["Addresses"].startswith("10.9.") and facts["Uptime"].startswith(("19.4 h", "19.5 h")), facts
    assert facts["Memory in use"].endswith("iB") and facts["More"] == f"violin explain {guest['name']} on {guest['host']}", facts
    assert "failed over from node07" in text_of("#guest-past")
    guest["running"] = False
    try:
        browser.until("return document.getElementById('facts').innerText.includes('paused')")
    finally:
        guest["running"] = True
    browser.press("escape")
    assert browser.run("return document.activeElement.textContent") == guest["name"] and browser.complaints() == []


@test
def load_of_the_day():
    """of all hosts together or of one; the lines break where a host told nothing"""
    pieces = "return [...document.querySelectorAll('#curves .curve')].map((e) => e.getAttribute('d').split('M').length - 1)"
    open_page(390, 844, False, 2)
    browser.run("document.getElementById('load').scrollIntoView()")
    browser.picture(os.path.join(PICTURES, "load-phone.png"))
    assert browser.run(pieces) == [1, 1] and count("#curves .step") >= 142
    assert "The load of node07, node13, node21 is not known" in text_of("#peaks"), text_of("#peaks")
    browser.run("const e = document.getElementById('load-of'); e.value = arguments[0]; e.dispatchEvent(new Event('change'))", domain.hosts[0]["id"])
    most = max(100 * s["memory_used_mib"] / s["memory_total_mib"] for s in domain.domain_details()["hosts"][0]["load"])
    assert browser.run(pieces) == [2, 2] and abs(int(re.search(r"memory in use: (\d+) %", text_of("#peaks"))[1]) - most) < 1, (most, text_of("#peaks"))


@test
def short_with_300_environments():
    """the page grows by less than a window, and each environment can still be chosen"""
    height = "return document.documentElement.scrollHeight"
    windows, usual = {"many-phone": (390, 844, False, 2), "many-wide": (1280, 900, False, 1)}, {}
    for name, window in windows.items():
        open_page(*window)
        usual[name] = browser.run(height)
    before = {name: list(getattr(domain, name)) for name in ("guests", "environments", "protected")}
    domain.grow(294)
    try:
        for name, window in windows.items():
            open_page(*window)
            browser.until("return document.getElementById('more-environments').innerText === 'Show all 300' && document.getElementById('more-protected').innerText === 'Show all 296'")
            browser.picture(os.path.join(PICTURES, name + ".png"), whole=True)
            assert browser.run(height) < usual[name] + window[1], (name, browser.run(height), usual)
        assert "197 environments lack protection" in text_of("#issues") and count("#protected .holds") == 0, text_of("#issues")
        click("#more-environments")
        assert count("#environments button") == 300
        click("#environments [data-key='course-250']")
        click("#more-environments")
        assert count("#environments button") == 8 and "course-250" in text_of("#environments") and browser.run(ROWS) == ["pupil-250"]
    finally:
        vars(domain).update(before)
    browser.until("return document.getElementById('more-environments').hidden && document.getElementById('more-protected').hidden")


@test
def hostile_names_stay_text():
    """names with HTML are shown as they are, and nothing of them is carried out"""
    open_page(1280, 900)
    names = browser.run(ROWS)
    assert set(mock.HOSTILE) <= set(names), names[:5]
    assert "taken" not in browser.run("return document.title")
    assert browser.run("return document.querySelectorAll('main img, main script').length") == 0
    refused = browser.run("try { document.body.innerHTML = '<b>x</b>'; return false } catch (e) { return e.name }")
    assert refused == "TypeError", refused  # the policy forbids it, whoever tries


@test
def keyboard():
    """everything that a click does can be done without a mouse, and one sees where one is"""
    open_page(1280, 900)
    browser.press("tab")
    assert browser.run("return document.activeElement.className") == "skip"
    browser.press("enter")
    assert browser.run("return document.activeElement.id") == "attention"
    browser.press("/", *"billing")
    billing = [g["host"] for g in domain.guests if g["environment"] == "billing" and g["host"] != "node13"]
    browser.until("return document.getElementById('shown').textContent.startsWith(arguments[0])", f"{len(billing)} of ")
    browser.press("tab", "tab", "tab", "enter")  # sort by host
    assert browser.run("return document.activeElement.dataset.sort") == "host"
    hosts = browser.run("return [...document.querySelectorAll('#guest-rows .at')].map((e) => e.textContent)")
    assert hosts == sorted(billing), hosts
    assert browser.run("return getComputedStyle(document.activeElement).outlineStyle") == "solid"
    time.sleep(4.5)  # two updates
    assert browser.run("return document.activeElement.dataset.sort") == "host", "an update took the focus away"


@test
def environments_and_hosts_choose_guests():
    """a click on an environment or a host shows its guests"""
    open_page(390, 844)
    browser.run("document.querySelector('#environments button').click()")
    assert set(browser.run("return [...document.querySelectorAll('#guest-rows .env bdi')].map((e) => e.textContent)")) == {"billing"}
    browser.run("document.querySelector('.host button').click()")
    assert set(browser.run("return [...document.querySelectorAll('#guest-rows .at')].map((e) => e.textContent)")) == {"node01"}


@test
def silent_hosts_keep_their_guests():
    """guests don't vanish while their host is busy; the page says that it doesn't answer"""
    open_page(1280, 900)
    names = browser.run(ROWS)
    domain.hosts[0]["state"] = "suspect"
    browser.until("return document.getElementById('guest-rows').innerText.includes(\"its host doesn't answer\")")
    assert browser.run(ROWS) == names
    domain.hosts[0]["state"] = "alive"
    browser.until("return !document.getElementById('guest-rows').innerText.includes(\"its host doesn't answer\")")


@test
def guests_without_a_load():
    """those abroad and those that only xl can start are listed; a silent partner is one warning, and keeps its rows"""
    abroad = {"name": "extra-abroad", "uuid": "1", "host": "far1.away", "domain": "away", "state": "running"}
    of_xl = {"name": "extra-of-xl", "uuid": "2", "host": "node02", "state": "off", "status": {"reason": "left-to-xl"}}
    silent = [{"host": host, "domain": "away", "why": "doesn't answer"} for host in ("far1.away", "away")]
    open_page(1280, 900)
    browser.press("/", *"extra-")
    try:
        domain.further = {"guests": [abroad, of_xl], "missing": []}
        browser.shows("#guest-rows", "far1.away")
        assert "off, only xl create starts it" in text_of("#guest-rows")
        domain.further = {"guests": [of_xl], "missing": silent}
        browser.shows("#guest-rows", "its host doesn't answer")
        assert text_of("#issues").count("away doesn't answer") == 1 and count("#guest-rows tr") == 2
    finally:
        domain.further = {"guests": [], "missing": []}
    browser.shows("#guests", "No guest matches")


@test
def a_host_gets_a_new_name():
    """its card and the choice of a load follow without a reload"""
    open_page(1280, 900)
    domain.hosts[-1]["name"] = "node20b"  # the one without guests
    try:
        browser.shows("#host-list", "node20b")
        browser.shows("#load-of", "node20b")
    finally:
        domain.hosts[-1]["name"] = "node20"
    browser.until("return !document.getElementById('host-list').innerText.includes('node20b')")


@test
def costs_little():
    """a hidden page asks for nothing, and many readers cost the peer no more than one"""
    open_page(1280, 900)
    browser.run("Object.defineProperty(document, 'hidden', {get: () => true}); document.dispatchEvent(new Event('visibilitychange'))")
    before = None
    while before != domain.asked:  # a question may be under way
        before = dict(domain.asked)
        time.sleep(3)
    time.sleep(3)
    assert domain.asked == before, (before, domain.asked)
    began = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(30) as readers:
        assert all(readers.map(get, ["now.json"] * 30))
    assert domain.asked["status"] - before["status"] <= 2 + (time.monotonic() - began) / 2, (before, domain.asked)


@test
def says_when_it_is_old():
    """when the server ends, the page says so and keeps what it showed"""
    global web
    open_page(1280, 900)
    web.close()
    browser.until("return document.getElementById('live').textContent.includes('This is how it was at')")
    assert browser.run(LOADED)
    browser.picture(os.path.join(PICTURES, "no-answer.png"))
    web = Web(conf)


@test
def metrics_are_good():
    """promtool finds nothing wrong with the metrics and the alert rules, and the right alerts come"""
    for command, text in ((["check", "metrics"], get("metrics")), (["check", "rules", f"{ROOT}/deploy/examples/monitoring/violin.rules.yml"], None),
                          (["test", "rules", f"{ROOT}/tests/web/rules_test.yml"], None)):
        r = subprocess.run(["promtool", *command], input=text, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60)
        assert r.returncode == 0 and not (text and r.stdout), r.stdout


@test
def metrics_are_described():
    """the manual has every metric; the dashboard and the alerts use only those that there are, in queries that Prometheus can read"""
    def named(*path):
        with open(os.path.join(ROOT, "deploy", *path)) as f:
            return set(re.findall(r"\bviolin_[a-z_]+", f.read()))

    there = set(re.findall(r"^# TYPE (\w+)", get("metrics"), re.M))
    assert named("reference", "metrics.md") == there, named("reference", "metrics.md") ^ there
    assert named("examples", "monitoring", "violin.rules.yml") <= there
    with open(os.path.join(ROOT, "deploy", "examples", "monitoring", "dashboard.json")) as f:
        queries = [t["expr"] for p in json.load(f)["panels"] for t in p["targets"]]
    assert {m for q in queries for m in re.findall(r"\bviolin_[a-z_]+", q)} <= there
    rules = os.path.join(folder, "queries.yml")
    with open(rules, "w") as f:
        json.dump({"groups": [{"name": "dashboard", "rules": [{"record": f"q{n}", "expr": q.replace("$__rate_interval", "5m")} for n, q in enumerate(queries)]}]}, f)
    r = subprocess.run(["promtool", "check", "rules", rules], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60)
    assert r.returncode == 0, r.stdout


if __name__ == "__main__":
    try:
        main()
    finally:
        browser.close()
        web.close()
        shutil.rmtree(folder, ignore_errors=True)
