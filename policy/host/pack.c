/* Placement "pack": keeps guests on few hosts, so that the others can be switched off.
 *
 * Each host decides alone whether it empties itself, and only when nothing is short. All its guests
 * must be free to migrate. All must fit on larger or fuller hosts, by the forecasts for these
 * (forecast.c), with some room left. Guests only go to such hosts. So two hosts never empty
 * themselves onto each other, and a few large hosts remain instead of many small ones, each of
 * which uses most of its power just for being on. Only the lightest hosts do this at a time, and
 * chance decides among them, so that summaries stay up to date.
 *
 * Once the first guest leaves, the others follow, unless no host has had room for a while.
 *
 * With this placement the balance rule only sends guests away when a host is short, not when it is
 * expected to be, and it uses an empty host last. The room that is left on a host that accepts
 * guests prevents that they are soon sent away again. Cool-down and no-return hold for both. With
 * PlanetLab's traces (tests/sim/trace/cloudsim.c) most of the savings came from leaving guests
 * where a shortage is only expected.
 *
 * To fill the fullest host that has room, and to empty the lightest first, is best fit (Johnson,
 * Near-optimal bin packing algorithms, 1973). Each host only sees summaries. */
#include <math.h>
#include <string.h>

#include "policy/host/internal.h"

#define FULL 0.90 /* most mean use of a host, as a part of its capacity */
/* the mean stays this many standard deviations below capacity: short in one of ten looks */
#define SPREADS 1.28
/* capacities that differ by less count as equal, because summaries are rounded and dom0s differ */
#define ALIKE   0.10
#define AT_ONCE 2
#define RETRY   (5 * VI_MIN) /* time until it is checked again whether all guests fit */
/* the host stops emptying itself after this time without room for the rest */
#define GIVE_UP     (2 * VI_MIN)
#define LIGHTEST    8 /* one in this many of the hosts in use may empty itself at a time */
#define CHANCE      4 /* each of them begins in one of this many evaluations */
#define SUMMARY_OLD (30 * VI_SEC)

struct bin {
    unsigned peer;
    double pct, spread2, now_pct; /* includes the guests that were put in */
    uint64_t free_kb;
    unsigned arrivals;
};

static double expected(const struct policy_load *l)
{
    return l->lasting_known ? l->lasting_pct : l->demand_pct;
}

static double fullness(const struct policy_load *l)
{
    return l->capacity_pct > 0 ? expected(l) / l->capacity_pct : 1;
}

static bool takes_part(const struct policy_peer *q)
{
    return q->age <= SUMMARY_OLD && q->load.packs && !q->load.draining && !q->load.observes &&
           q->load.guests > 0;
}

static int by_capacity(const struct policy_load *a, const struct policy_load *b)
{
    double more = a->capacity_pct - b->capacity_pct;
    return fabs(more) <= ALIKE * fmax(a->capacity_pct, b->capacity_pct) ? 0 : more > 0 ? 1 : -1;
}

/* Does that host stay on rather than this one? The larger one does, then the fuller one, then the
 * one with the larger id. */
static bool stays_rather(const struct policy *p, const struct policy_peer *q)
{
    double here = fullness(&p->load), there = fullness(&q->load);
    int larger = by_capacity(&q->load, &p->load);
    if (larger)
        return larger > 0;
    return there > here || (there >= here && vi_id_compare(&q->id, &p->self) > 0);
}

/* Lists the hosts that may get guests, as they are now. */
static unsigned bins_of(const struct policy *p, struct bin *bins)
{
    unsigned n = 0;
    for (unsigned i = 0; i < p->n_peers; i++) {
        const struct policy_peer *q = &p->peers[i];
        if (takes_part(q) && stays_rather(p, q))
            bins[n++] = (struct bin){i,
                                     expected(&q->load),
                                     q->load.spread_pct * q->load.spread_pct,
                                     q->load.demand_pct,
                                     q->load.free_kb,
                                     q->load.arrivals};
    }
    return n;
}

/* Is there room for the guest? The host may not be full on average, and must stay some standard
 * deviations below its capacity. */
static bool fits(struct policy *p, const struct guest_state *g, const struct policy_needs *needs,
                 const struct bin *b)
{
    const struct policy_peer *q = &p->peers[b->peer];
    double cap = q->load.capacity_pct, mean = b->pct + g->lasting_pct;
    if (b->free_kb < needs->kb || b->now_pct + needs->pct > cap || mean > FULL * cap ||
        mean + SPREADS * sqrt(b->spread2 + g->lasting_var) > cap)
        return false;
    if (g->came_at && vi_id_equal(&g->came_from, &q->id))
        return false;
    return !policy_ruled_out(p, g, &q->id) && !policy_io_unfit(p, g, &q->load, "");
}

static bool better(const struct policy *p, const struct bin *a, const struct bin *b)
{
    const struct policy_load *x = &p->peers[a->peer].load, *y = &p->peers[b->peer].load;
    int larger = by_capacity(x, y);
    return larger ? larger > 0 : a->pct / x->capacity_pct > b->pct / y->capacity_pct;
}

/* Returns the fullest of the largest hosts that have room, or -1. `arriving`: the guest must be
 * able to come at once. */
