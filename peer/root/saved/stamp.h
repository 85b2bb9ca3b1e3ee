/* A stamp of a guest's writable disks, which tells whether they are still as its memory knows them.
 *
 * Its hash outlasts a reboot. That changes when a disk is replaced, rolled back, resized or
 * migrated, with each write to a file, and with a write to the first MiBs of a volume.
 *
 * A volume has no time of its last change, so its other writes show in the kernel's count of
 * written sectors. That count ends with the volume's activation, so watch.c looks at it often. */
#ifndef PEER_SAVED_STAMP_H
#define PEER_SAVED_STAMP_H

#include "xen/disks/disks.h"
#include "peer/root/saved/format.h"

enum stamp_moment {
    STAMP_SUSPENDED, /* the guest's domain still has the disks */
    STAMP_RELEASED,  /* it has gone, or they have just arrived */
    STAMP_LATER      /* only to compare */
};

/* Syncs the disks, and stamps them. It blocks, and any thread may call it. Returns 0, or an error
 * with a sentence in why. VI_ESTATE: this host hasn't the true copy of one. The hash is zero if a
 * power cut would still lose writes. `disks` may be NULL. */
int saved_stamp(struct disks *disks, const struct hv_description *guest, enum stamp_moment moment,
                struct saved_stamp *stamp, char *why);
/* Returns whether the disks of the stamp `now` are unchanged since the stamp `then`. */
bool saved_stamp_holds(const struct saved_stamp *then, const struct saved_stamp *now);
/* Returns whether a volume among these disks was written to since the stamp. It asks only the
 * kernel, and never waits for storage. */
bool saved_volume_was_written(struct disks *disks, const struct vi_id ids[],
                              const struct saved_stamp *stamp);

#endif
