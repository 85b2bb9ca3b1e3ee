/* Reads msgpack in place. See wire.h.
 *
 * Every read goes through head(). It decodes a value's first byte and length, and checks that the
 * value's bytes are there. A container's count is checked against the bytes that are left, because
 * each element needs at least one. */
#include "peer/base/wire.h"

#include <math.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/bytes.h"
#include "peer/base/err.h"

struct head {
    enum vi_wire_type type;
    uint64_t n; /* an unsigned value or a bool; a length; or a count */
    int64_t i;  /* a signed value */
    double d;
    size_t head_bytes; /* bytes before the body */
    size_t body_bytes; /* bytes of a str, bin or ext; otherwise 0 */
};

/* The forms whose first byte is 0xc0 or more, and how many bytes their value or length has. */
#define FIRST_FORM   0xc0
#define FIRST_FIXEXT 0xd4 /* its length is 1, and the next ones double that */
/* clang-format off */
static const struct form {
    uint8_t type, bytes;
} forms[] = {
    {VI_WIRE_NIL, 0},    {VI_WIRE_BAD, 0},    {VI_WIRE_BOOL, 0}, {VI_WIRE_BOOL, 0},
    {VI_WIRE_BIN, 1},    {VI_WIRE_BIN, 2},    {VI_WIRE_BIN, 4},
    {VI_WIRE_EXT, 1},    {VI_WIRE_EXT, 2},    {VI_WIRE_EXT, 4},
    {VI_WIRE_DOUBLE, 4}, {VI_WIRE_DOUBLE, 8},
    {VI_WIRE_UINT, 1},   {VI_WIRE_UINT, 2},   {VI_WIRE_UINT, 4}, {VI_WIRE_UINT, 8},
    {VI_WIRE_INT, 1},    {VI_WIRE_INT, 2},    {VI_WIRE_INT, 4},  {VI_WIRE_INT, 8},
    {VI_WIRE_EXT, 0},    {VI_WIRE_EXT, 0},    {VI_WIRE_EXT, 0},  {VI_WIRE_EXT, 0}, {VI_WIRE_EXT, 0},
    {VI_WIRE_STR, 1},    {VI_WIRE_STR, 2},    {VI_WIRE_STR, 4},
    {VI_WIRE_ARRAY, 2},  {VI_WIRE_ARRAY, 4},  {VI_WIRE_MAP, 2},  {VI_WIRE_MAP, 4}};
/* clang-format on */

/* The first byte is the whole head. */
static void short_head(uint8_t c, struct head *h)
{
    if (c < 0x80)
        *h = (struct head){VI_WIRE_UINT, .n = c, .head_bytes = 1};
    else if (c < 0xa0)
        *h = (struct head){c < 0x90 ? VI_WIRE_MAP : VI_WIRE_ARRAY, .n = c & 15U, .head_bytes = 1};
    else if (c < FIRST_FORM)
        *h = (struct head){VI_WIRE_STR, .n = c & 31U, .head_bytes = 1, .body_bytes = c & 31U};
    else
        *h = (struct head){VI_WIRE_INT, .i = (int8_t)c, .head_bytes = 1};
}

static int long_head(const uint8_t *p, size_t len, struct head *h)
{
    const struct form f = forms[*p - FIRST_FORM];

    *h = (struct head){f.type, .head_bytes = 1U + f.bytes + (f.type == VI_WIRE_EXT)};
    if (f.type == VI_WIRE_BAD)
        return VI_EPROTO;
    if (h->head_bytes > len)
        return VI_EAGAIN;

    h->n = get_be(p + 1, f.bytes);
    if (f.type == VI_WIRE_BOOL) {
        h->n = *p & 1U;
    } else if (f.type == VI_WIRE_INT) {
        unsigned unused_bits = 64 - 8U * f.bytes;

        h->i = (int64_t)(h->n << unused_bits) >> unused_bits;
        h->type = h->i < 0 ? VI_WIRE_INT : VI_WIRE_UINT;
    } else if (f.type == VI_WIRE_DOUBLE) {
        union {
            uint32_t bits;
            float is;
        } single = {(uint32_t)h->n};

        memcpy(&h->d, &h->n, sizeof h->d);
        h->d = f.bytes == sizeof single ? (double)single.is : h->d;
    } else if (f.type == VI_WIRE_STR || f.type == VI_WIRE_BIN || f.type == VI_WIRE_EXT) {
        h->body_bytes = f.bytes ? (size_t)h->n : 1U << (*p - FIRST_FIXEXT);
    }
    return 0;
}

