/* Follows an earlier release's changes of a guest's weight or memory back through the history, to
 * the value that its operator had set. Pure. */
#ifndef PEER_CONVERT_TRAIL_H
#define PEER_CONVERT_TRAIL_H

#include "peer/daemon/core/events.h"

struct trail {
    double value; /* begin with the present one */
    enum {
        TRAIL_OPEN,   /* older records may tell more */
        TRAIL_FOUND,  /* the policy hasn't set this value */
        TRAIL_ARRIVED /* the guest has brought it from another host */
    } state;
};

/* Has the policy of an earlier release changed a weight by this record? */
bool trail_is_reweighting(const struct event *ev);
/* Takes a guest's records, the latest first. `mib` is the trail of its memory. */
void trail_follow(struct trail *weight, struct trail *mib, const struct event *ev);

/* What holds for all guests of a host. */
struct trail_host {
    bool automatic;  /* it is in mode auto now */
    bool reweighted; /* its history shows that it was */
    bool pruned;     /* its history has lost its beginning */
};

/* The operator's weight of a guest that `has` this one; 0: it is lost. */
double trail_weight(const struct trail *t, const struct trail_host *h, double has);
/* The operator's memory of a guest that boots with `boot_mib`. In doubt it is the larger one. */
double trail_mib(const struct trail *t, const struct trail_host *h, double boot_mib);

#endif
