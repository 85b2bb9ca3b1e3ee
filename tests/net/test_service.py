#!/usr/bin/env python3
"""The peer as a service: what systemd hears of it, settings that change while it runs, and the journal's priorities. The test
stands in for systemd and the journal."""
import json, os, re, signal, socket, subprocess, sys, threading, time

from harness import main, test
from lab import Lab, wait_for

lab = Lab(hosts=1, settings={"mode": "observe"})
host = lab.hosts[0]
host.violin("init", "--domain", "lab", "--host", host.name)
heard = []  # of systemd
systemd = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
systemd.bind(os.path.join(lab.dir, "notify"))


def listen():
    while True:
        heard.append(systemd.recv(2000).decode())


threading.Thread(target=listen, daemon=True).start()


def hears(pattern):
    """What systemd has heard so far that fits."""
    return [t for t in heard if re.search(pattern, t)]


def begin(**env):
    """Starts `violin peer` as systemd does, but waits for nothing."""
    heard.clear()
    log = open(os.path.join(host.dir, "log"), "w")
    host.proc = subprocess.Popen(["ip", "netns", "exec", host.ns, host.program, "-c", host.conf, "peer"], stdin=subprocess.DEVNULL,
                                 stdout=log, stderr=log, start_new_session=True,
                                 env={**os.environ, "NOTIFY_SOCKET": os.path.join(lab.dir, "notify"), **env})


def log():
    return open(os.path.join(host.dir, "log")).read()


def supervisor():
    return next(p for p in host.pids() if open(f"/proc/{p}/cmdline").read().split("\0")[-2] == "peer")


def configure(**settings):
    """Each takes the place of the line that the file has for it."""
    new = {k.replace("_", "-"): v for k, v in settings.items()}
    with open(host.conf) as f:
        others = [line for line in f if line.split(" = ")[0] not in new]
    with open(host.conf, "w") as f:
        f.writelines(others + [f"{k} = {v}\n" for k, v in new.items()])


@test
def a_taken_port_ends_it():
    """The unit fails with the reason, instead of seeming to run."""
    taken = lab.spawn(host.ns, sys.executable, "-c",
                      "import socket, time; s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind(('', 7411)); time.sleep(600)")
    wait_for("the port is taken", lambda: ":7411" in subprocess.run(["ip", "netns", "exec", host.ns, "ss", "-lun"], capture_output=True, text=True).stdout)
    begin()
    assert host.proc.wait(60) == 1
    taken.kill()
    wait_for("systemd hears the reason", lambda: hears("^STATUS=.*port 7411.*in use"), 20)
    assert not hears("READY"), heard


@test
def ready_when_it_answers():
    """The first command after READY is answered, and systemd hears how the peer is."""
    begin(WATCHDOG_USEC="2000000")
    wait_for("READY", lambda: hears("^READY=1$"))
    assert host.violin("status").returncode == 0
    wait_for("a line for systemctl status", lambda: hears("^STATUS=host1 of lab: mode observe, 1 host"))


@test
def a_loop_that_stands_still_is_silent():
    """systemd hears nothing more of a peer whose main loop stands still, and restarts it."""
    wait_for("signs of life", lambda: hears("^WATCHDOG=1$"))
    peer = host.pid_of("peer-child")
    os.kill(peer, signal.SIGSTOP)
    time.sleep(0.6)  # what was under way
    heard.clear()
    time.sleep(1.5)
    assert not hears("WATCHDOG"), heard
    os.kill(peer, signal.SIGCONT)
    wait_for("signs of life", lambda: hears("^WATCHDOG=1$"))


@test
def settings_change_while_it_runs():
    """`config reload` and SIGHUP apply what can change, and name what can't."""
    before = host.pid_of("peer-child")
    configure(mode="auto", migration_bandwidth=50, port=7500, web_names='{"a"}')
    answer = json.loads(host.violin("config", "reload", "--json").stdout)
    assert answer == {"applied": ["migration-bandwidth", "mode"], "needs_restart": ["port"], "needs_web_restart": ["web-names"],
                      "changed": True}, answer
    status = host.json("status")
    assert status["mode"] == "auto" and any("`port`" in w for w in status["warnings"]), status
    assert "after `systemctl restart violin`: port" in host.violin("config", "reload").stdout
    # What a command has set since stays, unless the file says something new.
    host.violin("mode", "observe")
    configure(port=7411, pinned='{"a"}')
    os.kill(supervisor(), signal.SIGHUP)
    wait_for("`pinned` is applied", lambda: "in force for `pinned`" in log())
    status = host.json("status")
    assert status["mode"] == "observe" and not status["warnings"], status
    configure(cooldown="010")
    host.violin("config", "reload")
    assert any("`010` is read as 10" in w for w in host.json("status")["warnings"])
    configure(cooldown="10")
    host.violin("config", "reload")
    assert not host.json("status")["warnings"]
    assert host.pid_of("peer-child") == before


@test
def a_mistake_changes_nothing():
    """The answer names the line, and the old settings hold. The file needs to be readable by root alone."""
    os.chmod(host.conf, 0o600)
    good = open(host.conf).read()
    configure(cooldown=7, mode="autom")
    r = host.violin("-s", host.socket, "config", "reload", check=False)
    open(host.conf, "w").write(good)
    assert r.returncode and "autom" in r.stdout + r.stderr, r
    assert host.violin("config", "reload").stdout == "nothing has changed\n"


@test
def the_journal_gets_priorities():
    """A line's priority stands before it, if the log goes to the journal."""
    host.stop()
    path = os.path.join(host.dir, "log")
    st = os.stat(path)
    begin(JOURNAL_STREAM=f"{st.st_dev}:{st.st_ino}")
    wait_for("READY", lambda: hears("^READY=1$"))
    os.kill(host.pid_of("peer-child"), signal.SIGKILL)
    wait_for("it has died", lambda: "died of signal 9" in log())
    assert re.search("^<6>started: ", log(), re.M) and re.search("^<4>supervisor: the peer died", log(), re.M), log()
    wait_for("it answers again", host.status)


if __name__ == "__main__":
    main()
