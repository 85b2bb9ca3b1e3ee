/* The memory of a simulated guest as Linux manages it, without swap: programs that take memory at a
 * rate, a page cache with a working set, an OOM killer, and Violin's agent. Pure. */
#ifndef XEN_SIMULATED_KERNEL_H
#define XEN_SIMULATED_KERNEL_H

#include "xen/hypervisor.h"
#include "xen/memory_watch.h"

#define SIM_KERNEL_STEP (20 * VI_MSEC) /* the longest */

struct sim_kernel {
    bool booted;
    double used_kb;     /* by programs */
    uint64_t steady_kb; /* the same before their latest rise; a kill leaves so much */
    double hot_kb;      /* of the working set, in the cache */
    double known_kb;    /* of the working set, read at least once */
    double cold_kb;     /* other cache, which is evicted first */
    double read_kb, refault_kb;
    uint64_t kills;
    struct memory_watch watch;
    uint64_t holds;
    vi_time held;
    bool was_held; /* in the latest step */
    bool urges;    /* its report is urgent, and the owner hasn't passed it on yet */
};

struct sim_guest;

/* Other guests take their memory at once, and swap what doesn't fit. */
bool sim_has_kernel(const struct sim_guest *g);
void sim_kernel_run(struct sim_guest *g, vi_time now, vi_time dt);
/* The agent's report of the latest step. */
void sim_kernel_report(struct sim_guest *g);

#endif
