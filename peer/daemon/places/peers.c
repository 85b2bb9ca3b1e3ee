/* See peers.h. */
#include "peer/daemon/places/peers.h"

#include "peer/daemon/places/places.h"

static bool one_peer(const struct daemon *d, const struct gossip_summary *s, struct place_host *out)
{
    *out = (struct place_host){.id = s->id, .age = s->age};
    return !vi_id_equal(&s->id, &d->me.id) && !policy_summary_decode(&out->load, s->bytes, s->len);
}

static bool peer_of(void *arg, vi_time now, const struct vi_id *id, struct place_host *out)
{
    const struct daemon *d = arg;
    struct gossip_summary s;
    return gossip_summary_get(d->gossip, now, id, &s) && one_peer(d, &s, out);
}

bool places_next_peer(void *daemon, vi_time now, size_t *pos, struct place_host *out)
{
    const struct daemon *d = daemon;
    struct gossip_summary s;
    while (gossip_summary_next(d->gossip, now, pos, &s))
        if (one_peer(d, &s, out))
            return true;
    return false;
}

static unsigned peers_of(void *arg, vi_time now, struct place_host *peers, unsigned most)
{
    struct daemon *d = arg;
    struct gossip_round r;
    struct gossip_summary s;
    unsigned n = 0;
    gossip_round_fresh(d->gossip, most < gossip_alive(d->gossip) ? vi_rng_u64(&d->rng) : 0,
                       POLICY_FRESH, &r);
    while (n < most && gossip_summary_drawn(d->gossip, now, &r, &s))
        n += one_peer(d, &s, &peers[n]);
    return n;
}

void places_peers_attach(struct policy_config *c)
{
    c->peers = peers_of;
    c->peer = peer_of;
    c->next_peer = places_next_peer;
}
