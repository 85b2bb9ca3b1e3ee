"""sshd.py: Debian's sshd on a host of a lab, after `violin owners enable`.

It is unpacked and not installed, and runs with an /etc and a /run of its own. So this machine gets no account and no
service. The host needs SETTINGS: its daemon sees this machine's accounts, and knows violin-user by another name.

    sshd = Sshd(host)
    key = make_key(lab, "ada")          # and key + ".pub"
    sshd.ssh(key, "show").stdout"""
import glob
import os
import pwd
import sys

from lab import ROOT, run, wait_for

sys.path.append(os.path.join(ROOT, "tests", "disks"))
from uml import unpack  # noqa: E402

SETTINGS = {"owner-user": "games"}
START = """
mount --bind "$1/etc" /etc
mount -t tmpfs -o mode=755 none /run
mount -t tmpfs none /var/log
install "$2" /run/violin
/run/violin -c /etc/violin.conf owners enable
exec "$(command -v sshd)" -D -e
"""


def make_key(lab, name, kind="ed25519"):
    run("ssh-keygen", "-q", "-t", kind, "-N", "", "-C", name, "-f", path := os.path.join(lab.dir, name))
    return path


def read(path):
    with open(path) as f:
        return f.read()


def unpack_server():
    libraries = ["libwrap0"] + ([] if read("/etc/debian_version").startswith("12") else ["libwtmpdb0"])
    return unpack(os.path.join(ROOT, "build", "sshd"), ["openssh-server", *libraries])


class Sshd:
    def __init__(self, host):
        self.host, self.dir, server = host, host.dir + "/sshd", unpack_server()
        self.write_etc(server)
        self.env = {"PATH": f"{server}/usr/sbin:{os.environ['PATH']}",
                    "LD_LIBRARY_PATH": ":".join(glob.glob(server + "/usr/lib/*-linux-gnu"))}
        with open(self.dir + "/log", "w") as log:
            self.process = host.lab.spawn(host.ns, "unshare", "--mount", "sh", "-ec", START, "sh", self.dir,
                                          os.path.abspath(host.program), env=self.env, stdout=log, stderr=log)
        wait_for("sshd listens", lambda: "listening" in self.log() or self.process.poll() is not None)
        assert self.process.poll() is None, self.log()

    def write_etc(self, server):
        uid = pwd.getpwnam(SETTINGS["owner-user"]).pw_uid
        own = f"HostKey {make_key(self.host.lab, self.host.name + '-sshd')}\nUsePAM no\n"
        for part in "session", "auth":
            if os.path.exists(path := f"{server}/usr/lib/openssh/sshd-{part}"):
                own += f"Sshd{part}Path {path}\nPerSourcePenalties no\n"

        files = {"passwd": "root:x:0:0::/:/bin/false\nsshd:x:65533:65534::/run/sshd:/bin/false\n",
                 "group": "root:x:0:\ntty:x:5:\nusers:x:100:\nnogroup:x:65534:\n",
                 "shadow": "",
                 "login.defs": f"SYS_UID_MIN {uid}\nSYS_UID_MAX {uid}\n",
                 "violin.conf": f'socket = "{self.host.socket}"\n',
                 "ssh/sshd_config": own + read(server + "/usr/share/openssh/sshd_config")}
        os.makedirs(self.dir + "/etc/ssh/sshd_config.d")
        for name, text in files.items():
            with open(f"{self.dir}/etc/{name}", "w") as f:
                f.write(text)

    def log(self):
        return read(self.dir + "/log")

    def violin(self, *words, **kw):
        """A command that sees sshd's files."""
        return run("nsenter", "-t", self.process.pid, "--mount", "--net", "/run/violin", "-c", "/etc/violin.conf",
                   *words, env={**os.environ, **self.env}, **kw)

    def command(self, key, *words, options=()):
        settings = ("BatchMode=yes", "IdentitiesOnly=yes", "IdentityAgent=none", "StrictHostKeyChecking=no",
                    "UserKnownHostsFile=/dev/null", "LogLevel=ERROR", "KexAlgorithms=curve25519-sha256")
        return ["ip", "netns", "exec", self.host.ns, "ssh", "-F", "/dev/null", "-i", key,
                *(f"-o{s}" for s in settings), *options, f"violin-user@{self.host.ip}", *words]

    def ssh(self, key, *words, options=(), timeout=600, **kw):
        return run(*self.command(key, *words, options=options), timeout=timeout, **kw)
