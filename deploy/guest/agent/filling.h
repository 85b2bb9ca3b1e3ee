/* Judges whether a process with an oversized allocation is the one that runs the guest out of
 * memory. Having such an allocation proves nothing: Linux merges adjacent ones that it has granted
 * one by one, and a program may never fill them. Pure. */
#ifndef DEPLOY_GUEST_AGENT_FILLING_H
#define DEPLOY_GUEST_AGENT_FILLING_H

#include <stdbool.h>
#include <stdint.h>

#include "peer/base/clock.h"

/* Both include swap, and neither includes the page cache. */
struct filling_sample {
    vi_time at;
    uint64_t own_kb, all_kb; /* what the process uses, and what the whole guest does */
};

struct filling {
    struct filling_sample now;
    /* `start` is between one and two such spans old, unless the samples are rarer. */
    struct filling_span {
        struct filling_sample start, next;
    } minute, second;
};

struct filling_guest {
    uint64_t total_kb;
    uint64_t left_kb; /* available memory and free swap */
    unsigned growers; /* such processes for which filling_grows() holds */
};

void filling_begin(struct filling *f, struct filling_sample first);
void filling_measure(struct filling *f, struct filling_sample sample);

/* `suspects` is the number of such processes. */
bool filling_grows(const struct filling *f, uint64_t total_kb, unsigned suspects);
/* It has taken much of the memory that has gone lately. */
bool filling_is_culprit(const struct filling *f, const struct filling_guest *g);
/* It is also still growing, and about to take the last of it. */
bool filling_takes_the_last(const struct filling *f, const struct filling_guest *g);

#endif
