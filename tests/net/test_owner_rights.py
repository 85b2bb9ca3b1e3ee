#!/usr/bin/env python3
"""Every method is called by every kind of owner, and from another domain. The results must equal TABLE."""
import base64
import hashlib
import os
import re
import socket
import time

import msgpack

from harness import main, needs, part, test
from lab import ROOT, Lab, call, run, wait_for
from sshd import make_key, read

# Who gets a method for the environment physics and its guest. All else is refused, and so is all to these:
#   other      the owner of another environment
#   withdrawn  an owner who logged in before the grant was withdrawn
#   nobody     a connection without a login
#   stranger   a domain that is federated, and has guests of its own on the same host
# `trusted` is an owner whose grant allows rebuilding and snapshots; only these further methods are tried.
# `home` is the environment's domain, when the guest is abroad. The calls are made in this order.
TABLE = {
    "owner.key": "owner other expired",
    "owner.login": "owner expired",
    "retry": "owner other expired",
    "env.show": "owner expired",
    "locate": "owner",
    "usage": "owner expired",
    "queue": "owner other expired",
    "explain": "owner other expired home",
    "env.resize": "owner",
    "env.stop": "owner",
    "env.start": "owner",
    "operation.wait": "owner expired",
    "guest.console": "owner home",
    "console.join": "owner",
    "guest.reboot": "owner home",
    "guest.show": "home",
    "guest.screen": "home",
    "guest.file": "home",
    "guest.backup": "home",
    "guest.lock": "home",
    "guest.unlock": "home",
    "guest.details": "",
    "guest.config": "",
    "guest.text": "",
    "guest.create": "",
    "guest.edit": "",
    "guest.rename": "",
    "guest.stop": "owner home",
    "guest.snapshot": "trusted",
    "guest.snapshots": "trusted",
    "guest.rollback": "trusted",
    "guest.snapshot.remove": "trusted",
    "guest.start": "owner home",
    "guest.remove": "trusted home",
    "env.recall": "home",
    "guest.recall": "home",
}
UNKNOWN, NOT_ALLOWED, AGAIN = -4, -6, -17

lab = Lab(hosts=2, settings={"settle-time": 0, "mode": "observe"})
earth, venus = lab.hosts
ada, bob = make_key(lab, "ada"), make_key(lab, "bob")
given = {"ticket": "0" * 32, "id": "0" * 16}  # to ada; the others try them, too


def methods():
    """name → its rights and its parameters"""
    def rows_of(text):
        return re.findall(r'\{"([\w.]+)", \w+,([^,]+),([^}]+)\}', text)

    text = read(os.path.join(ROOT, "peer/daemon/methods.c")).replace("RPC_USE", '"host.use"')
    rows = rows_of(text)
    assert len(rows) == text.count("_do_") > 100
    further = [(name, "no client's", takes) for file in ("owners/socket.c", "remote/recall.c")
               for name, _, takes in rows_of(read(os.path.join(ROOT, "peer/daemon", file)))]
    found = {name: (rights, re.findall(r'"(\w+)"', takes)) for name, rights, takes in further + rows}
    return {name: found[name] for name in [*TABLE, *found]}


class Connection:
    def __init__(self, path):
        self.socket, self.answers = socket.socket(socket.AF_UNIX), msgpack.Unpacker(raw=False)
        self.socket.settimeout(120)
        self.socket.connect(path)

    def ask(self, method, **params):
        def answer():
            self.socket.sendall(msgpack.packb([0, 1, method, params]))
            while not (message := next(self.answers, None)):
                self.answers.feed(data := self.socket.recv(65536))
                assert data, method
            return (not message[2] or message[2]["code"] != AGAIN) and message[2:]
        return wait_for(method, answer)

    def must(self, method, **params):
        error, result = self.ask(method, **params)
        assert not error, (method, error)
        return result

    def finish(self, operation):
        while (result := self.must("operation.wait", id=operation))["state"] == "running":
            pass
        assert "error" not in result, result


