#!/usr/bin/env python3
"""check_server.py PROGRAM [FACT…]: on real Xen, a migrated guest keeps its superpages and its size, a host's threads
are counted, busy vCPUs are spread, and `violin selftest` tells whole guests from damaged ones.
Facts and figures: build/xen/server.json."""
import lzma
import pathlib
import re
import sys

sys.dont_write_bytecode = True
import facts  # noqa: E402
from facts import bridge, fact, follows, wait_for  # noqa: E402
from images import CMDLINE  # noqa: E402
from images_debian import ROOT, sh  # noqa: E402
from xenlab import JUMBO, OBSERVE, XenLab  # noqa: E402

NAME, MIB, BALLOONED_MIB, CHECKED_MIB = "big", 144, 120, 16
SELFTEST_MIB = 128
LIBRARIES = "/usr/lib/x86_64-linux-gnu"
lab = h1 = h2 = None


def has_its_contents(host):
    """pages.c has read all of its memory again on this host, and has never found a changed page."""
    def rounds():
        return re.findall(rf"pages {CHECKED_MIB} \d+ (\d+)\s", host.guest_log(NAME))

    before = len(rounds())
    assert wait_for("it has checked its memory", lambda: rounds()[before + 1:])[-1] == "0", rounds()


def migrate(source, target):
    """Returns how many pages Xen has given the guest in extents of 2 MiB, and how many in all."""
    source.violin(f"migrate {NAME} {target.name} --force")
    has_its_contents(target)
    log = target.sh("cat /var/log/violin.log")
    return map(int, re.search(rf"domain {target.domid(NAME)}: (\d+) of (\d+) pages are in superpages", log).groups())


def pages_of_guest(host):
    """As Xen itself counts them."""
    dump = host.sh("xl dmesg -c >/dev/null; xl debug-keys q; xl dmesg")
    return int(re.search(rf"for domain {host.domid(NAME)}:.*?nr_pages=(\d+)", dump, re.S)[1])


def equip_for_selftest():
    """host1 gets what an installed Debian has. Its modules are compressed, as those of Debian 13 are."""
    folder, release = pathlib.Path(lab.images.fresh("share/selftest")), lab.images.kv
    lab.images.copy_binary(str(folder), LIBRARIES + "/libarchive.so.13")
    sh("gcc", "-I", ROOT, "-o", folder / "damage", f"{ROOT}/tests/xen/damage.c", "-lxenforeignmemory")
    for driver in ("block/xen-blkfront.ko", "net/xen-netfront.ko"):
        path = f"/lib/modules/{release}/kernel/drivers/{driver}"
        (folder / "module").write_bytes(lzma.compress(pathlib.Path(lab.images.pkgs + path).read_bytes()))
        h1.sh(f"cp /mnt/selftest/module {path}.xz")
    h1.sh(f"modprobe veth; ln -s /mnt/images/vmlinuz /boot/vmlinuz-{release}")


def begin_selftest(words):
    h1.sh(f"""export LD_LIBRARY_PATH=/mnt/selftest{LIBRARIES}; cd /root
(violin selftest --memory {SELFTEST_MIB} --append '{CMDLINE.removeprefix("console=hvc0 quiet ")}' {words} &
 echo $! >selftest.pid; wait $!; echo status $?) >selftest.log 2>&1 &""")


def selftest_says(pattern):
    return h1.sh(f"cd /root; until grep -qE '{pattern}|^status' selftest.log; do sleep 5; done; cat selftest.log", 3600)


def traces():
    return [h.sh("""xl list | sed 's/ .*//'; ls /sys/class/net; losetup -a; ls -d /sys/block/dm-* 2>/dev/null
find /var/lib -type f -size +200k ! -name '*.db*' | sort; violin env list --json; violin guests --all --json""")
            for h in lab.hosts]


def nothing_is_left(before):
    def is_as_before():
        if (now := traces()) != before:
            raise RuntimeError(f"{before} has become {now}")
        return True
    wait_for("nothing is left", is_as_before, 20)


@fact
@follows(None)
def starts():
    """two hosts are a domain"""
    lab.boot(lab.hosts)
    for h in lab.hosts:  # a host can't be saved while it uses the shared directory
        h.sh("cd /mnt/images; cp vmlinux.gz domu.cpio /boot")
        h.configure(["/boot"], **OBSERVE)
    h1.violin("init --domain lab")
    h1.start()
    h2.violin("join " + h1.json("invite --operate")["token"])
    h2.start()
    facts.know_each_other(lab.hosts)


@fact
@follows(starts)
def superpages():
    """at least 90 % of a migrated PVH guest's memory is in superpages, and its contents are right"""
    h1.violin("env create web")
    h1.create(NAME, bridge(h1, "web"), "00:16:3e:09:00:01", MIB, MIB, "report=no", "/boot/vmlinux.gz",
              "/boot/domu.cpio")
    wait_for("it has booted", lambda: "DOMU-UP" in h1.guest_log(NAME), 900)
    h1.type(NAME, f"pages {CHECKED_MIB} >/dev/hvc0 &")
    has_its_contents(h1)

    large, given = migrate(h1, h2)
    pages = pages_of_guest(h2)
    assert large >= 0.9 * max(given, pages), (large, given, pages)
    return {"pages": pages, "in_superpages": large, "superpages_pct": round(100 * large / pages, 1)}


