/* Lets an order that waits for its turn outlive its host. Pure; see core.h.
 *
 * The host keeps depositing the order's record with another member, its *deputy*. Once the host has
 * been away for a minute, the deputy goes on with a copy of the order. A host that is back asks its
 * deputy first, and takes the order back if the copy still waits.
 *
 * A deputy stores what became of a copy, so that no restart lets the order run twice. It doesn't
 * store a mere deposit, since the order may end while the deputy is down. */
#include "peer/daemon/provision/core_internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/assert.h"
#include "peer/base/codec.h"
#include "peer/base/err.h"

#define FIRST_AFTER     (2 * VI_SEC) /* most orders have their turn before */
#define RENEW_EVERY     (10 * VI_SEC)
#define RENEW_SPACING   VI_SEC        /* between a host's renewals at one deputy, on average */
#define RENEWALS_MISSED 6             /* then a deposit lapses */
#define TAKEN_AFTER     (60 * VI_SEC) /* without a renewal, before the deputy goes on */
#define AWAY_LEAST      (30 * VI_SEC) /* and so long must gossip have missed the host */
#define OUTCOME_KEPT    (30 * 24 * VI_HOUR)
#define DEPOSITS_MOST   (4 * PROVISION_WAITING)

struct provision_deposit {
    struct provision_deposit *next;
    struct vi_id asker, env, copy; /* `copy` is the id that the order has here */
    vi_time heard_at, lapses_at;
    vi_time present_at; /* when its asker was last known to be there */
    bool is_taken;
    vi_time taken_wall;           /* so that a restart doesn't prolong its life */
    enum provision_state outcome; /* of the copy, as its asker is told; else GUEST_NONE */
    size_t len;
    uint8_t record[PROVISION_DESCRIPTION];
};

/* clang-format off */
static const struct codec taken_codec = CODEC(provision_deposit, PROVISION_RECORD_MAX, F_TUPLE(
    F_VERSION(1),
    F_BYTES(provision_deposit, asker),
    F_UINT(provision_deposit, outcome, GUEST_COPYING),
    F_CLAMPED(provision_deposit, taken_wall, INT64_MAX / 4),
    F_LATER));
/* clang-format on */

/* Returns how often each deposit is renewed, if a host has so many at one deputy. */
static vi_time interval_for(unsigned deposits)
{
    return deposits * RENEW_SPACING > RENEW_EVERY ? deposits * RENEW_SPACING : RENEW_EVERY;
}

/* ---- at the order's host ---- */

static unsigned count_kept_by(const struct provision *m, const struct vi_id *deputy)
{
    unsigned n = 0;

    for (const struct provision_job *j = m->jobs; j; j = j->next)
        n += j->used && vi_id_equal(&j->deputy.host, deputy);
    return n;
}

/* The guests that the copy makes get other UUIDs, so no host takes one order for the other. */
static struct vi_id id_of_copy(const struct provision_job *j)
{
    struct vi_id id;

    vi_id_hash(&id, "violin deputy", j->id.b, VI_ID_SIZE, NULL, 0);
    return id;
}

static int encode_copy(const struct provision_job *j, uint8_t out[PROVISION_DESCRIPTION])
{
    struct provision_job copy = *j;

    copy.id = id_of_copy(j);
    copy.fresh = false; /* the deputy may lack an image, and then the environment must stay */
    copy.deputy = (struct provision_deputy){0};
    return provision_job_encode(&copy, out, PROVISION_DESCRIPTION);
}

/* Returns false if there is no other member. After a refusal or a silence, the next one is tried.
 */
static bool choose_deputy(const struct provision *m, struct provision_job *j)
{
    const struct provision_hooks *h = &m->cfg.hooks;
    const struct vi_id key = provision_lock_key(j->name);
    struct vi_id member[PROVISION_ARBITERS];
    unsigned n = h->arbiters(h->arg, &key, member), at = j->deputy.failures % n;

    j->deputy.asked = member[vi_id_equal(&member[at], &m->cfg.self) ? (at + 1) % n : at];
    return !vi_id_equal(&j->deputy.asked, &m->cfg.self);
}

/* It may have been this host that was cut off, and then its former deputy has gone on. */
static void return_to_former(const struct provision *m, vi_time now, struct provision_deputy *d)
{
    if (vi_id_is_zero(&d->former) || d->token)
        return;

    const bool is_away = m->cfg.hooks.is_away(m->cfg.hooks.arg, &d->former);
    if (d->former_was_away && !is_away)
        *d = (struct provision_deputy){d->former, .may_have_gone_on = true, .failures = d->failures,
                                       .again = now};
    else
        d->former_was_away = is_away;
}

