"""as_is_hosts.py: two Xen hosts as their operator had them before Violin, and a third machine on their LAN.

Each host has the bridge xenbr0 with its own address, a volume group vg0, and a folder for disk files. Both see one more
disk, which has the volume group san. The third machine isn't emulated: it is a network namespace at the same switch."""
import fcntl
import json
import os
import re
import select
import shutil
import socket
import struct
import subprocess
import sys
import tempfile

from as_is_images import AsIsImages
from facts import wait_for
from xenlab import DOM0_MEM, JUMBO, XenHost, XenLab, die_with_parent

FILES = "/var/lib/xen/images"
GROUP_MIB = 256
SAN = "serial=SAN0001,wwn=0x5000c50000000001"
TUNSETIFF, IFF_TAP_NO_PI = 0x400454ca, 0x1002

PREPARE = """set -e
for m in veth virtio_scsi sd_mod; do modprobe $m; done
mount -t tracefs tracefs /sys/kernel/tracing
ip link add xenbr0 address $(cat /sys/class/net/eth1/address) type bridge forward_delay 0
ip addr flush dev eth1; ip link set eth1 master xenbr0; ip addr add {ip}/24 dev xenbr0; ip link set xenbr0 up
mkdir -p {files}; vgcreate -qq vg0 /dev/vdb
xl sched-credit2 -d 0 -w 1024
until [ -b /dev/sda ]; do sleep 1; done"""


class AsIsHost(XenHost):
    dom0_mem = DOM0_MEM + 128

    @property
    def system(self):
        return self.lab.as_is

    def drives(self):
        return {"disk": self.disk, "group": self.disk + "2", "san": os.path.join(self.lab.run, "san")}

    def make_disk(self):
        super().make_disk()
        for kind in ("group", "san") if self.n == 1 else ("group",):
            with open(self.drives()[kind], "wb") as f:
                f.truncate(GROUP_MIB << 20)

    def boot(self, *options):
        drives, how = self.drives(), "format=raw,cache=unsafe,file.locking=off"
        super().boot("-drive", f"file={drives['group']},if=virtio,{how}",
                     "-drive", f"file={drives['san']},if=none,id=san,{how}", "-device", "virtio-scsi-pci",
                     "-device", f"scsi-hd,drive=san,share-rw=on,{SAN}", *options)

    def prepare(self):
        self.wait_ready(1200)
        self.sh(PREPARE.format(ip=self.ip, files=FILES))


class LanMachine:
    """The other end of the guests' connections, and the witness of protected guests."""
    name, ip = "witness", "192.168.77.100"

    def __init__(self, lab):
        self.lab, self.children = lab, []
        self.folder = tempfile.mkdtemp(prefix="violin-witness-")  # the user nobody must reach it
        os.chmod(self.folder, 0o755)
        self.conf, self.log = self.folder + "/violin.conf", os.path.join(lab.run, "witness.log")

        port = os.path.join(lab.run, "witness.net")
        if os.path.exists(port):
            os.unlink(port)
        self.card = subprocess.Popen(["unshare", "--net", sys.executable, "-B", __file__, lab.switch.path, port],
                                     preexec_fn=die_with_parent)
        wait_for("the third machine has its card", lambda: os.path.exists(port), every=0.1)
        lab.switch.plug(port)
        self.run("ip", "address", "add", self.ip + "/24", "dev", "eth0")

    def inside(self, *words):
        return ["nsenter", "--net", "--target", str(self.card.pid), *map(str, words)]

    def run(self, *words):
        done = subprocess.run(self.inside(*words), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        if done.returncode:
            raise RuntimeError(f"{self.name}: {' '.join(words)}: {done.stdout[-1500:]}")
        return done.stdout

    def spawn(self, log, *words):
        with open(log, "w") as out:
            self.children.append(subprocess.Popen(self.inside(*words), stdout=out, stderr=subprocess.STDOUT,
                                                  preexec_fn=die_with_parent))
        return self.children[-1]

    def violin(self, args):
        return self.run(self.lab.images.program, "-c", self.conf, *args.split())

    def json(self, args):
        return json.loads(self.violin(args + " --json"))

    def joins(self, token, **settings):
        places = {k: f"{self.folder}/{k}" for k in ("state-dir", "agent-dir", "run-dir", "hooks-dir")}
        lines = {"hypervisor": "none", "user": "nobody", "group": "nogroup", "web-user": "daemon", **places,
                 "socket": places["run-dir"] + "/violin.sock", **settings}
        with open(self.conf, "w") as f:
            f.writelines(f"{k} = {json.dumps(v)}\n" for k, v in lines.items())
        self.violin(f"join {token} --host {self.name}")
        self.spawn(self.log, self.lab.images.program, "-c", self.conf, "peer")

    def rest(self):
        """Ends all that runs on it."""
        while self.children:
            child = self.children.pop()
            child.terminate()
            child.wait()

    def close(self):
        self.rest()
        self.card.kill()
        shutil.rmtree(self.folder, ignore_errors=True)


class Connection:
    """A TCP connection of talk.c from the third machine to a guest. That machine's clock measures its silences."""
    PORT, EVERY_MS = 7000, 1000

    def __init__(self, machine, address):
        self.log = os.path.join(machine.lab.run, "talk.log")
        self.speaker = machine.spawn(self.log, machine.lab.images.path("talk"), "to", address, self.PORT, self.EVERY_MS)
        self.flows()

    def said(self):
        """Once a second: the answers so far, and the longest silence in ms."""
        with open(self.log) as f:
            text = f.read()
        assert "TALK-BROKEN" not in text, "the connection broke: " + text.splitlines()[-1]
        return [(0, 0)] + [(int(n), int(ms)) for n, ms in re.findall(r"back (\d+) (\d+)\n", text)]

    def flows(self):
        had = self.said()[-1][0]
        wait_for("the guest answers on its connection", lambda: self.said()[-1][0] > had + 2)

    def ends(self):
        """Returns its longest silence in seconds."""
        self.flows()
        self.speaker.kill()
        return max(ms for _, ms in self.said()) / 1000


class AsIsLab(XenLab):
    Host = AsIsHost
    machine = None

    def __init__(self, program, name="as-is", calm=True):
        super().__init__(program, 2, name, calm=calm, mtu=JUMBO)
        self.as_is = AsIsImages(self.images)
        self.as_is.build()
        self.machine = LanMachine(self)

    def reset(self):
        if self.machine:
            self.machine.rest()
        super().reset()

    def close(self):
        if self.machine:
            self.machine.close()
        super().close()


def be_a_card(switch, port):
    """Carries frames between this namespace's eth0 and the lab's switch."""
    tap = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tap, TUNSETIFF, struct.pack("16sH22x", b"eth0", IFF_TAP_NO_PI))
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["ip", "link", "set", "eth0", "address", "52:54:00:00:02:64", "mtu", str(JUMBO), "up"], check=True)
    wire = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    wire.bind(port)

    while True:
        ready = select.select([tap, wire], [], [])[0]
        if tap in ready:
            wire.sendto(os.read(tap, 1 << 16), switch)
        if wire in ready:
            os.write(tap, wire.recv(1 << 16))


if __name__ == "__main__":
    be_a_card(*sys.argv[1:])
