/* Gives memory to the guests that have the agent, as soon as a report asks for it, and keeps the
 * headroom for that. need.c tells what they need, and lend.c reclaims it. */
#include "policy/host/internal.h"

/* In the order in which they are served. */
enum claim {
    LENT,     /* what it needs again of its own */
    DANGER,   /* what its programs can't do without */
    PROGRAMS, /* to the top of its range */
    AHEAD,    /* to the middle */
    CACHE,
    CLAIMS
};

struct claimant {
    struct guest_state *g;
    uint32_t priority;
    uint64_t claim[CLAIMS], gets; /* sizes */
};

struct claimants {
    unsigned n;
    struct claimant at[POLICY_GUESTS];
};

/* One that waits may outgrow its lease, so it gets more only in danger. */
static bool may_grow(const struct guest_state *g, vi_time now)
{
    return g->used && g->in.running && policy_has_agent(g) && !g->stuck &&
           (!g->in.frozen || (g->in.waits && policy_bare_kb(g, now) > g->in.target_kb));
}

/* Without evidence it claims no more than its own memory. */
static void claim_for_programs(const struct policy *p, vi_time now, struct claimant *c)
{
    const struct guest_state *g = c->g;
    double middle = (p->cfg.range_low + p->cfg.range_high) / 2;
    uint64_t bare = policy_bare_kb(g, now);
    uint64_t in_range = vi_greater(bare, policy_need_kb(g, now, p->cfg.range_high));
    uint64_t most = g->in.own_kb;

    if (evidence_of_rise(p, now, g))
        most = g->in.max_kb;
    else if (evidence_of_danger(p, now, g))
        most = vi_greater(most, policy_safe_size(policy_need_kb(g, now, 1)));
    if (vi_lesser(in_range, most) <= g->in.target_kb + STEP_KB)
        return;

    most = vi_lesser(most, g->in.max_kb);
    c->claim[DANGER] = vi_lesser(bare, most);
    c->claim[PROGRAMS] = vi_lesser(in_range, most);
    c->claim[AHEAD] = vi_lesser(vi_greater(in_range, policy_need_kb(g, now, middle)), most);
}

static struct claimant claims_of(const struct policy *p, vi_time now, struct guest_state *g)
{
    struct claimant c = {.g = g, .priority = policy_priority_of(p, g)};

    claim_for_programs(p, now, &c);
    c.claim[CACHE] = vi_lesser(g->need.cache_to_kb, g->in.max_kb);
    if (p->load.draining && g->in.movable) /* it would only be harder to place */
        c.claim[CACHE] = vi_lesser(c.claim[CACHE], g->in.own_kb);

    uint64_t needs = vi_greater(c.claim[PROGRAMS], c.claim[CACHE]);
    c.claim[LENT] = vi_lesser(needs, g->in.own_kb);
    /* What its balloon hasn't given up yet costs nothing. */
    uint64_t vital = borrowed_is_needless(g, policy_need_kb(g, now, 1)) ? 0 : c.claim[DANGER];
    c.gets =
        vi_greater(g->in.target_kb, vi_lesser(vi_greater(c.claim[LENT], vital), g->in.current_kb));
    return c;
}

static uint64_t unmet(const struct claimants *all, enum claim claim)
{
    uint64_t kb = 0;
    for (const struct claimant *c = all->at; c < all->at + all->n; c++)
        kb += vi_excess(c->claim[claim], c->gets);
    return kb;
}

/* ---- dividing ---- */

/* Environments count by their shares, however many guests want something, and however much. */
static void divide_by_shares(const struct policy *p, const struct claimants *all, double kb,
                             const double *want, double *out)
{
    unsigned env[POLICY_GUESTS] = {0}, guests[POLICY_ENVS + 1] = {0};
    double shares[POLICY_GUESTS] = {0};

    for (unsigned i = 0; i < all->n; i++) {
        while (env[i] < p->n_envs && !vi_id_equal(&p->envs[env[i]].id, &all->at[i].g->in.env))
            env[i]++;
        guests[env[i]] += want[i] > 0;
    }
    for (unsigned i = 0; i < all->n; i++)
        if (want[i] > 0)
            shares[i] = (env[i] < p->n_envs ? p->envs[env[i]].shares : 1.0) / guests[env[i]];
    policy_divide(kb, all->n, want, shares, out);
}

