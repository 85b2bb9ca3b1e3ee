"""Debian's user-mode Linux: a real kernel with device mapper, loop and nbd that starts in a second.

Its package is unpacked below the build folder, not installed. The kernel sees this machine's files read-only, and has
no network."""
import contextlib
import glob
import os
import shutil
import signal
import subprocess
import tempfile
import threading

MODULES = "dm-mod dm-mirror dm-delay dm-snapshot loop nbd"
# The kernel is many processes. They all end with their namespace, and that with the test.
ENDS_WITH_US = ["setpriv", "--pdeathsig", "KILL", "unshare", "--pid", "--fork", "--kill-child"]
INIT = """#!/bin/sh
export PATH=/usr/sbin:/usr/bin:/sbin:/bin
mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t tmpfs run /run
mkdir -p /run/kernel/lib; ln -s {root}/usr/lib/uml/modules /run/kernel/lib/modules
modprobe -d /run/kernel -a {modules}
{script}
echo o >/proc/sysrq-trigger; sleep 60
"""


def unpack(folder, packages):
    """Returns the folder in which these packages of this machine's Debian are unpacked."""
    root = os.path.join(folder, "-".join(packages))
    if os.path.exists(root):
        return root
    os.makedirs(folder, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=folder) as work:
        download = ["apt-get", "download", "-qq", "-o", "APT::Sandbox::User=root", *packages]
        if subprocess.run(download, cwd=work).returncode:
            subprocess.run(["apt-get", "update", "-qq"], check=True)
            subprocess.run(download, cwd=work, check=True)
        for deb in glob.glob(work + "/*.deb"):
            subprocess.run(["dpkg-deb", "-x", deb, work + "/root"], check=True)
        try:
            os.rename(work + "/root", root)
        except OSError:
            if not os.path.exists(root):  # another check may have been faster
                raise
    return root


def xstate_library(root):
    """Builds uml_xstate.c once, beside the kernel."""
    source = os.path.join(os.path.dirname(os.path.abspath(__file__)), "uml_xstate.c")
    library = os.path.abspath(root + "/uml_xstate.so")
    if not os.path.exists(library) or os.path.getmtime(library) < os.path.getmtime(source):
        with tempfile.TemporaryDirectory(dir=root) as work:  # other checks may be building it, too
            subprocess.run(["cc", "-O2", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", work + "/new", source], check=True)
            os.rename(work + "/new", library)
    return library


def lines_until(kernel, seconds, is_last):
    """A process whose I/O the kernel holds never ends, so the kernel is ended from outside."""
    def end():
        with contextlib.suppress(ProcessLookupError):
            os.killpg(kernel.pid, signal.SIGKILL)

    late, lines = threading.Timer(seconds, end), []
    late.start()
    try:
        for line in kernel.stdout:
            lines.append(line.rstrip())
            if is_last(lines[-1]):
                break
    finally:
        late.cancel()
        end()
    return lines


def in_memory_or(folder):
    """/dev/shm is faster, but may be too small in a container."""
    return "/dev/shm" if shutil.disk_usage("/dev/shm").free > 2 << 30 else folder


def run(root, script, seconds, cpu=0, is_last=lambda line: False):
    """Runs a shell script in a kernel of its own, and returns the lines of its console."""
    with tempfile.TemporaryDirectory(dir=os.path.dirname(root)) as work:
        with open(work + "/init", "w") as f:
            f.write(INIT.format(root=root, modules=MODULES, script=script))
        os.chmod(work + "/init", 0o755)
        # Its memory is a file.
        memory = in_memory_or(work)
        # Each system call passes between two processes, which is faster on one CPU.
        cpus = sorted(os.sched_getaffinity(0))
        command = [*ENDS_WITH_US, "taskset", "-c", str(cpus[cpu % len(cpus)]),
                   root + "/usr/bin/linux.uml", "mem=400M", "uml_dir=" + work, "rootfstype=hostfs", "rootflags=/", "ro",
                   f"init={work}/init", "loglevel=2", "pty.legacy_count=0", "con=null", "con0=null,fd:1"]
        env = {"PATH": os.defpath, "TMPDIR": memory, "HOME": work, "LD_PRELOAD": xstate_library(root)}
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              errors="replace", start_new_session=True, env=env) as kernel:
            return lines_until(kernel, seconds, is_last)
