"""Debian's own xenstore and `block` script without a hypervisor, for `make check-xenstore`. They are played as
action_cases.py is. The test writes what libxl would."""
import os
import subprocess

from action_cases import FILE, VOLUME, ask, copy_on, main, on_file, on_volume, sh, test, wait_for
from guest_agent import DATA, guest_agent
from pool_cases import pool

XEN = os.environ["XEN_TOOLS"]
PROBE = os.path.join(os.path.dirname(os.environ["PROBE"]), "xenstore_probe")
DISK = 51712


def start_store(program="oxenstored"):
    sh("mount -t tmpfs t /var/log; mkdir /var/log/xen /run/xenstored; ln -s /proc/self/fd/0 /dev/stdin; "
       "ln -s /bin/true /usr/local/sbin/logger; mount -t tmpfs t /var/lib")
    os.environ["PATH"] += f":{XEN}/usr/bin"
    # xenstored crashes without a dom0, so it gets an idle ring as that.
    options = "--no-fork" if program == "xenstored" else "--no-fork --no-domain-init"
    script = f"""mount -t tmpfs t /proc; mkdir /proc/xen; echo 2 >/proc/xen/xsd_port; truncate -s 4k /proc/xen/xsd_kva
        LD_PRELOAD={XEN}/without_xen.so exec {XEN}/usr/lib/xen-*/bin/{program} {options}"""
    store = subprocess.Popen(["unshare", "--mount", "sh", "-c", script], stdout=subprocess.DEVNULL)
    wait_for("it answers", lambda: sh("xenstore-write /local/domain/0/name Domain-0", check=False))
    return store


def probe(word):
    return subprocess.Popen([PROBE, word], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)


def entries():
    return subprocess.check_output("xenstore-ls -f /local/domain/0".split(), text=True)


def has_alias(domid, device):
    number = os.stat(device).st_rdev
    ending = f'/physical-device = "{os.major(number):x}:{os.minor(number):x}"'
    return any(f"/vbd/{domid}/violin-" in line and line.endswith(ending) for line in entries().splitlines())


def detach(domid):
    sh(f"xenstore-rm backend/vbd/{domid}/{DISK} /libxl/{domid}/device/vbd/{DISK}")


def destroy(domid):
    detach(domid)
    sh(f"xenstore-rm /local/domain/{domid}")


def gets(domid, path, mode="w"):
    """Whether Xen's script gives a new guest this disk."""
    back = f"backend/vbd/{domid}/{DISK}"
    sh(f"xenstore-write /local/domain/{domid}/vm /vm/{domid} {back}/params {path} {back}/mode {mode} {back}/state 2 "
       f"{back}/frontend-id {domid} /libxl/{domid}/device/vbd/{DISK}/params {path}")
    env = {**os.environ, "XENBUS_TYPE": "vbd", "XENBUS_BASE_PATH": "backend", "XENBUS_PATH": back}
    if subprocess.run([XEN + "/etc/xen/scripts/block", "add"], env=env).returncode == 0:
        return True
    assert "in a guest domain" in entries(), entries()
    destroy(domid)
    return False


# ---- a second guest on a disk

@test
def a_volume_has_one_writer():
    """under either name, also while no agent runs, and only for as long as that guest has it"""
    start_store()
    device = on_volume("adopt")
    assert gets(1, device)
    agent = probe("aliases")  # as after an upgrade
    wait_for("the volume is taken", lambda: has_alias(1, VOLUME))
    assert not gets(2, VOLUME) and not gets(3, "/dev/mapper/a-web", "r")

    detach(1)
    wait_for("nothing is left", lambda: "/vbd/" not in entries())
    assert gets(4, VOLUME)
    wait_for("the device is taken", lambda: has_alias(4, device))
    agent.communicate()
    assert agent.returncode == 0 and not gets(5, device)

    destroy(4)
    assert gets(6, device)


@test
def a_file_has_one_writer():
    """under either name, and after its move into the pool; readers may share it"""
    start_store()
    # Xen's script finds no loop device of a file, with or without Violin: it looks for the file system's number in
    # hexadecimal, and losetup prints it in decimal. This corrects that.
    os.environ["BASH_FUNC_stat%%"] = '() { command stat "${@/\\%D/%d}"; }'
    agent = probe("aliases")
    device = on_file("adopt")
    assert gets(1, FILE, "r")
    wait_for("the device is taken", lambda: has_alias(1, device))
    assert not gets(2, device) and gets(3, device, "r")
    sh(f"losetup -d $(xenstore-read backend/vbd/1/{DISK}/node)")
    destroy(1)
    destroy(3)

    assert gets(4, device)
    wait_for("the file is taken", lambda: "/vbd/4/violin-" in entries())
    assert not gets(5, FILE)

    pool(0)
    ask("move 0")
    wait_for("the pool's volume is taken", lambda: has_alias(4, copy_on(0)))
    assert not gets(6, copy_on(0)) and agent.poll() is None


