#!/usr/bin/env python3
"""check_as_is.py PROGRAM [FACT…]: guests that `xl create` started before Violin leave their host as they are.

For each guest, one fact starts it and saves both hosts. The next begins there, installs Violin, and does what an
operator does. So that one runs alone with a new program within seconds. Facts and figures: build/xen/as_is.json."""
import sys
import time

sys.dont_write_bytecode = True
import as_is_qemu  # noqa: E402
import blocks  # noqa: E402
import facts  # noqa: E402
from as_is_hosts import FILES, AsIsLab, Connection  # noqa: E402
from as_is_operator import SETTINGS, Disk, Operator, begins_with, rests, sums, verified, vnc_admits  # noqa: E402
from facts import fact, follows, wait_for  # noqa: E402
from images import CMDLINE  # noqa: E402
from saved import each  # noqa: E402

PASSWORD = "s3cret"
lab = h1 = h2 = None


def xl_create(name, cfg, *devices):
    h1.sh(f"cat >/etc/xen/{name}.cfg <<'X'\nname = '{name}'\n{cfg}\nX\nxl create -q /etc/xen/{name}.cfg", timeout=1800)
    for device in devices:
        wait_for(f"{name} writes to {device}", lambda d=device: len(blocks.writes(h1, name, d)) > 20, 900, 10)


def volume(path, mib, image=None):
    _, _, group, name = path.split("/")
    h1.sh(f"lvcreate -qqy -n {name} -L {mib}M {group}")
    if image:
        h1.sh(f"dd if={image} of={path} bs=1M oflag=direct")


def kernel_in_boot(words):
    """Lines for a guest that boots a kernel of its host, which the other host hasn't."""
    h1.sh("cp /mnt/as-is/vmlinux.gz /boot/vmlinuz-guest && cp /mnt/as-is/initrd /boot/initrd.img-guest")
    return f"kernel = '/boot/vmlinuz-guest'\nramdisk = '/boot/initrd.img-guest'\nextra = '{CMDLINE} {words}'"


def drains(name, address, devices, shared=False):
    """Installs Violin, and empties host1 as an operator does it, while the guest writes and its connection goes on."""
    operator, connection = Operator(lab, name), Connection(lab.machine, address)
    file = h1.sh(f"cat /etc/xen/{name}.cfg")
    operator.installs()
    allowed = operator.follows_advice(h1, name, "office", shared)

    began = time.monotonic()
    said = operator.types(h1, "violin drain host1 --wait")
    took = time.monotonic() - began
    assert "host1 is drained" in said and "primary copy" not in said, said
    assert facts.running(lab.hosts, name) == [h2.name]
    wait_for(f"host1 has nothing of {name}", lambda: facts.copies(lab.hosts, name) == [h2.name], 120)
    assert not any(blocks.begun(h2, name, d) for d in devices), "it has booted"
    assert h1.sh(f"cat /etc/xen/{name}.cfg") == file

    for device in devices:
        wait_for(f"{name} writes on to {device}", lambda d=device: len(blocks.writes(h2, name, d)) > 3)
    figures = {"allowed": allowed, "drain_s": round(took, 1), "longest_silence_s": connection.ends(),
               "blocks": verified(h2, name, devices)}
    for line in ("violin guests", "violin disk list", "violin env show office"):
        operator.types(h2, line)
    return operator, figures


def reboots(name, address, hashes):
    """The guest rests, and its disks have these hashes."""
    began = time.monotonic()
    h2.type(name, "reboot -f")
    begins_with(h2, name, hashes)
    took = time.monotonic() - began
    Connection(lab.machine, address).ends()
    verified(h2, name, hashes)
    assert facts.copies(lab.hosts, name) == [h2.name]
    return {"reboot_s": round(took, 1)}


def leaves(name, address, disks, looks=lambda: None):
    """disks: a Disk for each of the guest's devices. looks: checks more at host2, before and after the reboot."""
    operator, figures = drains(name, address, disks)
    hashes = rests(h2, name, disks)
    for device, md5 in sums(h2, name, disks).items():
        disks[device].holds(h2, md5)
    figures["left_behind"] = [disk.set_aside(h1) for disk in disks.values()]
    operator.types(h1, "violin disk list")
    looks()

    figures.update(reboots(name, address, hashes))
    looks()
    return figures


