/* Placement "pack": keeps guests on few hosts, so that the others can be switched off.
 *
 * Each host decides alone whether it empties itself, and only when nothing is short. All its guests
 * must be free to migrate. All must fit on larger or fuller hosts, by the forecasts for these
 * (forecast.c), with some room left. Guests only go to such hosts. So two hosts never empty
 * themselves onto each other, and a few large hosts remain instead of many small ones, each of
 * which uses most of its power just for being on.
 *
 * From the summaries each host works out which hosts will remain: the largest and fullest, as many
 * as all guests need. The others are spare, and send their guests straight to those. So no host is
 * filled that has to be emptied later. Chance lets only as many begin as the others can take in.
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
#include <stdlib.h>
#include <string.h>

#include "policy/place/served.h"
#include "policy/host/payoff.h"

#define FULL 0.90 /* most mean use of a host, as a part of its capacity */
/* the mean stays this many standard deviations below capacity: short in one of twelve looks */
#define SPREADS 1.4
/* capacities that differ by less count as equal, because summaries are rounded and dom0s differ */
#define ALIKE   0.10
#define AT_ONCE 2
#define RETRY   (5 * VI_MIN) /* time until it is checked again whether all guests fit */
/* the host stops emptying itself after this time without room for the rest */
#define GIVE_UP (2 * VI_MIN)
/* One in this many of the hosts in use is light. It may empty itself onto any fuller host, because
 * rules and the sizes of guests can defeat the estimate of who remains. */
#define LIGHTEST 8
#define CHANCE   4 /* a host looks at the others in one of this many evaluations */
/* guests that set out for each remaining host, in the time in which all hosts look once */
#define INFLOW 0.6
/* Packing begins after `forecast-after` divided by this. Waiting costs the power of all hosts, and
 * guests that were seen briefly are given room for the usual swings. */
#define EARLIER 5

struct bin {
    const struct place_host *peer;
    double size;                  /* its capacity, or that of a larger host that is alike */
    double pct, spread2, now_pct; /* includes the guests that were put in */
    uint64_t free_kb;
    unsigned arrivals;
};

/* The hosts that may get this host's guests, the largest and fullest first. */
struct bins {
    unsigned n;
    unsigned remain;       /* the first so many are needed for the guests of all hosts */
    unsigned spare_hosts;  /* all other hosts, including this one */
    unsigned spare_guests; /* the guests on these */
    struct bin bin[POLICY_PEERS];
};

static double expected(const struct policy_load *l)
{
    return l->lasting_known ? l->lasting_pct : l->demand_pct;
}

static double fullness(const struct policy_load *l)
{
    return l->capacity_pct > 0 ? expected(l) / l->capacity_pct : 1;
}

static bool takes_part(const struct place_host *q)
{
    return q->age <= POLICY_FRESH && q->load.packs && !q->load.draining && !q->load.observes &&
           q->load.guests > 0;
}

static int by_capacity(const struct policy_load *a, const struct policy_load *b)
{
    double more = a->capacity_pct - b->capacity_pct;
    return fabs(more) <= ALIKE * fmax(a->capacity_pct, b->capacity_pct) ? 0 : more > 0 ? 1 : -1;
}

/* Does that host stay on rather than this one? The larger one does, then the fuller one, then the
 * one with the larger id. */
static bool stays_rather(const struct policy *p, const struct place_host *q)
{
    double here = fullness(&p->load), there = fullness(&q->load);
    int larger = by_capacity(&q->load, &p->load);
    if (larger)
        return larger > 0;
    return there > here || (there >= here && vi_id_compare(&q->id, &p->self) > 0);
}

static double variance(const struct policy_load *l)
{
    return l->lasting_known ? l->spread_pct * l->spread_pct : policy_usual_variance(l->demand_pct);
}

static int largest_and_fullest(const void *x, const void *y)
{
    const struct bin *a = x, *b = y;
    double more = a->size != b->size ? a->size - b->size
                                     : fullness(&a->peer->load) - fullness(&b->peer->load);
    return more > 0 ? -1 : more < 0 ? 1 : vi_id_compare(&b->peer->id, &a->peer->id);
}

/* Being alike isn't transitive, so hosts are first put into classes of one size. */
static void sort_bins(struct bins *b)
{
    qsort(b->bin, b->n, sizeof b->bin[0], largest_and_fullest);
    for (unsigned i = 1; i < b->n; i++)
        if (b->bin[i].size >= (1 - ALIKE) * b->bin[i - 1].size)
            b->bin[i].size = b->bin[i - 1].size;
    qsort(b->bin, b->n, sizeof b->bin[0], largest_and_fullest);
}

/* What the guests of several hosts need together. */
struct total {
    double pct, variance, kb;
    unsigned hosts, guests;
    double dom0_kb; /* of each host; summaries don't tell it, so this host's figure stands in */
};

