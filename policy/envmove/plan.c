/* Finds room for an environment's guests on a domain's hosts, and moves as few of the domain's own
 * small guests as possible for it. It tries two ways, and takes the cheaper one that works:
 *
 *   evict  Takes the items by size, the largest first. Each goes to the host where the fewest
 *          guests must leave for it. These go where they fit most tightly, so that a few hosts fill
 *          up and the others become free. This is best-fit decreasing (Johnson, "Near-optimal bin
 *          packing algorithms", 1973, §2).
 *   pack   Takes all movable guests and items, the largest first. A guest stays where it is if
 *          possible, else it goes to the first host where it fits.
 *
 * The moves are in an order in which no host is ever over-filled. If there is no such order, there
 * is no plan. */
#include <limits.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/amount.h"
#include "peer/base/assert.h"
#include "peer/base/fail.h"
#include "policy/envmove/envmove.h"

#define SLACK_PCT 0.01 /* allows for rounding in messages */

/* The movable guests of a host while the plan is made. */
struct residents {
    unsigned n;
    struct {
        const struct envmove_guest *g;
        unsigned from;
    } guest[ENVMOVE_HOSTS];
};

struct planner {
    const struct envmove_bin *bins;
    struct place_host host[ENVMOVE_HOSTS]; /* of each bin, with what is planned so far */
    struct residents on[ENVMOVE_HOSTS];
    unsigned n_bins, most;
    struct envmove_plan *out;
    unsigned order[ENVMOVE_GUESTS]; /* of the items: see goes_before() */
    unsigned n;
    const struct envmove_item *items;
    const struct policy_rules *rules; /* NULL: there are none */
    bool placed[ENVMOVE_GUESTS];
    struct place_guest mean; /* a host's mean free memory and CPU, in which sizes are measured */
};

/* A guest that needs a host: an item, or a resident that makes room. */
struct mover {
    const struct vi_id *uuid;
    const struct envmove_item *item; /* NULL for a resident */
    struct place_guest asks;
};

/* Even an idle host must have the CPU that the guest is to be allocated. */
static struct mover mover_of(const struct vi_id *uuid, const struct vi_id *env, uint64_t kb,
                             double pct)
{
    return (struct mover){uuid, .asks = {.kb = kb, .pct = pct, .least_pct = pct, .env = *env}};
}

static struct mover of_resident(const struct envmove_guest *g)
{
    return mover_of(&g->uuid, &g->env, g->kb, g->pct);
}

/* An item's former host needs only the changes of its disks, as a standby does. */
static struct mover of_item(const struct envmove_item *it)
{
    struct mover m = mover_of(&it->guest, &it->env, it->kb, it->pct);

    m.item = it;
    m.asks.crowds = it->crowds;
    m.asks.standby = it->former;
    return m;
}

static bool has_room(const struct place_host *h, const struct mover *m)
{
    struct place_guest asks = m->asks;

    asks.pct -= SLACK_PCT;
    asks.least_pct -= SLACK_PCT;
    return place_fits(&asks, h);
}

/* ---- rules ---- */

static bool may_meet(const struct planner *p, const struct mover *m, const struct vi_id *guest,
                     const struct vi_id *env)
{
    uint8_t tag[POLICY_RULE_TAG];
    if (vi_id_equal(guest, m->uuid) || !vi_id_equal(env, &m->asks.env))
        return true;

    policy_rule_tag(guest, tag);
    return policy_rule_apart(p->rules, env, m->asks.tag, tag) == NULL;
}

/* Returns whether no rule keeps the guest apart from one that is in the bin, or is to come. A guest
 * that leaves only later is still in the way. */
static bool may_meet_all(const struct planner *p, const struct mover *m, unsigned bin)
{
    const struct envmove_bin *b = &p->bins[bin];
    const struct residents *r = &p->on[bin];

    for (unsigned i = 0; i < p->n; i++)
        if (p->placed[i] && p->out->place[i] == bin &&
            !may_meet(p, m, &p->items[i].guest, &p->items[i].env))
            return false;
    for (unsigned i = 0; i < b->n && i < ENVMOVE_SEEN; i++)
        if (!may_meet(p, m, &b->guest[i].uuid, &b->guest[i].env))
            return false;
    for (unsigned i = 0; i < r->n; i++)
        if (r->guest[i].from != bin && !may_meet(p, m, &r->guest[i].g->uuid, &r->guest[i].g->env))
            return false;
    return true;
}

