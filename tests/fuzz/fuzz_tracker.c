/* What a PV guest can do to its memory, its page types and its p2m list while it migrates. */
#include "tests/unit/xen/libxl/tracked_guest.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size <= 150 && !arrives_whole(data, size))
        abort();
    return 0;
}
