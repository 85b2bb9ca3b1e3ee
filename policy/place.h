/* Where new guests are made. They are taken to keep all their vCPUs busy, as the ranks of a job do.
 * Pure; `env create`, `env resize`, `guest create` and the simulator decide with it. */
#ifndef POLICY_PLACE_H
#define POLICY_PLACE_H

#include "policy/host/host.h"

struct place_guest {
    uint64_t kb;
    unsigned vcpus;
};

struct place_host {
    uint64_t total_kb, free_kb;
    double capacity_pct;
    double claimed_pct; /* see place_claimed_pct() */
    uint32_t speed;     /* as in struct policy_load */
    unsigned planned;   /* guests of the same command that it is to get */
};

/* Returns the CPU that a host's guests want, or may soon want. */
double place_claimed_pct(const struct policy_load *l);
/* Describes a host by its summary, without planned guests. */
struct place_host place_host_of(const struct policy_load *l);
/* Is `a` the better host for one more such guest? Both have its memory. */
bool place_is_better(const struct place_guest *g, const struct place_host *a,
                     const struct place_host *b);

/* Sorts the hosts of guests that are numbered one after another, so that neighbours share a host.
 * These talk most in a parallel job. */
void place_in_blocks(unsigned *host, unsigned guests);

/* The sums over a domain's hosts. */
struct place_domain {
    uint64_t free_kb;
    double capacity_pct, claimed_pct;
};

/* Chooses the domain for `guests` such guests. domains[0] is their home, and the others are those
 * that would take them. Returns an index. */
unsigned place_domain(const struct place_guest *g, unsigned guests,
                      const struct place_domain *domains, unsigned n);

#endif
