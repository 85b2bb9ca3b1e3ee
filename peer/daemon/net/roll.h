/* The living members that a command asks, and which of them have answered. */
#ifndef PEER_NET_ROLL_H
#define PEER_NET_ROLL_H

#include "peer/base/wire.h"
#include "peer/daemon/core/daemon.h"

#define ROLL_MAX 64

struct roll {
    unsigned n;
    unsigned unasked; /* members that had no room here */
    struct roll_host {
        struct vi_id id;
        char name[CERT_NAME_MAX + 1];
        bool answered;
    } host[ROLL_MAX];
};

void roll_add(struct roll *r, const struct vi_id *id, const char *name);
/* Adds the members that are alive, without this host. */
void roll_add_others(struct roll *r, const struct daemon *d);
/* Writes the fields `silent`, with the names, and `unasked`. */
void roll_write_missing(struct vi_writer *w, const struct roll *r);

#endif
