/* Decodes requests to the agent. See request.h. */
#include "peer/agent/request.h"

#include <string.h>

#include "overlay/overlay.h"
#include "peer/agent/lan.h"
#include "peer/base/err.h"
#include "peer/link/fence.h"
#include "peer/link/wire.h"
#include "peer/link/iface.h"

#define MTU_MIN    576
#define MTU_MAX    9000
#define QUEUES_MAX 8

static const char *const names[AGENT_COUNT] = {
    [AGENT_HOST] = "host",
    [AGENT_LIST] = "list",
    [AGENT_DESCRIBE] = "describe",
    [AGENT_CAN_RECEIVE] = "can_receive",
    [AGENT_SET_MEMORY] = "set_memory",
    [AGENT_SET_SCHED] = "set_sched",
    [AGENT_SUSPEND] = "suspend",
    [AGENT_RESTORE] = "restore",
    [AGENT_UNPAUSE] = "unpause",
    [AGENT_PAUSE] = "pause",
    [AGENT_RESUME] = "resume",
    [AGENT_DESTROY] = "destroy",
    [AGENT_ENV_OPEN] = "env.open",
    [AGENT_ENV_QUEUE] = "env.queue",
    [AGENT_ENV_CLOSE] = "env.close",
    [AGENT_ANNOUNCE] = "announce",
    [AGENT_FACTS] = "facts",
    [AGENT_FENCE] = "fence",
    [AGENT_UDP_BUFFERS] = "udp.buffers",
    [AGENT_ENV_LISTEN] = "env.listen",
    [AGENT_ENV_ATTACH] = "env.attach",
    [AGENT_ENV_DETACH] = "env.detach",
    [AGENT_POWER_OFF] = "power.off",
    [AGENT_POWER_ON] = "power.on",
    [AGENT_POWER_CARD] = "power.card",
    [AGENT_CREATE] = "create",
    [AGENT_CAN_CREATE] = "can_create",
    [AGENT_SHUTDOWN] = "shutdown",
    [AGENT_IMAGE] = "image",
    [AGENT_ATTACH] = "attach",
    [AGENT_DETACH] = "detach",
    [AGENT_DISK_LIST] = "disk.list",
    [AGENT_DISK_CREATE] = "disk.create",
    [AGENT_DISK_ADOPT] = "disk.adopt",
    [AGENT_DISK_REMOVE] = "disk.remove",
    [AGENT_DISK_HASHES] = "disk.hashes",
    [AGENT_DISK_MIRROR] = "disk.mirror",
    [AGENT_DISK_SALVAGE] = "disk.salvage",
    [AGENT_DISK_FINISH] = "disk.finish",
    [AGENT_DISK_UNMIRROR] = "disk.unmirror",
    [AGENT_DISK_RETIRE] = "disk.retire",
    [AGENT_DISK_MAKE] = "disk.make",
    [AGENT_DISK_SERVE] = "disk.serve",
    [AGENT_DISK_COMPLETE] = "disk.complete",
    [AGENT_DISK_OWN] = "disk.own",
    [AGENT_DISK_STANDBY_MAKE] = "disk.standby.make",
    [AGENT_DISK_STANDBY_MIRROR] = "disk.standby.mirror",
    [AGENT_DISK_STANDBY_SERVE] = "disk.standby.serve",
    [AGENT_DISK_STANDBY_STEP] = "disk.standby.step",
    [AGENT_DISK_DISCARD] = "disk.discard",
};

bool agent_request_on_guest(const struct agent_request *q)
{
    switch (q->method) {
    case AGENT_DESCRIBE:
    case AGENT_SET_MEMORY:
    case AGENT_SET_SCHED:
    case AGENT_SUSPEND:
    case AGENT_UNPAUSE:
    case AGENT_PAUSE:
    case AGENT_RESUME:
    case AGENT_DESTROY:
    case AGENT_SHUTDOWN:
    case AGENT_ATTACH:
    case AGENT_DETACH: return true;
    default: return false;
    }
}

bool agent_request_has_stream(const struct agent_request *q)
{
    switch (q->method) {
    case AGENT_SUSPEND:
    case AGENT_RESTORE:
    case AGENT_UDP_BUFFERS:
    case AGENT_DISK_HASHES:
    case AGENT_DISK_STANDBY_MIRROR:
    case AGENT_DISK_STANDBY_SERVE:
    case AGENT_DISK_MIRROR:
    case AGENT_DISK_SALVAGE:
    case AGENT_DISK_SERVE: return true;
    default: return false;
    }
}

bool agent_request_on_disk(const struct agent_request *q)
{
    return q->method >= AGENT_DISK_LIST && q->method <= AGENT_DISK_DISCARD;
}

