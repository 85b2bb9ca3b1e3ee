/* The requests to the agent, each in one row. See request.h. */
#include "peer/common/link/request.h"

#include <string.h>

#include "overlay/overlay.h"
#include "peer/base/err.h"
#include "peer/common/link/iface.h"
#include "peer/common/link/wire.h"

#define DOMID_MAX  0x7fef /* DOMID_FIRST_RESERVED - 1 */
#define MTU_MIN    576
#define MTU_MAX    9000
#define QUEUES_MAX 8

/* Is it a file name without a path, and not hidden? Blanks and letters beyond ASCII are usual. */
static bool image_name_ok(const char *s)
{
    if (!s[0] || s[0] == '.')
        return false;
    for (; *s; s++)
        if ((unsigned char)*s < 0x20 || *s == 0x7f || *s == '/')
            return false;
    return true;
}

/* An operator's name may be invalid for a disk; the store then says so. In a handover the other
 * host chose the name, and the store uses another one if necessary. */
static bool is_printable_word(const char *s)
{
    while (*s > ' ' && *s <= '~')
        s++;
    return !*s;
}

static bool path_ok(const char *s)
{
    return s[0] == '/' && !strstr(s, "..");
}

/* It must not look like an option or a folder either. */
static bool host_name_ok(const char *s)
{
    return cert_name_ok(s) && !strchr("-.", s[0]);
}

static bool bridge_name_ok(const char *s)
{
    return !s[0] || iface_may_be_declared(s);
}

static void write_tenures(struct vi_writer *w, const void *request)
{
    const struct agent_request *q = request;
    vi_write_array(w, q->n_tenures);
    for (unsigned i = 0; i < q->n_tenures; i++)
        codec_write(w, &link_tenure, &q->list[i]);
}

static void read_tenures(struct vi_reader *r, void *request)
{
    struct agent_request *q = request;
    struct fence_tenure t;
    q->n_tenures = vi_read_array(r, FENCE_TENURES_MAX);
    q->tenures = *r;
    for (unsigned i = 0; i < q->n_tenures; i++)
        codec_read(r, &link_tenure, &t);
}

enum {
    ON_GUEST = 1,    /* domid and uuid name a guest */
    ON_DISK = 2,     /* an operation of disks.h on the disk `disk` */
    BY_HANDOVER = 4, /* `handover` says who asks */
    HAS_STREAM = 8,  /* a descriptor comes with it */
    ON_SET = 16,     /* an operation of disks.h on several disks */
    ON_FILE = 32     /* on saved guests' files alone */
};

struct method {
    const char *name;
    unsigned is;
    struct codec params;
};

/* clang-format off */
#define NO_PARAMS   CODEC(agent_request, CODEC_UNBOUNDED, F_NIL)
#define PARAMS(...) CODEC(agent_request, CODEC_UNBOUNDED, F_TUPLE(__VA_ARGS__))

#define GUEST       F_RANGE(agent_request, domid, 1, DOMID_MAX), F_BYTES(agent_request, uuid)
#define ENV         F_BYTES(agent_request, uuid)
#define SAVED       F_BYTES(agent_request, uuid)
#define IFACE       F_NAME(agent_request, iface, iface_name_ok)
#define DESCRIPTION F_STRUCT(agent_request, description, link_description)
#define DISK        F_BYTES(agent_request, disk)
#define DISK_OF     F_BYTES(agent_request, handover), DISK
#define NAME        F_NAME(agent_request, name, is_printable_word)
#define SECTORS     F_RANGE(agent_request, sectors, 1, DISK_SECTORS_MAX)
#define GENERATION  F_RANGE(agent_request, generation, 1, UINT64_MAX)
#define SET         F_LIST(agent_request, set.disk, set.n, F_TUPLE(                     \
    F_BYTES(agent_request, set.disk[0].id),                                             \
    F_NAME(agent_request, set.disk[0].name, is_printable_word),                         \
    F_TEXT(agent_request, set.disk[0].wish),                                            \
    F_BYTES(agent_request, set.disk[0].aside),                                          \
    F_RANGE(agent_request, set.disk[0].sectors, 1, DISK_SECTORS_MAX),                   \
    F_OPTIONAL(F_BYTES(agent_request, set.disk[0].origin))))
