#!/usr/bin/env python3
"""What the release before (RELEASED=PROGRAM) accepts, this one accepts, too: each command, option, setting and method.

The lists are taken out of the old program: its help, its `config print`, and the table of methods in its sources, which stand
beside it in `source`. Two hosts then get the same calls, one with each program, and the exit statuses and the fields of the
answers are compared."""
import json, os, re, socket, subprocess, sys

import msgpack

from answers import missing
from harness import main, test
from lab import Lab, run, wait_for
from rivals import rivals

if "RELEASED" not in os.environ:
    sys.exit("RELEASED=PROGRAM is missing: `make check-upgrade` builds it")
RELEASED = os.environ["RELEASED"]
lab = Lab(hosts=2, memory=4096, settings={"mode": "observe", "settle-time": 0})
old, new = lab.hosts
old.program = RELEASED
for h in lab.hosts:
    for d in ("images", "mine"):
        os.makedirs(os.path.join(h.dir, d))
    for name in ("vmlinuz", "initrd", "root.img"):
        with open(os.path.join(h.dir, "images", name), "w") as f:
            f.write(f"what is in {name}" * 1000)
    for path in ("mine/disk", "new.img"):
        with open(os.path.join(h.dir, path), "wb") as f:
            f.write(b"precious" * (1 << 17))
    with open(os.path.join(h.dir, "secret"), "w") as f:
        f.write("a passphrase that is long enough\n")
    with open(os.path.join(h.dir, "web.env"), "w") as f:
        f.write("name = web\nguests = 1\nkernel = vmlinuz\nmemory = 64\n")
    with open(h.conf, "a") as f:
        f.write(f'image-dirs = {{ "{h.dir}/images" }}\ndisk-adopt = {{ "{h.dir}/mine" }}\n')
    h.violin("init", "--domain", h.name, "--host", "here")
    h.start()
    lab.guest(h, "g", memory=256, maxmem=512, used=64)

