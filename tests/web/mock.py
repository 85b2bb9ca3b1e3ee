"""mock.py SOCKET: a control socket with a made-up domain of 20 hosts and 100 guests that has troubles.

It answers what `violin web` asks. Some names and sentences are hostile, as no real host lets them be."""
import math, os, random, socketserver, sys, threading, time, uuid

import msgpack

HOSTILE = ["<img src=x onerror=document.title='taken'>", "\"'><script>document.title='taken'</script>", "\u202egnp.exe\u202c"]
ENVIRONMENTS = {"physics": 34, "web-shop": 22, "render-farm": 18, "billing": 9, "students": 12, "build": 5}
REASONS = ["host {} is short of memory: its guests want 9.1 of 7.8 GiB", "this host can't give its guests the CPU that they want",
           "ordered by an operator", "{} is being drained"]


class Domain:
    def __init__(self, hosts=20, seed=4):
        r = random.Random(seed)
        self.lock = threading.Lock()
        self.asked = {}  # method → how many times
        self.began = time.time()
        self.hosts = [{"name": f"node{n + 1:02}", "id": "%032x" % r.getrandbits(128), "cpu": r.choice([8, 16, 16, 32]),
                       "memory": r.choice([32768, 65536, 65536]), "state": "alive"} for n in range(hosts)]
        self.hosts[6]["state"], self.hosts[12]["state"] = "dead", "suspect"
        self.guests = []
        self.sleepers = []  # further entries of `members`
        self.further = {"guests": [], "missing": []}  # entries that only `guests.all` has
        self.environments = list(ENVIRONMENTS)
        self.protected = self.environments[:2]
        self.gone = {"host": "node21", "id": "%032x" % (0x21abcdef << 96)}  # it has left, and is no member any more
        alive = [h for h in self.hosts if h["state"] != "dead"][:-1]  # the last one is drained
        for env, count in ENVIRONMENTS.items():
            for n in range(count):
                memory = r.choice([1024, 2048, 4096, 4096, 8192])
                fits = [h for h in alive if sum(g["memory_mib"] for g in self.of(h)) + memory < 0.93 * h["memory"]]
                self.guests.append({"name": f"{env.split('-')[0]}-{n + 1}", "uuid": str(uuid.UUID(int=r.getrandbits(128))), "environment": env,
                                    "memory_mib": memory, "wants_mib": memory, "max_mib": 2 * memory, "wants_pct": r.choice([5, 12, 40, 90, 180]),
                                    "running": True, "moving": False, "movable": r.random() > 0.07, "host": r.choice(fits)["name"]})
                if not self.guests[-1]["movable"]:
                    self.guests[-1]["why_not"] = "its disk xvdb is only on this host"
        for g, name in zip(self.guests, HOSTILE):
            g["name"] = name
        for g in self.guests[40:43]:
            g["short_of"] = "memory"
        self.past = []
        for n in range(26):
            g, a, b = r.choice(self.guests), *r.sample(alive, 2)
            self.past.append({"guest": g["name"], "environment": g["environment"], "from": a["name"], "to": b["name"], "memory_mib": g["memory_mib"],
                              "seq": n + 1, "kind": "failed" if n % 9 == 5 else "moved", "at": self.began - 86000 * r.random() ** 1.4,
                              "why": REASONS[n % 4].format(a["name"]), "duration_s": g["memory_mib"] / 400, "pause_s": 0.03 + r.random() / 20,
                              "bytes": g["memory_mib"] << 20})
            if self.past[-1]["kind"] == "failed":
                self.past[-1] |= {"why": "its copy can't keep up with what the guest writes", "pause_s": 0}
        fetched = {"kind": "failed", "why": "its image 0123456789ab is being fetched (40 %): try again when it is here"}
        refused = {"kind": "failed", "why": "this host is being drained"}
        for seq, guest, ago, outcome in ((30, "fetcher", 400, fetched), (31, "fetcher", 300, {"kind": "moved"}), (32, "waiter", 200, fetched), (33, "refused", 100, refused)):
            self.past.append({"guest": guest, "from": "node02", "to": "node03", "memory_mib": 512, "seq": seq, "at": self.began - ago, **outcome})
        self.takeovers = [{"guest": g["name"], "from": "node07", "to": g["host"], "seq": 40 + n, "at": self.began - 70000 + n}
                          for n, g in enumerate([g for g in self.guests[3:] if g["host"] != "node13"][:2])]

    def grow(self, count):
        """Further environments, each with a small guest. Two of three lack protection."""
        for n in range(count):
            self.environments.append(f"course-{n + 1}")
            self.protected.append(f"course-{n + 1}")
            self.guests.append({**self.guests[5], "name": f"pupil-{n + 1}", "uuid": str(uuid.UUID(int=n)), "environment": f"course-{n + 1}",
                                "memory_mib": 64, "wants_mib": 64, "wants_pct": 1, "host": self.hosts[n % 6]["name"]})

    def of(self, host):
        return [g for g in self.guests if g["host"] == host["name"]]

    def load(self, host):
        guests = self.of(host)
        wave = 1 + 0.15 * math.sin(time.time() / 7 + len(guests))
        return (sum(g["wants_pct"] for g in guests) * wave, 100 * host["cpu"], host["memory"] - sum(g["memory_mib"] for g in guests), host["memory"])

    def spans(self, n):
        """Of the host with this index. Short jobs park a long one, which was saved before."""
        def span(job, state, begin, end, **more):
            return {"name": ("old", "probe", "render", HOSTILE[0])[job], "id": "%032x" % job, "group": ("ada", "ben", "ada", HOSTILE[1])[job], "shares": 100 + 200 * (job % 2 == 0),
                    "state": state, "vcpus": 4, "from": int(self.began) - 60 * begin, "to": int(self.began) - 60 * end if end else int(time.time()), "lasts": not end, **more}
        both = [span(0, "running", 700, 300), span(2, "running", 55, 45), span(2, "saved", 45, 35), span(3, "running", 45, 35), span(2, "running", 35, 20),
                span(2, "parked", 20, 12), span(1, "running", 20, 12), span(2, "running", 12, 0)]
        return both + [span(1, "waiting", 26, 20), span(0, "running", 50, 30, domain="lent.example.org")] * (n == 0) if n < 2 else []

    # ---- methods ----

    def status(self):
        return {"version": "0.3", "host": "node01", "domain": "lab.example.org", "mode": "auto", "placement": "balance", "uptime_s": time.time() - self.began + 90000,
                "hypervisor": {"kind": "Xen", "version": "4.17.5", "state": "there", "cpus": 16}, "warnings": [], "suggestions": 0,
                "members": {"alive": 18, "suspect": 1, "dead": 1}, "handovers": {"active": 1, "undecided": 0}}

    def members(self):
        found = []
        for h in self.hosts:
            cpu, cpus, free, memory = self.load(h)
            m = {"id": h["id"], "name": h["name"], "state": h["state"], "self": h is self.hosts[0], "cpu_capacity_pct": cpus, "cpu_demand_pct": cpu,
                 "memory_total_mib": memory, "memory_free_mib": free, "guests": len(self.of(h)), "mode": "auto", "placement": "balance"}
            if h["state"] != "alive":
                m |= {"reason": "it did not answer probes", "accuser": "node03"}
            found.append(m)
        return found + self.sleepers

    def env_list(self):
        return [{"name": e, "id": "%032x" % n, "home": "lab.example.org", "shares": 100, "hosts": 3, "guests": 1} for n, e in enumerate(self.environments)]

    def absent(self):
        dead = [{"host": h["name"], "id": h["id"]} for h in self.hosts if h["state"] == "dead"]
        asleep = [{"host": m["name"], "id": m["id"]} for m in self.sleepers]
        return [{**h, "environment": e, "made": True} for h in (self.gone, *dead, *asleep) for e in ("billing", "physics")]

    def domain_details(self):
        found = []
        for n, h in enumerate(self.hosts):
            if h["state"] != "alive":
                continue
            cpu, cpus, free, memory = self.load(h)
            steps = [at for at in range(int(time.time()) // 600 * 600 - 143 * 600, int(time.time()) + 1, 600) if n or not 30000 < self.began - at < 40000]
            load = [{"at": at, "cpu_wanted_pct": cpu * (1 + 0.6 * math.sin(at / 13751) + 0.2 * math.sin(at / 900 + n)), "cpu_capacity_pct": cpus,
                     "memory_used_mib": (memory - free) * (0.9 + 0.1 * math.sin(at / 13751)), "memory_total_mib": memory} for at in steps]
            guests = [{"uuid": g["uuid"], "vcpus": 2, "uptime_s": 69990, "cpu_used_pct": g["wants_pct"], "memory_used_mib": g["memory_mib"] // 2,
                       "disks_mib": 20480, "macs": [f"00:16:3e:00:{n:02x}:{k:02x}"], "addresses": [f"10.9.{n}.{k + 10}", f"fe80::216:3eff:fe00:{n:x}{k:02x}"]}
                      for k, g in enumerate(self.of(h))]
            found.append({"host": h["name"], "id": h["id"], "load": load, "guests": guests})
        return {"step_s": 600, "hosts": found, "silent": [], "unasked": 0}

    def domain_guests(self, unmanaged=0):
        found = []
        for n, h in enumerate(self.hosts):
            if h["state"] == "alive":
                cpu, cpus, free, memory = self.load(h)
                found.append({"host": h["name"], "id": h["id"], "mode": "observe" if n == 3 else "auto", "draining": "drained" if n == len(self.hosts) - 1 else "no",
                              "arriving": int(n == 9), "cpu_wanted_pct": cpu, "cpu_capacity_pct": cpus, "memory_total_mib": memory, "memory_free_mib": free,
                              "guests": [{k: v for k, v in g.items() if k != "host"} for g in self.of(h)]})
        return {"hosts": found, "silent": [], "unasked": 0}

    def guests_all(self):
        silent = {h["name"]: "is absent" if h["state"] == "dead" else "doesn't answer" for h in self.hosts if h["state"] != "alive"}
        rows = [{**{k: g[k] for k in ("name", "uuid", "host", "environment", "memory_mib")}, "state": "running" if g["running"] else "paused", "vcpus": 2}
                for g in self.guests if g["host"] not in silent]
        missing = [{"host": host, "why": why} for host, why in {**silent, self.gone["host"]: "is absent"}.items()]
        return {"guests": rows + self.further["guests"], "missing": missing + self.further["missing"]}

    def domain_news(self, since_s=86400):
        found = []
        for n, h in enumerate(self.hosts):
            if h["state"] != "alive":
                continue
            going = []
            if n == 1:
                g = self.guests[50]
                share = (time.time() - self.began) % 20 / 20
                going = [{"guest": g["name"], "from": h["name"], "to": self.hosts[9]["name"], "environment": g["environment"], "undecided": False,
                          "memory_mib": g["memory_mib"], "bytes": int(share * (g["memory_mib"] << 20)), "why": REASONS[0].format(h["name"])}]
            if n == 4:
                going = [{"guest": "billing-3", "from": h["name"], "to": self.hosts[6]["name"], "environment": "billing", "undecided": True,
                          "memory_mib": 2048, "why": "the other host has not answered since it got the guest"}]
            found.append({"host": h["name"], "id": h["id"], "suggestions": 2 if n == 3 else 0, "migrations": going,
                          "warnings": ["dom0 has all memory, so no guest can come: start Xen with dom0_mem=2048M"] * (n == 5) +
                                      [f"the guest {HOSTILE[0]} has the MAC address of another one"] * (n == 8) +
                                      ["node21 is absent, and guests of billing may be down with it: `systemctl start violin` there"],
                          "jobs": [j for j in self.spans(n) if time.time() - j["to"] < since_s],
                          "takeovers": [t for t in self.takeovers if t["to"] == h["name"] and time.time() - t["at"] < since_s],
                          "past": [p for p in self.past if p["from"] == h["name"] and time.time() - p["at"] < since_s]})
        return {"hosts": found, "silent": ["node13"], "unasked": 0}

    def protection(self):
        """The first environment lacks something for its first guest; the second one is protected."""
        names = self.protected
        guests = [{**g, "holds": True, "since": self.began - 7200, "wait_s": 22.1, "witnesses": ["node01", "node04", "node09"], "standbys": ["node02"]}
                  for g in self.guests if g["environment"] in names]
        guests[0] |= {"holds": False, "missing": "its disks are being copied to node02 (40 %)"}
        summaries = [f"should be protected, but 1 of {ENVIRONMENTS[names[0]]} guest(s) are not",
                     "is protected: the domain could carry the guests of any one host, and would restart them after 22 s"]
        return {"environments": [{"name": e, "id": "%032x" % n, "holds": n % 3 == 1, "since": self.began - 7200, "summary": summaries[n % 3 == 1], "missing": [],
                                  "left_out": ["scratch", "trial"] if n == 1 else []}
                                 for n, e in enumerate(names)],
                "guests": guests, "unasked": 0,
                "hosts": [{"host": h["name"], "id": h["id"], "watchdog": True, "no_room": 0, "witness_for": 3, "standby_for": 2} for h in self.hosts]}

    def queue(self):
        return {"jobs": [{"name": "render", "domain": "lab.example.org", "id": "%032x" % 2, "state": "running", "vcpus": 8,
                          "used_s": 600, "waited_s": 60, "run_time_s": 3600}]}

    def domains(self):
        return {"domains": [{"domain": "lent.example.org", "state": "federated", "limit_guests": 8, "limit_memory_mib": 4096,
                             "limit_cpu_pct": 400}]}

    def usage(self, since):
        return {"usage": [{"environment": "shop", "id": "%032x" % 1, "home": "lab.example.org", "cpu_hours": 1.5,
                           "memory_gib_hours": 12, "disk_gib_hours": 100}], "missing": []}

    def answer(self, method, params):
        with self.lock:
            self.asked[method] = self.asked.get(method, 0) + 1
            return getattr(self, method.replace(".", "_"))(**params)


def serve(path, domain):
    """Answers in threads until the process ends."""
    class Client(socketserver.BaseRequestHandler):
        def handle(self):
            unpacker = msgpack.Unpacker(raw=False)
            while data := self.request.recv(65536):
                unpacker.feed(data)
                requests = (message for message in unpacker if message[0] == 0)  # A notification gets no answer.
                for _, number, method, params in requests:
                    self.request.sendall(msgpack.packb([1, number, None, domain.answer(method, params or {})]))

    class Server(socketserver.ThreadingUnixStreamServer):
        daemon_threads = True

    server = Server(path, Client)
    os.chmod(path, 0o666)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


if __name__ == "__main__":
    serve(sys.argv[1], Domain())
    threading.Event().wait()
