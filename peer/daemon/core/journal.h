/* Writes the journal of handovers and environment moves. A worker thread with its own connection to
 * the store does it, so that an fsync never blocks the event loop. It writes one record at a time,
 * in the order of the calls. */
#ifndef PEER_JOURNAL_H
#define PEER_JOURNAL_H

#include <uv.h>

#include "peer/base/id.h"

#define JOURNAL_QUEUE_MAX 256 /* waiting writes; one more fails with VI_EFULL */

struct journal;

/* err: 0 once the record is on the disk, or an error with a sentence in text. */
typedef void journal_done(void *arg, uint64_t handle, int err, const char *text);

/* Opens the store in dir a second time. Returns NULL, with a sentence in why, if that fails. */
struct journal *journal_open(uv_loop_t *loop, const char *dir, journal_done *done, void *arg,
                             char *why, size_t cap);
/* Waits until the current write has ended. Writes that still wait are dropped without a
 * callback. */
void journal_close(struct journal *j);

/* Copies the record and queues it; done is called later, on the loop, with this handle. Returns 0,
 * VI_EINVAL (the record is too long), VI_EFULL or VI_ENOMEM. */
int journal_put(struct journal *j, uint64_t handle, const struct vi_id *handover,
                const void *record, size_t len);
/* Removes the record of a handover that is over. There is no callback: a record that stays costs a
 * row in the store and does no harm. */
void journal_forget(struct journal *j, const struct vi_id *handover);

#endif
