#!/usr/bin/env python3
"""check_pool.py PROGRAM [FACT…]: on real Xen, guests that `xl` has started are backed up and protected as they run,
and a snapshot migrates from pool to pool. Facts and figures: build/xen/pool.json."""
import hashlib
import os
import sys
import tarfile

sys.dont_write_bytecode = True
sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../disks"))
import blocks  # noqa: E402
import facts  # noqa: E402
import uml  # noqa: E402
from as_is_hosts import FILES, AsIsLab  # noqa: E402
from as_is_operator import SETTINGS, begins_with, rests, sums, verified  # noqa: E402
from facts import fact, follows, wait_for  # noqa: E402
from images import CMDLINE  # noqa: E402
from saved import each  # noqa: E402

LIBS = "/usr/lib/x86_64-linux-gnu"
BACKUP = f"LD_LIBRARY_PATH=/mnt/archive{LIBS} violin guest backup {{}} /mnt/pool.tar --force 2>&1"
FAULT = "/run/violin-rebind-dies"
BOTH = ["xvda", "xvdb"]
REBOUND = ["violin-mail", "violin-spool"]
BEFORE_GUESTS = "cd /mnt/as-is; cp vmlinux.gz initrd /boot"
THIN_TOOLS = """set -e; cd /mnt/thin
cp sbin/pdata_tools /sbin; cp -n lib/x86_64-linux-gnu/* /lib/x86_64-linux-gnu
for tool in check delta dump ls; do ln -s pdata_tools /sbin/thin_$tool; done; ln -s lvm /sbin/lvextend
(exec -a modprobe kmod -d /mnt/thin dm-thin-pool)"""
MAKE_POOL = THIN_TOOLS + """; lvcreate -qq -T -Zy -c 64k -L 128M vg0/violin
echo 'disk-pool = "vg0/violin"' >>/etc/violin/violin.conf; violin config reload"""
# The lab's guests have no agent, so dom0 answers one request to freeze.
AS_ITS_AGENT = """at=/local/domain/{domid}/data; xenstore-write $at/violin-frozen 'ready 0'
(for step in freeze:frozen thaw:held; do
    until set -- $(xenstore-read $at/violin-freeze); [ "$1" = ${{step%:*}} ]; do sleep 1; done
    xenstore-write $at/violin-frozen "${{step#*:}} $2"
done &) </dev/null >/dev/null 2>&1"""
lab = h1 = h2 = None


def make_pools():
    root = lab.images.fresh("share/thin")
    tools = uml.unpack(lab.images.path("thin"), ["thin-provisioning-tools"])
    lab.as_is.copy_binary(root, tools + "/usr/sbin/pdata_tools", "/sbin/pdata_tools")
    lab.as_is.copy_modules(root, ["dm-thin-pool"])
    each(lab.hosts, lambda h: h.sh(MAKE_POOL))


def is_movable(host, name):
    wait_for(f"nothing keeps {name}", lambda: (facts.guest(host, name) or {}).get("movable"), 120)


def ready():
    is_movable(h1, "desk" if facts.state_of(h1, "desk") else "mail")
    if h2.up:
        facts.know_each_other(lab.hosts)


def resumed():
    if h1.sh("pidof violin-peer", check=False):
        ready()


def devices(host):
    """The names of what the kernel's back ends have open. Each loop device is called `loop`."""
    return host.sh("""for f in /sys/bus/xen-backend/devices/vbd-*/physical_device; do IFS=: read a b <$f
        cat /sys/dev/block/$((0x$a)):$((0x$b))/dm/name 2>/dev/null || echo loop; done""").split()


def writes_on(host, name, disks):
    """The guest has never rebooted, gets answers on each CPU's queue, still writes, and finds all that it wrote."""
    reads = (f"taskset {cpus} dd if=/dev/{d} of=/dev/null bs=4k count=1 iflag=direct"
             for d in disks for cpus in ("1", "$(nproc)"))
    blocks.inside(host, name, " && ".join(reads) + " && echo all''-queues", "all-queues")
    had = {d: len(blocks.writes(host, name, d)) for d in disks}
    wait_for(f"{name} writes on", lambda: all(len(blocks.writes(host, name, d)) > had[d] + 2 for d in disks), 60)
    assert host.guest_log(name).count(": begins") == len(disks), "it has booted"
    return verified(host, name, disks)


def backup(host, name):
    """Returns the MD5 sum of each disk in it."""
    host.sh(BACKUP.format(name))
    with tarfile.open(os.path.join(lab.images.share, "pool.tar")) as archive:
        os.unlink(archive.name)
        return {os.path.basename(m.name)[:-4]: hashlib.md5(archive.extractfile(m).read()).hexdigest()
                for m in archive if m.name.endswith(".img")}