# Calls that both hosts get, in this order. DIR is the host's folder, THERE the other host's domain, CARD that domain's card.
# Each option of the old program's help must stand in one of them.
CALLS = """
init
init --domain again --host again
join
join --host again violin-join-AAAA
nosuch
nosuch --help
help
config
config check
config print
config nosuch
peer nosuch
status
status --json
status nosuch
status --nosuch
members
members --json
members here --state alive --json
members --state nosuch
members --why --json
reachability --json
reachability nosuch
guests
guests --json
top --times 1 --interval 1
top --times 1 --json
top --times 0
env
env nosuch
env list
env create
env create e --shares 200 --priority 60 --strict --json
env create e
env list --json
env show e --json
env show nosuch
env limit e 10 --json
env limit e x
env rule e never g here
env rule e spread g h --json
env rule e --json
env rule e --remove 1 --json
env rule e --remove 77
env rule e nosuch g
env priority e 70 --json
env priority e 101
env attach e nosuch0
env detach e
env create web --guests 2 --kernel vmlinuz --ramdisk initrd --image root.img --copy root.img:1M --disk 1M --memory 64 --max-memory 128 --vcpus 1 --weight 300 --append quiet --network 10.9.0.0/24 --on-poweroff destroy --on-reboot restart --on-crash destroy --json
env create two --guests 2 --spread --kernel vmlinuz --memory 64
env create two --guests 1 --head --kernel vmlinuz --memory 64
env create two --guests 1 --head=here --kernel vmlinuz --memory 64
env create two --guests x
env jobs --json
env apply DIR/web.env --check --json
env apply DIR/web.env --check
env apply DIR/nosuch
env stop web --force --json
env start web --json
env remove web
env remove web --force --json
env apply DIR/web.env --json
env remove web --force
image list --json
image add DIR/new.img --name new --json
image add DIR/nosuch
image show new --json
image show nosuch
image fetch new --json
image fetch nosuch
image cancel new
image remove new --json
image remove new
disk list --json
disk create data 1M --json
disk create copy --copy root.img:1M --json
disk create data 1M
disk create data
disk show data --json
disk attach data nosuch
disk attach data g xvdf --json
disk detach data --json
disk adopt mine DIR/mine/disk --json
disk adopt mine DIR/new.img
disk remove data
disk remove data --force --json
disk remove mine --json
explain g --json
explain g --on here --json
explain here --json
explain --host here --json
explain e --json
explain nosuch
explain
todo --json
history --json
history g --since 1h --kind move,short --limit 5 --json
history --since x
history --kind nosuch
plan
plan --guest g --memory x2 --cpu +50% --json
plan --without here --json
plan --env e --to nosuch
events
events --limit 1000 --json
events --after 1 --limit 3 --json
events --follow
monitor --kind guest --subject g --json
monitor --kind nosuch
trace --limit 5 --json
trace --limit 0
migrate
migrate g --json
migrate g here --force
migrate g nosuch
handover
handover list --json
handover resolve
handover resolve 00000000 keep-here
handover resolve 00000000 give-up
handover resolve 00000000 nosuch
pause --for 30m --json
pause --for x
resume --json
mode --json
mode auto --json
mode observe
mode nosuch
invite --uses 2 --ttl 30m --json
invite --uses 0
invite --ttl x
cert --json
cert renew --json
revocations --json
revoke nosuch --why test
revoke here --json
delegate nosuch admit --ttl 1d
delegate here nosuch
delegate here admit,renew --ttl 30d --json
domains --json
federate
federate --card --json
federate nosuch
federate CARD --guests 4 --memory 512 --cpu 100 --json
env allow e THERE --json
env deny e THERE --json
env allow e nosuch
env move e THERE
env move e nosuch
env moves --json
env cancel 00000000
domains
unfederate THERE --json
unfederate nosuch
drain --deadline 1h --within-domain --json
drain nosuch
drain --wait --deadline x
undrain --json
undrain nosuch
authority
authority rollover --overlap 12h --json
authority retire --force --json
authority export DIR/backup --passphrase-file DIR/secret
authority import DIR/backup --passphrase-file DIR/secret --host again
authority import DIR/nosuch --passphrase-file DIR/secret
env remove e --json
env remove e
"""
ENDLESS = "runs until it is ended"
COUNTERS = (".counters.", ".datapath.counters.")  # only those that aren't 0 are shown
calls = [line.split() for line in CALLS.split("\n") if line]
COMMANDS = re.findall(r"^  ([a-z]+)\b", run(RELEASED, "--help").stdout.split("On a host:")[1], re.M)


def help_of(*command):
    return run(RELEASED, "-c", old.conf, *command, "--help").stdout


def options_of(command):
    """Its options as (letter, name), and the verbs after it."""
    texts = [help_of(command)] + ([help_of(command, "export")] if command == "authority" else [])
    options = {(m[1] or "", m[2]) for t in texts for m in re.finditer(r"^  (?:-(\w), |    )--([a-z-]+)", t, re.M)}
    verbs = {m[1] for t in texts for m in re.finditer(rf"violin {command} \[OPTION\.\.\.\]\s+([a-z]+)\b", t)}
    return {o for o in options if o[1] not in ("help", "usage")}, verbs


def needs_yes_now(words):
    """The old program did these without a question, and lacks that option."""
    return words[:2] == ["image", "remove"] or words[:3] == ["env", "remove", "e"]


def call(host, words):
    """Its exit status and what it prints."""
    there = new if host is old else old
    values = {"CARD": cards[there], "THERE": there.name}
    words = [values.get(w, w.replace("DIR/", host.dir + "/")) for w in words]
    if host is new and needs_yes_now(words):
        words.append("--yes")
    follows = words[0] == "monitor" or words[0] == "events" and {"--follow", "-f"} & set(words)
    try:
        r = host.violin(*words, check=False, timeout=3 if follows else 120)
    except subprocess.TimeoutExpired:
        return ENDLESS, "", ""
    return r.returncode, r.stdout, r.stderr


