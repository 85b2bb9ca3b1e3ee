"""What the agent changes in a real kernel. check_agent.py runs this; the test is a host that never delivers."""
import contextlib
import os
import pty
import signal
import struct
import subprocess
import sys
import threading
import tty
from pathlib import Path

from guest_kernel import HEAD, LOG, XS_READ, sh, state_of, wait_for
from harness import main, test

CGROUPS = Path("/sys/fs/cgroup")
OVERCOMMIT, THROTTLE = Path("/proc/sys/vm/overcommit_memory"), Path("/proc/sys/kernel/sched_rt_runtime_us")
OFFER = str(2 << 20)
# Page faults are dear in this kernel, but filling a file in memory isn't.
GROW = "for i in $(seq {steps}); do fallocate -l 8M /run/fill/$$.$i; sleep .03; done; exec sleep 600"
FILLS = """import mmap, time
array = mmap.mmap(-1, 64 << 30, mmap.MAP_PRIVATE)
while True: array.write(bytes(128 << 10)), time.sleep(0.01)
"""
# Linux grants each of these arrays, and merges them. They are filled a little when /run/go exists.
SPARSE = """import mmap, os, time
arrays = [mmap.mmap(-1, 300 << 20, mmap.MAP_PRIVATE) for _ in range(16)]
open("/run/allocated", "w").close()
while not os.path.exists("/run/go"): time.sleep(0.05)
for array in arrays: array.write(bytes(2 << 20))
open("/run/filled", "w").close(), time.sleep(600)
"""


def value(path):
    return (CGROUPS / path).read_text().strip()


def available_mib():
    return int(Path("/proc/meminfo").read_text().split("MemAvailable:")[1].split()[0]) >> 10


class Agent:
    def __init__(self, *options, overcommit=True):
        options += ("--overcommit",) * overcommit
        self.offer, self.report, self.reports = OFFER, {}, 0
        self.store, self.device = pty.openpty()
        tty.setraw(self.device)
        sh(f"ln -sf {os.ttyname(self.device)} /dev/xen/xenbus")
        with LOG.open("w") as log:
            self.process = subprocess.Popen([os.environ["AGENT"], *options, "0.2"], stderr=log, start_new_session=True)
        threading.Thread(target=self.serve, daemon=True).start()
        self.offers(OFFER)

    def serve(self):
        with contextlib.suppress(OSError, struct.error), open(self.store, "rb") as store:
            while True:
                kind, request, _, length = HEAD.unpack(store.read(HEAD.size))
                words = store.read(length).decode().partition("\0")[2].split()
                if words:
                    self.report = {key: int(number) for key, number in (word.split("=") for word in words)}
                    self.reports += 1
                answer = self.offer.encode() if kind == XS_READ else b"OK\0"
                os.write(self.store, HEAD.pack(kind, request, 0, len(answer)) + answer)

    def offers(self, offer):
        """Returns when the agent has acted on it."""
        self.offer, enough = offer, self.reports + 3
        wait_for("it reports", lambda: self.reports >= enough)

    def __enter__(self):
        return self

    def __exit__(self, *error):
        self.process.terminate()
        self.process.wait()
        os.close(self.device)


@contextlib.contextmanager
def running(cgroup, command):
    (CGROUPS / cgroup).mkdir(exist_ok=True)
    process = subprocess.Popen(["sh", "-c", f"echo 0 >{CGROUPS / cgroup}/cgroup.procs; {command}"])
    try:
        yield process
    finally:
        (CGROUPS / cgroup / "cgroup.kill").write_text("1")
        process.wait()
        wait_for("its processes have ended", lambda: "populated 0" in value(f"{cgroup}/cgroup.events"))
        (CGROUPS / cgroup).rmdir()


@contextlib.contextmanager
def growing(*cgroups, leaves_mib=20):
    """Together they would take nearly all memory."""
    sh("mkdir -p /run/fill; mount -t tmpfs -o size=1g fill /run/fill")
    steps = (available_mib() - leaves_mib) // 8 // len(cgroups)
    with contextlib.ExitStack() as stack:
        stack.callback(sh, "umount /run/fill")
        for cgroup in cgroups:
            stack.enter_context(running(cgroup, GROW.format(steps=steps)))
        yield


def is_held(cgroup):
    return value(f"{cgroup}/memory.high") != "max" and int(value(f"{cgroup}/memory.high")) < 1 << 30


