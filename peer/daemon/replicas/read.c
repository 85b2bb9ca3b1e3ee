/* The method `point.read`: it is to a point what `guest.backup` is to a guest. */
#include <stdio.h>
#include <string.h>

#include "peer/base/log.h"
#include "peer/daemon/replicas/internal.h"

#define ALL_DISKS UINT64_MAX

static void on_sent(void *arg, int err, const char *detail)
{
    (void)arg;

    if (err)
        vi_log(VI_LOG_INFO, "replica", "the backup of a point has failed: %s", detail);
}

/* They get random ids, because the guest itself may be on this host, and is free meanwhile. */
static void choose_disks(struct daemon *d, const struct point *p, uint64_t only,
                         struct disk_set *set)
{
    *set = (struct disk_set){.point = p->is.id, .n = p->is.n};
    if (only != ALL_DISKS) {
        set->first_of_point = (unsigned)only;
        set->n = 1;
    }

    for (unsigned i = 0; i < set->n; i++) {
        unsigned place = set->first_of_point + i;

        vi_rng_id(&d->rng, &set->disk[i].id);
        snprintf(set->disk[i].name, sizeof set->disk[i].name, "%u", place + 1);
        set->disk[i].sectors = p->is.disk[place].sectors;
    }
}

/* False: the call has its error. */
static bool send_if_asked(struct daemon *d, struct rpc_call *call, const struct point *p)
{
    uint64_t only = rpc_number_or(call, "place", ALL_DISKS);
    struct disks *agent = host_disks(d)->ops;
    struct vi_id stream, to;
    struct disk_set set;

    if (!backup_param_id(call, "stream", false, &stream) ||
        !backup_param_id(call, "to", !vi_id_is_zero(&stream), &to))
        return false;
    if (vi_id_is_zero(&stream))
        return true;
    if (only != ALL_DISKS && only >= p->is.n)
        return rpc_refuse(call, VI_EINVAL, "the point has only %u disk(s)", p->is.n);

    int fd = backup_stream_to(d, call, &to, &stream);
    if (fd < 0)
        return false;

    choose_disks(d, p, only, &set);
    return !agent->ops->backup(agent, &set, fd, NULL, on_sent, NULL) ||
           rpc_refuse(call, VI_EIO, "the root process of %s can't be reached", d->me.name);
}

void replicas_do_point_read(struct daemon *d, struct rpc_call *call)
{
    const struct point *p = point_of_call(d, call);
    struct point_description is;

    if (!p)
        return;
    if (vi_id_equal(&d->replicas->removal.point, &p->is.id)) {
        rpc_error(call, VI_ENOTFOUND, "the point %s is being removed", p->label.name);
        return;
    }
    if (rpc_failed(call, point_describe(d, p, &is), "its description can't be read") ||
        !send_if_asked(d, call, p))
        return;

    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "name", p->label.name);
    put_id(w, "id", &p->is.id);
    put_text(w, "state", point_state(d, p));
    put_number(w, "at", (double)p->is.taken / VI_SEC);
    put_text(w, "consistency", consistency_name(p->label.consistency));
    put_text(w, "host", p->label.source_name);
    put_text(w, "manifest", is.manifest);
    put_text_if_any(w, "text", is.file);
    rpc_end(call);
}
