#!/usr/bin/env python3
"""check_cloud.py [TEST…]: Debian's cloud image boots with the disks that Violin made, in plain QEMU.

A simulated host converts the image and writes the seeds. QEMU then boots these two disks of a guest, with a network
that reaches nothing but a port of loopback for ssh. What the guests print is in build/cloud/NAME.log."""
import contextlib
import os
import subprocess
import sys

import cloud_image
from xenlab import die_with_parent, free_port

sys.path.append(os.path.join(cloud_image.ROOT, "tests", "net"))
from harness import main, test  # noqa: E402
from lab import Lab, run, wait_for  # noqa: E402
from seeds import disk_file, read_seed  # noqa: E402

BOOT_SECONDS = 3600
# The guest's clock goes by its instructions, so that systemd gives nothing up because this machine is busy.
EMULATION = "-accel", "tcg", "-icount", "shift=1"
USER_DATA = "#cloud-config\nssh_genkeytypes: [ed25519]\nruncmd:\n- echo once >>/var/tmp/first-boots\n"

image = cloud_image.build()
lab = Lab(hosts=1, memory=4096)
host, = lab.hosts
key, user_data = lab.dir + "/id_ed25519", lab.dir + "/user.yaml"
lab.form()
run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
cloud_image.write(user_data, USER_DATA)
host.violin("image", "add", image, "--name", "debian", timeout=600)
host.violin("env", "create", "web", "--guests", "2", "--cloud", "debian:2G", "--ssh-key", key + ".pub",
            "--user-data", user_data, "--network", "10.9.0.0/24", "--gateway", "10.9.0.2", timeout=900)
host.violin("env", "stop", "web", timeout=120)


@contextlib.contextmanager
def booted(number, *options):
    """Gives a function that runs a command in the guest. Its host key must stay the same."""
    name, port = f"web-{number}", free_port()
    root, seed = disk_file(lab, name + "-xvda"), disk_file(lab, name + "-xvdb")
    mac = read_seed(seed)["network-config"]["config"][0]["mac_address"]
    qemu = subprocess.Popen(
        ["qemu-system-x86_64", *EMULATION, "-m", "1024", "-nodefaults", "-display", "none",
         "-serial", f"file:{os.path.dirname(image)}/{name}.log", "-device", "virtio-rng-pci",
         "-drive", f"file={root},format=raw,if=virtio,cache=unsafe", "-drive", f"file={seed},format=raw,if=virtio",
         "-netdev", f"user,id=n,restrict=on,net=10.9.0.0/24,hostfwd=tcp:127.0.0.1:{port}-10.9.0.{10 + number}:22",
         "-device", f"virtio-net-pci,netdev=n,mac={mac},romfile=", *options], preexec_fn=die_with_parent)

    def ssh(command, check=True):
        return run("ssh", "-F", "none", "-i", key, "-p", str(port), "-o", "BatchMode=yes", "-o", "ConnectTimeout=60",
                   "-o", f"UserKnownHostsFile={lab.dir}/{name}.known", "-o", f"HostKeyAlias={name}",
                   "-o", "StrictHostKeyChecking=accept-new", "debian@127.0.0.1", command, check=check,
                   timeout=BOOT_SECONDS).stdout.strip()

    try:
        wait_for(f"{name} lets the key in", lambda: ssh("echo in", check=False), BOOT_SECONDS, 5)
        assert ssh("sudo cloud-init status --wait").endswith("status: done")
        yield ssh
        ssh("sync")
    finally:
        qemu.terminate()
        qemu.wait()


def is_guest(ssh, number):
    assert ssh("hostname") == f"web-{number}"
    assert f" 10.9.0.{10 + number}/24" in ssh("ip -brief address show eth0")
    assert "via 10.9.0.2 " in ssh("ip route show default")
    assert "cloud-amd64" in ssh("uname -r")
    assert int(ssh("df --output=size -BM / | tr -cd 0-9")) > 1900, "its file system hasn't grown"
    assert ssh("systemctl is-enabled violin-report") == "enabled"
    assert ssh("cat /var/tmp/first-boots") == "once"


@test
def boots_by_bios():
    """ssh with the key finds the guest's name and address, its user data done, and the reporter installed"""
    with booted(1) as ssh:
        is_guest(ssh, 1)


@test
def begins_only_once():
    """on another machine with the same seed, cloud-init keeps the host key and doesn't run the user data again"""
    with booted(1, "-uuid", "0c10d000-0000-4000-8000-000000000002") as ssh:
        is_guest(ssh, 1)


@test
def boots_by_uefi():
    """the second guest boots by UEFI, with its own name and address"""
    with booted(2, "-bios", "/usr/share/ovmf/OVMF.fd") as ssh:
        ssh("test -d /sys/firmware/efi")
        is_guest(ssh, 2)


main()
