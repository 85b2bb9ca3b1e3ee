"""mortal.py: kills a lab's hosts, and looks at those that can't answer."""
import glob, os, signal, time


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


def signal_all(h, sig):
    for p in h.pids():
        try:
            os.kill(p, sig)
        except ProcessLookupError:
            pass


def kill(h):
    """Its guests run on until its watchdog resets it."""
    signal_all(h, signal.SIGSTOP)
    signal_all(h, signal.SIGKILL)
    h.stop()


def stays(what, state, seconds):
    for _ in range(2 * seconds):
        assert state(), what
        time.sleep(0.5)