bool agent_may_touch(const struct hv_guest *g)
{
    for (unsigned k = 0; g->domid && k < g->n_vifs && k < HV_VIFS_MAX; k++)
        if (!strncmp(g->vifs[k].bridge, "vi-", 3))
            return true;
    return false;
}

static uint32_t fields(const struct agent_request *q)
{
    switch (q->method) {
    case AGENT_HOST:
    case AGENT_LIST:
    case AGENT_FACTS:
    case AGENT_UDP_BUFFERS:
    case AGENT_POWER_OFF:
    case AGENT_DISK_LIST: return 0;
    case AGENT_CAN_RECEIVE:
    case AGENT_RESTORE:
    case AGENT_ENV_QUEUE:
    case AGENT_CREATE:
    case AGENT_CAN_CREATE:
    case AGENT_IMAGE:
    case AGENT_POWER_ON:
    case AGENT_POWER_CARD:
    case AGENT_DISK_REMOVE: return 1;
    case AGENT_SET_MEMORY:
    case AGENT_ENV_OPEN:
    case AGENT_DETACH:
    case AGENT_DISK_ADOPT:
    case AGENT_DISK_STANDBY_MIRROR:
    case AGENT_DISK_STANDBY_SERVE:
    case AGENT_DISK_MIRROR:
    case AGENT_DISK_SALVAGE:
    case AGENT_DISK_RETIRE:
    case AGENT_DISK_SERVE:
    case AGENT_DISK_STANDBY_STEP:
    case AGENT_DISK_OWN: return 3;
    case AGENT_SET_SCHED:
    case AGENT_ATTACH:
    case AGENT_DISK_CREATE: return 4;
    case AGENT_DISK_STANDBY_MAKE:
    case AGENT_DISK_MAKE: return 5;
    default: return 2;
    }
}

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

/* Do the parameters begin with the id of a guest or an environment? */
static bool begins_with_id(const struct agent_request *q)
{
    switch (q->method) {
    case AGENT_CAN_RECEIVE:
    case AGENT_RESTORE:
    case AGENT_CREATE:
    case AGENT_CAN_CREATE:
    case AGENT_FENCE:
    case AGENT_POWER_ON:
    case AGENT_POWER_CARD:
    case AGENT_IMAGE: return false;
    default: return !agent_request_on_disk(q);
    }
}

static void read_vdev(struct agent_request *q, struct vi_reader *r)
{
    vi_read_id(r, &q->disk);
    if (q->method == AGENT_DETACH)
        return;
    vi_read_cstr(r, q->vdev, sizeof q->vdev);
    if (!r->err && !hv_vdev_ok(q->vdev))
        r->err = VI_EPROTO;
}

/* An operator's name may be invalid for a disk; the store then says so. In a handover the other
 * host chose the name, and the store uses another one if necessary. */
static void read_named(struct agent_request *q, struct vi_reader *r)
{
    vi_read_cstr(r, q->name, sizeof q->name);
    for (const char *p = q->name; *p && !r->err; p++)
        if (*p <= ' ' || *p > '~')
            r->err = VI_EPROTO;
    if (q->method != AGENT_DISK_ADOPT) {
        q->sectors = vi_read_uint(r, DISK_SECTORS_MAX);
        if (!q->sectors)
            r->err = VI_EPROTO;
    }
}

static void read_image(struct agent_request *q, struct vi_reader *r)
{
    q->has_image = vi_read_peek(r) != VI_WIRE_NIL;
    if (q->has_image)
        vi_read_bytes(r, q->hash, sizeof q->hash);
    else
        vi_read_nil(r);
}

static void read_path(struct agent_request *q, struct vi_reader *r)
{
    vi_read_cstr(r, q->path, sizeof q->path);
    if (!r->err && (q->path[0] != '/' || strstr(q->path, "..")))
        r->err = VI_EPROTO;
}

static void read_disk(struct agent_request *q, struct vi_reader *r)
{
    bool operators = q->method == AGENT_DISK_CREATE || q->method == AGENT_DISK_ADOPT ||
                     q->method == AGENT_DISK_REMOVE;
    if (!operators) {
        vi_read_id(r, &q->handover);
        if (vi_id_is_zero(&q->handover))
            r->err = VI_EPROTO;
    }
    vi_read_id(r, &q->disk);
    if (vi_id_is_zero(&q->disk))
        r->err = VI_EPROTO;
    if (q->method == AGENT_DISK_CREATE || q->method == AGENT_DISK_ADOPT ||
        q->method == AGENT_DISK_MAKE || q->method == AGENT_DISK_STANDBY_MAKE)
        read_named(q, r);
    switch (q->method) {
    case AGENT_DISK_CREATE: read_image(q, r); break;
    case AGENT_DISK_ADOPT: read_path(q, r); break;
    case AGENT_DISK_MAKE: q->base = vi_read_bool(r); break;
    case AGENT_DISK_STANDBY_MIRROR:
    case AGENT_DISK_STANDBY_SERVE:
    case AGENT_DISK_MIRROR:
    case AGENT_DISK_SALVAGE:
    case AGENT_DISK_SERVE: q->hashes = vi_read_bool(r); break;
    case AGENT_DISK_STANDBY_STEP:
        q->step = (enum disk_step)vi_read_uint(r, DISK_STEP_DISCARD);
        break;
    case AGENT_DISK_STANDBY_MAKE:
    case AGENT_DISK_RETIRE:
    case AGENT_DISK_OWN:
        q->generation = vi_read_uint(r, UINT64_MAX);
        if (!q->generation)
            r->err = VI_EPROTO;
        break;
    default: break;
    }
}

