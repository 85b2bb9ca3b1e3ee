#!/usr/bin/env python3
"""Whatever destroys data, or may run a guest twice or give a disk two writers, needs an answer or `--yes`.

Each command is listed here, as harmless or with lines that need a yes. Those are given in every way that is no yes,
and must change nothing. Then they get their yes, and must change something, which shows that they were meant.

Each method is listed, too. Those that destroy, and those lines with their yes, are refused to all without the right."""
import base64
import contextlib
import hashlib
import os
import pty
import re
import signal
import socket
import subprocess
from pathlib import Path

import msgpack

import lost_site
from harness import main, part, test
from lab import ROOT, Lab, call, run, wait_for
from methods import DESTROYING, HARMLESS_METHODS, listed_methods
from mortal import kill, running_on
from sshd import make_key, read

PROGRAM = os.environ.get("VIOLIN") or f"{ROOT}/build/violin"
SMALL = "--kernel vmlinuz --memory 64"
PROMPT, END_OF_INPUT = b"[y/N] ", b"\x04"

HARMLESS = {
    "It only shows something.": """
        status, guests, doctor, members, reachability, top, queue, explain, todo, plan, history, usage, events, monitor,
        trace, web, help, cert, revocations, domains, owners, config check, config print, operation list,
        operation wait, handover list, guest list, guest show, guest file, guest snapshots, guest console,
        guest screen, env list, env show, env jobs, env moves, env protection, env replicas, env snapshots,
        image list, image show, disk list, disk show""",
    "It makes something new, and refuses a name or a file that exists.": """
        init, join, backup, restore, invite, selftest, authority export, authority import, guest create,
        guest clone, guest add-disk, env create, image add, image fetch, disk create, disk adopt""",
    "It changes a setting or a right.": """
        config reload, pause, resume, mode, cert renew, delegate, authority rollover, authority retire, federate,
        unfederate, owners enable, owners disable, guest set, guest rename, guest lock, guest unlock, env lock,
        env unlock, env grant, env ungrant, env allow, env attach, env detach, env limit, env rule, env priority,
        env memory, env migration, env protect""",
    "It starts, stops or moves something, and all disks keep their data.": """
        peer, wake, drain, undrain, clear, guest stop, guest reboot, guest eject, guest release,
        env start, env stop, env move, disk grow, disk move, disk attach, disk detach""",
    "It ends work that hasn't taken effect.": "operation cancel, handover cancel, env cancel, image cancel",
    "It refuses a file that exists, and its `--force` has no other meaning than yes.": "guest backup"}
HARMLESS_FOR_OWNERS = {"show", "start", "stop", "reboot", "console", "usage", "snapshots", "queue", "explain"}

# The lines that need a yes, each with what its refusal must name. They get their yes in this order.
OF_GUESTS = {
    "guest rollback web-1 one": "web-1 has written",
    "env rollback web one": "web has written",
    "guest snapshot web-1 --remove own": "snapshot own",
    "env snapshot web --remove one": "snapshot one",
    "guest restore {dir}/web-1.tar --replace": "its disk xvda",
    "guest migrate web-2 host2 --drop-snapshots": "(one, own)",
    "migrate web-3 host2 --drop-snapshots": "(one, own)",
    "disk remove web-2-xvda": "disk web-2-xvda",
    "disk remove spare": "all data of the disk spare",
    "image remove unused": "image unused",
    "guest apply {dir}/new.cfg {dir}/mail.cfg": "mail-disk1 from mail",
    "guest edit news --file {dir}/news.cfg": "news-disk1 from news",
    "guest remove mail": "configuration of mail",
    "guest remove single --disks": "single-xvda",
    "guest forget old": "configuration of old",
    "env apply {dir}/web.env": "web-5",
    "env resize web 3": "web-4",
    "guest remove web-3": "web-3-xvda",
    "env remove shop": "shop-1 on host1",
    "env deny lent away --lost": "may run twice",
    "revoke host2": "a guest that is off"}
OF_OWNERS = {
    "rollback 1 mine": "writes since that snapshot",
    "snapshot 1 mine --remove": "that snapshot",
    "rebuild 1": "disks and snapshots",
    "resize 1": "lab-2"}
OF_PROTECTION = {
    "disk verify db-1-xvda --repair standby": "overwrites the standby copy",
    "env rehearse db {owner}": "lose their memory"}
