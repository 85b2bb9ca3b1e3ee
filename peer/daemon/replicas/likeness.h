/* How a guest is recognised when its UUID has changed, as `xl` may do at each start.
 *
 * A name alone proves nothing, since a new guest may get it. So a likeness is the name together
 * with a disk. Without disks, it is the name in its environment, unless Violin made the guest. */
#ifndef PEER_REPLICAS_LIKENESS_H
#define PEER_REPLICAS_LIKENESS_H

#include "peer/daemon/envs/lookup.h"

struct likenesses {
    unsigned n;
    struct vi_id of[HV_DISKS_MAX]; /* the first one is told to other hosts; zero: it has none */
};

struct likenesses likenesses_of(struct daemon *d, const struct found_guest *g);
bool likenesses_have(const struct likenesses *all, const struct vi_id *one);

#endif
