"""Makes a cluster of a head and its nodes. A seed installs it, and cloud-init's Python runs it.

Usage: violin-cluster.py CLUSTER ADDRESS/PREFIX

Each node greets the head every few seconds. The head lists those that it hears in the hostfile, and answers with that
list, its users' public keys and its name servers. Both use a port that only root can send from.

Each message has a proof by the cluster's key, and the head's answer repeats the node's nonce. So a node believes nobody
else who has the head's address, and no answer of a former head."""
import fcntl
import hmac
import ipaddress
import json
import os
import pwd
import re
import socket
import struct
import subprocess
import sys
import time
from typing import Any, Dict, Iterator, List

INSIDE, OUTSIDE = "eth0", "eth1"
PORT = 741
PERIOD = 3  # seconds
MISSED = 5  # periods, after which a node leaves the hostfile
PATIENCE = 60  # periods that a node's first boot waits for the head
FIRST, NODES = 10, 64  # node n has the address FIRST + n
HOSTFILE, JOINED = "/etc/violin/hosts", "/etc/violin/joined"
KEY = "/etc/violin/cluster.key"  # without this file, messages have and need no proof
KNOWN_HOSTS = "/etc/ssh/ssh_known_hosts2"  # ssh reads it, and other programs leave it alone
BOOTED = "/var/lib/cloud/instance/boot-finished"
FAULTS = OSError, ValueError, TypeError, LookupError, RecursionError, subprocess.SubprocessError
SIOCGIFADDR = 0x8915


def read(path: str) -> str:
    try:
        with open(path) as f:
            return f.read()
    except FileNotFoundError:
        return ""


def write(path: str, text: str) -> None:
    if not os.path.exists(path) or read(path) != text:
        with open(path + ".new", "w") as f:
            f.write(text)
        os.replace(path + ".new", path)


def public_key(text: str) -> str:
    found = re.match(r"[a-z0-9@.-]{1,64} [A-Za-z0-9+/=]{1,3000}", text)
    return found.group() if found else ""


def users() -> List[pwd.struct_passwd]:
    return [u for u in pwd.getpwall() if 1000 <= u.pw_uid < 60000 and os.path.isdir(u.pw_dir + "/.ssh")]


def as_user(user: pwd.struct_passwd, script: str, *words: str) -> str:
    def become() -> None:
        os.setgroups([])
        os.setgid(user.pw_gid)
        os.setuid(user.pw_uid)

    return subprocess.run(["sh", "-c", 'umask 77; cd "$0/.ssh" || exit; ' + script, user.pw_dir, *words],
                          preexec_fn=become, stdout=subprocess.PIPE, timeout=60).stdout.decode(errors="replace")


def name_servers() -> List[str]:
    text = read("/run/systemd/resolve/resolv.conf") or read("/etc/resolv.conf")
    return re.findall(r"^nameserver\s+(?!127\.)([0-9.]+)\s*$", text, re.M)[:3]


# ---- NAT, by netlink, since stock images may have neither nft nor iptables: see linux/netfilter/nf_tables.h ----

NEWTABLE, GETTABLE, NEWCHAIN, NEWRULE, BATCH_BEGIN, BATCH_END = 0xa00, 0xa01, 0xa03, 0xa06, 16, 17
NETFILTER, NFTABLES, REQUEST, ACK, CREATE, NESTED = 12, 10, 1, 4, 0x400, 0x8000
FORWARD, POSTROUTING, IIFNAME, OIFNAME, CT_STATUS, TRANSLATED, DROP = 2, 4, 6, 7, 2, 0x30, 0
TABLE = "violin_head"


def attribute(kind: int, value: Any) -> bytes:
    if isinstance(value, (dict, list)):
        items = value.items() if isinstance(value, dict) else [(1, v) for v in value]
        kind, value = kind | NESTED, b"".join(attribute(*item) for item in items)
    elif isinstance(value, int):
        value = struct.pack("!I", value)
    elif isinstance(value, str):
        value = value.encode() + b"\0"
    return b"".join([struct.pack("HH", 4 + len(value), kind), value, bytes(-len(value) % 4)])


def message(kind: int, flags: int, fields: Dict[int, Any]) -> bytes:
    body = struct.pack("!BBH", socket.AF_INET, 0, NFTABLES) + attribute(0, fields)[4:]
    return struct.pack("IHHII", 16 + len(body), kind, REQUEST | flags, 0, 0) + body


