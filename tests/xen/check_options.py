#!/usr/bin/env python3
"""check_options.py PROGRAM OPTIONS: what becomes of every option in Debian's xl.cfg(5) when its guest moves to another host.

For each option, `xl create -n` says which keys of libxl's configuration it sets, and OPTIONS (build/tests/options) what the
program does with them. A few guests have all that is carried and goes together; each moves once, and both hosts' `xl list -l`
must agree, also after a reboot of the second. The table is printed and written to build/xen/options.json.
An option that this file has no example for fails."""
import json, os, re, shutil, subprocess, sys, time

sys.dont_write_bytecode = True
import facts
from facts import booted, bridge, fact, guest, wait_for
from images import CMDLINE, SELDOM
from xenlab import DOM0_MEM, JUMBO, OBSERVE, XenLab

lab = h1 = h2 = tool = None
left = {}  # guest: its configuration at the first host
table = {}  # option: {"fate", "keys", "why", "shown"}
LINUX = 'kernel = "/mnt/images/vmlinux.gz"\nramdisk = "/mnt/images/domu.cpio"\n'
BASE = {"pvh": 'name = "base"\ntype = "pvh"\nuuid = "11111111-2222-3333-4444-555555555555"\nmemory = 96\nvcpus = 1\n' + LINUX}
BASE["hvm"], BASE["pv"] = (BASE["pvh"].replace('"pvh"', f'"{t}"') for t in ("hvm", "pv"))

# An example of each option, after the guest's type if that isn't PVH.
PVH = """
name = "other" | type = "hvm" | builder = "hvm" | pool = "Pool-0" | vcpus = 2 | maxvcpus = 2 | cpus = "0" | cpus_soft = "0" | cpu_weight = 300
cap = 50 | memory = 128 | maxmem = 128 | vnuma = [ ["pnode=0", "size=96", "vcpus=0", "vdistances=10"] ] | on_poweroff = "preserve"
on_reboot = "destroy" | on_watchdog = "restart" | on_crash = "coredump-restart" | on_soft_reset = "destroy" | kernel = "/k" | ramdisk = "/r"
cmdline = "quiet" | root = "/dev/xvda" | extra = "quiet" | pvshim = 1 | pvshim_path = "/s" | pvshim_cmdline = "x" | pvshim_extra = "x"
uuid = "11111111-2222-3333-4444-666666666666" | seclabel = "a:b:c" | init_seclabel = "a:b:c" | max_grant_frames = 48 | max_maptrack_frames = 512
max_grant_version = 1 | nomigrate = 1 | driver_domain = 1 | device_tree = "/t" | passthrough = "enabled" | xend_suspend_evtchn_compat = 1
vmtrace_buf_kb = 64 | vpmu = 1 | disk = [ "/d,raw,xvda,w" ] | vif = [ "mac=00:16:3e:00:00:01" ] | vtpm = [ "backend=0" ]
p9 = [ "tag=a,path=/p,security_model=none" ] | pvcalls = [ "backend=0" ] | vfb = [ "vnc=1" ] | channel = [ "name=a,connection=pty" ]
usbctrl = [ "version=2,ports=6" ] | usbdev = [ "type=hostdev,hostbus=1,hostaddr=1" ] | pci = [ "00:1f.0" ]
dtdev = [ "/d" ] | ioports = [ "2f8-2ff" ] | iomem = [ "a0,1" ] | irqs = [ 4 ] | max_event_channels = 512
vdispl = [ "connectors=a:1x1" ] | dm_restrict = 1 | device_model_user = "nobody" | vsnd = [ ["card, short-name=a"] ] | tee = "optee"
bootloader = "pygrub" | bootloader_args = [ "x" ] | hap = 0 | oos = 0 | shadow_memory = 16 | acpi = 0 | altp2m = "external" | nestedhvm = 1
cpuid = "host,avx=0" | tsc_mode = "native" | localtime = 1 | rtc_timeoffset = 60 | timer_mode = "one_missed_tick_pending"
stubdomain_kernel = "/k" | stubdomain_cmdline = "x" | stubdomain_ramdisk = "/r" | stubdomain_memory = 64 | device_model_override = "/q"
device_model_version = "qemu-xen-traditional" | device_model_stubdomain_override = 1 | device_model_stubdomain_seclabel = "a:b:c"
device_model_args = [ "-s" ] | device_model_args_pv = [ "-s" ] | device_model_args_hvm = [ "-s" ] | gic_version = "v2" | vuart = "sbsa_uart"
msr_relaxed = 1 | vkb = [ "backend-type=linux" ]
"""
HVM = """
firmware = "ovmf" | rdm = "strategy=host" | gfx_passthru = 1 | rdm_mem_boundary = 1024 | boot = "dc" | hdtype = "ahci" | bios = "ovmf" | bios_path_override = "/b"
pae = 0 | acpi_s3 = 0 | acpi_s4 = 0 | acpi_laptop_slate = 1 | apic = 0 | nx = 0 | hpet = 0 | altp2mhvm = 1 | acpi_firmware = "/a"
smbios_firmware = "/s" | ms_vm_genid = "generate" | vpt_align = 0 | mmio_hole = 1024 | xen_platform_pci = 0 | viridian = [ "base", "freq" ]
videoram = 32 | stdvga = 1 | vga = "none" | vnc = 0 | vnclisten = "localhost" | vncdisplay = 7 | vncunused = 0 | vncpasswd = "secret"
keymap = "de" | sdl = 1 | opengl = 1 | nographic = 1 | spice = 1 | spicehost = "127.0.0.1" | spiceport = 6000 | spicetls_port = 6001
spicedisable_ticketing = 1 | spicepasswd = "secret" | spiceagent_mouse = 0 | spicevdagent = 1 | spice_clipboard_sharing = 1
spiceusbredirection = 2 | spice_image_compression = "off" | spice_streaming_video = "off" | serial = "pty" | soundhw = "ac97" | vkb_device = 0
usb = 1 | usbversion = 2 | usbdevice = "tablet" | vendor_device = "xenserver" | mca_caps = [ "lmce" ]
"""
PV = "e820_host = 1"
# Options that say something only about devices of another one, which is refused.
PART_OF = {"pci_permissive": "pci", "pci_msitranslate": "pci", "pci_seize": "pci", "pci_power_mgmt": "pci"}