void provision_deposit(struct provision *m, vi_time now, struct provision_job *j)
{
    const struct provision_hooks *h = &m->cfg.hooks;
    struct provision_deputy *d = &j->deputy;
    uint8_t record[PROVISION_DESCRIPTION];

    return_to_former(m, now, d);
    if (!h->is_away || d->token || now < d->again || now - j->turn.since < FIRST_AFTER)
        return;

    d->again = now + interval_for(vi_id_is_zero(&d->host) ? 0 : count_kept_by(m, &d->host));
    d->asked = d->host;
    if (vi_id_is_zero(&d->host) && !(h->knows_serials(h->arg, &j->env) && choose_deputy(m, j)))
        return;

    int len = encode_copy(j, record);
    const struct provision_question q = {PROVISION_ASK_DEPOSIT, id_of_copy(j), .env = j->env,
                                         .description = record, .len = (size_t)len};
    if (len < 0)
        d->may_have_gone_on = false;
    else if (provision_ask(m, &d->asked, ++m->next_token, &q))
        d->token = m->next_token;
}

void provision_deposit_end(struct provision *m, struct provision_job *j)
{
    const struct provision_question q = {PROVISION_ASK_DEPOSIT, id_of_copy(j), .env = j->env};
    const struct vi_id *host = vi_id_is_zero(&j->deputy.host) ? &j->deputy.asked : &j->deputy.host;

    if (!vi_id_is_zero(host))
        (void)provision_ask(m, host, ++m->next_token, &q);
    if (!vi_id_is_zero(&j->deputy.former) && !vi_id_equal(&j->deputy.former, host))
        (void)provision_ask(m, &j->deputy.former, ++m->next_token, &q);
    j->deputy = (struct provision_deputy){0};
}

void provision_deposit_answered(struct provision *m, vi_time now, struct provision_job *j, int err,
                                const struct provision_answer *a)
{
    struct provision_deputy *d = &j->deputy;
    bool has_failed = err || a->state == GUEST_REFUSED;
    /* A host that has just started may not be known to its deputy yet. */
    bool is_too_early = has_failed && d->may_have_gone_on && now - j->since < PROVISION_NO_ANSWER;

    d->token = 0;
    if (j->phase != JOB_WAITING)
        return;

    d->may_have_gone_on = is_too_early || (!err && a->state == GUEST_WAIT);
    if (d->may_have_gone_on) {
        d->again = now + PROVISION_SOON;
    } else if (has_failed) {
        d->former = err && vi_id_is_zero(&d->former) ? d->host : d->former;
        d->host = (struct vi_id){0};
        d->failures++;
    } else if (a->state == GUEST_COMMITTED) {
        provision_job_over(m, j, 0, "another host has carried it out while this one was away");
    } else if (a->state == GUEST_STOPPED) {
        provision_job_over(m, j, VI_ECANCELED, PROVISION_WITHDRAWN);
    } else if (!vi_id_equal(&d->host, &d->asked)) {
        d->host = d->asked;
        (void)provision_job_write(m, j);
    }
}

/* ---- at its deputy ---- */

/* Returns the link to that deposit, or to the end of the list. */
static struct provision_deposit **link_to(struct provision *m, const struct vi_id *copy)
{
    struct provision_deposit **link = &m->deposits;

    while (*link && !vi_id_equal(&(*link)->copy, copy))
        link = &(*link)->next;
    return link;
}

static unsigned count_deposits_of(const struct provision *m, const struct vi_id *asker)
{
    unsigned n = 0;

    for (const struct provision_deposit *x = m->deposits; x; x = x->next)
        n += vi_id_equal(&x->asker, asker);
    return n;
}

/* Returns the new deposit, which is a copy of `from`, or NULL if there is no room for it. */
static struct provision_deposit *add(struct provision *m, const struct provision_deposit *from)
{
    struct provision_deposit *x = m->n_deposits < DEPOSITS_MOST ? malloc(sizeof *x) : NULL;
    if (!x)
        return NULL;

    *x = *from;
    x->next = m->deposits;
    m->deposits = x;
    m->n_deposits++;
    return x;
}

static void release(struct provision *m, struct provision_deposit **link)
{
    struct provision_deposit *x = *link;

    *link = x->next;
    m->n_deposits--;
    free(x);
}

/* A record that can't be removed is loaded again, and lapses then. */
static void drop(struct provision *m, struct provision_deposit **link)
{
    if ((*link)->is_taken)
        (void)m->cfg.hooks.forget(m->cfg.hooks.arg, PROVISION_RECORD_TAKEN, &(*link)->copy);
    release(m, link);
}

void provision_deposits_free(struct provision *m)
{
    while (m->deposits)
        release(m, &m->deposits);
}

