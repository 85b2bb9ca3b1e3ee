/* Reclaims guests' idle memory when it is needed, and returns what they have lent when it is free
 * again. No guest is taken below its guarantee. */
#include "peer/base/array.h"
#include "policy/host/internal.h"
#include "policy/host/reclaim.h"

/* The free memory may differ from the cushion by one in so many parts before balloons move. */
#define PLAY 8
/* So that it doesn't ask again at once, a guest with the agent stays so far below the top of its
 * range, or at least so far from danger. */
#define BELOW_TOP 0.9
#define SAFE_KB   (32 * 1024)
#define VCPU_KB   (32 * 1024) /* what a vCPU can fill between two looks of the agent */
#define OVERDUE   (VI_SEC / 2)

/* By how much a exceeds b, if that is worth moving a balloon. */
static uint64_t beyond(uint64_t a, uint64_t b)
{
    return a > b + STEP_KB ? a - b : 0;
}

/* ---- a guest ---- */

static bool may_change(const struct guest_state *g)
{
    return g->used && g->in.running && !g->in.frozen;
}

static uint64_t own_kb(const struct guest_state *g)
{
    return vi_lesser(g->in.own_kb, g->in.max_kb);
}

uint64_t policy_minimum_kb(const struct guest_state *g)
{
    return g->in.min_kb ? vi_lesser(own_kb(g), g->in.min_kb) : own_kb(g);
}

static uint64_t least_kb(const struct policy *p, const struct guest_state *g)
{
    return vi_greater(policy_minimum_kb(g), vi_lesser(own_kb(g), p->cfg.floor_kb));
}

uint64_t policy_guaranteed_kb(const struct policy *p, const struct guest_state *g)
{
    return policy_undoes(p) ? own_kb(g) : least_kb(p, g);
}

/* What it has beyond `least`, and beyond what keeps it in its range. */
static uint64_t beyond_use(const struct policy *p, vi_time now, const struct guest_state *g,
                           uint64_t least)
{
    bool agent = policy_has_agent(g);
    if (!may_change(g) || g->stuck || !g->report_good || !g->peaks || (g->in.swap_kb && !agent))
        return 0;

    uint64_t in_range =
        agent ? vi_greater(policy_need_kb(g, now, BELOW_TOP * p->cfg.range_high),
                           policy_bare_kb(g, now) +
                               vi_greater(SAFE_KB, vi_lesser((uint64_t)g->in.vcpus * VCPU_KB,
                                                             own_kb(g) / 4)))
              : (uint64_t)((double)g->used_kb / p->cfg.range_high) + STEP_KB;
    return beyond(g->in.target_kb, vi_greater(in_range, vi_greater(least, p->cfg.floor_kb)));
}

static uint64_t idle_above(const struct policy *p, vi_time now, const struct guest_state *g,
                           uint64_t least)
{
    double middle = (p->cfg.range_low + p->cfg.range_high) / 2;
    if (now - g->grown_at < p->cfg.shrink_window || g->peaks < PEAKS || g->wanted_kb)
        return 0;

    uint64_t kb =
        beyond_use(p, now, g, vi_greater(least, (uint64_t)((double)policy_peak_kb(g) / middle)));
    return policy_has_agent(g) ? vi_lesser(kb, policy_free_kb(g) + policy_cold_kb(g, now)) : kb;
}

uint64_t policy_idle_kb(const struct policy *p, vi_time now, const struct guest_state *g)
{
    return idle_above(p, now, g, least_kb(p, g));
}

uint64_t policy_for_growth_kb(const struct policy *p, vi_time now, const struct guest_state *g)
{
    return vi_greater(policy_idle_kb(p, now, g), borrowed_surplus_kb(p, now, g));
}

uint64_t policy_for_start_kb(const struct policy *p, vi_time now, const struct guest_state *g)
{
    return vi_greater(policy_for_growth_kb(p, now, g), borrowed_unused_kb(p, now, g));
}

