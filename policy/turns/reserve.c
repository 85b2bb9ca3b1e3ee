/* Forecasts when a waiting job will fit, and keeps its hosts for the first one.
 *
 * A forecast frees the CPUs and memory of other jobs in the order in which their run times end.
 * Idle nodes and ordinary guests never end. What a parked or waiting job ahead will take counts as
 * taken from now on, so that the free part only grows. */
#include "policy/turns/internal.h"

#include <limits.h>
#include <math.h>
#include <string.h>

#include "peer/base/array.h"

bool turn_outlasts_reservation(const struct turn_job *j, const struct turn_host *h)
{
    if (h->reserved_s <= 0)
        return false;

    double restore_s = j->shape.saved ? j->shape.restore_s : 0;
    return j->class == TURN_CLASS_IDLE || restore_s + turn_believed_left_s(j) > h->reserved_s;
}

void turn_backfill(const struct turn_job *j, struct turn_host *h, int cpus, int64_t kb)
{
    if (!turn_outlasts_reservation(j, h))
        return;

    h->spare_cpus -= cpus;
    h->spare_kb -= kb;
}

/* ---- the forecast ---- */

static void add_hold(struct turn_holds *heap, struct turn_hold hold)
{
    if (!isfinite(hold.until_s) || (!hold.cpus && !hold.kb))
        return;

    VI_ASSERT(heap->n < ARRAY_SIZE(heap->at));
    unsigned i = heap->n++;
    for (; i > 0 && heap->at[(i - 1) / 2].until_s > hold.until_s; i = (i - 1) / 2)
        heap->at[i] = heap->at[(i - 1) / 2];
    heap->at[i] = hold;
}

static struct turn_hold take_first_hold(struct turn_holds *heap)
{
    VI_ASSERT(heap->n > 0);

    const struct turn_hold first = heap->at[0], last = heap->at[--heap->n];
    unsigned i = 0;

    for (unsigned child; (child = 2 * i + 1) < heap->n; i = child) {
        child += child + 1 < heap->n && heap->at[child + 1].until_s < heap->at[child].until_s;
        if (heap->at[child].until_s >= last.until_s)
            break;
        heap->at[i] = heap->at[child];
    }
    heap->at[i] = last;
    return first;
}

static double ends_after_s(const struct turn_job *j)
{
    if (!j->shape.is_active && !j->is_planned)
        return INFINITY;
    return turn_left_s(j) + (j->has_turn ? 0 : j->until_s);
}

static int64_t held_kb(const struct turn_job *j, const struct turn_spot *x, bool has_memory)
{
    return turn_planned_kb(j, x) + (has_memory ? (int64_t)(x->is.kb + x->is.saved_kb) : 0);
}

/* The decision has done with a job ahead, so its holds are listed once for all later forecasts. */
static void add_holds_ahead(struct turn_book *b, const struct turn_job *j)
{
    bool is_parked = j->shape.is_active && !j->has_turn && !j->saving.is_ordered;
    bool has_memory = !j->saving.is_ordered || (j->has_turn && !j->is_planned);
    const struct turn_spot *x;

    EACH_SPOT (j, x) {
        int cpus = j->has_turn || is_parked ? turn_claim_at(j, x) : 0;

        x->host->parked_ahead += is_parked ? cpus : 0;
        if (b->holds_ahead.n < TURN_HOLDS)
            add_hold(&b->holds_ahead,
                     (struct turn_hold){x->host, cpus, held_kb(j, x, has_memory), ends_after_s(j)});
    }
}

/* A job behind can be parked, so it holds only memory. */
static void add_holds_behind(struct turn_book *b, const struct turn_job *j, bool may_save)
{
    bool gives_way = may_save && !j->saving.obstacle && !j->is_planned;
    const struct turn_spot *x;

    EACH_SPOT (j, x) {
        int64_t kb = held_kb(j, x, !j->saving.is_ordered);

        if (gives_way)
            x->host->later_kb += kb;
        else if (b->holds.n < TURN_HOLDS)
            add_hold(&b->holds, (struct turn_hold){x->host, .kb = kb, .until_s = ends_after_s(j)});
    }
}

/* Sets what the hosts have for the job now, and lists in `holds` what they will gain. */
static void list_holds(struct turn_book *b, unsigned position, bool may_save)
{
    struct turn_host *h;

    VI_ASSERT(b->n_listed_ahead <= position);
    while (b->n_listed_ahead < position)
        add_holds_ahead(b, b->order[b->n_listed_ahead++]);
    b->holds.n = b->holds_ahead.n;
    memcpy(b->holds.at, b->holds_ahead.at, b->holds.n * sizeof *b->holds.at);

    EACH_BOOKED_HOST(b, h)
    {
        h->later_cpus = turn_cpus_for(b->order[position], h) - h->ahead - h->parked_ahead;
        h->later_kb = h->free_kb;
        if (b->decided < h->settles_at && h->former_kb > h->is.kb)
            add_hold(&b->holds,
                     (struct turn_hold){h, .kb = (int64_t)(h->former_kb - h->is.kb),
                                        .until_s = (double)(h->settles_at - b->decided) / VI_SEC});
    }
    for (const struct turn_hold *r = b->reserved; r < b->reserved + b->n_reserved_holds; r++) {
        r->host->later_cpus -= r->cpus;
        r->host->later_kb -= r->kb;
        add_hold(&b->holds, *r);
    }
    for (unsigned i = position + 1; i < b->n_jobs; i++)
        add_holds_behind(b, b->order[i], may_save);
}

