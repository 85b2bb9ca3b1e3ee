/* The order in which guests leave in a rush (rush.h). Estimates only sort the guests, and keep none
 * of them here: they may be far off. */
#include "policy/host/rush.h"

#include <stdlib.h>

#include "peer/base/assert.h"
#include "policy/host/payoff.h"

#define DOUBT 4 /* the factor by which an estimate is often wrong */
#define SLOWING_PART                                                                               \
    0.8 /* of its share of the time, which a guest may use to shorten its downtime */
/* Lanes are filled by size, so that no estimate of the link matters. This stands for the setup. */
#define SETUP_KB (128 * UINT64_C(1024))

static void estimate(const struct policy *p, const struct rush *r, struct guest_state *g)
{
    struct guest_rush *s = &g->rush;
    struct policy_needs needs;

    policy_needs_of(g, &needs);
    s->needs_kb = needs.kb;
    s->copy_kb = g->in.current_kb + payoff_copied_kb(g, NULL);
    s->takes_s = RUSH_SETUP_S + payoff_seconds(p, g, NULL);
    s->priority = policy_priority_of(p, g);

    bool too_large = p->rush.most_kb && s->copy_kb > p->rush.most_kb;
    s->chance = s->called_off || too_large       ? RUSH_LAST
                : s->takes_s > DOUBT * r->left_s ? RUSH_UNLIKELY
                                                 : RUSH_LIKELY;
}

/* ---- orders ---- */

static int ascending(double a, double b)
{
    return (a > b) - (a < b);
}

static const struct guest_rush *rush_at(const void *element)
{
    return &(*(struct guest_state *const *)element)->rush;
}

static int by_priority(const struct guest_rush *a, const struct guest_rush *b)
{
    return a->chance != b->chance ? ascending(a->chance, b->chance)
                                  : ascending(b->priority, a->priority);
}

static int by_merit(const struct guest_rush *a, const struct guest_rush *b)
{
    return by_priority(a, b) ? by_priority(a, b) : ascending(a->takes_s, b->takes_s);
}

static int most_deserving_first(const void *a, const void *b)
{
    return by_merit(rush_at(a), rush_at(b));
}

static int largest_first(const void *a, const void *b)
{
    return ascending((double)rush_at(b)->needs_kb, (double)rush_at(a)->needs_kb);
}

static int most_data_first(const void *a, const void *b)
{
    return ascending((double)rush_at(b)->copy_kb, (double)rush_at(a)->copy_kb);
}

static void sort_waiting(struct rush *r, int (*order)(const void *, const void *))
{
    qsort(r->waiting, r->n_waiting, sizeof(struct guest_state *), order);
}

/* ---- memory on other hosts ---- */

static uint64_t unbooked_kb(const struct policy *p, const struct rush *r, unsigned host)
{
    return vi_excess(p->peers[host].load.free_kb, r->booked_kb[host]);
}

/* Books the best host by the memory that is left there, however busy its CPUs are. */
static void book(struct policy *p, struct rush *r, struct guest_state *g)
{
    const struct policy_needs needs = {g->rush.needs_kb, .crowds = true};
    struct place_guest asks = policy_describe(p, g, &needs);

    asks.arrivals_max = 0;
    for (unsigned i = 0; i < p->n_peers; i++) {
        p->foreseen[i] = p->peers[i];
        p->foreseen[i].load.free_kb = unbooked_kb(p, r, i);
    }

    const struct place_host *best =
        place_choose(&asks, p->foreseen, p->n_peers, place_by_memory).host;
    if (!best)
        return;

    g->rush.booked = true;
    g->rush.booked_on = best->id;
    r->booked_kb[best - p->foreseen] += needs.kb;
}

bool rush_displaces(const struct policy *p, const struct rush *r, const struct guest_state *g,
                    unsigned host)
{
    return g->rush.booked && !vi_id_equal(&g->rush.booked_on, &p->peers[host].id) &&
           unbooked_kb(p, r, host) < g->rush.needs_kb;
}

/* ---- lanes ---- */

static void join_shortest_lane(struct policy *p, struct guest_rush *s, uint64_t kb)
{
    if (s->has_lane)
        return;

    s->has_lane = true;
    s->lane = 0;
    for (unsigned i = 1; i < p->rush.lanes; i++)
        if (p->rush.lane_kb[i] < p->rush.lane_kb[s->lane])
            s->lane = i;
    p->rush.lane_kb[s->lane] += SETUP_KB + kb;
}

