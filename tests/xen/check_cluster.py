#!/usr/bin/env python3
"""check_cluster.py: an owner runs MPI on a new cluster, and grows it. The guests are real: see cluster_lab.py."""
import datetime

import cloud_image
from cluster_lab import HEAD, PATIENCE, ClusterLab
from harness import main, test
from lab import wait_for
from lans import reaches
from sshd import read

USER_DATA = """#cloud-config
ssh_genkeytypes: [ed25519]
locale: false
manage_etc_hosts: true
runcmd:
- /usr/lib/apt/apt-helper -o Acquire::http::Proxy=DIRECT download-file http://mirror.example.org/Release /tmp/Release
"""
JOB = """#!/usr/bin/python3 -S
import ctypes, os
mpi, one, ranks = ctypes.CDLL("libmpi.so.40", ctypes.RTLD_GLOBAL), ctypes.c_int(1), ctypes.c_int()
mpi.MPI_Init(None, None)
mpi.MPI_Allreduce(ctypes.byref(one), ctypes.byref(ranks), 1, mpi.ompi_mpi_int, mpi.ompi_mpi_op_sum,
                  mpi.ompi_mpi_comm_world)
print(os.uname().nodename, "of", ranks.value, flush=True)
mpi.MPI_Finalize()
"""

image = cloud_image.build()
lab = ClusterLab(image, "observe")
host1, campus, key, machines = lab.hosts[0], lab.campus, lab.key, lab.machines
boot, owner, head = lab.boot, lab.owner, lab.head


def hostfile_has(nodes):
    names = [f"physics-{n + 1}" for n in range(nodes)]
    awaited = f"until [ $(wc -l </etc/violin/hosts) = {nodes} ]; do sleep 5; done; cat /etc/violin/hosts"
    hostfile = wait_for("the head lets the user in", lambda: head(awaited), PATIENCE, 15)
    assert hostfile == "".join(f"{name} slots=1\n" for name in names), hostfile
    return names


def job_runs_on(nodes):
    names = hostfile_has(nodes)
    head("cat >job && chmod +x job" + "".join(f" && scp job {name}:" for name in names), input=JOB)
    said = head("mpirun --hostfile /etc/violin/hosts ./job")
    assert sorted(said.splitlines()) == [f"{name} of {nodes}" for name in names], said


@test
def the_owner_finds_the_head():
    """after `env create` and `env grant`, `show` has the address that DHCP gave the head"""
    cloud_image.write(lab.dir + "/mirror/Release", "Suite: mock\n")
    lab.serve_campus(lab.dir + "/mirror")
    cloud_image.write(user_data := lab.dir + "/user.yaml", USER_DATA)
    host1.violin("image", "add", image, "--name", "debian", timeout=PATIENCE)
    host1.violin(*"env create physics --guests 2 --head --cloud debian:2G --type pvh --network 10.9.0.0/24".split(),
                 "--ssh-key", key + ".pub", "--user-data", user_data, timeout=PATIENCE)
    host1.violin("env", "grant", "physics", "--owner", "ada", "--ssh-key", key + ".pub", "--max-guests", "8",
                 "--until", str(datetime.date.today() + datetime.timedelta(180)))

    for name in "physics-head", "physics-1", "physics-2":
        boot(name)
    assert len({lab.where(name)[0] for name in machines}) == 2
    wait_for("the head's address is shown", lambda: HEAD in owner("show"), PATIENCE, 15)
    for words in ("env", "show", "physics"), ("guests", "--all"):
        assert HEAD in host1.violin(*words).stdout


@test
def mpi_runs_by_name():
    """the ranks on two nodes add up their numbers"""
    job_runs_on(2)


@test
def the_head_routes():
    """a node has reached the mirror by its name during its first boot; nobody reaches a node from outside"""
    said = head("ssh physics-1 'cat /tmp/Release; getent hosts physics-2 physics-head; uname -r'")
    assert said.split()[:-1] == ["Suite:", "mock", "10.9.0.12", "physics-2", "10.9.0.1", "physics-head"], said
    assert "cloud-amd64" in said
    assert [line.split()[0] for line in read(lab.dir + "/mirror.log").splitlines()] == [HEAD] * 3

    campus.ip("route", "add", "10.9.0.0/24", "via", HEAD)
    wait_for("the head answers", lambda: reaches(campus.ns, "10.9.0.1"))
    assert not any(reaches(campus.ns, "10.9.0.11") for _ in range(3))


@test
def a_third_node_joins_and_leaves():
    """by the owner's `resize`"""
    owner("resize", "3")
    boot("physics-3")
    job_runs_on(3)

    owner("resize", "2", "--yes")
    assert not lab.where("physics-3")
    machines["physics-3"].kill()
    hostfile_has(2)


with lab:
    main()
