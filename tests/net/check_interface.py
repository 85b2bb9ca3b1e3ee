#!/usr/bin/env python3
"""What the latest release (RELEASED=PROGRAM) accepts, this program accepts, too: each command, option, setting and method.

The lists are taken out of the release: its help, its `config print`, and its manual and table of methods, which stand beside it
in `source`. Two hosts then get the same calls, one with each program, and the exit statuses and the fields of the answers are
compared. What differs on purpose needs its step in the changelog."""
import functools, glob, json, os, re, shlex, socket, subprocess, sys
from concurrent.futures import ThreadPoolExecutor

import msgpack

from answers import missing
from harness import main, needs, test
from lab import Lab, run, wait_for
from releases import RELEASED
from rivals import rivals
from sshd import make_key

SOURCE = os.path.join(os.path.dirname(RELEASED), "source")
lab = Lab(hosts=2, memory=4096, settings={"mode": "observe", "settle-time": 0})
old, new = lab.hosts
old.program = RELEASED
KEY = make_key(lab, "ada") + ".pub"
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
    with open(os.path.join(h.dir, "new.cfg"), "w") as f:
        f.write('name = "filed"\ntype = "pvh"\nkernel = "%s/images/vmlinuz"\nmemory = 64\nvif = ["bridge=f"]\n' % h.dir)
    with open(h.conf, "a") as f:
        f.write(f'image-dirs = {{ "{h.dir}/images" }}\ndisk-adopt = {{ "{h.dir}/mine" }}\n')
    h.violin("init", "--domain", h.name, "--host", "here")
    h.start()
    lab.guest(h, "g", bridge=h.json("env", "create", "f")["bridge"], memory=256, maxmem=512, used=64)

