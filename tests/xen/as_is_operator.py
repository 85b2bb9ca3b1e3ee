"""as_is_operator.py: what an operator types to empty a host, and how the lab then looks at the guest and its disks."""
import os
import re
import shlex

import blocks
import facts
from as_is_images import BOOT_MIB
from facts import wait_for
from saved import each
from xenlab import OBSERVE

# Emulated hosts are small, and so slow that they would lose a tenure of the usual length.
SETTINGS = {**OBSERVE, "memory-reserve": 16, "protect-tenure": 60}
CONF = "/etc/violin/violin.conf"


class Operator:
    """All that it types and reads is written to a file, as it would stand on a terminal."""

    def __init__(self, lab, name):
        self.lab, self.transcript = lab, os.path.join(lab.run, name + ".txt")
        open(self.transcript, "w").close()

    def types(self, host, line, timeout=3600):
        said = host.sh(f"{line} 2>&1; echo \"[$?]\"", timeout=timeout)
        with open(self.transcript, "a") as f:
            f.write(f"{host.name}# {line}\n{said}\n")
        output, _, status = said.rstrip().rpartition("[")
        assert status == "0]", f"{host.name}: {line}: status {status[:-1]}: {output[-1500:]}"
        return output

    def installs(self):
        first, second = self.lab.hosts
        for h in self.lab.hosts:
            lines = "".join(f'{k} = "{v}"\n' for k, v in {**SETTINGS, "advertise": f"{h.ip}:7411"}.items())
            h.sh(f"cat >{CONF} <<'X'\n{lines}X")
        facts.found(first, second)

    def allows(self, lines):
        """Both hosts get the same lines."""
        def paste(host):
            self.types(host, f"printf '%s\\n' {shlex.join(lines)} >>{CONF}")
            said = self.types(host, "violin config reload")
            assert "restart" not in said, said
        each(self.lab.hosts, paste)

    def follows_advice(self, host, guest, environment, shared):
        """Does what `violin guests` asks for. Returns the settings that it has asked for."""
        wait_for(f"{guest} is listed", lambda: guest in host.violin("guests"))
        said = self.types(host, "violin guests")
        lines = re.findall(r"^[a-z-]+ \+= .*$", said, re.M)
        if shared:  # one host can't know that, and `violin guests` names both settings
            assert "`disk-shared`" in said, said
            lines = [line.replace("disk-adopt", "disk-shared") for line in lines]
        bridges = set(re.findall(r"violin env create NAME --bridge ([\w.-]*\w)", " ".join(said.split())))
        assert len(bridges) == 1, said

        if lines:
            self.allows(lines)
        self.types(host, f"violin env create {environment} --bridge {bridges.pop()}")
        try:
            wait_for(f"nothing keeps {guest}", lambda: (facts.guest(host, guest) or {}).get("movable"), 120, 5)
        finally:
            self.types(host, "violin guests")
        return lines


# ---- the guest's blocks -------------------------------------------------------------------------

def all_say(host, name, script, devices, pattern):
    """Runs a script in the guest. Returns for each device the groups of the line that it then says."""
    mark = blocks.inside(host, name, script, "").group(0).split()[0]

    def said():
        since = host.guest_log(name).partition(mark)[2]
        found = [re.search(rf"{d}: {pattern}", since) for d in devices]
        return all(found) and {d: m.groups() for d, m in zip(devices, found)}
    return wait_for(f"{name}: {script}", said, 600)


def verified(host, name, devices):
    """The guest reads each block that it has ever written, and compares it. Returns how many blocks there are."""
    said = all_say(host, name, "kill -USR1 $(pidof blocks)", devices, r"verified (\d+) (\d+) (\d+) \w{16}")
    assert all((bad, errors) == ("0", "0") for _, bad, errors in said.values()), f"blocks, bad ones, errors: {said}"
    return sum(int(n) for n, _, _ in said.values())


def rests(host, name, devices):
    """The guest stops writing, and flushes. Returns for each device a hash of what it holds."""
    return {d: h for d, (h,) in all_say(host, name, "kill -USR2 $(pidof blocks)", devices, r"rests (\w{16})").items()}