static int best_fit(struct policy *p, const struct guest_state *g, const struct policy_needs *needs,
                    const struct bin *bins, unsigned n, bool arriving)
{
    int best = -1;
    for (unsigned i = 0; i < n; i++) {
        if ((arriving && bins[i].arrivals >= p->cfg.arrivals_max) || !fits(p, g, needs, &bins[i]))
            continue;
        if (best < 0 || better(p, &bins[i], &bins[best]))
            best = (int)i;
    }
    return best;
}

static void put(struct bin *b, const struct guest_state *g, const struct policy_needs *needs)
{
    b->pct += g->lasting_pct;
    b->spread2 += g->lasting_var;
    b->now_pct += needs->pct;
    b->free_kb -= needs->kb;
    b->arrivals++;
}

/* Lists this host's guests, the largest first. */
static unsigned in_order(struct policy *p, struct guest_state **out)
{
    unsigned n = 0;
    for (unsigned i = 0; i < p->top; i++) {
        unsigned k = n;
        if (!p->guests[i].used || (!p->guests[i].in.running && !p->guests[i].awaited))
            continue;
        for (; k > 0 && out[k - 1]->lasting_pct < p->guests[i].lasting_pct; k--)
            out[k] = out[k - 1];
        out[k] = &p->guests[i];
        n++;
    }
    return n;
}

/* May all guests leave, and would all find room now? */
static bool all_fit(struct policy *p, vi_time now, struct guest_state **guests, unsigned n)
{
    struct bin bins[POLICY_PEERS];
    unsigned n_bins = bins_of(p, bins);
    for (unsigned i = 0; i < n; i++) {
        struct policy_needs needs;
        int to;
        if (guests[i]->awaited || !guests[i]->in.running || policy_rather_stays(p, now, guests[i]))
            return false;
        policy_needs_of(guests[i], &needs);
        to = best_fit(p, guests[i], &needs, bins, n_bins, false);
        if (to < 0)
            return false;
        put(&bins[to], guests[i], &needs);
    }
    return true;
}

/* Is it this host's turn? Only a few hosts are lighter, and chance decides. */
static bool turn(struct policy *p, vi_time now)
{
    unsigned in_use = 1, lighter = 0;
    if (vi_rng_below(p->rng, CHANCE))
        return false;
    policy_look(p, now, POLICY_PEERS);
    for (unsigned i = 0; i < p->n_peers; i++)
        if (takes_part(&p->peers[i])) {
            in_use++;
            lighter += !stays_rather(p, &p->peers[i]);
        }
    return lighter <= in_use / LIGHTEST;
}

static bool leave(struct policy *p, vi_time now, struct guest_state *g, struct bin *to,
                  const struct policy_needs *needs)
{
    struct policy_decision *d = policy_decide(
        p, now, g, POLICY_MOVE, "%s leaves, so that this host can be switched off", g->in.name);
    struct policy_effect *fx;
    if (d) {
        policy_number(d, "needs_mib", (double)needs->kb / 1024);
        policy_number(d, "expected_pct", g->lasting_pct);
        policy_number(d, "expected_there_pct", to->pct);
        policy_say(p, d);
    }
    fx = p->cfg.automatic ? policy_push(p, POLICY_FX_MOVE) : NULL;
    if (!fx)
        return false;
    fx->guest = g->in.uuid;
    fx->domid = g->in.domid;
    fx->peer = p->peers[to->peer].id;
    fx->needs = *needs;
    g->going_to = fx->peer;
    g->in.frozen = true;
    return true;
}

static void go_on(struct policy *p, vi_time now, struct guest_state **guests, unsigned n)
{
    struct bin bins[POLICY_PEERS];
    unsigned n_bins = bins_of(p, bins), leaving = 0;
    for (unsigned i = 0; i < n; i++)
        leaving += guests[i]->in.frozen;
    if (leaving)
        p->pack_progress = now;
    for (unsigned i = 0; i < n && leaving < AT_ONCE; i++) {
        struct policy_needs needs;
        int to;
        if (guests[i]->awaited || !guests[i]->in.running || policy_rather_stays(p, now, guests[i]))
            continue;
        policy_needs_of(guests[i], &needs);
        to = best_fit(p, guests[i], &needs, bins, n_bins, true);
        if (to < 0 || !leave(p, now, guests[i], &bins[to], &needs))
            continue;
        put(&bins[to], guests[i], &needs);
        p->pack_progress = now;
        leaving++;
    }
    if (now - p->pack_progress > GIVE_UP) {
        p->emptying = false;
        p->pack_again = now + RETRY;
    }
}

void policy_consider_pack(struct policy *p, vi_time now)
{
    struct guest_state *guests[POLICY_GUESTS];
    unsigned n = in_order(p, guests);
    if (!n || !p->load.lasting_known || p->load.arrivals) {
        p->emptying = false;
        return;
    }
    if (!p->emptying) {
        if (now < p->pack_again || !turn(p, now))
            return;
        if (!all_fit(p, now, guests, n)) {
            p->pack_again = now + RETRY;
            return;
        }
        p->emptying = true;
        p->pack_progress = now;
    }
    policy_look(p, now, POLICY_PEERS);
    go_on(p, now, guests, n);
}
