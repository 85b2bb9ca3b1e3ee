/* The environments that this host replicates, and the turn that carries their schedules out. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "peer/base/assert.h"
#include "peer/base/log.h"
#include "peer/daemon/replicas/internal.h"

#define REST_PER_VOLUME (20 * VI_MSEC)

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
    char full[ENV_NAME_MAX + ENV_DOMAIN_MAX];

    snprintf(full, sizeof full, "%s@%s", r->is.name, r->is.home);
    return !strcmp(name, r->is.name) || !strcmp(name, full) ||
           !strcmp(name, ID_TEXT_OF(&r->is.env));
}

/* The environment that has the name now comes before removed ones. A bare name that fits
 * those of two domains means neither. */
struct replication *replicas_by_name(struct daemon *d, const char *name)
{
    const struct env *e = envs_by_name(d, name);
    struct replication *r = e ? replicas_of_env(d, &e->def.id) : NULL;

    if (r)
        return r;

    struct replication *found = NULL;
    LIST_FOREACH (r, &d->replicas->all, link) {
        if (!has_name(r, name))
            continue;
        if (found && strcmp(found->is.home, r->is.home) != 0)
            return NULL;
        found = found ? found : r;
    }
    return found;
}

static struct replication *add(struct daemon *d, const struct replication_record *is)
{
    struct replication *r = calloc(1, sizeof *r);

    if (!r)
        return NULL;
    r->is = *is;
    LIST_INSERT_HEAD(&d->replicas->all, r, link);

    for (const struct lacking_guest *g = is->lacking; g < is->lacking + is->n_lacking; g++) {
        struct replica *guest = replica_get(r, &g->replica);

        if (guest) {
            memcpy(guest->name, g->name, sizeof guest->name);
            guest->omission = g->omission;
        }
    }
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

    prune_consider(d, NULL);
    if (!r)
        return add(d, is);
    r->is = *is;
    return r;
}

static bool has_replica(const struct replication *of, const struct vi_id *id)
{
    const struct replica *r;

    LIST_FOREACH (r, &of->replicas, link)
        if (vi_id_equal(&r->id, id))
            return true;
    return false;
}

static void list_guests(const struct daemon *d, const struct replication *r,
                        struct replication_record *out)
{
    const struct replica *guest;

    out->n_gone = out->n_lacking = 0;
    LIST_FOREACH (guest, &r->replicas, link) {
        if (guest->gone_since) {
            out->gone[out->n_gone++] = (struct gone_guest){guest->id, (uint64_t)guest->gone_since};
        } else if (guest->name[0] && (guest->omission || !replica_newest(d, guest))) {
            struct lacking_guest *g = &out->lacking[out->n_lacking++];

            *g = (struct lacking_guest){guest->id, .omission = guest->omission};
            memcpy(g->name, guest->name, sizeof g->name);
        }
    }

    /* An empty list of points may only mean that `disk-folder` isn't mounted. */
    for (unsigned i = 0; !d->replicas->n_points && i < r->is.n_gone; i++)
        if (out->n_gone + out->n_lacking < REPLICAS_MAX && !has_replica(r, &r->is.gone[i].replica))
            out->gone[out->n_gone++] = r->is.gone[i];
}

static struct vi_id hash_of(const struct replication_record *is)
{
    uint8_t bytes[REPLICATION_RECORD_MAX];
    struct vi_id hash;

    vi_id_hash(&hash, "violin row", bytes,
               codec_encode_fitting(&replication_record_codec, is, bytes, sizeof bytes), NULL, 0);
    return hash;
}

/* A receiver that is reinstalled has only the points' notes. */
static void label_if_gone(struct daemon *d, const struct replica *guest)
{
    const struct point *p;

    for (unsigned pos = 0; (p = replica_next_point(d, guest, &pos));) {
        struct point_label label = p->label;

        label.gone_since = (uint64_t)guest->gone_since;
        if (label.gone_since != p->label.gone_since && !notes_know_more(p))
            (void)points_relabel(d, p, &label);
    }
}

/* After a failure, the next survey tries again. */
void replication_store_guests(struct daemon *d, const struct replication *r)
{
    struct replication_record next = r->is;
    const struct replica *guest;

    LIST_FOREACH (guest, &r->replicas, link)
        label_if_gone(d, guest);
    list_guests(d, r, &next);
    const struct vi_id was = hash_of(&r->is), is = hash_of(&next);
    if (!vi_id_equal(&was, &is))
        (void)replication_put(d, &next);
}

void replication_answer(struct daemon *d, struct replication *r)
{
    struct rpc_call *call = r->call;

    r->call = NULL;
    if (!call)
        return;
    replication_write(rpc_begin_map(call), d, r);
    rpc_end(call);
}