static double dom0_kb(const struct policy *p)
{
    double kb = (double)(p->load.charged_kb + p->reclaimable_kb);
    for (unsigned i = 0; i < p->top; i++)
        kb -= p->guests[i].used ? (double)p->guests[i].in.current_kb : 0;
    return fmax(0, kb);
}

static double guests_kb(const struct total *t, const struct policy_load *l)
{
    return fmax(0, (double)l->charged_kb - t->dom0_kb);
}

static void add(struct total *t, const struct policy_load *l)
{
    t->pct += expected(l);
    t->variance += variance(l);
    t->kb += guests_kb(t, l);
    t->guests += l->guests;
    t->hosts++;
}

/* Returns the mean demand that fills a host, with guests that vary like those of `all`. It solves
 * mean + SPREADS × √(mean × variance for each percent) = capacity. */
static double holds(const struct total *all, double capacity)
{
    double half = all->pct > 0 ? SPREADS * sqrt(all->variance / all->pct) / 2 : 0;
    return fmin(FULL * capacity, pow(sqrt(half * half + capacity) - half, 2));
}

/* Counts the hosts that remain. False: they are too few, so this host is needed, too. */
static bool count_remaining(struct bins *b, const struct total *all)
{
    double pct = 0, kb = 0;
    bool enough = false;
    b->spare_guests = all->guests;
    for (b->remain = 0; b->remain < b->n && !enough; b->remain++) {
        const struct policy_load *l = &b->bin[b->remain].peer->load;
        pct += fmax(expected(l), holds(all, served_work_pct(l, INFINITY)));
        kb += guests_kb(all, l) + (double)l->free_kb;
        b->spare_guests -= l->guests;
        enough = pct >= all->pct && kb >= all->kb;
    }
    b->spare_hosts = all->hosts - b->remain;
    return enough;
}

/* Lists the hosts that may get guests, as they are now. There are none if this host remains. */
static void bins_of(struct policy *p, vi_time now, struct bins *b)
{
    struct total all = {.dom0_kb = dom0_kb(p)};
    bool spare, light;
    policy_look(p, now, POLICY_PEERS);
    add(&all, &p->load);
    b->n = 0;
    for (unsigned i = 0; i < p->n_peers; i++) {
        const struct place_host *q = &p->peers[i];
        if (!takes_part(q))
            continue;
        add(&all, &q->load);
        if (stays_rather(p, q))
            b->bin[b->n++] = (struct bin){.peer = q,
                                          .size = q->load.capacity_pct,
                                          .pct = expected(&q->load),
                                          .spread2 = variance(&q->load),
                                          .now_pct = q->load.demand_pct,
                                          .free_kb = q->load.free_kb,
                                          .arrivals = q->load.arrivals};
    }
    sort_bins(b);
    spare = count_remaining(b, &all);
    light = all.hosts - 1 - b->n <= all.hosts / LIGHTEST;
    if (!light && !p->emptying)
        b->n = spare ? b->remain : 0;
}

/* Is there room for the guest? Beyond what the filter asks, the host may not be full on average,
 * and must stay some standard deviations below its capacity. */
static bool fits(struct policy *p, vi_time now, const struct guest_state *g,
                 const struct place_guest *asks, const struct bin *b)
{
    struct place_host q = *b->peer;
    double cap = fmin(served_work_pct(&q.load, INFINITY), place_capacity_pct(&q.load));
    double mean = b->pct + g->lasting_pct;
    if (b->now_pct + asks->pct > cap || mean > FULL * cap ||
        mean + SPREADS * sqrt(b->spread2 + g->lasting_var) > cap)
        return false;

    q.load.free_kb = b->free_kb;
    q.load.arrivals = 0;
    return place_fits(asks, &q) && place_tier(asks, &q) <= PLACE_TIER_USUAL &&
           !policy_would_return(p, now, g, &q.id) && !policy_io_unfit(p, g, &q.load, false);
}

/* Returns the fullest of the largest hosts that have room, or NULL. */
static struct bin *best_fit(struct policy *p, vi_time now, const struct guest_state *g,
                            const struct policy_needs *needs, struct bins *b)
{
    const struct place_guest asks = policy_describe(p, g, needs);

    for (unsigned i = 0; i < b->n; i++)
        if (fits(p, now, g, &asks, &b->bin[i]))
            return &b->bin[i];
    return NULL;
}

/* Returns where the guest goes now, or NULL if it must wait. All spare hosts see the same best fit,
 * so each draws from as many of the best as there are spare hosts. A guest rather waits for a host
 * that remains than goes to another one. */