def second_guest(host, disk):
    """What `xl create` says of a paused guest with this disk; nothing if it is made."""
    said = host.sh(f"""xl create -qp /dev/null 'name="copy"; type="pv"; memory=80; kernel="/boot/vmlinux.gz"; \
        disk=["{disk}"]' >/root/said 2>&1 || cat /root/said; xl destroy copy >/dev/null 2>&1 || true""")
    return said.strip()


def witness_joins():
    lab.machine.joins(h1.json("invite")["token"], **SETTINGS)
    wait_for("the witness is there", lambda: [m["state"] for m in h1.json("members")] == ["alive"] * 3)


@fact
@follows(None)
def hosts():
    """two hosts boot"""
    for h in lab.hosts:
        h.boot()
    each(lab.hosts, lambda h: (h.prepare(), h.sh(BEFORE_GUESTS)))


@fact
@follows(hosts)
def guest_runs():
    """`xl` starts a PV guest on a volume and a file, with two queues for each"""
    each(lab.hosts, lambda h: h.sh("echo 2 >/sys/module/xen_blkback/parameters/max_queues"))  # dom0 has one CPU
    h1.sh(f"lvcreate -qqy -n mail -L 4M vg0 && truncate -s 2M {FILES}/spool.img")
    h1.xl_create("mail", f"""name = 'mail'\ntype = 'pv'\nvcpus = 2\nmemory = 112\nvif = ['bridge=xenbr0']
        kernel = '/boot/vmlinux.gz'\nramdisk = '/boot/initrd'\nextra = '{CMDLINE} writes=xvda,xvdb'
        disk = ['phy:/dev/vg0/mail,xvda,w', 'file:{FILES}/spool.img,xvdb,w']\n""")
    wait_for("it writes", lambda: blocks.writes(h1, "mail", "xvdb"), 900, 3)
    assert "queue-1" in h1.sh(f"xenstore-list /local/domain/{h1.domid('mail')}/device/vbd/51712")


@fact
@follows(guest_runs)
def installed():
    """Violin is installed, and leaves its disks as they are"""
    each(lab.hosts, lambda h: h.configure(["/boot"], **SETTINGS, disk_adopt=["/dev/vg0", FILES]))
    facts.found(h1, h2)
    h1.violin("env create office --bridge xenbr0")
    ready()
    assert devices(h1) == ["vg0-mail", "loop"]


@fact
@follows(installed)
def agent_dies():
    """if the agent dies while a disk is unbound, or just bound again, the next one lets the guest go on"""
    h2.kill()
    for point, device in (("unbound", "loop"), ("bound", "violin-spool")):
        h1.sh(f"echo {point} >{FAULT}; ! {BACKUP.format('mail --without xvda')} && test ! -e {FAULT}")
        is_movable(h1, "mail")
        writes_on(h1, "mail", BOTH)
        assert devices(h1) == ["vg0-mail", device] and "violin-device" not in h1.sh("xenstore-ls backend/vbd")
        assert ("/dev/mapper/violin-spool" in h1.sh("xl list -l mail")) == (point == "bound")


@fact
@follows(agent_dies)
def backed_up():
    """the guest, still directly on its volume, is backed up while it writes, without a reboot or a second host"""
    first = backup(h1, "mail")
    assert devices(h1) == REBOUND and len(h1.sh("losetup -a").splitlines()) == 1
    figures = {"blocks": writes_on(h1, "mail", BOTH)}
    rests(h1, "mail", BOTH)
    assert backup(h1, "mail") == sums(h1, "mail", BOTH) != first
    return figures


@fact
@follows(installed)
def one_writer():
    """Xen refuses a second guest on its volume after a backup, and after a migration even while Violin is stopped"""
    volume = "phy:/dev/vg0/mail,xvda,w"
    backup(h1, "mail")
    assert devices(h1) == REBOUND
    assert "in a guest domain" in (said := second_guest(h1, volume)), said

    h1.violin("migrate mail host2 --force")
    wait_for("the volume has its name", lambda: h2.sh("ls /dev/vg0/mail"))
    wait_for("nothing is left of it", lambda: not h1.sh("xenstore-list backend/vbd 2>/dev/null", check=False).strip())
    h2.stop()
    assert "in a guest domain" in (said := second_guest(h2, volume)), said
    figures = {"blocks": verified(h2, "mail", BOTH)}

    h2.sh("xl destroy mail")
    assert not (said := second_guest(h2, volume)), said
    return figures


