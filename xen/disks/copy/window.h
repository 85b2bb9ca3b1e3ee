/* How many bytes a copy may have on their way, so that it keeps a long line full and still queues
 * little on a short one. Pure. */
#ifndef XEN_DISK_WINDOW_H
#define XEN_DISK_WINDOW_H

#include <stddef.h>

#include "peer/base/clock.h"

#define WINDOW_MOST (64 << 20) /* bytes: 10 Gbit/s at 50 ms */

/* It begins as zeros. */
struct window {
    size_t bytes;
    vi_time round_trip; /* the shortest time that any answer has taken */
};

/* A request was answered after `took`. In that time `carried` bytes were answered, with its own. */
void window_answered(struct window *w, uint64_t carried, vi_time took);

#endif
