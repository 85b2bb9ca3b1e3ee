/* What the kernel knows about a stream's TCP connection, and how much it keeps for it. */
#ifndef OVERLAY_CONNECTION_H
#define OVERLAY_CONNECTION_H

#include <stdbool.h>
#include <stddef.h>

#include "peer/base/clock.h"

/* The shortest one that was seen; 0: not known. */
vi_time connection_round_trip(int tcp);
/* Bytes that have arrived, at either end. */
uint64_t connection_carried(int tcp);
/* Bytes that were written and that the other side hasn't acknowledged. */
size_t connection_waiting(int tcp);
/* For root: lets so many bytes be on their way in each direction. No buffer gets smaller. Returns
 * 0, VI_EINVAL if it is no TCP connection, or VI_EIO. */
int connection_enlarge(int tcp, int bytes);
/* It takes no more while so many bytes haven't been sent once. */
void connection_limit_unsent(int tcp, size_t bytes);
/* From now on recv() waits for so long, unless it is told not to. False: it doesn't. */
bool connection_let_block(int tcp, unsigned seconds);
/* An idle connection fails a minute after the other host has vanished. */
void connection_keep_alive(int tcp);

#endif
