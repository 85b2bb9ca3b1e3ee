/* A disk that has failed is listed as HV_DISK_LOCAL, without its id. Its guest's record must keep
 * it all the same. Pure. */
#ifndef PEER_KEEPER_FAILED_H
#define PEER_KEEPER_FAILED_H

#include "xen/hypervisor.h"

bool guest_disk_may_have_failed(const struct hv_guest *domain, const struct hv_disk *recorded);
/* Puts such disks of `was` back into what guest_outline() has made of the domain. */
void guest_keep_failed_disks(const struct hv_guest *domain, const struct hv_description *was,
                             struct hv_description *outline);

#endif
