/* Chooses the members that get rumours, summaries and records.
 *
 * In a large domain a host hardly ever has a session with a random member, and a handshake costs
 * more than most messages. A few rumours would even need more sessions than a host can have. So
 * there a host keeps a circle of random members, and replaces them one by one. All circles together
 * are a random graph, in which news spreads about as fast as among all. */
#include "gossip/internal.h"

#define RENEW_EVERY (15 * VI_SEC)

bool gossip_is_large(const struct gossip *g)
{
    return g->norder >= GOSSIP_LARGE;
}

/* Returns the member in this seat, who is replaced first if it isn't alive. */
static uint32_t seated(struct gossip *g, unsigned seat)
{
    uint32_t *i = &g->circle.member[seat];

    if (*i == GOSSIP_SELF || g->m[*i].state != GOSSIP_ALIVE)
        (void)gossip_pick(g, NULL, 1, i);
    return *i;
}

unsigned gossip_partners(struct gossip *g, unsigned n, uint32_t *out)
{
    struct gossip_circle *c = &g->circle;

    if (!gossip_is_large(g))
        return gossip_pick(g, NULL, n, out);
    if (g->now >= c->renew_at) {
        c->renew_at = g->now + RENEW_EVERY;
        c->member[c->renewed++ % GOSSIP_CIRCLE] = GOSSIP_SELF;
    }
    for (unsigned k = 0; k < n; k++)
        out[k] = seated(g, c->turn++ % GOSSIP_CIRCLE);
    return n;
}