#define POINT       F_STRUCT(agent_request, point, point_order_codec)
#define OF_POINT    F_OPTIONAL(F_BYTES(agent_request, set.point),                       \
    F_UINT(agent_request, set.first_of_point, BACKUP_DISKS_MAX))
#define STEP        (ON_DISK | BY_HANDOVER)
#define COPY(name)  {name, STEP | HAS_STREAM, PARAMS(DISK_OF, F_BOOL(agent_request, hashes))}

static const struct method methods[AGENT_COUNT] = {
    [AGENT_HOST] = {"host", 0, NO_PARAMS},
    [AGENT_LIST] = {"list", 0, NO_PARAMS},
    [AGENT_FACTS] = {"facts", 0, NO_PARAMS},
    [AGENT_UDP_BUFFERS] = {"udp.buffers", HAS_STREAM, NO_PARAMS},
    [AGENT_TCP_BUFFERS] = {"tcp.buffers", HAS_STREAM, PARAMS(
        F_RANGE(agent_request, value, 1, BUFFERS_MAX))},
    [AGENT_REALTIME] = {"realtime", 0, PARAMS(
        F_RANGE(agent_request, value, 1, INT32_MAX))},
    [AGENT_DOM0_WEIGHT] = {"set_dom0_weight", 0, PARAMS(
        F_RANGE(agent_request, weight, 1, HV_WEIGHT_MAX))},
    [AGENT_IMAGE] = {"image", 0, PARAMS(F_NAME(agent_request, image, image_name_ok))},
    [AGENT_FENCE] = {"fence", 0, PARAMS(
        F_ANY(agent_request, life),
        F_CUSTOM_ALL(write_tenures, read_tenures))},
    [AGENT_FENCE_LANE] = {"fence.lane", 0, NO_PARAMS},

    [AGENT_CAN_CREATE] = {"can_create", 0, PARAMS(DESCRIPTION)},
    [AGENT_CREATE] = {"create", 0, PARAMS(DESCRIPTION)},
    [AGENT_CAN_RECEIVE] = {"can_receive", 0, PARAMS(DESCRIPTION)},
    [AGENT_RESTORE] = {"restore", HAS_STREAM, PARAMS(DESCRIPTION)},

    [AGENT_DESCRIBE] = {"describe", ON_GUEST, PARAMS(GUEST)},
    [AGENT_FILE] = {"file", ON_GUEST, PARAMS(GUEST)},
    [AGENT_VIEW] = {"view", ON_GUEST, PARAMS(GUEST,
        F_BOOL(agent_request, view.screen),
        F_ANY(agent_request, view.position))},
    [AGENT_SUSPEND] = {"suspend", ON_GUEST | HAS_STREAM, PARAMS(GUEST)},
    [AGENT_STEER] = {"steer", ON_GUEST, PARAMS(GUEST,
        F_UINT(agent_request, round_step, HV_STEP_STOP),
        F_UINT(agent_request, cap, 100 * 1024))},
    [AGENT_UNPAUSE] = {"unpause", ON_GUEST, PARAMS(GUEST)},
    [AGENT_PAUSE] = {"pause", ON_GUEST, PARAMS(GUEST)},
    [AGENT_RESUME] = {"resume", ON_GUEST, PARAMS(GUEST)},
    [AGENT_DESTROY] = {"destroy", ON_GUEST, PARAMS(GUEST)},
    [AGENT_SHUTDOWN] = {"shutdown", ON_GUEST, PARAMS(GUEST)},
    [AGENT_REBOOT] = {"reboot", ON_GUEST, PARAMS(GUEST)},
    [AGENT_SET_MEMORY] = {"set_memory", ON_GUEST, PARAMS(GUEST,
        F_UINT(agent_request, kb, UINT64_C(1) << 34))},
    [AGENT_SET_SCHED] = {"set_sched", ON_GUEST, PARAMS(GUEST,
        F_RANGE(agent_request, weight, 1, 65535),
        F_UINT(agent_request, cap, 100 * 1024))},
    [AGENT_CHANGE] = {"change", ON_GUEST, PARAMS(GUEST,
        F_UINT(agent_request, setting, HV_SET_SPREAD),
        F_UINT(agent_request, value, UINT64_C(1) << 34))},
    [AGENT_ATTACH] = {"attach", ON_GUEST, PARAMS(GUEST, DISK,
        F_NAME(agent_request, vdev, hv_vdev_ok))},
    [AGENT_DETACH] = {"detach", ON_GUEST, PARAMS(GUEST, DISK)},
    [AGENT_RENAME] = {"rename", ON_GUEST, PARAMS(GUEST, F_NAME(agent_request, name, hv_name_ok))},

    [AGENT_SAVE] = {"save", ON_GUEST, PARAMS(GUEST)},
    [AGENT_SAVED_RESTORE] = {"saved.restore", 0, PARAMS(DESCRIPTION)},
    [AGENT_SAVED_DISCARD] = {"saved.discard", ON_FILE, PARAMS(SAVED)},
    [AGENT_SAVED_LIST] = {"saved.list", ON_FILE, NO_PARAMS},
    [AGENT_SAVED_DESCRIBE] = {"saved.describe", ON_FILE, PARAMS(SAVED)},
    [AGENT_SAVED_SEND] = {"saved.send", ON_FILE | HAS_STREAM, PARAMS(SAVED)},
    [AGENT_SAVED_STORE] = {"saved.store", ON_FILE | HAS_STREAM, PARAMS(DESCRIPTION,
        F_STRUCT(agent_request, saved, link_saved))},
    [AGENT_SAVED_OWN] = {"saved.own", ON_FILE, PARAMS(SAVED)},

    [AGENT_ENV_OPEN] = {"env.open", 0, PARAMS(ENV,
        F_RANGE(agent_request, mtu, MTU_MIN, MTU_MAX),
        F_RANGE(agent_request, queues, 1, QUEUES_MAX))},
    [AGENT_ENV_QUEUE] = {"env.queue", 0, PARAMS(ENV)},
    [AGENT_ENV_CLOSE] = {"env.close", 0, PARAMS(ENV, F_BOOL(agent_request, remove_bridge))},
    [AGENT_ENV_LISTEN] = {"env.listen", 0, PARAMS(ENV, IFACE)},
    [AGENT_ENV_ATTACH] = {"env.attach", 0, PARAMS(ENV, IFACE)},
    [AGENT_ENV_DETACH] = {"env.detach", 0, PARAMS(ENV, IFACE)},
    [AGENT_ENV_BRIDGE] = {"env.bridge", 0, PARAMS(ENV,
        F_NAME(agent_request, bridge.name, bridge_name_ok),
        F_BOOL(agent_request, bridge.direct),
        F_BOOL(agent_request, bridge.joined))},
    [AGENT_ENV_RESERVE] = {"env.reserve", 0, PARAMS(ENV,
        F_LIST(agent_request, reserved.domid, reserved.n_guests,
            F_ANY(agent_request, reserved.domid[0])),
        F_LIST(agent_request, reserved.address, reserved.n, F_TUPLE(
            F_BYTES(agent_request, reserved.address[0].mac),
            F_BYTES(agent_request, reserved.address[0].ip))),
        F_OPTIONAL(
            F_UINT(agent_request, reserved.n_nodes, AGENT_RESERVED),
            F_LIST(agent_request, reserved.range, reserved.n_ranges, F_TUPLE(
                F_BYTES(agent_request, reserved.range[0].first),
                F_BYTES(agent_request, reserved.range[0].last)))))},
    [AGENT_OWNERS] = {"owners", 0, PARAMS(
        F_BIN(agent_request, owners.cluster_mac, owners.n_clusters),
        F_BIN(agent_request, owners.guest, owners.n_guests))},
    [AGENT_ANNOUNCE] = {"announce", 0, PARAMS(ENV, F_BYTES(agent_request, mac))},

    [AGENT_POWER_OFF] = {"power.off", 0, NO_PARAMS},
    [AGENT_POWER_ON] = {"power.on", 0, PARAMS(F_NAME(agent_request, host, host_name_ok))},
    [AGENT_POWER_CARD] = {"power.card", 0, PARAMS(IFACE)},

    [AGENT_DISK_LIST] = {"disk.list", 0, NO_PARAMS},
    [AGENT_DISK_CREATE] = {"disk.create", ON_DISK, PARAMS(DISK, NAME, SECTORS,
        F_OR_NIL(agent_request, has_image, F_BYTES(agent_request, hash)),
        F_OPTIONAL(F_BOOL(agent_request, converts)))},
    [AGENT_DISK_ADOPT] = {"disk.adopt", ON_DISK, PARAMS(DISK, NAME,
        F_NAME(agent_request, path, path_ok))},
    [AGENT_DISK_REMOVE] = {"disk.remove", ON_DISK, PARAMS(DISK)},
    [AGENT_DISK_GROW] = {"disk.grow", ON_DISK, PARAMS(DISK, SECTORS)},
    [AGENT_DISK_MOVE] = {"disk.move", STEP, PARAMS(DISK_OF, F_BOOL(agent_request, forced))},
    [AGENT_DISK_REBIND] = {"disk.rebind", ON_DISK, PARAMS(DISK)},
    [AGENT_DISK_REVIVE] = {"disk.revive", ON_DISK, PARAMS(DISK)},
    [AGENT_DISK_WORTH] = {"disk.worth", ON_DISK, PARAMS(DISK,
        F_UINT(agent_request, worth, DISK_IS_ORPHAN))},
    [AGENT_DISK_SNAPSHOTS] = {"disk.snapshots", ON_SET, NO_PARAMS},
    [AGENT_DISK_SNAPSHOT] = {"disk.snapshot", ON_SET, PARAMS(
        F_UINT(agent_request, snap.step, SNAP_ROLL_BACK),
        F_BYTES(agent_request, snap.id),
        F_NAME(agent_request, snap.name, is_printable_word),
        F_ANY(agent_request, snap.guests),
        F_LIST(agent_request, snap.part, snap.n, F_BYTES(agent_request, snap.part[0])))},
    [AGENT_DISK_BACKUP] = {"disk.backup", ON_SET | HAS_STREAM, PARAMS(SET,
        F_UINT(agent_request, set.room, DISK_SECTORS_MAX),
        OF_POINT)},
    [AGENT_DISK_RESTORE] = {"disk.restore", ON_SET | HAS_STREAM, PARAMS(SET,
        F_BOOL(agent_request, set.replaces),
        F_TEXT(agent_request, set.storage),
        OF_POINT)},
    [AGENT_DISK_ROUND] = {"disk.round", ON_SET | HAS_STREAM, PARAMS(POINT, SET)},
    [AGENT_DISK_POINT] = {"disk.point", ON_SET, PARAMS(POINT)},
    [AGENT_DISK_POINTS] = {"disk.points", ON_SET, NO_PARAMS},
    [AGENT_DISK_POINTS_OF] = {"disk.points.of", ON_SET,
        PARAMS(F_BYTES(agent_request, point.replica))},
    [AGENT_DISK_NOTE_WRITE] = {"disk.note.write", ON_SET, PARAMS(F_BYTES(agent_request, point.id),
        F_RANGE(agent_request, note_revision, 1, UINT32_MAX),
        F_VIEW(agent_request, note, note_len, POINT_NOTE_MAX))},
    [AGENT_DISK_NOTE_READ] = {"disk.note.read", ON_SET, PARAMS(F_BYTES(agent_request, point.id))},

    [AGENT_DISK_HASHES] = {"disk.hashes", STEP | HAS_STREAM, PARAMS(DISK_OF)},
    [AGENT_DISK_MIRROR] = COPY("disk.mirror"),
    [AGENT_DISK_SALVAGE] = COPY("disk.salvage"),
    [AGENT_DISK_FINISH] = {"disk.finish", STEP, PARAMS(DISK_OF)},
    [AGENT_DISK_UNMIRROR] = {"disk.unmirror", STEP, PARAMS(DISK_OF)},
    [AGENT_DISK_RETIRE] = {"disk.retire", STEP, PARAMS(DISK_OF, GENERATION)},
    [AGENT_DISK_MAKE] = {"disk.make", STEP, PARAMS(DISK_OF, NAME, SECTORS,
        F_BOOL(agent_request, base),
        F_TEXT(agent_request, wish))},
    [AGENT_DISK_SERVE] = COPY("disk.serve"),
    [AGENT_DISK_LEND] = {"disk.lend", HAS_STREAM, NO_PARAMS},
    [AGENT_DISK_COMPLETE] = {"disk.complete", STEP, PARAMS(DISK_OF)},
    [AGENT_DISK_OWN] = {"disk.own", STEP, PARAMS(DISK_OF, GENERATION)},
    [AGENT_DISK_DISCARD] = {"disk.discard", STEP, PARAMS(DISK_OF)},

    [AGENT_DISK_STANDBY_MAKE] = {"disk.standby.make", STEP, PARAMS(DISK_OF, NAME, SECTORS,
        GENERATION,
        F_TEXT(agent_request, wish))},
    [AGENT_DISK_STANDBY_MIRROR] = COPY("disk.standby.mirror"),
    [AGENT_DISK_STANDBY_SERVE] = COPY("disk.standby.serve"),
    [AGENT_DISK_STANDBY_STEP] = {"disk.standby.step", STEP, PARAMS(DISK_OF,
        F_UINT(agent_request, step, DISK_STEP_SWITCH))},
    [AGENT_DISK_VERIFY] = {"disk.verify", ON_DISK, PARAMS(DISK,
        F_UINT(agent_request, verify.piece.first, DISK_SECTORS_MAX),
        F_UINT(agent_request, verify.piece.sectors, VERIFY_PIECE_MOST),
        F_UINT(agent_request, verify.wrong, VERIFY_STANDBY))},
};
/* clang-format on */

