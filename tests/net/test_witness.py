#!/usr/bin/env python3
"""A member with `hypervisor = "none"` is content without Xen, gets no guests, and holds nothing up."""
import os

from harness import main, test
from lab import Lab, empty, run, wait_for

lab = Lab(hosts=3, settings={"settle-time": 1, "evaluation-period": 1, "protect-tenure": 8},
          conf=lambda n: {"hypervisor": "none"} if n == 3 else {})
lab.form()
h1, h2, witness = lab.hosts
bridge = h1.json("env", "create", "cell")["bridge"]
for host in lab.hosts:
    wait_for("the environment", lambda: host.json("env", "list"))
    wait_for("summaries", lambda: all("mode" in m for m in host.json("members")))


def refused(h, *words):
    r = h.violin(*words, check=False)
    assert r.returncode and "only a witness" in r.stdout + r.stderr, (words, r.stdout, r.stderr)


@test
def shown():
    """all hosts show it as a witness without room; it has no warning, no finding and no bridge"""
    for h in lab.hosts:
        found = [m for m in h.json("members") if m.get("witness_only")]
        assert [m["name"] for m in found] == [witness.name] and "memory_total_mib" not in found[0], found
    assert "only a witness" in witness.violin("status").stdout
    assert "only a witness" in h1.violin("explain", witness.name).stdout
    assert not witness.status()["warnings"], witness.status()
    doctor = witness.violin("doctor", check=False).stdout
    assert "Xen" not in doctor and "module" not in doctor, doctor
    assert bridge not in run("ip", "-n", witness.ns, "link").stdout
    refused(witness, "env", "attach", "cell", "eth0")
    assert not witness.json("disk", "list")["disks"]
    refused(witness, "disk", "create", "data", "16M")


@test
def versions():
    """all hosts know the release and commit of each member, also of the witness; the table has them"""
    version = h1.violin("--version").stdout.split()[1]
    for h in lab.hosts:
        assert [m.get("version") for m in h.json("members")] == [version] * 3, h.json("members")
    table = witness.violin("members").stdout.splitlines()
    assert [line[table[0].index("VERSION"):].split()[0] for line in table[:4]] == ["VERSION"] + [version] * 3, table


@test
def no_destination():
    """no guest goes there by an order, a plan or a drain"""
    lab.guest(h1, "one", bridge=bridge)
    wait_for("the guest is known", lambda: "cpu_pct" in h1.json("guests")[0])
    refused(h1, "migrate", "one", witness.name, "--force")
    assert "only a witness" in h1.violin("explain", "one", "--on", witness.name, check=False).stdout
    assert witness.name not in h1.violin("plan", "--without", h1.name).stdout
    h1.violin("drain", timeout=120)
    wait_for("it has left", lambda: lab.where("one") == [h2])


@test
def holds_nothing_up():
    """a guest is made elsewhere from its image, starts again after a reboot, and is removed"""
    kernel = os.path.join(lab.dir, "vmlinuz")
    with open(kernel, "w") as f:
        f.write("a kernel")
    witness.violin("image", "add", kernel)
    witness.violin("env", "create", "web", "--guests", "1", "--kernel", "vmlinuz", "--memory", "128", timeout=120)
    assert lab.where("web-1") == [h2]
    h2.stop()
    empty(os.path.join(h2.dir, "sim", "guests"))
    os.unlink(os.path.join(h2.dir, "sim", "boot_id"))
    h2.start()
    wait_for("it runs again", lambda: lab.where("web-1") == [h2])
    witness.violin("env", "remove", "web", "--force", timeout=120)
    assert not witness.status()["warnings"], witness.status()


@test
def decides():
    """with its vote, one of two hosts takes over the other's protected guest"""
    h1.violin("undrain")
    wait_for("the guest is known", lambda: h2.json("guests"))
    h1.violin("env", "protect", "cell", "--wait", timeout=120)
    guest, = h1.json("env", "protection")["guests"]
    assert witness.name in guest["witnesses"] and guest["standbys"] == [h1.name], guest
    assert not witness.status()["warnings"], witness.status()
    h2.link(False)
    wait_for("it runs on the other host", lambda: lab.where("one") == [h1], 120)


if __name__ == "__main__":
    try:
        main()
    finally:
        lab.close()
