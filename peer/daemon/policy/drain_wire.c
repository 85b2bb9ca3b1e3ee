/* Encodes and decodes the messages of drain_wire.h. */
#include "peer/daemon/policy/drain_wire.h"

#include "peer/base/err.h"

#define VERSION 1

/* clang-format off */
const struct codec drainword_order_codec = CODEC(drainword_order, CODEC_UNBOUNDED, F_TUPLE(
    F_CONST(VERSION),
    F_RANGE(drainword_order, what, DRAIN_SHOW, DRAIN_LEFT),
    F_UINT(drainword_order, deadline_s, DRAINWORD_MOST_S),
    F_BOOL(drainword_order, within)));

static const struct codec answer_codec = CODEC(drainword, CODEC_UNBOUNDED, F_TUPLE(
    F_CONST(VERSION),
    F_FLAGS(255, F_BOOL(drainword, draining), F_BOOL(drainword, drained),
        F_BOOL(drainword, within), F_BOOL(drainword, stuck), F_BOOL(drainword, ruled_out)),
    F_UINT(drainword, deadline_s, UINT64_C(1) << 36),
    F_UINT(drainword, guests, 100000),
    F_LIST(drainword, guest, n, F_TUPLE(
        F_TEXT(drainword, guest[0].name),
        F_TEXT(drainword, guest[0].why)))));
/* clang-format on */

int drainword_encode(const struct drainword *d, uint8_t *out, size_t cap)
{
    struct drainword fits = *d;
    int len;
    while ((len = codec_encode(&answer_codec, &fits, out, cap)) < 0 && fits.n > 0)
        fits.n--;
    return len;
}

int drainword_decode(struct drainword *d, const uint8_t *data, size_t len)
{
    int err = codec_decode(&answer_codec, d, data, len);
    return d->n > d->guests ? codec_refuse(&answer_codec, d, VI_EPROTO) : err;
}
