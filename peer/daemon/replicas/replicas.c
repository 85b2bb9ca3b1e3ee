/* The environments that this host replicates, and the turn that carries their schedules out. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "peer/base/assert.h"
#include "peer/base/log.h"
#include "peer/daemon/replicas/internal.h"

/* ---- environments ---- */

struct replication *replicas_next(const struct daemon *d, const struct replication *after)
{
    return after ? LIST_NEXT(after, link) : LIST_FIRST(&d->replicas->all);
}

struct replication *replicas_of_env(const struct daemon *d, const struct vi_id *env)
{
    struct replication *r;

    LIST_FOREACH (r, &d->replicas->all, link)
        if (vi_id_equal(&r->is.env, env))
            break;
    return r;
}

static bool has_name(const struct replication *r, const char *name)
{
    char full[ENV_NAME_MAX + ENV_DOMAIN_MAX], id[VI_ID_TEXT];

    snprintf(full, sizeof full, "%s@%s", r->is.name, r->is.home);
    return !strcmp(name, r->is.name) || !strcmp(name, full) ||
           !strcmp(name, vi_id_format(&r->is.env, id));
}

/* The environment that has the name now comes before removed ones. */
struct replication *replicas_by_name(struct daemon *d, const char *name)
{
    const struct env *e = envs_by_name(d, name);
    struct replication *r = e ? replicas_of_env(d, &e->def.id) : NULL;

    if (r)
        return r;
    LIST_FOREACH (r, &d->replicas->all, link)
        if (has_name(r, name))
            break;
    return r;
}

static struct replication *add(struct daemon *d, const struct replication_record *is)
{
    struct replication *r = calloc(1, sizeof *r);

    if (!r)
        return NULL;
    r->is = *is;
    LIST_INSERT_HEAD(&d->replicas->all, r, link);
    replication_reschedule(d, r);
    return r;
}

struct replication *replication_put(struct daemon *d, const struct replication_record *is)
{
    struct replication *r = replicas_of_env(d, &is->env);
    uint8_t bytes[REPLICATION_RECORD_MAX];
    size_t len = codec_encode_fitting(&replication_record_codec, is, bytes, sizeof bytes);

    if (daemon_store_put(d, STORE_REPLICATION, &is->env, bytes, len))
        return NULL;

    d->replicas->may_prune = true;
    if (!r)
        return add(d, is);
    r->is = *is;
    return r;
}

/* An empty list of points may only mean that `disk-folder` isn't mounted. After a failure, the next
 * survey tries again. */
void replication_store_gone(struct daemon *d, const struct replication *r)
{
    struct replication_record next = r->is;
    const struct replica *guest;

    next.n_gone = 0;
    LIST_FOREACH (guest, &r->replicas, link)
        if (guest->gone_since)
            next.gone[next.n_gone++] = (struct gone_guest){guest->id, (uint64_t)guest->gone_since};

    bool is_same = next.n_gone == r->is.n_gone &&
                   !memcmp(next.gone, r->is.gone, next.n_gone * sizeof *next.gone);
    if (!is_same && d->replicas->n_points)
        (void)replication_put(d, &next);
}

static void replication_free(struct replication *r)
{
    struct replica *next;

    for (struct replica *guest = LIST_FIRST(&r->replicas); guest; guest = next) {
        next = LIST_NEXT(guest, link);
        replica_free(guest);
    }
    LIST_REMOVE(r, link);
    free(r);
}

void replication_delete(struct daemon *d, struct replication *r)
{
    if (!daemon_store_delete(d, STORE_REPLICATION, &r->is.env))
        replication_free(r);
}

static vi_time age_of(const struct daemon *d, const struct replica *r)
{
    const struct point *newest = replica_newest(d, r);

    return newest ? vi_clock_wall() - (vi_time)newest->is.taken : VI_NEVER;
}

void replication_reschedule(struct daemon *d, struct replication *r)
{
    struct replica *guest;

    schedule_begin(&r->schedule, daemon_now(), r->is.every_s * VI_SEC);
    LIST_FOREACH (guest, &r->replicas, link)
        schedule_recall(&r->schedule, &guest->schedule, daemon_now(), age_of(d, guest));
}

int replicas_set_stopped(struct daemon *d, struct replication *r, bool stopped)
{
    struct replication_record next = r->is;
    struct replica *guest;

    next.is_stopped = stopped;
    if (!replication_put(d, &next))
        return VI_EIO;

    r->problem[0] = '\0';
    replication_reschedule(d, r);
    LIST_FOREACH (guest, &r->replicas, link)
        if (stopped && guest->round)
            round_cancel(guest->round);
    return 0;
}

/* ---- guests ---- */

static void recall_gone(struct replica *r)
{
    const struct replication_record *is = &r->of->is;

    for (const struct gone_guest *g = is->gone; g < is->gone + is->n_gone; g++)
        if (vi_id_equal(&g->replica, &r->id)) {
            r->gone_since = (vi_time)g->since;
            schedule_recall_gone(&r->schedule);
        }
}

struct replica *replica_get(struct replication *of, const struct vi_id *id)
{
    struct replica *r;
    unsigned n = 0;

