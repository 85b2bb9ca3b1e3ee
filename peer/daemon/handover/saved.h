/* What an offer says of a saved guest's file. Pure. */
#ifndef PEER_HANDOVER_SAVED_H
#define PEER_HANDOVER_SAVED_H

#include "peer/common/keeper/record.h"
#include "policy/policy.h"

struct offered_file {
    struct hv_saved file; /* its `uuid` and `incoming` aren't sent */
    struct guest_saved state;
};

/* Returns 0, or VI_EFULL if the offer has no room for it. */
int handover_saved_encode(struct handover_guest *offer, const struct offered_file *saved);
/* Returns 0, VI_ENOTFOUND if the guest isn't saved, or VI_EPROTO. After an error, *saved is all
 * zeros. */
int handover_saved_decode(const struct handover_guest *offer, struct offered_file *saved);

#endif
