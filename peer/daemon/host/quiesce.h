/* Has a guest freeze its file systems for a snapshot, if it offers that. A guest that doesn't, or
 * fails, only makes the snapshot crash-consistent. No callback comes from inside these calls. */
#ifndef PEER_HOST_QUIESCE_H
#define PEER_HOST_QUIESCE_H

#include "peer/daemon/core/daemon.h"
#include "xen/quiesce.h"

#define QUIESCE_FAILURE 300 /* bytes, with a NUL */

struct quiesce;

/* `ready` says that the snapshot can be taken, and comes within 30 s. NULL: out of memory. */
struct quiesce *quiesce_begin(struct daemon *d, const struct vi_id *guest, void (*ready)(void *arg),
                              void *arg);
/* The same in two steps, for guests that must freeze together. Here `ready` says that the guest's
 * hooks have ended. It comes once more after quiesce_freeze(). */
struct quiesce *quiesce_prepare(struct daemon *d, const struct vi_id *guest,
                                void (*ready)(void *arg), void *arg);
void quiesce_freeze(struct quiesce *q);
/* After `ready`: what the snapshot will be if it is taken in time. */
enum consistency quiesce_expected(const struct quiesce *q);
/* Call it once no further write can reach the snapshot. It thaws the guest, and frees q. `done`
 * may be NULL. A `ready` that hasn't come yet never does. */
void quiesce_end(struct quiesce *q, void (*done)(void *arg, enum consistency is), void *arg);
/* For `done`: a sentence on why a guest that offers to freeze isn't frozen; otherwise "". */
const char *quiesce_failure(const struct quiesce *q);

void quiesce_turn(struct daemon *d, vi_time now);
vi_time quiesce_deadline(const struct daemon *d);
/* Frees all without a callback. The guests thaw by themselves. */
void quiesce_free_all(struct daemon *d);

#endif