def chain(kind: str, hook: int, priority: int, rule: List[Any]) -> bytes:
    return (message(NEWCHAIN, CREATE, {1: TABLE, 3: kind, 4: {1: hook, 2: priority}, 7: kind}) +
            message(NEWRULE, CREATE | ACK, {1: TABLE, 2: kind, 4: [{1: name, 2: data} for name, data in rule]}))


def equals(value: bytes) -> Any:
    return "cmp", {1: 1, 2: 0, 3: {1: value}}


def passes(source: str, target: str) -> List[Any]:
    return [("meta", {1: 1, 2: IIFNAME}), equals(source.encode().ljust(16, b"\0")),
            ("meta", {1: 1, 2: OIFNAME}), equals(target.encode().ljust(16, b"\0"))]


def route() -> None:
    """As these rules of nft, which come back after `nft flush ruleset`:
    iifname eth0 oifname eth1 masquerade
    iifname eth1 oifname eth0 ct status ! snat,dnat drop"""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETFILTER) as kernel:
        kernel.send(message(GETTABLE, 0, {1: TABLE}))
        if struct.unpack_from("IH", kernel.recv(4096))[1] == NEWTABLE:
            return

        drop = [("ct", {1: 1, 2: CT_STATUS}),
                ("bitwise", {1: 1, 2: 1, 3: 4, 4: {1: struct.pack("I", TRANSLATED)}, 5: {1: bytes(4)}}),
                equals(bytes(4)), ("immediate", {1: 0, 2: {2: {1: DROP}}})]
        kernel.send(message(BATCH_BEGIN, 0, {}) + message(NEWTABLE, CREATE, {1: TABLE}) +
                    chain("nat", POSTROUTING, 100, passes(INSIDE, OUTSIDE) + [("masq", {})]) +
                    chain("filter", FORWARD, 0, passes(OUTSIDE, INSIDE) + drop) + message(BATCH_END, 0, {}))
        for _ in "nat", "filter":
            error = -struct.unpack_from("i", kernel.recv(4096), 16)[0]
            if error:
                raise OSError(error, "the kernel refuses NAT: " + os.strerror(error))

    with open("/proc/sys/net/ipv4/ip_forward", "w") as f:
        f.write("1")


def announce() -> None:
    """The head's host learns its outside address from this (RFC 5227, 2.3)."""
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as card:
        card.bind((OUTSIDE, 0))
        mac, address = card.getsockname()[4], fcntl.ioctl(card, SIOCGIFADDR, OUTSIDE.encode().ljust(40, b"\0"))[20:24]
        card.send(b"\xff" * 6 + mac + struct.pack("!HHHBBH", 0x806, 1, 0x800, 6, 4, 1) + mac + address + bytes(6) +
                  address)


# ---- the two roles ----

def proof(sender: int, receiver: int, fields: Dict[str, Any]) -> str:
    """Returns "" if the cluster has no key."""
    key, text = read(KEY).strip(), json.dumps([sender, receiver, fields], sort_keys=True)
    return key and hmac.new(key.encode(), text.encode(), "sha256").hexdigest()


class Member:
    def __init__(self, cluster: str, own: ipaddress.IPv4Interface) -> None:
        self.cluster, self.network = cluster, own.network
        self.own = int(own.ip) - int(own.network[0])
        self.periods = 0
        self.nonce = os.urandom(16).hex()
        self.nodes: Dict[int, Any] = {}
        self.keys: Dict[str, str] = {}
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, INSIDE.encode())
        self.socket.bind(("", PORT))

    def send(self, host: int, **fields: Any) -> None:
        message = json.dumps({**fields, "proof": proof(self.own, host, fields)})
        self.socket.sendto(message.encode(), (str(self.network[host]), PORT))

    def verified(self, host: int, data: bytes) -> Dict[str, Any]:
        """Returns a message's fields, or raises ValueError unless it is from a member of this cluster."""
        said = dict(json.loads(data))
        given, needed = str(said.pop("proof", "")), proof(host, self.own, said)
        if needed and not hmac.compare_digest(given.encode(), needed.encode()):
            raise ValueError(f"{self.network[host]} doesn't have the key in {KEY}")
        return said

    def heard(self) -> Iterator[Any]:
        """For one period: the last part of each sender's address, and its bytes."""
        end = time.monotonic() + PERIOD
        while time.monotonic() < end:
            self.socket.settimeout(max(end - time.monotonic(), 0.01))
            try:
                data, (address, port) = self.socket.recvfrom(65536)
            except socket.timeout:
                return
            if port == PORT:
                yield int(ipaddress.ip_address(address)) - int(self.network[0]), data

    def write_hostfile(self, slots: List[Any]) -> None:
        write(HOSTFILE, "".join(f"{self.cluster}-{n:d} slots={cpus:d}\n" for n, cpus in slots[:NODES]))


