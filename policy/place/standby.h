/* The ranking of standbys and witnesses. Among hosts that suit equally, each guest and each
 * environment has an order of its own (rendezvous hashing). All hosts agree on that order, and it
 * spreads the work. */
#ifndef POLICY_PLACE_STANDBY_H
#define POLICY_PLACE_STANDBY_H

#include "policy/place/place.h"

#define PLACE_CANDIDATES 16

/* The best hosts so far, the best first. The caller sets the first two members. */
struct place_candidates {
    struct vi_id key; /* the guest's id, or for witnesses the environment's */
    /* NULL: the hosts are to be witnesses. The guest's `standby` is its former one, and `pct` what
     * it wants while it boots. */
    const struct place_guest *guest;
    unsigned n;
    struct vi_id host[PLACE_CANDIDATES];
    uint64_t score[PLACE_CANDIDATES];
};

/* Returns whether the host could enter the list with any load. In a large domain, this spares the
 * caller most summaries. */
bool place_may_be_candidate(const struct place_candidates *c, const struct vi_id *host);
/* Enters the host at its rank. A host without a summary has the age VI_NEVER. */
void place_add_candidate(struct place_candidates *c, const struct place_host *h);
/* Returns whether the guest would get its CPU on a host with this load, where visitors give way. */
bool place_has_cpus_to_boot(const struct place_guest *g, const struct policy_load *l);

#endif
