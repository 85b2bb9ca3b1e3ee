#!/usr/bin/env python3
"""A guest stays what its operator made it: edits beside `xl`, refused starts, names, rules, seeds and dry runs."""
import os
import re
from pathlib import Path

from harness import main, needs, test
from lab import Lab, call, run, wait_for
from mortal import guests_of, kill, running_on, stays
from seeds import disk_file, read_seed
from stores import await_gossip, unchanged

SMALL = "--kernel vmlinuz --memory 64 --max-memory 128"
CLOUD = "--cloud debian:4M --memory 128 --type hvm"
lab = Lab(hosts=3, cpus=32, settings={"settle-time": 0, "mode": "observe", "protect-tenure": 10})
h1, h2, h3 = lab.hosts


def write(name, content):
    path = Path(lab.dir, name)
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    return path


def said(line, status=0, on=h1, **kw):
    r = on.violin(*line.split(), check=False, timeout=240, **kw)
    assert r.returncode == status, r
    return r.stdout + r.stderr


def config(name):
    return h1.order("guest", "edit", name, "--print").stdout


def edit(name, more, status=0):
    return said(f"guest edit {name}", status, input=config(name) + more + "\n")


def details(name, on=h1):
    return call(on.socket, "guest.details", {"guest": name})


def domain(name, key, on=h1):
    words = Path(on.dir, "sim/guests", guests_of(on)[name]["uuid"]).read_text().split()
    return [word.partition("=")[2] for word in words if word.startswith(key + "=")]


def warning(text, on=h1):
    return any(text in line for line in call(on.socket, "status", {})["warnings"])


def restart(name):
    said(f"guest stop {name}")
    said(f"guest start {name}")


def of_xl(name, on=h1, env="office", **words):
    guest = lab.guest(on, name, bridge=on.json("env", "show", env)["bridge"], memory=64, maxmem=128, used=32, **words)
    wait_for("it is listed", lambda: guests_of(on)[name]["uuid"] == guest["uuid"])
    return guest


def form():
    os.mkdir(f"{lab.dir}/own", 0o755)
    with open(h1.conf, "a") as f:
        f.write(f'disk-adopt = {{"{lab.dir}/own"}}\n')
    lab.form(invitation=["--operate"])

    write("vmlinuz", "a kernel")
    for h in lab.hosts:
        said(f"image add {lab.dir}/vmlinuz", on=h)
    said("image add " + str(write("debian", (os.urandom(510) + b"\x55\xaa").ljust(1 << 20, b"\0"))))
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", f"{lab.dir}/me")
    said("env create office")
    for h in lab.hosts:
        wait_for("it knows it", lambda: h.json("env", "list"))
        wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in h.json("members")))


