/* The format of a saved guest's file. Pure.
 *
 *   seal    SAVED_SEAL bytes   one sector, so that a power cut leaves the old or the new one
 *   head    up to SAVED_CHUNKS_AT
 *   chunks  each has one message of overlay/pack/; together they make a migration stream
 *
 * Each of these is a record: a checksum of 8 bytes, a length of 4, both little-endian, and so many
 * bytes. The seal and the head are msgpack. A chunk's checksum is the seed of the next one's, and
 * the seal has the last, so no chunk can be missing or out of order. The checksum is XXH3, which
 * finds damage but is no defence against forgery. */
#ifndef PEER_SAVED_FORMAT_H
#define PEER_SAVED_FORMAT_H

#include "overlay/pack/message.h"
#include "xen/hypervisor.h"

#define SAVED_RECORD_HEAD 12
#define SAVED_SEAL        512
#define SAVED_CHUNKS_AT   8192
#define SAVED_CHUNK_MAX   (PACK_HEAD + PACK_BODY_MAX)

/* Tells whether a guest's writable disks are still as its memory knows them. See stamp.h. */
struct saved_stamp {
    struct vi_id hash; /* zero matches no disks */
    unsigned n_disks;
    uint64_t write_counts[HV_DISKS_MAX]; /* by identity_write_count() */
};

struct saved_seal {
    bool incoming;
    struct saved_stamp disks;
    uint64_t file_bytes, stream_bytes;
    uint64_t last_checksum;
};

struct saved_head {
    struct hv_description description;
    uint64_t memory_kb, extra_kb; /* these four are as in struct hv_saved */
    struct hv_cpu cpu;
    uint32_t tsc_khz;
};

void saved_seal_encode(const struct saved_seal *seal, uint8_t out[SAVED_SEAL]);
/* These two encode and decode all that precedes the chunks. The first returns VI_EINVAL for an
 * invalid description. The second returns VI_EPROTO, or VI_EVERSION for a later release's file. */
int saved_front_encode(const struct saved_seal *seal, const struct saved_head *head,
                       uint8_t out[SAVED_CHUNKS_AT]);
int saved_front_decode(struct saved_seal *seal, struct saved_head *head,
                       const uint8_t data[SAVED_CHUNKS_AT]);

/* Writes the head of a record with these bytes. *checksum is the seed, and becomes the record's. */
void saved_record_begin(uint8_t out[SAVED_RECORD_HEAD], uint64_t *checksum, const uint8_t *bytes,
                        size_t len);
size_t saved_record_length(const uint8_t head[SAVED_RECORD_HEAD]);
/* Returns whether the bytes are those that the record's head announces. *checksum is as above. */
bool saved_record_is_intact(const uint8_t head[SAVED_RECORD_HEAD], uint64_t *checksum,
                            const uint8_t *bytes);

#endif
