#!/usr/bin/env python3
"""check_guests.py PROGRAM [FACT…]: guests move between hosts as operators have them: two with Debian 12 (Xen 4.17) and one with
Debian 13 (Xen 4.20); HVM guests with QEMU as their device model, too.

PROGRAM is a build for this machine's Debian; the lab builds the other's. Facts and figures: build/xen/guests.json.
TIMES=20: each move and each reboot so often, on hosts that stay up, and how many of them failed."""
import os, sys, time
from statistics import median

sys.dont_write_bytecode = True
import blocks, facts
from facts import Talk, booted, bridge, fact, guest, know_each_other, wait_for
from images import CMDLINE, SELDOM
from xenlab import JUMBO, OBSERVE, XenLab

TIMES = int(os.environ.get("TIMES", "1"))
SERVER = "10.9.0.1"
lab = h1 = h2 = h3 = None
talks = {}


def where(name):
    """The one host that has it."""
    have = facts.copies(lab.hosts, name)
    assert len(have) == 1, f"{name} is at {have}"
    return next(h for h in lab.hosts if h.name == have[0])


def often(once, times=TIMES):
    """Does it so many times, also after a failure: the medians of its figures, and how many failed."""
    figures, failed = [], []
    for n in range(1, times + 1):
        try:
            figures.append(once())
            said = ", ".join(f"{k} {v}" for k, v in figures[-1].items())
        except (AssertionError, RuntimeError) as e:
            said = f"failed: {e}"
            failed.append(f"{n}: {e}")
        if times > 1:
            print(f"      {n} of {times}: {said}", flush=True)
    assert not failed, f"{len(failed)} of {times} failed: " + "; ".join(failed)
    return {**{k: median(f[k] for f in figures) for k in figures[0]}, "times": times, "failed": 0}


def violin_migrate(source, target, name):
    source.violin(f"migrate {name} {target.name} --force", timeout=1500)  # an emulated host has no CPU time to spare


def there_and_back(name):
    """From the host where it is to the other with Debian 12, and back: figures of both ways."""
    source, figures = where(name), {}
    target = h2 if source is h1 else h1
    for way, a, b in (("out", source, target), ("back", target, source)):
        f = talks[name].measure(lambda a=a, b=b: violin_migrate(a, b, name), lambda b=b: where(name) is b)
        figures.update((f"{k}_{way}", v) for k, v in f.items())
    return figures


# ---- facts --------------------------------------------------------------------------------------

@fact
def starts():
    """two hosts with Debian 12 boot and are a domain"""
    began = time.monotonic()
    boot(h1, h2)
    h1.configure(**OBSERVE)
    h1.violin("init --domain lab")
    h1.start()
    h1.violin("env create web")
    joins(h2)
    return {"boot_s": round(time.monotonic() - began, 1), "xen": h1.json("status")["hypervisor"]["version"]}


def serves():
    """The other end of the guests' connections. It never moves, so its clocks go on."""
    if h1.domid("server") is None:
        h1.create("server", bridge(h1, "web"), "00:16:3e:09:00:01", 96, 96, f"ip4={SERVER}/24 serve=7000,7001 {SELDOM}")


def boot(*hosts):
    lab.boot(hosts)
    for h in hosts:
        h.sh("xl sched-credit2 -d 0 -w 2048")  # else each guest on the one CPU slows a migration down as much as another dom0


def joins(host):
    host.configure(**OBSERVE)
    host.violin("join " + h1.json("invite")["token"])
    host.start()
    know_each_other([h for h in lab.hosts if h.up], 240)


def clear():
    """Ends the guests of earlier facts. Some are left if a fact fails, or if the one that ends them isn't played."""
    for h in (h1, h2):
        for line in h.sh("xl list").splitlines()[2:]:
            h.sh(f"xl destroy {line.split()[1]}", check=False)


def make_hvm():
    """How many seconds it takes to boot."""
    serves()
    began = time.monotonic()
    h1.create_hvm("hvm", bridge(h1, "web"), "00:16:3e:09:00:02", 128, 192, f"ip4=10.9.0.2/24 talk={SERVER}:7000:2000 {SELDOM}")
    booted(h1, "hvm")
    boots = time.monotonic() - began
    talks["hvm"].flows()
    return boots