static void read_tenures(struct agent_request *q, struct vi_reader *r)
{
    struct fence_tenure t;
    q->life = vi_read_uint(r, UINT64_MAX);
    q->n_tenures = vi_read_array(r, FENCE_TENURES_MAX);
    q->tenures = *r;
    for (unsigned i = 0; i < q->n_tenures; i++)
        link_read_tenure(r, &t);
}

static void read_more(struct agent_request *q, struct vi_reader *r)
{
    switch (q->method) {
    case AGENT_SET_MEMORY: q->kb = vi_read_uint(r, (uint64_t)1 << 34); break;
    case AGENT_SET_SCHED:
        q->weight = (uint32_t)vi_read_uint(r, 65535);
        q->cap = (uint32_t)vi_read_uint(r, 100 * 1024);
        if (!q->weight)
            r->err = VI_EPROTO;
        break;
    case AGENT_CAN_RECEIVE:
    case AGENT_RESTORE:
    case AGENT_CREATE:
    case AGENT_CAN_CREATE: link_read_description(r, &q->description); break;
    case AGENT_IMAGE:
        vi_read_cstr(r, q->image, sizeof q->image);
        if (!r->err && !image_name_ok(q->image))
            r->err = VI_EPROTO;
        break;
    case AGENT_ATTACH:
    case AGENT_DETACH: read_vdev(q, r); break;
    case AGENT_ENV_OPEN:
        q->mtu = (unsigned)vi_read_uint(r, MTU_MAX);
        q->queues = (unsigned)vi_read_uint(r, QUEUES_MAX);
        if (q->mtu < MTU_MIN || q->queues == 0)
            r->err = VI_EPROTO;
        break;
    case AGENT_FENCE: read_tenures(q, r); break;
    case AGENT_ENV_CLOSE: q->remove_bridge = vi_read_bool(r); break;
    case AGENT_POWER_ON: /* the name must not look like an option or a folder either */
        vi_read_cstr(r, q->host, sizeof q->host);
        if (!r->err && (!cert_name_ok(q->host) || strchr("-.", q->host[0])))
            r->err = VI_EPROTO;
        break;
    case AGENT_POWER_CARD:
    case AGENT_ENV_LISTEN:
    case AGENT_ENV_ATTACH:
    case AGENT_ENV_DETACH:
        vi_read_cstr(r, q->iface, sizeof q->iface);
        if (!r->err && !iface_name_ok(q->iface))
            r->err = VI_EPROTO;
        break;
    case AGENT_ANNOUNCE:
        vi_read_bytes(r, q->mac, sizeof q->mac);
        if (q->mac[0] & 1)
            r->err = VI_EPROTO;
        break;
    default:
        if (agent_request_on_disk(q))
            read_disk(q, r);
        break;
    }
}

int agent_request_decode(struct agent_request *q, const struct link_message *m)
{
    struct vi_reader r = m->body;
    unsigned i = 0;
    memset(q, 0, sizeof *q);
    if (m->kind != LINK_REQUEST)
        return VI_EINVAL;
    q->id = m->id;
    while (i < AGENT_COUNT && strcmp(names[i], m->method))
        i++;
    if (i == AGENT_COUNT)
        return VI_EUNSUPPORTED;
    q->method = (enum agent_method)i;
    uint32_t n = fields(q);
    if (n == 0) {
        vi_read_nil(&r);
        return vi_read_end(&r);
    }
    if (vi_read_array(&r, n) != n)
        return VI_EPROTO;
    if (agent_request_on_guest(q)) {
        q->domid = (uint32_t)vi_read_uint(&r, 0x7fefu); /* DOMID_FIRST_RESERVED - 1 */
        if (!q->domid)
            return VI_EPROTO;
    }
    if (begins_with_id(q))
        vi_read_id(&r, &q->uuid);
    read_more(q, &r);
    return vi_read_end(&r) ? VI_EPROTO : 0;
}