@test
def a_volume_two_layers_down_has_one_writer():
    """below a loop device, as for large sectors, and below qemu-nbd, as for writing through"""
    start_store()
    agent = probe("aliases")
    for domid, (between, make) in enumerate({"/dev/loop4": "losetup", "/dev/nbd0": "qemu-nbd -f raw -c"}.items(), 1):
        volume = f"/dev/loop{domid}"
        sh(f"truncate -s 1M /media/{domid}.img; losetup {volume} /media/{domid}.img")
        sh(f"{make} {between} {volume} >/dev/null 2>&1")
        wait_for("it is made", lambda: sh(f"dmsetup create violin-{domid} --table '0 8 linear {between} 0'", False))
        assert gets(domid, f"/dev/mapper/violin-{domid}")
        wait_for("the volume is taken", lambda: has_alias(domid, volume))
        assert not gets(9, volume) and agent.poll() is None


# ---- the connection

def serves_a_full_host(program):
    start_store(program)
    assert probe("crowd").communicate()[0] == "1024 disks, 1024 notes, then 512, 512 owned\n"


@test
def oxenstored_serves_a_full_host():
    serves_a_full_host("oxenstored")


@test
def xenstored_serves_a_full_host():
    serves_a_full_host("xenstored")


@test
def a_lost_connection_is_no_answer():
    store, agent = start_store(), probe("mark")
    print(file=agent.stdin)
    assert agent.stdout.readline() == "owned\n"
    store.kill()
    store.wait()
    assert agent.communicate("\n")[0] == "" and agent.returncode == 1


# ---- the guests' agent

def node(name):
    return subprocess.run(["xenstore-read", f"{DATA}/{name}"], capture_output=True, text=True).stdout.strip()


def host_of_a_guest():
    """Returns a function that asks the guest's agent as the host does. The guest gets a disk."""
    def ask(request):
        print(request, file=host.stdin)
        return host.stdout.readline().strip()

    sh("""set -e; truncate -s 4M /media/guest.img; mkfs.ext4 -q /media/guest.img
       dmsetup create xvda --table "0 8192 linear $(losetup --find --show /media/guest.img) 0"
       mount /dev/mapper/xvda /media/mnt""")
    host = probe("quiesce")
    assert ask("freeze 1") == "unsupported"
    return ask


def is_frozen():
    return not sh("dumpe2fs -h /media/guest.img 2>&1 | grep -q needs_recovery", check=False)


def freezes(ask, number):
    assert ask(f"freeze {number}") == "done" and is_frozen()
    assert ask(f"thaw {number}") == "done" and not is_frozen()


def serves_the_guests_agent(program):
    start_store(program)
    with guest_agent("0.2"):
        wait_for("it reports", lambda: "total_kb=" in node("violin"))
        sh(f"xenstore-write {DATA}/violin-limit 4194304")
        wait_for("it has read the offer", lambda: "limit_kb=4194304" in node("violin"))

    ask = host_of_a_guest()
    with guest_agent("--freeze"):
        wait_for("it is ready", lambda: node("violin-frozen") == "ready 0")
        freezes(ask, 2)  # a host may skip the preparation
        assert ask("prepare 3") == "done" and not is_frozen()
        freezes(ask, 3)

        sh("fsfreeze --freeze /media/mnt")
        assert ask("freeze 4") == 'its agent says "somebody else has frozen /media/mnt"'
        sh("fsfreeze --unfreeze /media/mnt")

        sh(f"xenstore-rm {DATA}")  # as a migration does
        wait_for("it is ready again", lambda: node("violin-frozen") == "ready 0")
        assert ask("prepare 5") == "done"
        freezes(ask, 5)

    with guest_agent("--thaw") as command:
        assert command.wait() == 0
    assert ask("prepare 6") == ask("freeze 6") == "unsupported"


@test
def oxenstored_serves_the_guests_agent():
    serves_the_guests_agent("oxenstored")


@test
def xenstored_serves_the_guests_agent():
    serves_the_guests_agent("xenstored")


if __name__ == "__main__":
    main()
