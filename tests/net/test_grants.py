#!/usr/bin/env python3
"""What a grant covers and allows, a change of owner, mistaken end dates, and the questions before deleting."""
import json
import os
import re
import time

from harness import main, needs, part, test
from lab import Lab, call, run, wait_for
from seeds import DEBIAN, disk_file, read_seed
from sshd import make_key, read
from terminal import at_terminal

lab = Lab(hosts=2, settings={"settle-time": 0, "mode": "observe"})
h1, h2 = lab.hosts
ada, bob, cy = (make_key(lab, name) + ".pub" for name in ("ada", "bob", "cy"))
SMALL = "--kernel vmlinuz --memory 64 --disk 4M"
CTRL_D = b"\x04"


def do(line, h=h1):
    return h.order(*line.split())


def fails(line):
    r = h1.violin(*line.split(), check=False, timeout=120)
    assert r.returncode == 1, r
    return r.stderr


def write(name, data):
    with open(path := f"{lab.dir}/{name}", "wb") as f:
        f.write(data)
    return path


def owner(key, line, status=0):
    """Runs the command that sshd would force."""
    allowed = run(h1.program, "-s", h1.socket + ".owners", "owner-keys", *read(key).split()[:2]).stdout
    r = run(*re.search('command="(.*)"', allowed)[1].split(), env={**os.environ, "SSH_ORIGINAL_COMMAND": line},
            check=False, timeout=200)
    assert r.returncode == status, r
    return r.stdout + r.stderr


def guests():
    return {g["name"]: g for g in h1.json("guest", "list")["guests"]}


def form():
    """two hosts with a kernel and a cloud image"""
    lab.form()
    do("image add " + write("vmlinuz", b"a kernel"))
    do("image add " + write("debian", DEBIAN))
    for h in lab.hosts:
        wait_for("load is known", lambda: all("mode" in m for m in h.json("members")))


part("first", form)


@test
@needs()
def the_operators_guest_stays_the_operators():
    """unless it is named; and after a real lapse, guests wait for `start`"""
    do(f"env create physics --guests 1 {SMALL}")
    bridge = h1.json("env", "show", "physics")["bridge"]
    h1.sim(f"create name=files memory=256 mac=00:16:3e:00:01:01 bridge={bridge}")
    wait_for("it is listed", lambda: guests()["files"]["environment"])
    said = do(f"env grant physics --owner ada --ssh-key {ada} --max-memory 128").stdout
    assert "covers: physics-1\n" in said and "names them: files\n" in said, said
    assert "files" not in owner(ada, "show") and "no guest" in owner(ada, "reboot files", 1)
    wait_for("the operator has hours", lambda: any("owner" not in r for r in h1.json("usage", "physics")["usage"]))
    assert all('"ada"' in row for row in owner(ada, "usage --csv").splitlines() if '"physics"' in row)

    assert "no guest `flies`" in do("env grant physics --max-memory 0 --include files --include flies").stderr
    assert "files" in owner(ada, "show")
    audit = do("history physics --kind audit").stdout
    assert "max-memory of 128 MiB is removed" in audit and run("ssh-keygen", "-lf", ada).stdout.split()[1] in audit

    assert "as seconds" in do("env grant physics --include none --until 5").stderr
    wait_for("the node stops", lambda: guests()["physics-1"]["state"] == "off", 180)
    assert "stay off" in do("env grant physics --until 6mo").stderr
    for h in lab.hosts:
        wait_for("the warning ends", lambda: "grant" not in str(h.status()["warnings"]))
    assert lab.where("files") and guests()["physics-1"]["state"] == "off"
    do("env ungrant physics")