OF_WITNESSES = {"env unprotect db --force": "may run twice"}
OF_REPLICAS = {
    "guest points shop-1 --remove {point}": "the point",
    "env replicate shop --keep 2": "of shop-2",
    "env apply {dir}/shop.env": "`replica-keep` deletes",
    "env replicate shop --delete": "of shop-1"}
OF_RECOVERY = {"env recover shop --adopt": "never go home"}
OF_KEEPING = {"handover resolve {id} keep-here": "runs its guest twice"}
OF_GIVING_UP = {"handover resolve {id} give-up": "destroys this host's copy"}
OF_LOST_DISK = {"disk revive data": "lacks all writes"}
OF_SHARED_DISK = {"guest start db": "host2 doesn't answer"}
NEED_YES = [*OF_GUESTS, *OF_PROTECTION, *OF_REPLICAS, *OF_RECOVERY, *OF_KEEPING, *OF_GIVING_UP, *OF_LOST_DISK,
            *OF_WITNESSES, *OF_SHARED_DISK]


# ---- what must not change

def state(lab):
    """The guests, disks, snapshots, images, points, environments and keys of the hosts that run."""
    found = set()
    for h in (h for h in lab.hosts if h.proc):
        def listed(method, key=None, **params):
            answer = call(h.socket, method, params)
            return answer.get(key, []) if key else answer

        facts = [("runs", name) for name in running_on(h)]
        for g in listed("guests.all", "guests"):
            if g["host"] == h.name:
                facts.append(("guest", g["name"], g["uuid"], g.get("environment")))
        facts += [("disk", d["id"], d["kind"], d.get("guest"), d.get("snapshots"))
                  for d in listed("disk.list", "disks")]
        facts += [("file", f.name, hashlib.sha256(f.read_bytes()).hexdigest())
                  for f in Path(h.dir).glob("sim/disks/*.img")]
        facts += [("image", i["hash"]) for i in listed("image.list")]
        for e in (listed("env.show", name=e["name"]) for e in listed("env.list")):
            facts.append(("env", e["name"], e["id"], e["protect"], *e.get("allowed", [])))
        facts += [("points", g["name"], g.get("points"))
                  for e in listed("env.replicas", "environments") for g in e["guests"]]
        facts += [("revoked", r["peer"]) for r in listed("revocations")]
        facts += [("migration", m["id"], m["state"]) for m in listed("handover.list") if m["state"] != "done"]
        found |= {(h.name, *fact) for fact in facts}
    return found


def state_at_rest(lab):
    """The hosts' lists follow a command with some delay."""
    seen = []

    def is_at_rest():
        seen.append(state(lab))
        return len(seen) >= 4 and all(one == seen[-1] for one in seen[-4:])
    wait_for("nothing changes by itself", is_at_rest, 120, 0.5)
    return seen[-1]


# ---- the ways to give a command

def of_operator(host):
    return lambda line: ([host.program, "-c", host.conf, *line.split()], None)


def of_owner(host, key):
    """As sshd would force it."""
    allowed = run(host.program, "-s", host.socket + ".owners", "owner-keys", *read(key).split()[:2]).stdout
    return lambda line: (re.search('command="(.*)"', allowed)[1].split(), {**os.environ, "SSH_ORIGINAL_COMMAND": line})


class AtTerminal:
    """It has asked its question, or has ended without one."""

    def __init__(self, command):
        self.keys, self.terminal = pty.openpty()
        self.process = subprocess.Popen(command[0], env=command[1], stdin=self.terminal, stdout=subprocess.DEVNULL,
                                        stderr=subprocess.PIPE)
        self.said = b""
        self.await_question()

    def await_question(self):
        said = b""
        while not said.endswith(PROMPT) and (more := self.process.stderr.read1()):
            said += more
        self.said += said

    def answer(self, keys, then=b""):
        """then: the answer to a second question."""
        os.write(self.keys, keys)
        if then:
            self.await_question()
            os.write(self.keys, then)
        self.said += self.process.communicate(timeout=200)[1]
        os.close(self.keys)
        os.close(self.terminal)
        return self.process.returncode, self.said.decode()


def without_terminal(command, **how):
    r = run(*command[0], env=command[1], check=False, timeout=200, **how)
    return r.returncode, r.stderr


def refuse_without_yes(give, line, names, asks):
    for status, said in (without_terminal(give(line)), without_terminal(give(line), input="y\n"),
                         AtTerminal(give(line + " --json")).answer(b"y\n")):
        assert status == 1 and names in said and "--yes" in said and "[y/N]" not in said, (line, status, said)

    for keys in b"n\n", b"\n", END_OF_INPUT:
        status, said = AtTerminal(give(line)).answer(keys)
        ending = "nothing was done" if asks else "--yes"
        assert status == 1 and names in said and ending in said, (line, keys, status, said)


