/* `violin disk move`: the agent brings a disk into the pool, and `disk.making` shows how far it is.
 */
#include "peer/daemon/disks/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/core/rpc_fields.h"

#define AGENT_BUSY "the root process can't be asked now: try again in a moment"

static bool is_moving(const struct disk_making *m)
{
    return m->used && !m->over && !vi_id_equal(&m->id, &m->disk);
}

void disks_report_moves(const struct daemon *d, const struct guest_job *about, struct job_search *s)
{
    const struct disk_making *all = d->disk_orders->making;

    (void)about;
    for (const struct disk_making *m = all; m < all + DISK_MAKINGS; m++)
        if (is_moving(m))
            host_job_report(s, &(struct host_job){.is = {JOB_DISK_MOVE, m->guest, 1, {m->disk}}});
}

static void on_listed(void *making, int err)
{
    struct disk_making *m = making;

    (void)err;
    m->over = true;
    m->ended = daemon_now();
}

/* A repeated command finds its work done. */
static void on_moved(void *making, int err, const char *detail)
{
    struct disk_making *m = making;

    m->err = err == VI_EEXIST ? 0 : err;
    if (m->err)
        snprintf(m->why, sizeof m->why, "%s",
                 err == VI_ECANCELED ? "the move was cancelled"
                 : detail[0]         ? detail
                                     : vi_strerror(err));
    if (!err)
        daemon_record(m->d, EVENT_OF_DISK, m->name, "disk %s has moved into the pool", m->name);
    if (err || host_disks_ask(m->d, on_listed, m))
        on_listed(m, err);
}

static bool may_move(struct daemon *d, struct rpc_call *call, const struct disk_info *k)
{
    const char *name = k->record.name;

    if (!host_job_may_begin(d, call, job_for_disk(d, JOB_DISK_MOVE, &k->record.id)))
        return false;
    if (!d->cfg.disk_pool[0])
        return rpc_refuse(call, VI_ESTATE, DISK_NO_POOL);
    if (k->record.kind != DISK_TRUE)
        return rpc_refuse_for(
            call, VI_DISK_NOT_HERE, VI_ESTATE,
            "only the primary copy of %s can move: `violin disk show %s` says where it is", name,
            name);
    if (k->hold != DISK_FREE)
        return rpc_refuse(call, VI_ESTATE,
                          "%s has a standby copy: use `violin env unprotect` for the move", name);
    return true;
}

static void begin(struct daemon *d, struct rpc_call *call, const struct disk_info *k, bool force)
{
    struct disks *agent = host_disks(d)->ops;
    struct disk_making *m = disks_making_new(d, call, k->record.name, k->record.sectors);

    if (!m)
        return;
    m->disk = k->record.id;
    m->guest = job_for_disk(d, JOB_DISK_MOVE, &m->disk).job.guest;
    int err = agent->ops->move(agent, &m->id, &m->disk, force, disks_making_progress, on_moved, m);
    m->used = !err;
    if (err) {
        rpc_error(call, err, AGENT_BUSY);
        return;
    }

    struct vi_writer *w = rpc_begin_map(call);
    put_id(w, "id", &m->id);
    put_text_if_any(w, "former", k->record.below);
    rpc_end(call);
}

struct order {
    struct daemon *d;
    struct rpc_call *call;
    struct vi_id disk;
    bool force;
};

static void on_rebound(void *order, int err, const char *detail)
{
    struct order *o = order;

    if (err)
        rpc_error(o->call, err, "%s", detail);
    else if (may_move(o->d, o->call, host_disk(o->d, &o->disk)))
        begin(o->d, o->call, host_disk(o->d, &o->disk), o->force);
    free(o);
}

void disks_do_disk_move(struct daemon *d, struct rpc_call *call)
{
    const char *text = rpc_text(call, "disk");
    bool force = rpc_flag(call, "force");
    const struct disk_info *k;

    if (!(k = disks_named(d, call, text)) || !may_move(d, call, k))
        return;
    if (!k->direct) {
        begin(d, call, k, force);
        return;
    }

    struct order *o = malloc(sizeof *o);
    if (o)
        *o = (struct order){d, call, k->record.id, force};
    if (!o || host_disk_rebind(d, &o->disk, on_rebound, o)) {
        rpc_error(call, VI_EAGAIN, AGENT_BUSY);
        free(o);
    }
}

static void on_cancelled(void *call, int err, const char *detail)
{
    if (err)
        rpc_error(call, err, "%s", detail[0] ? detail : vi_strerror(err));
    else
        rpc_answer_nothing(call);
}

void disks_do_disk_cancel(struct daemon *d, struct rpc_call *call)
{
    struct disks *agent = host_disks(d)->ops;
    const struct disk_making *m = disks_making_named(d, call);
    int err;

    if (m && !is_moving(m))
        rpc_error(call, VI_ESTATE, "%s isn't being moved", m->name);
    else if (m && (err = agent->ops->unmirror(agent, &m->id, &m->disk, on_cancelled, call)) != 0)
        rpc_error(call, err, AGENT_BUSY);
}
