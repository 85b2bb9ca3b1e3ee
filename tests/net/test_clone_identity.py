#!/usr/bin/env python3
"""The boothook in a clone's seed, run in a throw-away root. tests/xen/check_cloud.py has the real cloud-init."""
import os
import tempfile
from pathlib import Path

from harness import main, needs, test
from lab import Lab, run
from seeds import disk_file, parts_of, read_seed

DATA = "#cloud-config\n# für später\r\nhostname: mail\n"
MIME_DATA = ('Content-Type: multipart/mixed; boundary="b"\nMIME-Version: 1.0\n\n'
             "--b\nContent-Type: text/x-shellscript\n\n#!/bin/sh\ninitdb\n--b--\n")
OLD_ID, MODULES = "1" * 32, {"config_ssh", "config_users_groups", "config_scripts_vendor", "bootper.mine.instance"}
ENTER = """cd "$0"; mount --bind -o ro /usr usr; mount --bind /dev/null dev/null; mount --bind /dev/urandom dev/urandom
    exec chroot . env -i PATH=/usr/bin INSTANCE_ID="$1" "/var/lib/cloud/instances/$1/boothooks/violin-clone" """

lab = Lab(hosts=1, settings={"settle-time": 0})
host, = lab.hosts


def write(path, content):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    return path


def create(name, data):
    host.violin("guest", "create", name, "--cloud", "debian:4M", "--memory", "128", "--env", "office",
                "--user-data", write(Path(lab.dir, "data"), data), timeout=240)


def seed_of(name):
    return read_seed(disk_file(lab, name + "-xvdb"))


def id_of(name):
    return seed_of(name)["meta-data"]["instance-id"]


class System:
    """A guest's root, on which cloud-init has set up the instance with this id."""

    def __init__(self, instance):
        self.root = Path(tempfile.mkdtemp(dir=lab.dir))
        self.instances, self.ssh = self.root / "var/lib/cloud/instances", self.root / "etc/ssh"
        for folder in "usr", "etc/ssh":
            (self.root / folder).mkdir(parents=True)
        for link in "bin", "lib", "lib64":
            (self.root / link).symlink_to("usr/" + link)
        for file in "dev/null", "dev/urandom", f"var/log/journal/{OLD_ID}/system.journal":
            write(self.root / file, "")
        for file in "etc/machine-id", "var/lib/dbus/machine-id":
            write(self.root / file, OLD_ID + "\n")
        write(self.root / "etc/passwd", "root:x:0:0::/root:/bin/sh\n")
        for module in *MODULES, "config_set_hostname":
            write(self.instances / instance / "sem" / module, "")
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.ssh / "ssh_host_ed25519_key")
        run("ssh-keygen", "-q", "-t", "ecdsa", "-b", "384", "-N", "", "-f", self.ssh / "ssh_host_ecdsa_key")

    def boot(self, name):
        """Returns the modules that cloud-init would then pass over."""
        instance = self.instances / id_of(name)
        for folder in "sem", "scripts":
            (instance / folder).mkdir(parents=True, exist_ok=True)
        write(instance / "boothooks/violin-clone", parts_of(seed_of(name)["user-data"])[0]).chmod(0o700)
        run("unshare", "--mount", "sh", "-ec", ENTER, self.root, instance.name)
        return set(os.listdir(instance / "sem"))

    def host_keys(self):
        return {file.name: file.read_text() for file in self.ssh.iterdir()}


@test
def clones_keep_their_originals_data():
    """it stands between the hook and the new name, whatever its format"""
    lab.form()
    host.violin("image", "add", write(Path(lab.dir, "debian"), os.urandom(510) + b"\x55\xaa" + bytes(1 << 20)))
    host.violin("env", "create", "office")
    create("mail", DATA)
    create("db", MIME_DATA)
    for original, clone in ("mail", "first"), ("first", "second"), ("db", "db-test"):
        host.violin("guest", "clone", original, clone, timeout=240)

    hook, data, name = parts_of(seed_of("second")["user-data"])
    assert data == DATA and '"hostname": "second"' in name
    assert parts_of(seed_of("second")["vendor-data"]) == [hook, seed_of("mail")["vendor-data"], name]
    assert parts_of(seed_of("db-test")["user-data"])[1:-1] == ["#!/bin/sh\ninitdb"]


@test
@needs(clones_keep_their_originals_data)
def a_clone_gets_its_identity_once():
    """host keys of the same kinds and a machine id, also if the clone between it and the original has never booted"""
    system = System(id_of("mail"))
    (system.ssh / "ssh_host_ecdsa_key").chmod(0o400)
    before = system.host_keys()
    write(system.ssh / "ssh_host_ed25519_key-cert.pub", "a certificate for the former key")
    assert system.boot("second") == MODULES

    keys, new_id = system.host_keys(), id_of("second").replace("-", "")
    assert keys.keys() == before.keys() and not set(keys.values()) & set(before.values())
    public = run("ssh-keygen", "-y", "-f", system.ssh / "ssh_host_ecdsa_key").stdout
    assert public.startswith("ecdsa-sha2-nistp384 ") and public == keys["ssh_host_ecdsa_key.pub"]
    assert (system.ssh / "ssh_host_ecdsa_key").stat().st_mode & 0o777 == 0o400
    for file in "etc/machine-id", "var/lib/dbus/machine-id":
        assert (system.root / file).read_text() == new_id + "\n"
    assert os.listdir(system.root / "var/log/journal") == [new_id]

    system.boot("second")
    assert system.host_keys() == keys


@test
@needs(clones_keep_their_originals_data)
def a_set_up_that_is_due_still_happens():
    """an instance of the image's maker doesn't count, and the commands of an unfinished first boot are taken over"""
    assert not System("of-the-images-maker").boot("first")

    system = System(id_of("mail"))
    write(system.instances / id_of("mail") / "scripts/runcmd", "initdb")
    assert "config_scripts_user" not in system.boot("first")
    assert (system.instances / id_of("first") / "scripts/runcmd").read_text() == "initdb"


main()
