/* Chooses a destination for a guest that an operator sends away. */
#include <float.h>
#include <math.h>
#include <stdio.h>

#include "peer/base/fail.h"
#include "policy/host/internal.h"
#include "policy/host/job/served.h"

double policy_order_rank(const struct guest_state *g, const struct policy_peer *q,
                         const struct policy_needs *n)
{
    if (policy_receives(g, &q->id))
        return DBL_MAX;
    if (policy_swaps(g, &q->id))
        return -1;

    double vcpus_pct = 100.0 * g->in.vcpus;
    double lacking = 1 - served_part(served_limit_pct(q->load.capacity_pct), vcpus_pct);
    return policy_utilisation(&q->load, n) + (lacking > 0 ? 1 + lacking : 0);
}

int policy_operator_choice(struct policy *p, vi_time now, const struct vi_id *guest,
                           struct vi_id *peer, char *why, size_t cap)
{
    p->looked = 0;
    policy_look(p, now, POLICY_PEERS);
    return policy_operator_choice_of(p, guest, false, p->peers, p->n_peers, peer, why, cap);
}

int policy_operator_choice_of(struct policy *p, const struct vi_id *guest, bool movable_now,
                              const struct policy_peer *peers, unsigned n, struct vi_id *peer,
                              char *why, size_t cap)
{
    struct guest_state *g = policy_guest_find(p, guest);
    struct policy_needs needs;
    double least = INFINITY;
    char forbids[POLICY_REASON] = "";
    bool drained = false; /* there is room, but only on such hosts */
    bool heard = false;
    if (!g)
        return vi_fail(VI_ENOTFOUND, why, cap, "no such guest here");
    bool passes = g->in.frozen || g->in.movable_soon || !g->in.why_not[0];
    bool movable = g->in.movable || movable_now;
    if (g->in.frozen || !movable)
        return vi_fail(passes ? VI_EAGAIN : VI_EUNSUPPORTED, why, cap, "%s can't move: %s",
                       g->in.name[0] ? g->in.name : "the guest",
                       g->in.frozen       ? "it is being moved"
                       : g->in.why_not[0] ? g->in.why_not
                                          : "it has only just come; try again in some seconds");
    policy_needs_of(g, &needs);
    for (unsigned i = 0; i < n; i++) {
        const struct policy_peer *q = &peers[i];
        const char *against;
        heard |= q->age <= POLICY_FRESH;
        if (q->age > POLICY_FRESH || q->load.free_kb < needs.kb)
            continue;
        drained |= q->load.draining;
        if (q->load.draining)
            continue;
        against = policy_ruled_out(p, g, &q->id);
        if (against) {
            snprintf(forbids, sizeof forbids, "%s", against);
            continue;
        }
        if (policy_order_rank(g, q, &needs) < least) {
            least = policy_order_rank(g, q, &needs);
            *peer = q->id;
        }
    }
    if (isinf(least)) {
        if (forbids[0])
            snprintf(why, cap, "%s can't go to a host that has room: %s", g->in.name, forbids);
        else if (drained)
            snprintf(
                why, cap,
                "only hosts that are being drained have room for %s: `violin undrain HOST` lets "
                "one take guests again",
                g->in.name);
        else if (!heard)
            snprintf(why, cap,
                     "no other host may take it, because none has reported its load "
                     "lately: see `violin members`");
        else
            snprintf(why, cap, "no other host that takes guests has %.0f MiB free for %s",
                     (double)needs.kb / 1024, g->in.name);
        return VI_EFULL;
    }
    return 0;
}