@fact
@follows(installed)
def keeps_its_vlan():
    """it stays while its port has a VLAN of its own, also if the port was renamed"""
    port = f"vif{h1.domid('mail')}.0"
    h1.sh(f"""set -e; ip link set xenbr0 type bridge vlan_filtering 1
        ip link set {port} down; ip link set {port} name mail0 up; bridge vlan add dev mail0 vid 102 pvid untagged""")
    wait_for("it is kept", lambda: not facts.guest(h1, "mail")["movable"], 120)
    assert "would lose its VLANs" in (said := h1.violin("migrate mail host2 --force 2>&1", check=False)), said
    h1.sh("bridge vlan del dev mail0 vid 102; bridge vlan add dev mail0 vid 1 pvid untagged")
    is_movable(h1, "mail")


@fact
@follows(installed)
def loses_xenstore():
    """when a long list of oxenstored ends libxl's connection, the agent restarts, and still manages the guest"""
    crowd = "$(seq 20000 20700 | sed 's,.*,backend/vif/& x,')"  # libxl lists them when it removes an interface
    h1.violin("migrate mail host2 --force")
    hashes = rests(h2, "mail", BOTH)
    h2.sh(f"xenstore-write {crowd}")
    h2.violin("guest stop mail --force", check=False)
    wait_for("the agent restarts", lambda: "root process restarts" in h2.sh("cat /var/log/violin.log"))
    h2.sh("xenstore-rm backend/vif")
    wait_for("the guest is gone", lambda: not facts.state_of(h2, "mail"))
    wait_for("it is started", lambda: h2.violin("guest start mail") is not None)
    begins_with(h2, "mail", hashes)


@fact
@follows(installed)
def protected():
    """it is protected without a reboot, stays so when `xl` reboots it, and has every block after a failover"""
    witness_joins()
    h1.violin("env protect office --disks --wait")
    assert devices(h1) == REBOUND and h1.violin("disk list").count("copy, mirrored to host2") == 2
    writes_on(h1, "mail", BOTH)

    hashes = rests(h1, "mail", BOTH)
    h1.type("mail", "reboot -f")
    begins_with(h1, "mail", hashes, starts=1)
    h1.violin("env protect office --disks --wait")
    assert devices(h1) == REBOUND and h1.violin("events --limit 1000 --json").count("its guest now uses") == 2

    hashes = rests(h1, "mail", BOTH)
    h1.kill()
    begins_with(h2, "mail", hashes)
    return {"blocks": verified(h2, "mail", BOTH)}


@fact
@follows(installed)
def pooled():
    """its disks move into a pool while it writes"""
    make_pools()
    for disk in ("mail", "spool"):
        h1.violin(f"disk move {disk}")
    return {"blocks": writes_on(h1, "mail", BOTH)}


@fact
@follows(pooled)
def rolled_back():
    """it gets a snapshot at rest and one while it writes, migrates, and is rolled back to each on the other host"""
    early = rests(h1, "mail", BOTH)
    rested = sums(h1, "mail", BOTH)
    h1.violin("guest snapshot mail rested")
    blocks.goes_on(h1, "mail")
    writes_on(h1, "mail", BOTH)
    h1.violin("guest snapshot mail busy")

    h1.violin("migrate mail host2 --force")
    figures = {"blocks": verified(h2, "mail", BOTH)}
    late = rests(h2, "mail", BOTH)
    h2.violin("guest stop mail")
    h2.violin("guest rollback mail rested --yes")
    for disk, device in zip(BOTH, REBOUND):
        assert rested[disk] in h2.sh(f"dd if=/dev/mapper/{device} bs=1M iflag=direct | md5sum")

    h2.violin("guest rollback mail busy --yes")
    h2.violin("guest start mail")
    for disk in BOTH:
        written, bad, digest = wait_for("it boots", lambda: blocks.begun(h2, "mail", disk), 900)
        assert written and not bad and digest not in (early[disk], late[disk])
    return figures


@fact
@follows(pooled)
def released():
    """it migrates and is released, and `xl` boots it with its newest data on a rebooted host without Violin"""
    wait_for("Violin keeps it", lambda: h1.violin("guest set mail --autostart yes"), 120)
    hashes = rests(h1, "mail", BOTH)
    h1.violin("guest stop mail --force")  # on a busy machine, a live migration's hotplug scripts time out
    h1.violin("migrate mail host2 --force")
    text = h2.violin("guest release mail 2>/root/said")
    assert text.count("target=/dev/vg0/violin.") == 2 and "bridge=xenbr0" in text, text
    assert "zeros added to its disk xvdb" in (said := h2.sh("cat /root/said")) and "disk xvda" not in said, said
    hashes["xvdb"] = blocks.with_zeros(hashes["xvdb"], 2, 4)
    h1.kill()
    h2.stop()
    assert h2.violin("guest file mail --standalone 2>/root/said") == text

    h2.sh("rm -r /var/lib/violin*; sync")
    h2.kill()
    h2.boot()
    h2.wait_ready(1200)
    h2.sh(f"""{THIN_TOOLS}; {BEFORE_GUESTS}; vgchange -qq -ay vg0
        ip link add xenbr0 type bridge; ip link set xenbr0 up; test -z "$(pidof violin-agent)" """)
    h2.xl_create("mail", text.rstrip() + "\n")
    begins_with(h2, "mail", hashes)
    return {"blocks": verified(h2, "mail", BOTH)}