/* Visitors divide what this domain's own guests leave. */
static void divide(const struct policy *p, const struct claimants *all, double kb,
                   const double *want, double *out)
{
    double own[POLICY_GUESTS] = {0}, visitors[POLICY_GUESTS] = {0}, visitors_get[POLICY_GUESTS];

    for (unsigned i = 0; i < all->n; i++)
        (all->at[i].g->is_visitor ? visitors : own)[i] = want[i];
    divide_by_shares(p, all, kb, own, out);

    for (unsigned i = 0; i < all->n; i++)
        kb -= out[i];
    divide_by_shares(p, all, kb, visitors, visitors_get);
    for (unsigned i = 0; i < all->n; i++)
        out[i] += visitors_get[i];
}

/* Divides `left` among the guests of at least this priority. What they have borrowed already counts
 * as a part of it. Returns the rest. */
static uint64_t serve_equals(const struct policy *p, struct claimants *all, enum claim claim,
                             uint32_t priority, uint64_t left)
{
    double want[POLICY_GUESTS] = {0}, out[POLICY_GUESTS], pool = (double)left, sum = 0;

    for (unsigned i = 0; i < all->n; i++) {
        const struct claimant *c = &all->at[i];
        uint64_t base = vi_lesser(c->gets, c->g->in.own_kb);
        if (c->priority >= priority && c->claim[claim] > c->gets) {
            want[i] = (double)(c->claim[claim] - base);
            pool += (double)(c->gets - base);
        }
    }
    divide(p, all, pool, want, out);

    for (unsigned i = 0; i < all->n; i++) {
        out[i] = (double)vi_excess((uint64_t)out[i],
                                   vi_excess(all->at[i].gets, all->at[i].g->in.own_kb));
        sum += out[i];
    }
    double part = sum > (double)left ? (double)left / sum : 1;
    for (unsigned i = 0; i < all->n; i++) {
        uint64_t more = vi_lesser((uint64_t)(out[i] * part), left);
        all->at[i].gets += more;
        left -= more;
    }
    return left;
}

static uint64_t serve(const struct policy *p, struct claimants *all, enum claim claim,
                      uint64_t left)
{
    for (int64_t above = INT64_MAX;;) {
        int64_t priority = -1;
        for (const struct claimant *c = all->at; c < all->at + all->n; c++)
            if (c->claim[claim] > c->gets && c->priority < above && c->priority > priority)
                priority = c->priority;
        if (priority < 0)
            return left;

        left = serve_equals(p, all, claim, (uint32_t)priority, left);
        above = priority;
    }
}

/* Divides all that is borrowed anew. Returns what guests lack of their shares. */
static uint64_t find_shares(const struct policy *p, vi_time now, const struct claimants *all)
{
    double want[POLICY_GUESTS] = {0}, out[POLICY_GUESTS], pool = -(double)unmet(all, LENT);
    uint64_t lack = 0;
    uint32_t priority = unmet(all, LENT) || unmet(all, DANGER) ? UINT32_MAX : 0;

    for (unsigned i = 0; i < all->n; i++) {
        const struct claimant *c = &all->at[i];
        uint64_t keeps = c->g->need.caches || now < c->g->need.spared_until
                             ? c->gets
                             : policy_need_kb(c->g, now, p->cfg.range_high);
        uint64_t needs = vi_greater(c->claim[PROGRAMS], c->claim[CACHE]);
        want[i] = (double)vi_excess(vi_greater(vi_lesser(keeps, c->gets), needs), c->g->in.own_kb);
        pool += (double)vi_excess(c->gets, c->g->in.own_kb);
    }
    divide(p, all, pool, want, out);

    for (unsigned i = 0; i < all->n; i++) {
        const struct claimant *c = &all->at[i];
        c->g->need.share_kb = c->g->in.own_kb + (uint64_t)out[i];
        lack += vi_excess(vi_lesser(c->claim[CACHE], c->g->need.share_kb), c->gets + STEP_KB);
        if (c->g->need.share_kb > c->gets + STEP_KB && c->priority > priority)
            priority = c->priority;
    }

    /* A guest of a higher priority than all who lack would get it back at once. */
    for (const struct claimant *c = all->at; c < all->at + all->n; c++)
        if (c->priority > priority)
            c->g->need.share_kb = c->gets;
    return lack;
}

/* ---- growing ---- */

