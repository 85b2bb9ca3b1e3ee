/* The guest that a call is about. If a function returns false, the call has its error. */
#ifndef PEER_GUESTS_MEANT_H
#define PEER_GUESTS_MEANT_H

#include "peer/daemon/guests/guests.h"

/* A guest of this host: in the hypervisor's list, kept, or both. See struct found_guest. */
struct meant {
    const struct hv_guest *listed;
    struct kept_guest *kept;
    const char *name;
    struct guest_status status;
    struct kept_guest *record;
    char typed[HV_FULL_NAME_MAX]; /* see host_guest_typed() */
};

bool guests_find(struct daemon *d, struct rpc_call *call, struct meant *m);
bool guests_find_by_id(struct daemon *d, struct rpc_call *call, const struct vi_id *guest,
                       struct meant *m);
/* It also finds a guest that is off and left to `xl`, which has only `record`. */
bool guests_find_any(struct daemon *d, struct rpc_call *call, struct meant *m);
/* Is no other job in the way, and is it not being taken over? The next two include this. */
bool guests_may_begin(struct daemon *d, struct rpc_call *call, const struct meant *m,
                      enum job_kind job);
/* Of a guest that isn't in the list. */
bool guests_takes_orders(struct daemon *d, struct rpc_call *call, const struct meant *m,
                         enum job_kind job);
/* Of a guest in the list. */
bool guests_may_be_asked(struct daemon *d, struct rpc_call *call, const struct meant *m,
                         enum job_kind job, const char *xl_command);
/* Of one without a description. */
bool guests_may_take_in(struct daemon *d, struct rpc_call *call, const struct meant *m);
/* For one without a description: it becomes Violin's if it can. The call gets an error in any case,
 * which is VI_EAGAIN if it is worth repeating. */
void guests_take_in(struct daemon *d, struct rpc_call *call, const struct meant *m);
/* It has no running domain yet, as after its host's start, and needs no operator to get one. */
bool guests_is_about_to_run(const struct meant *m);

#endif