@test
@needs()
def a_covered_name_gives_the_owner_no_other_guest():
    """by a creation, clone, rename, edit or restore; the owner's own guest comes back"""
    def refused(line, **more):
        r = h1.violin(*line.split(), check=False, timeout=120, **more)
        assert r.returncode == 1 and "so ada would get the guest" in r.stderr, r

    def adas():
        return sorted(g["name"] for g in json.loads(owner(ada, "show --json"))["guests"])

    def create(name, env):
        return f"guest create {name} --env {env} {SMALL} --off"

    for line in "env create chem", "env create office", create("payroll", "chem"), create("scratch", "chem"):
        do(line)
    do(f"guest backup scratch {lab.dir}/operators.tar")
    do(f"guest backup payroll {lab.dir}/payroll.tar")
    do("guest remove scratch --yes")
    do(create("scratch", "chem"))
    do(f"env grant chem --owner ada --ssh-key {ada} --include scratch")
    do(f"guest backup scratch {lab.dir}/adas.tar")
    assert "ada can use it" in do(f"guest restore {lab.dir}/adas.tar --replace --yes").stdout
    do("guest remove scratch --yes")

    refused(create("scratch", "chem"))
    refused("guest clone payroll scratch --env chem")
    refused("guest clone payroll chem-7 --env chem")
    refused("guest rename payroll scratch")
    refused(f"guest restore {lab.dir}/payroll.tar --name scratch --env chem")
    refused(f"guest restore {lab.dir}/payroll.tar --name chem-head --env chem")
    refused(f"guest restore {lab.dir}/operators.tar")
    do(create("scratch", "office"))
    refused("guest edit scratch", input=do("guest edit scratch --print").stdout.replace("=office", "=chem"))
    do("guest remove scratch --yes")
    assert "ada" not in do("guest clone payroll copy --env chem").stdout and not adas()

    do(f"guest restore {lab.dir}/adas.tar")
    assert adas() == ["scratch"]
    do("env grant chem --include all")
    assert "ada can use it" in do("guest clone scratch more --env chem").stdout
    do("env ungrant chem")


@test
@needs()
def a_key_is_added():
    """and the former one stays"""
    do("env create maths")
    do(f"env grant maths --owner ada --ssh-key {ada}")
    assert "is removed" not in do(f"env grant maths --add-ssh-key {bob}").stdout
    assert all("maths" in owner(key, "show") for key in (ada, bob))
    assert read(bob).split()[1][:40] not in do("history").stdout
    assert h1.violin("env", "grant", "maths", "--ssh-key", ada, "--add-ssh-key", cy, check=False).returncode == 2
    do("env ungrant maths")


@test
@needs()
def a_rebuilt_node_finds_the_memory_that_it_has_freed():
    """Each host has room for one node, and counts its memory anew only once a second."""
    do("env create full --guests 2 --kernel vmlinuz --memory 1024")
    do(f"env grant full --owner ada --ssh-key {ada} --rebuild yes")
    for _ in range(5):
        owner(ada, "rebuild 1 --yes")
    do("env remove full --yes --force")


