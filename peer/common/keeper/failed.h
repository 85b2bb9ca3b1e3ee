/* A disk that has failed is listed as HV_DISK_LOCAL, without its id. Its guest's record must keep
 * it all the same. But so is a volume that `xl` has put in its place, and then the disk is no
 * longer the guest's. So the record notes that the domain lacks it, and it isn't deleted with the
 * guest. Pure. */
#ifndef PEER_KEEPER_FAILED_H
#define PEER_KEEPER_FAILED_H

#include "xen/hypervisor.h"

bool guest_disk_may_have_failed(const struct hv_guest *domain, const struct hv_disk *recorded);
/* Puts such disks of `was` back into what guest_outline() has made of the domain. */
void guest_keep_failed_disks(const struct hv_guest *domain, const struct hv_description *was,
                             struct hv_description *outline);

#define GUEST_LACKS "~lacks="
/* Notes those of the description's disks, and no others. */
void guest_note_lacked_disks(const struct hv_guest *domain, struct hv_description *d);
bool guest_lacks_disk(const struct hv_description *d, const struct vi_id *disk);

#endif
