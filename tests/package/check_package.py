#!/usr/bin/env python3
"""check_package.py BUILD: installs the packages of BUILD on two fresh Debian systems, does there what README.md says, and then
what happens to a service: a taken port, changed settings, killed processes, an upgrade, a removal."""
import glob, json, os, re, shutil, signal, socket, subprocess, sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE, os.path.join(HERE, "..", "net")]
from harness import main, test
from lab import run, wait_for
import machines

BUILD = os.path.abspath(sys.argv.pop(1))
ROOT = os.path.dirname(os.path.dirname(HERE))
WORK = os.path.join(BUILD, "package")
TRAFFIC = os.path.join(ROOT, "tests", "net", "traffic.py")
SIMULATED = 'hypervisor = "simulated"\nsimulated-limbo = "limbo"\n'  # there is no Xen in a container
debs = glob.glob(os.path.join(BUILD, "violin*.deb"))


def next_version(deb):
    """The same package as a later build."""
    tree = os.path.join(WORK, "next")
    shutil.rmtree(tree, ignore_errors=True)
    run("dpkg-deb", "-R", deb, tree)
    control = os.path.join(tree, "DEBIAN", "control")
    text = open(control).read()
    open(control, "w").write(re.sub(r"^(Version: .*?git)\d+", r"\g<1>99999", text, flags=re.M))
    run("dpkg-deb", "--root-owner-group", "-b", tree, os.path.join(WORK, "next.deb"))


def steps(heading):
    """The lines of the first block of commands that README.md has behind these words."""
    with open(os.path.join(ROOT, "README.md")) as f:
        block = f.read().split(heading, 1)[1].split("```")[1]
    return [l.split("#")[0].strip() for l in block.strip().splitlines()]


root = machines.base(WORK, debs)
next_version(next(d for d in debs if "/violin_" in d))
network = machines.Network()
a, b = network.boot(root), network.boot(root)


def status(m):
    return json.loads(m.sh("violin status --json").stdout)


def active(m, unit="violin"):
    return m.sh(f"systemctl is-active {unit}", check=False).stdout.strip()


def sim(m, line):
    with socket.socket(socket.AF_UNIX) as s:
        s.settimeout(20)
        s.connect(m.path("/var/lib/violin-simulated/sim.sock"))
        s.sendall(line.encode() + b"\n")
        return s.recv(65536).decode()


def guest(m, name, ip, bridge, n):
    """A simulated guest: a network namespace on the environment's bridge."""
    m.sh(f"ip netns add {name}")
    wait_for(f"{bridge} on {m.name}", lambda: m.sh(f"ip link show {bridge}"))
    answer = sim(m, f"create name={name} uuid=00000000-0000-4000-8000-00000000000{n} memory=256 maxmem=512 vcpus=1 mac=00:16:3e:00:00:0{n} "
                    f"bridge={bridge} netns={name} cpu=10 used=128 dirty=1")
    assert answer.startswith("ok"), answer
    wait_for(f"{name} has its eth0", lambda: m.sh(f"ip -n {name} link show eth0"))
    m.sh(f"ip -n {name} addr add {ip}/24 dev eth0 && ip -n {name} link set eth0 up && ip -n {name} link set lo up")


def in_guest(m, name, *cmd):
    p = subprocess.Popen(["nsenter", f"--net={m.path('/run/netns/' + name)}", sys.executable, *cmd], stdin=subprocess.DEVNULL)
    network.procs.append(p)


def traffic():
    with open(os.path.join(network.dir, "traffic")) as f:
        return json.load(f)


@test
def lintian_is_content():
    """No error, no warning."""
    r = run("lintian", "--allow-root", "--fail-on=error,warning", *debs, check=False)
    assert r.returncode == 0, r.stdout


@test
def shells_complete():
    """bash, zsh and fish offer commands, options and the words that may follow."""
    tree = os.path.join(WORK, "next", "usr")
    env = {**os.environ, "PATH": os.path.join(tree, "sbin") + ":" + os.environ["PATH"], "HOME": WORK}
    bash = f"source {tree}/share/bash-completion/completions/violin; COMP_WORDS=(violin mode ''); COMP_CWORD=2; _violin; echo ${{COMPREPLY[@]}}"
    assert "observe auto" in run("bash", "-c", bash, env=env).stdout
    for line, offers in (("violin env cr", "create"), ("violin env create --n", "--network"), ("violin mode ", "observe")):
        fish = f"source {tree}/share/fish/vendor_completions.d/violin.fish; complete -C '{line}'"
        assert offers in run("fish", "-c", fish, env=env).stdout, line
    run("zsh", "-f", os.path.join(HERE, "complete.zsh"), os.path.join(tree, "share", "zsh", "vendor-completions"), env=env, timeout=60)


