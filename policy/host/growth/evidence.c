/* Tells a guest whose programs take more memory from one whose use is high but steady. */
#include "policy/host/internal.h"

/* Parts of its memory. */
#define RISE_PARTS     16
#define CREEP_PARTS    128
#define UNSERVED_PARTS 64
/* A rise is over after so long without a creep. That is too short for a migration to be chosen. */
#define RISE_PAUSE (10 * VI_SEC)

static bool within(vi_time now, vi_time at, vi_time span)
{
    return at && now - at < span;
}

/* A guest without the agent may have filled its memory before its first report, so its boot counts
 * as a rise. One that was running before Violin saw it has used more CPU time. */
void evidence_first_sight(const struct policy *p, vi_time now, struct guest_state *g,
                          const struct policy_guest *in)
{
    uint64_t period_ns = (uint64_t)p->cfg.period * 1000;
    bool boots = !g->came_at && in->cpu_time_ns <= period_ns * in->vcpus;

    if (boots)
        g->evidence.rose_at = now;
}

void evidence_measure(const struct policy *p, vi_time now, struct guest_state *g)
{
    struct evidence *e = &g->evidence;
    uint64_t soon = policy_need_kb(g, now, 1), size = g->in.target_kb;

    if (!e->known && policy_has_agent(g))
        e->rose_at = 0; /* the agent reports what a boot takes */
    if (!e->known || g->used_kb < e->low_kb || now - e->low_since >= p->cfg.shrink_window) {
        e->low_kb = g->used_kb;
        e->low_since = now;
    }
    e->level_kb = e->known ? vi_lesser(e->level_kb, policy_peak_kb(g)) : g->used_kb;
    e->known = true;

    bool came_to_grow = e->came_for_kb > size + g->in.extra_kb + size / RISE_PARTS;
    e->came_for_kb = 0;

    bool rises = came_to_grow || soon > e->low_kb + size / RISE_PARTS;
    if (rises) {
        e->low_kb = g->used_kb;
        e->low_since = e->rose_at = now;
    }
    if (rises || soon > e->level_kb + vi_greater(size / CREEP_PARTS, STEP_KB)) {
        e->level_kb = rises ? g->used_kb : vi_greater(e->level_kb, g->used_kb);
        e->crept_at = now;
    }
}

void evidence_forget(struct guest_state *g)
{
    g->evidence.rose_at = g->evidence.crept_at = 0;
    g->evidence.low_kb = g->used_kb;
    g->wanted_kb = 0;
    g->mem_above = 0;
}

bool evidence_has_risen(const struct policy *p, vi_time now, const struct guest_state *g)
{
    return within(now, g->evidence.rose_at, p->cfg.shrink_window);
}

/* Without the agent, memory would come too late if the rise went on after a pause. */
bool evidence_of_rise(const struct policy *p, vi_time now, const struct guest_state *g)
{
    return evidence_has_risen(p, now, g) &&
           (!policy_has_agent(g) || within(now, g->evidence.crept_at, RISE_PAUSE));
}

bool evidence_of_danger(const struct policy *p, vi_time now, const struct guest_state *g)
{
    bool is_steady = !within(now, g->evidence.crept_at, p->cfg.shrink_window);
    /* Memory that lenders give up comes in pieces, and the first would leave it at the edge. */
    bool is_half_served =
        within(now, g->need.burst_at, RISE_PAUSE) &&
        policy_safe_size(g->used_kb) > g->in.target_kb + g->in.target_kb / UNSERVED_PARTS;

    return (policy_bare_kb(g, now) > g->in.target_kb || is_half_served) &&
           !(is_steady && borrowed_is_needless(g, policy_need_kb(g, now, 1)));
}

bool evidence_of_need(const struct policy *p, vi_time now, const struct guest_state *g)
{
    return g->in.target_kb + STEP_KB < g->in.own_kb || evidence_of_rise(p, now, g) ||
           evidence_of_danger(p, now, g);
}