@fact
@follows(superpages)
def ballooned():
    """a ballooned guest arrives no larger than it was"""
    def is_small():
        return int(h2.sh(f"xl list {NAME}").split()[-4]) <= BALLOONED_MIB

    h2.sh(f"xl mem-set {NAME} {BALLOONED_MIB}m")
    wait_for("its balloon has followed", is_small)
    has_its_contents(h2)
    before = pages_of_guest(h2)

    large, given = migrate(h2, h1)
    after = pages_of_guest(h1)
    assert after <= before and given < (BALLOONED_MIB + 1) * 256, (before, given, after)
    return {"pages_before": before, "pages_given": given, "pages_after": after, "in_superpages": large}


@fact
@follows(None)
def threads():
    """a host with two cores of two threads each is read as four CPUs on two cores"""
    h1.boot("-cpu", "Nehalem", "-smp", "4,sockets=1,cores=2,threads=2")
    h1.wait_ready()
    h1.configure(**OBSERVE)
    facts.found(h1)

    status = h1.json("status")
    cpus, cores = status["hypervisor"]["cpus"], status["hypervisor"]["cores"]
    assert (cpus, cores) == (4, 2), status
    return {"cpus": cpus, "cores": cores, "cpu_capacity_pct": status["load"]["cpu_capacity_pct"]}


def slowest_pct(host):
    """Of one CPU, within ten seconds."""
    said = host.sh("for i in 1 2; do cut -d' ' -f1 /proc/uptime; xl list | awk '/^spin/ { print $NF }'; sleep 10; done")
    numbers = [float(word) for word in said.split()]
    seconds, *used = (b - a for a, b in zip(numbers, numbers[len(numbers) // 2:]))
    return round(100 * min(used) / seconds)


@fact
@follows(None)
def runqueues():
    """on two sockets of four cores, 12 busy vCPUs with the mask `all,^0-3` get a CPU each in mode `auto`"""
    def affinities():
        return [line.split()[6] for line in h1.sh("xl vcpu-list").splitlines() if line.startswith("spin")]

    sh("gcc", "-O1", "-static", "-nostdlib", "-fno-pie", "-no-pie", "-Wl,-espin,--build-id=none",
       "-o", f"{lab.images.fresh('share/spinner')}/kernel", f"{ROOT}/tests/xen/spinner.c")
    h1.threads = "single"
    h1.boot("-cpu", "Nehalem", "-smp", "16,sockets=2,cores=4,threads=2")
    h1.wait_ready()
    h1.configure(**OBSERVE)
    facts.found(h1)
    h1.violin("env create job")
    h1.sh(f"""set -e; for n in $(seq 10 21); do xl create -q -p /dev/null "name='spin$n'" "type='pv'" memory=16 \\
vcpus=1 "kernel='/mnt/spinner/kernel'" "cpus='all,^0-3'" \\
"vif=['mac=00:16:3e:09:01:$n,bridge={bridge(h1, "job")}']"; done
for n in $(seq 10 21); do xl unpause spin$n; done""")
    assert set(affinities()) == {"4-15"}, affinities()
    alone = slowest_pct(h1)

    h1.violin("mode auto")
    wait_for("all are pinned", lambda: "4-15" not in affinities())
    pinned, spread = affinities(), slowest_pct(h1)
    assert alone < 80 and spread >= 95, (alone, spread, pinned)

    h1.violin("mode observe")
    wait_for("all have their own affinity", lambda: set(affinities()) == {"4-15"})
    return {"slowest_pct": spread, "slowest_pct_unpinned": alone, "pinned": pinned}


@fact
@follows(starts)
def selftest_passes():
    """`violin selftest` passes on two hosts, and leaves nothing"""
    equip_for_selftest()
    before = traces()
    begin_selftest("")
    said = selftest_says("^status")
    assert said.endswith("status 0") and "6 checks found no wrong" in said and "of one instant" in said, said
    assert re.findall(r"migrate .* to (host.): .* MiB/s, downtime", said) == ["host2", "host1"], said
    nothing_is_left(before)
    return {"said": said.splitlines()}


@fact
@follows(starts)
def selftest_finds_damage():
    """it fails when dom0 changes one of the guest's pages and one of its blocks, and names both"""
    equip_for_selftest()
    before = traces()
    begin_selftest("host1 --kernel /boot/vmlinux.gz")
    assert "FAILED" not in (said := selftest_says("^ok +boot")), said
    h1.sh(f"""set -e; command=$(cat /root/selftest.pid); kill -STOP $command; sleep 20  # no check is under way then
domain=$(xl list | awk '/^selftest/ {{ print $2 }}')
/mnt/selftest/damage $domain {SELFTEST_MIB}
disk=$(xenstore-read /local/domain/0/backend/vbd/$domain/51712/params)
dd if=/dev/zero of=$disk bs=4096 seek=1000 count=1 conv=notrunc,fsync
kill -CONT $command""")

    said = selftest_says("^status")
    assert said.endswith("status 1") and "1 wrong page(s), 1 wrong block(s) and 0 disk error" in said, said
    nothing_is_left(before)
    return {"said": said.splitlines()}


def main():
    global lab, h1, h2
    lab = XenLab(sys.argv[1], 2, "server", mtu=JUMBO)
    h1, h2 = lab.hosts
    failed = facts.run(lab, "server.json", sys.argv[2:], resumed=lambda: facts.know_each_other(lab.hosts))
    facts.ends("check_server", failed)


if __name__ == "__main__":
    main()
