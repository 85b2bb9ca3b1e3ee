#!/usr/bin/env python3
"""`violin doctor` finds nothing on a sound host, and each cause that is made here; `violin status --check` has its status."""
import json, os, re, shlex, sys

from harness import main, test
from lab import Lab, run, wait_for
from mortal import kill

lab = Lab(hosts=3, settings={"mode": "observe", "hooks-dir": "/nonexistent"})
lab.form()
h1, h2, h3 = lab.hosts
RIGHT = {**os.environ, "VIOLIN_CLOCK": "0"}  # the clock of the machine that runs this test is nobody's business


def doctor(h=h1, conf=None, before="true"):
    """Its findings by name, and what it could not check. `before`: shell commands, whose mounts only the doctor sees."""
    r = run("ip", "netns", "exec", h.ns, "sh", "-c", f"{before} && exec {shlex.join([h.program, '-c', conf or h.conf, 'doctor', '--json'])}",
            check=False, env=RIGHT)
    assert r.returncode in (0, 1) and not r.stderr, r
    answer = json.loads(r.stdout)
    assert r.returncode == (1 if answer["findings"] else 0), r
    for f in answer["findings"]:
        assert f["what"] and f["effect"] and f["remedy"], f
    return {f["check"]: f for f in answer["findings"]}, answer["unchecked"]


def finds(check, words, **how):
    """Of these, and only that."""
    found, _ = doctor(**how)
    assert list(found) == [check] and words in found[check]["what"], (check, words, found)
    return found[check]


def check(h=h1):
    r = h.violin("status", "--check", check=False)
    assert r.stdout.count("\n") == 1 and not r.stderr, r
    return r.returncode, r.stdout


def other_conf(name, *lines):
    """The settings of host1 with others instead."""
    path, keys = os.path.join(h1.dir, name), [l.split()[0] for l in lines]
    with open(path, "w") as f:
        f.write("".join(l for l in open(h1.conf) if l.split()[0] not in keys) + "".join(l + "\n" for l in lines))
    return path


def nft(text, h=h1):
    run("ip", "netns", "exec", h.ns, "nft", "-f", "-", input=text)


@test
def sound():
    """nothing is found, and the monitoring system gets OK with figures"""
    assert "`violin authority export FILE`" in finds("keys", "only key")["remedy"]
    saved = os.path.join(lab.dir, "authority.key")
    h1.violin("authority", "export", saved, input="a long passphrase\n")
    os.truncate(os.path.join(h1.dir, "state", "authority"), 10)
    assert "`violin authority import FILE`" in finds("keys", "is damaged")["remedy"]
    h1.violin("authority", "import", saved, input="a long passphrase\n")
    for h in lab.hosts:
        found, unchecked = doctor(h)
        assert not found, found
        assert not [u for u in unchecked if "module" not in u], unchecked
    text = run("ip", "netns", "exec", h1.ns, h1.program, "-c", h1.conf, "doctor", env=RIGHT).stdout
    assert "this host is sound" in text, text
    status, line = check()
    assert status == 0 and re.match(r"VIOLIN OK - host1 in lab: 3 members alive, 0 guests here \| members=3;;;0 ", line), line


@test
def fits_the_terminal():
    """only a command may be longer than a line, because it must stay whole"""
    conf = other_conf("wordy.conf", f'state-dir = "{lab.dir}/missing"')
    typed = shlex.join([h1.program, "-c", conf, "doctor"])
    whole = run("sh", "-c", typed, check=False, env=RIGHT).stdout
    lines = run("script", "-qec", f"stty cols 50; {typed}", "/dev/null", check=False, env=RIGHT, input="").stdout.splitlines()

    assert max(map(len, whole.splitlines())) > 50 and " ".join(lines).split() == whole.split(), (whole, lines)
    assert all(len(line) <= 50 or "`" in line for line in lines), lines
    assert all(line.count("`") % 2 == 0 for line in lines), lines


@test
def may_not_ask():
    """who may not use the control socket hears that, and not that the peer is down"""
    def powerless(*words):
        return run("setpriv", "--bounding-set=-all", "--inh-caps=-all", "--clear-groups", h1.program, "-c", h1.conf, *words, check=False)
    r = powerless("status", "--check")
    assert r.returncode == 3 and r.stdout.startswith("VIOLIN UNKNOWN") and "may not be used" in r.stdout, r
    assert "what the running peer warns of: use root" in powerless("doctor").stdout


@test
def port_is_closed():
    """a packet filter on this host lets members' connections pass that it knows, but no new ones"""
    nft("table inet own { chain in { type filter hook input priority 0; tcp dport 7411 drop; }\n }")
    finds("port", "TCP port 7411 of this host is closed for host")
    nft("flush chain inet own in\nadd rule inet own in udp dport 7411 udp sport != 7411 drop")
    finds("port", "UDP port 7411 of this host is closed for host")
    nft("delete table inet own")


