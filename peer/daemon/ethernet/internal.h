/* The state of ethernet/. */
#ifndef PEER_ETHERNET_INTERNAL_H
#define PEER_ETHERNET_INTERNAL_H

#include "peer/daemon/ethernet/bottleneck.h"
#include "peer/daemon/ethernet/ethernet.h"

struct lan;      /* lan.c */
struct declared; /* declared.h */

#define ETHERNET_LIMITS 3 /* limits.c */

struct outside {
    int fd; /* 0: there is none */
    vi_time ask_at;
    unsigned heard;
    struct outside_head {
        uint8_t mac[6], ip[IP_BYTES];
    } head[ENV_MAX];
};

/* A guest runs again, and its held frames wait until its bridge can deliver them: holds.c. */
struct release {
    struct vi_id env;
    uint8_t mac[6];
    bool awaits_agent; /* the bridge still takes the guest for one behind the TAP */
    vi_time until;
};

struct ethernet {
    uv_async_t datapath_wake; /* the data path's threads have something for the event loop */
    vi_time next_used;        /* when to ask them next which sessions were used */
    struct lan *lans[ENV_MAX];
    unsigned lan_places;                /* no later place of `lans` was ever used */
    struct declared *declared[ENV_MAX]; /* in the places of their environments */
    /* environments whose TAP the agent has made anew, until the new one is here */
    struct vi_id new_tap[ENV_MAX];
    struct { /* frames that had been dropped at the last look: limits.c */
        struct vi_id env;
        uint64_t frames[ETHERNET_LIMITS];
    } dropped[ENV_MAX];
    vi_time next_limits;
    struct outside outside;
    struct release releases[DATAPATH_HOLDS];
    unsigned n_releases;
    vi_time next_release;
    struct bottleneck bottleneck;
    uint64_t packets; /* sent and received, when the threads' load was last read */
};

void ethernet_limits_turn(struct daemon *d, vi_time now);
void ethernet_load_turn(struct daemon *d, vi_time now);
void ethernet_holds_turn(struct daemon *d, vi_time now);

/* outside.c */
void ethernet_outside_turn(struct daemon *d, vi_time now);
void ethernet_outside_close(struct daemon *d);

/* ethernet.c */
/* A guest with this address is on this host now: tells its bridges, and the switches of its LAN. */
void ethernet_announce(struct daemon *d, const struct vi_id *env, const uint8_t mac[6]);
/* No longer states a guest's addresses, until the next list of guests. */
void ethernet_withdraw(struct daemon *d, const struct hv_guest *g);

/* declared.c */
void ethernet_declared_turn(struct daemon *d, vi_time now);
void ethernet_declared_close(struct daemon *d, const struct vi_id *env);
/* False: the message is one for the switch. */
bool ethernet_declared_message(struct daemon *d, const struct vi_id *from, const uint8_t *data,
                               size_t len);
/* Who takes part may have changed: asks for the LAN at once. */
void ethernet_declared_greet(struct daemon *d, const struct env *e);
void ethernet_declared_announce(struct daemon *d, const struct vi_id *env, const uint8_t mac[6]);
/* The data path has a new table. */
void ethernet_declared_table(struct daemon *d);

/* declared_orders.c */
/* Names this host's bridge for the environment, or none by "", and answers the call. */
void ethernet_declared_order(struct daemon *d, struct rpc_call *call, struct env *e,
                             const char *bridge);
void ethernet_declared_write_env(struct daemon *d, struct vi_writer *w, const struct env *e);
/* Writes what `violin status` warns of, or returns false. */
bool ethernet_declared_trouble(struct daemon *d, vi_time now, char *out, size_t cap);

#endif
