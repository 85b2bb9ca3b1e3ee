#!/usr/bin/env python3
"""check_slurm_guests.py: deploy/examples/slurm as slurm.md shows it, with real guests: see cluster_lab.py.

The guests install Slurm and NFS from the mock mirror. The compiler and the libraries are in the image already, since
emulation would take long for them."""
import glob
import hashlib
import os
import pathlib
import re
import shlex
import shutil
import signal

import cloud_image
from cluster_lab import HEAD, PATIENCE, ClusterLab
import logins
from harness import main, test
from lab import ROOT, run, wait_for
from site_owners import places
from sshd import read

IN_IMAGE = "gcc libopenmpi-dev libpmix-dev slurm-wlm-basic-plugins".split()
IN_MIRROR = """munge slurmctld slurmd slurm-client slurmdbd mariadb-server libnss-extrausers nfs-kernel-server
nfs-common""".split()
SIZES = {"guests": 2, "vcpus": 1, "memory": 1024, "head-memory": 1024, "cloud": '"debian:3G"'}
NODES = ["job-1", "job-2"]
PROGRAM = r"""#include <mpi.h>
#include <stdio.h>

int main(void)
{
    char name[MPI_MAX_PROCESSOR_NAME];
    int rank, length, own, sum;

    MPI_Init(NULL, NULL);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Get_processor_name(name, &length);
    own = 20 + 2 * rank;
    MPI_Allreduce(&own, &sum, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
    printf("%s is rank %d, and the sum is %d\n", name, rank, sum);
    return MPI_Finalize();
}
"""


def make_mirror(root):
    """Downloads what the image lacks, and makes the mock mirror its only source."""
    mirror = os.path.join(os.path.dirname(root), "mirror")
    if os.path.exists(mirror + "/Packages"):
        return

    os.makedirs(mirror + "/partial", exist_ok=True)
    apt = ("apt-get", "-qy", f"-oDir={root}", f"-oDir::State::status={root}/var/lib/dpkg/status",
           f"-oDir::Cache::archives={mirror}", "-oAPT::Sandbox::User=root")
    run(*apt, "update", timeout=PATIENCE)
    run(*apt, "install", "--download-only", "--no-install-recommends", *IN_MIRROR, timeout=PATIENCE)

    index = ""
    for n, deb in enumerate(sorted(glob.glob(mirror + "/*.deb"))):
        os.rename(deb, deb := f"{mirror}/{n}.deb")
        with open(deb, "rb") as f:
            digest = hashlib.sha256(f.read()).hexdigest()
        index += run("dpkg-deb", "-f", deb).stdout
        index += f"Filename: ./{n}.deb\nSize: {os.path.getsize(deb)}\nSHA256: {digest}\n\n"

    shutil.rmtree(root + "/var/lib/apt/lists")
    cloud_image.write(root + "/etc/apt/sources.list", "deb [trusted=yes] http://mirror.example.org/ ./\n")
    # As in Debian's own images.
    cloud_image.write(root + "/etc/cloud/cloud.cfg.d/01_debian_cloud.cfg",
                      "apt_preserve_sources_list: true\nmanage_etc_hosts: true\n")
    # These only save time.
    cloud_image.write(root + "/etc/cloud/cloud.cfg.d/90_fast.cfg", "ssh_genkeytypes: [ed25519]\nlocale: false\n")
    cloud_image.write(mirror + "/Packages", index)


image = cloud_image.build("cloud-slurm", IN_IMAGE, make_mirror)
lab = ClusterLab(image, "auto")
host1 = lab.hosts[0]


def create():
    """create.py must find this lab's program, and the host key of its sshd."""
    text = read(ROOT + "/deploy/examples/slurm/slurm.env")
    for key, value in SIZES.items():
        text, n = re.subn(f"(?m)^{key} = .*", f"{key} = {value}", text)
        assert n == 1, key
    cloud_image.write(lab.dir + "/slurm.env", text)
    shutil.copy(lab.key + ".pub", lab.dir + "/ada.pub")
    shutil.copy(lab.dir + "/host1-sshd.pub", lab.sshd.dir + "/etc/ssh/ssh_host_ed25519_key.pub")

    logins.install(lab, login := pathlib.Path(lab.dir, "login"))
    line = f"mount --bind {lab.sshd.dir}/etc/ssh /etc/ssh && {ROOT}/deploy/examples/slurm/create.py {lab.dir}/slurm.env"
    run(login, "host1", "unshare --mount sh -c " + shlex.quote(line), timeout=PATIENCE)


def route_ssh_to_host1():
    """The outside LAN's router passes one port from the head to the hosts' network."""
    campus = lab.campus
    campus.ip("link", "add", "hosts", "up", "type", "veth", "peer", "name", "router", "netns", lab.under)
    campus.ip("addr", "add", "10.77.0.254/24", "dev", "hosts")
    run("ip", "-n", lab.under, "link", "set", "router", "master", "br0", "up")
    run("ip", "netns", "exec", campus.ns, "nft", "-f", "-", input=f"""table ip router {{
        chain passes {{
            type filter hook forward priority 0; policy drop
            ct state established accept
            ip saddr {HEAD} ip daddr {host1.ip} tcp dport 22 accept
        }}
        chain hides {{ type nat hook postrouting priority 100; oifname hosts masquerade; }}
    }}""")
    run("ip", "netns", "exec", campus.ns, "sysctl", "-qw", "net.ipv4.ip_forward=1")


def follow_guests():
    """A machine runs while its simulated guest does, and stands still while that is saved."""
    at = places(lab, "job")
    for name in sorted(at.keys() - lab.machines.keys()):
        lab.boot(name)
    for name, machine in lab.machines.items():
        assert machine.poll() is None, name
        machine.send_signal(signal.SIGCONT if name in at else signal.SIGSTOP)


def until(what, condition):
    return wait_for(what, lambda: follow_guests() or condition(), PATIENCE, 5)


def nodes_are_saved():
    return sorted(lab.machines) == NODES + ["job-head"] and list(places(lab, "job")) == ["job-head"]


@test
def the_head_makes_its_nodes_and_saves_them():
    lab.serve_campus(os.path.dirname(image) + "/mirror")
    route_ssh_to_host1()
    host1.violin("image", "add", image, "--name", "debian", timeout=PATIENCE)
    create()

    until("both nodes are saved", nodes_are_saved)
    assert HEAD in lab.owner("show")
    assert lab.head("sinfo -h -p batch -o '%N %t'") == "job-[1-2] idle\n"


@test
def srun_runs_mpi_from_the_shared_home():
    lab.head("cat >sum.c && mpicc -o sum sum.c && printf '#!/bin/sh\\nsrun ./sum\\n' >job.sh && "
             "sbatch -N 2 --time 30 job.sh", input=PROGRAM)
    until("the nodes run", lambda: len(places(lab, "job")) == 3)
    assert [job["run_time_s"] for job in host1.json("queue")["jobs"]] == [1800]

    until("both nodes are saved", nodes_are_saved)
    said = lab.head("cat slurm-1.out")
    print(said, end="")
    assert sorted(said.splitlines()) == [f"{name} is rank {n}, and the sum is 42" for n, name in enumerate(NODES)]
    assert lab.head("sacct -nPX -o State") == "COMPLETED\n" and not lab.head("sinfo -h -R")


with lab:
    main()
