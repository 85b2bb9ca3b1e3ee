#!/usr/bin/env python3
"""Beside Debian's xendomains: the order of the services, when guests leave, and which guests xendomains sees, restores and starts.

`xl`, `systemctl` and so on are programs of this test. tests/xen/check_shutdown.py has the real ones."""
import atexit, json, os, shutil, struct, subprocess, tempfile

from harness import main, test
from units import Units, shipped

# What systemd's generator reads of Debian 12's init scripts.
HEADER = "#!/bin/sh\n### BEGIN INIT INFO\n# Provides: {}\n# Required-Start: {}\n# Required-Stop:\n# Default-Start: 2 3 4 5\n### END INIT INFO\n"

dir = tempfile.mkdtemp(prefix="violin-xendomains-")
atexit.register(shutil.rmtree, dir)
programs, state, saved = (os.path.join(dir, d) for d in ("bin", "state", "saved"))
for d in (programs, state, saved):
    os.makedirs(d)


def guest(domid, name, bridge="xenbr0"):
    return {"domid": domid, "config": {"c_info": {"name": name, "uuid": f"00000000-0000-0000-0000-{domid:012}"},
                                       "nics": [{"bridge": bridge}]}}


GUESTS = [guest(0, "Domain-0"), guest(1, "own"), guest(2, "web-1"), guest(3, "comes--incoming"), guest(4, "moved")]


def program(name, text):
    path = os.path.join(programs, name)
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w") as f:
        f.write("#!/bin/sh\n" + text)
    os.chmod(path, 0o755)


def write(path, data):
    with open(path, "wb") as f:
        f.write(data)
    return path


program("xl", f"""echo "$@" >>{dir}/asked
case "$*" in
    "list -l") cat {dir}/all ;;
    "list -l "*) cat {dir}/guest-$3 ;;
    "create --dryrun "*) for last; do :; done; cat "$last" ;;
esac
""")
program("xenstore-read", 'case $1 in /libxl/3/violin) echo incoming ;; /libxl/2/violin) echo owned ;; *) exit 1 ;; esac\n')
program("systemctl", f"""case "$*" in
    is-system-running) cat {dir}/system ;;
    "is-active violin") cat {dir}/violin ;;
    "show --property=ExecStop violin") cat {dir}/stop ;;
    show*) cat {dir}/limit ;;
esac
""")
program("sbin/violin", f"""echo "violin $@" >>{dir}/asked
[ "$*" = "config print" ] && echo 'state-dir = "{state}"'
""")
xen = shipped("xendomains.py", programs, os.path.join(dir, "first", "xen"))
host_stops = shipped("host-stops", programs, os.path.join(dir, "host-stops"))
write(f"{dir}/all", json.dumps(GUESTS).encode())
for g in GUESTS:
    write(f"{dir}/guest-{g['domid']}", json.dumps([g]).encode())


def host(system="running", violin="active", limit="5min", stop="ExecStop={ path=/usr/lib/violin/host-stops ; ignore_errors=yes }"):
    for name, text in (("system", system), ("violin", violin), ("limit", limit), ("stop", stop)):
        write(os.path.join(dir, name), text.encode() + b"\n")


def violins(*guests):
    write(f"{state}/guests", "".join(f"{g['config']['c_info']['uuid']} {g['config']['c_info']['name']}\n" for g in guests).encode())


def run(*command):
    """Exit status, output, complaints, and what the programs were asked."""
    write(f"{dir}/asked", b"")
    r = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=60,
                       env={"PATH": f"{programs}:/usr/bin:/bin"})
    with open(f"{dir}/asked") as f:
        return r.returncode, r.stdout, r.stderr, [l for l in f.read().splitlines() if l != "violin config print"]


def seen():
    return [d["config"]["c_info"]["name"] for d in json.loads(run(xen, "list", "-l")[1])]


def save_file(config, magic=b"Xen saved domain, xl format\n \0 \r"):
    text = json.dumps(config).encode() + b"\0"
    return magic + struct.pack("=5I", 0x01020304, 3, 0, len(text) + 4, len(text)) + text + b"memory"


