/* Chooses a destination for a guest that an operator sends away. */
#include "peer/base/fail.h"
#include "policy/host/internal.h"

/* Says why no host takes the guest, and returns the error. */
static int refuse(const struct guest_state *g, const struct place_guest *asks,
                  const struct place_host *peers, unsigned n, char *why, size_t cap)
{
    bool is_heard = false, has_drained_room = false;

    for (const struct place_host *q = peers; q < peers + n; q++) {
        enum place_reason reason = place_filter(asks, q).reason;

        is_heard |= reason != PLACE_STALE;
        has_drained_room |= reason == PLACE_DRAINING && q->load.free_kb >= asks->kb;
    }

    if (has_drained_room)
        return vi_fail(
            VI_EFULL, why, cap,
            "only hosts that are being drained have room for %s: `violin undrain HOST` lets "
            "one take guests again",
            g->in.name);
    if (!is_heard)
        return vi_fail(VI_EFULL, why, cap,
                       "no other host may take it, because none has reported its load "
                       "lately: see `violin members`");
    return vi_fail(VI_EFULL, why, cap, "no other host that takes guests has %.0f MiB free for %s",
                   (double)asks->kb / 1024, g->in.name);
}

int policy_operator_choice(struct policy *p, vi_time now, const struct vi_id *guest,
                           struct vi_id *peer, char *why, size_t cap)
{
    p->looked = 0;
    policy_look(p, now, POLICY_PEERS);
    return policy_operator_choice_of(p, guest, false, p->peers, p->n_peers, peer, why, cap);
}

int policy_operator_choice_of(struct policy *p, const struct vi_id *guest, bool movable_now,
                              struct place_host *peers, unsigned n, struct vi_id *peer, char *why,
                              size_t cap)
{
    struct guest_state *g = policy_guest_find(p, guest);
    struct policy_needs needs;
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
    struct place_guest asks = policy_describe(p, g, &needs);
    asks.crowds = true; /* the destination decides about its CPUs and its arrivals */
    asks.arrivals_max = 0;

    struct place_choice c = place_choose(&asks, peers, n, place_by_utilisation);
    if (!c.host && c.obstacle.reason)
        return vi_fail(VI_EFULL, why, cap, "%s can't go to a host that has room: %s", g->in.name,
                       PLACE_TEXT_OF(c.obstacle));
    if (!c.host)
        return refuse(g, &asks, peers, n, why, cap);

    *peer = c.host->id;
    return 0;
}
