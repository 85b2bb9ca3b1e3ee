#!/usr/bin/env python3
"""`violin web` without a browser: who gets an answer, and that it tells of all hosts. tests/web/ looks at the page in Chromium."""
import base64, contextlib, http.client, json, os, socket, sqlite3, ssl, subprocess, time

import msgpack

from harness import main, test
from lab import Lab, call, wait_for

TOKEN = "0123456789abcdef0123"
lab = Lab(hosts=3, settings={"mode": "observe", "settle-time": 0, "web-user": "daemon"})
lab.form()
h1, h2, h3 = lab.hosts
bridge = h1.json("env", "create", "shop")["bridge"]
for h in lab.hosts:
    wait_for(f"{h.name} knows it", lambda h=h: h.json("env", "list"), 60)
lab.guest(h2, "till", bridge=bridge)


def free_port():
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return s.getsockname()[1]


class Web:
    """`violin web` of a host. It needs nothing of the host's network, only its control socket."""
    def __init__(self, host, **settings):
        self.port = free_port()
        self.conf = os.path.join(host.dir, "web.conf")
        with open(host.conf) as f, open(self.conf, "w") as out:
            out.write(f.read() + "".join(f"{k.replace('_', '-')} = {v}\n" for k, v in settings.items()))
        self.process = subprocess.Popen([host.program, "-c", self.conf, "web", "--listen", f"127.0.0.1:{self.port}"], stderr=subprocess.PIPE, text=True)
        self.said = self.process.stderr.readline()

    def get(self, path, method="GET", **headers):
        c = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)
        c.request(method, path, headers={k.replace("_", "-"): v for k, v in headers.items()})
        r = c.getresponse()
        return r.status, r.read().decode(), r.headers

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.terminate()
        assert self.process.wait(20) == 0, (self.process.returncode, self.said + self.process.stderr.read())


def basic(token):
    return "Basic " + base64.b64encode(f"anybody:{token}".encode()).decode()


@test
def tells_of_all_hosts():
    """guests and migrations of hosts that have nothing to do with the one that is asked"""
    def guests():
        return {g["name"]: h["host"] for h in call(h1.socket, "domain.guests", {})["hosts"] for g in h["guests"]}

    wait_for("till is listed", lambda: guests() == {"till": "host2"}, 30)
    h2.violin("migrate", "till", "host3")
    wait_for("it is listed there", lambda: guests() == {"till": "host3"}, 30)
    news = wait_for("both hosts tell of it", lambda: [n for n in [call(h1.socket, "domain.news", {})] if sum(len(h["past"]) for h in n["hosts"]) == 2], 30)[0]
    assert not news["silent"] and not news["unasked"] and len(news["hosts"]) == 3, news
    past = {h["host"]: h["past"] for h in news["hosts"]}
    assert past["host1"] == [] and past["host2"][0]["kind"] == "moved" and past["host3"][0]["kind"] == "arrived", past
    m = past["host2"][0]
    assert (m["guest"], m["from"], m["to"], m["environment"], m["why"]) == ("till", "host2", "host3", "shop", "ordered by an operator"), m
    with Web(h1) as web:
        status, text, _ = web.get("/now.json")
        now = json.loads(text)
        assert status == 200 and now["status"]["host"] == "host1" and len(now["members"]) == 3, now
        assert {g["name"] for h in now["guests"]["hosts"] for g in h["guests"]} == {"till"}, now
        metrics = web.get("/metrics")[1]
        assert "violin_up 1\n" in metrics and 'guest="till",environment="shop"' in metrics and metrics.count("violin_host_up{") == 3, metrics
        assert 'result="left"} 1\n' in metrics and 'result="arrived"} 1\n' in metrics, metrics


def details_of(host):
    return next(h for h in call(h1.socket, "domain.details", {})["hosts"] if h["host"] == host.name)