@test
def settings_and_disk():
    """names that aren't found, a setting that doesn't fit, a full disk, an MTU of its own"""
    seed = open(os.path.join(h2.dir, "state", "seeds")).readline().split("@")[0]
    finds("names", "no-such-host.invalid", conf=other_conf("names.conf", f'seeds = {{"{seed}@no-such-host.invalid:7411"}}'))
    conf = os.path.join(h1.dir, "wrong.conf")
    with open(conf, "w") as f:
        f.write("prot = 7411\n")  # and no socket that could be asked
    for path in (conf, conf + ".missing"):
        r = run("ip", "netns", "exec", h1.ns, h1.program, "-c", path, "status", "--check", check=False)
        assert r.returncode == 3 and r.stdout.startswith(f"VIOLIN UNKNOWN - {path}:") and not r.stderr, r
    finds("settings", "no-such-bridge", conf=other_conf("bridge.conf", 'outside-bridge = "no-such-bridge"'))
    r = run("ip", "netns", "exec", h1.ns, h1.program, "-c", other_conf("typo.conf", "prot = 7411"), "-s", h1.socket, "doctor", check=False)
    assert r.returncode == 1 and "did you mean `port`" in r.stdout, r
    finds("disk", "MiB are free", before=f"mount -t tmpfs -o size=1m,mode=755 none {h1.dir}/state")
    finds("mtu", "`overlay-mtu` is 9000 here", conf=other_conf("mtu.conf", "overlay-mtu = 9000"))


@test
def clock_is_wrong():
    """the clock of one host differs from those of the others, which it is told, and they are, too"""
    h3.stop()
    h3.clock = 100
    h3.start()
    lab.wait_members(3)
    finds("clock", "the clock of host3 is ahead of this one, by up to 100 s")
    found, _ = doctor(h3)
    assert "this host's clock is ahead of those of host" in found["clock"]["what"], found
    h3.stop()
    h3.clock = 0
    h3.start()
    lab.wait_members(3)


@test
def way_is_narrow():
    """a switch between the hosts carries smaller packets than the interface"""
    run("ip", "-n", lab.under, "link", "set", "p1", "mtu", 1400)
    bridge = h1.json("env", "create", "physics")["bridge"]
    wait_for("host2 knows it", lambda: h2.json("env", "list"), 30)
    lab.guest(h1, "g1", "10.6.0.1", bridge)
    lab.guest(h2, "g2", "10.6.0.2", bridge)

    def narrow():
        run("ip", "netns", "exec", f"{lab.prefix}g-g1", "ping", "-n", "-c", "1", "-W", "1", "10.6.0.2", check=False)
        return doctor()[0].get("mtu")
    found = wait_for("it is found", narrow, 40)
    assert re.search(r"eth0 has an MTU of 1500, but only packets up to 1(39|40)\d bytes reach host2", found["what"]), found
    run("ip", "-n", lab.under, "link", "set", "p1", "mtu", 1500)


@test
def bridges_are_filtered():
    """what the peer warns of is found in the same words, and the monitoring system is told"""
    run("ip", "netns", "exec", h2.ns, "sysctl", "-qw", "net.bridge.bridge-nf-call-iptables=1")
    nft("table ip filter { chain FORWARD { type filter hook forward priority filter; policy drop; }\n }", h2)
    warnings = wait_for("a warning", lambda: h2.status()["warnings"], 40)
    assert doctor(h2)[0]["devices"]["what"] == warnings[0]
    status, line = check(h2)
    assert status == 2 and line.startswith("VIOLIN CRITICAL - this host's packet filter"), line
    assert line.count("|") == 1, line
    nft("delete table ip filter", h2)


@test
def peer_is_down():
    """without a peer the doctor finds out why, and says what it can't check"""
    kill(h1)
    found, unchecked = doctor()
    assert list(found) == ["peer"] and found["peer"]["critical"], found
    assert any("only the running peer" in u for u in unchecked), unchecked
    status, line = check()
    assert status == 2 and "the peer doesn't run" in line, line
    other = lab.spawn(h1.ns, sys.executable, "-c", "import socket, time; s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM);"
                      "s.bind(('0.0.0.0', 7411)); time.sleep(99)")
    wait_for("the port is found taken", lambda: "7411" in doctor()[0].get("port", {"what": ""})["what"], 20)
    other.kill()
    os.makedirs(os.path.join(h1.dir, "new"))
    finds("domain", "in no domain yet", conf=other_conf("new.conf", f'state-dir = "{h1.dir}/new"'))
    line = wait_for("the others miss it", lambda: (l := check(h3)[1]) and "member(s) dead" in l and l, 60)
    assert line.startswith("VIOLIN WARNING - "), line


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