static void grant(struct policy *p, vi_time now, const struct claimant *c)
{
    struct guest_state *g = c->g;
    uint64_t had = g->in.target_kb;

    g->need.lacks_kb = vi_excess(vi_greater(c->claim[PROGRAMS], c->claim[CACHE]), c->gets);
    if (c->gets < g->in.target_kb + STEP_KB)
        return;

    policy_set_target(p, now, g, c->gets,
                      c->claim[PROGRAMS] ? "" : "; its working set doesn't fit");
    if (g->in.target_kb != c->gets)
        return;
    g->grown_at = now;
    g->short_kb = 0;
    if (c->claim[PROGRAMS])
        g->need.burst_at = now;
    if (c->claim[CACHE] > had && c->gets > g->in.own_kb)
        trial_note_growth(now, g, had);
}

/* `debt`: what the host has promised beyond its free memory. */
static void reclaim_for(struct policy *p, vi_time now, const struct claimants *all, int64_t debt,
                        bool full)
{
    int64_t lack = (int64_t)find_shares(p, now, all), danger = (int64_t)unmet(all, DANGER);

    if (unmet(all, PROGRAMS) >= STEP_KB) {
        p->awaits_memory = true; /* so a refused target is soon asked for again */
        policy_reclaim_for_burst(p, now, danger ? danger + debt : 0,
                                 (int64_t)unmet(all, AHEAD) + debt);
        p->awaits_memory = policy_releasing_kb(p) > 0;
    }
    if (full && lack)
        policy_reclaim_shares(p, now, (int64_t)unmet(all, LENT), lack);
}

void policy_grow_agents(struct policy *p, vi_time now, int64_t left, uint64_t others, bool full)
{
    struct claimants all;
    uint64_t kb = left > 0 ? (uint64_t)left : 0, doubling = 0;

    all.n = 0;
    for (struct guest_state *g = p->guests; g < p->guests + p->top; g++) {
        g->need.lacks_kb = 0;
        if (!may_grow(g, now))
            continue;
        all.at[all.n++] = claims_of(p, now, g);
        doubling += vi_lesser(g->in.target_kb, vi_excess(g->in.max_kb, g->in.target_kb));
    }
    p->headroom.wanted_kb = p->cfg.automatic ? vi_lesser(doubling, p->load.total_kb / CUSHION) : 0;
    p->awaits_memory = false;
    if (!all.n)
        return;

    kb = serve(p, &all, LENT, kb);
    uint64_t kept = failover_kept_kb(p, now);
    int64_t debt = (left < 0 ? -left : 0) + (int64_t)vi_excess(kept, kb);

    kb = vi_excess(kb, kept);
    for (enum claim claim = DANGER; claim <= PROGRAMS; claim++)
        kb = serve(p, &all, claim, kb);
    kb = serve(p, &all, AHEAD, vi_excess(kb, others));
    (void)serve(p, &all, CACHE, vi_excess(kb, p->headroom.wanted_kb));
    for (unsigned i = 0; i < all.n; i++)
        grant(p, now, &all.at[i]);

    reclaim_for(p, now, &all, debt, full);
}

static uint64_t for_bursts(const struct policy *p, vi_time now)
{
    uint64_t kb = (uint64_t)policy_releasing_kb(p);
    for (unsigned i = 0; i < p->top; i++)
        kb += policy_burst_kb(p, now, &p->guests[i]);
    return kb;
}

static bool is_rising(const struct guest_state *g, vi_time now)
{
    return policy_need_kb(g, now, 1) > g->used_kb + STEP_KB;
}

/* A guest can't grow while it migrates, so it stays if it runs out and `more` would help. */
static void keep_here(struct policy *p, vi_time now, const struct guest_state *g, int64_t more)
{
    uint64_t lacks = vi_excess(vi_lesser(policy_need_kb(g, now, p->cfg.range_high), g->in.max_kb),
                               g->in.target_kb);
    bool runs_out = policy_bare_kb(g, now) > g->in.target_kb && g->in.pressure.rise_kb &&
                    evidence_of_need(p, now, g);
    struct policy_effect *fx = runs_out && lacks > 4 * STEP_KB && more >= (int64_t)lacks
                                   ? policy_push(p, POLICY_FX_STAY)
                                   : NULL;

    if (fx)
        fx->guest = g->in.uuid;
}

/* An order or a drain gives way only for a lender. */
static bool migration_gives_way(const struct guest_state *g)
{
    return g->in.target_kb + 2 * STEP_KB < g->in.own_kb || !vi_id_is_zero(&g->going_to);
}

/* The size that it may expect if the host can find `more` for it. The agent also allows one large
 * allocation by it, so it is the maximum even if there is less. */
