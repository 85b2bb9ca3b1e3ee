/* The store's record of since when each guest has run on this host. Pure.
 *
 *   [boot id, uuid, since, uuid, since…]
 *
 * `since` is on the clock that counts from the boot, so a record of another boot knows no guest. */
#ifndef PEER_HOST_AGES_RECORD_H
#define PEER_HOST_AGES_RECORD_H

#include "peer/base/clock.h"
#include "xen/hypervisor.h"

#define AGES_RECORD_MAX (32 + HV_GUESTS_MAX * (VI_ID_SIZE + 2 + 9))

struct host_ages {
    unsigned n;
    struct {
        struct vi_id uuid;
        vi_time since; /* 0: not known */
    } guest[HV_GUESTS_MAX];
};

/* Returns the length. */
size_t ages_encode(const struct host_ages *a, const struct vi_id *boot,
                   uint8_t out[AGES_RECORD_MAX]);
/* Returns 0 or VI_EPROTO. `a` has no guest after a failure, or if the record isn't of this boot. */
int ages_decode(struct host_ages *a, const struct vi_id *boot, const uint8_t *data, size_t len);

#endif
