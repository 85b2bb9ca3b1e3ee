#!/usr/bin/env python3
"""check_jobs.py PROGRAM [FACT…]: what parking and Violin's small caps do to guests with many busy vCPUs on real Xen.

The host has one CPU and Violin's default settings, in mode auto. Its clock counts an instruction as a nanosecond, so
this machine's load changes no figure. Linux's timers and stall detectors are as Debian has them.
MINUTES sets how long the job is parked. RELEASE=13 takes Xen 4.20."""
import os
import re
import shlex
import shutil
import sys

sys.dont_write_bytecode = True
import adapt_images  # noqa: E402
import facts  # noqa: E402
from adapt_images import GUEST_WORDS, MELT  # noqa: E402
from facts import bridge, fact, follows, wait_for  # noqa: E402
from images import CMDLINE, FEW_TICKS  # noqa: E402
from images_debian import ROOT, sh  # noqa: E402
from xenlab import DOM0_MEM, XenHost, XenLab  # noqa: E402

MINUTES = int(os.environ.get("MINUTES", 20))
VCPUS = 4
STEPS = 300 + 20 * MINUTES  # The job goes on in its pulses, and must not end in them.
NODES = "long-1", "long-2"
ADDRESS = {"long-head": "10.9.0.1", "long-1": "10.9.0.2", "long-2": "10.9.0.3"}
# Ten vCPUs share each pulse on the one CPU, so a program may miss some. Linux reports a stall after 21 s.
LONGEST_GAP_S = 5
MOST_TAKEN_PCT = 3
COMPLAINTS = "[- ]stall|lockup|blocked for more|as unstable|not responding|NETDEV WATCHDOG"
# A bar of 2,048 atoms, since the eight ranks share one emulated CPU. LAMMPS is silent until it ends.
SMALL_MELT = MELT.replace("0 64 0 8 0 8", "0 32 0 4 0 4").replace("run ", "shell touch /tmp/computes\nrun ")
MPIRUN = "/usr/bin/orterun --allow-run-as-root --mca plm_rsh_agent rsh"
LAMMPS = f"lmp -in /tmp/melt -var steps {STEPS} -log none -nocite"
SERVE_NFS = ("modprobe nfsd; mkdir -p /var/lib/nfs/v4recovery /tmp/home; touch /var/lib/nfs/etab; "
             "mount -t nfsd nfsd /proc/fs/nfsd; exportfs -i -o rw,fsid=0,no_root_squash,no_subtree_check '*:/tmp'; "
             "rpc.mountd -N 2 -N 3; cd /proc/fs/nfsd; echo 10 >nfsv4gracetime; echo -3 >versions; "
             "echo tcp 2049 >portlist; echo 2 >threads")
lab = host = None


class Host(XenHost):
    memory, threads = DOM0_MEM + 1400, "single"
    settings = {}

    def boot(self, *options):
        super().boot("-icount", "shift=0", *options)

    def ask(self, guest, line):
        """Returns what the line prints in that guest."""
        mark = os.urandom(4).hex()
        self.type(guest, f"echo {mark}''-from; {line}\necho {mark}''-to")
        found = wait_for(f"{guest} answers", lambda: re.search(
            rf"{mark}-from\s(.*?){mark}-to", self.sh(f"tail -n 200 /var/log/xen/console/guest-{guest}.log"), re.S), 900)
        return found[1].replace("\r", "").strip()

    def cpu_percents(self, seconds):
        """Returns what each domain uses of the CPU during so many of the host's seconds."""
        before, after = (part.splitlines() for part in self.sh(
            f"look() {{ cut -d' ' -f1 /proc/uptime; xl list; }}; look; sleep {seconds}; echo =====; look",
            timeout=7200).split("=====\n"))
        used = {line.split()[0]: float(line.split()[-1]) for line in before[2:]}
        passed = float(after[0]) - float(before[0])
        return {w[0]: round(100 * (float(w[-1]) - used[w[0]]) / passed, 2) for w in map(str.split, after[2:])}


class Lab(XenLab):
    Host = Host


def states():
    return {job["name"]: job["state"] for job in host.json("queue")["jobs"]}


def start_spinner(name, run_time):
    """Starts a job of one guest that only spins, and that QEMU plays fast."""
    host.violin(f"env create {name} --run-time {run_time}")
    interface = f"bridge={wait_for('its bridge', lambda: bridge(host, name))}"
    node = f"{name}-1"
    host.xl_create(node, f'name = "{node}"\ntype = "pv"\nmemory = 16\nkernel = "/mnt/spinner"\nvif = ["{interface}"]\n')


def result_in(said):
    """Returns the result with all its digits."""
    return re.search(r"^RESULT ([-+.\de ]+)", said, re.M)[1]