uint64_t policy_reclaimable_of(const struct policy *p, vi_time now, const struct vi_id *guest)
{
    const struct guest_state *g = policy_guest_find(p, guest);

    return g && p->cfg.automatic ? policy_for_start_kb(p, now, g) : 0;
}

uint64_t policy_lendable_kb(const struct policy *p, vi_time now, const struct guest_state *g)
{
    uint64_t kb = policy_has_agent(g) && !g->in.min_kb
                      ? vi_lesser(idle_above(p, now, g, 0), policy_free_kb(g))
                      : 0;
    return vi_excess(kb, vi_excess(g->in.target_kb, own_kb(g)));
}

/* This may take it out of its range. */
static uint64_t beyond_share(vi_time now, const struct guest_state *g)
{
    if (!may_change(g) || g->stuck || !policy_has_agent(g))
        return 0;

    /* Another guest has the better right, so it keeps only half of its distance from danger. */
    uint64_t keeps = (policy_bare_kb(g, now) + policy_safe_size(policy_need_kb(g, now, 1))) / 2;
    return beyond(g->in.target_kb, vi_greater(vi_greater(g->need.share_kb, own_kb(g)), keeps));
}

/* What its balloon should give up, but doesn't just now. */
static uint64_t overdue_kb(const struct policy *p, const struct guest_state *g)
{
    return may_change(g) && !g->stuck && p->listed_at - g->gave_at > OVERDUE
               ? beyond(g->in.current_kb, g->in.target_kb + STEP_KB)
               : 0;
}

/* A guest with the agent gets its memory back in time, so nobody waits for its window. */
uint64_t policy_burst_kb(const struct policy *p, vi_time now, const struct guest_state *g)
{
    if (overdue_kb(p, g))
        return 0;
    if (!policy_has_agent(g))
        return policy_for_growth_kb(p, now, g);

    uint64_t idle = vi_lesser(beyond_use(p, now, g, least_kb(p, g)),
                              policy_free_kb(g) + policy_cold_kb(g, now));
    uint64_t unfair = vi_lesser(beyond_share(now, g), vi_excess(g->in.target_kb, p->cfg.floor_kb));
    return vi_greater(vi_greater(idle, unfair), borrowed_surplus_kb(p, now, g));
}

int64_t policy_owed_kb(const struct policy *p)
{
    uint64_t kb = 0;
    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++)
        kb += may_change(g) ? beyond(policy_guaranteed_kb(p, g), g->in.target_kb) : 0;
    return (int64_t)kb;
}

int64_t policy_releasing_kb(const struct policy *p)
{
    uint64_t kb = 0;
    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++)
        kb += may_change(g) && !g->stuck
                  ? beyond(vi_greater(g->in.current_kb, g->reached_kb), g->in.target_kb)
                  : 0;
    return (int64_t)kb;
}

/* What will be free without anybody's doing. */
static int64_t coming_kb(const struct policy *p)
{
    return policy_releasing_kb(p) + p->teardown_kb;
}

/* ---- reclaiming ---- */

/* Those up to FOR_SHARE wait for no window. The next two wait only for a guest's own memory. */
enum need {
    FOR_GUARANTEE,
    FOR_FAILOVER,
    FOR_DANGER,
    FOR_BURST,
    FOR_OWNER,
    FOR_SHARE,
    FOR_START,
    FOR_GUEST,
    FOR_PACKING,
    FOR_CUSHION,
    FOR_LENDER
};

static bool is_promised(enum need need)
{
    return need == FOR_GUARANTEE || need == FOR_FAILOVER || need == FOR_START;
}

