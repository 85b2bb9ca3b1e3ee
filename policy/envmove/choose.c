/* Chooses which environment should leave an overloaded domain. It is credited with what its leaving
 * frees on the hosts that are short, and with room on others that a guest of those can then use. */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "policy/envmove/envmove.h"
#include "policy/place/served.h"

#define ENVS       POLICY_ENVS /* a domain has no more */
#define LEAST_LIFE VI_MIN
#define MOST_LIFE  VI_HOUR
/* An environment stays that would end less than this part of one host's lack of CPU. */
#define LEAST_PART 0.1

struct hosts {
    const struct envmove_seen *of;
    unsigned n;
};

static bool goes(const struct envmove_guest *g)
{
    return g->movable && g->running;
}

/* ---- the environments ---- */

/* Returns n if it isn't among them. */
static unsigned index_of(const struct envmove_choice *all, unsigned n, const struct vi_id *env)
{
    unsigned i = 0;
    while (i < n && !vi_id_equal(&all[i].env, env))
        i++;
    return i;
}

static struct envmove_choice *entry(struct envmove_choice *all, unsigned *n,
                                    const struct vi_id *env)
{
    unsigned known = index_of(all, *n, env);
    if (known < *n)
        return &all[known];
    if (*n == ENVS)
        return NULL;
    all[*n] = (struct envmove_choice){.env = *env, .sharing = 1};
    return &all[(*n)++];
}

static void add(struct envmove_choice *c, const struct envmove_guest *g,
                const struct envmove_seen *h)
{
    struct envmove_load *l = &c->load;

    l->guests += 1 + g->others;
    l->traffic += g->traffic;
    l->memory_kb += g->kb;
    l->size_kb += g->size_kb;
    l->pct += g->pct;
    l->busy_pct += g->busy_pct;
    c->visits |= g->visit.is;
    c->age = g->age > c->age ? g->age : c->age;
    c->speed = served_slower(c->speed, h->load.speed);
    c->sharing = fmin(c->sharing, envmove_sharing_with(h, 0));
}

static unsigned gather(struct envmove_choice *all, struct hosts hosts)
{
    unsigned n = 0;
    for (const struct envmove_seen *h = hosts.of; h < hosts.of + hosts.n; h++)
        for (const struct envmove_guest *g = h->guest; g < h->guest + h->n; g++) {
            struct envmove_choice *c =
                goes(g) || g->traffic_behind > 0 ? entry(all, &n, &g->env) : NULL;
            if (c)
                c->load.traffic_behind += g->traffic_behind;
            if (c && goes(g))
                add(c, g, h);
        }
    return n;
}

/* A job goes at the pace of its slowest guest. */
static double served(const struct envmove_choice *c, struct hosts hosts)
{
    double served_pct = 0, slowest = 1;

    for (const struct envmove_seen *h = hosts.of; h < hosts.of + hosts.n; h++)
        for (const struct envmove_guest *g = h->guest; g < h->guest + h->n; g++)
            if (goes(g) && vi_id_equal(&g->env, &c->env)) {
                served_pct += g->pct * envmove_served(h, g);
                slowest = g->busy_pct > 0 ? fmin(slowest, envmove_served(h, g)) : slowest;
            }
    return c->load.busy_pct > 0 || c->load.pct <= 0 ? slowest : served_pct / c->load.pct;
}

/* Does any host know that this environment may not be moved automatically? */
static bool stays(const struct envmove_seen *h, unsigned n_hosts, const struct vi_id *env)
{
    for (unsigned i = 0; i < n_hosts; i++)
        for (unsigned k = 0; k < h[i].n; k++)
            if (h[i].guest[k].stays && vi_id_equal(&h[i].guest[k].env, env))
                return true;
    return false;
}

/* ---- what its leaving frees ---- */

enum resource { CPU, MEMORY };

static double free_of(const struct envmove_seen *h, enum resource r)
{
    return r == CPU ? h->free_pct : (double)h->free_kb;
}

/* A host that is just full lacks the little that dom0 uses. No move mends that. */
static double lack_of(const struct envmove_seen *h, enum resource r, double freed)
{
    double lack = -free_of(h, r) - freed;

    return lack > (r == CPU ? served_limit_pct(h->load.capacity_pct) - h->load.capacity_pct : 0)
               ? lack
               : 0;
}

static double use_of(const struct envmove_guest *g, enum resource r)
{
    return r == CPU ? g->pct : (double)g->kb;
}

static double freed_on(const struct envmove_seen *h, const struct vi_id *env, enum resource r)
{
    double sum = 0;
    for (const struct envmove_guest *g = h->guest; g < h->guest + h->n; g++)
        sum += goes(g) && vi_id_equal(&g->env, env) ? use_of(g, r) : 0;
    return sum;
}

