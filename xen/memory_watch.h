/* The core of a guest's agent: decides from looks at its memory when to report before the time, and
 * when to hold its programs back until memory has arrived. Pure. deploy/guest/agent/ runs it in
 * real guests, and xen/simulated/kernel.c in simulated ones. */
#ifndef XEN_MEMORY_WATCH_H
#define XEN_MEMORY_WATCH_H

#include <stdbool.h>

#include "peer/base/clock.h"

/* A hold ends if no memory arrives for so long. The next one begins only after some has, or
 * programs have freed much. */
#define WATCH_PATIENCE (10 * VI_SEC)

struct memory_look {
    vi_time at;
    uint64_t total_kb, available_kb;
};

/* It begins with all zeros. */
struct memory_watch {
    /* Set by the owner: the total that the host would let the guest reach; 0: it offers nothing. */
    uint64_t limit_kb;

    /* The results of the latest look. */
    uint64_t rise_kb; /* for the report */
    uint64_t hold_kb; /* programs wait until so much is available beyond a tenth; 0: they run */

    struct memory_look last, reported;
    uint64_t least_used_kb[2]; /* in this half second, and in the one before */
    uint64_t held_with_kb;     /* what was available when the hold began */
    vi_time half_at, progress_at, shrunk_at;
    bool gave_up;
};

/* Takes a look. True: an urgent report is due. The owner calls memory_watch_reported() for every
 * report. */
bool memory_watch_look(struct memory_watch *w, const struct memory_look *look);
void memory_watch_reported(struct memory_watch *w);
bool memory_watch_may_grow(const struct memory_watch *w, const struct memory_look *look);
/* The time until the next look, if one takes `cost` of CPU time. */
vi_time memory_watch_rest(const struct memory_watch *w, unsigned cpus, vi_time cost);

#endif
