/* Saved guests on this host: who may be saved, what must wait for them, and their files.
 * peer/common/keeper/saved.h has their states. */
#ifndef PEER_HOST_SAVED_H
#define PEER_HOST_SAVED_H

#include "peer/common/keeper/saved.h"
#include "peer/daemon/host/jobs.h"

#define HOST_PROTECTED_UNSAVED "it is protected, and its standby would lack the memory"
#define HOST_SAVE_OR_FORCE     "`--save` keeps the memory, and `--force` discards it: use only one"

/* Returns 0 if the guest can be saved now, or is saved. Otherwise `why` has a sentence about "it",
 * and VI_EAGAIN says that the obstacle goes away by itself. */
int host_check_save(struct daemon *d, const struct vi_id *guest, char *why, size_t cap);
/* Checks the same, and then stores the order: see keeper_save(). */
int host_save(struct daemon *d, const struct vi_id *guest, enum guest_saver by, char *why,
              size_t cap);

/* Returns a guest other than `but` that is saved with this disk, or NULL. `but` may be NULL. */
const struct kept_guest *host_saved_user(const struct daemon *d, const struct vi_id *disk,
                                         const struct vi_id *but);

/* The space for files, and the rates. All are zero until the agent has told them. */
const struct hv_saving *host_saving(const struct daemon *d);
/* Returns the guest's file in the agent's latest list, or NULL. */
const struct hv_saved *host_saved_file(const struct daemon *d, const struct vi_id *guest);
/* Has the files listed again in the loop's next iteration. */
void host_saved_changed(struct daemon *d);

#endif
