"""Gives each simulated guest of a cluster processes: it runs its seed's user data in namespaces of its own.

A machine's root is an overlay in memory on this machine's, or on the Debian in the directory $GUEST_ROOT. Its network
has no way out. Its processes stand still while the guest doesn't run, and nearly so while that is parked."""
import contextlib
import ctypes
import glob
import os
import pathlib
import re
import shutil
import signal
import subprocess
import threading
import time
import types

import sshd
from lab import run, wait_for
from mortal import guests_of
from seeds import disk_file, read_seed

ROOT = pathlib.Path(os.environ.get("GUEST_ROOT") or "/").resolve()
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
CLONE_NEWNS = 0x20000
BOOTED = 7  # the MiB/s that a guest dirties once its machine has booted. A save keeps that, and a boot doesn't.
IDLE_MIB = 400  # the memory that a guest without a job uses, and that its save writes
MOUNT = """cd "$0"; mount -t overlay -o "lowerdir=$1,upperdir=disk,workdir=work" overlay root; cd root
mount -t proc proc proc; mount -t sysfs -o ro sys sys; mount --rbind /dev dev; mount -t tmpfs none dev/shm
mount -t tmpfs -o mode=755 none run; mount -t tmpfs none tmp; mount --bind "$2" nfs
case $3 in *-head) mount --bind nfs/home home; mount --bind nfs/srv/cluster srv/cluster ;; esac
hostname "$3"; exec chroot . sh /etc/init"""
# As the first process of its own PID namespace, it reaches only the machine's processes.
INIT = """[ $$ = 1 ] || exit
trap 'kill -STOP -1' USR1; trap 'kill -CONT -1' USR2; touch /run/init
{ systemctl boot; [ -e /etc/was-booted ] || { touch /etc/was-booted; /etc/user-data; }; } &
sleep infinity &
while :; do wait; done"""


def enter_own_mounts():
    """From here on, no mount of this process is seen by others, or outlives it."""
    assert not ctypes.CDLL(None).unshare(CLONE_NEWNS)
    run("mount", "--make-rprivate", "/")


def write(path, text, mode=0o644):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(mode)


def without_people(name):
    lines = (ROOT / "etc" / name).read_text().splitlines(keepends=True)
    return "".join(line for line in lines if not 1000 <= int(line.split(":")[2]) < 60000)


