#!/usr/bin/env python3
"""check_cloud.py [TEST…]: Debian's cloud image boots with the disks that Violin made, in plain QEMU.

A simulated host converts the image and writes the seeds. QEMU then boots these two disks of a guest, with a network
that reaches nothing but a port of loopback for ssh, or a DHCP server in a namespace. What the guests print is in
build/cloud/NAME.log."""
import contextlib
import os
import shlex
import subprocess
import sys

import cloud_image
from xenlab import die_with_parent, free_port

sys.path.append(os.path.join(cloud_image.ROOT, "tests", "net"))
from harness import main, needs, test  # noqa: E402
from lab import Lab, run, wait_for  # noqa: E402
from seeds import disk_file, first_interface, read_seed  # noqa: E402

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
host.violin("env", "create", "web", "--guests", "2", "--type", "hvm", "--cloud", "debian:2G", "--ssh-key", key + ".pub",
            "--user-data", user_data, "--network", "10.9.0.0/24", "--gateway", "10.9.0.2", timeout=900)
host.violin("env", "stop", "web", timeout=120)


@contextlib.contextmanager
def running(name, netdev, ssh_options, qemu_options=(), prefix=()):
    """Gives a function that runs a command in the guest. Its host key must stay the same.

    ssh_options() tells ssh where the guest is. prefix comes before the commands of QEMU and ssh."""
    root, seed = disk_file(lab, name + "-xvda"), disk_file(lab, name + "-xvdb")
    qemu = subprocess.Popen(
        [*prefix, "qemu-system-x86_64", *EMULATION, "-m", "1024", "-nodefaults", "-display", "none",
         "-serial", f"file:{os.path.dirname(image)}/{name}.log", "-device", "virtio-rng-pci",
         "-drive", f"file={root},format=raw,if=virtio,cache=unsafe", "-drive", f"file={seed},format=raw,if=virtio",
         "-netdev", netdev, "-device", f"virtio-net-pci,netdev=n,mac={mac_of(name)},romfile=", *qemu_options],
        preexec_fn=die_with_parent)

    def ssh(command, check=True):
        return run(*prefix, "ssh", "-F", "none", "-i", key, "-o", "BatchMode=yes", "-o", "ConnectTimeout=60",
                   "-o", f"UserKnownHostsFile={lab.dir}/{name}.known", "-o", f"HostKeyAlias={name}",
                   "-o", "StrictHostKeyChecking=accept-new", "-l", "debian", *ssh_options(), command, check=check,
                   timeout=BOOT_SECONDS).stdout.strip()

    try:
        wait_for(f"{name} lets the key in", lambda: ssh("echo in", check=False), BOOT_SECONDS, 5)
        assert ssh("sudo cloud-init status --wait").endswith("status: done")
        yield ssh
        ssh("sync")
    finally:
        qemu.terminate()
        qemu.wait()


def mac_of(name):
    return first_interface(read_seed(disk_file(lab, name + "-xvdb")))[0]


def booted(number, *options):
    port = free_port()
    netdev = f"user,id=n,restrict=on,net=10.9.0.0/24,hostfwd=tcp:127.0.0.1:{port}-10.9.0.{10 + number}:22"
    return running(f"web-{number}", netdev, lambda: ("-p", port, "127.0.0.1"), options)


def is_guest(ssh, number):
    assert ssh("hostname") == f"web-{number}"
    assert f" 10.9.0.{10 + number}/24" in ssh("ip -brief address show eth0")
    assert "via 10.9.0.2 " in ssh("ip route show default")
    assert "cloud-amd64" in ssh("uname -r")
    assert int(ssh("df --output=size -BM / | tr -cd 0-9")) > 1900, "its file system hasn't grown"
    assert ssh("systemctl is-enabled violin-report violin-freeze").split() == ["enabled"] * 2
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


# ---- clones ----

# The operator changes what the image's defaults, the user data and the vendor data have set up.
CHANGES = """sed -i /leaver/d /home/debian/.ssh/authorized_keys /root/.ssh/authorized_keys
sed -i /^intern/d /etc/sudoers.d/90-cloud-init-users
userdel --remove visitor
echo debian:correct-horse | chpasswd
sed -i 's/^PasswordAuthentication yes/PasswordAuthentication no/' /etc/ssh/sshd_config.d/50-cloud-init.conf
echo edited >/etc/motd
echo '10.9.1.7 printer' >>/etc/hosts
ln -sf /usr/share/zoneinfo/Etc/UTC /etc/localtime
systemctl disable --now violin-report"""
MAIL_DATA = """#cloud-config
hostname: mail
ssh_genkeytypes: [ed25519]
ssh_pwauth: true
timezone: Europe/Berlin
users: [default, {name: intern, sudo: "ALL=(ALL) NOPASSWD:ALL"}, {name: visitor}]
write_files: [{path: /etc/motd, content: "Grüße"}]
runcmd: ["echo once >>/var/tmp/first-boots"]
bootcmd: ["echo boot >>/var/tmp/boots"]
"""
LIST_FILES = """find /etc /home /root /usr/local /var/tmp/first-boots -type f -exec md5sum {} + \
    -o -type l -printf '%l  %p\\n'"""
