/* The question which copy of a disk a host has (CALL_DISK_COPY). `violin disk show` asks it of the
 * domain's hosts. This file only encodes and decodes (no I/O), and trusts no input.
 *
 *   question [1, disk, restored?]
 *   answer   [1, [kind, generation, since, displaced?, partial?, disputed?]], or [1, []] */
#ifndef PEER_DISKCOPY_H
#define PEER_DISKCOPY_H

#include "peer/base/codec.h"
#include "xen/disks/store/record.h"

#define DISKCOPY_MAX      64 /* bytes of a question or an answer */
#define DISKCOPY_DISPUTED 6
/* Instead of an answer: an operator has removed the true copy there. */
#define DISKCOPY_REMOVED VI_ESTATE

struct diskcopy_question {
    struct vi_id disk;
    bool restored; /* from a backup, so an old copy may be newer and is to be set aside */
};

struct diskcopy {
    bool here; /* the host has a copy; otherwise the other fields mean nothing */
    enum disk_kind kind;
    uint64_t generation;
    int64_t since;  /* seconds since 1970; 0: not known */
    bool displaced; /* in `disk-folder`, although it was a volume or file of the operator's */
    bool partial;   /* an old copy that is half overwritten */
    /* The standby copies that it has differed from, as the finders of its guest's doubts. */
    unsigned n_disputed;
    uint32_t disputed[DISKCOPY_DISPUTED];
};

extern const struct codec diskcopy_question_codec, diskcopy_codec;

/* Both return a length or a vi_err. */
int diskcopy_ask(const struct vi_id *disk, uint8_t out[DISKCOPY_MAX]);
int diskcopy_encode(const struct diskcopy *c, uint8_t out[DISKCOPY_MAX]);

#endif
