/* Computes how much CPU each guest is allocated (its entitlement), and sets the scheduler's
 * weights. */
#include <math.h>
#include <string.h>

#include "policy/host/internal.h"
#include "policy/host/job/capacity.h"
#include "policy/place/served.h"
#include "policy/host/shares.h"
#include "policy/host/visitors.h"

#define WEIGHT_MOST  65535.0
#define LEAST_PCT    5.0
#define USUAL_SHARES 100
/* Weights divide what is contended, so even on a host of one CPU this gives dom0 most of it. */
#define MIGRATION_CLAIM_PCT 800.0
#define WEIGHT_STEP         0.05 /* a weight is only changed if it differs by more than this part */

static double recent_peak(const struct guest_state *g)
{
    double most = 0;
    for (unsigned i = 0; i < g->n_recent; i++)
        most = fmax(most, g->recent_pct[i]);
    return most;
}

/* Returns what a guest should be allocated. It stays while utilisation is in range, and is doubled
 * above it. It only shrinks if the latest peak is also below the range, and then according to that
 * peak. Otherwise a small load that comes and goes would make the entitlement go up and down. */
static double desired(const struct policy *p, const struct guest_state *g)
{
    double most = 100.0 * g->in.vcpus, mid = (p->cfg.range_low + p->cfg.range_high) / 2;
    double e = g->entitlement;
    if (!g->measured)
        e = e > 0 ? e : most;
    else if (e <= 0 || policy_k_of_n(p, g->cpu_above))
        e = fmax(2 * e, g->demand_pct / mid);
    else if (policy_k_of_n(p, g->cpu_below) && recent_peak(g) < p->cfg.range_low * e)
        e = recent_peak(g) / mid;
    return fmin(most, fmax(LEAST_PCT, e));
}

/* ---- who takes part ---- */

struct division {
    struct shares s;
    struct guest_state *of[POLICY_GUESTS];
    double more[POLICY_GUESTS]; /* than its share, to be in its range */
};

/* Guests that this domain's operators have started in another domain's environment count as an
 * environment of their own, whose shares that domain can't raise. */
static struct share_env *env_of(const struct policy *p, struct shares *s,
                                const struct guest_state *g)
{
    struct share_env *e = s->env;
    for (; e < s->env + s->n_envs; e++)
        if (vi_id_equal(&e->is.id, &g->in.env) && e->visits == g->is_visitor)
            return e;

    const struct policy_env *known = policy_env_of(p, g);
    s->n_envs++;
    *e = (struct share_env){.is = {.id = g->in.env, .shares = USUAL_SHARES},
                            .visits = g->is_visitor};
    if (known)
        e->is = *known;
    if (e->is.foreign && !e->visits)
        e->is.shares = USUAL_SHARES;
    return e;
}

/* Finds the environments of the running visitors, or of all other running guests. Returns the
 * number of these guests. */
static unsigned list_envs(const struct policy *p, struct shares *s, bool visitors,
                          struct share_env **its)
{
    unsigned n = 0;

    for (unsigned i = 0; i < p->top; i++) {
        const struct guest_state *g = &p->guests[i];
        if (!g->used || !g->in.running || g->is_visitor != visitors)
            continue;
        its[i] = env_of(p, s, g);
        its[i]->n++;
        n++;
    }
    return n;
}

static void list_guests(struct policy *p, struct division *v)
{
    struct share_env *its[POLICY_GUESTS] = {NULL};
    struct shares *s = &v->s;
    unsigned top = p->top;

    s->n = s->n_envs = 0;
    s->foreign_part = p->cfg.foreign_part;
    s->visitors = list_envs(p, s, true, its);
    s->visiting = s->n_envs;
    (void)list_envs(p, s, false, its);
    for (unsigned k = 0; k < s->n_envs; k++)
        s->env[k].first = s->n += s->env[k].n;
    s->managed = s->n;

    for (unsigned i = top; i-- > 0;) {
        struct guest_state *g = &p->guests[i];
        if (!its[i])
            continue;
        unsigned at = --its[i]->first;
        v->of[at] = g;
        s->want[at] = fmin(g->demand_pct, 100.0 * g->in.vcpus);
        s->weight[at] =
            fmin(fmax(1, g->in.own_weight), its[i]->visits ? SHARES_USUAL_WEIGHT : WEIGHT_MOST);
        s->vcpus[at] = shares_busy_vcpus(fmax(g->runnable_pct, s->want[at]));
    }
}

static void add_unmanaged(struct shares *s, const struct policy_snapshot *from)
{
    for (unsigned i = 0; i < from->n_unmanaged && s->n < POLICY_GUESTS; i++, s->n++) {
        const struct policy_unmanaged *u = &from->unmanaged[i];
        s->want[s->n] = policy_capped(u->runnable_pct, u->cap);
        s->weight[s->n] = fmax(1, u->weight);
        s->vcpus[s->n] = shares_busy_vcpus(u->runnable_pct);
    }
}