# Carried, but no guest of this lab can have it. The unit test has it instead.
NOT_HERE = {"hap": "Debian's Xen has no shadow paging", "oos": "Debian's Xen has no shadow paging",
            "altp2m": "an emulated CPU hasn't it", "altp2mhvm": "an emulated CPU hasn't it",
            "vpmu": "an emulated CPU hasn't it", "mca_caps": "an emulated CPU hasn't it",
            "cpus": "an emulated host has one CPU", "cpus_soft": "an emulated host has one CPU",
            "bios": "the lab has no OVMF", "firmware": "the lab has no OVMF",
            "bootloader": "check-xen-as-is has pygrub", "bootloader_args": "this lab has no pygrub",
            "vncpasswd": "check-xen-as-is has a QEMU with its cipher"}

# What libxl leaves open for the guest at first, and the host to which it migrates is told.
FILLED = "b_info/avail_vcpus", "b_info/max_vcpus", "b_info/dm_restrict"
# Each host decides where a console listens.
HOSTS_OWN = "vnc/listen", "vnc/findunused", "vnc/display"
FATES = "told", "harmless", "carried", "refused", "unknown"  # the worst key's is the option's

# ---- the guests: all that is carried and goes together ----------------------------------------------

# Linux, so that its memory and its card are real ones.
SETTINGS = LINUX + f"""type = "pvh"
extra = "{CMDLINE} ip4=10.9.0.3/24 {SELDOM}"
memory = 128
maxmem = 160
vcpus = 1
maxvcpus = 2
cpu_weight = 300
cap = 90
pool = "Pool-0"
max_grant_frames = 48
max_maptrack_frames = 512
max_grant_version = 1
max_event_channels = 512
shadow_memory = 16
tsc_mode = "native"
localtime = 1
rtc_timeoffset = 60
timer_mode = "one_missed_tick_pending"
msr_relaxed = 1
on_poweroff = "preserve"
on_reboot = "rename-restart"
on_crash = "coredump-restart"
on_watchdog = "preserve"
on_soft_reset = "restart"
disk = [ "vdev=xvda,direct-io-safe,target=DISK", "vdev=xvdb,access=ro,target=/mnt/images/idle" ]
"""
SHIM = f"""type = "pvh"
kernel = "/mnt/images/vmlinuz"
ramdisk = "/mnt/images/domu.cpio"
extra = "{CMDLINE} {SELDOM}"
memory = 448 # with 300, the shim finds no room for the kernel
msr_relaxed = 1 # else the shim crashes on the emulated CPU
pvshim = 1
pvshim_cmdline = "pv-shim console=pv"
pvshim_extra = "loglvl=warning"
vfb = [ "vnc=1,keymap=en-us" ]
"""
# PCs whose kernel does nothing, which is enough for a device model to have a state. Without any, they would reboot every minute.
SCREEN = """type = "hvm"
kernel = "/mnt/images/idle"
memory = 80
vga = "stdvga"
videoram = 32
vnc = 1
vnclisten = "localhost"
vncdisplay = 7
vncunused = 0
keymap = "en-us"
serial = "pty"
usb = 1
usbdevice = "tablet"
boot = "dc"
acpi_s3 = 0
acpi_s4 = 0
acpi_laptop_slate = 1
hpet = 0
vpt_align = 0
viridian = [ "base", "freq" ]
nestedhvm = 1
soundhw = "ac97"
disk = [ "vdev=hdc,cdrom,target=/mnt/images/idle", ",,hdd,cdrom" ]
"""
BARE = """type = "hvm"
kernel = "/mnt/images/idle"
memory = 48
vga = "none"
vnc = 0
nographic = 1
serial = [ "pty", "null" ]
usbversion = 2
hdtype = "ahci"
acpi = 0
pae = 0
nx = 0
apic = 0
xen_platform_pci = 0
vkb_device = 0
mmio_hole = 1024
ms_vm_genid = "generate"
vendor_device = "xenserver"
dm_restrict = 1
"""
PLAIN = """type = "hvm"
kernel = "/mnt/images/idle"
memory = 32
vga = "none"
dm_restrict = 0
"""
# Each guest's configuration, and the environments and settings of its network cards.
VIF = "vifname=web-{n},ip=10.9.0.{n},rate=10Mb/s,devid=2,mtu=1400,script=vif-own"
GUESTS = {"settings": (SETTINGS, {"web": VIF, "db": "devid=5"}), "screen": (SCREEN, {"web": VIF + ",model=e1000"}),
          "bare": (BARE, {"web": VIF}), "plain": (PLAIN, {"web": "type=vif"}), "shim": (SHIM, {"web": "devid=0"})}


