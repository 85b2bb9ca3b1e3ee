"""lab.py: real peers as real processes, each host in a network namespace of its own.

A Lab makes one namespace for the hosts' network (a bridge) and one per host; guests of the
simulated hypervisor are namespaces too. Everything has the lab's own prefix, nothing outside is
touched, and close() ends every process and removes every namespace and file, also after a failure
and on Ctrl-C."""
import atexit, functools, glob, json, os, re, shutil, signal, socket, subprocess, sys, tempfile, time, uuid

import msgpack

import harness

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
# Milliseconds by which the simulated hypervisors' answers are late. LATE=1 stands for a usual delay.
LATE = 300 if os.environ.get("LATE") == "1" else int(os.environ.get("LATE") or 0)
if LATE:
    os.environ["VIOLIN_REPEATS"] = "1"


def run(*cmd, check=True, **kw):
    if "input" not in kw:
        kw["stdin"] = subprocess.DEVNULL
    r = subprocess.run([str(c) for c in cmd], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, **kw)
    if check and r.returncode:
        raise RuntimeError(f"{' '.join(map(str, cmd))}: {r.returncode}: {r.stderr.strip() or r.stdout.strip()}")
    return r


def empty(folder):
    """All that is in it goes; itself it stays, with its owner and mode."""
    for e in list(os.scandir(folder)):
        shutil.rmtree(e.path) if e.is_dir(follow_symlinks=False) else os.unlink(e.path)


def wait_for(what, condition, seconds=60, every=None):
    """Waits for a state with a generous bound; says what never came. It looks again after a quarter of the time that it has
    waited, or every so many seconds."""
    began = time.monotonic()
    end = began + seconds
    last = None
    while time.monotonic() < end:
        try:
            last = condition()
            if last:
                return last
        except (RuntimeError, OSError, ValueError, KeyError, IndexError, subprocess.TimeoutExpired) as e:
            last = e
        time.sleep(every or min(0.5, max(0.05, (time.monotonic() - began) / 4)))
    raise AssertionError(f"waited {seconds} s in vain for: {what} (last: {last!r})")


# Commands that only show what the peer knows: the method that answers each, and the name of its last word there.
SHOWS = {("status",): ("status", None), ("members",): ("members", None), ("guests",): ("guests", None),
         ("env", "list"): ("env.list", None), ("env", "show"): ("env.show", "name"), ("env", "jobs"): ("env.jobs", None),
         ("env", "moves"): ("env.moves", None), ("domains",): ("domains", None), ("reachability",): ("reachability", "peer"),
         ("handover", "list"): ("handover.list", None), ("disk", "list"): ("disk.list", None),
         ("image", "list"): ("image.list", None), ("explain",): ("explain", "guest"), ("todo",): ("todo", None)}
shown = set()  # of these, what the program has been asked for by this test


def call(path, method, params, follows=True):
    """A question at a peer's control socket. The peer leads it to the host of its guest or disk, if it follows."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as s:
        s.settimeout(60)
        s.connect(path)
        if not follows:
            s.sendall(msgpack.packb([2, "follow", [{}]]))
        s.sendall(msgpack.packb([0, 1, method, params]))
        answers = msgpack.Unpacker(raw=False, max_buffer_size=64 << 20)
        while data := s.recv(1 << 18):
            answers.feed(data)
            for _, _, error, result in answers:
                if error:
                    raise RuntimeError(f"{method}: {error['message']}")
                return result
    raise RuntimeError(f"{method}: the peer closed the connection")


POOL = "simulated/violin"
NO_POOL = {"disk-pool": ""}  # settings for hosts whose disks are to be files of `disk-folder`


@functools.cache
def simulates_pools(program):
    """A script in the place of the program doesn't count, because it may run any."""
    if not os.path.isfile(program):
        return False
    with open(program, "rb") as f:
        return b"simulated-pool-size" in f.read()