/* The hook warns of a failure. The deposit in memory still serves until a restart. */
static void store_taken(struct provision *m, const struct provision_deposit *x)
{
    uint8_t record[PROVISION_RECORD_MAX];
    int len = codec_encode(&taken_codec, x, record, sizeof record);

    VI_ASSERT(x->is_taken && len > 0);
    (void)m->cfg.hooks.save(m->cfg.hooks.arg, PROVISION_RECORD_TAKEN, &x->copy, record,
                            (size_t)len);
}

int provision_load_taken(struct provision *m, vi_time now, const struct vi_id *copy,
                         const uint8_t *data, size_t len)
{
    struct provision_deposit x;
    if (codec_decode(&taken_codec, &x, data, len))
        return VI_EPROTO;

    const vi_time age = m->cfg.hooks.wall(m->cfg.hooks.arg) - x.taken_wall;
    x.copy = *copy;
    x.heard_at = now - (age > 0 ? age : 0);
    x.is_taken = true;
    return add(m, &x) ? 0 : VI_ENOMEM;
}

void provision_deposit_asked(struct provision *m, vi_time now, const struct vi_id *from,
                             const struct provision_question *q, struct provision_answer *a)
{
    struct provision_deposit **link = link_to(m, &q->job);
    struct provision_job *copy = provision_job_of(m, &q->job);

    a->state = *link && q->len ? (*link)->outcome : GUEST_NONE;
    if (copy && copy->phase != JOB_WAITING && copy->phase != JOB_OVER)
        a->state = GUEST_WAIT;
    if (a->state != GUEST_NONE)
        return;

    if (*link)
        drop(m, link);
    if (copy && copy->phase == JOB_WAITING)
        provision_job_over(m, copy, VI_ECANCELED, "the host on which it was ordered is back");
    if (copy)
        copy->used = copy->written; /* so that its id is free for another copy */
    if (!q->len)
        return;

    struct provision_deposit *x =
        add(m, &(struct provision_deposit){NULL, *from, q->env, q->job, now, .len = q->len});
    a->state = x ? GUEST_LEASED : GUEST_REFUSED;
    if (!x)
        return;

    memcpy(x->record, q->description, q->len);
    x->lapses_at = now + RENEWALS_MISSED * interval_for(count_deposits_of(m, from));
}

bool provision_is_taken_over(struct provision *m, const struct provision_job *j)
{
    return *link_to(m, &j->id) != NULL;
}

static void set_outcome(struct provision *m, const struct provision_job *j,
                        enum provision_state outcome)
{
    struct provision_deposit *x = *link_to(m, &j->id);
    if (!x || !x->is_taken || x->outcome == outcome)
        return;

    x->outcome = outcome;
    store_taken(m, x);
}

void provision_note_start(struct provision *m, const struct provision_job *j)
{
    set_outcome(m, j, GUEST_COMMITTED);
}

/* After any other failure, the order's own host may have better luck. */
void provision_note_outcome(struct provision *m, const struct provision_job *j)
{
    if (!j->err || j->err == VI_ECANCELED)
        set_outcome(m, j, j->err ? GUEST_STOPPED : GUEST_COMMITTED);
}

static void take_over(struct provision *m, vi_time now, struct provision_deposit *x)
{
    x->is_taken = true;
    x->taken_wall = m->cfg.hooks.wall(m->cfg.hooks.arg);
    store_taken(m, x);
    if (provision_load(m, now, PROVISION_RECORD_JOB, &x->copy, x->record, x->len))
        return;

    struct provision_job *j = provision_job_of(m, &x->copy);
    j->used = j->phase == JOB_WAITING;
    if (!j->used)
        return;

    (void)provision_job_write(m, j);
    provision_turn_tick(m, now, j); /* or a stop that follows would leave its row in the queue */
}

bool provision_deposits_tick(struct provision *m, vi_time now)
{
    const struct provision_hooks *h = &m->cfg.hooks;
    bool is_any_kept = false;

    for (struct provision_deposit **link = &m->deposits, *x; (x = *link);) {
        const bool is_away = h->is_away(h->arg, &x->asker);

        /* A host that is there has ended the order, or has chosen another deputy. */
        if (x->is_taken ? now - x->heard_at >= OUTCOME_KEPT : !is_away && now >= x->lapses_at) {
            drop(m, link);
            continue;
        }
        if (!is_away)
            x->present_at = now;
        else if (!x->is_taken && now - x->heard_at >= TAKEN_AFTER &&
                 now - x->present_at >= AWAY_LEAST)
            take_over(m, now, x);
        is_any_kept |= !x->is_taken;
        link = &x->next;
    }
    return is_any_kept;
}

void provision_take_deposits(struct provision *m, vi_time now, const struct vi_id *env)
{
    const struct provision_hooks *h = &m->cfg.hooks;

    for (struct provision_deposit *x = m->deposits; x; x = x->next)
        if (!x->is_taken && vi_id_equal(&x->env, env) && h->is_away(h->arg, &x->asker))
            take_over(m, now, x);
}
