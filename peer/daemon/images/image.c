/* Encodes and decodes manifests, messages and streams of images: see image.h. */
#include "peer/daemon/images/image.h"

#include <sodium.h>
#include <string.h>

#include "peer/base/bytes.h"
#include "peer/base/codec.h"
#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/base/wire.h"

#define VERSION 1

static const uint8_t MAGIC[4] = "VImf";

static void put_u32(uint8_t *p, uint32_t v)
{
    for (unsigned i = 0; i < 4; i++)
        p[i] = (uint8_t)(v >> (8 * i));
}

/* ---- hashes and names ---- */

void image_hash(const void *data, size_t len, uint8_t out[IMAGE_HASH])
{
    crypto_generichash(out, IMAGE_HASH, data, len, NULL, 0);
}

char *image_hash_format(const uint8_t hash[IMAGE_HASH], char out[IMAGE_HASH_TEXT])
{
    return sodium_bin2hex(out, IMAGE_HASH_TEXT, hash, IMAGE_HASH);
}

int image_hash_parse(uint8_t hash[IMAGE_HASH], const char *text)
{
    size_t n = 0;
    const char *end;
    if (strlen(text) != IMAGE_HASH_TEXT - 1 ||
        sodium_hex2bin(hash, IMAGE_HASH, text, IMAGE_HASH_TEXT - 1, NULL, &n, &end) ||
        n != IMAGE_HASH || *end)
        return VI_EINVAL;
    return 0;
}

