/* Gets the other hosts' summaries, but only when a guest should migrate, because nearly always
 * nothing is short. A choice of three out of some random hosts is about as good as one out of all,
 * and its cost doesn't grow with the domain (Mitzenmacher, The power of two choices in randomized
 * load balancing, 2001). */
#include "policy/host/internal.h"

void policy_look(struct policy *p, vi_time now, unsigned most)
{
    if (p->looked >= most)
        return;
    p->n_peers = p->cfg.peers ? p->cfg.peers(p->cfg.peers_arg, now, p->peers, most) : 0;
    p->looked = most;
}

const struct place_host *policy_look_at(struct policy *p, vi_time now, const struct vi_id *host)
{
    struct place_host found;
    unsigned at;
    for (unsigned i = 0; i < p->n_peers; i++)
        if (vi_id_equal(&p->peers[i].id, host))
            return &p->peers[i];
    if (!p->cfg.peer || vi_id_equal(host, &p->self) ||
        !p->cfg.peer(p->cfg.peers_arg, now, host, &found))
        return NULL;
    /* The end of a full list has its oldest summaries. */
    at = p->n_peers < POLICY_PEERS ? p->n_peers++ : POLICY_PEERS - 1 - p->replaced++ % POLICY_PEERS;
    p->peers[at] = found;
    return &p->peers[at];
}