@test
def order():
    """systemd starts Xen, Violin and xendomains in this order, stops them the other way round, and understands the units"""
    scripts = os.path.join(dir, "init.d")
    os.makedirs(scripts)
    for name, needs in (("xen", "$remote_fs"), ("xendomains", "$network $remote_fs xen")):
        write(os.path.join(scripts, name), HEADER.format(name, needs).encode())
        os.chmod(os.path.join(scripts, name), 0o755)
    units = Units(scripts)
    try:
        assert units.starts() == ["xen.service", "violin-agent.service", "violin.service", "xendomains.service"]
        assert "PATH=/usr/lib/violin/xendomains:" in units.unit("xendomains.service")
    finally:
        units.close()


@test
def only_when_the_host_stops():
    """a restart of the service touches no guest; when the host shuts down they get the service's time"""
    for system in ("running", "degraded", "maintenance", ""):
        host(system)
        assert run(host_stops) == (0, "", "", []), system
    for limit, seconds in (("5min", 290), ("1min 30s", 80), ("1min 30.500s", 80), ("1h 2min 3s 4ms", 3713), ("15s", 15), ("infinity", 86390), ("1w 2d", 86390)):
        host("stopping", limit=limit)
        assert run(host_stops)[3] == [f"violin clear --within {seconds}"], limit


@test
def sees_only_its_own():
    """xendomains doesn't see Violin's guests, nor one that is just arriving; without Violin's file it sees all others"""
    host()
    violins(GUESTS[2], GUESTS[4])
    assert seen() == ["Domain-0", "own"]
    host("stopping")
    assert seen() == ["Domain-0", "own"]
    os.unlink(f"{state}/guests")
    assert seen() == ["Domain-0", "own", "web-1", "moved"]


@test
def last_resort():
    """if the host shuts down and Violin isn't there, its guests power off, and none is saved"""
    violins(GUESTS[2], GUESTS[4])
    host("running", "inactive")
    assert seen() == ["Domain-0", "own"]
    host("stopping", stop="")  # a unit without that command, which an operator has put into /etc
    assert "web-1" in seen()
    host("stopping", "inactive")
    assert "web-1" in seen()
    asked = run(xen, "save", "2", f"{saved}/web-1")[3]
    assert asked == ["list -l 2", "shutdown -F -w 2", "destroy 2"], asked
    asked = run(xen, "save", "1", f"{saved}/own")[3]
    assert asked[-1] == f"save 1 {saved}/own", asked
    assert run(xen, "migrate", "2", "elsewhere")[0] == 1


@test
def restores_no_old_memory():
    """a file that an earlier shutdown left of a guest that is Violin's now is put aside; others are restored"""
    host()
    violins(GUESTS[4])
    old = write(f"{saved}/moved", save_file(GUESTS[4]["config"]))
    status, _, why, asked = run(xen, "restore", old)
    assert status == 1 and "moved belongs to Violin" in why and not asked, (why, asked)
    assert os.listdir(saved) == [".moved.old"]
    own = write(f"{saved}/own", save_file(GUESTS[1]["config"]))
    assert run(xen, "restore", own)[3] == [f"restore {own}"]
    for bad in (b"", b"x" * 20, save_file({}, b"y" * 32), save_file(GUESTS[4]["config"])[:80]):
        write(own, bad)  # xl says what is wrong with it
        assert run(xen, "restore", own)[::3] == (0, [f"restore {own}"]), bad


@test
def starts_no_second_copy():
    """a guest of /etc/xen/auto that has migrated to another host isn't started here"""
    violins(GUESTS[4])
    config = {k: dict(v) if isinstance(v, dict) else v for k, v in GUESTS[4]["config"].items()}
    config["c_info"]["uuid"] = "ffffffff-0000-0000-0000-000000000000"  # each `xl create` chooses one
    path = write(f"{dir}/moved.cfg", json.dumps(config).encode())
    status, _, why, asked = run(xen, "create", "--quiet", "--defconfig", path)
    assert status == 1 and "migrated it to another host" in why and len(asked) == 1, (why, asked)
    assert run(xen, "create", "--quiet", "--dryrun", "--defconfig", path)[0] == 0  # so does the script ask for its name
    path = write(f"{dir}/own.cfg", json.dumps(GUESTS[1]["config"]).encode())
    assert run(xen, "create", "--quiet", "--defconfig", path)[3][-1] == f"create --quiet --defconfig {path}"


if __name__ == "__main__":
    main()
