/* Estimates how long a guest's vCPUs have waited for a CPU, from samples of their states. Pure.
 *
 * The sampler itself pushes a vCPU aside, so counting those that wait would give too much. Steal is
 * rather the time that vCPUs were runnable, less the CPU time that they got. */
#ifndef XEN_LIBXL_STEAL_H
#define XEN_LIBXL_STEAL_H

#include <stdbool.h>

#include "peer/base/clock.h"

struct steal {
    uint64_t ns; /* the result: it only grows */
    vi_time at;  /* up to when it was counted; 0: never */
    uint64_t cpu_ns;
    int64_t error_ns;  /* CPU time that the samples have missed, and that later ones make up for */
    unsigned runnable; /* vCPUs in the latest sample */
    unsigned counts;   /* for so many more samples; a guest that is never seen waiting has none */
};

/* Counts the time up to now by the latest sample. cpu_ns: the guest's cumulative CPU time. */
void steal_count(struct steal *s, vi_time now, uint64_t cpu_ns, unsigned vcpus);
/* Call it right after steal_count(). `runnable` includes those that are `running`. */
void steal_sample(struct steal *s, unsigned runnable, unsigned running);

#endif