@test
def installs():
    """With one command on a fresh system. The service says that the host is in no domain yet."""
    for m in (a, b):
        m.sh("apt-get install -y ./debs/*.deb")
        assert active(m) == "inactive"
        m.write("/etc/violin/violin.conf", SIMULATED)
        m.sh("ip netns add limbo")
    a.sh("systemctl start violin")
    assert "violin init" in a.sh("systemctl status violin").stdout
    a.sh("systemctl stop violin")


@test
def first_steps():
    """What README.md says for two hosts, word for word."""
    out = [a.sh(line).stdout for line in steps("On the first Xen host:")]
    join = next(l.strip() for l in out[-1].splitlines() if l.strip().startswith("violin join "))
    for line in [join, *(l for l in steps("On the first Xen host:") if l.startswith("systemctl"))]:
        b.sh(line)
    wait_for("both hosts know each other", lambda: status(a)["members"]["alive"] == status(b)["members"]["alive"] == 2)


@test
def guests_talk():
    """Two guests on two hosts have a connection, which the next tests must not break."""
    bridge = json.loads(a.sh("violin env create physics --json").stdout)["bridge"]
    guest(a, "left", "10.9.0.1", bridge, 1)
    guest(b, "right", "10.9.0.2", bridge, 2)
    in_guest(b, "right", TRAFFIC, "serve", "10.9.0.2", "7000")
    in_guest(a, "left", TRAFFIC, "talk", "10.9.0.2", "7000", os.path.join(network.dir, "traffic"))
    wait_for("the guests talk", lambda: traffic()["answered"] > 10)


def still_talks(before):
    now = wait_for("the guests go on talking", lambda: (t := traffic())["answered"] > before["answered"] + 20 and t)
    assert not now["broken"], now
    print(f"      the longest silence of the guests so far: {now['longest_gap_ms']:.0f} ms")


@test
def upgrades():
    """A later build replaces this one, and the guests' connection goes on."""
    for m in (a, b):
        shutil.copy(os.path.join(WORK, "next.deb"), m.path("/root/next.deb"))
        before, pid = traffic(), m.sh("systemctl show -p MainPID violin").stdout
        m.sh("apt-get install -y ./next.deb")
        assert active(m) == "active" and m.sh("systemctl show -p MainPID violin").stdout != pid
        still_talks(before)


@test
def settings_change():
    """`systemctl reload` applies what can change, and names the rest."""
    a.write("/etc/violin/violin.conf", SIMULATED + 'mode = "auto"\nmigration-bandwidth = 50\noverlay-mtu = 1400\n')
    a.sh("systemctl reload violin")
    assert status(a)["mode"] == "auto"
    wait_for("systemctl names what waits", lambda: "overlay-mtu" in a.sh("systemctl status violin").stdout)
    log = a.sh("journalctl -u violin").stdout
    assert re.search("in force for .*`migration-bandwidth`", log) and re.search("after .*: overlay-mtu", log), log
    a.write("/etc/violin/violin.conf", SIMULATED + "mode = perhaps\n")
    assert a.sh("systemctl reload violin", check=False).returncode
    a.write("/etc/violin/violin.conf", SIMULATED)
    a.sh("systemctl reload violin")


def processes(m):
    return [int(p) for p in m.sh("pgrep '^violin'", check=False).stdout.split()]


@test
def any_process_may_die():
    """After kill -9 of any of them, the peer answers again, and the guests still run."""
    all = len(processes(a))
    for n in range(all):
        before = traffic()
        pid = processes(a)[n]
        what = a.sh(f"tr '\\0' ' ' </proc/{pid}/cmdline").stdout
        a.sh(f"kill -9 {pid}")
        wait_for(f"the peer answers after the end of {what}", lambda: pid not in processes(a) and len(processes(a)) == all and status(a)["hypervisor"])
        assert "name=left" in sim(a, "list")
        still_talks(before)


