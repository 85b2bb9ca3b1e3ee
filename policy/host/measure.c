/* Measures what a guest really uses, from cumulative counters and from its own report, which may be
 * hostile. */
#include <math.h>
#include <string.h>

#include "policy/host/internal.h"

/* Guest tools look at the memory every two minutes at worst, and one look may find no change. */
#define TOOLS_STALE (5 * VI_MIN)

/* Is the report plausible? Its total can't be much more than the guest was given, and no more than
 * the total can be available. */
bool policy_report_plausible(const struct policy_guest *in)
{
    return in->report && in->total_kb > 0 && in->available_kb <= in->total_kb &&
           in->total_kb <= in->max_kb + in->max_kb / 8 && in->swap_kb <= (uint64_t)1 << 40;
}

double policy_runnable(const struct guest_state *g, const struct policy_guest *in, double span_ns)
{
    double ns = (double)(in->cpu_time_ns - g->last_cpu_ns);
    if (in->steal_ms >= g->last_steal_ms)
        ns += (double)(in->steal_ms - g->last_steal_ms) * 1e6;
    return fmin(ns * 100.0 / span_ns, 100.0 * in->vcpus);
}

double policy_capped(double pct, uint32_t cap)
{
    return cap ? fmin(pct, cap) : pct;
}

static void measure_cpu(struct guest_state *g, vi_time now, const struct policy_guest *in)
{
    double span = (double)(now - g->last_at) * 1000.0; /* ns */
    double most = 100.0 * in->vcpus;
    if (span <= 0 && in->cpu_time_ns == g->last_cpu_ns)
        return; /* the counters weren't read since, so the last result stays */
    if (in->cpu_time_ns < g->last_cpu_ns || span <= 0) {
        g->measured = false; /* the guest was restarted, and its counters began again */
        g->n_recent = 0;
        return;
    }
    g->used_pct = (double)(in->cpu_time_ns - g->last_cpu_ns) * 100.0 / span;
    if (g->used_pct > most)
        g->used_pct = most;
    g->runnable_pct = policy_runnable(g, in, span);
    g->demand_pct = policy_capped(g->runnable_pct, in->cap);
    memmove(g->recent_pct + 1, g->recent_pct, sizeof g->recent_pct - sizeof g->recent_pct[0]);
    g->recent_pct[0] = g->demand_pct;
    if (g->n_recent < RECENT)
        g->n_recent++;
    g->measured = true;
}

/* Remembers the peak of each tenth of the shrink window. */
static void remember_peak(const struct policy *p, struct guest_state *g, vi_time now)
{
    vi_time tenth = p->cfg.shrink_window / PEAKS;
    if (g->peaks == 0 || now - g->peak_at >= tenth) {
        memmove(g->peak + 1, g->peak, sizeof g->peak - sizeof g->peak[0]);
        g->peak[0] = g->used_kb;
        g->peak_at = now;
        if (g->peaks < PEAKS)
            g->peaks++;
    } else if (g->used_kb > g->peak[0])
        g->peak[0] = g->used_kb;
}

#define RESIZED_KB 1024 /* a smaller change is only rounding by the balloon driver */

/* A report from before the balloon's last change is about the memory of that time. With it a guest
 * that was just given more would look fuller than before. */
bool policy_report_is_of_this_size(const struct guest_state *g)
{
    return g->resized_at == VI_NEVER || g->report_at > g->resized_at;
}

/* On a busy host the list is seconds older than a report, so it may not show a balloon's work. */
static bool is_at_rest(const struct policy *p, const struct guest_state *g, vi_time now)
{
    bool awaits_memory = g->in.current_kb + 4 * STEP_KB < g->in.target_kb && !g->stuck;

    return policy_report_is_of_this_size(g) && now - g->asked_at > p->cfg.period && !awaits_memory;
}

static void measure_memory(const struct policy *p, struct guest_state *g, vi_time now)
{
    const struct policy_guest *in = &g->in;
    double u;
    g->mem_above <<= 1;
    if (policy_has_agent(g)) {
        policy_need_measure(p, now, g, is_at_rest(p, g, now));
    } else if (g->report_good && policy_report_is_of_this_size(g)) {
        g->used_kb = vi_excess(in->current_kb, in->available_kb) + in->swap_kb;
    } else {
        return; /* an absent, old or implausible report is no reason to change memory */
    }
    remember_peak(p, g, now);
    evidence_measure(p, now, g);
    u = in->current_kb ? (double)g->used_kb / (double)in->current_kb : 0;
    g->mem_above |= u > p->cfg.range_high && evidence_of_need(p, now, g);
}