IDENTITY = {"/etc/hostname", "/etc/machine-id", "/etc/netplan/50-cloud-init.yaml", "/etc/ssh/ssh_host_ed25519_key",
            "/etc/ssh/ssh_host_ed25519_key.pub"}
lan, leases, dhcp_log = lab.prefix + "lan", lab.dir + "/leases", lab.dir + "/dhcp.log"


def start_lan():
    run("ip", "netns", "add", lan)
    lab.namespaces.append(lan)
    for words in "tuntap add tap0 mode tap", "address add 10.9.1.1/24 dev tap0", "link set tap0 up":
        run("ip", "-n", lan, *words.split())
    lab.spawn(lan, "dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--pid-file=", "--user=root", "--port=0",
              "--dhcp-range=10.9.1.100,10.9.1.199,12h", "--dhcp-option=option:router", "--no-ping",
              "--dhcp-leasefile=" + leases, "--log-facility=" + dhcp_log)


def leased():
    """The address for each MAC address."""
    with open(leases) as f:
        return {mac: address for _, mac, address, *_ in map(str.split, f)}


def on_lan(name):
    mac = mac_of(name)
    return running(name, "tap,id=n,ifname=tap0,script=no,downscript=no", lambda: (leased()[mac],),
                   prefix=("ip", "netns", "exec", lan))


def as_root(ssh, script):
    return ssh("sudo sh -ec " + shlex.quote(script))


def files_of(ssh):
    """A checksum for each file, and the target of each link."""
    return {path: content for content, path in (line.split("  ", 1) for line in as_root(ssh, LIST_FILES).splitlines())}


@test
@needs()
def a_clone_stays_as_its_original_was_left():
    """only its name, machine id, host key and network differ, and DHCP never offers it the original's address"""
    start_lan()
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "leaver", "-f", lab.dir + "/leaver")
    cloud_image.write(lab.dir + "/keys", run("cat", key + ".pub", lab.dir + "/leaver.pub").stdout)
    cloud_image.write(lab.dir + "/mail.yaml", MAIL_DATA)
    host.violin("env", "create", "office")
    host.violin("guest", "create", "mail", "--cloud", "debian:2G", "--memory", "512", "--env", "office",
                "--type", "hvm",
                "--ssh-key", lab.dir + "/keys", "--user-data", lab.dir + "/mail.yaml", timeout=900)
    host.violin("guest", "stop", "mail", timeout=120)
    host.violin("guest", "clone", "mail", "early", "--env", "office", timeout=900)

    with on_lan("mail") as ssh:
        assert "leaver" in ssh("cat .ssh/authorized_keys")
        as_root(ssh, CHANGES)
        before = files_of(ssh)
    host.violin("guest", "clone", "mail", "template", "--env", "office", timeout=900)
    host.violin("guest", "clone", "template", "mail-test", "--env", "office", timeout=900)

    with on_lan("mail-test") as ssh:
        after = files_of(ssh)
        changed = {path for path in before.keys() | after.keys() if before.get(path) != after.get(path)}
        assert changed == IDENTITY, changed ^ IDENTITY
        assert ssh("hostname") == "mail-test"
        assert ssh("cat /var/tmp/boots").split() == ["boot"] * 2
        assert ssh("systemctl is-system-running --wait") == "running"
        as_root(ssh, "logger in-the-clone; journalctl --sync; journalctl --boot --grep in-the-clone")

    original, clone = leased()[mac_of("mail")], leased()[mac_of("mail-test")]
    with open(dhcp_log) as f:
        offered = {line.split()[-2] for line in f if "DHCPOFFER" in line and mac_of("mail-test") in line}
    assert offered == {clone} and clone != original


@test
@needs(a_clone_stays_as_its_original_was_left)
def a_clone_from_before_the_first_boot_is_set_up():
    """it gets the keys, the user data and the agent, under its own name"""
    with on_lan("early") as ssh:
        assert ssh("hostname") == "early"
        assert ssh("cat /etc/motd") == "Grüße"
        assert ssh("cat /var/tmp/first-boots") == "once"
        assert ssh("systemctl is-enabled violin-report violin-freeze").split() == ["enabled"] * 2


main()
