#!/usr/bin/env python3
"""`violin guest create`, `edit`, `rename`, `clone`, `add-disk` and `show`, mostly from a host that hasn't the guest."""
import os
import re
from pathlib import Path

from harness import main, needs, test
from lab import Lab, call, run, wait_for
from mortal import guests_of, kill, running_on
from seeds import disk_file, read_seed

SMALL = "--kernel vmlinuz --memory 64 --disk 4M"
# With so many CPUs, a guest stays on the host where it is created.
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


def config(name, on=h1):
    return on.violin("guest", "edit", name, "--print").stdout


def edit(name, more, status=0):
    return said(f"guest edit {name}", status, input=config(name) + more + "\n")


def shown(name, on=h1):
    (guest,) = on.json("guest", "show", name)["found"]
    return guest


def networks(guest):
    return [interface["environment"] for interface in guest["interfaces"]]


def disks(h):
    return {disk["name"] for disk in h.json("disk", "list")["disks"] if disk["kind"] == "true"}


def restart(name):
    said(f"guest stop {name}")
    said(f"guest start {name}")


def form():
    os.mkdir(f"{lab.dir}/own", 0o755)
    with open(h1.conf, "a") as f:
        f.write(f'disk-adopt = {{"{lab.dir}/own"}}\n')
    lab.form(invitation=[])

    said(f"image add {write('vmlinuz', 'a kernel')}")
    said("image add " + str(write("debian", (os.urandom(510) + b"\x55\xaa").ljust(1 << 20, b"\0"))))
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", f"{lab.dir}/me")
    for env in "office", "sandbox":
        said(f"env create {env}")
    for h in lab.hosts:
        wait_for("it knows them", lambda: len(h.json("env", "list")) == 2)
        wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in h.json("members")))


@test
@needs()
def a_cloud_guest_and_its_clones():
    """each has its own seed and disks, in a pool and outside of one"""
    data = "#cloud-config\n# " + "ü" * 1500 + "\npackages: [postfix]\n"
    said(f"-H host2 guest create mail --cloud debian:4M --memory 256 --env office --ssh-key {lab.dir}/me.pub "
         f"--user-data {write('data', data)} --address 10.1.0.25/24 --gateway 10.1.0.1")
    seed = read_seed(disk_file(lab, "mail-xvdb"))
    assert "mail" in running_on(h2) and seed["meta-data"]["local-hostname"] == "mail" and seed["user-data"] == data
    assert "10.1.0.25/24" in str(seed["network-config"])

    said("guest snapshot mail first")
    mail = shown("mail", h3)
    assert (mail["type"], mail["disks"][0]["size"], mail["snapshots"][0]["name"]) == ("hvm", 4 << 20, "first")
    assert all(word in said("guest show mail") for word in ("hvm", "mail-xvda", "00:16:3e", "first"))
    assert "is unchanged" in edit("mail", "")
    assert "is unchanged" in said("guest edit mail", input=h2.violin("guest", "file", "mail", "--here").stdout)

    for name, pool in ("copied", 0), ("thin", 1024):
        h2.set_pool(pool)
        assert ("No data was copied" in said(f"guest clone mail {name} --env sandbox")) == bool(pool)
        clone, seed = shown(name), read_seed(disk_file(lab, f"{name}-xvdb"))
        assert clone["state"] == "off" and networks(clone) == ["sandbox"] and not clone["snapshots"]
        assert seed["meta-data"]["instance-id"] == clone["uuid"] != mail["uuid"]
        assert clone["interfaces"][0]["mac"] != mail["interfaces"][0]["mac"]
        run("cmp", disk_file(lab, "mail-xvda"), disk_file(lab, f"{name}-xvda"))

    assert "for a clone of mail" in said("history", on=h2) and "backup of mail" not in said("history", on=h2)
    assert "for thin as a step of `guest clone`" in said("history", on=h2) and "without=" not in said("history", on=h2)
    assert not re.search(r"(synced|switching|finishing) .* 0 MiB of", said("migrate thin host3"))
    said("guest start thin")
    assert "has a guest `copied`" in said("guest clone mail copied", 1)
    said("guest remove copied --disks --yes")
    wait_for("its disks are gone", lambda: not any(name.startswith("copied") for name in disks(h2)))