@test
def holds_what_grows():
    """two cgroups that grow are held, also after a reload, until the offer expires; the third never is"""
    with running("service", "exec sleep 600"), Agent() as agent, growing("one", "two"):
        wait_for("both are held", lambda: is_held("one") and is_held("two"))
        (CGROUPS / "one/memory.high").write_text("1G")
        wait_for("it is held again", lambda: is_held("one"))

        agent.offers(f"{OFFER} until_ms=1")
        assert (value("one/memory.high"), value("two/memory.high")) == (str(1 << 30), "max")
        assert agent.report["holds"] and agent.report["held_ms"] and not agent.report["limit_kb"]
        assert "/service/" not in LOG.read_text() and "restored /sys/fs/cgroup/two/memory.high" in LOG.read_text()
        assert value(OVERCOMMIT) == "1", "a running program may need it to fork"


@test
def overcommit_only_on_request():
    """by default, a program is refused an allocation as it is without the agent"""
    with Agent(overcommit=False):
        assert value(OVERCOMMIT) == "0"
        assert b"Cannot allocate memory" in subprocess.run([sys.executable, "-c", FILLS], capture_output=True).stderr


@test
def kill_is_undone():
    """with zram, a held cgroup doesn't swap; all is undone after kill -9"""
    sh("echo 400M >/sys/block/zram0/disksize; mkswap /dev/zram0; swapon /dev/zram0")
    with Agent() as agent, growing("job"):
        wait_for("it is held", lambda: is_held("job") and value("job/memory.swap.max") == "0")
        agent.process.kill()
        wait_for("all is undone", lambda: value(OVERCOMMIT) == "0")
        assert value("job/memory.high") == value("job/memory.swap.max") == "max"
    sh("swapoff /dev/zram0")


@test
def successor_undoes():
    """if its guard is killed as well, the next agent undoes its changes, even if it only reports"""
    with Agent() as agent:
        os.killpg(agent.process.pid, signal.SIGKILL)
    assert value(OVERCOMMIT) == "1"
    with Agent("--report-only") as agent, growing("job"):
        wait_for("the job has its memory", lambda: available_mib() < 50)
        agent.offers(OFFER)
        assert value(OVERCOMMIT) == "0" and "changed" not in LOG.read_text()
        assert os.sched_getscheduler(agent.process.pid) == os.SCHED_OTHER and agent.report["hold_scope"] == 1


@test
def stops_the_guest_on_request():
    """--hold=guest raises the kernel's threads, and that is undone after kill -9"""
    throttle = value(THROTTLE)
    with Agent("--hold=guest") as agent, growing("job"):
        os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(9))
        wait_for("it holds", lambda: "stopped all programs" in LOG.read_text())
        assert os.sched_getscheduler(2) == os.SCHED_RR
        agent.process.kill()
        os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))
        wait_for("all is undone", lambda: value(OVERCOMMIT) == "0")
        assert os.sched_getscheduler(2) == os.SCHED_OTHER and value(THROTTLE) == throttle


@test
def own_values_stay():
    """an overcommit_memory stays that the administrator has configured, in any spelling, or has written"""
    own = Path("/etc/sysctl.d/own.conf")
    with Agent() as agent:
        for line, expected in (("# vm.overcommit_memory=0\n", "1"), ("\t-vm/overcommit_memory = 0\r\n", "0"),
                               ("a=1\nvm.overcommit_memory=0", "0"), ("vm.overcommit_ratio=0\n", "1")):
            agent.offers("0")
            assert value(OVERCOMMIT) == "0"
            own.write_text(line)
            agent.offers(OFFER)
            assert value(OVERCOMMIT) == expected, line
        own.write_text("vm.overcommit_memory = 1\n")
    assert value(OVERCOMMIT) == "1"
    own.unlink()

    OVERCOMMIT.write_text("0")
    with Agent():
        OVERCOMMIT.write_text("1")
    assert value(OVERCOMMIT) == "1"
    OVERCOMMIT.write_text("0")


@test
def values_of_containers_stay():
    """so does one that is written through a container's /proc; a 0 also outlasts the agent"""
    def container_sets(setting):
        sh(f"unshare --mount --pid --fork --mount-proc sysctl -w {setting}")

    for setting, expected in ("vm.overcommit_ratio=50", "0"), ("vm.overcommit_memory=1", "1"):
        with Agent() as agent:
            container_sets(setting)
            agent.offers("0")
            assert value(OVERCOMMIT) == expected, setting
    OVERCOMMIT.write_text("0")

    with Agent():
        container_sets("vm.overcommit_memory=0")
    with Agent():
        assert value(OVERCOMMIT) == "0"
    os.unlink("/run/violin-report/overcommit-is-chosen")


