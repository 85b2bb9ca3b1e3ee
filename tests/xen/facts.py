"""facts.py: what the checks on real Xen share: facts with figures and their report, waiting for a state, asking hosts.

A program's facts run in the order in which they stand there. Each returns its figures; one that fails doesn't keep
the next from being tried, except the first and others that all the rest needs.

A fact with @follows(other) finds the hosts as the other has left them, whatever ran in between, and so can run alone.
Any other one that is named alone runs after the first fact, and after those that it @needs."""
import contextlib, importlib, inspect, json, os, re, sys, time, traceback

from saved import Saved

facts, report = [], []
kept = []  # entries of an earlier report, which stay unless their facts are played again
began = time.monotonic()


def fact(f):
    facts.append(f)
    return f


def follows(earlier):
    """earlier: a fact; None for hosts that have never run."""
    def mark(f):
        f.earlier, f.source = earlier, inspect.getsource(f)  # read now: its file may be edited while it runs
        return f
    return mark


def needs(*earlier):
    """For facts that can't start from saved hosts, since the program itself remembers what the earlier ones did."""
    def mark(f):
        f.needs = earlier
        return f
    return mark


def chosen(names):
    """The names of these facts, and of all that they need."""
    found = set(names)
    for f in reversed(facts):
        if f.__name__ in found and not hasattr(f, "earlier"):
            found |= {other.__name__ for other in (facts[0], *getattr(f, "needs", ()))}
    return found


PATIENCE = 2  # emulation is several times slower on some machines than on others


def wait_for(what, probe, seconds=300, every=2.0):
    """What probe answers once it is true. Bounds are generous: the machine may be busy. Asking takes an emulated host's CPU from
    the work that is waited for, so a slow answer is followed by a longer rest."""
    seconds *= PATIENCE
    end = time.monotonic() + seconds
    error = ""
    while True:
        asked = time.monotonic()
        try:
            r = probe()
        except RuntimeError as e:  # a peer that was killed does not answer until it is there again
            r, error = None, f" ({e})"
        if r:
            return r
        if time.monotonic() > end:
            raise AssertionError(f"{what}: not within {seconds} s{error}")
        time.sleep(every * min(max(1, 2 * (time.monotonic() - asked)), 10))


# ---- one host -----------------------------------------------------------------------------------

def guest(host, name):
    return next((g for g in host.json("guests") if g["name"] == name), None)


def bridge(host, environment):
    return next(e["bridge"] for e in host.json("env list") if e["name"] == environment)


def booted(host, name):
    """It has reported since it was started there."""
    wait_for(f"{name} reports", lambda: "report_age_s" in (guest(host, name) or {}), 900)


def state_of(host, name):
    """running, paused, … as the hypervisor has it, or None."""
    for line in host.sh("xl list").splitlines()[1:]:
        w = line.split()
        if w and w[0].partition("@")[0] in (name, name + "--incoming"):
            flags = w[4]
            return "suspended" if "s" in flags else "paused" if "p" in flags else "running"
    return None


def events(host, kind, subject, after=0):
    return [e for e in host.json("events --limit 1000") if e["kind"] == kind and e.get("subject") == subject and e["seq"] > after]


def last_seq(host):
    e = host.json("events --limit 1")
    return e[-1]["seq"] if e else 0


def reported(host, name):
    g = guest(host, name)
    return g if g and g["state"] == "running" and g.get("report_age_s", 99) < 15 else None


def alive_inside(host, name):
    """The guest answers: it isn't only listed as running."""
    mark = f"alive-{time.monotonic_ns()}"
    host.type(name, f"echo {mark[:5]}''{mark[5:]}")
    wait_for(f"{name} answers on {host.name}", lambda: mark in host.guest_log(name), 120)


