/* The receivers whose rounds this source expects. A receiver that has died can't warn, so the
 * source notices by itself that its questions or a guest's rounds have stopped.
 *
 * A receiver only asks the hosts that have guests, and the home's representative. So only the time
 * counts for which this host has been one of those. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "peer/daemon/envs/receivers.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/replicas/internal.h"

#define READERS_MAX  256
#define OF_ONE_ENV   16 /* so that one domain's receivers can't take all places */
#define LOOK_EVERY   (2 * VI_SEC)
#define STORE_EVERY  (5 * VI_MIN)
#define BARRED_MOST  (10 * VI_MIN) /* after a start, its permission may not be known yet */
#define FAILURE_TEXT 160

struct expected {
    LIST_ENTRY(expected) link;
    struct vi_id uuid;
    char name[HV_NAME_MAX];
    enum replica_omission omission;
    vi_time fresh_at; /* its latest whole round, or when it was first seen here */
    bool is_seen;
    char failure[FAILURE_TEXT]; /* of its latest round */
};

struct reader {
    LIST_ENTRY(reader) link;
    struct reader_record is;
    vi_time heard;        /* or when it got a reason to ask this host */
    vi_time barred_since; /* 0: it may read the environment */
    char env_name[ENV_NAME_MAX];
    LIST_HEAD(, expected) guests;
};

/* ---- the list ---- */

static struct vi_id key_of(const struct reader_record *is)
{
    struct vi_id key;

    vi_id_hash(&key, "violin reader", is->env.b, VI_ID_SIZE, is->receiver.b, VI_ID_SIZE);
    return key;
}

static struct reader *find(const struct daemon *d, const struct vi_id *env,
                           const struct vi_id *receiver)
{
    struct reader *r;

    LIST_FOREACH (r, &d->replicas->readers, link)
        if (vi_id_equal(&r->is.env, env) && vi_id_equal(&r->is.receiver, receiver))
            break;
    return r;
}

/* NULL: there are too many. */
static struct reader *add(struct daemon *d, const struct reader_record *is)
{
    unsigned all = 0, alike = 0;
    struct reader *r;

    LIST_FOREACH (r, &d->replicas->readers, link) {
        all++;
        alike += vi_id_equal(&r->is.env, &is->env);
    }
    if (all >= READERS_MAX || alike >= OF_ONE_ENV || !(r = calloc(1, sizeof *r)))
        return NULL;

    r->is = *is;
    LIST_INSERT_HEAD(&d->replicas->readers, r, link);
    return r;
}

static void drop_unseen(struct reader *r)
{
    for (struct expected *g = LIST_FIRST(&r->guests), *next; g; g = next) {
        next = LIST_NEXT(g, link);
        if (g->is_seen) {
            g->is_seen = false;
        } else {
            LIST_REMOVE(g, link);
            free(g);
        }
    }
}

static void reader_free(struct reader *r)
{
    drop_unseen(r);
    LIST_REMOVE(r, link);
    free(r);
}

static void forget(struct daemon *d, struct reader *r)
{
    const struct vi_id key = key_of(&r->is);

    (void)daemon_store_delete(d, STORE_READER, &key);
    reader_free(r);
}

void readers_forget(struct daemon *d, const struct vi_id *env, const struct vi_id *receiver)
{
    struct reader *r = find(d, env, receiver);

    if (r)
        forget(d, r);
}

static vi_time patience_with(const struct reader *r)
{
    return schedule_source_patience(r->is.every_s * VI_SEC);
}

static bool is_silent(const struct daemon *d, const struct reader *r)
{
    return daemon_now() - r->heard >= patience_with(r) && !r->barred_since &&
           !vi_id_equal(&r->is.receiver, &d->me.id);
}

unsigned readers_forget_silent(struct daemon *d, const struct vi_id *env)
{
    unsigned n = 0;

    for (struct reader *r = LIST_FIRST(&d->replicas->readers), *next; r; r = next) {
        next = LIST_NEXT(r, link);
        if (vi_id_equal(&r->is.env, env) && is_silent(d, r)) {
            forget(d, r);
            n++;
        }
    }
    return n;
}

void readers_open(struct daemon *d)
{
    struct reader_record is;
    struct reader *r;

    for (struct store_rows row = store_rows(d->store, STORE_READER); store_next(&row);)
        if (!decode_as(reader_record, &is, row.value, row.len) && (r = add(d, &is)))
            r->heard = daemon_now() - MAX(vi_clock_wall() - (vi_time)is.heard - STORE_EVERY, 0);
}

