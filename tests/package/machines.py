"""machines.py: fresh Debian systems with their own systemd, as containers (systemd-nspawn) in a network of their own.

The base system is made once below the given folder. Each machine writes over it, and what it wrote goes with it."""
import atexit, os, shutil, signal, subprocess, sys, tempfile, time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "net"))
sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "xen"))
from images_debian import install_system, machine
from lab import run, wait_for

HERE = os.path.dirname(os.path.abspath(__file__))
# Beside what mmdebstrap calls the smallest system.
PACKAGES = "systemd,systemd-sysv,dbus,iproute2,procps"


def base(folder, debs, others=()):
    """A system of this machine's release that has downloaded what the packages need, and others of Debian's, but installed
    nothing of it."""
    root = os.path.join(folder, "root")
    if not os.path.exists(root + ".made"):
        shutil.rmtree(root, ignore_errors=True)
        os.makedirs(folder, exist_ok=True)
        install_system(root, machine(), PACKAGES.split(","), "--quiet", "--skip=cleanup/apt")
        os.unlink(os.path.join(root, "etc", "hostname"))  # of this machine; each has its own name
        open(root + ".made", "w").close()
    needed = os.path.join(root, "root", "debs")
    shutil.rmtree(needed, ignore_errors=True)
    os.makedirs(needed)
    for d in debs:
        shutil.copy(d, needed)
    shutil.copy("/etc/resolv.conf", os.path.join(root, "etc", "resolv.conf"))
    for what in ["/root/debs/*.deb"] * bool(debs) + ["--no-install-recommends " + " ".join(others)] * bool(others):
        get = f"apt-get install -qy --download-only {what}"
        run("chroot", root, "sh", "-c", f"{get} || {{ apt-get update -q && {get}; }}",
            env={"PATH": os.environ["PATH"], "DEBIAN_FRONTEND": "noninteractive"})
    return root


class Machine:
    """Without `ns`, it gets a network namespace of its own, with a card on the network's wire."""
    def __init__(self, network, n, root, ns=None):
        self.name, self.ip = f"host{n}", f"10.78.0.{n}"
        self.ns = ns or f"{network.prefix}h{n}"
        self.dir = os.path.join(network.dir, self.name)
        self.root = os.path.join(self.dir, "root")
        for d in ("upper", "work", "root"):
            os.makedirs(os.path.join(self.dir, d))
        if not ns:
            self._plug(network, n)
        self.log = open(os.path.join(self.dir, "console"), "w")
        self.proc = subprocess.Popen(["unshare", "-m", "--propagation", "private", os.path.join(HERE, "boot.sh"), root, self.dir, self.name, self.ns],
                                     stdin=subprocess.DEVNULL, stdout=self.log, stderr=self.log, start_new_session=True)

    def _plug(self, network, n):
        run("ip", "netns", "add", self.ns)
        run("ip", "-n", self.ns, "link", "set", "lo", "up")
        run("ip", "-n", self.ns, "link", "add", "eth0", "type", "veth", "peer", "name", f"p{n}", "netns", network.under)
        run("ip", "-n", self.ns, "addr", "add", f"{self.ip}/24", "dev", "eth0")
        run("ip", "-n", self.ns, "link", "set", "eth0", "up")
        run("ip", "-n", network.under, "link", "set", f"p{n}", "master", "br0", "up")

    def wait(self):
        self.pid = wait_for(f"{self.name} has an init", self._init, 30)
        wait_for(f"{self.name} has booted", lambda: self.sh("systemctl is-system-running", check=False).stdout.strip() in ("running", "degraded"), 120)

    def _child(self, parent, program):
        for p in run("pgrep", "-P", parent, check=False).stdout.split():
            if os.path.basename(os.readlink(f"/proc/{p}/exe")) == program:
                return int(p)

    def _init(self):
        nspawn = self._child(self.proc.pid, "systemd-nspawn")
        return nspawn and self._child(nspawn, "systemd")

    def sh(self, line, check=True, **kw):
        """Runs a line there, as root at its console would."""
        return run("nsenter", "-t", self.pid, "-m", "-u", "-i", "-n", "-p", "-C", "env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root",
                   "LANG=C.UTF-8", "DEBIAN_FRONTEND=noninteractive", "sh", "-c", "cd /root && " + line, check=check, **kw)

    def path(self, there):
        """A file of the machine, from outside."""
        return f"/proc/{self.pid}/root{there}"

    def write(self, there, text):
        os.makedirs(os.path.dirname(self.path(there)), exist_ok=True)
        with open(self.path(there), "w") as f:
            f.write(text)

    def close(self):
        if self.proc.poll() is None:
            os.kill(self._init() or self.proc.pid, signal.SIGKILL)  # its init, and with it all of the machine
            self.proc.wait()


class Network:
    """Machines on one wire. Everything ends with close(), also after a failure."""
    def __init__(self):
        self.prefix = f"m{os.getpid() % 100000}"
        self.under = f"{self.prefix}u"
        self.machines, self.procs = [], []
        self.dir = tempfile.mkdtemp(prefix="violin-package-")
        atexit.register(self.close)
        for sig in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(sig, lambda *_: sys.exit(130))
        run("ip", "netns", "add", self.under)
        run("ip", "-n", self.under, "link", "add", "name", "br0", "type", "bridge", "forward_delay", "0")
        run("ip", "-n", self.under, "link", "set", "br0", "up")

    def boot(self, root, ns=None):
        self.machines.append(Machine(self, len(self.machines) + 1, root, ns))
        self.machines[-1].wait()
        return self.machines[-1]

    def close(self):
        for p in self.procs:
            p.kill()
            p.wait()
        for m in self.machines:
            m.close()
        time.sleep(0.2)
        for ns in [m.ns for m in self.machines] + [self.under]:
            run("ip", "netns", "del", ns, check=False)
        shutil.rmtree(self.dir, ignore_errors=True)
        self.machines, self.procs = [], []
