"""images_debian.py: a release of Debian, downloaded and unpacked but not installed, and what is taken out of it.

Packages come from where this machine has its own, with the other release's name. A host of another release than this
machine's needs a violin that is linked with its libraries: `make` builds it there, with that release's compiler.

`images_debian.py FOLDER PACKAGE…` installs a system instead. SUITE and MIRROR override this machine's."""
import glob, gzip, lzma, os, platform, re, shutil, struct, subprocess, sys

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
NAMES, XEN = {12: "bookworm", 13: "trixie"}, {12: "4.17", 13: "4.20"}
PACKAGES = """bash busybox-static coreutils dosfstools iproute2 kmod libgcc-s1 linux-image-amd64 mount mtools nftables
openssh-sftp-server qemu-system-xen socat syslinux util-linux xenstore-utils xen-hypervisor-{xen}-amd64 xen-utils-{xen}""".split()
TO_BUILD = "dash diffutils findutils grep gzip sed".split()  # beside what packages.txt lists: what every installed Debian has
KEYS = "/usr/share/keyrings/debian-archive-keyring.gpg"
MERGED = "bin sbin lib lib64".split()  # links into usr/, which `dpkg -x` would replace
UNPACK = """to=$1; shift; for deb; do dpkg-deb --fsys-tarfile "$deb" |
    tar -x -C "$to" --keep-directory-symlink --exclude=./usr/share/doc --exclude=./usr/share/man --exclude=./usr/share/locale; done"""
MAKE = """mount --bind "$2" "$1/src"; mount --bind /dev "$1/dev"
    exec chroot "$1" make -C /src --no-print-directory -j2 CC=gcc "BUILD=$3" "$3/$4\""""


def sh(*cmd, **kw):
    return subprocess.run([str(c) for c in cmd], check=True, stdout=subprocess.PIPE, text=True, **kw).stdout


def machine():
    """This machine's release, or None if it isn't a Debian."""
    release = platform.freedesktop_os_release()
    return int(release.get("VERSION_ID", "0").split(".")[0]) if release["ID"] == "debian" else None


def build_packages():
    with open(os.path.join(ROOT, "deploy", "packages.txt")) as f:
        return f.read().split("# build\n")[1].split("#")[0].split()


def sources(release):
    """apt's lines for this release, as the machine has them for its own."""
    def known():
        said = sh("apt-get", "indextargets", "--format", "$(ORIGIN) $(REPO_URI) $(CODENAME) $(COMPONENT)", "Created-By: Packages")
        return re.findall(r"^Debian (\S+) [a-z]+(\S*) (\S+)$", said, re.M)
    found = known()
    if not found:
        sh("apt-get", "update", "-q")
        found = known()
    return "".join(f"deb [signed-by={KEYS}] {uri} {NAMES[release]}{part} {component}\n" for uri, part, component in found)


def install_system(root, release, packages, *options, variant="minbase", mirror=None):
    """Installs a Debian with these packages into the folder `root`. `options` go to mmdebstrap."""
    sh("mmdebstrap", "--variant=" + variant, "--include=" + ",".join(packages), "--keyring=" + KEYS, "--dpkgopt=force-unsafe-io",
       *options, NAMES[release], root, mirror or "-", input="" if mirror else sources(release).replace(f"[signed-by={KEYS}] ", ""))


