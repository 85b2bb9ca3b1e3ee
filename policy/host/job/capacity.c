/* See capacity.h. */
#include "policy/host/job/capacity.h"

#include <math.h>

/* A guest boots, and its owner logs in, before its job begins. */
#define STARTING_FOR (10 * VI_MIN)
/* The part of a vCPU that counts after that. Ordinary servers have many that stay idle. */
#define IDLE_PART (1.0 / 32)

void capacity_count_dormant(struct policy *p, vi_time now, const struct policy_snapshot *s)
{
    p->load.dormant_pct = s->reserved_pct;
    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++) {
        if (!g->used || !g->in.running)
            continue;

        double idle_pct = policy_capped(100.0 * g->in.vcpus, g->in.cap) - g->demand_pct;
        bool is_starting = g->started_here && now - g->seen_at < STARTING_FOR;
        p->load.dormant_pct += fmax(idle_pct, 0) * (is_starting ? 1 : IDLE_PART);
    }
}
