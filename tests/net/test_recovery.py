#!/usr/bin/env python3
"""A site is lost and returns, as deploy/doc/recovery.md tells it. Then come the other ends of that story."""
import re
import shlex
import subprocess

import examples
import lost_site
from harness import main, needs, part, test
from lab import Lab, run, wait_for
from lost_site import GUESTS, MIB, awaits_choice, disk, federate, is_joined, power_off, start, warns, write
from mortal import events, running_on, stays
from stores import unchanged

SECTIONS = dict(text.split("\n", 1) for text in (examples.MANUAL / "recovery.md").read_text().split("\n## "))
lab = Lab(hosts=3, settings={"settle-time": 0, "evaluation-period": 1, "mode": "observe", "web-user": "daemon"})
h1, h2, h3 = lab.hosts
homes, at_point, diverged = {}, {}, {}


def shell(name, command):
    host = next(h for h in lab.hosts if h.name == name)
    done = run("sh", "-c", f"{host.program} -c {host.conf} {command.removeprefix('violin ')} 2>&1", check=False,
               timeout=300)
    return done.returncode, done.stdout


def follow(heading, between=lambda: None):
    """Types that section's commands, which must print what it shows."""
    assert (shown := examples.read(SECTIONS[heading]))
    for example in shown:
        status, output = examples.attempt(example, shell, {})
        assert example.holds(status, output), f"{example.command}: {status}\n{output}"
        between()


def violin(host, words):
    return host.order(*shlex.split(words)).stdout


def refused(host, words, says):
    status, output = shell(host.name, words)
    assert status == 1 and says in " ".join(output.split()), output


def metrics(host):
    get = ("import http.client; c = http.client.HTTPConnection('127.0.0.1:8080'); c.request('GET', '/metrics'); "
           "print(c.getresponse().read().decode())")
    return run("ip", "netns", "exec", host.ns, "/usr/bin/python3", "-c", get).stdout


def reaches(namespace, address):
    return not run("ip", "netns", "exec", lab.prefix + namespace, "ping", "-c1", "-W1", address, check=False).returncode


def create_shop(*options):
    lost_site.create_shop(h1, *options)
    homes.update({guest: lab.where(guest)[0] for guest in GUESTS})


def prepare():
    follow("Prepare", lambda: wait_for("venus has heard", lambda: h3.json("env", "show", "shop")["replicas_in"], 120))


def two_sites():
    """shop has a guest on each host of earth"""
    with open(f"{h3.dir}/sim/host.conf", "a") as hardware:
        hardware.write(f"netns={lab.prefix}r-\n")
    for guest in GUESTS:
        lab.namespaces.append(f"{lab.prefix}r-{guest}")
        run("ip", "netns", "add", lab.namespaces[-1])
    start(h1, "earth")
    start(h2)
    lab.wait_members(2, [h1, h2])
    create_shop("--spread")
    federate(h3, "venus")


part("first", two_sites)


@test
def replicas_have_an_age():
    violin(h1, "guest set shop-2 --start-order 1 --start-delay 2")
    violin(h1, "guest lock shop-1")
    violin(h1, "env migration shop --sharing off")  # or the image would explain why little is sent
    homes["shop-1"].sim("load shop-1 freezes=yes")
    at_point.update({guest: write(homes[guest], guest) for guest in GUESTS})
    prepare()
    follow("Watch the replicas' age")
    wait_for("hooks hear of it", lambda: GUESTS == {
        e["subject"] for e in h3.json("events") if e["kind"] == "replica" and "age_s" in e["numbers"]})
    lab.spawn(h3.ns, h3.program, "-c", h3.conf, "web", "--listen", "127.0.0.1:8080")
    wait_for("the metrics have it", lambda: 'violin_replica_age_seconds{guest="shop-1"' in metrics(h3), 60, 1)

    refused(h3, "env recover shop", f"shop-1 runs on {homes['shop-1'].name}.earth")
    refused(h1, "env recover shop", "has no replicas")
    refused(h1, "env recover shop --choose original", "no host has heard")
    assert not running_on(h3) and not warns(h3, "replica")


@test
@needs(replicas_have_an_age)
def the_site_is_lost():
    """the receiver warns, and recovers the guests in their order, even after its own restart"""
    diverged.update({guest: write(homes[guest], guest) for guest in GUESTS})
    power_off(h1, h2)
    h3.stop()
    h3.start()
    violin(h3, "env replicate shop --every 5s")
    wait_for("it warns", lambda: any("has missed a round" in text for text in h3.status()["warnings"]))
    wait_for("the metrics say so", lambda: re.search(r"violin_replica_late\{.*\} 1\n", metrics(h3)), 60, 1)
    violin(h3, "env replicate shop --every 15m")
    refused(h3, "env recover shop --check --before 2d", "no such point")
    with unchanged(h3):
        assert all(guest in violin(h3, "env recover shop --check") for guest in GUESTS)

    follow("Recover the environment")
    assert {guest: disk(h3, f"{guest}-xvda").read_bytes() for guest in GUESTS} == at_point
    assert int(h3.sim_guest("shop-2")["domid"]) < int(h3.sim_guest("shop-1")["domid"])
    for guest in GUESTS:
        run("ip", "-n", f"{lab.prefix}r-{guest}", "addr", "add", f"10.9.0.{guest[-1]}/24", "dev", "eth0")
        run("ip", "-n", f"{lab.prefix}r-{guest}", "link", "set", "eth0", "up")
    wait_for("they reach each other", lambda: reaches("r-shop-1", "10.9.0.2"))


