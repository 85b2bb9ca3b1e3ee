/* What `make bench-gossip` measures: each case is one run of many gossip cores on virtual time,
 * from one seed, and gives named figures. tests/bench/bench_gossip.py runs many and takes medians.
 */
#ifndef TESTS_SIM_MEASURE_H
#define TESTS_SIM_MEASURE_H

#include <stdint.h>

#include "gossip/gossip.h"

struct measure_config {
    uint64_t seed;
    unsigned n;         /* members; 0: as the case has it */
    bool swim;          /* SWIM as published, without what came after it */
    double alpha, beta; /* 0: as they are */
    unsigned anomalous; /* interval, threshold: members that are blocked … */
    double blocked_s;   /* … for so long … */
    double normal_s;    /* … and then not for so long */
    double duration_s;  /* 0: as the case has it */
    unsigned domains;   /* federation: so many; 0: 100 */
};

struct run;
struct measure_case {
    const char *name, *what;
    bool (*play)(struct run *r);
    unsigned members; /* unless the config says how many; 0: it makes its own world */
    bool formed;      /* they know each other before it is played */
};
/* The last one has a NULL name. */
extern const struct measure_case measure_cases[];
/* Prints the figures. False: it came to no end. */
bool measure_run(const struct measure_case *which, const struct measure_config *c);

/* SWIM with suspicion and incarnations, as memberlist without Lifeguard: no local health, one fixed
 * suspicion, no guards, others' verdicts believed. */
void measure_swim(struct gossip_config *c);

#endif