class Host:
    def __init__(self, lab, n, cpus, memory, conf):
        self.lab, self.n, self.name = lab, n, f"host{n}"
        self.ns = f"{lab.prefix}h{n}"
        self.ip = f"10.77.0.{n}"
        self.dir = os.path.join(lab.dir, self.name)
        self.proc = None
        lab.made.append(self)
        self._program = lab.program
        self.clock = 0  # seconds by which it is wrong, with fault points only
        for d in ("state", "run", "sim"):
            os.makedirs(os.path.join(self.dir, d))
        os.chmod(self.dir, 0o755)
        run("ip", "netns", "add", self.ns)
        run("ip", "-n", self.ns, "link", "set", "lo", "up")
        run("ip", "-n", self.ns, "link", "add", "eth0", "type", "veth", "peer", "name", f"p{n}", "netns",
            lab.under)
        run("ip", "-n", self.ns, "addr", "add", f"{self.ip}/24", "dev", "eth0")
        run("ip", "-n", self.ns, "link", "set", "eth0", "up")
        run("ip", "-n", lab.under, "link", "set", f"p{n}", "master", "br0", "up")
        self.conf = os.path.join(self.dir, "violin.conf")
        with open(os.path.join(self.dir, "sim", "host.conf"), "w") as f:
            f.write(f"cpus={cpus} memory={memory} dom0=256\n" + (f"late={LATE}\n" if LATE else ""))
        self.socket = os.path.join(self.dir, "run", "violin.sock")
        settings = {"state-dir": os.path.join(self.dir, "state"), "run-dir": os.path.join(self.dir, "run"),
                    "socket": self.socket, "user": "nobody", "group": "nogroup",
                    "hypervisor": "simulated", "simulated-dir": os.path.join(self.dir, "sim")}
        settings.update(lab.settings)
        settings.update(conf)
        if settings["hypervisor"] == "simulated" and simulates_pools(self.program):
            settings.setdefault("disk-pool", POOL)
        if settings.get("disk-pool") == "":
            del settings["disk-pool"]
        with open(self.conf, "w") as f:
            for k, v in settings.items():
                f.write(f"{k} = {v if isinstance(v, (int, float)) or str(v).startswith('{') else json.dumps(v)}\n")

    @property
    def program(self):
        return self._program

    @program.setter
    def program(self, path):
        """A test may give a host another one before it starts. One that simulates no pools costs the host its pool
        for good."""
        self._program = path
        if not simulates_pools(path):
            with open(self.conf) as f:
                text = f.read()
            with open(self.conf, "w") as f:
                f.write(text.replace(f'disk-pool = "{POOL}"\n', ""))

    def set_pool(self, mib):
        """Gives the running host a simulated pool of this size, or none for 0."""
        with open(self.conf) as f:
            lines = [line for line in f if not line.startswith(("disk-pool", "simulated-pool-size"))]
        with open(self.conf, "w") as f:
            f.writelines(lines + ([f'disk-pool = "{POOL}"\nsimulated-pool-size = {mib}\n'] if mib else []))
        self.violin("config", "reload")
        wait_for(f"{self.name} has that pool", lambda: self.json("disk", "list").get("pool", {}).get("size", 0) == mib << 20)

    def violin(self, *args, check=True, **kw):
        if self.clock:
            kw["env"] = {**os.environ, "VIOLIN_CLOCK": str(self.clock), **(kw.get("env") or {})}
        return run("ip", "netns", "exec", self.ns, self.program, "-c", self.conf, *args, check=check, **kw)

    def partly(self, *args, timeout=300):
        """Gives a command that must end with status 4, and returns all that it says."""
        r = self.violin(*args, check=False, timeout=timeout)
        assert r.returncode == 4, r
        return r.stdout + r.stderr

    def order(self, *args, check=True, timeout=300):
        """Gives a command, and repeats it only while its error ends with the advice to try again."""
        end = time.monotonic() + timeout
        while True:
            r = self.violin(*args, check=False, timeout=timeout)
            if not (r.returncode and re.search(r"([;:]|then) try again[\w ]*$", r.stderr)) or time.monotonic() > end:
                break
            time.sleep(0.5)
        assert not (check and r.returncode), r
        return r

    def federated(self, domain):
        """Waits until this host has heard from that domain."""
        wait_for(f"{self.name} hears {domain}",
                 lambda: any((d["domain"], d["state"]) == (domain, "federated") for d in self.json("domains")["domains"]), 120)

    def start(self, env=None):
        """Starts `violin peer`, and waits until it answers on its socket and has heard from its simulated hypervisor: the
        daemon is often there before the agent."""
        self.log = open(os.path.join(self.dir, "log"), "ab")
        self.proc = subprocess.Popen(["ip", "netns", "exec", self.ns, self.program, "-c", self.conf, "peer"],
                                     stdout=self.log, stderr=self.log, stdin=subprocess.DEVNULL,
                                     env={**os.environ, "VIOLIN_CLOCK": str(self.clock), **(env or {})}, start_new_session=True)
        wait_for(f"{self.name} answers", lambda: self.status(), 60)
        with open(self.conf) as f:
            simulated = 'hypervisor = "simulated"' in f.read()
        if simulated:
            wait_for(f"{self.name} has its hypervisor", lambda: self.status()["hypervisor"]["state"] == "there", 60)

    def status(self):
        return self.json("status")

    def json(self, *args):
        """What a command says with --json. The program is asked the first time; later the control socket, if the command only
        shows something: tests ask until a state is there, and a process for each question would keep the machine busy."""
        for words, last in ((args, None), (args[:-1], args[-1])):
            method, key = SHOWS.get(words, (None, None))
            if method and (last is None or key) and words in shown:
                return call(self.socket, method, {key: last} if last is not None else {})
            if method and (last is None or key):
                shown.add(words)
                break
        return json.loads(self.violin(*args, "--json").stdout)

    def stop(self, sig=signal.SIGTERM, seconds=20):
        if not self.proc:
            return
        if self.proc.poll() is None:
            try:
                self.proc.send_signal(sig)
                self.proc.wait(seconds)
            except subprocess.TimeoutExpired:
                os.killpg(self.proc.pid, signal.SIGKILL)
                self.proc.wait()
        self.proc = None
        log = os.path.join(self.dir, "log")
        if os.path.exists(log) and re.search("crashes with signal|AddressSanitizer|ThreadSanitizer|runtime error", open(log, errors="replace").read()):
            self.lab.crashed.append(self.name)

    def pids(self):
        r = run("ip", "netns", "pids", self.ns, check=False)
        return [int(p) for p in r.stdout.split()]

    def pid_of(self, role):
        """The process of this host whose command line holds this word: agent, peer-child."""
        for p in self.pids():
            try:
                argv = open(f"/proc/{p}/cmdline", "rb").read().split(b"\0")
            except OSError:
                continue
            if role.encode() in argv:
                return p
        return None

    def sim(self, line):
        """One line to the simulated hypervisor's control socket; its answer without `ok`."""
        s = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        s.settimeout(20)
        try:
            s.connect(os.path.join(self.dir, "sim", "sim.sock"))
            s.sendall(line.encode() + b"\n")
            data = b""
            while not data.endswith(b"\n"):
                d = s.recv(65536)
                if not d:
                    break
                data += d
        finally:
            s.close()
        text = data.decode().strip()
        if not text.startswith("ok"):
            raise RuntimeError(f"simulated hypervisor of {self.name}: {line}: {text}")
        return text[2:].strip()

    def sim_guest(self, name):
        """What the simulated hypervisor's list says of a guest, as a dictionary of words; None if it isn't there."""
        for one in self.sim("list").split(";"):
            words = dict(w.split("=", 1) for w in one.split())
            if words.get("name") == name:
                return words

    def create_full_disk(self, name, mib):
        """A disk of random bytes, all of which a migration has to send."""
        self.violin("disk", "create", name, f"{mib}M")
        disk = next(d for d in self.json("disk", "list")["disks"] if d["name"] == name)
        with open(glob.glob(f"{self.dir}/**/{disk['id']}.img", recursive=True)[0], "r+b") as f:
            for _ in range(mib):
                f.write(os.urandom(1 << 20))
        wait_for("a pool's disk is listed as full", lambda: all(
            d.get("used", d["size"]) == d["size"] for d in self.json("disk", "list")["disks"] if d["name"] == name))

    def save_authority(self):
        """Until then, the first host isn't empty."""
        with open(passphrase := f"{self.dir}/passphrase", "w") as f:
            f.write("a long passphrase")
        self.violin("authority", "export", f"{self.dir}/authority.key", "--passphrase-file", passphrase)

    def learns(self, member, capability, has=True):
        """Waits until this host knows that the member has that capability, or lacks it."""
        def known():
            (m,) = [m for m in self.json("members") if m["name"] == member.name]
            return (capability in m.get("capabilities", "").split(",")) == has
        wait_for(f"{self.name} knows about `{capability}` of {member.name}", known)

    def link(self, up):
        run("ip", "-n", self.lab.under, "link", "set", f"p{self.n}", "up" if up else "down")


