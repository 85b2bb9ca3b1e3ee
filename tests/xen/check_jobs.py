#!/usr/bin/env python3
"""check_jobs.py PROGRAM [FACT…]: what parking, saving and small caps do to guests with many busy vCPUs on real Xen.

The host has one CPU and Violin's default settings, in mode auto. Its clock counts an instruction as a nanosecond, so
this machine's load changes no figure. Linux's timers and stall detectors are as Debian has them.
MINUTES sets how long the job is parked, and then how long it is saved. RELEASE=13 takes Xen 4.20."""
import os
import re
import shlex
import sys

sys.dont_write_bytecode = True
import facts  # noqa: E402
import node_images  # noqa: E402
from adapt_images import MELT  # noqa: E402
from facts import bridge, fact, follows, wait_for  # noqa: E402
from images_debian import sh  # noqa: E402
from save_lab import FILES, IMAGES  # noqa: E402
from xenlab import DOM0_MEM, XenHost, XenLab  # noqa: E402

MINUTES = int(os.environ.get("MINUTES", 20))
VCPUS, NODE_MIB = 4, 256
NODES = "long-1", "long-2"
ADDRESS = {"long-head": "10.9.0.1", "long-1": "10.9.0.11", "long-2": "10.9.0.12"}
# Ten vCPUs share each pulse on the one CPU, so a program may miss some. Linux reports a stall after 21 s.
LONGEST_GAP_S = 5
MOST_TAKEN_PCT = 3
COMPLAINTS = "[- ]stall|lockup|blocked for more|as unstable|not responding|NETDEV WATCHDOG"
# The job goes on in its pulses, and must not end in them. So it computes until the step that /tmp/last names, and then
# for one more ROUND. It is a bar of 2,048 atoms, since the eight ranks share one emulated CPU.
ROUND = 20
SMALL_MELT = MELT.replace("0 64 0 8 0 8", "0 32 0 4 0 4").replace("run ${steps}", f"""shell touch /tmp/computes
label again
run {ROUND} post no
variable last file /tmp/last
if "$(step) < ${{last}}" then "variable last delete" "jump SELF again"
run {ROUND} post no""")
MPIRUN = "/usr/bin/orterun --allow-run-as-root --mca plm_rsh_agent rsh"
LAMMPS = "lmp -in /tmp/melt -log none -nocite"
SERVE_NFS = ("modprobe nfsd; mkdir -p /var/lib/nfs/v4recovery /tmp/home; touch /var/lib/nfs/etab; "
             "mount -t nfsd nfsd /proc/fs/nfsd; exportfs -i -o rw,fsid=0,no_root_squash,no_subtree_check '*:/tmp'; "
             "rpc.mountd -N 2 -N 3; cd /proc/fs/nfsd; echo 10 >nfsv4gracetime; echo -3 >versions; "
             "echo tcp 2049 >portlist; echo 2 >threads")
SERVE_ECHOES = "nc -l -p 7 -e cat & until netstat -tln | grep ':7 '; do sleep 0.1; done"
lab = host = None


class Host(XenHost):
    memory, threads = DOM0_MEM + 1000, "single"
    settings = {}

    def make_disk(self):
        sh("truncate", "--size=2G", self.disk)
        sh("/sbin/mkfs.ext4", "-q", "-F", "-E", "lazy_itable_init=0", self.disk)

    def boot(self, *options):
        super().boot("-icount", "shift=0", *options)

    def ask(self, guest, line):
        """Returns what the line prints in that guest."""
        mark = os.urandom(4).hex()
        self.type(guest, f"echo {mark}''-from; {line}\necho {mark}''-to")
        found = wait_for(f"{guest} answers", lambda: re.search(
            rf"{mark}-from\s(.*?){mark}-to", self.guest_log(guest), re.S), 900, every=1)
        return found[1].replace("\r", "").strip()

    def uptime(self):
        return float(self.sh("cat /proc/uptime").split()[0])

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


def undisturbed_result(steps):
    """Runs the same programs with as many ranks on this machine, since emulation would take minutes."""
    root = lab.images.path(node_images.BUSYBOX_ROOT)
    return result_in(sh("unshare", "--mount", "--net", "--pid", "--fork", "sh", "-ec", f"""
        ip link set lo up; mount -t proc proc proc; mount -t sysfs sys sys; mount --rbind /dev dev
        mount -t tmpfs tmp tmp; cat >tmp/melt; echo {steps - ROUND} >tmp/last
        HOME=/ chroot . {MPIRUN} --mca btl_tcp_if_include lo --oversubscribe -n {len(NODES) * VCPUS} {LAMMPS}""",
                        cwd=root, input=SMALL_MELT))