@test
@needs()
def a_renamed_guest_with_a_disc():
    """messages name its host, the image that is meant, its drive, and its present name"""
    said(f"image add {write('tools.iso', bytes(1 << 20))}")
    assert "did you mean `tools.iso`" in said("guest create pc --env office --cdrom tools", 1)
    said(f"-H host3 guest create pc --cloud debian:4M --memory 256 --env office --ssh-key {lab.dir}/me.pub")
    said("guest rename pc desk")

    disc = "disk += ['tools.iso,raw,hdc,cdrom']"
    said(re.search("`violin (-H host3 image fetch tools.iso)`", edit("desk", disc, 1))[1])
    edit("desk", disc)
    restart("desk")
    assert [disk["name"] for disk in shown("desk")["disks"] if disk["kind"] == "cdrom"] == ["tools.iso"], config("desk")

    said("drain host3 --wait")
    assert "desk is on host3 now" in said("undrain host3 --bring-back")
    said("guest stop desk")
    said("guest remove desk --disks --yes")


@test
@needs()
def a_file_of_xl():
    """its kernel becomes an image and its disk is adopted, unless it is refused"""
    text = (f"name = 'db'\nmemory = 64\nkernel = '{write('own-kernel', 'another kernel')}'\nvif = ['bridge=office']\n"
            f"disk = ['file:{write('own/db.img', os.urandom(1 << 20))},xvda,w']\n")
    forbidden = f"disk += ['{write('private', bytes(1 << 20))},,xvdb']"
    assert re.search("line 6.*disk-adopt", said("guest create --file -", 1, input=text + forbidden))
    wait_for("nothing is left", lambda: "db-xvda" not in disks(h1))

    assert "a path of the command's host" in said("-H host2 guest create --file -", 1, input=text)
    said(f"guest create --file {write('db.cfg', text)}")
    assert "db" in running_on(h1) and "belongs to the guest db" in said("guest create twin --file -", 1, input=text)

    said("guest rename db sql")
    said("migrate sql host3")
    assert "sql" in running_on(h3) and " db\n" in next(Path(h1.dir).glob("state/guests")).read_text()


@test
@needs()
def beside_xl_and_nodes():
    """no file starts it a second time, no namesake replaces it, and what leaves it out says so"""
    def left_out_by_xendomains():
        return set(Path(h1.dir, "state/guests").read_text().split())

    said(f"env create farm --guests 1 {SMALL}")
    said("disk create crop 1M")
    text = "name='filed'; memory=64; kernel='vmlinuz'; vif=['bridge=farm']; disk=['crop,,xvda']"
    assert "xendomains won't start" in said("guest create barn --file -", input=text)
    assert {"filed", "barn"} <= left_out_by_xendomains()

    said(f"guest create hut {SMALL} --env farm --off")
    said("guest rename hut shed")
    wait_for("both names are left out", lambda: {"hut", "shed"} <= left_out_by_xendomains())
    assert "still run: barn." in said("env stop farm", 4) and "stay off: shed." in said("env start farm")

    said("env lock farm")
    assert "leaves farm and its lock" in edit("shed", "vif = ['bridge=office']")

    uuid, before = shown("shed")["uuid"], config("shed")
    lab.guest(h1, "shed", bridge=h1.json("env", "show", "office")["bridge"])
    wait_for("its namesake runs", lambda: "shed" in running_on(h1))
    restart("barn")  # The host reads its list several times.
    assert config(uuid) == before


@test
@needs()
def what_is_refused():
    """it names its line and changes nothing, and a guest that is off keeps what it has"""
    for name, host in ("one", "host2"), ("near", "host2"), ("far", "host3"):
        said(f"-H {host} guest create {name} {SMALL} --env office --off")
    before, far = config("one"), shown("far")

    for line, reason in {"memory = 1": "memory", "vcpus = 'x": "closing", "pci = ['01:00.0']": "from migrating",
                         "device_model_override = '/bin/true'": "a file of this host", "name = 'far'": "guest rename",
                         f"uuid = '{far['uuid']}'": "keeps its UUID", "vif += ['bridge=eth0']": "neither",
                         f"vif += ['bridge=office,mac={far['interfaces'][0]['mac']}']": "far on host3",
                         "disk += ['near-xvda,,xvdb']": "the guest near",
                         f"kernel = '{lab.dir}/me'": "no such image"}.items():
        refusal = said("guest edit one", 1, input=before + line)
        assert f"line {len(before.splitlines()) + 1}: " in refusal and reason in refusal, refusal
    assert "boot-loaders" in edit("one", "bootloader = 'pygrub'", 1)
    assert "--print" in said("guest edit one", 1, input="vif += ['bridge=sandbox']")
    assert "--print" in said("guest edit one --file -", 1, input="")
    assert config("one") == before
    assert "Its file" not in said("guest set near --vcpus 2")

    twin = f"name='twin'; uuid='{far['uuid']}'; type='hvm'; memory=64; vif=['bridge=office']"
    for line in f"guest create far {SMALL} --env sandbox", "guest rename one far", "guest create --file -":
        assert "far on host3" in said(line, 1, input=twin)
    for line in f"-H host2 guest create new {SMALL} --env office", "guest edit one", "guest rename one two":
        assert "operate" in said(line, 1, on=h3, input=before)

    meddler = f"{h1.program} -c {h1.conf} guest set one --vcpus 2; sed -i s/=.64/=72/"
    for editor, status in (meddler, 1), ("sed -i s/=.64/=80/", 0):
        said("guest edit one", status, input="", env={**os.environ, "VISUAL": editor, "TMPDIR": lab.dir})
    assert (shown("one")["boot_mib"], shown("one")["vcpus"]) == (80, 2)

    assert "one has one-disk1 as xvdb" in said("guest add-disk one 2M")
    said("guest add-disk one 2M xvda", 1)
    said("guest start one")
    assert [disk["name"] for disk in shown("one")["disks"]] == ["one-xvda", "one-disk1"]
    wait_for("no disk is left", lambda: "one-disk2" not in disks(h2))


