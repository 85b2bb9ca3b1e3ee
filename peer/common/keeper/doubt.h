/* Where a guest's disk is known to have differed from its other copy. Pure.
 *
 * Each doubt is a line among the options, so it goes wherever the description goes: to the standby,
 * with migrations, and into backups and points. Hypervisors ignore it. */
#ifndef PEER_KEEPER_DOUBT_H
#define PEER_KEEPER_DOUBT_H

#include "xen/disks/disk.h"
#include "xen/hypervisor.h"

#define DOUBT_OPTION "differs="
#define DOUBT_RANGES 6

struct guest_doubt {
    char vdev[16];
    uint32_t finder; /* stands for the standby copy that it was found with */
    unsigned n;      /* at least one */
    struct disk_range at[DOUBT_RANGES];
};

bool guest_has_doubt(const char *options);
/* Skips lines that can't be read. *pos begins at 0. */
bool guest_doubt_next(const char *options, size_t *pos, struct guest_doubt *out);
/* False: there is no space. */
bool guest_doubt_add(char options[HV_OPTIONS_MAX], const struct guest_doubt *doubt);
/* Gives `to` the doubts of `from` in place of its own. */
void guest_doubts_copy(char to[HV_OPTIONS_MAX], const char *from);

#endif
