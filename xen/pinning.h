/* Chooses a CPU for each busy vCPU. Pure; both hypervisors use it.
 *
 * credit2 makes runqueues of at most 16 CPUs within a socket, and gives each the same load,
 * whatever its size and whichever of its CPUs guests may use. So vCPUs wait, or share cores, beside
 * idle CPUs. It also ignores soft affinities when it evens the load out. A core is always within
 * one runqueue, so a vCPU that is pinned to a core stays where it was put. */
#ifndef XEN_PINNING_H
#define XEN_PINNING_H

#include <stdbool.h>
#include <stdint.h>

#define PINNING_CPUS     1024 /* a larger host is left to Xen */
#define PINNING_RUNQUEUE 16   /* Xen's `sched_credit2_max_cpus_runqueue` */
#define PINNING_NONE     UINT16_MAX

/* A bit for each CPU, as in Xen's maps. */
struct pinning_set {
    uint8_t bits[PINNING_CPUS / 8];
};

static inline bool pinning_has(const struct pinning_set *s, unsigned cpu)
{
    return s->bits[cpu / 8] >> cpu % 8 & 1;
}

static inline void pinning_add(struct pinning_set *s, unsigned cpu)
{
    s->bits[cpu / 8] |= (uint8_t)(1 << cpu % 8);
}

unsigned pinning_count(const struct pinning_set *s);

struct pinning_host {
    unsigned cpus;
    bool has_runqueues;          /* several; with only one, Xen does as well by itself */
    struct pinning_set reserved; /* CPUs to which other vCPUs are confined, such as dom0's */
    struct pinning_cpu {
        uint32_t socket, core; /* as Xen numbers them: each socket's cores begin anew */
        uint16_t first;        /* the lowest CPU of that core */
    } cpu[PINNING_CPUS];
};

/* Adds the host's next CPU. */
void pinning_host_add(struct pinning_host *h, uint32_t socket, uint32_t core);

struct pinning_vcpu {
    struct pinning_set allowed; /* by its operator and its pool */
    struct pinning_set near;    /* to its memory; may be empty */
    bool is_fixed;              /* it needs a CPU, too, but Violin must not pin it */
    uint16_t had;               /* the CPU that it was given before, or PINNING_NONE */
    uint16_t gets;              /* the result, or PINNING_NONE */
};

/* Whole cores come first, and then nearness to the memory. A vCPU keeps its CPU unless it can have
 * a better one. Where there are more vCPUs than CPUs, none gets any, so that weights divide those.
 * A vCPU for which only a reserved core is left isn't pinned, unless it may use no other core. */
void pinning_plan(const struct pinning_host *h, struct pinning_vcpu *vcpus, unsigned n);

#endif
