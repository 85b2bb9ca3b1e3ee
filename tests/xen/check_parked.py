#!/usr/bin/env python3
"""check_parked.py PROGRAM: what 20 minutes of parking do to real kernels, beside a pause of the same length.

The guests are user-mode Linux, and a cgroup caps them as Xen would: 1 % of an emulated CPU is too little
for a kernel. PROGRAM only tells what the lab's images need. PARKED_SECONDS=120 makes it shorter, to try the lab."""
import contextlib
import ctypes
import os
import queue
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time

sys.dont_write_bytecode = True
sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "disks"))
import adapt_images  # noqa: E402
import uml  # noqa: E402
from adapt_mpi import MELT  # noqa: E402
from facts import wait_for  # noqa: E402
from images import Images  # noqa: E402
from images_debian import ROOT, sh  # noqa: E402

PARKED_SECONDS = int(os.environ.get("PARKED_SECONDS", 1200))
# Of each 100 ms: turn_cap() of up to 8 vCPUs, in slices as credit2 gives them.
QUOTA_US = 1000
STEPS = 3000
NODES = {"capped": ("capped1", "capped2"), "paused": ("paused1", "paused2")}
ADDRESS = {name: f"10.9.0.{n}" for n, name in enumerate(("head", *NODES["capped"], *NODES["paused"]), 1)}
CLONE_NEWNET = 0x40000000
INIT = """#!/bin/sh
export PATH=/bin:/usr/sbin:/usr/bin HOME=/tmp
mount -t proc proc /proc; mount -t sysfs sysfs /sys; mount -t tmpfs tmp /tmp; mount -t tmpfs var /var
hostname $name; ip link set lo up; ip addr add $address/24 dev vec0; ip link set vec0 up
nc -ll -p 514 -e sh &
stty -echo; echo READY
while read -r line; do sh -c "$line" </dev/null; done
"""
SERVE_NFS = ("modprobe nfsd; mkdir -p /var/lib/nfs/v4recovery /tmp/home; touch /var/lib/nfs/etab; "
             "mount -t nfsd nfsd /proc/fs/nfsd; exportfs -i -o rw,fsid=0,no_root_squash,no_subtree_check '*:/tmp'; "
             "rpc.mountd -N 2 -N 3; cd /proc/fs/nfsd; echo -3 >versions; echo tcp 2049 >portlist; echo 2 >threads")


