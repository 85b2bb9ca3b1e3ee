/* See frames.h. */
#include "peer/daemon/remote/frames.h"

#include <string.h>

#include "peer/base/bytes.h"

size_t frames_wrap(uint8_t *data, size_t len)
{
    memmove(data + FRAMES_HEAD, data, len);
    put_be(data, FRAMES_HEAD, len);
    return FRAMES_HEAD + len;
}

size_t frames_unwrap(struct frames_reader *r, uint8_t *data, size_t len)
{
    size_t kept = 0;
    for (size_t at = 0; at < len;) {
        if (r->left) {
            size_t n = r->left < len - at ? r->left : len - at;
            memmove(data + kept, data + at, n);
            kept += n;
            at += n;
            r->left -= n;
            continue;
        }

        r->length = r->length << 8 | data[at++];
        if (++r->head == FRAMES_HEAD)
            *r = (struct frames_reader){.left = r->length};
    }
    return kept;
}
