/* Who has which copy of a disk, and which snapshots: what one host says to another. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/disks/copy_wire.h"
#include "peer/daemon/host/primaries.h"
#include "peer/daemon/snapshots/tally.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t *exact = malloc(size ? size : 1), out[DISKCOPY_MAX];
    struct diskcopy c, again;
    struct diskcopy_question q;
    int n;
    if (!exact)
        return 0;
    memcpy(exact, data, size);
    if (decode_as(diskcopy_question, &q, exact, size) == 0 && diskcopy_ask(&q.disk, out) < 0)
        abort();
    if (decode_as(diskcopy, &c, exact, size) == 0) {
        n = diskcopy_encode(&c, out);
        if (n < 0 || decode_as(diskcopy, &again, out, (size_t)n) || again.here != c.here ||
            again.generation != c.generation)
            abort();
    }

    struct primary_copies primaries;
    if (decode_as(primary_copies, &primaries, exact, size) == 0 && primaries.n > DISKS_MAX)
        abort();

    struct tally one, sum = {0};
    if (decode_as(tally, &one, exact, size) == 0)
        tally_merge(&sum, &one);
    free(exact);
    return 0;
}
