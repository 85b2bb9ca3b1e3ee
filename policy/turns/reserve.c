/* Forecasts when a waiting job will fit, and keeps its hosts for the first one.
 *
 * A forecast frees the CPUs and memory of other jobs in the order in which their run times end.
 * Idle nodes and ordinary guests never end. What a parked or waiting job ahead will take counts as
 * taken from now on, so that the free part only grows. */
#include "policy/turns/internal.h"

#include <limits.h>
#include <math.h>
#include <stdlib.h>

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

static void add_hold(struct turn_book *b, unsigned *n, struct turn_hold hold)
{
    if (*n < TURN_HOLDS && isfinite(hold.until_s) && (hold.cpus || hold.kb))
        b->hold[(*n)++] = hold;
}

static double ends_after_s(const struct turn_job *j)
{
    if (!j->shape.is_active && !j->is_planned)
        return INFINITY;
    return turn_left_s(j) + (j->has_turn ? 0 : j->until_s);
}

static void add_holds_of(struct turn_book *b, unsigned *n, const struct turn_job *j, bool is_ahead,
                         bool may_save)
{
    bool is_parked = j->shape.is_active && !j->has_turn && !j->saving.is_ordered;
    bool has_memory = !j->saving.is_ordered || (is_ahead && j->has_turn && !j->is_planned);
    bool gives_way = may_save && !is_ahead && !j->saving.obstacle && !j->is_planned;
    const struct turn_spot *x;

    EACH_SPOT (j, x) {
        struct turn_hold hold = {x->host, .until_s = ends_after_s(j)};

        hold.cpus = is_ahead && (j->has_turn || is_parked) ? turn_claim_at(j, x) : 0;
        hold.kb = turn_planned_kb(j, x) + (has_memory ? (int64_t)(x->is.kb + x->is.saved_kb) : 0);
        if (is_parked)
            x->host->later_cpus -= hold.cpus;
        if (gives_way)
            x->host->later_kb += hold.kb;
        else
            add_hold(b, n, hold);
    }
}

static int by_time(const void *a, const void *b)
{
    const struct turn_hold *x = a, *y = b;

    return (x->until_s > y->until_s) - (x->until_s < y->until_s);
}

/* Sets what the hosts have for the job now, and returns the number of holds, which are sorted. */
static unsigned list_holds(struct turn_book *b, unsigned position, bool may_save)
{
    struct turn_host *h;
    unsigned n = 0;

    EACH_BOOKED_HOST(b, h)
    {
        h->later_cpus = turn_cpus_for(b->order[position], h) - h->ahead;
        h->later_kb = h->free_kb;
        if (b->decided < h->settles_at && h->former_kb > h->is.kb)
            add_hold(b, &n,
                     (struct turn_hold){h, .kb = (int64_t)(h->former_kb - h->is.kb),
                                        .until_s = (double)(h->settles_at - b->decided) / VI_SEC});
    }
    for (const struct turn_hold *r = b->reserved; r < b->reserved + b->n_reserved_holds; r++) {
        r->host->later_cpus -= r->cpus;
        r->host->later_kb -= r->kb;
        add_hold(b, &n, *r);
    }
    for (unsigned i = 0; i < b->n_jobs; i++)
        if (i != position)
            add_holds_of(b, &n, b->order[i], i < position, may_save);

    qsort(b->hold, n, sizeof *b->hold, by_time);
    return n;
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
    unsigned n = list_holds(b, position, may_save), slots = 0, own = 0;
    struct turn_host *h;

    turn_match_hosts(b, j);
    EACH_BOOKED_HOST(b, h)
    {
        h->later_kb += j->saving.is_ordered ? 0 : turn_kb_of(j, h->running);
        h->picks = h->own;
        own += h->own;
        slots += slots_later(j, h);
    }

    for (unsigned i = 0;; i++) {
        double at_s = i ? b->hold[i - 1].until_s : 0;
        bool are_all_freed = i == n || b->hold[i].until_s > at_s;
        bool is_enough = are_all_freed && slots >= (is_bound(j) ? own : j->shape.nodes);

        if (is_enough && (is_bound(j) ? own > 0 : turn_fit_later(b, j)))
            return at_s;
        if (i == n)
            return INFINITY;

        h = b->hold[i].host;
        slots -= slots_later(j, h);
        h->later_cpus += b->hold[i].cpus;
        h->later_kb += b->hold[i].kb;
        slots += slots_later(j, h);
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