@test
@needs()
def looking_changes_nothing():
    """no command with `--check` or `--print` stores anything, and a changed file isn't called unchanged"""
    text = f"name='db'; type='pvh'; memory=64; kernel='{write('own-kernel', 'another')}'; vif=['bridge=office']\n"
    said("guest create --file -", input=text)
    said(f"guest backup db {lab.dir}/db.tar")
    of_xl("theirs")
    volume = f"disk=['{write('own/more.img', bytes(1 << 20))},,xvdb']\n"
    cloud = f"--cloud debian:4M --memory 128 --ssh-key {lab.dir}/me.pub"
    cluster = write("new.conf", f'name = "new"\nguests = 1\ncloud = "debian:4M"\nmemory = 128\n'
                    f'ssh-key = "{lab.dir}/me.pub"\n')
    said(f"env create old --guests 2 {SMALL} --disk 1M")
    sizes = [write(f"old{n}.conf", f'name = "old"\nguests = {n}\nkernel = "vmlinuz"\nmemory = 64\nmax-memory = 128\n'
                   'disk = "1M"\npriority = 70\n') for n in (1, 3)]
    others = {"guest create": [f"mail --env office {cloud}"], "env apply": [cluster, *sizes], "status": [""],
              "guest apply": [write("db.cfg", text + volume + f"kernel='{write('newest', 'a fourth')}'"),
                              write("theirs.cfg", config("theirs")),
                              write("fresh.cfg", "name='fresh'\nmemory=64\nkernel='vmlinuz'\nvif=['bridge=office']\n")],
              "guest restore": [f"{lab.dir}/db.tar {more}" for more in ("", "--name copy")]}

    with unchanged(*lab.hosts):
        assert "is unchanged" in said("guest edit db --check", input=text)
        assert "start: memory\n" in said("guest edit db --check", input=text + "memory=96")
        assert "start: disk\n" in said("guest edit db --check", input=text + volume)
        assert "start: kernel\n" in said("guest edit db --check", input=text + f"kernel='{write('newer', 'a third')}'")
        assert "start: memory\n" in said("guest edit theirs --check", input=config("theirs") + "memory=96")
        assert "Xen knows no" in edit("theirs", "disk=['vmlinuz,,vdb,r']", 1)
        assert "`dhcp`" in said("guest create other --file - --check", input=text + volume + "dhcp='dhcp'")

        for command, cases in others.items():
            for words in cases:
                h1.violin(*f"{command} {words} --check".split(), check=command != "status")

    commands = h1.violin("manual", "violin.8").stdout.split('\n.SS "')[1:]
    with_check = {re.match("[a-z ]*", command)[0].strip() for command in commands
                  if re.search(r"^\.TP\n.*\\-\\-check\\fR$", command, re.M)}
    assert with_check == {*others, "guest edit", "env recover"}, with_check  # test_recovery.py has the last one

    edit("theirs", "memory=96")
    assert details("theirs")["boot_mib"] == 96


@test
@needs()
def what_libxl_would_refuse_is_refused():
    """by an edit with its line, and by `disk attach`; a paused guest isn't copied"""
    said(f"guest create strict {SMALL} --disk 1M --env office")
    line = len(config("strict").splitlines()) + 1
    for more in "disk += ['vmlinuz,,vdb,r']", "vif += ['bridge=office,type=ioemu']", "nestedhvm = 1; hap = 0":
        assert f"line {line}: " in edit("strict", more, 1)
    assert "no name for a disk" in said("guest add-disk strict 1M vdb", 1)

    h1.sim("pause strict")
    wait_for("it is paused", lambda: details("strict")["status"]["state"] == "paused")
    assert "xl unpause" in said("migrate strict host2", 1)
    h1.sim("unpause strict")
    said("migrate strict host2")


@test
@needs()
def an_edit_and_xl_both_take_effect():
    """devices from `xl` join a waiting edit, which outlasts `save` and `restore`, and an undo keeps them"""
    said(f"guest create both {SMALL} --disk 1M --env office")
    edit("both", "maxmem = 160; vif += ['bridge=office']")
    h1.sim(f"block-attach both {write('own/attached.img', bytes(1 << 20))} xvdb")
    h1.sim("network-attach both")
    h1.sim("network-detach both 0")
    wait_for("the edit has them", lambda: domain("both", "mac")[0] in config("both") and "xvdb" in config("both"))

    h1.sim("save both")
    wait_for("it counts as off", lambda: "is off: `violin" in said("history both"), 60)
    h1.sim("restore both")
    wait_for("the edit waits again", lambda: "next_start" in details("both"))
    former = h1.order("guest", "edit", "both", "--undo", "--print").stdout
    assert "maxmem = 128" in former and "xvdb" in former and former.count("mac=") == 1, former

    restart("both")
    assert (details("both")["max_mib"], len(domain("both", "disk")), len(domain("both", "mac"))) == (160, 2, 2)
    assert not warning("both")
    assert "is unchanged" in said("guest edit both --undo")


@test
@needs()
def an_interface_is_added_after_a_gap():
    """it gets a `devid` of its own"""
    of_xl("gap")
    h1.sim("network-attach gap")
    h1.sim("network-detach gap 0")
    wait_for("it is noticed", lambda: "devid=1" in config("gap"))
    edit("gap", "vif += ['bridge=office']")
    restart("gap")
    assert domain("gap", "devid") == ["1", "2"]