def hash_of(key):
    return hashlib.sha256(base64.b64decode(read(key + ".pub").split()[1])).hexdigest()


def login(key):
    c = Connection(earth.socket + ".owners")
    c.must("owner.login", key=hash_of(key))
    return c


def parameters(takes, env="physics"):
    values = {"name": env, "env": env, "guest": env + "-1", "disk": env + "-1-xvda", "guests": 1, "check": 1, **given}
    return {key: values[key] for key in takes if key in values}


def compare(who, allowed):
    wanted = {method for method, callers in TABLE.items() if who in callers.split()}
    print(f"      {who}: {len(allowed)} of {len(methods())} methods")
    assert allowed == wanted, (who, "too much:", allowed - wanted, "too little:", wanted - allowed)


def call_all(who, c):
    allowed = set()
    for method, (_, takes) in methods().items():
        joins = who == "owner" and method == "console.join"  # which takes the connection
        params = parameters(takes)
        if method.startswith("owner."):  # a refused login ends the one before it
            params["key"] = "0" * 64 if who == "nobody" else hash_of(bob if who == "other" else ada)
            error, result = Connection(earth.socket + ".owners").ask(method, **params)
        else:
            error, result = (login(ada) if joins else c).ask(method, **params)
        assert not error or error["code"] == NOT_ALLOWED, (method, error)
        if error or result == {"known": False}:
            continue
        allowed.add(method)
        assert ("physics" if who == "other" else "chemistry") not in str(result) and lab.dir not in str(result), result
        if "operation" in result:
            given["id"] = result["operation"]
            c.finish(given["id"])
        given["ticket"] = result.get("ticket", given["ticket"])
    compare(who, allowed)


def recalls():
    """The methods that venus has accepted for chemistry. Only the daemon sends them, for `env move`."""
    earth.violin("env", "move", "chemistry", "venus", timeout=200)
    wait_for("home sees it", lambda: [g["host"] for g in login(bob).must("env.show")["guests"]] == ["host2.venus"] * 2)
    earth.violin("guest", "stop", "chemistry-2")
    earth.violin("env", "move", "chemistry", "earth", timeout=200)
    words = [r["words"] for r in venus.json("history", "--kind", "audit", "--limit", "1000")["records"]]
    return {w["method"] for w in words if w["method"].endswith(".recall") and w["result"] == "accepted"}


def call_all_abroad(who, env, also=()):
    """The methods that no client can send to another host don't arrive, and count as refused."""
    c, allowed = Connection(earth.socket), set(also)
    c.must("host.use", host="host2.venus")
    for method, (rights, takes) in methods().items():
        if rights == "no client's":
            assert c.ask(method, **parameters(takes, env))[0]["code"] == UNKNOWN, method
        elif "RPC_UNROUTED" not in rights:
            error, _ = c.ask(method, **parameters(takes, env))
            if not error or (error["code"] != NOT_ALLOWED and "of your domain" not in error["message"]):
                allowed.add(method)
    compare(who, allowed)


def grant(env, name, key):
    earth.violin("env", "grant", env, "--owner", name, "--ssh-key", key + ".pub", "--until", "never")


def form():
    """ada owns physics and bob chemistry, on earth; venus has biology"""
    with open(kernel := lab.dir + "/vmlinuz", "w") as f:
        f.write("a kernel")
    for h, domain, envs in (earth, "earth", ["physics", "chemistry"]), (venus, "venus", ["biology"]):
        h.violin("init", "--domain", domain, "--host", h.name)
        h.start()
        h.violin("image", "add", kernel)
        for env in envs:
            guests = "2" if env == "chemistry" else "1"
            h.violin("env", "create", env, "--guests", guests, "--kernel", "vmlinuz", "--memory", "64", "--disk", "4M")
    for h, other in (earth, venus), (venus, earth):
        h.violin("federate", other.json("federate", "--card")["card"], *"--guests 4 --memory 1024 --cpu 400".split())
    grant("physics", "ada", ada)
    grant("chemistry", "bob", bob)


