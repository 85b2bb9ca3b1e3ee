/* Keeps the CPU counters of this host's guests for half a minute, and finds the guest that got the
 * least of what it wanted. Pure. */
#ifndef PEER_GAINS_SHARES_H
#define PEER_GAINS_SHARES_H

#include "peer/daemon/gains/wire.h"

#define SHARES_GUESTS  1024
#define SHARES_GAP     (900 * VI_MSEC) /* between two samples, at least */
#define SHARES_SAMPLES 36              /* they cover GAIN_SPAN_MOST_S */
/* A guest that wants less of one CPU is idle: a few wake-ups would decide its share. */
#define SHARES_IDLE 0.1

struct cpu_sample {
    vi_time at;
    uint64_t used_ns, waited_ns;
};

/* All zeros at first. */
struct cpu_shares {
    unsigned n, next;
    struct sampled_guest {
        uint32_t domid;
        vi_time seen_at;
        uint64_t taken; /* samples so far; the ring has the latest */
        struct cpu_sample ring[SHARES_SAMPLES];
    } guest[SHARES_GUESTS];
};

/* Call the first for each running guest of a list, and then the second with that list's time. */
void shares_note(struct cpu_shares *s, uint32_t domid, struct cpu_sample is);
void shares_forget_others(struct cpu_shares *s, vi_time at);

/* Adds a running guest to the reading, with its share in the last `span`. */
void shares_read(const struct cpu_shares *s, uint32_t domid, const char *name, vi_time span,
                 struct gain_reading *r);
/* Adds one host's reading to that of all. */
void shares_add(struct gain_reading *all, const struct gain_reading *one);
/* Returns the lesser of two shares, of which any may be unknown. */
double shares_least(double a, double b);

#endif
