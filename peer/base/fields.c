/* See fields.h. */
#include "peer/base/fields.h"

#include <string.h>

#include "peer/base/err.h"

struct vi_reader vi_field(struct vi_reader map, const char *key)
{
    for (uint32_t n = vi_read_map(&map, UINT32_MAX); n && !map.err; n--) {
        if (vi_read_key(&map, key))
            return map;
        vi_read_skip(&map);
        vi_read_skip(&map);
    }
    map.err = VI_EPROTO;
    return map;
}

bool vi_has_field(struct vi_reader map, const char *key)
{
    return !vi_field(map, key).err;
}

char *vi_field_text(struct vi_reader map, const char *key, char *out, size_t cap)
{
    struct vi_reader r = vi_field(map, key);
    size_t len = 0;
    const char *text = vi_read_str(&r, SIZE_MAX, &len);

    len = len < cap ? len : cap - 1;
    if (!r.err)
        memcpy(out, text, len);
    out[r.err ? 0 : len] = '\0';
    return out;
}

bool vi_field_is(struct vi_reader map, const char *key, const char *text)
{
    struct vi_reader r = vi_field(map, key);
    return vi_read_key(&r, text);
}

double vi_field_number(struct vi_reader map, const char *key)
{
    struct vi_reader r = vi_field(map, key);
    return vi_read_double(&r);
}

bool vi_field_flag(struct vi_reader map, const char *key)
{
    struct vi_reader r = vi_field(map, key);
    return vi_read_bool(&r);
}

struct vi_reader vi_field_map(struct vi_reader map, const char *key)
{
    return vi_field(map, key);
}

struct vi_items vi_field_items(struct vi_reader map, const char *key)
{
    struct vi_items items = {.rest = vi_field(map, key)};
    items.left = vi_read_array(&items.rest, UINT32_MAX);
    return items;
}

bool vi_items_next(struct vi_items *items)
{
    if (!items->left)
        return false;

    items->left--;
    items->item = items->rest;
    vi_read_skip(&items->rest);
    return !items->rest.err;
}

void vi_write_encoded(struct vi_writer *w, const void *bytes, size_t len)
{
    if (w->err || len > w->cap - w->len) {
        w->err = VI_EFULL;
        return;
    }
    memcpy(w->data + w->len, bytes, len);
    w->len += len;
}

void put_id(struct vi_writer *w, const char *key, const struct vi_id *id)
{
    put_text(w, key, ID_TEXT_OF(id));
}

void put_uuid(struct vi_writer *w, const char *key, const struct vi_id *id)
{
    put_text(w, key, UUID_TEXT_OF(id));
}

void put_flag(struct vi_writer *w, const char *key, bool v)
{
    if (v)
        put_bool(w, key, true);
}

void put_text_if_any(struct vi_writer *w, const char *key, const char *v)
{
    if (v && v[0])
        put_text(w, key, v);
}

void put_map(struct vi_writer *w, const char *key)
{
    vi_write_str(w, key);
    vi_open_map(w);
}

void put_array(struct vi_writer *w, const char *key)
{
    vi_write_str(w, key);
    vi_open_array(w);
}

void put_array_of(struct vi_writer *w, const char *key, uint32_t n)
{
    vi_write_str(w, key);
    vi_write_array(w, n);
}

void put_text_rows(struct vi_writer *w, const char *key, const char *first, size_t row, uint32_t n)
{
    put_array_of(w, key, n);
    for (uint32_t i = 0; i < n; i++)
        vi_write_str(w, first + i * row);
}
