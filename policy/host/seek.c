/* Searches all summaries for a destination when too few of the hosts that were drawn fit.
 *
 * In a large domain only some hundred summaries are fresh at any time. An old one still tells where
 * room is likely, so some of those hosts are asked for a new one. The choice waits a second for
 * them. */
#include "policy/host/internal.h"

#define FOUND     8 /* hosts with fresh summaries that are kept, and with old ones that are asked */
#define ASK_EVERY (10 * VI_SEC)
#define WAIT      VI_SEC
#define SEARCHES  4 /* in one step, because each reads every summary of the domain */

/* A random choice of all that were offered, so that hosts don't all find the same. */
struct sample {
    unsigned offered;
    struct vi_id id[FOUND];
};

static void offer(struct policy *p, struct sample *s, const struct vi_id *id)
{
    unsigned at = s->offered < FOUND ? s->offered : vi_rng_below(p->rng, s->offered + 1);
    if (at < FOUND)
        s->id[at] = *id;
    s->offered++;
}

static void ask(struct policy *p, vi_time now, const struct sample *old)
{
    if (!old->offered || (p->sought_at && now - p->sought_at < ASK_EVERY))
        return;
    p->sought_at = now;
    for (unsigned i = 0; i < old->offered && i < FOUND; i++) {
        struct policy_effect *fx = policy_push(p, POLICY_FX_REFRESH);
        if (fx)
            fx->peer = old->id[i];
    }
}

static bool fits(struct policy *p, const struct guest_state *g, const struct place_guest *asks,
                 const struct place_host *q)
{
    return place_fits(asks, q) &&
           (p->load.draining ||
            !policy_io_unfit(p, g, &q->load, p->choosing.motive == MOVE_FOR_IO));
}

bool policy_seek(struct policy *p, vi_time now, const struct guest_state *g,
                 const struct place_guest *asks, const struct vi_id *only)
{
    struct sample fresh = {0}, old = {0};
    struct place_host q;
    size_t pos = 0;
    if (!p->cfg.next_peer || p->searches++ >= SEARCHES)
        return false;
    while (p->cfg.next_peer(p->cfg.peers_arg, now, &pos, &q)) {
        bool is_old = q.age > POLICY_FRESH;
        if (only ? !vi_id_equal(only, &q.id) : !is_old && p->n_peers < POLICY_PEERS)
            continue; /* a list that isn't full has all fresh ones already */
        q.age = 0;
        q.load.arrivals = 0;
        if (only || fits(p, g, asks, &q))
            offer(p, is_old ? &old : &fresh, &q.id);
    }
    ask(p, now, &old);
    for (unsigned i = 0; i < fresh.offered && i < FOUND; i++)
        (void)policy_look_at(p, now, &fresh.id[i]);
    return fresh.offered > 0;
}

bool policy_seek_waits(struct policy *p, vi_time now)
{
    if (!p->sought_at || now - p->sought_at >= WAIT)
        return false;
    p->seeking = true;
    p->mended_at = p->gathered_at = 0; /* this attempt doesn't count */
    policy_hurry(p, now);
    return true;
}
