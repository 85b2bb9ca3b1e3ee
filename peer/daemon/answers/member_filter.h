/* The members that a call of the control socket asks for, by its parameters `state` and `names`.
 * Pure. */
#ifndef PEER_MEMBER_FILTER_H
#define PEER_MEMBER_FILTER_H

#include "gossip/gossip.h"
#include "peer/base/wire.h"

#define MEMBER_FILTER_NAMES 16

struct member_filter {
    enum gossip_state state; /* 0: any */
    bool asleep;             /* only hosts that sleep; state is 0 then */
    unsigned n;              /* names; 0: all members */
    char name[MEMBER_FILTER_NAMES][VI_ID_TEXT + GOSSIP_NAME_MAX];
    bool found[MEMBER_FILTER_NAMES];
};

/* Reads the filter from a call's parameters, and leaves the reader where it is. Ignores parameters
 * that it doesn't know. Returns VI_EINVAL for a wrong state, too many names or too long ones. */
int member_filter_read(const struct vi_reader *params, struct member_filter *f);
/* Is the member one of those that were named? Remembers which names were found. */
bool member_filter_names(struct member_filter *f, const struct vi_id *id, const char *name);
/* Returns the first name that no member had, or NULL. */
const char *member_filter_missed(const struct member_filter *f);

#endif