for h in lab.hosts:
    wait_for("it represents its domain", lambda: h.json("members")[0]["represents"], 60)
cards = {h: h.json("federate", "--card")["card"] for h in lab.hosts}


@test
def each_command_and_option_is_called():
    """the table below has every command, verb and option of the old program's help"""
    assert len(COMMANDS) > 30 and {"init", "env", "unfederate"} <= set(COMMANDS), COMMANDS
    left = [c for c in COMMANDS if c not in [w[0] for w in calls]]
    for c in COMMANDS:
        options, verbs = options_of(c)
        mine = [w for w in calls if w[0] == c]
        left += [f"{c} --{o}" for _, o in options if not any(w.split("=")[0] == f"--{o}" for words in mine for w in words)]
        left += [f"{c} {v}" for v in verbs if not any(v in words for words in mine)]
    assert not left, left


def ends_as_before(words, before, after):
    """The same exit status; but a script may now repeat what makes something, and g, which is in no environment, is explained."""
    again = words[:2] in (["env", "create"], ["image", "add"], ["disk", "create"]) and "already" in before[2]
    seen = words[:2] == ["explain", "g"] and "no guest" in before[2] and not {"--on", "-o"} & set(words)
    return before[0] == after[0] or ((again or seen) and (before[0], after[0]) == (1, 0))


@test
def calls_end_as_before():
    """the same exit status with both programs, and all the fields that an answer had"""
    with rivals(lab, old), rivals(lab, new):
        assert not missing(old.json("todo"), new.json("todo"))
    wrong = []
    for words in calls:
        before, after = call(old, words), call(new, words)
        if not ends_as_before(words, before, after):
            wrong.append(f"{' '.join(words)}: {before[0]} {before[2].strip()!r}, now {after[0]} {after[2].strip()!r}")
        elif before[0] == after[0] == 0 and "--json" in words:
            lost = missing(*[[json.loads(line) for line in out.splitlines()] if words[0] == "top" else json.loads(out or "null")
                             for out in (before[1], after[1])], but=COUNTERS)
            wrong += [f"{' '.join(words)}: no {', '.join(lost)}"] if lost else []
    assert not wrong, "\n".join(["calls that differ:"] + wrong)


@test
def letters_are_options_too():
    """-j for --json and all others: the same exit status with both programs, which is 2 for an unknown option"""
    wrong, tried = [], 0
    for c in COMMANDS:
        for letter, name in sorted(options_of(c)[0]):
            words = next(w for w in calls if w[0] == c and any(x.split("=")[0] == f"--{name}" for x in w))
            if letter:
                words = [f"-{letter}" if w == f"--{name}" else w for w in words]
                before, after = call(old, words), call(new, words)
                tried += 1
                wrong += [f"{' '.join(words)}: {before[0]}, now {after[0]} {after[2].strip()!r}"] if not ends_as_before(words, before, after) else []
    assert tried > 40 and not wrong, "\n".join([f"{tried} letters; those that differ:"] + wrong)


class Socket:
    """The control socket, without the command line."""
    def __init__(self, host):
        self.s = socket.socket(socket.AF_UNIX)
        self.s.settimeout(60)
        self.s.connect(host.socket)
        self.unpacker, self.number = msgpack.Unpacker(), 0

    def ask(self, method, params):
        """The error's code and message, or 0, and the result."""
        self.number += 1
        self.s.sendall(msgpack.packb([0, self.number, method, params]))
        while True:
            for answer in self.unpacker:
                if answer[0] == 1 and answer[1] == self.number:
                    return (answer[2]["code"], answer[2]["message"], None) if answer[2] else (0, "", answer[3])
            data = self.s.recv(1 << 16)
            assert data, f"{method}: the peer closed the connection"
            self.unpacker.feed(data)


