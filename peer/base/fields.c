/* See fields.h. */
#include "peer/base/fields.h"

#include <string.h>

#include "peer/base/err.h"

/* A reader at the field's value, or a failed one. */
static struct vi_reader find(struct vi_reader map, const char *key)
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
    return !find(map, key).err;
}

char *vi_field_text(struct vi_reader map, const char *key, char *out, size_t cap)
{
    struct vi_reader r = find(map, key);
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
    struct vi_reader r = find(map, key);
    return vi_read_key(&r, text);
}

double vi_field_number(struct vi_reader map, const char *key)
{
    struct vi_reader r = find(map, key);
    return vi_read_double(&r);
}

bool vi_field_flag(struct vi_reader map, const char *key)
{
    struct vi_reader r = find(map, key);
    return vi_read_bool(&r);
}

struct vi_reader vi_field_map(struct vi_reader map, const char *key)
{
    return find(map, key);
}

struct vi_items vi_field_items(struct vi_reader map, const char *key)
{
    struct vi_items items = {.rest = find(map, key)};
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

static const char *error_name(int code)
{
    static const char *const names[] = {[-VI_ENOMEM] = "out_of_memory",
                                        [-VI_EINVAL] = "invalid",
                                        [-VI_EFULL] = "full",
                                        [-VI_ENOTFOUND] = "not_found",
                                        [-VI_EEXIST] = "exists",
                                        [-VI_EAUTH] = "not_allowed",
                                        [-VI_EEXPIRED] = "expired",
                                        [-VI_EREPLAY] = "replayed",
                                        [-VI_EPROTO] = "malformed",
                                        [-VI_EVERSION] = "version",
                                        [-VI_EIO] = "io",
                                        [-VI_ETIMEDOUT] = "timeout",
                                        [-VI_EREFUSED] = "refused",
                                        [-VI_ECANCELED] = "cancelled",
                                        [-VI_ESTATE] = "state",
                                        [-VI_EUNSUPPORTED] = "unsupported",
                                        [-VI_EAGAIN] = "try_again"};
    return code < 0 && code >= VI_EAGAIN ? names[-code] : "unknown";
}

void vi_write_error(struct vi_writer *w, int code, const char *message)
{
    vi_write_map(w, 3);
    vi_write_str(w, "code");
    vi_write_int(w, code);
    vi_write_str(w, "name");
    vi_write_str(w, error_name(code));
    vi_write_str(w, "message");
    vi_write_str(w, message);
}
