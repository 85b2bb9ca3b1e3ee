/* The ranking for placement "pack": the largest and fullest host that keeps some room. That is best
 * fit (Johnson, Near-optimal bin packing algorithms, 1973). It goes by the hosts' forecasts, so
 * each host must have `lasting_known`. */
#ifndef POLICY_PLACE_PACK_H
#define POLICY_PLACE_PACK_H

#include "policy/place/place.h"

#define PLACE_PACK_FULL 0.90 /* most mean use of a host, as a part of its capacity */
/* The mean stays this many standard deviations below the capacity: short in one of twelve looks. */
#define PLACE_PACK_SPREADS 1.4

/* Returns whether host `a` stays on rather than `b`: the larger one does, then the fuller one, then
 * the one with the larger id. */
bool place_pack_prefers(const struct place_host *a, const struct place_host *b);
/* Sorts hosts into that order. */
void place_pack_sort(struct place_host *hosts, unsigned n);
/* Returns whether the host passes the filter, is of no late tier, and keeps its room with the
 * guest. It may be busy with other arrivals. */
bool place_pack_fits(const struct place_guest *g, const struct place_host *h);

#endif