@test
def real_time_only_on_request():
    """the agent has the highest ordinary priority, so that the cpu controller can be enabled"""
    with Agent() as agent:
        assert os.sched_getscheduler(agent.process.pid) == os.SCHED_OTHER
        assert os.getpriority(os.PRIO_PROCESS, agent.process.pid) == -20
    with Agent("--hold=guest") as agent:
        assert os.sched_getscheduler(agent.process.pid) == os.SCHED_RR


@test
def oversized_allocations():
    """an allocation up to the maximum works, and one beyond it is only watched while it isn't filled"""
    def allocates(size):
        return running(size, f"exec dd bs={size} of=/dev/null <>/run/silent")

    def is_watched(process):
        return f"process {process.pid} has allocated" in LOG.read_text()

    os.mkfifo("/run/silent")
    with Agent(), allocates("1900M") as job, allocates("64G") as mistake:
        wait_for("the mistake is noticed", lambda: is_watched(mistake))
        with allocates("3G") as another:
            wait_for("so is a smaller one", lambda: is_watched(another))
        assert job.poll() is None and not is_watched(job)
        assert value(f"/proc/{mistake.pid}/oom_score_adj") == "0"


@test
def mistake_is_killed():
    """a process that fills such an allocation is killed before the kernel would thrash, or as the kernel's choice"""
    def is_killed(command):
        with running("job", f"exec {command}") as job:
            assert job.wait() == -signal.SIGKILL
        agent.offers(OFFER)
        assert f"/{job.pid}/oom_score_adj from 0 to 1000" in LOG.read_text()
        return job

    Path("/run/fill.py").write_text(FILLS)
    with Agent("--hold=none") as agent, growing("service", leaves_mib=60):
        wait_for("the service has its memory", lambda: available_mib() < 80)
        job = is_killed(f"{sys.executable} /run/fill.py")
        assert f"killed process {job.pid}" in LOG.read_text() and agent.report["kills"] == 1
        assert "oom_kill 0" in value("/proc/vmstat")

        is_killed("dd if=/dev/zero of=/dev/null bs=64G")  # it may take the last memory between two looks
        assert value("service/cgroup.procs") and "oom_kill 0" in value("service/memory.events")


@test
def bystander_lives():
    """a job whose sparse arrays look like one such allocation isn't blamed when another takes the memory"""
    Path("/run/sparse.py").write_text("import os, signal; os.kill(os.getpid(), signal.SIGSTOP)\n" + SPARSE)
    with Agent("--hold=none") as agent, running("job", f"exec {sys.executable} /run/sparse.py") as job:
        wait_for("the job is about to allocate", lambda: state_of(job.pid) == "T")
        agent.process.send_signal(signal.SIGSTOP)  # so that it sees one leap
        job.send_signal(signal.SIGCONT)
        wait_for("it has allocated", Path("/run/allocated").exists)
        agent.process.send_signal(signal.SIGCONT)
        wait_for("it is watched", lambda: f"process {job.pid} has allocated" in LOG.read_text())

        Path("/run/go").touch()
        wait_for("it has filled a little", Path("/run/filled").exists)
        with growing("other", leaves_mib=60):
            wait_for("the other has most", lambda: available_mib() < 80)
            agent.offers(OFFER)
            with open("/run/fill/rest", "ab", buffering=0) as rest:
                while available_mib() > 5:
                    rest.write(bytes(256 << 10))
            agent.offers(OFFER)
        assert job.poll() is None and "oom_score_adj" not in LOG.read_text()


@test
def container_at_its_limit():
    """the refaults of a cgroup at its own limit are told apart"""
    sh("truncate -s 12M /run/data")
    disk = sh("losetup --find --show /run/data").strip()
    reads = f"echo 8M >{CGROUPS}/box/memory.max; exec <{disk}; while cat {disk} >/dev/null; do sleep .3; done"
    with Agent() as agent:
        before = agent.report["refault_kb"]
        with running("box", reads):
            wait_for("it thrashes", lambda: agent.report["capped_kb"] > 32 << 10)
            assert agent.report["refault_kb"] - before < 4096, agent.report


if __name__ == "__main__":
    main()