static void fill_lanes(struct policy *p, struct rush *r)
{
    for (unsigned i = 0; i < r->n_sending; i++)
        join_shortest_lane(p, &r->sending[i]->rush, r->sending[i]->rush.unsent_kb);

    sort_waiting(r, most_data_first);
    for (unsigned i = 0; i < r->n_waiting; i++)
        if (r->waiting[i]->rush.booked)
            join_shortest_lane(p, &r->waiting[i]->rush, r->waiting[i]->rush.copy_kb);
}

static bool is_busy(const struct rush *r, unsigned lane)
{
    for (unsigned i = 0; i < r->n_sending; i++)
        if (r->sending[i]->rush.lane == lane)
            return true;
    return false;
}

static bool has_its_turn(const struct rush *r, const struct guest_rush *s)
{
    return s->chance != RUSH_LAST && !(s->has_lane && is_busy(r, s->lane));
}

bool rush_before(const struct rush *r, const struct guest_state *a, const struct guest_state *b)
{
    bool priority_decides = r->priority_presses && a->rush.priority != b->rush.priority;

    if (!priority_decides && has_its_turn(r, &a->rush) != has_its_turn(r, &b->rush))
        return has_its_turn(r, &a->rush);
    return by_merit(&a->rush, &b->rush) < 0;
}

/* Returns how long the guest may take in order to keep its limit of downtime: most of the part of
 * the time that its data is of all data that has yet to leave. */
static vi_time time_to_slow(const struct rush *r, const struct guest_state *g)
{
    uint64_t all_kb = g->rush.copy_kb + 1;

    for (unsigned i = 0; i < r->n_waiting; i++)
        all_kb += r->waiting[i] == g ? 0 : r->waiting[i]->rush.copy_kb;
    for (unsigned i = 0; i < r->n_sending; i++)
        all_kb += r->sending[i]->rush.unsent_kb;
    return (vi_time)(SLOWING_PART * r->left_s * VI_SEC * (double)g->rush.copy_kb / (double)all_kb);
}

void rush_sent(struct rush *r, vi_time now, struct guest_state *g)
{
    VI_ASSERT(r->n_sending < r->lanes);
    while (is_busy(r, g->rush.lane))
        g->rush.lane = (g->rush.lane + 1) % r->lanes;
    g->rush.has_lane = true;
    g->rush.slows_until = now + time_to_slow(r, g);
    g->rush.progress = (struct rush_progress){.since = now, .from_kb = g->rush.copy_kb};
    r->sending[r->n_sending++] = g;
}

/* ---- an evaluation ---- */

static bool priority_presses(const struct rush *r)
{
    double seconds = 0;

    for (unsigned i = 0; i < r->n_waiting; i++)
        if (!by_priority(&r->waiting[0]->rush, &r->waiting[i]->rush))
            seconds += r->waiting[i]->rush.takes_s;
    return DOUBT * seconds > r->left_s;
}

static bool is_short_of_time(const struct rush *r)
{
    double seconds = 0;

    for (unsigned i = 0; i < r->n_waiting; i++)
        seconds += r->waiting[i]->rush.takes_s;
    return DOUBT * seconds > r->left_s;
}

/* Also one that can only leave soon, such as a PV guest that waits for the end of another scan. */
static bool is_waiting(struct policy *p, struct guest_state *g)
{
    bool can_leave = (g->in.movable || g->in.movable_soon) && !policy_ruled_here(p, g);

    return g->in.running && !g->in.frozen && can_leave && g->rush.chance != RUSH_LAST;
}

void rush_plan(struct policy *p, vi_time now, struct rush *r)
{
    VI_ASSERT(now < p->rush.until);
    *r = (struct rush){.left_s = (double)(p->rush.until - now) / VI_SEC, .lanes = p->rush.lanes};
    for (struct guest_state *g = p->guests; g < p->guests + p->top; g++) {
        if (!g->used)
            continue;
        estimate(p, r, g);
        g->rush.booked = false;
        if (rush_measure(p, now, g))
            r->sending[r->n_sending++] = g;
        else if (is_waiting(p, g))
            r->waiting[r->n_waiting++] = g;
    }

    policy_look(p, now, POLICY_PEERS);
    sort_waiting(r, largest_first);
    p->rush.needs_link = r->n_sending > 0;
    for (unsigned i = 0; i < r->n_waiting; i++) {
        book(p, r, r->waiting[i]);
        p->rush.needs_link |= r->waiting[i]->rush.booked;
    }

    fill_lanes(p, r);
    sort_waiting(r, most_deserving_first);
    r->priority_presses = priority_presses(r);
    r->is_short_of_time = is_short_of_time(r);
}