/* Decodes a value's head. Returns 0, VI_EAGAIN if bytes are missing, or VI_EPROTO. */
static int head(const uint8_t *p, size_t len, struct head *h)
{
    int err = 0;
    if (len == 0)
        return VI_EAGAIN;

    if (*p >= FIRST_FORM && *p < FIRST_FORM + ARRAY_SIZE(forms))
        err = long_head(p, len, h);
    else
        short_head(*p, h);
    return !err && h->body_bytes > len - h->head_bytes ? VI_EAGAIN : err;
}

void vi_reader_init(struct vi_reader *r, const void *data, size_t len)
{
    static const uint8_t nothing[1];
    r->p = data && len ? data : nothing;
    r->end = r->p + (data ? len : 0);
    r->err = 0;
}

static size_t left(const struct vi_reader *r)
{
    return (size_t)(r->end - r->p);
}

enum vi_wire_type vi_read_peek(const struct vi_reader *r)
{
    struct head h;
    if (r->err)
        return VI_WIRE_BAD;
    if (left(r) == 0)
        return VI_WIRE_END;
    return head(r->p, left(r), &h) ? VI_WIRE_BAD : h.type;
}

/* Reads the next head if it has the type t, and leaves the body to the caller. */
static bool take(struct vi_reader *r, enum vi_wire_type t, struct head *h)
{
    if (!r->err && (head(r->p, left(r), h) || h->type != t))
        r->err = VI_EPROTO;
    if (r->err) {
        memset(h, 0, sizeof *h);
        return false;
    }
    r->p += h->head_bytes;
    return true;
}

void vi_read_nil(struct vi_reader *r)
{
    struct head h;
    take(r, VI_WIRE_NIL, &h);
}

bool vi_read_bool(struct vi_reader *r)
{
    struct head h;
    return take(r, VI_WIRE_BOOL, &h) && h.n;
}

uint64_t vi_read_uint(struct vi_reader *r, uint64_t max)
{
    struct head h;
    if (take(r, VI_WIRE_UINT, &h) && h.n > max)
        r->err = VI_EPROTO;
    return r->err ? 0 : h.n;
}

int64_t vi_read_int(struct vi_reader *r, int64_t min, int64_t max)
{
    struct head h;
    int64_t v;
    if (vi_read_peek(r) == VI_WIRE_UINT) {
        uint64_t u = vi_read_uint(r, INT64_MAX);
        v = (int64_t)u;
    } else {
        take(r, VI_WIRE_INT, &h);
        v = h.i;
    }
    if (!r->err && (v < min || v > max))
        r->err = VI_EPROTO;
    return r->err ? 0 : v;
}

double vi_read_double(struct vi_reader *r)
{
    struct head h;
    double v;
    switch (vi_read_peek(r)) {
    case VI_WIRE_UINT: v = (double)vi_read_uint(r, UINT64_MAX); break;
    case VI_WIRE_INT: v = (double)vi_read_int(r, INT64_MIN, INT64_MAX); break;
    default: take(r, VI_WIRE_DOUBLE, &h); v = h.d;
    }
    if (!r->err && !isfinite(v))
        r->err = VI_EPROTO;
    return r->err ? 0 : v;
}

static const uint8_t *take_body(struct vi_reader *r, enum vi_wire_type t, size_t max, size_t *len)
{
    struct head h;
    const uint8_t *p = r->p;
    *len = 0;
    if (take(r, t, &h) && h.body_bytes > max)
        r->err = VI_EPROTO;
    if (r->err)
        return (const uint8_t *)"";
    p = r->p;
    r->p += h.body_bytes;
    *len = h.body_bytes;
    return p;
}

const char *vi_read_str(struct vi_reader *r, size_t max, size_t *len)
{
    return (const char *)take_body(r, VI_WIRE_STR, max, len);
}

