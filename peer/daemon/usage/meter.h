/* Turns samples of a host's guests into amounts of CPU time, vCPUs, memory and disk space. Pure.
 *
 * The meter is stored together with what it has counted. So a daemon that restarts goes on from
 * the stored counters, and counts the time between exactly once. */
#ifndef PEER_USAGE_METER_H
#define PEER_USAGE_METER_H

#include "peer/base/clock.h"
#include "peer/base/codec.h"
#include "xen/hypervisor.h"

#define USAGE_DAY (24 * VI_HOUR)
/* The guests of a host that is off for longer may have their disks elsewhere. */
#define METER_OFF_MOST VI_HOUR

struct usage_amount {
    double cpu_s, memory_mib_s, disk_mib_s;
    double vcpu_s;
    /* The part of `memory_mib_s` during which vCPUs were counted. A stored row may lack both
     * amounts. */
    double with_vcpus_mib_s;
};
/* Have guests run whose vCPUs weren't counted? */
bool usage_lacks_vcpus(const struct usage_amount *a);
void usage_add(struct usage_amount *to, const struct usage_amount *a, double part);
/* Raises each amount of `to` that is lower than that of `a`. Returns whether there was one. */
bool usage_raise(struct usage_amount *to, const struct usage_amount *a);

struct usage_meter {
    struct vi_id boot; /* zero: it has never had a sample */
    vi_time at, wall;  /* of the latest sample */
    unsigned n;
    struct meter_guest {
        uint32_t domid;
        uint8_t tag[4]; /* the end of its UUID, since domids are used again */
        uint64_t cpu_ns;
    } guest[HV_GUESTS_MAX];
    uint64_t disk_kb; /* of all guests */
};
extern const struct codec usage_meter_codec;

struct meter_sample {
    struct vi_id boot;
    vi_time at, wall;
    unsigned n;
    const struct hv_guest *guest;
};

/* The time between the latest sample and this one. */
vi_time meter_span(const struct usage_meter *m, const struct meter_sample *s);
/* The CPU time, vCPUs and memory that a guest of the sample has used in that time. */
struct usage_amount meter_used(const struct usage_meter *m, const struct meter_sample *s,
                               const struct hv_guest *g);
/* Makes it the latest sample. True: guests have come or gone. */
bool meter_advance(struct usage_meter *m, const struct meter_sample *s);
/* Which part of the span that ends at `wall` lies in that day since 1970. */
double meter_part_of_day(vi_time wall, vi_time span, uint32_t day);

#endif