@test
def tells_details():
    """of each guest of another host, also if that takes several datagrams"""
    shelf = lab.guest(h2, "shelf", ip="10.9.0.11", bridge=bridge, vcpus=2, used=100, cpu=30)
    crowd = [lab.guest(h2, f"g{n}", bridge=bridge, memory=32, maxmem=32, used=16, cpu=1) for n in range(17)]

    def told():
        lab.in_guest("shelf", "ping", "-c1", "-W1", "10.9.0.12", stdout=subprocess.DEVNULL).wait()  # its ARP tells its address
        guests = {g["uuid"]: g for g in details_of(h2)["guests"]}
        g = guests.get(shelf["uuid"], {})
        if set(guests) != {x["uuid"] for x in [shelf, *crowd]} or "10.9.0.11" not in g["addresses"] or not {"memory_used_mib", "cpu_used_pct"} <= set(g):
            raise ValueError(guests)
        return g

    g = wait_for("all is told", told, 90)
    assert (g["vcpus"], g["macs"]) == (2, [shelf["mac"]]) and 50 < g["memory_used_mib"] < 150 and "uptime_s" in g, g
    with Web(h1) as web:
        day, now = (json.loads(web.get(p)[1]) for p in ("/day.json", "/now.json"))
        assert day["details"]["step_s"] == 600 and "details" not in now and "members" not in day and now["day"], (day, now)
    for x in crowd:
        h2.sim(f"destroy {x['name']}")


@test
def absent_host_and_its_load():
    """a host that has left is named with its environments; when it is back, it has the load that it had stored"""
    with Web(h1) as web:
        h2.stop()
        wait_for("it is named", lambda: [(a["host"], a["environment"]) for a in json.loads(web.get("/now.json")[1])["absent"]] == [("host2", "shop")], 90)
    step = int(time.time()) // 600
    stored = [[n, 60, n % 100, 200, 512, 2048] for n in range(step - 100, step - 1)]
    with contextlib.closing(sqlite3.connect(os.path.join(h2.dir, "state", "violin.db"))) as db, db:
        db.execute("INSERT OR REPLACE INTO records (kind, key, value) VALUES (77, ?, ?)", (bytes(16), msgpack.packb([1, stored])))
    h2.start()
    lab.wait_members(3)
    load = wait_for("it has taken a sample", lambda: [x for x in [details_of(h2)["load"]] if len(x) > len(stored)], 90)[0]
    assert [(s["at"] / 600, s["cpu_wanted_pct"]) for s in load[:len(stored)]] == [(s[0], s[2]) for s in stored], load
    assert load[-1]["at"] >= 600 * step and 256 <= load[-1]["memory_used_mib"] < load[-1]["memory_total_mib"], load[-1]


@test
def answers_only_readers_of_its_own():
    """foreign host names, other methods and unknown paths are refused; an unchanged file isn't sent again"""
    with Web(h1, web_names='{"violin.example.org"}') as web:
        status, text, headers = web.get("/")
        assert status == 200 and "<html" in text and "script-src 'self'" in headers["Content-Security-Policy"], headers
        assert web.get("/", If_None_Match=headers["ETag"])[:2] == (304, "")
        for host in ("localhost", "LOCALHOST:80", "127.0.0.1:1", "[::1]:5", "violin.example.org", socket.gethostname()):
            assert web.get("/icon.svg", Host=host)[0] == 200, host
        for host in ("attacker.example", "localhost.attacker.example", "violin.example.org.attacker.example", "", "[", "127.0.0.1.attacker.example:80"):
            assert web.get("/now.json", Host=host)[0] in (400, 421), host
        assert web.get("/now.json", "POST")[0] == 405 and web.get("/../etc/passwd")[0] == 404 and web.get("/", "HEAD")[:2] == (200, "")
        with open(f"/proc/{web.process.pid}/status") as f:
            rights = dict(line.split(":\t", 1) for line in f.read().splitlines() if ":\t" in line)
        assert rights["Uid"].split()[0] == "1" and int(rights["CapPrm"], 16) == 0 == int(rights["CapBnd"], 16) and rights["NoNewPrivs"] == "1", rights


@test
def token_and_proxies():
    """with a token everybody needs it but a proxy that has authenticated its users"""
    path = os.path.join(h1.dir, "token")
    with open(path, "w") as f:
        f.write(f" {TOKEN} \r\n")  # the blanks are no part of it
    group = os.stat(h1.socket).st_gid
    os.chown(path, 0, group)
    os.chmod(path, 0o640)
    with Web(h1, web_token_file=f'"{path}"') as web:
        status, _, headers = web.get("/now.json")
        assert status == 401 and headers["WWW-Authenticate"].startswith("Basic "), headers
        for wrong in ("Basic !", basic("guess"), "Bearer " + TOKEN[:-1], "Digest " + TOKEN, basic("")):
            assert web.get("/metrics", Authorization=wrong)[0] == 401, wrong
        for good in ("Bearer " + TOKEN, basic(TOKEN)):
            assert web.get("/metrics", Authorization=good)[0] == 200, good
    with Web(h1, web_token_file=f'"{path}"', web_proxies='{"127.0.0.1"}') as web:
        assert web.get("/metrics")[0] == 200
        assert status_for("games", web) == 401


