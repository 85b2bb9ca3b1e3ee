/* What `violin guest edit` leaves among a description's options. Pure.
 *
 * The edit of a running guest is stored at once, so a start, a failover and a backup have it. It is
 * marked as pending, which keeps the record from following the domain back. Only disks with data
 * stay as the domain has them, for the sake of snapshots and standbys. One that the edit removes is
 * marked as leaving.
 *
 * started.h has the description that it had before.
 *
 * A live migration describes the domain, and carries the record along in HV_OPTION_EDIT. */
#ifndef PEER_KEEPER_EDITED_H
#define PEER_KEEPER_EDITED_H

#include "peer/common/keeper/record.h"

bool guest_edit_is_pending(const struct guest_record *g);
bool guest_disk_holds_data(const struct hv_disk *k);
/* The disk of `d` that has the same data, or NULL. */
const struct hv_disk *guest_same_data(const struct hv_description *d, const struct hv_disk *k);

/* False: there is no space. */
bool guest_add_leaving_disk(struct hv_description *d, const struct hv_disk *k);
/* Makes it the description of a guest whose domain has ended. */
void guest_edit_settle(struct hv_description *d);

/* Adds the line for `edited` to the options of the running guest. False: there is no space. */
bool guest_edit_pack(char options[HV_OPTIONS_MAX], const struct hv_description *edited);
bool guest_carries_edit(const struct hv_description *running);
/* False: it has no such line, or one that is about another guest or other disks. */
bool guest_edit_unpack(const struct hv_description *running, struct hv_description *edited);

/* A hypervisor leaves out the options that are its defaults. This puts back what was written. */
void guest_keep_authored(struct hv_description *described, const struct hv_description *authored);

#endif