class Debian:
    def __init__(self, folder, release, more=()):
        """more: packages beside those that every lab needs."""
        self.dir, self.release, self.xen, self.own = folder, release, XEN[release], release == machine()
        self.pkgs, self.more = self.path("root"), list(more)
        for d in ("debs/partial", "root"):
            os.makedirs(self.path(d), exist_ok=True)

    def path(self, *p):
        return os.path.join(self.dir, *p)

    # ---- packages ----

    def apt(self, *words, cwd=None):
        """apt-get, as if nothing were installed: it finds all that the packages depend on."""
        options = {"Dir::State": "apt", "Dir::State::status": "apt/status", "Dir::Cache": "apt", "Dir::Cache::archives": "debs",
                   "Dir::Etc::SourceList": "apt/sources.list"}
        plain = ("Dir::Etc::SourceParts=/dev/null", "APT::Install-Recommends=0", "APT::Sandbox::User=root")
        sh("apt-get", "-q", "-y", *(f"-o{k}={self.path(v)}" for k, v in options.items()), *("-o" + o for o in plain), *words, cwd=cwd)

    def update(self):
        """Fetches the release's lists of packages."""
        os.makedirs(self.path("apt/lists/partial"), exist_ok=True)
        for name, text in (("status", ""), ("sources.list", sources(self.release))):
            with open(self.path("apt", name), "w") as f:
                f.write(text)
        self.apt("update")

    def download(self):
        packages = [p.format(xen=self.xen) for p in PACKAGES] + self.more + ([] if self.own else TO_BUILD + build_packages())
        done = self.path("debs/.done")
        if not os.path.exists(done) or open(done).read() != " ".join(packages):
            shutil.rmtree(self.pkgs)
            for made in ("debs/.done", "xen.elf", "vmlinux", "stamp"):  # of other packages
                if os.path.exists(self.path(made)):
                    os.unlink(self.path(made))
            self.update()
            self.apt("autoclean")  # else a superseded package might be unpacked over it
            self.apt("install", "--download-only", *packages)
            self.merged(self.pkgs)
            sh("sh", "-ec", UNPACK, "sh", self.pkgs, *glob.glob(self.path("debs/*.deb")))
            with open(done, "w") as f:
                f.write(" ".join(packages))
        self.kv = glob.glob(self.pkgs + "/boot/vmlinuz-*")[0].split("vmlinuz-")[1]
        self.extract_xen()
        self.extract_kernel()

    def merged(self, root):
        for d in MERGED:
            os.makedirs(os.path.join(root, "usr", d))
            os.symlink("usr/" + d, os.path.join(root, d))

    def extract_xen(self):
        if not os.path.exists(self.path("xen.elf")):
            with gzip.open(f"{self.pkgs}/boot/xen-{self.xen}-amd64.gz") as f, open(self.path("xen.elf"), "wb") as o:
                shutil.copyfileobj(f, o)

    def extract_kernel(self):
        """The plain ELF out of the bzImage: nothing has to be unpacked under emulation then."""
        out = self.path("vmlinux")
        if os.path.exists(out):
            return
        d = open(f"{self.pkgs}/boot/vmlinuz-{self.kv}", "rb").read()
        offset, length = struct.unpack_from("<II", d, 0x248)
        base = ((d[0x1f1] or 4) + 1) * 512 + offset
        p = d[base:base + length - 4]  # its unpacked size stands behind it
        if p[:6] == b"\xfd7zXZ\0":
            elf = lzma.decompress(p)
        elif p[:4] == b"\x28\xb5\x2f\xfd":
            elf = subprocess.run(["zstd", "-dcq"], input=p, stdout=subprocess.PIPE, check=True).stdout
        else:
            sys.exit("the kernel's payload is neither xz nor zstd")
        with open(out + ".new", "wb") as f:
            f.write(elf)
        sh("strip", "-o", out, out + ".new")
        os.unlink(out + ".new")

    def make(self, target):
        """Builds a target of this repository's Makefile for this release; its path. The mounts are gone when it ends."""
        os.makedirs(self.pkgs + "/src", exist_ok=True)
        subprocess.run(["unshare", "--mount", "sh", "-ec", MAKE, "sh", self.pkgs, ROOT, os.path.relpath(self.path("build"), ROOT), target],
                       check=True, env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"})
        return self.path("build", target)

    # ---- initramfs ----

    def fresh(self, name):
        root = self.path(name)
        shutil.rmtree(root, ignore_errors=True)
        for d in ("proc", "sys", "dev", "tmp", "etc", "root", "mnt", "run"):
            os.makedirs(os.path.join(root, d))
        self.merged(root)
        return root

    def copy_modules(self, root, names):
        lib = f"{self.pkgs}/lib/modules/{self.kv}"
        if not os.path.exists(os.path.join(lib, "modules.dep")):
            sh("depmod", "-b", self.pkgs, self.kv)
        deps = {}
        for line in open(os.path.join(lib, "modules.dep")):
            f, rest = line.split(":", 1)
            deps[os.path.basename(f).split(".")[0]] = [f] + rest.split()
        for f in open(os.path.join(lib, "modules.builtin")):
            deps[os.path.basename(f).split(".")[0]] = []
        to = os.path.join(root, "lib/modules", self.kv)
        os.makedirs(to, exist_ok=True)
        for f in {f for n in names for f in deps[n]}:
            out = os.path.join(to, f).removesuffix(".xz")
            os.makedirs(os.path.dirname(out), exist_ok=True)
            with (lzma.open if f.endswith(".xz") else open)(os.path.join(lib, f), "rb") as i, open(out, "wb") as o:
                shutil.copyfileobj(i, o)
            sh("strip", "--strip-debug", out)
        for f in ("modules.order", "modules.builtin", "modules.builtin.modinfo"):
            shutil.copy(os.path.join(lib, f), to)
        sh("depmod", "-b", root, self.kv)

    def copy_binary(self, root, source, to=None):
        """A program with its shared libraries, which are the release's; what it lacks may be this machine's, if that has it, too."""
        to = to or source.removeprefix(self.pkgs)
        os.makedirs(os.path.dirname(root + to), exist_ok=True)
        shutil.copy(source, root + to)
        libs = "/usr/lib/x86_64-linux-gnu"
        loader = self.pkgs + libs + "/ld-linux-x86-64.so.2"
        said = sh(loader, "--library-path", self.pkgs + libs + (":" + libs if self.own else ""), "--list", source)
        if "not found" in said:
            sys.exit(f"{source} needs more libraries:\n{said}")
        for lib in [loader, *re.findall(r"=> (/\S+)", said)]:
            inside = "/lib64/" if "/ld-linux" in lib else libs + "/"
            if not os.path.exists(root + inside + os.path.basename(lib)):
                os.makedirs(root + inside, exist_ok=True)
                shutil.copy(lib, root + inside)

    def busybox(self, root):
        """All of its programs that aren't there already."""
        box = self.pkgs + "/bin/busybox"
        shutil.copy(box, root + "/bin/busybox")
        for a in sh(box, "--list").split():
            if not any(os.path.lexists(f"{root}/{d}/{a}") for d in ("bin", "sbin")):
                os.symlink("busybox", f"{root}/bin/{a}")

    def script(self, root, name, text):
        with open(os.path.join(root, name), "w") as f:
            f.write(text)
        os.chmod(os.path.join(root, name), 0o755)

    def pack(self, root, out):
        names = "\n".join(sorted(os.path.relpath(os.path.join(d, f), root) for d, ds, fs in os.walk(root) for f in ds + fs))
        with open(out + ".new", "wb") as f:
            subprocess.run(["cpio", "-o", "-H", "newc", "--quiet"], input=names.encode(), stdout=f, cwd=root, check=True)
        os.replace(out + ".new", out)


if __name__ == "__main__":
    suite = os.environ.get("SUITE")
    install_system(sys.argv[1], {name: n for n, name in NAMES.items()}[suite] if suite else machine(), sys.argv[2:], "--quiet",
                   mirror=os.environ.get("MIRROR"))