def examples():
    """(type, line) of each option."""
    found = {}
    for kind, text in (("pvh", PVH), ("hvm", HVM), ("pv", PV)):
        for line in re.split(r" \| |\n", text.strip()):
            found[line.split(" = ")[0]] = kind, line
    return found


def manual():
    """The options that Debian's manual page has, not those inside of another's value."""
    import glob, gzip
    deb = glob.glob(lab.images.path("debs", "xen-utils-common_*.deb"))[0]
    tar = subprocess.run(["dpkg-deb", "--fsys-tarfile", deb], stdout=subprocess.PIPE, check=True).stdout
    page = subprocess.run(["tar", "-xO", "./usr/share/man/man5/xl.cfg.5.gz"], input=tar, stdout=subprocess.PIPE, check=True).stdout
    depth, names = 0, []
    for line in gzip.decompress(page).decode().splitlines():
        depth += line.startswith(".RS") - line.startswith(".RE")
        m = re.match(r'(?:\.ie n )?\.IP "+\\fB(?:\\s-?\d)?([a-z0-9_]+)=', line)
        if m and depth == 0 and m.group(1) not in names:
            names.append(m.group(1))
    return names


def numbered(config, path=""):
    """The keys and values of all that a configuration sets, with each device's place in its list."""
    if isinstance(config, list) and config and isinstance(config[0], dict):
        config = dict(enumerate(config))
    if not isinstance(config, dict):
        return {path: json.dumps(config)}
    return {key: value for k, v in config.items() for key, value in numbered(v, f"{path}/{k}" if path else k).items()}


def of_any(key):
    """As the program's table has it: # stands for any device of a list."""
    return re.sub(r"/\d+/", "/#/", key)


def leaves(config):
    return [(of_any(key), value) for key, value in numbered(config).items()]


def decided(keys):
    """What the program does with each key: (fate, name, reason, usual values)."""
    up = {k: ["/".join(k.split("/")[:n + 1]) for n in range(k.count("/") + 1)] for k in keys}
    asked = sorted({p for ps in up.values() for p in ps})
    said = subprocess.run([tool], input="".join(p + "\n" for p in asked), stdout=subprocess.PIPE, text=True, check=True).stdout
    known = dict(line.split("\t", 1) for line in said.splitlines())
    return {k: next((tuple(known[p].split("\t")) for p in ps if not known[p].startswith("unknown")), ("unknown", "", "", ""))
            for k, ps in up.items()}


@fact
def starts():
    """two hosts boot and are a domain"""
    boot(h1, h2)
    facts.found(h1, h2)
    for name in ("web", "db"):
        h1.violin("env create " + name)


