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
    struct kept_guest *kept;       /* NULL: Violin doesn't keep it */
    /* `kept`, or else what Violin remembers of a guest of `xl`. NULL only if it is `listed`. */
    struct kept_guest *record;
};

bool host_find_by_id(const struct daemon *d, const struct vi_id *uuid, struct found_guest *out);
/* Returns how many guests have this name. *out is one of them: the one with a domain, if any.
 * A guest that is only remembered counts if there is no other. A visitor is NAME@DOMAIN. */
unsigned host_find_by_name(const struct daemon *d, const char *name_or_uuid,
                           struct found_guest *out);
/* The guest whose domain has the disk, or else one that would be started with it. */
bool host_find_by_disk(const struct daemon *d, const struct vi_id *disk, struct found_guest *out);
/* Goes through all of them, those with a domain first. *pos begins at 0. envs_find_guest() does the
 * same for one environment. */
bool host_find_next(const struct daemon *d, unsigned *pos, struct found_guest *out);

/* Is it off, and only `xl` can start it? */
bool found_is_left_to_xl(const struct found_guest *g);
/* Copies the disks of its domain, or else those of its record, and returns how many. */
unsigned found_disks(const struct found_guest *g, struct hv_disk out[HV_DISKS_MAX]);

#endif