@fact
def hvm_made():
    """an HVM guest boots by its BIOS, and its balloon follows"""
    boots = make_hvm()
    for mib in (112, 144):
        h1.sh(f"xl mem-set hvm {mib}")
        wait_for(f"it has {mib} MiB", lambda mib=mib: abs(guest(h1, "hvm")["memory_mib"] - mib) < 4)
    return {"boots_s": round(boots, 1), "memory_mib": round(guest(h1, "hvm")["memory_mib"])}


@fact
@facts.needs(hvm_made)
def hvm_moves():
    """it moves live to the other host and back with its device model, and its TCP connection goes on"""
    booted(h1, "hvm")
    configured = guest(h1, "hvm")["configured_mib"]
    figures = often(lambda: there_and_back("hvm"), (TIMES + 1) // 2)  # each is two moves
    assert guest(h1, "hvm")["configured_mib"] == configured, guest(h1, "hvm")
    return {**figures, "configured_mib": configured}


@fact
@facts.needs(hvm_made)
def hvm_hangs():
    """while its device model hangs, its host goes on, and doesn't send it"""
    host = where("hvm")
    model, log = "$(pidof xen-qemu-system-i386)", "/var/log/violin.log"
    seen = int(host.sh(f"wc -l <{log}"))
    host.sh(f"kill -STOP {model}")
    try:
        began = time.monotonic()
        host.sh("xl sched-credit2 -d hvm -w 300")
        wait_for("its weight is seen", lambda: guest(host, "hvm")["weight"] == 300, every=0.2)
        took = time.monotonic() - began
        host.sh("key=/libxl/$(xl domid hvm)/device/vif/0/mac; xenstore-write $key $(xenstore-read $key)")  # its devices are read again
        host.sh("xl sched-credit2 -d hvm -w 256")
        wait_for("its old weight is seen", lambda: guest(host, "hvm")["weight"] == 256)
        said = host.sh(f"tail -n +{seen + 1} {log}")
        assert "qmp" not in said.lower(), said  # libxl has waited for the device model
        said = host.violin(f"migrate hvm {(h2 if host is h1 else h1).name}", check=False)
    finally:
        host.sh(f"kill -CONT {model}")
    assert "may hang" in said and where("hvm") is host, said
    talks["hvm"].flows()
    return {"seen_after_s": round(took, 1)}


@fact
@facts.needs(hvm_made)
def empty_stream():
    """a migration is given up before its first byte, since the balloon doesn't rest: the destination's agent goes on"""
    name, mib = "hvm", 136
    source = where(name)
    target = h2 if source is h1 else h1
    agent = target.sh("pidof violin-agent")
    said = source.sh(f"""key=/local/domain/$(xl domid {name})/memory/target; was=$(xenstore-read $key); kb={mib << 10}
        xenstore-write $key $kb; while sleep 0.5; do xenstore-write $key $((kb -= 4)); done &
        violin migrate {name} {target.name} --force; kill $!; wait; xenstore-write $key $was""", timeout=900)
    wait_for("both are done with it", lambda: facts.settled((source, target)))
    assert "changed its memory" in said, said
    assert target.sh("pidof violin-agent") == agent and where(name) is source


@fact
@facts.needs(hvm_made)
def hvm_reboots():
    """at the other host it reboots, is started again by violin, and is in its network again"""
    if where("hvm") is h1:
        violin_migrate(h1, h2, "hvm")
    return often(reboot)


def reboot():
    host, began = where("hvm"), time.monotonic()
    old = host.domid("hvm")
    host.type("hvm", "reboot -f")
    wait_for("another domain of the same name", lambda: host.domid("hvm") not in (None, old))
    booted(host, "hvm")
    talks["hvm"].flows()
    return {"reboots_s": round(time.monotonic() - began, 1)}


@fact
@facts.needs(hvm_made)
def hvm_ends():
    """it powers off, and is gone from every host"""
    where("hvm").type("hvm", "poweroff -f")
    wait_for("it is gone", lambda: not facts.copies(lab.hosts, "hvm"))


# ---- an HVM guest with writable disks -----------------------------------------------------------

@fact
def hvm_disks_move():
    """an HVM guest that has booted from a writable disk moves with it and with another that it writes to, and no block is bad"""
    clear()
    for name in ("system", "data"):
        h1.violin(f"disk create {name} 16M")
    h1.create_hvm("writer", bridge(h1, "web"), "00:16:3e:09:00:04", 128, 128, f"writes=xvdb:2 {SELDOM}",
                  [h1.json(f"disk show {name}")["device"] for name in ("system", "data")])
    booted(h1, "writer")
    wait_for("it writes", lambda: blocks.writes(h1, "writer", "xvdb"))
    return writer_moves(h1, h2)


def writer_moves(source, target):
    began = time.monotonic()
    violin_migrate(source, target, "writer")
    whole = time.monotonic() - began
    assert where("writer") is target
    return {"whole_s": round(whole, 1), "blocks": blocks.verified(target, "writer", "xvdb")}


@fact
@facts.needs(hvm_disks_move)
def hvm_disks_boot():
    """its BIOS boots it from the disk that has moved, it finds all that it wrote, and it moves back"""
    table = blocks.rests(h2, "writer", "xvdb")
    h2.type("writer", "reboot -f")
    written, bad, found = wait_for("it reads its disk", lambda: blocks.begun(h2, "writer", "xvdb"), 900)
    assert written and (bad, found) == (0, table), (written, bad, found, table)
    booted(h2, "writer")
    figures = writer_moves(h2, h1)
    h1.sh("xl destroy writer")
    return {**figures, "written": written}


@fact
def hvm_gets_disks():
    """a disk on shared storage is refused by name; one that is attached as xvda moves, though Violin had restricted the device model"""
    def restricted(host):
        return "-runas" in host.sh("cat /proc/$(xenstore-read /local/domain/$(xl domid pc)/image/device-model-pid)/cmdline")

    clear()
    h1.xl_create("pc", f'name = "pc"\ntype = "hvm"\nvga = "none"\nmemory = 32\nkernel = "/mnt/images/idle"\n'
                       f'vif = [ "bridge={bridge(h1, "web")},type=vif" ]\n')
    wait_for("it has moved", lambda: violin_migrate(h1, h2, "pc") or True, 900)  # not while its BIOS still takes memory
    assert restricted(h2)
    h2.violin("disk create late 8M")
    h2.sh(f"xl block-attach pc {h2.json('disk show late')['device']},raw,xvda,rw")
    wait_for("its disk is seen", lambda: h2.json("disk show late").get("guest") == "pc")
    violin_migrate(h2, h1, "pc")
    assert facts.running(lab.hosts, "pc") == [h1.name] and not restricted(h1)
    h1.sh("truncate -s 1M /mnt/shared.img; xl block-attach pc /mnt/shared.img,raw,xvdg,rw")
    why = wait_for("it can't migrate", lambda: guest(h1, "pc").get("why_not"))
    assert "shared storage (9P)" in why and why in h1.violin("explain pc --on host2", check=False), why
    h1.sh("xl destroy pc")
    return {"why": why}


# ---- kexec --------------------------------------------------------------------------------------

def kexec(host, name):
    """The guest starts the kernel that it finds in an archive on another disk. Its domain's id before that."""
    booted(host, name)
    old = host.domid(name)
    host.sh(f"tar -cf /mnt/kernel.tar -C /mnt/images vmlinuz domu.cpio; xl block-attach {name} /mnt/kernel.tar,raw,xvdg,ro")
    host.type(name, "cd /tmp; until tar -xf /dev/xvdg; do sleep 1; done; "
                    f"kexec vmlinuz domu.cpio '{CMDLINE} {SELDOM} second'")
    return old


@fact
def hvm_kexec():
    """an HVM guest that has moved starts another kernel by kexec in the same domain, and Violin still ends it when it powers off"""
    clear()
    h1.create_hvm("twice", bridge(h1, "web"), "00:16:3e:09:00:05", 256, 256, SELDOM)
    booted(h1, "twice")
    violin_migrate(h1, h2, "twice")
    old = kexec(h2, "twice")
    wait_for("a kernel has started", lambda: "DOMU-UP" in h2.guest_log("twice"), 600)
    assert h2.domid("twice") == old, h2.violin("history")
    blocks.inside(h2, "twice", "cat /proc/cmdline", " second")
    h2.type("twice", "poweroff -f")
    wait_for("it is gone", lambda: not facts.copies(lab.hosts, "twice"))


@fact
def pvh_kexec():
    """Xen has no soft reset for a PVH guest: it is started again, and the history says why"""
    clear()
    h1.violin(f"env create anew --guests 1 --kernel vmlinux.gz --ramdisk domu.cpio --memory 256 --append '{CMDLINE} {SELDOM}'")
    host = where("anew-1")
    old = kexec(host, "anew-1")
    wait_for("another domain of the same name", lambda: host.domid("anew-1") not in (None, old))
    booted(host, "anew-1")
    said = host.violin("history")
    assert "anew-1 reboots instead of its soft reset (kexec): Xen does that only for" in said, said
    host.type("anew-1", "poweroff -f")
    wait_for("it is gone", lambda: not facts.copies(lab.hosts, "anew-1"))


# ---- Xen's next release -------------------------------------------------------------------------

@fact
def newer_xen():
    """a host with Debian 13 boots and joins the domain"""
    clear()
    boot(h3)
    joins(h3)
    # This is answered only when it has read its images. Until then it takes no guest.
    wait_for("it knows its images", lambda: "no such image" in h3.violin("disk create none --copy missing", check=False))
    return {"xen": h3.json("status")["hypervisor"]["version"]}


@fact
@facts.needs(newer_xen)
def hvm_moves_to_newer_xen():
    """an HVM guest moves live from Debian 12 to Debian 13, and keeps the PIRQs that new guests don't get there"""
    make_hvm()
    blocks.inside(h1, "hvm", "cat /proc/interrupts", "xen-pirq")
    figures = talks["hvm"].measure(lambda: violin_migrate(h1, h3, "hvm"), lambda: where("hvm") is h3)
    assert '"pirq": "True"' in h3.sh("xl list -l hvm")
    failed = blocks.inside(h3, "hvm", "echo failed=$(dmesg | grep -c 'map irq failed')", r"failed=(\d+)").group(1)
    h3.sh("xl destroy hvm")
    assert failed == "0", f"{failed} of its interrupts are lost"
    return figures


@fact
@facts.needs(newer_xen)
def moves_to_newer_xen():
    """a guest moves live from Debian 12 to Debian 13, and its TCP connection goes on"""
    serves()
    return often(to_newer_xen)


def to_newer_xen():
    for h in lab.hosts:
        h.sh("xl destroy pvh", check=False)
    h1.create("pvh", bridge(h1, "web"), "00:16:3e:09:00:03", 96, 96, f"ip4=10.9.0.3/24 talk={SERVER}:7001:2000 {SELDOM}")
    booted(h1, "pvh")
    talks["pvh"].flows()
    return talks["pvh"].measure(lambda: violin_migrate(h1, h3, "pvh"), lambda: where("pvh") is h3)


@fact
@facts.needs(moves_to_newer_xen)
def no_way_back():
    """no guest is sent to an older Xen: explain, plan and migrate say why before anything is copied"""
    older = "Xen there is 4.17"
    answer = h3.json("explain pvh --on host1")
    assert older in " ".join(answer["here"] + answer["there"]), answer
    plan = h3.json("plan --without host3")
    stuck = {s["guest"]: s["why"] for s in plan["stuck"]}
    assert older in stuck.get("pvh", "") and not plan["moves"], plan
    began = time.monotonic()
    said = h3.violin("migrate pvh host1", check=False)
    assert older in said and where("pvh") is h3, said
    talks["pvh"].flows()
    return {"refused_s": round(time.monotonic() - began, 1), "why": stuck["pvh"]}


def main():
    global lab, h1, h2, h3
    only = facts.chosen(sys.argv[2:])
    newer = not only or newer_xen.__name__ in only  # the program must be built for it first
    lab = XenLab(sys.argv[1], (12, 12, 13) if newer else 2, "guests", mtu=JUMBO)
    h1, h2, h3 = lab.hosts if newer else (*lab.hosts, None)
    talks.update({"hvm": Talk(lab.hosts, "server", h1, "hvm", 7000), "pvh": Talk(lab.hosts, "server", h1, "pvh", 7001)})
    failed = facts.run(lab, "guests.json", only)
    facts.ends("check_guests", failed)


if __name__ == "__main__":
    main()