def begins_with(host, name, hashes, starts=0):
    """Waits until the guest has started more often than `starts` here, and finds on its disks what they held."""
    def begun():
        log = host.guest_log(name)
        found = {d: re.findall(rf"{d}: begins \d+ (\d+) (\d+) (\w{{16}})", log)[starts:] for d in hashes}
        return all(found.values()) and found
    for device, ((written, bad, digest), *_) in wait_for(f"{name} boots on {host.name}", begun, 900, 10).items():
        assert int(written) > 0 and (bad, digest) == ("0", hashes[device]), (device, written, bad, digest, hashes)


def sums(host, name, devices):
    """Returns for each device the MD5 sum of all that the guest sees on it."""
    script = "; ".join(f"echo {d}: sum $(dd if=/dev/{d} bs=1M iflag=direct 2>/dev/null | md5sum)" for d in devices)
    return {d: s for d, (s,) in all_say(host, name, script, devices, r"sum (\w{32}) -").items()}


# ---- the hosts' storage -------------------------------------------------------------------------

class Disk:
    """kind: volume, raw or qcow2; boots: the image that it begins with."""

    def __init__(self, kind, path, boots=None):
        self.kind, self.path, self.boots = kind, path, boots
        self.folder, self.name = os.path.split(path)

    def neighbours(self, host):
        lister = "LVM_SUPPRESS_FD_WARNINGS=1 lvs --noheadings -o lv_name" if self.kind == "volume" else "ls -A"
        return host.sh(f"{lister} {self.folder}").split()

    def holds(self, host, md5):
        """It is there under its own name and in its own format, with the bytes that the guest sees."""
        assert self.name in self.neighbours(host), f"{host.name} has only {self.neighbours(host)}"
        host.sh(f"test {'-b' if self.kind == 'volume' else '-f'} {self.path}")
        raw = self.path
        if self.kind == "qcow2":
            raw = "/var/lib/as-raw"
            host.sh(f"qemu-img convert -U -f qcow2 -O raw {self.path} {raw}")
        read = f"dd if={raw} bs=1M iflag=direct status=none"
        assert host.sh(f"{read} | md5sum").split()[0] == md5, f"{self.path} isn't what the guest sees"
        if self.boots:
            host.sh(f"{read} count={BOOT_MIB} | cmp - {self.boots}")

    def set_aside(self, host):
        """What stayed behind has another name now. Returns it."""
        wait_for(f"{self.path} is renamed", lambda: self.name not in self.neighbours(host), 120)
        host.sh(f"test ! -e {self.path}")
        copies = [n for n in self.neighbours(host) if self.name in n]
        assert len(copies) == 1, f"{host.name} has {copies}"
        return copies[0]


# ---- the guest's console ------------------------------------------------------------------------

# RFC 6143, 7.2.2: DES of the challenge, with the bits of each byte of the password reversed. It prints the result.
VNC_CLIENT = r"""
import ctypes, socket, sys
s = socket.socket()
s.connect((sys.argv[1], int(sys.argv[2])))
take = lambda n: s.recv(n, socket.MSG_WAITALL)
s.sendall(take(12))
assert take(2) == b"\1\2", "it doesn't ask for a password"
s.sendall(b"\2")
nettle, des, answer = ctypes.CDLL("libnettle.so.8"), ctypes.create_string_buffer(128), ctypes.create_string_buffer(16)
nettle.nettle_des_set_key(des, bytes(int(f"{b:08b}"[::-1], 2) for b in sys.argv[3].encode().ljust(8, b"\0")))
nettle.nettle_des_encrypt(des, ctypes.c_size_t(16), answer, take(16))
s.sendall(answer.raw)
print(take(4).hex())
"""


def vnc_admits(host, name, password):
    """Logs in at 127.0.0.1, where a destination lets a console listen unless its settings say otherwise."""
    port = host.sh(f"xenstore-read /local/domain/{host.domid(name)}/console/vnc-port").strip()
    return int(host.sh(f"python3 -c {shlex.quote(VNC_CLIENT)} 127.0.0.1 {port} {password}"), 16) == 0
