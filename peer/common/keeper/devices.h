/* Finds, adds and removes a description's devices, together with their options. Pure. */
#ifndef PEER_KEEPER_DEVICES_H
#define PEER_KEEPER_DEVICES_H

#include "xen/hypervisor.h"

/* Both return an index, or -1. The second finds the same data, the same image, or an empty drive.
 */
int guest_find_vif(const struct hv_description *d, const uint8_t mac[6]);
int guest_find_disk(const struct hv_description *d, const struct hv_disk *k);
/* Both append the i-th device of `from`. False: there is no space, and `to` is as before. */
bool guest_append_vif(struct hv_description *to, const struct hv_description *from, unsigned i);
bool guest_append_disk(struct hv_description *to, const struct hv_description *from, unsigned i);
void guest_drop_vif(struct hv_description *d, unsigned i);

#endif
