"""A further disk of the guest, which a case may unmount, cover and stall."""
import contextlib
import os
import subprocess
import sys
from pathlib import Path

from guest_kernel import sh, state_of, wait_for

FEATURES_AT, NEEDS_RECOVERY = 1024 + 0x60, 4  # `s_feature_incompat` in the superblock


class Disk:
    """It has ext4, and is mounted at `path`. All its mounts are in `home`, which is a tmpfs of its own."""

    def __init__(self, name):
        self.name, self.node, self.home = name, f"/dev/mapper/{name}", f"/run/{name}"
        self.image, self.path = f"/run/{name}.img", f"{self.home}/parent/disk"
        self.writers = []
        sh(f"truncate -s 4M {self.image} && mkfs.ext4 -q {self.image}")
        self.loop = sh(f"losetup -f --show {self.image}").strip()
        sh(f"""set -e; dmsetup create {name} --table '0 8192 linear {self.loop} 0'; dmsetup mknodes
           mkdir {self.home}; mount -t tmpfs home {self.home}""")
        self.mount()

    def mount(self):
        sh(f"mkdir -p {self.path} && mount {self.node} {self.path}")

    def unmount_all(self):
        sh(f"umount --lazy {self.home} && mount -t tmpfs home {self.home}")

    def is_in_use(self):
        """Linux keeps a frozen file system on its disk, even without a mount."""
        return sh(f"dmsetup info -c --noheadings -o open {self.name}").strip() != "0"

    def is_clean(self):
        """ext4 needs no replay only while it is frozen or unmounted."""
        with open(self.image, "rb") as image:
            return not os.pread(image.fileno(), 1, FEATURES_AT)[0] & NEEDS_RECOVERY

    def is_frozen(self):
        return self.is_clean() and self.is_in_use()

    def takes_writes(self):
        writer = subprocess.Popen(["touch", f"{self.path}/sign"])
        self.writers.append(writer)
        wait_for(f"{self.name} is written", lambda: writer.poll() == 0)

    @contextlib.contextmanager
    def stalled(self):
        """All I/O waits, and so does a thaw, which writes the superblock."""
        sh(f"dmsetup suspend --nolockfs {self.name}")
        try:
            yield
        finally:
            sh(f"dmsetup resume {self.name}")

    @contextlib.contextmanager
    def in_endless_write(self):
        """A freeze waits for a write that has begun, and this one waits for an empty pipe."""
        file = Path(self.path, "endless")
        file.unlink(missing_ok=True)
        code = f"import os; os.splice(0, os.open('{file}', os.O_WRONLY | os.O_CREAT), 1)"
        with subprocess.Popen([sys.executable, "-c", code], stdin=subprocess.PIPE) as writer:
            wait_for("the write has begun", lambda: file.exists() and state_of(writer.pid) == "S")
            yield

    def __enter__(self):
        return self

    def __exit__(self, *error):
        self.unmount_all()
        self.mount()
        subprocess.run(["fsfreeze", "--unfreeze", self.path], stderr=subprocess.DEVNULL)  # if the case has failed
        for writer in self.writers:
            writer.wait()
        sh(f"umount --lazy {self.home}; rmdir {self.home}")
        wait_for(f"{self.name} is free", lambda: not self.is_in_use())
        sh(f"set -e; dmsetup remove {self.name}; dmsetup mknodes; losetup -d {self.loop}; rm {self.image}")