/* Returns whether the nodes can only run on the hosts that have them. */
static bool is_bound(const struct turn_job *j)
{
    return j->saving.is_ordered || turn_job_stays(j);
}

/* Returns the hold that the job's `nodes` on a host would be. */
static struct turn_hold demand_on(const struct turn_job *j, struct turn_host *h, unsigned nodes)
{
    struct turn_hold demand = {h, turn_cpus_of(j, nodes), .kb = turn_kb_of(j, nodes)};
    const struct turn_spot *x;

    EACH_SPOT (j, x)
        if (j->saving.is_ordered && x->host == h)
            demand =
                (struct turn_hold){h, (int)x->is.vcpus, .kb = (int64_t)(x->is.kb + x->is.saved_kb)};

    /* Nodes that stay, or that are unequal, may count as more than their host has. */
    if (demand.cpus > turn_cpus_for(j, h) && (j->saving.is_ordered || !is_bound(j)))
        demand.cpus = turn_cpus_for(j, h);
    else if (demand.cpus > (int)h->is.all_cpus)
        demand.cpus = (int)h->is.all_cpus;
    if (demand.kb > (int64_t)h->is.kb && turn_has_unequal_nodes(j))
        demand.kb = (int64_t)h->is.kb;
    return demand;
}

static unsigned slots_later(const struct turn_job *j, struct turn_host *h)
{
    if (!is_bound(j))
        return h->is.takes_nodes ? turn_slots_in(j, h, h->later_cpus, h->later_kb) : 0;

    const struct turn_hold demand = demand_on(j, h, h->own);
    return demand.cpus <= h->later_cpus && demand.kb <= h->later_kb ? h->own : 0;
}

double turn_forecast_s(struct turn_book *b, unsigned position, bool may_save)
{
    const struct turn_job *j = b->order[position];
    unsigned slots = 0, own = 0;
    struct turn_host *h;

    list_holds(b, position, may_save);
    turn_match_hosts(b, j);
    EACH_BOOKED_HOST(b, h)
    {
        h->later_kb += j->saving.is_ordered ? 0 : turn_kb_of(j, h->running);
        h->picks = h->own;
        own += h->own;
        slots += slots_later(j, h);
    }

    for (double at_s = 0;;) {
        bool are_all_freed = b->holds.n == 0 || b->holds.at[0].until_s > at_s;
        bool is_enough = are_all_freed && slots >= (is_bound(j) ? own : j->shape.nodes);

        if (is_enough && (is_bound(j) ? own > 0 : turn_fit_later(b, j)))
            return at_s;
        if (b->holds.n == 0)
            return INFINITY;

        const struct turn_hold freed = take_first_hold(&b->holds);
        at_s = freed.until_s;
        slots -= slots_later(j, freed.host);
        freed.host->later_cpus += freed.cpus;
        freed.host->later_kb += freed.kb;
        slots += slots_later(j, freed.host);
    }
}

/* ---- reservations ---- */

static void reserve_host(struct turn_hold demand, double from_s, bool parks)
{
    struct turn_host *h = demand.host;

    h->reserved_s = from_s;
    h->spare_cpus = parks && h->is.parks ? INT_MAX / 2 : h->later_cpus - demand.cpus;
    h->spare_kb = h->later_kb - demand.kb;
}

void turn_reserve(struct turn_book *b, unsigned position, bool parks)
{
    struct turn_job *j = b->order[position];
    struct turn_host *h;
    if (b->n_reserved >= TURN_RESERVED)
        return;

    /* If saving would make room at once, it has just been found not to pay. */
    double from_s = turn_forecast_s(b, position, true);
    if (from_s <= 0)
        from_s = turn_forecast_s(b, position, false);

    /* The bound saves forecasts. Jobs that wait for nothing that will end mustn't use it up. */
    j->hindrance.is_stuck = !isfinite(from_s);
    b->n_stuck += j->hindrance.is_stuck;
    b->n_reserved += !j->hindrance.is_stuck || b->n_stuck > 4 * TURN_RESERVED;
    if (j->hindrance.is_stuck)
        j->until_s = 0;
    if (j->hindrance.is_stuck || from_s <= 0)
        return;

    j->until_s = from_s;
    EACH_BOOKED_HOST(b, h)
    {
        if (!h->picks || b->n_reserved_holds == TURN_RESERVED * TURN_NODES)
            continue;

        struct turn_hold demand = demand_on(j, h, h->picks);
        demand.until_s = from_s + turn_left_s(j);
        b->reserved[b->n_reserved_holds++] = demand;
        if (!b->has_reserved_hosts)
            reserve_host(demand, from_s, parks);
    }
    b->has_reserved_hosts = true;
}