def files_are_free_while_off():
    """The operator resizes one of web's files and replaces the other, and it starts on both."""
    hashes = rests(h2, "web", ["xvda", "xvdb"])
    h2.type("web", "poweroff -f")
    wait_for("its devices are gone", lambda: "violin-" not in h2.sh("ls /dev/mapper"), 240)
    wait_for("its server has ended", lambda: not h2.sh("cat /sys/block/nbd*/pid 2>/dev/null; true").strip(), 240)
    h2.sh(f"cd {FILES}; qemu-img check web-data.qcow2 && qemu-img resize -f qcow2 web-data.qcow2 12M && "
          "cp web.img new && mv new web.img")
    wait_for("it is off", lambda: " off" in h2.violin("guests"), 240)

    h2.sh("violin guest start web", timeout=900)
    begins_with(h2, "web", {"xvda": hashes["xvda"]}, starts=1)
    assert "deleted" not in h2.sh("cat /sys/block/loop*/loop/backing_file")
    assert "12 MiB" in h2.violin("disk list") and "web.img was replaced" in h2.violin("history --kind disk --json")


# ---- facts --------------------------------------------------------------------------------------

@fact
@follows(None)
def hosts():
    """two hosts boot, with a bridge and a volume group each, and a volume group that they share"""
    for h in lab.hosts:
        h.boot()
    each(lab.hosts, lambda h: h.prepare())
    h1.sh("vgcreate -qq san /dev/sda")


@fact
@follows(hosts)
def pv_runs():
    """a PV guest with pygrub runs on two volumes, as xen-tools makes it"""
    words = "ip4=192.168.77.11/24 writes=xvda2+20,xvda1"
    volume("/dev/vg0/mail-disk", 24, lab.as_is.grub_disk("mail.img", "menu.lst", "vmlinux.gz", words))
    volume("/dev/vg0/mail-swap", 4)
    xl_create("mail", """bootloader = 'pygrub'
vcpus = '1'
memory = '128'
root = '/dev/xvda2 ro'
disk = [ 'phy:/dev/vg0/mail-disk,xvda2,w', 'phy:/dev/vg0/mail-swap,xvda1,w' ]
vif = [ 'ip=192.168.77.11 ,mac=00:16:3E:00:00:11' ]
on_poweroff = 'destroy'
on_reboot = 'restart'
on_crash = 'restart'""", "xvda2", "xvda1")


@fact
@follows(pv_runs)
def pv_moves():
    """it leaves live; its volumes arrive as volumes, and it reboots by the other host's pygrub"""
    return leaves("mail", "192.168.77.11", {"xvda2": Disk("volume", "/dev/vg0/mail-disk", "/mnt/as-is/mail.img"),
                                            "xvda1": Disk("volume", "/dev/vg0/mail-swap")})


@fact
@follows(hosts)
def grub_runs():
    """a PVH guest runs from GRUB for Xen, on a raw file and a qcow2 file"""
    image = lab.as_is.grub_disk("web.img", "grub.cfg", "vmlinuz", "ip4=192.168.77.12/24 writes=xvda+20,xvdb")
    h1.sh(f"cd {FILES}; cp {image} web.img && truncate -s 24M web.img && qemu-img create -q -f qcow2 web-data.qcow2 8M")
    xl_create("web", f"""type = 'pvh'
kernel = '/usr/lib/grub-xen/grub-i386-xen_pvh.bin'
memory = 144
disk = [ 'file:{FILES}/web.img,xvda,w', '{FILES}/web-data.qcow2,qcow2,xvdb,rw' ]
vif = [ 'bridge=xenbr0' ]""", "xvda", "xvdb")


@fact
@follows(grub_runs)
def grub_moves():
    """it leaves live, and reboots on a host that had no GRUB; its files keep their formats, and are free when off"""
    h2.sh("rm -r /usr/lib/grub-xen")
    figures = leaves("web", "192.168.77.12", {"xvda": Disk("raw", FILES + "/web.img", "/mnt/as-is/web.img"),
                                              "xvdb": Disk("qcow2", FILES + "/web-data.qcow2")})
    files_are_free_while_off()
    return figures


@fact
@follows(hosts)
def hvm_runs():
    """an HVM guest runs on a volume, with a disc and a VNC password"""
    as_is_qemu.install(lab.as_is, lab.hosts)
    volume("/dev/vg0/desk", 24, lab.as_is.bios_disk("desk.img", "ip4=192.168.77.13/24 writes=xvda+20 disc=1"))
    h1.sh(f"mkdir -p /srv/iso && cp {lab.as_is.disc('tools.iso')} /srv/iso")
    xl_create("desk", f"""builder = 'hvm'
memory = 144
disk = [ 'phy:/dev/vg0/desk,hda,w', 'file:/srv/iso/tools.iso,hdc:cdrom,r' ]
vif = [ 'mac=00:16:3e:00:00:13,bridge=xenbr0' ]
boot = 'c'
vnc = 1
vnclisten = '{h1.ip}'
vncpasswd = '{PASSWORD}'""", "xvda")