bool agent_request_on_guest(const struct agent_request *q)
{
    return methods[q->method].is & ON_GUEST;
}

bool agent_request_has_stream(const struct agent_request *q)
{
    return methods[q->method].is & HAS_STREAM;
}

bool agent_request_on_disk(const struct agent_request *q)
{
    return q->method == AGENT_DISK_LIST || q->method == AGENT_DISK_LEND ||
           methods[q->method].is & (ON_DISK | ON_SET);
}

bool agent_request_on_file(const struct agent_request *q)
{
    return methods[q->method].is & ON_FILE;
}

bool agent_request_only_asks(const struct agent_request *q)
{
    switch (q->method) {
    case AGENT_HOST:
    case AGENT_FACTS:
    case AGENT_LIST:
    case AGENT_DESCRIBE:
    case AGENT_FILE:
    case AGENT_VIEW:
    case AGENT_IMAGE:
    case AGENT_CAN_CREATE:
    case AGENT_CAN_RECEIVE:
    case AGENT_SAVED_LIST:
    case AGENT_SAVED_DESCRIBE:
    case AGENT_DISK_LIST:
    case AGENT_DISK_SNAPSHOTS:
    case AGENT_DISK_POINTS:
    case AGENT_DISK_POINTS_OF:
    case AGENT_DISK_NOTE_READ: return true;
    default: return false;
    }
}

