"""Runs a script of this tree on Debian's kernel in QEMU, whose clock counts each instruction as a nanosecond.

The machine has one CPU and no network interface. It sees /usr and the tree, and can write only to build/bench."""
import os
import re
import shlex
import subprocess
import tempfile

from report import ROOT

RESULTS = f"{ROOT}/build/bench"
SHARES = ["/usr", ROOT, RESULTS]
MODULES = "virtio_pci 9pnet_virtio 9p tun veth bridge aesni-intel crc32c_generic nf_tables".split()
SUCCESS = "the script has succeeded"
CMDLINE = "console=ttyS0 loglevel=0 panic=-1 mitigations=off audit=0 random.trust_cpu=1 nokaslr cryptomgr.notests"
# With ERMS the kernel copies by `rep movsb`, which would count as an instruction for each byte.
QEMU = """qemu-system-x86_64 -accel tcg -cpu max,erms=off,la57=off -icount shift=0,sleep=off -m 1536
          -nodefaults -display none -no-reboot -serial stdio""".split()
SKELETON = """mkdir proc sys dev tmp run etc var modules
ln -s ../run var/run
for d in bin sbin lib lib64; do ln -s usr/$d .; done
cp -a /etc/passwd /etc/group /etc/ld.so.cache /etc/alternatives etc"""
INIT = """#!/busybox sh
b=/busybox
$b mount -t proc proc /proc; $b mount -t sysfs sysfs /sys; $b mount -t devtmpfs dev /dev
$b mount -t debugfs none /sys/kernel/debug
for m in /modules/*; do $b insmod $m; done
$b chmod 1777 /tmp; $b chmod 755 /; $b chmod 666 /dev/net/tun
$b ip link set lo up
# Each task runs until it sleeps, as if it had a CPU of its own. Otherwise wake-ups would be missed.
echo NO_WAKEUP_PREEMPTION > /sys/kernel/debug/sched/features
{mounts}
{command} && echo {success}
$b poweroff -f
"""


def sh(lines: str, cwd: str | None = None) -> str:
    return subprocess.run(["sh", "-ec", lines], check=True, text=True, stdout=subprocess.PIPE, cwd=cwd).stdout


def unpack(packages: list[str]) -> tuple[str, str]:
    """Unpacks the kernel and these packages once, without installing them. Returns where, and the kernel's version."""
    version = re.findall(r"Depends: linux-image-(\S+)", sh("apt-cache depends linux-image-amd64"))[0]
    root = f"{ROOT}/build/counting/{version}"
    if not os.path.exists(f"{root}/lib/modules/{version}/modules.dep"):
        os.makedirs(root, exist_ok=True)
        sh(f"""apt-get -q -o APT::Sandbox::User=root download linux-image-{version} busybox-static {' '.join(packages)}
               for deb in *.deb; do dpkg-deb -x $deb .; rm $deb; done
               for d in bin lib; do [ -e $d ] || ln -s usr/$d .; done
               depmod -b . {version}""", root)
    return root, version


def mount(number: int, path: str) -> str:
    cache = "" if path == RESULTS else ",cache=loose"
    return f"$b mkdir -p {path}; $b mount -t 9p -o trans=virtio,msize=512000{cache} share{number} {path}"


def make_initrd(folder: str, root: str, version: str, modules: list[str], command: list[str]) -> str:
    files = f"{folder}/files"
    os.mkdir(files)
    sh(f"{SKELETON}\ncp {root}/bin/busybox .", files)

    needed = sh(f"modprobe -d {root} -S {version} -a --show-depends {' '.join(MODULES + modules)}")
    for number, path in enumerate(dict.fromkeys(re.findall(r"insmod (\S+)", needed))):
        sh(f"xzcat -f {path} > modules/{number:02}-{os.path.basename(path).removesuffix('.xz')}", files)

    mounts = "\n".join(mount(number, path) for number, path in enumerate(SHARES))
    with open(f"{files}/init", "w") as f:
        f.write(INIT.format(mounts=mounts, command=shlex.join(command), success=SUCCESS))
    sh("chmod +x init; find . | cpio --quiet -o -H newc > ../initrd", files)
    return f"{folder}/initrd"


def run(script: list[str], env: dict[str, str], modules: list[str], packages: list[str]) -> bool:
    """Shows what the script prints, and returns whether it has succeeded."""
    root, version = unpack(packages)
    env = {**env, "PATH": f"/usr/sbin:/usr/bin:{root}/usr/bin"}
    command = ["env", *(f"{k}={v}" for k, v in env.items()), "/usr/bin/python3", "-u", "-B", *script]
    os.makedirs(RESULTS, exist_ok=True)

    with tempfile.TemporaryDirectory() as folder:
        qemu = [*QEMU, "-kernel", f"{root}/boot/vmlinuz-{version}", "-append", CMDLINE,
                "-initrd", make_initrd(folder, root, version, modules, command)]
        for number, path in enumerate(SHARES):
            readonly = "off" if path == RESULTS else "on"
            qemu += ["-virtfs", f"local,path={path},mount_tag=share{number},security_model=none,readonly={readonly}"]

        with subprocess.Popen(qemu, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, errors="replace") as machine:
            succeeded = False
            for line in machine.stdout:
                if SUCCESS in line:
                    succeeded = True
                else:
                    print(line.rstrip(), flush=True)
    return succeeded
