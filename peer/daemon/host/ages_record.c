/* See ages_record.h. */
#include "peer/daemon/host/ages_record.h"

#include "peer/base/codec.h"

struct record {
    struct vi_id boot;
    struct host_ages ages;
};

/* clang-format off */
static const struct codec record_codec = CODEC(record, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(record, boot),
    F_REST(record, ages.guest, ages.n,
        F_BYTES(record, ages.guest[0].uuid),
        F_ANY(record, ages.guest[0].since))));
/* clang-format on */

size_t ages_encode(const struct host_ages *a, const struct vi_id *boot,
                   uint8_t out[AGES_RECORD_MAX])
{
    struct record r = {*boot, *a};
    return codec_encode_fitting(&record_codec, &r, out, AGES_RECORD_MAX);
}

int ages_decode(struct host_ages *a, const struct vi_id *boot, const uint8_t *data, size_t len)
{
    struct record r;
    int err = decode_as(record, &r, data, len);

    *a = r.ages;
    if (!vi_id_equal(&r.boot, boot))
        a->n = 0;
    return err;
}