def one_against_four(host, env_of_one, env_of_four):
    """Starts the busy guests `one` and `four`, with so many vCPUs and equal shares. Each gets what `explain` names."""
    vcpus = {"one": 1, "four": 4}
    for name, env in (("four", env_of_four), ("one", env_of_one)):
        host.create(name, bridge(host, env), f"00:16:3e:09:01:0{vcpus[name]}", 128, 128, "report=no", vcpus=vcpus[name], weight=300)
        wait_for("it has booted", lambda: "DOMU-UP" in host.guest_log(name), 900)
    idle = wait_for("idle guests want little", lambda: [d for d in [sum(guest(host, g).get("demand_pct", 99) for g in vcpus)] if d < 30])[0]
    for name, n in vcpus.items():
        host.type(name, "(while :; do :; done) & " * n)
    wait_for("dom0 sees what they want", lambda: all(guest(host, g).get("demand_pct", 0) > 93 * n for g, n in vcpus.items()))

    def as_named():
        lines = [line.split() for line in host.sh("xl list; sleep 30; xl list").splitlines()]
        times = {g: [float(w[-1]) for w in lines if w[0] == g] for g in vcpus}
        used = {g: t[1] - t[0] for g, t in times.items()}
        got = 100 * used["one"] / sum(used.values())
        entitled = {g: host.json(f"explain {g}")["numbers"]["cpu_entitlement_pct"] for g in vcpus}
        named = 100 * entitled["one"] / sum(entitled.values())  # of what dom0 leaves
        if abs(got - named) > 7 or abs(named - 50) > 1:
            raise RuntimeError(f"it gets {got:.0f} %, and explain names {named:.0f} %")
        return {"one_gets_pct": round(got, 1), "one_named_pct": round(named, 1), "guests_cpu_s": round(sum(used.values()), 1)}
    return {**wait_for("they get their shares", as_named, 300), "idle_demand_pct": round(idle, 1)}


# ---- several ------------------------------------------------------------------------------------

def running(hosts, name):
    return [h.name for h in hosts if h.up and state_of(h, name) == "running"]


def copies(hosts, name):
    return [h.name for h in hosts if h.up and state_of(h, name)]


def settled(hosts):
    return all(h.json("status")["handovers"]["active"] == 0 for h in hosts)


def know_each_other(hosts, seconds=120):
    """Every one of a domain's hosts sees all of them alive, and their loads."""
    def known(h):
        members = h.json("members")
        return [m["state"] for m in members] == ["alive"] * len(hosts) and all("memory_free_mib" in m for m in members)

    for h in hosts:
        wait_for(f"{h.name} knows all {len(hosts)}", lambda h=h: known(h), seconds)


def found(first, *others):
    """Hosts that are configured become a domain."""
    first.violin("init --domain lab")
    first.start()
    for h in others:
        h.violin("join " + first.json("invite")["token"])
        h.start()
    know_each_other((first, *others), 240)


def card(host):
    return host.json("federate --card")["card"]


def federated(hosts, name):
    return all(any(x["domain"] == name and x["state"] == "federated" for x in h.json("domains")["domains"]) for h in hosts)


def xl_migrate(source, target, name):
    """As an operator does it by hand, without ssh's encryption."""
    port = 8002
    target.sh(f"(setsid socat TCP-LISTEN:{port},reuseaddr EXEC:'xl migrate-receive' >/root/receive.log 2>&1 &) </dev/null >/dev/null 2>&1; sleep 1")
    source.sh(f"xl migrate -s '' {name} 'socat - TCP:{target.ip}:{port}' >/root/migrate.log 2>&1 || {{ cat /root/migrate.log; exit 1; }}", timeout=900)