def need_yes(lab, give, table, asks=True, waits=False, **blanks):
    """asks: a terminal gets a question. waits: that is also left unanswered, which takes half a minute."""
    lines = {line.format(dir=lab.dir, **blanks): names for line, names in table.items()}
    before = state_at_rest(lab)
    unanswered = {line: AtTerminal(give(line)) for line in lines if waits}

    for line, names in lines.items():
        refuse_without_yes(give, line, names, asks)
    for line, command in unanswered.items():
        status, said = command.answer(b"")
        assert status == 1 and "nobody has answered" in said, (line, status, said)
    assert not (changes := before ^ state_at_rest(lab)), changes

    for n, line in enumerate(lines):
        before = state(lab)
        if asks and n % 2:
            status, said = AtTerminal(give(line)).answer(b"y\n")
        else:
            status, said = without_terminal(give(line + " --yes"))
        assert status == 0, (line, said)
        wait_for(f"`{line}` has an effect", lambda: state(lab) != before)


# ---- the sites

def do(host, *lines):
    for line in lines:
        host.order(*line.split())


def write(lab, name, text):
    Path(lab.dir, name).write_text(text)
    return f"{lab.dir}/{name}"


@contextlib.contextmanager
def site(hosts, **settings):
    with Lab(hosts=hosts, memory=4096, settings=settings) as lab:
        lab.form(invitation=["--operate"])
        for h in lab.hosts:
            do(h, "image add " + write(lab, "vmlinuz", "a kernel"))
            wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in h.json("members")))
        yield lab


def scribble(host, disk):
    with lost_site.disk(host, disk).open("r+b") as f:
        f.write(os.urandom(4096))


def xl_guest(lab, host, name, **more):
    bridge = wait_for("it knows office", lambda: host.json("env", "show", "office")["bridge"])
    lab.guest(host, name, bridge=bridge, memory=64, used=32, writes=0, **more)
    wait_for(f"{name} is listed", lambda: name in str(host.json("guests")))


def may_migrate(host, name):
    wait_for(f"{name} may migrate", lambda: [g for g in host.json("guests") if g["name"] == name and g["movable"]])


def is_gone(host, other):
    def living():
        return [m["name"] for m in other.json("members") if m["state"] in ("alive", "suspect")]
    wait_for(f"{host.name} counts as gone", lambda: host.name not in living(), 120)


def help_of(command):
    return run(PROGRAM, *command.split(), "--help").stdout


@test
def each_command_is_classified():
    """and those that need a yes, and no others, take `--yes`"""
    completion = run(PROGRAM, "manual", "bash-completion").stdout
    commands = set(re.findall(r"^    '([a-z -]+)'\) args=", completion, re.M))
    heads = {c for c in commands if help_of(c).startswith(f"Usage: violin {c} COMMAND")}
    harmless = {" ".join(name.split()) for names in HARMLESS.values() for name in names.split(",")}
    need = {c for c in commands - heads for line in NEED_YES if line.startswith(c + " ")}

    new = commands - heads - harmless - need
    assert not new, f"add {sorted(new)} to this file, as harmless or as needing a yes"
    assert not harmless - commands and not harmless & need, (harmless - commands, harmless & need)
    take_yes = {c for c in commands - heads if re.search(r"^  -y, --yes\b", help_of(c), re.M)}
    assert take_yes == need, take_yes ^ need


@test
def guests_disks_and_images():
    """also when nobody answers; and what destroys nothing isn't asked"""
    with site(2) as lab:
        h1, h2 = lab.hosts
        do(h1, "env create office", "env create empty", "env remove empty", "env create lent", "env allow lent away",
           "drain host2 --wait", f"env create web --guests 5 {SMALL} --disk 1M", "env stop web --force",
           f"env create shop --guests 1 {SMALL} --disk 1M", "env stop shop --force",
           "undrain host2", "env snapshot web one", *(f"guest snapshot web-{n} own" for n in (1, 2, 3)),
           f"guest backup web-1 {lab.dir}/web-1.tar", "disk create spare 1M",
           "image add " + write(lab, "unused", "an image"),
           f"guest create single --env office {SMALL} --disk 1M --off", f"guest create old --env office {SMALL} --off")
        do(h2, f"guest create far --env office {SMALL} --disk 1M --off")
        for name in "new", "mail", "news":
            write(lab, f"{name}.cfg",
                  f"name='{name}'\ntype='pvh'\nkernel='vmlinuz'\nmemory=64\nvif=['bridge=office']\n")
        for name in "mail", "news":
            do(h1, f"guest apply {lab.dir}/{name}.cfg --off", f"guest add-disk {name} 1M")
        write(lab, "web.env", 'name = web\nguests = 4\nkernel = vmlinuz\nmemory = 64\ndisk = {"1M"}\n')
        scribble(h1, "web-1-xvda")
        scribble(h1, "web-2-xvda")

        need_yes(lab, of_operator(h1), OF_GUESTS, waits=True)


