#!/usr/bin/env python3
"""check_cluster.py: an owner runs MPI on a new cluster, and grows it.

Two simulated hosts make the guests. QEMU boots Debian's cloud kernel with each guest's disks, on its host's bridges.
The outside LAN has the user, DHCP, DNS and a mock mirror. What the guests print is in build/cloud/NAME.log."""
import datetime
import os
import subprocess
import sys

import cloud_image

sys.path.append(os.path.join(cloud_image.ROOT, "tests", "net"))
from harness import main, test  # noqa: E402
from lab import Lab, run, wait_for  # noqa: E402
from lans import Lan, reaches  # noqa: E402
from seeds import disk_file, read_seed  # noqa: E402
from sshd import SETTINGS, Sshd, make_key, read  # noqa: E402

PATIENCE = 3000
STATION, HEAD = "192.0.2.10", "192.0.2.77"
UNUSED = """ldconfig.service systemd-journal-catalog-update.service e2scrub_reap.service getty.target timers.target
modprobe@drm.service modprobe@efi_pstore.service modprobe@fuse.service user@1000.service""".split()
# systemd must give nothing up because this machine is slow.
CMDLINE = (f"root=UUID={cloud_image.ROOT_UUID} ro console=ttyS0 mitigations=off cryptomgr.notests nowatchdog "
           f"no_timer_check systemd.service_watchdogs=0 systemd.default_timeout_start_sec={PATIENCE} "
           "tsc=reliable modprobe.blacklist=kvm_amd,powernow_k8 systemd.getty_auto=no systemd.ssh_auto=no " +
           " ".join("systemd.mask=" + unit for unit in UNUSED))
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
lab = Lab(hosts=2, memory=4096, settings={"outside-bridge": "out0", "mode": "observe", **SETTINGS})
host1 = lab.hosts[0]
campus, key = Lan(lab, "campus", STATION), make_key(lab, "user")
for h in lab.hosts:
    campus.bridge(h, "out0")
lab.form()
sshd = Sshd(host1)
machines = {}


def serve_campus():
    cloud_image.write(lab.dir + "/mirror/Release", "Suite: mock\n")
    with open(lab.dir + "/mirror.log", "w") as log:
        lab.spawn(campus.ns, sys.executable, "-m", "http.server", "-d", lab.dir + "/mirror", "-b", STATION, "80",
                  stdout=subprocess.DEVNULL, stderr=log)
    lab.spawn(campus.ns, "dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--pid-file", "--no-resolv",
              "--no-hosts", "--no-ping", "--leasefile-ro", f"--dhcp-range={HEAD},{HEAD}", "--local=/#/",
              f"--host-record=mirror.example.org,{STATION}")


def boot(name):
    (host,), folder = lab.where(name), os.path.dirname(image)
    disks = [disk_file(lab, f"{name}-{vdev}") for vdev in ("xvda", "xvdb")]
    devices = [word for disk in disks for word in ("-drive", f"file={disk},format=raw,if=virtio,cache=unsafe")]

    for card, bridge in zip(read_seed(disks[1])["network-config"]["config"], (host.sim_guest(name)["bridge"], "out0")):
        tap = "tap" + card["mac_address"][-2:]
        run("ip", "-n", host.ns, "tuntap", "add", tap, "mode", "tap")
        run("ip", "-n", host.ns, "link", "set", tap, "master", bridge, "up")
        devices += ["-netdev", f"tap,id={tap},ifname={tap},script=no,downscript=no",
                    "-device", f"virtio-net-pci,netdev={tap},mac={card['mac_address']},romfile="]

    machines[name] = lab.spawn(
        host.ns, "qemu-system-x86_64", "-accel", "tcg", "-m", "1024", "-nodefaults", "-display", "none",
        "-kernel", folder + "/system/vmlinuz", "-initrd", folder + "/system/initrd.img", "-append", CMDLINE,
        "-serial", f"file:{folder}/{name}.log", "-device", "virtio-rng-pci", *devices)


def owner(*words):
    return sshd.ssh(key, *words, timeout=PATIENCE).stdout


def head(command, **more):
    return run("ip", "netns", "exec", campus.ns, "ssh", "-F", "none", "-i", key, "-o", "BatchMode=yes",
               "-o", f"UserKnownHostsFile={lab.dir}/known", "-o", "StrictHostKeyChecking=accept-new",
               "-o", "KexAlgorithms=curve25519-sha256", f"debian@{HEAD}", command, timeout=PATIENCE, **more).stdout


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
    serve_campus()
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
