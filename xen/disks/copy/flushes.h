/* Saves the round trip of a flush under a hold, for a guest that flushes after nearly each write.
 * The standby then syncs before it answers a write, and the kernel no longer sends it flushes.
 * README.md says when that pays. */
#ifndef XEN_DISK_FLUSHES_H
#define XEN_DISK_FLUSHES_H

#include "peer/base/clock.h"
#include "xen/disks/internal.h"

/* What a guest has done in some time. */
struct flushes_load {
    uint64_t writes, flushes;
    vi_time flushing; /* what this host's disk has taken for these flushes */
};

/* Should the standby sync each write from now on? `does`: it has until now. Pure. */
bool flushes_are_saved(bool does, const struct flushes_load *load, vi_time round_trip);

/* It begins as zeros. */
struct flushes {
    bool saved;
    bool needed;                       /* the standby ignores the switch */
    vi_time round_trip;                /* the shortest so far; 0: none is known */
    struct dm_writes writes, own_disk; /* at the last judgment */
};

void flushes_note_round_trip(struct flushes *f, vi_time took);
/* Call it a few times a second for a device that holds. VI_EIO: the standby is lost. */
int flushes_look(struct flushes *f, const char *device, struct nbd *standby);

#endif