@test
@needs()
def an_edit_waits_for_the_next_start():
    """through a reboot, a migration and a rename, and it deletes no disk"""
    said(f"env create web --guests 1 {SMALL} --disk 2M")
    said(f"guest create solo {SMALL} --disk 2M --env web")
    said(f"env grant web --owner ann --max-vcpus 2 --ssh-key {lab.dir}/me.pub")

    for name in "web-1", "solo":
        (host,) = lab.where(name)
        said(f"guest set {name} --memory 72")
        said(f"disk create {name}-more 1M", on=host)
        text = re.sub(".*vdev=xvdb.*", f"'{name}-more,,xvdc'", config(name)).replace("= 72", "= 96")
        answer = said(f"guest edit {name} --yes", input=text + "vif += ['bridge=sandbox']; localtime = 1")
        assert "next start: memory, localtime, disk, vif" in answer and f"has {name}-more as xvdc" in answer, answer
        edited, domid = config(name), guests_of(host)[name]["domid"]

        host.sim(f"reboot {name}")
        wait_for("it has rebooted", lambda: str(shown(name).get("domid", domid)) != domid)
        for to in [h2, h1] if host is h1 else [h1]:
            said(f"migrate {name} {to.name}")
        assert config(name) == edited and networks(shown(name)) == ["web"] and len(shown(name)["disks"]) == 3

        said(f"guest rename {name} new-{name}")
        restart(f"new-{name}")
        guest = shown(f"new-{name}")
        assert networks(guest) == ["web", "sandbox"] and guest["boot_mib"] == 96 and "next_start" not in guest
        assert [disk["vdev"] for disk in guest["disks"]] == ["xvda", "xvdc"]

    assert "allows at most" in edit("new-web-1", "vcpus = 4", 1)  # It is still its owner's.
    assert "reserved for a node" in said("guest rename new-solo web-2", 1)
    said("migrate new-solo host3")
    assert "localtime = 1" in config("new-solo")
    said("guest stop new-web-1")
    said("guest remove new-web-1 --yes")
    wait_for("its own disk is gone", lambda: "web-1-xvda" not in disks(h1))
    assert "web-1-xvdb" in disks(h1)


@test
@needs()
def a_failover_starts_it_as_edited():
    """also after it has migrated with its protection"""
    said("env create shop")
    said(f"guest create till {SMALL} --env shop")
    said("env protect shop --disks --wait")
    assert "hasn't confirmed" not in edit("till", "vif += ['bridge=sandbox']") + said("guest rename till cash")
    said("env protect shop --disks --wait")
    said("migrate cash host2")
    said("env protect shop --disks --wait")
    assert call(h1.socket, "guest.show", {"guest": "cash"})["state"] == "elsewhere"  # as only a standby says
    assert "cash has cash-disk1" in said("guest add-disk cash 1M")
    said("env protect shop --disks --wait")

    kill(h2)
    (host,) = wait_for("a standby starts it", lambda: [h for h in (h1, h3) if "cash" in running_on(h)], 240)
    wait_for("it has both interfaces", lambda: networks(shown("cash", host)) == ["shop", "sandbox"])
    assert "next_start" not in shown("cash", host)


with lab:
    form()
    main()
