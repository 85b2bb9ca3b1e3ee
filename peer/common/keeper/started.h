/* An edited guest's last description that has started. Pure.
 *
 * It is a line among the options from the first edit until libxl has built the guest as edited, so
 * it goes wherever the description goes. `guest edit --undo` returns to it, and an unattended start
 * falls back to it. It also tells what `xl` has changed in a domain that runs without the edit. */
#ifndef PEER_KEEPER_STARTED_H
#define PEER_KEEPER_STARTED_H

#include "peer/base/objections.h"
#include "peer/common/keeper/record.h"

/* ---- started.c ---- */

/* False: there is no space, and `edited` is as before. */
bool guest_note_started(struct hv_description *edited, const struct hv_description *started);
/* It has the present name. False: the guest has started as it is. */
bool guest_started(const struct hv_description *edited, struct hv_description *out);
void guest_forget_started(struct hv_description *d);
/* These two are cheap for most records. */
bool guest_awaits_start(const struct guest_record *g);
bool guest_has_fallen_back(const struct guest_record *g);

/* The former settings with the present disks that hold data. Of the other devices it has those that
 * both descriptions have, on their present networks. False: there is none. */
bool guest_fallback(const struct hv_description *edited, struct hv_description *out);

/* ---- merge.c: `xl` changes a domain that runs without the edit ---- */

/* Makes the edit pending again, for a domain that wasn't built from it. False: there is no space.
 */
bool guest_edit_resume(struct hv_description *edited, const struct hv_guest *domain);
/* Has the edit added this disk? */
bool guest_edit_has_added(const struct hv_description *edited, const struct hv_disk *k);
/* Gives the edit what has changed in the domain, whose description is `now`. Each change that is
 * lost gets a warning in `lost`, which is a phrase such as "the edit's disk xvdb". */
void guest_edit_merge(struct hv_description *edited, const struct hv_description *now,
                      struct objections *lost);

#endif
