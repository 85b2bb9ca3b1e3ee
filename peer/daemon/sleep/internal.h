/* What the files of peer/daemon/sleep/ share. */
#ifndef PEER_SLEEP_INTERNAL_H
#define PEER_SLEEP_INTERNAL_H

#include "peer/daemon/sleep/record.h"
#include "peer/daemon/sleep/sleep.h"

#define SLEEP_IFACE 16

struct sleep_daemon {
    struct sleep *core;
    struct sleep_ways ways;
    vi_time next_tick, next_ways;
    bool closed;         /* this host takes no guests, because it is about to sleep */
    bool unpublished;    /* the gossip has not taken this host's latest note */
    bool parting;        /* it says good-bye, and goes down after that */
    char stayed_up[160]; /* why it did not go down the last time; "": it did */
    vi_time stayed_up_at;
};

/* reasons.c */
/* Why this host must stay awake, as a sentence without a full stop; NULL: it need not. */
const char *sleep_needed(struct daemon *d);
bool sleep_is_on(const struct daemon *d);
bool sleep_is_automatic(const struct daemon *d);

/* notes.c */
void sleep_publish(struct daemon *d);
/* A host's whole name, also if it has slept for long. Returns out. */
const char *sleep_name(struct daemon *d, const struct vi_id *host, char out[CERT_NAME_MAX + 1]);
#define SLEEP_NAME_OF(d, host) sleep_name(d, host, (char[CERT_NAME_MAX + 1]){""})
/* The name in a sleeping host's certificate, which it can't choose itself: root's `power-on` gets
 * it. False: it has no valid certificate. */
bool sleep_certified_name(struct daemon *d, const struct vi_id *host, char out[CERT_NAME_MAX + 1]);

/* lan.c */
/* Finds the LAN and the interface that have this address. False: none has it. */
bool sleep_lan_of(const struct mesh_addr *own, struct sleep_ways *ways, char iface[SLEEP_IFACE]);
/* Sends the magic packet for a card into that LAN. Returns 0 or an errno. */
int sleep_lan_wake(const struct mesh_addr *own, const uint8_t mac[6]);

#endif
