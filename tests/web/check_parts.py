#!/usr/bin/env python3
"""Late answers, a crowded past and a narrow window, in Chromium with the made-up domain of mock.py."""
import contextlib
import json
import os
import re
import tempfile
import threading
import time
import urllib.request

from common import PICTURES, Web
from browser import Browser
from harness import main, test
from lab import wait_for
import mock


class Domain(mock.Domain):
    """It doesn't answer the methods in `held`."""
    held = frozenset()
    released = threading.Event()

    def answer(self, method, params):
        if method in self.held:
            self.released.wait()
        return super().answer(method, params)


opened = contextlib.ExitStack()
folder = opened.enter_context(tempfile.TemporaryDirectory(prefix="violin-parts-"))
os.chmod(folder, 0o755)
domain = Domain()
mock.serve(folder + "/socket", domain)
with open(conf := folder + "/violin.conf", "w") as f:
    f.write(f'socket = "{folder}/socket"\nuser = "nobody"\ngroup = "nogroup"\nweb-user = "daemon"\n')
browser = opened.enter_context(contextlib.closing(Browser()))


def open_page(*window):
    """With a new server, which has no former answers."""
    global web
    web = opened.enter_context(contextlib.closing(Web(conf)))
    browser.window(*window)
    browser.open(web.url)
    browser.until("return ['#guest-rows tr', '#timeline svg', '#curves svg'].every((s) => document.querySelector(s))")


def get(path):
    with urllib.request.urlopen(web.url + path, timeout=60) as answer:
        return answer.read().decode()


@test
def an_old_mark_opens_its_row():
    """although the list is folded"""
    open_page(320, 640)
    oldest = min(domain.past, key=lambda m: m["at"] if m["from"] != "node13" else time.time())
    row = f"return document.querySelector(`#past [data-key$='/{oldest['seq']}']`)?.getBoundingClientRect().top"
    assert browser.run(row) is None
    browser.run("[...document.querySelectorAll('#timeline .move')].at(-1).dispatchEvent(new Event('click'))")
    assert 0 < browser.run(row) < 640


@test
def a_link_shows_its_heading():
    """at 320 px, where a long name makes the header higher"""
    browser.run("document.querySelector('h1').after('and the rest of a very long name of a domain')")
    browser.until("""return parseInt(document.documentElement.style.scrollPaddingTop)
        > document.querySelector('header').offsetHeight""")
    for section in "queue", "hosts", "migrations":
        browser.click(f"nav [href='#{section}']")
        gap = browser.run("""const box = (selector) => document.querySelector(selector).getBoundingClientRect();
            return box(arguments[0]).top - box('header').bottom""", f"#{section}-title")
        assert 0 <= gap < 60, (section, gap)
    assert browser.run("return document.documentElement.scrollWidth") == 320


@test
def a_double_click_opens_a_guest():
    """and doesn't close it again"""
    browser.window(1280, 900)
    place = browser.run("""const e = document.querySelector('button.guest');
        e.scrollIntoView({block: 'center'});
        const {x, y} = e.getBoundingClientRect();
        return {x: x + 5, y: y + 5}""")
    for count in 1, 2:
        for kind in "mousePressed", "mouseReleased":
            browser.devtools("Input.dispatchMouseEvent", type=kind, button="left", clickCount=count, **place)
    assert browser.run("return document.getElementById('guest').open")
    browser.press("escape")


@test
def a_late_part_holds_up_no_other():
    """it keeps its last answer and tells its age, on the page and in the metrics"""
    domain.held = {"queue"}
    domain.hosts[-1]["name"] = "renamed"
    browser.shows("#host-list", "renamed")
    browser.shows("#issues", "The list of jobs is old")
    assert re.fullmatch(r"\d+ s old", browser.text("#queue-title .age"))
    assert "render is running" in browser.text("#jobs")
    assert browser.text("#live") == "Live from node01"
    metrics = get("metrics")
    assert re.findall(r'violin_part_late{part="(queue|status)"} (\d)', metrics) == [("status", "0"), ("queue", "1")]
    assert "violin_job_vcpus{" in metrics and 'violin_part_complete{part="news"} 0' in metrics

    domain.released.set()
    wait_for("it is recent again", lambda: not json.loads(get("now.json"))["parts"]["queue"]["late"])


@test
def marks_stand_at_their_times():
    """20 migrations in 15 minutes, on a phone; and no peak of the load is older than its hosts"""
    now = time.time()
    domain.takeovers = []
    domain.past = [{"guest": "shuttle", "from": "node02", "to": "node03", "kind": "moved", "seq": 100 + n,
                    "memory_mib": 64, "at": now - 45 * n} for n in range(20)]
    details = domain.domain_details()
    domain.domain_details = lambda: {**details, "hosts": [{**h, "load": h["load"][-1:]} for h in details["hosts"]]}
    open_page(390, 844, False, 2)
    browser.run("document.getElementById('migrations').scrollIntoView()")
    browser.picture(os.path.join(PICTURES, "marks-phone.png"))

    marks, ticks = (browser.run("return [...document.querySelectorAll(arguments[0])].map((e) => e.x1.baseVal.value)", s)
                    for s in ("#timeline .reach", "#timeline .hour"))
    latest_tick = max(at for at in range(int(now) - 600, int(now) + 60) if at % 600 == 0 and at <= time.time())
    px_per_s = (marks[0] - marks[-1]) / (45 * 19)
    assert all(abs(marks[0] - 45 * n * px_per_s - x) < 0.5 for n, x in enumerate(marks)), marks
    assert any(abs(marks[0] - (now - at) * px_per_s - ticks[0]) < 0.5 for at in (latest_tick, latest_tick - 600)), ticks

    minutes = [time.strftime("%H:%M", time.localtime(at)) for at in (*range(int(now), int(time.time())), time.time())]
    assert re.search(r"Most CPU wanted: .*? (\d\d:\d\d)", browser.text("#peaks"))[1] in minutes
    assert browser.complaints() == []


if __name__ == "__main__":
    with opened:
        main()