/* ---- entitlements ---- */

/* A guest is entitled to its share of what is wanted. What nobody wants brings guests into their
 * range. */
static void entitle(struct policy *p, struct division *v)
{
    double *more = v->more, gets[POLICY_GUESTS], left = policy_capacity(p);
    struct shares *s = &v->s;

    shares_divide(s, left);
    for (unsigned i = 0; i < s->n; i++)
        left -= s->got[i];
    for (unsigned i = 0; i < s->managed; i++)
        more[i] = fmax(0, desired(p, v->of[i]) - s->got[i]);
    policy_divide(left, s->managed, more, s->weight, gets);

    p->load.entitled_pct = 0;
    for (unsigned i = 0; i < s->managed; i++) {
        struct guest_state *g = v->of[i];
        if (fabs(s->got[i] + gets[i] - g->entitlement) > 1)
            g->cpu_above = g->cpu_below = 0; /* they belong to another entitlement */
        g->entitlement = s->got[i] + gets[i];
        p->load.entitled_pct += g->entitlement;
    }
}

/* ---- weights ---- */

static void ask_for_weight(struct policy *p, const struct guest_state *g, uint32_t weight)
{
    struct policy_effect *fx = policy_push(p, POLICY_FX_SCHED);
    if (!fx)
        return;
    fx->weight = weight;
    if (g) {
        fx->guest = g->in.uuid;
        fx->domid = g->in.domid;
    }
}

static bool is_worth_it(uint32_t has, uint32_t weight, uint32_t own)
{
    return weight == own ? has != own : fabs((double)weight - has) > has * WEIGHT_STEP;
}

static void set_weight(struct policy *p, vi_time now, struct guest_state *g, uint32_t w,
                       uint32_t shares)
{
    struct policy_decision *d =
        w == g->in.own_weight
            ? policy_decide(p, now, g, POLICY_WEIGHT, "%s: CPU weight %u → %u, as configured",
                            g->in.name, g->in.weight, w)
            : policy_decide(
                  p, now, g, POLICY_WEIGHT,
                  "%s: CPU weight %u → %u, entitled to %.0f %% of a CPU (wants %.0f %%)%s",
                  g->in.name, g->in.weight, w, g->entitlement, g->demand_pct,
                  w < g->in.weight ? "; it can still use all idle CPU time" : "");
    if (d) {
        policy_number(d, "weight_before", g->in.weight);
        policy_number(d, "weight", w);
        policy_number(d, "configured_weight", g->in.own_weight);
        policy_number(d, "entitlement_pct", g->entitlement);
        policy_number(d, "demand_pct", g->demand_pct);
        policy_number(d, "used_pct", g->used_pct);
        policy_number(d, "shares", shares);
        policy_say(p, d);
    }
    if (policy_acts(p))
        ask_for_weight(p, g, w);
}

/* All weights of an environment keep their ratios, so none may reach Xen's limits alone. That
 * doesn't hold for visitors, or one guest of weight 1 would keep the others' weights up. Returns
 * the highest. */
static double bound_factor(const struct shares *s, struct share_env *e)
{
    double most = 1, least = WEIGHT_MOST;
    for (unsigned i = e->first; i < e->first + e->n; i++) {
        most = fmax(most, s->weight[i]);
        least = fmin(least, s->weight[i]);
    }
    e->factor = fmin(fmax(e->factor, e->visits ? 0 : 1 / least), WEIGHT_MOST / most);
    return most * e->factor;
}

/* Xen's least weight is 1. If the visitors get too much even with that, all managed guests' weights
 * rise together, but only as far as the unmanaged ones still get what they want. Returns the
 * factor. */
static double make_room_below(const struct shares *s, double capacity_pct)
{
    double least_claim_pct = 0, most = INFINITY;

    for (unsigned i = 0; i < s->visitors; i++)
        least_claim_pct += s->contended_rate * s->vcpus[i];
    for (unsigned i = s->managed; i < s->n; i++) {
        double claim_pct = s->contended_rate * s->weight[i] * s->vcpus[i];
        most = fmin(most, claim_pct / fmax(s->want[i], LEAST_PCT));
    }

    double needed = least_claim_pct / (SERVED_VISITORS * fmax(capacity_pct, LEAST_PCT));
    return fmax(1, fmin(ceil(needed), floor(most)));
}