part("others")


@test
def a_yes_counts_only_for_what_was_named():
    with site(1) as lab:
        (h,) = lab.hosts
        do(h, f"env create web --guests 2 {SMALL} --disk 1M", "env stop web --force", "disk create precious 1M")
        smaller = write(lab, "web.env", 'name = web\nguests = 1\nkernel = vmlinuz\nmemory = 64\ndisk = {"1M"}\n')

        for line, added, *meanwhile in (
                ("guest remove web-1 --disks", "precious", "disk attach precious web-1"),
                (f"env apply {smaller}", "web-3", "env resize web 3", "env stop web --force"),
                ("env remove web", "web-4", "env resize web 4", "env stop web --force")):
            asking = AtTerminal(of_operator(h)(line))
            do(h, *meanwhile)
            before = state_at_rest(lab)
            status, said = asking.answer(b"y\n", then=b"n\n")
            assert status == 1 and added in said.split("changed meanwhile")[1], (line, said)
            assert state(lab) == before, line


@test
def an_owners_commands():
    with site(1) as lab:
        (h,) = lab.hosts
        key = make_key(lab, "ada") + ".pub"
        do(h, f"env create lab --guests 2 {SMALL} --disk 1M",
           f"env grant lab --owner ada --ssh-key {key} --max-snapshots 1 --rebuild yes")
        give = of_owner(h, key)
        verbs = set(re.findall(r"^  ([a-z]+)\b", run(*give("help")[0], env=give("help")[1]).stdout, re.M))
        assert verbs == HARMLESS_FOR_OWNERS | {line.split()[0] for line in OF_OWNERS}, verbs

        for line in "stop --force", "snapshot 1 mine":
            assert without_terminal(give(line))[0] == 0, line
        scribble(h, "lab-1-xvda")
        need_yes(lab, give, OF_OWNERS)


@test
def a_shared_disk_beside_a_silent_host():
    """a yes counts for one start"""
    with site(2, **{"disk-shared": '{"/nfs"}'}) as lab:
        h1, h2 = lab.hosts
        os.makedirs(f"{lab.dir}/nas/nfs")
        os.truncate(write(lab, "nas/nfs/db.img", ""), 1 << 20)
        for h in lab.hosts:
            os.symlink(f"{lab.dir}/nas", f"{h.dir}/sim/storage")
        do(h1, "env create office")
        xl_guest(lab, h2, "db", shared="/nfs/db.img")
        may_migrate(h2, "db")
        do(h1, "migrate db host1", "guest stop db")
        h2.stop()
        is_gone(h2, h1)

        need_yes(lab, of_operator(h1), OF_SHARED_DISK, asks=False)
        do(h1, "guest stop db")
        assert h1.violin("guest", "start", "db", check=False).returncode == 1
        assert call(h1.socket, "guest.show", {"guest": "db"})["state"] == "off", "it would start when host2 is back"


@test
def points():
    with site(1) as lab:
        (h,) = lab.hosts
        do(h, f"env create shop --guests 2 {SMALL} --disk 1M", *["env replicate shop --every 1h --keep 20 --now"] * 4)
        write(lab, "shop.env", "name = shop\nreplicate = yes\nreplica-keep = 1\n")
        need_yes(lab, of_operator(h), OF_REPLICAS, point=h.json("guest", "points", "shop-1")["points"][1]["name"])


part("failures")


