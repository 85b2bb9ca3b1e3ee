#!/usr/bin/python3 -IS
"""Stands in for systemctl, apt-get and mount in a machine of machines.py, by the name under which it is called.

systemctl runs the real units' commands, but knows no order among them. apt-get only does what the packages' scripts
would. mount binds the head's directory in place of NFS, if the head exports it."""
import contextlib
import glob
import os
import pathlib
import re
import signal
import subprocess
import sys
import time

ENABLED = pathlib.Path("/etc/enabled-units")
NOT_INSTALLED = {"mariadb-server", "nfs-kernel-server", "nfs-common", "libopenmpi-dev", "gcc"}
MARIADB = "--no-defaults --datadir=/var/lib/mysql --innodb-log-file-size=4M --innodb-use-native-aio=0"
OWN_UNITS = {
    "munge": "ExecStart=munged -F\nUser=munge\nRuntimeDirectory=munge",
    "mariadb": f"ExecStart=mariadbd {MARIADB} --user=root --bind-address=127.0.0.1\nRuntimeDirectory=mysqld",
    "ssh": "ExecStart=sh /etc/start-sshd\nRuntimeDirectory=sshd",
    "nfs-server": "ExecStart=cp /etc/exports /nfs/exports",
    "systemd-sysctl": "ExecStart=true"}


def sh(script):
    subprocess.run(script, shell=True, check=True)


def read_unit(name):
    paths = [f"/lib/systemd/system/{name}.service", f"/etc/systemd/system/{name}.service",
             *glob.glob(f"/etc/systemd/system/{name}.service.d/*.conf")]
    text = OWN_UNITS.get(name) or "\n".join(pathlib.Path(p).read_text() for p in paths if os.path.exists(p))
    return dict(re.findall(r"(?m)^(\w+)=(.*)", text))


def start(name):
    unit = read_unit(name)
    if not os.path.exists(unit.get("ConditionPathExists", "/")):
        return
    user = unit.get("User", "root")
    for key, top in ("RuntimeDirectory", "/run"), ("StateDirectory", "/var/lib"):
        if key in unit:
            sh(f"install -d -o {user} {top}/{unit[key]}")

    line = unit["ExecStart"].replace("--systemd", "-D")
    line = f"{unit.get('ExecStartPre', 'true')} && setpriv --reuid {user} --regid {user} --init-groups {line}"
    if "Restart" in unit:
        line = f"until {line}; do sleep {unit['RestartSec']}; done"
    with open(f"/var/log/{name}.log", "a") as log:
        supervisor = subprocess.Popen(["sh", "-c", line + "; true"], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                      start_new_session=True, cwd="/")
    pathlib.Path(f"/run/{name}.unit").write_text(str(supervisor.pid))
    if name == "munge":  # its real unit waits for that, too
        sh("until [ -e /run/munge/munge.socket.2 ]; do sleep 0.02; done")


def descendants(pid):
    """Returns them with each process before its children."""
    children = []
    for path in glob.glob(f"/proc/{pid}/task/*/children"):
        with contextlib.suppress(OSError):
            children += map(int, pathlib.Path(path).read_text().split())
    return [p for child in children for p in (child, *descendants(child))]


def send(pids, sig):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, sig)


def stop(name):
    """Signals all of a service's processes, as systemd does, and kills those that outlive the first."""
    if not (path := pathlib.Path(f"/run/{name}.unit")).exists():
        return
    supervisor = int(path.read_text())
    pids = descendants(supervisor)
    path.unlink()
    send([supervisor], signal.SIGKILL)
    send(pids, signal.SIGTERM)
    while pids and os.path.exists(f"/proc/{pids[0]}"):
        time.sleep(0.02)
    send(pids, signal.SIGKILL)


def systemctl(verb, *words):
    if verb == "boot":
        for path in re.findall(r"(?m)^\S+ (\S+) nfs4", pathlib.Path("/etc/fstab").read_text()):
            mount(path)
        verb, words = "start", dict.fromkeys(["ssh", *(ENABLED.read_text().split() if ENABLED.exists() else ())])
    for name in (word for word in words if not word.startswith("--")):
        if verb == "enable":
            sh(f"echo {name} >>{ENABLED}")
        if verb in ("stop", "restart"):
            stop(name)
        if verb in ("start", "restart") or "--now" in words:
            start(name)


def apt_get(verb, *words):
    packages = {word for word in words if not word.startswith("-")}
    if verb != "install":
        return
    for package in packages - NOT_INSTALLED:
        assert glob.glob(f"/var/lib/dpkg/info/{package}[.:]*list"), f"{package} isn't installed"

    sh("head -c 128 /dev/urandom | install -o munge -g munge -m 600 /dev/stdin /etc/munge/munge.key")
    systemctl("enable", "--now", "munge")
    if "mariadb-server" in packages:
        sh(f"mariadb-install-db {MARIADB} --user=root --skip-test-db >/dev/null")
        systemctl("enable", "--now", "mariadb")
        sh("until mariadb -e '' 2>/dev/null; do sleep 0.1; done")
    systemctl("enable", *(packages & {"slurmdbd", "slurmctld", "slurmd"}))


def mount(path):
    source = re.search(rf"(?m)^\S+-head:(\S+) {path} nfs4 ", pathlib.Path("/etc/fstab").read_text())[1]
    assert re.search(rf"(?m)^{source} 10\.9\.0\.0/24\(", pathlib.Path("/nfs/exports").read_text())
    sh(f"/usr/bin/mount --bind /nfs{source} {path}")


{"systemctl": systemctl, "apt-get": apt_get, "mount": mount}[os.path.basename(sys.argv[0])](*sys.argv[1:])