    LIST_FOREACH (r, &of->replicas, link) {
        if (vi_id_equal(&r->id, id))
            return r;
        n++;
    }
    if (n == REPLICAS_MAX || !(r = calloc(1, sizeof *r)))
        return NULL;

    r->of = of;
    r->id = *id;
    recall_gone(r);
    LIST_INSERT_HEAD(&of->replicas, r, link);
    return r;
}

void replica_free(struct replica *r)
{
    VI_ASSERT(!r->round);
    LIST_REMOVE(r, link);
    free(r);
}

struct replica_health replica_health(const struct daemon *d, const struct replica *r)
{
    const struct point *p = replica_newest(d, r);
    struct replica_health h = {.has_point = p != NULL,
                               .age = p ? point_age(p) : 0,
                               .is_gone = schedule_is_gone(&r->schedule)};

    if (r->of->is.is_stopped || h.is_gone)
        return h;

    h.has_missed = schedule_has_missed(&r->of->schedule, &r->schedule, daemon_now(), age_of(d, r));
    h.repaired = p ? p->is.figures.repaired : 0;
    if (p && point_way_is_unexpected(p->is.way))
        h.full_copy = point_way_reason(p->is.way);
    return h;
}

/* ---- the turn ---- */

bool replicas_are_known(const struct daemon *d)
{
    return d->replicas->are_listed || LIST_EMPTY(&d->replicas->all);
}

static bool keeps_schedule(const struct daemon *d, const struct replication *r)
{
    return !r->is.is_stopped && d->replicas->are_listed && host_disks(d)->known;
}

static void step(struct daemon *d, struct replication *r, vi_time now)
{
    enum schedule_effect effect = schedule_step(&r->schedule, now);
    struct replica *guest;

    if (effect == SCHEDULE_SURVEY_ALL)
        LIST_FOREACH (guest, &r->replicas, link)
            schedule_make_due(&r->schedule, &guest->schedule);
    if (effect != SCHEDULE_WAIT)
        survey_begin(d, r);
}

/* The guest that has waited longest, so that none starves if rounds outlast their interval. */
static struct replica *next_for_round(const struct daemon *d)
{
    struct replica *guest, *next = NULL;
    struct replication *r;

    LIST_FOREACH (r, &d->replicas->all, link)
        LIST_FOREACH (guest, &r->replicas, link) {
            bool may_begin = keeps_schedule(d, r) && schedule_may_begin(&guest->schedule) &&
                             !vi_id_equal(&guest->id, &d->replicas->removal.replica);

            if (may_begin && (!next || guest->round_began < next->round_began))
                next = guest;
        }
    return next;
}

static void receiver_turn(struct daemon *d, vi_time now)
{
    struct replication *r;
    struct replica *guest;

    if (now >= d->replicas->list_at)
        points_list(d, NULL, NULL);
    prune_turn(d, now);

    LIST_FOREACH (r, &d->replicas->all, link)
        if (keeps_schedule(d, r))
            step(d, r, now);
    while (rounds_count(d) < POINT_ROUNDS_MAX && (guest = next_for_round(d)))
        round_begin(d, guest);
}

void replicas_turn(struct daemon *d, vi_time now)
{
    replica_rounds_turn(d, now);
    offers_turn(d, now);
    if (!LIST_EMPTY(&d->replicas->all))
        receiver_turn(d, now);
}

vi_time replicas_deadline(const struct daemon *d)
{
    vi_time first = replica_rounds_deadline(d);
    const struct replication *r;

    LIST_FOREACH (r, &d->replicas->all, link)
        if (keeps_schedule(d, r))
            first = MIN(first, schedule_deadline(&r->schedule));
    return d->stopping ? VI_NEVER : first;
}

bool replicas_keep_awake(const struct daemon *d)
{
    const struct replication *r;

    LIST_FOREACH (r, &d->replicas->all, link)
        if (!r->is.is_stopped)
            return true;
    return !LIST_EMPTY(&d->replicas->offers);
}

/* ---- the daemon's life ---- */

int replicas_open(struct daemon *d, const struct rpc_entry *methods)
{
    struct replication_record is;
    int err = 0;

    if (!(d->replicas = calloc(1, sizeof *d->replicas)))
        return VI_ENOMEM;
    d->replicas->methods = methods;

    for (struct store_rows r = store_rows(d->store, STORE_REPLICATION); store_next(&r);) {
        if (decode_as(replication_record, &is, r.value, r.len))
            vi_log(VI_LOG_WARN, "replica", "a schedule can't be read; its points stay");
        else if (!add(d, &is))
            err = VI_ENOMEM;
    }
    return err;
}

void replicas_close(struct daemon *d)
{
    if (!d->replicas)
        return;
    replica_rounds_close(d);
    offers_close(d);
}

void replicas_free(struct daemon *d)
{
    struct replication *next;

    if (!d->replicas)
        return;

    replica_rounds_free(d);
    offers_free(d);
    for (struct replication *r = replicas_next(d, NULL); r; r = next) {
        next = replicas_next(d, r);
        replication_free(r);
    }
    free(d->replicas->points);
    free(d->replicas);
}
