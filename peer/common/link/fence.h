/* The fence, as the peer sees it: the agent ends a protected guest's tenure even if the peer hangs,
 * and Xen's watchdog does so if the agent hangs, too. peer/root/agent/fence.md has the rules. */
#ifndef PEER_LINK_FENCE_H
#define PEER_LINK_FENCE_H

#include "peer/base/clock.h"
#include "peer/base/id.h"

#define FENCE_TENURES_MAX 1024
/* The agent's file in the run folder. It exists while a guest is behind the fence. */
#define FENCE_FILE "agent.fence"
/* A guest is paused at least this long before its reset_by, because the watchdog counts whole
 * seconds and so may fire one second early. */
#define FENCE_MARGIN (1500 * VI_MSEC)

struct agent_client;

/* The times are CLOCK_BOOTTIME, and not negative. */
struct fence_tenure {
    struct vi_id guest;
    vi_time until;    /* then the guest is paused */
    vi_time reset_by; /* if it wasn't, the host has been reset by then */
};

struct fence_facts {
    bool watchdog;
    char why[160];    /* why there is no watchdog */
    unsigned orphans; /* guests that a peer with another `life` has left behind the fence */
};

/* err 0: the list is stored, and the watchdog is armed unless f says that there is none. After an
 * error, either list may be in force. f is never NULL. */
typedef void agent_fence_done(void *arg, int err, const struct fence_facts *f);

/* Replaces the list of guests behind the fence; n may be 0. A guest that was listed before keeps
 * the later times. `life` names the peer's store. No limit on other requests holds this one back.
 * Returns as the functions of client.h do. */
int agent_fence(struct agent_client *c, uint64_t life, const struct fence_tenure *t, unsigned n,
                agent_fence_done *done, void *arg);

#endif
