#!/usr/bin/env python3
"""A guest migrates between real peers, and the open page shows it without being loaded again."""
import os, subprocess

from common import PICTURES, Web
from browser import Browser
from harness import main, test
from lab import Lab, wait_for

lab = Lab(hosts=3, memory=4096, settings={"mode": "observe", "settle-time": 0, "migration-bandwidth": 1, "web-user": "daemon"})
web = browser = None


@test
def a_move_is_seen():
    """the guest, where it goes, how far it is, and afterwards its new place and the reason"""
    global web, browser
    lab.form("page")
    h1, h2, h3 = lab.hosts
    bridge = {e: h1.json("env", "create", e)["bridge"] for e in ("shop", "lab")}
    for h in lab.hosts:
        wait_for(f"{h.name} knows them", lambda h=h: len(h.json("env", "list")) == 2, 60)
    for n, host in enumerate((h1, h2, h2, h3, h3)):
        lab.guest(host, f"other-{n}", bridge=bridge["lab"], memory=256 + 128 * n, maxmem=2048)
    lab.guest(h2, "till", bridge=bridge["shop"], memory=192, maxmem=512, dirty=10)  # the copy takes a quarter of a minute
    web, browser = Web(h1.conf), Browser()
    browser.window(1280, 900)
    browser.open(web.url)
    place = """const row = [...document.querySelectorAll('#guest-rows tr')].find((r) => r.textContent.startsWith('till'));
        return row?.querySelector('.at').textContent === arguments[0]"""
    browser.until(place, "host2")
    browser.run("window.loadedOnce = true")
    p = subprocess.Popen(["ip", "netns", "exec", h2.ns, h2.program, "-c", h2.conf, "migrate", "till", "host3"], stdout=subprocess.DEVNULL)
    browser.until("return document.getElementById('moving').innerText.includes('till from host2 to host3')")
    browser.picture(os.path.join(PICTURES, "moving.png"), whole=True)
    browser.until(place, "host3", seconds=60)
    assert p.wait(60) == 0
    browser.until("return /till from host2 to host3[^]*ordered by an operator/.test(document.getElementById('past').innerText)")
    browser.until("return document.getElementById('moving').hidden")
    browser.picture(os.path.join(PICTURES, "moved.png"), whole=True)
    assert browser.run("return window.loadedOnce") and browser.complaints() == []


@test
def details_and_an_absent_host():
    """real peers tell a guest's details and their load; a host that leaves stays on the page with its guests"""
    browser.run("[...document.querySelectorAll('#guest-rows button')].find((b) => b.textContent === 'till').click()")
    browser.until("return /MAC addresses\\s+00:16:3e/.test(document.getElementById('facts').innerText)", seconds=150)
    browser.until("return /Uptime\\s+since before .* migrated to host3/.test(document.getElementById('facts').innerText)")
    browser.picture(os.path.join(PICTURES, "moved-guest.png"))
    browser.press("escape")
    browser.until("return document.querySelectorAll('#load-of option').length === 4 && document.querySelector('#curves .curve')", seconds=150)
    lab.hosts[2].stop()
    browser.until("return document.getElementById('issues').innerText.includes('host3 is absent')", seconds=90)
    browser.until("return /till.*its host is absent/.test(document.getElementById('guest-rows').innerText)")
    browser.picture(os.path.join(PICTURES, "absent.png"), whole=True)
    assert browser.run("return window.loadedOnce") and browser.complaints() == []


if __name__ == "__main__":
    try:
        main()
    finally:
        for thing in (browser, web, lab):
            if thing:
                thing.close()