void readers_free(struct daemon *d)
{
    for (struct reader *r = LIST_FIRST(&d->replicas->readers), *next; r; r = next) {
        next = LIST_NEXT(r, link);
        reader_free(r);
    }
}

static bool covers(const struct reader *r, const struct vi_id *env, const struct vi_id *guest,
                   const char *name)
{
    return vi_id_equal(&r->is.env, env) && !r->barred_since &&
           choice_covers(&r->is.chosen, guest, name);
}

bool readers_cover(const struct daemon *d, const struct vi_id *env, const struct found_guest *g)
{
    const struct reader *r;

    LIST_FOREACH (r, &d->replicas->readers, link)
        if (covers(r, env, &g->uuid, g->name))
            return true;
    return false;
}

struct vi_id replicas_only_receiver(const struct daemon *d, const struct vi_id *env,
                                    const struct vi_id *guest, const char *name)
{
    const struct reader *r, *only = NULL;

    LIST_FOREACH (r, &d->replicas->readers, link) {
        if (!covers(r, env, guest, name))
            continue;
        if (only)
            return (struct vi_id){0};
        only = r;
    }
    return only ? only->is.receiver : (struct vi_id){0};
}

/* ---- what a receiver does ---- */

/* A write for each question would cost more than a round of an idle guest. */
static void note_heard(struct daemon *d, struct reader *r, bool has_changed)
{
    const struct vi_id key = key_of(&r->is);
    uint8_t bytes[READER_RECORD_MAX];

    r->heard = daemon_now();
    if (!has_changed && llabs(vi_clock_wall() - (vi_time)r->is.heard) < STORE_EVERY)
        return;

    r->is.heard = (uint64_t)vi_clock_wall();
    (void)daemon_store_put(d, STORE_READER, &key, bytes,
                           codec_encode_fitting(&reader_record_codec, &r->is, bytes, sizeof bytes));
}

static void restart_clocks(struct reader *r)
{
    struct expected *g;

    LIST_FOREACH (g, &r->guests, link)
        g->fresh_at = daemon_now();
}

void readers_hear(struct daemon *d, const struct vi_id *receiver, const struct replica_question *q)
{
    struct reader_record is = {.env = q->env, .receiver = *receiver};
    struct reader *r = find(d, &q->env, receiver);
    struct cert c = d->me.cert;

    if (!q->every_s || q->has_stopped)
        return;

    (void)net_foreign(d, receiver, &c);
    snprintf(is.name, sizeof is.name, "%s", net_member_name(d, receiver));
    snprintf(is.domain, sizeof is.domain, "%s", c.domain);
    if (!r && !(r = add(d, &is)))
        return;

    bool has_changed = r->is.every_s != q->every_s || !choice_equal(&r->is.chosen, &q->chosen);
    if (has_changed)
        restart_clocks(r);
    r->is.every_s = q->every_s;
    r->is.chosen = q->chosen;
    note_heard(d, r, has_changed);
}

static struct expected *guest_of(const struct reader *r, const struct vi_id *uuid)
{
    struct expected *g;

    LIST_FOREACH (g, &r->guests, link)
        if (vi_id_equal(&g->uuid, uuid))
            break;
    return g;
}

void readers_round_ended(struct daemon *d, const struct vi_id *receiver,
                         const struct replica_question *q, const char *why)
{
    const struct reader *r = find(d, &q->env, receiver);
    struct expected *g = r ? guest_of(r, &q->guest) : NULL;

    if (!g)
        return;
    snprintf(g->failure, sizeof g->failure, "%s", why ? why : "");
    if (!why)
        g->fresh_at = daemon_now();
}

/* ---- the turn ---- */

static bool may_read(struct daemon *d, const struct reader *r, const struct env *e)
{
    bool is_member = !strcmp(r->is.domain, d->me.cert.domain);

    return e && !e->removed && !envs_successor(d, &e->def.id) &&
           envs_domain_may(e, r->is.domain) >= RECEIVER_READS &&
           (is_member ? !keyring_revoked(d->keyring, &r->is.receiver)
                      : federation_find(d, r->is.domain) != NULL);
}

