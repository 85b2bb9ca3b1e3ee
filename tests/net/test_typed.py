#!/usr/bin/env python3
"""Files, tokens and names as people type them: read right, or refused with the line, the value and what to write instead."""
import os, textwrap

from harness import main, test
from lab import Lab, wait_for

lab = Lab(hosts=2, settings={"mode": "observe"})
h1, h2 = lab.hosts
images = os.path.join(lab.dir, "Büro images")
os.mkdir(images)
os.chmod(lab.dir, 0o755)


def write(path, data):
    with open(path, "wb") as f:
        f.write(data if isinstance(data, bytes) else data.encode())
    return path


def retyped():
    """The first host's settings as Windows' editor saves them, with other forms of the same."""
    text = open(h1.conf).read().replace('mode = "observe"', "mode = Observe")
    text += (f"image-dirs = [“{images}”]\nmemory-reserve = 0,25 GiB\nstart-guests = true\ncooldown = 0600\n"
             "pinned = a\npinned = b, c\n")
    write(h1.conf, b"\xef\xbb\xbf" + text.replace("\n", "\r\n").encode())


@test
def configuration():
    """a peer starts with a retyped file and names what may be misread; it runs on when the file becomes wrong"""
    retyped()
    h1.violin("init", "--domain", "lab", "--host", "host1")
    h1.start()
    warning = h1.status()["warnings"]
    assert len(warning) == 1 and "violin.conf:" in warning[0] and "config check" in warning[0], warning
    r = h1.violin("config", "check")
    assert "the quotes around" in r.stderr and "`pinned` is in line" in r.stderr and "the peer starts with it" in r.stdout, r
    assert h1.status()["load"] == {} or h1.status()["load"]["memory_reserve_mib"] == 256
    good = open(h1.conf, "rb").read()
    write(h1.conf, good + b'mode = "atuo"\r\nprot = 1\r\n')
    line = good.count(b"\n") + 1
    r = h1.violin("status")
    assert f"violin.conf:{line}: `atuo` is not allowed for `mode`: use `observe` or `auto`" in r.stderr, r.stderr
    r = h1.violin("config", "check", check=False)
    assert r.returncode == 1 and f":{line}: `atuo`" in r.stderr and f":{line + 1}: `prot`" in r.stderr, r.stderr
    assert h1.violin("peer", check=False).returncode == 78
    write(h1.conf, good)


@test
def what_a_start_refuses():
    """`config check` names what only the peer's own user would meet"""
    good = open(h2.conf).read()
    for line, words in (('listen = "10.77.0.99"', "use an address of this host"), ("port = 80", "only root may listen"),
                        (f'socket = "{lab.dir}/s"', "socket: the peer can't write"), (f'image-cache = "{lab.dir}/cache"', "image-cache: the peer can't write"),
                        ('web-listen = "10.77.0.99:7412"\nweb-proxies = 10.77.0.1', "can't listen at")):
        write(h2.conf, f"{good}{line}\n")
        r = h2.violin("config", "check", check=False)
        assert r.returncode == 1 and words in r.stderr, (line, r)
    write(h2.conf, good)


@test
def token():
    """a token that a mail has wrapped and quoted; one in a file, and on standard input"""
    words = "\r\n".join("> " + l for l in textwrap.wrap(h1.json("invite")["token"], 72, break_on_hyphens=False))
    h2.violin("join", "--host", "host2", f"“violin join {words}”")
    h2.start()
    lab.wait_members(2)
    line = h1.violin("invite").stdout
    assert "already" in h2.violin("join", write(os.path.join(lab.dir, "token"), line)).stdout
    assert "already" in h2.violin("join", "-", input=line).stdout
    r = h2.violin("join", "/nowhere", check=False)
    assert r.returncode == 2 and "no token can be read from /nowhere" in r.stderr, r


@test
def wrong_passphrase():
    """a short passphrase is too short only for a new file"""
    file = os.path.join(lab.dir, "authority")
    assert "too short" in h1.violin("authority", "export", file, input="short\n", check=False).stderr
    h1.violin("authority", "export", file, input="long enough\n")
    assert "not the file's passphrase" in h2.violin("authority", "import", file, input="short\n", check=False).stderr


@test
def image_names():
    """blanks and umlauts in a file's name; one file under two names; one name for two files"""
    name = "Debian 12 für Büros.img"
    write(os.path.join(images, name), b"root" * 9999)
    kernels = [write(os.path.join(lab.dir, n), b"kernel" * 9999) for n in ("vmlinuz", "vmlinuz-6.1")]
    for k in kernels:
        h1.violin("image", "add", k)
    for n in ("vmlinuz", "vmlinuz-6.1"):
        assert h1.json("image", "show", n)["state"] == "added"
    h1.violin("image", "remove", "vmlinuz", "--yes")
    assert h1.json("image", "show", "vmlinuz-6.1")["name"] == "vmlinuz-6.1"
    assert h1.violin("image", "show", "vmlinuz", check=False).returncode == 1
    env = write(os.path.join(lab.dir, "web.env"), f"name = web\r\nguests = 1\r\nkernel = vmlinuz-6.1\r\nimage = '{name}'\r\nmemory = 128 MB\r\n")
    assert "1 guest(s) would be made" in h1.violin("env", "apply", env, "--check").stdout
    write(env, open(env).read() + 'command-line = "ds=nocloud;s=http://10.9.0.1/%N/?a&b root=${NO_ROOT}"\n')
    assert "web.env:6: the variable `NO_ROOT` is not set" in h1.violin("env", "apply", env, "--check").stderr
    r = h1.violin("image", "add", write(os.path.join(lab.dir, "a,b.img"), b"x"), check=False)
    assert r.returncode == 1 and "`a,b.img` can't be an image's name" in r.stderr and "--name" in r.stderr, r.stderr
    h1.violin("image", "add", os.path.join(images, name))
    h2.violin("image", "fetch", name, timeout=60)
    assert h2.json("image", "show", name)["state"] == "fetched"
    write(os.path.join(images, "vmlinuz-6.1"), b"another" * 999)
    h1.stop()
    h1.start()  # it looks through its folders
    wait_for("the folders are read", lambda: len({i["hash"] for i in h1.json("image", "list")}) == 3, 120)
    r = h1.violin("image", "show", "vmlinuz-6.1", check=False)
    assert r.returncode == 1 and "two images on this host are called `vmlinuz-6.1`: use the hash" in r.stderr, r.stderr


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
