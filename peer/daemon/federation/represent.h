/* How a host takes part in choosing its domain's representative, and how a representative makes
 * summaries and views. The daemon (representative.c) and the simulator
 * (tests/sim/peers/violin_gossip.c) both use it. gossip/representative.h decides who represents,
 * and record.h has the records. Pure: it steps the gossip cores that the caller hands in. */
#ifndef PEER_REPRESENT_H
#define PEER_REPRESENT_H

#include "gossip/gossip.h"
#include "peer/daemon/federation/record.h"

#define REPRESENT_LOOK VI_SEC /* between two looks for news in the domain's load */

/* Ranks all living members of the domain by what they say of themselves. id is this host, and own
 * is what it says. */
void represent_rank(struct representative *r, vi_time now, const struct gossip *domain,
                    const struct vi_id *id, const struct representative_meta *own);
/* Tells the members if this host has begun or ceased to represent the domain, or to stand aside.
 * Returns true if it had to; the caller then ranks the members again. */
bool represent_say(const struct representative *r, vi_time now, struct gossip *domain,
                   struct representative_meta *own);
/* Somebody declares that it represents the domain. Returns 0, or VI_ENOTFOUND if it is no member.
 * *tell: the caller must answer that this host represents the domain. */
int represent_declared(struct representative *r, vi_time now, const struct gossip *domain,
                       const struct vi_id *from, bool *tell);

/* Counts the domain's living and suspected hosts. */
void represent_count(const struct gossip *domain, struct federation_summary *s);
/* The version for the domain's next summary: wall, in µs since 1970, or the present version plus
 * one if the former representative's clock was ahead. */
uint64_t represent_version(const struct gossip *fed, const struct vi_id *key, uint64_t wall);
/* Is the domain's summary worth publishing before its time? Other domains may wait for CPU that has
 * become free, or ask in vain for CPU that has been taken. */
bool represent_is_news(const struct gossip *fed, const struct vi_id *key,
                       const struct federation_summary *s);
/* Makes a view of another domain from its latest summary, with a higher version than `before`. The
 * caller fills in the domain's representative. */
void represent_view(const struct gossip *fed, const struct vi_id *key, const char *domain,
                    uint64_t wall, uint64_t before, struct federation_view *out);
/* Did a summary of the domain come lately? heard: when the latest came; 0: never. If not, the next
 * summary is passed on to the members at once. */
bool represent_fresh(vi_time now, vi_time heard);

#endif
