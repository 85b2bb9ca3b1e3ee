#!/usr/bin/env python3
"""The control socket as other programs use it: calls as the msgpack-RPC specification has them, and by the libraries of two
languages. These are Debian's python3-pynvim, and lua-mpack with lua5.1 and lua-luv; without them their calls are left out."""
import os, re, shutil, socket, subprocess

import msgpack
try:
    import pynvim.msgpack_rpc as pynvim
except ImportError:
    pynvim = None

from harness import main, test
from lab import ROOT, Lab, call, wait_for

INVALID, NOT_FOUND = -2, -4
# Calls one method, as `call(method, arguments…)` does, and prints the error's code, or 0.
LUA = """
local mpack, uv = require("mpack"), require("luv")
local session = mpack.Session({unpack = mpack.Unpacker()})
local pipe, method, arguments = uv.new_pipe(false), arg[2], loadstring("return " .. arg[3])()
pipe:connect(arg[1], function(err)
  assert(not err, err)
  pipe:write(session:request(function() end) .. mpack.pack(method) .. mpack.pack(arguments))
  pipe:read_start(function(err, data)
    assert(data, err or "the connection is closed")
    local at = 1
    while at <= #data do
      local kind, _, failed
      kind, _, failed, _, at = session:receive(data, at)
      if kind == "response" then
        print(failed == mpack.NIL and 0 or failed.code)
        os.exit(0)
      end
    end
  end)
end)
uv.run()
"""
lab = Lab(hosts=2, settings={"mode": "observe"})
lab.form()
h1, h2 = lab.hosts


def ask(method, *arguments):
    """What the method answers, or its error's code."""
    with socket.socket(socket.AF_UNIX) as s:
        s.settimeout(60)
        s.connect(h1.socket)
        s.sendall(msgpack.packb([0, 7, method, arguments]))
        answers = msgpack.Unpacker(raw=False)
        while data := s.recv(1 << 16):
            answers.feed(data)
            for kind, number, error, result in answers:
                assert (kind, number) == (1, 7)
                return error["code"] if error else result
    raise AssertionError(f"{method}: the peer closed the connection")


class Refused(Exception):
    pass


def python(method, *arguments):
    """The same by pynvim."""
    session = pynvim.socket_session(h1.socket)
    session.error_wrapper = lambda error: Refused(error["code"])
    try:
        return session.request(method, *arguments)
    except Refused as e:
        return e.args[0]
    finally:
        session.close()


def lua(method, arguments):
    """The error's code, or 0, by Lua's mpack."""
    r = subprocess.run(["lua5.1", "-", h1.socket, method, arguments], input=LUA, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=30)
    assert r.returncode == 0, r.stdout
    return int(r.stdout)


def draining():
    return [call(h.socket, "drain.show", [])["draining"] for h in (h1, h2)]


def listed():
    """method → its parameters, from the program's own table"""
    with open(os.path.join(ROOT, "peer", "daemon", "methods.c")) as f:
        text = f.read()
    shared = dict(re.findall(r"#define (\w+)(.*?)\n\n", text, re.S)[1:])
    found = re.findall(r'\{"([a-z._]+)", \w+_do_\w+,[^,]+,\s*([^}]+)\}', text)
    assert len(found) > 70, found
    return {method: set(re.findall(r'"(\w+)"', shared.get(takes, takes))) for method, takes in found}


