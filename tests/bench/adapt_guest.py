"""A real Linux guest in plain QEMU, with Violin's agent, whose balloon follows a real peer.

This file stands in for xenstore: the agent's reports go to a twin in the peer's simulated hypervisor, and the twin's
target goes to QEMU's balloon."""
import base64
import json
import os
import select
import socket
import struct
import subprocess
import threading
import time

from lab import wait_for

MAX_MIB = 2048
HEAD = struct.Struct("<4I")  # of a xenstore message: type, request, transaction, length
XS_READ = 2
SAME_ADDRESSES = "norandmaps"  # or QEMU translates each process's code anew
SYSTEMD = "systemd.show_status=0 systemd.mask=e2scrub_reap.service systemd.mask=systemd-udev-trigger.service"
UNIT = os.path.join(os.path.dirname(__file__), "..", "..", "deploy", "guest", "violin-report.service")
PREPARE = ("set -e; modprobe -a virtio_balloon virtio_console; mkdir -p /dev/xen; "
           "until [ -e /dev/vport* ]; do sleep .1; done; ln -s /dev/vport* /dev/xen/xenbus")
WITHOUT_SYSTEMD = ("set -e; mkdir -p /dev/shm; mount -t tmpfs shm /dev/shm; ln -sfn /proc/self/fd /dev/fd; "
                   "install /dev/vdb /violin-report; /violin-report --overcommit >/dev/console 2>&1 &")


def connect(path):
    s = socket.socket(socket.AF_UNIX)
    wait_for(f"QEMU listens on {path}", lambda: s.connect_ex(path) == 0, 60)
    return s