static void judge_cpu(const struct policy *p, struct guest_state *g)
{
    double u;
    g->cpu_above <<= 1;
    g->cpu_below <<= 1;
    if (!g->measured || g->entitlement <= 0)
        return;
    u = g->demand_pct / g->entitlement;
    g->cpu_above |= u > p->cfg.range_high;
    g->cpu_below |= u < p->cfg.range_low;
}

/* The figure that guest tools have when a guest is first seen may be of any age. */
static void take_report(const struct policy *p, vi_time now, struct guest_state *g,
                        const struct policy_guest *in, bool first)
{
    vi_time stale = p->cfg.report_stale;
    bool is_new = in->sequence != g->last_sequence || g->report_at == VI_NEVER;

    if (in->by_tools) {
        is_new = !first && (!g->in.report || in->sequence != g->last_sequence);
        stale = stale > TOOLS_STALE ? stale : TOOLS_STALE;
    }
    if (in->report && is_new)
        g->report_at = now;
    if (in->report)
        g->last_sequence = in->sequence;

    g->report_good =
        policy_report_plausible(in) && g->report_at != VI_NEVER && now - g->report_at <= stale;
}

/* Memory that was given a moment ago must not pass for free. */
static uint64_t target_of(const struct policy *p, const struct guest_state *g,
                          const struct policy_guest *in)
{
    return p->listed_at && g->asked_at >= p->listed_at ? g->asked_kb : in->target_kb;
}

static void measure_size(const struct policy *p, struct guest_state *g, vi_time now,
                         const struct policy_guest *in)
{
    uint64_t target = target_of(p, g, in);
    uint64_t was = g->in.current_kb, is = in->current_kb;
    if ((is > was ? is - was : was - is) > RESIZED_KB)
        g->resized = true;
    if (in->domid != g->in.domid || in->own_kb != g->in.own_kb)
        g->grown_at = now; /* it boots, or its operator has just chosen its size */
    if (in->domid != g->in.domid)
        g->need = (struct guest_need){.killed_at = g->need.killed_at};
    if (target != g->in.target_kb)
        g->short_kb = 0;
    if (in->own_kb != g->in.own_kb || in->min_kb != g->in.min_kb)
        g->asked_at = 0;

    if (is + STEP_KB < was)
        g->gave_at = now;
    if (!p->listed_at || p->listed_at > g->lowered_at)
        g->reached_kb = 0;
    g->in.current_kb = in->current_kb;
    g->in.target_kb = target;
    g->in.own_kb = in->own_kb;
    g->in.min_kb = in->min_kb;
}

void policy_measure_memory(struct policy *p, vi_time now, struct guest_state *g,
                           const struct policy_guest *in)
{
    measure_size(p, g, now, in);
    if (!in->report || !in->pressure.known || in->domid != g->in.domid)
        return;

    take_report(p, now, g, in, false);
    g->in.max_kb = in->max_kb;
    g->in.sequence = in->sequence;
    g->in.total_kb = in->total_kb;
    g->in.available_kb = in->available_kb;
    g->in.pressure = in->pressure;
    if (policy_has_agent(g)) {
        policy_need_measure(p, now, g, false);
        remember_peak(p, g, now);
        evidence_measure(p, now, g);
    }
}

void policy_measure(struct policy *p, vi_time now, struct guest_state *g,
                    const struct policy_guest *in)
{
    bool first = !g->used || g->awaited;
    vi_time at = p->read_at ? p->read_at : now;
    if (first) {
        struct guest_state fresh = {.used = true,
                                    .came_at = g->came_at,
                                    .history = g->history,
                                    .evidence.came_for_kb = g->evidence.came_for_kb,
                                    .demand_pct = g->awaited ? g->demand_pct : 0};
        *g = fresh;
        policy_rule_tag(&in->uuid, g->tag);
        g->report_at = VI_NEVER;
        g->resized_at = VI_NEVER;
        g->grown_at = g->seen_at = now;
        g->started_here = p->evaluated_at && !g->came_at;
        g->entitlement = 0;
        evidence_first_sight(p, now, g, in);
    } else {
        measure_size(p, g, now, in);
        if (g->resized)
            g->resized_at = now;
        g->resized = false;
        if (in->running)
            measure_cpu(g, at, in);
    }
    g->seen = true;
    if (in->running || !g->stopped_at)
        g->stopped_at = in->running ? 0 : now;
    take_report(p, now, g, in, first);
    g->in = *in;
    policy_set_frozen(g, in->frozen);
    g->in.target_kb = target_of(p, g, in);
    measure_memory(p, g, now);
    if (!first) {
        judge_cpu(p, g);
        if (g->measured && in->running)
            policy_forecast_guest(p, g, at);
    }
    g->last_at = at;
    g->last_cpu_ns = in->cpu_time_ns;
    g->last_steal_ms = in->steal_ms;
}