@test
@needs()
def what_is_lost_is_named():
    """a disk of the edit, the text of `config-update`, a command line, and a volume that a stop drops"""
    said(f"guest create lossy {SMALL} --env office")
    said("disk create rival 1M")
    edit("lossy", "disk += ['vmlinuz,,xvdb,r']")
    h1.sim("block-attach lossy rival xvdb")
    wait_for("it warns", lambda: warning("the edit's disk xvdb is lost"))

    for name, command in ("rebooted", "guest reboot {}"), ("stopped", "guest stop {}"), ("moved", "migrate {} host2"):
        said(f"guest create {name} {SMALL} --env office")
        h1.sim(f"config-update {name} 200")
        said(command.format(name))
        wait_for("it warns", lambda: warning(f"{name} loses the text of `xl config-update`"))

    uuid, mac = details("lossy")["uuid"], domain("lossy", "mac")[0]
    said("guest stop lossy")
    of_xl("lossy", uuid=uuid, mac=mac, disk="rival:xvdb", cmdline="single")
    wait_for("it warns", lambda: warning("another `cmdline`"))

    said(f"env create farm --guests 1 {SMALL}")
    if lab.where("farm-1") != [h1]:
        said("migrate farm-1 host1")
    h1.sim(f"block-attach farm-1 {write('own/lent.img', bytes(1 << 20))} xvdb")
    wait_for("it has the volume", lambda: any(d.get("guest") == "farm-1" for d in h1.json("disk", "list")["disks"]))
    assert "loses the disk xvdb" in said("guest stop farm-1")


@test
@needs()
def one_identity():
    """a node's name is nobody else's, and questions and restores use the present name"""
    said(f"guest create web-3 {SMALL} --env office --off")
    assert "belongs to a guest of office" in said(f"env create web --guests 3 {SMALL}", 1)
    said(f"env create web --guests 2 {SMALL} --disk 1M")
    assert "belongs to a guest of office" in said("env resize web 3", 1)
    said(f"guest backup web-3 {lab.dir}/web.tar")
    for line in (f"guest create web-4 {SMALL} --env office", "guest rename web-3 web-4", "guest clone web-3 web-4",
                 f"guest restore {lab.dir}/web.tar --name web-4"):
        assert "reserved for a node of web" in said(line, 1)

    said("guest rename web-2 billing")
    assert '"billing"' in said("env resize web 1 --json", 1)
    assert "billing" in said("env remove web --yes", 1)

    said("guest rename web-3 spare")
    said("env resize web 3")
    for more in "", "--name spare":
        assert "spare is restored" in said(f"guest restore {lab.dir}/web.tar --replace --yes {more}")


@test
@needs()
def nodes_stop_in_the_reverse_order():
    """the first to start runs until the last is off"""
    said(f"env create shop --guests 2 {SMALL}")
    said("guest set shop-1 --start-order 1")
    said("guest set shop-2 --start-order 2")
    (first,), (last,) = lab.where("shop-1"), lab.where("shop-2")
    last.sim("load shop-2 deaf=yes")

    call(h1.socket, "env.stop", {"name": "shop"})
    wait_for("the last is asked", lambda: details("shop-2", last)["status"]["state"] == "stopping")
    stays("the first runs", lambda: "shop-1" in running_on(first), 2)
    last.sim("shutdown shop-2")
    wait_for("the first is off", lambda: "shop-1" not in running_on(first))


@test
@needs()
def a_seed_says_what_is_true():
    """a single guest has no names of nodes, an edit can't outdate it unasked, and `doctor` names a wrong one"""
    said(f"guest create mail-2 {CLOUD} --env office --ssh-key {lab.dir}/me.pub --address 192.168.1.132/24")
    seed = disk_file(lab, "mail-2-xvdb")
    assert "NAMES=" not in read_seed(seed)["vendor-data"]
    assert "mail-2" not in h1.violin("doctor", check=False).stdout

    text, mac = config("mail-2"), domain("mail-2", "mac")[0]
    for wrong in text.replace(".132/", ".133/"), text.replace(mac, "00:16:3e:00:99:99"):
        assert "--ignore-seed" in said("guest edit mail-2", 1, input=wrong)
    said("guest stop mail-2")
    said("guest edit mail-2 --ignore-seed", input=wrong)
    assert "mail-2: The seed configures another MAC address" in h1.violin("doctor", check=False).stdout