static void replication_free(struct replication *r)
{
    struct replica *next;

    VI_ASSERT(!r->call);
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

int replicas_stop(struct daemon *d, struct replication *r)
{
    struct replication_record next = r->is;
    struct replica *guest;

    next.is_stopped = true;
    next.is_found = false;
    if (!replication_put(d, &next))
        return VI_EIO;

    r->problem[0] = '\0';
    replication_reschedule(d, r);
    LIST_FOREACH (guest, &r->replicas, link)
        if (guest->round)
            round_cancel(guest->round);
    replication_answer(d, r);
    survey_take_leave(d, r, false);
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

bool replica_leave_out_if_unchosen(struct replica *r)
{
    if (choice_covers(&r->of->is.chosen, &r->guest, r->name)) {
        if (r->omission == OMITS_UNCHOSEN) /* no survey may find it, if its host is lost */
            r->omission = OMITS_NOTHING;
        return false;
    }

    r->omission = OMITS_UNCHOSEN;
    r->problem[0] = '\0';
    schedule_omitted(&r->of->schedule, &r->schedule, daemon_now(), false);
    return true;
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

    if (r->of->is.is_stopped || h.is_gone || omission_expects_no_round(r->omission))
        return h;

    h.has_missed = schedule_has_missed(&r->of->schedule, &r->schedule, daemon_now(), age_of(d, r));
    for (unsigned pos = 0; (h.disputed = replica_next_point(d, r, &pos));)
        if (h.disputed->label.is_disputed)
            break;
    if (p && point_way_is_unexpected(p->is.way))
        h.full_copy = point_way_reason(p->is.way);
    return h;
}

/* ---- the turn ---- */

bool replicas_are_known(const struct daemon *d)
{
    bool may_have_points = !LIST_EMPTY(&d->replicas->all) || host_disks(d)->pool.name[0];

    return d->replicas->are_listed || !may_have_points;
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

/* The guests of an adopted environment go on getting points, as those of its successor. */
static void follow_adoptions(struct daemon *d)
{
    for (struct replication *r = NULL; (r = replicas_next(d, r));) {
        const struct env *e = r->is.is_stopped ? NULL : envs_successor(d, &r->is.env);
        if (!e)
            continue;

        struct replication_record next = {.env = e->def.id,
                                          .every_s = r->is.every_s,
                                          .keep = r->is.keep,
                                          .quota = r->is.quota,
                                          .skips_check = r->is.skips_check,
                                          .chosen = r->is.chosen};
        memcpy(next.name, e->def.name, sizeof next.name);
        memcpy(next.home, e->def.home, sizeof next.home);
        if (replicas_of_env(d, &next.env) || replication_put(d, &next))
            (void)replicas_stop(d, r);
    }
}

/* A host without a schedule looks for points only when its pool has changed. */
static bool must_list(struct daemon *d, vi_time now)
{
    const struct pool_budget *pool = &host_disks(d)->pool;
    struct replicas *all = d->replicas;
    const unsigned state[] = {pool->health, pool->group.inactive};
    struct vi_id is;

    if (!LIST_EMPTY(&all->all) || all->n_points || (pool->name[0] && !all->has_list))
        return now >= all->list_at;
    if (!pool->name[0] || all->list_at == VI_NEVER)
        return false;

    vi_id_hash(&is, pool->name, state, sizeof state, NULL, 0);
    bool has_changed = !vi_id_equal(&is, &all->listed_pool);
    all->listed_pool = is;
    return has_changed;
}

static void receiver_turn(struct daemon *d, vi_time now)
{
    struct replication *r;
    struct replica *guest;

    prune_turn(d, now);
    follow_adoptions(d);

    LIST_FOREACH (r, &d->replicas->all, link)
        if (keeps_schedule(d, r))
            step(d, r, now);
    while (rounds_count(d) < POINT_ROUNDS_MAX && (guest = next_for_round(d)))
        round_begin(d, guest);
}

/* A list of the disks costs as much as there are disks and points. With one after each guest's
 * round, a round of all would cost the square of that. */
static void tell_host(struct daemon *d, vi_time now)
{
    struct replicas *all = d->replicas;

    if (!all->have_disks_changed || now < all->tell_host_at)
        return;
    all->have_disks_changed = false;
    all->tell_host_at = now + (vi_time)(host_disks(d)->n + all->n_points) * REST_PER_VOLUME;
    host_disks_changed(d);
}

void replicas_turn(struct daemon *d, vi_time now)
{
    replica_rounds_turn(d, now);
    offers_turn(d, now);
    readers_turn(d, now);
    if (must_list(d, now))
        points_list(d, NULL, NULL);
    notes_turn(d, now);
    points_settle(d);
    if (!LIST_EMPTY(&d->replicas->all))
        receiver_turn(d, now);
    tell_host(d, now);
}

vi_time replicas_deadline(const struct daemon *d)
{
    vi_time first = replica_rounds_deadline(d);
    const struct replication *r;

    LIST_FOREACH (r, &d->replicas->all, link)
        if (keeps_schedule(d, r))
            first = MIN(first, schedule_deadline(&r->schedule));
    if (d->replicas->have_disks_changed)
        first = MIN(first, d->replicas->tell_host_at);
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
    readers_open(d);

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
    for (struct replication *r = NULL; (r = replicas_next(d, r));)
        replication_answer(d, r);
    if (d->replicas->purge)
        rpc_error(d->replicas->purge, VI_ECANCELED, "the peer has stopped");
    d->replicas->purge = NULL;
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
    readers_free(d);
    for (struct replication *r = replicas_next(d, NULL); r; r = next) {
        next = replicas_next(d, r);
        replication_free(r);
    }
    free(d->replicas->points);
    free(d->replicas);
}