class Lab:
    def __init__(self, hosts=2, cpus=2, memory=2048, program=None, settings=None, conf=None):
        if os.geteuid() != 0:
            sys.exit("this needs root (network namespaces, TAP devices)")
        self.program = program or os.environ.get("VIOLIN") or os.path.join(ROOT, "build", "violin")
        self.prefix = f"v{os.getpid() % 100000}"
        self.under = f"{self.prefix}u"
        self.limbo = f"{self.prefix}l"
        self.settings = dict(settings or {})
        self.crashed = []  # hosts with a process that did
        self.settings.setdefault("simulated-limbo", self.limbo)
        if "THREADS" in os.environ:  # of the data paths, as on a large host
            self.settings.setdefault("overlay-threads", int(os.environ["THREADS"]))
        self.closed = self.interrupted = False
        harness.labs.append(self)
        self.made = []  # all hosts; a test may take some out of `hosts`
        self.namespaces, self.procs, self.hosts = [], [], []
        self.macs = 0  # guests made: their MACs are counted
        self.dir = tempfile.mkdtemp(prefix="violin-")
        os.chmod(self.dir, 0o755)
        atexit.register(self.close)
        for sig in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(sig, self.interrupt)
        for ns in (self.under, self.limbo):
            run("ip", "netns", "add", ns)
        run("ip", "-n", self.under, "link", "add", "name", "br0", "type", "bridge", "forward_delay", "0")
        run("ip", "-n", self.under, "link", "set", "br0", "up")
        for n in range(1, hosts + 1):
            c = dict(conf(n) if conf else {})
            self.hosts.append(Host(self, n, c.pop("cpus", cpus), c.pop("memory", memory), c))

    def form(self, domain="lab", invitation=("--operate",)):
        """init on the first host, invite and join on the others; every peer running and known.

        `invitation` has the options of `violin invite`."""
        first = self.hosts[0]
        first.violin("init", "--domain", domain, "--host", first.name)
        first.start()
        for h in self.hosts[1:]:
            token = json.loads(first.violin("invite", "--json", *invitation).stdout)["token"]
            h.violin("join", "--host", h.name, token)
            h.start()
        self.wait_members(len(self.hosts))
        operators = {h.name for h in (self.hosts if "--operate" in invitation else [first])}
        for h in self.hosts:
            wait_for(f"{h.name} knows what the others may order",
                     lambda h=h: operators <= {m["name"] for m in h.json("members") if m.get("capabilities")}, 60)

    def wait_members(self, n, hosts=None, seconds=60):
        for h in hosts or self.hosts:
            wait_for(f"{h.name} knows {n} living members",
                     lambda h=h: len([m for m in h.json("members") if m["state"] == "alive"]) == n, seconds)

    def guest(self, host, name, ip=None, bridge=None, **numbers):
        """A simulated guest; with ip it is a namespace on the environment's bridge."""
        self.macs += 1
        n = self.macs
        mac = "00:16:3e:%02x:%02x:%02x" % (n >> 16 & 255, n >> 8 & 255, n & 255)
        words = {"name": name, "uuid": str(uuid.uuid4()), "memory": 256, "maxmem": 1024, "vcpus": 1, "mac": mac,
                 "bridge": bridge, "cpu": 10, "used": 128, "dirty": 1}
        words.update(numbers)
        if ip:
            ns = f"{self.prefix}g-{name}"
            run("ip", "netns", "add", ns)
            run("ip", "-n", ns, "link", "set", "lo", "up")
            self.namespaces.append(ns)
            words["netns"] = ns
        if ip and bridge:  # the agent makes it a moment after the environment is known
            wait_for(f"{bridge} on {host.name}", lambda: run("ip", "-n", host.ns, "link", "show", bridge), 30)
        host.sim("create " + " ".join(f"{k}={v}" for k, v in words.items()))
        if ip:
            wait_for(f"{name} has its eth0", lambda: run("ip", "-n", ns, "link", "show", "eth0"), 20)
            run("ip", "-n", ns, "addr", "add", f"{ip}/24", "dev", "eth0")
            run("ip", "-n", ns, "link", "set", "eth0", "up")
        return words

    def spawn(self, ns, *cmd, env=None, stdin=subprocess.DEVNULL, **kw):
        """A process in any namespace, ended at the latest with the lab."""
        p = subprocess.Popen(["ip", "netns", "exec", ns, *map(str, cmd)], start_new_session=True, stdin=stdin,
                             env={**os.environ, **(env or {})}, **kw)
        self.procs.append(p)
        return p

    def in_guest(self, name, *cmd, **kw):
        p = subprocess.Popen(["ip", "netns", "exec", f"{self.prefix}g-{name}", *cmd], start_new_session=True,
                             stdin=subprocess.DEVNULL, **kw)
        self.procs.append(p)
        return p

    def where(self, name):
        """The hosts on which the simulated hypervisor has a running guest of this name."""
        found = []
        for h in self.hosts:
            try:
                found += [h for l in h.sim("list").split(";") if f"name={name} " in l + " " and "state=running" in l]
            except (OSError, RuntimeError):
                pass
        return found

    def logs(self):
        for h in self.hosts:
            path = os.path.join(h.dir, "log")
            if os.path.exists(path):
                print(f"--- {h.name}\n" + "".join(open(path, errors="replace").readlines()[-60:]))

    def interrupt(self, *_):
        self.interrupted = True
        sys.exit(130)

    def has_failed(self):
        """Also by an exception that is on its way, or that has ended the program."""
        error = sys.exc_info()[1] or getattr(sys, "last_value", None)
        return self.crashed or harness.failed or isinstance(error, Exception) or (self.interrupted and harness.tests)

    def keep_logs(self):
        folder = os.environ.get("LAB_LOGS") or os.path.join(ROOT, "build", "logs")
        os.makedirs(folder, exist_ok=True)
        name = "-".join([os.path.basename(sys.argv[0]).removesuffix(".py"), *harness.failed[:1], self.prefix])
        print(f"the hosts' logs are {folder}/{name}-*.log", flush=True)
        for h in self.made:
            if os.path.exists(path := os.path.join(h.dir, "log")):
                shutil.copy(path, os.path.join(folder, f"{name}-{h.name}.log"))

    def close(self):
        if self.closed:
            return
        self.closed = True
        for s in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(s, signal.SIG_IGN)
        for p in self.procs:
            if p.returncode is not None and os.path.exists(f"/proc/{p.pid}"):
                continue  # It has ended long ago, and another process has got its id.
            try:
                os.killpg(p.pid, signal.SIGKILL)
            except OSError:
                pass
            p.wait()
        for h in self.made:
            if h.proc and h.proc.poll() is None:
                h.proc.terminate()
        for h in self.made:
            h.stop()
        everything = [h.ns for h in self.made] + self.namespaces + [self.under, self.limbo]
        for ns in everything:
            for p in run("ip", "netns", "pids", ns, check=False).stdout.split():
                try:
                    os.kill(int(p), signal.SIGKILL)
                except OSError:
                    pass
        for ns in everything:
            run("ip", "netns", "del", ns, check=False)
        if self.crashed:
            self.logs()
        if self.has_failed():
            self.keep_logs()
        shutil.rmtree(self.dir, ignore_errors=True)
        if self.crashed:
            harness.fail("crash", f"processes crashed on {', '.join(sorted(set(self.crashed)))}")

    def __enter__(self):
        return self

    def __exit__(self, kind, value, tb):
        if kind and kind is not SystemExit and not os.environ.get("QUIET"):
            self.logs()
        self.close()
