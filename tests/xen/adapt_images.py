"""adapt_images.py: what check_adapt.py boots beside the lab's usual images. All is kept below build/xen/adapt."""
import filecmp
import glob
import os
import shutil

from images_debian import ROOT, Debian, install_system, sh
from saved import SHARE

LIB = "/usr/lib/x86_64-linux-gnu"
MPI_PACKAGES = ["openmpi-bin", "lammps"]
# Open MPI loads all plugins that it finds, which is slow under emulation. A job over TCP needs these.
MPI_PLUGINS = """allocator_* bml_r2 btl_self btl_tcp coll_basic coll_libnbc errmgr_default_* ess_env ess_hnp
ess_pmi filem_raw grpcomm_direct iof_hnp iof_orted odls_default oob_tcp plm_rsh pml_ob1 pmix_ext3x reachable_weighted
regx_fwd rmaps_round_robin rml_oob routed_radix schizo_ompi schizo_orte shmem_mmap state_app state_hnp
state_orted topo_basic""".split()
# No agent, since memory isn't short. Unlike tmpfs, ramfs may fill more than half of the memory.
GUEST_WORDS = "report=no rootfstype=ramfs"
# The liquid of LAMMPS's own benchmark, which is chaotic: any damage to a rank shows in the result. It is a bar of
# 16,384 atoms, because the halves of a cube exchange so much that an emulated network would take most of the time.
MELT = """units lj
lattice fcc 0.8442
region box block 0 64 0 8 0 8
create_box 1 box
create_atoms 1 box
mass 1 1.0
velocity all create 1.44 87287 loop geom
pair_style lj/cut 2.5
pair_coeff 1 1 1.0 1.0 2.5
neighbor 0.3 bin
neigh_modify delay 0 every 20 check no
fix 1 all nve
run ${steps}
print "RESULT $(step) $(temp:%.17g) $(pe:%.17g) $(press:%.17g)"
"""
RSH = '#!/bin/sh\nto=$1; shift; echo "$*; exit" | nc "$to" 514\n'

DOM0_PACKAGES = """systemd-sysv dbus udev kmod procps iproute2 e2fsprogs zstd socat linux-image-amd64 xen-utils-{xen}
xen-hypervisor-{xen}-amd64""".split()
LAB_SERVICE = """[Unit]
After=multi-user.target
[Service]
ExecStart=/etc/lab
IgnoreSIGPIPE=no
[Install]
WantedBy=graphical.target
"""
LAB_SCRIPT = f"""#!/bin/sh -e
{SHARE}
ip addr add 10.0.2.15/24 dev eth0; ip link set eth0 up
ip addr add "$(sed 's/.*lab.addr=//; s/ .*//' /proc/cmdline)" dev eth1; ip link set eth1 up
echo DOM0-READY >/dev/console
exec socat TCP-LISTEN:22,reuseaddr,fork EXEC:/bin/bash,stderr
"""

HEARTBEAT = os.path.join(ROOT, "tests", "bench", "heartbeat")
UNITS = "/etc/systemd/system"
GUEST_UNITS = {"default.target": "[Unit]\nAllowIsolate=yes\n"
                                 "Wants=violin-report.service violin-freeze.service heartbeat.service lab.service\n",
               "sysinit.target": "[Unit]\n",
               "lab.service": "[Service]\nExecStart=/bin/lab\nIgnoreSIGPIPE=no\nOOMPolicy=continue\n"}
GUEST_SHELL = """#!/bin/sh
export PATH=/bin
exec <>/dev/hvc0 >&0 2>&0
modprobe xen-netfront; modprobe xen-blkfront
echo DOMU-UP
while read -r line; do sh -c "$line"; done
"""


def bootstrap(images, name, variant, packages):
    """A Debian whose `pkgs` has these packages."""
    debian = Debian(images.path("adapt", name), images.release)
    done = debian.path("packages")
    if not os.path.exists(done) or sh("cat", done).split() != packages:
        shutil.rmtree(debian.dir)
        os.makedirs(debian.dir)
        install_system(debian.pkgs, debian.release, packages, "--quiet",
                       "--hook-dir=/usr/share/mmdebstrap/hooks/merged-usr", variant=variant)
        debian.script(debian.dir, "packages", " ".join(packages))
    return debian


def add_lammps(images, root):
    """Adds Open MPI and LAMMPS to a guest's files."""
    debian = bootstrap(images, "mpi", "extract", MPI_PACKAGES)
    lib = debian.pkgs + LIB
    for program in ("orterun", "orted", "lmp"):
        debian.copy_binary(root, f"{debian.pkgs}/usr/bin/{program}")
    for plugin in MPI_PLUGINS:
        for file in glob.glob(f"{lib}/openmpi/lib/openmpi3/mca_{plugin}.so"):
            debian.copy_binary(root, file)
    debian.copy_binary(root, lib + "/pmix2/lib/pmix/pmix_mca_pcompress_zlib.so")
    shutil.copytree(debian.pkgs + "/usr/share/openmpi", root + "/usr/share/openmpi", symlinks=True)  # its messages
    images.script(root, "bin/rsh", RSH)


