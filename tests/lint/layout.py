"""Which folder may include which, and what of a folder others may see. The tables are the layout: change them with it."""
import os

# From the ground up: a folder may include those above it in its list, itself, and what USES names.
DAEMON = ["peer/daemon/" + f for f in """core net authority host envs apart ethernet places images shared handover standby federation
          gains envmove queue provision guests disks policy convert power protect sleep remote operations owners snapshots edits
          backup replicas recovery usage answers service""".split()]
PEER = ["peer/base", "peer/common/methods", "peer/common/keys", "peer/common/config", "peer/common/link", "peer/common/keeper", "peer/common/doctor",
        "peer/common/operation", "peer/root/supervisor", "peer/root/saved", "peer/root/agent",
        "peer/client/setup", "peer/client/cli", "peer/client/watch", "peer/web", "peer/client/commands", *DAEMON,
        "peer/daemon"]  # peer.c gets its links from the supervisor
ORDERS = [
    ["gossip"],
    ["overlay/session", "overlay/switch", "overlay/datapath", "overlay/pack", "overlay/bulk", "overlay"],
    ["policy/place", "policy/host", "policy/sleep", "policy/handover", "policy/survive", "policy/envmove", "policy/turns", "policy"],
    ["xen", "xen/disks", "xen/shared", "xen/stream", "xen/libxl", "xen/simulated"],
    PEER,
]
FOLDERS = [f for order in ORDERS for f in order] + ["peer"]
DISKS = ["xen/disks/" + f for f in ("kernel", "aliases", "pool", "verify", "copy", "store", "image", "host")]  # all see xen/disks/*.h
GROUPS = {"peer/common", "peer/root", "peer/client", "peer/daemon"}
CORES = ["gossip", "overlay", "policy", "xen"]  # they know peer/base/ and themselves; all of peer/ may know them

# Other processes than the daemon: what it includes none of.
NOT_OF_THE_DAEMON = ("peer/root/", "peer/client/", "peer/web")