@test
def protected_guests():
    with site(3, **{"protect-tenure": 8}) as lab:  # a rehearsal waits for the tenure
        do(lab.hosts[0], f"env create db --guests 1 {SMALL} --disk 1M", "env protect db --disks --wait")
        (owner,) = lab.where("db-1")
        (standby,) = [h for h in lab.hosts if h is not owner and h.json("disk", "list")["disks"]]
        with lost_site.disk(standby, "db-1-xvda").open("r+b") as damaged:  # Violin would notice its closing.
            os.pwrite(damaged.fileno(), os.urandom(4096), 0)
            need_yes(lab, of_operator(lab.hosts[0]), OF_PROTECTION, owner=owner.name)

        # The former host would refuse while it hasn't heard of the rehearsal's failover.
        wait_for("the standby runs it", lambda: lab.where("db-1") == [standby], 120)
        do(standby, "env protect db --disks --wait")
        need_yes(lab, of_operator(standby), OF_WITNESSES)


@test
def an_adoption():
    with Lab(hosts=2, memory=4096) as lab:
        home, receiver = lab.hosts
        lost_site.start(home, "home")
        lost_site.federate(receiver, "away")
        lost_site.create_shop(home)
        lost_site.replicate_abroad(home, receiver, "away")
        lost_site.lose_and_recover(home, receiver)
        do(receiver, "env create taken")
        wait_for("the home has been silent for long", lambda: "another name with `--name`" in receiver.violin(
            *"env recover shop --adopt --name taken --yes".split(), check=False).stderr, 180, 1)
        need_yes(lab, of_operator(receiver), OF_RECOVERY)


part("rights")


@test
def each_method_is_classified():
    """and none that destroys is open to those who may only look"""
    access = listed_methods()
    harmless = {name for names in HARMLESS_METHODS.values() for name in names.split()}

    new = access.keys() - harmless - DESTROYING.keys()
    assert not new, f"add {sorted(new)} to methods.py, as harmless or as destroying"
    assert not (harmless | DESTROYING.keys()) - access.keys() and not harmless & DESTROYING.keys()
    assert not [name for name in DESTROYING if "RPC_READ" in access[name]]


def errors_of(path, *calls):
    """The calls share a connection. A success is None."""
    with socket.socket(socket.AF_UNIX) as s:
        s.settimeout(120)
        s.connect(path)
        answers = msgpack.Unpacker(s.makefile("rb", 0), raw=False)
        for method, params in calls:
            s.sendall(msgpack.packb([0, 1, method, params]))
            error = next(answers)[2]
            yield error and error["message"]


def lines_with_yes(lab):
    """Those for states that this site lacks name no real migration or lost disk."""
    point = lab.hosts[0].json("guest", "points", "shop-1")["points"][1]["name"]
    for line in NEED_YES:
        yield line.format(dir=lab.dir, owner="host1", point=point, id="0" * 32) + " --yes"


@contextlib.contextmanager
def site_with_strangers():
    """host1 has all that the lines and methods name. host2 lacks `operate`, and host3 is another domain."""
    with Lab(hosts=3, memory=4096) as lab:
        h1, plain, partner = lab.hosts
        lost_site.start(h1, "home")
        do(h1, "image add " + write(lab, "vmlinuz", "a kernel"), "image add " + write(lab, "unused", "an image"))
        wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in h1.json("members")))
        do(h1, "env create office", "env create lent", "env create hers", "disk create spare 1M", "disk create data 1M",
           *(f"env create {env} --guests {n} {SMALL} --disk 1M" for env, n in (("web", 5), ("shop", 2), ("db", 1))),
           *["env replicate shop --every 1h --keep 20 --now"] * 3,
           "env stop web --force", "env snapshot web one", "guest snapshot web-1 own",
           f"guest backup web-1 {lab.dir}/web-1.tar",
           *(f"guest create {name} --env office {SMALL} --disk 1M --off" for name in ("single", "old", "db", "news")))
        for name in "new", "news", "mail":
            write(lab, f"{name}.cfg",
                  f"name='{name}'\ntype='pvh'\nkernel='vmlinuz'\nmemory=64\nvif=['bridge=office']\n")
        do(h1, f"guest apply {lab.dir}/mail.cfg --off", "guest add-disk mail 1M")
        write(lab, "web.env", 'name = web\nguests = 4\nkernel = vmlinuz\nmemory = 64\ndisk = {"1M"}\n')
        write(lab, "shop.env", "name = shop\nreplicate = yes\nreplica-keep = 1\n")

        h1.violin("env", "protect", "db", "--disks", check=False)
        assert h1.json("env", "show", "db")["protect"] != "no"

        plain.violin("join", "--host", plain.name, h1.json("invite")["token"])
        plain.start()
        lab.wait_members(2, [h1, plain])
        lost_site.federate(partner, "away")
        do(h1, *(f"env allow {env} away" for env in ("web", "shop", "db", "office", "lent")))
        for h in plain, partner:
            wait_for(f"{h.name} knows them", lambda: {"web", "lent"} <= {e["name"] for e in h.json("env", "list")}, 120)
        yield lab