@fact
@follows(installed)
def restored():
    """after a migration, `xl save` and `xl restore` leave it the memory that `xl mem-set` gave it"""
    h1.violin("migrate mail host2 --force")
    h1.kill()
    note = "xenstore-ls /violin/memory"
    h2.sh("xl mem-set mail 104")
    wait_for("Violin has seen that", lambda: f' {104 << 10}"' in h2.sh(note))
    h2.sh("xl save mail /var/lib/mail.save && xl restore /var/lib/mail.save", 600)
    wait_for("Violin has seen its new domain", lambda: f'"{h2.domid("mail")} ' in h2.sh(note), 120)
    is_movable(h2, "mail")
    assert int(h2.sh(f"xenstore-read /local/domain/{h2.domid('mail')}/memory/target")) <= 104 << 10


@fact
@follows(pooled)
def recovered():
    """it gets a point while it writes and two at rest; after its host's loss it boots from the last on the other one"""
    wait_for("host2 gets the right", lambda: h1.violin("delegate host2 operate"))
    wait_for("it has a point", lambda: h2.violin("env replicate office --every 1h --now"), 300, 5)
    writes_on(h1, "mail", BOTH)
    hashes = rests(h1, "mail", BOTH)
    h2.violin("env replicate office --now")  # The guest has written to nearly each chunk of its small disks.
    h1.sh(AS_ITS_AGENT.format(domid=h1.domid("mail")))
    h2.violin("env replicate office --now")
    last, second, first = h2.json("guest points mail")["points"][:3]

    h1.kill()
    h2.violin("env recover office")
    begins_with(h2, "mail", hashes)
    assert (first["consistency"], last["consistency"]) == ("crash-consistent", "frozen"), (first, last)
    assert (second["round"], last["round"], last["compared"]) == ("changes", "changes", 0), (second, last)
    return {"blocks": verified(h2, "mail", BOTH), "compared": [point["compared"] for point in (first, second, last)]}


@fact
@follows(installed)
def hvm_runs():
    """`xl` starts an HVM guest on a volume, whose backup is refused until its driver has unplugged the emulated disk"""
    each(lab.hosts, lambda h: h.sh("cp /mnt/as-is/vmlinuz /boot"))  # the BIOS would read it from IDE for ten minutes
    h1.sh("xl destroy mail; lvcreate -qqy -n desk -L 4M vg0")
    h1.xl_create("desk", f"""name = 'desk'\ntype = 'hvm'\nmemory = 144\nvga = 'none'\nvnc = 0\nvif = ['bridge=xenbr0']
        kernel = '/boot/vmlinuz'\nramdisk = '/boot/initrd'\nextra = '{CMDLINE} writes=xvda'
        disk = ['phy:/dev/vg0/desk,hda,w']\n""")
    h1.sh("xl pause desk")
    is_movable(h1, "desk")
    assert "QEMU emulates it" in (said := h1.sh(BACKUP.format("desk"), check=False)), said
    h1.sh("xl unpause desk")
    wait_for("it writes", lambda: blocks.writes(h1, "desk"), 900, 3)
    assert devices(h1) == ["vg0-desk"]


@fact
@follows(hvm_runs)
def hvm_protected():
    """it is protected while it writes and backed up, without a reboot, and has every block after a failover"""
    witness_joins()
    h1.violin("env protect office --disks --wait")
    assert devices(h1) == ["violin-desk"]
    writes_on(h1, "desk", ["xvda"])

    hashes = rests(h1, "desk", ["xvda"])
    assert backup(h1, "desk") == {"hda": sums(h1, "desk", ["xvda"])["xvda"]}
    h1.kill()
    begins_with(h2, "desk", hashes)
    return {"blocks": verified(h2, "desk", ["xvda"])}


def main():
    global lab, h1, h2
    lab = AsIsLab(sys.argv[1], "pool")
    h1, h2 = lab.hosts
    lab.as_is.copy_binary(lab.images.fresh("share/archive"), LIBS + "/libarchive.so.13")  # too large for dom0
    failed = facts.run(lab, "pool.json", sys.argv[2:], needed=["guest_runs", "installed"], resumed=resumed)
    facts.ends("check_pool", failed)


if __name__ == "__main__":
    main()
