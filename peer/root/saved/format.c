#include "peer/root/saved/format.h"

#include <xxhash.h>

#include "peer/base/bytes.h"
#include "peer/base/codec.h"

#define VERSION   1
#define HEAD_ROOM (SAVED_CHUNKS_AT - SAVED_SEAL)
#define KB_MAX    (UINT64_C(1) << 50)

static void write_description(struct vi_writer *w, const void *description)
{
    uint8_t bytes[HV_DESCRIPTION_MAX];
    int len = hv_description_encode(description, bytes, sizeof bytes);

    if (len < 0)
        w->err = len;
    else
        vi_write_bin(w, bytes, (size_t)len);
}

static void read_description(struct vi_reader *r, void *description)
{
    size_t len;
    const uint8_t *bytes = vi_read_bin(r, HV_DESCRIPTION_MAX, &len);

    if (!r->err && hv_description_decode(description, bytes, len))
        r->err = VI_EPROTO;
}

/* clang-format off */
static const struct codec seal_codec = CODEC(saved_seal, SAVED_SEAL, F_TUPLE(
    F_LABEL("violin saved guest"),
    F_VERSION(VERSION),
    F_BOOL(saved_seal, incoming),
    F_BYTES(saved_seal, disks.hash),
    F_LIST(saved_seal, disks.write_counts, disks.n_disks,
           F_ANY(saved_seal, disks.write_counts[0])),
    F_RANGE(saved_seal, file_bytes, SAVED_CHUNKS_AT, INT64_MAX),
    F_UINT(saved_seal, stream_bytes, INT64_MAX),
    F_ANY(saved_seal, last_checksum)));

static const struct codec head_codec = CODEC(saved_head, HEAD_ROOM, F_TUPLE(
    F_CUSTOM(saved_head, description, write_description, read_description),
    F_UINT(saved_head, memory_kb, KB_MAX),
    F_UINT(saved_head, extra_kb, KB_MAX),
    F_STRUCT(saved_head, cpu, hv_cpu_codec),
    F_ANY(saved_head, tsc_khz)));
/* clang-format on */

void saved_record_begin(uint8_t out[SAVED_RECORD_HEAD], uint64_t *checksum, const uint8_t *bytes,
                        size_t len)
{
    *checksum = XXH3_64bits_withSeed(bytes, len, *checksum);
    put_le(out, 8, *checksum);
    put_le(out + 8, 4, len);
}

size_t saved_record_length(const uint8_t head[SAVED_RECORD_HEAD])
{
    return get_le32(head + 8);
}

bool saved_record_is_intact(const uint8_t head[SAVED_RECORD_HEAD], uint64_t *checksum,
                            const uint8_t *bytes)
{
    *checksum = XXH3_64bits_withSeed(bytes, saved_record_length(head), *checksum);
    return *checksum == get_le(head, 8);
}

/* Fills the room with one record and zeros. */
static int encode(const struct codec *codec, const void *from, uint8_t *out, size_t room)
{
    memset(out, 0, room);
    int len = codec_encode(codec, from, out + SAVED_RECORD_HEAD, room - SAVED_RECORD_HEAD);
    if (len < 0)
        return VI_EINVAL;

    saved_record_begin(out, &(uint64_t){0}, out + SAVED_RECORD_HEAD, (size_t)len);
    return 0;
}

static int decode(const struct codec *codec, void *into, const uint8_t *data, size_t room)
{
    size_t len = saved_record_length(data);
    const uint8_t *bytes = data + SAVED_RECORD_HEAD;

    if (len > room - SAVED_RECORD_HEAD || !saved_record_is_intact(data, &(uint64_t){0}, bytes))
        return codec_refuse(codec, into, VI_EPROTO);
    return codec_decode(codec, into, bytes, len);
}

void saved_seal_encode(const struct saved_seal *seal, uint8_t out[SAVED_SEAL])
{
    (void)encode(&seal_codec, seal, out, SAVED_SEAL); /* every seal fits */
}

int saved_front_encode(const struct saved_seal *seal, const struct saved_head *head,
                       uint8_t out[SAVED_CHUNKS_AT])
{
    saved_seal_encode(seal, out);
    return encode(&head_codec, head, out + SAVED_SEAL, HEAD_ROOM);
}

int saved_front_decode(struct saved_seal *seal, struct saved_head *head,
                       const uint8_t data[SAVED_CHUNKS_AT])
{
    int err = decode(&seal_codec, seal, data, SAVED_SEAL);

    return err ? codec_refuse(&head_codec, head, err)
               : decode(&head_codec, head, data + SAVED_SEAL, HEAD_ROOM);
}