@test
@needs()
def rules_follow_a_guest_of_xl():
    """to a new UUID on any host, and a rule without guests is a warning"""
    def names(host):
        return host.json("env", "rule", "office")["rules"][0]["guests"]

    of_xl("dns1")
    of_xl("dns2", h2)
    of_xl("gone")
    said("env rule office spread dns1 dns2")
    said("env rule office pin gone host1")
    h1.sim("destroy gone")

    for times, host in (1, h1), (2, h3):
        h1.sim("destroy dns1")
        of_xl("dns1", host)
        wait_for("host1 has signed it", lambda: said("history dns1").count("has a new UUID") == times)
        await_gossip(*lab.hosts)
        wait_for("the rule names both", lambda: names(host) == ["dns1", "dns2"])
        assert "rule 1" in said("migrate dns1 host2", 1, on=host)

    wait_for("it warns", lambda: warning("rule 2 (pin) of office has no effect"), 120)
    said("env rule office --remove 2")
    wait_for("the warning ends", lambda: not warning("has no effect"))


@test
@needs()
def the_former_kernel_stays_at_hand():
    """it can't be removed, it follows a stopped guest, and a host's boot falls back to it"""
    Path(h3.dir, "sim/create.fault").write_text("localtime=1\n")
    said(f"image add {write('proven', 'a kernel that boots')}")
    said("guest create older --kernel proven --memory 64 --env office")
    edit("older", "kernel = 'vmlinuz'; localtime = 1")
    said("guest stop older")
    assert "in use: older" in said("image remove proven --yes", 1)

    said("migrate older host3")
    wait_for("host3 has it", lambda: "proven" in said("image list", on=h3))
    said("guest edit older --undo")
    said("guest start older")

    edit("older", "kernel = 'vmlinuz'; localtime = 1")
    for host in "host1", "host3":
        said(f"migrate older {host}")
    h3.sim("reboot-host")
    h3.stop()
    h3.start()
    wait_for("it runs", lambda: "older" in running_on(h3) and warning("older was started without its edit", h3), 120)
    said("guest edit older --undo")


@test
@needs()
def a_refused_edit_is_undone_or_left_out():
    """a command fails with libxl's reason, and a failover starts the guest without the edit or its removed interface"""
    for h in lab.hosts:
        Path(h.dir, "sim/create.fault").write_text("localtime=1\n")
    said("env create bank")
    wait_for("host2 knows it", lambda: h2.json("env", "show", "bank"))
    said(f"image add {write('tried', 'the kernel of the till')}", on=h2)
    said("-H host2 guest create till --kernel tried --memory 64 --disk 1M --env bank --off")
    edit("till", "vif += ['bridge=bank']")
    said("guest start till")
    good = config("till")

    edit("till", "localtime = 1")
    edit("till", "vcpus = 2")
    said("guest stop till")
    assert "libxl: create.fault" in said("guest start till", 1)
    assert "as at its last start again: vcpus, localtime" in said("guest edit till --undo")
    said("guest start till")
    assert config("till") == good

    only_interface = f"'mac={domain('till', 'mac', h2)[0]},bridge=bank'"
    edit("till", f"localtime = 1; vcpus = 2; kernel = 'vmlinuz'; vif = [{only_interface}]")
    said("env protect bank --disks --wait")
    wait_for("its standby has the former kernel", lambda: any("tried" in said("image list", on=h) for h in (h1, h3)))
    kill(h2)
    (host,) = wait_for("a standby starts it", lambda: [h for h in (h1, h3) if "till" in running_on(h)], 240)
    wait_for("it warns", lambda: warning("till was started without its edit", host))
    wait_for("the edit still waits", lambda: "next_start" in details("till", host))
    assert domain("till", "vcpus", host) == ["1"] and len(domain("till", "mac", host)) == 1
    assert "localtime = 1" in config("till") and "create.fault" in said("history till", on=host)

    edit("till", "localtime = 0")
    wait_for("the warning ends", lambda: not warning("without its edit", host))


with lab:
    form()
    main()