static void follow_guests(struct daemon *d, struct reader *r, const struct env *e, vi_time now)
{
    enum replica_omission omission;
    struct found_guest found;

    for (unsigned pos = 0; source_next_guest(d, e, &pos, &found, &omission);) {
        struct expected *g = guest_of(r, &found.uuid);

        if (omission == OMITS_COVERED_NEIGHBOUR)
            continue;
        if (!g && (g = malloc(sizeof *g))) {
            *g = (struct expected){.uuid = found.uuid, .fresh_at = now};
            LIST_INSERT_HEAD(&r->guests, g, link);
        }
        if (!g)
            continue;

        snprintf(g->name, sizeof g->name, "%s", found.name);
        g->omission = omission;
        g->is_seen = true;
    }
    drop_unseen(r);
}

static void look_at(struct daemon *d, struct reader *r, vi_time now)
{
    const struct env *e = envs_by_id(d, &r->is.env);

    if (!may_read(d, r, e)) {
        r->barred_since = r->barred_since ? r->barred_since : now;
        drop_unseen(r);
        if (now - r->barred_since > BARRED_MOST)
            forget(d, r);
        return;
    }

    r->barred_since = 0;
    memcpy(r->env_name, e->def.name, sizeof r->env_name);
    if (vi_id_equal(&r->is.receiver, &d->me.id)) /* it warns as a receiver */
        return;

    follow_guests(d, r, e, now);
    if (LIST_EMPTY(&r->guests) && !(abroad_is_ours(d, e) && federation_represents(d)))
        r->heard = now;
}

void readers_turn(struct daemon *d, vi_time now)
{
    if (now < d->replicas->look_at_readers || host_guests_unknown(d) || !host_recovered(d))
        return;

    d->replicas->look_at_readers = now + LOOK_EVERY;
    for (struct reader *r = LIST_FIRST(&d->replicas->readers), *next; r; r = next) {
        next = LIST_NEXT(r, link);
        look_at(d, r, now);
    }
}

/* ---- telling ---- */

static const char *why_late(const struct daemon *d, const struct reader *r,
                            const struct expected *g)
{
    if (daemon_now() - g->fresh_at < patience_with(r) ||
        offers_are_sending(d, &r->is.receiver, &g->uuid))
        return NULL;
    if (g->omission)
        return omission_text(g->omission);
    return g->failure[0] ? g->failure : "the receiver begins no round: see `violin status` there";
}

static void visit_reader(const struct daemon *d, const struct reader *r, served_visitor *visit,
                         void *arg)
{
    const bool has_stopped = is_silent(d, r);
    struct served_guest told = {NULL, r->env_name, r->is.name, .every_s = r->is.every_s};
    const struct expected *g;
    char silence[REPLICA_WHY];

    snprintf(silence, sizeof silence,
             "the receiver has stopped asking: bring it back, or use `violin env replicate %s "
             "--stop` here",
             r->env_name);
    told.why = silence;
    if (has_stopped && LIST_EMPTY(&r->guests))
        visit(arg, &told);

    LIST_FOREACH (g, &r->guests, link) {
        told.name = g->name;
        told.is_left_out = !choice_covers(&r->is.chosen, &g->uuid, g->name);
        told.why = told.is_left_out ? NULL : has_stopped ? silence : why_late(d, r, g);
        visit(arg, &told);
    }
}

void replicas_each_served(const struct daemon *d, served_visitor *visit, void *arg)
{
    const struct reader *r;

    LIST_FOREACH (r, &d->replicas->readers, link)
        if (r->env_name[0] && !r->barred_since && !vi_id_equal(&r->is.receiver, &d->me.id))
            visit_reader(d, r, visit, arg);
}

static void write_served(void *writer, const struct served_guest *g)
{
    struct vi_writer *w = writer;

    vi_open_map(w);
    put_text_if_any(w, "guest", g->name);
    put_text(w, "environment", g->env);
    put_text(w, "receiver", g->receiver);
    put_uint(w, "every_s", g->every_s);
    put_text(w, "state", g->why ? "missed" : g->is_left_out ? "left-out" : "ok");
    put_bool(w, "late", g->why != NULL);
    put_text_if_any(w, "problem", g->why);
    vi_close(w);
}

void replicas_write_served(const struct daemon *d, struct vi_writer *w)
{
    put_array(w, "sent");
    replicas_each_served(d, write_served, w);
    vi_close(w);
}
