/* Keeps operations in the store, and resumes them at the peer's start.
 *
 * A record is written before the order is given, and before a client hears of its answer or of the
 * end. If that fails the operation goes on, because a full disk must not keep an operator from
 * stopping or migrating guests. */
#include "peer/daemon/operations/internal.h"

#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/log.h"

#define REFRESH_EVERY (10 * VI_SEC) /* so that a record tells when its peer has ended */

struct stored {
    char id[OPERATION_ID];
    struct vi_id env;
    struct rpc_caller caller;
    vi_time written, age; /* by the wall clock, and since its beginning */
    const uint8_t *operation;
    size_t len;
};

/* clang-format off */
static const struct codec stored_codec = CODEC(stored, STORE_RECORD_MAX, F_TUPLE(
    F_VERSION(1),
    F_TEXT(stored, id),
    F_BYTES(stored, env),
    F_TEXT(stored, caller.user),
    F_TEXT(stored, caller.address),
    F_TEXT(stored, caller.host),
    F_CLAMPED(stored, written, INT64_MAX / 4),
    F_CLAMPED(stored, age, INT64_MAX / 4),
    F_VIEW(stored, operation, len, STORE_RECORD_MAX),
    F_LATER));
/* clang-format on */

static bool is_due(const struct running *r)
{
    const struct operation *o = &r->op;
    bool only_asks = o->kind->unlisted && !o->kind->recover;

    if (r->refused || only_asks)
        return false;
    if (!r->stored.at || r->stored.milestones != o->milestones)
        return true;
    return !o->over && o->params.bytes && daemon_now() - r->stored.at >= REFRESH_EVERY;
}

void operations_store(struct running *r)
{
    uint8_t inner[STORE_RECORD_MAX], whole[STORE_RECORD_MAX];
    struct vi_writer w;
    if (!is_due(r))
        return;

    r->stored.at = daemon_now();
    r->stored.milestones = r->op.milestones;
    vi_writer_init(&w, inner, sizeof inner);
    operation_encode(&r->op, &w);

    struct stored s = {.env = r->env,
                       .caller = r->caller,
                       .written = vi_clock_wall(),
                       .age = daemon_now() - r->op.began,
                       .operation = inner,
                       .len = w.len};
    memcpy(s.id, r->id, sizeof s.id);
    int len = w.err ? w.err : encode_as(stored, &s, whole, sizeof whole);
    if (len >= 0 && !store_put(r->d->store, STORE_OPERATION, &r->stored.key, whole, (size_t)len))
        return;

    vi_log(VI_LOG_WARN, "operation", "%s would not outlive a restart: %s", r->id,
           len < 0 ? "its record is too long" : store_error(r->d->store));

    /* Its earlier record would make the next start resume it. */
    if (r->op.over)
        (void)store_delete(r->d->store, STORE_OPERATION, &r->stored.key);
}

void operations_unstore(struct running *r)
{
    if (r->stored.at)
        (void)store_delete(r->d->store, STORE_OPERATION, &r->stored.key);
    r->stored.at = 0;
}

/* The store has them in the order of their keys. */
static void sort_in(struct operations *all, struct running *r)
{
    struct running *later = TAILQ_FIRST(&all->active);

    while (later != r && later->op.answered <= r->op.answered)
        later = TAILQ_NEXT(later, link);
    if (later == r)
        return;

    TAILQ_REMOVE(&all->active, r, link);
    TAILQ_INSERT_BEFORE(later, r, link);
}

/* Takes ownership of *o. The first turn retires one that is over. */
static void restore(struct running *r, const struct stored *s, const struct operation *o)
{
    vi_time now = daemon_now(), outage = vi_clock_wall() - s->written;

    memcpy(r->id, s->id, sizeof r->id);
    r->env = s->env;
    r->caller = s->caller;
    r->attached = !o->kind->accepted;
    r->command = -1;
    r->resumed = !o->over;
    r->stored.at = now;

    r->op = *o;
    r->op.answered = outage > 0 ? now - outage : now;
    r->op.began = r->op.answered - s->age;
    if (r->resumed)
        operation_resume(&r->op, now, outage >= 0 && outage < OPERATION_OUTAGE_MAX);
}

/* A record that can't be read stays, since it may be of a later release. */
void operations_load(struct daemon *d)
{
    for (struct store_rows row = store_rows(d->store, STORE_OPERATION); store_next(&row);) {
        struct operation o;
        struct stored s;
        if (decode_as(stored, &s, row.value, row.len) || operation_decode(&o, s.operation, s.len))
            continue;

        struct running *r = operations_add(d, OPERATIONS_MAX);
        if (!r) {
            operation_free(&o);
            continue;
        }
        r->stored.key = row.key;
        restore(r, &s, &o);
        sort_in(d->operations, r);
    }
}
