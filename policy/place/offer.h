/* The ranking for balancing: which of the hosts that were asked for room gets the guest. Figures
 * that are about equal count as equal, so that the next one decides. */
#ifndef POLICY_PLACE_OFFER_H
#define POLICY_PLACE_OFFER_H

#include <stdbool.h>

#define PLACE_BAND  0.10    /* utilisations that differ by less count as equal */
#define PLACE_TALKS 65536.0 /* bytes per second from which traffic between guests counts */

/* What a guest would find on a host. The members count in this order. */
struct place_offer {
    bool has_room;
    unsigned companions; /* guests that a rule wants it to be together with */
    double pace;         /* the part of its demand that it would get */
    /* The host lacks an image or an old copy of a disk, has a slower clock, or is of a late tier.
     */
    bool has_drawback;
    double utilisation; /* see place_utilisation() */
    double talk;        /* bytes per second that it exchanges with guests there */
};

struct place_best_offer {
    const struct place_offer *offer; /* NULL: no host has room */
    bool is_least_utilised;          /* otherwise its traffic has decided */
};

struct place_best_offer place_best_offer(const struct place_offer *offers, unsigned n);

#endif
