/* Gives a stream bytes from memory instead of a connection. */
#ifndef TESTS_UNIT_STREAM_FEED_H
#define TESTS_UNIT_STREAM_FEED_H

#include <string.h>

#include "overlay/bulk/stream.h"

/* Sets *used. Call it again with the rest until the event is STREAM_NONE and everything is used. */
static inline void stream_feed(struct stream *s, const uint8_t *data, size_t len, size_t *used,
                               struct stream_event *ev)
{
    *used = 0;
    for (;;) {
        uint8_t *to;
        size_t n;

        stream_next(s, ev);
        if (ev->kind != STREAM_NONE || *used == len)
            return;
        to = stream_room(s, &n);
        if (n > len - *used)
            n = len - *used;
        memcpy(to, data + *used, n);
        stream_came(s, n);
        *used += n;
    }
}

#endif
