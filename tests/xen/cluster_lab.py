"""cluster_lab.py: two simulated hosts make a cluster's guests, and QEMU boots Debian's cloud kernel with each guest's
disks, on its host's bridges.

The outside LAN has the user, DHCP, DNS and a mock mirror. What the guests print is in NAME.log beside the image."""
import os
import subprocess
import sys

import cloud_image

sys.path.append(os.path.join(cloud_image.ROOT, "tests", "net"))
from lab import Lab, run  # noqa: E402
from lans import Lan  # noqa: E402
from seeds import disk_file, read_seed  # noqa: E402
from sshd import SETTINGS, Sshd, make_key  # noqa: E402

PATIENCE = 3000
STATION, HEAD = "192.0.2.10", "192.0.2.77"
UNUSED = """ldconfig.service systemd-journal-catalog-update.service e2scrub_reap.service getty.target timers.target
modprobe@drm.service modprobe@efi_pstore.service modprobe@fuse.service user@1000.service""".split()
# systemd must give nothing up because this machine is slow. On a busy one, Linux may also mismeasure the TSC.
CMDLINE = (f"root=UUID={cloud_image.ROOT_UUID} ro console=ttyS0 mitigations=off cryptomgr.notests nowatchdog "
           f"no_timer_check systemd.service_watchdogs=0 systemd.default_timeout_start_sec={PATIENCE} "
           "tsc=reliable clocksource=hpet modprobe.blacklist=kvm_amd,powernow_k8 systemd.getty_auto=no "
           "systemd.ssh_auto=no " +
           " ".join("systemd.mask=" + unit for unit in UNUSED))


class ClusterLab(Lab):
    def __init__(self, image, mode):
        super().__init__(hosts=2, memory=4096, settings={"outside-bridge": "out0", "mode": mode, **SETTINGS})
        self.image, self.machines = image, {}
        self.campus, self.key = Lan(self, "campus", STATION), make_key(self, "user")
        for h in self.hosts:
            self.campus.bridge(h, "out0")
        self.form()
        self.sshd = Sshd(self.hosts[0])

    def serve_campus(self, mirror):
        """mirror: the folder that http://mirror.example.org has."""
        with open(self.dir + "/mirror.log", "w") as log:
            self.spawn(self.campus.ns, sys.executable, "-m", "http.server", "-d", mirror, "-b", STATION, "80",
                       stdout=subprocess.DEVNULL, stderr=log)
        self.spawn(self.campus.ns, "dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--pid-file",
                   "--no-resolv", "--no-hosts", "--no-ping", "--leasefile-ro", f"--dhcp-range={HEAD},{HEAD}",
                   "--local=/#/", f"--host-record=mirror.example.org,{STATION}",
                   f"--host-record=host1.example.org,{self.hosts[0].ip}")

    def boot(self, name):
        (host,), folder = self.where(name), os.path.dirname(self.image)
        disks = [disk_file(self, f"{name}-{vdev}") for vdev in ("xvda", "xvdb")]
        devices = [word for disk in disks for word in ("-drive", f"file={disk},format=raw,if=virtio,cache=unsafe")]

        cards = read_seed(disks[1])["network-config"]["config"]
        for card, bridge in zip(cards, (host.sim_guest(name)["bridge"], "out0")):
            tap = "tap" + card["mac_address"][-2:]
            run("ip", "-n", host.ns, "link", "del", tap, check=False)  # of an earlier boot
            run("ip", "-n", host.ns, "tuntap", "add", tap, "mode", "tap")
            run("ip", "-n", host.ns, "link", "set", tap, "master", bridge, "up")
            devices += ["-netdev", f"tap,id={tap},ifname={tap},script=no,downscript=no",
                        "-device", f"virtio-net-pci,netdev={tap},mac={card['mac_address']},romfile="]

        self.machines[name] = self.spawn(
            host.ns, "qemu-system-x86_64", "-accel", "tcg", "-m", "1024", "-nodefaults", "-display", "none",
            "-kernel", folder + "/system/vmlinuz", "-initrd", folder + "/system/initrd.img", "-append", CMDLINE,
            "-serial", f"file:{folder}/{name}.log", "-device", "virtio-rng-pci", *devices)

    def owner(self, *words):
        return self.sshd.ssh(self.key, *words, timeout=PATIENCE).stdout

    def head(self, command, **more):
        return run("ip", "netns", "exec", self.campus.ns, "ssh", "-F", "none", "-i", self.key, "-o", "BatchMode=yes",
                   "-o", f"UserKnownHostsFile={self.dir}/known", "-o", "StrictHostKeyChecking=accept-new",
                   "-o", "KexAlgorithms=curve25519-sha256", f"debian@{HEAD}", command, timeout=PATIENCE, **more).stdout
