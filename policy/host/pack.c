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
 * where a shortage is only expected. */
#include <math.h>

#include "policy/host/payoff.h"
#include "policy/place/pack.h"
#include "policy/place/served.h"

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

/* The hosts that may get this host's guests, in the order of place_pack_sort(). */
struct targets {
    struct place_host *host; /* with the guests that were assigned to them */
    unsigned n;
    unsigned remain;       /* the first so many are needed for the guests of all hosts */
    unsigned spare_hosts;  /* all other hosts, including this one */
    unsigned spare_guests; /* the guests on these */
};

static bool takes_part(const struct place_host *q)
{
    return q->age <= POLICY_FRESH && q->load.packs && !q->load.draining && !q->load.observes &&
           q->load.guests > 0;
}

/* Without a forecast, a host is expected to keep its demand, with the usual swings. */
static struct place_host with_forecast(struct place_host q)
{
    if (!q.load.lasting_known) {
        q.load.lasting_known = true;
        q.load.lasting_pct = q.load.demand_pct;
        q.load.spread_pct = sqrt(policy_usual_variance(q.load.demand_pct));
    }
    return q;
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
    t->pct += l->lasting_pct;
    t->variance += l->spread_pct * l->spread_pct;
    t->kb += guests_kb(t, l);
    t->guests += l->guests;
    t->hosts++;
}

/* Returns the mean demand that fills a host, with guests that vary like those of `all`. It solves
 * mean + PLACE_PACK_SPREADS × √(mean × variance for each percent) = capacity. */
static double holds(const struct total *all, double capacity)
{
    double half = all->pct > 0 ? PLACE_PACK_SPREADS * sqrt(all->variance / all->pct) / 2 : 0;
    return fmin(PLACE_PACK_FULL * capacity, pow(sqrt(half * half + capacity) - half, 2));
}

/* Counts the hosts that remain. False: they are too few, so this host is needed, too. */
static bool count_remaining(struct targets *t, const struct total *all)
{
    double pct = 0, kb = 0;
    bool enough = false;
    t->spare_guests = all->guests;
    for (t->remain = 0; t->remain < t->n && !enough; t->remain++) {
        const struct policy_load *l = &t->host[t->remain].load;
        pct += fmax(l->lasting_pct, holds(all, served_work_pct(l, INFINITY)));
        kb += guests_kb(all, l) + (double)l->free_kb;
        t->spare_guests -= l->guests;
        enough = pct >= all->pct && kb >= all->kb;
    }
    t->spare_hosts = all->hosts - t->remain;
    return enough;
}

/* Lists the hosts that may get guests, as they are now. There are none if this host remains. */
static void list_targets(struct policy *p, vi_time now, struct targets *t)
{
    const struct place_host self = with_forecast((struct place_host){p->self, .load = p->load});
    struct total all = {.dom0_kb = dom0_kb(p)};

    policy_look(p, now, POLICY_PEERS);
    add(&all, &self.load);
    *t = (struct targets){.host = p->foreseen};
    for (unsigned i = 0; i < p->n_peers; i++) {
        if (!takes_part(&p->peers[i]))
            continue;

        const struct place_host q = with_forecast(p->peers[i]);
        add(&all, &q.load);
        if (place_pack_prefers(&q, &self))
            t->host[t->n++] = q;
    }
    place_pack_sort(t->host, t->n);

    bool is_spare = count_remaining(t, &all);
    bool is_light = all.hosts - 1 - t->n <= all.hosts / LIGHTEST;
    if (!is_light && !p->emptying)
        t->n = is_spare ? t->remain : 0;
}

static bool fits(struct policy *p, vi_time now, const struct guest_state *g,
                 const struct place_guest *asks, const struct place_host *q)
{
    return place_pack_fits(asks, q) && !policy_would_return(p, now, g, &q->id) &&
           !policy_io_unfit(p, g, &q->load, false);
}

/* Returns the first host that has room, or NULL. */
static struct place_host *best_fit(struct policy *p, vi_time now, const struct guest_state *g,
                                   const struct place_guest *asks, struct targets *t)
{
    for (struct place_host *q = t->host; q < t->host + t->n; q++)
        if (fits(p, now, g, asks, q))
            return q;
    return NULL;
}

