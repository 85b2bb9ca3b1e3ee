/* Pins busy vCPUs to the cores that xen/pinning.h chooses, and finds what confines a guest. */
#ifndef XEN_LIBXL_PINS_H
#define XEN_LIBXL_PINS_H

#include "xen/pinning.h"

#define PINS_VCPUS 128 /* of a guest; further ones are left to Xen */

struct backend;
struct backend_op;
struct hv_host;

struct pins {
    bool is_allowed;  /* by HV_SET_SPREAD */
    bool is_recalled; /* the note of an earlier agent was read */
    uint32_t cpus;    /* as in struct hv_guest */
    bool has_whole_pool;
    struct pins_note {
        struct pinning_set own;   /* the hard affinity that its operator gave all its vCPUs */
        uint16_t cpu[PINS_VCPUS]; /* 1 + the CPU to whose core each is pinned; 0: it isn't */
    } note;
    uint8_t load[PINS_VCPUS]; /* how often each was runnable lately, of 255 */
};

void pins_sample(struct pins *p, unsigned vcpu, bool is_runnable);
/* Looks at the busy guests' affinities, and brings the pins up to date. */
void backend_pins_look(struct backend *lx);
void backend_pins_allow(struct backend_op *op); /* HV_SET_SPREAD */
void backend_unpin_all(struct backend *lx);
/* Fills in the host's cores, NUMA nodes and runqueues. */
void backend_topology(struct backend *lx, struct hv_host *host);

#endif
