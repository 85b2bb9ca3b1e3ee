/* Writes and reads the records of a simulated guest with real memory. See records.h. The reader
 * looks only at bytes that have passed the stream's checker, and relies on its bounds. */
#include "xen/simulated/records.h"

#include <string.h>

#include "peer/base/bytes.h"

#define HEAD         8  /* of a record: type and length */
#define HEADERS      64 /* libxl's header and first record, libxc's image and domain headers */
#define FRAME_NUMBER 0x000fffffffffffffu
#define NO_DATA_FROM 13 /* frames of this type and above have no page */

enum record {
    RECORD_END = 0,
    RECORD_PAGES = 1,
    RECORD_CONTEXT = 9,
    RECORD_PARAMS = 10,
    RECORD_STATIC_END = 16
};

static size_t padded(size_t len)
{
    return (len + 7) & ~(size_t)7;
}

/* ---- writing --------------------------------------------------------------------------------- */

/* Appends two little-endian numbers of 32 bits. */
static void put_pair(struct sim_writer *w, uint32_t first, uint32_t second)
{
    put_le(w->bytes + w->len, 8, (uint64_t)second << 32 | first);
    w->len += 8;
}

size_t sim_writer_begin(struct sim_writer *w, const uint8_t *memory)
{
    static const char headers[HEADERS + 1] =
        SIM_RECORDS_MAGIC "\0\0\0\2\0\0\0\0"                             /* version 2 */
                          "\1\0\0\0\0\0\0\0"                             /* LIBXC_CONTEXT */
                          "\377\377\377\377\377\377\377\377XENF\0\0\0\3" /* version 3 */
                          "\0\0\0\0\0\0\0\0"                             /* no options */
                          "\2\0\0\0\14\0\0\0\4\0\0\0\21\0\0\0";          /* HVM, 4 KiB, Xen 4.17 */

    w->memory = memory;
    memcpy(w->bytes, headers, HEADERS);
    w->len = HEADERS;
    put_pair(w, RECORD_STATIC_END, 0);
    return w->len;
}

size_t sim_writer_pages(struct sim_writer *w, const uint32_t *frames, uint32_t n)
{
    w->len = 0;
    put_pair(w, RECORD_PAGES, 8 + n * (8 + SIM_PAGE));
    put_pair(w, n, 0);
    for (uint32_t i = 0; i < n; i++)
        put_pair(w, frames[i], 0);

    memcpy(w->frames, frames, n * sizeof *frames);
    w->n_frames = n;
    return w->len + (size_t)n * SIM_PAGE;
}

bool sim_writer_context(struct sim_writer *w, const uint8_t *data, size_t len)
{
    if (len > SIM_CONTEXT_MAX - w->context)
        return false;

    memcpy(w->bytes + HEAD + w->context, data, len);
    w->context += len;
    return true;
}

size_t sim_writer_end(struct sim_writer *w)
{
    w->len = w->n_frames = 0;
    put_pair(w, RECORD_CONTEXT, (uint32_t)w->context);
    memset(w->bytes + HEAD + w->context, 0, padded(w->context) - w->context);
    w->len += padded(w->context);

    put_pair(w, RECORD_PARAMS, 8);
    put_pair(w, 0, 0);
    put_pair(w, RECORD_END, 0); /* libxc's */
    put_pair(w, RECORD_END, 0); /* libxl's */
    return w->len;
}

int sim_writer_parts(const struct sim_writer *w, size_t at, struct iovec *parts, int cap)
{
    int n = 0;

    if (at < w->len) {
        parts[n++] = (struct iovec){(void *)(w->bytes + at), w->len - at};
        at = w->len;
    }

    size_t skip = (at - w->len) % SIM_PAGE;
    for (size_t i = (at - w->len) / SIM_PAGE; i < w->n_frames; i++, skip = 0) {
        const uint8_t *page = w->memory + (size_t)w->frames[i] * SIM_PAGE + skip;

        if (n && (const uint8_t *)parts[n - 1].iov_base + parts[n - 1].iov_len == page)
            parts[n - 1].iov_len += SIM_PAGE;
        else if (n < cap)
            parts[n++] = (struct iovec){(void *)page, SIM_PAGE - skip};
        else
            break;
    }
    return n;
}

