"""save_lab.py: one real Xen host that saves guests, for check_save.py and bench_save.py.

Its clock counts an instruction as a nanosecond, so this machine's load changes no figure. RELEASE=13 takes Xen 4.20."""
import os
import re
import shutil
import subprocess

import facts
from facts import wait_for
from images import CMDLINE
from xenlab import DOM0_MEM, OBSERVE, TimedHost, XenLab

FILES = "/var/lib/violin-agent/saved"
IMAGES = "/var/lib/images"
# Functions for dom0's shell. They start few programs, since that would count as time.
SHELL = r"""
now() { read -r time _ </proc/uptime; echo "TIME $time"; }
says() {
    exec 9<> <(:)
    for ((n = 0; n < 15000; n++)); do
        for log in /var/log/xen/console/guest-$1*.log; do
            read -r -d '' said <$log
            [[ $said == *$2* ]] && return
        done
        read -r -t 0.02 -u 9
    done
    return 1
}
answers() {
    local mark=$RANDOM$RANDOM
    echo "echo $mark''-is-here" >$(xenstore-read /local/domain/$(xl domid $1)/console/tty)
    says $1 $mark-is-here
}
"""


class Host(TimedHost):
    threads = "single"
    guests_mib = 512
    settings = OBSERVE

    @property
    def memory(self):
        return DOM0_MEM + self.guests_mib + 256

    def make_disk(self):
        with open(self.disk, "wb") as f:
            f.truncate((2 * self.guests_mib + 1024) << 20)
        subprocess.run(["/sbin/mkfs.ext4", "-q", "-F", "-E", "lazy_itable_init=0", self.disk], check=True)

    def boot(self, *options):
        super().boot("-icount", "shift=0", *options)

    def begin(self, *files):
        """Boots the host, and makes it a domain of its own. It gets these files of /mnt as images."""
        shutil.copy(self.lab.images.path("vmlinux"), self.lab.images.share)  # which dom0 needn't unpack
        self.boot()
        self.wait_ready(900)
        self.sh(f"mkdir {IMAGES}; for file in {' '.join(files)}; do cp /mnt/$file {IMAGES}; done")
        self.configure([IMAGES])
        facts.found(self)

    def make_node(self, env, mib, ramdisk="domu.cpio", words="", options=""):
        """Makes an environment with the one guest ENV-1, and waits until that has booted."""
        self.violin(f"env create {env} --guests 1 --vcpus 1 --kernel vmlinux --ramdisk {ramdisk} --memory {mib} "
                    f"--max-memory {mib} --append '{CMDLINE} {words}' {options}")
        self.await_boot(env + "-1")

    def await_boot(self, guest):
        wait_for(f"{guest} has booted", lambda: "DOMU-UP" in self.guest_log(guest), 900)

    def await_line(self, guest, line, pattern):
        """Types the line, and returns the match of the pattern in what the guest says after it."""
        mark = os.urandom(4).hex()
        self.type(guest, f"echo {mark}''-from; {line}")
        return wait_for(f"{guest}: {line}", lambda: re.search(
            rf"{mark}-from\s.*?{pattern}", self.guest_log(guest), re.S), 900)

    def seconds(self, script):
        """Returns how long the script takes on the host's clock."""
        said = self.sh(f"{SHELL}\nnow; {{ {script}; }} || exit 1; now", timeout=3600)
        began, ended = map(float, re.findall(r"^TIME (\S+)", said, re.M))
        return round(ended - began, 2)

    def saved_mib(self):
        return int(self.sh(f"du -sk {FILES}").split()[0]) // 1024


class Lab(XenLab):
    Host = Host

    def __init__(self, program, name, calm=True):
        release = int(os.environ.get("RELEASE", 12))
        super().__init__(program, [release], f"{name}-{release}", calm)
