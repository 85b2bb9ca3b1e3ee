/* Encodes and decodes the records of moved.h. */
#include "peer/power/moved.h"

#include "peer/base/codec.h"

#define VERSION 1

/* clang-format off */
static const struct codec moved_codec = CODEC(moved_guest, CODEC_UNBOUNDED, F_TUPLE(
    F_CONST(VERSION),
    F_BOOL(moved_guest, here),
    F_TEXT(moved_guest, name),
    F_ANY(moved_guest, at),
    F_BYTES(moved_guest, boot),
    F_BOOL(moved_guest, starting),
    F_BIN(moved_guest, description, len),
    F_ADDED(F_TEXT(moved_guest, namesake_on))));
/* clang-format on */

int moved_encode(const struct moved_guest *g, uint8_t *out, size_t cap)
{
    return codec_encode(&moved_codec, g, out, cap);
}

int moved_decode(struct moved_guest *g, const uint8_t *data, size_t len)
{
    return codec_decode(&moved_codec, g, data, len);
}

/* So long an operator is reminded. It may be the same guest, which somebody started elsewhere while
 * this host was off. */
#define NAMESAKE_FOR (24 * 60 * VI_MIN)

bool moved_has_namesake(const struct moved_guest *g, vi_time wall)
{
    vi_time ago = wall - g->at; /* negative if the clock was ahead, and was set right since */
    return g->used && g->namesake_on[0] && ago < NAMESAKE_FOR && ago > -NAMESAKE_FOR;
}