@test
@needs(the_site_is_lost)
def the_site_returns():
    """if both copies run, they are kept apart, also after a restart of the receiver"""
    h3.stop()
    for host in lab.hosts:
        host.start()
    lab.guest(h1, "desk", "10.9.0.9", h1.json("env", "show", "shop")["bridge"], memory=64, used=32)
    follow("When the site returns")
    wait_for("all warn", lambda: all(awaits_choice(host) for host in lab.hosts))
    lost_site.start_originals(h1, h2)
    wait_for("venus has heard of both hosts", lambda: len(h3.json("env", "show", "shop")["hosts"]) == 3, 120)

    stays("they are apart", lambda: not reaches("g-desk", "10.9.0.1") and not reaches("g-desk", "10.9.0.2"), 1)
    refused(h3, "env recover shop --choose recovered", "only that domain chooses")
    assert running_on(h3) == GUESTS and not any(warns(h, "conflict") or warns(h, "mac") for h in lab.hosts)


@test
@needs(the_site_returns)
def the_operator_chooses():
    follow("Choose the copies that go on")
    assert running_on(h1) | running_on(h2) == {"desk"}
    wait_for("the Ethernet is one", lambda: reaches("g-desk", "10.9.0.1"))
    refused(h1, "env recover shop --choose original", "has decided")
    wait_for("none warns", lambda: not any(warns(host, "recovery") for host in lab.hosts))


@test
@needs(the_operator_chooses)
def the_guests_migrate_home():
    """each to its host, with only the changes; the diverged disks stay, and rounds go on"""
    def sent():
        return int(run("ip", "netns", "exec", h3.ns, "cat", "/sys/class/net/eth0/statistics/tx_bytes").stdout)

    latest = {guest: write(h3, guest) for guest in GUESTS}
    before = sent()
    follow("Bring the guests home")
    print(f"{(sent() - before) >> 10} KiB were sent for 8 MiB of disks")
    assert sent() - before < 2 * MIB
    for guest, host in homes.items():
        assert lab.where(guest) == [host]
        assert disk(host, f"{guest}-xvda").read_bytes() == latest[guest]
        assert disk(host, f"{guest}-xvda-diverged").read_bytes() == diverged[guest]
    wait_for("they reach each other", lambda: reaches("r-shop-1", "10.9.0.2"))

    h1.sim("destroy desk")
    wait_for("a round succeeds", lambda: violin(h3, "env replicate shop --now"))


part("unaware", two_sites)


@test
def a_choice_reaches_hosts_that_were_not_asked_yet():
    prepare()
    power_off(h1, h2)
    violin(h3, "env recover shop")
    h1.start()
    wait_for("host1 warns", lambda: awaits_choice(h1), 120)
    h3.stop()
    h2.start()
    lab.wait_members(2, [h1, h2])
    assert not h2.status()["recoveries"]

    assert h2.json("env", "recover", "shop", "--choose", "recovered")["hosts"] == 1
    assert [recovery["domain"] for recovery in h2.status()["recoveries"]] == ["venus"]
    refused(h2, "env recover shop --choose original", "host2 has decided")


def one_host_each():
    """host1 has both guests, and host3 their replicas"""
    start(h1, "earth")
    create_shop()
    federate(h3, "venus")
    prepare()


part("forced", one_host_each)


@test
def the_originals_are_chosen():
    violin(h3, "env recover shop --force")
    written = write(h3, "shop-1")
    wait_for("both warn", lambda: awaits_choice(h1) and awaits_choice(h3))
    violin(h1, "env recover shop --choose original")
    wait_for("the recovered guests have yielded", lambda: len(re.findall("has yielded", str(events(h3)))) == 2)
    assert running_on(h1) == GUESTS and not running_on(h3)
    assert disk(h3, "shop-1-xvda-diverged").read_bytes() == written


@test
@needs(the_originals_are_chosen)
def the_home_yields_to_its_recoverer():
    """but not after the permission was withdrawn; without space, the disk is set aside"""
    follow("Let the home yield by itself")
    assert h1.json("env", "show", "shop")["recovery_by"] == ["venus"]
    violin(h1, "env deny shop venus --recover")
    written = write(h1, "shop-1")
    h1.set_pool(10)
    violin(h3, "env recover shop --force --only shop-1")
    wait_for("the home warns", lambda: awaits_choice(h1))
    assert running_on(h1) == GUESTS

    follow("Let the home yield by itself")
    wait_for("it has yielded", lambda: running_on(h1) == {"shop-2"} and is_joined(h3))
    (aside,) = [d["name"] for d in h1.json("disk", "list")["disks"] if d["name"].startswith("shop-1")]
    assert "-old-" in aside and disk(h1, aside).read_bytes() == written and running_on(h3) == {"shop-1"}