# Calls that both hosts get, in this order. DIR is the host's folder, THERE the other host's domain, CARD that domain's card.
# KEY is a public key for ssh. Each command of the release must stand in one of them.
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
config print --json
config reload --json
config nosuch
peer nosuch
status
status --json
status --check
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
guests --all --json
guests --unmanaged --off --json
selftest nosuch
web --listen nosuch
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
env rule f never g here
env rule f spread g h --json
env rule f --json
env rule f --remove 1 --json
env rule f --remove 77
env rule f nosuch g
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
queue --json
env apply DIR/web.env --check --json
env apply DIR/web.env --check
env apply DIR/nosuch
env show web --print
env snapshot web one --json
env snapshots web --json
env lock web --json
env unlock web --json
env migration web --max-pause 1s --packing no --sharing no --json
env memory web --min-memory 64 --json
env protection web --json
env protect web --disks --witnesses 3 --json
env protection web
env rehearse web --yes
env unprotect web --json
env replicate nosuch --every 1h
env replicas --json
env recover nosuch --check
env grant web --owner ada --ssh-key KEY --max-guests 4 --max-memory 1G --max-vcpus 4 --max-disk 1G --until 30d --json
owners --json
owners enable nosuch
owners disable nosuch
env ungrant web --json
env stop web --force --json
env rollback web one --yes --json
env snapshot web --remove one --json
env resize web 3 --json
env resize web 2 --yes --force --json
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
guest create one --env e --kernel vmlinuz --memory 64 --max-memory 128 --vcpus 1 --disk 1M --append quiet --json
guest create --file DIR/new.cfg --check --json
guest apply DIR/new.cfg --off --json
guest list --json
guest show one --json
guest file one --here --json
guest edit one --print
guest set one --memory 96 --autostart no --start-order 2 --start-delay 5s --json
guest add-disk one 1M --name second --json
disk grow second 2M --json
disk move second
disk verify second
disk revive second --yes
guest console nosuch
guest screen one
guest eject one
guest reboot one --json
guest migrate one
handover cancel one
guest snapshot one first --json
guest snapshots one --json
guest backup one DIR/one.tar --json
guest restore DIR/one.tar --check --json
guest clone one twin --json
guest points one --json
guest lock one --json
guest stop one --json
guest remove one --yes
guest unlock one --json
guest rollback one first --yes --json
guest snapshot one --remove first --json
guest restore DIR/one.tar --replace --json
guest rename one uno --json
guest start uno --here --json
guest stop uno --force --json
guest release uno
guest remove uno --json
guest forget filed --json
guest remove twin --disks --yes --json
operation list --all --json
operation wait 00000000
operation cancel 00000000
usage --by guest --json
usage --csv
wake nosuch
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
delegate here admit,renew,operate --ttl 30d --json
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
backup DIR/host.backup --passphrase-file DIR/secret
restore DIR/nosuch --passphrase-file DIR/secret
authority
authority rollover --overlap 12h --json
authority retire --force --json
authority export DIR/backup --passphrase-file DIR/secret
authority import DIR/backup --passphrase-file DIR/secret --host again
authority import DIR/nosuch --passphrase-file DIR/secret
env remove e --json
env remove e
doctor nosuch
clear --within 10s --json
"""
ENDLESS = "runs until it is ended"
COUNTERS = (".counters.", ".datapath.counters.")  # only those that aren't 0 are shown
BY_KIND = (".records[].numbers.",)  # the hosts' loads decide which kinds there are; check_domain_upgrade.py compares them
# Both hosts end the federation at once, so either may miss the last copy of the other's usage, and then says so.
# A short grant may fall between two counts.
# The rivals overload the first host for longer, so only its policy may come to decide about the other guest.
BY_TIMING = {"unfederate": (".warnings",), "usage": (".missing[]", ".usage[].owner"), "explain": (".decisions[]",),
             "events": ("[].numbers.",)}
calls = [line.split() for line in CALLS.split("\n") if line]
COMMANDS = re.findall(r"^    '([a-z -]+)'\) args=", run(RELEASED, "manual", "bash-completion").stdout, re.M)
NEED_YES = ("env remove", "image remove", "guest remove", "guest forget", "guest restore --replace", "guest snapshot --remove",
            "env snapshot --remove", "handover resolve", "revoke")


@functools.cache
def options_of(program, command):
    """Each as (its letter, its name, how its value follows)."""
    text = run(program, *command.split(), "--help").stdout
    return set(re.findall(r"^  (?:-(\w), )?--([a-z-]+)( |\[=|$)", text.partition("\nOptions:\n")[2], re.M))


def assert_none_lasts(test_name, differences):
    """What has gone is missing each time. Whatever else differs between two live hosts, a second pair of them sorts out."""
    said = [f"differs: {what}: {how}" for what, how in differences]
    if differences and not os.environ.get("IS_SECOND_PAIR"):
        print(*said, "asking a second pair of hosts", sep="\n", flush=True)
        again = run(sys.executable, __file__, test_name, env={**os.environ, "IS_SECOND_PAIR": "1"}, check=False,
                    timeout=600)
        output = again.stdout + again.stderr
        assert again.returncode == 0 or "differs: " in output, output
        said = [line for line, (what, _) in zip(said, differences) if f"differs: {what}: " in output]
    assert not said, "\n".join(said)


def needs_yes(words):
    return any(words[0] == line.split()[0] and set(line.split()) <= set(words) for line in NEED_YES)


def call(host, words):
    """Its exit status and what it prints."""
    there = new if host is old else old
    values = {"CARD": cards[there], "THERE": there.name, "KEY": KEY}
    words = [values.get(w, w.replace("DIR/", host.dir + "/")) for w in words]
    if needs_yes(words):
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
def each_command_keeps_its_options():
    """with their letters, and with a value where they took one; the table above calls each command"""
    assert len(COMMANDS) > 120 and {"init", "env create", "unfederate"} <= set(COMMANDS), COMMANDS
    assert sum(len(options_of(RELEASED, c)) for c in COMMANDS) > 300
    wrong = [f"{c} isn't called" for c in COMMANDS if not any(words[:len(c.split())] == c.split() for words in calls)]
    for c in COMMANDS:
        now = options_of(new.program, c)
        wrong += [f"{c} --{name}" for letter, name, value in options_of(RELEASED, c)
                  if not any((n, v) == (name, value) and letter in ("", its) for its, n, v in now)]
    assert not wrong, wrong


def lines_of_the_manual():
    """The words after `violin`, of examples and of sentences. Lines that name their own peer are left out."""
    for page in [f"{SOURCE}/README.md", *glob.glob(f"{SOURCE}/deploy/doc/*.md")]:
        with open(page) as f:
            text = f.read().replace("\\\n", " ")
        for line in re.findall(r"^(?:\w*[$#] )?violin ([a-z].*)", text, re.M) + re.findall(r"`violin\s+([a-z][^`]*)`", text):
            line = re.split(r" +[#<>|&]|;", line)[0]
            if line.count('"') % 2 == 0 and line.count("'") % 2 == 0:
                yield tuple(shlex.split(line))


@test
@needs()
def the_manual_is_understood():
    """no line of the release's manual has become a wrong usage; none is carried out, for want of a peer and of settings"""
    def is_understood(program, words):
        return 0 <= run(program, "-c", conf, "-s", f"{lab.dir}/none", *words, check=False, cwd=lab.dir, timeout=60).returncode != 2

    with open(conf := f"{lab.dir}/wrong.conf", "w") as f, open(new.conf) as good:
        f.write(good.read() + 'mode = "wrong"\n')
    understood = [words for words in set(lines_of_the_manual()) if is_understood(RELEASED, words)]
    wrong = [" ".join(words) for words in understood if not is_understood(os.path.abspath(new.program), words)]
    assert len(understood) > 300 and not wrong, (len(understood), wrong)