class Machine:
    def __init__(self, cluster, name, uuid, host):
        self.cluster, self.name, self.uuid = cluster, name, uuid
        self.dir, self.ns = cluster.dir / uuid, f"{cluster.lab.prefix}g-{name}"
        self.disk, self.is_head = self.dir / "disk", name.endswith("-head")
        self.process = self.pid = self.load = None
        self.is_linked, self.is_frozen = True, False
        for part in "work", "root", "disk/nfs", "disk/srv/cluster":
            (self.dir / part).mkdir(parents=True, exist_ok=True)
        self.write_image(read_seed(disk_file(types.SimpleNamespace(hosts=[host]), name + "-xvdb")))
        if self.ns not in cluster.lab.namespaces:
            self.connect()

    def write_image(self, seed):
        """Writes what the cloud image and cloud-init would provide."""
        lab, cluster = self.cluster.lab, self.cluster.name
        is_12 = (ROOT / "etc/debian_version").read_text().startswith("12")
        files = {
            "init": INIT, "fstab": "", "environment": "", "exports": "", "resolv.conf": "", "shadow": "", "gshadow": "",
            "passwd": without_people("passwd") + "debian:*:1000:1000::/home/debian:/bin/bash\n" +
            "sshd:*:65533:65534::/run/sshd:/bin/false\n" * ("\nsshd:" not in without_people("passwd")),
            "group": without_people("group") + "debian:x:1000:\n",
            "hosts": f"127.0.0.1 localhost\n{lab.hosts[0].ip} host1.example.org\n10.9.0.1 {cluster}-head\n" +
            "".join(f"10.9.0.{10 + n} {cluster}-{n}\n" for n in range(1, 65)),
            "start-sshd": self.cluster.start_sshd,
            "slurm/cgroup.conf": f"CgroupPlugin={'cgroup/v1' if is_12 else 'disabled'}\n"}  # it has no cgroups
        for name, text in files.items():
            write(self.disk / "etc" / name, text)
        write(self.disk / "etc/host-key", sshd.read(self.cluster.host_key), 0o600)
        write(self.disk / "etc/user-data", seed["user-data"], 0o700)
        for name in "systemctl", "apt-get", "mount":
            write(self.disk / "usr/local/sbin" / name, sshd.read(os.path.dirname(__file__) + "/stand_in.py"), 0o755)

    def connect(self):
        lab = self.cluster.lab
        run("ip", "netns", "add", self.ns)
        lab.namespaces.append(self.ns)
        cables = [("eth0", self.name, self.cluster.name,
                   f"10.9.0.{1 if self.is_head else 10 + int(self.name.rpartition('-')[2])}")]
        cables += [("eth1", self.cluster.name + "-out", "br0", "10.77.0.200")] * self.is_head
        for card, port, bridge, address in cables:
            run("ip", "-n", lab.under, "link", "add", port, "master", bridge, "up", "type", "veth",
                "peer", "name", card, "netns", self.ns)
            run("ip", "-n", self.ns, "-batch", "-",
                input=f"link set lo up\nlink set {card} up\naddress add {address}/24 dev {card}\n")

    def boot(self):
        self.cut_power()
        with open(self.dir / "console", "a") as console:
            self.process = subprocess.Popen(
                ["ip", "netns", "exec", self.ns, "unshare", "--mount", "--uts", "--ipc", "--pid", "--kill-child",
                 "sh", "-ec", MOUNT, self.dir, ROOT, self.cluster.nfs, self.name], env={"PATH": PATH},
                stdin=subprocess.DEVNULL, stdout=console, stderr=console, start_new_session=True)
        children = f"/proc/{self.process.pid}/task/{self.process.pid}/children"
        pid = int(wait_for(f"{self.name} has a process", lambda: sshd.read(children), every=0.01))
        wait_for(f"{self.name} boots", lambda: os.path.exists(f"/proc/{pid}/root/run/init"), every=0.01)
        self.pid, self.is_frozen, self.load = pid, False, None
        self.cluster.boots[self.name] = self.cluster.boots.get(self.name, 0) + 1

    def cut_power(self):
        if self.process:
            os.kill(self.pid or self.process.pid, signal.SIGKILL)
            self.process.wait()
        self.process = self.pid = None

    def set(self, is_linked, is_frozen):
        if is_linked != self.is_linked:
            run("ip", "-n", self.cluster.lab.under, "link", "set", self.name, "up" if is_linked else "down")
        if is_frozen != self.is_frozen and self.pid:
            os.kill(self.pid, signal.SIGUSR1 if is_frozen else signal.SIGUSR2)
        self.is_linked, self.is_frozen = is_linked, is_frozen

    def computes(self):
        """Each step of a job has a socket in slurmd's directory."""
        return bool(glob.glob(f"{self.disk}/var/lib/slurm/slurmd/{self.name}_*"))

    def command(self, line, user="root"):
        return ["nsenter", "-t", str(self.pid), "--all", "--root", "--wd", "env", "-i", f"PATH={PATH}",
                "setpriv", "--reuid", user, "--regid", user, "--init-groups", "bash", "-c",
                f"set -a; . /etc/environment; HOME=~{user}; set +a; cd; {line}"]

    def sh(self, line, user="root", **more):
        return run(*self.command(line, user), timeout=300, **more).stdout

    def logs(self, lines=12):
        for path in [self.dir / "console", *sorted(self.disk.glob("var/log/*slurm*.log"))]:
            print(f"--- {self.name}: {path.name}", *path.read_text(errors="replace").splitlines()[-lines:], sep="\n")


