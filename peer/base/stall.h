/* Finds out whether a disk stalls, without waiting as long as it does: a thread writes and syncs a
 * file there that has no name. */
#ifndef PEER_BASE_STALL_H
#define PEER_BASE_STALL_H

#include <stdbool.h>

#include "peer/base/clock.h"

/* NULL: no such file or thread can be made. */
struct stall *stall_open(const char *dir);
/* Doesn't wait for the disk. s may be NULL. */
void stall_close(struct stall *s);
/* Tries the disk, and waits for `patience` at most. While an earlier try hangs, this is false at
 * once. A write that fails is an answer. */
bool stall_answers(struct stall *s, vi_time patience);
/* Does a try hang? */
bool stall_lasts(struct stall *s);

#endif
