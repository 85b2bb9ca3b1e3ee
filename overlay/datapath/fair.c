/* See fair.h. */
#include "overlay/datapath/fair.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/assert.h"

/* Finding the longest queue takes time, so this much memory is freed at once. */
#define DROP_BYTES (64u << 10)

/* It exists while it has a parcel. */
struct fair_flow {
    struct fair_flow *in_bucket;
    TAILQ_ENTRY(fair_flow) in_list, in_env;
    struct fair_flows *list; /* fair.fresh, fair.parked, or its environment's turns */
    struct fair_env *env;
    uint64_t key;
    long credit;
    size_t bytes;
    struct parcel *first, *last;
};

void fair_init(struct fair *q, struct parcels *pool)
{
    q->pool = pool;
    q->memory = q->n_flows = q->n_parked = 0;
    q->peeked = NULL;
    TAILQ_INIT(&q->fresh);
    TAILQ_INIT(&q->parked);
    TAILQ_INIT(&q->ring);
    memset(q->bucket, 0, sizeof q->bucket);

    for (struct fair_env *e = q->env; e < q->env + SWITCH_ENVS; e++) {
        *e = (struct fair_env){.is_in_ring = false};
        TAILQ_INIT(&e->turns);
        TAILQ_INIT(&e->all);
    }
}

/* ---- flows ---- */

static struct fair_flow **place_of(struct fair *q, const struct fair_env *e, uint64_t key)
{
    struct fair_flow **at = &q->bucket[key % FAIR_BUCKETS];

    while (*at && ((*at)->key != key || (*at)->env != e))
        at = &(*at)->in_bucket;
    return at;
}

static void leave_list(struct fair *q, struct fair_flow *f)
{
    TAILQ_REMOVE(f->list, f, in_list);
    q->n_parked -= f->list == &q->parked;
}

static void join_list(struct fair *q, struct fair_flow *f, struct fair_flows *list)
{
    f->list = list;
    TAILQ_INSERT_TAIL(list, f, in_list);
    if (list == &q->parked) {
        q->n_parked++;
    } else if (!f->env->is_in_ring) {
        f->env->is_in_ring = true;
        TAILQ_INSERT_TAIL(&q->ring, f->env, in_ring);
    }
}

static void move_to(struct fair *q, struct fair_flow *f, struct fair_flows *list)
{
    leave_list(q, f);
    join_list(q, f, list);
}

static struct fair_flow *flow_for(struct fair *q, const struct parcel *p)
{
    struct fair_env *e = &q->env[p->slot];
    struct fair_flow **at = place_of(q, e, p->flow), *f = *at;
    if (f || !(f = malloc(sizeof *f)))
        return f;

    *f = (struct fair_flow){.env = e, .key = p->flow, .credit = FAIR_FLOW_TURN};
    *at = f;
    TAILQ_INSERT_TAIL(&e->all, f, in_env);
    join_list(q, f, &q->fresh);
    q->n_flows++;
    return f;
}

/* Frees the flow if that was its last parcel. */
static struct parcel *remove_first(struct fair *q, struct fair_flow *f)
{
    struct parcel *p = f->first;

    f->first = p->next;
    f->bytes -= p->len;
    f->env->memory -= parcel_memory(p);
    q->memory -= parcel_memory(p);
    if (f->first)
        return p;

    *place_of(q, f->env, f->key) = f->in_bucket;
    TAILQ_REMOVE(&f->env->all, f, in_env);
    leave_list(q, f);
    q->n_flows--;
    free(f);
    return p;
}

void fair_clear(struct fair *q)
{
    for (unsigned i = 0; i < FAIR_BUCKETS; i++)
        while (q->bucket[i])
            parcel_free(q->pool, remove_first(q, q->bucket[i]));
    q->peeked = NULL;
}

/* ---- in ---- */

static struct fair_flow *longest_flow(struct fair *q)
{
    struct fair_env *fullest = q->env;
    struct fair_flow *longest;

    for (struct fair_env *e = q->env; e < q->env + SWITCH_ENVS; e++)
        if (e->memory > fullest->memory)
            fullest = e;

    longest = TAILQ_FIRST(&fullest->all);
    for (struct fair_flow *f = longest; f; f = TAILQ_NEXT(f, in_env))
        if (f->bytes > longest->bytes)
            longest = f;
    return longest;
}

/* If even the longest queue is short, the environment has many flows, and its oldest ones follow.
 */
static unsigned make_room(struct fair *q)
{
    struct fair_flow *f = longest_flow(q);
    struct fair_env *e = f->env;
    unsigned dropped = 0;

    for (; f && q->memory > FAIR_BYTES - DROP_BYTES; dropped++) {
        bool is_last = f->first == f->last;

        parcel_free(q->pool, remove_first(q, f));
        if (is_last)
            f = TAILQ_FIRST(&e->all);
    }
    return dropped;
}

unsigned fair_add(struct fair *q, struct parcel *p)
{
    VI_ASSERT(p->slot < SWITCH_ENVS);
    struct fair_flow *f = flow_for(q, p);
    unsigned dropped = 0;

    q->peeked = NULL;
    if (!f) {
        parcel_free(q->pool, p);
        return 1;
    }

    p->next = NULL;
    *(f->first ? &f->last->next : &f->first) = p;
    f->last = p;
    f->bytes += p->len;
    f->env->memory += parcel_memory(p);
    q->memory += parcel_memory(p);

    while (q->memory > FAIR_BYTES)
        dropped += make_room(q);
    return dropped;
}

/* ---- out ---- */

static struct fair_flow *next_fresh(struct fair *q)
{
    struct fair_flow *f;

    while ((f = TAILQ_FIRST(&q->fresh)) && (f->credit <= 0 || f->env->credit <= -FAIR_DEBT))
        move_to(q, f, &f->env->turns);
    return f;
}

/* An environment without flows stays in the ring until it has paid its debt. */
static struct fair_flow *next_in_turn(struct fair *q)
{
    struct fair_env *e;

    while ((e = TAILQ_FIRST(&q->ring))) {
        struct fair_flow *f = TAILQ_FIRST(&e->turns);

        if (e->credit <= 0) {
            e->credit += FAIR_ENV_TURN;
            TAILQ_REMOVE(&q->ring, e, in_ring);
            TAILQ_INSERT_TAIL(&q->ring, e, in_ring);
        } else if (!f) {
            e->credit = 0;
            e->is_in_ring = false;
            TAILQ_REMOVE(&q->ring, e, in_ring);
        } else if (f->credit <= 0) {
            f->credit += FAIR_FLOW_TURN;
            move_to(q, f, &e->turns);
        } else {
            return f;
        }
    }
    return NULL;
}

struct parcel *fair_peek(struct fair *q, size_t *queued)
{
    q->peeked = next_fresh(q);
    if (!q->peeked)
        q->peeked = next_in_turn(q);
    if (!q->peeked)
        return NULL;

    *queued = q->peeked->bytes;
    return q->peeked->first;
}

void fair_take(struct fair *q)
{
    struct fair_flow *f = q->peeked;
    VI_ASSERT(f != NULL);
    long cost = (long)fair_cost(f->first->len);

    f->credit -= cost;
    f->env->credit -= cost;
    q->peeked = NULL;
    (void)remove_first(q, f);
}

void fair_park(struct fair *q)
{
    VI_ASSERT(q->peeked != NULL);
    move_to(q, q->peeked, &q->parked);
    q->peeked = NULL;
}

void fair_unpark(struct fair *q)
{
    struct fair_flow *f;

    while ((f = TAILQ_FIRST(&q->parked)))
        move_to(q, f, &f->env->turns);
}