@test
@needs()
def calls_end_as_before():
    """the same exit status with both programs, and all the fields that an answer had"""
    with rivals(lab, old), rivals(lab, new):
        assert not missing(old.json("todo"), new.json("todo"))
    wrong = []
    for words in calls:
        with ThreadPoolExecutor() as side_by_side:
            before, after = side_by_side.map(call, (old, new), (words, words))
        if before[0] != after[0]:
            wrong.append((" ".join(words), f"{before[0]} {before[2].strip()!r}, now {after[0]} {after[2].strip()!r}"))
        elif before[0] == after[0] == 0 and "--json" in words:
            lost = missing(*[[json.loads(line) for line in out.splitlines()] if words[0] == "top" else json.loads(out or "null")
                             for out in (before[1], after[1])], but=COUNTERS + BY_KIND + BY_TIMING.get(words[0], ()))
            wrong += [(" ".join(words), f"no {', '.join(lost)}")] if lost else []
    assert_none_lasts("calls_end_as_before", wrong)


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
        self.s.sendall(msgpack.packb([0, self.number, method, [params]]))
        while True:
            for answer in self.unpacker:
                if answer[0] == 1 and answer[1] == self.number:
                    return (answer[2]["code"], answer[2]["message"], None) if answer[2] else (0, "", answer[3])
            data = self.s.recv(1 << 16)
            assert data, f"{method}: the peer closed the connection"
            self.unpacker.feed(data)


@test
@needs(calls_end_as_before)
def each_method_answers():
    """it takes the parameters that it took; without any, it has the same error's code, or all the fields that its result had"""
    def parameters(host, method):
        """A refusal lists them."""
        return set(re.findall(r"`(\w+)`", Socket(host).ask(method, {"no_such": 1})[1].partition("it takes")[2]))

    def difference(method):
        before, after = Socket(old).ask(method, {}), Socket(new).ask(method, {})
        lost = missing(before[2], after[2], but=COUNTERS + BY_KIND + BY_TIMING.get(method, ()))
        if before[0] != after[0] or after[:2] == unknown[:2] or lost:
            return f"{before[:2]}, now {after[:2]} {', '.join(lost)}"

    with open(f"{SOURCE}/peer/daemon/methods.c") as f:
        methods = re.findall(r'^    \{"([a-z.]+)", ', f.read(), re.M) + ["host.use"]
    assert len(methods) > 160 and {"status", "env.move.cancel", "authority.retire"} <= set(methods), methods
    assert parameters(old, "history") == {"subject", "since_s", "kind", "limit"}
    lost = {method: parameters(old, method) - parameters(new, method) for method in methods}
    assert not any(lost.values()), {method: names for method, names in lost.items() if names}

    unknown = Socket(new).ask("no.such", {})
    assert unknown[0], unknown
    wrong = []
    with rivals(lab, old), rivals(lab, new):
        for method in methods:
            try:
                wait_for(method, lambda: not difference(method), 15, 1)  # a new guest's figures come a little later
            except AssertionError:
                wrong.append((f"the method {method}", difference(method)))
    assert_none_lasts("each_method_answers", wrong)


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
@needs()
def each_setting_is_accepted():
    """with its default, its least and its greatest value, or each of its words: both programs then print the same value"""
    known, now = settings(RELEASED), settings(new.program)
    assert len(known) > 60, known
    wrong = [f"{k} is missing" for k in known if k not in now]
    wrong += [f"{k}: its default was {v}, now {now[k][1]}" for k, (_, v) in known.items() if k in now and now[k][1] != v]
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
