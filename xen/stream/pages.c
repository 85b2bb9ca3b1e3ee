/* The checker walks through the stream, one field at a time, and this file notes the frame numbers
 * that it passes. After anything that the checker refuses, no page is found any more. */
#include "xen/stream/pages.h"

#include <endian.h>
#include <string.h>

#include "xen/stream/check.h"

#define RECORD_PAGES 1024
#define FRAME_BITS   0x000fffffffffffffU

struct walk {
    struct stream_check check;
    bool begun, over;
    bool again;       /* the first round is over: in it, the frame numbers only grow */
    uint64_t least;   /* the next frame number of the first round has at least this */
    unsigned n, next; /* of `frames`, which has those of the present record */
    uint64_t frames[RECORD_PAGES];
};

static void next_page(struct walk *w, struct block_found *next)
{
    uint64_t frame = w->frames[w->next++];

    w->again |= frame < w->least;
    w->least = frame + 1;
    w->check.pass -= VI_BLOCK;
    if (w->next == w->n)
        w->n = w->next = 0;
    *next = (struct block_found){.found = true, .again = w->again, .place = frame};
}

static size_t next_field(struct walk *w, const uint8_t *data, size_t len)
{
    struct stream_check *s = &w->check;
    uint64_t pages = s->pages, most = s->pass ? s->pass : s->need - s->have, frame;
    size_t used;

    w->over = stream_check_feed(s, data, len < most ? len : (size_t)most, &used) != STREAM_MORE;
    if (s->pages != pages) {
        memcpy(&frame, s->field, sizeof frame);
        w->frames[w->n++] = le64toh(frame) & FRAME_BITS;
    }
    return used;
}

static size_t find(void *state, const uint8_t *data, size_t len, struct block_found *next)
{
    struct walk *w = state;
    size_t at = 0;

    if (!w->begun)
        stream_check_init(&w->check, 0);
    w->begun = true;

    next->found = false;
    while (!w->over && at < len && !(w->n && w->check.pass))
        at += next_field(w, data + at, len - at);
    if (w->over)
        return len;
    if (w->n && w->check.pass)
        next_page(w, next);
    return at;
}

const struct block_finder stream_pages = {.state_size = sizeof(struct walk), .find = find};
