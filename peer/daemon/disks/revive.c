/* `violin disk revive`: an old copy becomes the true one, because that is lost. */
#include "peer/daemon/disks/internal.h"

#include "peer/base/err.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/host/primaries.h"
#include "peer/daemon/provision/deleted.h"

struct revival {
    struct daemon *d;
    struct rpc_call *call;
    struct vi_id disk;
    int64_t stale_since;
};

static void on_listed(void *arg, int err)
{
    const struct revival *r = arg;
    const struct disk_info *k = err ? NULL : host_disk(r->d, &r->disk);

    if (!k) {
        rpc_error(r->call, VI_EIO,
                  "the disk is revived, but not listed yet: see `violin disk list`");
        return;
    }
    daemon_record(r->d, EVENT_OF_DISK, k->record.name, "disk %s is revived from its stale copy",
                  k->record.name);
    host_primaries_revived(r->d);

    struct vi_writer *w = rpc_begin_map(r->call);
    disks_write(r->d, w, k);
    put_number(w, "stale_since", (double)r->stale_since);
    rpc_end(r->call);
}

static void on_revived(void *arg, int err, const char *detail)
{
    struct revival *r = arg;

    if (err)
        rpc_error(r->call, err, "%s", detail[0] ? detail : vi_strerror(err));
    else if ((err = host_disks_ask(r->d, on_listed, r)) != 0)
        on_listed(r, err);
}

/* A host that doesn't answer, but doesn't count as dead yet; or NULL. */
static const char *host_in_doubt(const struct disk_copies *q)
{
    struct gossip_member m;

    for (size_t pos = 0; gossip_member_next(q->d->gossip, &pos, &m);)
        if (m.state == GOSSIP_SUSPECT)
            return net_member_name(q->d, &m.id);
    return q->silent;
}

/* A former standby copy has the generation that its source had, so several may have the same. */
static bool may_be_newer(const struct diskcopy *other, const struct disk_info *k)
{
    if (other->kind == DISK_STANDBY || other->generation > k->record.generation)
        return true;
    return other->generation == k->record.generation && other->since > k->since;
}

/* False: the call has its error. */
static bool is_best_copy(const struct disk_copies *q, const struct disk_info *k, bool force)
{
    const char *name = k->record.name;

    for (unsigned i = 0; i < q->roll.n; i++)
        if (q->copy[i].here && disk_kind_has_device(q->copy[i].kind))
            return rpc_refuse(q->call, VI_EEXIST, "%s isn't lost: %s has its %s copy", name,
                              q->roll.host[i].name, disk_kind_word(q->copy[i].kind));

    for (unsigned i = 0; i < q->roll.n && !force; i++)
        if (q->copy[i].here && !q->copy[i].partial && may_be_newer(&q->copy[i], k))
            return rpc_refuse(
                q->call, VI_ESTATE,
                "%s may have a newer copy of %s: see `violin disk show %s`, or add `--force`",
                q->roll.host[i].name, name, name);

    const char *silent = force ? NULL : host_in_doubt(q);
    if (silent)
        return rpc_refuse(q->call, VI_EAGAIN,
                          "%s doesn't answer, and may still use %s: try again when `violin "
                          "members` shows it as dead",
                          silent, name);

    if (k->partial && !force)
        return rpc_refuse(q->call, VI_ESTATE,
                          "%s is half overwritten, so its file systems are probably damaged: "
                          "restore a backup, or add `--force`",
                          name);
    return true;
}

static void on_copies(struct disk_copies *q, const struct disk_info *k)
{
    struct disks *agent = host_disks(q->d)->ops;
    struct revival *r;

    if (k->record.kind != DISK_OLD) {
        rpc_error(q->call, VI_ESTATE, "%s is no stale copy: this host has its %s copy",
                  k->record.name, disk_kind_word(k->record.kind));
        return;
    }
    /* Like a removal, it changes which copies there are. */
    if (!host_job_may_begin(q->d, q->call, job_for_disk(q->d, JOB_DISK_REMOVE, &k->record.id)) ||
        !is_best_copy(q, k, q->force))
        return;

    if (q->only_checks) {
        disks_answer_copies(q, k);
    } else if ((r = rpc_state(q->call, sizeof *r))) {
        *r = (struct revival){q->d, q->call, q->disk, k->since};
        provision_disk_keep(q->d, &r->disk);
        int err = agent->ops->revive(agent, &r->disk, on_revived, r);
        if (err)
            rpc_error(q->call, err, "the root process can't be asked now: try again in a moment");
    }
}

void disks_do_disk_revive(struct daemon *d, struct rpc_call *call)
{
    const char *text = rpc_text(call, "disk");
    bool check = rpc_flag(call, "check");
    bool force = rpc_flag(call, "force");
    const struct disk_info *k;
    struct disk_copies *q;

    if (!(k = disks_named(d, call, text)) ||
        !(q = disks_ask_copies(d, call, &k->record.id, on_copies)))
        return;
    q->only_checks = check;
    q->force = force;
}
