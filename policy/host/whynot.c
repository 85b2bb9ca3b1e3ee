/* Lists every reason why a guest would not go to a host, and not only the first. Both sides use the
 * same checks as for a real decision. */
#include <stdio.h>
#include <string.h>

#include "policy/host/internal.h"

static unsigned add(char out[][POLICY_REASON], unsigned n, unsigned most, const char *why)
{
    if (!why || !why[0] || n >= most)
        return n;
    snprintf(out[n], POLICY_REASON, "%s", why);
    return n + 1;
}

unsigned policy_take_reasons(const struct policy *p, const struct policy_needs *needs,
                             uint64_t reserved_kb, double reserved_pct, unsigned arrivals,
                             char out[][POLICY_REASON], unsigned most)
{
    const struct policy_needs nothing = {.kb = 0}, memory = {.kb = needs->kb},
                              cpu = {.pct = needs->pct};
    char why[POLICY_REASON];
    unsigned n = 0;
    /* Each need is checked separately. A reason that would refuse even a guest without needs is
     * listed only once. */
    if (policy_can_take(p, &nothing, 0, 0, 0, why, sizeof why))
        return add(out, n, most, why);
    if (policy_can_take(p, &nothing, 0, 0, arrivals, why, sizeof why))
        n = add(out, n, most, why);
    if (policy_can_take(p, &memory, reserved_kb, 0, 0, why, sizeof why))
        n = add(out, n, most, why);
    if (policy_can_take(p, &cpu, 0, reserved_pct, 0, why, sizeof why))
        n = add(out, n, most, why);
    return n;
}

void policy_promised_others(const struct policy *p, vi_time now, const struct vi_id *from,
                            uint64_t *kb, double *pct)
{
    for (unsigned i = 0; i < SAID_YES; i++) {
        const struct said_yes *y = &p->said_yes[i];
        if (now >= y->until || (from && vi_id_equal(&y->to, from)))
            continue;
        *kb += y->kb;
        *pct += y->pct;
    }
}

bool policy_take_beyond(const struct policy *p, const struct policy_needs *needs,
                        double reserved_pct, char out[POLICY_REASON])
{
    return policy_beyond_range(p, needs, reserved_pct, out, POLICY_REASON);
}

unsigned policy_send_reasons(struct policy *p, vi_time now, const struct vi_id *guest,
                             const struct vi_id *peer, char out[][POLICY_REASON], unsigned most)
{
    const struct guest_state *g = policy_guest_find(p, guest);
    struct place_host there = {.id = *peer};
    unsigned n = 0;
    if (!g)
        return 0;
    n = add(out, n, most, policy_rather_stays(p, now, g));
    if (policy_swaps(g, NULL) && !policy_swaps(g, peer))
        n = add(out, n, most, POLICY_NOT_STANDBY);
    /* A host that is saturated already says so itself. */
    if (p->cfg.peer && p->cfg.peer(p->cfg.peers_arg, now, peer, &there) &&
        !policy_saturated(&there.load))
        n = add(out, n, most, policy_io_unfit(p, g, &there.load, false));

    /* The peer tells by itself whether it has room. */
    const struct place_guest asks = policy_describe(p, g, &(struct policy_needs){0});
    const struct place_guest nothing = {.crowds = true};
    n = add(out, n, most,
            policy_peer_unfit(p, now, g, &(struct place_host){.id = *peer}, &nothing));
    return add(out, n, most, PLACE_TEXT_OF(place_permits(&asks, &there)));
}

unsigned policy_rank(struct policy *p, vi_time now, const struct vi_id *peer,
                     const struct policy_load *there, const struct policy_needs *needs,
                     double *utilisation, unsigned *of)
{
    struct place_guest asks = {.kb = needs->kb, .pct = needs->pct, .crowds = needs->crowds};
    unsigned before = 0;

    policy_add_limits(p, policy_capacity(p), &asks);
    *utilisation = place_utilisation(there, asks.kb, asks.pct);
    *of = 1;
    p->looked = 0;
    policy_look(p, now, POLICY_PEERS);
    for (unsigned i = 0; i < p->n_peers; i++) {
        if (vi_id_equal(&p->peers[i].id, peer) || !place_fits(&asks, &p->peers[i]))
            continue;
        (*of)++;
        before += place_utilisation(&p->peers[i].load, asks.kb, asks.pct) < *utilisation;
    }
    return before + 1;
}
