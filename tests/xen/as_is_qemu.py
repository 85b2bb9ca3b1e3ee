"""as_is_qemu.py: a device model that takes a VNC password.

Debian's qemu-system-xen has no cipher, so `xl create` fails for a guest with `vncpasswd`. This builds the same source
package with Nettle, once, with the compiler of the unpacked packages."""
import os
import shutil

from images_debian import sh, sources

PACKAGES = """bzip2 dash diffutils dpkg-dev findutils gcc grep libc6-dev libfdt-dev libglib2.0-dev libpixman-1-dev
libxen-dev make mawk meson nettle-dev pkgconf sed""".split()
# Debian's options, without USB and SPICE. The lab's guest hardly uses its device model, so it isn't optimized.
BUILD = """cd /qemu; ln -sf mawk /usr/bin/awk; dpkg-source --no-check -x *.dsc source; mkdir made; cd made
../source/configure --cc=gcc --host-cc=gcc --prefix=/usr --with-git-submodules=ignore --disable-install-blobs \
    --firmwarepath=/usr/share/qemu:/usr/share/seabios:/usr/lib/ipxe/qemu --without-default-features --disable-docs \
    --disable-tools --disable-tcg --disable-kvm --audio-drv-list= --target-list=i386-softmmu --enable-xen \
    --enable-vnc --enable-nettle --enable-debug --disable-debug-info --disable-debug-mutex --disable-werror
ninja -j2 qemu-system-i386"""
IN_ROOT = 'mount --bind /dev "$1/dev"; exec chroot "$1" sh -ec "$2"'


def build(debian, program):
    work = debian.pkgs + "/qemu"
    shutil.rmtree(work, ignore_errors=True)
    os.makedirs(work)
    lines = sources(debian.release)
    with open(debian.path("apt", "sources.list"), "w") as f:
        f.write(lines + lines.replace("deb [", "deb-src ["))
    debian.apt("update")
    debian.apt("source", "--download-only", "qemu", cwd=work)

    sh("unshare", "--mount", "sh", "-ec", IN_ROOT, "sh", debian.pkgs, BUILD, env={"PATH": "/usr/sbin:/usr/bin"})
    sh("strip", "-o", program + ".new", work + "/made/qemu-system-i386")
    os.replace(program + ".new", program)
    shutil.rmtree(work)


def install(debian, hosts):
    """Puts it in the place of Debian's. debian: the hosts' as_is_images.AsIsImages."""
    program = os.path.join(debian.share, "xen-qemu-system-i386")
    if not os.path.exists(program):
        build(debian, program)
    shutil.copy(debian.pkgs + "/usr/lib/x86_64-linux-gnu/libnettle.so.8", debian.share)

    for h in hosts:
        h.sh("cd /mnt/as-is && cp xen-qemu-system-i386 /usr/libexec && cp libnettle.so.8 /usr/lib/x86_64-linux-gnu")