static void weigh_guests(struct policy *p, vi_time now, struct division *v)
{
    unsigned from = p->next_weight, changes = 0;
    for (unsigned k = 0; k < v->s.managed && changes < CHANGES; k++) {
        unsigned i = (from + k) % v->s.managed;
        struct guest_state *g = v->of[i];
        const struct share_env *e = v->s.env;
        while (i >= e->first + e->n)
            e++;

        bool restores = policy_undoes(p) && !e->visits && g->in.weight != g->in.own_weight;
        double divided = fmax(1, v->s.weight[i] * e->factor);
        uint32_t w = restores ? g->in.own_weight : (uint32_t)lround(divided);

        /* Visitors give way in every mode, and on a paused host. Or their home could start one with
         * any weight then. */
        p->undoing = restores || e->visits;
        if (g->in.frozen || !is_worth_it(g->in.weight, w, g->in.own_weight))
            continue;
        set_weight(p, now, g, w, e->is.shares);
        if (++changes == CHANGES)
            p->next_weight = i + 1;
    }
    p->undoing = false;
}

/* What each vCPU of dom0 may claim. A migration ends sooner the more it gets, and the guests wait
 * for that end. */
static double dom0_claim_pct(const struct policy *p)
{
    return p->dom0.migrating ? MIGRATION_CLAIM_PCT
                             : fmin(100, fmax(p->cfg.dom0_pct, CAPACITY_DOM0_UPKEEP));
}

/* While CPU is short, no managed guest's vCPU comes before one of dom0, and that gets its claim. */
static void weigh_dom0(struct policy *p, const struct policy_snapshot *s, double rate,
                       double heaviest)
{
    double w = s->dom0_own_weight;
    if (!s->dom0_own_weight || p->load.paused)
        return;

    if (p->cfg.automatic && rate > 0)
        w = fmin(WEIGHT_MOST, fmax(fmax(w, heaviest), dom0_claim_pct(p) / rate));
    if (is_worth_it(s->dom0_weight, (uint32_t)lround(w), s->dom0_own_weight))
        ask_for_weight(p, NULL, (uint32_t)lround(w));
}

/* A visitor's idle vCPUs may wake at any time, and each would have its whole weight. Where more was
 * promised to its domain, counting them would withhold a part of that. */
static void expect_visitors_to_wake(struct division *v)
{
    for (const struct share_env *e = v->s.env; e < v->s.env + v->s.visiting; e++)
        for (unsigned i = e->first; e->is.home_part <= 0 && i < e->first + e->n; i++)
            v->s.vcpus[i] = fmax(v->s.vcpus[i], v->of[i]->in.vcpus);
}

/* Weights go by recent peaks, so that a load that comes and goes doesn't change them each time. */
static void weigh(struct policy *p, vi_time now, struct division *v,
                  const struct policy_snapshot *from)
{
    struct shares *s = &v->s;
    double heaviest = 0;

    for (unsigned i = 0; i < s->managed; i++) {
        s->want[i] = fmax(s->want[i], recent_peak(v->of[i]));
        s->vcpus[i] = fmax(s->vcpus[i], shares_busy_vcpus(s->want[i]));
    }
    expect_visitors_to_wake(v);
    shares_divide(s, policy_capacity(p));

    double raise = p->cfg.automatic && s->visitors ? make_room_below(s, policy_capacity(p)) : 1;
    for (unsigned k = 0; k < s->n_envs; k++) {
        s->env[k].factor *= raise;
        heaviest = fmax(heaviest, bound_factor(s, &s->env[k]));
    }

    weigh_dom0(p, from, raise > 1 ? s->contended_rate / raise : s->rate, heaviest);
    weigh_guests(p, now, v);
}

void policy_plan_cpu(struct policy *p, vi_time now, const struct policy_snapshot *s)
{
    struct division v;

    list_guests(p, &v);
    shares_divide(&v.s, capacity_obtainable(p) - p->unmanaged_pct);
    p->load.demand_pct = p->level_pct = p->unmanaged_pct;
    p->load.yielding_pct = 0;
    for (unsigned i = 0; i < v.s.managed; i++) {
        struct guest_state *g = v.of[i];
        g->short_cpu = g->measured && v.s.got[i] < g->demand_pct * SERVED_ENOUGH;
        g->lacking = 1 - served_part(v.s.got[i], g->demand_pct);
        g->promised_pct = g->is_visitor ? v.s.promised[i] : 0;
        p->load.demand_pct += g->demand_pct;
        p->load.yielding_pct += visitors_yielding_pct(g);
        p->level_pct += policy_level(g->demand_pct, p->cfg.range_high);
    }

    add_unmanaged(&v.s, s);
    entitle(p, &v);
    if (!s->at || s->at != p->weighed_by) /* else the last changes can't show yet */
        weigh(p, now, &v, s);
    p->weighed_by = s->at;
}
