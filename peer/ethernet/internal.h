/* The state of ethernet/. */
#ifndef PEER_ETHERNET_INTERNAL_H
#define PEER_ETHERNET_INTERNAL_H

#include "peer/ethernet/ethernet.h"

struct lan; /* lan.c */

#define ETHERNET_LIMITS 3 /* limits.c */

struct ethernet {
    uv_async_t datapath_wake; /* the data path's threads have something for the event loop */
    vi_time next_used;        /* when to ask them next which sessions were used */
    struct lan *lans[ENV_MAX];
    unsigned lan_places; /* no later place of `lans` was ever used */
    /* environments whose TAP the agent has made anew, until the new one is here */
    struct vi_id new_tap[ENV_MAX];
    struct { /* frames that had been dropped at the last look: limits.c */
        struct vi_id env;
        uint64_t frames[ETHERNET_LIMITS];
    } dropped[ENV_MAX];
    vi_time next_limits;
};

void ethernet_limits_turn(struct daemon *d, vi_time now);

#endif