static uint64_t offers(const struct policy *p, vi_time now, const struct guest_state *g,
                       enum need need)
{
    if (need == FOR_GUARANTEE || need == FOR_FAILOVER)
        return borrowed_unused_kb(p, now, g);
    if (need == FOR_START)
        return policy_for_start_kb(p, now, g);
    if (need == FOR_GUEST)
        return policy_for_growth_kb(p, now, g);
    if (need == FOR_DANGER)
        return policy_burst_kb(p, now, g);
    if (need == FOR_BURST)
        return vi_lesser(policy_burst_kb(p, now, g),
                         vi_greater(beyond_use(p, now, g, 0), borrowed_surplus_kb(p, now, g)));
    if (need == FOR_OWNER)
        return vi_lesser(policy_burst_kb(p, now, g), beyond_share(now, g));
    if (need == FOR_SHARE)
        return vi_lesser(beyond_use(p, now, g, 0),
                         vi_lesser(beyond_share(now, g), g->in.target_kb / PLAY));
    if (need == FOR_LENDER)
        return vi_lesser(policy_idle_kb(p, now, g), beyond(g->in.target_kb, own_kb(g)));
    if (need != FOR_CUSHION)
        return policy_idle_kb(p, now, g);

    /* Nobody waits for the cushion, so it is taken in halves while these stay below the range. */
    if ((g->shrunk_at && now - g->shrunk_at < p->cfg.shrink_window / PEAKS) ||
        g->in.current_kb > g->in.target_kb + 2 * STEP_KB || !policy_report_is_of_this_size(g))
        return 0;

    uint64_t idle = policy_idle_kb(p, now, g), half = g->in.target_kb / 2;
    return (double)policy_peak_kb(g) < p->cfg.range_low * (double)half ? vi_lesser(idle, half)
                                                                       : idle;
}

/* What it has no right to keep against this need, even as cache. */
static uint64_t forfeit_kb(const struct policy *p, vi_time now, const struct guest_state *g,
                           enum need need)
{
    if (is_promised(need))
        return borrowed_unused_kb(p, now, g);
    return vi_greater(need <= FOR_SHARE ? beyond_share(now, g) : 0, borrowed_surplus_kb(p, now, g));
}

/* How much of its offer is taken now. Cache goes in steps, unless the guest has no right to it. */
static uint64_t at_once(const struct policy *p, vi_time now, const struct guest_state *g,
                        enum need need, bool cache)
{
    if (!policy_has_agent(g))
        return UINT64_MAX;

    uint64_t step =
        cache && need != FOR_BURST ? policy_cache_step_kb(g, now, need == FOR_DANGER) : 0;
    return beyond(vi_greater(policy_free_kb(g) + step, cache ? forfeit_kb(p, now, g, need) : 0), 0);
}

static void take(struct policy *p, vi_time now, struct guest_state *g, uint64_t kb, const char *why)
{
    uint64_t to = g->in.target_kb - kb;
    uint64_t step = policy_has_agent(g) ? vi_lesser(vi_excess(kb, policy_free_kb(g)),
                                                    policy_cache_step_kb(g, now, true))
                                        : 0;

    /* A remainder that isn't worth moving a balloon would stay borrowed for ever. */
    uint64_t least = g->in.target_kb - borrowed_unused_kb(p, now, g);
    if (least == g->in.own_kb && to > least && !beyond(to, least))
        to = least;

    policy_set_target(p, now, g, to, why);
    if (step && g->in.target_kb == to) {
        g->need.step_kb = step;
        g->need.stepped_at = now;
    }
}

/* Whose memory is taken first. */
static const struct turn {
    bool of_visitors, lends;
} turns[] = {{true, false}, {false, false}, {true, true}, {false, true}};

/* Guests give up what they have borrowed before any lends its own. Visitors give first, and then
 * the largest offer is taken. Returns whose turn it is, and how much it has left; *kb is 0 if
 * nobody has any. */
static unsigned next_to_give(const struct policy *p, const uint64_t *offer, const uint64_t *gives,
                             uint64_t *kb)
{
    unsigned best = 0;
    *kb = 0;
    for (const struct turn *t = turns; t < turns + ARRAY_SIZE(turns) && !*kb; t++)
        for (unsigned i = 0; i < p->top; i++) {
            const struct guest_state *g = &p->guests[i];
            uint64_t most =
                t->lends ? offer[i] : vi_lesser(offer[i], beyond(g->in.target_kb, own_kb(g)));
            if (g->is_visitor == t->of_visitors && most > gives[i] + *kb) {
                *kb = most - gives[i];
                best = i;
            }
        }
    return best;
}

