"""`status --check` isn't OK for long while a guest is down with its host, or while a rule is broken."""
import contextlib

from aftermath import IN_DOUBT
from observe import domains_on
from stage import call, clock

LOOK_EVERY = 5  # seconds
PATIENCE = {"is down with its host": 70, "breaks a rule": 150}


def is_broken(rule, places):
    hosts = [places[name] for name in rule["guests"] if name in places]
    return {"spread": len(set(hosts)) < len(hosts), "together": len(set(hosts)) > 1,
            "pin": any(host != rule.get("host") for host in hosts), "never": rule.get("host") in hosts}[rule["kind"]]


def warns(host):
    return bool(call(host.socket, "status", {})["warnings"])


class Watch:
    def __init__(self, world, warns=warns):
        self.world, self.warns, self.has_run_since, self.unwarned = world, warns, set(), {}

    def troubles(self):
        """Pairs of a guest and a key of PATIENCE."""
        world = self.world
        places = {domain["name"]: host.name for host in world.home for domain in domains_on(host)
                  if domain["state"] == "running"}

        for mishap in world.mishaps:
            for name in getattr(mishap, "victims", ()) if mishap.host in world.home and not mishap.host.proc else ():
                if name in places or mishap.over.is_set():
                    self.has_run_since.add((mishap, name))
                if (mishap, name) not in self.has_run_since:
                    yield name, "is down with its host"

        asked = next(host for host in world.home if host.proc)
        for lane in world.lanes:
            for rule in call(asked.socket, "env.rules", {"name": lane.env})["rules"] if lane.state.rules else ():
                if is_broken(rule, places):
                    yield rule["guests"][0], "breaks a rule"

    def look(self):
        troubles, now = set(self.troubles()), clock.monotonic()
        is_ok = troubles and not any(self.warns(host) for host in self.world.home if host.proc)
        for guest, trouble in set() if is_ok else troubles & self.unwarned.keys():
            self.world.note(f"warnings while a guest {trouble}")

        self.unwarned = {trouble: self.unwarned.get(trouble, now) for trouble in troubles if is_ok}
        for (guest, trouble), since in list(self.unwarned.items()):
            if now - since > PATIENCE[trouble]:
                self.world.fail("hosts", f"{guest} {trouble}, and no host has warned in {now - since:.0f} s")
                del self.unwarned[guest, trouble]


def watch(world, is_wanted):
    watching = Watch(world)
    while is_wanted():
        with contextlib.suppress(*IN_DOUBT):
            watching.look()
        clock.sleep(LOOK_EVERY)
