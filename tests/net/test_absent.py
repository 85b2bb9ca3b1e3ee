#!/usr/bin/env python3
"""Nothing irreversible happens on partial knowledge: commands name a host that is absent, and `revoke`
what is on a host."""
import os
import pty
import subprocess

from harness import main, test
from lab import Lab, run, wait_for

lab = Lab(hosts=3, settings={"settle-time": 0, "evaluation-period": 1})
h1, h2, h3 = lab.hosts
FILE = os.path.join(lab.dir, "web.env")


def fails(h, *words):
    r = h.violin(*words, check=False, timeout=120)
    assert r.returncode == 1, r
    return r.stderr


def kept(h):
    return [g["name"] for g in h.json("env", "show", "web")["kept"]]


def is_gone(h):
    wait_for(f"{h.name} is absent",
             lambda: not [m for m in h1.json("members") if m["name"] == h.name and m["state"] in ("alive", "suspect")])


@test
def a_host_has_missed_a_guest():
    """it was down when the guest began, and is told to remove the environment as soon as it is back"""
    lab.form()
    bridge = h1.json("env", "create", "shop")["bridge"]
    wait_for("host2 has its bridge", lambda: bridge in run("ip", "-n", h2.ns, "link").stdout)
    h1.stop()
    h2.sim(f"create name=till memory=64 mac=00:16:3e:00:01:01 bridge={bridge}")
    wait_for("host2 has the guest", lambda: h2.json("env", "list")[0]["guests"])

    h1.start()
    assert "have guests of shop" in fails(h1, "env", "remove", "shop", "--yes")

    h2.sim("destroy till")
    wait_for("it is removed", lambda: not h1.violin("env", "remove", "shop", "--yes", check=False).returncode, 120)
    for h in lab.hosts:
        wait_for("it is gone", lambda: not h.json("env", "list"))
    lab.wait_members(3)


@test
def a_host_is_absent():
    """its guest isn't made again, also after a restart of the asked host, and no command claims to have reached it"""
    with open(kernel := os.path.join(lab.dir, "vmlinuz"), "w") as f:
        f.write("a kernel")
    with open(FILE, "w") as f:
        f.write("name = web\nguests = 3\nkernel = vmlinuz\nmemory = 64\ndisk = 4M\n")
    h1.violin("image", "add", kernel)
    wait_for("load is known", lambda: all("mode" in m for m in h1.json("members")))
    h1.violin("env", "create", "web", "--guests", "3", "--kernel", "vmlinuz", "--memory", "64", "--disk", "4M",
              "--spread")
    wait_for("host1 knows who takes part", lambda: h1.json("env", "list")[0]["hosts"] == 3)
    theirs = kept(h2)[0]
    h2.stop()
    h1.stop()
    h1.start()
    lab.wait_members(2, [h1, h3])
    for h in (h1, h3):
        for words in (("apply", FILE), ("apply", FILE, "--check"), ("remove", "web", "--force")):
            assert "host2 is absent" in fails(h, "env", *words), words
    assert "host2 is absent" in fails(h1, "env", "stop", "web")
    assert not lab.where(kept(h1)[0]) and not lab.where(kept(h3)[0])
    assert "host2 is absent" in fails(h1, "env", "start", "web")
    assert lab.where(kept(h1)[0]) == [h1] and theirs not in kept(h1) + kept(h3)
    h2.start()
    lab.wait_members(3)
    assert "as the file says" in h1.violin("env", "apply", FILE).stdout


@test
def revoke_names_what_is_lost():
    """running guests, stopped ones and true copies; a person can say no"""
    def asked():
        ours, theirs = pty.openpty()
        os.write(ours, b"n\n")
        r = subprocess.run([h1.program, "-c", h1.conf, "revoke", "host2"], stdin=theirs, stderr=theirs, timeout=60)
        text = b""
        while b"nothing was done" not in text:
            assert r.returncode == 1 and not h1.json("revocations")
            text += os.read(ours, 4096)
        os.close(ours)
        os.close(theirs)
        return text.decode()

    name = kept(h2)[0]
    assert f"{name}: a guest of an environment" in asked()
    h1.violin("env", "stop", "web")
    text = asked()
    assert f"{name}: a guest that is off" in text and "the primary copy of a disk" in text, text
    h1.violin("env", "start", "web")


@test
def a_guest_that_has_just_come():
    """counts on a host that had none"""
    h1.violin("env", "rule", "web", "--remove", "1")
    wait_for("host3 knows that", lambda: not h3.json("env", "rule", "web")["rules"])
    name = kept(h3)[0]
    h3.violin("migrate", name, "host1")
    wait_for("host3 keeps none", lambda: not kept(h3))
    h1.violin("migrate", name, "host3")
    wait_for("host3 keeps it", lambda: kept(h3))
    h3.stop()
    is_gone(h3)
    assert "host3 is absent" in fails(h1, "env", "apply", FILE)
    h3.start()
    lab.wait_members(3)


@test
def a_guest_too_many():
    """on an absent host isn't taken for removed"""
    fewer = FILE + ".fewer"
    with open(FILE) as whole, open(fewer, "w") as f:
        f.write(whole.read().replace("guests = 3", "guests = 2"))
    for name, host in ("web-1", h1), ("web-2", h2), ("web-3", h3):
        if name not in kept(host):
            h1.order("migrate", name, host.name)
    h3.stop()
    is_gone(h3)
    said = fails(h1, "env", "apply", fewer, "--force")
    assert "more guests than the file says" in said and "host3 is absent" in said, said
    assert "host3 is absent" in fails(h1, "env", "resize", "web", "2", "--yes")
    h3.start()
    lab.wait_members(3)


@test
def a_drained_host_is_not_missed():
    """even if it is switched off at once"""
    h1.violin("drain", "host3", "--empty", timeout=180)
    h3.stop()
    is_gone(h3)
    assert "absent" not in h1.violin("env", "apply", FILE).stderr
    h1.stop()
    h1.start()
    lab.wait_members(2, [h1, h2])
    h1.violin("env", "stop", "web")


@test
def a_host_is_gone_for_good():
    """the advised command ends the waiting for it"""
    assert kept(h2)
    h2.stop()
    is_gone(h2)
    advice = fails(h1, "env", "apply", FILE).split("`")[1].split()
    assert advice[:2] == ["violin", "revoke"], advice
    said = h1.violin(*advice[1:], "--yes").stderr
    assert "may have guests and their only disks" in said and "of the environment web" in said, said
    h1.violin("env", "apply", FILE)
    assert sorted(kept(h1)) == ["web-1", "web-2", "web-3"]
    h1.violin("env", "remove", "web", "--force")


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