class Head(Member):
    def slots(self) -> List[Any]:
        return sorted((n, node["cpus"]) for n, node in self.nodes.items())

    def turn(self) -> None:
        self.nodes = {n: node for n, node in self.nodes.items() if self.periods - node["heard"] <= MISSED}
        write(KNOWN_HOSTS, "".join(f"{self.cluster}-{n},{self.network[FIRST + n]} {node['key']}\n"
                                   for n, node in sorted(self.nodes.items())))
        self.write_hostfile(self.slots())

        if not self.keys:
            script = "[ -e id_ed25519 ] || ssh-keygen -q -t ed25519 -N '' -f id_ed25519; head -c 200 id_ed25519.pub"
            self.keys = {u.pw_name: public_key(as_user(u, script)) for u in users()}
        attempt(route)
        if self.periods % MISSED == 0:
            announce()

    def hear(self, host: int, data: bytes) -> None:
        if not FIRST < host <= FIRST + NODES:
            return
        said = self.verified(host, data)
        if said["ready"]:
            self.nodes[host - FIRST] = {"cpus": int(said["cpus"]), "key": public_key(said["key"]),
                                        "heard": self.periods}
        self.send(host, slots=self.slots(), dns=name_servers(), keys={} if said["ready"] else self.keys,
                  nonce=said.get("nonce"))


class Node(Member):
    def turn(self) -> None:
        keys = "".join(read(f"/etc/ssh/ssh_host_{kind}_key.pub") for kind in ("ed25519", "ecdsa", "rsa"))
        self.send(1, ready=os.path.exists(JOINED) and os.path.exists(BOOTED), cpus=os.cpu_count(), key=public_key(keys),
                  nonce=self.nonce)

    def hear(self, host: int, data: bytes) -> None:
        if host != 1:
            return
        said = self.verified(host, data)
        if read(KEY) and said["nonce"] != self.nonce:
            return
        self.write_hostfile(said["slots"])
        if said["keys"] and not os.path.exists(JOINED):
            self.join(said["keys"])

        servers = [str(ipaddress.IPv4Address(a)) for a in said["dns"][:3]]
        if not servers or name_servers():
            return
        if os.path.isdir("/run/systemd/resolve"):
            subprocess.run(["resolvectl", "dns", INSIDE, *servers], check=True)
        else:
            write("/etc/resolv.conf", "".join(f"nameserver {a}\n" for a in servers))

    def join(self, keys: Dict[str, str]) -> None:
        """Only once, so that a key which its user has removed stays out."""
        known = [u for u in users() if u.pw_name in keys]
        for user in known:
            as_user(user, 'printf "\\n%s\\n" "$1" >>authorized_keys; sync authorized_keys',
                    f'from="{self.network[1]}" {public_key(keys[user.pw_name])} {self.cluster}-head')
        if known:
            write(JOINED, "Remove this file to take the keys of a new head.\n")


complaints: Dict[str, str] = {}


def attempt(step: Any, *arguments: Any) -> None:
    try:
        step(*arguments)
    except FAULTS as e:
        if complaints.get(step.__name__) != str(e):
            print(f"{step.__name__}: {e}", file=sys.stderr, flush=True)
        complaints[step.__name__] = str(e)


def tell_systemd() -> None:
    """cloud-init goes on to install the user's packages then."""
    path = os.environ.pop("NOTIFY_SOCKET", "")
    if path:
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as s:
            s.sendto(b"READY=1", re.sub("^@", "\0", path))


def main(cluster: str, address: str) -> None:
    own = ipaddress.IPv4Interface(address)
    is_head = own.ip == own.network[1]
    member: Any = (Head if is_head else Node)(cluster, own)
    os.umask(0o22)
    os.makedirs(os.path.dirname(HOSTFILE), exist_ok=True)

    while True:
        attempt(member.turn)
        if is_head or os.path.exists(HOSTFILE) or member.periods >= PATIENCE:
            tell_systemd()
        for host, data in member.heard():
            attempt(member.hear, host, data)
        member.periods += 1


if __name__ == "__main__":
    main(*sys.argv[1:])