class Talk:
    """A connection of talk.c between two guests, as the server hears it: one that stays where it is, so that its clock goes on."""

    def __init__(self, hosts, server, at, speaker, port):
        self.hosts, self.server, self.at, self.speaker, self.port = hosts, server, at, speaker, port

    def said(self):
        return re.findall(rf"^{self.port}: (.*)", self.at.guest_log(self.server), re.M)

    def heard(self):
        """What the server said, once a second: (messages, longest silence, datagrams, longest silence; ms)."""
        return [tuple(map(int, m.groups())) for line in self.said() if (m := re.match(r"heard (\d+) (\d+) (\d+) (\d+)", line))]

    def connected(self):
        """How often the speaker began anew, as it does when it reboots."""
        return sum("connected" in line for line in self.said())

    def flows(self, seconds=300):
        lines = len(self.heard())

        def more():
            later = [n for n, *_ in self.heard()[lines:]]
            return len(later) > 2 and later[-1] > later[-3]
        wait_for("the connection goes on", more, seconds)

    def measure(self, move, done):
        """Moves the speaker: how long that took, and how long nothing came over the same connection."""
        lines, connected, began = len(self.heard()), self.connected(), time.monotonic()
        move()
        whole = time.monotonic() - began
        wait_for(f"{self.speaker} runs", done)
        self.flows()
        during = self.heard()[lines:]
        assert self.connected() == connected, "it connected again"
        assert not any("TALK-BROKEN" in h.guest_log(self.speaker) for h in self.hosts if h.up), "the connection broke"
        return {"whole_s": round(whole, 1), "pause_s": max(u for _, _, _, u in during) / 1000,
                "connection_longest_gap_s": max(t for _, t, _, _ in during) / 1000}


# ---- running them, and the report ---------------------------------------------------------------

def write_report(path):
    played = {entry["name"] for entry in report}
    entries = [entry for entry in kept if entry["name"] not in played] + report
    with open(path, "w") as f:
        json.dump({"duration_s": round(time.monotonic() - began, 1), "facts": entries}, f, indent=1)
        f.write("\n")


def dump(lab):
    """What is known about a failure: the hosts' logs."""
    for h in lab.hosts:
        if h.up:
            try:
                print(f"---- {h.name}\n" + h.sh("xl list; violin handover list; violin env moves; violin env jobs; "
                                                "tail -n 60 /var/log/violin.log || journalctl -n 60 -u 'violin*'; "
                                                "tail -n 20 /var/log/xen/xen-hotplug.log",
                                                check=False, timeout=120))
            except Exception as e:  # a host that doesn't answer must not hide the failure
                print(f"---- {h.name}: {e}")


class Scenes:
    """The hosts as facts have left them: saved for those facts that others follow."""

    def __init__(self, lab, resumed):
        self.lab, self.resumed, self.last = lab, resumed, None

    def saved(self, f):
        chain, e = [], f
        while e:
            chain.append(e.source)
            e = e.earlier
        return Saved(os.path.join(self.lab.run, "saved", f.__name__), chain)

    def loads(self, f):
        """Whether the hosts now are as f has left them."""
        hosts = self.saved(f).hosts(self.lab.hosts)
        try:
            self.saved(f).start(hosts)
        except (ConnectionError, RuntimeError) as e:
            print(f"      the hosts that {f.__name__} has saved can't be loaded: {e}", flush=True)
            self.lab.reset()
            return False
        return bool(hosts)

    def enter(self, f):
        """Brings the hosts to where f begins; plays the facts before it that have never been saved."""
        earlier, last, self.last = f.earlier, self.last, None
        if earlier and earlier is last:
            return
        self.lab.reset()
        if earlier and self.loads(earlier):
            self.resumed()
        elif earlier:
            print(f"      {f.__name__} follows {earlier.__name__}, which runs first", flush=True)
            self.enter(earlier)
            earlier()
            self.leave(earlier)
        self.last = None

    def leave(self, f):
        if any(getattr(other, "earlier", None) is f for other in facts):
            self.saved(f).save([h for h in self.lab.hosts if h.up])
        self.last = f


