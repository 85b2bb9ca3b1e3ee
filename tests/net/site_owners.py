"""site_owners.py: what the tests of owners' starts share. Hosts have 8 CPUs, and nodes 4 vCPUs."""
import base64
import hashlib
import os

from lab import run, wait_for
from mortal import running_on
from sshd import read

SETTINGS = {"evaluation-period": 1}
NODE = "--kernel vmlinuz --memory 64 --vcpus 4 --disk 4M".split()


def form(lab, home, away):
    """Two domains in mode `auto`. `away` takes guests of `home`."""
    with open(kernel := lab.dir + "/vmlinuz", "w") as f:
        f.write("a kernel")
    for name, hosts in ("home", home), ("away", away):
        hosts[0].violin("init", "--domain", name, "--host", hosts[0].name)
        hosts[0].start()
        for h in hosts[1:]:
            h.violin("join", "--host", h.name, hosts[0].json("invite", "--operate")["token"])
            h.start()
        lab.wait_members(len(hosts), hosts)
        hosts[0].violin("mode", "--domain", "auto")
    for h in home:
        h.violin("image", "add", kernel)
        wait_for("loads are known", lambda: all(m.get("mode") == "auto" for m in h.json("members")))

    home[0].violin("federate", away[0].json("federate", "--card")["card"])
    away[0].violin("federate", home[0].json("federate", "--card")["card"], "--guests", "8", "--memory", "8G",
                   "--cpu", "1600")
    home[0].federated("away")


def places(lab, env):
    """Of the nodes that run: name → host."""
    return {name: h for h in lab.hosts for name in running_on(h) if name.startswith(env + "-")}


def as_owner(host, key, line, **more):
    """What sshd runs for that key."""
    digest = hashlib.sha256(base64.b64decode(read(key + ".pub").split()[1])).hexdigest()
    return run("ip", "netns", "exec", host.ns, host.program, "-s", host.socket + ".owners", "owner-shell", digest,
               env={**os.environ, "SSH_ORIGINAL_COMMAND": line}, timeout=300, **more)
