"""adapt_freeze.py: the packaged agent freezes its guest for snapshots, on two hosts with thin pools."""
import os
import re
import sys

import adapt_images
from facts import bridge, fact, follows, found, guest, know_each_other, settled, wait_for
from images_debian import sh
from saved import each
from xenlab import DOM0_MEM, JUMBO, OBSERVE, TimedHost, XenHost, XenLab

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../disks"))
import uml  # noqa: E402
from check_actions import PACKAGES  # noqa: E402

DISK_MIB = 8
# These hosts have no udev, so LVM makes its links itself.
MAKE_POOL = """set -e; cd /mnt/lvm; cp sbin/* /sbin; cp -n lib/x86_64-linux-gnu/* /lib/x86_64-linux-gnu 2>/dev/null
for command in lvchange lvcreate lvextend lvremove lvrename lvs vgcreate vgs; do ln -s lvm /sbin/$command; done
for tool in check delta dump ls; do ln -s pdata_tools /sbin/thin_$tool; done
mkdir /etc/lvm; echo 'activation { udev_sync=0 udev_rules=0 monitoring=0 } backup { backup=0 archive=0 }
    devices { obtain_device_list_from_udev=0 }' >/etc/lvm/lvm.conf
(exec -a modprobe kmod -d /mnt/lvm dm-thin-pool)
truncate -s 160M /var/lib/group; vgcreate -qq vg0 $(losetup --find --show /var/lib/group)
lvcreate -qq -T -Zy -c 64k -L 128M vg0/violin"""
PREPARE_GUEST = """modprobe crc32c_generic; modprobe ext4; mkdir -p /data /etc/violin-freeze.d; mount /dev/xvda /data; \
printf '#!/bin/sh\\necho "hook: $1" >/dev/hvc0; [ ! -e /refuses ]\\n' >/etc/violin-freeze.d/hook; \
chmod +x /etc/violin-freeze.d/hook"""
lab = h1 = h2 = None


class Host(TimedHost):
    dom0_mem = DOM0_MEM + 64


class Lab(XenLab):
    Host = Host


def make_lab(program: str) -> XenLab:
    global lab, h1, h2
    lab = Lab(program, 2, "adapt-freeze", mtu=JUMBO)
    h1, h2 = lab.hosts
    return lab


def resumed() -> None:
    know_each_other(lab.hosts)


def share_lvm() -> None:
    root, tools = lab.images.fresh("share/lvm"), uml.unpack(lab.images.path("lvm"), PACKAGES)
    for libraries in "lib", "usr/lib":
        sh("cp", "-an", f"{tools}/{libraries}/x86_64-linux-gnu/.", f"{lab.images.pkgs}/usr/lib/x86_64-linux-gnu")
    for program in "sbin/lvm", "sbin/dmsetup", "usr/sbin/pdata_tools":
        lab.images.copy_binary(root, f"{tools}/{program}", "/sbin/" + os.path.basename(program))
    lab.images.copy_modules(root, ["dm-thin-pool"])


def inside(host: XenHost, line: str) -> None:
    done = host.guest_log("shop").count("line-done")
    host.type("shop", line + "; echo line''-done")
    wait_for(f"the guest has run `{line}`", lambda: host.guest_log("shop").count("line-done") > done, every=4)


def hook_calls(host: XenHost) -> list[str]:
    return re.findall(r"^hook: (\w+)", host.guest_log("shop"), re.M)


def offers_to_freeze(host: XenHost) -> None:
    node = f"/local/domain/{host.domid('shop')}/data/violin-frozen"
    wait_for("its agent is ready", lambda: host.sh(f"xenstore-read {node}") == "ready 0", every=4)


def snapshot_of(host: XenHost, name: str) -> dict:
    """An emulated LVM may miss a snapshot's time limits, and the command then says to try again."""
    return wait_for("the snapshot is taken", lambda: host.json(f"guest snapshot shop {name}"), 120)


def takes_frozen_snapshot(host: XenHost, name: str) -> None:
    """The guest has written a file with that name, and not synced it."""
    inside(host, f"echo {name} >/data/{name}")
    snapshot = snapshot_of(host, name)
    assert snapshot.get("frozen") == 1, snapshot
    inside(host, "touch /data/thawed; sync")
    assert hook_calls(host)[-2:] == ["freeze", "thaw"]


def is_clean_and_has(host: XenHost, name: str) -> None:
    image = os.path.join(lab.images.share, "frozen.img")
    (disk,) = [d for d in host.json("disk list")["disks"] if d["kind"] == "true"]
    host.violin(f"guest rollback shop {name} --yes")
    host.sh(f"dd if={disk['device']} of=/mnt/frozen.img bs=1M")
    assert "needs_recovery" not in sh("/sbin/dumpe2fs", "-h", image)
    assert sh("/sbin/debugfs", "-R", f"cat /{name}", image).split()[-1] == name


@fact
@follows(None)
def freezer_runs() -> None:
    """a guest with the package violin-guest runs on a disk in a pool, and offers to freeze"""
    share_lvm()
    lab.boot(lab.hosts)
    each(lab.hosts, lambda h: (h.sh(MAKE_POOL), h.configure(**OBSERVE, disk_pool="vg0/violin")))
    found(h1, h2)
    h1.violin("env create web")
    wait_for("it has its bridge", lambda: all("bridge" in e for e in h1.json("env list")))

    h1.violin(f"disk create books {DISK_MIB}M")
    device = h1.json("disk list")["disks"][0]["device"]
    sh("/sbin/mkfs.ext4", "-qF", os.path.join(lab.images.share, "empty.img"), f"{DISK_MIB}M")
    h1.sh(f"dd if=/mnt/empty.img of={device} bs=1M conv=fsync")
    h1.create("shop", bridge(h1, "web"), "00:16:3e:09:00:01", 192, 192, "", disks=[device],
              image=adapt_images.packaged_guest(lab.images))
    wait_for("its shell runs", lambda: "DOMU-UP" in h1.guest_log("shop"), 900)
    inside(h1, PREPARE_GUEST)
    offers_to_freeze(h1)


@fact
@follows(freezer_runs)
def freezes() -> dict:
    """its snapshots are frozen before and after a migration, and one whose hook fails says so"""
    inside(h1, "killall -STOP heartbeat")  # it would take half of its emulated host
    wait_for("it may migrate", lambda: (guest(h1, "shop") or {}).get("movable"))
    takes_frozen_snapshot(h1, "before")

    h1.violin("migrate shop host2 --force")
    wait_for("both agree", lambda: settled(lab.hosts))
    offers_to_freeze(h2)
    takes_frozen_snapshot(h2, "after")

    inside(h2, "touch /refuses")
    (why,) = snapshot_of(h2, "refused")["not_frozen"]
    assert "hook freeze` has failed" in why, why

    h2.type("shop", "poweroff -f")
    wait_for("it is off", lambda: not h2.domid("shop"))
    h2.violin("guest stop shop")
    for name in "before", "after":
        is_clean_and_has(h2, name)
    return {"said": why}