def boot(*hosts):
    lab.boot(hosts)
    folder = f"/usr/lib/xen-{lab.images.xen}/boot"
    shutil.copy(f"{lab.images.pkgs}{folder}/xen-shim", lab.images.share)
    for h in hosts:
        h.sh(f"cp /mnt/xen-shim {folder}")
        h.sh("cp /etc/xen/scripts/vif-bridge /etc/xen/scripts/vif-own")
        h.configure(settle_time=0, vif_scripts=["vif-own"], **OBSERVE)


@fact
def decides():
    """each option of xl.cfg(5) sets keys that the program has decided about"""
    of, names = examples(), manual()
    folder = os.path.join(lab.images.share, "options")
    os.makedirs(folder, exist_ok=True)
    missing = [n for n in names if n not in of and n not in PART_OF]
    assert not missing, f"nobody has decided about {', '.join(missing)}"
    for name, (kind, line) in {**{f"base-{k}": (k, "") for k in BASE}, **of}.items():
        given = [b for b in BASE[kind].splitlines() if b.split(" = ")[0] != {"builder": "type"}.get(name, name)]
        with open(os.path.join(folder, name + ".cfg"), "w") as f:
            f.write("\n".join([*given, line, ""]))
    h1.sh("cd /mnt/options; for f in *.cfg; do xl create -n $f >/root/${f%.cfg}.json 2>/root/said || cat /root/said; done", timeout=900)
    said = h1.sh("cd /root; for f in *.json; do echo \"==== ${f%.json}\"; cat $f; done")
    with open(lab.images.path("options.txt"), "w") as f:
        f.write(said)
    configs = {m[0]: json.loads(m[1]) for m in re.findall(r"==== (\S+)\n(\{.*?\n\})", said, re.S)}
    for name in names:
        if name in PART_OF:
            table[name] = {"fate": "refused", "why": f"it is part of `{PART_OF[name]}`", "keys": []}
            continue
        kind = of[name][0]
        base = leaves(configs["base-" + kind])
        keys = {k for k, _ in set(base) ^ set(leaves(configs.get(name, configs["base-" + kind])))}
        fates = decided(keys)
        worst = max(fates.values(), key=lambda f: FATES.index(f[0]), default=("unknown", "", "xl doesn't take the example"))
        table[name] = {"fate": worst[0], "why": worst[2], "keys": sorted(keys)}
    unknown = [n for n, t in table.items() if t["fate"] == "unknown" or not t["keys"] and n not in PART_OF]
    assert not unknown, f"{', '.join(unknown)}: " + str([table[n] for n in unknown])
    return {"options": len(names), **{f: sum(t["fate"] == f for t in table.values()) for f in ("told", "carried", "harmless", "refused")}}


def config(host, name):
    return next(d["config"] for d in json.loads(host.sh("xl list -l")) if d["config"]["c_info"]["name"] == name)


def lost(before, after):
    """What a guest doesn't have any more, or has now."""
    a, b = numbered(before), numbered(after)
    fates, wrong = decided({of_any(k) for k in {*a, *b}}), []
    for key in sorted(k for k in {*a, *b} if a.get(k) != b.get(k)):
        fate, _, _, usual = fates[of_any(key)]
        value = a.get(key) or b[key]
        plain = {'"True"': "1", '"False"': "0"}.get(value, value.strip('"'))
        if key.startswith("c_info/xsdata/"):  # written into xenstore, of which libxl knows only after a move; kept() compares it there
            continue
        if key not in a and key in FILLED or (key not in a or key not in b) and plain in usual.split():
            continue
        if fate != "harmless" and not key.endswith(HOSTS_OWN):
            wrong.append(f"{key}: {a.get(key)} before, {b.get(key)} afterwards")
    return wrong


def kept(name):
    """The guest at the second host is the one that left the first."""
    wrong = lost(left[name], config(h2, name))
    assert not wrong, f"{name}: " + "\n".join(wrong)
    assert h2.sh(f"xenstore-read /local/domain/$(xl domid {name})/vm-data/role").strip() == "a web server"


