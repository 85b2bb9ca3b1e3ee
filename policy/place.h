/* Where new guests are made. They are taken to keep all their vCPUs busy, as the ranks of a job do.
 * Pure; `env create`, `env resize`, `guest create` and the simulator decide with it. */
#ifndef POLICY_PLACE_H
#define POLICY_PLACE_H

#include "policy/host/host.h"
#include "policy/host/job/blocks.h"
#include "policy/host/job/served.h"

#define PLACE_HOSTS 64

struct place_guest {
    uint64_t kb;
    unsigned vcpus;
};

struct place_host {
    uint64_t total_kb, free_kb;
    double capacity_pct;
    double claimed_pct;  /* see place_claimed_pct() */
    uint32_t speed;      /* as in struct policy_load */
    unsigned planned;    /* guests of the same command that it is to get */
    double yielding_pct; /* what other domains' guests want of `claimed_pct`, and would give up */
    struct served_cores cores;
    uint32_t node_cores; /* as in struct policy_load */
    uint64_t node_free_kb;
};

/* Returns the CPU that a host's guests want, or may soon want. */
double place_claimed_pct(const struct policy_load *l);
/* Describes a host by its summary, without planned guests. */
struct place_host place_host_of(const struct policy_load *l);
/* Is `a` the better host for one more such guest? Both have its memory. */
bool place_is_better(const struct place_guest *g, const struct place_host *a,
                     const struct place_host *b);

/* The sums over a domain's hosts. */
struct place_domain {
    uint64_t free_kb;
    double capacity_pct, claimed_pct;
};

/* The hosts of one domain, without planned guests. Further ones are left out. */
struct place_site {
    unsigned n;
    struct place_host host[PLACE_HOSTS];
};

/* What `guests` such guests would get in their home domain. */
struct place_home {
    double slowest; /* the part of its demand that the slowest gets; 0: the memory lacks */
    uint32_t speed; /* of its fastest host, against which that counts */
};

struct place_home place_at_home(const struct place_guest *g, unsigned guests,
                                const struct place_site *home);
/* Chooses the domain whose hosts are worth a look, of those that would take the guests. Returns its
 * index, or n if they should be made at home. */
unsigned place_domain(const struct place_guest *g, unsigned guests, struct place_home home,
                      const struct place_domain *others, unsigned n);
/* Would the slowest of them get so much more on those hosts that they should be made there? */
bool place_is_worth_leaving(const struct place_guest *g, unsigned guests, struct place_home home,
                            const struct place_site *away);
/* The same for hosts of another domain, where they get only what its own guests leave. */
bool place_is_worth_visiting(const struct place_guest *g, unsigned guests, struct place_home home,
                             const struct place_site *away);

#endif