@test
@needs()
def a_new_owner():
    """new nodes have nothing of the former one, also if another host has the seed"""
    def opens_for():
        seed = str(read_seed(disk_file(lab, "cloud-1-xvdb")))
        return [key for key in (ada, bob, cy) if read(key).split()[1] in seed] + re.findall("of-ada|of-bob|of-cy", seed)

    def script(name):
        return write(name, f"#!/bin/sh\necho {name}\n".encode())

    def apply(key, name):
        text = f'name = cloud\nguests = 1\ncloud = debian\nssh-key = "{key}"\nuser-data = "{script(name)}"\n'
        return do("env apply " + write("cloud.env", text.encode()))

    do("drain host1")
    do("image fetch debian", h2)
    create = f"env create cloud --guests 1 --cloud debian --memory 256 --ssh-key {ada} --user-data {script('of-ada')}"
    do(create, h2)
    do("undrain host1")
    wait_for("host1 has the template",
             lambda: "no template" not in do(f"env grant cloud --owner ada --ssh-key {ada}").stderr)
    assert "doesn't allow" in owner(ada, "rebuild 1 --yes", 1) and opens_for() == [ada, "of-ada"]

    to_bob = f"env grant cloud --owner bob --ssh-key {bob} --rebuild yes"
    assert "have files there: cloud-1" in fails(to_bob) and "cloud-1" in owner(ada, "show")
    assert "former user data" in do(to_bob + " --keep-guests").stderr
    assert "add `--yes`" in owner(bob, "rebuild 1", 1)
    do("guest lock cloud-1")
    assert "is locked" in owner(bob, "rebuild 1 --yes", 1) and lab.where("cloud-1")
    do("guest unlock cloud-1")
    do(create)
    owner(bob, "rebuild 1 --yes")
    assert opens_for() == [bob]

    do("env resize cloud 0 --yes")
    assert "doesn't match the grant of bob" in apply(ada, "of-ada").stderr and opens_for() == [bob]
    owner(bob, "rebuild 1 --yes")
    assert opens_for() == [bob]

    do("env resize cloud 0 --yes")
    apply(bob, "of-bob")
    assert opens_for() == [bob, "of-bob"]

    do(f"env grant cloud --ssh-key {cy} --user-data {script('of-cy')}")
    owner(cy, "rebuild 1 --yes")
    assert opens_for() == [cy, "of-cy"]

    do("env grant cloud --max-guests 3")
    owner(cy, "rebuild 3")
    owner(cy, "rebuild 1 --yes")
    assert [bool(lab.where(f"cloud-{n}")) for n in (1, 2, 3)] == [True, False, True]
    assert "at most 3 nodes" in owner(cy, "rebuild 4", 1)
    do("env resize cloud 1 --yes")

    do("env ungrant cloud")
    assert "--keep-guests" in fails(f"env grant cloud --owner ada --ssh-key {ada}")
    do("env resize cloud 0 --yes")
    do("env resize cloud 1")
    assert opens_for() == []
    do("env resize cloud 0 --yes")
    assert "a former owner's key" in apply(cy, "of-cy").stderr and opens_for() == []

    do("env resize cloud 0 --yes")
    do(f"env grant cloud --owner ada --ssh-key {ada} --max-guests 1")
    owner(ada, "resize 1")
    assert opens_for() == [ada]
    do("env ungrant cloud")


@test
@needs()
def no_owner_gets_root_on_a_host():
    """by its QEMU, or by a LAN on which a host has an address"""
    grant = f"--owner ada --ssh-key {ada}"
    do("image add " + write("other", b"\1" * 510 + b"\x55\xaa" + bytes(1 << 20)))
    for name, image, kind in ("usual", "debian", "pvh"), ("rare", "other", "hvm"), ("pc", "debian --type=hvm", "hvm"):
        do(f"env create {name} --guests 1 --cloud {image} --memory 256 --ssh-key {ada}")
        assert h1.json("guest", "show", f"{name}-1")["found"][0]["type"] == kind
    assert "pc-1 can't have an owner" in fails(f"env grant pc {grant}")
    do("env resize pc 0 --yes")
    assert "a new node can't have an owner" in fails(f"env grant pc {grant}")

    do(f"env grant usual {grant} --include all")
    assert "as root" in fails(f"guest create desk --env usual --cloud other --memory 256 --ssh-key {ada}")
    assert "as root" in fails("guest clone rare-1 desk --env usual")

    for h in lab.hosts:
        run("ip", "-n", h.ns, "link", "add", "brdmz", "up", "type", "bridge")
    run("ip", "-n", h1.ns, "addr", "add", "192.0.2.1/24", "dev", "brdmz")
    do("env create dmz --bridge brdmz")
    assert "on the hosts' LAN" in fails(f"env grant dmz {grant}")
    with open(h1.conf, "a") as f:
        f.write('outside-bridge = "brdmz"\n')
    h1.stop()
    h1.start()
    lab.wait_members(2)
    do(f"env create front --guests 1 --head={h1.name} {SMALL}")
    assert "front-head would be on the hosts' LAN" in fails(f"env grant front {grant}")

    run("ip", "-n", h1.ns, "addr", "flush", "dev", "brdmz")
    assert "can't be `outside-bridge`" in fails(f"env grant dmz {grant}")
    do(f"env grant front {grant}")
    for env in "usual", "front":
        do(f"env ungrant {env}")