def start_lammps():
    """A login would read /etc/environment, too."""
    host.ask(NODES[0], f"printf '%s\\n' {shlex.join(SMALL_MELT.splitlines())} >/tmp/melt; echo 999999 >/tmp/last")
    ranks = ",".join(f"{ADDRESS[node]}:{VCPUS}" for node in NODES)
    host.ask("long-head", f"(env HOME=/ $(cat /etc/environment) {MPIRUN} -H {ranks} {LAMMPS}; echo STATUS $?) "
                          "</dev/null >/tmp/said 2>&1 &")
    host.ask(NODES[0], "until [ -e /tmp/computes ]; do sleep 0.2; done")


def end_lammps():
    """Returns its result."""
    host.ask(NODES[0], "echo 0 >/tmp/now; mv /tmp/now /tmp/last")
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


def open_connections():
    """The first node gets an open file on the head's NFS, and a connection to the second. The head keeps sending to
    it on another connection."""
    head, first, second = ADDRESS.values()
    host.ask("long-head", SERVE_NFS)
    host.ask(NODES[1], SERVE_ECHOES)
    host.ask(NODES[0], f"modprobe nfsv4; mount -t nfs4 -o vers=4.2,addr={head} {head}:/home /mnt; mkfifo /tmp/go; "
                       f"(echo before && sync && cat /tmp/go) | nc {second} 7 >/mnt/file & {SERVE_ECHOES}")
    host.ask("long-head", "until grep -qs before /tmp/home/file; do sleep 1; done; "
                          f"while echo line; do sleep 10; done | nc {first} 7 >/dev/null 2>&1 &")


def assert_connections_go_on():
    assert "ESTABLISHED" in host.ask("long-head", f"netstat -tn | grep '{ADDRESS[NODES[0]]}:7 '")
    host.ask(NODES[0], "timeout 60 sh -c 'exec >/tmp/go; echo after; until grep -q after /mnt/file; do sleep 0.2; done'"
                       "; sync")
    assert host.ask("long-head", "cat /tmp/home/file").split() == ["before", "after"]


def park_long_job(seconds, meanwhile=lambda: None):
    """Makes the busy nodes a job. A shorter one parks it, and two further ones. Returns the figures."""
    wait_for("they are busy", lambda: all(guest.get("demand_pct", 0) > 50 * VCPUS
                                          for guest in host.json("guests") if guest["name"] in NODES))
    host.violin("env priority long --run-time 10h")
    start_spinner("short", "2h")
    wait_for("it is parked", lambda: states().get("long") == "parked")
    start_spinner("second", "9h")
    start_spinner("third", "5h")
    expected = {"short": "running", "third": "parked", "second": "parked", "long": "parked"}
    wait_for("three are parked", lambda: states() == expected)

    meanwhile()
    percents = host.cpu_percents(seconds)
    assert states() == expected, states()
    return {"running_pct": percents["short-1"], "dom0_pct": percents["Domain-0"],
            "parked_pct": round(sum(percents[guest] for guest in (*NODES, "second-1", "third-1")), 2)}


def save_long_job(seconds, node_mib):
    """A still shorter job needs the memory of its parked nodes, and then ends. Returns the figures."""
    mib, began = int(host.sh("xl info free_memory")) + node_mib, host.uptime()
    host.violin(f"env create large --guests 1 --kernel spinner --memory {mib} --max-memory {mib} "
                f"--run-time {seconds + 600}s --timeout 5m")
    figures = {"large_waited_s": round(host.uptime() - began, 1)}
    host.sh("for job in second third short; do xl destroy $job-1; done")

    assert set(host.cpu_percents(seconds)).isdisjoint(NODES)
    assert (states()["large"], states()["long"]) == ("running", "saved"), states()
    figures["files_mib"] = int(host.sh(f"du -sm {FILES}").split()[0])

    began = host.uptime()
    host.sh("xl destroy large-1")
    wait_for("it is restored", lambda: all(map(host.domid, NODES)))
    assert host.sh(f"ls {FILES}") == ""
    return {**figures, "back_after_s": round(host.uptime() - began, 1)}


def assert_nodes_kept_running(figures):
    """Adds the longest pause of a vCPU to the figures. Its clock stands still while a node is saved."""
    figures["longest_gap_s"] = max(gap for node in NODES for gap in longest_gaps_s(node, VCPUS))
    print(figures, flush=True)
    assert figures["longest_gap_s"] < LONGEST_GAP_S and figures["parked_pct"] <= MOST_TAKEN_PCT
    for node in NODES:
        assert_healthy(node)


