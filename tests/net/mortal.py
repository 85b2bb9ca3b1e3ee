"""mortal.py: kills a lab's hosts, and looks at those that can't answer."""
import glob, os, signal, time

from lab import wait_for


def guests_of(h):
    """By name, from the simulated hypervisor's files, which are there without its agent."""
    found = {}
    for path in glob.glob(os.path.join(h.dir, "sim", "guests", "*-????????????")):
        try:
            with open(path) as f:
                words = dict(w.split("=", 1) for w in f.read().split())
            found[words["name"]] = words
        except FileNotFoundError:
            pass
    return found


def running_on(h):
    return {name for name, g in guests_of(h).items() if g["state"] == "running"}


def events(h):
    with open(os.path.join(h.dir, "log"), errors="replace") as f:
        return f.read().splitlines()


def signal_each(pids, sig):
    for p in pids:
        try:
            os.kill(p, sig)
        except ProcessLookupError:
            pass


def signal_all(h, sig):
    signal_each(h.pids(), sig)


def has_ended(pid):
    """With all of its threads: until then its ports and locks are taken."""
    try:
        with open(f"/proc/{pid}/status") as f:
            status = f.read()
    except (FileNotFoundError, ProcessLookupError):
        return True
    return "State:\tZ" in status and "Threads:\t1\n" in status


def kill(*hosts):
    """All processes at once, since who sees another die says good-bye. A host's guests run on until its watchdog resets it."""
    signal_each([p for h in hosts for p in h.pids()], signal.SIGSTOP)
    pids = [p for h in hosts for p in h.pids()]
    signal_each(pids, signal.SIGKILL)
    for h in hosts:
        h.stop()
    wait_for("the killed processes have ended", lambda: all(map(has_ended, pids)))


def cut_power(h):
    kill(h)
    for pattern in "guests/*", "boot*", "watchdog", "disks/*.held":
        for path in glob.glob(f"{h.dir}/sim/{pattern}"):
            os.unlink(path)


def stays(what, state, seconds):
    for _ in range(2 * seconds):
        assert state(), what
        time.sleep(0.5)