/* Returns whether the bin would take the guest if it had the room. */
static bool permits(const struct planner *p, const struct mover *m, unsigned bin)
{
    if (p->host[bin].load.arrivals >= p->bins[bin].arrivals || (m->item && m->item->is_barred[bin]))
        return false;
    if (!p->rules || !p->rules->n)
        return true;

    struct mover ruled = *m;
    ruled.asks.rules = (struct policy_rules){.rule = p->rules->rule, .n = p->rules->n};
    policy_rule_tag(m->uuid, ruled.asks.tag);
    return !place_permits(&ruled.asks, &p->host[bin]).reason && may_meet_all(p, &ruled, bin);
}

static bool takes(const struct planner *p, const struct mover *m, unsigned bin)
{
    return has_room(&p->host[bin], m) && permits(p, m, bin);
}

/* Returns the best of the bins that take the guest and aren't in `except`, or n_bins. */
static unsigned best_bin(const struct planner *p, const struct mover *m, const bool *except,
                         place_ranking *ranking)
{
    struct place_guest unit = p->mean;
    unsigned best = p->n_bins;

    unit.standby = m->asks.standby;
    for (unsigned i = 0; i < p->n_bins; i++)
        if (!(except && except[i]) && takes(p, m, i) &&
            (best == p->n_bins || place_is_better(&unit, &p->host[i], &p->host[best], ranking)))
            best = i;
    return best;
}

/* ---- the beginning of each way ---- */

/* Combines CPU and memory into one number. */
static double size_of(const struct planner *p, uint64_t kb, double pct)
{
    return fmax((double)kb / (double)p->mean.kb, pct / p->mean.pct);
}

static void add_resident(struct residents *r, const struct envmove_guest *g, unsigned from)
{
    VI_ASSERT(r->n < ENVMOVE_HOSTS);
    r->guest[r->n].g = g;
    r->guest[r->n++].from = from;
}

static void reset(struct planner *p)
{
    for (unsigned i = 0; i < p->n_bins; i++) {
        const struct envmove_bin *b = &p->bins[i];

        p->host[i] = b->is;
        p->host[i].load.arrivals = 0;
        p->on[i].n = 0;
        for (unsigned k = 0; p->most && k < b->n && k < ENVMOVE_SEEN; k++)
            if (b->guest[k].movable && b->guest[k].running)
                add_resident(&p->on[i], &b->guest[k], i);
    }
    p->out->n_shifts = 0;
    memset(p->placed, 0, sizeof p->placed);
}

static unsigned count_bars(const struct planner *p, const struct envmove_item *it)
{
    unsigned n = 0;

    for (unsigned i = 0; i < p->n_bins; i++)
        n += it->is_barred[i];
    return n;
}

/* An item with fewer bins to choose from goes first, and then the larger one. */
static bool goes_before(const struct planner *p, const struct envmove_item *a,
                        const struct envmove_item *b)
{
    if (count_bars(p, a) != count_bars(p, b))
        return count_bars(p, a) > count_bars(p, b);
    return size_of(p, a->kb, a->pct) > size_of(p, b->kb, b->pct);
}

static void prepare(struct planner *p)
{
    for (const struct envmove_bin *b = p->bins; b < p->bins + p->n_bins; b++) {
        p->mean.kb += b->is.load.free_kb / p->n_bins;
        p->mean.pct += fmax(0, place_free_pct(&b->is.load)) / p->n_bins;
    }
    p->mean.kb = vi_greater(p->mean.kb, 1);
    p->mean.pct = fmax(p->mean.pct, 1);

    for (unsigned i = 0; i < p->n; i++) {
        unsigned k = i;
        for (; k > 0 && goes_before(p, &p->items[i], &p->items[p->order[k - 1]]); k--)
            p->order[k] = p->order[k - 1];
        p->order[k] = i;
    }
}

static void place(struct planner *p, const struct mover *m, unsigned bin)
{
    place_add(&p->host[bin], &m->asks);
    p->host[bin].load.arrivals++;
    p->out->place[m->item - p->items] = bin;
    p->placed[m->item - p->items] = true;
}