@test
def each_method_answers():
    """without parameters: the same error's code, or all the fields that its result had"""
    methods = []
    for folder, _, names in os.walk(os.path.join(os.path.dirname(os.path.abspath(RELEASED)), "source", "peer")):
        for name in names:
            with open(os.path.join(folder, name), encoding="utf-8") as f:
                methods += re.findall(r'\{"([a-z.]+)", \w*do_\w+, (?:true|false)\}', f.read())
    assert len(methods) > 70 and {"status", "env.move.cancel", "authority.retire"} <= set(methods), methods
    unknown = Socket(new).ask("no.such", {})
    assert unknown[0], unknown
    wrong = []
    with rivals(lab, old), rivals(lab, new):
        for method in methods:
            before, after = Socket(old).ask(method, {}), Socket(new).ask(method, {})
            lost = missing(before[2], after[2], but=COUNTERS)
            if before[0] != after[0] or after[:2] == unknown[:2] or lost:
                wrong.append(f"{method}: {before[:2]}, now {after[:2]} {', '.join(lost)}")
    assert not wrong, "\n".join(["methods that differ:"] + wrong)


# Defaults that a release changed on purpose: no guest boots with the 64 MiB that the first one was, and a multicast video was cut
# by the next three. What dom0 needs is measured, as upgrading.md says.
DEFAULTS = {"memory-floor": "128", "overlay-broadcast-rate": "10000", "overlay-guest-rate": "5000", "overlay-unknown-rate": "1000",
            "dom0-cpu": "0"}
# Values of settings that aren't numbers or words of a list.
TEXTS = {"listen": '"127.0.0.1"', "advertise": '"192.0.2.1:7411"', "seeds": '{"' + "0" * 64 + '@192.0.2.1:7411"}',
         "image-dirs": '{"/srv/a", "/srv/b"}', "disk-adopt": '{"/dev/vg0"}', "pinned": '{"a", "b"}'}


def settings(program, text=""):
    """What `config print` says with this configuration: name → (its comment, its value); None if it is refused."""
    path = os.path.join(lab.dir, "some.conf")
    with open(path, "w") as f:
        f.write(text)
    r = run(program, "-c", path, "config", "print", check=False)
    return {m[2]: (m[1], m[3]) for m in re.finditer(r"^# (.*)\n([a-z0-9-]+) = (.*)$", r.stdout, re.M)} if r.returncode == 0 else None


@test
def each_setting_is_accepted():
    """with its default, its least and its greatest value, or each of its words: both programs then print the same value"""
    known, now = settings(RELEASED), settings(new.program)
    assert len(known) > 60, known
    wrong = [f"{k} is missing" for k in known if k not in now]
    wrong += [f"{k}: its default was {v}, now {now[k][1]}" for k, (_, v) in known.items() if k in now and now[k][1] != DEFAULTS.get(k, v)]
    for name, (comment, default) in known.items():
        values = [default]
        if m := re.search(r"\((?:.*, )?(-?[\d.]+) to (-?[\d.]+)\)$", comment):
            values += [m[1], m[2]]
        elif m := re.search(r"\(([a-z]+(?:(?:, | or )[a-z]+)+)\)$", comment):
            values += [f'"{w}"' for w in re.split(", | or ", m[1])]
        else:
            values.append(TEXTS.get(name, '"/srv/x"'))
        assert len(values) > 1, (name, comment)
        for value in values:
            before, after = [settings(p, f"{name} = {value}\n") for p in (RELEASED, new.program)]
            if before and (not after or name not in after or after[name][1] != before[name][1]):
                wrong.append(f"{name} = {value}: {before[name][1]}, now {after and after.get(name)}")
            assert before or value != default, name  # an extreme may contradict another setting's default
    assert not wrong, "\n".join(["settings that differ:"] + wrong)
    whole = "".join(f"{k} = {v}\n" for k, (_, v) in known.items())
    assert settings(new.program, whole) and old.violin("config", "check").returncode == 0
    assert run(new.program, "-c", old.conf, "config", "check").returncode == 0


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
