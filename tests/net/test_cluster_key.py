#!/usr/bin/env python3
"""A node takes keys only from its own head. Each guest's service comes from its real seed, and runs in this process."""
import ipaddress
import json
import os
import re
import types
from pathlib import Path
from unittest import mock

from harness import main, part, test
from lab import Lab, run, wait_for
from seeds import DEBIAN, disk_file, parts_of, read_seed

lab = Lab(hosts=1, memory=4096, conf=lambda n: {"outside-bridge": "out0"})
(host,) = lab.hosts
HEAD, NODE = 1, 11  # the last parts of their addresses


class Guest:
    """Runs a guest's boothook in a directory of its own, and then loads the service that this has installed."""

    def __init__(self, name, has_key=True):
        root = Path(lab.dir, f"{name}-{os.urandom(4).hex()}")
        (root / "etc/ssh").mkdir(parents=True)
        (root / "etc/violin").mkdir()
        (root / "etc/violin/no-cluster").touch()  # so that the boothook starts nothing
        (root / "etc/hosts").touch()
        hook = parts_of(read_seed(disk_file(lab, f"{name}-xvdb"))["vendor-data"])[0]
        hook = re.sub(r"""(?<=[\s>"'=])/(etc|usr/local|var|run)/""", rf"{root}/\1/", hook)
        (root / "cloud-init").touch(0o755)
        run("sh", "-e", input=hook, env={"PATH": f"{root}:{os.environ['PATH']}"})

        self.key_file = root / "etc/violin/cluster.key"
        if not has_key:
            self.key_file.unlink()

        self.let_in = []
        service = types.ModuleType("service")
        exec((root / "usr/local/share/violin/guest/violin-cluster.py").read_text(), service.__dict__)
        service.socket, service.name_servers = mock.Mock(), list
        service.users = lambda: [types.SimpleNamespace(pw_name="debian")]
        service.as_user = lambda user, script, line: self.let_in.append(line)

        address = ipaddress.IPv4Interface(re.search(r"^ADDRESS=(.*)", hook, re.M)[1])
        self.member = (service.Head if name.endswith("head") else service.Node)("e", address)
        self.member.keys = {"debian": f"ssh-ed25519 {name.replace('-', '')}"}
        self.attempt = service.attempt

    def last_sent(self):
        sent = self.member.socket.sendto.call_args
        return sent and sent.args[0]

    def greeting(self):
        self.member.turn()
        return self.last_sent()

    def hear(self, sender, data):
        """Returns its answer, or None."""
        self.attempt(self.member.hear, sender, data)
        return self.last_sent()


def form():
    """two clusters with the same addresses; a resize adds one node"""
    lab.form()
    Path(lab.dir, "debian").write_bytes(DEBIAN)
    host.order("image", "add", f"{lab.dir}/debian")
    wait_for("load is known", lambda: all("mode" in m for m in host.json("members")))
    for name in "ours", "other":
        host.order(*f"env create {name} --guests 1 --head --cloud debian --memory 128 --network 10.9.0.0/24".split())
    host.order("env", "resize", "ours", "2")


part("first", form)


@test
def nodes_take_their_heads_keys():
    for name, number in ("ours-1", NODE), ("ours-2", NODE + 1):
        node = Guest(name)
        node.hear(HEAD, Guest("ours-head").hear(number, node.greeting()))
        assert node.let_in == ['from="10.9.0.1" ssh-ed25519 ourshead e-head']
        assert node.key_file.stat().st_mode & 0o777 == 0o600


@test
def nobody_elses_keys_are_taken():
    """not those of another cluster's head, of a head without a key, or of an answer that was changed or is old"""
    node, head = Guest("ours-1"), Guest("ours-head")
    genuine = head.hear(NODE, node.greeting())
    fields = {name: value for name, value in json.loads(genuine).items() if name != "proof"}
    other = Guest("other-head")
    other.member.send(NODE, **fields)

    for answer in (other.last_sent(), Guest("other-head", has_key=False).hear(NODE, node.greeting()),
                   genuine.replace(b"ourshead", b"stranger"), head.hear(NODE, Guest("ours-1").greeting()),
                   b"[1]", b"[" * 60000):
        assert answer
        node.hear(HEAD, answer)
        assert not node.let_in, answer
    node.hear(HEAD, genuine)
    assert node.let_in


@test
def a_head_answers_only_its_nodes():
    head = Guest("ours-head")
    assert head.hear(NODE, Guest("other-1").greeting()) is None
    assert head.hear(NODE + 1, Guest("ours-1").greeting()) is None


@test
def a_cluster_without_a_key_still_joins():
    """by an answer without a proof or a nonce"""
    node = Guest("ours-1", has_key=False)
    node.hear(HEAD, json.dumps({"slots": [], "dns": [], "keys": {"debian": "ssh-ed25519 old"}}).encode())
    assert node.let_in == ['from="10.9.0.1" ssh-ed25519 old e-head']


with lab:
    main()
