#!/usr/bin/env python3
"""An environment that is an existing bridge: hosts with its LAN use it directly, and others get it over the overlay."""
import signal

from harness import main, test
from lab import Lab, run, wait_for
from lans import Broadcasts, Lan, reaches, silence

lab = Lab(hosts=4)
lab.form()
h1, h2, h3, h4 = lab.hosts
office, shop = Lan(lab, "office", "10.6.0.50"), Lan(lab, "shop", "10.6.0.60")
office.bridge(h1, "xenbr0")
office.bridge(h2, "xenbr0")
shop.bridge(h3, "xenbr0")  # host4 has no bridge
MAIL, WEB, TILL = "10.6.0.1", "10.6.0.2", "10.6.0.3"
mac = lab.guest(h1, "mail", MAIL, "xenbr0")["mac"]
lab.guest(h2, "web", WEB, "xenbr0")
lab.guest(h3, "till", TILL, "xenbr0")
mail, web, till = (f"{lab.prefix}g-{name}" for name in ("mail", "web", "till"))
at_mail, at_web = Broadcasts(mail, "eth0"), Broadcasts(web, "eth0")


def lan(host, env="office"):
    return host.json("env", "show", env)["lan"]


def remove(host, env):
    wait_for("no other host needs its LAN", lambda: not lan(host, env).get("needed"), 120)
    host.violin("env", "remove", env, "--yes")


def becomes(host, state, env="office"):
    wait_for(f"{host.name} is {state}", lambda: lan(host, env)["state"] == state, 60)


def guest(host, name):
    return next(g for g in host.json("guests", "--unmanaged") if g["name"] == name)


def migrate(name, source, to):
    """Returns the bridge that the guest is on there."""
    wait_for(f"{name} can migrate", lambda: guest(source, name)["movable"], 30)
    source.violin("migrate", name, to.name, timeout=90)
    wait_for(f"{name} is on {to.name}", lambda: lab.where(name) == [to], 60)
    return to.sim_guest(name)["bridge"]


def both_ways(ns, ip, station=office):
    wait_for(f"{station.name} reaches {ip}", lambda: reaches(station.ns, ip), 60)
    wait_for(f"{ip} reaches {station.name}", lambda: reaches(ns, station.station), 60)


def no_frame_twice():
    def settle():
        return reaches(mail, WEB) and reaches(office.ns, MAIL)
    wait_for("all are reached", settle, 60)
    assert at_mail.arrive(office.ns, "sw", settle) == 20
    assert at_web.arrive(office.ns, "sw", settle) == 20
    assert at_web.arrive(mail, "eth0", settle) == 20
    assert at_mail.arrive(web, "eth0", settle) == 20


def carrier(host):
    name = wait_for("a carrier", lambda: lan(host).get("carrier"), 30)
    return next(h for h in lab.hosts if h.name == name)


@test
def what_cannot_be_declared():
    """a bridge that isn't there, a card, one of Violin's own, and options that don't go with it"""
    for words, status, why in (("--bridge xenbr7", 1, "has no bridge `xenbr7`, but "),
                               ("--bridge eth0", 1, "has no bridge"),
                               ("--bridge vi-11223344", 1, "can't be declared"), ("--bridge ../x", 1, "can't be"),
                               ("--bridge xenbr0 --strict", 1, "strict"),
                               ("--bridge xenbr0 --guests 2 --kernel k", 1, "no image"),
                               ("xenbr0", 2, "did you mean `--bridge xenbr0`")):
        r = h1.violin("env", "create", "office", *words.split(), check=False)
        assert r.returncode == status and why in r.stderr, (words, r.returncode, r.stderr)
    assert h1.json("env", "list") == []


