/* The CPUs to which xl.conf(5) confines guests, by `vm.cpumask`, `vm.hvm.cpumask` and
 * `vm.pv.cpumask`. Pure. */
#ifndef XEN_CPUMASK_H
#define XEN_CPUMASK_H

#include <stdbool.h>
#include <stdint.h>

#define CPUMASK_CPUS 4096 /* further CPUs are in no mask */

struct cpumask_host {
    unsigned cpus;
    uint32_t node[CPUMASK_CPUS]; /* the NUMA node of each */
};

/* Does this text of xl.conf have a mask for such a guest? PVH counts as HVM. */
bool cpumask_is_set(const char *conf, bool pv);
/* Finds the CPUs that such a guest may use. Returns NULL, or the key whose value isn't valid. */
const char *cpumask_read(const char *conf, bool pv, const struct cpumask_host *host,
                         bool allowed[CPUMASK_CPUS]);

#endif
