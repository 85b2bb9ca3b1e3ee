/* A question for a digest, a digest, and a stored ledger. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "peer/daemon/disks/verify/ledger.h"
#include "xen/disks/verify/digest.h"

#define DISK_BYTES ((uint64_t)1 << 40)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t sector[DISK_SECTOR] = {0};
    struct digest_question q;
    struct verify_ledger l;
    struct digest d;

    memcpy(sector, data, MIN(size, sizeof sector));
    if (digest_question_decode(&q, sector, DISK_BYTES) &&
        (q.at > DISK_BYTES - q.length || q.length > DIGEST_PARTS * digest_part_bytes(&q)))
        abort();
    if (digest_decode(&d, sector) && digest_differences(&d, &d) != d.unreadable)
        abort();

    if (!decode_as(verify_ledger, &l, data, size)) {
        verify_ledger_note(&l, l.position, &(struct verify_result){.sectors = VERIFY_BLOCK});
        (void)verify_ledger_due(&l, VI_HOUR, VI_HOUR);
    }
    return 0;
}