def status_for(user, web):
    get = f"import http.client as h; c = h.HTTPConnection('127.0.0.1', {web.port}); c.request('GET', '/metrics'); " \
          "print(c.getresponse().status)"
    return int(subprocess.check_output(["/usr/bin/python3", "-c", get], user=user, cwd="/"))


@test
def local_accounts():
    """without a token, only those read who may read at the control socket"""
    with Web(h1) as web:
        assert [status_for(user, web) for user in ("root", "nobody", "games")] == [200, 200, 403]


@test
def https():
    """with a certificate the same is served over HTTPS, and only so"""
    key, certificate = (os.path.join(h1.dir, n) for n in ("key.pem", "certificate.pem"))
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2", "-subj", "/CN=localhost",
                    "-addext", "subjectAltName=DNS:localhost", "-keyout", key, "-out", certificate], check=True, stderr=subprocess.DEVNULL)
    os.chown(key, 0, os.stat(h1.socket).st_gid)
    os.chmod(key, 0o640)
    with Web(h1, web_certificate=f'"{certificate}"', web_key=f'"{key}"') as web:
        c = http.client.HTTPSConnection("localhost", web.port, timeout=60, context=ssl.create_default_context(cafile=certificate))
        c.request("GET", "/metrics")
        assert "violin_up 1" in c.getresponse().read().decode() and "https://" in web.said
        try:
            assert web.get("/metrics")[0] != 200
        except (OSError, http.client.HTTPException):
            pass
    check = [h1.program, "-c", web.conf, "config", "check"]
    subprocess.run(check, check=True, stdout=subprocess.DEVNULL)
    with open(certificate, "w") as f:
        f.write("no certificate\n")
    r = subprocess.run(check, capture_output=True, text=True)
    assert r.returncode == 1 and "is `web-certificate` right" in r.stderr, r


@test
def refuses_to_start_unsafely():
    """what would show the page to everybody, or run with the right to change something, is refused with what to do"""
    for settings, listen, words in (("", "0.0.0.0:7412", "web-token-file"), ("", "here", "not an address"), ("", "127.0.0.1:0", "not an address"),
                                    ('web-user = "nobody"\n', "127.0.0.1:7412", "may change everything"),
                                    ('web-user = "root"\n', "127.0.0.1:7412", "must not be root"),
                                    ('web-token-file = "/nowhere"\n', "127.0.0.1:7412", "/nowhere"), ('web-key = "/nowhere"\n', "127.0.0.1:7412", "needs both"), ('web-proxies = {"a"}\n', "127.0.0.1:7412", "not an IP")):
        conf = os.path.join(h1.dir, "unsafe.conf")
        with open(h1.conf) as f, open(conf, "w") as out:
            out.write("".join(l for l in f if not settings or not l.startswith(settings.split()[0])) + settings)
        r = subprocess.run([h1.program, "-c", conf, "web", "--listen", listen], stderr=subprocess.PIPE, text=True, timeout=20)
        assert r.returncode == 78 and words in r.stderr, (settings, listen, r)
        with open(conf, "a") as out:
            out.write(f'web-listen = "{listen}"\n')
        r = subprocess.run([h1.program, "-c", conf, "config", "check"], capture_output=True, text=True, timeout=20)
        if settings != 'web-user = "nobody"\n':  # the default, which violin-web.service doesn't use
            assert r.returncode == 1 and words in r.stderr, (settings, listen, r)


@test
def without_a_peer():
    """the page says that the peer doesn't run, and finds it when it runs again"""
    with Web(h1) as web:
        h1.stop()
        assert "systemctl start violin" in json.loads(web.get("/now.json")[1])["error"] and "violin_up 0\n" in web.get("/metrics")[1]
        h1.start()
        wait_for("it is found", lambda: "status" in json.loads(web.get("/now.json")[1]), 30)
        h1.stop()
        h1.start()
        time.sleep(2)  # no answer is kept for so long
        assert "violin_up 1\n" in web.get("/metrics")[1]  # at the first question after a restart


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
