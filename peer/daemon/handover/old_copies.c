/* Encodes and decodes the messages of old_copies.h. */
#include "peer/daemon/handover/old_copies.h"

#include "peer/base/codec.h"

#define VERSION      1
#define MOST_SECTORS ((uint64_t)1 << 40)

struct answer {
    uint64_t lacks;
};

/* clang-format off */
const struct codec diskask_codec = CODEC(diskask, CODEC_UNBOUNDED, F_TUPLE(
    F_CONST(VERSION),
    F_LIST(diskask, disk, n, F_TUPLE(
        F_BYTES(diskask, disk[0].id),
        F_BYTES(diskask, disk[0].since),
        F_UINT(diskask, disk[0].sectors, MOST_SECTORS)))));

static const struct codec answer_codec = CODEC(answer, CODEC_UNBOUNDED, F_TUPLE(
    F_CONST(VERSION),
    F_UINT(answer, lacks, DISKASK_MOST * MOST_SECTORS)));
/* clang-format on */

int diskask_answer_encode(uint64_t lacks, uint8_t *out, size_t cap)
{
    return codec_encode(&answer_codec, &(struct answer){lacks}, out, cap);
}

int diskask_answer_decode(uint64_t *lacks, const uint8_t *data, size_t len)
{
    struct answer a;
    int err = codec_decode(&answer_codec, &a, data, len);
    *lacks = a.lacks;
    return err;
}