def play(f, scenes):
    """One entry of the report."""
    start = time.monotonic()
    entry = {"name": f.__name__, "what": f.__doc__.splitlines()[0], "ok": False}
    try:
        if hasattr(f, "earlier"):
            scenes.enter(f)
            entry["began_after_s"] = round(time.monotonic() - start, 1)
        entry.update(f() or {})
        scenes.leave(f)
        entry["ok"] = True
    except Exception as e:  # a failed fact must not keep the next from being tried
        entry["why"] = f"{type(e).__name__}: {e}"
        print(traceback.format_exc())
        dump(scenes.lab)
    return {**entry, "took_s": round(time.monotonic() - start, 1)}


def note_of(file, name):
    """Where `make check-xen-all` keeps the entry of a fact that has passed; None in any other run."""
    return os.path.join(os.environ["XEN_PASSED"], f"{file}.{name}") if "XEN_PASSED" in os.environ else None


def resume(file, wanted):
    """The names of the facts that are still to be played. The others get into the report as they were."""
    left = chosen(name for name in wanted if not os.path.exists(note_of(file, name) or ""))
    for name in (f.__name__ for f in facts if f.__name__ in set(wanted) - left):
        with open(note_of(file, name)) as f:
            report.append(json.load(f))
        print(f"ok    {name}: in an earlier run", flush=True)
    return left


def run(lab, file, only=(), needed=(), resumed=lambda: None):
    """Runs the facts (only these, if given), writes build/xen/FILE after each; how many failed. needed: without these, as
    without the first, there is nothing to try. resumed: waits until saved hosts are ready. If XEN_UNTIL is set, no fact
    begins after that time (seconds since 1970)."""
    failed, hopeless, until, scenes = 0, None, float(os.environ.get("XEN_UNTIL", "inf")), Scenes(lab, resumed)
    names, only = [f.__name__ for f in facts], chosen(only)
    for name in only - set(names):
        sys.exit(f"`{name}` is not a fact: use {', '.join(names)}")

    left = resume(file, only or names)
    for f in facts:
        if f.__name__ not in left:
            continue
        if hopeless:
            print(f"NOT RUN {f.__name__}: it needs {hopeless}", flush=True)
            continue
        if time.time() > until:
            print(f"NOT RUN {f.__name__}: this machine is too slow to reach it before XEN_UNTIL", flush=True)
            continue
        entry = play(f, scenes)
        failed += not entry["ok"]
        report.append(entry)
        write_report(lab.images.path(file))
        if entry["ok"] and note_of(file, f.__name__):
            with open(note_of(file, f.__name__), "w") as note:
                json.dump(entry, note)
        figures = ", ".join(f"{k} {v}" for k, v in entry.items() if k not in ("name", "what", "ok"))
        print(f"{'ok   ' if entry['ok'] else 'FAIL '} {entry['name']}: {entry['what']}\n      {figures}", flush=True)
        if not entry["ok"] and (f is facts[0] or f.__name__ in needed):
            hopeless = f.__name__
    return failed


def ends(title, failed):
    print(f"{title}: {len(report) - failed} passed, {failed} failed")
    sys.exit(1 if failed else 0)


def run_modules(check, parts, program, *only):
    """Runs a check whose facts are in the modules CHECK_PART.py, and ends. Each module has hosts of its own: its
    make_lab(program) returns their XenLab, and is only called if one of its facts runs. Each fact has @follows, so that it
    can run alone. A module whose facts follow each other may have resumed(), which waits until its saved hosts are ready."""
    modules = {}
    for part in parts:
        module = importlib.import_module(f"{check}_{part}")
        assert all(hasattr(f, "earlier") for f in facts), f"{module.__name__}: each fact needs @follows"
        modules[module] = facts[:]
        facts.clear()
    names = [f.__name__ for own in modules.values() for f in own]
    for name in set(only) - set(names):
        sys.exit(f"`{name}` is not a fact: use {', '.join(names)}")

    failed = 0
    for module, own in modules.items():
        if played := [f.__name__ for f in own if f.__name__ in (only or names)]:
            facts[:] = own
            with contextlib.closing(module.make_lab(program)) as lab:
                failed += run(lab, check + ".json", played, resumed=getattr(module, "resumed", lambda: None))
    ends("check_" + check, failed)