static uint64_t offer_for(struct policy *p, vi_time now, const struct guest_state *g, int64_t more)
{
    if (!p->cfg.automatic || g->stuck)
        return 0;

    int64_t to_borrow = more - (int64_t)p->failovers.kb;
    bool has_lent = g->in.target_kb + STEP_KB < g->in.own_kb;
    if (g->in.frozen)
        keep_here(p, now, g, has_lent ? more : to_borrow);
    if (g->in.frozen && !migration_gives_way(g) && !g->in.waits)
        return vi_lesser(g->in.target_kb, g->in.current_kb);
    if (to_borrow > 4 * STEP_KB)
        return g->in.max_kb;
    return has_lent && more > 4 * STEP_KB ? vi_lesser(g->in.own_kb, g->in.max_kb) : g->in.target_kb;
}

/* A limit promises nothing. It only keeps an agent from holding its programs back in vain. */
void policy_tell_limits(struct policy *p, vi_time now, int64_t left, bool full)
{
    int64_t all = left + (int64_t)for_bursts(p, now);
    unsigned n = 0;

    for (struct guest_state *g = p->guests; g < p->guests + p->top && n < CHANGES / 2; g++) {
        bool is_due = full || g->in.frozen || is_rising(g, now);
        if (!g->used || !g->in.running || !policy_has_agent(g) || !is_due)
            continue;

        int64_t more = all - (int64_t)policy_burst_kb(p, now, g);
        uint64_t kb = vi_excess(offer_for(p, now, g, more), g->need.hidden_kb);
        /* The hypervisor withdraws the offer of a guest that migrates. */
        bool is_lost = full && !g->in.frozen && g->in.pressure.limit_kb != g->need.told_kb;
        bool known = g->need.told && !is_lost && kb / STEP_KB == g->need.told_kb / STEP_KB;
        struct policy_effect *fx = known ? NULL : policy_push(p, POLICY_FX_LIMIT);
        if (!fx)
            continue;

        fx->guest = g->in.uuid;
        fx->domid = g->in.domid;
        fx->kb = g->need.told_kb = kb;
        g->need.told = true;
        n++;
    }
}

/* ---- shortages ---- */

/* It is put down to the guest that has grown last. Where none uses what it has borrowed, nobody
 * migrates for it. */
static void name_low_headroom(struct policy *p, vi_time now, uint64_t has)
{
    struct guest_state *last = NULL;

    p->headroom_low = p->headroom_low << 1 | (has < p->headroom.wanted_kb / 2);
    if (!(p->headroom_low & 1) || !policy_k_of_n(p, p->headroom_low))
        return;

    for (struct guest_state *g = p->guests; g < p->guests + p->top; g++) {
        if (g->short_kb)
            return;
        if (may_grow(g, now) && g->in.target_kb + STEP_KB < g->in.max_kb &&
            !borrowed_is_needless(g, g->used_kb) &&
            g->need.burst_at > (last ? last->need.burst_at : 0))
            last = g;
    }
    if (!last || now - last->need.burst_at > p->cfg.shrink_window)
        return;

    last->short_ahead = true;
    last->short_kb = vi_lesser(p->headroom.wanted_kb - has, last->in.max_kb - last->in.target_kb);
    last->desired_kb = last->in.target_kb + last->short_kb;
}

void policy_name_needs(struct policy *p, vi_time now, int64_t left, uint64_t comes)
{
    for (struct guest_state *g = p->guests; g < p->guests + p->top; g++) {
        uint64_t usable = g->mem_above & 1 ? comes : vi_excess(comes, p->headroom.wanted_kb);
        uint64_t lacks = g->need.lacks_kb, covered = vi_lesser(lacks, usable);
        comes -= covered;
        if (lacks - covered < STEP_KB || !policy_k_of_n(p, g->mem_above | g->need.starves))
            continue;

        g->desired_kb = g->in.target_kb + lacks;
        g->short_kb = lacks - covered;
        policy_say_short(p, now, g);
    }

    int64_t ready = left + policy_releasing_kb(p);
    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++)
        ready += (int64_t)vi_greater(policy_burst_kb(p, now, g), borrowed_unused_kb(p, now, g));
    name_low_headroom(p, now, vi_greater(comes, ready > 0 ? (uint64_t)ready : 0));
}

struct policy_headroom policy_headroom(const struct policy *p)
{
    return p->headroom;
}

bool policy_awaits_memory(const struct policy *p)
{
    return p->awaits_memory;
}
