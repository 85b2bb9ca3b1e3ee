/* What must always hold between the fields of the policy core. Tests ask after every step. */
#include "policy/host/host.h"

#include <math.h>

#include "peer/base/array.h"
#include "policy/host/internal.h"
#include "tests/sim/invariants/invariants.h"

#define ROUNDING 1e-6 /* differences of floating-point sums, as a part of the host's total */

static bool runs(const struct guest_state *g)
{
    return g->used && g->in.running;
}

/* ---- a guest ---- */

/* Was it requested in the latest full evaluation, whose figures are still there? */
static bool just_asked(const struct policy *p, const struct guest_state *g)
{
    return g->asked_at && g->asked_at == p->evaluated_at && !g->awaited &&
           !(policy_has_agent(g) && g->report_at > g->asked_at);
}

static bool beyond_its_maximum(const struct policy *p, const struct guest_state *g)
{
    return just_asked(p, g) && g->asked_kb > g->in.max_kb && g->asked_kb > g->in.current_kb;
}

static bool shrunk_too_far(const struct policy *p, const struct guest_state *g)
{
    if (!just_asked(p, g) || g->shrunk_at != g->asked_at)
        return false;

    bool in_range = (double)g->used_kb <= p->cfg.range_high * (double)g->asked_kb;
    bool is_safe = g->asked_kb >= policy_bare_kb(g, g->asked_at) ||
                   borrowed_is_needless(g, g->used_kb) || (in_range && !policy_has_agent(g));
    return g->asked_kb < p->cfg.floor_kb || !(g->asked_kb >= g->in.own_kb ? is_safe : in_range);
}

static bool lends_unasked(const struct policy *p, const struct guest_state *g)
{
    return just_asked(p, g) && g->shrunk_at == g->asked_at && g->asked_kb < g->in.own_kb &&
           g->asked_kb < g->in.max_kb && (!g->in.min_kb || g->asked_kb < g->in.min_kb);
}

static bool short_without_want(const struct policy *p, const struct guest_state *g)
{
    (void)p;
    return runs(g) && g->short_kb && g->desired_kb <= g->in.target_kb;
}

static bool entitled_beyond_its_cpus(const struct policy *p, const struct guest_state *g)
{
    (void)p;
    return runs(g) && (g->entitlement < 0 || g->entitlement > 100.0 * g->in.vcpus + ROUNDING);
}

static bool demand_beyond_its_cpus(const struct policy *p, const struct guest_state *g)
{
    (void)p;
    return runs(g) && g->measured &&
           (g->demand_pct < 0 || g->demand_pct > 100.0 * g->in.vcpus + ROUNDING);
}

static bool on_its_way_and_free(const struct policy *p, const struct guest_state *g)
{
    (void)p;
    return !vi_id_is_zero(&g->going_to) && !g->in.frozen;
}

static const struct {
    bool (*broken)(const struct policy *p, const struct guest_state *g);
    const char *says;
} of_guest[] = {
    {beyond_its_maximum, "a guest is given more memory than its maximum"},
    {shrunk_too_far, "a guest is left less memory than its floor or its range"},
    {lends_unasked, "a guest is left less memory than its operator guarantees"},
    {short_without_want, "a guest is short of memory that it does not want"},
    {entitled_beyond_its_cpus, "a guest is entitled to more CPU than it has CPUs"},
    {demand_beyond_its_cpus, "a guest's demand is more than its CPUs"},
    {on_its_way_and_free, "a guest is on its way to another host, and may be moved"},
};

/* ---- the host ---- */

struct sums {
    double entitled, demand, awaited;
    bool grown, came; /* since the latest full evaluation */
};

static const char *guests_broken(const struct policy *p, struct sums *sum)
{
    for (unsigned i = 0; i < p->top; i++) {
        const struct guest_state *g = &p->guests[i];
        if (!g->used)
            continue;
        for (unsigned k = 0; k < ARRAY_SIZE(of_guest); k++)
            if (of_guest[k].broken(p, g))
                return of_guest[k].says;
        sum->entitled += g->in.running ? g->entitlement : 0;
        sum->demand += g->in.running ? g->demand_pct : 0;
        sum->awaited += g->awaited ? g->demand_pct : 0;
        sum->grown |= just_asked(p, g) && g->grown_at == g->asked_at &&
                      g->asked_kb > g->in.current_kb && g->asked_kb > policy_guaranteed_kb(p, g);
        sum->came |= g->came_at && g->came_at >= p->evaluated_at;
    }
    return NULL;
}

/* The hypervisor may already have given more than there is, if people gave memory to guests. Then
 * the policy must not give any more, but what is guaranteed. A guest that comes is expected to need
 * what was promised for it, but may have more. */
static bool given_what_is_not_there(const struct policy *p, const struct sums *sum)
{
    return sum->grown && !sum->came &&
           p->load.charged_kb + p->snapshot_reserved_kb + p->cfg.reserve_kb > p->load.total_kb;
}

/* Compares one guest with all others in each evaluation. The clock decides which one, so that a
 * repeated run checks the same. */
static bool guest_twice(const struct policy *p)
{
    const struct guest_state *g =
        p->top ? &p->guests[(uint64_t)(p->evaluated_at / p->cfg.period) % p->top] : NULL;
    for (unsigned i = 0; g && g->used && i < p->top; i++)
        if (p->guests[i].used && &p->guests[i] != g &&
            vi_id_equal(&p->guests[i].in.uuid, &g->in.uuid))
            return true;
    return false;
}

/* Turns are counted from the last migration (budget.c). Each evaluation checks one environment. */
static bool last_move_is_not_the_last(const struct policy *p)
{
    const struct env_moves *m =
        &p->moves[(uint64_t)(p->evaluated_at / p->cfg.period) % POLICY_ENVS];
    vi_time last = m->at[(m->next + HOUR_SLOTS - 1) % HOUR_SLOTS];
    for (unsigned i = 0; i < HOUR_SLOTS; i++)
        if (m->at[i] > last)
            return true;
    return false;
}

const char *policy_broken(const struct policy *p)
{
    struct sums sum = {.demand = p->unmanaged_pct};
    const char *broken = guests_broken(p, &sum);
    double eps = ROUNDING * (1 + p->load.capacity_pct);
    if (broken)
        return broken;
    if (sum.entitled > p->load.capacity_pct + eps)
        return "guests are entitled to more CPU than the host has";
    if (p->load.demand_pct < sum.demand - eps ||
        p->load.demand_pct > sum.demand + sum.awaited + eps)
        return "the host's demand is not that of its guests";
    if (given_what_is_not_there(p, &sum))
        return "guests are given more memory than the host has";
    if (p->load.free_kb > p->load.total_kb)
        return "the host has more memory free than it has";
    if (p->evaluated_at && p->next > p->evaluated_at + p->cfg.period)
        return "the next evaluation is more than a period away";
    if (guest_twice(p))
        return "a guest is known twice";
    if (last_move_is_not_the_last(p))
        return "an environment's last move is not its latest";
    return NULL;
}