# What others may include. A folder that is not here shows all of its headers, but internal.h and *_internal.h never.
PUBLIC = {
    "gossip": {"extras.h", "gossip.h", "member_meta.h"},
    "overlay": {"overlay.h"}, "overlay/session": set(), "overlay/switch": set(), "overlay/datapath": set(), "overlay/pack": {"message.h", "packer.h", "spares.h", "unpacker.h"},
    "overlay/bulk": {"leftovers.h"},
    "policy": {"policy.h"}, "policy/place": {"request.h", "domain.h", "blocks.h", "host.h", "standby.h"}, "policy/host": {"standby.h"}, "policy/handover": set(), "policy/envmove": set(), "policy/turns": {"request.h", "turns.h"},
    "policy/survive": {"survive.h"},
    "xen": {"hypervisor.h", "reply.h", "fencing.h", "grub.h", "quiesce.h", "images.h", "obstacles.h", "xl_file.h", "allowed.h", "start_rules.h", "storage_id.h"}, "xen/disks": {"cloud_image.h", "identity.h", "inspect.h", "orphan.h", "verify.h", "point.h", "snap.h", "disk.h", "disks.h", "record.h", "host.h", "blocks.h"}, "xen/stream": {"check.h", "pages.h"},
    "xen/shared": {"shared.h"}, "xen/libxl": {"backend.h", "cfg.h"}, "xen/simulated": {"simulated.h"},
    "peer/common/keys": {"keys.h"}, "peer/common/config": {"config.h", "characters.h", "json.h", "node_list.h"}, "peer/common/link": {"fence.h", "client.h", "iface.h", "link.h", "request.h", "wire.h"},
    "peer/root/supervisor": {"supervisor.h", "notify.h"}, "peer/root/saved": {"saved.h"}, "peer/root/agent": {"agent.h"}, "peer/client/setup": {"setup.h"},
    "peer/client/cli": {"changed.h", "cli.h", "client.h", "command.h", "operation.h", "print.h", "stored.h", "terminal.h"}, "peer/client/commands": set(),
    "peer/common/doctor": {"doctor.h", "hooks.h", "seeds.h"}, "peer/client/watch": {"watch.h"}, "peer/web": {"web.h"},
    "peer/daemon/core": {"daemon.h", "rpc.h", "rpc_changed.h", "rpc_check.h", "rpc_fields.h", "rpc_params.h", "rpc_takes.h", "rpc_request.h", "events.h", "history.h", "audit.h"},
    "peer/daemon/net": {"net.h"}, "peer/daemon/authority": {"authority.h", "invites.h"}, "peer/daemon/host": {"pins.h", "host.h", "gone.h", "mode.h", "primaries.h", "quiesce.h", "saved.h", "stopped.h", "witness.h"}, "peer/daemon/envs": {"envs.h", "locks.h", "stored.h", "lookup.h", "named.h", "receivers.h", "record.h", "tenants.h"},
    "peer/daemon/ethernet": {"ethernet.h", "bridged.h"}, "peer/daemon/places": {"peers.h", "places.h", "ruled.h"}, "peer/daemon/images": {"images.h", "stored.h", "paths.h"}, "peer/daemon/handover": {"handover.h", "old_copies.h", "saved.h", "scans.h", "disk_line.h"},
    "peer/daemon/standby": {"standby.h"}, "peer/common/keeper": {"choice.h", "doubt.h", "edited.h", "failed.h", "jobs.h", "keeper.h", "manifest.h", "may_run.h", "order.h", "paths.h", "standalone.h", "record.h", "saved.h", "settings.h", "started.h", "status.h"},
    "peer/daemon/edits": {"edits.h"}, "peer/daemon/guests": {"release.h", "standalone.h", "guests.h", "config.h", "meant.h"},
    "peer/daemon/gains": {"gains.h"}, "peer/daemon/queue": {"queue.h"}, "peer/daemon/convert": {"convert.h"},
    "peer/daemon/federation": {"federation.h", "abroad.h", "allow.h", "visitors.h"},
    "peer/daemon/envmove": {"envmove.h", "quota.h", "recall.h"},
    "peer/daemon/provision": {"provision.h", "input.h", "deleted.h", "loads.h", "seed.h", "single.h"},
    "peer/daemon/disks": {"disks.h", "verify.h"}, "peer/daemon/policy": {"policy.h", "drain_sent.h", "drain_wire.h"}, "peer/daemon/power": {"power.h"}, "peer/daemon/answers": {"answers.h"}, "peer/daemon/service": {"service.h"},
    "peer/daemon/protect": {"protect.h", "release.h"}, "peer/daemon/sleep": {"sleep.h"}, "peer/daemon/remote": {"choosing.h", "remote.h"}, "policy/sleep": set(),
    "peer/daemon/snapshots": {"snapshots.h"}, "peer/daemon/backup": {"backup.h"}, "peer/daemon/usage": {"usage.h"},
    "peer/daemon/replicas": {"likeness.h", "replicas.h"}, "peer/daemon": {"methods.h", "peer.h"},
}


def folder(path):
    """The folder of the layout that a source belongs to, perhaps in a folder inside it; None: it is none's (tests/, deploy/)."""
    parts = os.path.dirname(path).split("/")
    d = "/".join(parts[:3 if "/".join(parts[:2]) in GROUPS else 2])
    return d if d in FOLDERS else None


def top(f):
    return f.split("/")[0]


def within_disks(path, to):
    """None, or why this part of xen/disks/ may not include that one."""
    f, t = os.path.dirname(path), os.path.dirname(to)
    return f"{to} stands above {f}/" if f in DISKS and t in DISKS[DISKS.index(f) + 1:] else None


def may_include(f, to):
    """NULL, or why a file of the folder f may not include the file to."""
    t = folder(to)
    if t is None:
        return f"{to} is in no folder of the layout"
    if f == t:
        return None
    name = os.path.basename(to)
    if f == "peer":  # main.c
        return None if name in PUBLIC.get(t, {name}) and not name.endswith("internal.h") else f"{to} is private to {t}/"
    if t == "peer/base":
        return None
    if top(f) != top(t):
        if top(f) != "peer":
            return f"{f}/ may know {top(f)}/ and peer/base/, not {to}"
        return None if name in PUBLIC[t] else f"{to} is private to {top(t)}/"
    order = next(o for o in ORDERS if f in o)
    if t not in order or order.index(t) > order.index(f):
        return f"{to} stands above {f}/: only the folders below it may be used"
    if f in DAEMON and t.startswith(NOT_OF_THE_DAEMON):
        return f"{to} belongs to another process than the daemon"
    if name.endswith("internal.h") or (top(f) == "peer" and name not in PUBLIC.get(t, {name})):
        return f"{to} is private to {t}/"
    return None