/* ---- reading --------------------------------------------------------------------------------- */

enum part { PART_BODY, PART_HEAD, PART_COUNT, PART_FRAMES, PART_PAGES, PART_TOO_LONG };

static void collect(struct sim_reader *r, enum part part, uint8_t *to, size_t need)
{
    r->part = (int)part;
    r->to = to;
    r->need = need;
}

void sim_reader_init(struct sim_reader *r, uint8_t *memory, uint64_t pages)
{
    stream_check_init(&r->check, pages);
    r->memory = memory;
    r->top = r->context_len = 0;
    collect(r, PART_BODY, NULL, HEADERS);
}

/* After libxc's end, libxl's records follow. They have the same head, and none of these types. */
static void take_head(struct sim_reader *r)
{
    uint64_t type = get_le(r->head, 4);
    size_t len = get_le(r->head + 4, 4);

    if (type == RECORD_PAGES) {
        collect(r, PART_COUNT, r->head, sizeof r->head);
    } else if (type != RECORD_CONTEXT) {
        collect(r, PART_BODY, NULL, padded(len));
    } else if (len <= SIM_CONTEXT_MAX) {
        r->context_len = len;
        collect(r, PART_BODY, r->context, padded(len));
    } else {
        collect(r, PART_TOO_LONG, NULL, SIZE_MAX);
    }
}

static uint64_t frame_at(const struct sim_reader *r, uint32_t i)
{
    return get_le(r->frames + (size_t)i * 8, 8);
}

/* Collects the record's next pages, as many as follow each other in memory. */
static void next_pages(struct sim_reader *r)
{
    while (r->frame < r->n_frames && frame_at(r, r->frame) >> 60 >= NO_DATA_FROM)
        r->frame++;
    if (r->frame == r->n_frames) {
        collect(r, PART_HEAD, r->head, sizeof r->head);
        return;
    }

    uint64_t first = frame_at(r, r->frame++), n = 1;
    for (; r->frame < r->n_frames && frame_at(r, r->frame) == first + n; n++)
        r->frame++;

    first &= FRAME_NUMBER;
    r->top = first + n > r->top ? first + n : r->top;
    collect(r, PART_PAGES, r->memory + first * SIM_PAGE, n * SIM_PAGE);
}

static void part_complete(struct sim_reader *r)
{
    switch ((enum part)r->part) {
    case PART_BODY: collect(r, PART_HEAD, r->head, sizeof r->head); break;
    case PART_HEAD: take_head(r); break;
    case PART_COUNT:
        r->n_frames = (uint32_t)get_le(r->head, 4);
        r->frame = 0;
        collect(r, PART_FRAMES, r->frames, (size_t)r->n_frames * 8);
        break;
    case PART_FRAMES:
    case PART_PAGES: next_pages(r); break;
    case PART_TOO_LONG: break;
    }
}

uint8_t *sim_reader_room(const struct sim_reader *r, size_t *len)
{
    if (r->part != PART_PAGES)
        return NULL;

    *len = r->need;
    return r->to;
}

enum stream_check_status sim_reader_take(struct sim_reader *r, const uint8_t *data, size_t len)
{
    enum stream_check_status status = stream_check_feed(&r->check, data, len, &len);

    while (status != STREAM_BAD && len) {
        size_t n = len < r->need ? len : r->need;

        if (r->to && r->to != data)
            memcpy(r->to, data, n);
        if (r->to)
            r->to += n;
        r->need -= n;
        data += n;
        len -= n;

        while (!r->need)
            part_complete(r);
    }
    return r->part == PART_TOO_LONG ? STREAM_BAD : status;
}
