#!/usr/bin/env python3
"""The page's list of guests follows real peers, and the reader's choices in it work as on any other page."""
import contextlib
import os
from pathlib import Path

from common import PICTURES, Web
from browser import Browser
from harness import main, test
from lab import Lab, call, wait_for
from lost_site import power_off

lab = Lab(hosts=3, memory=4096, settings={"web-user": "daemon"})
h1, h2, h10 = lab.hosts
h10.name = "host10"  # begins with another host's name
opened = contextlib.ExitStack()
browser = opened.enter_context(contextlib.closing(Browser()))


def rows():
    """Name, environment, host, memory, CPU and state of each."""
    return browser.run("""return [...document.querySelectorAll('#guest-rows tr')]
        .map((row) => [...row.children].map((cell) => cell.textContent))""")


def names():
    return [row[0] for row in rows()]


def lists(*expected):
    wait_for(f"the page lists {expected}", lambda: names() == list(expected))


def row_of(name):
    return f"#guest-rows [data-key='{uuids[name]}']"


def open_page(rest="", window=(1280, 600)):
    browser.window(*window)
    browser.open("about:blank")
    browser.open(web.url + rest)
    browser.shows("#live", "Live from host1")


def list_is_in_view():
    return browser.run("return document.querySelector('thead').getBoundingClientRect().bottom < innerHeight")


def details_are_open():
    return browser.run("return document.getElementById('guest').open")


def picture(name, whole=False):
    browser.picture(os.path.join(PICTURES, name + ".png"), whole)


@test
def the_rows_are_those_of_the_command():
    """stopped, crashed and paused guests and those of no environment too, each in the command's words"""
    global web, uuids
    lab.form("page")
    shop, store = (h1.json("env", "create", name)["bridge"] for name in ("shop", "store"))
    h1.violin("env", "create", "empty")
    for host in lab.hosts:
        wait_for(f"{host.name} knows them", lambda: len(host.json("env", "list")) == 3)
    made = [lab.guest(h1, "anchor", bridge=shop, memory=64, used=32, movable="no"),
            lab.guest(h1, "cart", bridge=shop, memory=128, used=32),
            lab.guest(h1, "db", bridge=shop), lab.guest(h1, "mail", bridge=shop),
            lab.guest(h2, "stray", bridge="xenbr9", memory=192), lab.guest(h10, "till", bridge=store, memory=512)]
    uuids = {guest["name"]: guest["uuid"] for guest in made}
    web = opened.enter_context(contextlib.closing(Web(h1.conf)))
    open_page()
    lists(*uuids)

    for name in "db", "mail":  # Violin keeps the guests that it has migrated, also when they are off
        h1.order("migrate", name, "host2")
    call(h2.socket, "guest.stop", {"guest": "mail"})
    h2.sim("crash db")
    h1.sim("pause cart")
    for name, state in ("mail", "off"), ("db", "off"), ("cart", "paused"):
        browser.shows(row_of(name) + " .state", state)
    told = [[g["name"], g.get("environment", "–"), g["host"]] for g in h1.json("guests", "--all")["guests"]]
    assert [row[:3] for row in rows()] == told and len(told) == len(uuids), (rows(), told)
    assert "2 off" in browser.text("#figures") and "1 guest, 2 more off" in browser.text(".host:nth-child(2)")
    browser.shows("#issues", "host2: db has crashed")
    browser.shows(row_of("db"), "has crashed")
    browser.shows(row_of("stray"), "its bridge xenbr9 is")
    picture("guests", whole=True)

    browser.press("/", *"mail")
    lists("mail")
    browser.click(row_of("mail") + " button")
    assert "off" in browser.text("#facts") and "NaN" not in browser.text("#facts")
    h1.sim("unpause cart")


@test
def a_new_name_is_shown():
    """without a reload, and the guest keeps its migrations and its uptime"""
    h2.order("guest", "start", "mail")
    open_page()
    h1.sim("rename cart basket")
    browser.shows(row_of("cart"), "basket")
    h1.sim("rename basket cart")

    h2.order("migrate", "mail", "host10")
    h10.order("guest", "rename", "mail", "post")
    browser.shows(row_of("mail"), "post")
    browser.click(row_of("mail") + " button")
    browser.shows("#guest-past", "mail from host2 to host10")
    browser.shows("#facts", "when it migrated to host10")
    browser.press("escape")
    h10.order("guest", "rename", "post", "mail")
    h10.order("migrate", "mail", "host2")
    call(h2.socket, "guest.stop", {"guest": "mail"})
    browser.shows(row_of("mail") + " .state", "off")
    lists(*uuids)


@test
def a_host_or_an_environment_is_chosen():
    """exactly its guests come into view, the choice can be cleared, and an empty list says so"""
    open_page()
    for target, expected in ((".host:first-child button", ["anchor", "cart"]),
                             ("button.env[data-key=store]", ["till"]), ("button.env[data-key=empty]", [])):
        browser.run("scrollTo(0, 0)")
        assert not list_is_in_view()
        browser.click(target)
        assert names() == expected and list_is_in_view(), names()
        assert ("No guest matches" in browser.text("#guests")) == (not expected)
        picture("chosen")
        browser.click("#only")
        assert names() == list(uuids)