@fact
@follows(hvm_runs)
def hvm_moves():
    """it leaves live, still reads its disc, and its console takes its password and no other"""
    disc = h1.sh("md5sum </srv/iso/tools.iso").split()[0]

    def looks():
        assert sums(h2, "desk", ["sr0"]) == {"sr0": disc}
        assert [vnc_admits(h2, "desk", word) for word in (PASSWORD, "other")] == [True, False]
    return leaves("desk", "192.168.77.13", {"xvda": Disk("volume", "/dev/vg0/desk", "/mnt/as-is/desk.img")}, looks)


@fact
@follows(hosts)
def shared_runs():
    """a PVH guest runs on a volume that both hosts see"""
    volume("/dev/san/books", 8)
    xl_create("books", f"""type = 'pvh'
{kernel_in_boot("ip4=192.168.77.14/24 writes=xvda")}
memory = 96
disk = [ 'phy:/dev/san/books,xvda,w' ]
vif = [ 'mac=00:16:3e:00:00:14,bridge=xenbr0' ]""", "xvda")


@fact
@follows(shared_runs)
def shared_moves():
    """it leaves live without a copy, and reboots"""
    name, address, disk = "books", "192.168.77.14", Disk("volume", "/dev/san/books")
    _, figures = drains(name, address, ["xvda"], shared=True)
    hashes = rests(h2, name, ["xvda"])
    disk.holds(h2, sums(h2, name, ["xvda"])["xvda"])
    for h in lab.hosts:
        assert disk.neighbours(h) == [name] and not h.json("disk list")["disks"], f"{h.name} has a copy"
    return {**figures, **reboots(name, address, hashes)}


@fact
@follows(shared_moves)
def shared_survives():
    """it is protected without a standby copy, and after a power cut it runs on the other host with every block"""
    name, operator = "books", Operator(lab, "books-protected")
    operator.types(h1, "violin undrain host1")
    lab.machine.joins(h1.json("invite")["token"], **SETTINGS)
    wait_for("the witness is there", lambda: [m["state"] for m in h2.json("members")] == ["alive"] * 3)
    operator.types(h1, "violin env protect office --wait")
    assert not h1.json("disk list")["disks"], "host1 has a copy"

    hashes, began = rests(h2, name, ["xvda"]), time.monotonic()
    h2.kill()
    begins_with(h1, name, hashes, starts=1)
    took = time.monotonic() - began
    Connection(lab.machine, "192.168.77.14").ends()
    return {"runs_again_s": round(took, 1), "blocks": verified(h1, name, ["xvda"])}


@fact
@follows(hosts)
def nat_runs():
    """a PVH guest runs on a NAT bridge that only its host has, which forwards a port to it"""
    h1.sh(f"""set -e; for m in nft_ct nft_chain_nat nft_masq nft_nat; do modprobe $m; done
        ip link add virbr0 address 52:54:00:00:03:01 type bridge forward_delay 0
        ip addr add 192.168.122.1/24 dev virbr0; ip link set virbr0 up; echo 1 >/proc/sys/net/ipv4/ip_forward
        nft 'table ip nat {{
            chain in {{ type nat hook prerouting priority -100
                        ip daddr {h1.ip} tcp dport 7000 dnat to 192.168.122.15; }}
            chain out {{ type nat hook postrouting priority 100; ip saddr 192.168.122.0/24 masquerade; }}
        }}'
        truncate -s 4M {FILES}/build.img""")
    xl_create("build", f"""type = 'pvh'
{kernel_in_boot("ip4=192.168.122.15/24 gw=192.168.122.1 writes=xvda")}
memory = 96
disk = [ '{FILES}/build.img,raw,xvda,rw' ]
vif = [ 'mac=00:16:3e:00:00:15,bridge=virbr0' ]""", "xvda")


@fact
@follows(nat_runs)
def nat_moves():
    """it leaves live for a host without that bridge, and is still reached through its former host's NAT"""
    def looks():
        h2.sh("test ! -e /sys/class/net/virbr0")
    return leaves("build", h1.ip, {"xvda": Disk("raw", FILES + "/build.img")}, looks)


def main():
    global lab, h1, h2
    lab = AsIsLab(sys.argv[1])
    h1, h2 = lab.hosts
    facts.ends("check_as_is", facts.run(lab, "as_is.json", sys.argv[2:]))


if __name__ == "__main__":
    main()