class Guest:
    """A kernel on the bridge `lan`, in a cgroup of its own."""

    def __init__(self, name, kernel, root, work):
        self.name, self.lines = name, queue.Queue()
        self.is_v1 = os.path.isdir("/sys/fs/cgroup/cpu")
        self.cgroup = tempfile.mkdtemp(prefix="violin-parked-", dir="/sys/fs/cgroup" + "/cpu" * self.is_v1)
        sh("ip", "tuntap", "add", name, "mode", "tap")
        sh("ip", "link", "set", name, "master", "lan", "up")
        cpus = sorted(os.sched_getaffinity(0))  # its system calls are faster on one, and ranks need different ones
        env = {"PATH": os.defpath, "TMPDIR": uml.in_memory_or(work), "HOME": work,
               "LD_PRELOAD": uml.xstate_library(kernel)}
        self.process = subprocess.Popen(
            ["sh", "-c", f'echo $$ >{self.cgroup}/cgroup.procs; exec "$@"', "sh", *uml.ENDS_WITH_US,
             "taskset", "-c", str(cpus[list(ADDRESS).index(name) % len(cpus)]),
             kernel + "/usr/bin/linux.uml", "mem=256M", "uml_dir=" + work, "rootfstype=hostfs", "rootflags=" + root,
             "ro", "init=/init", "loglevel=2", "pty.legacy_count=0", "con=null", "con0=fd:0,fd:1",
             f"vec0:transport=tap,ifname={name}", f"name={name}", f"address={ADDRESS[name]}"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace",
            start_new_session=True, env=env)
        threading.Thread(target=self.listen, daemon=True).start()

    def listen(self):
        for line in self.process.stdout:
            self.lines.put(line.rstrip())

    def said_until(self, last):
        return "\n".join(iter(lambda: self.lines.get(timeout=300), last))

    def ask(self, line):
        """What the line prints."""
        print(f"{line}; echo; echo ANSWERED", file=self.process.stdin, flush=True)
        return self.said_until("ANSWERED").strip()

    def cap(self, on):
        lifted = "-1" if self.is_v1 else "max"
        with open(self.cgroup + ("/cpu.cfs_quota_us" if self.is_v1 else "/cpu.max"), "w") as f:
            f.write(str(QUOTA_US) if on else lifted)

    def pause(self, on):
        """Its programs can't go on for long without their kernel."""
        kernel, = sh("pgrep", "-P", self.process.pid).split()
        os.kill(int(kernel), signal.SIGSTOP if on else signal.SIGCONT)

    def close(self):
        self.cap(False)
        self.process.kill()
        self.process.wait()
        wait_for("its processes end", lambda: not sh("cat", self.cgroup + "/cgroup.procs"), 30, 0.2)
        os.rmdir(self.cgroup)


def make_root(program, kernel, work):
    images, root = Images(program), work + "/root"
    images.build()
    os.mkdir(root)
    image = os.path.join(images.share, "images", adapt_images.mpi_guest(images, nfs=True))
    sh("sh", "-ec", f"zstd -dc {shlex.quote(image)} | cpio -id --quiet", cwd=root)
    shutil.copytree(kernel + "/usr/lib/uml/modules", root + "/lib/modules", symlinks=True, dirs_exist_ok=True)
    os.mkdir(root + "/var")
    images.script(root, "init", INIT)
    images.script(root, "melt", MELT.replace("run ", "shell echo COMPUTES\nrun "))  # LAMMPS is silent until it ends
    return root


class Cluster:
    def __init__(self, guests):
        self.guests, self.head = guests, guests["head"]
        self.clients = [guests[nodes[0]] for nodes in NODES.values()]

    def hold(self, job, on):
        for guest in (self.guests[name] for name in NODES[job]):
            (guest.cap if job == "capped" else guest.pause)(on)

    def connect(self):
        """Each client keeps a file open on the head's NFS, and echoes a line that the head sends every 10 s."""
        self.head.ask(SERVE_NFS)
        for guest in self.clients:
            server = ADDRESS["head"]
            guest.ask(f"modprobe nfsv4; mount -t nfs4 -o vers=4.2,addr={server} {server}:/home /mnt; mkfifo /tmp/go; "
                      f"(echo before && sync && cat /tmp/go) >/mnt/{guest.name} & nc -l -p 7 -e cat & sleep 1")
            self.head.ask(f"while echo line; do sleep 10; done | nc {ADDRESS[guest.name]} 7 >/dev/null 2>&1 & :")
        wait_for("the server's time of grace ends, and all have written",
                 lambda: self.head.ask("cat /tmp/home/*").split() == ["before"] * len(self.clients))

    def said(self, job):
        return self.head.ask(f"cat /tmp/{job}.said")

    def start(self, job):
        ranks = ",".join(ADDRESS[name] for name in NODES[job])
        self.head.ask(f"(orterun --allow-run-as-root --mca plm_rsh_agent rsh -H {ranks} lmp -in /melt "
                      f"-var steps {STEPS} -log none -nocite; echo STATUS $?) >/tmp/{job}.said 2>&1 & sleep 1")
        wait_for("the job computes", lambda: "COMPUTES" in self.said(job), every=0.5)

    def result(self, job):
        """With all its digits; None: the job has failed."""
        said = wait_for("the job ends", lambda: "STATUS" in (text := self.said(job)) and text, 900, 5)
        return re.search(r"^RESULT ([-+.\de ]+)", said, re.M)[1] if "STATUS 0" in said else None

    def pings_ms(self, guest):
        said = self.head.ask(f"ping -c 10 -W 10 {ADDRESS[guest.name]}")
        return [round(float(ms)) for ms in re.findall(r"time=([\d.]+)", said)]

    def is_connected(self, guest):
        return "ESTABLISHED" in self.head.ask(f"netstat -tn | grep '{ADDRESS[guest.name]}:7 '")

    def resume(self, job):
        """Returns what its first node is like afterwards."""
        guest, began = self.guests[NODES[job][0]], time.monotonic()
        self.hold(job, False)
        guest.ask(":")
        answers_ms = round(1000 * (time.monotonic() - began))

        before, its, after = int(time.time()), int(guest.ask("date +%s").split()[-1]), time.time()
        guest.ask("echo after >/tmp/go; sleep 5; sync")
        return {"answers_ms": answers_ms, "clock_is_right": before - 1 <= its <= after + 1,
                "connected": self.is_connected(guest), "file": self.head.ask(f"cat /tmp/home/{guest.name}").split(),
                "kernel_complains": guest.ask("dmesg | grep -iE 'stall|lockup|unstable|not responding' | head -n 3")}


def play(cluster):
    cluster.connect()
    for job in NODES:
        cluster.start(job)
        cluster.hold(job, True)
    time.sleep(PARKED_SECONDS)

    pings = cluster.pings_ms(cluster.guests["capped1"])
    assert "STATUS" not in cluster.said("capped"), "the job has ended while it was parked"
    figures = {job: {**cluster.resume(job), "result": cluster.result(job)} for job in NODES}
    print(f"pings while capped: {pings} ms", *(f"{job}: {figures[job]}" for job in NODES), sep="\n", flush=True)

    cluster.start("capped")
    capped, undisturbed = figures["capped"], cluster.result("capped")
    assert undisturbed and capped["result"] == undisturbed, undisturbed
    assert pings and capped["connected"] and capped["clock_is_right"] and capped["file"] == ["before", "after"]


def boot(program, stack):
    kernel = uml.unpack(os.path.join(ROOT, "build", "uml"), ["user-mode-linux"])
    work = stack.enter_context(tempfile.TemporaryDirectory(dir=os.path.dirname(kernel)))
    root = make_root(program, kernel, work)
    if ctypes.CDLL(None).unshare(CLONE_NEWNET):
        sys.exit("this needs root")
    sh("ip", "link", "add", "lan", "up", "type", "bridge")
    guests = {name: stack.enter_context(contextlib.closing(Guest(name, kernel, root, work))) for name in ADDRESS}
    for guest in guests.values():
        guest.said_until("READY")
    return Cluster(guests)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(130))
    with contextlib.ExitStack() as cleanup:
        play(boot(sys.argv[1], cleanup))
    print("check_parked: passed")
