/* What a host asks another of a guest's disks, and what that answers. */
#include <stdint.h>
#include <string.h>

#include "peer/daemon/handover/old_copies.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct diskask q, again;
    uint8_t out[DISKASK_SIZE];
    uint64_t lacks;
    int n;
    (void)diskask_answer_decode(&lacks, data, size);
    if (decode_as(diskask, &q, data, size))
        return 0;
    n = encode_as(diskask, &q, out, sizeof out);
    if (n < 0 || decode_as(diskask, &again, out, (size_t)n) || memcmp(&q, &again, sizeof q) != 0)
        __builtin_trap(); /* what was believed can be said */
    return 0;
}
