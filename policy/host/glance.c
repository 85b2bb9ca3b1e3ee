/* Glances: short looks between two full evaluations, for a host whose guests want much more CPU
 * than it has. A glance measures what guests used since the last full evaluation. So a shortage
 * that must hold in k of n looks is noticed within seconds, and a short peak still migrates nobody.
 * Weights and memory only change in full evaluations. */
#include "policy/host/internal.h"
#include "policy/host/job/capacity.h"
#include "policy/host/visitors.h"

#define SHORT 0.02 /* a smaller part of the host's CPU counts as a measuring error */
/* If more than this part is missing, several guests may leave at the same time, and the next one
 * follows as soon as one has left. */
#define PRESSES 0.05
#define GLANCE  0.15 /* if more than this part is missing, the host glances */
/* if more than this part is missing, one look counts twice, because noise is smaller */
#define TWICE 0.30
#define PART  5 /* the time between glances is the period divided by this */
#define PARTS 1
/* most glances after a full evaluation, so that its results don't get too old */
#define GLANCES 2

/* Returns how much CPU is missing, as a part of what the host has. */
static double lacks(const struct policy *p, double leaving)
{
    double capacity = capacity_obtainable(p), wanted = p->load.demand_pct - leaving;
    return capacity > 0 && wanted > capacity ? wanted / capacity - 1 : 0;
}

bool policy_presses(const struct policy *p)
{
    return lacks(p, p->leaving_pct) > PRESSES;
}

static void look_again(struct policy *p, vi_time now)
{
    vi_time soon = now + p->cfg.period * PARTS / PART, full = p->evaluated_at + p->cfg.period;
    p->next = p->glances > 0 && soon < full ? soon : full;
}

static void note_look(struct policy *p, double part)
{
    p->cpu_short = p->cpu_short << 1 | (part > SHORT || p->stranded.wait_pct > 0);
    if (part > TWICE)
        p->cpu_short = p->cpu_short << 1 | 1;
}

void policy_judge_host(struct policy *p, vi_time now)
{
    double part = lacks(p, 0);
    note_look(p, part);
    p->glances = part > GLANCE && !policy_k_of_n(p, p->cpu_short) ? GLANCES : 0;
    look_again(p, now);
}

/* Measures a guest since the last full evaluation. One that came later has no figures yet, so what
 * was expected of it stays. */
static void demand_since(struct policy *p, vi_time now, const struct policy_guest *in)
{
    struct guest_state *g = policy_guest_find(p, &in->uuid);
    double span = g ? (double)((p->read_at ? p->read_at : now) - g->last_at) * 1000.0 : 0;
    if (!g)
        return;
    policy_set_frozen(g, in->frozen);
    if (!g->measured || span <= 0 || in->cpu_time_ns < g->last_cpu_ns)
        return;
    g->demand_pct = policy_capped(policy_runnable(g, in, span), in->cap);
}

void policy_sum_demand(struct policy *p)
{
    p->load.demand_pct = p->level_pct = p->unmanaged_pct;
    p->load.yielding_pct = 0;
    for (unsigned i = 0; i < p->top; i++)
        if (p->guests[i].used && (p->guests[i].in.running || p->guests[i].awaited)) {
            p->load.demand_pct += p->guests[i].demand_pct;
            p->load.yielding_pct += visitors_yielding_pct(&p->guests[i]);
            p->level_pct += policy_level(p->guests[i].demand_pct, p->cfg.range_high);
        }
}

void policy_glance(struct policy *p, vi_time now, const struct policy_snapshot *s)
{
    p->read_at = s->at;
    for (unsigned i = 0; i < s->n_guests; i++)
        demand_since(p, now, &s->guests[i]);
    policy_sum_demand(p);
    note_look(p, lacks(p, 0));
    p->glances = lacks(p, 0) > GLANCE ? p->glances - 1 : 0;
    look_again(p, now);
}