def replicate_once(receiver, domain):
    violin(h1, f"env allow shop {domain} --recover")
    wait_for("it has heard", lambda: receiver.json("env", "show", "shop")["recovery_by"], 120)
    violin(receiver, "env replicate shop --now")
    violin(receiver, "env replicate shop --stop")


def move_to_other(host, guest):
    def edit():
        done = subprocess.run([host.program, "-c", host.conf, "guest", "edit", guest], input=text, capture_output=True,
                              text=True, timeout=300)
        return "try again" not in done.stderr and done

    text = violin(host, f"guest edit {guest} --print").replace("bridge=shop", "bridge=other")
    return wait_for("the edit is judged", edit)


part("changed")


@test
def originals_are_known_by_their_identity():
    """a namesake is none; one in another environment is, on a host that never took part, and yields only by choice"""
    start(h1, "earth")
    create_shop()
    violin(h1, "guest clone shop-2 web --env shop")
    violin(h1, "guest start web")
    federate(h3, "venus")
    replicate_once(h3, "venus")
    start(h2)

    violin(h1, "env create other")
    for guest in *GUESTS, "web":
        violin(h1, f"guest stop {guest}")
    violin(h1, "guest remove shop-1 --yes")
    lab.guest(h1, "shop-1", bridge=h1.json("env", "show", "shop")["bridge"], memory=64)
    move_to_other(h1, "web").check_returncode()
    violin(h1, "guest start web")
    wait_for("it has migrated", lambda: not shell(h1.name, "migrate web host2")[0])

    violin(h3, "env recover shop")
    wait_for("both warn", lambda: awaits_choice(h2) and awaits_choice(h3), 120)
    assert running_on(h2) == {"web"}
    violin(h1, "env recover shop --choose recovered")
    wait_for("it has yielded", lambda: not running_on(h2) and is_joined(h3))
    assert running_on(h1) == {"shop-1"} and running_on(h3) == GUESTS | {"web"}


part("twice")


@test
def two_receivers_recover_one_guest():
    """they don't know each other, so the home tells them"""
    start(h1, "earth")
    create_shop()
    for receiver, domain in (h2, "mars"), (h3, "venus"):
        federate(receiver, domain)
        replicate_once(receiver, domain)

    violin(h2, "env recover shop --force --only shop-1")
    wait_for("the original has yielded", lambda: running_on(h1) == {"shop-2"} and is_joined(h2))
    violin(h3, "env recover shop --only shop-1")
    for host in h1, h3:
        wait_for(f"{host.name} warns", lambda: "remove one copy" in str(host.status()["warnings"]), 120)
    assert not is_joined(h3)

    violin(h3, "guest stop shop-1@earth")
    violin(h3, "guest remove shop-1@earth --yes")
    wait_for("the other goes on", lambda: is_joined(h2) and not warns(h3, "recovery"))
    assert running_on(h2) == {"shop-1"}


part("member")


@test
def a_member_recovers():
    """a returning host keeps its guests until the choice, also one of `xl` that has another UUID by then"""
    def xl_create():
        lab.guest(h1, "mail", bridge=h1.json("env", "show", "shop")["bridge"], memory=64, disk="spool", writes=0)
        wait_for("it is known", lambda: any(g["name"] == "mail" and g["movable"] for g in h1.json("guests")))

    start(h1, "earth")
    create_shop()
    violin(h1, "disk create spool 1M")
    xl_create()
    start(h2)
    h1.learns(h2, "operate")
    wait_for("host2 knows shop", lambda: h2.json("env", "show", "shop")["hosts"])
    violin(h2, "env replicate shop --every 15m --now")
    h1.sim("destroy mail")
    wait_for("it has ended", lambda: running_on(h1) == GUESTS)
    xl_create()
    violin(h2, "env replicate shop --now")
    assert [g["points"] for g in h2.json("env", "replicas")["environments"][0]["guests"]] == [2, 2, 2]
    violin(h2, "env replicate shop --stop")
    power_off(h1)
    violin(h2, "env recover shop")
    assert running_on(h2) == GUESTS | {"mail"}
    refused(h2, "guest rename mail post", "its original may still exist")
    violin(h2, "env create other")
    assert "its original may still exist" in move_to_other(h2, "mail").stderr

    h1.start()
    xl_create()
    wait_for("both warn", lambda: awaits_choice(h1) and awaits_choice(h2))
    refused(h2, "migrate shop-1 host1 --force", "kept apart")
    violin(h2, "env recover shop --choose recovered")
    wait_for("all have yielded", lambda: is_joined(h2) and not running_on(h1))
    for guest in "shop-1", "mail":
        violin(h2, f"migrate {guest} host1 --force")
    assert running_on(h1) == {"shop-1", "mail"} and disk(h1, "spool-diverged").exists()

    wait_for("they have left", lambda: running_on(h2) == {"shop-2"})
    refused(h2, "env recover shop --force", "shop-1: it was recovered already")
    assert running_on(h2) == {"shop-2"}


if __name__ == "__main__":
    main()