const uint8_t *vi_read_bin(struct vi_reader *r, size_t max, size_t *len)
{
    return take_body(r, VI_WIRE_BIN, max, len);
}

void vi_read_cstr(struct vi_reader *r, char *out, size_t cap)
{
    size_t len;
    const char *s = vi_read_str(r, cap ? cap - 1 : 0, &len);
    if (!r->err && memchr(s, 0, len))
        r->err = VI_EPROTO;
    if (r->err)
        len = 0;
    if (cap) {
        memcpy(out, s, len);
        out[len] = 0;
    }
}

void vi_read_bytes(struct vi_reader *r, void *out, size_t len)
{
    size_t n;
    const uint8_t *p = vi_read_bin(r, len, &n);
    if (!r->err && n != len)
        r->err = VI_EPROTO;
    if (r->err)
        memset(out, 0, len);
    else if (len)
        memcpy(out, p, len);
}

void vi_read_id(struct vi_reader *r, struct vi_id *id)
{
    vi_read_bytes(r, id->b, VI_ID_SIZE);
}

static uint32_t take_container(struct vi_reader *r, enum vi_wire_type t, uint32_t max)
{
    struct head h;
    uint64_t each = t == VI_WIRE_MAP ? 2 : 1;
    if (take(r, t, &h) && (h.n > max || h.n * each > left(r)))
        r->err = VI_EPROTO;
    return r->err ? 0 : (uint32_t)h.n;
}

uint32_t vi_read_array(struct vi_reader *r, uint32_t max)
{
    return take_container(r, VI_WIRE_ARRAY, max);
}

uint32_t vi_read_map(struct vi_reader *r, uint32_t max)
{
    return take_container(r, VI_WIRE_MAP, max);
}

bool vi_read_key(struct vi_reader *r, const char *key)
{
    struct head h;
    size_t n = strlen(key);
    if (r->err || head(r->p, left(r), &h) || h.type != VI_WIRE_STR || h.body_bytes != n ||
        memcmp(r->p + h.head_bytes, key, n) != 0)
        return false;
    r->p += h.head_bytes + n;
    return true;
}

int vi_wire_walk(const void *data, size_t len, unsigned max_depth, uint32_t max_values,
                 size_t *used)
{
    uint64_t open[32]; /* values that are still missing at each depth */
    unsigned depth = 0;
    uint32_t values = 0;
    const uint8_t *p = data;
    uint64_t due = 1; /* values that must still come */
    size_t at = 0;
    if (len == 0)
        return VI_EAGAIN; /* data may be NULL here */
    if (max_depth > 32)
        max_depth = 32;
    do {
        struct head h;
        int err = head(p + at, len - at, &h);
        if (err)
            return err;
        if (h.type == VI_WIRE_ARRAY || h.type == VI_WIRE_MAP)
            due += h.type == VI_WIRE_MAP ? h.n * 2 : h.n;
        /* a count beyond the bound is refused at once, without waiting for that many values */
        if (++values > max_values || --due > max_values - values)
            return VI_EFULL;
        at += h.head_bytes + h.body_bytes;
        while (depth > 0 && open[depth - 1] == 0)
            depth--;
        if (depth > 0)
            open[depth - 1]--;
        if (h.type == VI_WIRE_ARRAY || h.type == VI_WIRE_MAP) {
            if (depth >= max_depth)
                return VI_EFULL;
            open[depth++] = h.type == VI_WIRE_MAP ? h.n * 2 : h.n;
        }
        while (depth > 0 && open[depth - 1] == 0)
            depth--;
    } while (depth > 0);
    *used = at;
    return 0;
}

void vi_read_skip(struct vi_reader *r)
{
    size_t used = 0;
    if (!r->err && vi_wire_walk(r->p, left(r), VI_WIRE_DEPTH, UINT32_MAX, &used))
        r->err = VI_EPROTO;
    if (!r->err)
        r->p += used;
}

int vi_read_end(struct vi_reader *r)
{
    if (!r->err && left(r) != 0)
        r->err = VI_EPROTO;
    return r->err;
}
