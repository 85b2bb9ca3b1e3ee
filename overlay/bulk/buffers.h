/* Buffers that follow a connection's rate and round trip. The kernel's own stop growing at a few
 * MiB, which a long and fast line carries in one round trip. Only root may set larger ones. */
#ifndef OVERLAY_BUFFERS_H
#define OVERLAY_BUFFERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "peer/base/clock.h"

#define BUFFERS_LOOK (200 * VI_MSEC)
#define BUFFERS_MAX  (32U << 20) /* bytes, for each direction of a connection */

/* Of one connection; all zeros at its beginning. */
struct buffers {
    vi_time looked;
    uint64_t carried;
    size_t asked;
};

/* Has room made for so many bytes on their way, without waiting for it. */
typedef void buffers_enlarge(void *arg, int tcp, size_t bytes);
/* For all connections of this process; NULL: they keep the kernel's buffers. */
void buffers_are_enlarged_by(buffers_enlarge *enlarge, void *arg);

/* What to ask for, now that the connection has carried so much; 0: nothing. */
size_t buffers_wanted(struct buffers *b, vi_time now, uint64_t carried, vi_time round_trip);
/* Call it every BUFFERS_LOOK. Returns false if the line is too short for that to matter. */
bool buffers_follow(struct buffers *b, int tcp, vi_time now);

#endif
