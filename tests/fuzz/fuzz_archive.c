/* The readable part of a host's backup. */
#include <stdint.h>

#include "peer/common/keys/archive.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct archive a;
    if (!archive_look(&a, data, size) && (!cert_name_ok(a.domain) || !cert_name_ok(a.host)))
        __builtin_trap();
    return 0;
}
