"""The simulated hosts on which a page's examples run, and the files that these name."""
import os
import pathlib
import shlex
import subprocess

import logins
import sshd
from lab import Host, Lab, call, run, wait_for
from seeds import DEBIAN

SETTINGS = {"evaluation-period": 1, "settle-time": 0, "web-user": "daemon", "simulated-pool-size": 500 << 10}
BOOT_SECTOR = b"\xeb\x63\x90".ljust(510, b"\0") + b"\x55\xaa"


def type_at(login: pathlib.Path, host: str, command: str, directory: str) -> tuple[int, str]:
    done = subprocess.run([login, host, command], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, cwd=directory, timeout=400,
                          env={**os.environ, "TZ": "UTC"})
    return done.returncode, done.stdout


class Site:
    def __init__(self, words: str) -> None:
        """The words are those of the page's `lab:` comment."""
        settings = dict(word.split("=", 1) for word in shlex.split(words))
        hosts = int(settings.pop("hosts", 2))
        self.joined = int(settings.pop("joined", hosts))
        self.lab = Lab(hosts=hosts, cpus=int(settings.pop("cpus", 4)), memory=int(settings.pop("memory", 16384)),
                       settings=SETTINGS | sshd.SETTINGS | settings)
        self.hosts = {host.name: host for host in self.lab.hosts}
        self.home = pathlib.Path(self.lab.dir, "home")
        self.login = pathlib.Path(self.lab.dir, "login")

    def open(self) -> None:
        logins.install(self.lab, self.login)
        self.write_files()
        for host in self.lab.hosts:
            for directory in "/srv/xen", "/media/usb":
                os.mkdir(self.paths(host)[directory])
        self.lab.hosts = self.lab.hosts[:self.joined]
        if self.joined:
            self.lab.form("lab.example.org", ["--operate"])
        for host in self.lab.hosts:
            for member in self.lab.hosts[1:]:
                host.learns(member, "operate")

    def write_files(self) -> None:
        self.home.mkdir()
        for name in "vmlinuz", "initrd.img", "root.img":
            (self.home / name).write_bytes((BOOT_SECTOR + name.encode()).ljust(1 << 20, b"\0"))
        (self.home / "debian.raw").write_bytes(DEBIAN)
        for name in "me", "ada", "bob":
            sshd.make_key(self.lab, f"home/{name}")

    def paths(self, host: Host) -> dict[str, str]:
        """The manual's paths, and what stands for them."""
        return {"/etc/violin/violin.conf": host.conf, "/srv/xen": f"{host.dir}/srv", "/root/": f"{self.home}/",
                "/var/lib/violin": f"{host.dir}/state", "/run/violin": f"{host.dir}/run",
                "/media/usb": f"{host.dir}/usb"}

    def add_lan(self, bridge: str) -> None:
        """Gives each host a bridge of this name, with a cable to one switch."""
        run("ip", "-n", self.lab.under, "link", "add", bridge, "up", "type", "bridge")
        for host in self.hosts.values():
            cable = f"{bridge}-{host.n}"
            run("ip", "-n", host.ns, "link", "add", bridge, "up", "type", "bridge")
            run("ip", "-n", host.ns, "link", "add", cable, "master", bridge, "up", "type", "veth",
                "peer", "name", cable, "netns", self.lab.under)
            run("ip", "-n", self.lab.under, "link", "set", cable, "master", bridge, "up")

    def damage(self, host: Host, offset: int, length: int) -> None:
        """The file stays open, because Violin would notice a writer that closes it."""
        disk, = pathlib.Path(host.dir, "sim", "disks").glob("*.img")
        os.pwrite(os.open(disk, os.O_WRONLY), os.urandom(length), offset)

    def stand_in(self, host: Host, command: str) -> bool:
        """Does what Xen, systemd or a cable would. Returns whether the command is of that kind."""
        match command.partition(" #")[0].split():
            case ["sim", *words]:
                host.sim(" ".join(words))
            case ["guest", name, environment, *words]:
                bridge = wait_for(environment, lambda: host.json("env", "show", environment)["bridge"])
                self.lab.guest(host, name, bridge=bridge, **dict(word.split("=") for word in words))
                wait_for(f"{name} is measured", lambda: any(
                    g["name"] == name and g.get("watched_s", 0) > 1 for g in host.json("guests")))
            case ["full-disk", name, mib]:
                host.create_full_disk(name, int(mib))
            case ["damage", offset, length]:
                self.damage(host, int(offset), int(length))
            case ["lan", bridge]:
                self.add_lan(bridge)
            case ["systemctl", "stop", "violin"]:
                host.stop()
            case ["systemctl", "enable", "--now", "violin"] | ["systemctl", "start" | "restart", "violin"] | ["reboot"]:
                host.stop()
                host.start()
            case ["violin", "owners", "enable"]:
                self.sshd = sshd.Sshd(host)
            case ["systemctl" | "reboot" | "apt" | "xl", *_]:
                raise AssertionError(f"`{command}` would act on this machine: mark its block with `needs:`")
            case _:
                return False
        return True

    def await_gossip(self) -> None:
        """A reader types more slowly than news spreads, so the next command may rely on that."""
        def agree() -> bool:
            running = [h for h in self.lab.hosts if h.proc and h.proc.poll() is None]
            return len({frozenset(e["name"] for e in call(h.socket, "env.list", {})) for h in running}) <= 1
        wait_for("all hosts know the same environments", agree)

    def shell(self, name: str, command: str) -> tuple[int, str]:
        """The name is that of a host, or of an owner who uses ssh."""
        if name not in self.hosts:
            words = shlex.split(command.removeprefix("ssh violin-user@host1 "), comments=True)
            done = self.sshd.ssh(self.home / name, *words, check=False)
            return done.returncode, done.stderr + done.stdout

        host = self.hosts[name]
        for shown, real in self.paths(host).items():
            command = command.replace(shown, real)
        if self.stand_in(host, command):
            return 0, ""

        if command.startswith("ip "):
            command = f"ip netns exec {host.ns} sh -c {shlex.quote(command)}"
        status, output = type_at(self.login, name, command, self.home)
        if command.startswith("violin env "):
            self.await_gossip()

        for other in self.hosts.values():
            for shown, real in self.paths(other).items():
                output = output.replace(real, shown)
        return status, output
