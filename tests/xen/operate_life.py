"""operate_life.py: facts of check_operate.py about creating and changing a guest, and migrating it while off."""
import json

import facts
from facts import fact, follows, wait_for
from images import CMDLINE, SELDOM
from xenlab import OBSERVE, XenLab

NAME = "web-1"
lab = h1 = h2 = None


def make_lab(program):
    global lab, h1, h2
    lab = XenLab(program, 2, "operate-life")
    h1, h2 = lab.hosts
    return lab


def resumed():
    facts.know_each_other(lab.hosts)


def hosts():
    """The guest's host, and the other one."""
    return (h1, h2) if facts.state_of(h1, NAME) else (h2, h1)


def configured(host):
    """As libxl has it: memory, maximum, CPUs that are on, all CPUs, and the action after a crash."""
    config = json.loads(host.sh(f"xl list -l {NAME}"))[0]["config"]
    b = config["b_info"]
    return (b["target_memkb"] >> 10, b["max_memkb"] >> 10, len(b["avail_vcpus"]), b["max_vcpus"],
            config.get("on_crash", "destroy"))


def disk_of(host):
    (disk,) = [k for k in host.json("disk list")["disks"] if k["kind"] == "true"]
    return disk["device"]


@fact
@follows(None)
def life_hosts():
    """two hosts are a domain, and Violin has made a guest with a disk"""
    lab.boot(lab.hosts)
    for h in lab.hosts:
        h.configure(**OBSERVE)
    facts.found(h1, h2)
    h1.violin("env create web --guests 1 --kernel vmlinux.gz --ramdisk domu.cpio --memory 96 --max-memory 128 "
              f"--vcpus 2 --disk 8M --append '{CMDLINE} {SELDOM}'")


@fact
@follows(life_hosts)
def set_holds_at_once():
    """the guest loses a CPU, gets memory, and is started again after a crash, with the same size"""
    host, _ = hosts()
    wait_for("it has booted", lambda: "DOMU-UP" in host.guest_log(NAME), 900)
    changes = h1.json(f"guest set {NAME} --memory 112 --vcpus 1 --on-crash restart")["changes"]
    assert [c["at_once"] for c in changes] == [True] * 3, changes
    assert configured(host) == (112, 128, 1, 2, "restart"), configured(host)

    def has_one_cpu():
        host.type(NAME, "echo online=$(cat /sys/devices/system/cpu/online).")
        return "online=0." in host.guest_log(NAME)
    wait_for("it has noticed", has_one_cpu)

    domid = host.domid(NAME)
    host.type(NAME, "echo c >/proc/sysrq-trigger")
    wait_for("it is started again", lambda: facts.state_of(host, NAME) == "running" and host.domid(NAME) != domid)
    assert configured(host) == (112, 128, 1, 2, "restart"), configured(host)


@fact
@follows(life_hosts)
def migrates_while_off():
    """with every byte of its disk, and starts on the other host with what had to wait for that"""
    source, to = hosts()
    changes = h1.json(f"guest set {NAME} --memory 144 --vcpus 3 --on-crash preserve")["changes"]
    assert [c["at_once"] for c in changes] == [False, False, False, True], changes
    h1.violin(f"guest stop {NAME} --force")
    source.sh(f"dd if=/dev/urandom of={disk_of(source)} bs=1M count=8 conv=fsync")
    digest = source.sh(f"sha256sum <{disk_of(source)}")

    h1.violin(f"migrate {NAME} {to.name}")
    assert to.sh(f"sha256sum <{disk_of(to)}") == digest and not facts.copies(lab.hosts, NAME)
    h1.violin(f"guest start {NAME}")
    assert facts.running(lab.hosts, NAME) == [to.name]
    assert configured(to) == (144, 144, 3, 3, "preserve"), configured(to)


@fact
@follows(life_hosts)
def one_guest():
    """it is created, edited, renamed and migrated, starts with its second interface, and its clone boots beside it"""
    def macs(host, name):
        return {nic["mac"] for nic in json.loads(host.sh(f"xl list -l {name}"))[0]["config"]["nics"]}

    h1.violin(f"guest stop {NAME} --force")
    h1.violin("--host host1 guest create mail --kernel vmlinux.gz --ramdisk domu.cpio --memory 96 --max-memory 96 "
              f"--disk 2M --append '{CMDLINE} {SELDOM}'")
    wait_for("it has booted", lambda: "DOMU-UP" in h1.guest_log("mail"), 900)

    h1.violin("guest edit mail --print >/tmp/mail.cfg")
    h1.sh("""echo 'vif += ["bridge=web"]; memory = 112' >>/tmp/mail.cfg""")
    changes = h1.json("guest edit mail --file /tmp/mail.cfg")["changes"]

    h1.violin("guest rename mail mx1")
    h1.violin(f"migrate mx1 {h2.name}")
    assert len(macs(h2, "mx1")) == 1 and facts.running(lab.hosts, "mx1") == [h2.name]

    for line in "clone mx1 twin", "stop mx1 --force", "start mx1", "start twin":
        h2.violin(f"guest {line}")
    wait_for("its clone has booted", lambda: "DOMU-UP" in h2.guest_log("twin"), 900)
    assert len(macs(h2, "mx1") | macs(h2, "twin")) == 4 and facts.state_of(h2, "mx1") == "running"

    assert changes == ["memory", "vif"], changes
    h2.violin("guest file mx1 --here >/tmp/mail.cfg")
    h2.sh("xl -N create /tmp/mail.cfg")
