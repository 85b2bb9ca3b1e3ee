/* Judges from the load of the data path's threads whether they hold the guests' traffic back, and
 * what would help. Pure. */
#ifndef PEER_ETHERNET_BOTTLENECK_H
#define PEER_ETHERNET_BOTTLENECK_H

#include "overlay/overlay.h"

#define BOTTLENECK_LOOK  (2 * VI_SEC)
#define BOTTLENECK_LOOKS 3 /* in a row must agree, both to find one and to end it */

enum bottleneck_kind {
    BOTTLENECK_NONE,
    BOTTLENECK_THREADS, /* all are busy, and the host has CPUs for more */
    BOTTLENECK_FLOWS,   /* some are busy, and others could take further flows */
    BOTTLENECK_CPUS,    /* they wait for a CPU, or have all there are */
    BOTTLENECK_MOST,    /* all are busy, and there can be no more */
    BOTTLENECK_LINK     /* frames are dropped although the threads have time */
};

struct bottleneck_look {
    vi_time at;
    struct datapath_load load;
    uint64_t dropped; /* frames that the queues had no room for, since the start */
    unsigned cpus;
    /* Ticks in which all CPUs have worked, and in which Xen ran others while they had work.
     * Debian's kernel counts the latter as time that a thread has run. */
    uint64_t worked, stolen;
};

struct bottleneck { /* set it to zero before use */
    enum bottleneck_kind kind;
    unsigned against; /* looks in a row that have found something else */
    struct bottleneck_look last;
};

void bottleneck_step(struct bottleneck *b, const struct bottleneck_look *now);
/* Both return NULL for BOTTLENECK_NONE. */
const char *bottleneck_text(enum bottleneck_kind kind);
const char *bottleneck_remedy(enum bottleneck_kind kind);

#endif