static void reclaim(struct policy *p, vi_time now, int64_t kb, enum need need)
{
    static const char *const why[] = {[FOR_GUARANTEE] = "; another guest lacks its own memory",
                                      [FOR_FAILOVER] = "; a failover would need it",
                                      [FOR_DANGER] = "; another guest is running out",
                                      [FOR_BURST] = "; another guest needs it",
                                      [FOR_OWNER] = "; another guest has lent it",
                                      [FOR_SHARE] = "; it has more than its share",
                                      [FOR_START] = "; another guest needs it",
                                      [FOR_GUEST] = "; another guest needs it",
                                      [FOR_PACKING] = "; it fits on another host then",
                                      [FOR_CUSHION] = "; this host is nearly full",
                                      [FOR_LENDER] = "; another guest has lent it"};
    uint64_t offer[POLICY_GUESTS] = {0}, gives[POLICY_GUESTS] = {0}, part;
    unsigned n = 0;

    for (int cache = 0; cache < 2 && kb > 0; cache++) {
        for (unsigned i = 0; i < p->top; i++)
            offer[i] = vi_lesser(offers(p, now, &p->guests[i], need),
                                 at_once(p, now, &p->guests[i], need, cache));
        for (part = 1; n < CHANGES && kb > 0 && part; n++) {
            unsigned i = next_to_give(p, offer, gives, &part);
            part = vi_lesser(part, vi_greater((uint64_t)kb, 2 * STEP_KB));
            gives[i] += part;
            kb -= (int64_t)part;
        }
    }

    for (unsigned i = 0; i < p->top; i++) {
        if (!gives[i])
            continue;
        take(p, now, &p->guests[i], gives[i], why[need]);
        if (is_promised(need)) /* or it would be short of what it never used */
            evidence_forget(&p->guests[i]);
    }
}

void policy_reclaim_for_burst(struct policy *p, vi_time now, int64_t danger_kb, int64_t wanted_kb)
{
    int64_t overdue = 0;

    for (unsigned i = 0; i < p->top; i++)
        overdue += (int64_t)overdue_kb(p, &p->guests[i]);
    reclaim(p, now, wanted_kb + overdue - coming_kb(p), FOR_BURST);
    reclaim(p, now, danger_kb + overdue - coming_kb(p), FOR_DANGER);
}

void policy_reclaim_shares(struct policy *p, vi_time now, int64_t lent_kb, int64_t shares_kb)
{
    reclaim(p, now, lent_kb - coming_kb(p), FOR_OWNER);
    reclaim(p, now, shares_kb - coming_kb(p), FOR_SHARE);
}

void policy_reclaim_for_failover(struct policy *p, vi_time now, int64_t spare)
{
    int64_t kept = (int64_t)failover_kept_kb(p, now), lacks = kept - spare - coming_kb(p);

    if (kept && lacks > STEP_KB)
        reclaim(p, now, lacks, FOR_FAILOVER);
}

/* ---- returning ---- */

/* A guest that was squeezed for packing leaves the room to those that follow it. */
static uint64_t due_kb(const struct policy *p, vi_time now, const struct guest_state *g)
{
    bool packed = p->cfg.pack && g->came_at && now - g->came_at < p->cfg.shrink_window;
    return packed ? 0 : own_kb(g);
}

/* Returns what a guest lacks of `kb`. Less than a step counts only if the policy has set that
 * target, as when a loan came back in parts. Otherwise it is the hypervisor's rounding. */
static uint64_t lacks_of(const struct guest_state *g, uint64_t kb)
{
    bool is_policys_target = g->in.target_kb == g->asked_kb;

    return is_policys_target ? vi_excess(kb, g->in.target_kb) : beyond(kb, g->in.target_kb);
}

