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
/* Begins a try, unless one is under way. A write that fails is an answer, too. */
void stall_try(struct stall *s);
/* The same, and waits until the try has ended or has taken `patience`. */
bool stall_answers(struct stall *s, vi_time patience);
/* Has a try been under way for so long? */
bool stall_lasts(struct stall *s, vi_time patience);

#endif