class Guest:
    def __init__(self, name, image, agent, folder):
        self.name, at = name, f"{folder}/{name}"
        self.rule = None  # (guest, report or "") → (target, limit) in KiB
        self.target_kb = self.kb = MAX_MIB << 10
        self.limit_kb, self.report, self.failure = 0, {}, None
        self.expiry = ""  # the words of the host's offer after the limit
        self.has_systemd = os.path.exists(f"{image}/has-systemd")
        self.failed = 0  # jobs
        self.urgent_at = self.raised_at = None  # the first urgent report, and the first higher target after it
        self.lock = threading.RLock()
        self.qemu = subprocess.Popen([
            "qemu-system-x86_64", "-nodefaults", "-display", "none", "-nic", "none", "-no-reboot", "-smp", "2",
            "-m", str(MAX_MIB), "-device", "virtio-balloon", "-kernel", "kernel", "-initrd", "ramdisk",
            "-append", "root=/dev/vda rw console=ttyS0 loglevel=1 mitigations=off tsc=reliable no_timer_check "
            f"panic=-1 {SAME_ADDRESSES} " + (SYSTEMD if self.has_systemd else "init=/serve"),
            "-drive", "file=root.img,format=raw,if=virtio,snapshot=on",
            "-drive", f"file={agent},format=raw,if=virtio,readonly=on",
            "-drive", "driver=null-co,size=1T,if=virtio,throttling.bps-read=50000000",
            "-serial", f"file:{name}.console", "-serial", f"unix:{at}.shell,server=on,wait=off",
            "-chardev", f"socket,id=store,path={at}.store,server=on,wait=off",
            "-device", "virtio-serial", "-device", "virtserialport,chardev=store",
            "-qmp", f"unix:{at}.qmp,server=on,wait=off"], cwd=image)
        self.at = at

    def boot(self):
        shell = connect(f"{self.at}.shell")
        shell.settimeout(900)
        self.shell, self.monitor = shell.makefile("rwb", 0), connect(f"{self.at}.qmp").makefile("rwb")
        self.store = connect(f"{self.at}.store")
        self.qmp("qmp_capabilities")
        threading.Thread(target=self.serve, daemon=True).start()

    def prepare(self):
        self.answer()
        self.do(PREPARE)
        if self.has_systemd:
            self.install_agent()
        else:
            self.do(WITHOUT_SYSTEMD)
        wait_for(f"the agent of {self.name} reports", lambda: self.report, 60)

    def install_agent(self):
        """With its own unit, which must only overlook that this isn't Xen."""
        with open(UNIT, "rb") as f:
            unit = base64.b64encode(f.read().replace(b"ConditionVirtualization=xen\n", b"")).decode()
        self.do(f"echo {unit} | base64 -d >/etc/systemd/system/violin-report.service; "
                "mkdir -p /etc/default; echo OPTIONS=--overcommit >/etc/default/violin-report; "
                "install -D /dev/vdb /usr/local/share/violin/guest/violin-report; systemctl start violin-report")

    def gap(self):
        """The heartbeat's longest pause since the last call."""
        return float(self.do("rm /run/gap; until [ -s /run/gap ]; do sleep .05; done; echo $(</run/gap)"))

    def meminfo_mib(self, key):
        return int(self.do(f"grep -w {key} /proc/meminfo").split()[1]) >> 10

    def close(self):
        self.qemu.kill()
        self.qemu.wait()

    def qmp(self, command, **arguments):
        with self.lock:
            self.monitor.write(json.dumps({"execute": command, "arguments": arguments}).encode())
            self.monitor.flush()
            return next(a for a in map(json.loads, self.monitor) if "return" in a or "error" in a)["return"]

    def limit_reads(self, per_second):
        unlimited = dict.fromkeys(("bps", "bps_rd", "bps_wr", "iops", "iops_wr"), 0)
        self.qmp("block_set_io_throttle", device="virtio0", iops_rd=per_second, **unlimited)

    def agent_cpu_pct(self):
        look = "echo $(cut -d' ' -f1 /proc/uptime /proc/$(pidof violin-report)/task/*/schedstat)"
        lines = self.do(f"{look}; sleep 20; {look}").strip().splitlines()
        (began, *before), (ended, *after) = (map(float, line.split()) for line in lines)
        return (sum(after) - sum(before)) / 1e7 / (ended - began)

    def answer(self):
        text = ""
        while not (line := next(self.shell).decode()).startswith("ended "):
            text += line
        return int(line.split()[1]), text

    def do(self, command, check=True):
        self.shell.write(command.encode() + b"\n")
        status, text = self.answer()
        if self.failure or (status and check):
            raise RuntimeError(f"{self.name}: {command}: {self.failure or text}")
        return text

    def counter(self, name):
        return int(self.do(f"grep -w {name} /proc/vmstat").split()[1])

    def follow(self, rule):
        with self.lock:
            self.rule, self.expiry = rule, ""

    def resize(self, mib):
        self.follow(lambda guest, report: (mib << 10, 0))
        self.wait_size(mib)

    def wait_size(self, mib):
        wait_for(f"{self.name} has {mib} MiB", lambda: self.kb == mib << 10, 300, 0.02)

    def take_request(self):
        """Answers the agent, and returns its report if that is what it has sent."""
        kind, request, _, length = HEAD.unpack(self.store.recv(HEAD.size, socket.MSG_WAITALL))
        report = self.store.recv(length, socket.MSG_WAITALL).decode().partition("\0")[2]
        answer = f"{self.limit_kb} {self.expiry}".strip().encode() if kind == XS_READ else b"OK\0"
        self.store.sendall(HEAD.pack(kind, request, 0, len(answer)) + answer)
        if report:
            self.report = {k: int(v) for k, v in (word.split("=") for word in report.split())}
        return report

    def serve(self):
        alert_until = 0
        try:
            while True:
                rest = 0.02 if time.monotonic() < alert_until else 0.1
                report = self.take_request() if select.select([self.store], [], [], rest)[0] else ""
                if "urgent=1" in report:
                    alert_until = time.monotonic() + 0.2
                    self.urgent_at = self.urgent_at or time.monotonic()
                if abs(self.kb - self.target_kb) >= 4 or report:
                    self.kb = self.qmp("query-balloon")["actual"] >> 10
                with self.lock:
                    target, self.limit_kb = self.rule(self, report) if self.rule else (self.target_kb, 0)
                if target > self.target_kb and self.urgent_at:
                    self.raised_at = self.raised_at or time.monotonic()
                if target != self.target_kb:
                    self.qmp("balloon", value=target << 10)
                    self.target_kb = target
        except (OSError, RuntimeError, StopIteration, struct.error) as e:
            self.failure = e
