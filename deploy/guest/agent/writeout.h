/* Judges whether a freeze would be short. A freeze first writes out the cache, and Linux can't
 * interrupt that. So the agent writes it out beforehand, in passes over all file systems, and takes
 * the latest pass for a forecast. Pure. */
#ifndef DEPLOY_GUEST_AGENT_WRITEOUT_H
#define DEPLOY_GUEST_AGENT_WRITEOUT_H

#include <stdbool.h>
#include <stdint.h>

/* All zero before the first pass. */
struct writeout {
    unsigned passes;
    int64_t took_ms;   /* the latest pass */
    uint64_t found_kb; /* was dirty when it began */
};

void writeout_passed(struct writeout *w, int64_t took_ms, uint64_t found_kb);
/* Right after a pass: may the freeze begin, now that so much is dirty? */
bool writeout_suffices(const struct writeout *w, uint64_t dirty_kb);
/* After a wait: is that still so, without another pass? */
bool writeout_lasts(const struct writeout *w, uint64_t dirty_kb);

#endif