@test
def declared():
    """the guests on the bridge are an environment, and a frame shows which hosts have the same LAN"""
    global own
    lab.guest(h1, "other", bridge="xenbr1")
    made = h1.json("env", "create", "office", "--bridge", "xenbr0")
    own = "vi-" + made["id"][:8]
    assert made["bridge"] == "xenbr0", made
    for host, state in ((h1, "direct"), (h2, "direct"), (h3, "apart"), (h4, "overlay")):
        becomes(host, state)
    wait_for("web counts", lambda: guest(h2, "web").get("environment") == "office" and guest(h2, "web")["movable"], 30)
    assert not guest(h3, "till")["movable"] and "xenbr0" in guest(h3, "till")["why_not"]
    wait_for("another bridge's guest is left alone", lambda: "environment" not in guest(h1, "other"), 30)
    assert "exists already" in h2.violin("env", "create", "office", "--bridge", "xenbr0").stdout
    r = h2.violin("env", "create", "second", "--bridge", "xenbr0", check=False)
    assert r.returncode == 1 and "office already" in r.stderr, r.stderr


@test
def same_lan():
    """a guest arrives on the bridge itself, the switch knows before it speaks, and the overlay carries nothing"""
    both_ways(mail, MAIL)
    silence(mail)
    assert office.port_of(mac) == "c1"
    assert migrate("mail", h1, h2) == "xenbr0"
    wait_for("the switch knows", lambda: office.port_of(mac) == "c2", 10)
    both_ways(mail, MAIL)
    h2.sim("reboot mail")
    wait_for("it runs again", lambda: h2.sim_guest("mail")["state"] == "running", 30)
    assert h2.sim_guest("mail")["bridge"] == "xenbr0"
    assert all(h.json("env", "show", "office")["counters"].get("tx_frames", 0) == 0 for h in (h1, h2))


@test
def host_without_the_lan():
    """the overlay carries the LAN there, each frame once"""
    silence(mail)
    assert migrate("mail", h2, h4) == own
    wait_for("the switch knows", lambda: office.port_of(mac) == f"c{carrier(h4).n}", 10)
    both_ways(mail, MAIL)
    wait_for("its carrier names it", lambda: lan(carrier(h4))["carries_for"] == ["host4"], 30)
    no_frame_twice()
    r = h1.violin("env", "remove", "office", "--yes", check=False)
    assert r.returncode == 1 and "would lose their LAN" in r.stderr, r.stderr


@test
def one_name_two_lans():
    """a guest keeps its own LAN on a host whose bridge of that name is another one, and the two stay apart"""
    assert migrate("mail", h4, h3) == own
    both_ways(mail, MAIL)
    both_ways(till, TILL, shop)
    assert not reaches(mail, shop.station) and not reaches(till, office.station) and not reaches(till, MAIL)
    lab.guest(h3, "twin", bridge="xenbr0", mac=h2.sim_guest("web")["mac"])  # no conflict, on another LAN
    r = h3.violin("migrate", "till", "host1", check=False)
    assert r.returncode == 1 and "xenbr0" in r.stderr, r.stderr
    wait_for("it is measured", lambda: "cpu_pct" in guest(h3, "twin"), 60)
    assert lab.where("twin") == [h3] and lab.where("web") == [h2] and not h3.json("env", "show", "office")["conflicts"]
    h3.sim("destroy twin")


@test
def the_other_lan_is_declared():
    """then its guests migrate, too, and keep it"""
    h3.violin("env", "create", "shop", "--bridge", "xenbr0")
    becomes(h1, "apart", "shop")
    assert migrate("till", h3, h1).startswith("vi-")
    both_ways(till, TILL, shop)
    assert not reaches(till, office.station)
    assert migrate("till", h1, h3) == "xenbr0"
    both_ways(till, TILL, shop)
    h3.violin("guest", "release", "till")
    remove(h3, "shop")
    assert lab.where("till") == [h3] and reaches(till, shop.station)