static struct bin *destination(struct policy *p, vi_time now, const struct guest_state *g,
                               const struct policy_needs *needs, struct bins *b)
{
    const struct place_guest asks = policy_describe(p, g, needs);
    struct bin *drawn = NULL;
    unsigned with_room = 0, ready = 0;
    for (unsigned i = 0; i < b->n && ready < b->spare_hosts && (i < b->remain || !with_room); i++) {
        if (!fits(p, now, g, &asks, &b->bin[i]))
            continue;
        with_room++;
        if (b->bin[i].arrivals < p->cfg.arrivals_max && vi_rng_below(p->rng, ++ready) == 0)
            drawn = &b->bin[i];
    }
    return drawn;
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

/* A guest with a standby copy would leave its disks here, and so keep this host awake. */
static bool stays(struct policy *p, vi_time now, const struct guest_state *g)
{
    return g->awaited || !g->in.running || g->in.has_standby || policy_stays(p, now, g);
}

/* May all guests leave, and would all find room now? */
static bool all_fit(struct policy *p, vi_time now, struct guest_state **guests, unsigned n,
                    struct bins *bins)
{
    for (unsigned i = 0; i < n; i++) {
        struct policy_needs needs;
        struct bin *to;
        if (stays(p, now, guests[i]))
            return false;
        policy_needs_of(guests[i], &needs);
        needs.kb -= p->squeezing ? policy_idle_kb(p, now, guests[i]) : 0;
        to = best_fit(p, now, guests[i], &needs, bins);
        if (!to)
            return false;
        put(to, guests[i], &needs);
    }
    return true;
}

/* A host is expected to be spare for as long again as it has been. */
static bool copies_pay(const struct policy *p, vi_time now, struct guest_state **guests, unsigned n)
{
    double most_s = fmax((double)p->cfg.horizon, (double)(now - p->spare_since)) / VI_SEC;

    for (unsigned i = 0; i < n; i++)
        if (guests[i]->in.disk_kb && payoff_seconds(p, guests[i], NULL) > most_s)
            return false;
    return true;
}

/* Does this host begin to empty itself now? */
static bool begins(struct policy *p, vi_time now, struct guest_state **guests, unsigned n)
{
    struct bins bins;
    if (now < p->pack_again || vi_rng_below(p->rng, CHANCE))
        return false;
    bins_of(p, now, &bins);
    p->squeezing = false;
    bool fit = all_fit(p, now, guests, n, &bins);
    if (!fit && p->reclaimable_kb) {
        p->squeezing = true;
        bins_of(p, now, &bins);
        fit = all_fit(p, now, guests, n, &bins);
    }
    if (!fit || !p->spare_since)
        p->spare_since = fit ? now : 0;
    if (!fit || !copies_pay(p, now, guests, n)) {
        /* A peer that has just started may not know the other hosts yet. */
        p->pack_again = now + (p->forecast_seen < RETRY ? p->forecast_seen : RETRY);
        return false;
    }
    return bins.spare_hosts == 1 || vi_rng_unit(p->rng) * bins.spare_guests < INFLOW * bins.remain;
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
    fx->peer = to->peer->id;
    fx->needs = *needs;
    g->going_to = fx->peer;
    g->in.frozen = true;
    return true;
}

/* A guest's use changes all the time, so a small rest of idle memory doesn't hold it up. */
static bool is_being_squeezed(const struct policy *p, vi_time now, const struct guest_state *g)
{
    uint64_t lean = g->in.target_kb - policy_idle_kb(p, now, g);
    return p->squeezing && !g->stuck && g->in.current_kb > lean + lean / 32 + 2 * STEP_KB;
}

static void go_on(struct policy *p, vi_time now, struct guest_state **guests, unsigned n)
{
    struct bins bins;
    unsigned leaving = 0;
    bins_of(p, now, &bins);
    for (unsigned i = 0; i < n; i++)
        leaving += guests[i]->in.frozen;
    if (leaving || (p->squeezing && policy_releasing_kb(p)))
        p->pack_progress = now;
    for (unsigned i = 0; i < n && leaving < AT_ONCE; i++) {
        struct policy_needs needs;
        struct bin *to;
        if (stays(p, now, guests[i]) || is_being_squeezed(p, now, guests[i]))
            continue;
        policy_needs_of(guests[i], &needs);
        to = destination(p, now, guests[i], &needs, &bins);
        if (!to || !leave(p, now, guests[i], to, &needs))
            continue;
        put(to, guests[i], &needs);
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
    if (!n || p->forecast_seen < p->cfg.forecast_after / EARLIER || p->load.arrivals) {
        p->emptying = false;
        p->spare_since = 0;
        return;
    }
    if (!p->emptying) {
        if (!begins(p, now, guests, n))
            return;
        p->emptying = true;
        p->pack_progress = now;
    }
    go_on(p, now, guests, n);
}
