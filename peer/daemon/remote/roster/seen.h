/* The guests that each host had when it last answered, here and abroad. Every member stores that,
 * so that any can name the guests that may be down, also after its own restart.
 *
 * It only tells people. No decision may rest on it, since it lacks the latest seconds. */
#ifndef PEER_REMOTE_SEEN_H
#define PEER_REMOTE_SEEN_H

#include "peer/daemon/remote/roster/roster.h"

struct seen {
    uint64_t own_print; /* of this host's guests */
    uint64_t print;     /* of all that shows a change anywhere, at the latest survey */
    bool is_asking;
    vi_time next_look, ask_again;
    vi_time lost_since; /* 0: no host abroad is missed */
};

void seen_turn(struct daemon *d, vi_time now);
/* Adds `absent_guests` to the result of `guests.all`. */
void seen_write(struct vi_writer *w, const struct roster *r);

#endif