part("first", form)


@test
def at_home():
    """the owner, another, nobody, and one whose grant is withdrawn or has ended"""
    c = login(ada)
    call_all("owner", c)
    given["ticket"] = c.must("guest.console", guest="physics-1")["ticket"]
    call_all("other", login(bob))
    call_all("nobody", Connection(earth.socket + ".owners"))

    uuid = c.must("env.show")["guests"][0]["uuid"]
    assert login(bob).ask("guest.stop", guest=uuid)[0]["code"] == NOT_ALLOWED
    assert not login(bob).must("locate", guest=uuid)["found"]
    earth.violin("env", "ungrant", "physics")
    call_all("withdrawn", c)
    assert lab.where("physics-1") == lab.where("chemistry-1") == [earth]
    grant("physics", "ada", ada)

    given["id"] = c.must("env.stop")["operation"]
    c.finish(given["id"])
    call(earth.socket, "env.grant", {"name": "physics", "until": 1})
    call_all("expired", c)
    grant("physics", "ada", ada)
    c.finish(c.must("env.start")["operation"])


@test
@needs()
def with_further_rights():
    """they reach only the owner's own guests, and end with their withdrawal"""
    for env in "physics", "chemistry":
        earth.violin("env", "grant", env, "--rebuild", "yes", "--max-snapshots", "1")
    c = login(ada)
    c.finish(c.must("env.stop")["operation"])
    for method in (m for m, callers in TABLE.items() if "trusted" in callers):
        params = {"guest": "physics-1", **({"snapshot": "a"} if "snapshot" in methods()[method][1] else {})}
        assert login(bob).ask(method, **params)[0]["code"] == NOT_ALLOWED, method
        if operation := c.must(method, **params).get("operation"):
            c.finish(operation)
    c.finish(c.must("env.resize", guests=1)["operation"])

    for env in "physics", "chemistry":
        earth.violin("env", "grant", env, "--rebuild", "no", "--max-snapshots", "0")
    assert c.ask("guest.remove", guest="physics-1")[0]["code"] == NOT_ALLOWED


@test
@needs()
def abroad():
    """the owner can do the same, and the home reaches only its own guest"""
    for env in "physics", "chemistry":
        earth.violin("env", "allow", env, "venus")
        bridge = earth.json("env", "show", env)["bridge"]
        wait_for("venus has the bridge", lambda: run("ip", "-n", venus.ns, "link", "show", bridge), 120)
    for h in lab.hosts:
        wait_for("federated", lambda: [d["state"] for d in h.json("domains")["domains"]] == ["federated"], 90)
    earth.violin("env", "move", "physics", "venus", timeout=200)
    wait_for("home sees it", lambda: [g["host"] for g in login(ada).must("env.show")["guests"]] == ["host2.venus"])
    call_all("owner", login(ada))
    call_all("other", login(bob))
    call_all_abroad("stranger", "biology")
    call_all_abroad("home", "physics", recalls())
    assert lab.where("biology-1") == [venus]


@test
@needs(abroad)
def expired():
    """the guest stops abroad, though its home is cut off"""
    c = login(ada)
    c.finish(c.must("env.start")["operation"])
    until = int(time.time()) + 10
    call(earth.socket, "env.grant", {"name": "physics", "until": until})
    wait_for("venus knows the end", lambda: venus.json("env", "show", "physics")["grant"]["until"] == until, 120)
    earth.link(False)
    wait_for("it stops", lambda: not lab.where("physics-1"), 180)
    earth.link(True)
    assert time.time() >= until and "physics-1-xvda" in str(venus.json("disk", "list"))
    wait_for("home sees it", lambda: c.must("env.show")["guests"], 120)
    call_all("expired", c)


with lab:
    main()