def by_full_names(text):
    return re.sub(r"(?<!\S)(web|shop|db|lent|mail|single|old)(-\S+)?(?!\S)", r"\g<0>@home", text)


def state_of_first(lab):
    return {fact for fact in state_at_rest(lab) if fact[0] == "host1"}


@test
def strangers_destroy_nothing():
    """a host without `operate`, also one that ignores that; another domain; the owner of another environment"""
    with site_with_strangers() as lab:
        h1, plain, partner = lab.hosts
        key = make_key(lab, "ada") + ".pub"
        do(h1, f"env grant hers --owner ada --ssh-key {key} --max-snapshots 1 --rebuild yes")
        login = "owner.login", {"key": hashlib.sha256(base64.b64decode(read(key).split()[1])).hexdigest()}
        aim = "host.use", {"host": h1.name}
        before = state_of_first(lab)

        for order in DESTROYING.items():
            aimed, error = errors_of(plain.socket, aim, order)
            assert not aimed and re.search("operate|only for a command that is used on it", error or ""), (order, error)
            admitted, error = errors_of(h1.socket + ".owners", login, order)
            assert not admitted and error, order
            assert "no living member" in next(errors_of(partner.socket, aim))

        for line in lines_with_yes(lab):
            for aimed in line, f"--host {h1.name} {line}":
                status, said = without_terminal(of_operator(plain)(aimed))
                assert status, (aimed, said)
        assert not (changes := before ^ state_of_first(lab)), changes

        for host, name in (plain, str), (partner, by_full_names):
            host.stop()
            host.start({"VIOLIN_IGNORES_RIGHTS": "1"})
            wait_for("it knows where web is", lambda: host.json("env", "show", "web")["hosts"], 120)
            for line in lines_with_yes(lab):
                without_terminal(of_operator(host)(name(line)))
            for method, params in DESTROYING.items():
                named = {key: name(value) if isinstance(value, str) else value for key, value in params.items()}
                list(errors_of(host.socket, (method, named)))
            assert not (changes := before ^ state_of_first(lab)), (host.name, changes)

        for line in [*lines_with_yes(lab), *(line.replace("1", "web-1") + " --yes" for line in list(OF_OWNERS)[:3])]:
            assert without_terminal(of_owner(h1, key)(line))[0], line
        assert not (changes := before ^ state_of_first(lab)), changes


part("migrations")


def migrate_until_given(lab, name, source, destination):
    """Returns the migration's id. The source's daemon is stopped just before it lets the destination run the guest."""
    source.stop()
    source.start({"VIOLIN_FAULT": "handover.go.journalled:stop"})
    lab.wait_members(2)
    wait_for("it may go", lambda: source.json("explain", name, "--on", destination.name)["there"] == [])
    lab.spawn(source.ns, source.program, "-c", source.conf, "migrate", name, destination.name,
              stderr=subprocess.DEVNULL)
    wait_for("the fault has struck", lambda: os.path.exists(f"{source.dir}/state/fault-done"), 120)
    return next(m["id"] for m in destination.json("handover", "list") if m["guest"] == name)


def needs_a_decision(host, lost):
    is_gone(lost, host)
    wait_for("it asks for a decision", lambda: lost_site.warns(host, "handover"), 120)


@test
def a_lost_destination():
    """which also had the primary copy of another guest's disk"""
    with site(2) as lab:
        h1, h2 = lab.hosts
        do(h1, "env create office", "disk create data 1M")
        xl_guest(lab, h1, "db", disk="data")
        xl_guest(lab, h1, "web")
        may_migrate(h1, "db")
        do(h1, "migrate db host2")

        handover = migrate_until_given(lab, "web", h1, h2)
        kill(h2)
        os.kill(h1.pid_of("peer-child"), signal.SIGCONT)
        needs_a_decision(h1, h2)
        need_yes(lab, of_operator(h1), OF_KEEPING | OF_LOST_DISK, id=handover)


@test
def a_lost_source():
    with site(2) as lab:
        h1, h2 = lab.hosts
        do(h1, "env create office")
        xl_guest(lab, h1, "web")
        handover = migrate_until_given(lab, "web", h1, h2)
        kill(h1)
        needs_a_decision(h2, h1)
        need_yes(lab, of_operator(h2), OF_GIVING_UP, id=handover)


main()