def undisturbed_result():
    """Runs the same programs with as many ranks on this machine, since emulation would take minutes."""
    root = lab.images.path("adapt", "mpi", "guest")
    return result_in(sh("unshare", "--mount", "--net", "--pid", "--fork", "sh", "-ec", f"""
        ip link set lo up; mount -t proc proc proc; mount -t sysfs sys sys; mount --rbind /dev dev
        mount -t tmpfs tmp tmp; cat >tmp/melt
        HOME=/ chroot . {MPIRUN} --mca btl_tcp_if_include lo --oversubscribe -n {len(NODES) * VCPUS} {LAMMPS}""",
                        cwd=root, input=SMALL_MELT))


def start_lammps():
    ranks = ",".join(f"{ADDRESS[node]}:{VCPUS}" for node in NODES)
    host.ask("long-head", f"(HOME=/ {MPIRUN} -H {ranks} {LAMMPS}; echo STATUS $?) </dev/null >/tmp/said 2>&1 &")
    host.ask(NODES[0], "until [ -e /tmp/computes ]; do sleep 0.2; done")


def result_of_lammps():
    said = host.ask("long-head", "until grep -q STATUS /tmp/said; do sleep 0.5; done; tail -n 30 /tmp/said")
    assert "STATUS 0" in said, said
    return result_in(said)


def watch_vcpus(guest, vcpus):
    """Starts a program on each vCPU that wakes every 20 ms, and notes its longest pause."""
    host.ask(guest, f"for n in $(seq 0 {vcpus - 1}); do taskset -c $n heartbeat /tmp/gap$n & done; sleep 0.2")


def longest_gaps_s(guest, vcpus):
    said = host.ask(guest, f"rm /tmp/gap*; until [ $(cat /tmp/gap* 2>/dev/null | wc -l) = {vcpus} ]; "
                           "do sleep 0.1; done; killall heartbeat; cat /tmp/gap*")
    return [float(gap) for gap in re.findall(r"^\d+\.\d+$", said, re.M)]


def assert_healthy(guest):
    assert not (said := host.ask(guest, f"dmesg | grep -iE '{COMPLAINTS}'")), said


@fact
@follows(None)
def cluster():
    """a head and two nodes share a file system; the first node keeps a file and a connection open"""
    image = adapt_images.mpi_guest(lab.images, nfs=True)
    sh("gcc", "-O1", "-static", "-nostdlib", "-fno-pie", "-no-pie", "-Wl,-espin,--build-id=none", "-DNOPS=50000",
       "-o", lab.images.share + "/spinner", f"{ROOT}/tests/xen/spinner.c")
    shutil.copy(lab.images.path("vmlinux"), lab.images.share)  # which dom0 needn't unpack
    host.boot()
    host.wait_ready(900)
    host.sh(f"ip link add outside up type bridge; mkdir /var/lib/images; "
            f"cp /mnt/vmlinux /mnt/images/{image} /var/lib/images")
    host.configure(["/var/lib/images"], mode="auto", outside_bridge="outside")
    facts.found(host)

    # A kernel that loads modules often spins for its other vCPUs, which QEMU plays slowly. So those begin last.
    words = CMDLINE.replace(FEW_TICKS, "loglevel=5 maxcpus=1")
    host.violin(f"env create long --guests 2 --vcpus {VCPUS} --head --head-vcpus 1 --kernel vmlinux "
                f"--ramdisk {image} --memory 384 --max-memory 384 --append '{words} {GUEST_WORDS}'")
    for guest, address in ADDRESS.items():
        wait_for(f"{guest} has booted", lambda: "DOMU-UP" in host.guest_log(guest), 900)
        host.ask(guest, f"stty -echo; hostname {guest}; ip addr add {address}/24 dev eth0; ip link set eth0 up; "
                        f"printf '%s\\n' {shlex.join(SMALL_MELT.splitlines())} >/tmp/melt; nc -ll -p 514 -e sh &")

    server = ADDRESS["long-head"]
    host.ask("long-head", SERVE_NFS)
    host.ask(NODES[0], f"modprobe nfsv4; mkdir -p /mnt; mount -t nfs4 -o vers=4.2,addr={server} {server}:/home /mnt; "
                       "mkfifo /tmp/go; (echo before && sync && cat /tmp/go) >/mnt/file & nc -l -p 7 -e cat &")
    host.ask("long-head", "until grep -qs before /tmp/home/file; do sleep 1; done; "
                          f"while echo line; do sleep 10; done | nc {ADDRESS[NODES[0]]} 7 >/dev/null 2>&1 &")
    for node in NODES:
        said = host.ask(node, "for cpu in /sys/devices/system/cpu/cpu[1-9]; do echo 1 >$cpu/online; done; nproc")
        assert said.split()[-1] == str(VCPUS), said


