/* In which domain guests should be. Pure; see README.md. */
#ifndef POLICY_PLACE_DOMAIN_H
#define POLICY_PLACE_DOMAIN_H

#include "policy/place/place.h"

#define PLACE_HOSTS 64

/* The sums over a domain's hosts. */
struct place_domain {
    uint64_t free_kb;
    double capacity_pct, claimed_pct;
};

/* Ranks a domain for guests that need so much together: the higher, the better. From 1 on, that is
 * how often their memory and CPU fit into what is free. Below 1, it is the part of their demand
 * that all guests there would get, and 0 if the memory lacks. */
double place_rank_domain(const struct place_domain *d, uint64_t kb, double pct);

/* What a lender allows the guests of one other domain, or what they take. */
struct place_limits {
    uint32_t guests;
    uint64_t kb;
    double pct;
};

/* Returns PLACE_LENDER if `total` exceeds a limit, and else PLACE_FITS. Only the lender knows its
 * limits, and the total of all its hosts. */
enum place_reason place_filter_lender(const struct place_limits *limits,
                                      const struct place_limits *total);
/* Names the first limit that `total` passes, or else that of the CPUs. `domain` is the subject. */
void place_name_limit(const char *domain, const struct place_limits *limits,
                      const struct place_limits *total, char *why, size_t cap);

/* The best hosts of one domain, without planned guests. */
struct place_site {
    unsigned n;
    struct place_host host[PLACE_HOSTS];
};

/* What several new guests would get in their home domain. */
struct place_home {
    double slowest; /* the part of its demand that the slowest gets; 0: one finds no host */
    uint32_t speed; /* of the fastest host, against which that counts */
};

struct place_home place_at_home(const struct place_guest *g, unsigned guests,
                                const struct place_site *home);
/* Chooses the domain whose hosts are worth a look, of those that would take the new guests. Returns
 * its index, or n if they should be made at home. */
unsigned place_domain(const struct place_guest *g, unsigned guests, struct place_home home,
                      const struct place_domain *others, unsigned n);
/* Returns whether the slowest guest would get clearly more on those hosts of another domain, where
 * visitors get only what the domain's own guests leave. */
bool place_is_worth_visiting(const struct place_guest *g, unsigned guests, struct place_home home,
                             const struct place_site *away);
/* Returns whether a guest that is about to start gains clearly by going `there`. */
bool place_is_worth_leaving(const struct place_guest *g, const struct place_host *here,
                            const struct place_host *there);

#endif
