/* Writing msgpack into the caller's memory, with msgpack-c. See wire.h. */
#include "peer/base/wire.h"

#include <msgpack.h>
#include <string.h>

#include "peer/base/err.h"

/* msgpack-c writes a value in pieces. If a piece doesn't fit, the writer stays failed. */
static int put(void *data, const char *buf, size_t len)
{
    struct vi_writer *w = data;
    if (!w->err && len > w->cap - w->len)
        w->err = VI_EFULL;
    if (w->err)
        return -1;

    if (len)
        memcpy(w->data + w->len, buf, len);
    w->len += len;
    return 0;
}

static msgpack_packer packer(struct vi_writer *w)
{
    msgpack_packer pk;
    msgpack_packer_init(&pk, w, put);
    return pk;
}

/* Removes the pieces of a value that didn't fit as a whole. */
static void whole(struct vi_writer *w, size_t before)
{
    if (w->err)
        w->len = before;
}

void vi_writer_init(struct vi_writer *w, void *data, size_t cap)
{
    w->data = data;
    w->cap = cap;
    w->len = 0;
    w->err = 0;
    w->depth = 0;
}

void vi_write_nil(struct vi_writer *w)
{
    msgpack_packer pk = packer(w);
    msgpack_pack_nil(&pk);
}

void vi_write_bool(struct vi_writer *w, bool v)
{
    msgpack_packer pk = packer(w);
    if (v)
        msgpack_pack_true(&pk);
    else
        msgpack_pack_false(&pk);
}

void vi_write_uint(struct vi_writer *w, uint64_t v)
{
    msgpack_packer pk = packer(w);
    msgpack_pack_uint64(&pk, v);
}

void vi_write_int(struct vi_writer *w, int64_t v)
{
    msgpack_packer pk = packer(w);
    msgpack_pack_int64(&pk, v);
}

void vi_write_double(struct vi_writer *w, double v)
{
    msgpack_packer pk = packer(w);
    msgpack_pack_double(&pk, v);
}

void vi_write_str(struct vi_writer *w, const char *s)
{
    if (s)
        vi_write_strn(w, s, strlen(s));
    else
        vi_write_nil(w);
}

void vi_write_strn(struct vi_writer *w, const char *s, size_t len)
{
    msgpack_packer pk = packer(w);
    size_t before = w->len;
    msgpack_pack_str(&pk, len);
    msgpack_pack_str_body(&pk, s, len);
    whole(w, before);
}

void vi_write_bin(struct vi_writer *w, const void *p, size_t len)
{
    msgpack_packer pk = packer(w);
    size_t before = w->len;
    msgpack_pack_bin(&pk, len);
    msgpack_pack_bin_body(&pk, p, len);
    whole(w, before);
}

void vi_write_id(struct vi_writer *w, const struct vi_id *id)
{
    vi_write_bin(w, id->b, VI_ID_SIZE);
}

void vi_write_array(struct vi_writer *w, uint32_t n)
{
    msgpack_packer pk = packer(w);
    msgpack_pack_array(&pk, n);
}

void vi_write_map(struct vi_writer *w, uint32_t n)
{
    msgpack_packer pk = packer(w);
    msgpack_pack_map(&pk, n);
}

/* An open container is written as an empty one, whose head is one byte. */
static void open_container(struct vi_writer *w, void (*write_head)(struct vi_writer *, uint32_t))
{
    if (w->depth < VI_WIRE_DEPTH)
        w->open[w->depth] = w->len;
    else if (!w->err)
        w->err = VI_EPROTO;
    w->depth++;
    write_head(w, 0);
}

void vi_open_map(struct vi_writer *w)
{
    open_container(w, vi_write_map);
}

void vi_open_array(struct vi_writer *w)
{
    open_container(w, vi_write_array);
}

/* Puts the head for n elements in the place of the empty one at `at`. */
static void replace_head(struct vi_writer *w, size_t at, bool map, uint32_t n)
{
    uint8_t bytes[5];
    struct vi_writer head;
    vi_writer_init(&head, bytes, sizeof bytes);
    (map ? vi_write_map : vi_write_array)(&head, n);
    if (head.len - 1 > w->cap - w->len) {
        w->err = VI_EFULL;
        return;
    }

    if (head.len > 1)
        memmove(w->data + at + head.len, w->data + at + 1, w->len - at - 1);
    memcpy(w->data + at, bytes, head.len);
    w->len += head.len - 1;
}

/* Returns where the innermost container begins. */
static size_t leave_container(struct vi_writer *w)
{
    if (!w->depth && !w->err)
        w->err = VI_EPROTO;
    w->depth -= w->depth > 0;
    return w->err ? 0 : w->open[w->depth];
}

void vi_close_with(struct vi_writer *w, uint32_t values)
{
    size_t at = leave_container(w);
    if (!w->err)
        replace_head(w, at, false, values);
}

void vi_close(struct vi_writer *w)
{
    struct vi_reader r;
    uint32_t values = 0;
    size_t at = leave_container(w);
    bool map;
    if (w->err)
        return;

    vi_reader_init(&r, w->data + at, w->len - at);
    map = vi_read_peek(&r) == VI_WIRE_MAP;
    for (vi_read_skip(&r); r.p < r.end && !r.err; values++)
        vi_read_skip(&r);

    if (r.err || (map && values % 2))
        w->err = VI_EPROTO;
    else
        replace_head(w, at, map, map ? values / 2 : values);
}
