/* See saved.h. */
#include "peer/daemon/handover/saved.h"

#include "peer/base/codec.h"
#include "peer/base/err.h"

#define BYTES_MOST ((uint64_t)1 << 50)
#define KB_MOST    (BYTES_MOST >> 10)

/* clang-format off */
static const struct codec offered_file_codec = CODEC(offered_file, HANDOVER_SAVED, F_TUPLE(
    F_UINT(offered_file, file.file_bytes, BYTES_MOST),
    F_RANGE(offered_file, file.stream_bytes, 1, BYTES_MOST),
    F_UINT(offered_file, file.memory_kb, KB_MOST),
    F_UINT(offered_file, file.extra_kb, KB_MOST),
    F_STRUCT(offered_file, file.cpu, hv_cpu_codec),
    F_ANY(offered_file, file.tsc_khz),
    F_UINT(offered_file, state.by, SAVER_SHUTDOWN),
    F_RANGE(offered_file, state.at, 0, INT64_MAX / 2),
    F_LATER));
/* clang-format on */

int handover_saved_encode(struct handover_guest *offer, const struct offered_file *saved)
{
    int len = encode_as(offered_file, saved, offer->saved, sizeof offer->saved);

    offer->saved_len = len > 0 ? (size_t)len : 0;
    return len > 0 ? 0 : VI_EFULL;
}

int handover_saved_decode(const struct handover_guest *offer, struct offered_file *saved)
{
    *saved = (struct offered_file){0};
    if (!offer->saved_len)
        return VI_ENOTFOUND;
    if (decode_as(offered_file, saved, offer->saved, offer->saved_len))
        return VI_EPROTO;

    saved->file.uuid = offer->uuid;
    saved->state.phase = SAVE_DONE;
    saved->state.kb = saved->file.memory_kb;
    return 0;
}