def documented():
    """method → its parameters, from the page about the control socket"""
    def names(text):
        while text != (text := re.sub(r"\([^()]*\)", "", text)):
            pass
        return {n.rstrip("?") for n in re.findall(r"`([a-z_]+\??)`", text)}

    found = {}
    with open(os.path.join(ROOT, "deploy", "reference", "api.md")) as f:
        sections = re.split(r"^##+ ", f.read(), flags=re.M)
    for title, _, text in (s.partition("\n") for s in sections):
        methods = re.findall(r"[a-z]+(?:\.[a-z]+)*", re.sub(r"\(.*?\)|;", " ", title))
        for table in re.findall(r"(?:^\|.*\n)+", text, re.M):
            rows = [[c.strip() for c in re.split(r"(?<!\\)\|", line)[1:-1]] for line in table.splitlines()]
            if rows[0][:2] == ["method", "parameters"]:
                found.update({re.match(r"`(.*?)`", r[0])[1]: names(r[1]) for r in rows[2:]})
            elif rows[0][0] == "parameter":
                found.update({m: set().union(*(names(r[0]) for r in rows[2:])) for m in methods})
        for of, said in re.findall(r"\bParameters?( of [^:]*)?:\s(.*?)\.(?=\s)", re.sub(r"\s+", " ", text) + " "):
            found.update({m: names(said) for m in re.findall(r"`(.*?)`", of) or methods})
    return found


@test
def page_names_every_parameter():
    """the page about the control socket names each method's parameters, as the program knows them"""
    program, page = listed(), documented()
    wrong = [f"{m}: {sorted(program[m])}, but the page says {sorted(page.get(m, []))}" for m in program if program[m] != page.get(m, set())]
    assert not wrong, "\n".join(wrong)


@test
def named_host_obeys():
    """a call does what it says, and the host that is named is the one that obeys"""
    assert ask("status")["host"] == "host1"
    assert ask("env.create", {"name": "made"})["name"] == "made"
    assert ask("drain", {"host": "host2"})["host"] == "host2"
    wait_for("host2 is drained, and host1 isn't", lambda: draining() == [False, True], 20)
    ask("undrain", {"host": "host2"})
    wait_for("neither is drained", lambda: draining() == [False, False], 20)


@test
def misunderstood_calls_do_nothing():
    """positions, several maps, unknown names and values of a wrong type are refused, and nothing is done"""
    for arguments in (["host2"], [{"host": "host2"}, {}], [None], [{"hots": "host2"}], [{"host": 2}], [{"host": None}], [{"within": "yes"}]):
        assert ask("drain", *arguments) == INVALID, arguments
    for method, names in listed().items():
        for name in names:
            assert ask(method, {name: {}}) == INVALID, f"{method}: {name}"
    assert draining() == [False, False]


@test
def library_of_python():
    """pynvim's calls are understood, and its errors are errors"""
    if not pynvim:
        print("      left out: there is no python3-pynvim")
        return
    assert python("status")["host"] == "host1"
    assert python("env.show", {"name": "made"})["name"] == "made"
    assert python("env.show", {"name": "none"}) == NOT_FOUND
    assert python("drain", "host2") == python("drain", {"hots": "host2"}) == INVALID
    assert python("drain", {"host": "host2"})["host"] == "host2"
    assert python("undrain", {"host": "host2"})["host"] == "host2"


@test
def library_of_lua():
    """the same with mpack"""
    if not shutil.which("lua5.1") or subprocess.run(["lua5.1", "-e", 'require("mpack") require("luv")'], stderr=subprocess.DEVNULL).returncode:
        print("      left out: there is no lua5.1, lua-mpack or lua-luv")
        return
    assert lua("status", "{}") == 0
    assert lua("env.show", '{{name = "made"}}') == 0
    assert lua("env.show", '{{name = "none"}}') == NOT_FOUND
    assert lua("drain", '{"host2"}') == lua("drain", '{{hots = "host2"}}') == INVALID


@test
def older_form_stays():
    """a map, or nil, is understood as before; a name that is ignored is in the log"""
    assert call(h1.socket, "status", None)["host"] == call(h1.socket, "status", {})["host"] == "host1"
    assert call(h1.socket, "env.show", {"name": "made", "since": 5})["name"] == "made"
    with open(os.path.join(h1.dir, "log")) as f:
        assert "`env.show` has no parameter `since`" in f.read()


with lab:
    main()