@test
def back_and_reload_work():
    """Back closes a guest's details, a reload keeps the choices, and a link leads to its section"""
    open_page("#guests")
    assert list_is_in_view()
    browser.press("/", *"shop")
    for close in (lambda: browser.call("POST", "/back"), lambda: browser.press("escape"),
                  lambda: browser.click("#close-guest")):
        browser.click(row_of("cart") + " button")
        assert details_are_open()
        close()
        browser.until("return !document.getElementById('guest').open && !history.state")
        assert names() == ["anchor", "cart", "db", "mail"]

    browser.click(row_of("cart") + " button")
    link = browser.run("return location.search")
    browser.call("POST", "/refresh")
    browser.shows("#guest-name", "cart")
    assert details_are_open() and browser.run("return document.getElementById('filter').value") == "shop"
    open_page(link)
    browser.click("#close-guest")
    assert not details_are_open() and names() == ["anchor", "cart", "db", "mail"]


@test
def sorting_is_as_marked_and_keeps_the_focus():
    """also when a migration moves the row that has the focus"""
    open_page()
    for order in "descending", "ascending":
        browser.click("[data-sort=memory]")
        sizes = [int(row[3].split()[0]) for row in rows() if row[3] != "–"]
        assert sizes == sorted(sizes, reverse=order == "descending") and len(set(sizes)) > 2, sizes
        assert browser.text(f"[aria-sort={order}]") == "Memory"

    browser.click("[data-sort=host]")
    browser.run("document.querySelector(arguments[0]).focus()", row_of("till") + " button")
    h10.order("migrate", "till", "host1")
    lists("anchor", "cart", "till", "db", "mail", "stray")
    assert browser.run("return document.activeElement.textContent") == "till"


@test
def fingers_can_use_it():
    """on a phone, links and buttons are 44 px high, and a deselected environment has no outline"""
    def tap_environment():
        place = browser.run("""const e = document.querySelector('button.env[data-key=shop]');
            e.scrollIntoView({block: 'center'});
            const {x, y} = e.getBoundingClientRect();
            return {x: x + 20, y: y + 20}""")
        browser.devtools("Input.dispatchTouchEvent", type="touchStart", touchPoints=[place])
        browser.devtools("Input.dispatchTouchEvent", type="touchEnd", touchPoints=[])

    browser.devtools("Emulation.setTouchEmulationEnabled", enabled=True)
    open_page(window=(390, 844, False, 2))
    tap_environment()
    browser.shows("#only", "shop")
    picture("chosen-phone")
    low = browser.run("""return [...document.querySelectorAll('nav a, button, select, input')]
        .filter((e) => e.offsetHeight && e.offsetHeight < 44).map((e) => e.outerHTML)""")
    assert not low, low

    tap_environment()
    lists(*uuids)
    outlines = browser.run("return [...document.querySelectorAll('button.env')].map((e) => getComputedStyle(e).border)")
    assert len(set(outlines)) == 1, outlines
    browser.devtools("Emulation.setTouchEmulationEnabled", enabled=False)


@test
def a_host_that_is_back_is_well():
    """after a power cut, a new page names the guest, the host's return, the guest that is missing, and the end"""
    lab.guest(h10, "scratch", bridge="xenbr9")
    open_page()
    browser.shows("#guest-rows", "scratch")
    h2.order("guest", "start", "db")
    h1.order("migrate", "till", "host10")
    h1.violin("env", "protect", "store", "--wait", timeout=180)
    wait_for("host1 remembers it",
             lambda: b"scratch" in b"".join(p.read_bytes() for p in Path(h1.dir).rglob("violin.db*")))
    power_off(h10)
    browser.shows("#issues", "other hosts took over 1 guest: till.", seconds=120)
    open_page()
    browser.shows("#issues", "Last seen there: scratch.")
    assert "scratch" in names()
    assert "It is back" not in browser.text("#issues") and "All is well" not in browser.text("#issues")
    h10.start()
    browser.shows("#issues", "It is back.")
    open_page()
    browser.shows("#issues", "host10 is back without 1 guest that ran there: scratch.")
    assert "All is well" not in browser.text("#issues") and "scratch" not in names()
    picture("back", whole=True)
    lab.guest(h10, "scratch", bridge="xenbr9")
    browser.shows("#issues", "All is well")


@test
def a_drain_names_what_stays():
    """a guest that can't migrate is a warning, with its reason"""
    h1.violin("drain", "host1")
    browser.shows("#issues .warn", "host1 is being drained, and still has")
    assert "anchor can't migrate: " in browser.text("#issues") and "All is well" not in browser.text("#issues")
    picture("drain")
    assert browser.complaints() == []


@test
def the_own_host_loses_guests():
    """the page's own host is never listed as silent, so its restart shows that it was away"""
    power_off(h1)
    browser.shows("#live", "This is how it was at")
    h1.start()
    browser.shows("#issues", "host1 is back without")
    open_page()
    browser.shows("#issues", "host1 is back without")
    assert "anchor" in browser.text("#issues") and "anchor" not in names()


@test
def two_crashes_are_one_sentence():
    """it names one guest, and counts the other"""
    h2.order("guest", "start", "mail")
    browser.shows(row_of("mail") + " .state", "runs")
    for name in "db", "mail":
        h2.sim(f"crash {name}")
    browser.shows("#issues", "(and 1 more guest has)")


@test
def a_new_start_blames_nobody():
    """a host that hasn't heard of the others yet doesn't call them absent"""
    power_off(h1)
    h1.link(False)
    h1.start()
    browser.shows("#issues", "host1 has just started, and has not heard of host2")
    assert "absent" not in browser.text("main") and "revoke" not in browser.text("main")


if __name__ == "__main__":
    with opened, lab:
        main()