bool agent_may_touch(const struct hv_guest *g)
{
    for (unsigned k = 0; g->domid && k < g->n_vifs && k < HV_VIFS_MAX; k++)
        if (!strncmp(g->vifs[k].bridge, "vi-", 3))
            return true;
    return false;
}

void agent_request_write(struct vi_writer *w, const struct agent_request *q)
{
    link_write_request(w, q->id, methods[q->method].name);
    codec_write(w, &methods[q->method].params, q);
}

static bool makes_sense(const struct agent_request *q)
{
    unsigned is = methods[q->method].is;
    bool is_multicast = q->mac[0] & 1;
    bool is_round = q->point.verb == POINT_SEND || q->point.verb == POINT_RECEIVE;

    if (q->method == (is_round ? AGENT_DISK_POINT : AGENT_DISK_ROUND))
        return false;
    for (unsigned i = 0; i < q->set.n; i++)
        if (vi_id_is_zero(&q->set.disk[i].id))
            return false;
    return !(is & ON_DISK && vi_id_is_zero(&q->disk)) &&
           !(is & BY_HANDOVER && vi_id_is_zero(&q->handover)) && !is_multicast;
}

int agent_request_decode(struct agent_request *q, const struct link_message *m)
{
    struct vi_reader r = m->body;
    unsigned i = 0;
    memset(q, 0, sizeof *q);
    if (m->kind != LINK_REQUEST)
        return VI_EINVAL;

    q->id = m->id;
    while (i < AGENT_COUNT && strcmp(methods[i].name, m->method))
        i++;
    if (i == AGENT_COUNT)
        return VI_EUNSUPPORTED;

    codec_read(&r, &methods[i].params, q);
    q->id = m->id;
    q->method = (enum agent_method)i;
    return vi_read_end(&r) || !makes_sense(q) ? VI_EPROTO : 0;
}
