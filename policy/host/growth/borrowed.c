/* Finds how much of its borrowed memory a guest can do without, and undoes its growth. */
#include "policy/host/internal.h"

#include "peer/base/assert.h"

/* Programs run out with less than this part of the memory available, unless that is still much. */
#define SCARCE_PARTS   20
#define SCARCE_MOST_KB (256 * 1024)
/* Parts of its memory: so much stays free beside a cache that helps; less isn't taken back. */
#define CACHE_ROOM_PARTS 8
#define PLAY_PARTS       64

bool borrowed_is_needless(const struct guest_state *g, uint64_t used_kb)
{
    return used_kb + vi_lesser(g->in.own_kb / SCARCE_PARTS, SCARCE_MOST_KB) <= g->in.own_kb;
}

/* Without the agent, nobody knows what it has done with new memory until it reports again. */
static bool use_is_known(const struct guest_state *g)
{
    bool is_outgrown = g->grown_at > g->shrunk_at && !policy_report_is_of_this_size(g);

    return g->report_good && g->peaks && (policy_has_agent(g) || !is_outgrown);
}

/* The figure of guest tools may be minutes old. */
static uint64_t assumed_use_kb(vi_time now, const struct guest_state *g)
{
    return g->in.by_tools ? policy_peak_kb(g) : policy_need_kb(g, now, 1);
}

static uint64_t safe_size(const struct policy *p, const struct guest_state *g, uint64_t used_kb)
{
    uint64_t in_range = (uint64_t)((double)used_kb / p->cfg.range_high) + STEP_KB;

    return vi_greater(policy_safe_size(used_kb), g->in.by_tools ? in_range : 0);
}

static uint64_t borrowed_beyond(const struct policy *p, const struct guest_state *g, uint64_t kb)
{
    bool may_shrink = g->used && g->in.running && !g->in.frozen && !g->stuck && use_is_known(g);
    uint64_t keeps = vi_greater(kb, vi_greater(g->in.own_kb, p->cfg.floor_kb));

    return may_shrink && g->in.target_kb > keeps + STEP_KB ? g->in.target_kb - keeps : 0;
}

/* The least size at which it won't ask for more while it uses so much. */
static uint64_t size_at_rest(const struct policy *p, const struct guest_state *g, uint64_t used_kb)
{
    return policy_bare_size(used_kb) <= g->in.own_kb ? g->in.own_kb : safe_size(p, g, used_kb);
}

uint64_t borrowed_unused_kb(const struct policy *p, vi_time now, const struct guest_state *g)
{
    uint64_t used = assumed_use_kb(now, g);

    return borrowed_beyond(p, g, borrowed_is_needless(g, used) ? 0 : safe_size(p, g, used));
}

uint64_t borrowed_surplus_kb(const struct policy *p, vi_time now, const struct guest_state *g)
{
    if (evidence_of_rise(p, now, g) || g->wanted_kb)
        return 0;
    if (!policy_has_agent(g))
        return borrowed_beyond(p, g, size_at_rest(p, g, policy_peak_kb(g)));

    uint64_t kb = borrowed_beyond(p, g, size_at_rest(p, g, policy_need_kb(g, now, 1)));
    return g->need.caches ? vi_lesser(kb, policy_free_kb(g)) : kb;
}

/* A guest whose jobs come and go keeps what the next one would ask for. */
static uint64_t kept_for_programs(const struct policy *p, vi_time now, const struct guest_state *g)
{
    uint64_t peak = vi_greater(policy_peak_kb(g), policy_need_kb(g, now, 1));
    double middle = (p->cfg.range_low + p->cfg.range_high) / 2;
    bool has_jobs =
        evidence_has_risen(p, now, g) && (double)peak > p->cfg.range_high * (double)g->in.own_kb;

    return vi_greater(size_at_rest(p, g, peak), has_jobs ? (uint64_t)((double)peak / middle) : 0);
}

static uint64_t kept_for_cache(const struct guest_state *g)
{
    const struct cache_trial *t = &g->need.trial;

    if (t->back_to_kb || !g->need.caches)
        return t->back_to_kb;
    if (t->from_kb)
        return g->in.target_kb;

    uint64_t filled = vi_excess(g->in.target_kb, policy_free_kb(g));
    uint64_t in_use = trial_working_set_kb(g);
    if (t->inherited && filled > in_use + in_use / CACHE_ROOM_PARTS)
        filled = in_use;
    return filled + filled / CACHE_ROOM_PARTS;
}

/* The largest size with which another host would take it. */
static uint64_t room_elsewhere_kb(struct policy *p, vi_time now, const struct guest_state *g)
{
    const struct place_guest any = policy_describe(p, g, &(struct policy_needs){.crowds = true});
    uint64_t most = 0;

    policy_look(p, now, POLICY_PEERS);
    for (const struct place_host *q = p->peers; q < p->peers + p->n_peers; q++)
        if (q->load.free_kb > most && place_fits(&any, q))
            most = q->load.free_kb;
    return vi_excess(most, g->in.extra_kb);
}

/* What it gives up so that it can leave. It goes below its size at rest only as far as it must. */
static uint64_t ballast_kb(struct policy *p, vi_time now, const struct guest_state *g)
{
    uint64_t unused = borrowed_unused_kb(p, now, g);
    if (!unused || evidence_of_rise(p, now, g) || policy_ruled_here(p, g))
        return 0;

    uint64_t least = g->in.target_kb - unused, room = room_elsewhere_kb(p, now, g);
    if (room < least)
        return 0;

    uint64_t fits = vi_greater(least, room - room / TABLES);
    return borrowed_beyond(p, g, vi_lesser(fits, size_at_rest(p, g, assumed_use_kb(now, g))));
}

static bool slim_for_drain(struct policy *p, vi_time now, struct guest_state *g)
{
    bool is_left_behind = p->load.draining && g->in.movable && g->stays[0];
    uint64_t kb = is_left_behind ? ballast_kb(p, now, g) : 0;
    if (!kb)
        return false;

    policy_set_target(p, now, g, g->in.target_kb - kb, "; it fits on another host then");
    evidence_forget(g);
    return true;
}

void borrowed_take_back(struct policy *p, vi_time now)
{
    unsigned n = 0;

    for (struct guest_state *g = p->guests; g < p->guests + p->top && n < CHANGES / 2; g++) {
        if (slim_for_drain(p, now, g)) {
            n++;
            continue;
        }
        if (!borrowed_beyond(p, g, 0) || g->wanted_kb || now - g->grown_at < p->cfg.shrink_window)
            continue;

        uint64_t kb =
            borrowed_beyond(p, g, vi_greater(kept_for_programs(p, now, g), kept_for_cache(g)));
        uint64_t to = g->in.target_kb - kb;
        VI_ASSERT(to >= g->in.own_kb);
        if (to > g->in.own_kb && kb < g->in.target_kb / PLAY_PARTS)
            continue;

        policy_set_target(p, now, g, to,
                          g->need.trial.back_to_kb ? "; more memory did not lessen its pressure"
                                                   : "; it no longer needs what it has borrowed");
        n++;
    }
}