def mpi_guest(images):
    """The lab's guest with Open MPI and LAMMPS. Returns the image's name."""
    name, root = "mpi.cpio.zst", images.fresh("adapt/mpi-guest")
    add_lammps(images, root)
    images.busybox(root)
    images.copy_modules(root, ["xen-netfront"])
    images.guest_files(root)
    images.pack(root, root + ".cpio")
    # Packed, because a booting guest holds both the image and its files.
    sh("zstd", "-qf", "-9", root + ".cpio", "-o", os.path.join(images.share, "images", name))
    return name


def package(images, name):
    """The file that `make deb` has left beside the program."""
    found, = glob.glob(os.path.join(os.path.dirname(images.program), name + "_*.deb"))
    return found


def add_systemd(images, root):
    """Only the manager, since a whole Debian would boot for many minutes here."""
    debian = bootstrap(images, "systemd", "extract", ["systemd"])
    for library in glob.glob(debian.pkgs + LIB + "/systemd/*.so"):
        shutil.copy(library, debian.pkgs + LIB)
    for name in "systemd", "systemd-executor":  # the second since Debian 13
        for program in glob.glob(f"{debian.pkgs}/lib/systemd/{name}"):
            debian.copy_binary(root, program, "/usr/lib/systemd/" + name)
    for folder in UNITS, "/run", "/var/tmp":
        os.makedirs(root + folder, exist_ok=True)
    for name, text in GUEST_UNITS.items():
        with open(f"{root}{UNITS}/{name}", "w") as f:
            f.write(text)
    shutil.copy("/etc/os-release", root + "/etc")
    images.script(root, "init", "#!/bin/sh\nexec /usr/lib/systemd/systemd\n")


def packaged_guest(images):
    """A guest whose systemd runs the package violin-guest, a heartbeat, and a shell. Returns the image's name."""
    root = images.fresh("adapt/guest")
    images.busybox(root)
    images.copy_modules(root, ["xen-netfront", "xen-blkfront", "crc32c_generic", "ext4"])
    add_systemd(images, root)
    images.script(root, "bin/lab", GUEST_SHELL)

    sh("dpkg-deb", "-x", package(images, "violin-guest"), root + "/package")
    shutil.move(root + "/package/usr/lib/violin-guest", root + "/usr/lib")
    for name in "violin-report", "violin-freeze":
        unit, = glob.glob(f"{root}/package/**/{name}.service", recursive=True)
        shutil.copy(unit, root + UNITS)
    os.makedirs(root + "/usr/bin", exist_ok=True)
    sh("cc", "-O2", "-static", "-o", root + "/usr/bin/heartbeat", HEARTBEAT + ".c")
    shutil.copy(HEARTBEAT + ".service", root + UNITS)
    images.pack(root, os.path.join(images.share, "images", "packaged.cpio"))
    return "packaged.cpio"


def dom0(images):
    """An installed Debian with Xen and all that the package depends on. A host installs the package itself, so a new
    one needs no new image."""
    depends = sh("dpkg-deb", "-f", package(images, "violin"), "Depends").split(",")
    packages = [p.format(xen=images.xen) for p in DOM0_PACKAGES] + [p.split()[0].split(":")[0] for p in depends]
    debian = bootstrap(images, "dom0", "minbase", packages)
    root, initrd = debian.pkgs, debian.path("dom0.cpio")
    if os.path.exists(initrd) and filecmp.cmp(__file__, debian.path("made-by"), shallow=False):
        return debian

    for name, text in (("hostname", "host1\n"), ("hosts", "127.0.0.1 localhost host1\n"), ("resolv.conf", ""),
                       ("systemd/system/lab.service", LAB_SERVICE),
                       ("default/xen", 'XENCONSOLED_ARGS="--log=guest --log-dir=/var/log/xen/console"\n')):
        with open(f"{root}/etc/{name}", "w") as f:
            f.write(text)
    debian.script(root, "etc/lab", LAB_SCRIPT)
    os.makedirs(root + "/var/log/xen/console", exist_ok=True)
    sh("systemctl", "-q", "--root", root, "enable", "lab")
    sh("systemctl", "-q", "--root", root, "mask", "timers.target", "getty.target")

    debian.kv = os.listdir(root + "/lib/modules")[0]
    debian.extract_xen()
    debian.extract_kernel()
    sh("/sbin/mke2fs", "-q", "-F", "-t", "ext4", "-E", "lazy_itable_init=0", "-d", root, debian.path("root.ext4"), "3G")
    shutil.copy(__file__, debian.path("made-by"))
    shutil.copy(f"{root}/boot/initrd.img-{debian.kv}", initrd)
    return debian
