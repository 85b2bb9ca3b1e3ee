"""ssh_server.py: an SSH server on one host of a lab, and scp from another one."""
import os, shutil, sys

from lab import run, wait_for
from packages import install

SSHD = "/usr/sbin/sshd"


def install_ssh():
    """Ends the program if there is none afterwards."""
    install(["openssh-server", "openssh-client"], services=["ssh.service", "ssh.socket"])
    missing = [p for p in (SSHD, shutil.which("scp") or "scp", shutil.which("ssh-keygen") or "ssh-keygen") if not os.path.exists(p)]
    if missing:
        sys.exit(f"{', '.join(missing)}: not there: install openssh-server")


class Sshd:
    """Listens on the server's address, with keys of its own, for root alone."""

    def __init__(self, lab, server, client):
        self.server, self.client = server, client
        d = os.path.join(lab.dir, "ssh")
        os.makedirs(d, mode=0o700)
        for k in ("host", "user"):
            run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", os.path.join(d, k))
        shutil.copy(os.path.join(d, "user.pub"), os.path.join(d, "authorized"))
        os.makedirs("/run/sshd", exist_ok=True)
        log = open(os.path.join(d, "log"), "wb")
        lab.spawn(server.ns, SSHD, "-D", "-e", "-f", "/dev/null", "-h", f"{d}/host", "-p", "22", "-o", f"ListenAddress={server.ip}", "-o",
                  f"AuthorizedKeysFile={d}/authorized", "-o", "StrictModes=no", "-o", "UsePAM=no", "-o", "PidFile=none", "-o",
                  "PermitRootLogin=yes", "-o", "Subsystem=sftp internal-sftp", stdout=log, stderr=log)
        self.options = ["-q", "-i", f"{d}/user", "-o", "StrictHostKeyChecking=no", "-o", f"UserKnownHostsFile={d}/known", "-o", "BatchMode=yes"]
        wait_for("sshd answers", lambda: self.ask("ssh", f"root@{server.ip}", "true", check=False).returncode == 0, 30)

    def ask(self, program, *args, check=True):
        return run("ip", "netns", "exec", self.client.ns, program, *self.options, *args, check=check)

    def push(self, path, to):
        """From the client to the server."""
        self.ask("scp", path, f"root@{self.server.ip}:{to}")

    def pull(self, path, to):
        self.ask("scp", f"root@{self.server.ip}:{path}", to)