/* Adds a resident's migration to the plan. Returns false if the plan has too many. */
static bool shift(struct planner *p, const struct mover *m, unsigned from, unsigned to)
{
    if (p->out->n_shifts >= p->most)
        return false;

    p->out->shift[p->out->n_shifts++] =
        (struct envmove_shift){*m->uuid, from, to, m->asks.kb, m->asks.pct};
    place_remove(&p->host[from], &m->asks);
    place_add(&p->host[to], &m->asks);
    return true;
}

/* ---- evict ---- */

/* Chooses the resident that leaves the bin for an item: the smallest that is enough, or else the
 * largest. Returns the number of residents if none has anywhere to go. */
static unsigned next_to_leave(const struct planner *p, unsigned bin, const bool *except,
                              const struct mover *item)
{
    const struct residents *r = &p->on[bin];
    unsigned best = r->n;
    double best_size = 0;
    bool has_enough = false;

    for (unsigned k = 0; k < r->n; k++) {
        const struct mover m = of_resident(r->guest[k].g);
        if (r->guest[k].from != bin || best_bin(p, &m, except, place_by_tightest_fit) == p->n_bins)
            continue;

        struct place_host without = p->host[bin];
        place_remove(&without, &m.asks);

        bool is_enough = has_room(&without, item);
        double size = size_of(p, m.asks.kb, m.asks.pct);
        if (best == r->n || (is_enough && (!has_enough || size < best_size)) ||
            (!is_enough && !has_enough && size > best_size)) {
            best = k;
            best_size = size;
            has_enough = is_enough;
        }
    }
    return best;
}

/* Moves residents out of the bin until the item fits, but not into the bins that have items. If
 * this fails, the caller restores its copy of the planner. */
static bool clear(struct planner *p, unsigned bin, const struct mover *item)
{
    struct residents *r = &p->on[bin];
    bool except[ENVMOVE_HOSTS];

    for (unsigned i = 0; i < p->n_bins; i++)
        except[i] = i == bin || p->host[i].load.arrivals;
    while (!has_room(&p->host[bin], item)) {
        unsigned k = next_to_leave(p, bin, except, item);
        if (k == r->n)
            return false;

        const struct mover m = of_resident(r->guest[k].g);
        unsigned to = best_bin(p, &m, except, place_by_tightest_fit);
        if (p->on[to].n == ENVMOVE_HOSTS || !shift(p, &m, bin, to))
            return false;
        add_resident(&p->on[to], r->guest[k].g, bin);
        r->guest[k] = r->guest[--r->n];
    }
    return true;
}

/* Clears the bin that needs the fewest migrations for the item. Returns that bin, or n_bins. */
static unsigned clear_cheapest(struct planner *p, const struct mover *item)
{
    static struct planner before;
    const unsigned n_shifts = p->out->n_shifts;
    unsigned best = p->n_bins, fewest = UINT_MAX;

    before = *p;
    for (unsigned i = 0; i < p->n_bins; i++) {
        if (!p->on[i].n || !permits(p, item, i))
            continue;
        if (clear(p, i, item) && p->out->n_shifts < fewest) {
            best = i;
            fewest = p->out->n_shifts;
        }
        *p = before;
        p->out->n_shifts = n_shifts;
    }
    return best < p->n_bins && clear(p, best, item) ? best : p->n_bins;
}

static bool evict(struct planner *p)
{
    reset(p);
    for (unsigned i = 0; i < p->n; i++) {
        const struct mover item = of_item(&p->items[p->order[i]]);
        unsigned bin = best_bin(p, &item, NULL, place_by_speed);

        if (bin == p->n_bins)
            bin = clear_cheapest(p, &item);
        if (bin == p->n_bins)
            return false;
        place(p, &item, bin);
    }
    return true;
}

/* ---- pack ---- */

/* A resident or an item, with its way. */
struct packed {
    const struct envmove_guest *g; /* NULL: it is an item */
    unsigned item, from, to;
    double size;
};

static int by_size(const void *x, const void *y)
{
    const struct packed *a = x, *b = y;
    if (a->size > b->size || a->size < b->size)
        return a->size > b->size ? -1 : 1;
    return a->g && b->g ? vi_id_compare(&a->g->uuid, &b->g->uuid) : (a->g ? 1 : 0) - (b->g ? 1 : 0);
}

