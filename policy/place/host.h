/* The one description of a host: its summary, and what a decision has planned for it. */
#ifndef POLICY_PLACE_HOST_H
#define POLICY_PLACE_HOST_H

#include "peer/base/clock.h"
#include "peer/base/id.h"
#include "peer/base/io.h"

#define POLICY_SUMMARY 64 /* most bytes */
/* A host whose summary is older than this is no destination. */
#define POLICY_FRESH (30 * VI_SEC)

/* A host's network and disk load (policy/host/io.c). */
struct policy_io {
    bool known; /* false: not measured yet */
    bool saturated[IO_KINDS];
    double used[IO_KINDS]; /* the part of the capacity, 0 … 1 */
    double uplink_bytes_s; /* 0: not known, so the uplink never counts as used */
};

/* A host's load, as it tells others in its summary. */
struct policy_load {
    double capacity_pct, demand_pct, entitled_pct;
    uint64_t total_kb, charged_kb, free_kb; /* what guests would give up counts as free */
    uint32_t guests, arrivals;
    struct policy_io io;
    bool observes; /* its policy only tells what it would do */
    bool draining; /* an operator wants it empty, so it accepts no guests */
    bool drained;  /* it is empty */
    bool paused;   /* an operator has paused its policy */
    bool packs;    /* placement "pack" */
    bool has_pool; /* so a standby copy there keeps snapshots; the policy only passes this on */
    /* It has observed its guests long enough (policy/host/forecast.c): the next two fields are
     * valid. */
    bool lasting_known;
    double lasting_pct; /* the mean that is expected of its guests' demand */
    double spread_pct;  /* the standard deviation that is expected of it */
    /* What guests get of its CPU, and its time stamp counter, as the owner encodes them
     * (xen/cpu.h). The policy only passes them on. 0: not known. */
    uint64_t cpu, tsc;
    /* What served.h makes its model of. 0: not known. */
    uint32_t cores, speed;
    uint32_t yield_pct; /* its `smt-yield` */
    /* The most cores, and the most free memory, that one NUMA node has. 0 cores: there is one node.
     */
    uint32_t node_cores;
    uint64_t node_free_kb;
    /* CPU that isn't wanted yet, but may soon be: of idle vCPUs, and of guests that are arriving.
     */
    double dormant_pct;
    double yielding_pct; /* the part of the demand that gives way to this domain's own guests */

    /* The CPUs of the pool in which guests are created. 0: the pool has all CPUs. */
    uint32_t pool_cpus;
    double other_pools_pct; /* the part of the demand that guests in other CPU pools have */

    bool disk_known; /* the next field is valid */
    uint64_t disk_free_kb;
    bool has_failed;    /* the host has just failed to create a guest, so it is chosen last */
    bool knows_serials; /* its release keeps an environment's jobs apart: see turn_job_id() */
    /* Guests have come or gone since the host counted its memory. Only an answer says so. */
    bool is_outdated;
};

struct place_host {
    struct vi_id id;
    struct policy_load load;
    vi_time age;      /* of the summary */
    unsigned planned; /* guests like the present one that the same decision has assigned to it */
};

/* The encoder returns the length, the decoder 0, or both an error. Input may be hostile. */
int policy_summary_encode(const struct policy_load *l, uint8_t *out, size_t cap);
int policy_summary_decode(struct policy_load *l, const uint8_t *data, size_t len);
/* Returns NULL, or a sentence such as "its uplink is saturated". */
const char *policy_saturated(const struct policy_load *l);

/* Returns the CPU that a further guest and the host's others can share, within its CPU pool. */
double place_capacity_pct(const struct policy_load *l);
/* Returns the part of a host's demand, present or expected, that is in that pool. */
double place_in_pool_pct(const struct policy_load *l, double demand_pct);
/* Returns the demand that still fits into that pool. It is negative if the pool is overloaded. */
double place_free_pct(const struct policy_load *l);
/* Returns the CPU that a host's guests want, or may soon want. */
double place_claimed_pct(const struct policy_load *l);
/* Returns the whole CPUs of the host's CPU pool that are left beside `claimed_pct`. */
unsigned place_whole_cpus(const struct policy_load *l, double claimed_pct);

#endif