/* Returns what is left of kb. A guest gets a part of what it lacks only if that is `least`. */
static int64_t give_back(struct policy *p, vi_time now, int64_t kb, bool all, uint64_t least)
{
    unsigned n = 0;
    for (struct guest_state *g = p->guests; g < p->guests + p->top && n < CHANGES; g++) {
        uint64_t lacks = lacks_of(g, all ? due_kb(p, now, g) : policy_guaranteed_kb(p, g));
        /* What its balloon hasn't given up yet costs nothing. */
        uint64_t has = all ? 0 : vi_lesser(lacks, beyond(g->in.current_kb, g->in.target_kb));
        uint64_t gets = vi_lesser(lacks, has + (kb > 0 ? (uint64_t)kb : 0));
        if (!may_change(g) || !lacks || gets < vi_lesser(lacks, least))
            continue;

        policy_set_target(p, now, g, g->in.target_kb + gets, "; it gets back what it has lent");
        kb -= (int64_t)(gets - has);
        n++;
    }
    return kb;
}

int64_t policy_called_in_kb(const struct policy *p)
{
    uint64_t kb = 0;
    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++)
        if (may_change(g))
            kb += beyond(vi_greater(vi_lesser(g->wanted_kb, own_kb(g)), policy_guaranteed_kb(p, g)),
                         g->in.target_kb);
    return (int64_t)kb;
}

void policy_keep_guarantees(struct policy *p, vi_time now, int64_t spare)
{
    p->undoing = policy_undoes(p);
    /* A guarantee comes before the host's reserve, as it did when the guest was started. */
    spare = give_back(p, now, spare + (int64_t)p->cfg.reserve_kb, false, STEP_KB);

    int64_t owed = policy_called_in_kb(p);
    int64_t lacks = owed + (int64_t)p->cfg.reserve_kb - spare - coming_kb(p);
    if (owed && lacks > 0)
        reclaim(p, now, lacks, FOR_GUARANTEE);
    p->undoing = false;
}

/* `over` is free beyond the cushion. Memory that its borrower no longer uses is free, too. */
static void end_loans(struct policy *p, vi_time now, int64_t over, uint64_t least)
{
    int64_t lacks = -give_back(p, now, over, true, least) - coming_kb(p), lent = 0;
    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++)
        lent += may_change(g) ? (int64_t)beyond(due_kb(p, now, g), g->in.target_kb) : 0;
    if (lent)
        reclaim(p, now, lent + lacks, FOR_LENDER);
}

void policy_lend(struct policy *p, vi_time now, int64_t spare, int64_t needed)
{
    int64_t cushion = (int64_t)p->load.total_kb / CUSHION;
    int64_t left = spare - needed - policy_owed_kb(p) - (int64_t)p->snapshot_reserved_kb / TABLES;
    int64_t unkept = -(left + needed + coming_kb(p));

    if (p->snapshot_reserved_kb && unkept > 0)
        reclaim(p, now, STEP_KB + unkept, FOR_START);

    int64_t soon = left + coming_kb(p);
    int64_t stays_free = (int64_t)vi_greater((uint64_t)cushion, p->failovers.firm_kb);
    if (p->emptying && p->squeezing)
        reclaim(p, now, INT64_MAX, FOR_PACKING);
    else if (soon < 0 &&
             (needed || soon + (int64_t)p->cfg.reserve_kb < 0 || p->snapshot_reserved_kb))
        reclaim(p, now, STEP_KB - soon, FOR_GUEST); /* a balloon may stop a little early */
    else if (soon < cushion - cushion / PLAY)
        reclaim(p, now, cushion - soon, FOR_CUSHION);
    else if (p->cfg.automatic)
        end_loans(p, now, left - stays_free, vi_greater((uint64_t)cushion / PLAY, 3 * STEP_KB));
}
