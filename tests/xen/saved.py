"""saved.py: Xen hosts that were saved to files, with their guests. They answer in seconds, where a boot takes minutes.

A saved host is QEMU's state and the host's disks. It is good as long as QEMU and all that the host was booted from are
the same; the program isn't part of that, since each host gets it anew."""
import concurrent.futures
import contextlib
import hashlib
import json
import os
import shlex
import shutil
import socket
import subprocess
import time

SHARE = "mount -t 9p -o trans=virtio,version=9p2000.L,msize=262144 share /mnt"


def each(hosts, work):
    with concurrent.futures.ThreadPoolExecutor(max(1, len(hosts))) as pool:
        return list(pool.map(work, hosts))


class Monitor:
    """QEMU's machine protocol."""

    def __init__(self, host):
        self.host, self.socket = host, socket.socket(socket.AF_UNIX)
        self.socket.settimeout(600)
        self.wait("QEMU listens", lambda: self.socket.connect_ex(host.monitor) == 0)
        self.lines = self.socket.makefile()
        self("qmp_capabilities")

    def close(self):
        self.lines.close()
        self.socket.close()

    def __call__(self, command, **arguments):
        arguments = {k.replace("_", "-"): v for k, v in arguments.items()}
        self.socket.sendall(json.dumps({"execute": command, "arguments": arguments}).encode())
        for line in self.lines:
            answer = json.loads(line)
            if "error" in answer:
                raise RuntimeError(f"{self.host.name}: {command}: {answer['error']['desc']}")
            if "return" in answer:
                return answer["return"]
        raise RuntimeError(f"{self.host.name}: QEMU has ended: {self.host.complaints()}")

    def wait(self, what, holds, seconds=600):
        end = time.monotonic() + seconds
        while not holds():
            if not self.host.up or time.monotonic() > end:
                raise RuntimeError(f"{self.host.name}: waited in vain until {what}: {self.host.complaints()}")
            time.sleep(0.05)


def copy_disk(source, to):
    subprocess.run(["cp", "--sparse=always", source, to], check=True)


def stop_when_idle(monitors):
    """QEMU can't load a CPU that was saved while it ran an HVM or PVH guest. One that is halted runs none."""
    for _ in range(100):
        each(monitors, lambda m: m("stop"))
        if not any("HLT=0" in m("human-monitor-command", command_line="info registers -a") for m in monitors):
            return
        each(monitors, lambda m: m("cont"))
        time.sleep(0.1)
    each(monitors, lambda m: m("stop"))


class Saved:
    """Hosts as they were at one moment. made_by: whatever else must be the same for them to be used again."""

    def __init__(self, folder, made_by=""):
        self.folder, self.made_by = folder, made_by

    def file(self, host, kind):
        return os.path.join(self.folder, f"{host.name}.{kind}")

    def fingerprint(self, host):
        qemu = subprocess.run(["qemu-system-x86_64", "--version"], stdout=subprocess.PIPE, text=True, check=True).stdout
        return hashlib.sha256(repr((qemu, host.booted_from(), self.made_by)).encode()).hexdigest()

    def index(self):
        with contextlib.suppress(FileNotFoundError), open(os.path.join(self.folder, "index.json")) as f:
            return json.load(f)
        return {}

    def hosts(self, among):
        """Those that were saved; none if one of them is out of date."""
        index = self.index()
        there = [h for h in among if h.name in index]
        return there if len(there) == len(index) and all(index[h.name] == self.fingerprint(h) for h in there) else []

    def save(self, hosts):
        """They stand still together, so that none holds another for dead, and then go on."""
        shutil.rmtree(self.folder, ignore_errors=True)
        os.makedirs(self.folder)
        each(hosts, lambda h: h.sh("for i in $(seq 100); do umount /mnt && exit 0; sleep 0.3; done; exit 1"))
        with contextlib.ExitStack() as stack:
            monitors = [stack.enter_context(contextlib.closing(Monitor(h))) for h in hosts]
            stop_when_idle(monitors)
            each(monitors, self.write)
            each(monitors, lambda m: m("cont"))
        each(hosts, lambda h: h.sh(SHARE))
        with open(os.path.join(self.folder, "index.json"), "w") as f:
            json.dump({h.name: self.fingerprint(h) for h in hosts}, f)

    def write(self, monitor):
        host, state = monitor.host, self.file(monitor.host, "state")
        name = shlex.quote(state)
        monitor("migrate-set-parameters", max_bandwidth=10 << 30)
        monitor("migrate", uri=f"exec:zstd -q -1 >{name}.new && mv {name}.new {name}")
        monitor.wait("it is saved", lambda: monitor("query-migrate").get("status") in ("completed", "failed"))
        said = monitor("query-migrate")
        if said["status"] == "failed":
            raise RuntimeError(f"{host.name} can't be saved: {said.get('error-desc')}")
        monitor.wait("its file is whole", lambda: os.path.exists(state))
        for kind, file in host.drives().items():
            copy_disk(file, self.file(host, kind))

    def start(self, hosts):
        for h in hosts:
            h.kill()
        for h in hosts:  # they may share a disk
            for kind, file in h.drives().items():
                copy_disk(self.file(h, kind), file)
        for h in hosts:
            h.boot("-incoming", f"exec:zstd -q -d <{shlex.quote(self.file(h, 'state'))}")
        with contextlib.ExitStack() as stack:
            monitors = [stack.enter_context(contextlib.closing(Monitor(h))) for h in hosts]
            for m in monitors:
                m.wait("it is loaded", lambda m=m: m("query-status")["status"] != "inmigrate")
            each(monitors, lambda m: m("cont"))
        each(hosts, lambda h: h.sh(SHARE))
        each(hosts, lambda h: h.renew())