@test
def a_peer_that_stands_still_is_replaced():
    """systemd notices that the main loop doesn't run."""
    a.write("/run/systemd/system/violin.service.d/test.conf", "[Service]\nWatchdogSec=10\n")
    a.sh("systemctl daemon-reload && systemctl restart violin")
    pid = a.sh("systemctl show -P MainPID violin").stdout.strip()
    a.sh(f"kill -STOP {pid}")
    wait_for("another one answers", lambda: a.sh("systemctl show -P MainPID violin").stdout.strip() not in (pid, "0") and status(a), 60)
    a.sh("rm -r /run/systemd/system/violin.service.d && systemctl daemon-reload")


@test
def a_taken_port():
    """The unit isn't active and says why. It starts by itself when the port is free."""
    b.sh("systemctl stop violin")
    taken = subprocess.Popen(["nsenter", "-t", str(b.pid), "-n", sys.executable, "-c",
                              "import socket, time; s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind(('', 7411)); time.sleep(600)"])
    network.procs.append(taken)
    wait_for("the port is taken", lambda: b.sh("ss -Hlun sport = 7411").stdout)
    assert b.sh("systemctl start violin", check=False).returncode and active(b) != "active"
    wait_for("systemctl says why", lambda: "7411" in b.sh("systemctl status violin", check=False).stdout)
    taken.kill()
    wait_for("it has started", lambda: active(b) == "active")


@test
def is_confined():
    """The peer's unit has few rights. The agent's figure is only shown."""
    for unit, most in (("violin", 4), ("violin-agent", 10)):
        figure = re.search(r"exposure level for \S+ ([\d.]+)", a.sh(f"systemd-analyze security --no-pager {unit}.service").stdout)[1]
        print(f"      {unit}.service: {figure}")
        assert float(figure) <= most


@test
def refuses_another_xen():
    """The package says for which Xen it is."""
    script = a.sh("cat /var/lib/dpkg/info/violin.preinst").stdout
    a.write("/tmp/version/major", "4\n")
    a.write("/tmp/version/minor", "99\n")
    a.write("/tmp/preinst", script.replace("/sys/hypervisor/version", "/tmp/version"))
    r = a.sh("sh /tmp/preinst install", check=False)
    assert r.returncode == 1 and "this host runs Xen 4.99" in r.stderr, r


@test
def goes_without_harm():
    """Removing leaves the guests running. Purging keeps what guests or other hosts need, and only that."""
    a.sh("apt-get remove -y violin")
    assert run("nsenter", f"--net={a.path('/run/netns/left')}", "ip", "link", "show", "eth0")
    assert os.path.exists(a.path("/var/lib/violin/violin.db"))
    r = a.sh("apt-get purge -y violin")
    assert "key that admits hosts" in r.stdout and os.path.exists(a.path("/var/lib/violin/authority")), r.stdout
    assert not os.path.exists(a.path("/etc/violin"))


@test
def a_later_disk_stays():
    """A disk that came after the package had gone isn't in the list of what guests need."""
    b.sh("apt-get remove -y violin")
    b.write("/var/lib/violin-agent/disks/later", "precious")
    r = b.sh("apt-get purge -y violin")
    assert os.path.exists(b.path("/var/lib/violin-agent/disks/later")), r.stdout
    b.sh("rm /var/lib/violin-agent/disks/later")


@test
def replaces_make_install():
    """The first package restarts a peer that `make install` has put there. Purging it leaves nothing that nobody needs."""
    b.sh("dpkg-deb --fsys-tarfile ./debs/violin_*.deb | tar x --keep-directory-symlink -C /")
    b.write("/etc/violin/violin.conf", SIMULATED)
    b.sh("systemctl daemon-reload && systemctl start violin")
    pid = b.sh("systemctl show -P MainPID violin").stdout
    b.sh("apt-get install -y ./debs/violin_*.deb")
    assert active(b) == "active" and b.sh("systemctl show -P MainPID violin").stdout != pid
    b.sh("apt-get purge -y violin")  # no guest of images, no disk, no key of the domain
    assert not os.path.exists(b.path("/var/lib/violin")) and not os.path.exists(b.path("/var/lib/violin-agent"))


if __name__ == "__main__":
    main()
