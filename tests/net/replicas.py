"""What the tests of replicas share. Their guests don't write by themselves, so a disk's bytes are known."""
import glob
import os
import subprocess
import tarfile
import tempfile

from lab import call, wait_for

MIB, CHUNK = 1 << 20, 1 << 16


def violin(host, words):
    r = host.violin(*words.split(), timeout=300)
    return " ".join((r.stdout + r.stderr).split())


def refused(host, words, says, status=1):
    r = host.violin(*words.split(), check=False, timeout=300)
    assert r.returncode == status and says in " ".join(r.stderr.split()), (words, r.returncode, r.stderr)


def begin_site(host, domain):
    """It has the guest shop-1, with 4 MiB of random bytes."""
    host.violin("init", "--domain", domain, "--host", host.name)
    host.start()
    with open(kernel := host.dir + "/vmlinuz", "w") as f:
        f.write("a kernel")
    host.violin("image", "add", kernel)
    violin(host, "env create shop --guests 1 --kernel vmlinuz --memory 64 --disk 4M")
    write(host, "shop-1", 0, os.urandom(4 * MIB))


def join(host, founder, *options):
    host.violin("join", "--host", host.name, founder.json("invite", *options)["token"])
    host.start()
    wait_for("it knows where shop is", lambda: host.json("env", "show", "shop")["hosts"])
    if "--operate" in options:
        founder.learns(host, "operate")
        host.learns(host, "operate")


def files(host, pattern):
    return glob.glob(f"{host.dir}/sim/disks/{pattern}")


def disk_file(host, guest):
    disk, = [d for d in call(host.socket, "disk.list", {})["disks"] if d["name"] == guest + "-xvda"]
    return files(host, disk["id"] + ".img")[0]


def content(host, guest="shop-1"):
    with open(disk_file(host, guest), "rb") as f:
        return f.read()


def write(host, guest, at, data):
    with open(disk_file(host, guest), "r+b") as f:
        os.pwrite(f.fileno(), data, at)


def points(host, guest="shop-1"):
    return call(host.socket, "guest.points", {"guest": guest})["points"]


def replica(host, guest="shop-1"):
    env, = call(host.socket, "env.replicas", {})["environments"]
    return {g["name"]: g for g in env["guests"]}[guest]


def round_now(host, options=""):
    violin(host, "env replicate shop --now " + options)
    return points(host)[0]


def archived(host, point="latest", guest="shop-1"):
    """The members of a point's archive, by their names."""
    with tempfile.TemporaryFile() as f:
        subprocess.run([host.program, "-c", host.conf, "guest", "backup", f"{guest}@{point}", "-"], stdout=f,
                       stderr=subprocess.PIPE, check=True, timeout=300)
        f.seek(0)
        with tarfile.open(fileobj=f) as tar:
            return {os.path.basename(m.name): tar.extractfile(m).read() for m in tar}
