/* Which of two running guests with one MAC address is paused, if neither is new: they were started
 * while their hosts didn't reach each other. Each host decides for its own guest, from what the
 * other one has told it. Pure. */
#ifndef PEER_HANDOVER_STANDOFF_H
#define PEER_HANDOVER_STANDOFF_H

#include <stdbool.h>
#include <stdint.h>

#include "peer/base/id.h"
#include "peer/base/clock.h"

#define STANDOFF_SURE (5 * VI_SEC)  /* a new guest, or one that migrates, has given way by then */
#define STANDOFF_DRAW (15 * VI_SEC) /* a clearly later guest has given way by then */

struct standoff_side {
    uint32_t for_ms; /* how long the guest has run; UINT32_MAX: longer than is known */
    uint64_t epoch;
    struct vi_id host;
};

/* Is `own` to be paused, now that both have been seen running for `lasts`? The guest that was
 * started later is. If that is too close to tell, the host's id decides. */
bool standoff_yields(const struct standoff_side *own, const struct standoff_side *other,
                     vi_time lasts);

#endif
