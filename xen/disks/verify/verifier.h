/* Compares a piece of a disk that holds with its standby copy, and repairs it. Both functions
 * block, and return 0 or a vi_err with a sentence in `why`. */
#ifndef XEN_DISK_VERIFIER_H
#define XEN_DISK_VERIFIER_H

#include "xen/disks/verify/digest.h"
#include "xen/disks/verify/verify.h"

struct verifier {
    /* From the caller. The rest begins as zeros. */
    struct verify_order order;
    uint64_t sectors; /* of the disk */
    struct disk_copy *copy;
    int disk;               /* the primary copy, for reading */
    uint8_t *ours, *theirs; /* each as digest_of_disk() needs it */
    /* Writes to the primary copy, and syncs that. */
    bool (*rewrite)(void *arg, const uint8_t *data, size_t length, uint64_t at);
    void *arg;

    struct verify_result result;
    bool distrusts_primary; /* its storage may have changed bytes */
    char why[160];

    struct digest_question span; /* the latest */
    uint16_t suspects;           /* its chunks that have never looked equal */
};

/* While the guest writes: goes on to the piece's end, or to the first span with suspects. */
int verifier_scan(struct verifier *v);
/* While no write is under way: judges as many suspects as it can in a moment. */
int verifier_judge(struct verifier *v);

#endif
