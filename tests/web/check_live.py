#!/usr/bin/env python3
"""The page never shows old figures as live, whatever falls silent between real peers and the browser."""
import contextlib
import http.server
import os
import re
import signal
import threading
import urllib.request

from common import PICTURES, Web
from browser import Browser
from harness import main, test
from lab import Lab, wait_for
from mortal import signal_all, signal_each

lab = Lab(hosts=3, settings={"web-user": "daemon"})
h1, h2, h3 = lab.hosts
opened = contextlib.ExitStack()
browser = opened.enter_context(contextlib.closing(Browser()))

# All by which the page claims to be live.
CLAIMS = """const claims = () => ({
    line: document.getElementById('live').className !== 'bad',
    title: !document.title.startsWith('Not live'),
    colours: getComputedStyle(document.getElementById('hosts')).filter === 'none',
    details: document.getElementById('guest-live').hidden,
    words: /Live from|All is well|all alive/.test(document.body.innerText)});
"""


class Tunnel(http.server.ThreadingHTTPServer):
    """Passes requests on to `violin web`. An answer that begins while it `stalls` never gets its second half."""
    def __init__(self, web):
        super().__init__(("127.0.0.1", 0), Passage)
        self.web, self.stalls = web, False
        self.url = f"http://localhost:{self.server_port}/"
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Passage(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        with urllib.request.urlopen(self.server.web.url + self.path[1:], timeout=60) as answer:
            body = answer.read()
        self.send_response(200)
        self.send_header("Content-Type", answer.headers["Content-Type"])
        self.send_header("Content-Length", len(body))
        self.end_headers()
        if self.server.stalls:
            self.wfile.write(body[:len(body) // 2])
            self.rfile.read()  # until the browser gives up
        else:
            self.wfile.write(body)

    def log_message(self, *_):
        pass


def serve(host):
    return opened.enter_context(contextlib.closing(Web(host.conf)))


def open_window(url):
    window = browser.new_window()
    browser.window(1280, 900)
    browser.open(url)
    wait_until_well()
    return window


def wait_until_well():
    browser.until(CLAIMS + "return Object.values(claims()).every(Boolean)", seconds=60)
    browser.shows("#issues", "All is well")
    browser.shows("#guest-rows", "till")


def assert_is_old(claims=None):
    claims = claims or browser.run(CLAIMS + "return claims()")
    assert not any(claims.values()), claims


def metrics(web):
    with urllib.request.urlopen(web.url + "metrics", timeout=60) as answer:
        return answer.read().decode()


@test
def a_warning_outlasts_keys_and_clicks():
    """while the peer is down, nothing that the reader does makes the page live, and the peer's return does"""
    global web
    lab.form("page")
    lab.guest(h3, "till", bridge=h1.json("env", "create", "shop")["bridge"])
    web = serve(h1)
    open_window(web.url)

    h1.stop()
    warning = "Violin doesn't run on host1: start it with systemctl start violin. This is how it was at "
    browser.shows("#live", warning)
    assert browser.text("#live").startswith(warning)
    assert re.findall(r"^violin_.*", metrics(web), re.M) == ["violin_up 0"]
    # In one script, so that no failed question can bring the warning back meanwhile.
    for action in ("document.getElementById('filter').dispatchEvent(new Event('input'))",
                   *(f"document.querySelector('{target}').click()"
                     for target in ("[data-sort=host]", ".host:last-child button", "button.env", "button.guest"))):
        assert_is_old(browser.run(f"{CLAIMS} {action}; return claims()"))
    assert "This is how it was at" in browser.text("#guest")
    browser.picture(os.path.join(PICTURES, "old-guest.png"))
    browser.press("escape")
    for name, *window in ("old-phone", 390, 844, False, 2), ("old-wide", 1280, 900):
        browser.window(*window)
        browser.picture(os.path.join(PICTURES, name + ".png"), whole=True)

    h1.start()
    wait_until_well()


@test
def a_page_that_was_away_is_old():
    """after its tab was hidden or its computer slept, it isn't live before a new answer has come"""
    hide = """Object.defineProperty(document, 'hidden', {value: arguments[0], configurable: true});
        document.dispatchEvent(new Event('visibilitychange'));"""
    sleep = "const now = Date.now; Date.now = () => now() + 3600e3;"  # as in a sleep, the steady clock stands still

    browser.run(hide + sleep, True)
    browser.until("return document.title.startsWith('Not live')")
    assert_is_old(browser.run(CLAIMS + hide + "return claims()", False))
    wait_until_well()

    web.process.send_signal(signal.SIGSTOP)
    try:
        browser.run(CLAIMS + sleep + "setTimeout(() => (window.afterSleep = claims()), 1000)")
        assert_is_old(browser.until("return window.afterSleep"))
    finally:
        web.process.send_signal(signal.SIGCONT)
    wait_until_well()


@test
def a_hung_agent_leaves_no_figures():
    """its peer answers, but only with what it has seen last"""
    agent = [h3.pid_of("agent")]
    signal_each(agent, signal.SIGSTOP)
    try:
        browser.shows("#issues", "host3: the root process doesn't answer")
        assert "not known" in browser.text(".host:last-child") and "without those of host3" in browser.text("#figures")
        assert "till" in browser.text("#guest-rows") and "MiB" not in browser.text("#guest-rows")
    finally:
        signal_each(agent, signal.SIGCONT)
    wait_until_well()


def check_silent_member():
    """host1's page stays live, and has none of host3's figures."""
    browser.shows(".host:last-child", "not known")
    assert "host3" in browser.text("#issues") and "All is well" not in browser.text("#issues")
    assert "2 of 3" in browser.text("#figures") and "without those of host3" in browser.text("#figures")
    assert "at least 1 guest, 0 MiB" in browser.text("#environments"), browser.text("#environments")
    assert "MiB" not in browser.text("#guest-rows") and "its host" in browser.text("#guest-rows")
    browser.picture(os.path.join(PICTURES, "silent-member.png"), whole=True)
    assert "host3" in browser.text("#unlisted")
    browser.click("button.guest")
    assert "Last seen on" in browser.text("#facts") and "MiB" not in browser.text("#facts")
    browser.press("escape")
    browser.shows("#issues", "was the first to get no answer from it")
    browser.call("POST", "/refresh")
    browser.shows("#unlisted", "host3")
    # The peer remembers a host's guests only some seconds after they have come.
    assert re.search("at least 1 guest, 0 MiB|guests not known", browser.text("#environments"))
    assert "There is no guest" not in browser.text("#guests")

    wait_for("host3 is down", lambda: re.search(r'violin_host_up{host="host3".*} 0', metrics(web)))
    assert sorted(re.findall(r'violin_host_memory_bytes{host="(\w+)"', metrics(web))) == ["host1", "host2"]
    (row,) = [line for line in h1.violin("top", "--times", "1").stdout.splitlines() if re.match(r"host3 .*\[", line)]
    assert not re.search(r"\d", row.removeprefix("host3")), row


@test
def silence_is_noticed_within_15_s():
    """of a hung server, of a hung peer behind a working server, and within an answer; all recover by themselves"""
    member = browser.call("GET", "/window")
    hung_web, web_of_hung_peer, tunnel = serve(h2), serve(h3), Tunnel(web)
    windows = [open_window(server.url) for server in (hung_web, web_of_hung_peer, tunnel)]
    silencers = (lambda: hung_web.process.send_signal(signal.SIGSTOP), lambda: signal_all(h3, signal.SIGSTOP),
                 lambda: setattr(tunnel, "stalls", True))

    try:
        for window, silence in zip(windows, silencers):
            browser.switch(window)
            silence()
            # The page's own timers keep their order, however slow this machine is.
            browser.run(CLAIMS + "setTimeout(() => (window.after15 = claims()), 15000)")
        wait_for("the metrics say it", lambda: "violin_up 0\n" in metrics(web_of_hung_peer))
        browser.switch(member)
        check_silent_member()
        for window, host in zip(windows, (h2, h3, h1)):
            browser.switch(window)
            assert_is_old(browser.until("return window.after15"))
            assert host.name in browser.text("#live")
    finally:
        hung_web.process.send_signal(signal.SIGCONT)
        signal_all(h3, signal.SIGCONT)
        tunnel.stalls = False

    for window in member, *windows:
        browser.switch(window)
        wait_until_well()


if __name__ == "__main__":
    with opened, lab:
        main()
