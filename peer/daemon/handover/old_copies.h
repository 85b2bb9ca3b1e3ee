/* The question how much of a guest's disks a host lacks, and its answer (CALL_DISK_LACKS). A host
 * that has an old copy of a disk needs only what has changed since, so the policy prefers it. Pure.
 * Both messages come from other hosts and may be hostile. */
#ifndef PEER_DISKASK_H
#define PEER_DISKASK_H

#include <stddef.h>

#include "peer/base/codec.h"
#include "peer/base/id.h"

#define DISKASK_MOST 16  /* disks of a guest */
#define DISKASK_SIZE 768 /* bytes of a question or an answer, at most */

struct diskask {
    unsigned n;
    struct {
        struct vi_id id;
        struct vi_id since; /* the handover that took the disk away from the old copy */
        uint64_t sectors;
    } disk[DISKASK_MOST];
};

/* Encoders return the length or VI_EFULL, decoders 0 or VI_EPROTO. */
extern const struct codec diskask_codec;
/* lacks: sectors of all disks of which the host has no usable old copy. */
int diskask_answer_encode(uint64_t lacks, uint8_t *out, size_t cap);
int diskask_answer_decode(uint64_t *lacks, const uint8_t *data, size_t len);

#endif