@fact
@follows(cluster)
def parks():
    """three jobs are parked and take little; the first is LAMMPS, which ends with the result of an undisturbed run"""
    undisturbed = undisturbed_result()
    for node in NODES:
        watch_vcpus(node, VCPUS)
    host.violin("env priority long --run-time 10h")
    start_lammps()
    for name, run_time in ("short", f"{MINUTES + 10}m"), ("second", "9h"), ("third", "5h"):
        start_spinner(name, run_time)
    wait_for("three are parked", lambda: list(states().values()).count("parked") == 3)

    host.type("long-head", f"ping -q -i 5 -c {12 * MINUTES - 2} -W 3 {ADDRESS[NODES[1]]} >/tmp/pings &")
    percents = host.cpu_percents(60 * MINUTES)
    assert "STATUS" not in host.ask("long-head", "cat /tmp/said"), f"the job has ended while it was parked: {percents}"
    assert states() == {"short": "running", "third": "parked", "second": "parked", "long": "parked"}
    host.sh("for job in second third short; do xl destroy $job-1; done")
    result = result_of_lammps()

    figures = {"parked_s": 60 * MINUTES, "running_pct": percents["short-1"], "dom0_pct": percents["Domain-0"],
               "parked_pct": round(sum(percents[guest] for guest in (*NODES, "second-1", "third-1")), 2),
               "longest_gap_s": max(gap for node in NODES for gap in longest_gaps_s(node, VCPUS)),
               "pings": host.ask("long-head", "tail -n 2 /tmp/pings")}
    print(figures, flush=True)
    assert result == undisturbed, (result, undisturbed)
    assert figures["longest_gap_s"] < LONGEST_GAP_S and figures["parked_pct"] <= MOST_TAKEN_PCT
    assert " 0% packet loss" in figures["pings"]
    assert "ESTABLISHED" in host.ask("long-head", f"netstat -tn | grep '{ADDRESS[NODES[0]]}:7 '")
    host.ask(NODES[0], "echo after >/tmp/go; sleep 1; sync")
    assert host.ask("long-head", "cat /tmp/home/file").split() == ["before", "after"]
    for guest in ADDRESS:
        assert_healthy(guest)
    return figures


@fact
@follows(cluster)
def lapses():
    """a guest of which Xen says that it is paused is shown as running, and runs again when the agent is killed"""
    def is_paused():
        return facts.state_of(host, "earlier") == "paused"

    start_spinner("earlier", "9h")
    start_spinner("later", "30m")
    wait_for("the earlier job is parked", is_paused)
    assert facts.guest(host, "earlier")["state"] == "running"

    host.sh("xl pause earlier")
    wait_for("an operator's pause is shown", lambda: facts.guest(host, "earlier")["state"] == "paused")
    assert host.cpu_percents(5)["earlier"] == 0
    host.sh("sleep 3; xl unpause earlier")
    wait_for("it is parked again", lambda: facts.guest(host, "earlier")["state"] == "running" and is_paused())

    host.configure(["/var/lib/images"], mode="observe")
    host.sh("kill -KILL $(cat /run/violin.pid) $(pidof violin-peer violin-agent); sleep 1")
    host.start()
    assert host.cpu_percents(5)["earlier"] > 20
    assert "was left parked" in host.sh("cat /var/log/violin.log")


@fact
@follows(cluster)
def small_caps():
    """beside a busy job, a small cap starves vCPUs; those of a visitor run in each pulse"""
    node, seconds = NODES[0], 20

    def longest_gap_s(name):
        watch_vcpus(node, VCPUS)
        host.sh(f"xl sched-credit2 -d {node} -c 10")
        host.ask(node, f"for n in $(seq 0 {VCPUS - 1}); do taskset -c $n yes >/dev/null & done; sleep 1")
        host.sh(f"xl rename {node} {name}; xl unpause busy")
        percent = host.cpu_percents(seconds)[name]
        host.sh(f"xl pause busy; xl rename {name} {node}; xl sched-credit2 -d {node} -c 0")
        host.ask(node, "killall yes")
        return max(longest_gaps_s(node, VCPUS)), percent

    host.xl_create("busy", 'name = "busy"\ntype = "pv"\nmemory = 16\nkernel = "/mnt/spinner"\n')
    host.sh("xl pause busy")
    own, visitor = longest_gap_s(node + "-own"), longest_gap_s(node + "@away")
    assert visitor[0] < LONGEST_GAP_S, visitor
    return {"own_gap_s": own[0], "own_pct": own[1], "visitor_gap_s": visitor[0], "visitor_pct": visitor[1]}


def main():
    global lab, host
    release = int(os.environ.get("RELEASE", 12))
    lab = Lab(sys.argv[1], [release], f"jobs-{release}", calm=False)
    (host,) = lab.hosts
    facts.ends("check_jobs", facts.run(lab, f"jobs-{release}.json", sys.argv[2:]))


if __name__ == "__main__":
    main()
