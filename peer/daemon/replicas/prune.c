/* Removes points, one at a time: those that retention.h doesn't keep, and those that this host's
 * operator names. Nothing else removes one. */
#include "peer/base/assert.h"
#include "peer/base/log.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/replicas/internal.h"

#define SPARED (30 * VI_SEC)

/* ---- all points of removed guests ---- */

/* id: NULL for any. */
static bool replica_is_purged(const struct daemon *d, const struct vi_id *id)
{
    const struct replica *r;

    for (const struct replication *of = NULL; (of = replicas_next(d, of));)
        LIST_FOREACH (r, &of->replicas, link)
            if (r->is_purged && (!id || vi_id_equal(&r->id, id)))
                return true;
    return false;
}

static void end_purge(struct daemon *d, int err, const char *why)
{
    struct rpc_call *call = d->replicas->purge;
    struct replica *r;

    for (const struct replication *of = NULL; (of = replicas_next(d, of));)
        LIST_FOREACH (r, &of->replicas, link)
            r->is_purged = false;

    d->replicas->purge = NULL;
    if (call && !rpc_failed(call, err, why))
        rpc_answer_nothing(call);
}

/* ---- removing ---- */

static void end_removal(struct daemon *d, void *arg, int err)
{
    (void)arg, (void)err;

    if (d->replicas->removal.call)
        rpc_answer_nothing(d->replicas->removal.call);
    d->replicas->removal = (struct point_removal){0};
}

static void on_removed(void *daemon, int err, const char *detail)
{
    struct daemon *d = daemon;
    struct point_removal *r = &d->replicas->removal;
    struct point *p = points_find(d, &r->point);

    if (!err) {
        daemon_fault(d, "replica.pruned");
        (void)daemon_store_delete(d, STORE_POINT, &r->point);
        d->replicas->have_disks_changed = true;
        points_list_of(d, &r->replica, end_removal, NULL);
        return;
    }

    vi_log(VI_LOG_INFO, "replica", "a point stays for now: %s", detail);
    if (p)
        p->spared_until = daemon_now() + SPARED;
    if (r->call)
        (void)rpc_failed(r->call, err, detail);
    if (replica_is_purged(d, &r->replica))
        end_purge(d, err, detail);
    *r = (struct point_removal){0};
}

void prune_remove(struct daemon *d, const struct point *p, struct rpc_call *call)
{
    const struct point_order order = {.verb = POINT_REMOVE, .id = p->is.id};
    struct disks *agent = host_disks(d)->ops;

    VI_ASSERT(vi_id_is_zero(&d->replicas->removal.point));
    d->replicas->removal = (struct point_removal){p->is.id, p->is.replica, call};

    int err = agent->ops->point(agent, &order, NULL, -1, NULL, on_removed, d);
    if (err)
        on_removed(d, err, "the root process can't be reached");
}

/* ---- choosing ---- */

struct surplus {
    unsigned stays, n;
    const struct point *point[POINTS_MAX];
};

/* Points of a disk that may be wrong must not push out the last one from before. */
static void keep_last_undoubted(const struct point *const *whole, struct retained *verdict,
                                unsigned n)
{
    unsigned last = 0;

    while (last < n && (whole[last]->is_doubtful || verdict[last].is_damaged))
        last++;
    if (last < n)
        verdict[last].stays = true;
}

static bool has_recovered_point(const struct daemon *d, const struct point *p)
{
    const uint64_t epoch = apart_recovered_epoch(d, &p->is.env);

    for (const struct point *later = d->replicas->points; later < p; later++)
        if (vi_id_equal(&later->is.replica, &p->is.replica) && later->label.guest.epoch >= epoch)
            return true;
    return false;
}

/* Until somebody has chosen, the points of a recovered guest must not displace its original's. */
static bool is_exempt(const struct daemon *d, const struct point *p)
{
    return p->label.is_held || notes_know_more(p) ||
           (p->label.name[0] && p->label.guest.epoch < apart_recovered_epoch(d, &p->is.env) &&
            has_recovered_point(d, p));
}

static void find_surplus(const struct daemon *d, const struct replica *r,
                         const struct retention *keep, struct surplus *s)
{
    const struct point *whole[POINTS_MAX];
    struct retained verdict[POINTS_MAX];
    unsigned n = 0;

    s->stays = s->n = 0;
    for (unsigned i = 0; i < d->replicas->n_points; i++) {
        const struct point *p = &d->replicas->points[i];
        if (!vi_id_equal(&p->is.replica, &r->id))
            continue;

        s->stays++;
        if (r->of->is.is_removed || r->is_purged ||
            (!p->is.is_whole && schedule_is_gone(&r->schedule))) {
            s->point[s->n++] = p;
        } else if (p->is.is_whole && !r->of->is.is_found && !is_exempt(d, p)) {
            verdict[n] = (struct retained){.taken = (vi_time)p->is.taken,
                                           .is_damaged = p->is.is_damaged || !p->label.name[0]};
            whole[n++] = p;
        }
    }

    retention_apply(keep, verdict, n);
    keep_last_undoubted(whole, verdict, n);
    for (unsigned i = 0; i < n; i++)
        if (!verdict[i].stays)
            s->point[s->n++] = whole[i];
    s->stays -= s->n;
}

unsigned prune_count(const struct daemon *d, const struct replica *r, const struct retention *keep)
{
    struct surplus s;

    find_surplus(d, r, keep, &s);
    return s.n;
}

/* True: a removal has begun. A guest that is gone is forgotten with its last point. */
static bool prune_replica(struct daemon *d, struct replica *r, vi_time now)
{
    struct surplus s;

    if (r->round || !r->may_have_surplus)
        return false;

    find_surplus(d, r, &r->of->is.keep, &s);
    for (unsigned i = 0; i < s.n; i++)
        if (now >= s.point[i]->spared_until || r->is_purged) {
            prune_remove(d, s.point[i], NULL);
            return true;
        }

    r->may_have_surplus = false;
    if (!s.stays && !s.n && (r->of->is.is_removed || schedule_is_gone(&r->schedule)))
        replica_free(r);
    return false;
}

static bool prune_replication(struct daemon *d, struct replication *of, vi_time now)
{
    struct replica *next;

    for (struct replica *r = LIST_FIRST(&of->replicas); r; r = next) {
        next = LIST_NEXT(r, link);
        if (prune_replica(d, r, now))
            return true;
    }

    if (of->is.is_removed && LIST_EMPTY(&of->replicas))
        replication_delete(d, of);
    return false;
}

void prune_consider(struct daemon *d, const struct vi_id *replica)
{
    struct replica *r;

    d->replicas->may_prune = true;
    for (const struct replication *of = NULL; (of = replicas_next(d, of));)
        LIST_FOREACH (r, &of->replicas, link)
            r->may_have_surplus |= !replica || vi_id_equal(&r->id, replica);
}

void prune_turn(struct daemon *d, vi_time now)
{
    struct replicas *all = d->replicas;
    struct replication *next;

    if (!all->are_listed || !all->may_prune || !vi_id_is_zero(&all->removal.point))
        return;

    for (struct replication *of = replicas_next(d, NULL); of; of = next) {
        next = replicas_next(d, of);
        if (prune_replication(d, of, now))
            return;
    }
    all->may_prune = false;
    if (all->purge && replica_is_purged(d, NULL))
        end_purge(d, VI_EAGAIN, "a round is using the points: try again");
    else if (all->purge)
        end_purge(d, 0, "");
}
