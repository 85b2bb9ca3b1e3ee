/* A stamp of a guest's writable disks, which tells whether they are still as its memory knows them.
 * It outlasts a reboot. It changes when a disk is replaced, rolled back, resized or migrated, with
 * each write to a file, and with a write to the first MiBs of a volume. */
#ifndef PEER_SAVED_STAMP_H
#define PEER_SAVED_STAMP_H

#include "xen/disks/disks.h"

enum stamp_moment {
    STAMP_SUSPENDED, /* the guest's domain still has the disks */
    STAMP_RELEASED,  /* it has gone, or they have just arrived */
    STAMP_LATER      /* only to compare, so nothing is synced */
};

/* Syncs the disks, and stamps them. It blocks, and any thread may call it. Returns 0, or an error
 * with a sentence in why. VI_ESTATE: this host hasn't the true copy of one. The stamp is zero if a
 * power cut would still lose writes. `disks` may be NULL. */
int saved_stamp(struct disks *disks, const struct hv_description *guest, enum stamp_moment moment,
                struct vi_id *stamp, char *why);

#endif
