/* What the two files of the survey's core share. See roster.h. */
#ifndef PEER_REMOTE_ROSTER_INTERNAL_H
#define PEER_REMOTE_ROSTER_INTERNAL_H

#include "peer/daemon/remote/roster/roster.h"

/* The latest that is known of a guest which no host has claimed. */
struct roster_trail {
    struct roster_entry is; /* with `gone_to` */
    unsigned teller, at;    /* hosts: the one that it has left, and the one to ask */
    unsigned first, n;      /* the rows that hosts have told of it */
    unsigned hops;
    bool is_open; /* `at` is to be asked */
};

/* roster.c. False: there is no room, or that host has told too many. */
bool roster_keep(struct roster *r, unsigned host, const struct roster_entry *e);
/* Of a host that hasn't told all yet. */
enum roster_reply roster_reply_of(int err);

/* roster_trails.c */
/* Fills in r->trail from the rows, which it sorts by id. False: out of memory. */
bool roster_find_trails(struct roster *r);
/* As `question` and `answer` of a gathering whose "hosts" are the trails. */
int roster_trail_question(struct roster *r, unsigned trail, struct vi_id *to,
                          uint8_t out[CALL_BODY_MAX]);
bool roster_trail_answered(struct roster *r, unsigned trail, int err, const uint8_t *bytes,
                           size_t len);
/* Removes the rows that are only trails, or that a later answer has replaced. */
void roster_drop_trails(struct roster *r);

#endif