def moves(name, n):
    text, cards = GUESTS[name]
    vifs = ", ".join(f'"mac=00:16:3e:09:{i:02x}:{n:02x},bridge={bridge(h1, e)},{v.format(n=n)}"' for i, (e, v) in enumerate(cards.items()))
    if "DISK" in text:
        h1.violin(f"disk create {name} 8M")
        text = text.replace("DISK", h1.json(f"disk show {name}")["device"])
    h1.xl_create(name, f'name = "{name}"\n{text}vif = [ {vifs} ]\n')
    h1.sh(f"xenstore-write /local/domain/$(xl domid {name})/vm-data/role 'a web server'")
    g = wait_for(f"{name} can migrate", lambda: next((g for g in h1.json("guests") if g["name"] == name and g["movable"]), None), 120)
    if name in ("settings", "shim"):  # until its balloon has given back what it has beyond `memory`, Xen can't copy it
        booted(h1, name)
    left[name] = config(h1, name)
    for _ in range(3):  # while its BIOS still takes memory, a copy isn't whole
        said = h1.violin(f"migrate {name} host2", check=False, timeout=1200)
        if "its memory was changed" not in said:
            break
        wait_for("both sides are done with it", lambda: facts.settled((h1, h2)))
    assert facts.running((h1, h2), name) == ["host2"], said
    kept(name)
    for option, t in table.items():
        has = {k for k, _ in leaves(left[name])} & set(t["keys"])
        if has and ("shown" not in t or f"\n{option} = " in text):  # rather a guest that sets it than one that has its default
            t["shown"] = name
    return {"memory_mib": g["memory_mib"]}


@fact
def settings():
    """a Linux guest keeps its settings, its disks, and its cards in two environments"""
    return moves("settings", 3)


@fact
def screen():
    """a PC with an emulated screen, sound, USB and two drives keeps them"""
    return moves("screen", 4)


@fact
def bare():
    """a PC with a restricted device model keeps what it doesn't have"""
    return moves("bare", 5)


@fact
def plain():
    """a PC keeps a card that isn't emulated, and a device model that its operator wants unrestricted"""
    return moves("plain", 6)


@fact
def shim():
    """a PV kernel in Xen's shim keeps the shim's settings, and its frame buffer"""
    return moves("shim", 7)


@fact
@facts.needs(settings, screen, bare, plain, shim)
def after_a_power_cut():
    """their new host loses its power, and starts them again with all their settings"""
    h2.kill()
    boot(h2)
    h2.start()
    for name in left:
        wait_for(f"{name} runs", lambda name=name: facts.state_of(h2, name) == "running", 600)
    try:
        for name in left:
            kept(name)
    finally:
        h2.sh("; ".join(f"xl destroy {name}" for name in left))
    return {"guests": len(left)}


@fact
def explains():
    """explain names an option that keeps a guest on its host, and what the other host lacks"""
    def make(name, option, vif):
        h1.xl_create(name, f'name = "{name}"\ntype = "hvm"\nvga = "none"\nmemory = 32\nkernel = "/mnt/images/idle"\n{option}\n'
                           f'vif = [ "bridge={bridge(h1, "web")},type=vif,{vif}" ]\n')
        wait_for(f"{name} is known", lambda: guest(h1, name))

    def says(name, words):
        wait_for(f"explain says {words}", lambda: words in h1.violin(f"explain {name} --on host2", check=False))

    make("fixed", "nomigrate = 1", "devid=0")
    says("fixed", "nomigrate")
    h1.sh("xl destroy fixed; cp /etc/xen/scripts/vif-bridge /etc/xen/scripts/vif-other")
    make("picky", "", "script=vif-other")
    says("picky", "`script` isn't in this host's vif-scripts")
    h1.sh("xl destroy picky")
    make("named", "", "vifname=uplink")
    h2.sh("ip link add uplink type bridge")
    says("named", "called as its `vifname`")
    h1.sh("xl destroy named")


@fact
@facts.needs(decides, settings, screen, bare, plain, shim)
def nothing_lost():
    """each option is carried by a guest that moved, harmless, or refused by its name"""
    print(f"{'OPTION':34}{'FATE':10}WHY")
    for name, t in table.items():
        if t["fate"] in ("carried", "told"):
            t["why"] = f"the guest {t['shown']} kept it" if "shown" in t else f"not tried: {NOT_HERE.get(name, '')}"
            t["fate"] = "carried" if "shown" in t or name in NOT_HERE else "lost"
        print(f"{name:34}{t['fate']:10}{t['why']}")
    with open(lab.images.path("options.json"), "w") as f:
        json.dump(table, f, indent=1)
    assert not [n for n, t in table.items() if t["fate"] == "lost"]


def main():
    global lab, h1, h2, tool
    program, tool, *only = sys.argv[1:]
    lab = XenLab(program, 2, "options", mtu=JUMBO)
    h1, h2 = lab.hosts
    h1.memory = h2.memory = DOM0_MEM + 1088
    facts.ends("options", facts.run(lab, "options-facts.json", only))


if __name__ == "__main__":
    main()