/* Lists the items and the residents, and takes the residents off their hosts. */
static unsigned take_out_all(struct planner *p, struct packed *all)
{
    unsigned n = 0;

    for (unsigned i = 0; i < p->n; i++)
        all[n++] = (struct packed){.item = i, .size = size_of(p, p->items[i].kb, p->items[i].pct)};
    for (unsigned b = 0; b < p->n_bins; b++)
        for (unsigned k = 0; k < p->on[b].n; k++) {
            const struct envmove_guest *g = p->on[b].guest[k].g;
            const struct mover m = of_resident(g);

            all[n++] = (struct packed){g, .from = b, .size = size_of(p, g->kb, g->pct)};
            place_remove(&p->host[b], &m.asks);
        }
    return n;
}

static bool put_in(struct planner *p, struct packed *t)
{
    const struct mover m = t->g ? of_resident(t->g) : of_item(&p->items[t->item]);
    bool stays = t->g && has_room(&p->host[t->from], &m);

    for (t->to = stays ? t->from : 0; !stays && t->to < p->n_bins && !takes(p, &m, t->to);)
        t->to++;
    if (t->to == p->n_bins)
        return false;
    if (!t->g) {
        place(p, &m, t->to);
        return true;
    }

    place_add(&p->host[t->to], &m.asks);
    if (!stays && p->on[t->to].n == ENVMOVE_HOSTS)
        return false;
    if (!stays)
        add_resident(&p->on[t->to], t->g, t->from);
    return true;
}

/* Sorts the shifts so that there is room for each when its turn comes. */
static bool in_order(struct planner *p, struct packed *all, unsigned n)
{
    reset(p);
    for (;;) {
        unsigned n_shifts = p->out->n_shifts, left = 0;

        for (struct packed *t = all; t < all + n; t++) {
            if (!t->g || t->to == t->from)
                continue;

            const struct mover m = of_resident(t->g);
            if (!has_room(&p->host[t->to], &m))
                left++;
            else if (shift(p, &m, t->from, t->to))
                t->from = t->to;
            else
                return false;
        }
        if (left == 0 || p->out->n_shifts == n_shifts)
            return left == 0;
    }
}

static bool pack(struct planner *p)
{
    static struct packed all[ENVMOVE_HOSTS * ENVMOVE_SEEN + ENVMOVE_GUESTS];

    reset(p);
    unsigned n = take_out_all(p, all);
    qsort(all, n, sizeof all[0], by_size);
    for (unsigned i = 0; i < n; i++)
        if (!put_in(p, &all[i]))
            return false;
    return in_order(p, all, n);
}

int envmove_plan(struct envmove_plan *out, const struct envmove_bin *bins, unsigned n_bins,
                 const struct envmove_item *items, unsigned n, unsigned shifts_most,
                 const struct policy_rules *rules, char *why, size_t cap)
{
    static struct planner p;
    static struct envmove_plan packed;
    bool evicted;
    memset(&p, 0, sizeof p);
    memset(out, 0, sizeof *out);
    if (n == 0 || n > ENVMOVE_GUESTS || n_bins == 0 || n_bins > ENVMOVE_HOSTS)
        return vi_fail(VI_EFULL, why, cap,
                       n_bins ? "too many guests at once" : "no host of the domain answers");
    p.n_bins = n_bins;
    p.most = shifts_most < ENVMOVE_SHIFTS ? shifts_most : ENVMOVE_SHIFTS;
    p.items = items;
    p.rules = rules;
    p.bins = bins;
    p.n = n;
    p.out = out;
    prepare(&p);
    evicted = evict(&p);
    if (evicted && out->n_shifts <= 1)
        return 0;
    p.out = &packed;
    if (pack(&p) && (!evicted || packed.n_shifts < out->n_shifts)) {
        *out = packed;
        return 0;
    }
    if (!evicted)
        snprintf(why, cap,
                 "no room for its %u guests on %u hosts%s, even if up to %u guests there migrate "
                 "to make room",
                 n, n_bins, rules && rules->n ? " that rules allow" : "", p.most);
    return evicted ? 0 : VI_EFULL;
}
