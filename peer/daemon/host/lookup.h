/* Finds this host's guests, whether they run or are off. What it returns is valid until the event
 * loop's next iteration. */
#ifndef PEER_HOST_LOOKUP_H
#define PEER_HOST_LOOKUP_H

#include "peer/common/keeper/keeper.h"
#include "peer/daemon/core/daemon.h"

struct found_guest {
    struct vi_id uuid;
    const char *name;
    const struct hv_guest *listed; /* NULL: it has no domain */
    struct kept_guest *kept;       /* NULL: Violin doesn't keep it, so it has a domain */
};

bool host_find_by_id(const struct daemon *d, const struct vi_id *uuid, struct found_guest *out);
/* Returns how many guests have this name. *out is one of them: the one with a domain, if any. */
unsigned host_find_by_name(const struct daemon *d, const char *name_or_uuid,
                           struct found_guest *out);
/* The guest whose domain has the disk, or else one that would be started with it. */
bool host_find_by_disk(const struct daemon *d, const struct vi_id *disk, struct found_guest *out);

#endif