static bool letter(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

/* The other signs have a meaning where several names are listed, or for a shell. */
bool image_name_valid(const char *name)
{
    size_t n = strlen(name);
    if (!n || n >= IMAGE_NAME_MAX || !vi_text_is_utf8(name) || name[n - 1] == ' ' ||
        (!letter(name[0]) && !(name[0] & 0x80)))
        return false;
    for (const char *p = name; *p; p++)
        if (!letter(*p) && !(*p & 0x80) && !strchr(" ._+-()", *p))
            return false;
        else if (*p == '\xc2' && (unsigned char)p[1] < 0xa0)
            return false; /* a control character */
    return true;
}

/* ---- chunks and manifests ---- */

uint32_t image_chunks(uint64_t size)
{
    return (uint32_t)((size + IMAGE_CHUNK - 1) >> IMAGE_CHUNK_SHIFT);
}

uint32_t image_chunk_len(uint64_t size, uint32_t chunk)
{
    uint64_t left = size - ((uint64_t)chunk << IMAGE_CHUNK_SHIFT);
    return left < IMAGE_CHUNK ? (uint32_t)left : IMAGE_CHUNK;
}

size_t image_manifest_len(uint64_t size)
{
    return IMAGE_MANIFEST_HEAD + (size_t)IMAGE_HASH * image_chunks(size);
}

void image_manifest_begin(uint8_t *out, uint64_t size)
{
    memset(out, 0, IMAGE_MANIFEST_HEAD);
    memcpy(out, MAGIC, sizeof MAGIC);
    out[4] = VERSION;
    out[5] = IMAGE_CHUNK_SHIFT;
    put_u32(out + 8, (uint32_t)size);
    put_u32(out + 12, (uint32_t)(size >> 32));
}

static uint64_t size_of(const uint8_t *manifest)
{
    return get_le(manifest + 8, 8);
}

uint8_t *image_manifest_chunk(uint8_t *manifest, uint32_t chunk)
{
    return manifest + IMAGE_MANIFEST_HEAD + (size_t)chunk * IMAGE_HASH;
}

int image_manifest_check(const uint8_t *data, size_t len, uint64_t *size)
{
    if (len < IMAGE_MANIFEST_HEAD || memcmp(data, MAGIC, sizeof MAGIC))
        return VI_EPROTO;
    if (data[4] != VERSION || data[5] != IMAGE_CHUNK_SHIFT)
        return VI_EVERSION;
    *size = size_of(data);
    if (data[6] || data[7] || *size == 0 || *size > IMAGE_SIZE_MAX ||
        len != image_manifest_len(*size))
        return VI_EPROTO;
    return 0;
}

bool image_chunk_good(const uint8_t *manifest, uint32_t chunk, const void *data, size_t len)
{
    uint8_t hash[IMAGE_HASH];
    uint64_t size = size_of(manifest);
    if (chunk >= image_chunks(size) || len != image_chunk_len(size, chunk))
        return false;
    image_hash(data, len, hash);
    return !memcmp(hash, manifest + IMAGE_MANIFEST_HEAD + (size_t)chunk * IMAGE_HASH, IMAGE_HASH);
}

/* ---- questions and answers ---- */

static void write_wanted(struct vi_writer *w, const void *find)
{
    const struct image_find *f = find;
    if (f->by_name)
        vi_write_str(w, f->name);
    else
        vi_write_bin(w, f->hash, IMAGE_HASH);
}

static void read_wanted(struct vi_reader *r, void *find)
{
    struct image_find *f = find;
    f->by_name = vi_read_peek(r) == VI_WIRE_STR;
    if (f->by_name)
        vi_read_cstr(r, f->name, sizeof f->name);
    else
        vi_read_bytes(r, f->hash, IMAGE_HASH);
}

/* clang-format off */
static const struct codec find_codec = CODEC(image_find, IMAGE_BODY_MAX, F_TUPLE(
    F_VERSION(VERSION),
    F_CUSTOM_ALL(write_wanted, read_wanted)));

static const struct codec found_codec = CODEC(image_found, IMAGE_BODY_MAX, F_TUPLE(
    F_VERSION(VERSION),
    F_BYTES(image_found, hash),
    F_BYTES(image_found, manifest),
    F_UINT(image_found, size, IMAGE_SIZE_MAX),
    F_TEXT(image_found, name)));

static const struct codec ask_codec = CODEC(image_ask, IMAGE_BODY_MAX, F_TUPLE(
    F_VERSION(VERSION),
    F_BYTES(image_ask, stream),
    F_BYTES(image_ask, hash),
    F_NIL_IF(image_ask, manifest, F_LIST(image_ask, ranges, n_ranges,
        F_UINT(image_ask, ranges[0].first, IMAGE_CHUNKS_MAX - 1),
        F_RANGE(image_ask, ranges[0].n, 1, IMAGE_CHUNKS_MAX)))));
/* clang-format on */

int image_find_encode(const struct image_find *f, uint8_t *out, size_t cap)
{
    return codec_encode(&find_codec, f, out, cap);
}

int image_find_decode(struct image_find *f, const uint8_t *data, size_t len)
{
    int err = codec_decode(&find_codec, f, data, len);
    if (f->by_name && !image_name_valid(f->name))
        return codec_refuse(&find_codec, f, VI_EINVAL);
    return err;
}

int image_found_encode(const struct image_found *f, uint8_t *out, size_t cap)
{
    return codec_encode(&found_codec, f, out, cap);
}

int image_found_decode(struct image_found *f, const uint8_t *data, size_t len)
{
    int err = codec_decode(&found_codec, f, data, len);
    if (!err && (f->size == 0 || (f->name[0] && !image_name_valid(f->name))))
        return codec_refuse(&found_codec, f, VI_EINVAL);
    return err;
}

int image_ask_encode(const struct image_ask *a, uint8_t *out, size_t cap)
{
    return codec_encode(&ask_codec, a, out, cap);
}

int image_ask_decode(struct image_ask *a, const uint8_t *data, size_t len)
{
    int err = codec_decode(&ask_codec, a, data, len);
    bool whole = a->manifest || a->n_ranges;
    for (unsigned i = 0; i < a->n_ranges; i++)
        whole &= a->ranges[i].n <= IMAGE_CHUNKS_MAX - a->ranges[i].first;
    return err || whole ? err : codec_refuse(&ask_codec, a, VI_EPROTO);
}

/* ---- the stream ---- */

void image_item_head(uint8_t out[IMAGE_ITEM_HEAD], uint32_t what, uint32_t len)
{
    put_u32(out, what);
    put_u32(out + 4, len);
}

void image_items_init(struct image_items *s, const struct image_ask *ask, uint64_t size)
{
    memset(s, 0, sizeof *s);
    s->ask = *ask;
    s->size = size;
    if (ask->manifest)
        s->ask.n_ranges = 1; /* a stream with a manifest has one item */
}

bool image_items_complete(const struct image_items *s)
{
    return s->range == s->ask.n_ranges && s->head_len == 0 && !s->broken;
}

static void next_item(struct image_items *s)
{
    s->head_len = 0;
    s->got = 0;
    if (s->ask.manifest || ++s->in_range == s->ask.ranges[s->range].n) {
        s->range++;
        s->in_range = 0;
    }
}

/* Is this item the next one that was asked for, and can it be that long? */
static bool expected(const struct image_items *s)
{
    uint32_t due;
    if (s->ask.manifest)
        return s->what == IMAGE_ITEM_MANIFEST &&
               (s->len == 0 || (s->len > IMAGE_MANIFEST_HEAD && s->len <= IMAGE_MANIFEST_MAX));
    due = s->ask.ranges[s->range].first + s->in_range;
    return s->what == due && due < image_chunks(s->size) &&
           (s->len == 0 || s->len == image_chunk_len(s->size, due));
}

static enum image_items_step broken(struct image_items *s, size_t *len)
{
    s->broken = true;
    *len = 0;
    return IMAGE_ITEMS_BAD;
}

enum image_items_step image_items_feed(struct image_items *s, const uint8_t **data, size_t *len,
                                       const uint8_t **bytes, size_t *n)
{
    if (s->broken)
        return broken(s, len);
    if (s->head_len == IMAGE_ITEM_HEAD &&
        s->got == s->len) /* the caller has all of the last item */
        next_item(s);
    if (*len == 0)
        return IMAGE_ITEMS_MORE;
    if (s->range == s->ask.n_ranges)
        return broken(s, len); /* more than was asked for */
    if (s->head_len < IMAGE_ITEM_HEAD) {
        size_t take = IMAGE_ITEM_HEAD - s->head_len < *len ? IMAGE_ITEM_HEAD - s->head_len : *len;
        memcpy(s->head + s->head_len, *data, take);
        s->head_len += (unsigned)take;
        *data += take;
        *len -= take;
        if (s->head_len < IMAGE_ITEM_HEAD)
            return IMAGE_ITEMS_MORE;
        s->what = get_le32(s->head);
        s->len = get_le32(s->head + 4);
        return expected(s) ? IMAGE_ITEMS_HEAD : broken(s, len);
    }
    *n = s->len - s->got < *len ? s->len - s->got : *len;
    *bytes = *data;
    s->got += (uint32_t)*n;
    *data += *n;
    *len -= *n;
    return IMAGE_ITEMS_BYTES;
}
