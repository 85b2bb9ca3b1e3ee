/* A second link for the peer's lists of tenures. A thread serves it, because libxl holds the event
 * loop up while Xen clears a new guest's memory, which can take longer than a tenure. */
#ifndef PEER_AGENT_LANE_H
#define PEER_AGENT_LANE_H

#include "peer/common/link/fence.h"

/* Called in the thread. False: the peer is told to send this list to the event loop. */
typedef bool lane_take(void *arg, uint64_t life, const struct fence_tenure *list, unsigned n,
                       struct fence_facts *facts);

/* *theirs is the peer's end, which the caller closes. NULL: no memory, socket or thread. */
struct lane *lane_open(lane_take *take, void *arg, int *theirs);
/* Waits for the thread. l may be NULL. */
void lane_close(struct lane *l);

#endif