/* Returns where the guest goes now, or NULL if it must wait. All spare hosts see the same best fit,
 * so each draws from as many of the best as there are spare hosts. A guest rather waits for a host
 * that remains than goes to another one. */
static struct place_host *destination(struct policy *p, vi_time now, const struct guest_state *g,
                                      const struct place_guest *asks, struct targets *t)
{
    struct place_host *drawn = NULL;
    unsigned with_room = 0, ready = 0;
    for (unsigned i = 0; i < t->n && ready < t->spare_hosts && (i < t->remain || !with_room); i++) {
        if (!fits(p, now, g, asks, &t->host[i]))
            continue;
        with_room++;
        if (t->host[i].load.arrivals < p->cfg.arrivals_max && vi_rng_below(p->rng, ++ready) == 0)
            drawn = &t->host[i];
    }
    return drawn;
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
                    struct targets *targets)
{
    for (unsigned i = 0; i < n; i++) {
        struct policy_needs needs;
        if (stays(p, now, guests[i]))
            return false;
        policy_needs_of(guests[i], &needs);
        needs.kb -= p->squeezing ? policy_idle_kb(p, now, guests[i]) : 0;

        const struct place_guest asks = policy_describe(p, guests[i], &needs);
        struct place_host *to = best_fit(p, now, guests[i], &asks, targets);
        if (!to)
            return false;
        place_add(to, &asks);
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
    struct targets targets;
    if (now < p->pack_again || vi_rng_below(p->rng, CHANCE))
        return false;
    list_targets(p, now, &targets);
    p->squeezing = false;
    bool fit = all_fit(p, now, guests, n, &targets);
    if (!fit && p->reclaimable_kb) {
        p->squeezing = true;
        list_targets(p, now, &targets);
        fit = all_fit(p, now, guests, n, &targets);
    }
    if (!fit || !p->spare_since)
        p->spare_since = fit ? now : 0;
    if (!fit || !copies_pay(p, now, guests, n)) {
        /* A peer that has just started may not know the other hosts yet. */
        p->pack_again = now + (p->forecast_seen < RETRY ? p->forecast_seen : RETRY);
        return false;
    }
    return targets.spare_hosts == 1 ||
           vi_rng_unit(p->rng) * targets.spare_guests < INFLOW * targets.remain;
}

static bool leave(struct policy *p, vi_time now, struct guest_state *g, const struct place_host *to,
                  const struct policy_needs *needs)
{
    struct policy_decision *d = policy_decide(
        p, now, g, POLICY_MOVE, "%s leaves, so that this host can be switched off", g->in.name);
    struct policy_effect *fx;
    if (d) {
        policy_number(d, "needs_mib", (double)needs->kb / 1024);
        policy_number(d, "expected_pct", g->lasting_pct);
        policy_number(d, "expected_there_pct", to->load.lasting_pct);
        policy_say(p, d);
    }
    fx = p->cfg.automatic ? policy_push(p, POLICY_FX_MOVE) : NULL;
    if (!fx)
        return false;
    fx->guest = g->in.uuid;
    fx->domid = g->in.domid;
    fx->peer = to->id;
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
    struct targets targets;
    unsigned leaving = 0;
    list_targets(p, now, &targets);
    for (unsigned i = 0; i < n; i++)
        leaving += guests[i]->in.frozen;
    if (leaving || (p->squeezing && policy_releasing_kb(p)))
        p->pack_progress = now;
    for (unsigned i = 0; i < n && leaving < AT_ONCE; i++) {
        struct policy_needs needs;
        if (stays(p, now, guests[i]) || is_being_squeezed(p, now, guests[i]))
            continue;
        policy_needs_of(guests[i], &needs);

        const struct place_guest asks = policy_describe(p, guests[i], &needs);
        struct place_host *to = destination(p, now, guests[i], &asks, &targets);
        if (!to || !leave(p, now, guests[i], to, &needs))
            continue;
        place_add(to, &asks);
        to->load.arrivals++;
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
