"""units.py: in which order systemd starts and stops Violin's service and those of Debian's Xen, without a booted systemd.

The units are the shipped ones. Those of Debian 12 are made out of its init scripts by systemd's own generator, as on a host."""
import os, re, shutil, subprocess, tempfile

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
SYSTEMD = "/usr/lib/systemd/systemd"
GENERATOR = "/usr/lib/systemd/system-generators/systemd-sysv-generator"
ARROW = "(?:->|→)"  # Debian 12 prints the first, 13 the second
SERVICES = ["xen.service", "violin-agent.service", "violin.service", "xendomains.service"]


def shipped(name, prefix, to):
    """A file of deploy/ as `make install` writes it."""
    with open(os.path.join(ROOT, "deploy", name)) as f:
        text = f.read().replace("@PREFIX@", prefix)
    os.makedirs(os.path.dirname(to), exist_ok=True)
    with open(to, "w") as f:
        f.write(text)
    os.chmod(to, 0o755 if text.startswith("#!") else 0o644)
    return to


class Units:
    """The units of a host with these init scripts, as systemd itself reads them."""
    def __init__(self, scripts):
        self.scripts = scripts
        self.dir = tempfile.mkdtemp(prefix="violin-units-")
        os.chmod(self.dir, 0o755)
        units, none = os.path.join(self.dir, "units"), os.path.join(self.dir, "none")
        for d in (units, none):
            os.makedirs(d)
        subprocess.run([GENERATOR, units, units, units], check=True,
                       env={**os.environ, "SYSTEMD_SYSVINIT_PATH": scripts, "SYSTEMD_SYSVRCND_PATH": none})
        for unit in ("violin-agent.service", "violin.service"):
            shipped(unit, "/usr", os.path.join(units, unit))
        shipped("xendomains.conf", "/usr", os.path.join(units, "xendomains.service.d", "violin.conf"))
        with open(os.path.join(units, "host.target"), "w") as f:
            f.write(f"[Unit]\nWants={' '.join(SERVICES)}\n")
        self.text = self.ask()

    def ask(self):
        """What `systemd --test` prints. It refuses to run as root."""
        r = subprocess.run(["setpriv", "--reuid", "nobody", "--regid", "nogroup", "--clear-groups", SYSTEMD, "--test", "--system",
                            "--unit=host.target"], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=60, cwd="/",
                           env={"PATH": os.environ["PATH"], "SYSTEMD_UNIT_PATH": os.path.join(self.dir, "units") + ":"})
        assert r.returncode == 0, r.stderr
        return r.stdout

    def unit(self, name):
        """Its part of the output."""
        return re.search(rf"{ARROW} Unit {re.escape(name)}:\n(.*?)(?=^\s*{ARROW} Unit |\Z)", self.text, re.S | re.M).group(1)

    def after(self, name):
        return re.findall(r"^\s*After: (\S+)", self.unit(name), re.M)

    def starts(self):
        """The services in the order in which systemd starts them. It stops them in the opposite order."""
        jobs = [s for s in SERVICES if f"Action: {s} -> start" in self.text]
        assert jobs == SERVICES, jobs
        done = []
        while len(done) < len(jobs):
            ready = [s for s in jobs if s not in done and not set(self.after(s)) & set(jobs) - set(done)]
            assert len(ready) == 1, f"systemd may start these at the same time: {ready}"
            done += ready
        return done

    def close(self):
        shutil.rmtree(self.dir)