class Machines:
    """A thread lets the machines of one cluster follow their guests."""

    def __init__(self, lab, name):
        self.lab, self.name, self.dir = lab, name, pathlib.Path(lab.dir, "machines")
        self.all, self.boots, self.running = {}, {}, {}
        self.nfs, self.host_key = self.dir / "nfs", sshd.make_key(lab, "guests-sshd")
        self.dir.mkdir()
        run("mount", "-t", "tmpfs", "-o", "mode=755", "none", self.dir)
        (self.nfs / "srv/cluster").mkdir(parents=True)
        run("install", "-d", "-o", "1000", "-g", "1000", self.nfs / "home/debian")
        self.start_sshd = self.provide_sshd()
        run("ip", "-n", lab.under, "link", "add", name, "up", "type", "bridge")

        self.is_over = False
        self.thread = threading.Thread(target=self.follow, daemon=True)
        self.thread.start()

    def provide_sshd(self):
        options = "-D -e -f /dev/null -h /etc/host-key"
        if (ROOT / "usr/sbin/sshd").exists():
            return f"exec /usr/sbin/sshd {options}"
        shutil.copytree(sshd.unpack_server(), self.nfs / "sshd", symlinks=True)
        for part in "session", "auth":
            if (self.nfs / f"sshd/usr/lib/openssh/sshd-{part}").exists():
                options += f" -o Sshd{part}Path=/nfs/sshd/usr/lib/openssh/sshd-{part}"
        return f"LD_LIBRARY_PATH=$(echo /nfs/sshd/usr/lib/*-linux-gnu) exec /nfs/sshd/usr/sbin/sshd {options}"

    def guests_on(self, host):
        """Guests run on while Violin restarts, and none is parked then."""
        guests = {name: guest for name, guest in guests_of(host).items()
                  if re.fullmatch(self.name + r"-(\d+|head)", name) and guest["state"] == "running"}
        parked = []
        with contextlib.suppress(RuntimeError, OSError):
            parked = re.findall(r"name=(\S+) [^;]* parked=1", host.sim("list") if guests else "")
        return {name: guest | {"parked": name in parked} for name, guest in guests.items()}

    def follow(self):
        while not self.is_over:
            found = {name: (host, guest) for host in self.lab.hosts for name, guest in self.guests_on(host).items()}
            for name, machine in self.all.items():
                if name not in found:
                    machine.set(is_linked=False, is_frozen=True)
            for name, (host, guest) in found.items():
                with contextlib.suppress(RuntimeError, OSError):  # the guest has just left, or its host is down
                    self.follow_guest(name, host, guest)
            self.running = {name: host for name, (host, guest) in found.items() if not guest["parked"]}
            time.sleep(0.08)

    def follow_guest(self, name, host, guest):
        if name in self.all and self.all[name].uuid != guest["uuid"]:
            self.all[name].set(is_linked=True, is_frozen=True)
            self.all.pop(name).cut_power()
        machine = self.all.get(name) or self.all.setdefault(name, Machine(self, name, guest["uuid"], host))
        if float(guest["dirty"]) != BOOTED:
            host.sim(f"load {name} dirty={BOOTED} used={IDLE_MIB}")
            machine.boot()

        machine.set(is_linked=True, is_frozen=guest["parked"] and time.monotonic() % 2 > 0.1)
        load = 100 * int(guest["vcpus"]) if machine.computes() else 0
        if load != machine.load:
            host.sim(f"load {name} cpu={load} used={float(guest['memory']) * 3 // 4 if load else IDLE_MIB}")
            machine.load = load

    def close(self):
        self.is_over = True
        self.thread.join()
        for machine in self.all.values():
            machine.cut_power()
        run("umount", "--lazy", self.dir)