/* Of the guests that stay on this host, and may migrate; each environment's count as alike. Those
 * that can't end a noticeable part of the lack are left out. */
static double smallest_other(const struct envmove_seen *h, const struct vi_id *env, enum resource r,
                             double lack)
{
    double least = INFINITY;
    for (const struct envmove_guest *g = h->guest; g < h->guest + h->n; g++)
        if (goes(g) && !vi_id_equal(&g->env, env) && use_of(g, r) >= LEAST_PART * lack)
            least = fmin(least, use_of(g, r) / (1 + g->others));
    return least;
}

struct relief {
    double before, after; /* what all hosts lack */
    double least;         /* the smallest lack of a host */
};

/* An environment of this domain doesn't leave for the sake of visitors. */
static double yields_to(const struct envmove_seen *h, const struct envmove_choice *c,
                        enum resource r)
{
    return r == CPU && !c->visits ? envmove_yielding_pct(h) : 0;
}

static struct relief relief_of(struct hosts hosts, const struct envmove_choice *c, enum resource r)
{
    const struct vi_id *env = &c->env;
    struct relief x = {.least = INFINITY};
    double smallest = INFINITY, usable = 0;

    for (const struct envmove_seen *h = hosts.of; h < hosts.of + hosts.n; h++) {
        double yields = yields_to(h, c, r);
        double lack = lack_of(h, r, yields), left = lack_of(h, r, yields + freed_on(h, env, r));

        if (lack <= 0)
            continue;
        x.before += lack;
        x.after += left;
        x.least = fmin(x.least, lack);
        if (left > 0)
            smallest = fmin(smallest, smallest_other(h, env, r, left));
    }
    for (const struct envmove_seen *h = hosts.of; h < hosts.of + hosts.n; h++) {
        double freed = freed_on(h, env, r), room = free_of(h, r) + freed;

        if (room >= SERVED_ENOUGH * smallest)
            usable += free_of(h, r) < smallest ? room : freed;
    }
    x.after = fmax(0, x.after - usable);
    return x;
}

/* Missing memory slows a guest down as much as the same missing part of an average host's CPU. */
static double memory_gain(struct hosts hosts, struct relief kb)
{
    double total_kb = 0;
    for (const struct envmove_seen *h = hosts.of; h < hosts.of + hosts.n; h++)
        total_kb += (double)h->load.total_kb;
    return total_kb > 0 ? (kb.before - kb.after) / total_kb * hosts.n : 0;
}

/* Guests that don't compute together gain one by one, as they arrive. */
static double gaining_s(const struct envmove_config *cfg, const struct envmove_load *l,
                        double copy_s)
{
    double horizon_s = (double)cfg->horizon / VI_SEC;

    if (copy_s > horizon_s)
        return 0; /* the shortage would be over before the copy */
    return horizon_s - (l->busy_pct > 0 ? copy_s : 0);
}

static double yielding_without(const struct envmove_seen *h, const struct vi_id *env)
{
    double sum = 0;

    for (const struct envmove_guest *g = h->guest; g < h->guest + h->n; g++)
        sum += goes(g) && vi_id_equal(&g->env, env) ? 0 : g->visit.yielding_pct;
    return sum;
}

/* How much faster all jobs go together if that environment leaves, and gets all that it wants. */
static double jobs_sped_up(const struct envmove_choice *all, unsigned n, const struct vi_id *env,
                           struct hosts hosts)
{
    double after[ENVS], sum = 0;

    for (unsigned i = 0; i < n; i++)
        after[i] = 1;
    for (const struct envmove_seen *h = hosts.of; h < hosts.of + hosts.n; h++) {
        double left_pct = h->load.capacity_pct - h->free_pct - freed_on(h, env, CPU);
        double yielding_pct = yielding_without(h, env);
        double own = served_part(h->load.capacity_pct, left_pct - yielding_pct);
        double visitors = served_leftover(h->load.capacity_pct, left_pct, yielding_pct, 0);

        for (const struct envmove_guest *g = h->guest; g < h->guest + h->n; g++) {
            double part = g->visit.is ? fmax(visitors, envmove_served(h, g)) : own;
            unsigned i =
                g->busy_pct > 0 && !vi_id_equal(&g->env, env) ? index_of(all, n, &g->env) : n;
            if (i < n)
                after[i] = fmin(after[i], part);
        }
    }
    for (unsigned i = 0; i < n; i++)
        sum += all[i].load.busy_pct > 0 ? after[i] - all[i].load.served : 0;
    return sum;
}

static void judge(struct envmove_choice *c, const struct envmove_config *cfg, struct hosts hosts)
{
    struct relief pct = relief_of(hosts, c, CPU), kb = relief_of(hosts, c, MEMORY);
    double freed_pct = pct.before - pct.after;

    c->solves = pct.after < 1 && kb.after < 1;
    if (freed_pct < LEAST_PART * pct.least)
        freed_pct = 0;
    c->relief = freed_pct / 100 + memory_gain(hosts, kb);
    c->horizon = cfg->horizon;
}