@test
def a_spare_takes_over():
    """when the carrier's cable is pulled, and when the carrier dies"""
    assert migrate("web", h2, h4) == own
    first = carrier(h3)
    second = h2 if first is h1 else h1
    office.ip("link", "set", f"c{first.n}", "down")
    wait_for("the spare carries it", lambda: carrier(h3) is second and carrier(h4) is second, 60)
    both_ways(mail, MAIL)
    office.ip("link", "set", f"c{first.n}", "up")
    silence(mail)
    second.link(False)
    second.stop(signal.SIGKILL)
    wait_for("the switch knows", lambda: office.port_of(mac) == f"c{first.n}", 60)
    both_ways(mail, MAIL)
    second.link(True)
    second.start()
    lab.wait_members(len(lab.hosts))  # Until then the others may send to it as to their former carrier.
    becomes(second, "direct")
    no_frame_twice()


@test
def hosts_that_disagree():
    """two carriers at once, because each far host has lost one of them: no frame goes round, or comes twice"""
    cuts = [("ip", "-n", a.ns, "route", "add", "blackhole", b.ip) for pair in ((h3, h1), (h4, h2), (h1, h2))
            for a, b in (pair, pair[::-1])]
    for cut in cuts:
        run(*cut)
    wait_for("each has its own", lambda: carrier(h3) is h2 and carrier(h4) is h1, 60)
    no_frame_twice()
    for cut in cuts:
        run(*cut[:4], "del", *cut[5:])
    lab.wait_members(4)
    no_frame_twice()


@test
def a_cable_joins_the_lans():
    """the host that got the LAN over the overlay has it itself now"""
    office.join(shop)
    becomes(h3, "direct")
    assert "carrier" not in lan(h3)
    both_ways(mail, MAIL)
    assert office.port_of(mac) == "patch"
    no_frame_twice()
    wait_for("its guests can migrate", lambda: guest(h3, "till")["movable"], 30)


@test
def the_cable_is_gone():
    """an old proof isn't enough for a migration"""
    office.ip("link", "del", "patch")
    r = h3.violin("migrate", "till", "host1", check=False, timeout=90)
    assert r.returncode == 1 and "doesn't answer on xenbr0" in r.stderr, r.stderr
    h3.violin("env", "detach", "office")
    becomes(h3, "overlay")
    both_ways(mail, MAIL)
    wait_for("till is left alone", lambda: "environment" not in guest(h3, "till"), 30)


@test
def another_name():
    """a host names its own bridge, and the environment goes without a trace in it"""
    assert migrate("web", h4, h1) == "xenbr0"
    office.bridge(h4, "br-office")
    h4.violin("env", "attach", "office", "br-office")
    becomes(h4, "direct")
    assert migrate("mail", h3, h4) == "br-office"
    both_ways(mail, MAIL)
    for name in "mail", "web":
        h1.violin("guest", "release", name)
    remove(h4, "office")
    for h in lab.hosts:
        wait_for("its interfaces are gone", lambda h=h: own[3:] not in run("ip", "-n", h.ns, "link").stdout, 60)
    both_ways(mail, MAIL)


@test
def removed_by_a_host_that_was_cut_off():
    """a guest on a host without the LAN keeps it"""
    h1.violin("env", "create", "again", "--bridge", "xenbr0")
    becomes(h2, "direct", "again")
    becomes(h3, "apart", "again")
    h1.link(False)  # so it doesn't hear of that guest, and the others do
    lab.guest(h2, "late", ip := "10.6.0.9", "xenbr0")
    assert migrate("late", h2, h3).startswith("vi-")
    both_ways(late := f"{lab.prefix}g-late", ip)
    wait_for("it knows", lambda: "host3" in h2.json("env", "show", "again")["hosts"], 30)
    wait_for("it gives up on the others",
             lambda: h1.violin("env", "remove", "again", "--yes", check=False).returncode == 0, 120)
    h1.link(True)
    wait_for("host2 keeps it", lambda: [w for w in h2.status()["warnings"] if "still need its LAN" in w], 120)
    both_ways(late, ip)
    h3.sim("destroy late")
    wait_for("it goes", lambda: not h2.json("env", "list") and not h3.json("env", "list"), 90)


with lab:
    main()