def start_host(*files):
    """Boots the host, which gets these files of /mnt as images."""
    host.boot()
    host.wait_ready(900)
    host.sh(f"ip link add outside up type bridge; mkdir {IMAGES}; cd /mnt; cp spinner {' '.join(files)} {IMAGES}")
    host.configure([IMAGES], mode="auto", outside_bridge="outside")
    facts.found(host)


def await_network(guest):
    wait_for(f"{guest} has booted", lambda: "DOMU-UP" in host.guest_log(guest), 900)
    host.ask(guest, f"stty -echo; hostname {guest}; ip addr add {ADDRESS[guest]}/24 dev eth0; ip link set eth0 up")


def add_vcpus():
    for node in NODES:
        said = host.ask(node, "for cpu in /sys/devices/system/cpu/cpu[1-9]; do echo 1 >$cpu/online; done; nproc")
        assert said.split()[-1] == str(VCPUS), said


@fact
@follows(None)
def briefly():
    """the short form, without a head or MPI: two nodes that spin are parked and saved, and keep their connection"""
    mib, seconds = 176, 25
    ramdisk = node_images.spinning_node(lab.images)
    start_host("vmlinux", ramdisk)
    wait_for("the host knows its images", lambda: ramdisk in host.violin("image list"))
    host.violin(f"env create long --guests 2 --vcpus {VCPUS} --kernel vmlinux --ramdisk {ramdisk} --memory {mib} "
                f"--max-memory {mib} --append '{node_images.LATE_VCPUS} report=60'")
    for node in NODES:
        await_network(node)

    host.ask(NODES[1], SERVE_ECHOES)
    host.ask(NODES[0], f"while echo line; do sleep 1; done | nc {ADDRESS[NODES[1]]} 7 >/tmp/echoes &")
    add_vcpus()
    for node in NODES:
        watch_vcpus(node, VCPUS)
    for node in NODES:
        host.ask(node, f"for n in $(seq 0 {VCPUS - 1}); do taskset -c $n spinner & done")

    figures = {**park_long_job(seconds), **save_long_job(seconds, mib)}
    for node in NODES:
        host.ask(node, "killall spinner")
    echoes = int(host.ask(NODES[0], "wc -l </tmp/echoes"))
    wait_for("the connection goes on", lambda: int(host.ask(NODES[0], "wc -l </tmp/echoes")) > echoes + 1)
    assert_nodes_kept_running(figures)
    return figures


@fact
@follows(None)
def cluster():
    """a head and two nodes boot a cloud image, whose seed prepares the head; they share a file system"""
    image = node_images.busybox_node(lab.images)
    start_host()
    node_images.add_to(host, image)
    host.violin(f"env create long --guests 2 --vcpus {VCPUS} --head --head-vcpus 1 --cloud {image} --type pvh "
                f"--memory {NODE_MIB} --network 10.9.0.0/24")

    for guest in ADDRESS:
        await_network(guest)
        said = host.ask(guest, "cloud-init && cat /etc/environment; nc -ll -p 514 -e sh &")
        assert "SEEDED" in said and ("OMPI_MCA_oob_tcp_keepalive_time=0" in said) == (guest == "long-head"), said
    open_connections()
    add_vcpus()


@fact
@follows(cluster)
def survives():
    """LAMMPS is parked and then saved; it keeps its connections, and ends with the result of an undisturbed run"""
    def ping():
        host.type("long-head", f"ping -q -i 5 -c {12 * MINUTES - 2} -W 3 {ADDRESS[NODES[1]]} >/tmp/pings &")

    for node in NODES:
        watch_vcpus(node, VCPUS)
    start_lammps()

    figures = {"minutes": MINUTES, **park_long_job(60 * MINUTES, ping), **save_long_job(60 * MINUTES, NODE_MIB)}
    assert "STATUS" not in (said := host.ask("long-head", "tail -n 30 /tmp/said")), said
    result = end_lammps()
    figures.update(steps=int(result.split()[0]), pings=host.ask("long-head", "tail -n 2 /tmp/pings"))

    assert_nodes_kept_running(figures)
    assert result == (undisturbed := undisturbed_result(figures["steps"])), (result, undisturbed)
    assert " 0% packet loss" in figures["pings"]
    assert_connections_go_on()
    assert_healthy("long-head")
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

    host.configure([IMAGES], mode="observe")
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
    node_images.share_spinner(lab.images)
    facts.ends("check_jobs", facts.run(lab, f"jobs-{release}.json", sys.argv[2:], needed=["cluster"]))


if __name__ == "__main__":
    main()