static struct envmove_config over_link(const struct envmove_config *cfg,
                                       const struct envmove_choice *c, double kb_s)
{
    struct envmove_config over = *cfg;

    over.bandwidth_kbps = kb_s;
    over.horizon = c->horizon;
    return over;
}

/* What would cross the link afterwards is at most the traffic of either side. The guests wait for
 * it, for that part of the time in which it fills the link. */
static void weigh(struct envmove_choice *c, const struct envmove_config *cfg)
{
    const struct envmove_load *l = &c->load;
    struct envmove_price price = envmove_price(cfg, l);
    double filled = fmin(l->traffic, l->traffic_behind) / cfg->bandwidth_kbps;

    c->cost_s = price.cost_s + filled * (l->pct + 5 * l->guests) / 100 * (double)cfg->horizon / 1e6;
    c->gain_s = filled >= 1 ? 0 : c->relief * gaining_s(cfg, l, price.copy_s);
}

bool envmove_pays(const struct envmove_config *cfg, const struct envmove_choice *c, double kb_s)
{
    const struct envmove_config over = over_link(cfg, c, kb_s);
    struct envmove_choice there = *c;

    weigh(&there, &over);
    return there.gain_s > there.cost_s;
}

/* ---- the choice ---- */

/* What a move costs for each second in which it is expected to be useful. What has run for long is
 * expected to run on for as long again (Harchol-Balter and Downey, "Exploiting process lifetime
 * distributions for dynamic load balancing", 1997, §3). */
static double price(const struct envmove_choice *c)
{
    vi_time life = c->age > LEAST_LIFE ? c->age : LEAST_LIFE;
    return c->cost_s / (double)(life < MOST_LIFE ? life : MOST_LIFE);
}

struct ranked {
    const struct envmove_choice *is;
    double sooner_s; /* by which all jobs together would end */
};

/* Each job counts alike, whatever its size. */
static double sooner_s(const struct envmove_choice *all, unsigned n, const struct envmove_choice *c,
                       const struct envmove_config *cfg, struct hosts hosts)
{
    double seconds = gaining_s(cfg, &c->load, envmove_price(cfg, &c->load).copy_s);
    double lost_s = c->load.busy_pct > 0 ? c->cost_s / (c->load.pct / 100) : 0;

    return jobs_sped_up(all, n, &c->env, hosts) * seconds - lost_s;
}

static int greater_first(double a, double b)
{
    return (a < b) - (a > b);
}

static int better(const void *x, const void *y)
{
    const struct ranked *p = x, *q = y;
    const struct envmove_choice *a = p->is, *b = q->is;
    int order = (b->gain_s > b->cost_s) - (a->gain_s > a->cost_s);

    if (!order)
        order = b->visits - a->visits;
    if (!order)
        order = b->solves - a->solves;
    if (!order && a->solves)
        order = greater_first(price(b), price(a));
    if (!order && !a->solves)
        order = greater_first(p->sooner_s, q->sooner_s);
    if (!order && !a->solves)
        order = greater_first(a->gain_s - a->cost_s, b->gain_s - b->cost_s);
    return order ? order : vi_id_compare(&a->env, &b->env);
}

unsigned envmove_choose(const struct envmove_config *cfg, const struct envmove_seen *hosts,
                        unsigned n_hosts, bool (*may)(void *arg, const struct vi_id *env),
                        void *arg, struct envmove_choice *out, unsigned most)
{
    struct envmove_choice all[ENVS];
    struct ranked paying[ENVS];
    struct hosts seen = {hosts, n_hosts};
    unsigned n = gather(all, seen), kept = 0;

    for (unsigned i = 0; i < n; i++)
        all[i].load.served = served(&all[i], seen);
    for (struct envmove_choice *c = all; c < all + n; c++) {
        judge(c, cfg, seen);

        const struct envmove_config over =
            over_link(cfg, c, envmove_best_link(&cfg->hooks, &c->env, cfg->bandwidth_kbps));
        weigh(c, &over);
        bool may_pay = c->gain_s > c->cost_s ||
                       (cfg->hooks.measure && envmove_pays(cfg, c, ENVMOVE_FAST_LINK));
        if (c->load.guests && c->load.guests <= ENVMOVE_GUESTS && may_pay &&
            !stays(hosts, n_hosts, &c->env) && may(arg, &c->env))
            paying[kept++] = (struct ranked){c, sooner_s(all, n, c, &over, seen)};
    }

    qsort(paying, kept, sizeof paying[0], better);
    kept = kept < most ? kept : most;
    for (unsigned i = 0; i < kept; i++)
        out[i] = *paying[i].is;
    return kept;
}
