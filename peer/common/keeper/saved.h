/* Saves a guest's memory to a file, and brings the guest back from that. Pure.
 *
 *   SAVE_NONE ──order──> SAVE_ORDERED ──file is complete──> SAVE_DONE ──start──> SAVE_RESTORED
 *       ^                     │ it has failed                   │ discarded          │ it runs
 *       └─────────────────────┴─────────────────────────────────┴────────────────────┘
 *
 * The agent writes and reads the file, also while the daemon is down, and removes it before a
 * restored guest can run. So after a restart, the domain and the file tell which step was the last.
 * A file whose guest has SAVE_NONE is waste, which peer/daemon/host/saved.c removes. */
#ifndef PEER_KEEPER_SAVED_H
#define PEER_KEEPER_SAVED_H

#include "peer/common/keeper/keeper.h"

bool guest_is_being_saved(const struct guest_record *g);
/* Returns whether its memory is in a file, or in a restored domain that hasn't run yet. */
bool guest_is_saved(const struct guest_record *g);
/* Returns whether the queue has saved the guest, or is saving it. No start restores it then. */
bool guest_awaits_turn(const struct guest_record *g);
const char *guest_saver_name(enum guest_saver by);

/* Orders the save of a running guest with `kb` of memory. A guest that is saved already stays so,
 * for `by`. Returns 0, VI_EAGAIN while it is being restored, or VI_EIO. If the save fails, the
 * phase becomes SAVE_NONE, the guest runs on, and `save.failure` says why. */
int keeper_save(struct keeper *k, vi_time wall, struct kept_guest *g, enum guest_saver by,
                uint64_t kb);
/* Restores a guest that awaits its turn, after any save that is under way. Returns 0 or VI_EIO. */
int keeper_restore(struct keeper *k, struct kept_guest *g);
/* Gives up the saved memory of a guest, which is then off. Returns 0 or VI_EIO. */
int keeper_discard(struct keeper *k, struct kept_guest *g);

#endif
