"""The example's cluster on simulated hosts, made by the commands of slurm.md."""
import contextlib
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys

sys.path.append(os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "net"))
import example_site  # noqa: E402
import machines  # noqa: E402
from lab import ROOT, run, wait_for  # noqa: E402

EXAMPLE = pathlib.Path(ROOT, "deploy/examples/slurm")


class SlurmSite(example_site.Site):
    """The first host has room only for the head."""

    def __init__(self, hosts=2, each="cpus=8 memory=20480 save=2000", **settings):
        """The further hosts each have these settings of a simulated host. `settings` replace those of slurm.env."""
        machines.enter_own_mounts()
        super().__init__(f"hosts={1 + hosts}")
        self.settings, self.machines = settings, None
        self.host = self.hosts["host1"]
        with open(self.host.conf, "a") as f:
            f.write('outside-bridge = "xenbr0"\n')
        for host in self.lab.hosts:
            size = "cpus=1 memory=3072" if host is self.host else each
            pathlib.Path(host.dir, "sim/host.conf").write_text(f"{size} dom0=256 stream=1\n")

    def open(self):
        super().open()
        self.add_lan("xenbr0")
        self.host.violin("mode", "--domain", "auto")
        shutil.copy(EXAMPLE / "slurm.env", self.home)
        self.edit(head="host1", cloud='"debian:8M"', **self.settings)  # a migration allocates a node's whole disk here
        self.machines = machines.Machines(self.lab, "job")

    def edit(self, **settings):
        text = (self.home / "slurm.env").read_text()
        for key, value in settings.items():
            text, n = re.subn(f"(?m)^(# )?{key.replace('_', '-')} = .*", f"{key.replace('_', '-')} = {value}", text)
            assert n == 1, key
        (self.home / "slurm.env").write_text(text)

    def shell(self, name, command):
        """The names `head` and `bob` are those of root and of a member on the head."""
        if name in ("head", "bob"):
            wait_for("the head runs", lambda: self.head.pid)
            done = subprocess.run(self.head.command(command, "root" if name == "head" else name), text=True,
                                  timeout=300, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT)
            return done.returncode, done.stdout
        if "/create.py" in command:  # it must find the host key of the lab's sshd
            shutil.copy(f"{self.lab.dir}/host1-sshd.pub", f"{self.sshd.dir}/etc/ssh/ssh_host_ed25519_key.pub")
            line = command.replace("/usr/share/violin/examples/slurm", str(EXAMPLE))
            command = "unshare --mount sh -c " + shlex.quote(f"mount --bind {self.sshd.dir}/etc/ssh /etc/ssh && {line}")
        return super().shell(name, command)

    def create(self):
        status, output = self.shell("host1", "/usr/share/violin/examples/slurm/create.py slurm.env")
        assert not status, output

    def set_up(self):
        """Does what the page's first commands do."""
        self.shell("host1", "violin owners enable")
        self.host.violin("image", "add", self.home / "debian.raw", "--name", "debian")
        self.create()

    @property
    def head(self):
        return self.machines.all["job-head"]

    def running(self):
        """Returns the hosts of the nodes that run and aren't parked, by name."""
        return {name: host for name, host in self.machines.running.items() if name != "job-head"}

    def reboot(self, name):
        """The guest reboots so fast that Violin doesn't notice it."""
        boots = self.machines.boots[name]
        self.machines.running[name].sim(f"load {name} dirty=0")
        wait_for(f"{name} has booted", lambda: self.machines.boots[name] > boots)

    def report(self):
        for machine in self.machines.all.values():
            if machine.is_head or machine.name == "job-1":
                machine.logs(20 if machine.is_head else 5)
        with contextlib.suppress(RuntimeError, KeyError):
            print(self.head.sh("timeout 5 squeue; timeout 5 sinfo -o '%N %T %E'", check=False))
            print(self.host.violin("queue").stdout)

    def close(self):
        if self.machines:
            self.machines.close()
            self.machines = None
        self.lab.close()


def build_mpi_program(path):
    source = r"""#include <mpi.h>
#include <stdio.h>

int main(void)
{
    int rank, size, sum;

    MPI_Init(NULL, NULL);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    MPI_Allreduce(&rank, &sum, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
    printf("rank %d of %d has the sum %d\n", rank, size, sum);
    return MPI_Finalize();
}
"""
    run("mpicc", "-x", "c", "-o", path, "-", input=source)