@test
@needs()
def an_owners_snapshots():
    """are limited, and apart from the operator's and the next owner's"""
    do(f"env create snap --guests 1 {SMALL}")
    do("guest snapshot snap-1 nightly")
    do(f"env grant snap --owner ada --ssh-key {ada} --max-snapshots 1 --rebuild yes")
    assert "aren't yours" in owner(ada, "rebuild 1 --yes", 1) and lab.where("snap-1")
    for h in lab.hosts:
        assert "nightly" in at_terminal(h, "migrate snap-1 --drop-snapshots", b"n\n", 1)
    owner(ada, "snapshot 1 before")
    assert "at most 1" in owner(ada, "snapshot 1 more", 1)
    assert "before" in (listed := owner(ada, "snapshots 1")) and "nightly" not in listed
    assert "no snapshot" in owner(ada, "snapshot 1 nightly --remove --yes", 1)
    assert "isn't off" in owner(ada, "rollback 1 before --yes", 1)
    owner(ada, "stop 1")
    owner(ada, "rollback 1 before --yes")

    do(f"env grant snap --owner bob --ssh-key {bob} --max-snapshots 1 --keep-guests")
    assert "no snapshot" in owner(bob, "rollback 1 before --yes", 1)
    do("env ungrant snap")


@test
@needs()
def questions():
    """a no keeps the data, and a script's next lines are left alone"""
    do(f"env create old --guests 2 {SMALL}")
    do("env stop old")
    do("disk create spare 4M")
    fewer = write("old.env", b"name = old\nguests = 1\nkernel = vmlinuz\nmemory = 64\ndisk = 4M\n")
    for line, named in (("env remove old", "old-2 on host"), ("guest remove old-2", "old-2-xvda"),
                        (f"env apply {fewer}", "old-2"), ("disk remove spare", "all data"),
                        ("image remove debian", "debian")):
        said = at_terminal(h1, line, b"n\n", 1)
        assert named in said and "nothing was done" in said, said

    script = [b"echo next\n", b"exit\n"]
    assert "add `--yes`" in at_terminal(h1, "guest remove old-2", b"".join(script), 1, leaves=script)
    at_terminal(h1, "guest remove old-2", CTRL_D, 1, leaves=[b""])
    at_terminal(h1, "env remove old", b"", 1, answer=CTRL_D)
    at_terminal(h1, "guest remove old-2", b"", 0, answer=b"y\n")
    assert "Go on?" not in at_terminal(h1, "disk remove spare --yes", b"", 0)
    assert "Go on?" in at_terminal(h1, "env remove old", b"yes\n", 0)
    wait_for("its guest is gone", lambda: "old-1" not in guests())


@test
@needs()
def a_missed_extension():
    """the host that was cut off stops its guest, and starts it again, also after a restart"""
    do(f"env create late --guests 2 --spread {SMALL}")
    there = next(g for g in ("late-1", "late-2") if lab.where(g) == [h2])
    do(f"env grant late --owner ada --ssh-key {ada} --until 30m")
    until = h1.json("env", "show", "late")["grant"]["until"]
    wait_for("host2 knows", lambda: h2.json("env", "show", "late")["grant"]["until"] == until)
    h2.stop()
    h2.link(False)
    call(h1.socket, "env.grant", {"name": "late", "until": until + 86400 * 30})

    h2.start({"VIOLIN_CLOCK": str(until - int(time.time()) - 6)})
    wait_for("it stops", lambda: not lab.where(there), 180)
    h2.stop()
    h2.link(True)
    h2.start({"VIOLIN_CLOCK": "1900"})
    wait_for("it runs again", lambda: lab.where(there) == [h2], 180)


with lab:
    main()
