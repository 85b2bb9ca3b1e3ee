"""Which folder may include which, and what of a folder others may see. The tables are the layout: change them with it."""
import os

# From the ground up: a folder may include those above it in its list, itself, and what USES names.
PEER = ["peer/base", "peer/keys", "peer/config", "peer/link", "peer/keeper", "peer/doctor", "peer/supervisor", "peer/agent", "peer/setup",
        "peer/cli", "peer/watch", "peer/web", "peer/commands",
        "peer/daemon", "peer/net", "peer/authority", "peer/host", "peer/envs", "peer/ethernet", "peer/places", "peer/images",
        "peer/shared", "peer/handover", "peer/standby", "peer/federation", "peer/envmove", "peer/provision", "peer/guests", "peer/disks",
        "peer/policy", "peer/power", "peer/protect", "peer/sleep", "peer/remote", "peer/backup",
        "peer/answers", "peer/service"]
ORDERS = [
    ["gossip"],
    ["overlay/session", "overlay/switch", "overlay/datapath", "overlay/pack", "overlay/bulk", "overlay"],
    ["policy/host", "policy/sleep", "policy/handover", "policy/survive", "policy/envmove", "policy"],
    ["xen", "xen/disks", "xen/shared", "xen/stream", "xen/libxl", "xen/simulated"],
    PEER,
]
FOLDERS = [f for order in ORDERS for f in order] + ["peer"]
CORES = ["gossip", "overlay", "policy", "xen"]  # they know peer/base/ and themselves; all of peer/ may know them

# Other processes than the daemon: what it includes none of.
NOT_OF_THE_DAEMON = {"peer/supervisor", "peer/agent", "peer/setup", "peer/cli", "peer/watch", "peer/web", "peer/commands"}

# What others may include. A folder that is not here shows all of its headers, but internal.h and *_internal.h never.
PUBLIC = {
    "gossip": {"gossip.h", "member_meta.h"},
    "overlay": {"overlay.h"}, "overlay/session": set(), "overlay/switch": set(), "overlay/datapath": set(), "overlay/pack": set(),
    "overlay/bulk": set(),
    "policy": {"policy.h"}, "policy/host": set(), "policy/handover": set(), "policy/envmove": set(),
    "policy/survive": {"survive.h"},
    "xen": {"hypervisor.h", "fencing.h", "images.h", "obstacles.h", "xl_file.h", "allowed.h", "storage_id.h"}, "xen/disks": {"cloud_image.h", "disk.h", "disks.h", "store.h", "host.h", "blocks.h"}, "xen/stream": {"check.h", "pages.h"},
    "xen/shared": {"shared.h"}, "xen/libxl": {"backend.h"}, "xen/simulated": {"simulated.h"},
    "peer/keys": {"keys.h"}, "peer/config": {"config.h"}, "peer/link": {"fence.h", "client.h", "iface.h", "link.h", "request.h", "wire.h"},
    "peer/supervisor": {"supervisor.h", "notify.h"}, "peer/agent": {"agent.h"}, "peer/setup": {"setup.h"},
    "peer/cli": {"cli.h", "client.h", "command.h", "print.h", "terminal.h"}, "peer/commands": set(),
    "peer/doctor": {"doctor.h", "hooks.h"}, "peer/watch": {"watch.h"}, "peer/web": {"web.h"},
    "peer/daemon": {"daemon.h", "rpc.h", "rpc_fields.h", "events.h", "history.h"},
    "peer/net": {"net.h"}, "peer/authority": {"authority.h"}, "peer/host": {"host.h", "witness.h"}, "peer/envs": {"envs.h", "named.h", "record.h"},
    "peer/ethernet": {"ethernet.h"}, "peer/places": {"places.h"}, "peer/images": {"images.h"}, "peer/handover": {"handover.h", "old_copies.h", "disk_line.h"},
    "peer/standby": {"standby.h"}, "peer/keeper": {"keeper.h", "manifest.h", "may_run.h", "record.h", "settings.h"},
    "peer/guests": {"guests.h"},
    "peer/federation": {"federation.h"}, "peer/envmove": {"envmove.h", "quota.h"}, "peer/provision": {"provision.h"},
    "peer/disks": {"disks.h"}, "peer/policy": {"policy.h"}, "peer/power": {"power.h"}, "peer/answers": {"answers.h"}, "peer/service": {"service.h"},
    "peer/protect": {"protect.h"}, "peer/sleep": {"sleep.h"}, "peer/remote": {"remote.h"}, "policy/sleep": set(),
    "peer/backup": {"backup.h"},
    "peer": {"peer.h"},
}


def folder(path):
    """The folder of the layout that a source belongs to, perhaps in a folder inside it; None: it is none's (tests/, deploy/)."""
    d = "/".join(os.path.dirname(path).split("/")[:2])
    return d if d in FOLDERS else None


def top(f):
    return f.split("/")[0]


def may_include(f, to):
    """NULL, or why a file of the folder f may not include the file to."""
    t = folder(to)
    if t is None:
        return f"{to} is in no folder of the layout"
    if f == t:
        return None
    name = os.path.basename(to)
    if f == "peer":  # main.c, peer.c, methods.c, wiring.c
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
    if f in PEER and order.index(f) >= PEER.index("peer/daemon") and t in NOT_OF_THE_DAEMON:
        return f"{to} belongs to another process than the daemon"
    if name.endswith("internal.h") or (top(f) == "peer" and name not in PUBLIC.get(t, {name})):
        return f"{to} is private to {t}/"
    return None
